package remote

import (
	"context"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
)

// longestDump is how long AwaitOSDMap waits. A dump of 3,000 OSDs has taken a real mon up to 22 s.
const longestDump = 30 * time.Second

// OSDMap is a cluster's OSD map as the operator holds it. Tree and Map.OSDs are always current.
type OSDMap struct {
	Map  osd.Map
	Tree osd.Tree
	// Age is 0 if the rest of Map is current too. Otherwise it is the time since then, in whole seconds.
	Age time.Duration
}

// OSDMap returns the replies that the operator's controllers share.
func (s session) OSDMap(namespace string, result *osd.HeldReplies) error {
	c, err := s.server.Ceph(s.ctx, namespace)
	if err != nil {
		return err
	}

	*result, err = osd.New(c).Held(s.ctx)
	return err
}

// OSDMap returns the OSD map of the cluster in a namespace, for a report. A check before a change needs osd.Client.Dump.
func (c *Client) OSDMap(ctx context.Context, namespace string) (OSDMap, error) {
	replies, err := call[osd.HeldReplies](ctx, c, "OSDMap", namespace)
	if err != nil {
		return OSDMap{}, err
	}

	var osdMap OSDMap
	osdMap.Map, err = ceph.Decode[osd.Map]("osd dump", replies.Dump.Out)
	if err != nil {
		return OSDMap{}, err
	}
	osdMap.Tree, err = ceph.Decode[osd.Tree]("osd tree", replies.Tree.Out)
	if err != nil {
		return OSDMap{}, err
	}

	if replies.Dump.Outdated {
		osdMap.Age = replies.Dump.Age.Truncate(time.Second) + time.Second
		osdMap.Map.OSDs, err = ceph.Decode[[]osd.OSD]("osd info", replies.OSDs.Out)
		if err != nil {
			return OSDMap{}, err
		}
	}
	return osdMap, nil
}

// AwaitOSDMap runs ceph.AwaitOSDMap.
func (s session) AwaitOSDMap(namespace string, _ *bool) error {
	c, err := s.server.Ceph(s.ctx, namespace)
	if err != nil {
		return err
	}
	ceph.AwaitOSDMap(s.ctx, c)
	return nil
}

// AwaitOSDMap waits while a mon is busy with the operator's dump of the OSD map. Call it before judging the quorum by
// QuorumTimeout. It returns no error, because the next command meets the same one.
func (c *Client) AwaitOSDMap(ctx context.Context, namespace string) {
	ctx, cancel := context.WithTimeout(ctx, longestDump)
	defer cancel()
	_, _ = call[bool](ctx, c, "AwaitOSDMap", namespace)
}

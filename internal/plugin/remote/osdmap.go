package remote

import (
	"context"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
)

// longestDump is how long AwaitOSDMap waits at most. A real mon has taken up to 22 s for an "osd dump" of 3,000 OSDs.
const longestDump = 30 * time.Second

// OSDMap is a cluster's OSD map from the operator's cache. In a large cluster "osd dump" blocks a mon for seconds, so the
// operator does not repeat it for the plugin, and Map may be outdated. Tree and Map.OSDs are cheap to read, and always current.
type OSDMap struct {
	Map  osd.Map
	Tree osd.Tree
	// Age is 0 if the rest of Map is current too. Otherwise it is how long ago that was last known to be current, rounded up
	// to whole seconds.
	Age time.Duration
}

// OSDMap is the operator's end of Client.OSDMap. It returns Ceph's replies from the cache that the controllers share.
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
	replies, err := c.call[osd.HeldReplies](ctx, "OSDMap", namespace)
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
		// Adding a second after truncating rounds up, so that an outdated map never has the Age 0, which means current.
		osdMap.Age = replies.Dump.Age.Truncate(time.Second) + time.Second

		// The OSDs in the dump are outdated too, so the operator has sent their current state separately.
		osdMap.Map.OSDs, err = ceph.Decode[[]osd.OSD]("osd info", replies.OSDs.Out)
		if err != nil {
			return OSDMap{}, err
		}
	}
	return osdMap, nil
}

// AwaitOSDMap is the operator's end of Client.AwaitOSDMap. net/rpc requires the second argument, which is unused.
func (s session) AwaitOSDMap(namespace string, _ *bool) error {
	c, err := s.server.Ceph(s.ctx, namespace)
	if err != nil {
		return err
	}
	ceph.AwaitOSDMap(s.ctx, c)
	return nil
}

// AwaitOSDMap waits while a mon is busy with the operator's dump of the OSD map. A busy mon answers nothing else, so call
// this before a command that takes QuorumTimeout without an answer for a lost quorum. It returns no error, because the
// next command would fail in the same way.
func (c *Client) AwaitOSDMap(ctx context.Context, namespace string) {
	ctx, cancel := context.WithTimeout(ctx, longestDump)
	defer cancel()
	_, _ = c.call[bool](ctx, "AwaitOSDMap", namespace)
}

package rbd

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// Change is one run of rbd as a value, like ceph.Change.
type Change struct {
	What string
	At   images.Location
	Args []string
	// Input is the content of tool.InputPath.
	Input ceph.Secret
}

// String returns What.
func (c Change) String() string { return c.What }

// Do runs rbd.
func (c Change) Do(ctx context.Context, commander ceph.Commander) error {
	_, err := New(commander).call(ctx, c.At, tool.Call{Args: c.Args, Input: c.Input, Timeout: metadataTimeout})
	return err
}

// SetMirroring sets the mode of a location. Going from mode pool to disabled or init-only stops the
// mirroring of all images, which deletes the peer's copies. EBUSY: there are peers, or images in mode
// image. EINVAL: images are already mirrored to another remote namespace.
func SetMirroring(at images.Location, mode, remoteNamespace string) Change {
	change := Change{What: fmt.Sprintf("setting the mirroring mode of %s to %s", at, mode), At: at, Args: []string{"mirror", "pool", "enable", mode}}
	switch {
	case mode == images.ModeDisabled:
		change.Args = []string{"mirror", "pool", "disable"}
	case remoteNamespace != at.Namespace: // the form with "=" rejects an empty value
		change.Args = append(change.Args, "--remote-namespace", remoteNamespace)
	}
	return change
}

func peerChange(what, pool string, args ...string) Change {
	return Change{What: what + " of pool " + pool, At: images.Location{Pool: pool}, Args: append([]string{"mirror", "pool", "peer"}, args...)}
}

// ImportPeer connects to the cluster of a token and adds it as a peer. With images.BothWays it also
// adds this cluster as a peer there. It times out if that cluster is unreachable.
func ImportPeer(pool string, token Token, direction string) Change {
	c := peerChange("adding the peer", pool, "bootstrap", "import", "--token-path="+tool.InputPath, "--direction="+direction)
	c.Input = token.Encode()
	return c
}

// SetPeer sets a peer's "direction" or "client".
func SetPeer(pool string, peer images.Peer, key, value string) Change {
	return peerChange("setting the "+key+" of peer "+peer.SiteName, pool, "set", peer.UUID, key, value)
}

// RemovePeer removes a peer with its credentials, if it exists. Images stay in both clusters.
func RemovePeer(pool string, peer images.Peer) Change {
	return peerChange("removing peer "+peer.SiteName, pool, "remove", peer.UUID)
}

// Token is a bootstrap token: what one cluster needs to mirror with another.
type Token struct {
	FSID string `json:"fsid"`
	// ClientID is the user's name without "client.".
	ClientID string      `json:"client_id"`
	Key      ceph.Secret `json:"key"`
	MonHost  string      `json:"mon_host"`
	// Namespace is that of the CephCluster, and so the name of its default CSI client profile. It is
	// empty in tokens that rbd created.
	Namespace string `json:"namespace"`
}

// User returns the full entity name.
func (t Token) User() string { return "client." + t.ClientID }

// ParseToken parses base64-encoded JSON. Errors never include its content.
func ParseToken(text []byte) (token Token, err error) {
	raw, err := base64.StdEncoding.DecodeString(usertext.Trimmed(text))
	if err != nil {
		return Token{}, errors.New("the token is not base64")
	}
	if err := json.Unmarshal(raw, &token); err != nil {
		return Token{}, errors.New("the token is not base64-encoded JSON; it may be encoded twice")
	}
	if token.FSID == "" || token.ClientID == "" || token.Key.IsZero() || token.MonHost == "" {
		return Token{}, errors.New("the token lacks one of fsid, client_id, key and mon_host")
	}

	token.ClientID = strings.TrimPrefix(token.ClientID, "client.")
	return token, nil
}

// Encode is the inverse of ParseToken. It orders the fields as Ceph does.
func (t Token) Encode() ceph.Secret {
	text := fmt.Appendf(nil, `{"fsid":%s,"client_id":%s,"key":%s,"mon_host":%s,"namespace":%s}`,
		quote(t.FSID), quote(t.ClientID), quote(t.Key.Reveal()), quote(t.MonHost), quote(t.Namespace))
	return ceph.NewSecret(base64.StdEncoding.EncodeToString(text))
}

func quote(s string) []byte {
	b, _ := json.Marshal(s) // a string always encodes
	return b
}

func credentialsKey(poolID int, peer images.Peer) string {
	return fmt.Sprintf("rbd/mirror/peer/%d/%s", poolID, peer.UUID)
}

// PeerCredentials returns the user, key and mons with which the daemons reach a peer. Key and mons are
// empty unless the mons store them.
func PeerCredentials(ctx context.Context, r ceph.Recent, poolID int, peer images.Peer) (token Token, err error) {
	all, err := r.MonJSON[map[string]ceph.Secret](ctx, ceph.Query("config-key dump", "key", "rbd/mirror/peer/"))
	if stored := all[credentialsKey(poolID, peer)]; !stored.IsZero() {
		token, err = ceph.Decode[Token]("config-key dump", []byte(stored.Reveal()))
	}
	token.ClientID = strings.TrimPrefix(peer.ClientName, "client.")
	return token, err
}

// SetPeerCredentials stores the key and mons of a peer together. Daemons use them within 30 seconds.
func SetPeerCredentials(poolID int, peer images.Peer, t Token) ceph.Change {
	credentials := fmt.Appendf(nil, `{"key": %s, "mon_host": %s}`, quote(t.Key.Reveal()), quote(t.MonHost))
	return ceph.Change{
		What:    "updating the key and mons of peer " + peer.SiteName,
		Command: ceph.Cmd("config-key set", "key", credentialsKey(poolID, peer)).WithIn(credentials),
	}
}

// Site identifies a cluster to its peers.
type Site struct {
	// Name defaults to the FSID.
	FSID, Name string
	// Pools holds the pool IDs by name.
	Pools map[string]int
}

// RecentSite reads the Site, which may be up to ceph.RecentAge old. The caps of a Token's user suffice for this.
func RecentSite(ctx context.Context, r ceph.Recent) (Site, error) {
	return r.Shared(ctx, "rbd site", func(ctx context.Context, c ceph.Commander) (Site, error) {
		site, err := ceph.MonJSON[Site](ctx, c, ceph.Query("fsid"))
		if err != nil {
			return site, err
		}

		name, err := config.New(c).GetKey(ctx, "rbd/mirror/site_name")
		if ceph.IgnoreNotFound(err) != nil {
			return site, err
		}
		site.Name = cmp.Or(name.Reveal(), site.FSID)

		site.Pools = map[string]int{}
		list, err := pool.New(c).List(ctx)
		for _, p := range list {
			site.Pools[p.Name] = p.ID
		}
		return site, err
	})
}

// PoolService is what the rbd-mirror daemons report about one pool.
type PoolService struct {
	// Leader is true if a daemon has been elected to assign the pool's images.
	Leader   bool
	Callouts []Callout
}

// Callout is a daemon's message. Level is info, warning or error.
type Callout struct{ Level, Text string }

// MirrorServices asks the mgr about the daemons. The result is keyed by pool ID, and lacks the pools
// that no daemon serves.
func MirrorServices(ctx context.Context, c ceph.Commander) (map[int]PoolService, error) {
	cmd := ceph.Query("service status").WithTimeout(5 * time.Second)
	all, err := ceph.MgrJSON[map[string]map[string]struct{ Status struct{ JSON string } }](ctx, c, cmd)
	if err != nil {
		return nil, err
	}

	services := map[int]PoolService{}
	daemons := all["rbd-mirror"]
	for _, id := range slices.Sorted(maps.Keys(daemons)) {
		pools, err := ceph.Decode[map[int]struct {
			Leader   bool
			Callouts map[string]Callout
		}](cmd.Prefix, []byte(cmp.Or(daemons[id].Status.JSON, "{}")))
		if err != nil {
			return nil, err
		}

		for poolID, reported := range pools {
			service := services[poolID]
			service.Leader = service.Leader || reported.Leader
			for _, key := range slices.Sorted(maps.Keys(reported.Callouts)) {
				service.Callouts = append(service.Callouts, reported.Callouts[key])
			}
			services[poolID] = service
		}
	}
	return services, nil
}

package fs

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// MirrorModule is the mgr module behind Mirror.
const MirrorModule = "mirroring"

// MirrorInfo is the part of the FS map that describes mirroring.
type MirrorInfo struct {
	// Peers are keyed by UUID.
	Peers map[string]struct {
		Remote Peer `json:"remote"`
	} `json:"peers"`
}

// Peer identifies a filesystem that receives snapshots.
type Peer struct {
	User       string `json:"client_name"`
	Site       string `json:"cluster_name"`
	Filesystem string `json:"fs_name"`
}

// String returns "<filesystem>@<site>".
func (p Peer) String() string { return p.Filesystem + "@" + p.Site }

// Peers returns the filesystem's peers by UUID. There are none unless mirroring is enabled.
func (f Filesystem) Peers() map[string]Peer {
	all := map[string]Peer{}
	if f.Mirror == nil {
		return all
	}
	for uuid, peer := range f.Mirror.Peers {
		all[uuid] = peer.Remote
	}
	return all
}

// PeerNames returns the sorted names of the filesystem's peers.
func (f Filesystem) PeerNames() (names []string) {
	for _, peer := range f.Peers() {
		names = append(names, peer.String())
	}
	slices.Sort(names)
	return names
}

// Token lets another cluster write to a filesystem.
type Token struct {
	FSID       string      `json:"fsid"`
	Filesystem string      `json:"filesystem"`
	User       string      `json:"user"`
	Site       string      `json:"site_name"`
	Key        ceph.Secret `json:"key"`
	MonHost    string      `json:"mon_host"`
}

// ParseToken decodes a bootstrap token, which is base64-encoded JSON. The error never quotes it.
func ParseToken(text []byte) (token Token, err error) {
	invalid := errors.New("not a CephFS bootstrap token")
	raw, err := base64.StdEncoding.DecodeString(usertext.Trimmed(text))
	if err != nil {
		return Token{}, invalid
	}
	if err := json.Unmarshal(raw, &token); err != nil {
		return Token{}, invalid
	}

	if token.Key.IsZero() || slices.Contains([]string{token.FSID, token.Filesystem, token.User, token.Site, token.MonHost}, "") {
		return Token{}, invalid
	}
	return token, nil
}

// Peer returns the peer that importing the token adds.
func (t Token) Peer() Peer { return Peer{t.User, t.Site, t.Filesystem} }

func (t Token) connection() map[string]string {
	return map[string]string{"fsid": t.FSID, "key": t.Key.Reveal(), "mon_host": t.MonHost}
}

// Encode is the inverse of ParseToken.
func (t Token) Encode() ceph.Secret {
	fields := t.connection()
	fields["filesystem"] = t.Filesystem
	fields["user"] = t.User
	fields["site_name"] = t.Site
	raw, _ := json.Marshal(fields) // strings always encode
	return ceph.NewSecret(base64.StdEncoding.EncodeToString(raw))
}

// Mirror provides the snapshot mirroring commands of the filesystem that it names. Most fail with
// EINVAL while mirroring is disabled, and for a moment after it was enabled.
type Mirror string

func (m Mirror) change(what, verb string, args ...any) ceph.Change {
	return ceph.Change{What: what, To: ceph.ToMgr, Command: ceph.Cmd("fs snapshot mirror "+verb, append(args, "fs_name", string(m))...)}
}

// Enable enables mirroring.
func (m Mirror) Enable() ceph.Change { return m.change("enabling mirroring of "+string(m), "enable") }

// Disable disables mirroring and drops all peers. Ceph remembers the directories.
func (m Mirror) Disable() ceph.Change {
	return m.change("disabling mirroring of "+string(m), "disable")
}

// Directories lists the mirrored directories, including those whose removal has not finished.
// Not every release has the command: see StoredDirectories.
func (m Mirror) Directories(ctx context.Context, c ceph.Commander) ([]string, error) {
	return ceph.MgrJSON[[]string](ctx, c, ceph.Query("fs snapshot mirror ls", "fs_name", string(m)))
}

// StoredDirectories is Directories for releases without that command. It reads the object in which the mgr keeps
// them, which the mgr creates before it enables mirroring. The result is sorted.
func StoredDirectories(ctx context.Context, objects ceph.Objects, metadataPool string) ([]string, error) {
	omap, err := objects.Omap(ctx, ceph.Object{Pool: metadataPool, Name: "cephfs_mirror"})
	if ceph.IgnoreNotFound(err) != nil {
		return nil, err
	}

	var dirs []string
	for key := range omap {
		if dir, ok := strings.CutPrefix(key, "dir_map_"); ok {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return dirs, nil
}

// AddDirectory mirrors a directory, which need not exist. EEXIST: it is mirrored; EINVAL: one above or
// below it is.
func (m Mirror) AddDirectory(path string) ceph.Change {
	return m.change("mirroring directory "+path, "add", "path", path)
}

// RemoveDirectory stops mirroring a directory and keeps the peers' copies. ENOENT: it is not mirrored;
// EINVAL: it is being removed.
func (m Mirror) RemoveDirectory(path string) ceph.Change {
	return m.change("ending the mirroring of directory "+path, "remove", "path", path)
}

// AddPeer adds a peer unless it exists, and marks it as this filesystem's target. An unreachable peer
// blocks the mgr module for five minutes. EEXIST: it is the target of another filesystem; EINVAL: it is
// this filesystem or its source.
func (m Mirror) AddPeer(t Token) ceph.Change {
	return m.change("adding peer "+t.Peer().String(), "peer_bootstrap import", "token", t.Encode())
}

// RemovePeer undoes AddPeer, and also needs to reach the peer.
func (m Mirror) RemovePeer(uuid string) ceph.Change {
	return m.change("removing peer "+uuid, "peer_remove", "peer_uuid", uuid)
}

// ForgetPeer removes a peer without contacting it. Its stored connection (see Connections) remains, and so does the
// attribute ceph.mirror.info on the peer's root directory.
func (m Mirror) ForgetPeer(uuid string) ceph.Change {
	return ceph.Change{What: "forgetting peer " + uuid, Command: ceph.Cmd("fs mirror peer_remove", "fs_name", string(m), "uuid", uuid)}
}

func (m Mirror) peerKey(uuid string) string { return "cephfs/mirror/peer/" + string(m) + "/" + uuid }

// Connections returns the FSID, key and mon addresses that are stored for each peer, by UUID.
func (m Mirror) Connections(ctx context.Context, c ceph.Commander) (map[string]Token, error) {
	stored, err := ceph.MonJSON[map[string]string](ctx, c, ceph.Query("config-key dump", "key", m.peerKey("")))
	all := map[string]Token{}
	for key, value := range stored {
		var t Token
		if json.Unmarshal([]byte(value), &t) == nil {
			all[strings.TrimPrefix(key, m.peerKey(""))] = t
		}
	}
	return all, err
}

// SetConnection replaces a peer's stored connection. The daemon reads it when it starts.
func (m Mirror) SetConnection(uuid string, t Token) ceph.Change {
	raw, _ := json.Marshal(t.connection()) // strings always encode
	return ceph.Change{What: "updating peer " + t.Peer().String(), Command: ceph.Cmd("config-key set", "key", m.peerKey(uuid)).WithIn(raw)}
}

// RemoveConnection removes a peer's stored connection.
func (m Mirror) RemoveConnection(uuid string) ceph.Change {
	return ceph.Change{What: "removing the key of peer " + uuid, Command: ceph.Cmd("config-key rm", "key", m.peerKey(uuid))}
}

// MirrorDaemons is the mgr query for the running mirror daemons and what they serve.
func MirrorDaemons() ceph.Command { return ceph.Query("fs snapshot mirror daemon status") }

// Progress is the state of each directory, by peer UUID and path. The daemon reveals it only on its
// admin socket, so a sidecar copies it to ProgressObject.
type Progress map[string]map[string]DirectoryProgress

// DirectoryProgress is the state of one directory at one peer.
type DirectoryProgress struct {
	// State is idle, syncing or failed.
	State      string         `json:"state"`
	Failure    string         `json:"failure_reason,omitempty"`
	LastSynced SyncedSnapshot `json:"last_synced_snap"`
}

// SyncedSnapshot is a snapshot that is complete at a peer. It has no name if there is none.
type SyncedSnapshot struct {
	Name string `json:"name"`
	// Seen is when the sidecar first saw the name.
	Seen time.Time `json:"seen,omitzero"`
}

// Time returns when the snapshot was taken, or zero if there is none. Ceph tells that only in the name of a scheduled
// snapshot. For any other snapshot it returns Seen.
func (s SyncedSnapshot) Time() time.Time {
	if taken, err := time.Parse(ScheduledName, s.Name); err == nil {
		return taken
	}
	return s.Seen
}

// ProgressObject holds a filesystem's Progress as JSON. The daemon may write to no other pool.
func ProgressObject(metadataPool string) ceph.Object {
	return ceph.Object{Pool: metadataPool, Namespace: "castellan", Name: "mirror-progress"}
}

// ReadProgress returns the latest Progress, or nil if there is none or it is being written.
func ReadProgress(ctx context.Context, objects ceph.Objects, metadataPool string) (p Progress, err error) {
	raw, err := objects.ReadObject(ctx, ProgressObject(metadataPool), 16<<20)
	if ceph.NotFound(err) || (err == nil && json.Unmarshal(raw, &p) != nil) {
		return nil, nil
	}
	return p, err
}

// Nested reports whether two clean, absolute paths are equal or one is inside the other.
func Nested(a, b string) bool {
	return a == "/" || b == "/" || strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

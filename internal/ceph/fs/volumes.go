package fs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Group names a subvolume group.
//
// Its commands go to the mgr's volumes module, which mounts the filesystem. Send them only while
// MDSMap.Serving: otherwise they hang, and with them the provisioning of every CephFS volume.
type Group struct{ FS, Name string }

// ParallelCommands is how many commands a listing sends to the volumes module at once. The module answers one at a time, so
// more would only delay the requests of the CSI driver.
const ParallelCommands = 4

// GroupInfo is the output of `fs subvolumegroup info`.
type GroupInfo struct {
	Quota    Quota  `json:"bytes_quota"`
	Used     int64  `json:"bytes_used"`
	DataPool string `json:"data_pool"`
	UID      int    `json:"uid"`
	GID      int    `json:"gid"`
	// Mode includes the file type bits.
	Mode    int64  `json:"mode"`
	Created string `json:"created_at"`
}

// Quota is a limit in bytes, or 0 for none.
type Quota int64

// UnmarshalJSON accepts a number or "infinite".
func (q *Quota) UnmarshalJSON(b []byte) error {
	if string(b) == `"infinite"` {
		*q = 0
		return nil
	}
	return json.Unmarshal(b, (*int64)(q))
}

func (g Group) args(more ...any) []any {
	return append([]any{"vol_name", g.FS, "group_name", g.Name}, more...)
}

func (g Group) change(what, prefix string, args ...any) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("%s subvolume group %s/%s", what, g.FS, g.Name), To: ceph.ToMgr, Command: ceph.Cmd(prefix, g.args(args...)...)}
}

// Info reads the group. It returns nil if the group or the filesystem does not exist.
func (g Group) Info(ctx context.Context, c ceph.Commander) (*GroupInfo, error) {
	info, err := ceph.MgrJSON[*GroupInfo](ctx, c, ceph.Query("fs subvolumegroup info", g.args()...))
	return info, ceph.IgnoreNotFound(err)
}

// Create creates the group. For an existing group it resets the owner and mode.
func (g Group) Create() ceph.Change { return g.change("creating", "fs subvolumegroup create") }

// SetDataPool sets the pool for new files, keeping the owner and mode of current. EINVAL: it is not a
// data pool of the filesystem.
func (g Group) SetDataPool(pool string, current GroupInfo) ceph.Change {
	return g.change("setting data pool "+pool+" on", "fs subvolumegroup create",
		"pool_layout", pool, "uid", current.UID, "gid", current.GID, "mode", strconv.FormatInt(current.Mode&0o7777, 8))
}

// SetQuota sets or removes the quota. EINVAL: more than that is in use.
func (g Group) SetQuota(q Quota) ceph.Change {
	size := "inf"
	if q > 0 {
		size = fmt.Sprint(q)
	}
	return g.change("setting quota "+size+" on", "fs subvolumegroup resize", "new_size", size, "no_shrink", true)
}

// Pin sets the pin of one type (export, distributed or random) and leaves the others. EINVAL: a
// random pin above mds_export_ephemeral_random_max.
func (g Group) Pin(pinType, value string) ceph.Change {
	return g.change("setting pin "+pinType+"="+value+" on", "fs subvolumegroup pin", "pin_type", pinType, "pin_setting", value)
}

// Remove removes the group if it exists. ENOTEMPTY: it contains anything.
func (g Group) Remove() ceph.Change {
	return g.change("removing", "fs subvolumegroup rm", "force", true)
}

// Subvolumes lists the group's subvolumes, including deleted ones with retained snapshots.
func (g Group) Subvolumes(ctx context.Context, c ceph.Commander) ([]string, error) {
	return names(ctx, c, ceph.Query("fs subvolume ls", g.args()...))
}

// Snapshots lists the snapshots of a subvolume. EAGAIN: it is an incomplete clone.
func (g Group) Snapshots(ctx context.Context, c ceph.Commander, subvolume string) ([]string, error) {
	return names(ctx, c, ceph.Query("fs subvolume snapshot ls", g.args("sub_name", subvolume)...))
}

// CancelClone stops a clone. EINVAL: it has ended already; ENOTSUP: it is not a clone.
func (g Group) CancelClone(clone string) ceph.Change {
	return g.change("cancelling clone "+clone+" in", "fs clone cancel", "clone_name", clone)
}

// RemoveSnapshot removes a snapshot if it exists. EAGAIN: it is being cloned.
func (g Group) RemoveSnapshot(subvolume, snapshot string) ceph.Change {
	return g.change("removing snapshot "+subvolume+"@"+snapshot+" from", "fs subvolume snapshot rm", "sub_name", subvolume, "snap_name", snapshot, "force", true)
}

// RemoveSubvolume deletes a subvolume and its data if it exists. ENOTEMPTY: it has snapshots.
func (g Group) RemoveSubvolume(subvolume string) ceph.Change {
	return g.change("removing subvolume "+subvolume+" from", "fs subvolume rm", "sub_name", subvolume, "force", true)
}

// RemoveKeepingSnapshots is like RemoveSubvolume, but a subvolume with snapshots stays until they are gone.
func (g Group) RemoveKeepingSnapshots(subvolume string) ceph.Change {
	change := g.RemoveSubvolume(subvolume)
	change.Command.Args["retain_snapshots"] = true
	return change
}

// SubvolumeInfo describes a subvolume. Sizes are in bytes.
type SubvolumeInfo struct {
	// State is complete or snapshot-retained, for example.
	State string `json:"state"`
	Quota Quota  `json:"bytes_quota"`
	Used  uint64 `json:"bytes_used"`
	// Path is the directory with its data, and DataPool the pool of that directory.
	Path     string `json:"path"`
	DataPool string `json:"data_pool"`
	// Created and Changed are the birth time and the ctime of that directory, in the format time.DateTime and in the mgr's
	// time zone. A write further down in the tree does not alter Changed.
	Created string `json:"created_at"`
	Changed string `json:"ctime"`
}

// Subvolume reads a subvolume. ENOENT: it does not exist.
func (g Group) Subvolume(ctx context.Context, c ceph.Commander, name string) (SubvolumeInfo, error) {
	return ceph.MgrJSON[SubvolumeInfo](ctx, c, ceph.Query("fs subvolume info", g.args("sub_name", name)...))
}

// Metadata returns the custom metadata of a subvolume, with keys in lower case. ENOENT: it does not exist.
func (g Group) Metadata(ctx context.Context, c ceph.Commander, subvolume string) (map[string]string, error) {
	return ceph.MgrJSON[map[string]string](ctx, c, ceph.Query("fs subvolume metadata ls", g.args("sub_name", subvolume)...))
}

// Groups lists the subvolume groups of a filesystem.
func Groups(ctx context.Context, c ceph.Commander, filesystem string) ([]string, error) {
	return names(ctx, c, ceph.Query("fs subvolumegroup ls", "vol_name", filesystem))
}

// names returns the sorted names in the reply to a listing.
func names(ctx context.Context, c ceph.Commander, cmd ceph.Command) ([]string, error) {
	list, err := ceph.MgrJSON[[]struct{ Name string }](ctx, c, cmd)
	var out []string
	for _, e := range list {
		out = append(out, e.Name)
	}
	slices.Sort(out)
	return out, err
}

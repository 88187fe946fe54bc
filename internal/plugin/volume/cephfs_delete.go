package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/usage"
)

// journalLayout says how CSI's journal records volumes, or snapshots. The journal is a set of RADOS objects with omap keys
// in the filesystem's metadata pool. It maps the name under which Kubernetes has requested a volume, such as pvc-<UID>, to
// the UUID in the name of its subvolume.
type journalLayout struct {
	// prefix, followed by the UUID, is the name of the object that describes one volume.
	prefix string
	// directory is the object that lists all volumes. Each key is prefix, followed by the name of a request.
	directory string
	// requestKey is the key in a volume's object that holds the name of its request.
	requestKey string
}

var (
	volumeJournal   = journalLayout{prefix: "csi.volume.", directory: "csi.volumes.default", requestKey: "csi.volname"}
	snapshotJournal = journalLayout{prefix: "csi.snap.", directory: "csi.snaps.default", requestKey: "csi.snapname"}
)

// Delete removes a stale subvolume or, if snapshot is not "", an orphaned snapshot of it. confirm is the value of --confirm,
// or "" to prompt. The journal entry is removed last, so that an interrupted deletion can be repeated.
func (c *CephFS) Delete(ctx context.Context, subvolume, snapshot, confirm string) (none plugin.Outcome, _ error) {
	if len(c.filesystems) > 1 {
		return none, errors.New("there are several filesystems: name one with --filesystem")
	}

	entry := Entry{Filesystem: c.filesystems[0].Name, Group: c.Group, Subvolume: subvolume, Snapshot: snapshot}
	layout := snapshotJournal
	remove := entry.group().RemoveSnapshot(subvolume, snapshot)
	if snapshot == "" {
		layout = volumeJournal
		remove = entry.group().RemoveKeepingSnapshots(subvolume)
	}

	object := layout.prefix + usage.UUIDOf(cmp.Or(snapshot, subvolume))
	keys, err := c.readJournal(ctx, c.filesystems[0], object)
	if err != nil {
		return none, err
	}
	request := string(keys[layout.requestKey])

	err = c.p.ConfirmChecked(plugin.ConfirmDelete, confirm, func() (string, error) {
		loss, err := c.checkUnused(ctx, entry, request)
		if err != nil {
			return "", err
		}
		if err := c.checkJournal(entry, keys); err != nil {
			return "", err
		}

		what := fmt.Sprintf("This removes %s; %d Kubernetes cluster(s) were searched for users", loss, 1+len(c.p.OtherClusters))
		return what, c.checkGroup(ctx, entry)
	})
	if err != nil {
		return none, err
	}

	if err := c.removeExport(ctx, string(keys["csi.nfs.cluster"]), object); err != nil {
		return none, err
	}
	if err := remove.Do(ctx, c.ceph); err != nil {
		return none, err
	}
	if err := c.changeJournal(ctx, "rmomapkey", layout.directory, layout.prefix+request); err != nil {
		return none, err
	}
	if err := c.changeJournal(ctx, "rm", object); err != nil {
		return none, err
	}
	return plugin.Done("%s is deleted.", entry.name()), nil
}

// changeJournal runs rados on CSI's journal in the first filesystem of c. An object that does not exist is no error.
func (c *CephFS) changeJournal(ctx context.Context, args ...string) error {
	rados := []string{"rados", "--pool", c.filesystems[0].MetadataPool, "--namespace", c.RadosNamespace}
	_, err := c.p.ToolOutput(ctx, c.cluster.Namespace, append(rados, args...)...)
	if plugin.ToolNotFound(err) {
		return nil
	}
	return err
}

// checkJournal fails unless the keys of a journal object describe e. Ceph reports success for the removal of a name that
// does not exist, so with a wrong name Delete would remove only the journal entry of the real subvolume.
func (c *CephFS) checkJournal(e Entry, keys map[string][]byte) error {
	want := map[string]string{"csi.imagename": e.Subvolume}
	if e.Snapshot != "" {
		want = map[string]string{"csi.imagename": e.Snapshot, "csi.source": e.Subvolume}
	}

	for key, value := range want {
		if string(keys[key]) != value {
			return fmt.Errorf("%s is not in CSI's journal in RADOS namespace %q: "+
				"it is already deleted, or this cluster's CSI did not create it", e.name(), c.RadosNamespace)
		}
	}
	return nil
}

// checkGroup fails if e's subvolume is in another group. Ceph would report success for its removal from the wrong group, and
// Delete would then remove only the journal entry.
func (c *CephFS) checkGroup(ctx context.Context, e Entry) error {
	groups, err := fs.Groups(ctx, c.ceph, e.Filesystem)
	if err != nil {
		return err
	}

	for _, g := range groups {
		names, err := fs.Group{FS: e.Filesystem, Name: g}.Subvolumes(ctx, c.ceph)
		if err != nil {
			return err
		}
		if g != e.Group && slices.Contains(names, e.Subvolume) {
			return fmt.Errorf("%s is in group %s, not %s", e.Subvolume, g, e.Group)
		}
	}
	return nil
}

// checkUnused fails unless nothing uses an entry, and returns what goes with it. request is the name under which Kubernetes
// requested it.
func (c *CephFS) checkUnused(ctx context.Context, entry Entry, request string) (loss string, _ error) {
	data := entry.data()
	data.JournalNamespace = c.RadosNamespace
	data.Request = request

	search := c.search
	if entry.Snapshot != "" {
		search.References = c.readSnapshotReferences
	}
	sites, err := search.CheckUnused(ctx, data)
	return describeLoss(data, "created as "+request, sites), err
}

// removeExport removes the export of an NFS volume from its server. The pseudo path ends with the UUID of the journal object.
func (c *CephFS) removeExport(ctx context.Context, server, object string) error {
	if server == "" {
		return nil // not an NFS volume
	}

	exports, err := ganesha.Cluster(server).PseudoPaths(ctx, c.ceph)
	if i := slices.IndexFunc(exports, func(pseudo string) bool { return usage.UUIDOf(pseudo) == usage.UUIDOf(object) }); i >= 0 {
		err = ganesha.Export{Cluster: ganesha.Cluster(server), Pseudo: exports[i]}.Remove().Do(ctx, c.ceph)
	}
	if ceph.NotFound(err) {
		return nil
	}
	return err
}

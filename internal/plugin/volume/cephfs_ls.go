package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/progress"
	"github.com/castellan-storage/castellan/internal/storage/usage"
)

// The states of subvolumes and snapshots.
const (
	// InUse is a subvolume that a Kubernetes object refers to.
	InUse = "in-use"
	// Stale is a subvolume of CSI that nothing refers to.
	Stale = "stale"
	// StaleWithSnapshot is a stale subvolume that has snapshots.
	StaleWithSnapshot = "stale-with-snapshot"
	// Cloning is a subvolume that nothing refers to, and that Ceph is still copying data to.
	Cloning = "cloning"
	// Bound is a snapshot that a Kubernetes object refers to.
	Bound = "bound"
	// Orphaned is a snapshot of CSI that nothing refers to. In a Row, it is such an image or subvolume.
	Orphaned = "orphaned"
	// Unmanaged means that CSI did not choose the name.
	Unmanaged = "unmanaged"
	// snapshotRetained is Ceph's state of a deleted subvolume that has snapshots.
	snapshotRetained = "snapshot-retained"
)

// Scope says where to look.
type Scope struct {
	// Filesystem may be "" for all. RadosNamespace holds CSI's journal.
	Filesystem, Group, RadosNamespace string
}

// Entry is a subvolume, or one of its snapshots.
type Entry struct {
	Filesystem string `json:"filesystem"`
	Group      string `json:"group"`
	Subvolume  string `json:"subvolume"`
	Snapshot   string `json:"snapshot,omitempty"`
	State      string `json:"state"`
	UsedBy     string `json:"usedBy,omitempty"`
}

func (e Entry) group() fs.Group { return fs.Group{FS: e.Filesystem, Name: e.Group} }

func (e Entry) data() usage.Data {
	return usage.Data{Filesystem: e.Filesystem, Group: e.Group, Subvolume: e.Subvolume, Snapshot: e.Snapshot}
}

// usedBy names an object that uses the entry, or returns "".
func (e Entry) usedBy(refs *usage.References) string {
	if users := refs.UsersOf(e.data()); len(users) > 0 {
		return users[0].String()
	}
	return ""
}

func (e Entry) name() string { return strings.TrimSuffix(e.Subvolume+"@"+e.Snapshot, "@") }

// Entries is a listing.
type Entries []Entry

// Render writes a table.
func (l Entries) Render(out io.Writer) error {
	// A snapshot's row begins with its own name and state, because there is no room for the subvolume beside them.
	ofSnapshots := len(l) > 0 && l[0].Snapshot != ""
	columns := display.Columns("FILESYSTEM", "SUBVOLUME", "GROUP", "STATE")
	if ofSnapshots {
		columns = display.Columns("SNAPSHOT", "STATE", "FILESYSTEM", "GROUP", "SUBVOLUME")
	}

	var rows []display.Row
	states := map[string]int{}
	for _, e := range l {
		states[e.State]++
		cells := []string{e.Filesystem, e.Subvolume, e.Group, e.State}
		if ofSnapshots {
			cells = []string{e.Snapshot, e.State, e.Filesystem, e.Group, e.Subvolume}
		}
		rows = append(rows, display.Row{Cells: append(cells, plugin.Dash(e.UsedBy))})
	}

	page := display.NewPage(out)
	page.Table(append(columns, display.Column{Name: "USED BY", Wide: true}), rows)
	if states[Unknown] > 0 {
		page.Labeled(display.Faint, "Note: ", 0).Text(fmt.Sprintf(unknownNote, states[Unknown]))
	}
	return page.Err()
}

// CephFS is a connection to the filesystems in a Scope.
type CephFS struct {
	Scope
	// Close ends the connection.
	Close       func()
	p           *plugin.Plugin
	cluster     *cephv1.CephCluster
	ceph        ceph.Commander
	search      usage.Search
	omaps       journal.Omaps
	filesystems []fs.FS
}

// OpenCephFS fails if the scope has no filesystem.
func OpenCephFS(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, scope Scope) (*CephFS, error) {
	operator, err := p.Connect(ctx, cluster.Namespace)
	if err != nil {
		return nil, err
	}

	c := &CephFS{Scope: scope, Close: operator.Close, p: p, cluster: cluster, ceph: operator.Ceph(cluster.Namespace)}
	c.omaps = operator.Omaps(cluster.Namespace)
	c.search = newSearch(p, operator, cluster)
	all, err := fs.New(c.ceph).List(ctx)
	if err != nil {
		c.Close()
		return nil, err
	}

	c.filesystems = slices.DeleteFunc(all, func(f fs.FS) bool { return scope.Filesystem != "" && f.Name != scope.Filesystem })
	if len(c.filesystems) == 0 {
		c.Close()
		return nil, errors.New(strings.TrimSpace("there is no filesystem " + scope.Filesystem))
	}
	return c, nil
}

// readSubvolumes lists the subvolumes of the group in all filesystems of the scope, without their states. It fails if no
// filesystem has the group.
func (c *CephFS) readSubvolumes(ctx context.Context) (all Entries, _ error) {
	groupExists := false
	for _, f := range c.filesystems {
		names, err := fs.Group{FS: f.Name, Name: c.Group}.Subvolumes(ctx, c.ceph)
		if err != nil && !ceph.NotFound(err) {
			return nil, err
		}
		groupExists = groupExists || err == nil
		for _, name := range names {
			all = append(all, Entry{Filesystem: f.Name, Group: c.Group, Subvolume: name})
		}
	}
	if !groupExists {
		return nil, fmt.Errorf("there is no subvolume group %q", c.Group)
	}
	return all, nil
}

// unusedState returns the state of a subvolume that nothing refers to. It fails with ENOENT if the subvolume does not exist.
func (c *CephFS) unusedState(ctx context.Context, e Entry) (string, error) {
	snapshots, err := e.group().Snapshots(ctx, c.ceph, e.Subvolume)
	if ceph.Again(err) {
		return Cloning, nil
	}
	if err != nil {
		return "", err
	}
	if len(snapshots) == 0 {
		return Stale, nil
	}

	info, err := e.group().Subvolume(ctx, c.ceph, e.Subvolume)
	if err != nil {
		return "", err
	}
	if info.State == snapshotRetained {
		return snapshotRetained, nil
	}
	return StaleWithSnapshot, nil
}

// Subvolumes lists the subvolumes, except deleted ones that remain for their snapshots.
func (c *CephFS) Subvolumes(ctx context.Context, onlyStale bool) (Entries, error) {
	all, err := c.readSubvolumes(ctx)
	if err != nil {
		return nil, err
	}

	// Kubernetes is read last, so that a new volume does not look stale.
	refs, err := c.search.References(ctx)
	if err != nil {
		return nil, err
	}
	searchedAll := c.search.CheckComplete(ctx) == nil

	list := Entries{}
	shown := c.p.ShowProgress(ctx, "Read %d of %d subvolumes")
	for i, entry := range all {
		progress.Report(shown, progress.Count{Done: i, Total: len(all)})
		entry.UsedBy = entry.usedBy(refs)
		switch {
		case entry.UsedBy != "":
			entry.State = InUse
		case usage.UUIDOf(entry.Subvolume) == "":
			entry.State = Unmanaged
		default:
			entry.State, err = c.unusedState(ctx, entry)
			if ceph.NotFound(err) {
				continue
			}
			if err != nil {
				return nil, err
			}
		}

		stale := entry.State == Stale || entry.State == StaleWithSnapshot
		if stale && !searchedAll {
			entry.State = Unknown
		}
		selected := stale || !onlyStale
		if selected && entry.State != snapshotRetained {
			list = append(list, entry)
		}
	}
	return list, nil
}

// Snapshots lists the snapshots of all subvolumes.
func (c *CephFS) Snapshots(ctx context.Context, onlyOrphaned bool) (Entries, error) {
	all, err := c.readSubvolumes(ctx)
	if err != nil {
		return nil, err
	}

	list := Entries{}
	shown := c.p.ShowProgress(ctx, "Listed the snapshots of %d of %d subvolumes")
	for i, e := range all {
		progress.Report(shown, progress.Count{Done: i, Total: len(all)})
		names, err := e.group().Snapshots(ctx, c.ceph, e.Subvolume)
		// A subvolume that is still being cloned, or was deleted meanwhile, has no snapshots to list.
		if err != nil && !ceph.Again(err) && !ceph.NotFound(err) {
			return nil, err
		}
		for _, name := range names {
			e.Snapshot = name
			list = append(list, e)
		}
	}

	refs, err := c.readSnapshotReferences(ctx)
	if err != nil {
		return nil, err
	}
	searchedAll := c.search.CheckComplete(ctx) == nil

	selected := Entries{}
	for _, e := range list {
		e.UsedBy = e.usedBy(refs)
		switch {
		case e.UsedBy != "":
			e.State = Bound
		case usage.UUIDOf(e.Snapshot) == "":
			e.State = Unmanaged
		case !searchedAll:
			e.State = Unknown
		default:
			e.State = Orphaned
		}
		if !onlyOrphaned || e.State == Orphaned || e.State == Unknown {
			selected = append(selected, e)
		}
	}
	return selected, nil
}

// readSnapshotReferences reads the references, and adds the snapshots that read-only volumes are served from. No Kubernetes
// object names such a snapshot. Only the journal of the volume's filesystem does.
func (c *CephFS) readSnapshotReferences(ctx context.Context) (*usage.References, error) {
	refs, err := c.search.References(ctx)
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex
	for _, filesystem := range c.filesystems {
		err := progress.Each(ctx, ceph.ParallelReads, refs.ReadOnly, func(ctx context.Context, uuid *string) error {
			entry, err := c.readJournal(ctx, filesystem, volumeJournal.prefix+*uuid)
			mu.Lock()
			defer mu.Unlock()
			refs.AddBackingSnapshot(*uuid, string(entry["csi.volume.backingsnapshotid"]))
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return refs, nil
}

// readJournal returns the keys of an object in CSI's journal of a filesystem, and none if the object does not exist.
func (c *CephFS) readJournal(ctx context.Context, filesystem fs.FS, object string) (map[string][]byte, error) {
	return c.omaps.Omap(ctx, ceph.Object{Pool: filesystem.MetadataPool, Namespace: c.RadosNamespace, Name: object})
}

package volume

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Further states, of a Row.
const (
	// Deleted is a volume without its PVC that can be undeleted, and Removing one that the driver is to remove.
	Deleted    = "deleted"
	Undeleting = "undeleting"
	Removing   = "removing"
	// Elsewhere means that an object other than a PersistentVolume of this Ceph cluster refers to it.
	Elsewhere = "used-elsewhere"
	// Mirrored may be the copy of a peer's volume.
	Mirrored = "mirrored"
	// Unknown replaces Orphaned if Kubernetes clusters that were not searched use the storage.
	Unknown = "unknown"
)

// Row is a volume, or the sum of a namespace's. Sizes are in bytes, and Used is nil if it is not known.
type Row struct {
	Namespace string       `json:"namespace,omitempty"`
	PVC       string       `json:"pvc,omitempty"`
	Volume    string       `json:"persistentVolume,omitempty"`
	Count     int          `json:"volumes,omitempty"`
	State     string       `json:"state,omitempty"`
	ExpiresAt *time.Time   `json:"expiresAt,omitempty"`
	Size      uint64       `json:"size"`
	Used      *uint64      `json:"used,omitempty"`
	Load      *images.Load `json:"load,omitempty"`
	// StoredAs is pool[/namespace]/image or filesystem:group/subvolume[@snapshot].
	StoredAs string `json:"storedAs,omitempty"`
}

// Query selects volumes.
type Query struct {
	// Target's namespace, if it is explicit and not the cluster's, is that of the PVCs.
	plugin.Target
	// Consumers are further Kubernetes clusters that use the storage.
	Consumers []*plugin.Plugin
	// OnlyDeleted selects the volumes that can be undeleted.
	OnlyDeleted, ByNamespace bool
	// Top selects the RBD volumes with I/O, and adds their load.
	Top bool
}

const (
	// cephTimeout lets deleted volumes be listed while Ceph is down.
	cephTimeout = 20 * time.Second
	// subvolumeTime limits the queries for the use of subvolumes, which Ceph answers only one by one.
	subvolumeTime = 3 * time.Second
	// loadTime is how long Top waits for the first counts.
	loadTime = 30 * time.Second
)

// stored is an image or subvolume in Ceph.
type stored struct {
	name  string
	image *images.Usage
	group fs.Group
}

type lister struct {
	Query
	p       *plugin.Plugin
	cluster *cephv1.CephCluster
	ceph    ceph.Commander
	// stored is by Row.StoredAs.
	stored map[string]stored
	// metadataPools is by filesystem.
	metadataPools map[string]string
	// maybeBacked holds the read-only CephFS volumes without a subvolume, by PersistentVolume.
	maybeBacked map[string]consumers.Location
}

// List returns the volumes of a cluster, and its images and subvolumes without one. If Ceph cannot be read, it
// returns what Kubernetes knows, with a note.
func List(ctx context.Context, p *plugin.Plugin, q Query) (Listing, error) {
	cluster, err := p.Cluster(ctx, plugin.Target{Namespace: q.Namespace, Name: q.Name})
	if err != nil {
		return Listing{}, err
	}
	if !q.Explicit || q.Namespace == cluster.Namespace {
		q.Namespace = ""
	}
	l := &lister{
		Query: q, p: p, cluster: cluster,
		stored: map[string]stored{}, metadataPools: map[string]string{}, maybeBacked: map[string]consumers.Location{},
	}
	out := Listing{query: q, now: p.Now()}
	var loads map[string]images.Load
	operator, err := p.Connect(ctx, cluster.Namespace)
	if err == nil {
		defer operator.Close()
		l.ceph = operator.Ceph(cluster.Namespace)
		if q.Top {
			loads, err = l.awaitLoads(ctx)
		}
	}
	if err != nil && q.Top {
		return out, err
	}
	if err == nil {
		err = l.readCeph(ctx, operator)
	}
	if err != nil {
		out.Notes = append(out.Notes, "use and orphans may be missing: "+err.Error())
	}
	// Kubernetes is read last, so that a new volume does not look orphaned.
	rows, err := l.rows(ctx)
	if err != nil {
		return out, err
	}
	if q.Top {
		rows = withLoads(rows, loads)
	}
	err = l.nameBackingSnapshots(ctx, operator, rows)
	if err != nil {
		out.Notes = append(out.Notes, "a volume that is served from a snapshot may be shown as a subvolume: "+err.Error())
	}
	out.setRows(l.addSubvolumeUse(ctx, rows))
	return out, nil
}

func (l *lister) awaitLoads(ctx context.Context) (loads map[string]images.Load, err error) {
	limit := time.Now().Add(loadTime)
	err = l.p.Await(ctx, func(ctx context.Context) (_ string, err error) {
		loads, err = images.Busiest(ctx, l.ceph)
		if len(loads) > 0 || ceph.Unreachable(err) || time.Now().After(limit) {
			return "", err
		}
		return "the OSDs to report I/O", nil
	})
	return loads, err
}

func withLoads(rows []Row, loads map[string]images.Load) (busy []Row) {
	for _, r := range rows {
		if load, ok := loads[r.StoredAs]; ok {
			r.Load = &load
			busy = append(busy, r)
		}
	}
	return busy
}

func subvolumePath(g fs.Group, name string) string { return g.FS + ":" + path.Join(g.Name, name) }

func (l *lister) readCeph(ctx context.Context, operator *remote.Client) error {
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	all, imageErr := operator.Images(ctx, l.cluster.Namespace)
	for i, image := range all {
		l.stored[path.Join(image.Pool, image.Namespace, image.Name)] = stored{name: image.Name, image: &all[i]}
	}
	if l.Top {
		return imageErr
	}
	return cmp.Or(imageErr, l.readSubvolumes(ctx))
}

func (l *lister) readSubvolumes(ctx context.Context) error {
	filesystems, err := fs.New(l.ceph).List(ctx)
	for _, f := range filesystems {
		l.metadataPools[f.Name] = f.MetadataPool
		groups, err := fs.Groups(ctx, l.ceph, f.Name)
		if err != nil {
			return err
		}
		for _, name := range groups {
			g := fs.Group{FS: f.Name, Name: name}
			subvolumes, err := g.Subvolumes(ctx, l.ceph)
			if err != nil {
				return err
			}
			for _, name := range subvolumes {
				l.stored[subvolumePath(g, name)] = stored{name: name, group: g}
			}
		}
	}
	return err
}

func (l *lister) rows(ctx context.Context) (rows []Row, _ error) {
	operatorNamespace, err := l.p.OperatorNamespaceOf(ctx, l.cluster.Namespace)
	if err != nil {
		return nil, err
	}
	unclaimed := maps.Clone(l.stored)
	resolver := consumers.Resolver{Live: l.p.Client, Namespace: l.cluster.Namespace, OperatorNamespace: operatorNamespace}
	if err := resolver.EachVolume(ctx, func(pv *corev1.PersistentVolume, at consumers.Location) {
		r := rowOf(pv, at)
		delete(unclaimed, r.StoredAs)
		if l.stored[r.StoredAs].image != nil {
			r.Used = l.stored[r.StoredAs].image.Used
		}
		if l.mayBeBacked(pv, at) {
			l.maybeBacked[pv.Name] = at
		}
		if cmp.Or(l.Namespace, r.Namespace) == r.Namespace && (!l.OnlyDeleted || r.State == Deleted || r.State == Undeleting) {
			rows = append(rows, r)
		}
	}); err != nil || len(unclaimed) == 0 || l.Namespace != "" || l.OnlyDeleted {
		return rows, err
	}
	refs, err := readReferences(ctx, append([]*plugin.Plugin{l.p}, l.Consumers...))
	if err != nil {
		return nil, err
	}
	exported, err := isExported(ctx, l.cluster, l.ceph)
	complete := len(l.Consumers) > 0 || (err == nil && !exported)
	for key, s := range unclaimed {
		if r := (Row{StoredAs: key, State: s.state(refs, complete)}); r.State != "" {
			if s.image != nil {
				r.Size = s.image.Size
				r.Used = s.image.Used
			}
			rows = append(rows, r)
		}
	}
	return rows, nil
}

func rowOf(pv *corev1.PersistentVolume, at consumers.Location) Row {
	r := Row{Volume: pv.Name, State: strings.ToLower(string(pv.Status.Phase)), Size: uint64(max(pv.Spec.Capacity.Storage().Value(), 0))}
	r.Namespace, r.PVC, _ = strings.Cut(volumes.Claim(pv), "/")
	r.StoredAs = path.Join(at.Pool, at.RadosNamespace, at.Image)
	if at.Filesystem != "" {
		r.StoredAs = subvolumePath(fs.Group{FS: at.Filesystem, Name: at.Group}, at.Subvolume)
	}
	switch {
	case !volumes.Deleted(pv):
	case pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		r.State = Removing
	case pv.Annotations[names.UndeletingAnnotation] != "":
		r.State = Undeleting
	default:
		r.State = Deleted
	}
	if at, ok := volumes.Expiry(pv); ok {
		r.ExpiresAt = &at
	}
	return r
}

// state describes an image or subvolume without a PersistentVolume, or returns "" if it is no volume. complete says that
// refs covers all Kubernetes clusters that use the storage.
func (s stored) state(refs *references, complete bool) string {
	user := refs.byUUID[uuidOf(s.name)]
	if s.image == nil {
		user = refs.userOf(s.group, s.name)
	}
	source, intermediate := strings.CutSuffix(s.name, "-temp")
	switch {
	case s.image != nil && (strings.HasPrefix(s.name, "csi-snap-") || strings.HasPrefix(user, "VolumeSnapshotContent ")):
		return ""
	case s.image != nil && intermediate && uuidOf(source) != "":
		return ""
	case user != "":
		return Elsewhere
	case uuidOf(s.name) == "":
		return Unmanaged
	case s.image != nil && s.image.Mirrored:
		return Mirrored
	case s.image != nil && !strings.HasPrefix(s.name, "csi-vol-"):
		return Unmanaged // OpenStack's images also end in a UUID
	case !complete:
		return Unknown
	}
	return Orphaned
}

// mayBeBacked reports whether a volume looks like a read-only restore of a CephFS snapshot, for which the driver
// creates no subvolume.
func (l *lister) mayBeBacked(pv *corev1.PersistentVolume, at consumers.Location) bool {
	_, filesystemRead := l.metadataPools[at.Filesystem]
	_, exists := l.stored[subvolumePath(fs.Group{FS: at.Filesystem, Name: at.Group}, at.Subvolume)]
	return filesystemRead && !exists && slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany)
}

// nameBackingSnapshots shows the snapshot of each row that is served from one. Such a volume stores nothing itself.
func (l *lister) nameBackingSnapshots(ctx context.Context, operator *remote.Client, rows []Row) error {
	ctx, cancel := context.WithTimeout(ctx, subvolumeTime)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(8)
	for i := range rows {
		r := &rows[i]
		at, ok := l.maybeBacked[r.Volume]
		if !ok {
			continue
		}
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			where := journal.Location{Pool: l.metadataPools[at.Filesystem], Namespace: at.JournalNamespace}
			snapshot, err := operator.BackingSnapshot(ctx, remote.JournalCall{Namespace: l.cluster.Namespace, Journal: where, Subvolume: at.Subvolume})
			if err != nil || snapshot.Name == "" {
				return err
			}
			r.StoredAs = subvolumePath(fs.Group{FS: at.Filesystem, Name: at.Group}, snapshot.Subvolume) + "@" + snapshot.Name
			r.Used = new(uint64(0))
			return nil
		})
	}
	return group.Wait()
}

// addSubvolumeUse also drops the subvolumes that are deleted and remain only for their snapshots.
func (l *lister) addSubvolumeUse(ctx context.Context, rows []Row) []Row {
	ctx, cancel := context.WithTimeout(ctx, subvolumeTime)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(8)
	for i := range rows {
		r := &rows[i]
		if s, ok := l.stored[r.StoredAs]; ok && s.image == nil && ctx.Err() == nil {
			group.Go(func() error {
				if info, err := s.group.Subvolume(ctx, l.ceph, s.name); err == nil && info.State == retained && r.Volume == "" {
					r.State = retained
				} else if err == nil {
					r.Size = cmp.Or(r.Size, uint64(max(info.Quota, 0)))
					r.Used = &info.Used
				}
				return nil
			})
		}
	}
	_ = group.Wait() // a failure leaves the use unknown
	return slices.DeleteFunc(rows, func(r Row) bool { return r.State == retained })
}

// setRows sums and sorts the rows, and explains what they lack.
func (out *Listing) setRows(rows []Row) {
	note := func(match func(Row) bool, text string) {
		if n := len(rows) - len(slices.DeleteFunc(slices.Clone(rows), match)); n > 0 {
			out.Notes = append(out.Notes, fmt.Sprintf(text, n))
		}
	}
	if len(out.Notes) == 0 {
		note(func(r Row) bool { return r.Used == nil }, "the use of %d volume(s) is unknown: an image lacks the feature object-map "+
			"(see rbd du), there are too many subvolumes (choose a namespace with -n), or Ceph has no such volume")
	}
	note(func(r Row) bool { return r.State == Unknown }, "%d volume(s) may belong to other Kubernetes clusters: name every one with --consumer-context")
	if out.query.ByNamespace {
		rows = byNamespace(rows)
	}
	slices.SortFunc(rows, func(a, b Row) int {
		// Rows without a namespace go last.
		return cmp.Or(cmp.Compare(b.operations(), a.operations()), cmp.Compare(cmp.Or(a.Namespace, "~"), cmp.Or(b.Namespace, "~")),
			cmp.Compare(a.PVC, b.PVC), cmp.Compare(a.StoredAs, b.StoredAs))
	})
	out.Volumes = append([]Row{}, rows...)
}

func (r Row) operations() float64 {
	if r.Load == nil {
		return 0
	}
	return r.Load.Reads + r.Load.Writes
}

func byNamespace(rows []Row) []Row {
	sums := map[string]Row{}
	for _, r := range rows {
		sum := sums[r.Namespace]
		sum.Namespace = r.Namespace
		sum.Count = sum.Count + 1
		sum.Size = sum.Size + r.Size
		if r.Used != nil {
			sum.Used = new(*cmp.Or(sum.Used, new(uint64)) + *r.Used)
		}
		if r.Load != nil {
			sum.Load = addLoads(*cmp.Or(sum.Load, &images.Load{}), *r.Load)
		}
		sums[r.Namespace] = sum
	}
	return slices.Collect(maps.Values(sums))
}

func addLoads(a, b images.Load) *images.Load {
	mean := func(x, weightX, y, weightY float64) float64 {
		return (x*weightX + y*weightY) / cmp.Or(weightX+weightY, 1)
	}
	return &images.Load{
		Reads: a.Reads + b.Reads, Writes: a.Writes + b.Writes, ReadBytes: a.ReadBytes + b.ReadBytes, WriteBytes: a.WriteBytes + b.WriteBytes,
		ReadLatency: mean(a.ReadLatency, a.Reads, b.ReadLatency, b.Reads), WriteLatency: mean(a.WriteLatency, a.Writes, b.WriteLatency, b.Writes),
	}
}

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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/progress"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// The states of a Row. It can also be Orphaned or Unmanaged, or have the phase of its PersistentVolume in lower case.
const (
	// Deleted means that the PVC is gone, and can be undeleted.
	Deleted = "deleted"
	// Reserved means that the volume waits for a PVC of a certain name.
	Reserved = "reserved"
	// Undeleting means that an undelete has begun.
	Undeleting = "undeleting"
	// Removing means that the PVC is gone, and the CSI driver will remove the data.
	Removing = "removing"
	// Elsewhere means that an object other than a PersistentVolume of this Ceph cluster refers to the volume.
	Elsewhere = "used-elsewhere"
	// Mirrored is a mirrored image without a PersistentVolume. It may be the copy of a peer's volume.
	Mirrored = "mirrored"
	// Unknown replaces Orphaned if Kubernetes clusters that were not searched use the storage.
	Unknown = "unknown"
)

// unknownNote explains the state Unknown. It has a %d for the number of volumes.
const unknownNote = "%d volume(s) may belong to other Kubernetes clusters: name every one with --consumer-context"

// Row is a volume, or the sum of a namespace's. Sizes are in bytes, and Used is nil if it is not known.
// Namespace and PVC of an orphan are those that Ceph has recorded.
type Row struct {
	Namespace string     `json:"namespace,omitempty"`
	PVC       string     `json:"pvc,omitempty"`
	Volume    string     `json:"persistentVolume,omitempty"`
	Count     int        `json:"volumes,omitempty"`
	State     string     `json:"state,omitempty"`
	ExpiresAt *time.Time `json:"expiresAt,omitempty"`
	Size      uint64     `json:"size"`
	Used      *uint64    `json:"used,omitempty"`
	// UsedAtLeast is set in a sum whose Used is not known. It adds up the volumes whose use is.
	UsedAtLeast uint64 `json:"usedAtLeast,omitempty"`
	// SizeUnknown means that Size leaves out a volume that could not be read.
	SizeUnknown bool         `json:"sizeUnknown,omitempty"`
	Load        *images.Load `json:"load,omitempty"`
	// Created and Written are as in provisioned.Volume. They are read only for a volume that no PVC uses.
	Created time.Time `json:"created,omitzero"`
	Written time.Time `json:"written,omitzero"`
	// StoredAs is pool[/namespace]/image, filesystem:group/subvolume[@snapshot] or, for a static volume, filesystem:/directory.
	StoredAs string `json:"storedAs,omitempty"`
}

// Query selects volumes.
type Query struct {
	// Target selects the cluster. An explicit namespace other than the cluster's selects the PVCs of that namespace.
	plugin.Target
	// AllNamespaces selects the PVCs of all namespaces, whatever the Target is.
	AllNamespaces bool
	// OnlyDeleted selects the volumes that can be undeleted.
	OnlyDeleted bool
	// ByNamespace sums up the volumes of each namespace.
	ByNamespace bool
	// Top selects the RBD volumes with I/O, and adds their load.
	Top bool
}

// loadTimeout is how long Top waits for the first counts.
const loadTimeout = 30 * time.Second

// timeAfterHang is how long all remaining reads of a listing may take once one has timed out.
const timeAfterHang = 25 * time.Second

// cephVolume is an RBD image or a CephFS subvolume.
type cephVolume struct {
	name string
	// image is nil for a subvolume, which has a group instead.
	image *images.Usage
	group fs.Group
}

// lister holds the state of one call of List.
type lister struct {
	Query
	p        *plugin.Plugin
	cluster  *cephv1.CephCluster
	resolver consumers.Resolver
	// operator, ceph and search are set if the operator could be reached.
	operator *remote.Client
	ceph     ceph.Commander
	search   usage.Search
	// inCeph holds the images and subvolumes, by Row.StoredAs. readCeph fills it and metadataPools.
	inCeph map[string]cephVolume
	// metadataPools is by filesystem.
	metadataPools map[string]string
	// maybeSnapshotBacked holds the read-only CephFS volumes without a subvolume, by PersistentVolume. readRows fills it.
	maybeSnapshotBacked map[string]consumers.Location
}

// List returns the volumes of a cluster, and its images and subvolumes without one. If Ceph cannot be read, it
// returns what Kubernetes knows, with a note. It lists only names at first, and reads the details of the selected rows.
func List(ctx context.Context, p *plugin.Plugin, q Query) (Listing, error) {
	cluster, err := p.Cluster(ctx, plugin.Target{Namespace: q.Namespace, Name: q.Name})
	if err != nil {
		return Listing{}, err
	}

	selectsAll := q.AllNamespaces || !q.Explicit || q.Namespace == cluster.Namespace
	if selectsAll {
		q.Namespace = ""
	}

	resolver, err := p.Consumers(ctx, cluster.Namespace)
	if err != nil {
		return Listing{}, err
	}
	l := &lister{
		Query: q, p: p, cluster: cluster, resolver: resolver,
		inCeph: map[string]cephVolume{}, metadataPools: map[string]string{}, maybeSnapshotBacked: map[string]consumers.Location{},
	}
	listing := Listing{query: q, now: p.Now()}

	operator, cephErr := p.Connect(ctx, cluster.Namespace)
	if cephErr == nil {
		defer operator.Close()
		l.operator = operator
		l.search = newSearch(p, operator, cluster)
		l.ceph = l.search.Ceph
	}

	var loads map[string]images.Load
	if q.Top {
		if cephErr != nil {
			return listing, cephErr
		}
		loads, err = l.awaitLoads(ctx)
		if err != nil {
			return listing, err
		}
	}

	if cephErr == nil {
		cephErr = l.readCeph(ctx)
	}
	listing.noteFailure("use and orphans may be missing", cephErr)

	// Kubernetes is read last, so that a new volume does not look orphaned.
	rows, err := l.readRows(ctx)
	if err != nil {
		return listing, err
	}

	ctx = p.ShowProgress(ctx, "Read %d of %d volumes")
	if q.Top {
		rows = withLoads(rows, loads)
	} else if cephErr == nil {
		listing.complete(ctx, rows, l.addRecords, "the former PVCs of orphans, and the times, may be missing")
	}

	rows = slices.DeleteFunc(rows, func(r Row) bool { return !q.selects(r) })
	listing.complete(ctx, rows, l.addImageUse, "the images could not be read")
	listing.complete(ctx, rows, l.nameBackingSnapshots, "a volume that is served from a snapshot may be shown as a subvolume")
	listing.complete(ctx, rows, l.addSubvolumeUse, "not all subvolumes could be read")
	if advice := plugin.ReclaimAdvice(cluster); advice != "" && !q.Top {
		listing.Notes = append(listing.Notes, "Ceph is low on space, and "+advice)
	}

	listing.setRows(slices.DeleteFunc(rows, func(row Row) bool { return row.State == snapshotRetained }))
	return listing, ctx.Err()
}

// complete adds details from Ceph to the rows, and notes the consequence if that fails. Each further read could wait for the same
// inactive PG, so after a timeout they share timeAfterHang.
func (l *Listing) complete(ctx context.Context, rows []Row, add func(context.Context, []Row) error, consequence string) {
	if !l.giveUpAt.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, l.giveUpAt)
		defer cancel()
	}

	began := time.Now()
	err := add(ctx, rows)
	l.noteFailure(consequence, err)
	if err != nil && time.Since(began) > remote.SlowCall {
		l.giveUpAt = cmp.Or(l.giveUpAt, time.Now().Add(timeAfterHang))
	}
}

// noteFailure adds a note about what a failed read means for the listing. err may be nil.
func (l *Listing) noteFailure(consequence string, err error) {
	if err != nil {
		l.Notes = append(l.Notes, consequence+": "+err.Error())
		l.readFailed = true
	}
}

// awaitLoads returns the I/O rates of the busy images, by Row.StoredAs. Ceph needs a while to collect the first rates, so it
// waits up to loadTimeout for any.
func (l *lister) awaitLoads(ctx context.Context) (loads map[string]images.Load, err error) {
	limit := time.Now().Add(loadTimeout)
	err = l.p.Await(ctx, func(ctx context.Context) (_ string, err error) {
		loads, err = images.Busiest(ctx, l.ceph)
		if len(loads) > 0 || ceph.Unreachable(err) || time.Now().After(limit) {
			return "", err
		}
		return "the OSDs to report I/O", nil
	})
	return loads, err
}

// withLoads returns only the rows that have I/O, each with its load.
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

// readCeph lists the images and, except for Top, the subvolumes. It keeps what it could read even if it returns an error.
func (l *lister) readCeph(ctx context.Context) error {
	// Both listings run at once, so that a Ceph that is down costs one timeout.
	var reading errgroup.Group
	if !l.Top {
		reading.Go(func() error { return l.readSubvolumes(ctx) })
	}
	all, imageErr := l.operator.Images(ctx, l.cluster.Namespace)
	subvolumeErr := reading.Wait()

	for i, image := range all {
		l.inCeph[imagePath(image)] = cephVolume{name: image.Name, image: &all[i]}
	}
	return cmp.Or(imageErr, subvolumeErr)
}

func imagePath(image images.Usage) string { return path.Join(image.Pool, image.Namespace, image.Name) }

func (l *lister) readSubvolumes(ctx context.Context) error {
	filesystems, err := fs.New(l.ceph).List(ctx)
	if err != nil {
		return err
	}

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
				l.inCeph[subvolumePath(g, name)] = cephVolume{name: name, group: g}
			}
		}
	}
	return nil
}

// readRows returns the PersistentVolumes, and the images and subvolumes that have none.
func (l *lister) readRows(ctx context.Context) (rows []Row, _ error) {
	withoutPV := maps.Clone(l.inCeph)
	err := l.resolver.EachVolume(ctx, func(pv *corev1.PersistentVolume, at consumers.Location) {
		r := rowOf(pv, at)
		delete(withoutPV, r.StoredAs)
		if l.mayBeSnapshotBacked(pv, at) {
			l.maybeSnapshotBacked[pv.Name] = at
		}
		rows = append(rows, r)
	})
	if err != nil {
		return nil, err
	}

	if len(withoutPV) == 0 {
		return rows, nil
	}
	others, err := l.readRowsWithoutPV(ctx, withoutPV)
	if err != nil {
		return nil, err
	}
	return append(rows, others...), nil
}

// selects reports whether a row is in the namespace of the query and, with OnlyDeleted, can be undeleted.
func (q Query) selects(r Row) bool {
	if q.Namespace != "" && q.Namespace != r.Namespace {
		return false
	}
	return !q.OnlyDeleted || r.isUnclaimed()
}

// isUnclaimed reports whether no PVC of this Kubernetes cluster uses a volume, so that it can be undeleted or purged.
func (r Row) isUnclaimed() bool {
	return slices.Contains([]string{Deleted, Undeleting, Reserved, Orphaned, Unknown}, r.State)
}

// addRecords adds what Ceph has recorded about the volumes that no PVC uses: when they were created and written, and the
// former PVC of an orphan. A user needs that to choose which one to undelete.
func (l *lister) addRecords(ctx context.Context, rows []Row) error {
	query := provisioned.Query{Claim: types.NamespacedName{Namespace: l.Namespace}, NoContent: true}
	unclaimed := map[string]*Row{}
	for i := range rows {
		row := &rows[i]
		selected := l.selects(*row)

		// Only the record tells the namespace of an orphan, so the query's Claim selects those.
		if row.isUnclaimed() && (selected || row.Volume == "") {
			unclaimed[row.StoredAs] = row
		}
		if row.isUnclaimed() && selected {
			query.UUIDs = append(query.UUIDs, provisioned.UUIDOf(row.StoredAs))
		}
	}
	if len(unclaimed) == 0 {
		return nil
	}

	for storedAs := range l.inCeph {
		if unclaimed[storedAs] == nil {
			query.Except = append(query.Except, storedAs)
		}
	}
	records, err := readRecords(ctx, l.operator, l.resolver, query)

	for _, record := range records {
		row := unclaimed[record.String()]
		if row == nil {
			continue
		}
		row.Created = record.Created
		row.Written = record.Written
		row.setSize(record.Size)
		if !record.UseUnknown {
			row.Used = &record.Used
		}
		if row.Volume == "" {
			row.Namespace = record.Claim().Namespace
			row.PVC = record.Claim().Name
		}
	}
	return err
}

// setSize sets the size that Ceph reports, unless the row has that of its PersistentVolume.
func (r *Row) setSize(size uint64) {
	r.Size = cmp.Or(r.Size, size)
	r.SizeUnknown = false
}

// readRowsWithoutPV returns the rows of the images and subvolumes that have no PersistentVolume of this Ceph cluster. It
// searches all named Kubernetes clusters for other objects that use them.
func (l *lister) readRowsWithoutPV(ctx context.Context, withoutPV map[string]cephVolume) (rows []Row, _ error) {
	refs, err := l.search.References(ctx)
	if err != nil {
		return nil, err
	}
	searchedAll := l.search.CheckComplete(ctx) == nil // in doubt, call no volume orphaned

	for storedAs, v := range withoutPV {
		if state := v.state(refs, searchedAll); state != "" {
			rows = append(rows, Row{StoredAs: storedAs, State: state, SizeUnknown: true})
		}
	}
	return rows, nil
}

// rowOf returns the row of a PersistentVolume that is stored at a location.
func rowOf(pv *corev1.PersistentVolume, at consumers.Location) Row {
	row := Row{Volume: pv.Name, State: strings.ToLower(string(pv.Status.Phase)), Size: uint64(max(pv.Spec.Capacity.Storage().Value(), 0))}
	row.Namespace, row.PVC, _ = strings.Cut(volumes.Claim(pv), "/")
	row.StoredAs = usage.Of(pv, at).String()
	if root := pv.Spec.CSI.VolumeAttributes[volumes.RootPath]; root != "" && at.Subvolume == "" {
		row.StoredAs = at.Filesystem + ":" + root
	}

	if volumes.Reserved(pv) {
		row.State = Reserved
	}
	if volumes.Deleted(pv) {
		row.State = deletedState(pv)
	}
	if at, ok := volumes.Expiry(pv); ok {
		row.ExpiresAt = &at
	}
	return row
}

// deletedState returns the state of a volume whose PVC is gone.
func deletedState(pv *corev1.PersistentVolume) string {
	switch {
	case pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		return Removing
	case pv.Annotations[names.UndeletingAnnotation] != "":
		return Undeleting
	}
	return Deleted
}

// state describes an image or subvolume without a PersistentVolume. It returns "" for the images that CSI creates
// for snapshots and clones, which are not listed. searchedAll says that refs covers all Kubernetes clusters that use the storage.
func (v cephVolume) state(refs *usage.References, searchedAll bool) string {
	// Only the name counts for an image, which has no filesystem.
	users := refs.UsersOf(usage.Data{Filesystem: v.group.FS, Group: v.group.Name, Subvolume: v.name})

	isImage := v.image != nil
	isSnapshot := strings.HasPrefix(v.name, "csi-snap-") || slices.ContainsFunc(users, func(u usage.User) bool { return u.Kind == usage.KindSnapshot })
	clone, hasTempSuffix := strings.CutSuffix(v.name, "-temp")
	isIntermediate := hasTempSuffix && usage.UUIDOf(clone) != ""

	// Orphaned invites a purge, so it comes last, after every other explanation.
	switch {
	case isImage && (isSnapshot || isIntermediate):
		return ""
	case len(users) > 0:
		return Elsewhere
	case usage.UUIDOf(v.name) == "":
		return Unmanaged
	case isImage && v.image.Mirrored:
		return Mirrored
	case isImage && !strings.HasPrefix(v.name, "csi-vol-"):
		return Unmanaged // OpenStack's images also end in a UUID
	case !searchedAll:
		return Unknown
	}
	return Orphaned
}

// mayBeSnapshotBacked reports whether a volume looks like a read-only restore of a CephFS snapshot, for which the driver
// creates no subvolume.
func (l *lister) mayBeSnapshotBacked(pv *corev1.PersistentVolume, at consumers.Location) bool {
	_, filesystemRead := l.metadataPools[at.Filesystem]
	_, exists := l.inCeph[subvolumePath(fs.Group{FS: at.Filesystem, Name: at.Group}, at.Subvolume)]
	return filesystemRead && !exists && slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany)
}

// addImageUse adds the size and the use to the rows of images.
func (l *lister) addImageUse(ctx context.Context, rows []Row) error {
	var selected []images.Usage
	var ofImages []*Row
	for i := range rows {
		if image := l.inCeph[rows[i].StoredAs].image; image != nil {
			selected = append(selected, *image)
			ofImages = append(ofImages, &rows[i])
		}
	}
	if len(selected) == 0 {
		return nil
	}

	measured, err := l.operator.Measure(ctx, l.cluster.Namespace, selected)
	for i, image := range measured {
		ofImages[i].setSize(image.Size)
		ofImages[i].Used = cmp.Or(image.Used, ofImages[i].Used) // a record has only an estimate
	}
	return err
}

// nameBackingSnapshots sets StoredAs to the snapshot, in each row of a volume that is served from one. Such a volume stores
// nothing itself, so its use is 0.
func (l *lister) nameBackingSnapshots(ctx context.Context, rows []Row) error {
	return progress.Each(ctx, ceph.ParallelReads, rows, func(ctx context.Context, row *Row) error {
		at, ok := l.maybeSnapshotBacked[row.Volume]
		if !ok {
			return nil
		}

		where := journal.Location{Pool: l.metadataPools[at.Filesystem], Namespace: at.JournalNamespace}
		snapshot, err := journal.BackingSnapshot(ctx, l.operator.Omaps(l.cluster.Namespace), where, at.Subvolume)
		if err != nil || snapshot.Name == "" {
			return err
		}
		row.StoredAs = subvolumePath(fs.Group{FS: at.Filesystem, Name: at.Group}, snapshot.Subvolume) + "@" + snapshot.Name
		row.Used = new(uint64(0))
		return nil
	})
}

// addSubvolumeUse adds the used size to the rows of subvolumes that lack it. A deleted subvolume that remains only for its
// snapshots gets the state snapshotRetained.
func (l *lister) addSubvolumeUse(ctx context.Context, rows []Row) error {
	return progress.Each(ctx, fs.ParallelCommands, rows, func(ctx context.Context, row *Row) error {
		stored, exists := l.inCeph[row.StoredAs]
		isSubvolume := exists && stored.image == nil
		if !isSubvolume || row.Used != nil {
			return nil
		}

		info, err := stored.group.Subvolume(ctx, l.ceph, stored.name)
		switch {
		case ceph.Unreachable(err):
			return err
		case err != nil:
			return nil // the use of this one stays unknown, as for an unfinished clone
		case info.State == snapshotRetained && row.Volume == "":
			row.State = snapshotRetained
		}
		row.setSize(uint64(max(info.Quota, 0)))
		row.Used = &info.Used
		return nil
	})
}

// setRows sums and sorts the rows, and explains what they lack.
func (l *Listing) setRows(rows []Row) {
	// noteCount adds a note if any row matches. text has a %d for their number.
	noteCount := func(match func(Row) bool, text string) {
		if n := len(rows) - len(slices.DeleteFunc(slices.Clone(rows), match)); n > 0 {
			l.Notes = append(l.Notes, fmt.Sprintf(text, n))
		}
	}

	// After a failed read, which has a note of its own, these guesses would only distract.
	if !l.readFailed {
		noteCount(func(r Row) bool { return r.Used == nil }, "the use of %d volume(s) is unknown: an image lacks the feature object-map "+
			"(see rbd du), the volume is static or still being cloned, or Ceph has no such volume")
	}
	noteCount(func(r Row) bool { return r.State == Unknown }, unknownNote)

	if l.query.ByNamespace {
		rows = sumByNamespace(rows)
	}
	slices.SortFunc(rows, func(a, b Row) int {
		// The busiest rows come first. Rows without a namespace go last, because "~" sorts after every name.
		return cmp.Or(cmp.Compare(b.operations(), a.operations()), cmp.Compare(cmp.Or(a.Namespace, "~"), cmp.Or(b.Namespace, "~")),
			cmp.Compare(a.PVC, b.PVC), cmp.Compare(a.StoredAs, b.StoredAs))
	})
	l.Volumes = append([]Row{}, rows...)
}

func (r Row) operations() float64 {
	if r.Load == nil {
		return 0
	}
	return r.Load.Reads + r.Load.Writes
}

// sumByNamespace adds up the rows. The use of a namespace is known only if that of all its volumes is.
func sumByNamespace(rows []Row) []Row {
	sums := map[string]Row{}
	for _, r := range rows {
		sum := sums[r.Namespace]
		known := ptr.Deref(sum.Used, sum.UsedAtLeast) + ptr.Deref(r.Used, 0)
		wholeSoFar := sum.Count == 0 || sum.Used != nil
		if wholeSoFar && r.Used != nil {
			sum.Used = &known
		} else {
			sum.Used = nil
			sum.UsedAtLeast = known
		}

		sum.Namespace = r.Namespace
		sum.Count++
		sum.Size += r.Size
		sum.SizeUnknown = sum.SizeUnknown || r.SizeUnknown
		if r.Load != nil {
			sum.Load = addLoads(ptr.Deref(sum.Load, images.Load{}), *r.Load)
		}
		sums[r.Namespace] = sum
	}
	return slices.Collect(maps.Values(sums))
}

// addLoads sums two loads. Their latencies are averaged, weighted by the number of operations.
func addLoads(a, b images.Load) *images.Load {
	mean := func(x, weightX, y, weightY float64) float64 {
		return (x*weightX + y*weightY) / cmp.Or(weightX+weightY, 1)
	}
	return &images.Load{
		Reads: a.Reads + b.Reads, Writes: a.Writes + b.Writes, ReadBytes: a.ReadBytes + b.ReadBytes, WriteBytes: a.WriteBytes + b.WriteBytes,
		ReadLatency: mean(a.ReadLatency, a.Reads, b.ReadLatency, b.Reads), WriteLatency: mean(a.WriteLatency, a.Writes, b.WriteLatency, b.Writes),
	}
}

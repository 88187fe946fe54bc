// Package consumers maps a place in Ceph, such as a pool or a filesystem, to everything that uses it:
// PersistentVolumes, object stores, zones, servers and NFS exports. Every deletion asks it, and so does
// every edit that takes such a place away.
//
// Three rules apply to all kinds:
//   - A consumer blocks the deletion of a place, whatever annotations or preservation settings the place has.
//   - A consumer counts until it is gone, because its own teardown needs the place. No consumer waits
//     for the deletion of a place that it uses, so deleting everything at once finishes.
//   - Everything is read live, and a failed read is an error.
package consumers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

type placeKind int

const (
	inCluster placeKind = iota + 1
	inProfile
	inPool
	inRadosNamespace
	inFilesystem
	inGroup
	inNFSCluster
	inNFSHost
	inGateway
)

// Place is something in a Ceph cluster that can be used.
type Place struct {
	kind placeKind
	// storage is the pool or filesystem, if any. name identifies the place within it.
	storage, name string
}

// Cluster is the whole cluster. Only volumes count as its consumers; kit.Dependents covers the resources that depend on it.
func Cluster() Place { return Place{kind: inCluster} }

// Profile is the ClientProfile through which volumes reach their storage.
func Profile(clusterID string) Place { return Place{kind: inProfile, name: clusterID} }

// Pool is a pool with all its RADOS namespaces.
func Pool(name string) Place { return Place{kind: inPool, storage: name} }

// Pools returns Pool for each name.
func Pools(names ...string) (places []Place) {
	for _, name := range names {
		places = append(places, Pool(name))
	}
	return places
}

// RadosNamespace is an RBD namespace of a pool.
func RadosNamespace(pool, name string) Place {
	return Place{kind: inRadosNamespace, storage: pool, name: name}
}

// Filesystem is a CephFS, without its pools.
func Filesystem(name string) Place { return Place{kind: inFilesystem, storage: name} }

// Group is a subvolume group.
func Group(filesystem, name string) Place {
	return Place{kind: inGroup, storage: filesystem, name: name}
}

// NFSCluster is the servers of a CephNFS.
func NFSCluster(name string) Place { return Place{kind: inNFSCluster, name: name} }

// NFSHost is one NFS server, by IP address or as "<service>.<namespace>".
func NFSHost(address string) Place { return Place{kind: inNFSHost, name: address} }

// Gateway is an NVMe-oF gateway, by its name in Ceph.
func Gateway(name string) Place { return Place{kind: inGateway, name: name} }

func (p Place) inCephFS() bool { return p.kind == inFilesystem || p.kind == inGroup }

// usedAs reports whether a consumer of the place used is a consumer of p. A consumer that names no filesystem mounts
// Ceph's default filesystem, which can change, so it counts for every filesystem.
func (p Place) usedAs(used Place) bool {
	if used.inCephFS() && used.storage == "" {
		used.storage = p.storage
	}
	return used == p
}

// directory returns the places that a directory is in: its filesystem and, for a path below /volumes/GROUP, that subvolume group.
func directory(filesystem, dir string) []Place {
	places := []Place{Filesystem(filesystem)}
	if below, ok := strings.CutPrefix(path.Join("/", dir), "/volumes/"); ok {
		group, _, _ := strings.Cut(below, "/")
		places = append(places, Group(filesystem, group))
	}
	return places
}

// deletedPVC is the Kind of a volume whose PVC is deleted, and which is kept for undelete. It is not called a PersistentVolume,
// because a user who deleted that object would leave the data behind in Ceph.
const deletedPVC = "deleted PVC"

// Consumer is something that uses places. Name has the namespace of a namespaced object.
type Consumer struct {
	Kind, Name string
	places     []Place
	// nfsPath is the path that a volume mounts from an NFS server, or "".
	nfsPath string
}

// volumeConsumer returns a PersistentVolume under the name that its user knows, which is that of its PVC while it has one.
func volumeConsumer(pv *corev1.PersistentVolume, places []Place) Consumer {
	consumer := Consumer{Kind: "PersistentVolume", Name: pv.Name, places: places, nfsPath: nfsPath(pv)}
	hasPVC := pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID != "" && !volumes.Deleted(pv)
	switch {
	case hasPVC:
		consumer.Kind = "PVC"
		consumer.Name = volumes.Claim(pv)
	case volumes.Temporary(pv) && volumes.Deleted(pv):
		consumer.Kind = deletedPVC
		consumer.Name = volumes.Claim(pv)
	}
	return consumer
}

// Uses reports whether the consumer uses one of the places.
func (c Consumer) Uses(places ...Place) bool {
	return slices.ContainsFunc(places, func(p Place) bool { return slices.ContainsFunc(c.places, p.usedAs) })
}

// List holds consumers, sorted by kind and name.
type List []Consumer

// Use reports whether any consumer uses the place.
func (l List) Use(place Place) bool {
	return slices.ContainsFunc(l, func(c Consumer) bool { return c.Uses(place) })
}

// HasPVC reports whether any consumer is a PVC.
func (l List) HasPVC() bool {
	return slices.ContainsFunc(l, func(c Consumer) bool { return c.Kind == "PVC" })
}

// Without returns the consumers other than obj.
func (l List) Without(obj kit.Object) List {
	return slices.DeleteFunc(slices.Clone(l), func(c Consumer) bool { return c.Kind+" "+c.Name == kit.Name(obj) })
}

// MountingExport returns the volumes that mount the NFS export at pseudoPath, a directory in it, or a directory above it.
func (l List) MountingExport(pseudoPath string) List {
	// contains reports whether other is dir, or is below it.
	contains := func(dir, other string) bool {
		return strings.HasPrefix(path.Join("/", other)+"/", strings.TrimSuffix(path.Join("/", dir), "/")+"/")
	}
	return slices.DeleteFunc(slices.Clone(l), func(c Consumer) bool {
		overlaps := contains(pseudoPath, c.nfsPath) || contains(c.nfsPath, pseudoPath)
		return c.nfsPath == "" || !overlaps
	})
}

func (l List) sorted() List {
	slices.SortFunc(l, func(a, b Consumer) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	return l
}

// Blockers returns the consumers as blockers of a deletion, with one entry for each kind.
func (l List) Blockers() (blockers kit.Blockers) {
	var names []string
	for i, consumer := range l {
		names = append(names, consumer.Name)
		lastOfKind := i == len(l)-1 || l[i+1].Kind != consumer.Kind
		if lastOfKind {
			blockers.Add(blockerOf(consumer.Kind, names))
			names = nil
		}
	}
	return blockers
}

// blockerOf returns the blocker for consumers of one kind. Only the removal of a claim's volume loses data.
func blockerOf(kind string, names []string) kit.Blocker {
	switch kind {
	case "PVC":
		return kit.Blocker{Kind: kind, Names: names, Keep: kit.CopyOutOrRetain}
	case deletedPVC:
		purge := advice.Do("wait until they expire, or purge them").Guide("guides/undelete.md#remove-a-volume-early-or-keep-it-longer")
		return kit.Blocker{Kind: kind, Names: names, Keep: "undelete those whose data you need, and copy it out", Remedy: purge}
	}
	return kit.Blocker{Kind: kind, Names: names, Empty: true}
}

// Wait returns the wait that blocks a deletion, or nil if there are no consumers.
func (l List) Wait() *kit.Wait { return l.Blockers().Wait(kit.DeleteThem) }

// ReasonInUse is the reason of the wait of an edit that would take away what its consumers need.
const ReasonInUse = "InUse"

// WaitToEdit returns the wait that holds an edit back, or nil if there are no consumers. change says what the edit of
// field would do, as in "remove export /home".
func (l List) WaitToEdit(field, change string) *kit.Wait {
	if len(l) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonInUse, Severity: cephv1.Blocked, For: 10 * time.Second,
		Message: fmt.Sprintf("%s: cannot %s: it is used by %s", field, change, l.Blockers()),
		Remedy:  advice.Do("revert the edit; it takes effect once those volumes are deleted"),
	}
}

// Volumes returns the PersistentVolumes that match, whichever cluster they are in. live must not be a cache.
func Volumes(ctx context.Context, live client.Reader, match func(*corev1.PersistentVolume) bool) (found List, _ error) {
	err := volumes.Each(ctx, live, func(pv *corev1.PersistentVolume) {
		if match(pv) {
			found = append(found, volumeConsumer(pv, nil))
		}
	})
	if err != nil {
		return nil, err
	}
	return found.sorted(), nil
}

// Resolver finds consumers in one cluster.
type Resolver struct {
	// Live must not be a cache.
	Live client.Reader
	// Namespace is the namespace of the CephCluster. ClientProfiles are in OperatorNamespace.
	Namespace, OperatorNamespace string
	// Objects reads the NFS exports of filesystems and groups. If it is nil, they are left out.
	Objects ceph.Objects
}

// Find returns the consumers of any of the places.
func (r Resolver) Find(ctx context.Context, places ...Place) (found List, err error) {
	if len(places) == 0 {
		return nil, nil
	}

	add := func(kind, name string, used ...Place) {
		consumer := Consumer{Kind: kind, Name: name, places: used}
		if consumer.Uses(places...) {
			found = append(found, consumer)
		}
	}
	addObject := func(obj kit.Object, used ...Place) {
		add(kit.KindOf(obj), path.Join(obj.GetNamespace(), obj.GetName()), used...)
	}

	// Custom resources, such as object stores, use only pools and filesystems. They are not read for any other place.
	anyInCephFS := slices.ContainsFunc(places, Place.inCephFS)
	anyPool := slices.ContainsFunc(places, func(p Place) bool { return p.kind == inPool })
	if anyInCephFS || anyPool {
		if err := r.visitResources(ctx, addObject); err != nil {
			return nil, err
		}
	}

	if anyInCephFS && r.Objects != nil {
		exports, err := ganesha.StoredExports(ctx, r.Objects)
		if err != nil {
			return nil, fmt.Errorf("listing NFS exports: %w", err)
		}
		for _, export := range exports {
			if export.FSAL.Filesystem != "" { // the others export buckets
				add("NFS export", string(export.Cluster)+":"+export.Pseudo, directory(export.FSAL.Filesystem, export.Path)...)
			}
		}
	}

	// Volumes can use every kind of place, so they are always read.
	routes, err := r.routes(ctx)
	if err != nil {
		return nil, err
	}
	err = volumes.Each(ctx, r.Live, func(pv *corev1.PersistentVolume) {
		consumer := volumeConsumer(pv, routes.placesOf(pv))
		if consumer.Uses(places...) {
			found = append(found, consumer)
		}
	})
	if err != nil {
		return nil, err
	}
	return found.sorted(), nil
}

// list returns the objects of a kind in a namespace, or none if the kind is not installed.
func list[T kit.Object](ctx context.Context, live client.Reader, namespace string, kind T) ([]T, error) {
	objs, err := kube.Objects(ctx, live, scheme(), kind, client.InNamespace(namespace))
	if err != nil && !kit.Uninstalled(ctx, kind, err) {
		return nil, fmt.Errorf("listing objects of kind %s: %w", kit.KindOf(kind), err)
	}

	typed := make([]T, len(objs))
	for i, obj := range objs {
		if err := kube.CheckReadable(ctx, obj); err != nil {
			return nil, err // an unreadable object may use any place
		}
		typed[i] = obj.(T)
	}
	return typed, nil
}

var scheme = sync.OnceValue(func() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(errors.Join(cephv1.AddToScheme(s), csiv1.AddToScheme(s)))
	return s
})

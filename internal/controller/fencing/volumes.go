package fencing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// lookupTimeout bounds the search for the clients of one volume, which needs its PG or an active MDS.
const lookupTimeout = 15 * time.Second

// mountsDirectly reports whether a CSI driver's mounts are clients of Ceph. NFS and NVMe-oF mounts go through gateways, so
// the blocklist does not reach them.
func mountsDirectly(driver string) bool {
	kind := volumes.DriverOf(driver)
	return kind == volumes.RBD || kind == volumes.CephFS
}

// volume is an image or a directory of this cluster.
type volume struct {
	// Location says where the volume is. Its field Image is set for an RBD volume, and Filesystem for a CephFS volume.
	consumers.Location
	// Name is the name of its PersistentVolume.
	Name   string
	Handle string
	// InUseName is its name in the status of a Node.
	InUseName corev1.UniqueVolumeName
	// ReadOnly means that no node can write to it, and Shared that it is made for several nodes at once.
	ReadOnly, Shared bool
	// Root is the mounted directory. It may be "" for a subvolume of an old driver.
	Root string
	// NBD means that librbd may map the image instead of the kernel.
	NBD bool
}

func (v volume) image() images.Image {
	return images.Image{Pool: v.Pool, Namespace: v.RadosNamespace, Name: v.Image}
}

// isInvisible reports whether Ceph never shows the volume's clients. The kernel neither watches nor locks a read-only image.
func (v volume) isInvisible() bool { return v.ReadOnly && v.Image != "" }

// isMountedAt reports whether a CephFS client that has mounted the directory root has mounted this volume.
func (v volume) isMountedAt(root string) bool {
	if v.Root != "" {
		return path.Clean(root) == path.Clean(v.Root)
	}
	return v.Subvolume != "" && strings.Contains(root+"/", "/"+v.Subvolume+"/")
}

// candidate is a client of a volume, on whichever node.
type candidate struct {
	cephClient
	// ID is its global ID.
	ID uint64
	// Hostname is known only for CephFS.
	Hostname string
	// Mounts is true for the kernel and the CSI node user, and false for a tool, a gateway or a mirror daemon.
	Mounts bool
	// Alive means that Ceph has heard from it within the last minute.
	Alive bool
}

// finder looks up volumes and their clients during one reconcile. Each lookup of an image starts a process, and so
// does the first one of each filesystem. Only clientsOf and driverIP may be called concurrently.
type finder struct {
	live     client.Reader
	cluster  access.Cluster
	resolver consumers.Resolver
	// mons shows which cephx user each client has. If it is empty, only a kernel client counts as a mount of an image.
	mons monSessions

	// locate finds a PersistentVolume's place in this cluster. It is set on first use.
	locate func(*corev1.PersistentVolume) (consumers.Location, bool)
	// filesystems holds, by name, a function that lists the clients of a filesystem once.
	filesystems sync.Map
}

func newFinder(reader access.Reader, namespace string, cluster access.Cluster) *finder {
	return &finder{
		live: reader.Live, cluster: cluster,
		resolver: consumers.Resolver{Live: reader.Live, Namespace: namespace, OperatorNamespace: reader.Operator.Namespace},
	}
}

// persistentVolume returns nil for an inline volume, and for one that has been deleted.
func (f *finder) persistentVolume(ctx context.Context, name string) (*corev1.PersistentVolume, error) {
	if name == "" {
		return nil, nil
	}
	return kube.Lookup[corev1.PersistentVolume](ctx, f.live, kit.Key{Name: name})
}

// volumeOf returns nil unless the blocklist of this cluster protects the volume. pv may be nil.
func (f *finder) volumeOf(ctx context.Context, pv *corev1.PersistentVolume) (*volume, error) {
	if !isCSI(pv) || !mountsDirectly(pv.Spec.CSI.Driver) {
		return nil, nil
	}

	if f.locate == nil {
		locate, err := f.resolver.Locator(ctx)
		if err != nil {
			return nil, err
		}
		f.locate = locate
	}
	location, ok := f.locate(pv)
	if !ok {
		return nil, nil
	}

	attributes := pv.Spec.CSI.VolumeAttributes
	vol := &volume{
		Location: location, Name: pv.Name, Handle: pv.Spec.CSI.VolumeHandle, Root: cmp.Or(attributes["rootPath"], attributes["subvolumePath"]),
		ReadOnly: isReadOnly(pv), Shared: slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteMany), InUseName: inUseName(pv),
	}
	vol.NBD = attributes["mounter"] == "rbd-nbd" || attributes["tryOtherMounters"] == "true"

	// Old drivers did not write the name of the image or subvolume into the PersistentVolume, so it is derived from the handle.
	if parsed, err := handle.Parse(vol.Handle); err == nil {
		name := cmp.Or(attributes["volumeNamePrefix"], "csi-vol-") + parsed.UUID
		if volumes.DriverOf(pv.Spec.CSI.Driver) == volumes.RBD {
			vol.Image = cmp.Or(vol.Image, name)
		} else if attributes["staticVolume"] != "true" {
			vol.Subvolume = cmp.Or(vol.Subvolume, name)
		}
	}
	return vol, nil
}

// clientsOf returns the clients of a volume. With includeDead, it also looks for one that Ceph has dropped.
func (f *finder) clientsOf(ctx context.Context, vol *volume, includeDead bool) ([]candidate, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	if vol.Image == "" {
		return f.clientsOfDirectory(ctx, vol)
	}

	// The watch of a dead client times out, but its exclusive lock stays until another client takes the lock.
	watchers, err := rbd.New(f.cluster.Ceph).Watchers(ctx, vol.image())
	if err != nil {
		return nil, err
	}
	alive := len(watchers) > 0
	if !alive && includeDead {
		watchers, err = rbd.New(f.cluster.Ceph).LockOwners(ctx, vol.image())
		if err != nil {
			return nil, err
		}
	}

	// A watcher with the CSI node user is not always rbd-nbd: the driver also opens an image with that user to stage it and
	// to reclaim space, from another address. So such a watcher is a mount only if the kernel has not mapped the image.
	mappedByKernel := slices.ContainsFunc(watchers, rbd.Watcher.Kernel)
	var found []candidate
	for _, watcher := range watchers {
		client := clientAt(watcher.Address)
		nodeUser := slices.ContainsFunc(f.mons.List, func(s session) bool { return s.cephClient == client && strings.HasPrefix(s.User, rbdNodeUser) })
		// The dead owner of a lock may have no session any more, so its user cannot be checked.
		mapsWithNBD := vol.NBD && !mappedByKernel && (nodeUser || !alive)
		found = append(found, candidate{cephClient: client, ID: watcher.Client, Mounts: watcher.Kernel() || mapsWithNBD, Alive: alive})
	}
	return found, nil
}

// clientsOfDirectory returns the clients of a CephFS volume, from the sessions of the MDSs.
func (f *finder) clientsOfDirectory(ctx context.Context, vol *volume) ([]candidate, error) {
	filesystems := ceph.FilesystemsOf(f.cluster.Ceph)
	if filesystems == nil {
		return nil, errors.New("this connection cannot mount a filesystem")
	}

	// One list has the clients of all volumes of a filesystem, so concurrent lookups share it.
	listOnce := sync.OnceValues(func() ([]ceph.MountedClient, error) { return fs.Clients(ctx, filesystems, vol.Filesystem) })
	list, _ := f.filesystems.LoadOrStore(vol.Filesystem, listOnce)
	clients, err := list.(func() ([]ceph.MountedClient, error))()

	var found []candidate
	for _, mounted := range clients {
		if !vol.isMountedAt(mounted.Root) {
			continue
		}

		client := clientAt(mounted.Address)
		kernel := slices.ContainsFunc(f.mons.List, func(s session) bool { return s.cephClient == client && s.Kernel })
		mounts := kernel || strings.HasPrefix(mounted.User, cephfsNodeUser)
		found = append(found, candidate{cephClient: client, ID: mounted.ID, Hostname: mounted.Hostname, Mounts: mounts, Alive: !mounted.Stale})
	}
	return found, err
}

// driverIP returns the address that the CSI driver stored when it staged a volume on a node. It is invalid unless
// the driver has enableFencing.
func (f *finder) driverIP(ctx context.Context, vol *volume, node string) (ip netip.Addr, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	key := fmt.Sprintf("/clientaddress/%s/%s", vol.Handle, node)
	var value string
	switch {
	case vol.Image != "":
		value, err = images.New(f.cluster.Objects).Metadata(ctx, vol.image().Location, vol.Image, "."+volumes.RBD+key)
	case vol.Subvolume != "":
		var metadata map[string]string
		metadata, err = fs.Group{FS: vol.Filesystem, Name: vol.Group}.Metadata(ctx, f.cluster.Ceph, vol.Subvolume)
		value = metadata[strings.ToLower("."+volumes.CephFS+key)]
	}

	ip, _ = netip.ParseAddr(value)
	if !ip.IsValid() {
		ip = ceph.IPOf(value)
	}
	return ip.Unmap(), err
}

// csiVolumePrefix begins the names of CSI volumes in a Node's status.
const csiVolumePrefix = "kubernetes.io/csi/"

// inTreeVolumes names a node's volumes that Kubernetes attaches without a VolumeAttachment, such as iSCSI. node must not
// come from the cache, which omits the volumes in use.
func inTreeVolumes(node *corev1.Node) []string {
	var names []string
	for _, name := range node.Status.VolumesInUse {
		if !strings.HasPrefix(string(name), csiVolumePrefix) {
			names = append(names, string(name))
		}
	}
	return names
}

// mayBeMounted reports whether the kubelet has announced that it uses a volume, which it does before it mounts.
// node must not come from the cache, which omits that list. pv may be nil.
func mayBeMounted(node *corev1.Node, pv *corev1.PersistentVolume) bool {
	if node == nil || !isCSI(pv) {
		return true
	}
	return slices.Contains(node.Status.VolumesInUse, inUseName(pv))
}

// isCSI reports whether a PersistentVolume exists and belongs to a CSI driver.
func isCSI(pv *corev1.PersistentVolume) bool { return pv != nil && pv.Spec.CSI != nil }

// inUseName returns the name of a CSI volume in a Node's status.
func inUseName(pv *corev1.PersistentVolume) corev1.UniqueVolumeName {
	return corev1.UniqueVolumeName(csiVolumePrefix + pv.Spec.CSI.Driver + "^" + pv.Spec.CSI.VolumeHandle)
}

// isMountOfCeph reports whether a name in a Node's status is that of an RBD or CephFS volume, of any cluster.
func isMountOfCeph(name corev1.UniqueVolumeName) bool {
	driver, _, _ := strings.Cut(strings.TrimPrefix(string(name), csiVolumePrefix), "^")
	return mountsDirectly(driver)
}

func isReadOnly(pv *corev1.PersistentVolume) bool {
	return slices.Equal(pv.Spec.AccessModes, []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany})
}

// needsFence reports whether a forgotten mount could corrupt a volume. A filesystem that is made for several writers is
// safe, and so is a read-only volume. pv may be nil, and an unknown volume is assumed to be at risk.
func needsFence(pv *corev1.PersistentVolume) bool {
	if pv == nil {
		return true
	}

	isFilesystem := ptr.Deref(pv.Spec.VolumeMode, corev1.PersistentVolumeFilesystem) == corev1.PersistentVolumeFilesystem
	sharedFilesystem := isFilesystem && slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteMany)
	return !sharedFilesystem && !isReadOnly(pv)
}

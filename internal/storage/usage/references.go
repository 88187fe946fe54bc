package usage

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// The kinds of a User.
const (
	KindPV       = "PersistentVolume"
	KindPVC      = "PVC"
	KindSnapshot = "VolumeSnapshotContent"
)

// User is an object in Kubernetes that refers to data. The Name of a PVC includes its namespace.
type User struct {
	Kind, Name string
	// uid is set for an object that can go with its data: a PersistentVolume, or a PVC that is being deleted.
	uid types.UID
	// filesystem and directory are set if the user is a static volume that was found by the directory that it mounts.
	// filesystem is "" if the volume does not name one.
	filesystem, directory string
}

// String returns the kind and the name.
func (u User) String() string { return u.Kind + " " + u.Name }

// isVolumeOfData reports whether the user is a PersistentVolume that names the data, and not just a directory above the data.
func (u User) isVolumeOfData() bool { return u.Kind == KindPV && u.directory == "" }

// References records which data the objects in Kubernetes refer to. It ignores drivers and clusterIDs, which differ between
// Kubernetes clusters, because the UUID in a name is unique anyway.
type References struct {
	// ReadOnly holds the UUIDs of the CephFS volumes that may be served from a snapshot. See AddBackingSnapshot.
	ReadOnly []string
	// byKey holds the users of a UUID, of a PersistentVolume's name, and of the NAMESPACE/NAME that a volume is reserved for.
	byKey map[string][]User
	// byDirectory holds the static CephFS volumes.
	byDirectory []User
}

// ReadReferences reads the objects of Kubernetes clusters. The readers must not be caches.
func ReadReferences(ctx context.Context, clusters ...client.Reader) (*References, error) {
	refs := &References{byKey: map[string][]User{}}
	for _, cluster := range clusters {
		if err := kube.Each(ctx, cluster, &corev1.PersistentVolumeClaimList{}, refs.addPVC); err != nil {
			return nil, fmt.Errorf("listing the PVCs of all namespaces: %w", err)
		}

		var snapshots unstructured.UnstructuredList
		snapshots.SetGroupVersionKind(schema.GroupVersionKind{Group: names.SnapshotGroup, Version: "v1", Kind: KindSnapshot + "List"})
		if err := cluster.List(ctx, &snapshots); kube.IgnoreUninstalled(err) != nil {
			return nil, fmt.Errorf("listing VolumeSnapshotContents: %w", err)
		}
		for i := range snapshots.Items {
			refs.addSnapshot(&snapshots.Items[i])
		}

		if err := volumes.Each(ctx, cluster, refs.addVolume); err != nil {
			return nil, err
		}
	}
	return refs, nil
}

func (r *References) add(user User, keys ...string) {
	for _, key := range keys {
		if key != "" {
			r.byKey[key] = append(r.byKey[key], user)
		}
	}
}

// addPVC records the PersistentVolume that a PVC names, whatever its phase. A PVC that names none binds the volume that is
// reserved for it. While a volume is being provisioned, only its request leads to the PVC, after whose UID it is named.
func (r *References) addPVC(pvc *corev1.PersistentVolumeClaim) {
	name := client.ObjectKeyFromObject(pvc).String()
	user := User{Kind: KindPVC, Name: name}
	if pvc.DeletionTimestamp != nil {
		user.uid = pvc.UID
	}
	r.add(user, string(pvc.UID), cmp.Or(pvc.Spec.VolumeName, name))
}

// addSnapshot records the handle of a VolumeSnapshotContent. While the snapshot is being created, there is only its request,
// which is named after the UID of the VolumeSnapshot.
func (r *References) addSnapshot(content *unstructured.Unstructured) {
	created, _, _ := unstructured.NestedString(content.Object, "status", "snapshotHandle")
	imported, _, _ := unstructured.NestedString(content.Object, "spec", "source", "snapshotHandle")
	request, _, _ := unstructured.NestedString(content.Object, "spec", "volumeSnapshotRef", "uid")
	r.add(User{Kind: KindSnapshot, Name: content.GetName()}, volumes.UUIDs(fmt.Sprintln(created, imported, request))...)
}

// addVolume records the UUIDs anywhere in the source of a PersistentVolume and, for a file volume, the directory or snapshot
// that it may use.
func (r *References) addVolume(pv *corev1.PersistentVolume) {
	user := User{Kind: KindPV, Name: pv.Name, uid: pv.UID}
	r.add(user, volumes.UUIDs(pv.Spec.PersistentVolumeSource.String())...)

	volume, ofCeph := volumes.Of(pv)
	if !ofCeph || volume.Driver == volumes.RBD {
		return
	}
	if root := volume.Attributes[volumes.RootPath]; root != "" {
		user.filesystem = volume.Attributes["fsName"]
		user.directory = path.Join("/", root)
		r.byDirectory = append(r.byDirectory, user)
	} else if slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany) {
		r.ReadOnly = append(r.ReadOnly, UUIDOf(pv.Spec.CSI.VolumeHandle))
	}
}

// AddBackingSnapshot records that the volume with a UUID of ReadOnly is served from the snapshot with a handle, which may be "".
// No object in Kubernetes says so. Only CSI's journal does.
func (r *References) AddBackingSnapshot(volume, handle string) {
	for _, user := range r.byKey[volume] {
		r.add(user, UUIDOf(handle))
	}
}

// UsersOf returns the objects that use the data. Those that name the data itself come first. A static volume also counts if
// its directory is above the subvolume.
func (r *References) UsersOf(data Data) (users []User) {
	name := cmp.Or(data.Snapshot, data.Subvolume, data.Image)
	for _, key := range []string{UUIDOf(name), UUIDOf(data.handle), data.Request, UUIDOf(data.Request), data.reservedFor} {
		users = append(users, r.byKey[key]...)
	}

	if data.Filesystem != "" && data.Snapshot == "" {
		for _, static := range r.byDirectory {
			sameFilesystem := cmp.Or(static.filesystem, data.Filesystem) == data.Filesystem
			if sameFilesystem && fs.Nested(static.directory, directoryOf(data.Location)) {
				users = append(users, static)
			}
		}
	}
	return slices.DeleteFunc(users, func(user User) bool { return user.uid != "" && slices.Contains(data.own, user.uid) })
}

package volume

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// uuidOf returns the UUID that ends every name and handle that CSI makes, or "".
func uuidOf(name string) string { return strings.Join(volumes.UUIDs(name[max(len(name)-36, 0):]), "") }

// references records which images, subvolumes and snapshots the objects in Kubernetes refer to. Those count as used. It
// ignores drivers and clusterIDs, which differ between Kubernetes clusters, because the UUID in a name is unique anyway.
type references struct {
	// byUUID names the object that mentions a UUID.
	byUUID map[string]string
	// byPath names the static PersistentVolume that mounts a directory.
	byPath map[directory]string
	// readOnly holds the UUIDs of the volumes that may be backed by a snapshot.
	readOnly []string
}

// directory is a path in a filesystem. filesystem is "" if the volume does not name one.
type directory struct{ filesystem, path string }

// add records that an object refers to every UUID in texts.
func (r *references) add(object string, texts ...any) {
	for _, uuid := range volumes.UUIDs(fmt.Sprintln(texts...)) {
		r.byUUID[uuid] = object
	}
}

// addVolume records the UUIDs anywhere in the source of a PersistentVolume and, for a file volume, the directory or snapshot
// that it may use.
func (r *references) addVolume(pv *corev1.PersistentVolume) {
	name := "PersistentVolume " + pv.Name
	r.add(name, pv.Spec.PersistentVolumeSource.String())
	if v, ok := volumes.Of(pv); ok && v.Driver != volumes.RBD {
		if root := v.Attributes["rootPath"]; root != "" {
			r.byPath[directory{v.Attributes["fsName"], path.Join("/", root)}] = name
		} else if slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany) {
			r.readOnly = append(r.readOnly, uuidOf(pv.Spec.CSI.VolumeHandle))
		}
	}
}

// readReferences reads the objects of Kubernetes clusters. It leaves out the PersistentVolume with the UID ignored, if that is not "".
func readReferences(ctx context.Context, consumers []*plugin.Plugin, ignored types.UID) (*references, error) {
	refs := &references{byUUID: map[string]string{}, byPath: map[directory]string{}}
	for _, p := range consumers {
		// While a volume or snapshot is being created, it has no handle yet. Its request in CSI's journal is named after the
		// UID of its PVC or VolumeSnapshot, so those UIDs are recorded too.
		objects, err := p.Objects(ctx, "", corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"),
			schema.GroupVersionKind{Group: names.SnapshotGroup, Version: "v1", Kind: "VolumeSnapshotContent"})
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			created, _, _ := unstructured.NestedString(o.Object, "status", "snapshotHandle")
			imported, _, _ := unstructured.NestedString(o.Object, "spec", "source", "snapshotHandle")
			request, _, _ := unstructured.NestedString(o.Object, "spec", "volumeSnapshotRef", "uid")
			refs.add(o.GetKind()+" "+path.Join(o.GetNamespace(), o.GetName()), o.GetUID(), created, imported, request)
		}

		if err := volumes.Each(ctx, p.Client, func(pv *corev1.PersistentVolume) {
			if ignored == "" || pv.UID != ignored {
				refs.addVolume(pv)
			}
		}); err != nil {
			return nil, err
		}
	}
	return refs, nil
}

// userOf names an object that uses a subvolume, or returns "". A static volume counts if its directory is within the
// subvolume or above it.
func (r *references) userOf(g fs.Group, subvolume string) string {
	user := r.byUUID[uuidOf(subvolume)]
	for at, name := range r.byPath {
		sameFilesystem := at.filesystem == "" || at.filesystem == g.FS
		if sameFilesystem && fs.Nested(at.path, path.Join("/volumes", g.Name, subvolume)) {
			user = cmp.Or(user, name)
		}
	}
	return user
}

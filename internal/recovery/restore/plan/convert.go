package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// convert edits a saved object into the one to create. It returns false if the object must not be created.
// hosts is RenamedHosts, and claimUIDs has the UIDs of the saved PVCs and bucket claims, by Describe.
func (p *Plan) convert(obj object, hosts, claimUIDs map[string]string) bool {
	if p.isLeftOut(obj) {
		return false
	}

	switch obj.GetKind() {
	case pvKind:
		convertVolume(obj, claimUIDs[ClaimOf(obj)])
	case pvcKind:
		p.convertPVC(obj, hosts)
	case bucketKind:
		remove(obj, "spec claimRef resourceVersion")
		// The restored claim gets a new UID, so the old one is removed from claimRef. But if the saved claim is not the one in
		// claimRef, it is a later claim of the same name that was refused this bucket. The UID then stays, and keeps it refused.
		if claimUIDs[ClaimOf(obj)] == fieldpath.String(obj, "spec", "claimRef", "uid") {
			remove(obj, "spec claimRef uid")
		}
	case contentKind:
		remove(obj, "spec volumeSnapshotRef uid", "spec volumeSnapshotRef resourceVersion")
		if !useExistingSnapshot(obj, "snapshotHandle", "snapshotHandle") {
			return false
		}
	case snapshotKind:
		if !useExistingSnapshot(obj, "boundVolumeSnapshotContentName", "volumeSnapshotContentName") {
			return false
		}
	case clusterKind:
		p.convertCluster(obj, hosts)
	}

	renameHosts(obj.Object["spec"], hosts)
	trimMetadata(obj)
	trimStatus(obj)
	return true
}

// isLeftOut reports whether restoring a saved object would do harm.
func (p *Plan) isLeftOut(obj object) bool {
	switch obj.GetKind() {
	case bucketKind:
		// A kept bucket may have been given to another claim since the backup. Its record would purge it, or give it to the old one.
		return obj.GetLabels()[names.KeptForLabel] != ""
	case "Service":
		return true // its cluster IP may be outside the new Service range
	case "ConfigMap":
		// A ConfigMap in kube-system could configure Kubernetes. If it is a bucket claim's, the operator publishes it again.
		inKubeSystem := obj.GetNamespace() == metav1.NamespaceSystem && !p.inOwnNamespace(obj)
		// The disks in the adoption record may now be on other nodes. Without the record, all unused disks need consent.
		isAdoptionRecord := obj.GetName() == "rook-ceph-osd-adoption-record"
		return inKubeSystem || isAdoptionRecord
	case "CephConnection":
		// The operator's CephConnection has the old mon addresses, and the operator writes it again.
		return obj.GetAnnotations()[names.CephClusterAnnotation] != ""
	case pvcKind:
		// An unbound PVC may have been bound after the backup, and would now get an empty volume.
		return fieldpath.String(obj, "spec", "volumeName") == ""
	}
	return false
}

// convertPVC removes the finalizer of undelete, and updates the host in the record of an OSD's PVC.
func (p *Plan) convertPVC(pvc object, hosts map[string]string) {
	controllerutil.RemoveFinalizer(pvc, names.UndeleteFinalizer) // the operator adds it again if undelete is on

	if found := p.osdOn(pvc, hosts); found != nil {
		var record map[string]any // the annotation has more fields than wire.OSD
		_ = json.Unmarshal([]byte(pvc.GetAnnotations()[names.PVCRecordAnnotation]), &record)
		record["volumes"] = found.Volumes
		encoded, _ := json.Marshal(record) // plain values
		set(pvc, string(encoded), "metadata", "annotations", names.PVCRecordAnnotation)
	}
}

// trimMetadata removes what the API server and the volume controllers set, and the annotations that request
// something destructive or disruptive: the user may have withdrawn such a request after the backup.
func trimMetadata(obj object) {
	remove(obj, "metadata resourceVersion", "metadata generation", "metadata creationTimestamp",
		"metadata deletionTimestamp", "metadata deletionGracePeriodSeconds")
	for _, key := range append(volumes.BindingAnnotations(),
		names.ForceDeletionAnnotation, names.TeardownAnnotation, names.DiscardKeyAnnotation, names.DiscardPVCVersionAnnotation, names.UseDisksAnnotation,
		names.ExpiresAtAnnotation, names.StopAnnotation, names.StopStateAnnotation, names.NodeMaintenanceAnnotation,
	) {
		remove(obj, "metadata annotations "+key)
	}
}

// trimStatus removes the parts of a saved status that must not be restored.
func trimStatus(obj object) {
	if obj.GetKind() == bucketKind {
		return // its phase says that the bucket must exist
	}
	if obj.GroupVersionKind().Group == cephv1.SchemeGroupVersion.Group {
		remove(obj, "status conditions", "status phase", "status observedGeneration") // the rest is read back; see docs/development/records.md
		return
	}
	remove(obj, "status")
}

// useExistingSnapshot turns a VolumeSnapshot or VolumeSnapshotContent into a pre-provisioned one, so that no new snapshot
// is taken: it copies statusField to sourceField of spec.source. It returns false if no snapshot had been taken yet.
func useExistingSnapshot(o object, statusField, sourceField string) bool {
	value := cmp.Or(fieldpath.String(o, "status", statusField), fieldpath.String(o, "spec", "source", sourceField))
	set(o, map[string]any{sourceField: value}, "spec", "source")
	return value != ""
}

// convertVolume prepares a PersistentVolume to be bound to its restored PVC or, if its PVC was deleted, to be retained.
// savedPVCUID is the UID of the saved PVC that has the name in claimRef, or "".
func convertVolume(pv object, savedPVCUID string) {
	boundUID := fieldpath.String(pv, "spec", "claimRef", "uid")
	pvcWasRecreated := savedPVCUID != "" && boundUID != "" && savedPVCUID != boundUID
	if pvcWasRecreated {
		set(pv, string(corev1.VolumeReleased), "status", "phase") // Kubernetes had not noticed the deletion yet
	}

	remove(pv, "metadata labels "+names.RetentionLabel, "metadata labels "+names.DeletedPVCLabel) // so that the policy Retain does not expire
	remove(pv, "spec claimRef resourceVersion")

	phase := fieldpath.String(pv, "status", "phase")
	if phase == string(corev1.VolumeReleased) || phase == string(corev1.VolumeFailed) {
		// The volume may have been undeleted after the backup, so its data must stay.
		set(pv, string(corev1.PersistentVolumeReclaimRetain), "spec", "persistentVolumeReclaimPolicy")
		return
	}
	// The restored PVC gets a new UID. With the old one in claimRef, Kubernetes would release and delete the volume. Without it,
	// the volume is reserved as by volumes.Reserve. That function would also replace the reclaim policy that the user has chosen.
	remove(pv, "spec claimRef uid")
}

// convertCluster removes the consent to wipe data, renames the nodes, and keeps only the parts of the status that the operator
// needs.
func (p *Plan) convertCluster(cluster object, hosts map[string]string) {
	// Invalid values that the operator ignores are repaired, because the repair of the mons decodes the CephCluster into its Go
	// type.
	var readable unstructured.Unstructured
	if backup.Decode(cluster, &readable) == nil && readable.GetAnnotations()[names.UnreadableAnnotation] == "" {
		cluster.Object = readable.Object
	}

	// Other clusters on these nodes may not be restored yet, so wipeDevicesFromOtherClusters would wipe their disks.
	remove(cluster, "spec cleanupPolicy confirmation", "spec cleanupPolicy wipeDevicesFromOtherClusters")

	nodes, _, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "storage", "nodes")
	list, _ := nodes.([]any)
	for _, n := range list {
		if node, ok := n.(map[string]any); ok {
			node["name"] = renamed(node["name"], hosts)
		}
	}

	// The status keeps the Ceph version, the network settings and the key generations that are in effect, because the operator
	// compares the spec with them. It also gets the fsid, by which the operator can tell if the identity is another cluster's.
	status, _, _ := unstructured.NestedMap(cluster.Object, "status")
	maps.DeleteFunc(status, func(field string, _ any) bool {
		return !slices.Contains([]string{"version", "network", "cephx"}, field)
	})
	cluster.Object["status"] = status
	remove(cluster, "status network exportedAddresses")
	if status == nil {
		delete(cluster.Object, "status")
	}
	set(cluster, p.Archive.FSID, "status", "ceph", "fsid")

	// status.version describes the backup's image, so it must not stay with another image.
	if p.Image != "" {
		set(cluster, p.Image, "spec", "cephVersion", "image")
		remove(cluster, "status version")
	}
}

// renamed returns the new name of a host in decoded JSON, or the value itself if there is none.
func renamed(host any, hosts map[string]string) any {
	if old, _ := host.(string); hosts[old] != "" {
		return hosts[old]
	}
	return host
}

// HostsOf returns the nodes, by their new names, to which the volume of a PVC in the cluster's namespace is tied.
func (p *Plan) HostsOf(pvc string) []string {
	if claim := p.Archive.Find(pvcKind, p.Archive.Namespace, pvc); claim != nil {
		if pv := p.Archive.Find(pvKind, "", fieldpath.String(claim, "spec", "volumeName")); pv != nil {
			return renameHosts(pv.DeepCopy().Object["spec"], p.RenamedHosts())
		}
	}
	return nil
}

// renameHosts updates the hostnames in all node selector terms below value, and returns them.
func renameHosts(value any, hosts map[string]string) (all []string) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			all = append(all, renameHosts(item, hosts)...)
		}
	case map[string]any:
		if list, ok := value["values"].([]any); ok && value["key"] == corev1.LabelHostname {
			for i := range list {
				list[i] = renamed(list[i], hosts)
				all = append(all, fmt.Sprint(list[i]))
			}
		}
		for _, field := range value {
			all = append(all, renameHosts(field, hosts)...)
		}
	}
	return all
}

// osdOn returns the OSD that is recorded on a data PVC, with the new name of its host, or nil.
func (p *Plan) osdOn(pvc object, hosts map[string]string) *wire.OSD {
	var recorded wire.OSD
	if pvc.GetNamespace() != p.Archive.Namespace {
		return nil
	}
	if err := json.Unmarshal([]byte(pvc.GetAnnotations()[names.PVCRecordAnnotation]), &recorded); err != nil {
		return nil
	}

	stored := recorded.Volumes
	if stored == nil {
		return nil
	}

	if newHost := hosts[stored.Host]; newHost != "" {
		// The trailing spaces make only a whole hostname match.
		oldEntry := "host=" + podspec.HostLabel(stored.Host) + " "
		newEntry := "host=" + podspec.HostLabel(newHost) + " "
		stored.Location = strings.TrimSpace(strings.Replace(stored.Location+" ", oldEntry, newEntry, 1))
		stored.Host = newHost
	}
	return &recorded
}

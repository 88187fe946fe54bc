package plan

import (
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// Groups are objects in the order of their creation. Those of one group can be created together.
type Groups = [][]*unstructured.Unstructured

// Split divides Objects into those of the Ceph cluster, and those that use it. Ceph runs without the latter.
func (p *Plan) Split() (ofCluster, ofApplications Groups, _ error) {
	groups, err := p.Objects()
	if err != nil {
		return nil, nil, err
	}

	daemonPVCs := sets.New[string]()
	for _, pvc := range groups[pvcWave] {
		ofDaemon := pvc.GetLabels()[names.DeviceSetLabel] != "" || strings.HasPrefix(pvc.GetName(), names.Mon.App()+"-")
		if ofDaemon && pvc.GetNamespace() == p.Archive.Namespace {
			daemonPVCs.Insert(Describe(pvc))
		}
	}

	ofCluster = make(Groups, waveCount)
	ofApplications = make(Groups, waveCount)
	for i, group := range groups {
		for _, obj := range group {
			if p.partOfCluster(obj, daemonPVCs) {
				ofCluster[i] = append(ofCluster[i], obj)
			} else {
				ofApplications[i] = append(ofApplications[i], obj)
			}
		}
	}
	return ofCluster, ofApplications, nil
}

// partOfCluster reports whether an object belongs to the Ceph cluster, and not to an application. daemonPVCs has the PVCs of the
// mons and OSDs, by Describe.
func (p *Plan) partOfCluster(obj object, daemonPVCs sets.Set[string]) bool {
	switch obj.GetKind() {
	case "Namespace":
		return obj.GetName() == p.Archive.Namespace || obj.GetName() == p.Archive.OperatorNamespace
	case pvKind:
		return daemonPVCs.Has(ClaimOf(obj))
	case pvcKind:
		return daemonPVCs.Has(Describe(obj))
	case snapshotKind:
		return false
	}

	ownedByTenant := slices.ContainsFunc(obj.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return backup.IsTenantKind(ref.Kind) })
	return p.inOwnNamespace(obj) && !backup.IsTenantKind(obj.GetKind()) && !ownedByTenant
}

// ClaimOf returns the PVC, bucket claim or VolumeSnapshot that a PersistentVolume, ObjectBucket or VolumeSnapshotContent
// is bound to, in the format of Describe. It returns "" for other kinds.
func ClaimOf(obj *unstructured.Unstructured) string {
	named := func(kind, field string) string {
		return kind + " " + fieldpath.String(obj, "spec", field, "namespace") + "/" + fieldpath.String(obj, "spec", field, "name")
	}
	switch obj.GetKind() {
	case pvKind:
		return named(pvcKind, "claimRef")
	case bucketKind:
		return named(bucketClaimKind, "claimRef")
	case contentKind:
		return named(snapshotKind, "volumeSnapshotRef")
	}
	return ""
}

// SkipName returns the name with which --skip leaves an object out, such as "CephNFS/rook-ceph/my-nfs". It is "" for
// namespaces, volumes and PVCs, the identity, the CephCluster and the keys of encrypted OSDs.
func (p *Plan) SkipName(o *unstructured.Unstructured) string {
	osdKey := o.GetKind() == "Secret" && o.GetNamespace() == p.Archive.Namespace && strings.HasPrefix(o.GetName(), kms.Prefix)
	if p.waveOf(o) <= pvcWave || osdKey {
		return ""
	}
	return strings.Replace(Describe(o), " ", "/", 1)
}

// Removable reports whether an abort may delete a live object, which the restore has created from saved. An abort keeps
// objects that hold data or may be shared with another cluster, and Secrets and ConfigMaps whose data differs from the
// backup's. It also keeps the identity, so that a new CephCluster cannot start an empty cluster on these disks.
func (p *Plan) Removable(saved, live *unstructured.Unstructured) bool {
	if p.waveOf(saved) <= pvcWave || saved.GetNamespace() != p.Archive.Namespace {
		return false
	}

	if group := saved.GroupVersionKind().Group; group != "" {
		return group == cephv1.SchemeGroupVersion.Group && saved.GetKind() != "CephCOSIDriver"
	}

	// A Secret or ConfigMap whose data has changed since its creation may hold the only copy of a key.
	ofOperator := saved.GetLabels()[names.OwnedLabel] != "" || strings.HasPrefix(saved.GetName(), kms.Prefix)
	return ofOperator && reflect.DeepEqual(saved.Object["data"], live.Object["data"])
}

package restore

import (
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kms"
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
	daemonClaims := sets.New[string]()
	for _, pvc := range groups[claims] {
		ofDaemon := pvc.GetLabels()[names.DeviceSetLabel] != "" || strings.HasPrefix(pvc.GetName(), names.Mon.App()+"-")
		if ofDaemon && pvc.GetNamespace() == p.Archive.Namespace {
			daemonClaims.Insert(Describe(pvc))
		}
	}
	ofCluster = make(Groups, waves)
	ofApplications = make(Groups, waves)
	for i, group := range groups {
		for _, o := range group {
			if p.partOfCluster(o, daemonClaims) {
				ofCluster[i] = append(ofCluster[i], o)
			} else {
				ofApplications[i] = append(ofApplications[i], o)
			}
		}
	}
	return ofCluster, ofApplications, nil
}

func (p *Plan) partOfCluster(o object, daemonClaims sets.Set[string]) bool {
	switch o.GetKind() {
	case "Namespace":
		return o.GetName() == p.Archive.Namespace || o.GetName() == p.Archive.OperatorNamespace
	case pvKind:
		return daemonClaims.Has(ClaimOf(o))
	case pvcKind:
		return daemonClaims.Has(Describe(o))
	case snapshotKind:
		return false
	}
	ownedByTenant := slices.ContainsFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return backup.IsTenantKind(ref.Kind) })
	return p.own(o) && !backup.IsTenantKind(o.GetKind()) && !ownedByTenant
}

// ClaimOf returns the claim that a volume, bucket or snapshot content names, as Describe does. It is "" for other kinds.
func ClaimOf(o *unstructured.Unstructured) string {
	named := func(kind, field string) string {
		return kind + " " + text(o, "spec", field, "namespace") + "/" + text(o, "spec", field, "name")
	}
	switch o.GetKind() {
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
	if p.wave(o) <= claims || osdKey {
		return ""
	}
	return strings.Replace(Describe(o), " ", "/", 1)
}

// Removable reports whether an abort may delete a live object, which the restore has created from saved. It spares
// whatever holds data, may be shared with another cluster, or differs from the backup in a key. The identity stays too,
// so that no CephCluster starts an empty cluster on these disks.
func (p *Plan) Removable(saved, live *unstructured.Unstructured) bool {
	if p.wave(saved) <= claims || saved.GetNamespace() != p.Archive.Namespace {
		return false
	}
	if group := saved.GroupVersionKind().Group; group != "" {
		return group == cephv1.SchemeGroupVersion.Group && saved.GetKind() != "CephCOSIDriver"
	}
	ofOperator := saved.GetLabels()[names.OwnedLabel] != "" || strings.HasPrefix(saved.GetName(), kms.Prefix)
	return ofOperator && reflect.DeepEqual(saved.Object["data"], live.Object["data"])
}

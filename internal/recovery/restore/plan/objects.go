package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
)

type object = *unstructured.Unstructured

const (
	clusterKind     = "CephCluster"
	pvKind          = "PersistentVolume"
	pvcKind         = "PersistentVolumeClaim"
	bucketKind      = "ObjectBucket"
	bucketClaimKind = "ObjectBucketClaim"
	snapshotKind    = "VolumeSnapshot"
	contentKind     = "VolumeSnapshotContent"
)

// Objects are created in waves, in this order. A CephCluster comes after its identity, and a PVC or bucket claim after
// its volume or bucket. StorageClasses, which could provision an empty one instead, also come after the volumes and buckets.
const (
	namespaceWave = iota
	identityWave  // the identity Secret and the mon endpoints
	clusterWave
	volumeWave        // PersistentVolumes, ObjectBuckets and VolumeSnapshotContents
	pvcWave           // the last wave whose objects lose their owners and cannot be skipped, because data depends on them
	unownedWave       // all other objects without an owner, such as StorageClasses and most custom resources
	ownedResourceWave // custom resources with an owner
	ownedDataWave     // Secrets and ConfigMaps with an owner
	waveCount
)

func (p *Plan) waveOf(obj object) int {
	kind := obj.GetKind()
	owned := len(obj.GetOwnerReferences()) > 0
	identitySecret := kind == "Secret" && obj.GetName() == identity.Secret
	monEndpoints := kind == "ConfigMap" && obj.GetName() == endpoints.ConfigMap
	isIdentity := identitySecret || monEndpoints

	switch {
	case kind == "Namespace":
		return namespaceWave
	case isIdentity && obj.GetNamespace() == p.Archive.Namespace:
		return identityWave
	case kind == clusterKind:
		return clusterWave
	case kind == pvKind || kind == bucketKind || kind == contentKind:
		return volumeWave
	case kind == pvcKind:
		return pvcWave
	case !owned:
		return unownedWave
	case obj.GroupVersionKind().Group != "":
		return ownedResourceWave
	}
	return ownedDataWave
}

// Objects returns the objects to create, grouped by wave. They still have their old UIDs and owners.
func (p *Plan) Objects() ([][]*unstructured.Unstructured, error) {
	groups := make([][]object, waveCount)
	hosts := p.RenamedHosts()
	claimUIDs := map[string]string{}
	for _, claim := range slices.Concat(p.Archive.OfKind(pvcKind), p.Archive.OfKind(bucketClaimKind)) {
		claimUIDs[Describe(claim)] = string(claim.GetUID())
	}

	for _, saved := range p.Archive.Objects {
		if name := p.SkipName(saved); name != "" && p.Skipped(name) {
			continue
		}

		if err := p.checkScope(saved); err != nil {
			return nil, err
		}

		obj := saved.DeepCopy()
		create := p.convert(obj, hosts, claimUIDs)
		if create {
			wave := p.waveOf(obj)
			if wave <= pvcWave {
				obj.SetOwnerReferences(nil) // the deletion of an owner must not take the cluster or a volume with it
			}
			groups[wave] = append(groups[wave], obj)
		}
	}
	return groups, nil
}

// checkScope refuses objects that a genuine backup never holds, and that could give a forged file's author access outside the storage system.
func (p *Plan) checkScope(obj object) error {
	archive := p.Archive
	kind := obj.GetKind()
	secondCluster := kind == clusterKind && obj != archive.Find(kind, archive.Namespace, archive.Cluster)

	// In kube-system, a bootstrap token lets a machine join Kubernetes.
	token := kind == "Secret" && obj.GetNamespace() == metav1.NamespaceSystem && fieldpath.String(obj, "type") == string(corev1.SecretTypeBootstrapToken)
	foreignToken := token && !p.inOwnNamespace(obj)

	// A PersistentVolume without a CSI driver can mount a path of a node. Only the cluster's own mons and OSDs have such volumes.
	isNonCSIVolume := kind == pvKind && fieldpath.String(obj, "spec", "csi", "driver") == ""
	hostAccess := isNonCSIVolume && fieldpath.String(obj, "spec", "claimRef", "namespace") != archive.Namespace

	if secondCluster || foreignToken || hostAccess {
		return fmt.Errorf("the file was not written by Castellan: it holds %s", Describe(obj))
	}
	return nil
}

// inOwnNamespace reports whether an object is in the namespace of the cluster or of the operator.
func (p *Plan) inOwnNamespace(o object) bool {
	return o.GetNamespace() == p.Archive.Namespace || o.GetNamespace() == p.Archive.OperatorNamespace
}

// set sets a nested field. It does nothing if a parent field is not a map; the API server refuses such an object anyway.
func set(o object, value any, path ...string) {
	_ = unstructured.SetNestedField(o.Object, value, path...)
}

// remove deletes nested fields. The parts of a path are separated by spaces, since label and annotation keys contain dots.
func remove(o object, paths ...string) {
	for _, path := range paths {
		unstructured.RemoveNestedField(o.Object, strings.Fields(path)...)
	}
}

// Describe returns "Secret rook-ceph/rook-ceph-mon", which identifies an object of a backup.
func Describe(o *unstructured.Unstructured) string {
	return o.GetKind() + " " + strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}

// Summary counts objects by kind, and names their namespaces.
func Summary(objects []*unstructured.Unstructured) string {
	count := map[string]int{}
	namespaces := map[string]bool{}
	for _, obj := range objects {
		count[obj.GetKind()]++
		namespaces[obj.GetNamespace()] = true
	}
	delete(namespaces, "")

	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprint(count[kind], " ", kind))
	}
	return strings.Join(parts, ", ") + "; in " + kit.Few(slices.Sorted(maps.Keys(namespaces)))
}

package restore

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
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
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

// The order of creation. Whenever it is interrupted, the operator finds an identity before a CephCluster, and a claim
// finds its volume or bucket before the class that would provision another.
const (
	namespaces = iota
	identities
	cluster
	volumes
	claims
	unowned
	ownedResources
	ownedData
	waves
)

func (p *Plan) wave(o object) int {
	kind := o.GetKind()
	owned := len(o.GetOwnerReferences()) > 0
	identitySecret := kind == "Secret" && o.GetName() == identity.Secret
	monEndpoints := kind == "ConfigMap" && o.GetName() == endpoints.ConfigMap
	isIdentity := identitySecret || monEndpoints
	switch {
	case kind == "Namespace":
		return namespaces
	case isIdentity && o.GetNamespace() == p.Archive.Namespace:
		return identities
	case kind == clusterKind:
		return cluster
	case kind == pvKind || kind == bucketKind || kind == contentKind:
		return volumes
	case kind == pvcKind:
		return claims
	case !owned:
		return unowned
	case o.GroupVersionKind().Group != "":
		return ownedResources
	}
	return ownedData
}

// Objects returns what to create, in groups whose order matters. They still have their old UIDs and owners.
func (p *Plan) Objects() ([][]*unstructured.Unstructured, error) {
	groups := make([][]object, waves)
	hosts := p.Hosts()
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
		o := saved.DeepCopy()
		create := p.convert(o, hosts, claimUIDs)
		if create {
			wave := p.wave(o)
			if wave <= claims {
				o.SetOwnerReferences(nil) // they must outlive every owner
			}
			groups[wave] = append(groups[wave], o)
		}
	}
	return groups, nil
}

// checkScope refuses what no backup holds, and what would give rights outside the storage system.
func (p *Plan) checkScope(o object) error {
	a := p.Archive
	kind := o.GetKind()
	secondCluster := kind == clusterKind && o != a.Find(kind, a.Namespace, a.Cluster)
	token := kind == "Secret" && o.GetNamespace() == metav1.NamespaceSystem && text(o, "type") == string(corev1.SecretTypeBootstrapToken)
	hostAccess := kind == pvKind && text(o, "spec", "csi", "driver") == "" && text(o, "spec", "claimRef", "namespace") != a.Namespace
	foreignToken := token && !p.own(o)
	if secondCluster || foreignToken || hostAccess {
		return fmt.Errorf("the file was not written by Castellan: it holds %s", Describe(o))
	}
	return nil
}

// own reports whether an object is in the namespace of the cluster or of the operator.
func (p *Plan) own(o object) bool {
	return o.GetNamespace() == p.Archive.Namespace || o.GetNamespace() == p.Archive.OperatorNamespace
}

func text(o object, path ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, path...)
	return value
}

// set ignores a parent that is no object, which the API server then refuses.
func set(o object, value any, path ...string) {
	_ = unstructured.SetNestedField(o.Object, value, path...)
}

func remove(o object, paths ...string) {
	for _, path := range paths {
		unstructured.RemoveNestedField(o.Object, strings.Fields(path)...)
	}
}

// Describe returns "Secret rook-ceph/rook-ceph-mon", which identifies an object of a backup.
func Describe(o *unstructured.Unstructured) string {
	return o.GetKind() + " " + strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}

// convert turns a saved object into the one to create, or returns false if there is none. claimUIDs has those of
// the saved claims, by Describe.
func (p *Plan) convert(o object, hosts, claimUIDs map[string]string) bool {
	switch o.GetKind() {
	case "Service":
		return false // its address may be out of range
	case "ConfigMap":
		if o.GetNamespace() == metav1.NamespaceSystem && !p.own(o) {
			return false // it could configure Kubernetes; the operator publishes that of a bucket claim again
		}
		if o.GetName() == "rook-ceph-osd-adoption-record" {
			return false // its disks may now be on other nodes; without it, all unused disks need consent
		}
	case "CephConnection":
		if o.GetAnnotations()[names.CephClusterAnnotation] != "" {
			return false // it has the old addresses, and the operator writes it again
		}
	case pvKind:
		if later := claimUIDs[ClaimOf(o)]; later != "" && later != cmp.Or(text(o, "spec", "claimRef", "uid"), later) {
			set(o, string(corev1.VolumeReleased), "status", "phase") // Kubernetes had not noticed it yet
		}
		convertVolume(o)
	case pvcKind:
		if text(o, "spec", "volumeName") == "" {
			return false // it may have got a volume since, and would now get an empty one
		}
		if controllerutil.ContainsFinalizer(o, names.UndeleteFinalizer) { // the operator adds it again if undelete is on
			controllerutil.RemoveFinalizer(o, names.UndeleteFinalizer)
		}
		if found := p.osdOn(o, hosts); found != nil {
			var record map[string]any // it has more fields than the OSD
			_ = json.Unmarshal([]byte(o.GetAnnotations()[names.PVCRecordAnnotation]), &record)
			record["volumes"] = found.Volumes
			encoded, _ := json.Marshal(record) // plain values
			set(o, string(encoded), "metadata", "annotations", names.PVCRecordAnnotation)
		}
	case bucketKind:
		remove(o, "spec claimRef resourceVersion")
		if claimUIDs[ClaimOf(o)] == text(o, "spec", "claimRef", "uid") { // any other claim of that name was refused this bucket
			remove(o, "spec claimRef uid")
		}
	case contentKind:
		remove(o, "spec volumeSnapshotRef uid", "spec volumeSnapshotRef resourceVersion")
		if !importFrom(o, "snapshotHandle", "snapshotHandle") {
			return false
		}
	case snapshotKind:
		if !importFrom(o, "boundVolumeSnapshotContentName", "volumeSnapshotContentName") {
			return false
		}
	case clusterKind:
		p.convertCluster(o, hosts)
	}
	renameHosts(o.Object["spec"], hosts)
	remove(o, "metadata resourceVersion", "metadata generation", "metadata creationTimestamp", "metadata managedFields",
		"metadata deletionTimestamp", "metadata deletionGracePeriodSeconds")
	// A request to destroy something may have been withdrawn since.
	for _, key := range []string{
		names.ForceDeletionAnnotation, names.TeardownAnnotation, names.DiscardKeyAnnotation, names.DiscardPVCVersionAnnotation, names.UseDisksAnnotation,
		names.ExpiresAtAnnotation, names.StopAnnotation, names.StopStateAnnotation, names.NodeMaintenanceAnnotation,
		"pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller", "volume.kubernetes.io/selected-node",
	} {
		remove(o, "metadata annotations "+key)
	}
	trimStatus(o)
	return true
}

// trimStatus removes as much of a saved status as must not be restored.
func trimStatus(o object) {
	if o.GetKind() == bucketKind {
		return // its phase says that the bucket must exist
	}
	if o.GroupVersionKind().Group == cephv1.SchemeGroupVersion.Group {
		remove(o, "status conditions", "status phase", "status observedGeneration") // the rest is read back; see docs/reference/state.md
		return
	}
	remove(o, "status")
}

// importFrom makes a snapshot refer to the one that was taken, so that none is taken again.
func importFrom(o object, status, source string) bool {
	value := cmp.Or(text(o, "status", status), text(o, "spec", "source", source))
	set(o, map[string]any{source: value}, "spec", "source")
	return value != ""
}

func convertVolume(o object) {
	remove(o, "metadata labels "+names.RetentionLabel, "metadata labels "+names.DeletedPVCLabel) // so no Retain expires
	remove(o, "spec claimRef resourceVersion")
	if phase := text(o, "status", "phase"); phase != string(corev1.VolumeReleased) && phase != string(corev1.VolumeFailed) {
		remove(o, "spec claimRef uid") // with the old one, Kubernetes would delete the volume
		return
	}
	// It may have been undeleted since.
	set(o, string(corev1.PersistentVolumeReclaimRetain), "spec", "persistentVolumeReclaimPolicy")
}

func (p *Plan) convertCluster(o object, hosts map[string]string) {
	var readable unstructured.Unstructured
	if backup.Decode(o, &readable) == nil && readable.GetAnnotations()[names.UnreadableAnnotation] == "" {
		o.Object = readable.Object // the repair of the mons reads it with its Go type
	}
	// Other clusters on these nodes are not restored yet, so their disks would count as abandoned.
	remove(o, "spec cleanupPolicy confirmation", "spec cleanupPolicy wipeDevicesFromOtherClusters")
	nodes, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "storage", "nodes")
	list, _ := nodes.([]any)
	for _, n := range list {
		if node, ok := n.(map[string]any); ok {
			node["name"] = renamed(node["name"], hosts)
		}
	}
	status, _, _ := unstructured.NestedMap(o.Object, "status")
	maps.DeleteFunc(status, func(field string, _ any) bool {
		return !slices.Contains([]string{"version", "network", "cephx"}, field)
	})
	o.Object["status"] = status
	remove(o, "status network exportedAddresses")
	if status == nil {
		delete(o.Object, "status")
	}
	set(o, p.Archive.FSID, "status", "ceph", "fsid")
	if p.Image != "" {
		set(o, p.Image, "spec", "cephVersion", "image")
		remove(o, "status version")
	}
}

func renamed(host any, hosts map[string]string) any {
	if old, _ := host.(string); hosts[old] != "" {
		return hosts[old]
	}
	return host
}

// HostsOf returns the nodes, by their new names, to which the volume of a PVC in the cluster's namespace is tied.
func (p *Plan) HostsOf(pvc string) []string {
	if claim := p.Archive.Find(pvcKind, p.Archive.Namespace, pvc); claim != nil {
		if pv := p.Archive.Find(pvKind, "", text(claim, "spec", "volumeName")); pv != nil {
			return renameHosts(pv.DeepCopy().Object["spec"], p.Hosts())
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
	var o wire.OSD
	if pvc.GetNamespace() != p.Archive.Namespace || json.Unmarshal([]byte(pvc.GetAnnotations()[names.PVCRecordAnnotation]), &o) != nil || o.Volumes == nil {
		return nil
	}
	v := o.Volumes
	now := hosts[o.Volumes.Host]
	if now != "" {
		v.Location = strings.TrimSpace(strings.Replace(v.Location+" ", "host="+podspec.HostLabel(v.Host)+" ", "host="+podspec.HostLabel(now)+" ", 1))
		v.Host = now
	}
	return &o
}

// Conflict returns why an existing object cannot stand in for the one of its name in the backup, or nil. A PVC that
// has no volume yet can: the caller gives it the old one.
func Conflict(want, live *unstructured.Unstructured) error {
	differs := func(path ...string) bool { return text(want, path...) != text(live, path...) }
	otherClaim := differs("spec", "claimRef", "name") || differs("spec", "claimRef", "namespace")
	why := ""
	switch kind := want.GetKind(); {
	case live.GetDeletionTimestamp() != nil:
		why = "is being deleted"
	case kind == "Secret" && want.GetName() == identity.Secret && differs("data", "fsid"):
		why = "belongs to another Ceph cluster"
	case kind == pvcKind && text(live, "spec", "volumeName") != "" && differs("spec", "volumeName"):
		why = "exists with another volume, " + text(live, "spec", "volumeName")
	case kind == pvKind && differs("spec", "csi", "volumeHandle"):
		why = "exists for another volume"
	case kind == pvKind && text(live, "spec", "claimRef", "name") != "" && otherClaim:
		why = "is reserved for another PVC"
	case kind == pvKind && text(live, "status", "phase") == string(corev1.VolumeReleased) && text(want, "spec", "claimRef", "uid") == "":
		why = "was released by a PVC that has been deleted"
	case kind == bucketKind && differs("spec", "endpoint", "bucketName"):
		why = "exists for another bucket"
	default:
		return nil
	}
	remedy := "save what it holds and remove it"
	if want.GetKind() == pvKind { // it may be the very data that is being restored
		remedy = "set its reclaim policy to Retain, save its manifest and remove it, unless it is in use"
	}
	return fmt.Errorf("%s %s: the restore needs its name, so %s", Describe(live), why, remedy)
}

// Conflicts returns why existing objects keep some of want from being created, by Describe.
func Conflicts(want, live []*unstructured.Unstructured) map[string]error {
	wanted := sets.New[string]()
	for _, o := range want {
		wanted.Insert(Describe(o))
	}
	handle := func(o object) string {
		return text(o, "spec", "csi", "driver") + text(o, "spec", "csi", "volumeHandle")
	}
	byName := map[string]object{}
	byHandle := map[string]object{}
	for _, o := range live {
		byName[Describe(o)] = o
		if handle(o) != "" && !wanted.Has(Describe(o)) {
			byHandle[handle(o)] = o
		}
	}
	conflicts := map[string]error{}
	for _, o := range want {
		var err error
		existing := byName[Describe(o)]
		twin := byHandle[handle(o)]
		claim := byName[ClaimOf(o)]
		switch {
		case existing != nil:
			err = Conflict(o, existing)
		case twin != nil: // deleting either would destroy the data of both
			err = fmt.Errorf("%s already has the volume of %s: set its reclaim policy to Retain and remove it", Describe(twin), Describe(o))
		case claim != nil && claim.GetDeletionTimestamp() != nil:
			err = fmt.Errorf("%s is being deleted, and could take the data with it: wait until it is gone", Describe(claim))
		}
		if err == nil {
			continue
		}
		conflicts[Describe(o)] = err
		if wanted.Has(ClaimOf(o)) { // it would be bound to other data
			conflicts[ClaimOf(o)] = err
		}
	}
	return conflicts
}

// Summary counts objects by kind, and names their namespaces.
func Summary(objects []*unstructured.Unstructured) string {
	count := map[string]int{}
	in := map[string]bool{}
	for _, o := range objects {
		count[o.GetKind()]++
		in[o.GetNamespace()] = true
	}
	delete(in, "")
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprint(count[kind], " ", kind))
	}
	return strings.Join(parts, ", ") + "; in " + kit.Few(slices.Sorted(maps.Keys(in)))
}

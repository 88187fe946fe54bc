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

// Objects are created in waves, in this order. Wherever a restore is interrupted, no CephCluster exists without its
// identity, and no PVC or bucket claim without its volume or bucket. StorageClasses, which could provision
// an empty one instead, also come after the volumes and buckets.
const (
	namespaceWave = iota
	identityWave
	clusterWave
	volumeWave
	pvcWave
	unownedWave
	ownedResourceWave
	ownedDataWave
	waveCount
)

func (p *Plan) waveOf(o object) int {
	kind := o.GetKind()
	owned := len(o.GetOwnerReferences()) > 0
	identitySecret := kind == "Secret" && o.GetName() == identity.Secret
	monEndpoints := kind == "ConfigMap" && o.GetName() == endpoints.ConfigMap
	isIdentity := identitySecret || monEndpoints
	switch {
	case kind == "Namespace":
		return namespaceWave
	case isIdentity && o.GetNamespace() == p.Archive.Namespace:
		return identityWave
	case kind == clusterKind:
		return clusterWave
	case kind == pvKind || kind == bucketKind || kind == contentKind:
		return volumeWave
	case kind == pvcKind:
		return pvcWave
	case !owned:
		return unownedWave
	case o.GroupVersionKind().Group != "":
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
		o := saved.DeepCopy()
		create := p.convert(o, hosts, claimUIDs)
		if create {
			wave := p.waveOf(o)
			if wave <= pvcWave {
				o.SetOwnerReferences(nil) // they must outlive every owner
			}
			groups[wave] = append(groups[wave], o)
		}
	}
	return groups, nil
}

// checkScope refuses objects that a genuine backup never holds, and that could give a forged file's author access outside the storage system.
func (p *Plan) checkScope(o object) error {
	a := p.Archive
	kind := o.GetKind()
	secondCluster := kind == clusterKind && o != a.Find(kind, a.Namespace, a.Cluster)
	token := kind == "Secret" && o.GetNamespace() == metav1.NamespaceSystem && text(o, "type") == string(corev1.SecretTypeBootstrapToken)
	foreignToken := token && !p.inOwnNamespace(o)
	hostAccess := kind == pvKind && text(o, "spec", "csi", "driver") == "" && text(o, "spec", "claimRef", "namespace") != a.Namespace
	if secondCluster || foreignToken || hostAccess {
		return fmt.Errorf("the file was not written by Castellan: it holds %s", Describe(o))
	}
	return nil
}

// inOwnNamespace reports whether an object is in the namespace of the cluster or of the operator.
func (p *Plan) inOwnNamespace(o object) bool {
	return o.GetNamespace() == p.Archive.Namespace || o.GetNamespace() == p.Archive.OperatorNamespace
}

func text(o object, path ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, path...)
	return value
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

// convert edits a saved object into the one to create. It returns false if the object must not be created.
// hosts is RenamedHosts, and claimUIDs has the UIDs of the saved PVCs and bucket claims, by Describe.
func (p *Plan) convert(o object, hosts, claimUIDs map[string]string) bool {
	if p.isLeftOut(o) {
		return false
	}
	switch o.GetKind() {
	case pvKind:
		convertVolume(o, claimUIDs[ClaimOf(o)])
	case pvcKind:
		p.convertPVC(o, hosts)
	case bucketKind:
		remove(o, "spec claimRef resourceVersion")
		// A saved claim with the same name but another UID was refused this bucket, and must not get it now.
		if claimUIDs[ClaimOf(o)] == text(o, "spec", "claimRef", "uid") {
			remove(o, "spec claimRef uid")
		}
	case contentKind:
		remove(o, "spec volumeSnapshotRef uid", "spec volumeSnapshotRef resourceVersion")
		if !useExistingSnapshot(o, "snapshotHandle", "snapshotHandle") {
			return false
		}
	case snapshotKind:
		if !useExistingSnapshot(o, "boundVolumeSnapshotContentName", "volumeSnapshotContentName") {
			return false
		}
	case clusterKind:
		p.convertCluster(o, hosts)
	}
	renameHosts(o.Object["spec"], hosts)
	trimMetadata(o)
	trimStatus(o)
	return true
}

// isLeftOut reports whether restoring a saved object would do harm.
func (p *Plan) isLeftOut(o object) bool {
	switch o.GetKind() {
	case "Service":
		return true // its cluster IP may be outside the new Service range
	case "ConfigMap":
		// A ConfigMap in kube-system could configure Kubernetes. If it is a bucket claim's, the operator publishes it again.
		inKubeSystem := o.GetNamespace() == metav1.NamespaceSystem && !p.inOwnNamespace(o)
		// The disks in the adoption record may now be on other nodes. Without the record, all unused disks need consent.
		isAdoptionRecord := o.GetName() == "rook-ceph-osd-adoption-record"
		return inKubeSystem || isAdoptionRecord
	case "CephConnection":
		// The operator's CephConnection has the old mon addresses, and the operator writes it again.
		return o.GetAnnotations()[names.CephClusterAnnotation] != ""
	case pvcKind:
		// An unbound PVC may have been bound after the backup, and would now get an empty volume.
		return text(o, "spec", "volumeName") == ""
	}
	return false
}

func (p *Plan) convertPVC(o object, hosts map[string]string) {
	if controllerutil.ContainsFinalizer(o, names.UndeleteFinalizer) { // the operator adds it again if undelete is on
		controllerutil.RemoveFinalizer(o, names.UndeleteFinalizer)
	}
	if found := p.osdOn(o, hosts); found != nil {
		var record map[string]any // the annotation has more fields than wire.OSD
		_ = json.Unmarshal([]byte(o.GetAnnotations()[names.PVCRecordAnnotation]), &record)
		record["volumes"] = found.Volumes
		encoded, _ := json.Marshal(record) // plain values
		set(o, string(encoded), "metadata", "annotations", names.PVCRecordAnnotation)
	}
}

// trimMetadata removes what the API server and the volume controllers set, and the annotations that request
// something destructive or disruptive: the user may have withdrawn such a request after the backup.
func trimMetadata(o object) {
	remove(o, "metadata resourceVersion", "metadata generation", "metadata creationTimestamp", "metadata managedFields",
		"metadata deletionTimestamp", "metadata deletionGracePeriodSeconds")
	for _, key := range []string{
		names.ForceDeletionAnnotation, names.TeardownAnnotation, names.DiscardKeyAnnotation, names.DiscardPVCVersionAnnotation, names.UseDisksAnnotation,
		names.ExpiresAtAnnotation, names.StopAnnotation, names.StopStateAnnotation, names.NodeMaintenanceAnnotation,
		"pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller", "volume.kubernetes.io/selected-node",
	} {
		remove(o, "metadata annotations "+key)
	}
}

// trimStatus removes the parts of a saved status that must not be restored.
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

// useExistingSnapshot turns a VolumeSnapshot or VolumeSnapshotContent into a pre-provisioned one, so that no new snapshot
// is taken: it copies statusField to sourceField of spec.source. It returns false if no snapshot had been taken yet.
func useExistingSnapshot(o object, statusField, sourceField string) bool {
	value := cmp.Or(text(o, "status", statusField), text(o, "spec", "source", sourceField))
	set(o, map[string]any{sourceField: value}, "spec", "source")
	return value != ""
}

// convertVolume prepares a PersistentVolume to be bound to its restored PVC or, if its PVC was deleted, to be retained.
// savedPVCUID is the UID of the saved PVC that has the name in claimRef, or "".
func convertVolume(o object, savedPVCUID string) {
	boundUID := text(o, "spec", "claimRef", "uid")
	pvcWasRecreated := savedPVCUID != "" && boundUID != "" && savedPVCUID != boundUID
	if pvcWasRecreated {
		set(o, string(corev1.VolumeReleased), "status", "phase") // Kubernetes had not noticed the deletion yet
	}
	remove(o, "metadata labels "+names.RetentionLabel, "metadata labels "+names.DeletedPVCLabel) // so that the policy Retain does not expire
	remove(o, "spec claimRef resourceVersion")
	phase := text(o, "status", "phase")
	if phase == string(corev1.VolumeReleased) || phase == string(corev1.VolumeFailed) {
		// The volume may have been undeleted after the backup, so its data must stay.
		set(o, string(corev1.PersistentVolumeReclaimRetain), "spec", "persistentVolumeReclaimPolicy")
		return
	}
	// The restored PVC gets a new UID. With the old one in claimRef, Kubernetes would release and delete the volume.
	remove(o, "spec claimRef uid")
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
	var o wire.OSD
	if pvc.GetNamespace() != p.Archive.Namespace {
		return nil
	}
	if err := json.Unmarshal([]byte(pvc.GetAnnotations()[names.PVCRecordAnnotation]), &o); err != nil {
		return nil
	}
	v := o.Volumes
	if v == nil {
		return nil
	}
	if newHost := hosts[v.Host]; newHost != "" {
		// The trailing spaces make only a whole hostname match.
		oldEntry := "host=" + podspec.HostLabel(v.Host) + " "
		newEntry := "host=" + podspec.HostLabel(newHost) + " "
		v.Location = strings.TrimSpace(strings.Replace(v.Location+" ", oldEntry, newEntry, 1))
		v.Host = newHost
	}
	return &o
}

// Conflict returns why a live object cannot be used in place of the backup's object with the same name, or nil.
// A live PVC without a volume is no conflict: the caller binds it to the old volume.
func Conflict(want, live *unstructured.Unstructured) error {
	differs := func(path ...string) bool { return text(want, path...) != text(live, path...) }
	otherClaim := differs("spec", "claimRef", "name") || differs("spec", "claimRef", "namespace")
	why := ""
	kind := want.GetKind()
	switch {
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
	if kind == pvKind { // the live volume may hold the very data that is being restored
		remedy = "set its reclaim policy to Retain, save its manifest and remove it, unless it is in use"
	}
	return fmt.Errorf("%s %s: the restore needs its name, so %s", Describe(live), why, remedy)
}

// Conflicts returns why existing objects keep some of want from being created, by Describe.
func Conflicts(want, live []*unstructured.Unstructured) map[string]error {
	inBackup := sets.New[string]()
	for _, o := range want {
		inBackup.Insert(Describe(o))
	}
	handle := func(o object) string {
		return text(o, "spec", "csi", "driver") + text(o, "spec", "csi", "volumeHandle")
	}
	byName := map[string]object{}
	byHandle := map[string]object{}
	for _, o := range live {
		byName[Describe(o)] = o
		if handle(o) != "" && !inBackup.Has(Describe(o)) {
			byHandle[handle(o)] = o
		}
	}
	conflicts := map[string]error{}
	for _, o := range want {
		var err error
		existing := byName[Describe(o)]
		sameVolume := byHandle[handle(o)]
		claim := byName[ClaimOf(o)]
		switch {
		case existing != nil:
			err = Conflict(o, existing)
		case sameVolume != nil: // deleting either PersistentVolume would destroy the data of both
			err = fmt.Errorf("%s already has the volume of %s: set its reclaim policy to Retain and remove it", Describe(sameVolume), Describe(o))
		case claim != nil && claim.GetDeletionTimestamp() != nil:
			err = fmt.Errorf("%s is being deleted, and could take the data with it: wait until it is gone", Describe(claim))
		}
		if err == nil {
			continue
		}
		conflicts[Describe(o)] = err
		if inBackup.Has(ClaimOf(o)) { // without o, its claim would be bound to other data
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

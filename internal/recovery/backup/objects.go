package backup

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// RecordName is the ConfigMap in which the operator remembers its latest backup.
const RecordName = "rook-ceph-backup-record"

// RestoreRecordName is the ConfigMap in which a restore remembers what it has left undone.
const RestoreRecordName = "rook-ceph-restore-record"

// Versions of the API groups.
const (
	coreAPI     = "v1"
	storageAPI  = storageGroup + "/v1"
	snapshotAPI = names.SnapshotGroup + "/v1"
	bucketAPI   = bucketGroup + "/v1alpha1"
)

var (
	cephAPI = cephv1.SchemeGroupVersion.String()
	csiAPI  = csiv1.SchemeGroupVersion.String()
)

// object is unstructured, so that a backup also keeps the fields that this version does not know.
type object = unstructured.Unstructured

// filter selects the objects to save.
type filter func(*object) bool

func keepAll(*object) bool { return true }

// collector gathers the objects of one cluster.
type collector struct {
	Source
	namespace string
	// clusterIDs are the CSI clusterIDs by which StorageClasses and volumes refer to the cluster. addDrivers sets them.
	clusterIDs sets.Set[string]
	objects    map[objectID]*object
	omitted    sets.Set[string]
}

// maxManagersSize limits the bytes of one object's managedFields, with which a tenant could make the backup too large. A restore
// can do without them.
const maxManagersSize = 64 << 10

func (c *collector) add(u *object) {
	if !mayHold(u) {
		return
	}

	if managers, _ := json.Marshal(nested(u.Object, "metadata", "managedFields")); len(managers) > maxManagersSize { // it was decoded from JSON
		u.SetManagedFields(nil)
	}
	u.SetResourceVersion("")
	c.objects[idOf(u)] = u
}

func (c *collector) has(kind, namespace, name string) bool {
	return c.objects[objectID{kind, namespace, name}] != nil
}

// addedOfKind returns the objects of a kind that have been collected so far.
func (c *collector) addedOfKind(kind string) []*object {
	return slices.DeleteFunc(slices.Collect(maps.Values(c.objects)), func(u *object) bool { return u.GetKind() != kind })
}

// selection says which objects of a kind belong in the backup.
type selection struct {
	apiVersion, kind, namespace string
	keep                        filter
	// optional means that the operator may list the kind only if a chart option is set. A scheduled backup without that
	// permission records the kind as omitted.
	optional bool
}

func inNamespace(namespace, apiVersion, kind string, keep filter) selection {
	return selection{apiVersion: apiVersion, kind: kind, namespace: namespace, keep: keep}
}

func everywhere(apiVersion, kind string, keep filter) selection {
	return inNamespace(metav1.NamespaceAll, apiVersion, kind, keep)
}

func everywhereIfGranted(apiVersion, kind string, keep filter) selection {
	return selection{apiVersion: apiVersion, kind: kind, keep: keep, optional: true}
}

// addSelected adds the objects of each selection in turn, so a filter can depend on what the earlier ones have added.
// A kind that is not installed has no objects.
func (c *collector) addSelected(ctx context.Context, selections ...selection) error {
	for _, s := range selections {
		err := c.addKind(ctx, s)
		switch {
		case s.optional && c.Scheduled && apierrors.IsForbidden(err):
			c.omitted.Insert(s.kind)
		case kube.IgnoreUninstalled(err) != nil:
			return fmt.Errorf("listing objects of kind %s: %w", s.kind, err)
		}
	}
	return nil
}

func (c *collector) addKind(ctx context.Context, s selection) error {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(schema.FromAPIVersionAndKind(s.apiVersion, s.kind+"List"))
	return kube.EachWithManagers(lenient.AsStored(ctx), c.Live, list, func(obj *object) {
		if !s.keep(obj) {
			return
		}
		if IsTenantKind(s.kind) && kube.Unreadable(obj) { // the object is oversized, and obj is only a part of it
			c.omitted.Insert(idOf(obj).String())
			return
		}
		c.add(obj)
	}, client.InNamespace(s.namespace))
}

// addIfExists adds a Secret or ConfigMap. A scheduled backup records it as omitted if Source.Scheduled forbids reading it.
func (c *collector) addIfExists(ctx context.Context, id objectID) error {
	if id.name == "" || id.namespace == "" || c.objects[id] != nil {
		return nil
	}

	// The owner of the cluster's namespace chooses who can read a scheduled backup, and must not get other namespaces' Secrets that way.
	operatorConfig := id.kind != "Secret" && id.namespace == c.OperatorNamespace
	mayRead := !c.Scheduled || id.namespace == c.namespace || operatorConfig
	if !mayRead {
		c.omitted.Insert(id.String())
		return nil
	}

	obj := &object{Object: map[string]any{"apiVersion": coreAPI, "kind": id.kind}}
	found, err := kube.Get(ctx, c.Live, client.ObjectKey{Namespace: id.namespace, Name: id.name}, obj)
	if found {
		c.add(obj)
	}
	return err
}

// addClusterObjects adds the objects of the cluster's namespace.
func (c *collector) addClusterObjects(ctx context.Context) error {
	ofMon := func(u *object) bool { return u.GetLabels()["app"] == monspec.App }
	ofDaemon := func(u *object) bool { return ofMon(u) || u.GetLabels()[names.DeviceSetLabel] != "" }
	selections := []selection{
		inNamespace(c.namespace, coreAPI, "Secret", keepSecret),
		inNamespace(c.namespace, coreAPI, "ConfigMap", keepConfigMap),
		inNamespace(c.namespace, coreAPI, "Service", ofMon),
		inNamespace(c.namespace, coreAPI, "PersistentVolumeClaim", ofDaemon),
	}

	for _, kind := range CephKinds() {
		notAnotherCluster := func(u *object) bool { return kind != "CephCluster" || u.GetName() == c.Cluster.Name }
		selections = append(selections, inNamespace(c.namespace, cephAPI, kind, notAnotherCluster))
	}
	return c.addSelected(ctx, selections...)
}

// keepSecret selects the Secrets of the cluster's namespace. It keeps the user's Secrets too, because the CSI drivers find some by
// their names alone, so no reference leads to them.
func keepSecret(secret *object) bool {
	// This is the operator's connection to an object store, which it derives again. If the backup were restored as a clone of the
	// cluster, the saved address could lead to the original's gateways.
	if secret.GetName() == "rook-ceph-rgw-"+secret.GetLabels()[names.ObjectStoreLabel]+"-admin-ops" {
		return false
	}

	secretType := fieldpath.String(secret, "type")
	return secretType != "helm.sh/release.v1" && secretType != names.CopySecretType && secretType != string(corev1.SecretTypeDockercfg)
}

// keepConfigMap keeps the user's ConfigMaps, and those of the operator that it cannot derive again.
func keepConfigMap(configMap *object) bool {
	switch configMap.GetName() {
	case endpoints.ConfigMap, podspec.ConfigOverride, "rook-ceph-pdbstatemap":
		return true
	case identity.CleanupConfigMap, RecordName, RestoreRecordName, "kube-root-ca.crt", "openshift-service-ca.crt":
		return false
	}

	if reports.WrittenByNode(configMap.GetName()) {
		// A node is not trusted. Its report could pose as a record of the operator, or as the KMS settings that choose the Secrets
		// to back up.
		return false
	}

	// Of the operator's own ConfigMaps, only the records hold something that it cannot derive again.
	labels := configMap.GetLabels()
	derived := labels[names.OwnedLabel] != "" || strings.HasPrefix(labels["app"], "rook-")
	return !derived || fieldpath.String(configMap, "data", record.DataKey) != ""
}

// addDrivers adds the operator's settings, the CSI drivers, and their configuration for this cluster.
func (c *collector) addDrivers(ctx context.Context) (err error) {
	c.clusterIDs, err = consumers.Resolver{Live: c.Live, Namespace: c.namespace, OperatorNamespace: c.OperatorNamespace}.ClusterIDs(ctx)
	if err != nil {
		return err
	}

	hasOurLocalProfile := func(spec any) bool { return c.clusterIDs.Has(field(spec, "localClientProfile")) }
	err = c.addSelected(ctx,
		inNamespace(c.OperatorNamespace, cephAPI, "CephCOSIDriver", keepAll),
		inNamespace(c.OperatorNamespace, csiAPI, "Driver", keepAll),
		inNamespace(c.OperatorNamespace, csiAPI, "OperatorConfig", keepAll),
		inNamespace(c.OperatorNamespace, csiAPI, "CephConnection", func(u *object) bool { return u.GetName() == c.namespace }),
		inNamespace(c.OperatorNamespace, csiAPI, "ClientProfile", func(u *object) bool {
			return fieldpath.String(u, "spec", "cephConnectionRef", "name") == c.namespace
		}),
		inNamespace(c.OperatorNamespace, csiAPI, "ClientProfileReplication", func(u *object) bool { return hasOurLocalProfile(u.Object["spec"]) }),
		inNamespace(c.OperatorNamespace, csiAPI, "ClientProfileMapping", func(u *object) bool {
			mappings, _, _ := unstructured.NestedSlice(u.Object, "spec", "mappings")
			return slices.ContainsFunc(mappings, hasOurLocalProfile)
		}),
	)
	if err != nil {
		return err
	}

	// The drivers' specs may name further ConfigMaps, with their images and their KMS settings.
	configMaps := []string{settings.ConfigMap, kmsDetails}
	for _, u := range slices.Concat(c.addedOfKind("Driver"), c.addedOfKind("OperatorConfig")) {
		for _, spec := range []any{u.Object["spec"], nested(u.Object, "spec", "driverSpecDefaults")} {
			configMaps = append(configMaps, field(spec, "imageSet", "name"), field(spec, "encryption", "configMapName", "name"))
		}
	}

	for _, name := range configMaps {
		if err := c.addIfExists(ctx, objectID{"ConfigMap", c.OperatorNamespace, name}); err != nil {
			return err
		}
	}
	return nil
}

// usesCluster reports whether a CSI driver and a clusterID lead to the cluster.
func (c *collector) usesCluster(driver, clusterID string) bool {
	return strings.HasSuffix(driver, ".csi.ceph.com") && c.clusterIDs.Has(clusterID)
}

// addStorage adds the classes, volumes, snapshots and ObjectBuckets that the cluster provides, and the volumes of its mons and OSDs.
func (c *collector) addStorage(ctx context.Context) error {
	return c.addSelected(ctx,
		everywhere(storageAPI, "StorageClass", c.keepStorageClass),
		everywhere(coreAPI, "PersistentVolume", c.keepVolume),
		everywhere(coreAPI, "PersistentVolumeClaim", c.keepBoundPVC),
		everywhere(snapshotAPI, "VolumeSnapshotClass", c.keepSnapshotClass),
		everywhere(snapshotAPI, "VolumeSnapshotContent", c.keepSnapshotContent),
		everywhere(snapshotAPI, "VolumeSnapshot", c.keepSnapshot),
		everywhere(bucketAPI, "ObjectBucket", c.keepObjectBucket),
	)
}

func (c *collector) keepStorageClass(class *object) bool {
	provisioner := fieldpath.String(class, "provisioner")
	if prefix, forBuckets := strings.CutSuffix(provisioner, names.BucketProvisioner); forBuckets {
		storeNamespace := cmp.Or(fieldpath.String(class, "parameters", "objectStoreNamespace"), c.OperatorNamespace)
		return prefix == c.namespace+"." || storeNamespace == c.namespace
	}
	return c.usesCluster(provisioner, fieldpath.String(class, "parameters", "clusterID"))
}

func (c *collector) keepVolume(pv *object) bool {
	claim := c.objects[referenceAt(pv, "PersistentVolumeClaim", "claimRef")]
	boundToSavedPVC := claim != nil && fieldpath.String(claim, "spec", "volumeName") == pv.GetName()
	return boundToSavedPVC || c.usesCluster(fieldpath.String(pv, "spec", "csi", "driver"), fieldpath.String(pv, "spec", "csi", "volumeAttributes", "clusterID"))
}

func (c *collector) keepBoundPVC(pvc *object) bool {
	pv := c.objects[objectID{"PersistentVolume", "", fieldpath.String(pvc, "spec", "volumeName")}]
	return pv != nil && referenceAt(pv, pvc.GetKind(), "claimRef") == idOf(pvc)
}

func (c *collector) keepSnapshotClass(class *object) bool {
	return c.usesCluster(fieldpath.String(class, "driver"), fieldpath.String(class, "parameters", "clusterID"))
}

func (c *collector) keepSnapshotContent(content *object) bool {
	// The VolumeSnapshotClass may be gone, so take the clusterID from the snapshot handle.
	h, err := handle.Parse(cmp.Or(fieldpath.String(content, "status", "snapshotHandle"), fieldpath.String(content, "spec", "source", "snapshotHandle")))
	return err == nil && c.usesCluster(fieldpath.String(content, "spec", "driver"), h.ClusterID)
}

func (c *collector) keepSnapshot(snapshot *object) bool {
	return c.has("VolumeSnapshotContent", "", fieldpath.String(snapshot, "status", "boundVolumeSnapshotContentName"))
}

func (c *collector) keepObjectBucket(bucket *object) bool {
	if namespace := fieldpath.String(bucket, "spec", "additionalState", "objectStoreNamespace"); namespace != "" {
		return namespace == c.namespace
	}
	return c.has("StorageClass", "", fieldpath.String(bucket, "spec", "storageClassName"))
}

// addBucketUsers adds the bucket claims, users, topics and notifications that use the cluster's object stores, in any namespace.
func (c *collector) addBucketUsers(ctx context.Context) error {
	claims := sets.New[objectID]()
	for _, ob := range c.addedOfKind("ObjectBucket") {
		claims.Insert(referenceAt(ob, "ObjectBucketClaim", "claimRef"))
	}

	return c.addSelected(ctx,
		everywhereIfGranted(bucketAPI, "ObjectBucketClaim", func(u *object) bool { return claims.Has(idOf(u)) }),
		everywhereIfGranted(cephAPI, "CephObjectStoreUser", func(u *object) bool { return fieldpath.String(u, "spec", "clusterNamespace") == c.namespace }),
		everywhereIfGranted(cephAPI, "CephBucketTopic", func(u *object) bool { return fieldpath.String(u, "spec", "objectStoreNamespace") == c.namespace }),
		everywhereIfGranted(cephAPI, "CephBucketNotification", func(u *object) bool {
			return c.has("CephBucketTopic", u.GetNamespace(), fieldpath.String(u, "spec", "topic"))
		}),
	)
}

// addNamespaces adds the Namespaces of all collected objects.
func (c *collector) addNamespaces(ctx context.Context) error {
	used := sets.New[string]()
	for id := range c.objects {
		used.Insert(id.namespace)
	}
	return c.addSelected(ctx, everywhere(coreAPI, "Namespace", func(u *object) bool { return used.Has(u.GetName()) }))
}

// nested returns the value at a path of decoded JSON, or nil.
func nested(value any, path ...string) any {
	for _, name := range path {
		fields, _ := value.(map[string]any)
		value = fields[name]
	}
	return value
}

// field returns the string at a path of decoded JSON, or "".
func field(value any, path ...string) string {
	s, _ := nested(value, path...).(string)
	return s
}

// referenceAt returns the object of a kind that the field spec.NAME of u refers to, such as spec.claimRef.
func referenceAt(u *object, kind, name string) objectID {
	return objectID{kind, fieldpath.String(u, "spec", name, "namespace"), fieldpath.String(u, "spec", name, "name")}
}

func secretValue(secret *object, key string) string {
	value, _ := base64.StdEncoding.DecodeString(fieldpath.String(secret, "data", key)) // the API server has encoded it
	return strings.TrimSpace(string(value))
}

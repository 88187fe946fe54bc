package migrate

import (
	"encoding/json"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/validate/nvmeofconfig"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// objectRefusals adds the refusals of one object to a list of findings. Each names its rule, a row in docs/reference/differences.md.
type objectRefusals struct {
	obj client.Object
	to  *findings
}

// addError adds the error of a validator, if there is one, as a blocking finding.
func (r objectRefusals) addError(name string, err error) {
	if err != nil {
		r.to.block(r.obj, "%v [%s]", err, name)
	}
}

// addRefusal is addError for an error of package refusal, which knows its rule.
func (r objectRefusals) addRefusal(err error) {
	if e, ok := errors.AsType[*refusal.Error](err); ok {
		r.addError(e.Rule, e)
	}
}

// addWarning is addRefusal for a rule that applies only to new objects. Its finding is not blocking.
func (r objectRefusals) addWarning(err error) {
	if e, ok := errors.AsType[*refusal.Error](err); ok {
		r.to.warn(r.obj, "%v. It keeps working, but could not be created again [%s]", e, e.Rule)
	}
}

// checkRefusals applies the operator's validators to every resource.
func (in *Installation) checkRefusals(f *findings) {
	defined := map[string]client.Object{} // the first resource for each result of cephObjectOf
	for _, obj := range in.resources {
		r := objectRefusals{obj, f}
		r.addRefusal(refusal.Names(obj))
		in.checkSpec(r)
		for _, p := range poolsOf(obj) {
			r.addRefusal(refusal.Pool(p.field, p.spec))
		}

		what := cephObjectOf(obj)
		if what == "" {
			continue
		}
		other := defined[what]
		if other == nil {
			defined[what] = obj
		} else if !sameGroup(obj, other) {
			r.addError("Duplicate", fmt.Errorf("%s also defines %s, and only the older one would be reconciled; keep one", kit.Name(other), what))
		}
	}
}

func (in *Installation) checkSpec(r objectRefusals) {
	switch o := r.obj.(type) {
	case *cephv1.CephCluster:
		if !o.Spec.IsExternal() {
			in.checkClusterSpec(o, r)
		}
	case *cephv1.CephBlockPool:
		if m := o.Spec.Mirroring; m.Enabled && m.Peers != nil && !o.Spec.IsErasureCoded() {
			r.addRefusal(refusal.MirrorPeers(m.Peers.SecretNames))
		}
	case *cephv1.CephBlockPoolRadosNamespace:
		if m := o.Spec.Mirroring; m != nil {
			r.addRefusal(refusal.RemoteNamespace(ptr.Deref(m.RemoteNamespace, "")))
		}
	case *cephv1.CephClient:
		for _, cl := range in.objectsOf[*cephv1.CephCluster](o.Namespace) {
			r.addRefusal(refusal.Client(o, &cl.Spec))
		}
	case *cephv1.CephNFS:
		r.addRefusal(refusal.NFS(o))
	case *cephv1.CephNVMeOFGateway:
		_, err := nvmeofconfig.Parse(&o.Spec, in.configMapData(o.Namespace, o.Spec.ConfigMapRef)[nvmeofconfig.Key])
		r.addRefusal(err)
	case *cephv1.CephObjectStoreUser:
		r.checkSize()
		if refusal.IsInternalUser(o.Name) {
			r.addRefusal(refusal.UserName(o.Name))
		} else {
			r.addWarning(refusal.UserName(o.Name))
		}

		store := in.objectNamed[*cephv1.CephObjectStore](o.StoreNamespace(), o.Spec.Store)
		if store != nil && ptr.Deref(o.Spec.Capabilities, cephv1.ObjectUserCapSpec{}) != (cephv1.ObjectUserCapSpec{}) {
			r.addWarning(refusal.Capabilities(store, o.Namespace))
		}
	case *cephv1.CephBucketTopic:
		r.checkSize()
		if store := in.objectNamed[*cephv1.CephObjectStore](o.Spec.ObjectStoreNamespace, o.Spec.ObjectStoreName); store != nil {
			r.addWarning(refusal.Namespace(store, o.Namespace, "spec.objectStoreNamespace"))
		}
	case *cephv1.CephBucketNotification:
		r.checkSize()
		r.addRefusal(refusal.Notification(o))
	}
}

func (in *Installation) checkClusterSpec(cl *cephv1.CephCluster, r objectRefusals) {
	if f := unhandled.Blocking(&cl.Spec); f != nil {
		r.addError("FloatingMon", errors.New(f.String()))
	}
	r.addRefusal(refusal.DataDirectory(&cl.Spec))

	mons, _ := endpoints.Parse(in.configMapData(cl.Namespace, endpoints.ConfigMap)) // checkIdentity reports an error
	r.addError("Network", network.Validate(cl, mons, in.parsedSettings().EnforceHostNetwork))
	r.addError("StretchLayout", zones.Validate(&cl.Spec))

	for _, p := range selection.Validate(&cl.Spec.Storage) {
		r.addError("OSDSetting", errors.New(p.Field+": "+p.Message))
	}

	for _, set := range cl.Spec.Storage.StorageClassDeviceSets {
		_, err := selection.ResolveDeviceSet(&cl.Spec, set.Name)
		r.addError("DeviceSet", err)
		service := cl.Spec.Security.KeyManagementService
		if _, err := kms.Resolve(service.ConnectionDetails, service.TokenSecretName, nil); err != nil && set.Encrypted {
			r.addError("KMS", fmt.Errorf("%w; the OSDs of set %s could not start", err, set.Name))
		}
	}

	for _, d := range in.objectsOf[*appsv1.Deployment](cl.Namespace) {
		record, _ := osdspec.RookRecord(d)
		if d.Labels[names.PVCLabel] != "" && record.Volumes == nil && rollout.Foreign(d) {
			objectRefusals{d, r.to}.addError("LVMOnPVC",
				errors.New("only raw-mode OSDs on PVCs are adopted, and this one is in LVM mode or has an unknown pod layout; have Rook replace it first"))
		}
	}
}

// checkSize blocks if the object is larger than the operator accepts. The limit applies to the kinds that tenants write.
func (r objectRefusals) checkSize() {
	obj := r.obj.DeepCopyObject().(client.Object)
	obj.SetManagedFields(nil)
	delete(obj.GetAnnotations(), corev1.LastAppliedConfigAnnotation)

	raw, _ := json.Marshal(obj) // it was decoded from JSON
	if len(raw) > lenient.MaxSize {
		r.addError("Size", fmt.Errorf("it has more than %d KiB; make it smaller", lenient.MaxSize>>10))
	}
}

// poolField is the spec of a pool, and the path of its field in the resource.
type poolField struct {
	field string
	spec  *cephv1.PoolSpec
}

// poolsOf returns the pools that a resource defines.
func poolsOf(obj client.Object) (list []poolField) {
	switch o := obj.(type) {
	case *cephv1.CephBlockPool:
		return []poolField{{"spec", &o.Spec.PoolSpec}}
	case *cephv1.CephFilesystem:
		list = []poolField{{"spec.metadataPool", &o.Spec.MetadataPool.PoolSpec}}
		for i := range o.Spec.DataPools {
			list = append(list, poolField{fmt.Sprintf("spec.dataPools[%d]", i), &o.Spec.DataPools[i].PoolSpec})
		}
	case *cephv1.CephObjectStore:
		if !o.Spec.IsMultisite() && !o.Spec.IsExternal() {
			return []poolField{{"spec.metadataPool", &o.Spec.MetadataPool}, {"spec.dataPool", &o.Spec.DataPool}}
		}
	case *cephv1.CephObjectZone:
		return []poolField{{"spec.metadataPool", &o.Spec.MetadataPool}, {"spec.dataPool", &o.Spec.DataPool}}
	}
	return list
}

// cephObjectOf describes what a resource manages in Ceph, such as "pool rbd of namespace rook-ceph", so that two resources
// for the same thing can be detected. It returns "" for the kinds in which that cannot happen.
func cephObjectOf(obj client.Object) string {
	of := " of namespace " + obj.GetNamespace()
	switch o := obj.(type) {
	case *cephv1.CephBlockPool:
		return "pool " + o.PoolName() + of
	case *cephv1.CephClient:
		return o.EntityName() + of
	case *cephv1.CephFilesystemSubVolumeGroup:
		return "group " + o.Spec.FilesystemName + "/" + o.GroupName() + of
	case *cephv1.CephNVMeOFGateway:
		return "gateway group " + o.Spec.Group + " in pool " + o.PoolName() + of
	case *cephv1.CephRBDMirror:
		return "the rbd-mirror daemons" + of
	case *cephv1.CephFilesystemMirror:
		return "the cephfs-mirror daemon" + of
	case *cephv1.CephObjectStoreUser:
		return fmt.Sprintf("user %s of store %s/%s", o.Name, o.StoreNamespace(), o.Spec.Store)
	case *cephv1.CephBucketTopic:
		return fmt.Sprintf("topic %s of store %s/%s", o.Name, o.Spec.ObjectStoreNamespace, o.Spec.ObjectStoreName)
	}
	return ""
}

// sameGroup reports whether two resources for one subvolume group may both exist.
func sameGroup(a, b client.Object) bool {
	x, isGroup := a.(*cephv1.CephFilesystemSubVolumeGroup)
	y, _ := b.(*cephv1.CephFilesystemSubVolumeGroup)
	return isGroup && refusal.SameGroupSettings(x, y)
}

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

// refused collects the refusals of one object. Each names its row in docs/reference/differences.md.
type refused struct {
	obj client.Object
	to  *findings
}

// rule adds the error of a validator, if there is one, as a blocking finding.
func (r refused) rule(name string, err error) {
	if err != nil {
		r.to.add(r.obj, true, "%v [%s]", err, name)
	}
}

// check is rule for an error of package refusal, which knows its rule.
func (r refused) check(err error) {
	if e, ok := errors.AsType[*refusal.Error](err); ok {
		r.rule(e.Rule, e)
	}
}

// whenRecreated is check for a rule that spares what exists.
func (r refused) whenRecreated(err error) {
	if e, ok := errors.AsType[*refusal.Error](err); ok {
		r.to.add(r.obj, false, "%v. It keeps working, but could not be created again [%s]", e, e.Rule)
	}
}

// checkRefusals applies the operator's validators to every resource.
func (in *Installation) checkRefusals(f *findings) {
	defined := map[string]client.Object{}
	for _, obj := range in.resources {
		r := refused{obj, f}
		r.check(refusal.Names(obj))
		in.checkSpec(r)
		for _, p := range poolsOf(obj) {
			r.check(refusal.Pool(p.field, p.spec))
		}
		if what := defines(obj); what == "" {
			continue
		} else if other := defined[what]; other == nil {
			defined[what] = obj
		} else if !sameGroup(obj, other) {
			r.rule("Duplicate", fmt.Errorf("%s also defines %s, and only the older one would be reconciled; keep one", kit.Name(other), what))
		}
	}
}

func (in *Installation) checkSpec(r refused) {
	switch o := r.obj.(type) {
	case *cephv1.CephCluster:
		if !o.Spec.IsExternal() {
			in.checkClusterSpec(o, r)
		}
	case *cephv1.CephBlockPool:
		if m := o.Spec.Mirroring; m.Enabled && m.Peers != nil && !o.Spec.IsErasureCoded() {
			r.check(refusal.MirrorPeers(m.Peers.SecretNames))
		}
	case *cephv1.CephBlockPoolRadosNamespace:
		if m := o.Spec.Mirroring; m != nil {
			r.check(refusal.RemoteNamespace(ptr.Deref(m.RemoteNamespace, "")))
		}
	case *cephv1.CephClient:
		for _, cl := range all[*cephv1.CephCluster](in, o.Namespace) {
			r.check(refusal.Client(o, &cl.Spec))
		}
	case *cephv1.CephNFS:
		r.check(refusal.NFS(o))
	case *cephv1.CephNVMeOFGateway:
		_, err := nvmeofconfig.Parse(&o.Spec, in.data(o.Namespace, o.Spec.ConfigMapRef)[nvmeofconfig.Key])
		r.check(err)
	case *cephv1.CephObjectStoreUser:
		r.checkSize()
		if refusal.IsInternalUser(o.Name) {
			r.check(refusal.UserName(o.Name))
		} else {
			r.whenRecreated(refusal.UserName(o.Name))
		}
		store := named[*cephv1.CephObjectStore](in, o.StoreNamespace(), o.Spec.Store)
		if store != nil && ptr.Deref(o.Spec.Capabilities, cephv1.ObjectUserCapSpec{}) != (cephv1.ObjectUserCapSpec{}) {
			r.whenRecreated(refusal.Capabilities(store, o.Namespace))
		}
	case *cephv1.CephBucketTopic:
		r.checkSize()
		if store := named[*cephv1.CephObjectStore](in, o.Spec.ObjectStoreNamespace, o.Spec.ObjectStoreName); store != nil {
			r.whenRecreated(refusal.Namespace(store, o.Namespace, "spec.objectStoreNamespace"))
		}
	case *cephv1.CephBucketNotification:
		r.checkSize()
		r.check(refusal.Notification(o))
	}
}

func (in *Installation) checkClusterSpec(cl *cephv1.CephCluster, r refused) {
	if f := unhandled.Blocking(&cl.Spec); f != nil {
		r.rule("FloatingMon", errors.New(f.String()))
	}
	r.check(refusal.DataDirectory(&cl.Spec))
	mons, _ := endpoints.Parse(in.data(cl.Namespace, endpoints.ConfigMap)) // checkIdentity reports an error
	r.rule("Network", network.Validate(cl, mons, in.parsedSettings().EnforceHostNetwork))
	r.rule("StretchLayout", zones.Validate(&cl.Spec))
	for _, p := range selection.Invalid(&cl.Spec.Storage) {
		r.rule("OSDSetting", errors.New(p.Field+": "+p.Message))
	}
	for _, set := range cl.Spec.Storage.StorageClassDeviceSets {
		_, err := selection.ResolveDeviceSet(&cl.Spec, set.Name)
		r.rule("DeviceSet", err)
		service := cl.Spec.Security.KeyManagementService
		if _, err := kms.Resolve(service.ConnectionDetails, service.TokenSecretName, nil); err != nil && set.Encrypted {
			r.rule("KMS", fmt.Errorf("%w; the OSDs of set %s could not start", err, set.Name))
		}
	}
	for _, d := range all[*appsv1.Deployment](in, cl.Namespace) {
		if record, _ := osdspec.RookRecord(d); d.Labels[names.PVCLabel] != "" && record.Volumes == nil && rollout.Foreign(d) {
			refused{d, r.to}.rule("LVMOnPVC",
				errors.New("only raw-mode OSDs on PVCs are adopted, and this one is in LVM mode or has an unknown pod layout; have Rook replace it first"))
		}
	}
}

// checkSize measures an object of a kind that tenants write.
func (r refused) checkSize() {
	obj := r.obj.DeepCopyObject().(client.Object)
	obj.SetManagedFields(nil)
	delete(obj.GetAnnotations(), corev1.LastAppliedConfigAnnotation)
	if raw, _ := json.Marshal(obj); len(raw) > lenient.MaxSize { // it was decoded from JSON
		r.rule("Size", fmt.Errorf("it has more than %d KiB; make it smaller", lenient.MaxSize>>10))
	}
}

type poolField struct {
	field string
	spec  *cephv1.PoolSpec
}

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

// defines names the thing in Ceph that a resource stands for, if another one could stand for it too.
func defines(obj client.Object) string {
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

package unhandled

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
)

// OfChild is Fields for a resource of any other kind than CephCluster.
func OfChild(obj any) (out []Field) {
	add := func(set bool, path, instead string) {
		if set {
			out = append(out, Field{Path: path, Instead: instead})
		}
	}

	childProbes(obj, add)

	application := func(field, given, fixed string) {
		add(cmp.Or(given, fixed) != fixed, field+".application", "it has no effect; the application is "+fixed)
	}
	if zone, ok := obj.(*cephv1.CephObjectZone); ok {
		application("spec.metadataPool", zone.Spec.MetadataPool.Application, "rgw")
		application("spec.dataPool", zone.Spec.DataPool.Application, "rgw")
	}

	if store, ok := obj.(*cephv1.CephObjectStore); ok {
		application("spec.metadataPool", store.Spec.MetadataPool.Application, "rgw")
		application("spec.dataPool", store.Spec.DataPool.Application, "rgw")

		keystone := store.Spec.Auth.Keystone
		security := store.Spec.Security
		add(keystone != nil && keystone.RevocationInterval != nil, "spec.auth.keystone.revocationInterval", "it no longer exists in Ceph")
		add(security != nil && (security.KeyRotation.Enabled || security.KeyRotation.Schedule != ""), "spec.security.keyRotation", "it applies only to OSDs")
		if security != nil {
			vault("spec.security.kms", "rgw_crypt_vault_", security.KeyManagementService.ConnectionDetails, add)
			vault("spec.security.s3", "rgw_crypt_sse_s3_vault_", security.ServerSideEncryptionS3.ConnectionDetails, add)
		}
	}

	//nolint:staticcheck // reports the deprecated field
	if n, ok := obj.(*cephv1.CephNFS); ok {
		rados := n.Spec.RADOS
		add((rados.Pool != "" && rados.Pool != n.RADOSPool()) || (rados.Namespace != "" && rados.Namespace != n.RADOSNamespace()), "spec.rados",
			"it has no effect; the pool is "+n.RADOSPool()+" and the namespace is "+n.RADOSNamespace())
	}

	if m, ok := obj.(*cephv1.CephRBDMirror); ok {
		peers := m.Spec.Peers //nolint:staticcheck // reports the deprecated field
		add(len(peers.SecretNames) > 0, "spec.peers", "it is ignored and existing peers stay; set spec.mirroring.peers.secretNames on each CephBlockPool")
	}

	paths := func(schedules []cephv1.SnapshotScheduleSpec) {
		for i, s := range schedules {
			add(s.Path != "", fmt.Sprintf("spec.mirroring.snapshotSchedules[%d].path", i), "it applies only to a CephFilesystem")
		}
	}

	if n, ok := obj.(*cephv1.CephBlockPoolRadosNamespace); ok && n.Spec.Mirroring != nil {
		paths(n.Spec.Mirroring.SnapshotSchedules)
	}

	if p, ok := obj.(*cephv1.CephBlockPool); ok {
		paths(p.Spec.Mirroring.SnapshotSchedules)
		interval(p.Spec.StatusCheck.Mirror.Interval, "spec.statusCheck.mirror", add)
		add(p.Spec.StatusCheck.Mirror.Timeout != "", "spec.statusCheck.mirror.timeout", onlyMonsTimeOut)
		add(p.Spec.Mirroring.Enabled && p.Spec.IsErasureCoded(), "spec.mirroring",
			"it has no effect on an erasure coded pool; mirror the replicated pool that holds the images' metadata")
	}

	if f, ok := obj.(*cephv1.CephFilesystem); ok {
		application("spec.metadataPool", f.Spec.MetadataPool.Application, fs.Application)
		for i := range f.Spec.DataPools {
			application(fmt.Sprintf("spec.dataPools[%d]", i), f.Spec.DataPools[i].Application, fs.Application)
		}
		interval(f.Spec.StatusCheck.Mirror.Interval, "spec.statusCheck.mirror", add)
		add(f.Spec.StatusCheck.Mirror.Timeout != "", "spec.statusCheck.mirror.timeout", onlyMonsTimeOut)
		if _, invalid := Retention(f); invalid != nil {
			out = append(out, *invalid)
		}
	}

	if gw, ok := obj.(*cephv1.CephNVMeOFGateway); ok {
		ports := gw.Spec.Ports
		monitor := gw.Spec.EffectivePorts().GatewayPort - 1
		add(ports != nil && cmp.Or(ports.MonitorPort, monitor) != monitor, "spec.ports.monitorPort", "it has no effect; the gateway uses the port below gatewayPort")
		add(gw.Spec.ConfigMapRef != "" && len(gw.Spec.NVMeOFConfig) > 0, "spec.nvmeofConfig", "it has no effect together with spec.configMapRef")
	}

	return out
}

// Retention returns the snapshot retention of a mirrored filesystem by directory, or its first invalid
// field. Then none of it may be applied, because a part would prune too many snapshots.
func Retention(f *cephv1.CephFilesystem) (map[string]fs.Retention, *Field) {
	all := map[string]fs.Retention{}
	mirroring := f.Spec.Mirroring
	if mirroring == nil || !mirroring.Enabled {
		return all, nil
	}

	for i, entry := range mirroring.SnapshotRetention {
		invalid := func(field, problem string) *Field {
			return &Field{
				Path:    fmt.Sprintf("spec.mirroring.snapshotRetention[%d].%s", i, field),
				Instead: problem + "; the retention in Ceph is left as it is, and correcting this makes Ceph delete older snapshots",
			}
		}

		dir := path.Clean(cmp.Or(entry.Path, "/"))
		retention, err := fs.ParseRetention(entry.Duration)
		if err == nil { // the entries of a directory add up
			all[dir], err = fs.ParseRetention(all[dir].String() + retention.String())
		}
		if err != nil {
			return nil, invalid("duration", err.Error())
		}

		if !slices.ContainsFunc(mirroring.SnapshotSchedules, func(s cephv1.SnapshotScheduleSpec) bool { return path.Clean(cmp.Or(s.Path, "/")) == dir }) {
			return nil, invalid("path", dir+" has no entry in snapshotSchedules")
		}
	}

	return all, nil
}

// vault reports the Vault settings that apply to OSDs but, as in Rook, not to gateways. Applying them
// would make an adopted store look for the keys of its objects in another place.
func vault(field, options string, details map[string]string, add func(set bool, path, instead string)) {
	field = field + ".connectionDetails."
	instead := "it has no effect on gateways; in spec.gateway.rgwCommandFlags, set " + options
	add(details["VAULT_NAMESPACE"] != "", field+"VAULT_NAMESPACE", instead+"namespace")

	mount := path.Join("/", cmp.Or(details["VAULT_BACKEND_PATH"], "transit"))
	add(details["VAULT_SECRET_ENGINE"] == "transit" && mount != "/transit", field+"VAULT_BACKEND_PATH", instead+"prefix (default /v1/transit)")
}

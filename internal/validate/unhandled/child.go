package unhandled

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
)

// OfChild is like Fields, for a resource of any kind other than CephCluster.
func OfChild(obj any) (out []Field) {
	add := func(unhandled bool, path, instead string) {
		if unhandled {
			out = append(out, Field{Path: path, Instead: instead})
		}
	}

	// The pools of object stores and filesystems have a fixed application.
	checkApplication := func(field, given, fixed string) {
		add(cmp.Or(given, fixed) != fixed, field+".application", "it has no effect; the application is "+fixed)
	}

	checkSchedulePaths := func(schedules []cephv1.SnapshotScheduleSpec) {
		for i, s := range schedules {
			add(s.Path != "", fmt.Sprintf("spec.mirroring.snapshotSchedules[%d].path", i), "it applies only to a CephFilesystem")
		}
	}

	switch o := obj.(type) {
	case *cephv1.CephObjectZone:
		checkApplication("spec.metadataPool", o.Spec.MetadataPool.Application, "rgw")
		checkApplication("spec.dataPool", o.Spec.DataPool.Application, "rgw")

	case *cephv1.CephObjectStore:
		checkProbeHandler(o.Spec.HealthCheck.ReadinessProbe, "spec.healthCheck.readinessProbe", add)
		checkProbeHandler(o.Spec.HealthCheck.StartupProbe, "spec.healthCheck.startupProbe", add)
		checkApplication("spec.metadataPool", o.Spec.MetadataPool.Application, "rgw")
		checkApplication("spec.dataPool", o.Spec.DataPool.Application, "rgw")

		keystone := o.Spec.Auth.Keystone
		security := o.Spec.Security
		add(keystone != nil && keystone.RevocationInterval != nil, "spec.auth.keystone.revocationInterval", "it no longer exists in Ceph")
		add(security != nil && (security.KeyRotation.Enabled || security.KeyRotation.Schedule != ""), "spec.security.keyRotation", "it applies only to OSDs")
		if security != nil {
			checkVault("spec.security.kms", "rgw_crypt_vault_", security.KeyManagementService.ConnectionDetails, add)
			checkVault("spec.security.s3", "rgw_crypt_sse_s3_vault_", security.ServerSideEncryptionS3.ConnectionDetails, add)
		}

	//nolint:staticcheck // reports the deprecated field
	case *cephv1.CephNFS:
		checkProbeHandler(o.Spec.Server.LivenessProbe, "spec.server.livenessProbe", add)
		rados := o.Spec.RADOS
		otherPool := rados.Pool != "" && rados.Pool != o.RADOSPool()
		otherNamespace := rados.Namespace != "" && rados.Namespace != o.RADOSNamespace()
		add(otherPool || otherNamespace, "spec.rados",
			"it has no effect; the pool is "+o.RADOSPool()+" and the namespace is "+o.RADOSNamespace())

	case *cephv1.CephRBDMirror:
		peers := o.Spec.Peers //nolint:staticcheck // reports the deprecated field
		add(len(peers.SecretNames) > 0, "spec.peers", "it is ignored and existing peers stay; set spec.mirroring.peers.secretNames on each CephBlockPool")

	case *cephv1.CephBlockPoolRadosNamespace:
		if o.Spec.Mirroring != nil {
			checkSchedulePaths(o.Spec.Mirroring.SnapshotSchedules)
		}

	case *cephv1.CephBlockPool:
		checkSchedulePaths(o.Spec.Mirroring.SnapshotSchedules)
		checkInterval(o.Spec.StatusCheck.Mirror.Interval, "spec.statusCheck.mirror", add)
		add(o.Spec.StatusCheck.Mirror.Timeout != "", "spec.statusCheck.mirror.timeout", onlyMonsTimeOut)
		add(o.Spec.Mirroring.Enabled && o.Spec.IsErasureCoded(), "spec.mirroring",
			"it has no effect on an erasure coded pool; mirror the replicated pool that holds the images' metadata")

	case *cephv1.CephFilesystem:
		checkProbeHandler(o.Spec.MetadataServer.LivenessProbe, "spec.metadataServer.livenessProbe", add)
		checkProbeHandler(o.Spec.MetadataServer.StartupProbe, "spec.metadataServer.startupProbe", add)
		checkApplication("spec.metadataPool", o.Spec.MetadataPool.Application, fs.Application)
		for i := range o.Spec.DataPools {
			checkApplication(fmt.Sprintf("spec.dataPools[%d]", i), o.Spec.DataPools[i].Application, fs.Application)
		}
		checkInterval(o.Spec.StatusCheck.Mirror.Interval, "spec.statusCheck.mirror", add)
		add(o.Spec.StatusCheck.Mirror.Timeout != "", "spec.statusCheck.mirror.timeout", onlyMonsTimeOut)
		if _, invalid := Retention(o); invalid != nil {
			out = append(out, *invalid)
		}

	case *cephv1.CephNVMeOFGateway:
		ports := o.Spec.Ports
		portInUse := o.Spec.EffectivePorts().GatewayPort - 1
		otherPort := ports != nil && cmp.Or(ports.MonitorPort, portInUse) != portInUse
		add(otherPort, "spec.ports.monitorPort", "it has no effect; the gateway uses the port below gatewayPort")
		add(o.Spec.ConfigMapRef != "" && len(o.Spec.NVMeOFConfig) > 0, "spec.nvmeofConfig", "it has no effect together with spec.configMapRef")
	}

	return out
}

// Retention returns the snapshot retention of a mirrored filesystem by directory. If an entry is invalid, it
// returns only that field: applying the other entries alone would prune snapshots that the user wants to keep.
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
		if err == nil { // several entries for one directory are joined, such as "24h" and "4w" to "24h4w"
			all[dir], err = fs.ParseRetention(all[dir].String() + retention.String())
		}
		if err != nil {
			return nil, invalid("duration", err.Error())
		}

		isForDir := func(s cephv1.SnapshotScheduleSpec) bool { return path.Clean(cmp.Or(s.Path, "/")) == dir }
		if !slices.ContainsFunc(mirroring.SnapshotSchedules, isForDir) {
			return nil, invalid("path", dir+" has no entry in snapshotSchedules")
		}
	}

	return all, nil
}

// checkVault reports the Vault settings that apply to OSDs but, as in Rook, not to gateways. Applying them would
// make an adopted store look for the keys of its objects in another place. optionPrefix begins the names of the RGW
// options that the user can set instead.
func checkVault(field, optionPrefix string, details map[string]string, add adder) {
	field = field + ".connectionDetails."
	instead := "it has no effect on gateways; in spec.gateway.rgwCommandFlags, set " + optionPrefix
	add(details["VAULT_NAMESPACE"] != "", field+"VAULT_NAMESPACE", instead+"namespace")

	mount := path.Join("/", cmp.Or(details["VAULT_BACKEND_PATH"], "transit"))
	add(details["VAULT_SECRET_ENGINE"] == "transit" && mount != "/transit", field+"VAULT_BACKEND_PATH", instead+"prefix (default /v1/transit)")
}

package unhandled

import (
	"reflect"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// External returns the paths of the fields that are set but do not apply to an external cluster.
func External(spec *cephv1.ClusterSpec) (paths []string) {
	// A field counts as set if its value in this map is not the zero value.
	for path, value := range map[string]any{
		"mon":                             spec.Mon,
		"mgr":                             spec.Mgr,
		"storage":                         spec.Storage,
		"dashboard":                       spec.Dashboard.Enabled,
		"cephConfig":                      len(spec.CephConfig),
		"cephConfigFromSecret":            len(spec.CephConfigFromSecret),
		"backup":                          spec.Backup != nil,
		"cleanupPolicy.confirmation":      spec.CleanupPolicy.Confirmation,
		"crashCollector.daysToRetain":     spec.CrashCollector.DaysToRetain,
		"healthCheck.muteHealthWarning":   len(spec.HealthCheck.MuteHealthWarning),
		"monitoring.externalMgrEndpoints": !spec.Monitoring.Enabled && len(spec.Monitoring.ExternalMgrEndpoints) > 0,
		"removeOSDsIfOutAndSafeToRemove":  spec.RemoveOSDsIfOutAndSafeToRemove,
		"security.cephx.csi":              spec.Security.CephX.CSI,
		"security.cephx.daemon":           spec.Security.CephX.Daemon.KeyGeneration,
		"security.cephx.rbdMirrorPeer":    spec.Security.CephX.RBDMirrorPeer.KeyGeneration,
		"security.keyRotation":            spec.Security.KeyRotation.Enabled,
		"security.kms":                    spec.Security.KeyManagementService.IsEnabled(),
	} {
		if !reflect.ValueOf(value).IsZero() {
			paths = append(paths, "spec."+path)
		}
	}

	checkHealthChecks(spec, func(invalid bool, path, _ string) {
		if invalid {
			paths = append(paths, path)
		}
	})

	slices.Sort(paths)
	return paths
}

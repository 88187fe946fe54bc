// Package unhandled lists the fields that are accepted for compatibility but have no effect, at all
// or in a given spec. Silently ignoring a field would mislead users, so each is reported along with
// the actual behavior.
//
// The package is pure and is the only such list: remove a field when it is implemented. Validating
// values is left to the schema and the controllers.
package unhandled

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// Field is a spec field that is set but not supported.
type Field struct {
	// Path is the field path, for example spec.mon.floatingMon.
	Path string
	// Instead describes the actual behavior.
	Instead string
	// Bootstrapping marks a field that blocks bootstrap, because it could not be applied to the
	// cluster afterwards.
	Bootstrapping bool
}

// String returns the field as one clause of a message.
func (f Field) String() string { return f.Path + ": " + f.Instead }

// Join returns the fields as the text of a condition.
func Join(fields []Field) string {
	out := make([]string, len(fields))
	for i, f := range fields {
		out[i] = f.String()
	}
	return strings.Join(out, "; ")
}

// Blocking returns the first unsupported field that blocks bootstrap, or nil.
func Blocking(spec *cephv1.ClusterSpec) *Field {
	for _, f := range Fields(spec) {
		if f.Bootstrapping {
			return &f
		}
	}
	return nil
}

// Fields returns the spec fields that are set but not supported, in spec order. Fields set to
// their default are omitted.
func Fields(spec *cephv1.ClusterSpec) []Field {
	var out []Field
	add := func(unhandled bool, path, instead string) {
		if unhandled {
			out = append(out, Field{Path: path, Instead: instead})
		}
	}

	mon := &spec.Mon
	if mon.FloatingMon != nil {
		out = append(out, Field{
			Path: "spec.mon.floatingMon", Bootstrapping: true,
			Instead: "a floating mon needs DRBD and is not supported; run the third mon on another machine and list it in spec.mon.externalMonIDs",
		})
	}

	// An even number of mons is reported only if they are the whole quorum of an ordinary cluster.
	plainQuorum := len(mon.ExternalMonIDs) == 0 && mon.FloatingMon == nil && !spec.IsStretchCluster()
	n := mon.EffectiveCount()
	add(n%2 == 0 && plainQuorum, "spec.mon.count", fmt.Sprintf("all %d mons run, but they survive no more failures than %d do; use %d", n, n-1, n+1))

	_, isDuration := spec.HealthCheck.DaemonHealth.Monitor.EffectiveTimeout(0)
	add(!isDuration, "spec.healthCheck.daemonHealth.mon.timeout",
		"it is not a duration, so the default applies; use a value such as 600s, or 0 to disable failover")
	for i, zone := range mon.Zones {
		add(zone.Arbiter, fmt.Sprintf("spec.mon.zones[%d].arbiter", i), "it applies only in spec.mon.stretchCluster.zones")
	}

	checkHealthChecks(spec, add)
	checkDeprecated(spec, add)
	checkNetwork(&spec.Network, add)
	checkClusterProbes(spec, add)
	add(spec.CrashCollector.DaysToRetain > MaxCrashDays, "spec.crashCollector.daysToRetain",
		fmt.Sprintf("it is negative or above %d, so crash reports are kept forever; use a value such as 30, or remove it", MaxCrashDays))

	checkMgrModules(spec, add)
	add(spec.Dashboard.Enabled && spec.Dashboard.SSLCertificateRef != "" && !spec.Dashboard.UsesTLS(), "spec.dashboard.sslCertificateRef",
		"it has no effect unless spec.dashboard.ssl is true")

	add(!spec.IsExternal() && len(spec.Monitoring.ExternalMgrEndpoints) > 0, "spec.monitoring.externalMgrEndpoints", "it applies only to external clusters")
	add(!spec.IsExternal() && spec.Monitoring.ExternalMgrPrometheusPort != 0, "spec.monitoring.externalMgrPrometheusPort", "it applies only to external clusters")

	monsListedWithMsgr1 := !spec.IsExternal() && !spec.Network.RequiresMsgr2()
	add(msgr2Mode.MatchString(spec.CSI.CephFS.KernelMountOptions) && monsListedWithMsgr1, "spec.csi.cephfs.kernelMountOptions",
		"its ms_mode makes mounts fail while the mons are listed with their msgr1 port; set spec.network.connections.requireMsgr2")

	checkStorage(&spec.Storage, add)

	hasEncryptedSet := slices.ContainsFunc(spec.Storage.StorageClassDeviceSets, func(s cephv1.StorageClassDeviceSet) bool { return s.Encrypted })
	if !hasEncryptedSet {
		const onlySets = "it applies only to storageClassDeviceSets with encrypted: true; encrypted OSDs on host devices keep their keys in the mons"
		add(spec.Security.KeyManagementService.IsEnabled(), "spec.security.kms", onlySets)
		add(spec.Security.KeyRotation.Enabled, "spec.security.keyRotation", onlySets)
	}

	kms := &spec.Security.KeyManagementService
	add(kms.TokenSecretName != "" && !kms.IsEnabled(), "spec.security.kms.tokenSecretName", "it has no effect without connectionDetails")

	return append(out, unknownKeys(spec)...)
}

// msgr2Mode matches the kernel's messenger modes other than legacy.
var msgr2Mode = regexp.MustCompile(`ms_mode=(prefer-)?(crc|secure)`)

// adder records that the field at path has no effect, if unhandled is true. instead tells the user what happens
// instead.
type adder func(unhandled bool, path, instead string)

// MaxCrashDays is the highest crashCollector.daysToRetain that has an effect.
const MaxCrashDays = 36500

// checkInterval reports a negative interval below path. Package lenient also decodes an invalid duration as a
// negative one.
func checkInterval(d *metav1.Duration, path string, add adder) {
	add(d != nil && d.Duration < 0, path+".interval", "it is not a positive duration, so the default applies; use a number with a unit, such as 60s")
}

// checkHealthChecks reports the invalid intervals of the health checks and of monitoring, and the timeouts that
// have no effect.
func checkHealthChecks(spec *cephv1.ClusterSpec, add adder) {
	const at = "spec.healthCheck.daemonHealth."
	health := &spec.HealthCheck.DaemonHealth
	checkInterval(health.Status.Interval, at+"status", add)
	checkInterval(health.Monitor.Interval, at+"mon", add)
	checkInterval(health.ObjectStorageDaemon.Interval, at+"osd", add)
	checkInterval(spec.Monitoring.Interval, "spec.monitoring", add)
	add(health.Status.Timeout != "", at+"status.timeout", onlyMonsTimeOut)
	add(health.ObjectStorageDaemon.Timeout != "", at+"osd.timeout", onlyMonsTimeOut)
}

const onlyMonsTimeOut = "it has no effect; only the check of mons has a timeout"

func checkDeprecated(spec *cephv1.ClusterSpec, add adder) {
	const at = "spec.disruptionManagement."
	const instead = "it is deprecated and has no effect, as in Rook; remove it"
	d := &spec.DisruptionManagement
	add(d.ManageMachineDisruptionBudgets, at+"manageMachineDisruptionBudgets", instead)
	add(d.MachineDisruptionBudgetNamespace != "", at+"machineDisruptionBudgetNamespace", instead)
	add(d.PGHealthCheckTimeout != 0, at+"pgHealthCheckTimeout", instead)
}

func checkNetwork(n *cephv1.NetworkSpec, add adder) {
	add(len(n.Selectors) > 0 && !n.IsMultus(), "spec.network.selectors", "it applies only to the provider multus")
	add(n.MultiClusterService.ClusterID != "" && !n.MultiClusterService.Enabled, "spec.network.multiClusterService.clusterID",
		"it has no effect unless enabled is true")
}

// checkMgrModules reports the mgr modules that spec.mgr.modules cannot turn on or off.
func checkMgrModules(spec *cephv1.ClusterSpec, add adder) {
	for i, m := range spec.Mgr.Modules {
		at := fmt.Sprintf("spec.mgr.modules[%d]", i)
		add(m.Name == "rook" && m.Enabled, at,
			"the rook module is disabled, so `ceph orch` and the dashboard pages that need it do not work, and mgrs that ran it respawn once; remove the entry")
		add(m.Name == "crash" && !m.Enabled, at, "the crash module is always on; remove the entry")

		// These two modules have their own spec fields. An entry is reported only if it contradicts that field.
		add(m.Name == "dashboard" && m.Enabled != spec.Dashboard.Enabled, at, "it has no effect; use spec.dashboard.enabled")
		add(m.Name == "prometheus" && m.Enabled == spec.Monitoring.MetricsDisabled, at, "it has no effect; use spec.monitoring.metricsDisabled")
	}
}

func checkStorage(s *cephv1.StorageScopeSpec, add adder) {
	const noClaims = "the pods of OSDs have no resource claims; remove it"
	checkOSDConfig(s.Config, "spec.storage.config", add)
	checkDevices(s.Devices, "spec.storage.devices", add)

	add(s.UseAllNodes && len(s.Nodes) > 0, "spec.storage.nodes",
		"useAllNodes overrides it, and no further OSD is created until you set useAllNodes to false; "+
			"remove the list instead only if the selected disks of every node may be formatted")
	listed := map[string]bool{}
	for i := range s.Nodes {
		at := fmt.Sprintf("spec.storage.nodes[%d]", i)
		add(listed[s.Nodes[i].Name], at, "only the first entry of a node counts; merge them")
		listed[s.Nodes[i].Name] = true
		checkOSDConfig(s.Nodes[i].Config, at+".config", add)
		checkDevices(s.Nodes[i].Devices, at+".devices", add)
		add(len(s.Nodes[i].Resources.Claims) > 0, at+".resources.claims", noClaims)
		add(len(s.Nodes[i].VolumeClaimTemplates) > 0, at+".volumeClaimTemplates", "only the templates in storageClassDeviceSets create OSDs")
	}
	add(len(s.VolumeClaimTemplates) > 0, "spec.storage.volumeClaimTemplates", "only the templates in storageClassDeviceSets create OSDs")

	clusterWide, _ := storageconfig.Parse(s.Config)
	for i := range s.StorageClassDeviceSets {
		add(clusterWide.EncryptedDevice && !s.StorageClassDeviceSets[i].Encrypted, "spec.storage.config["+storageconfig.EncryptedDevice+"]",
			fmt.Sprintf("it applies only to OSDs on host devices, so those of spec.storage.storageClassDeviceSets[%d] are not encrypted; set encrypted: true there", i))
		add(len(s.StorageClassDeviceSets[i].Resources.Claims) > 0, fmt.Sprintf("spec.storage.storageClassDeviceSets[%d].resources.claims", i), noClaims)
		add(len(s.StorageClassDeviceSets[i].Config) > 0, fmt.Sprintf("spec.storage.storageClassDeviceSets[%d].config", i),
			"as in Rook, a set is configured by its other fields and the annotations of its data template")
	}

	checkStoreType(s.Store.Type, "spec.storage.store.type", add)
	add(s.Store.UpdateStore != "", "spec.storage.store.updateStore", "upstream Ceph has one store, so there is nothing to update")
}

func checkDevices(list []cephv1.Device, path string, add adder) {
	for i := range list {
		checkOSDConfig(list[i].Config, fmt.Sprintf("%s[%d].config", path, i), add)
	}
}

// checkOSDConfig reports the keys of an OSD config map that have no effect. Invalid values are refused elsewhere.
func checkOSDConfig(m map[string]string, path string, add adder) {
	given, problems := storageconfig.Parse(m)
	for _, p := range problems {
		add(p.Unknown, path+"["+p.Key+"]", "this key has no effect; "+p.Hint)
	}
	add(given.CrushRoot != "" && path != "spec.storage.config", path+"["+storageconfig.CrushRoot+"]", "only spec.storage.config sets the CRUSH root")
	checkStoreType(given.StoreType, path+"["+storageconfig.StoreType+"]", add)
}

func checkStoreType(given, path string, add adder) {
	add(given != "" && given != string(cephv1.StoreTypeBlueStore), path, "upstream Ceph has no such store; OSDs are created with bluestore")
}

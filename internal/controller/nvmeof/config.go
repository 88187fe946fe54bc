package nvmeof

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/nvmeofconfig"
)

// placeholderIP stands for the pod's address, which the pod puts into nvmeof.conf.
const placeholderIP = "@@POD_IP@@"

// options is the content of nvmeof.conf, by section and key.
type options nvmeofconfig.Options

// render returns the file of one gateway.
func (o options) render(name, group string) string {
	var file strings.Builder
	for _, section := range slices.Sorted(maps.Keys(o)) {
		fmt.Fprintf(&file, "[%s]\n", section)
		for _, key := range slices.Sorted(maps.Keys(o[section])) {
			fmt.Fprintf(&file, "%s = %s\n", key, o[section][key])
		}
	}
	return strings.NewReplacer(nvmeofconfig.PlaceholderName, name, nvmeofconfig.PlaceholderGroup, group).Replace(file.String())
}

// defaults returns the options that users may override.
func defaults() options {
	return options{
		"gateway": {
			"addr":                      placeholderIP,
			"enable_auth":               "False",
			"enable_monitor_client":     "True",
			"state_update_notify":       "True",
			"state_update_interval_sec": "5",
			"rebalance_period_sec":      "7",
			"max_gws_in_grp":            fmt.Sprint(nvmegw.MaxGateways),
			// A listener is stored with a host name and an address, which must survive a move to another node.
			"override_hostname":  nvmeofconfig.PlaceholderName,
			"verify_listener_ip": "False",
			// The default needs the certificates of the section mtls.
			"prometheus_exporter_ssl": "False",
		},
		"gateway-logs": {"log_files_enabled": "False"},
		"discovery":    {"addr": placeholderIP},
		"spdk": {
			"tgt_path":              "/usr/local/bin/nvmf_tgt",
			"mem_size":              "4096",
			"bdevs_per_cluster":     "32",
			"timeout":               "60.0",
			"transport_tcp_options": `{"in_capsule_data_size": 8192, "max_io_qpairs_per_ctrlr": 7}`,
		},
	}
}

// configure returns the options of all gateways. custom is the file of spec.configMapRef. Errors are
// terminal and name the field.
func configure(spec *cephv1.NVMeOFGatewaySpec, custom string) (options, error) {
	given, err := nvmeofconfig.Parse(spec, custom)
	if err != nil {
		return nil, child.Refuse(err)
	}

	// The user's own file replaces the defaults. Without one, the spec's options are laid over them.
	merged := nvmeofconfig.Options{}
	if spec.ConfigMapRef == "" {
		merged = nvmeofconfig.Options(defaults())
	}
	for section := range given {
		for key, value := range given[section] {
			merged.Set(section, key, value)
		}
	}

	// Each gateway connects as its own user, whatever the file says: files that were written for Rook name the administrator.
	merged.Set("ceph", "id", userPrefix+nvmeofconfig.PlaceholderName)
	return options(merged), nil
}

// ports returns the ports in effect. The gateway always derives its monitor port from the gateway port.
func ports(spec *cephv1.NVMeOFGatewaySpec) cephv1.NVMeOFGatewayPorts {
	p := spec.EffectivePorts()
	p.MonitorPort = p.GatewayPort - 1
	return p
}

// validateName checks that the names of the gateways, with a suffix, are valid for hosts and Services.
func validateName(gw *cephv1.CephNVMeOFGateway, suffix string) error {
	name := nameOf(idsOf(gw, 1)[0]) + suffix
	if len(validation.IsDNS1035Label(name)) > 0 {
		return kit.Terminal("metadata.name", "%s is not a valid host name: use a name without dots and of at most %d characters",
			name, validation.DNS1035LabelMaxLength-len(name)+len(gw.Name))
	}
	return nil
}

// validate checks what the CRD cannot.
func validate(gw *cephv1.CephNVMeOFGateway) error {
	spec := &gw.Spec
	effective := ports(&gw.Spec)
	conflict := (&cephv1.NVMeOFGatewaySpec{Ports: &effective}).PortsConflict()

	switch {
	case groupOf(gw).Name != spec.Group:
		return kit.Terminal("spec.group",
			"cannot change, because the subsystems belong to group %q: restore it, and create another CephNVMeOFGateway for a new group", gw.Status.Group)
	case gw.PoolName() != spec.EffectivePool():
		return kit.Terminal("spec.pool", "cannot change, because the subsystems are stored in pool %q: restore it", gw.PoolName())
	case spec.Instances > nvmegw.MaxGateways:
		return kit.Terminal("spec.instances", "Ceph allows %d gateways in a group", nvmegw.MaxGateways)
	case conflict != "":
		return kit.Terminal("spec.ports", "%s; monitorPort is always the port below gatewayPort", conflict)
	case slices.ContainsFunc(idsOf(gw, nvmegw.MaxGateways), func(id string) bool { return configName(id) == spec.ConfigMapRef }):
		return kit.Terminal("spec.configMapRef", "the operator overwrites ConfigMap %s: use another name", spec.ConfigMapRef)
	case spec.ExternalServiceType != "":
		return validateName(gw, externalSuffix)
	}
	return nil
}

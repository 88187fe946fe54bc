package nvmeof

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"gopkg.in/ini.v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Placeholders in nvmeof.conf. The pod replaces its own address.
const (
	placeholderName  = "@@POD_NAME@@"
	placeholderGroup = "@@ANA_GROUP@@"
	placeholderIP    = "@@POD_IP@@"
)

var (
	optionName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
	// interpolation matches the uses of % that Python's configparser accepts.
	interpolation = regexp.MustCompile(`%%|%\(\w+\)s`)
)

// options is nvmeof.conf: section, option, value.
type options map[string]map[string]string

func (o options) set(section, key, value string) {
	if o[section] == nil {
		o[section] = map[string]string{}
	}
	o[section][strings.ToLower(key)] = value // the gateway ignores case, and exits on a duplicate
}

// each visits the options in sorted order and stops at the first error.
func (o options) each(visit func(section, key, value string) error) error {
	for _, section := range slices.Sorted(maps.Keys(o)) {
		for _, key := range slices.Sorted(maps.Keys(o[section])) {
			if err := visit(section, key, o[section][key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// render returns the file of one gateway.
func (o options) render(name, group string) string {
	var b strings.Builder
	for _, section := range slices.Sorted(maps.Keys(o)) {
		fmt.Fprintf(&b, "[%s]\n", section)
		for _, key := range slices.Sorted(maps.Keys(o[section])) {
			fmt.Fprintf(&b, "%s = %s\n", key, o[section][key])
		}
	}
	return strings.NewReplacer(placeholderName, name, placeholderGroup, group).Replace(b.String())
}

// defaults returns the options that users may override.
func defaults() options {
	return options{
		"gateway": {
			"addr": placeholderIP, "enable_auth": "False", "enable_monitor_client": "True",
			"state_update_notify": "True", "state_update_interval_sec": "5", "rebalance_period_sec": "7", "max_gws_in_grp": fmt.Sprint(nvmegw.MaxGateways),
			// A listener is stored with a host name and an address, which must survive a move to another node.
			"override_hostname": placeholderName, "verify_listener_ip": "False",
			// The default needs the certificates of the section mtls.
			"prometheus_exporter_ssl": "False",
		},
		"gateway-logs": {"log_files_enabled": "False"},
		"discovery":    {"addr": placeholderIP},
		"spdk": {
			"tgt_path": "/usr/local/bin/nvmf_tgt", "mem_size": "4096", "bdevs_per_cluster": "32", "timeout": "60.0",
			"transport_tcp_options": `{"in_capsule_data_size": 8192, "max_io_qpairs_per_ctrlr": 7}`,
		},
	}
}

// configure returns the options of all gateways. custom is the file of spec.configMapRef. Errors are
// terminal and name the field.
func configure(spec *cephv1.NVMeOFGatewaySpec, custom string) (options, error) {
	out, user, field := defaults(), options(spec.NVMeOFConfig), "spec.nvmeofConfig"
	if spec.ConfigMapRef != "" {
		out, user, field = options{}, options{}, "spec.configMapRef"
		file, err := ini.LoadSources(ini.LoadOptions{
			IgnoreInlineComment: true, IgnoreContinuation: true, PreserveSurroundedQuote: true, AllowPythonMultilineValues: true,
		}, []byte(custom))
		if err != nil {
			return nil, kit.Terminal(field, "ConfigMap %s is not an INI file: %q", spec.ConfigMapRef, err)
		}
		for _, section := range file.Sections() {
			for _, key := range section.Keys() {
				user.set(section.Name(), key.Name(), strings.Join(strings.Fields(key.Value()), " "))
			}
		}
	}
	// These must agree with the registration in Ceph, the pod and the Service.
	fixed := options{
		"gateway":   {"name": placeholderName, "group": spec.Group, "port": fmt.Sprint(ports(spec).GatewayPort)},
		"discovery": {"port": fmt.Sprint(ports(spec).DiscoveryPort)},
		"ceph":      {"pool": cephv1.NVMeOFPoolName, "config_file": cephDir + "/ceph.conf"},
	}
	add := func(section, key, value string) error {
		switch want := fixed[section][strings.ToLower(key)]; {
		case !optionName.MatchString(section) || !optionName.MatchString(key):
			return kit.Terminal(field, "section %q, option %q: names may contain only letters, digits, '_', '.' and '-'", section, key)
		case strings.ContainsFunc(value, unicode.IsControl) || strings.Contains(interpolation.ReplaceAllString(value, ""), "%"):
			return kit.Terminal(field, "%s.%s contains a line break, a control character or a %% that is not written as %%%%", section, key)
		case want != "" && value != "" && strings.ReplaceAll(value, placeholderGroup, spec.Group) != want:
			return kit.Terminal(field, "%s.%s must be %s or omitted: the operator sets it, the group and ports from spec.group and spec.ports", section, key, want)
		case section == "gateway-logs" && strings.EqualFold(key, "log_level") && !slices.Contains(strings.Fields(logLevels), strings.ToLower(value)):
			return kit.Terminal(field, "%s.%s is %q; the levels are: %s", section, key, value, logLevels)
		}
		out.set(section, key, value)
		return nil
	}
	if err := user.each(add); err != nil {
		return nil, err
	}
	out.set("ceph", "id", userPrefix+placeholderName) // files written for Rook name the administrator
	return out, fixed.each(add)
}

// logLevels are those of Python's logging module.
const logLevels = "notset debug info warn warning error critical"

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
	spec, p := &gw.Spec, ports(&gw.Spec)
	switch conflict := (&cephv1.NVMeOFGatewaySpec{Ports: &p}).PortsConflict(); {
	case groupOf(gw).Name != spec.Group:
		return kit.Terminal("spec.group",
			"cannot change, because the subsystems belong to group %q: restore it, and create another CephNVMeOFGateway for a new group", gw.Status.Group)
	case spec.Instances > nvmegw.MaxGateways:
		return kit.Terminal("spec.instances", "Ceph allows %d gateways in a group", nvmegw.MaxGateways)
	case spec.Ports != nil && spec.Ports.MonitorPort != 0 && spec.Ports.MonitorPort != p.MonitorPort:
		return kit.Terminal("spec.ports.monitorPort", "must be %d or omitted: the gateway always uses the port below gatewayPort", p.MonitorPort)
	case conflict != "":
		return kit.Terminal("spec.ports", "%s; monitorPort is always the port below gatewayPort", conflict)
	case spec.ConfigMapRef != "" && len(spec.NVMeOFConfig) > 0:
		return kit.Terminal("spec.nvmeofConfig", "has no effect together with spec.configMapRef: remove one of them")
	case slices.ContainsFunc(idsOf(gw, nvmegw.MaxGateways), func(id string) bool { return configName(id) == spec.ConfigMapRef }):
		return kit.Terminal("spec.configMapRef", "the operator overwrites ConfigMap %s: use another name", spec.ConfigMapRef)
	case spec.ExternalServiceType != "":
		return validateName(gw, externalSuffix)
	}
	return nil
}

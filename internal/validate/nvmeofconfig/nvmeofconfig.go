// Package nvmeofconfig reads and validates the options that users give to NVMe-oF gateways.
package nvmeofconfig

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"gopkg.in/ini.v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/validate"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

const (
	// Key is the key of nvmeof.conf in the ConfigMap of spec.configMapRef.
	Key = "config"
	// PlaceholderName stands for the name of a gateway in nvmeof.conf.
	PlaceholderName = "@@POD_NAME@@"
	// PlaceholderGroup stands for spec.group.
	PlaceholderGroup = "@@ANA_GROUP@@"

	// logLevels are those of Python's logging module.
	logLevels = "notset debug info warn warning error critical"
)

var (
	optionName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
	// interpolation matches the uses of % that Python's configparser accepts.
	interpolation = regexp.MustCompile(`%%|%\(\w+\)s`)
)

// Options is the content of nvmeof.conf: values by section and option name.
type Options map[string]map[string]string

// Set sets one option.
func (o Options) Set(section, key, value string) {
	if o[section] == nil {
		o[section] = map[string]string{}
	}
	o[section][strings.ToLower(key)] = value // the gateway ignores case, and exits on a duplicate
}

// Parse returns the user's options together with those that the operator derives from the spec. If
// spec.configMapRef is set, configMapFile is that ConfigMap's file, and replaces spec.nvmeofConfig. Errors are of
// type *refusal.Error.
func Parse(spec *cephv1.NVMeOFGatewaySpec, configMapFile string) (Options, error) {
	options := Options{}
	user := Options(spec.NVMeOFConfig)
	field := "spec.nvmeofConfig"
	refuse := func(format string, args ...any) error { return refusal.New("NVMeOFOption", field, format, args...) }

	// The load options make the parser read the file as the gateway does, which uses Python's configparser.
	if spec.ConfigMapRef != "" {
		user = Options{}
		field = "spec.configMapRef"
		file, err := ini.LoadSources(ini.LoadOptions{
			IgnoreInlineComment: true, IgnoreContinuation: true, PreserveSurroundedQuote: true, AllowPythonMultilineValues: true,
		}, []byte(configMapFile))
		if err != nil {
			return nil, refuse("ConfigMap %s is not an INI file: %q", spec.ConfigMapRef, err)
		}

		for _, section := range file.Sections() {
			for _, key := range section.Keys() {
				user.Set(section.Name(), key.Name(), strings.Join(strings.Fields(key.Value()), " "))
			}
		}
	}

	// These must agree with the registration in Ceph, the pod and the Service.
	fixed := Options{
		"gateway":   {"name": PlaceholderName, "group": spec.Group, "port": fmt.Sprint(spec.EffectivePorts().GatewayPort)},
		"discovery": {"port": fmt.Sprint(spec.EffectivePorts().DiscoveryPort)},
		"ceph":      {"pool": spec.EffectivePool(), "config_file": "/etc/ceph/ceph.conf"},
	}

	// The fixed options come last, so that they replace an empty value or a placeholder that the user gave for them.
	for _, from := range []Options{user, fixed} {
		for _, section := range validate.Keys(from) {
			for _, key := range validate.Keys(from[section]) {
				value := from[section][key]
				required := fixed[section][strings.ToLower(key)]
				hasStrayPercent := strings.Contains(interpolation.ReplaceAllString(value, ""), "%")
				contradictsFixed := required != "" && value != "" && strings.ReplaceAll(value, PlaceholderGroup, spec.Group) != required
				isLogLevel := section == "gateway-logs" && strings.EqualFold(key, "log_level")

				switch {
				case !optionName.MatchString(section) || !optionName.MatchString(key):
					return nil, refuse("section %q, option %q: names may contain only letters, digits, '_', '.' and '-'", section, key)
				case strings.ContainsFunc(value, unicode.IsControl) || hasStrayPercent:
					return nil, refuse("%s.%s contains a line break, a control character or a %% that is not written as %%%%", section, key)
				case contradictsFixed:
					return nil, refuse("%s.%s must be %s or omitted: the operator sets it, from spec.pool, spec.group and spec.ports", section, key, required)
				case isLogLevel && !slices.Contains(strings.Fields(logLevels), strings.ToLower(value)):
					return nil, refuse("%s.%s is %q; the levels are: %s", section, key, value, logLevels)
				}

				options.Set(section, key, from[section][key])
			}
		}
	}

	return options, nil
}

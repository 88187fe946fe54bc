// Package settings parses the operator settings in the ConfigMap rook-ceph-operator-config.
//
// The package is pure. A removed key reverts to its default on the next read; nothing is stored in
// the process environment and no value is logged. Unknown keys and invalid values are reported,
// never silently ignored.
package settings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ConfigMap holds the settings, in the operator's namespace.
const ConfigMap = "rook-ceph-operator-config"

// DefaultRolloutSoak exceeds the time for which Ceph, by default, reports a stopped daemon as up: 15 s for
// a mon's lease and an election, 26 s for an OSD's heartbeats. A new pod is ready much sooner.
const DefaultRolloutSoak = 30 * time.Second

// Settings holds the operator's settings. The method setter shows which key sets each field.
type Settings struct {
	LogLevel string
	// CommandTimeout is the default timeout for Ceph commands. It is at most the librados timeout
	// (conn.DefaultOpTimeout).
	CommandTimeout time.Duration
	// CurrentNamespaceOnly limits the operator to its own namespace. If it is nil, the environment decides.
	CurrentNamespaceOnly *bool
	EnforceHostNetwork   bool
	// HostPathRequiresPrivileged makes containers with host paths privileged.
	HostPathRequiresPrivileged bool
	AllowLoopDevices           bool
	// EnableDiscovery runs the discovery daemon, which lists each node's devices.
	EnableDiscovery bool
	// DiscoverInterval is how often the discovery daemon lists the devices without an event.
	DiscoverInterval time.Duration
	// DisableHotplug keeps a change of the discovered devices from triggering a scan for new OSDs.
	DisableHotplug       bool
	RevisionHistoryLimit *int32
	// HostnameLabel replaces kubernetes.io/hostname where set.
	HostnameLabel string
	// UnreachableSeconds is how long a pod tolerates an unreachable node.
	UnreachableSeconds int64
	// SkipTopologyCheck accepts a label value that appears at two CRUSH levels.
	SkipTopologyCheck bool
	// DeleteUnusedCrushRules removes the CRUSH rules that no pool uses.
	DeleteUnusedCrushRules bool
	// MonOutTimeout, MonCheckInterval and StatusInterval override the CephCluster's spec.healthCheck.daemonHealth. They
	// are older than those fields, and nil if unset.
	MonOutTimeout, MonCheckInterval, StatusInterval *time.Duration
	// RolloutSoak is how long each updated mon and the first updated OSD must run before the next restart.
	RolloutSoak time.Duration
	// KernelMountOptions is the default of a CephCluster's spec.csi.cephfs.kernelMountOptions.
	KernelMountOptions string
	// SkipCSIResources is true if the operator writes no CephConnection and no ClientProfile.
	SkipCSIResources bool
	// Discover specifies how the discovery daemon's pods are placed.
	Discover Discover
	Claims   Claims
	Children Children
}

// Children limits what the kinds other than CephCluster may put into pods.
type Children struct {
	// Restricted refuses host paths, probe commands, and images that are not in AllowedImages.
	Restricted bool
	// AllowedImages lists complete image references, separated by commas.
	AllowedImages string
}

// Claims holds the settings of bucket claims.
type Claims struct {
	Disabled bool
	// Prefix precedes ".ceph.rook.io/bucket" in the provisioner name.
	Prefix string
	// Namespaced applies if Prefix is empty, and makes the store's namespace the prefix. With neither, the provisioner
	// name is "ceph.rook.io/bucket".
	Namespaced bool
	// AllowedConfig lists the keys that spec.additionalConfig may have, separated by commas.
	AllowedConfig string
}

// Discover holds the unparsed pod settings of the discovery daemon.
type Discover struct {
	UdevBlacklist, Toleration, TolerationKey, Tolerations string
	PriorityClass, NodeAffinity, PodLabels, Resources     string
}

// Problem describes a setting that is unknown, invalid or has no effect.
type Problem struct{ Key, Message string }

// Default returns the settings of an empty ConfigMap.
func Default() Settings {
	return Settings{
		LogLevel:               "INFO",
		CommandTimeout:         15 * time.Second,
		DiscoverInterval:       time.Hour,
		RolloutSoak:            DefaultRolloutSoak,
		UnreachableSeconds:     5,
		DeleteUnusedCrushRules: true,
		Claims:                 Claims{Namespaced: true},
		Discover:               Discover{UdevBlacklist: "(?i)dm-[0-9]+,(?i)rbd[0-9]+,(?i)nbd[0-9]+"},
	}
}

// ignoredKeys maps settings that are configured elsewhere or not supported to an explanation.
var ignoredKeys = map[string]string{
	"ROOK_RECONCILE_CONCURRENT_CLUSTERS":         "clusters are always reconciled concurrently; the key has no effect",
	"ROOK_CEPH_MON_RUN_AS_ROOT":                  "mons drop to Ceph's user in every image; the key has no effect",
	"ROOK_OPERATOR_METRICS_BIND_ADDRESS":         "metrics are on by default; set the flag --metrics-bind-address instead",
	"OPERATOR_RESOURCES_SPECIFIED":               "the key has no effect",
	"ROOK_USE_CSI_OPERATOR":                      "the CSI operator is always in use; the key has no effect",
	"ROOK_DISABLE_ADMISSION_CONTROLLER":          "there is no admission webhook; the key has no effect",
	"ROOK_OBC_PROVISIONER_ALLOW_UNTRUSTED_STORE": "the key has no effect",
}

// rookDefaults has the values that Rook's chart and manifests write for ignoredKeys. The user did not choose such a
// value, so it is not reported.
var rookDefaults = map[string]string{
	"ROOK_RECONCILE_CONCURRENT_CLUSTERS": "1",
	"ROOK_CEPH_MON_RUN_AS_ROOT":          "false",
	"ROOK_OPERATOR_METRICS_BIND_ADDRESS": "0",
	"ROOK_USE_CSI_OPERATOR":              "true",
	"ROOK_DISABLE_ADMISSION_CONTROLLER":  "true",
}

// Parse reads the ConfigMap's data. Problems are sorted by key.
func Parse(data map[string]string) (Settings, []Problem) {
	result := Default()
	var problems []Problem
	for _, key := range slices.Sorted(maps.Keys(data)) {
		value := strings.TrimSpace(data[key])
		if why, ok := ignoredKeys[key]; ok {
			if value != "" && !strings.EqualFold(value, rookDefaults[key]) {
				problems = append(problems, Problem{key, why})
			}
			continue
		}

		set, known := result.setter(key)
		if !known {
			problems = append(problems, Problem{key, "this key is not known; the value is not used"})
			continue
		}
		if value == "" {
			continue
		}

		// A number that is too large is lowered to its maximum. After any other error, the default stays.
		err := set(value)
		if limit, ok := errors.AsType[aboveLimit](err); ok {
			_ = set(strconv.FormatInt(int64(limit), 10)) // the limit is valid
			problems = append(problems, Problem{key, err.Error() + ", which is used instead"})
		} else if err != nil {
			problems = append(problems, Problem{key, err.Error() + "; the default is used"})
		}
	}
	return result, problems
}

// Merge returns the ConfigMap's data together with the known settings in env, the operator's environment. As in
// Rook, the ConfigMap takes precedence.
func Merge(data, env map[string]string) map[string]string {
	all := map[string]string{}
	for key, value := range env {
		if _, known := new(Settings).setter(key); known {
			all[key] = value
		}
	}
	maps.Copy(all, data)
	return all
}

// setter returns the function that parses and stores a value for key.
func (s *Settings) setter(key string) (func(string) error, bool) {
	set, ok := map[string]func(string) error{
		"CASTELLAN_RESTRICT_CHILD_PODS":            boolean(&s.Children.Restricted),
		"CASTELLAN_ALLOWED_CHILD_IMAGES":           text(&s.Children.AllowedImages),
		"CASTELLAN_ROLLOUT_SOAK_SECONDS":           seconds(&s.RolloutSoak, 5, 120),
		"CSI_CEPHFS_KERNEL_MOUNT_OPTIONS":          text(&s.KernelMountOptions),
		"ROOK_LOG_LEVEL":                           oneOf(&s.LogLevel, "TRACE", "DEBUG", "INFO", "NOTICE", "WARNING", "ERROR"),
		"ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS":       seconds(&s.CommandTimeout, 1, 60),
		"ROOK_CURRENT_NAMESPACE_ONLY":              optionalBool(&s.CurrentNamespaceOnly),
		"ROOK_ENFORCE_HOST_NETWORK":                boolean(&s.EnforceHostNetwork),
		"ROOK_HOSTPATH_REQUIRES_PRIVILEGED":        boolean(&s.HostPathRequiresPrivileged),
		"ROOK_CEPH_ALLOW_LOOP_DEVICES":             boolean(&s.AllowLoopDevices),
		"ROOK_ENABLE_DISCOVERY_DAEMON":             boolean(&s.EnableDiscovery),
		"ROOK_DISCOVER_DEVICES_INTERVAL":           duration(&s.DiscoverInterval),
		"ROOK_DISABLE_DEVICE_HOTPLUG":              boolean(&s.DisableHotplug),
		"ROOK_DISABLE_OBJECT_BUCKET_CLAIM":         boolean(&s.Claims.Disabled),
		"ROOK_OBC_PROVISIONER_NAME_PREFIX":         text(&s.Claims.Prefix),
		"ROOK_OBC_WATCH_OPERATOR_NAMESPACE":        boolean(&s.Claims.Namespaced),
		"ROOK_OBC_ALLOW_ADDITIONAL_CONFIG_FIELDS":  text(&s.Claims.AllowedConfig),
		"ROOK_CUSTOM_HOSTNAME_LABEL":               text(&s.HostnameLabel),
		"ROOK_DELETE_UNUSED_CRUSH_RULES":           boolean(&s.DeleteUnusedCrushRules),
		"ROOK_SKIP_OSD_TOPOLOGY_CHECK":             boolean(&s.SkipTopologyCheck),
		"ROOK_UNREACHABLE_NODE_TOLERATION_SECONDS": number(&s.UnreachableSeconds, 0, 86400),
		"ROOK_CREATE_CSI_OPERATOR_RESOURCES": func(v string) error {
			create := true
			err := boolean(&create)(v)
			s.SkipCSIResources = !create
			return err
		},
		"ROOK_REVISION_HISTORY_LIMIT": func(v string) error {
			var n int64
			if err := number(&n, 0, 1000)(v); err != nil {
				return err
			}
			limit := int32(n)
			s.RevisionHistoryLimit = &limit
			return nil
		},
		"ROOK_MON_OUT_TIMEOUT":            optionalDuration(&s.MonOutTimeout),
		"ROOK_MON_HEALTHCHECK_INTERVAL":   optionalDuration(&s.MonCheckInterval),
		"ROOK_CEPH_STATUS_CHECK_INTERVAL": optionalDuration(&s.StatusInterval),
		"DISCOVER_DAEMON_UDEV_BLACKLIST":  text(&s.Discover.UdevBlacklist),
		"DISCOVER_TOLERATION":             text(&s.Discover.Toleration),
		"DISCOVER_TOLERATION_KEY":         text(&s.Discover.TolerationKey),
		"DISCOVER_TOLERATIONS":            text(&s.Discover.Tolerations),
		"DISCOVER_PRIORITY_CLASS_NAME":    text(&s.Discover.PriorityClass),
		"DISCOVER_AGENT_NODE_AFFINITY":    text(&s.Discover.NodeAffinity),
		"DISCOVER_AGENT_POD_LABELS":       text(&s.Discover.PodLabels),
		"DISCOVER_DAEMON_RESOURCES":       text(&s.Discover.Resources),
	}[key]
	return set, ok
}

// boolean, like each function below, returns a setter: a function that parses a value and stores it in *to. After
// an error, *to is unchanged.
func boolean(to *bool) func(string) error {
	return func(v string) error {
		b, err := strconv.ParseBool(v)
		if err != nil {
			return fmt.Errorf("%q is neither true nor false", v)
		}
		*to = b
		return nil
	}
}

func optionalBool(to **bool) func(string) error {
	return func(v string) error {
		var b bool
		if err := boolean(&b)(v); err != nil {
			return err
		}
		*to = &b
		return nil
	}
}

func text(to *string) func(string) error {
	return func(v string) error { *to = v; return nil }
}

func oneOf(to *string, words ...string) func(string) error {
	return func(v string) error {
		if !slices.Contains(words, strings.ToUpper(v)) {
			return fmt.Errorf("%q is not one of %s", v, strings.Join(words, ", "))
		}
		*to = strings.ToUpper(v)
		return nil
	}
}

// aboveLimit is the error for a number that is too large. Its value is the maximum, which Parse then uses.
type aboveLimit int64

func (l aboveLimit) Error() string { return fmt.Sprintf("the maximum is %d", int64(l)) }

func number(to *int64, low, high int64) func(string) error {
	return func(v string) error {
		n, err := strconv.ParseInt(v, 10, 64)
		if n > high {
			return aboveLimit(high)
		}
		if err != nil || n < low {
			return fmt.Errorf("%q is not a number from %d to %d", v, low, high)
		}
		*to = n
		return nil
	}
}

func seconds(to *time.Duration, low, high int64) func(string) error {
	return func(v string) error {
		var n int64
		if err := number(&n, low, high)(v); err != nil {
			return err
		}
		*to = time.Duration(n) * time.Second
		return nil
	}
}

// duration accepts values such as 90s, 10m and 1h. A plain number means seconds.
func duration(to *time.Duration) func(string) error {
	return func(v string) error {
		if n, err := strconv.ParseInt(v, 10, 32); err == nil {
			v = strconv.FormatInt(n, 10) + "s"
		}
		d, err := time.ParseDuration(v)
		if err != nil || d < 0 {
			return fmt.Errorf("%q is not a duration such as 90s, 10m or 1h", v)
		}
		*to = d
		return nil
	}
}

func optionalDuration(to **time.Duration) func(string) error {
	return func(v string) error {
		var d time.Duration
		if err := duration(&d)(v); err != nil {
			return err
		}
		*to = &d
		return nil
	}
}

package discover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/node/pod/discover"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

// This file builds the discovery DaemonSet from the operator settings.
//
// It is pure. An invalid setting yields an error that names its key, never a partial pod spec.

// App is the DaemonSet's name and the app label of its pods and their ConfigMaps.
const App = discover.App

// ServiceAccount is only allowed to write node reports.
const ServiceAccount = "rook-ceph-osd"

// KeyError reports an invalid setting.
type KeyError struct {
	Key string
	Err error
}

// Error implements error.
func (e *KeyError) Error() string { return e.Key + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *KeyError) Unwrap() error { return e.Err }

// Operator holds the operator properties that the DaemonSet needs.
type Operator struct {
	// Image is the operator's image, which holds the program castellan-node.
	Image, Namespace, Version string
	PullPolicy                corev1.PullPolicy
	// Owner is the operator's Deployment, or nil if unknown.
	Owner *metav1.OwnerReference
}

// DaemonSet builds the discovery DaemonSet or returns a *KeyError. The daemon reads only /sys and
// udev data, so it needs no privileges and opens no device.
func DaemonSet(operator Operator, config settings.Settings) (*appsv1.DaemonSet, error) {
	if _, err := discover.NewFilter(config.Discover.UdevBlacklist, config.AllowLoopDevices); err != nil {
		return nil, &KeyError{"DISCOVER_DAEMON_UDEV_BLACKLIST", err}
	}
	if config.DiscoverInterval < time.Second {
		return nil, &KeyError{"ROOK_DISCOVER_DEVICES_INTERVAL", fmt.Errorf("%v is less than a second", config.DiscoverInterval)}
	}

	args := []string{"discover", "--interval", config.DiscoverInterval.String(), "--skip", config.Discover.UdevBlacklist}
	if config.AllowLoopDevices {
		args = append(args, "--loop")
	}

	cluster := podspec.Cluster{Privileged: config.HostPathRequiresPrivileged}
	pod := corev1.PodSpec{
		ServiceAccountName:           ServiceAccount,
		AutomountServiceAccountToken: new(true),
		HostNetwork:                  config.EnforceHostNetwork,
		Containers: []corev1.Container{{
			Name:            App,
			Image:           operator.Image,
			ImagePullPolicy: cmp.Or(operator.PullPolicy, corev1.PullIfNotPresent),
			Command:         []string{"castellan-node"},
			Args:            args,
			Env: []corev1.EnvVar{
				podspec.FieldEnv("POD_NAMESPACE", "metadata.namespace"), podspec.FieldEnv("NODE_NAME", "spec.nodeName"),
			},
			SecurityContext: podspec.RestrictedSecurityContext(cluster),
			VolumeMounts:    []corev1.VolumeMount{{Name: "run-udev", MountPath: "/run/udev", ReadOnly: true}},
		}},
		Volumes: []corev1.Volume{
			{
				Name:     "run-udev",
				HostPath: &corev1.HostPathVolumeSource{Path: "/run/udev", Type: new(corev1.HostPathDirectoryOrCreate)},
			},
		},
	}

	labels := map[string]string{"app": App}
	if err := applyPodSettings(&pod, labels, config.Discover); err != nil {
		return nil, err
	}

	daemonSet := &appsv1.DaemonSet{
		APIVersion: "apps/v1", Kind: "DaemonSet",
		Name:      App,
		Namespace: operator.Namespace,
		Labels:    map[string]string{"app": App},
		Spec: appsv1.DaemonSetSpec{
			Selector:             &metav1.LabelSelector{MatchLabels: map[string]string{"app": App}},
			RevisionHistoryLimit: config.RevisionHistoryLimit,
			// The daemons are independent of each other.
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{
				Type:          appsv1.RollingUpdateDaemonSetStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxUnavailable: new(intstr.FromString("100%"))},
			},
			Template: podspec.Template(labels, pod, podspec.User{PriorityClass: config.Discover.PriorityClass}),
		},
	}
	if operator.Version != "" {
		daemonSet.Labels["rook-version"] = operator.Version
	}
	if operator.Owner != nil {
		daemonSet.OwnerReferences = []metav1.OwnerReference{*operator.Owner}
	}
	return daemonSet, nil
}

// applyPodSettings applies the placement and resource settings to pod, and adds the user's pod labels to labels.
func applyPodSettings(pod *corev1.PodSpec, labels map[string]string, config settings.Discover) error {
	switch {
	case config.Toleration != "":
		effect := corev1.TaintEffect(config.Toleration)
		effects := []corev1.TaintEffect{corev1.TaintEffectNoSchedule, corev1.TaintEffectPreferNoSchedule, corev1.TaintEffectNoExecute}
		if !slices.Contains(effects, effect) {
			return &KeyError{"DISCOVER_TOLERATION", fmt.Errorf("%q is not one of NoSchedule, PreferNoSchedule, NoExecute", config.Toleration)}
		}
		pod.Tolerations = append(pod.Tolerations, corev1.Toleration{Effect: effect, Key: config.TolerationKey, Operator: corev1.TolerationOpExists})
	case config.TolerationKey != "":
		return &KeyError{"DISCOVER_TOLERATION_KEY", fmt.Errorf("it has no effect without DISCOVER_TOLERATION")}
	}
	var listed []corev1.Toleration
	if err := yaml.UnmarshalStrict([]byte(config.Tolerations), &listed); err != nil {
		return &KeyError{"DISCOVER_TOLERATIONS", fmt.Errorf("not a list of tolerations: %w", err)}
	}
	pod.Tolerations = append(pod.Tolerations, listed...)

	if config.NodeAffinity != "" {
		nodeAffinity, err := parseAffinity(config.NodeAffinity)
		if err != nil {
			return &KeyError{"DISCOVER_AGENT_NODE_AFFINITY", err}
		}
		pod.Affinity = &corev1.Affinity{NodeAffinity: nodeAffinity}
	}

	extra, err := parsePodLabels(config.PodLabels)
	if err != nil {
		return &KeyError{"DISCOVER_AGENT_POD_LABELS", err}
	}
	// The user's labels cannot replace ours, which the DaemonSet's selector needs.
	maps.DeleteFunc(extra, func(key, _ string) bool {
		_, ours := labels[key]
		return ours
	})
	maps.Copy(labels, extra)

	if pod.Containers[0].Resources, err = parseResources(config.Resources); err != nil {
		return &KeyError{"DISCOVER_DAEMON_RESOURCES", err}
	}
	return nil
}

// parseAffinity parses a NodeAffinity in YAML, or "key=a,b; other", where all terms must match.
func parseAffinity(text string) (*corev1.NodeAffinity, error) {
	if strings.Contains(text, ":") {
		var parsed corev1.NodeAffinity
		if err := yaml.UnmarshalStrict([]byte(text), &parsed); err != nil {
			return nil, fmt.Errorf("not a node affinity: %w", err)
		}
		return &parsed, nil
	}

	var term corev1.NodeSelectorTerm
	for part := range strings.SplitSeq(text, ";") {
		key, values, hasValues := strings.Cut(strings.TrimSpace(part), "=")
		key = strings.TrimSpace(key)
		if key == "" {
			continue
		}
		if problems := validation.IsQualifiedName(key); len(problems) > 0 {
			return nil, fmt.Errorf("%q is not a valid label: %s", key, problems[0])
		}

		requirement := corev1.NodeSelectorRequirement{Key: key, Operator: corev1.NodeSelectorOpExists}
		if hasValues {
			requirement.Operator = corev1.NodeSelectorOpIn
			for value := range strings.SplitSeq(values, ",") {
				requirement.Values = append(requirement.Values, strings.TrimSpace(value))
			}
		}
		term.MatchExpressions = append(term.MatchExpressions, requirement)
	}

	if len(term.MatchExpressions) == 0 {
		return nil, fmt.Errorf("%q names no label", text)
	}
	return &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{term}}}, nil
}

// parsePodLabels reads "key=value,key=value".
func parsePodLabels(text string) (map[string]string, error) {
	labels := map[string]string{}
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}

		key, value, _ := strings.Cut(part, "=")
		key = strings.TrimSpace(key)
		value = strings.TrimSpace(value)
		if problems := append(validation.IsQualifiedName(key), validation.IsValidLabelValue(value)...); len(problems) > 0 {
			return nil, fmt.Errorf("%q is not a valid label: %s", part, problems[0])
		}
		labels[key] = value
	}
	return labels, nil
}

// parseResources parses ResourceRequirements in YAML, or the per-container list used by Helm charts.
func parseResources(text string) (corev1.ResourceRequirements, error) {
	var requirements corev1.ResourceRequirements
	if strings.TrimSpace(text) == "" {
		return requirements, nil
	}

	// The pod has one container, so the first entry of a list that sets anything applies, whatever its name.
	var list []struct {
		Name     string                      `json:"name"`
		Resource corev1.ResourceRequirements `json:"resource"`
		// Resources is an alternative spelling.
		Resources corev1.ResourceRequirements `json:"resources"`
	}
	if err := yaml.Unmarshal([]byte(text), &list); err == nil {
		for _, entry := range list {
			if len(entry.Resources.Limits)+len(entry.Resources.Requests) > 0 {
				return entry.Resources, nil
			}
			if len(entry.Resource.Limits)+len(entry.Resource.Requests) > 0 {
				return entry.Resource, nil
			}
		}
		return requirements, nil
	}

	if err := yaml.UnmarshalStrict([]byte(text), &requirements); err != nil {
		return requirements, fmt.Errorf("invalid resource requirements: %w", err)
	}
	return requirements, nil
}

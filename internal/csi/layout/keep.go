package layout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// This file compares the pods of a former operator with those that Build would create, to decide whether the pods can be
// adopted without a restart. Both templates are flattened into named settings, which are then compared as text.

// Change is one difference between the pods of a former operator and those that would replace them.
type Change struct {
	// Container is "" for a setting of the pod.
	Container string
	// Setting is "hostNetwork", "flag --timeout" or the like, and "" for the container itself.
	Setting string
	// From and To are "" if the setting is absent.
	From, To string
}

// Restarts reports whether the change is reason enough to restart the pods at adoption. Other changes wait until the pods
// restart anyway, because they usually come from how operators and their versions render the same spec.
func (c Change) Restarts() bool {
	// A flag counts only if its value changes, not if it is added or removed.
	if strings.HasPrefix(c.Setting, "flag ") {
		return c.From != "" && c.To != ""
	}

	// A removed container, or a setting removed from a container, can wait. Removed resources cannot.
	removedFromContainer := c.Container != "" && c.To == ""
	if removedFromContainer && c.Setting != "resources" {
		return false
	}

	// The setting "" stands for an added container here.
	return slices.Contains([]string{"", "serviceAccountName", "priorityClassName", "tolerations", "nodeAffinity", "image", "resources"}, c.Setting)
}

// String describes the change: "flag --timeout of container csi-resizer changes from 30s to 150s".
func (c Change) String() string {
	subject := c.Setting
	if c.Container != "" {
		subject = strings.TrimPrefix(c.Setting+" of container "+c.Container, " of ")
	}

	switch {
	case c.To == "":
		return subject + " is removed"
	case c.Setting == "":
		return subject + " is added"
	case c.From == "":
		return subject + " is set to " + c.To
	}
	return fmt.Sprintf("%s changes from %s to %s", subject, c.From, c.To)
}

// Changes lists the differences between two pod templates. It leaves out the API server's defaults, how logs are rotated,
// and the defaults that withFailoverDefaults covers. A container that only one template has is one change.
func Changes(want, live corev1.PodTemplateSpec) []Change {
	all := changedSettings(want, live)
	addedOrRemoved := sets.New[string]()
	for _, c := range all {
		if c.Setting == "" {
			addedOrRemoved.Insert(c.Container)
		}
	}
	return slices.DeleteFunc(all, func(c Change) bool { return c.Setting != "" && addedOrRemoved.Has(c.Container) })
}

// Distance counts the settings in which two pod templates differ, including those of added and removed containers.
func Distance(want, live corev1.PodTemplateSpec) int { return len(changedSettings(want, live)) }

// Difference returns why the pods of a former operator cannot be kept, or "" if they can. It then names all Changes,
// because the restart makes them all.
func Difference(want, live corev1.PodTemplateSpec) string {
	changes := Changes(want, live)
	if !slices.ContainsFunc(changes, Change.Restarts) {
		return ""
	}
	return Describe(changes)
}

// Describe joins the descriptions of changes.
func Describe(changes []Change) string {
	var texts []string
	for _, c := range changes {
		texts = append(texts, c.String())
	}
	return strings.Join(texts, "; ")
}

// setting identifies a value within a pod template, like the fields of Change.
type setting struct{ container, name string }

func changedSettings(want, live corev1.PodTemplateSpec) []Change {
	desired := settingsOf(want)
	observed := settingsOf(withFailoverDefaults(live, want))
	keys := sets.KeySet(desired).Union(sets.KeySet(observed)).UnsortedList()
	slices.SortFunc(keys, func(a, b setting) int {
		return cmp.Or(strings.Compare(a.container, b.container), strings.Compare(a.name, b.name))
	})

	var changes []Change
	for _, key := range keys {
		if desired[key] != observed[key] {
			changes = append(changes, Change{Container: key.container, Setting: key.name, From: observed[key], To: desired[key]})
		}
	}
	return changes
}

// withFailoverDefaults returns a copy of live with the two defaults that move the controller off a lost node sooner than
// ceph-csi-operator's: the toleration of unreachable nodes and the timing of leader election. Each is added only if want
// has it and live has the former default, so that these defaults alone restart no pod.
func withFailoverDefaults(live, want corev1.PodTemplateSpec) corev1.PodTemplateSpec {
	live = *live.DeepCopy()
	if tolerations := withUnreachableToleration(live.Spec.Tolerations); equality.Semantic.DeepEqual(tolerations, want.Spec.Tolerations) {
		live.Spec.Tolerations = tolerations
	}

	wantsDefaultElection := slices.ContainsFunc(want.Spec.Containers, func(c corev1.Container) bool { return hasElection(c.Args, defaultElection) })
	for i, c := range live.Spec.Containers {
		if wantsDefaultElection && hasElection(c.Args, formerElection) {
			// The appended flags override the former ones, because flagSettings takes the last value.
			live.Spec.Containers[i].Args = append(c.Args, electionFlags(defaultElection)...)
		}
	}
	return live
}

func hasElection(args []string, e csiv1.LeaderElectionSpec) bool {
	return sets.New(args...).HasAll(electionFlags(e)...)
}

// settingsOf flattens a pod template. Every field counts unless it is excluded by name, so that none is overlooked.
func settingsOf(template corev1.PodTemplateSpec) map[setting]string {
	pod := template.Spec
	ofPod := fieldsOf(&pod, "containers", "initContainers", "volumes", "affinity", "serviceAccount", "dnsPolicy", "restartPolicy")
	maps.Copy(ofPod, fieldsOf(orEmpty(pod.Affinity)))

	// A field with the API server's default counts as absent.
	for name, serverDefault := range map[string]string{"schedulerName": corev1.DefaultSchedulerName, "terminationGracePeriodSeconds": "30"} {
		if ofPod[name] == serverDefault {
			delete(ofPod, name)
		}
	}
	for key, value := range template.Labels {
		ofPod["label "+key] = cmp.Or(value, `""`)
	}
	for key, value := range template.Annotations {
		ofPod["annotation "+key] = cmp.Or(value, `""`)
	}

	all := map[setting]string{}
	for name, value := range ofPod {
		all[setting{name: name}] = value
	}
	for _, c := range pod.Containers {
		for name, value := range containerSettings(c, pod.Volumes) {
			all[setting{c.Name, name}] = value
		}
	}
	return all
}

// containerSettings flattens a container. The setting "" marks that the container exists.
func containerSettings(container corev1.Container, volumes []corev1.Volume) map[string]string {
	if container.Name == RotatorContainer { // each operator rotates in its own way
		return map[string]string{"": "present", "image": container.Image, "resources": fieldsOf(&container)["resources"]}
	}

	all := fieldsOf(&container, "name", "args", "env", "volumeMounts", "ports", "securityContext", "terminationMessagePath", "terminationMessagePolicy")
	all[""] = "present"
	all["imagePullPolicy"] = string(cmp.Or(container.ImagePullPolicy, corev1.PullIfNotPresent))
	if ptr.Deref(orEmpty(container.SecurityContext).Privileged, false) {
		all["privileged"] = "true"
	}
	maps.Copy(all, flagSettings(container.Args))

	for _, env := range container.Env {
		if env.ValueFrom == nil || env.ValueFrom.FieldRef == nil { // the pod's own fields only fill in flags
			all["variable "+env.Name] = cmp.Or(env.Value, fieldsOf(&env)["valueFrom"])
		}
	}
	for _, m := range container.VolumeMounts {
		if i := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == m.Name }); i >= 0 {
			all["mount "+path.Clean(m.MountPath)] = sourceOf(volumes[i])
		}
	}
	return all
}

// flagSettings returns the last value of each flag and feature gate, unless it is the same as leaving the flag out.
func flagSettings(args []string) map[string]string {
	all := map[string]string{}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		// Lists are sorted, and a mount option may be written as "noatime" or "noatime=".
		items := strings.Split(value, ",")
		for i := range items {
			items[i] = strings.TrimSuffix(items[i], "=")
		}
		slices.Sort(items)

		if name != "--feature-gates" {
			all["flag "+name] = cmp.Or(strings.Join(items, ","), `""`)
			continue
		}
		for _, item := range items {
			if gate, on := strings.CutSuffix(item, "=true"); on {
				all["feature gate "+gate] = "true"
			}
		}
	}

	// The sidecars find the socket either way, --log_file stands for the log flags, and these gates are on by default.
	for _, name := range []string{
		"flag --csi-address", "flag --logtostderr", "flag --alsologtostderr",
		"feature gate RecoverVolumeExpansionFailure", "feature gate HonorPVReclaimPolicy",
	} {
		delete(all, name)
	}
	if all["flag --enable-fencing"] == "false" {
		delete(all, "flag --enable-fencing")
	}
	all["flag --v"] = cmp.Or(all["flag --v"], "0")
	return all
}

// sourceOf names where a volume comes from, without the fields that the API server fills in.
func sourceOf(v corev1.Volume) string {
	switch {
	case v.HostPath != nil:
		return "hostPath " + path.Clean(v.HostPath.Path)
	case v.ConfigMap != nil:
		return "ConfigMap " + v.ConfigMap.Name
	case v.Secret != nil:
		return "Secret " + v.Secret.SecretName
	}
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&v.VolumeSource) // it is an API type
	return cmp.Or(strings.Join(slices.Sorted(maps.Keys(fields)), ","), "emptyDir")
}

// fieldsOf returns the non-empty fields of an API struct by JSON name, without those in except. value must be a pointer.
// Strings are returned as they are, and other values as JSON.
func fieldsOf(value any, except ...string) map[string]string {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(value) // API types always convert
	all := map[string]string{}
	for name, field := range fields {
		text, isText := field.(string)
		if !isText {
			encoded, _ := json.Marshal(field) // it holds only JSON's types
			text = string(encoded)
		}
		if !slices.Contains([]string{"", "{}", "[]", "null"}, text) && !slices.Contains(except, name) {
			all[name] = text
		}
	}
	return all
}

package former

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file finds what must happen before a Driver's pods can replace those of a Plugin, and what makes that unsafe.

// Takeover is the work that remains before a Driver can replace a Plugin. Its fields are in the order of the steps. The
// Driver's pods may start only after the last step, because they use the same sockets on each node as the plugin's pods.
type Takeover struct {
	// Blockers are the reasons to leave the plugin running.
	Blockers []Blocker
	// Imported is true once the Driver's config.json has the plugin's records.
	Imported bool
	// HasNodePlugin is true while Rook's DaemonSet exists.
	HasNodePlugin bool
	// Objects are the plugin's Service and workloads, in the order in which to delete them.
	Objects []kit.Object
	// NodePods and ControllerPods are the plugin's pods that have not gone yet.
	NodePods, ControllerPods []corev1.Pod
}

// Blocker is a reason not to stop a plugin's pods. Problem and Remedy refer to Object as "it".
type Blocker struct {
	Object  client.Object
	Problem string
	Remedy  advice.Remedy
}

// ReadTakeover returns nil unless Rook has run a plugin of the Driver's name in its namespace. live must not be a cache.
//
// running says that the Driver has started its own pods. Leftover pods of the plugin are then no longer looked for. Its
// workloads still are, because Rook creates them again if someone restarts it.
func ReadTakeover(ctx context.Context, live client.Reader, driver kit.Key, running bool) (*Takeover, error) {
	plugins, err := ReadPlugins(ctx, live, driver.Namespace)
	if err != nil {
		return nil, err
	}

	takeover := &Takeover{Imported: plugins.imported(driver.Name)}
	if i := slices.IndexFunc(plugins.List, func(p Plugin) bool { return p.Name == driver.Name }); i >= 0 {
		plugin := plugins.List[i]
		takeover.Objects, err = plugin.readObjects(ctx, live)
		if err != nil {
			return nil, err
		}
		if err := takeover.readPods(ctx, live, driver, plugin.Type); err != nil {
			return nil, err
		}
		takeover.HasNodePlugin = plugin.Node != nil
		takeover.Blockers, err = plugins.Blockers(ctx, live, plugin)
		return takeover, err
	}

	// The plugin's workloads are gone, but their pods may remain.
	if running || !takeover.Imported {
		return nil, nil
	}
	kind, err := layout.TypeOf(driver.Name)
	if err != nil {
		return nil, err
	}
	if err := takeover.readPods(ctx, live, driver, kind); err != nil {
		return nil, err
	}

	// A pod that has no owner and is not being deleted will not end by itself.
	for _, pod := range slices.Concat(takeover.NodePods, takeover.ControllerPods) {
		if len(pod.OwnerReferences) == 0 && pod.DeletionTimestamp == nil {
			takeover.Blockers = append(takeover.Blockers, Blocker{&pod, "it has outlived its workload",
				advice.Do("delete it once no FUSE or nbd volume is mounted on its node")})
		}
	}
	return takeover, nil
}

// readPods sets NodePods and ControllerPods.
func (t *Takeover) readPods(ctx context.Context, live client.Reader, driver kit.Key, kind csiv1.DriverType) (err error) {
	t.NodePods, err = readPluginPods(ctx, live, driver, kind, nodeApp(kind))
	if err != nil {
		return err
	}
	t.ControllerPods, err = readPluginPods(ctx, live, driver, kind, controllerApp(kind))
	return err
}

func (p Plugin) workloads() []kit.Object {
	var list []kit.Object
	if p.Controller != nil {
		list = append(list, p.Controller)
	}
	if p.Node != nil {
		list = append(list, p.Node)
	}
	return list
}

// readObjects returns the plugin's objects in the order of their deletion. The workloads come last, because ReadPlugins
// no longer finds a plugin without them, and its Service would be left behind.
func (p Plugin) readObjects(ctx context.Context, live client.Reader) ([]kit.Object, error) {
	metrics, err := kube.Lookup[corev1.Service](ctx, live, kit.Key{Namespace: p.Namespace, Name: nodeApp(p.Type) + "-metrics"})
	if err != nil {
		return nil, err
	}
	if metrics == nil {
		return p.workloads(), nil
	}
	return append([]kit.Object{metrics}, p.workloads()...), nil
}

func readPluginPods(ctx context.Context, live client.Reader, driver kit.Key, t csiv1.DriverType, app string) ([]corev1.Pod, error) {
	list, err := kube.List(ctx, live, &corev1.PodList{}, client.InNamespace(driver.Namespace), client.MatchingLabels{"app": app})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of %s: %w", app, err)
	}
	return slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool { return driverOf(pod.Spec, t) != driver.Name }), nil
}

// Blockers returns the reasons not to replace the pods of one of the plugins. live must not be a cache.
func (ps Plugins) Blockers(ctx context.Context, live client.Reader, plugin Plugin) ([]Blocker, error) {
	var all []Blocker
	if _, err := ps.Records("", nil); err != nil {
		all = append(all, Blocker{ps.config, "its key " + pluginConfigKey + " is not a JSON list", advice.Do("correct it")})
	}
	for _, workload := range plugin.workloads() {
		if kube.Skipped(workload) {
			all = append(all, Blocker{workload, "it has the label " + names.DoNotReconcileLabel, advice.Do("remove the label")})
		}
	}

	finders := []func(context.Context, client.Reader) ([]Blocker, error){plugin.findHolders, plugin.findPodNetworks, plugin.findPolicies, plugin.findMounts}
	for _, find := range finders {
		found, err := find(ctx, live)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// findHolders finds the DaemonSets of "holder" pods, which Rook has until 1.15. Mounts live in the network namespace of
// those pods.
func (p Plugin) findHolders(ctx context.Context, live client.Reader) ([]Blocker, error) {
	list, err := kube.List(ctx, live, &appsv1.DaemonSetList{}, client.InNamespace(p.Namespace))
	if err != nil {
		return nil, fmt.Errorf("looking for holder pods: %w", err)
	}

	var found []Blocker
	for i := range list.Items {
		if ds := &list.Items[i]; strings.HasPrefix(ds.Name, nodeApp(p.Type)+"-holder") {
			found = append(found, Blocker{ds, "mounts use the network of its pods",
				advice.Do("disable the holder pods under Rook, drain each node, and delete it")})
		}
	}
	return found, nil
}

// findPodNetworks finds node plugins that are not on the host network, as with CSI_ENABLE_HOST_NETWORK=false. A kernel
// mount stays in the network namespace in which it was made, so it hangs once that pod is gone. The check reads the pods
// and not their DaemonSet, because the remedy replaces the pods one by one.
func (p Plugin) findPodNetworks(ctx context.Context, live client.Reader) ([]Blocker, error) {
	pods, err := readPluginPods(ctx, live, kit.Key{Namespace: p.Namespace, Name: p.Name}, p.Type, nodeApp(p.Type))
	if err != nil {
		return nil, err
	}

	var found []Blocker
	for i := range pods {
		if pod := &pods[i]; !pod.Spec.HostNetwork && pod.DeletionTimestamp == nil {
			found = append(found, Blocker{pod, "it is not on the host network, so its node's mounts would hang without it",
				advice.Do("give its DaemonSet the update strategy OnDelete, then the host network").Then("drain each node before you delete its pod")})
		}
	}
	return found, nil
}

// findPolicies finds the NetworkPolicies that name the app label of the old controller pods, and so would not cover the
// new ones. It finds none if any policy already names the new label.
func (p Plugin) findPolicies(ctx context.Context, live client.Reader) ([]Blocker, error) {
	list, err := kube.List(ctx, live, &networkingv1.NetworkPolicyList{}, client.InNamespace(p.Namespace))
	if err != nil {
		return nil, fmt.Errorf("listing NetworkPolicies: %w", err)
	}

	successor := p.Name + "-ctrlplugin"
	var found []Blocker
	for i := range list.Items {
		policy := &list.Items[i]
		spec := policy.Spec.String()
		switch {
		case strings.Contains(spec, successor):
			return nil, nil
		case strings.Contains(spec, controllerApp(p.Type)):
			found = append(found, Blocker{policy, "it selects app=" + controllerApp(p.Type), advice.Do("allow the same for app=%s", successor)})
		}
	}
	return found, nil
}

// findMounts finds the mounts that would end with the node plugin; see UserspaceMounts.
func (p Plugin) findMounts(ctx context.Context, live client.Reader) ([]Blocker, error) {
	if p.Node == nil {
		return nil, nil
	}
	return UserspaceMounts(ctx, live, p.Name)
}

// UserspaceMounts returns the PersistentVolumes of a driver that may be mounted with ceph-fuse or rbd-nbd. Those
// programs run in the node plugin's pod, so the mounts end with it.
func UserspaceMounts(ctx context.Context, live client.Reader, driver string) ([]Blocker, error) {
	volumes := map[string]*corev1.PersistentVolume{}
	err := kube.Each(ctx, live, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if pv.Spec.CSI != nil && pv.Spec.CSI.Driver == driver && userspaceMounter(pv) != "" {
			volumes[pv.Name] = pv.DeepCopy()
		}
	})
	if err != nil {
		return nil, err
	}
	if len(volumes) == 0 {
		return nil, nil
	}

	mounted, err := findMounted(ctx, live, driver, volumes)
	if err != nil {
		return nil, err
	}

	var found []Blocker
	for _, name := range slices.Sorted(maps.Keys(volumes)) {
		if mounted[name] {
			problem := "its mount (" + userspaceMounter(volumes[name]) + ") would end with the node plugin"
			found = append(found, Blocker{volumes[name], problem, advice.Do("stop the pods that use it until the plugin is replaced")})
		}
	}
	return found, nil
}

// userspaceMounter returns the attribute that lets ceph-csi mount a volume without the kernel's client, or "".
func userspaceMounter(pv *corev1.PersistentVolume) string {
	attributes := pv.Spec.CSI.VolumeAttributes
	if mounter := attributes["mounter"]; mounter == "fuse" || mounter == "rbd-nbd" {
		return "mounter: " + mounter
	}
	if fallback, _ := strconv.ParseBool(attributes["tryOtherMounters"]); fallback {
		return "tryOtherMounters: true"
	}
	return ""
}

// findMounted returns, by name, which volumes may be mounted. VolumeAttachments show that, unless the driver does not attach
// its volumes. In that case it looks for pods that use them.
func findMounted(ctx context.Context, live client.Reader, driver string, volumes map[string]*corev1.PersistentVolume) (map[string]bool, error) {
	registered, err := kube.Lookup[storagev1.CSIDriver](ctx, live, kit.Key{Name: driver})
	if err != nil {
		return nil, err
	}

	mounted := map[string]bool{}
	if registered != nil && ptr.Deref(registered.Spec.AttachRequired, true) {
		err := kube.Each(ctx, live, &storagev1.VolumeAttachmentList{}, func(a *storagev1.VolumeAttachment) {
			mounted[ptr.Deref(a.Spec.Source.PersistentVolumeName, "")] = true
		})
		return mounted, err
	}

	for name, pv := range volumes {
		mounted[name], err = mayHavePod(ctx, live, pv)
		if err != nil {
			return nil, err
		}
	}
	return mounted, nil
}

// mayHavePod reports whether a pod that has not ended uses the volume. It also returns true if listing the pods is
// forbidden, as it is outside the operator's namespaces.
func mayHavePod(ctx context.Context, live client.Reader, pv *corev1.PersistentVolume) (bool, error) {
	claim := pv.Spec.ClaimRef
	if claim == nil || pv.Status.Phase == corev1.VolumeReleased {
		return false, nil
	}

	used := false
	err := kube.Each(ctx, live, &corev1.PodList{}, func(pod *corev1.Pod) {
		for _, v := range pod.Spec.Volumes {
			namesPVC := v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim.Name
			ownsEphemeralPVC := v.Ephemeral != nil && pod.Name+"-"+v.Name == claim.Name
			used = used || namesPVC || ownsEphemeralPVC
		}
	}, client.InNamespace(claim.Namespace))
	if apierrors.IsForbidden(err) {
		return true, nil
	}
	return used, err
}

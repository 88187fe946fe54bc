package former

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// The files csi*.go take over the CSI drivers of the former operators. There are two cases:
//
//   - Rook runs the pods itself, without a Driver resource. This is called a Plugin here. csi.go finds plugins,
//     csiconvert.go converts them to Drivers, csiconfig.go merges their config.json, and csitakeover.go finds out
//     whether their pods may be replaced.
//   - ceph-csi-operator runs the pods from a Driver. csikeep.go edits that Driver so that the pods keep their settings.

// Plugin is a CSI driver whose pods Rook runs itself, without a Driver. That is the default until
// Rook 1.17, and an option until 1.19.
type Plugin struct {
	// Name is the driver name, which PersistentVolumes contain.
	Name, Namespace string
	Type            csiv1.DriverType
	// Node, Controller and CSIDriver are nil if they do not exist.
	Node       *appsv1.DaemonSet
	Controller *appsv1.Deployment
	CSIDriver  *storagev1.CSIDriver
}

// nodeApp returns the name of a plugin's DaemonSet, such as "csi-rbdplugin". That is also the label "app" of its pods,
// and the name of the driver's container in both workloads.
func nodeApp(t csiv1.DriverType) string { return "csi-" + string(t) + "plugin" }

// controllerApp returns the name of a plugin's Deployment, which is also the label "app" of its pods.
func controllerApp(t csiv1.DriverType) string { return nodeApp(t) + "-provisioner" }

// Plugins is what Rook runs for CSI in its operator's namespace.
type Plugins struct {
	List []Plugin
	// config is the ConfigMap PluginConfigMap, or nil. It outlives the plugins.
	config *corev1.ConfigMap
}

// ReadPlugins returns Rook's plugins in a namespace. A plugin counts if its DaemonSet or its Deployment exists. live must
// not be a cache.
func ReadPlugins(ctx context.Context, live client.Reader, namespace string) (Plugins, error) {
	config, err := kube.Lookup[corev1.ConfigMap](ctx, live, kit.Key{Namespace: namespace, Name: PluginConfigMap})
	if err != nil || config == nil {
		return Plugins{}, err
	}

	plugins := Plugins{config: config}
	for _, kind := range []csiv1.DriverType{csiv1.RBDDriver, csiv1.CephFSDriver, csiv1.NFSDriver} {
		plugin, err := readPlugin(ctx, live, namespace, kind)
		if err != nil {
			return Plugins{}, fmt.Errorf("reading Rook's %s plugin: %w", kind, err)
		}
		if plugin.Name != "" {
			plugins.List = append(plugins.List, plugin)
		}
	}
	return plugins, nil
}

// readPlugin reads the plugin of one type. The result has no Name if Rook runs no such plugin.
func readPlugin(ctx context.Context, live client.Reader, namespace string, kind csiv1.DriverType) (Plugin, error) {
	plugin := Plugin{Namespace: namespace, Type: kind}

	controller, err := kube.Lookup[appsv1.Deployment](ctx, live, kit.Key{Namespace: namespace, Name: controllerApp(kind)})
	if err != nil {
		return plugin, err
	}
	if controller != nil && driverOf(controller.Spec.Template.Spec, kind) != "" {
		plugin.Controller = controller
		plugin.Name = driverOf(controller.Spec.Template.Spec, kind)
	}

	node, err := kube.Lookup[appsv1.DaemonSet](ctx, live, kit.Key{Namespace: namespace, Name: nodeApp(kind)})
	if err != nil {
		return plugin, err
	}
	if node != nil && driverOf(node.Spec.Template.Spec, kind) != "" {
		plugin.Node = node
		plugin.Name = driverOf(node.Spec.Template.Spec, kind)
	}

	if plugin.Name == "" {
		return plugin, nil
	}
	plugin.CSIDriver, err = kube.Lookup[storagev1.CSIDriver](ctx, live, kit.Key{Name: plugin.Name})
	return plugin, err
}

// driverOf returns the name of the CSI driver that a pod runs, or "" if the pod is not Rook's. The manifests of ceph-csi
// itself use the same workload names, so Rook's pods are recognized by the ConfigMap that they mount.
func driverOf(pod corev1.PodSpec, t csiv1.DriverType) string {
	if !mountsConfigMap(pod, PluginConfigMap) {
		return ""
	}
	return flagOf(containerOf(pod, nodeApp(t)), "--drivername")
}

func mountsConfigMap(pod corev1.PodSpec, name string) bool {
	projects := func(p corev1.VolumeProjection) bool { return p.ConfigMap != nil && p.ConfigMap.Name == name }
	return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
		if v.Projected != nil {
			return slices.ContainsFunc(v.Projected.Sources, projects)
		}
		return v.ConfigMap != nil && v.ConfigMap.Name == name
	})
}

// containerOf returns the pod's container with a name, or the zero value. An empty Name therefore means "no such container".
func containerOf(pod corev1.PodSpec, name string) corev1.Container {
	return first(pod.Containers, func(c corev1.Container) bool { return c.Name == name })
}

// first returns the first element that matches, or the zero value.
func first[T any](list []T, match func(T) bool) (none T) {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return list[i]
	}
	return none
}

// flagOf returns the last value of a flag that is written as --name=value, or "".
func flagOf(c corev1.Container, name string) string {
	for _, arg := range slices.Backward(c.Args) {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			return value
		}
	}
	return ""
}

// csiAccount matches the names of Rook's ServiceAccounts for CSI. The chart rook-ceph has the same pattern, in
// templates/_rook.tpl.
var csiAccount = regexp.MustCompile(`^rook-csi-(rbd|cephfs|nfs)-(plugin|provisioner)-sa$|(rbd|cephfs|nfs|nvmeof)-(ctrl|node)plugin-sa$`)

// IsCSIAccount reports whether a ServiceAccount has the name of one that Rook's operator chart created for CSI until
// Rook 1.19. Castellan's chart keeps those ServiceAccounts while they are used.
func IsCSIAccount(name string) bool { return csiAccount.MatchString(name) }

// IsCSISetting reports whether a key is one of the operator settings from which Rook built its plugins or
// Drivers until 1.19.
func IsCSISetting(key string) bool {
	return strings.HasPrefix(key, "CSI_") || strings.HasPrefix(key, "ROOK_CSI") || key == "ROOK_USE_CSI_OPERATOR"
}

// AlphaCRDs returns the CRDs of csi.ceph.io that have stored v1alpha1, as those of Rook 1.15 to 1.17 do.
// Kubernetes refuses to replace them with Castellan's, which have only v1.
func AlphaCRDs(ctx context.Context, live client.Reader) ([]client.Object, error) {
	var found []client.Object
	for _, plural := range []string{"cephconnections", "clientprofilemappings", "clientprofiles", "drivers", "operatorconfigs"} {
		crd := &unstructured.Unstructured{}
		crd.SetAPIVersion("apiextensions.k8s.io/v1")
		crd.SetKind("CustomResourceDefinition")

		_, err := kube.Get(ctx, live, kit.Key{Name: plural + "." + csiv1.SchemeGroupVersion.Group}, crd)
		if kube.IgnoreUninstalled(err) != nil {
			return nil, err
		}

		stored, _, _ := unstructured.NestedStringSlice(crd.Object, "status", "storedVersions")
		if slices.Contains(stored, "v1alpha1") {
			found = append(found, crd)
		}
	}
	return found, nil
}

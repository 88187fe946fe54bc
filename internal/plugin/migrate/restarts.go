package migrate

import (
	"cmp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// addRestart adds a workload and its pods to r.Restarts, unless why is "".
func (in *Installation) addRestart(r *Report, workload client.Object, selector *metav1.LabelSelector, why string) {
	if why == "" || kube.Skipped(workload) {
		return
	}

	restart := Finding{Object: kit.Name(workload), Message: why}
	for _, pod := range in.objectsOf[*corev1.Pod](workload.GetNamespace()) {
		if labels.ValidatedSetSelector(selector.MatchLabels).Matches(labels.Set(pod.Labels)) {
			restart.Pods = append(restart.Pods, pod.Name)
		}
	}
	r.Restarts = append(r.Restarts, restart)
}

// checkDaemons adds to r.Restarts the daemons of a cluster that adoption would restart. It uses the operator's own rule.
func (in *Installation) checkDaemons(cl *cephv1.CephCluster, r *Report) {
	osds := in.osdResolver(cl)
	for _, d := range in.objectsOf[*appsv1.Deployment](cl.Namespace) {
		if want := in.desiredContainer(cl, osds, d); want.Name != "" && rollout.Foreign(d) {
			want.Image = cmp.Or(want.Image, cl.Spec.CephVersion.Image)
			in.addRestart(r, d, d.Spec.Selector, rollout.AdoptionRestart(want, d))
		}
	}
}

// desiredContainer returns what the owner of a Deployment asks of its daemon's container. The name is ""
// if it is not a daemon, and the image is "" for that of the cluster.
func (in *Installation) desiredContainer(cl *cephv1.CephCluster, osds *selection.Resolver, d *appsv1.Deployment) corev1.Container {
	daemon := names.DaemonOfApp(d.Labels["app"])
	if daemon.Type == names.OSD {
		o := selection.OSD{Host: d.Labels[names.FailureDomainLabel], Class: d.Labels[names.DeviceClassLabel], Live: d}
		if d.Labels[names.PVCLabel] != "" {
			o.Record.Volumes = &wire.Volumes{Set: d.Labels[names.DeviceSetLabel]}
		}
		return corev1.Container{Name: daemon.Container, Resources: osds.Settings(o).Pod.Resources}
	}

	// A daemon without an owner kind, such as a mon, has its resources in the CephCluster. The others, such as an MDS,
	// have theirs in the resource that controls the Deployment, at the path daemon.Spec.
	if daemon.OwnerKind == "" {
		return corev1.Container{Name: daemon.Container, Resources: cl.Spec.Resources[string(daemon.Type)]}
	}
	i := slices.IndexFunc(in.resources, func(owner client.Object) bool { return metav1.IsControlledBy(d, owner) })
	if i < 0 {
		return corev1.Container{}
	}

	// The conversions cannot fail, because the owner was decoded from JSON.
	var own corev1.Container
	owner, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(in.resources[i])
	settings, _, _ := unstructured.NestedMap(owner, strings.Split(daemon.Spec, ".")...)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(map[string]any{"image": settings["image"], "resources": settings["resources"]}, &own)

	if daemon.Type == names.NVMeOF { // its default image is not the cluster's
		own.Image = cmp.Or(own.Image, d.Spec.Template.Spec.Containers[0].Image)
	}
	own.Name = daemon.Container
	return own
}

// checkDriver builds a driver's workloads as the operator would, and compares them with the live ones.
func (in *Installation) checkDriver(d *csiv1.Driver, r *Report) {
	controller := in.objectNamed[*appsv1.Deployment](d.Namespace, d.Name+"-ctrlplugin")
	node := in.objectNamed[*appsv1.DaemonSet](d.Namespace, d.Name+"-nodeplugin")
	if controller == nil || node == nil {
		r.Unfinished.warn(d, "its pods do not exist; Castellan will create them")
		return
	}

	// ceph-csi-operator ignores some fields. Adoption edits the Driver so that it describes what the pods really do.
	kept := in.running(d).Keep()
	if len(kept.Edits) > 0 {
		r.Unsupported.warn(d, "its pods differ from its spec, which therefore gets {%s}; if your files set these fields, change them there too",
			strings.Join(kept.Edits, ", "))
	}

	// The check assumes that each plugin gets the first of its possible ServiceAccounts.
	input := in.driverInput(d)
	controllerAccounts, nodeAccounts := layout.AccountCandidates(input,
		controller.Spec.Template.Spec.ServiceAccountName, node.Spec.Template.Spec.ServiceAccountName)
	input.Spec.ControllerPlugin.ServiceAccountName = &controllerAccounts[0]
	input.Spec.NodePlugin.ServiceAccountName = &nodeAccounts[0]
	in.checkServiceAccount(d, controllerAccounts[0], r)
	in.checkServiceAccount(d, nodeAccounts[0], r)

	var want *layout.Objects
	var err error
	input.VolumeCondition, err = layout.VolumeCondition(d.Annotations)
	if err == nil {
		want, err = layout.Build(input)
	}
	if err != nil {
		r.Unsupported.block(d, "%v", err)
		return
	}

	in.compareWorkload(r, controller, controller.Spec.Selector, want.Deployment.Spec.Template, controller.Spec.Template)
	rolls := want.DaemonSet.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType
	if rolls && layout.Difference(want.DaemonSet.Spec.Template, node.Spec.Template) != "" {
		in.addBlockers(d.Name, r)
	}

	for _, ds := range []*appsv1.DaemonSet{want.DaemonSet, want.AddonsDaemonSet} {
		if ds == nil {
			continue
		}
		if live := in.objectNamed[*appsv1.DaemonSet](d.Namespace, ds.Name); live != nil {
			in.compareWorkload(r, live, live.Spec.Selector, ds.Spec.Template, live.Spec.Template)
		}
	}
}

// compareWorkload reports how a driver's desired pods differ from the live ones: as a restart if adoption replaces the
// pods, or else as a warning about their next update.
func (in *Installation) compareWorkload(r *Report, workload client.Object, selector *metav1.LabelSelector, want, live corev1.PodTemplateSpec) {
	if why := layout.Difference(want, live); why != "" {
		in.addRestart(r, workload, selector, why)
	} else if changes := layout.Changes(want, live); len(changes) > 0 {
		r.Unsupported.warn(workload, "its pods stay, but with their next update, %s", layout.Describe(changes))
	}
}

// running returns a Driver with its defaults, its images and its workloads.
func (in *Installation) running(d *csiv1.Driver) former.Running {
	defaults := in.driverDefaults()

	var images []map[string]string
	if defaults != nil && defaults.ImageSet != nil {
		images = append(images, in.configMapData(in.namespace, defaults.ImageSet.Name))
	}
	if d.Spec.ImageSet != nil {
		images = append(images, in.configMapData(d.Namespace, d.Spec.ImageSet.Name))
	}

	return former.Running{
		Driver: d, Defaults: defaults, Images: layout.Overlay(images...),
		Controller: in.objectNamed[*appsv1.Deployment](d.Namespace, d.Name+"-ctrlplugin"),
		Node:       in.objectNamed[*appsv1.DaemonSet](d.Namespace, d.Name+"-nodeplugin"),
	}
}

// driverInput returns the settings and images that a Driver has once it is adopted, also before the switch.
func (in *Installation) driverInput(d *csiv1.Driver) layout.Input {
	running := in.running(d)
	kept := running.Keep()
	if kept.ImageSet != nil {
		running.Images = kept.ImageSet.Data
	}
	return layout.Input{
		Name: d.Name, Namespace: d.Namespace, Spec: layout.Merge(kept.Driver.Spec, running.Defaults), Images: running.Images,
		OperatorImage: "castellan", // only init containers use it, and they are not compared
	}
}

// driverDefaults returns the defaults of the OperatorConfig, or nil.
func (in *Installation) driverDefaults() *csiv1.DriverSpec {
	config := in.objectNamed[*csiv1.OperatorConfig](in.namespace, csiv1.OperatorConfigDefaultName)
	return ptr.Deref(config, csiv1.OperatorConfig{}).Spec.DriverSpecDefaults
}

package migrate

import (
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
)

// checkFinish reports what the last steps would take from running pods, and what they leave behind.
func (in *Installation) checkFinish(r *Report) {
	// Would removing the value "migration" delete the ServiceAccounts of old CSI pods that still run? Under Helm and Flux it
	// does not, because the chart looks the pods up and keeps their accounts. With manifests, nothing deletes an account.
	prunesAccounts := in.tool() != withManifests && in.tool() != withFlux && !managedByHelm(in.operators[0].Object)

	for _, d := range in.objectsOf[*csiv1.Driver](in.namespace) {
		// The last steps replace the node plugin's pods, unless its update strategy leaves that to the user.
		node := in.objectNamed[*appsv1.DaemonSet](d.Namespace, d.Name+"-nodeplugin")
		if node != nil && node.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType {
			in.addBlockers(d.Name, r)
		}
		if prunesAccounts {
			in.checkFormerAccounts(d, &r.Unfinished)
		}
	}
	in.checkOperatorConfig(&r.Unsupported)
}

// stepsLeft names the objects which show that one of the last steps has not been taken.
func (in *Installation) stepsLeft() findings {
	left := findings{}
	drivers := in.drivers()
	for _, name := range slices.Sorted(maps.Keys(drivers)) {
		d := drivers[name]
		switch {
		case d.Labels["app.kubernetes.io/name"] != string(driversChart):
			left.warn(d, "install the chart %s, which does not manage it yet", driversChart)
		case in.holdsImages(d):
			left.warn(d, "give it the image set %s, or its images are never updated", former.ChartImageSet)
		case in.hasFormerPods(d):
			left.warn(d, "its pods are still those of the former operator; remove the annotation %s from its workloads", names.AdoptedAnnotation)
		}
	}

	config := in.objectNamed[*corev1.ConfigMap](in.namespace, settings.ConfigMap)
	if config != nil && config.Annotations[names.MigrationAnnotation] != "" {
		left.warn(config, "remove the value migration of the chart %s", operatorChart)
	}

	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		if managedByHelm(cl) && cl.Labels[names.ChartLabel] == "" {
			left.warn(cl, "switch its chart %s", clusterChart)
		}
	}
	return left
}

// hasFormerPods reports whether a workload of a Driver is adopted, or Castellan has not created its node plugin yet.
func (in *Installation) hasFormerPods(d *csiv1.Driver) bool {
	node := in.objectNamed[*appsv1.DaemonSet](d.Namespace, d.Name+"-nodeplugin")
	if node == nil || node.Annotations[names.AdoptedAnnotation] != "" {
		return true
	}

	controller := in.objectNamed[*appsv1.Deployment](d.Namespace, d.Name+"-ctrlplugin")
	return controller != nil && controller.Annotations[names.AdoptedAnnotation] != ""
}

// checkRemains gives advice on a finished migration: about drivers with old images, and clusters that may still use Rook's
// chart. Neither counts as a step that is left, because the user may have chosen it.
func (in *Installation) checkRemains(f *findings) {
	newest := layout.BuiltInImages()[layout.ImagePlugin]
	for _, d := range in.objectsOf[*csiv1.Driver](in.namespace) {
		if running := in.driverInput(d).Images[layout.ImagePlugin]; layout.OlderRelease(running, newest) {
			f.advise(d, "your values or its image set hold it at %s, and the default is %s; upgrade one minor release at a time: %s", running, newest, stepwiseUpgrade)
		}
	}

	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		if in.fromHelmTemplate(cl) && cl.Labels[names.ChartLabel] == "" {
			f.advise(cl, "if it comes from Rook's chart %s, switch that chart too", clusterChart)
		}
	}
}

// holdsImages reports whether a Driver has, or will get, an image set that adoption creates and no chart updates.
func (in *Installation) holdsImages(d *csiv1.Driver) bool {
	set := in.driverInput(d).Spec.ImageSet
	return in.tool() != withManifests && set != nil && former.IsKeptImageSet(set.Name)
}

// checkFormerAccounts reports the pods that still use a ServiceAccount of Rook which their Driver no longer names.
// With the update strategy OnDelete, the Driver is Ready all the same.
func (in *Installation) checkFormerAccounts(d *csiv1.Driver, f *findings) {
	spec := layout.Merge(d.Spec, in.running(d).Defaults)
	for _, pod := range in.objectsOf[*corev1.Pod](d.Namespace) {
		workload, ofDriver := strings.CutPrefix(pod.Labels["app"], d.Name+"-")
		used := pod.Spec.ServiceAccountName
		if !ofDriver || !in.isChartAccount(used) || pod.DeletionTimestamp != nil {
			continue
		}

		named := ptr.Deref(spec.NodePlugin.ServiceAccountName, "")
		if workload == "ctrlplugin" {
			named = ptr.Deref(spec.ControllerPlugin.ServiceAccountName, "")
		}
		if named != "" && named != used {
			f.block(pod, "it still uses ServiceAccount %s, which is pruned with the value migration; "+
				"wait for the rollout or, with the update strategy OnDelete, drain its node and delete the pod", used)
		}
	}
}

// checkOperatorConfig advises deleting an OperatorConfig that does not belong to the drivers chart, once no Driver needs it.
// Letting the chart take it over would not help, because an apply leaves the fields that Rook has written.
func (in *Installation) checkOperatorConfig(f *findings) {
	config := in.objectNamed[*csiv1.OperatorConfig](in.namespace, csiv1.OperatorConfigDefaultName)
	if config == nil || config.Labels["app.kubernetes.io/name"] == string(driversChart) {
		return
	}

	for _, d := range in.objectsOf[*csiv1.Driver]("") {
		ownImages := in.configMapData(d.Namespace, ptr.Deref(d.Spec.ImageSet, corev1.LocalObjectReference{}).Name)
		if layout.NeedsDefaults(in.driverInput(d), d.Spec, ownImages) {
			return
		}
	}

	f.warn(config, "no Driver needs it any more, but it would bring back a setting that you remove from a Driver; unless your own files have it, "+
		"run `kubectl -n %s delete operatorconfigs.csi.ceph.io %s`", config.Namespace, config.Name)
}

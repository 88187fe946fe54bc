package csi

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// planNodePlugin returns the DaemonSet and the CSIDriver that a Driver gets.
func planNodePlugin(driver *csiv1.Driver, plugin *appsv1.DaemonSet, registered *storagev1.CSIDriver) (*appsv1.DaemonSet, *storagev1.CSIDriver) {
	state := driverState{nodeCount: 3, opt: Options{OperatorImage: "castellan"}, daemonSet: plugin, csiDriver: registered}
	plugin, registered = nil, nil
	for _, object := range (&driverController{}).Plan(driver, state).Apply {
		switch object := object.(type) {
		case *appsv1.DaemonSet:
			plugin = object
		case *storagev1.CSIDriver:
			registered = object
		}
	}
	return plugin, registered
}

func TestOnlyNewNodePluginsOutlastTaintsAndMemoryPressure(t *testing.T) {
	driver := &csiv1.Driver{Namespace: "ns", Name: "rbd.csi.ceph.com"}
	expect := func(when string, plugin *appsv1.DaemonSet, registered *storagev1.CSIDriver, want bool) {
		t.Helper()
		plugin, _ = planNodePlugin(driver, plugin, registered)
		pod := plugin.Spec.Template.Spec
		toleratesAll := len(pod.Tolerations) == 1 && pod.Tolerations[0] == corev1.Toleration{Operator: corev1.TolerationOpExists}
		if toleratesAll != want || (pod.PriorityClassName == "system-node-critical") != want {
			t.Errorf("%s: the tolerations are %v and the class is %q, want the defaults: %t", when, pod.Tolerations, pod.PriorityClassName, want)
		}
	}

	plugin, registered := planNodePlugin(driver, nil, nil)
	expect("a new driver", nil, nil, true)
	expect("after its CSIDriver was deleted", plugin, nil, true)
	expect("after its DaemonSet was deleted", nil, registered, true)

	driver.Spec.NodePlugin = &csiv1.NodePluginSpec{PriorityClassName: new(""), Tolerations: []corev1.Toleration{}}
	expect("with empty values", plugin, registered, false)

	plugin, _ = planNodePlugin(driver, plugin, registered)
	driver.Spec.NodePlugin = nil
	delete(plugin.Annotations, names.SafeDefaultsAnnotation)
	delete(registered.Annotations, names.SafeDefaultsAnnotation)
	expect("an older driver", plugin, registered, false)
	expect("an older driver without its CSIDriver", plugin, nil, false)
	expect("an older driver without its DaemonSet", nil, registered, false)
}

package migrate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// These tests adopt the Drivers of ceph-csi-operator. Where a Driver's pods differ from its spec, adoption changes the spec, so that
// the next pods do what the current ones do.

func adoptedDriver() *csiv1.Driver { return &csiv1.Driver{ObjectMeta: meta(rbdDriver)} }
func adoptedController() *appsv1.Deployment {
	return &appsv1.Deployment{ObjectMeta: meta(rbdDriver + "-ctrlplugin")}
}

// driverSetup says how an RBD Driver differs from the usual one.
type driverSetup struct {
	// defaults and spec are patches of the OperatorConfig's driverSpecDefaults and of the Driver's spec. They do not reach the pods.
	defaults, spec string
	// podEdits are pairs of old and new text for the manifest of the Driver's workloads.
	podEdits []string
}

// withDriver returns Rook with an RBD Driver that ceph-csi-operator runs, and no CephCluster.
func withDriver(t *testing.T, setup driverSetup) *fixture {
	f := newFixture(t)
	f.install("operator")
	f.Driver("ceph-csi-", setup.podEdits...)
	f.patch(&csiv1.OperatorConfig{ObjectMeta: meta(csiv1.OperatorConfigDefaultName)}, "spec: {driverSpecDefaults: {"+setup.defaults+"}}")
	f.patch(adoptedDriver(), "spec: {"+setup.spec+"}")
	return f
}

// renewDriverPods has the operator replace the adopted pods, and returns what that changes.
func (f *fixture) renewDriverPods() string {
	controller := f.get(adoptedController())
	node := f.get(newNodePlugin())
	const renew = `metadata: {annotations: {` + names.AdoptedAnnotation + `: null}}`
	f.patch(adoptedController(), renew)
	f.patch(newNodePlugin(), renew)
	f.reconcile()
	return layout.Describe(slices.Concat(
		layout.Changes(f.get(adoptedController()).Spec.Template, controller.Spec.Template),
		layout.Changes(f.get(newNodePlugin()).Spec.Template, node.Spec.Template)))
}

func TestAdoptedDriverKeepsWhatItsPodsDo(t *testing.T) {
	const storageNodes = `affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution:
  {nodeSelectorTerms: [{matchExpressions: [{key: role, operator: In, values: [storage]}]}]}}}`
	// flag returns the edit that adds an argument to the controller's plugin.
	flag := func(arg string) []string {
		return []string{"- --controllerserver=true", "- --controllerserver=true\n            - " + arg}
	}

	for name, c := range map[string]struct {
		defaults, spec string
		pods           []string
		// kept is what the check must announce as the change to the Driver's spec.
		kept string
	}{
		"nothing was ignored":             {},
		"the pod network":                 {defaults: "controllerPlugin: {hostNetwork: true}", kept: "controllerPlugin.hostNetwork: false"},
		"all nodes, despite the Driver":   {spec: "nodePlugin: {" + storageNodes + "}", kept: "nodePlugin.affinity: null"},
		"all nodes, despite the defaults": {defaults: "nodePlugin: {" + storageNodes + "}", kept: `nodePlugin.affinity: {"nodeAffinity":{}}`},
		"no topology":                     {defaults: "nodePlugin: {topology: {domainLabels: [zone]}}", kept: `nodePlugin.topology: {"domainLabels":[]}`},
		"no limits":                       {defaults: "nodePlugin: {resources: {plugin: {limits: {memory: 1Mi}}}}", kept: "nodePlugin.resources.plugin: {}"},
		"the strategy":                    {defaults: "controllerPlugin: {deploymentStrategy: {type: RollingUpdate}}", kept: `controllerPlugin.deploymentStrategy: {"type":"Recreate"}`},
		"a flag without a field": {
			defaults: "controllerPlugin: {containerExtraArgs: {csi-rbdplugin: [--instanceid=a]}}",
			pods:     flag("--instanceid=a\n            - --setmetadata=true"),
			kept:     `controllerPlugin.containerExtraArgs: {"csi-rbdplugin":["--instanceid=a","--setmetadata=true"]}`,
		},
		"a flag with a field":          {pods: flag("--clustername=east"), kept: `clusterName: "east"`},
		"the former built-in versions": {defaults: "imageSet: null", kept: `imageSet: {"name":"rook-csi-images-` + rbdDriver + `"}`},
	} {
		t.Run(name, func(t *testing.T) {
			f := withDriver(t, driverSetup{defaults: c.defaults, spec: c.spec, podEdits: c.pods})
			r := f.report()
			f.equal("predicted restarts", 0, len(r.Restarts))
			if c.kept == "" {
				f.equal("findings", 0, len(r.Unsupported))
			} else {
				f.expectText("the check", fmt.Sprint(r.Unsupported), "gets {"+c.kept+"}")
			}

			before := f.workloads()
			f.reconcile()
			f.equal("restarted", "", f.restarted(before))
			f.equal("what the next pods do differently", "", f.renewDriverPods())
			f.equal("the strategy", appsv1.RecreateDeploymentStrategyType, f.get(adoptedController()).Spec.Strategy.Type)
		})
	}
}

func TestCheckNamesWhatADriverCannotKeep(t *testing.T) {
	f := withDriver(t, driverSetup{
		defaults: "nodePlugin: {annotations: {team: a}}",
		podEdits: []string{"hostPID: true", "hostPID: true\n      nodeSelector: {role: storage}"},
	})
	const changes = "annotation team is set to a; nodeSelector is removed"
	f.expectText("the check", fmt.Sprint(f.report().Unsupported), changes)
	f.reconcile()
	f.equal("what the next pods do differently", changes, f.renewDriverPods())
}

// Adoption keeps the controller off the host network, as its pods were. An edit of the Driver afterwards still applies.
func TestEditsAfterTheAdoptionApply(t *testing.T) {
	f := withDriver(t, driverSetup{defaults: "controllerPlugin: {hostNetwork: true}"})
	f.reconcile()
	f.patch(adoptedDriver(), "spec: {controllerPlugin: {hostNetwork: true}}")
	f.reconcile()
	f.equal("the host network", true, f.get(adoptedController()).Spec.Template.Spec.HostNetwork)
}

// The pods lack the Driver's clusterName because their workloads are paused. Adoption must not remove it from the spec.
func TestPausedWorkloadsUndoNoEdit(t *testing.T) {
	f := withDriver(t, driverSetup{spec: "clusterName: east"})
	const pause = `metadata: {labels: {` + names.DoNotReconcileLabel + `: "true"}}`
	f.patch(adoptedController(), pause)
	f.patch(newNodePlugin(), pause)
	f.reconcile()
	f.equal("the Driver's clusterName", new("east"), f.get(adoptedDriver()).Spec.ClusterName)
}

// The chart's image set has a newer ceph-csi than the pods. Adoption pins the running version until the user removes the pin.
func TestAdoptedDriverChangesItsVersionInAStepOfItsOwn(t *testing.T) {
	var f *fixture
	kittest.Run(t, takeoverScenario(func() *kittest.World {
		f = withDriver(t, driverSetup{podEdits: []string{"- --controllerserver=true", "- --controllerserver=true\n            - --setmetadata=true"}})
		f.patch(configMap(former.ChartImageSet), `data: {plugin: "quay.io/cephcsi/cephcsi:v3.18.1"}`)
		w := f.takeoverWorld()
		w.Check = nil // its rules are for the pods that Rook runs itself
		return w
	}))

	plugin := func() corev1.Container { return f.get(adoptedController()).Spec.Template.Spec.Containers[0] }
	f.equal("the image after the switch", "quay.io/cephcsi/cephcsi:v3.16.0", plugin().Image)
	f.expectText("the conditions", fmt.Sprint(f.get(adoptedDriver()).Status.Conditions), "change spec.imageSet", "older than ceph-csi v3.17")
	f.expectText("the operator's values", fmt.Sprint(f.installation().Values()), "cephcsi:v3.16.0")

	f.patch(adoptedDriver(), "spec: {imageSet: null}")
	f.reconcile()
	f.equal("the image without the pin", "quay.io/cephcsi/cephcsi:v3.18.1", plugin().Image)
	f.equal("it gets a flag that it no longer has", false, slices.Contains(plugin().Args, "--setmetadata=true"))
}

// With ROOK_CREATE_CSI_OPERATOR_RESOURCES=false, the operator creates no ClientProfile, and does not need the CRDs.
func TestWithoutCSIResources(t *testing.T) {
	for name, installed := range map[string]bool{"with the CRDs": true, "without the CRDs": false} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.Core("sdb")
			f.Block()
			f.File()
			profiles := f.list(&csiv1.ClientProfile{})
			for _, p := range profiles {
				f.patch(p, "metadata: {finalizers: null}")
				f.check(f.Client.Delete(t.Context(), p))
			}

			f.operatorSettings = map[string]string{"ROOK_CREATE_CSI_OPERATOR_RESOURCES": "false"}
			f.store.Fail(func(_, kind string, _ types.NamespacedName) error {
				if !installed && (strings.HasPrefix(kind, "ClientProfile") || strings.HasPrefix(kind, "CephConnection")) {
					return &apimeta.NoKindMatchError{GroupKind: schema.GroupKind{Group: "csi.ceph.io", Kind: kind}}
				}
				return nil
			})
			f.reconcile()

			f.store.Fail(nil)
			f.expectReady()
			f.equal("ClientProfiles", 0, len(f.list(&csiv1.ClientProfile{})))
			if conditions := fmt.Sprint(f.get(cluster()).Status.Conditions); strings.Contains(conditions, "CSI") {
				t.Errorf("the conditions are %s, want none about CSI", conditions)
			}
		})
	}
}

func TestConnectionThatIsNoLongerUpdatedIsReported(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	f.reconcile()
	f.operatorSettings = map[string]string{"ROOK_CREATE_CSI_OPERATOR_RESOURCES": "false"}
	f.reconcile()
	f.expectText("the conditions", fmt.Sprint(f.get(cluster()).Status.Conditions), "no longer follows the mons")
}

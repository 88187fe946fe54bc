package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/names"
)

// driver is a Driver with a name of the test's own, since a CSIDriver is cluster
// scoped.
func (world *csiWorld) driver(kind string) *csiv1.Driver {
	prefix := world.ns
	if len(prefix) > 20 {
		prefix = prefix[len(prefix)-20:]
	}
	return &csiv1.Driver{Name: strings.Trim(prefix, "-") + "." + kind + ".csi.ceph.com", Namespace: world.ns}
}

// createServiceAccounts creates the service accounts of a driver.
func (world *csiWorld) createServiceAccounts(kind string) {
	world.Helper()
	for _, part := range []string{"ctrlplugin", "nodeplugin"} {
		world.create(&corev1.ServiceAccount{Name: "ceph-csi-operator-" + kind + "-" + part + "-sa"})
	}
}

// waitForObject waits until an object of the driver's namespace exists.
func (world *csiWorld) waitForObject[T client.Object](name string, obj T) T {
	world.Helper()
	world.eventually(name, func() string {
		if err := world.Get(world.Context(), types.NamespacedName{Namespace: world.ns, Name: name}, obj); err != nil {
			return err.Error()
		}
		return ""
	})
	return obj
}

// markPodsReady writes the status of a driver's Deployment and DaemonSet, as Kubernetes would once their pods run.
func (world *csiWorld) markPodsReady(d *csiv1.Driver) {
	world.Helper()
	deploy := world.waitForObject(d.Name+"-ctrlplugin", &appsv1.Deployment{})
	n := *deploy.Spec.Replicas
	deploy.Status = appsv1.DeploymentStatus{ObservedGeneration: deploy.Generation, Replicas: n, UpdatedReplicas: n, ReadyReplicas: n, AvailableReplicas: n}
	if err := world.Status().Update(world.Context(), deploy); err != nil {
		world.Fatal(err)
	}

	node := world.waitForObject(d.Name+"-nodeplugin", &appsv1.DaemonSet{})
	node.Status = appsv1.DaemonSetStatus{ObservedGeneration: node.Generation, DesiredNumberScheduled: 3, CurrentNumberScheduled: 3, UpdatedNumberScheduled: 3, NumberReady: 3, NumberAvailable: 3}
	if err := world.Status().Update(world.Context(), node); err != nil {
		world.Fatal(err)
	}
}

// The condition follows the driver's image, without a change of the replication or the Driver.
func TestReplicationReportsAnOldDriver(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	r := world.replication("r", replicationSpec{local: "p", remote: "remote"})
	world.create(r)
	world.waitForCondition(r, names.ConditionDriverSupported, metav1.ConditionUnknown, "NoDriver")

	images := &corev1.ConfigMap{Name: "images", Data: map[string]string{layout.ImagePlugin: "cephcsi:v3.17.0"}}
	driver := world.driver("rbd")
	driver.Spec.ImageSet = &corev1.LocalObjectReference{Name: images.Name}
	world.createServiceAccounts("rbd")
	world.create(images, driver)
	world.waitForCondition(r, names.ConditionDriverSupported, metav1.ConditionFalse, "DriverTooOld")
	world.waitForPhase("r", accepted)

	world.update(images, func(cm *corev1.ConfigMap) { cm.Data[layout.ImagePlugin] = "cephcsi:v3.18.0" })
	world.waitForCondition(r, names.ConditionDriverSupported, metav1.ConditionTrue, "DriverRecent")

	world.delete(driver)
	world.waitForCondition(r, names.ConditionDriverSupported, metav1.ConditionUnknown, "NoDriver")
}

func TestDriverLifecycle(t *testing.T) {
	world := newCSIWorld(t)
	driver := world.driver("rbd")
	world.create(driver)
	ready := world.waitForCondition(driver, names.ConditionReady, metav1.ConditionFalse, csi.ReasonServiceAccountNotFound)
	if !strings.Contains(ready.Message, "ceph-csi-operator-rbd-ctrlplugin-sa and ceph-csi-operator-rbd-nodeplugin-sa") {
		t.Errorf("the missing accounts are not named: %s", ready.Message)
	}

	// With its ServiceAccounts, the Driver rolls out and becomes ready.
	world.createServiceAccounts("rbd")
	world.update(driver, func(driver *csiv1.Driver) { driver.Spec.Liveness = &csiv1.LivenessSpec{MetricsPort: 9090} })
	// The previous generation can be RollingOut too, and markPodsReady must see the updated workloads.
	world.eventually("the edit is applied", func() string {
		if ready := world.waitForCondition(driver, names.ConditionReady, metav1.ConditionFalse, csi.ReasonRollingOut); ready.ObservedGeneration != driver.Generation {
			return "the condition is of an earlier generation"
		}
		return ""
	})
	world.waitForObject(strings.ReplaceAll(driver.Name, ".", "-")+"-liveness", &corev1.Service{})
	world.waitForObject(driver.Name+"-ctrlplugin", &networkingv1.NetworkPolicy{})
	world.markPodsReady(driver)
	world.waitForCondition(driver, names.ConditionReady, metav1.ConditionTrue, "ReconcileSucceeded")
	if driver.Status.Phase != "Ready" || *driver.Status.NodePlugin != (csiv1.PodCount{Desired: 3, Updated: 3, Available: 3}) || driver.Status.ObservedGeneration != driver.Generation {
		t.Errorf("status = %+v, want Ready with 3 available node plugins, for the current generation", driver.Status)
	}
	world.expectNoWritesFor(time.Second)

	// Removing an option deletes its objects.
	world.update(driver, func(driver *csiv1.Driver) {
		driver.Spec.Liveness = nil
		driver.Spec.ControllerPlugin = &csiv1.ControllerPluginSpec{HostNetwork: new(true)}
	})
	world.waitUntilGone(&corev1.Service{Name: strings.ReplaceAll(driver.Name, ".", "-") + "-liveness", Namespace: world.ns})
	world.waitUntilGone(&networkingv1.NetworkPolicy{Name: driver.Name + "-ctrlplugin", Namespace: world.ns})

	// attachRequired of a CSIDriver cannot be changed.
	csiDriver := &storagev1.CSIDriver{}
	if err := world.Get(world.Context(), types.NamespacedName{Name: driver.Name}, csiDriver); err != nil {
		t.Fatal(err)
	}
	world.update(driver, func(driver *csiv1.Driver) { driver.Spec.AttachRequired = new(false) })
	world.eventually("the CSIDriver", func() string {
		again := &storagev1.CSIDriver{}
		if err := world.Get(world.Context(), types.NamespacedName{Name: driver.Name}, again); err != nil {
			return err.Error()
		}
		if again.UID == csiDriver.UID || *again.Spec.AttachRequired {
			return fmt.Sprintf("attachRequired = %v, want a new CSIDriver with false", *again.Spec.AttachRequired)
		}
		return ""
	})

	// The CSIDriver is deleted with the Driver.
	world.delete(driver)
	world.waitUntilGone(driver)
	world.waitUntilGone(&storagev1.CSIDriver{Name: driver.Name})
}

// TestDriverStrategies goes back and forth between update strategies, whose fields
// exclude one another.
func TestDriverStrategies(t *testing.T) {
	world := newCSIWorld(t)
	world.createServiceAccounts("cephfs")
	driver := world.driver("cephfs")
	world.create(driver)
	for _, s := range []*appsv1.DeploymentStrategy{
		{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(0)), MaxUnavailable: new(intstr.FromInt32(1))}},
		nil,
		{Type: appsv1.RollingUpdateDeploymentStrategyType},
		{Type: appsv1.RecreateDeploymentStrategyType},
	} {
		want := appsv1.RecreateDeploymentStrategyType
		if s != nil {
			want = s.Type
		}
		world.update(driver, func(driver *csiv1.Driver) {
			driver.Spec.ControllerPlugin = &csiv1.ControllerPluginSpec{DeploymentStrategy: s}
		})
		world.eventually("the strategy", func() string {
			deploy := world.waitForObject(driver.Name+"-ctrlplugin", &appsv1.Deployment{})
			if got := deploy.Spec.Strategy.Type; got != want {
				return fmt.Sprintf("%s, want %s", got, want)
			}
			return ""
		})
	}

	for _, want := range []appsv1.DaemonSetUpdateStrategyType{appsv1.OnDeleteDaemonSetStrategyType, appsv1.RollingUpdateDaemonSetStrategyType} {
		world.update(driver, func(driver *csiv1.Driver) {
			driver.Spec.NodePlugin = &csiv1.NodePluginSpec{UpdateStrategy: &appsv1.DaemonSetUpdateStrategy{Type: want}}
		})
		world.eventually("the strategy of nodes", func() string {
			if got := world.waitForObject(driver.Name+"-nodeplugin", &appsv1.DaemonSet{}).Spec.UpdateStrategy.Type; got != want {
				return fmt.Sprintf("%s, want %s", got, want)
			}
			return ""
		})
	}
}

// TestDriverDefaultsAndImages checks that the defaults of the OperatorConfig and the image sets reach the pods, also
// when they change.
func TestDriverDefaultsAndImages(t *testing.T) {
	world := newCSIWorld(t)
	world.createServiceAccounts("nfs")
	operatorConfig := &csiv1.OperatorConfig{Name: csiv1.OperatorConfigDefaultName, Namespace: operatorNamespace}
	operatorConfig.Spec.DriverSpecDefaults = &csiv1.DriverSpec{Log: &csiv1.LogSpec{Verbosity: 4}, ImageSet: &corev1.LocalObjectReference{Name: "low"}}
	defaultImages := &corev1.ConfigMap{Name: "low", Namespace: operatorNamespace, Data: map[string]string{"plugin": "low/plugin:1", "resizer": "low/resizer:1"}}
	driverImages := &corev1.ConfigMap{Name: "high", Data: map[string]string{"plugin": "high/plugin:1"}}
	world.create(operatorConfig, driverImages)
	defer func() {
		world.delete(operatorConfig)
		world.delete(defaultImages)
	}()

	// The default image set, "low", does not exist yet.
	driver := world.driver("nfs")
	driver.Spec.ImageSet = &corev1.LocalObjectReference{Name: "high"}
	driver.Spec.ControllerPlugin = &csiv1.ControllerPluginSpec{}
	world.create(driver)
	c := world.waitForCondition(driver, names.ConditionReady, metav1.ConditionFalse, csi.ReasonImageSetNotFound)
	if !strings.Contains(c.Message, operatorNamespace+"/low") {
		t.Errorf("the missing image set is not named: %s", c.Message)
	}
	world.waitForCondition(operatorConfig, names.ConditionReady, metav1.ConditionFalse, csi.ReasonImageSetNotFound)

	// The Driver's own image set takes precedence, and the default one supplies the other images.
	world.create(defaultImages)
	world.waitForCondition(operatorConfig, names.ConditionReady, metav1.ConditionTrue, "InUse")
	world.waitForPodSettings(driver, podSettings{pluginImage: "high/plugin:1", resizerImage: "low/resizer:1", arg: "--v=4"})
	world.update(driverImages, func(cm *corev1.ConfigMap) { cm.Data["plugin"] = "high/plugin:2" })
	world.waitForPodSettings(driver, podSettings{pluginImage: "high/plugin:2", resizerImage: "low/resizer:1", arg: "--v=4"})
	world.update(operatorConfig, func(operatorConfig *csiv1.OperatorConfig) { operatorConfig.Spec.DriverSpecDefaults.Log.Verbosity = 2 })
	world.waitForPodSettings(driver, podSettings{pluginImage: "high/plugin:2", resizerImage: "low/resizer:1", arg: "--v=2"})

	// Any other OperatorConfig is not used.
	other := &csiv1.OperatorConfig{Name: "other"}
	world.create(other)
	world.waitForCondition(other, names.ConditionReady, metav1.ConditionFalse, "NotInUse")
}

// podSettings are two images of an NFS controller plugin, and an argument that all its containers must have.
type podSettings struct{ pluginImage, resizerImage, arg string }

func (world *csiWorld) waitForPodSettings(d *csiv1.Driver, want podSettings) {
	world.Helper()
	world.eventually("the pods of "+d.Name, func() string {
		deploy := world.waitForObject(d.Name+"-ctrlplugin", &appsv1.Deployment{})
		got := map[string]string{}
		for _, c := range deploy.Spec.Template.Spec.Containers {
			got[c.Name] = c.Image
			if !slices.Contains(c.Args, want.arg) {
				return fmt.Sprintf("%s has the arguments %v, want %s among them", c.Name, c.Args, want.arg)
			}
		}
		if got["csi-nfsplugin"] != want.pluginImage || got["csi-resizer"] != want.resizerImage {
			return fmt.Sprintf("the images are %v, want %+v", got, want)
		}
		return ""
	})
}

// A Driver with an unusable name is refused by the API server, or reported as invalid.
func TestDriverRefused(t *testing.T) {
	world := newCSIWorld(t)
	for name, want := range map[string]string{
		"zfs.csi.ceph.com":                              "the name of a Driver must be",
		"x.csi.ceph.com":                                "the name of a Driver must be",
		".csi.ceph.com":                                 "metadata.name",
		"two.names.xrbd.csi.ceph.com":                   "the name of a Driver must be",
		strings.Repeat("x", 36) + ".nvmeof.csi.ceph.co": "the name of a Driver must be",
	} {
		err := world.Create(world.Context(), &csiv1.Driver{Name: name, Namespace: world.ns})
		if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("creating Driver %s: %v, want it invalid with %q", name, err, want)
		}
	}

	// The API server accepts these names, but the controller finds them too long.
	for _, c := range []struct {
		prefixLength int
		addons       bool
		want         string
	}{
		{prefixLength: 40, want: "leaves 52"},
		{prefixLength: 30, addons: true, want: "leaves 41 with deployCsiAddons"},
	} {
		long := &csiv1.Driver{Name: strings.Repeat("x", c.prefixLength) + ".rbd.csi.ceph.com", Spec: csiv1.DriverSpec{DeployCsiAddons: new(c.addons)}}
		world.create(long)
		if got := world.waitForCondition(long, names.ConditionReady, metav1.ConditionFalse, "InvalidSpec"); !strings.Contains(got.Message, c.want) {
			t.Errorf("message = %q, want it to contain %q", got.Message, c.want)
		}
		world.delete(long)
		world.waitUntilGone(long)
	}
}

// A foreign CSIDriver is left alone; one orphaned by a Driver is adopted.
func TestDriverNameTaken(t *testing.T) {
	world, other := newCSIWorld(t), newCSIWorld(t)
	world.createServiceAccounts("rbd")
	first := world.driver("rbd")
	world.create(first)
	world.eventually("the CSIDriver", func() string {
		if err := world.Get(world.Context(), types.NamespacedName{Name: first.Name}, &storagev1.CSIDriver{}); err != nil {
			return err.Error()
		}
		return ""
	})

	// A Driver of the same name in another namespace gets the CSIDriver only once the first Driver is gone.
	second := &csiv1.Driver{Name: first.Name}
	other.createServiceAccounts("rbd")
	other.create(second)
	other.waitForCondition(second, names.ConditionReady, metav1.ConditionFalse, csi.ReasonNameTaken)
	world.delete(first)
	world.waitUntilGone(first)
	other.waitForCondition(second, names.ConditionReady, metav1.ConditionFalse, csi.ReasonRollingOut)
	other.eventually("the CSIDriver", func() string {
		cd := &storagev1.CSIDriver{}
		if err := world.Get(world.Context(), types.NamespacedName{Name: first.Name}, cd); err != nil {
			return err.Error()
		}
		if !strings.Contains(cd.Annotations["csi.ceph.io/ownerref"], other.ns) {
			return cd.Annotations["csi.ceph.io/ownerref"]
		}
		return ""
	})

	// A CSIDriver that no Driver has made is neither taken nor deleted.
	foreign := &storagev1.CSIDriver{Name: world.driver("nfs").Name}
	if err := world.Create(world.Context(), foreign); err != nil {
		t.Fatal(err)
	}
	third := world.driver("nfs")
	world.create(third)
	world.waitForCondition(third, names.ConditionReady, metav1.ConditionFalse, csi.ReasonNameTaken)
	world.delete(third)
	world.waitUntilGone(third)
	if err := world.Get(world.Context(), client.ObjectKeyFromObject(foreign), foreign); err != nil {
		t.Errorf("reading the foreign CSIDriver: %v, want it kept", err)
	}
	world.delete(foreign)
}

// Invalid JSON is reported, not overwritten.
func TestBrokenConfig(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	cm := world.configMap()
	world.update(cm, func(cm *corev1.ConfigMap) { cm.Data["config.json"] = "[{ broken" })
	p := world.profile("p")
	c := world.waitForCondition(p, names.ConditionReady, metav1.ConditionFalse, csi.ReasonConfigInvalid)
	if !strings.HasPrefix(p.Status.Message, "failed to reconcile ConfigMap: ") || !strings.Contains(c.Message, "fix the file") {
		t.Errorf("message = %q and condition = %q, want them to name the ConfigMap and say to fix the file", p.Status.Message, c.Message)
	}
	if got := world.configMap().Data["config.json"]; got != "[{ broken" {
		t.Errorf("the file was written over: %s", got)
	}

	// Once the broken file is removed, it is written again.
	world.update(cm, func(cm *corev1.ConfigMap) { delete(cm.Data, "config.json") })
	world.waitForConfig("p")
	world.waitForCondition(p, names.ConditionReady, metav1.ConditionTrue, csi.ReasonPublished)
}

// A profile reports that its connection is missing, and a connection reports how many profiles use it.
func TestConnectionMissingAndUsed(t *testing.T) {
	world := newCSIWorld(t)
	p := world.profile("p")
	world.create(p)
	world.waitForCondition(p, names.ConditionReady, metav1.ConditionFalse, csi.ReasonConnectionNotFound)
	if want := "failed to reconcile CephConnection: CephConnection 'c' not found"; p.Status.Message != want {
		t.Errorf("message %q, want %q", p.Status.Message, want)
	}

	c := world.connection("c")
	world.create(c)
	world.waitForConfig("p")
	world.eventually("the connection", func() string {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(c), c); err != nil {
			return err.Error()
		}
		if c.Status.ClientProfiles != 1 {
			return c.Status.Message
		}
		return ""
	})

	world.update(c, func(c *csiv1.CephConnection) { c.Spec.Monitors = []string{"10.9.9.9:3300"} })
	world.eventually("the monitors", func() string {
		if text := world.configMap().Data["config.json"]; !strings.Contains(text, "10.9.9.9:3300") {
			return text
		}
		return ""
	})

	// Deleting the connection leaves the record unchanged.
	world.delete(c)
	world.waitForCondition(p, names.ConditionReady, metav1.ConditionFalse, csi.ReasonConnectionNotFound)
	world.waitForConfig("p")
}

// Adoption with the API server's defaulting and field ownership: the generation of a DaemonSet changes
// only with its spec, and the first real change removes the former operator's fields.
func TestAdoptNodePlugin(t *testing.T) {
	world := newCSIWorld(t)
	world.createServiceAccounts("rbd")
	driver := world.driver("rbd")

	// The former operator has left a DaemonSet like ours, with one more volume.
	former, err := layout.Build(layout.Input{Name: driver.Name, Namespace: world.ns, Spec: layout.Merge(driver.Spec, nil), Images: layout.Overlay(), ServiceAccountPrefix: "ceph-csi-operator-"})
	if err != nil {
		t.Fatal(err)
	}
	node := former.DaemonSet
	node.OwnerReferences = nil
	node.Spec.Template.Spec.Volumes = append(node.Spec.Template.Spec.Volumes, corev1.Volume{Name: "former"})
	if err := world.Create(world.Context(), node, client.FieldOwner("manager")); err != nil {
		t.Fatal(err)
	}
	world.create(driver)

	type state struct {
		generation      int64
		hasFormerVolume bool
	}
	adopted := func(want state) func() string {
		return func() string {
			node := world.waitForObject(node.Name, &appsv1.DaemonSet{})
			if len(node.OwnerReferences) == 0 || node.Generation != want.generation || strings.Contains(node.Spec.Template.String(), "former") != want.hasFormerVolume {
				return node.String()
			}
			return ""
		}
	}
	world.eventually("the adoption", adopted(state{generation: 1, hasFormerVolume: true}))
	world.waitForCondition(driver, names.ConditionReady, metav1.ConditionFalse, csi.ReasonRollingOut)

	world.update(driver, func(driver *csiv1.Driver) { driver.Spec.Log = &csiv1.LogSpec{Verbosity: 3} })
	world.eventually("the update", adopted(state{generation: 2, hasFormerVolume: false}))
}

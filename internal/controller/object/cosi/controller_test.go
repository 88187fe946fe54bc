package cosi

import (
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }

func newDriver() *cephv1.CephCOSIDriver {
	return &cephv1.CephCOSIDriver{ObjectMeta: named(app), Spec: cephv1.CephCOSIDriverSpec{DeploymentStrategy: "Always"}}
}

// newFixture runs the controller. served says which kinds the API server has. With nil, it has all.
func newFixture(t testing.TB, served func(schema.GroupVersionKind) (bool, error)) *childtest.Fixture {
	return childtest.New(t, func(r access.Reader) kit.Definition { return Define(r, served) }).RunDeployments()
}

// grantRBAC creates the driver's ServiceAccount.
func grantRBAC() kittest.Act {
	return childtest.Create(&corev1.ServiceAccount{ObjectMeta: named(account)})
}

func setStrategy(s cephv1.COSIDeploymentStrategy) kittest.Act {
	return childtest.Edit(newDriver(), func(d *cephv1.CephCOSIDriver) { d.Spec.DeploymentStrategy = s })
}

func setImage(image string) kittest.Act {
	return childtest.Edit(newDriver(), func(d *cephv1.CephCOSIDriver) { d.Spec.Image = image })
}

// availability expects the driver's condition Available to have the reason.
func availability(reason string) kittest.Act {
	return childtest.Expect(newDriver(), names.ConditionAvailable, reason)
}

// stopped expects that the driver has no Deployment.
func stopped() kittest.Act { return childtest.Gone(&appsv1.Deployment{ObjectMeta: named(app)}) }

func TestLifecycle(t *testing.T) {
	store := &cephv1.CephObjectStore{Namespace: "elsewhere", Name: "store"}
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newFixture(t, nil).World },
		Acts: []kittest.Act{
			grantRBAC(),
			childtest.Create(newDriver()),
			availability(ReasonRunning),
			childtest.Runs(app, driverImage, sidecarImage, "socket serve "+socket, "--driver-prefix=rook-ceph"),

			// The default strategy, Auto, runs the driver only while there is a store in any namespace.
			setStrategy(""),
			availability(ReasonNoObjectStore),
			stopped(),
			childtest.Create(store),
			availability(ReasonRunning),

			// A driver that is disabled on purpose is Ready.
			setStrategy("Never"),
			availability(ReasonDisabled),
			childtest.Expect(newDriver(), "Ready", kit.ReasonSucceeded),
			stopped(),

			// A pod that does not start is reported, and the spec can be corrected.
			setStrategy("Auto"),
			setImage("broken"),
			availability(ReasonNotReady),
			childtest.Edit(newDriver(), func(driver *cephv1.CephCOSIDriver) {
				driver.Spec.Image = "driver:2"
				driver.Spec.ObjectProvisionerImage = "sidecar:2"
				driver.Spec.Placement.Tolerations = []corev1.Toleration{{Key: "taint"}}
				driver.Spec.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
			}),
			availability(ReasonRunning),
			childtest.Runs(app, "driver:2", "sidecar:2", "taint", "memory"),
			childtest.Delete(newDriver()),
			stopped(),
		},
	})
	t.Logf("%d effects, %d runs", len(res.Effects), res.Runs)
}

// The driver starts only once the COSI CRDs and its ServiceAccount exist. If a CRD goes missing later, the running driver is
// left as it is.
func TestPrerequisites(t *testing.T) {
	missing := "BucketClass"
	f := newFixture(t, func(gvk schema.GroupVersionKind) (bool, error) { return gvk.Kind != missing, nil })
	f.Play(t,
		childtest.Create(newDriver()),
		childtest.Expect(newDriver(), "Ready", ReasonCRDsMissing, "BucketClass of objectstorage.k8s.io/v1alpha1"),
		stopped(),
	)
	missing = ""
	f.Play(t,
		setImage("driver:1"),
		availability(ReasonServiceAccountNotFound),
		stopped(),
		grantRBAC(),
		availability(ReasonRunning),
	)
	missing = "Bucket"
	f.Play(t,
		setImage("driver:2"),
		availability(ReasonCRDsMissing),
		childtest.Runs(app, "driver:1"),
	)
}

func TestFailedDiscoveryIsNotAbsence(t *testing.T) {
	failure := errors.New("discovery is down")
	c := controller{newFixture(t, nil).Reader(), func(schema.GroupVersionKind) (bool, error) { return false, failure }}
	driver := newDriver()
	driver.Namespace = childtest.Namespace
	if _, err := c.Observe(t.Context(), driver); !errors.Is(err, failure) {
		t.Errorf("Observe returned %v, want %v", err, failure)
	}
}

func TestBadInput(t *testing.T) {
	elsewhere := newDriver()
	second := newDriver()
	elsewhere.Namespace = "elsewhere"
	second.Name = "second"
	newFixture(t, nil).Play(t,
		grantRBAC(),

		// A driver outside the operator's namespace is refused.
		childtest.Create(elsewhere),
		childtest.Expect(elsewhere, "Ready", "InvalidSpec", "metadata.namespace"),

		// An unrelated Deployment with the driver's name is neither replaced nor deleted.
		childtest.Create(childtest.FormerDeployment(app, "unrelated", map[string]string{"a": "b"})),
		childtest.Create(newDriver()),
		childtest.Expect(newDriver(), "Ready", child.ReasonConflict, "not a COSI driver"),
		setStrategy("Never"),

		// A second driver waits until the first is gone.
		childtest.Create(second),
		childtest.Expect(second, "Ready", child.ReasonConflict, "only one"),
		childtest.Delete(newDriver()),
		childtest.Runs(app, "unrelated"),
		childtest.Expect(second, names.ConditionAvailable, ReasonRunning),
	)
}

// Rook's pod keeps running until the spec changes. Its Deployment then keeps the selector, which is immutable.
func TestAdoptDriver(t *testing.T) {
	former := childtest.FormerDeployment(app, app, map[string]string{"app.kubernetes.io/name": "selected"})
	former.Spec.Template.Spec.Containers[0].Image = driverImage
	newFixture(t, nil).Play(t,
		grantRBAC(),
		childtest.Create(former),
		childtest.Create(newDriver()),
		availability(ReasonRunning),
		childtest.Runs(app, "former"),
		setImage("driver:2"),
		availability(ReasonRunning),
		childtest.Runs(app, "socket serve", "selected"),
		childtest.Delete(newDriver()),
		stopped(),
	)
}

// The administrator allows only the image driver:2.
func TestRefusedImageLeavesDriverRunning(t *testing.T) {
	newFixture(t, nil).Play(t,
		grantRBAC(),
		childtest.Restrict("driver:2"),
		childtest.Create(newDriver()),
		availability(ReasonRunning),
		setImage("other:1"),
		childtest.Expect(newDriver(), "Ready", "InvalidSpec", "spec.image"),
		childtest.Runs(app, driverImage),
		setImage("driver:2"),
		childtest.Runs(app, "driver:2"),
	)
}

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
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }

func newDriver() *cephv1.CephCOSIDriver {
	return &cephv1.CephCOSIDriver{ObjectMeta: named(app), Spec: cephv1.CephCOSIDriverSpec{DeploymentStrategy: "Always"}}
}

func newFixture(t testing.TB, served func(schema.GroupVersionKind) (bool, error)) *ct.Fixture {
	return ct.New(t, func(r access.Reader) kit.Definition { return Define(r, served) }).RunDeployments()
}

func grantRBAC() kittest.Act { return ct.Create(&corev1.ServiceAccount{ObjectMeta: named(account)}) }

func strategy(s cephv1.COSIDeploymentStrategy) kittest.Act {
	return ct.Edit(newDriver(), func(d *cephv1.CephCOSIDriver) { d.Spec.DeploymentStrategy = s })
}

func setImage(image string) kittest.Act {
	return ct.Edit(newDriver(), func(d *cephv1.CephCOSIDriver) { d.Spec.Image = image })
}

func is(reason string) kittest.Act { return ct.Expect(newDriver(), names.ConditionAvailable, reason) }

func stopped() kittest.Act { return ct.Gone(&appsv1.Deployment{ObjectMeta: named(app)}) }

func TestLifecycle(t *testing.T) {
	store := &cephv1.CephObjectStore{ObjectMeta: metav1.ObjectMeta{Namespace: "elsewhere", Name: "store"}}
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newFixture(t, nil).World },
		Acts: []kittest.Act{
			grantRBAC(), ct.Create(newDriver()), is(ReasonRunning), ct.Runs(app, driverImage, sidecarImage, "socket serve "+socket, "--driver-prefix=rook-ceph"),
			strategy(""), is(ReasonNoObjectStore), stopped(),
			ct.Create(store), is(ReasonRunning),
			strategy("Never"), is(ReasonDisabled), ct.Expect(newDriver(), "Ready", kit.ReasonSucceeded), stopped(),
			strategy("Auto"), setImage("broken"), is(ReasonNotReady),
			ct.Edit(newDriver(), func(d *cephv1.CephCOSIDriver) {
				d.Spec.Image, d.Spec.ObjectProvisionerImage, d.Spec.Placement.Tolerations = "driver:2", "sidecar:2", []corev1.Toleration{{Key: "taint"}}
				d.Spec.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
			}),
			is(ReasonRunning), ct.Runs(app, "driver:2", "sidecar:2", "taint", "memory"),
			ct.Delete(newDriver()), stopped(),
		},
	})
	t.Logf("%d effects, %d runs", len(res.Effects), res.Runs)
}

func TestPrerequisites(t *testing.T) {
	missing := "BucketClass"
	f := newFixture(t, func(gvk schema.GroupVersionKind) (bool, error) { return gvk.Kind != missing, nil })
	f.Play(t, ct.Create(newDriver()), ct.Expect(newDriver(), "Ready", ReasonCRDsMissing, "BucketClass of objectstorage.k8s.io/v1alpha1"), stopped())
	missing = ""
	f.Play(t, setImage("driver:1"), is(ReasonServiceAccountNotFound), stopped(), grantRBAC(), is(ReasonRunning))
	missing = "Bucket"
	f.Play(t, setImage("driver:2"), is(ReasonCRDsMissing), ct.Runs(app, "driver:1"))
}

func TestFailedDiscoveryIsNotAbsence(t *testing.T) {
	failure := errors.New("discovery is down")
	c := controller{newFixture(t, nil).Reader(), func(schema.GroupVersionKind) (bool, error) { return false, failure }}
	d := newDriver()
	d.Namespace = ct.Namespace
	if _, err := c.Observe(t.Context(), d); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
}

func TestBadInput(t *testing.T) {
	elsewhere, second := newDriver(), newDriver()
	elsewhere.Namespace, second.Name = "elsewhere", "second"
	newFixture(t, nil).Play(t, grantRBAC(),
		ct.Create(elsewhere), ct.Expect(elsewhere, "Ready", "InvalidSpec", "metadata.namespace"),
		ct.Create(ct.FormerDeployment(app, "unrelated", map[string]string{"a": "b"})),
		ct.Create(newDriver()), ct.Expect(newDriver(), "Ready", child.ReasonConflict, "not a COSI driver"), strategy("Never"),
		ct.Create(second), ct.Expect(second, "Ready", child.ReasonConflict, "only one"),
		ct.Delete(newDriver()), ct.Runs(app, "unrelated"), ct.Expect(second, names.ConditionAvailable, ReasonRunning))
}

func TestAdoptDriver(t *testing.T) {
	former := ct.FormerDeployment(app, app, map[string]string{"app.kubernetes.io/name": "selected"})
	former.Spec.Template.Spec.Containers[0].Image = driverImage
	newFixture(t, nil).Play(t, grantRBAC(), ct.Create(former), ct.Create(newDriver()), is(ReasonRunning), ct.Runs(app, "former"),
		setImage("driver:2"), is(ReasonRunning), ct.Runs(app, "socket serve", "selected"), ct.Delete(newDriver()), stopped())
}

func TestRefusedImageLeavesDriverRunning(t *testing.T) {
	newFixture(t, nil).Play(t, grantRBAC(), ct.Restrict("driver:2"), ct.Create(newDriver()), is(ReasonRunning),
		setImage("other:1"), ct.Expect(newDriver(), "Ready", "InvalidSpec", "spec.image"), ct.Runs(app, driverImage),
		setImage("driver:2"), ct.Runs(app, "driver:2"))
}

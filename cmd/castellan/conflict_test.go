package main

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/conflict"
)

func TestNoWritesWhileAFormerOperatorRuns(t *testing.T) {
	ns, c, ctx := server.Namespace(t), server.Client(t, scheme()), t.Context()
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envCurrentOnly, "true")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	named := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: ns, Name: name, Labels: map[string]string{"app": name}}
	}
	// Rook's pod has outlived its Deployment.
	rook := &corev1.Pod{ObjectMeta: named("rook-ceph-operator"), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i", Args: []string{"ceph", "operator"}}}}}
	cl := &cephv1.CephCluster{ObjectMeta: named("rook-ceph"), Spec: cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: "ceph"}, DataDirHostPath: "/var/lib/" + ns}}
	driver := &csiv1.Driver{ObjectMeta: named("conflict.rbd.csi.ceph.com")}
	for _, obj := range []client.Object{rook, cl, driver} {
		check(c.Create(ctx, obj))
	}
	reports := func(want string) {
		t.Helper()
		eventually(t, "the conditions", func() error {
			check(c.Get(ctx, client.ObjectKeyFromObject(cl), cl))
			check(c.Get(ctx, client.ObjectKeyFromObject(driver), driver))
			a, b := cephv1.FindCondition(cl.Status.Conditions, conflict.Condition), meta.FindStatusCondition(driver.Status.Conditions, conflict.Condition)
			if want == "" && a == nil && b == nil && len(cl.Finalizers) > 0 || want != "" && a != nil && b != nil && strings.Contains(a.Message, want) {
				return nil
			}
			return fmt.Errorf("want %q, got %v and %v", want, a, b)
		})
	}
	f := testFlags(t, ns)
	log := f.log.(*lockedBuffer)
	start(t, f)
	waitReady(t, f)
	reports("Rook (Pod " + ns + "/rook-ceph-operator)")
	check(c.Delete(ctx, rook))
	reports("")

	standby, _, restarted := strings.Cut(log.String(), errConflict.Error())
	if !restarted || !strings.Contains(standby, "standing by") || strings.Count(standby, `"effect":`) != 2 {
		t.Errorf("want a log line and the two conditions as the only effects:\n%s", standby)
	}

	csi := &appsv1.Deployment{ObjectMeta: named("ceph-csi-controller-manager")}
	csi.Spec.Selector, csi.Spec.Template.Labels = &metav1.LabelSelector{MatchLabels: csi.Labels}, csi.Labels
	csi.Spec.Template.Spec.Containers = []corev1.Container{{Name: "manager", Image: "i"}}
	check(c.Create(ctx, csi))
	defer func() { check(c.Delete(ctx, csi)) }() // it would stop the operators of other tests
	reports("ceph-csi-operator (Deployment")
}

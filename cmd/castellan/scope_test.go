package main

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/settings"
)

// The new setting resolves to the same namespaces at first, so the manager keeps running.
func TestWiderScopeIsFollowedWithoutARestart(t *testing.T) {
	const own, later = "rook-ceph", "added-later"
	c, ctx := server.Client(t, scheme()), t.Context()
	applyFile(t, c, "common.yaml")
	cm := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: own, Name: settings.ConfigMap}, Data: map[string]string{envCurrentOnly: "true"}}
	if err := cmp.Or(client.IgnoreNotFound(c.Delete(ctx, cm)), c.Create(ctx, cm)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f, log := testFlags(t, own), logOf(t)
	f.kubeconfig, f.log = accountConfig(t, c, own, "rook-ceph-system"), log
	stop := start(t, f)
	waitReady(t, f)
	driver := &csiv1.Driver{ObjectMeta: metav1.ObjectMeta{Namespace: later, Name: "later.rbd.csi.ceph.com"}}
	cm.Data[envCurrentOnly] = "false"
	if err := cmp.Or(c.Update(ctx, cm), c.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: later}}), c.Create(ctx, driver)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the new namespace", func() error {
		if !strings.Contains(log.String(), later) {
			return errors.New("the log does not say that it has no Role")
		}
		return nil
	})
	stop()
	if err := cmp.Or(c.Delete(ctx, driver), c.Delete(ctx, cm)); err != nil {
		t.Error(err)
	}
}

// The operator starts although it has no Role in a namespace with a Driver, and runs that once it
// gets the one in deploy/.
func TestDriversInSecondNamespace(t *testing.T) {
	const own, second = "rook-ceph", "storage"
	c, ctx := server.Client(t, scheme()), t.Context()
	applyFile(t, c, "common.yaml")
	if err := c.Delete(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: own, Name: settings.ConfigMap}}); client.IgnoreNotFound(err) != nil {
		t.Fatal(err)
	}
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: second, Name: name} }
	connection := &csiv1.CephConnection{ObjectMeta: named("former"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"127.0.0.1:1"}}}
	connection.OwnerReferences = []metav1.OwnerReference{{APIVersion: "csi.ceph.io/v1", Kind: "ClientProfile", Name: "former", UID: "1"}}
	for _, obj := range []client.Object{
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: second}}, connection, &csiv1.Driver{ObjectMeta: named("second.rbd.csi.ceph.com")},
		&corev1.ServiceAccount{ObjectMeta: named("rbd-ctrlplugin-sa")}, &corev1.ServiceAccount{ObjectMeta: named("rbd-nodeplugin-sa")},
	} {
		if err := c.Create(ctx, obj); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f, log := testFlags(t, own), logOf(t)
	f.kubeconfig, f.log = accountConfig(t, c, own, "rook-ceph-system"), log
	stop := start(t, f)
	waitReady(t, f)
	applyFile(t, c, "csi/rbac/operator.yaml")
	eventually(t, "the driver", func() error {
		return cmp.Or(c.Get(ctx, client.ObjectKey{Namespace: second, Name: "second.rbd.csi.ceph.com-nodeplugin"}, &appsv1.DaemonSet{}),
			c.Get(ctx, client.ObjectKey{Namespace: second, Name: clusterconfig.ConfigMapName}, &corev1.ConfigMap{}))
	})
	waitReady(t, f)
	stop()
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "forbidden") || strings.Contains(line, "unknown namespace") {
			t.Error(line)
		}
	}
}

package operator

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// The settings change from the operator's own namespace to all namespaces. The operator has no Role elsewhere, so it watches
// the same namespace as before and the manager keeps running. It must still follow the new setting: it logs the namespace
// that lacks a Role, and says so in the status of the CephCluster there.
func TestWiderScopeIsFollowedWithoutARestart(t *testing.T) {
	testlevel.Integration(t)
	const own, later = "rook-ceph", "added-later"
	c, ctx := server.Client(t, scheme()), t.Context()
	applyFile(t, c, "common.yaml")
	cm := &corev1.ConfigMap{Namespace: own, Name: settings.ConfigMap, Data: map[string]string{envCurrentOnly: "true"}}
	if err := cmp.Or(client.IgnoreNotFound(c.Delete(ctx, cm)), c.Create(ctx, cm)); err != nil {
		t.Fatal(err)
	}

	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f := testFlags(t, own)
	log := logOf(t)
	f.kubeconfig = serviceAccountKubeconfig(t, c, own, "rook-ceph-system")
	f.log = log
	stop := start(t, f)
	waitReady(t, f)

	driver := &csiv1.Driver{Namespace: later, Name: "later.rbd.csi.ceph.com"}
	unserved := &cephv1.CephCluster{Namespace: later, Name: "unserved"}
	cm.Data[envCurrentOnly] = "false"
	if err := cmp.Or(c.Update(ctx, cm), c.Create(ctx, &corev1.Namespace{Name: later}), c.Create(ctx, driver), c.Create(ctx, unserved)); err != nil {
		t.Fatal(err)
	}

	eventually(t, "the new namespace", func() error {
		if !strings.Contains(log.String(), later) {
			return errors.New("the log does not say that it has no Role")
		}
		return nil
	})
	sim.Eventually(t, 2*time.Minute, "the status says why", func() error {
		err := c.Get(ctx, client.ObjectKeyFromObject(unserved), unserved)
		if ready := cephv1.FindCondition(unserved.Status.Conditions, cephv1.ConditionReady); ready == nil || !strings.Contains(ready.Message, "no permissions in namespace "+later) {
			return errors.Join(err, errors.New("its message is "+unserved.Status.Message))
		}
		return err
	})

	stop()
	if err := cmp.Or(c.Delete(ctx, unserved), c.Delete(ctx, driver), c.Delete(ctx, cm)); err != nil {
		t.Error(err)
	}
}

func TestOnlyUnclaimedClustersAreToldWhy(t *testing.T) {
	// Each change but the first is a reason to leave the cluster's status alone.
	for name, change := range map[string]func(*cephv1.CephCluster){
		"untouched": func(*cephv1.CephCluster) {},
		"new":       func(cl *cephv1.CephCluster) { cl.CreationTimestamp = metav1.Now() },
		"phase":     func(cl *cephv1.CephCluster) { cl.Status.Phase = cephv1.ConditionReady },
		"finalizer": func(cl *cephv1.CephCluster) { cl.Finalizers = []string{"cephcluster.ceph.rook.io"} },
		"paused":    func(cl *cephv1.CephCluster) { cl.Labels = map[string]string{"ceph.rook.io/do-not-reconcile": "true"} },
		"condition": func(cl *cephv1.CephCluster) { cl.Status.Conditions[0].Reason = "ClusterCreated" },
	} {
		cl := &cephv1.CephCluster{Status: cephv1.ClusterStatus{Conditions: []cephv1.Condition{{Reason: reasonNotServed}}}}
		change(cl)
		if got, want := unclaimed(cl), name == "untouched"; got != want {
			t.Errorf("%s: unclaimed = %t, want %t", name, got, want)
		}
	}

	// The message for a cluster in namespace "other" depends on the namespaces that the operator is configured to watch.
	for want, namespaces := range map[string][]string{"no permissions": {"own", "other"}, envCurrentOnly: {"own"}, envWatch: {"own", "third"}} {
		if got := whyUnserved("own", "other", scope{namespaces: namespaces}).String(); !strings.Contains(got, want) {
			t.Errorf("configured for %v, the message is %q, want it to contain %q", namespaces, got, want)
		}
	}
}

// The operator starts although it has no Role in a namespace with a Driver. It runs that Driver once it gets the Role in deploy/.
func TestDriversInSecondNamespace(t *testing.T) {
	testlevel.Integration(t)
	const own, second = "rook-ceph", "storage"
	c, ctx := server.Client(t, scheme()), t.Context()
	applyFile(t, c, "common.yaml")
	if err := c.Delete(ctx, &corev1.ConfigMap{Namespace: own, Name: settings.ConfigMap}); client.IgnoreNotFound(err) != nil {
		t.Fatal(err)
	}

	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: second, Name: name} }
	connection := &csiv1.CephConnection{ObjectMeta: named("former"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"127.0.0.1:1"}}}
	connection.OwnerReferences = []metav1.OwnerReference{{APIVersion: "csi.ceph.io/v1", Kind: "ClientProfile", Name: "former", UID: "1"}}
	for _, obj := range []client.Object{
		&corev1.Namespace{Name: second}, connection, &csiv1.Driver{ObjectMeta: named("second.rbd.csi.ceph.com")},
		&corev1.ServiceAccount{ObjectMeta: named("rbd-ctrlplugin-sa")}, &corev1.ServiceAccount{ObjectMeta: named("rbd-nodeplugin-sa")},
	} {
		if err := c.Create(ctx, obj); err != nil {
			t.Fatal(err)
		}
	}

	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f := testFlags(t, own)
	log := logOf(t)
	f.kubeconfig = serviceAccountKubeconfig(t, c, own, "rook-ceph-system")
	f.log = log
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
			t.Errorf("the operator has accessed what it may not or does not cache: %s", line)
		}
	}
}

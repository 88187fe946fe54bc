package csi

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

const uuid = "b0285c97-a0ce-11eb-8c66-0242ac110002"

// The destination is found from the drivers' ConfigMap, and pool names from
// CephBlockPools.
func TestDestination(t *testing.T) {
	w := plugintest.NewWorld(t)
	handle := func(profile, pool string) string {
		return "0001-" + strings.Repeat("0", 2) + hex(len(profile)) + "-" + profile + "-000000000000000" + pool + "-" + uuid
	}
	w.Add(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "ceph-csi-config", Namespace: w.Namespace}, Data: map[string]string{
		"config.json": `[{"clusterID":"` + w.Namespace + `","monitors":["10.0.0.1:3300"],"replicationDestination":` +
			`{"remoteClusterID":"west","rbd":{"remotePoolMapping":{"replicapool":{"poolID":"5"}}}}}]`,
	}})
	pool := &cephv1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Name: "replicapool", Namespace: w.Namespace}}
	pool.Spec.Replicated.Size = 3
	w.Add(pool)
	before := pool.DeepCopy()
	pool.Status.PoolID = 2
	if err := w.Status().Patch(t.Context(), pool, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	if err := Destination(t.Context(), w.Plugin, w.Target(), handle(w.Namespace, "2")); err != nil {
		t.Fatal(err)
	}
	if want := "0001-0004-west-0000000000000005-" + uuid; !strings.Contains(w.Out.String(), want) ||
		!strings.Contains(w.Out.String(), `"replicapool" is mapped`) {
		t.Errorf("the answer is without %s:\n%s", want, w.Out.String())
	}
	w.Out.Reset()
	if err := Destination(t.Context(), w.Plugin, w.Target(), handle(w.Namespace, "7")); err != nil || !strings.Contains(w.Out.String(), "if it is any other") {
		t.Errorf("an unknown pool: %v\n%s", err, w.Out.String())
	}
	if err := Destination(t.Context(), w.Plugin, w.Target(), "my-volume"); err == nil || !strings.Contains(err.Error(), "spec.csi.volumeHandle") {
		t.Errorf("no handle: %v", err)
	}
	if err := Destination(t.Context(), w.Plugin, plugin.Target{Namespace: "default", Explicit: true}, handle(w.Namespace, "2")); err == nil ||
		!strings.Contains(err.Error(), "no CSI driver is installed") {
		t.Errorf("no configuration: %v", err)
	}
}

func hex(n int) string {
	const digits = "0123456789abcdef"
	return string([]byte{digits[n>>4], digits[n&15]})
}

func TestDestinationInARadosNamespace(t *testing.T) {
	w := plugintest.NewWorld(t)
	profile := &csiv1.ClientProfile{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "tenant"}}
	p := &cephv1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "p"}}
	p.Spec.Replicated.Size = 3
	w.Add(p)
	profile.Spec.CephConnectionRef.Name = w.Namespace
	w.Add(profile)
	config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "ceph-csi-config"}, Data: map[string]string{
		"config.json": `[{"clusterID":"tenant","replicationDestination":` +
			`{"remoteClusterID":"r","rbd":{"remotePoolMapping":{"p":{"poolID":"5"},"q":{"poolID":"6"}}}}}]`,
	}}
	w.Add(config)
	patch := client.MergeFrom(p.DeepCopy())
	p.Status.PoolID = 2
	err := errors.Join(w.Status().Patch(t.Context(), p, patch), Destination(t.Context(), w.Plugin, w.Target(), "0001-0006-tenant-0000000000000002-"+uuid),
		w.Delete(t.Context(), config))
	if out := w.Out.String(); err != nil || !strings.Contains(out, "05-"+uuid) || strings.Contains(out, "06-"+uuid) {
		t.Errorf("%v: %s", err, out)
	}
}

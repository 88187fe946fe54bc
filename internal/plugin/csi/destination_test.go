package csi

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

const uuid = "b0285c97-a0ce-11eb-8c66-0242ac110002"

// volumeHandle returns a handle of ceph-csi: the version, the length of the profile's name, that name, the pool's ID and a UUID.
func volumeHandle(profile string, poolID int) string {
	return fmt.Sprintf("0001-%04x-%s-%016x-%s", len(profile), profile, poolID, uuid)
}

// The drivers' ConfigMap maps the pool replicapool to pool 5 of the cluster west. A handle has only the pool's ID, 2, so the
// command must get its name from the CephBlockPool.
func TestDestination(t *testing.T) {
	w := plugintest.NewWorld(t)
	w.Add(&corev1.ConfigMap{Name: "ceph-csi-config", Namespace: w.Namespace, Data: map[string]string{
		"config.json": `[{"clusterID":"` + w.Namespace + `","monitors":["10.0.0.1:3300"],"replicationDestination":` +
			`{"remoteClusterID":"west","rbd":{"remotePoolMapping":{"replicapool":{"poolID":"5"}}}}}]`,
	}})

	pool := &cephv1.CephBlockPool{Name: "replicapool", Namespace: w.Namespace}
	pool.Spec.Replicated.Size = 3
	w.Add(pool)
	before := pool.DeepCopy()
	pool.Status.PoolID = 2
	if err := w.Status().Patch(t.Context(), pool, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}

	if err := Destination(t.Context(), w.Plugin, w.Target(), volumeHandle(w.Namespace, 2)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"0001-0004-west-0000000000000005-" + uuid, `"replicapool" is mapped`} {
		if !strings.Contains(w.Out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &w.Out)
		}
	}

	w.Out.Reset()
	err := Destination(t.Context(), w.Plugin, w.Target(), volumeHandle(w.Namespace, 7))
	if want := "if it is any other"; err != nil || !strings.Contains(w.Out.String(), want) {
		t.Errorf("for an unknown pool the error is %v, want none and %q in:\n%s", err, want, &w.Out)
	}

	err = Destination(t.Context(), w.Plugin, w.Target(), "my-volume")
	if want := "spec.csi.volumeHandle"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("for a name that is no handle the error is %v, want one with %q", err, want)
	}

	err = Destination(t.Context(), w.Plugin, plugin.Target{Namespace: "default", Explicit: true}, volumeHandle(w.Namespace, 2))
	if want := "no CSI driver is installed"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("in a namespace without the ConfigMap the error is %v, want one with %q", err, want)
	}
}

// The profile "tenant" is not named after a namespace, so the command must follow its ClientProfile to the cluster. There it
// finds that pool 2 is p, and so prints the destination in pool 5 and not the one for q in pool 6.
func TestDestinationInARadosNamespace(t *testing.T) {
	w := plugintest.NewWorld(t)
	pool := &cephv1.CephBlockPool{Namespace: w.Namespace, Name: "p"}
	pool.Spec.Replicated.Size = 3
	w.Add(pool)

	profile := &csiv1.ClientProfile{Namespace: w.Namespace, Name: "tenant"}
	profile.Spec.CephConnectionRef.Name = w.Namespace
	w.Add(profile)

	config := &corev1.ConfigMap{Namespace: w.Namespace, Name: "ceph-csi-config", Data: map[string]string{
		"config.json": `[{"clusterID":"tenant","replicationDestination":` +
			`{"remoteClusterID":"r","rbd":{"remotePoolMapping":{"p":{"poolID":"5"},"q":{"poolID":"6"}}}}}]`,
	}}
	w.Add(config)

	patch := client.MergeFrom(pool.DeepCopy())
	pool.Status.PoolID = 2
	err := errors.Join(
		w.Status().Patch(t.Context(), pool, patch),
		Destination(t.Context(), w.Plugin, w.Target(), volumeHandle("tenant", 2)),
		w.Delete(t.Context(), config),
	)
	if err != nil {
		t.Fatal(err)
	}

	if out := w.Out.String(); !strings.Contains(out, "05-"+uuid) || strings.Contains(out, "06-"+uuid) {
		t.Errorf("want a handle in pool 5 and none in pool 6, got:\n%s", out)
	}
}

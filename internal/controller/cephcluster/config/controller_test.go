package config

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/saved"
)

// A value that Ceph normalizes is set once, and an option survives the loss of its Secret.
func TestOptionsSettle(t *testing.T) {
	secret := &corev1.Secret{Namespace: "ns", Name: "s", Data: map[string][]byte{"k": []byte("v")}}
	store, err := kittest.NewStore(scheme.Scheme, secret)
	if err != nil {
		t.Fatal(err)
	}

	c, cl := &Controller{}, &cephv1.CephCluster{Namespace: "ns"}
	c.Live = store.Client()
	cl.Spec.CephConfig = map[string]map[string]string{"osd": {"osd_memory_target": "10G"}}
	cl.Spec.CephConfigFromSecret = map[string]map[string]corev1.SecretKeySelector{"global": {"password": {LocalObjectReference: corev1.LocalObjectReference{Name: "s"}, Key: "k"}}}

	db, record := database{}, options.Record{}
	reconcile := func() (changes int) {
		values, _, err := c.readSecretOptions(t.Context(), cl)
		if err != nil {
			t.Fatal(err)
		}
		plan := c.Plan(cl, Observed{Ready: true, Desired: desiredOptions(cl, endpoints.List{}, values), Current: db.dump(), Record: record})
		record, changes = carryOut(t, plan, db, record)
		return changes
	}

	if first, later := reconcile(), reconcile()+reconcile(); first == 0 || later != 0 {
		t.Errorf("%d changes, then %d more; want some, then none", first, later)
	}

	if err := store.Client().Delete(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	if reconcile() != 0 {
		t.Errorf("a missing Secret changed Ceph: %v", db)
	}

	cl.Spec.CephConfigFromSecret = nil
	if reconcile() != 1 {
		t.Errorf("the option outlives its field: %v", db)
	}
}

func TestSavedPasswordReachesCeph(t *testing.T) {
	for form, content := range saved.Forms("pass word\n") {
		store, err := kittest.NewStore(scheme.Scheme, &corev1.Secret{Namespace: "ns", Name: "s", Data: map[string][]byte{"k": content}})
		if err != nil {
			t.Fatal(err)
		}
		c := &Controller{}
		c.Live = store.Client()
		cl := &cephv1.CephCluster{Namespace: "ns"}
		cl.Spec.CephConfigFromSecret = map[string]map[string]corev1.SecretKeySelector{"global": {"password": {Name: "s", Key: "k"}}}

		values, _, err := c.readSecretOptions(t.Context(), cl)
		if got := values[options.Option{Who: "global", Name: "password"}].Text.Reveal(); err != nil || got != "pass word" {
			t.Errorf("%s: got %q and the error %v, want %q", form, got, err, "pass word")
		}
	}
}

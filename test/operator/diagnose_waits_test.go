package operator_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// No OSD of a pool with one copy is ever safe to stop. The plan warns of the pause, and the upgrade still ends.
func TestPoolOfSizeOneHoldsNoUpgrade(t *testing.T) {
	w := worldOf(t, "20.2.3")
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: scratch, namespace: rook-ceph},
  spec: {replicated: {size: 1, requireSafeReplicaSize: false}}}`)
	w.settle()

	edited, _, text := w.plan("CephCluster", ns, `{cephVersion: {image: "quay.io/ceph/ceph:v20.2.5"}}`)
	w.contains(text, `I/O of pool "scratch" pauses while one of its OSDs restarts`, "the first mon, mgr and OSD could stop now")

	w.apply(edited)
	if osd := w.cluster().Status.Components[names.ComponentOSD]; osd.Unfinished() {
		t.Errorf("the component osd is %+v, want the rollout to have ended", osd)
	}
}

func TestPlanNamesWaitsThatCannotEnd(t *testing.T) {
	w := newWorld(t)

	_, _, text := w.plan("CephCluster", ns, `{mon: {count: 5}, mgr: {count: 4}}`)
	w.contains(text, "spec.mon.count is 5, but only 3 nodes fit", "spec.mgr.count is 4, but only 3 nodes fit")

	if _, p, _ := w.plan("CephCluster", ns, `{mon: {count: 5, allowMultiplePerNode: true}}`); len(p.Warnings) > 0 {
		t.Errorf("warnings = %q, want none for mons that may share nodes", p.Warnings)
	}

	for _, pool := range []string{"vms", "new"} {
		_, _, text = w.plan("CephBlockPool", pool, `{replicated: {size: 4}}`)
		w.contains(text, "pool "+pool+" needs 4 replicas", "never become clean", "set spec.replicated.size to 3")
	}
}

// issueCertificate puts a certificate of 100 days, with the given time left, into the Secret s3-tls.
func (w *world) issueCertificate(left time.Duration) {
	w.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	end := w.run.Env.Clock.Now().Add(left)
	template := &x509.Certificate{NotBefore: end.AddDate(0, 0, -100), NotAfter: end}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	w.must(err)
	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	w.must(err)

	secret := &corev1.Secret{Namespace: ns, Name: "s3-tls", Data: map[string][]byte{
		"cert": slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey})),
	}}
	w.must(client.IgnoreNotFound(w.client.Delete(w.Context(), secret.DeepCopy())))
	w.must(w.client.Create(w.Context(), secret))
	w.settle()
}

func TestWhyNamesAnExpiringCertificate(t *testing.T) {
	const day = 24 * time.Hour
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph}, spec: {
  metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, gateway: {securePort: 443, sslCertificateRef: s3-tls}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: buckets}, provisioner: rook-ceph.ceph.rook.io/bucket,
  parameters: {objectStoreName: s3, objectStoreNamespace: rook-ceph}}`)
	const claim = `{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: b, namespace: shop}, spec: {storageClassName: buckets}}`
	const cause = "|CephObjectStore rook-ceph/s3: CertificateExpiring: spec.gateway.sslCertificateRef: the certificate in Secret rook-ceph/s3-tls "
	const remedy = " on 20* => apply a renewed certificate to Secret rook-ceph/s3-tls"

	for _, step := range []struct {
		left time.Duration
		want string
	}{
		{left: 9 * day, want: "warning" + cause + "expires" + remedy},
		{left: -day, want: "problem" + cause + "expired" + remedy},
		{left: 90 * day, want: string(why.OK)},
	} {
		w.issueCertificate(step.left)

		// The simulated gateways have no admin API, so the claim exists only while the operator does not run.
		w.createWithStatus(claim, `{"conditions":[{"type":"Ready","status":"True","observedGeneration":1}]}`)
		for _, subject := range []string{"obc/b", "cephobjectstore/s3"} {
			w.why(subject, step.want)
		}
		w.why("cluster", strings.Replace(step.want, "problem", "warning", 1)) // its other storage works
		if step.want != string(why.OK) {
			w.statusMatches("certificate")
		}
		w.must(w.client.Delete(t.Context(), w.parse(claim)[0]))
	}
}

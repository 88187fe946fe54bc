package migrate

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Rook has rotated an OSD's key and left the old one on its disk. Castellan then rotates the keys of
// every kind of daemon.
func TestRotateAdoptedKeys(t *testing.T) {
	testlevel.Slow(t)
	f := withEveryKind(t)
	f.check(auth.Rotate("osd.0", "").Do(t.Context(), f.ceph))
	f.patch(daemon("osd-0"), `spec: {template: {metadata: {annotations: {cephx-status: '{"keyGeneration":2}'}}}}`)
	before := f.workloads()
	f.reconcile()
	f.equal("the label of osd.0", f.ceph.Key("osd.0"), f.ceph.StoredKey("osd.0"))
	f.equal("the pod of osd.0", before["rook-ceph-osd-0"], f.workloads()["rook-ceph-osd-0"])

	// Rook's NVMe-oF gateway uses the admin key, which would block the rotation. So it gets Castellan's pod first.
	f.patch(daemon("nvmeof-gw-a"), `metadata: {annotations: {`+names.AdoptedAnnotation+`: null}}`)
	f.reconcile()

	f.Sim.CheckKeys()
	users := must(auth.New(f.ceph).List(t.Context()))
	f.patch(cluster(), `spec: {security: {cephx: {daemon: {keyRotationPolicy: KeyGeneration, keyGeneration: 3}}}}`)
	f.reconcile()
	f.expectReady()

	for _, e := range users {
		kept := slices.ContainsFunc([]string{"csi-", "peer", "client.example", "client.nfs."}, func(s string) bool { return strings.Contains(e.Name, s) })
		f.equal(e.Name+" keeps its key", kept, e.Key.Reveal() == f.ceph.Key(e.Name))
	}

	condition := cephv1.FindCondition(f.get(cluster()).Status.Conditions, "CephxKeysRotated")
	f.equal(condition.Message, corev1.ConditionTrue, condition.Status)
	f.equal("generation on osd.1", uint32(3), osdspec.KeyGeneration(f.get(daemon("osd-1"))))
	for _, kind := range []client.Object{
		&cephv1.CephFilesystem{}, &cephv1.CephObjectStore{}, &cephv1.CephNFS{}, &cephv1.CephNVMeOFGateway{}, &cephv1.CephRBDMirror{}, &cephv1.CephFilesystemMirror{},
	} {
		for _, obj := range f.list(kind) {
			f.equal(kit.Name(obj)+" has generation 3", true, strings.Contains(string(must(json.Marshal(obj))), `"keyGeneration":3`))
		}
	}
}

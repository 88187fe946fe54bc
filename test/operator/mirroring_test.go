package operator_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/config"
)

// With a mirror daemon, the operator sets rbd_mirroring_delete_delay to a day, unless the user has set it.
func TestDiscardedCopiesStayInTheTrash(t *testing.T) {
	w := newWorld(t)
	expectDelay := func(when, want string) {
		t.Helper()
		w.settle()
		all, err := config.New(w.ceph).Dump(t.Context())
		w.must(err)

		got := ""
		for _, option := range all {
			if option.Name == "rbd_mirroring_delete_delay" {
				got += option.Value
			}
		}
		if got != want {
			t.Errorf("%s, rbd_mirroring_delete_delay is %q, want %q", when, got, want)
		}
	}

	expectDelay("without a mirror daemon", "")
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephRBDMirror, metadata: {name: mirror, namespace: rook-ceph}, spec: {count: 1}}`)
	expectDelay("by default", "86400")
	w.must(w.client.Patch(t.Context(), w.cluster(), client.RawPatch(types.MergePatchType, []byte(`{"spec":{"cephConfig":{"global":{"rbd_mirroring_delete_delay":"0"}}}}`))))
	expectDelay("with the user's value", "0")
}

// A user cannot be created in a secondary zone whose master zone is unreachable. why must get from the user to the zone.
func TestWhyBlamesTheMasterZone(t *testing.T) {
	const ready = `{"type":"Ready","status":"True","observedGeneration":1}`
	w := newWorld(t)
	w.createWithStatus(`{apiVersion: ceph.rook.io/v1, kind: CephObjectZone, metadata: {name: west, namespace: rook-ceph}}`,
		`{"conditions":[`+ready+`,{"type":"Synced","status":"False","reason":"MasterZoneUnreachable","message":"no answer (remedy: bring it back)"}],
		"problems":[{"type":"Synced","reason":"MasterZoneUnreachable","severity":"Blocked","message":"no answer","remedy":[{"text":"bring it back"}]}]}`)
	w.createWithStatus(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: west, namespace: rook-ceph}, spec: {zone: {name: west}}}`,
		`{"conditions":[`+ready+`]}`)
	w.createWithStatus(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser, metadata: {name: new, namespace: rook-ceph}, spec: {store: west}}`,
		`{"conditions":[{"type":"Ready","status":"False","reason":"ReconcileFailed","message":"ServiceUnavailable","observedGeneration":1}]}`)

	w.why("cephobjectstoreuser/new", "problem|CephObjectZone rook-ceph/west: Synced: no answer => bring it back")
}

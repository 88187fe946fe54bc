package user

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// A user's default placement and storage class must exist in the zone. Ceph 18 and 20 take the class in different forms, so
// both are tested.
func TestDefaultPlacement(t *testing.T) {
	for release, reef := range map[string]bool{"Ceph 20": false, "Ceph 18": true} {
		t.Run(release, func(t *testing.T) {
			if fixture(t).Gateway == nil {
				t.Skip("needs a gateway with several placements")
			}
			withPlacements := func(t testing.TB) *objectstoretest.Fixture {
				f := fixture(t)
				f.Gateway.Reef = reef
				f.Gateway.Placements["fast"] = []string{"COLD"}
				return f
			}

			user := newUser(ns, "ann", "defaultPlacement: missing")
			const fast, cold = `"default_placement":"fast"`, `"default_storage_class":"COLD"`
			objectstoretest.Lifecycle(t, withPlacements,
				create(user),
				expect(user, "Ready", child.ReasonNotFound, "spec.defaultPlacement", "missing"),
				call(asAdmin, getAnn, "NoSuchUser"),
				patch(user, `spec: {defaultPlacement: fast, defaultStorageClass: COLD}`),
				ready(user),
				call(asAdmin, getAnn, fast, cold),
				shows(user, `"info":{"defaultPlacement":"fast","defaultStorageClass":"COLD"`),

				// A field that is removed leaves the gateway's value, also when something else changes.
				patch(user, `spec: {defaultStorageClass: null, displayName: Ann}`),
				ready(user),
				call(asAdmin, getAnn, fast, cold),
				patch(user, `spec: {defaultPlacement: null}`),
				ready(user),
				call(asAdmin, getAnn, fast, cold),

				patch(user, `spec: {defaultPlacement: default-placement}`),
				ready(user),
				call(asAdmin, getAnn, `"default_placement":"default-placement"`, "!COLD"),
			)

			user = newUser(ns, "ann", "defaultPlacement: fast, defaultStorageClass: COLD")
			withPlacements(t).Play(t,
				create(user),
				patch(user, `spec: {defaultStorageClass: MISSING}`),
				expect(user, "Ready", child.ReasonNotFound, "spec.defaultStorageClass", "MISSING"),
				call(asAdmin, getAnn, fast, cold),
				patch(user, `spec: {defaultStorageClass: STANDARD}`),
				ready(user),
				call(asAdmin, getAnn, fast, "!COLD"),
			)
		})
	}
}

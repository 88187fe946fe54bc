package user

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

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

			u := newUser(ns, "ann", "defaultPlacement: missing")
			const fast, cold = `"default_placement":"fast"`, `"default_storage_class":"COLD"`
			objectstoretest.Lifecycle(t, withPlacements,
				create(u), expect(u, "Ready", child.ReasonNotFound, "spec.defaultPlacement", "missing"), call("", getAnn, "NoSuchUser"),
				patch(u, `spec: {defaultPlacement: fast, defaultStorageClass: COLD}`), ready(u), call("", getAnn, fast, cold),
				shows(u, `"info":{"defaultPlacement":"fast","defaultStorageClass":"COLD"`),

				// A field that is removed leaves the gateway's value, also when something else changes.
				patch(u, `spec: {defaultStorageClass: null, displayName: Ann}`), ready(u), call("", getAnn, fast, cold),
				patch(u, `spec: {defaultPlacement: null}`), ready(u), call("", getAnn, fast, cold),

				patch(u, `spec: {defaultPlacement: default-placement}`), ready(u), call("", getAnn, `"default_placement":"default-placement"`, "!COLD"),
			)

			u = newUser(ns, "ann", "defaultPlacement: fast, defaultStorageClass: COLD")
			withPlacements(t).Play(t,
				create(u), patch(u, `spec: {defaultStorageClass: MISSING}`),
				expect(u, "Ready", child.ReasonNotFound, "spec.defaultStorageClass", "MISSING"), call("", getAnn, fast, cold),
				patch(u, `spec: {defaultStorageClass: STANDARD}`), ready(u), call("", getAnn, fast, "!COLD"),
			)
		})
	}
}

package retention

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// TestDecisions runs the table in testdata/decisions.txt. A row changes the facts, and states the plan that must follow.
func TestDecisions(t *testing.T) {
	type facts struct {
		decisiontest.Fault
		// Ask is "Expiry" for the controller of volumes, and empty for the controller of PVCs.
		Ask   string
		PVC   corev1.PersistentVolumeClaim
		Class *storagev1.StorageClass
		// PV is the volume of the PVC, and Other is another volume. Uncached hides both from the cache.
		PV, Other *volume
		Uncached  bool
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{PV: parseVolume("Bound Delete"), Class: classWith("1h")} },
		Names: map[string]any{
			"pvcUID": pvcUID,
			"kept":   func() *volume { return parseVolume("Released Retain label=1h for=a") },
		},
		Decide: func(given *facts) string {
			ctx := kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now})
			live := given.Reader(given.PV, given.Other, given.Class)
			reader := access.Reader{Cache: live, Live: live}
			if given.Uncached {
				reader.Cache = given.Reader(given.Class)
			}

			if given.Ask == "Expiry" {
				state, err := controller{reader}.Observe(ctx, given.PV)
				if err != nil {
					return decisiontest.Wait(nil, err)
				}
				return decisiontest.Plan(controller{}.Plan(given.PV, state))
			}

			state, err := protector{Reader: reader}.Observe(ctx, &given.PVC)
			if err != nil {
				return decisiontest.Wait(nil, err)
			}
			return decisiontest.Plan(protector{}.Plan(&given.PVC, state))
		},
	})
}

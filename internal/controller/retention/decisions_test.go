package retention

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestDecisions(t *testing.T) {
	type facts struct {
		decisiontest.Fault
		Ask   string
		PVC   corev1.PersistentVolumeClaim
		Class *storagev1.StorageClass
		// PV is the volume of the PVC. Uncached hides it from the cache.
		PV, Other *volume
		Uncached  bool
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{PV: parse("Bound Delete"), Class: classWith("1h")} },
		Names: map[string]any{
			"pvcUID": pvcUID,
			"kept":   func() *volume { return parse("Released Retain label=1h for=a") },
		},
		Decide: func(f *facts) string {
			ctx := kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now})
			live := f.Reader(f.PV, f.Other, f.Class)
			r := access.Reader{Cache: live, Live: live}
			if f.Uncached {
				r.Cache = f.Reader(f.Class)
			}

			if f.Ask == "Expiry" {
				s, err := controller{r}.Observe(ctx, f.PV)
				if err != nil {
					return decisiontest.Wait(nil, err)
				}
				return decisiontest.Plan(controller{}.Plan(f.PV, s))
			}

			s, err := protector{Reader: r}.Observe(ctx, &f.PVC)
			if err != nil {
				return decisiontest.Wait(nil, err)
			}
			return decisiontest.Plan(protector{}.Plan(&f.PVC, s))
		},
	})
}

package lifecycle

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

// During adoption there is no status and no running daemon, so the previous Ceph version comes
// from the mon endpoints.
func TestAdoptedClusterVersion(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, detected, status string
		refusal                    string // "" where it is accepted
	}{
		"the same":                 {recorded: "20.2.4-0", detected: "20.2.4"},
		"a newer one":              {recorded: "19.2.3-0", detected: "20.2.4"},
		"an older release":         {recorded: "20.2.4-0", detected: "19.2.3", refusal: "cannot be downgraded from 20.2.4"},
		"over too many releases":   {recorded: "17.2.7-0", detected: "20.2.4", refusal: "cannot be upgraded from 17.2.7"},
		"no recorded version":      {detected: "19.2.3"},
		"invalid recorded version": {recorded: "squid", detected: "20.2.4", refusal: "cephVersion of ConfigMap rook-ceph-mon-endpoints"},
		"the status knows better":  {recorded: "19.2.3-0", status: "20.2.4-0", detected: "19.2.3", refusal: "cannot be downgraded from 20.2.4"},
	} {
		t.Run(name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			cl.Spec.CephVersion.Image = "wanted"
			if c.status != "" {
				cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "before", Version: c.status}
			}
			observed := Observed{JobOutput: "ceph version " + c.detected + " (0123456789abcdef0123456789abcdef01234567) squid (stable)"}
			observed.Stored.Bootstrapped, observed.Stored.HasEndpoints, observed.Stored.List.CephVersion = true, true, c.recorded
			var p kit.Plan
			_, ok := version(cl, observed, &p)
			if c.refusal == "" {
				if !ok || p.Err != nil || p.Status == nil {
					t.Errorf("it is not accepted: %s", p)
				}
				return
			}
			if ok || p.Err == nil || !strings.Contains(p.Err.Error(), c.refusal) || p.Status != nil {
				t.Errorf("it is not refused: %s", p)
			}
		})
	}
}

package operator

import (
	"cmp"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/controller"
)

// A cluster that hangs occupies as many workers as its namespace may use. Every controller that talks to Ceph must have at
// least as many again for the other clusters. make bench-clusters measures the effect.
func TestOneClusterCannotHoldAllWorkers(t *testing.T) {
	withoutCeph := []string{"cephcosidriver", "objectbucket"}
	for _, def := range controller.Ceph(controller.Deps{}) {
		// Both 4s are the defaults of kit.Options.
		perNamespace := cmp.Or(def.Options.PerNamespace, 4)
		workers := cmp.Or(def.Options.Concurrency, 4*perNamespace)
		if workers < 2*perNamespace && !slices.Contains(withoutCeph, def.Options.Name) {
			t.Errorf("%s: one namespace may use %d of %d workers, want at most half", def.Options.Name, perNamespace, workers)
		}
	}
}

package operator

import (
	"cmp"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/controller"
)

// A cluster that hangs holds as many workers as its namespace may use. make bench-clusters measures the effect.
func TestOneClusterCannotHoldAllWorkers(t *testing.T) {
	withoutCeph := []string{"cephcosidriver", "objectbucket"}
	for _, def := range controller.Ceph(controller.Deps{}) {
		held := cmp.Or(def.Options.PerNamespace, 4)
		workers := cmp.Or(def.Options.Concurrency, 4*held)
		if workers < 2*held && !slices.Contains(withoutCeph, def.Options.Name) {
			t.Errorf("%s: one namespace may use %d of %d workers", def.Options.Name, held, workers)
		}
	}
}

package operator_test

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// The provider has removed the user of the CSI driver, so no volume can be created or mounted.
func TestDeadImportedKeyIsNotHealthy(t *testing.T) {
	removeUser := childtest.ByHand(auth.Remove("client." + strings.TrimPrefix(rook.ImportedNodeSecret, "rook-")))

	t.Run("why of the class", func(t *testing.T) {
		w, f := consumerWorld(t)
		w.createImportedClass("pool: replicapool")
		f.play(removeUser)
		if answer := w.answerAbout("sc/ceph"); strings.Contains(answer, "has the key of") || !strings.Contains(answer, "verify") {
			t.Errorf("want the key to be unknown:\n%s", answer)
		}
	})

	// The operator does not run after the class is created, because it would report that this fixture has no driver.
	t.Run("health", func(t *testing.T) {
		w, f := consumerWorld(t)
		f.play(removeUser)
		w.createImportedClass("pool: replicapool")
		health, err := why.CheckHealth(t.Context(), w.plugin, plugin.Target{Namespace: ns})
		w.must(err)
		var text strings.Builder
		w.must(health.Render(&text))
		if !strings.Contains(text.String(), "key") {
			t.Errorf("health is %s, and does not say that the drivers' keys are dead or were not tried:\n%s", health.State, &text)
		}
	})
}

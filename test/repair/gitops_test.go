package repair

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Rook's driver has recorded no PVC names, and the GitOps tool applies the applications only once the CephCluster is ready.
// The user has confirmed the first plan, and has given no answer about the volumes.
func TestUndecidedVolumesKeepTheDriversWaiting(t *testing.T) {
	for name, applied := range map[string]bool{"control with the PVC applied": true, "the PVC is held back": false} {
		t.Run(name, func(t *testing.T) {
			lost := withoutBackup(t)
			lost.volumes[0].PVC = ""
			if !applied {
				lost.must(lost.Client.Delete(t.Context(), lost.get[corev1.PersistentVolumeClaim]("data")))
			}
			lost.stopAt("volumes")

			var out strings.Builder
			lost.plugin.Err = &out
			lost.options.Confirm = ""
			_, err := lost.restore(lost.world)
			if !lost.claimsAreHeld() {
				t.Errorf("nobody was asked, no volume is attached, and the drivers may now create empty ones (error: %v):\n%s", err, &out)
			}
		})
	}
}

// The nodes were reset, and the same manifests have started a second cluster, which has got no disk. That cluster was then
// stopped by an aborted restore, or by another installation of Kubernetes. Only it has stores, and only the first has OSDs.
func TestRestoreDoesNotChooseTheClusterWithoutOSDs(t *testing.T) {
	lost := withoutBackup(t)
	for _, found := range lost.found {
		found.Stores = []wire.FoundStore{{ID: found.Stores[0].ID, FSID: otherFSID, Members: []string{"a", "b"}, Epoch: 3, Version: found.Stores[0].Version, Release: 20}}
	}

	var out strings.Builder
	lost.plugin.Err = &out
	_, err := lost.restore(lost.world)
	if secret := lost.get[corev1.Secret](identity.Secret); secret != nil && string(secret.Data["fsid"]) == otherFSID {
		t.Errorf("the empty cluster was chosen, although the disks belong to %s (error: %v):\n%s", lost.id.FSID, err, &out)
	}
}

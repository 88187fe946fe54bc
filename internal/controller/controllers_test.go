package controller

import (
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/cephwatch"
	"github.com/castellan-storage/castellan/internal/controller/disruption"
	"github.com/castellan-storage/castellan/internal/controller/osd"
	"github.com/castellan-storage/castellan/internal/kit"
)

// These controllers report PGs that are not clean. With their own polls alone, that report would outlive a recovery.
func TestCleanPGsWakeTheControllersThatWaitForThem(t *testing.T) {
	for _, options := range []kit.Options{disruption.Options(), osd.DaemonOptions()} {
		if WokenBy(kit.Definition{Primary: &cephv1.CephCluster{}, Options: options})&cephwatch.PGs == 0 {
			t.Errorf("controller %s is not woken when the PGs become clean", options.Name)
		}
	}
}

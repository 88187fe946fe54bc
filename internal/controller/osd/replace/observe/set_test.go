package observe

import (
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// osd.6 has claimed the new metadata device Y. That device is in use once osd.5 has been rebuilt on it.
func TestMetadataDeviceInUse(t *testing.T) {
	cluster := newHalfReplaced(t)
	cluster.saved[6].Attempt = &plan.Attempt{Number: 2, Device: "/dev/nvme2n1", Serial: "Y"}
	if cluster.observe(6).NewDeviceInUse {
		t.Error("NewDeviceInUse = true for a blank device, want false")
	}

	const indexOfOSD5 = 0
	cluster.view.OSDMap.OSDs[indexOfOSD5] = cephosd.OSD{ID: 5, UUID: "v5", State: []string{"exists"}}
	cluster.view.OSDs.AddDisks(reports.Record{OSD: recordWithDB(5, "v5", "Y"), Node: "n1"})
	if !cluster.observe(6).NewDeviceInUse {
		t.Error("NewDeviceInUse = false with the database of osd.5 on the device, want true")
	}
}

// The user accepts the loss for osd.6 and then for osd.5. It counts only once both OSDs of the device have it.
func TestEveryOSDMustAcceptTheLoss(t *testing.T) {
	cluster := newHalfReplaced(t)
	for i, id := range []int{5, 6} {
		cluster.view.OSDMap.OSDs[i] = cephosd.OSD{ID: id, UUID: cluster.saved[id].UUID, State: []string{"exists"}}
		cluster.view.Deployments[id].Annotations[names.ReplaceMetadataDeviceAnnotation] = spec.MetadataConfirmation(id)
	}

	for _, id := range []int{6, 5} {
		if cluster.observe(5).Consent != spec.NoConsent || cluster.observe(6).Consent != spec.NoConsent {
			t.Errorf("the loss counts as accepted without the confirmation of osd.%d", id)
		}
		cluster.view.Deployments[id].Annotations[names.ReplaceMetadataDeviceAnnotation] = spec.AcceptLoss.Added(spec.MetadataConfirmation(id))
	}

	if cluster.observe(5).Consent != spec.AcceptLoss {
		t.Error("the loss is confirmed on both, and does not count as accepted")
	}
}

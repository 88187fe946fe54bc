package observe

import (
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// With one OSD on it, the new device is no longer blank.
func TestMetadataDeviceInUse(t *testing.T) {
	h := newHalf(t)
	h.notes[6].Attempt = &plan.Attempt{Number: 2, Device: "/dev/nvme2n1", Serial: "Y"}
	if h.state(6).NewDeviceInUse {
		t.Error("the blank device counts as used")
	}

	h.v.OSDMap.OSDs[0] = cephosd.OSD{ID: 5, UUID: "v5", State: []string{"exists"}}
	h.v.OSDs.AddDisks(reports.Record{OSD: withDatabase(5, "v5", "Y"), Node: "n1"})
	if !h.state(6).NewDeviceInUse {
		t.Error("the device of osd.5 counts as blank")
	}
}

func TestEveryOSDMustAcceptTheLoss(t *testing.T) {
	h := newHalf(t)
	for i, id := range []int{5, 6} {
		h.v.OSDMap.OSDs[i] = cephosd.OSD{ID: id, UUID: h.notes[id].UUID, State: []string{"exists"}}
		h.v.Deployments[id].Annotations[names.ReplaceMetadataDeviceAnnotation] = spec.MetadataConfirmation(id)
	}

	for _, id := range []int{6, 5} {
		if h.state(5).Consent != spec.NoConsent || h.state(6).Consent != spec.NoConsent {
			t.Errorf("the loss counts as accepted without the confirmation of osd.%d", id)
		}
		h.v.Deployments[id].Annotations[names.ReplaceMetadataDeviceAnnotation] = spec.AcceptLoss.Added(spec.MetadataConfirmation(id))
	}

	if h.state(5).Consent != spec.AcceptLoss {
		t.Error("the loss is confirmed on both, and does not count as accepted")
	}
}

package observe

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/pending"
	osdplan "github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The next metadata device waits for an OSD that was rebuilt on the failed one, unless that OSD
// runs or the user names the device.
func TestAnOSDThatIsStillOnTheFailedDevice(t *testing.T) {
	for _, c := range []struct {
		name     string
		change   func(*half)
		named    bool
		wantText string
		hint     string
	}{
		{"down", func(*half) {}, false, "osd.4 was rebuilt on /dev/nvme1n1 before that failed, and is down", "rook-ceph-osd-4 osd.rook.io/replace-metadata-device=yes-really-replace-metadata-of-osd-4"},
		{"down, and the disk is named", func(*half) {}, true, "", ""},
		{"up", func(h *half) { h.v.OSDMap.OSDs[2].Up = true }, false, "", ""},
		{"its pod is ready", func(h *half) { h.v.Deployments[4].Status.ReadyReplicas = 1 }, false, "", ""},
		{"on another device", func(h *half) {
			b, _ := json.Marshal(withDatabase(4, "v4", "Z"))
			h.v.Deployments[4].Annotations[spec.RecordAnnotation] = string(b)
		}, false, "", ""},
		{"asked for", func(h *half) { h.v.Deployments[4].Annotations[spec.MetadataAnnotation] = spec.LossConfirmation(4) }, false, "is being checked", ""},
		{"refused", func(h *half) {
			h.v.Deployments[4].Annotations[spec.MetadataAnnotation] = spec.LossConfirmation(4)
			h.v.Deployments[4].Annotations[spec.RefusedAnnotation] = "NoRoom: full"
		}, false, "NoRoom: full", "to include it"},
		{"accepted", func(h *half) { h.again(t, false) }, true, "is being replaced again", "cancel it"},
		{"destroyed again", func(h *half) { h.again(t, true) }, false, "", ""},
		{"the attempt has not failed", func(h *half) { h.notes[5].Attempt.Failed = "" }, false, "", ""},
	} {
		h := newHalf(t)
		c.change(h)
		s := h.state(5)
		s.behind(h.v, c.named)
		if (s.Behind == "") != (c.wantText == "") || !strings.Contains(s.Behind, c.wantText) || !strings.Contains(s.BehindHint, c.hint) {
			t.Errorf("%s: %q (%s)", c.name, s.Behind, s.BehindHint)
		}
	}
}

// Once destroyed again, the OSD waits for the same device as the others, and the sets are joined.
func TestOSDsOfTwoSetsWaitForOneDevice(t *testing.T) {
	h := newHalf(t)
	h.again(t, true)
	var deps []appsv1.Deployment
	for _, id := range []int{6, 4, 5} {
		deps = append(deps, *h.v.Deployments[id])
	}
	slots := pending.Of(deps)["n1"]
	old := wire.Disk{Serial: "OLD", ByPath: "/dev/disk/by-path/nvme-1"}
	var ids []int
	for _, p := range slots {
		if ids = append(ids, p.OSD); p.Old != old {
			t.Errorf("osd.%d waits for what takes the place of %+v", p.OSD, p.Old)
		}
	}
	if diff := cmp.Diff([]int{4, 5, 6}, ids); diff != "" {
		t.Error(diff)
	}
	joined := func(id int) (out []int) {
		for _, m := range h.state(id).Joined {
			if !m.Claimed || !m.Gone {
				t.Errorf("osd.%d sees %+v", id, m)
			}
			out = append(out, m.ID)
		}
		return out
	}
	if diff := cmp.Diff([][]int{{5, 6}, {4}, {4}}, [][]int{joined(4), joined(5), joined(6)}); diff != "" {
		t.Error(diff)
	}
	if a, b := h.state(4).MinSize, h.state(5).MinSize; a != 3<<30 || b != 3<<30 {
		t.Errorf("the new device needs %d and %d bytes", a, b)
	}
	// With one OSD on it, the next device is no longer blank.
	h.v.OSDMap.OSDs[0] = cephosd.OSD{ID: 5, UUID: "v5", State: []string{"exists"}}
	h.v.Records = append(h.v.Records, osdplan.Record{OSD: withDatabase(5, "v5", "Y"), Node: "n1"})
	h.notes[6].Attempt = &plan.Attempt{Number: 2, Device: "/dev/nvme2n1", Serial: "Y"}
	if s := h.state(6); !s.Begun {
		t.Error("the device of osd.5 counts as blank")
	}
}

// A sibling that lost its saved state keeps its share of the new disk. Otherwise the other OSD
// would take the whole disk and double its weight.
func TestSiblingWithoutStateKeepsShare(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*half)
		lost   bool
	}{
		{"the note is there", func(*half) {}, false},
		{"the note is gone", func(h *half) { delete(h.v.Deployments[6].Annotations, spec.StateAnnotation) }, true},
		{"it cannot be read", func(h *half) { h.v.Deployments[6].Annotations[spec.StateAnnotation] = "{" }, true},
		{"all marks are gone", func(h *half) { h.v.Deployments[6].Annotations = nil }, true},
		{"its Deployment is gone", func(h *half) { delete(h.v.Deployments, 6) }, false},
		{"recreated", func(h *half) {
			delete(h.v.Deployments[6].Annotations, spec.StateAnnotation)
			h.v.OSDMap.OSDs[1] = cephosd.OSD{ID: 6, UUID: "v6", State: []string{"exists"}}
		}, false},
	} {
		h := newHalf(t)
		c.change(h)
		sibling := h.v.Sibling(plan.Member{ID: 6, UUID: "u6"}, h.notes[5], true)
		if sibling.Lost != c.lost {
			t.Errorf("%s: %+v", c.name, sibling)
		}
	}
}

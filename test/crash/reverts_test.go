package crash

import (
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// annotateOSDPods sets the only annotation of the OSDs' pods, or with "" removes it.
func (s story) annotateOSDPods(key string) {
	s.must(s.changeSpec("annotate the OSDs with "+key, func(c *cephv1.ClusterSpec) {
		c.Annotations = nil
		if key != "" {
			c.Annotations = cephv1.AnnotationsSpec{"osd": {key: "true"}}
		}
	}))
}

// An OSD crashes for a temporary reason, and gets a broken pod template while it is down. Its disk is intact, so a request
// to replace it must not tell anybody to pull that disk.
func TestBadSpecMakesNoOSDDead(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"})
	s.sim.ReportContainers()
	failing := s.osds()[0]
	s.fault("osd.%d crashes", failing.id)
	s.sim.Break(failing.uuid, true)
	s.runMinutes(11)

	s.annotateOSDPods(sim.BrokenAnnotation)
	s.runMinutes(1)
	s.sim.Break(failing.uuid, false)
	s.runMinutes(11)
	s.expect("running OSDs", len(s.ceph.RunningOSDs()), 2)
	s.expectMessage(names.ComponentOSD, "reverting the spec ends this")

	request := s.osds()[0].DeepCopy()
	request.Annotations[names.ReplaceAnnotation] = spec.Confirmation(failing.id)
	s.must(s.client.Update(s.ctx, request))
	s.runMinutes(7)
	s.expect("the offer to pull the disk", s.osds()[0].Annotations[names.ReadyForSwapAnnotation], "")
	if status := s.statusOf(subjectReplacements); !strings.Contains(status, "no OSD has worked yet") {
		t.Errorf("the status of the replacement is %q, want it to name the untried template", status)
	}

	s.must(s.cancel(s.osds()[0]))
	s.annotateOSDPods("")
	s.runMinutes(2)
	s.expect("running OSDs after the revert", len(s.ceph.RunningOSDs()), 3)
}

// The disruption budget records its permission for a restart together with the daemon's pod template. A revert restores that
// template, which must not make the restart look as if it were still to come.
func TestRevertEndsTheGrantOfItsRestart(t *testing.T) {
	s := storyOf(t, shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"})
	edited := func() (count int) {
		for _, o := range s.osds() {
			if o.Spec.Template.Annotations[editAnnotation] != "" {
				count++
			}
		}
		return count
	}

	s.annotateOSDPods(editAnnotation)
	s.stepUntil("the second OSD restarts", func() bool { return edited() == 2 })
	s.annotateOSDPods("")

	var waits []string
	s.stepUntil("the revert has reached all OSDs", func() bool {
		waits = append(waits, s.message(names.ComponentOSD))
		return edited() == 0
	})
	heldByOwnGrant := func(wait string) bool {
		return strings.Contains(wait, budget.ReasonHeld) && strings.Contains(wait, "is about to stop")
	}

	if i := slices.IndexFunc(waits, heldByOwnGrant); i >= 0 {
		t.Errorf("the revert has waited with %q, want no wait for a restart that is over", waits[i])
	}
}

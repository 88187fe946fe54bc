package renew

import (
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// tableNames returns the values that the tables refer to. newVG and newLV are what a request for lvmLayout creates.
func tableNames() map[string]any {
	vg, name := dataVolumeNames(requestFor(lvmLayout), oldUUID)
	return map[string]any{
		"old": oldUUID, "created": createdUUID, "sibling": siblingUUID, "fsid": fsid, "newVG": vg, "newLV": name, "10G": uint64(10 * gib), "stalled": inspect.ErrStalled,
		"siblingLabel": labelOf(siblingUUID, 6, true), "createdLabel": labelOf(createdUUID, 5, true),
		"labelWithOtherID": labelOf(createdUUID, 6, true), "oldLabel": labelOf(oldUUID, 5, true),
		"attemptLabel": labelOf(volume.AttemptUUID([8]byte{}, fsid, oldUUID), -1, false), "hasLabel": "Has BlueStore device label",
	}
}

const createdUUID = "33333333-0000-4000-8000-000000000005"

// Each row of testdata/decide.txt describes a node and a request, and what decide plans or why it refuses.
func TestDecisions(t *testing.T) {
	type state struct {
		facts
		inspect.Result
		Req wire.Replace
	}
	decisiontest.Run(t, "testdata/decide.txt", decisiontest.Table[state]{
		New: func() *state {
			return &state{slot: wire.SlotDestroyed, live: map[string]bool{siblingUUID: true}, Req: requestFor(lvmLayout)}
		},
		Names: tableNames(),
		Decide: func(s *state) string {
			s.observed = s.Result
			p, err := decide(s.Req, s.facts)
			if err != nil {
				return fmt.Sprint(reasonOf(err, "error"), " | ", err)
			}

			summary := "ok"
			if p.staleRaw {
				summary += ", erases the label"
			}
			if p.staleLV != nil {
				summary += ", removes the attempt"
			}
			if p.oldLV != nil {
				summary += ", removes " + p.oldLV.Name
			}
			if p.dbDisk != nil {
				summary += ", formats " + p.dbDisk.Name
			}
			for _, missing := range p.missingLVs {
				summary += ", recreates " + missing.Name
			}
			return fmt.Sprint(summary, " | ", p.warnings)
		},
	})
}

// A call that has failed must never count as a check that has passed, or as a step that is done.
func TestNoFailedCallIsIgnored(t *testing.T) {
	for _, name := range []string{"ownRawDisk", "ownLV", "newMetadataDevice"} {
		for _, c := range []struct{ step, failAt string }{{step: "Check"}, {step: "Run"}, {step: "Run", failAt: "before"}, {step: "Run", failAt: "mkfs"}} {
			// The first call to the node fails, then the second, and so on, until a run ends before the failing call.
			for call := 1; ; call++ {
				s := &scenario{Ask: c.step}
				scenarios[name](s)
				s.failAt = c.failAt
				s.failCall = call

				got := s.outcome(t)
				if s.calls < call {
					break
				}
				if !strings.Contains(got, "no answer") {
					t.Errorf("%s, %v: got %q, want it to report the failure of %q", name, c, got, s.ran[call-1])
				}
			}
		}
	}
}

func TestSteps(t *testing.T) {
	names := tableNames()
	for name, set := range scenarios {
		names[name] = set
	}
	decisiontest.Run(t, "testdata/steps.txt", decisiontest.Table[scenario]{Names: names, Decide: func(s *scenario) string { return s.outcome(t) }})
}

// scenario is a node, a request, and the step to run.
type scenario struct {
	*world
	Req wire.Replace
	// Ask is the step to run: "Check", "CleanUp" or "FindCreated". Anything else means Run.
	Ask string
	// Plan is the input of a cleanup, and Found the result of a scan.
	Plan  plan
	Found device.Found
}

// scenarios are the starting points that the rows of testdata/steps.txt name.
var scenarios = map[string]func(*scenario){
	"newDisk":           func(s *scenario) { s.world, s.Req = newWorld(lvmWithDB), requestFor(lvmWithDB) },
	"ownRawDisk":        func(s *scenario) { s.world, s.Req = inPlace(rebuild{}) },
	"ownLV":             func(s *scenario) { s.world, s.Req = inPlace(rebuild{fromLVM: true, db: true}) },
	"newMetadataDevice": func(s *scenario) { s.world, s.Req = lostMetadataDevice(encryptedWithDB) },
}

// outcome runs the step and describes its result in the form "summary | detail" of package decisiontest.
func (s *scenario) outcome(t *testing.T) string {
	ctx := t.Context()
	j := &job{node: s.world, run: s.world, req: s.Req, held: map[string]func(){newDev: func() {}}}

	switch s.Ask {
	case "Check":
		return decisiontest.Wait(nil, Check(ctx, s.world, s.world, s.Req))
	case "CleanUp":
		s.Plan.disk = *s.disks[newDev]
		err := j.cleanUpAfterFailure(ctx, s.Plan, lvHeaders{}, nil)
		return fmt.Sprintf("%s, wrote %v | %v", j.out.Result, s.writes, err)
	case "FindCreated":
		created, err := j.findCreated(ctx, facts{slotUUID: s.uuid, observed: inspect.Result{Found: []device.Found{s.Found}}})
		if err != nil {
			return decisiontest.Wait(nil, err)
		}
		return fmt.Sprint(created != nil)
	}

	out, _ := Run(ctx, s.world, s.world, s.Req, now) // the outcome has the error
	return fmt.Sprintf("%s | %s %s %v", out.Result, out.Reason, out.Message, out.Warnings)
}

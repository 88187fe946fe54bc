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

// tableNames returns the values that the tables refer to. newVG and newLV are what the request of ask creates.
func tableNames() map[string]any {
	vg, name := dataVolumeNames(ask("lvm", false, false), oldID)
	return map[string]any{
		"old": oldID, "created": createdID, "sibling": sibID, "fsid": fsid, "newVG": vg, "newLV": name, "10G": uint64(10 * gib), "stalled": inspect.ErrStalled,
		"siblingLabel": labelOf(sibID, 6, true), "createdLabel": labelOf(createdID, 5, true),
		"labelWithOtherID": labelOf(createdID, 6, true), "oldLabel": labelOf(oldID, 5, true),
		"attemptLabel": labelOf(volume.AttemptUUID([8]byte{}, fsid, oldID), -1, false), "hasLabel": "Has BlueStore device label",
	}
}

const createdID = "33333333-0000-4000-8000-000000000005"

func TestDecisions(t *testing.T) {
	type state struct {
		facts
		inspect.Result
		Req wire.Replace
	}
	decisiontest.Run(t, "testdata/decide.txt", decisiontest.Table[state]{
		New: func() *state {
			return &state{facts: facts{slot: wire.SlotDestroyed, live: map[string]bool{sibID: true}}, Req: ask("lvm", false, false)}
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
	for _, layout := range []string{"ownRawDisk", "ownLV", "newMetadataDevice"} {
		for _, c := range []struct{ ask, failAt string }{{"Check", ""}, {"Run", ""}, {"Run", "before"}, {"Run", "mkfs"}} {
			for call := 1; ; call++ {
				s := &scenario{Ask: c.ask}
				scenarios[layout](s)
				s.failAt = c.failAt
				s.failCall = call

				got := s.outcome(t)
				if s.calls < call {
					break
				}
				if !strings.Contains(got, "no answer") {
					t.Errorf("%s, %v: got %q, want it to report the failure of %q", layout, c, got, s.ran[call-1])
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
	Ask string
	// Plan is the input of a cleanup, and Found the result of a scan.
	Plan  plan
	Found device.Found
}

var scenarios = map[string]func(*scenario){
	"newDisk":           func(s *scenario) { s.world, s.Req = newWorld("lvm", true, false), ask("lvm", true, false) },
	"ownRawDisk":        func(s *scenario) { s.world, s.Req = inPlace(false, false, false) },
	"ownLV":             func(s *scenario) { s.world, s.Req = inPlace(true, true, false) },
	"newMetadataDevice": func(s *scenario) { s.world, s.Req = lost(true) },
}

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

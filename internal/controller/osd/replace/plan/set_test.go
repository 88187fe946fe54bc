package plan_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

const siblingUUID = "33333333-0000-4000-8000-000000000000"

// inSetOfKind puts osd.5 into a set with osd.4.
func inSetOfKind(kind plan.SetKind) func(*plan.SavedState) {
	return func(saved *plan.SavedState) {
		saved.Set = &plan.Set{Kind: kind, Members: []plan.Member{{ID: 4, UUID: siblingUUID}, {ID: 5, UUID: oldUUID}}}
	}
}

func inPlaceAndDead(saved *plan.SavedState) {
	at := time.Unix(0, 0)
	saved.InPlace, saved.Dead = true, &at
}

func inPlaceWithConsent(saved *plan.SavedState) {
	at := time.Unix(0, 0)
	saved.InPlace, saved.Consented = true, &at
}

func inPlace(saved *plan.SavedState) { saved.InPlace = true }

// savedStatesInSet varies State.Saved over both kinds of set, each without a change and with each change on its own.
func savedStatesInSet(changes ...func(*plan.SavedState)) field {
	var all []*plan.SavedState
	for _, inSet := range []func(*plan.SavedState){inSetOfKind(plan.OnDisk), inSetOfKind(plan.OnMetadata)} {
		for _, change := range append(changes, func(*plan.SavedState) {}) {
			all = append(all, savedState(withDB, drainStarted, inSet, change))
		}
	}
	return oneOf(all, func(s *plan.State, saved *plan.SavedState) {
		s.Saved = saved
	})
}

// anySibling varies the state of osd.4: before its acceptance, draining, stopped, destroyed, prepared and handed over.
func anySibling() field {
	sibling := func(change func(*plan.Sibling)) []plan.Sibling {
		member := plan.Sibling{ID: 4, UUID: siblingUUID, Joined: true, Requested: true}
		change(&member)
		return []plan.Sibling{member}
	}
	attempt := &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
	return oneOf([][]plan.Sibling{
		sibling(func(m *plan.Sibling) { m.In, m.Running = true, true }),
		sibling(func(m *plan.Sibling) {
			m.Joined = false
			m.In = true
			m.Running = true
		}),
		sibling(func(m *plan.Sibling) {
			m.Joined = false
			m.NotJoinedReason = "under maintenance"
			m.Running = true
		}),
		sibling(func(m *plan.Sibling) { m.Requested, m.Running = false, true }),
		sibling(func(m *plan.Sibling) { m.Running, m.Safe = true, plan.Unsafe }),
		sibling(func(m *plan.Sibling) { m.Running, m.Safe = true, plan.Safe }),
		sibling(func(m *plan.Sibling) { m.Stopped, m.Safe = true, plan.Safe }),
		sibling(func(m *plan.Sibling) { m.Stopped, m.Safe = true, plan.Unknown }),
		sibling(func(m *plan.Sibling) { m.Safe = plan.Unsafe }),
		sibling(func(m *plan.Sibling) { m.InPlace, m.Safe = true, plan.Unsafe }),
		sibling(func(m *plan.Sibling) { m.InPlace, m.Stopped = true, true }),
		sibling(func(m *plan.Sibling) { m.OldOSDGone, m.Stopped = true, true }),
		sibling(func(m *plan.Sibling) {
			m.OldOSDGone = true
			m.Stopped = true
			m.Attempt = attempt
			m.MayStartAttempt = true
		}),
		sibling(func(m *plan.Sibling) {
			m.OldOSDGone = true
			m.Stopped = true
			m.Attempt = attempt
		}),
		sibling(func(m *plan.Sibling) {
			m.OldOSDGone = true
			m.Stopped = true
			m.Attempt = attempt
			m.Prepared = true
		}),
		sibling(func(m *plan.Sibling) {
			m.OldOSDGone = true
			m.Joined = false
			m.Prepared = true
		}),
		sibling(func(m *plan.Sibling) { m.OldOSDGone, m.Joined = true, false }),
	}, func(s *plan.State, v []plan.Sibling) { s.Siblings = v })
}

// Each of these varies the field of State that it names. accepted fixes the fields of an accepted request.
var (
	anyConsent  = oneOf([]spec.Consent{spec.NoConsent, spec.OneCopyFewer, spec.AcceptLoss}, func(s *plan.State, v spec.Consent) { s.Consent = v })
	anyLiveness = oneOf(
		[]plan.Liveness{plan.Undecided, plan.MayWork, plan.NodeAway, plan.Dead},
		func(s *plan.State, v plan.Liveness) { s.Liveness = v },
	)
	anyDataElsewhere = oneOf([]plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe}, func(s *plan.State, v plan.Answer) { s.DataElsewhere = v })
	anyNonMembers    = oneOf([][]string{nil, {"osd.9"}}, func(s *plan.State, v []string) { s.NonMembers = v })
	anyPodReady      = anyBool(func(s *plan.State, v bool) { s.PodReady = v })
	accepted         = always(func(s *plan.State) {
		s.CephAnswered = true
		s.InProgress = true
		s.DoNotReconcile = true
		s.UsageKnown = true
	})
	someCloseJobs = oneOf(
		[]plan.JobState{plan.NoJob, plan.Succeeded, plan.Expired, plan.Stale, plan.Failed},
		func(s *plan.State, v plan.JobState) { s.CloseJob = v },
	)
	somePrepareJobs = oneOf(
		[]plan.JobState{plan.NoJob, plan.Running, plan.Failed, plan.Retry, plan.Succeeded},
		func(s *plan.State, v plan.JobState) { s.PrepareJob = v },
	)
)

// TestEveryStateOfASet is TestEveryState for OSDs that are replaced together.
func TestEveryStateOfASet(t *testing.T) {
	testlevel.Slow(t)
	kinds := map[plan.Kind]int{}
	count := 0
	reasons := coveredReasons()

	for _, part := range []struct {
		name   string
		fields []field
	}{
		{
			name: "old disk",
			fields: []field{
				accepted, anyRequested, anyReadyForSwap, idIs(idOfOldOSD), savedStatesInSet(encrypted, wasOut), anySibling(),
				anyUp, anyIn, anySafety, anyConsent, anyNodeProblem, anyReplicas, anyPods, someCloseJobs, anyNonMembers,
			},
		},
		{
			name: "in place",
			fields: []field{
				accepted, anyRequested, anyReadyForSwap, idIs(idOfOldOSD),
				savedStatesInSet(inPlaceWithConsent, inPlaceAndDead, func(saved *plan.SavedState) {
					encrypted(saved)
					inPlaceAndDead(saved)
				}),
				anySibling(), anyUp, anyIn, anyConsent, anyDataElsewhere, anyLiveness, anyMatch, anyReplicas, anyPods, someCloseJobs,
			},
		},
		// An OSD that was not drained is destroyed only after its new disk has been claimed.
		{
			name: "claimed",
			fields: []field{
				accepted, anyRequested, anyReadyForSwap, idIs(idOfOldOSD),
				savedStatesInSet(
					func(saved *plan.SavedState) {
						inPlaceWithConsent(saved)
						attemptStarted(saved)
					},
					func(saved *plan.SavedState) {
						inPlaceAndDead(saved)
						attemptStarted(saved)
					},
				),
				anySibling(), anyUp, anyIn, anyConsent, anyDataElsewhere, anyLiveness, anyMatch, anyReplicas, anyPods, someCloseJobs,
			},
		},
		{
			name: "queue",
			fields: []field{
				accepted, anyRequested, idIs(idOfOldOSD), savedStatesInSet(inPlaceAndDead), anySibling(), anyUp, anyPodReady, anyIn,
				anyQueueReason, anyDrainStalled, anyConsent, anySafety, anyNodeProblem, anyReplicas,
			},
		},
		{
			name: "destroyed or absent id",
			fields: []field{
				accepted, anyRequested, anyReadyForSwap, idIs(idAbsent, idDestroyed),
				savedStatesInSet(attemptStarted, attemptFailed, idLost, disksRecorded), anySibling(),
				anyReplicas, anyPods, somePrepareJobs, anyMatch, anyDiskQuestion, anyDisks, anyNonMembers,
				oneOf([]uint64{0, 1 << 40}, func(s *plan.State, v uint64) { s.MinSize = v }),
			},
		},
		{
			name: "a second new device",
			fields: []field{
				accepted, anyRequested, anyReadyForSwap, idIs(idAbsent, idDestroyed), savedStatesInSet(attemptStarted, attemptFailed),
				anySibling(), somePrepareJobs, anyMatch, anyDiskQuestion,
				anyBool(func(s *plan.State, v bool) { s.NewDeviceInUse = v }),
			},
		},
		{
			name: "new disk",
			fields: []field{
				accepted, anyRequested, anyReadyForSwap, idIs(idOfNewOSD, idDestroyed), savedStatesInSet(attemptStarted, attemptFailed, handedOver), anySibling(),
				anyNew, anyUp, anyIn, anySafety, anyReplicas, anyPods, somePrepareJobs,
				oneOf([]string{"not found", "found", "verified"}, func(s *plan.State, v string) {
					s.NewOSDFound = v != "not found"
					s.Verified = v == "verified"
				}),
				oneOf([]float64{0, 2}, func(s *plan.State, v float64) { s.DesiredWeight = v }),
			},
		},
		{
			name: "abandoned",
			fields: []field{
				accepted, anyAbandon, idIs(idAbsent, idDestroyed, idOfOldOSD), savedStatesInSet(attemptStarted), anySibling(), anyReplicas,
				anyPods, somePrepareJobs, anyZapJob, anySafety, anyNodeProblem,
			},
		},
	} {
		countBefore := count
		walk(part.fields, &plan.State{ID: 5}, func(s *plan.State) {
			count++
			action := plan.Next(*s)
			kinds[action.Kind]++
			if err := checkPreconditions(*s, action); err != nil {
				t.Fatalf("%s: %v\n%+v\nsaved state %+v\nsiblings %+v", part.name, err, *s, s.Saved, s.Siblings)
			}
			if action.Kind == plan.Wait && !reasons[action.Reason] {
				t.Fatalf("%s: no message of TestMessages has the reason of %+v", part.name, action)
			}
		})
		t.Logf("%s: %d states", part.name, count-countBefore)
	}
	t.Logf("%d states", count)

	for _, kind := range []plan.Kind{
		plan.RecordInPlace,
		plan.RecordConsent,
		plan.Restart,
		plan.Release,
		plan.OfferSwap,
		plan.StopWorkingOSD,
		plan.StopFailedOSD,
		plan.ForceDestroy,
		plan.SetCrushWeight,
		plan.Stop,
		plan.Destroy,
		plan.Out,
		plan.MarkReadyForSwap,
		plan.ClaimDisk,
		plan.StartPrepareJob,
		plan.Handover,
		plan.StartZapJob,
		plan.DeleteDeployment,
	} {
		if kinds[kind] == 0 {
			t.Errorf("no state leads to %s", kind)
		}
	}
}

// pair is a set of two OSDs, each with a world of its own.
type pair struct {
	// worlds holds osd.4 and osd.5.
	worlds [2]*world
}

// firstUUID returns the uuid that an OSD has before its replacement.
func firstUUID(id int) string { return map[int]string{4: siblingUUID, 5: oldUUID}[id] }

func newPair(kind plan.SetKind) *pair {
	p := &pair{}
	for i := range p.worlds {
		p.worlds[i] = newWorld(withDB, inSetOfKind(kind))
		s := &p.worlds[i].state
		s.ID = 4 + i
		if i == 0 {
			s.UUID = siblingUUID
			s.Initial.UUID = siblingUUID
			s.Initial.Record.UUID = siblingUUID
			s.Initial.Record.ID = 4
		}
	}
	return p
}

// syncSiblings copies each OSD's state into the other's sibling list.
func (p *pair) syncSiblings() {
	for i := range p.worlds {
		own, other := &p.worlds[i].state, &p.worlds[1-i].state
		otherOldUUID := firstUUID(other.ID)
		m := plan.Sibling{
			ID: other.ID, UUID: otherOldUUID,
			Requested:  other.Requested,
			In:         other.In,
			Running:    other.Up,
			Safe:       other.Safety,
			OldOSDGone: !other.Exists || other.Destroyed || other.UUID != otherOldUUID,
			Joined:     other.Saved != nil && other.Saved.Replaced == "",
			Stopped:    other.Replicas == 0 && len(other.Pods) == 0 && !other.Up,
		}
		m.Prepared = other.Exists && !other.Destroyed && other.UUID != otherOldUUID && other.NewOSDFound
		if other.Saved != nil {
			m.Attempt = other.Saved.Attempt
			m.MayStartAttempt = other.PrepareJob == plan.NoJob && other.Saved.Attempt != nil && other.Saved.Attempt.Failed == ""
		}

		own.DiskWriter = ""
		if other.PrepareJob == plan.Running || other.PrepareJob == plan.Terminating {
			own.DiskWriter = "the other's Job"
		}
		own.Siblings = []plan.Sibling{m}
	}
}

// do applies an action to OSD number i of the pair.
func (p *pair) do(i int, action plan.Action) {
	w := p.worlds[i]
	saved := plan.SavedState{}
	if w.state.Saved != nil {
		saved = *w.state.Saved
	}
	switch action.Kind {
	case plan.ClaimDisk:
		w.do(action)
		if m := w.state.Match; m == nil {
			w.state.Saved.Attempt.Device = saved.Attempt.Device
		}
		w.state.Saved.Attempt.Set = w.state.Shares()
	default:
		w.do(action)
	}
}

// advance moves both worlds on by one step. They share the new disk, which appears only once both OSDs are ready for the swap.
func (p *pair) advance(random *rand.Rand, failures *int) {
	for i, w := range p.worlds {
		old := firstUUID(w.state.ID)
		// world.advance recognizes the old OSD only by oldUUID, so the uuid of osd.4 is exchanged for the call.
		uuid := w.state.UUID
		if uuid == old {
			w.state.UUID = oldUUID
		}
		w.advance(random, failures)
		if w.state.UUID == oldUUID {
			w.state.UUID = old
		}

		both := p.worlds[0].state.ReadyForSwap && p.worlds[1].state.ReadyForSwap
		if !both && w.state.Saved != nil && w.state.Saved.Attempt == nil {
			w.state.Match = nil
		}
		if w.state.Match != nil {
			w.state.Match = &wire.Match{OSD: 4 + i, Device: "/dev/sdx", Serial: "NEW", Proof: "the slot"}
		}
	}

	// If the disk is matched for one OSD, it is matched for the other too.
	first, second := p.worlds[0].state, p.worlds[1].state
	onlyOneMatched := (first.Match == nil) != (second.Match == nil)
	if onlyOneMatched && first.ReadyForSwap && second.ReadyForSwap {
		for i := range p.worlds {
			p.worlds[i].state.Match = &wire.Match{OSD: 4 + i, Device: "/dev/sdx", Serial: "NEW", Proof: "the slot"}
		}
	}
}

// TestSetFlow runs complete replacements of two OSDs, with crashes before and after any step
// and failing disks. Neither OSD is stopped or destroyed before both are ready, and both come back.
func TestSetFlow(t *testing.T) {
	for name, kind := range map[string]plan.SetKind{"disk": plan.OnDisk, "metadata": plan.OnMetadata} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(1500) {
				random := rand.New(rand.NewPCG(seed, 7))
				p := newPair(kind)
				failures := int(seed % 3)
				var trail []string

				// The OSDs take turns, until both in a row have nothing left to do.
				idle := 0

				for step := 0; idle < 2; step++ {
					i := step % 2
					p.syncSiblings()
					s := p.worlds[i].state
					action := plan.Next(s)
					if err := checkPreconditions(s, action); err != nil {
						t.Fatalf("seed %d, osd.%d: %v\n%s", seed, s.ID, err, strings.Join(trail, "\n"))
					}
					if action.Kind == plan.None && s.Saved == nil && s.UUID == newUUID {
						idle++
						continue
					}
					idle = 0
					trail = append(trail, "osd."+string(rune('0'+s.ID))+" "+string(action.Kind)+" "+action.Reason+": "+action.Message)
					if step > 900 {
						t.Fatalf("seed %d does not end: %s\n%+v\n%+v", seed, strings.Join(trail[len(trail)-14:], "\n"), p.worlds[0].state, p.worlds[1].state)
					}
					if random.IntN(5) > 0 { // Otherwise the operator has crashed before the step.
						p.do(i, action)
					}
					p.advance(random, &failures)
				}

				for _, w := range p.worlds {
					if s := w.state; !s.Up || !s.In || s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil {
						t.Fatalf("seed %d ends with %+v, want the OSD up and in without annotations\n%s", seed, s, strings.Join(trail, "\n"))
					}
				}
			}
		})
	}
}

// The old OSD had 4 TiB. Its CRUSH weight follows the size of the new disk, unless the user has chosen the weight.
func TestWeight(t *testing.T) {
	const tib = 1 << 40
	oldWeight := func(before float64, change ...func(*plan.SavedState)) plan.SavedState {
		saved := *savedState(change...)
		saved.Before.CrushWeight = before
		saved.Before.Bytes = 4 * tib
		return saved
	}

	for _, c := range []struct {
		name    string
		saved   plan.SavedState
		current float64
		newSize int64
		// want is 0 if the weight is to stay as it is.
		want float64
	}{
		{name: "the same size", saved: oldWeight(4), current: 4, newSize: 4 * tib},
		{name: "the same nominal size from another vendor", saved: oldWeight(4), current: 4, newSize: 4*tib - tib/50},
		{name: "larger", saved: oldWeight(4), current: 4, newSize: 8 * tib, want: 8},
		{name: "smaller", saved: oldWeight(4), current: 4, newSize: 2 * tib, want: 2},
		{name: "larger, with a weight that the user has set", saved: oldWeight(1.5), current: 1.5, newSize: 8 * tib},
		{name: "larger, with a weight that the user has set to 0", saved: oldWeight(0), newSize: 8 * tib},
		{name: "the user has changed the weight during the replacement", saved: oldWeight(4), current: 3, newSize: 8 * tib},
		{name: "the weight was lost with the id", saved: oldWeight(4, idLost), current: 3.99, newSize: 4 * tib, want: 4},
		{name: "the user's weight was lost with the id", saved: oldWeight(1.5, idLost), current: 4, newSize: 4 * tib, want: 1.5},
		{name: "the weight was lost with the id, and already fits the larger disk", saved: oldWeight(4, idLost), current: 8, newSize: 8 * tib},
		{name: "size unknown", saved: oldWeight(4), current: 4},
	} {
		got, differs := c.saved.Weight(c.current, c.newSize)
		if got != c.want || differs != (c.want != 0) {
			t.Errorf("%s: Weight = %v, %t; want %v, %t", c.name, got, differs, c.want, c.want != 0)
		}
	}
}

// All waiting OSDs claim a second new metadata device before the first is prepared, because it is
// not blank afterwards.
func TestSecondNewMetadataDevice(t *testing.T) {
	failedAttempt := &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW", Failed: "it is gone"}
	nextAttempt := &plan.Attempt{Number: 2, Device: "/dev/sdy", Serial: "NEWER"}
	secondDevice := &wire.Match{OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}
	sibling := func(id int, attempt *plan.Attempt) plan.Sibling {
		return plan.Sibling{
			ID: id, UUID: siblingUUID,
			Joined:          true,
			OldOSDGone:      true,
			Stopped:         true,
			Attempt:         attempt,
			MayStartAttempt: attempt != nil && attempt.Failed == "",
		}
	}

	for _, c := range []struct {
		name       string
		ownAttempt *plan.Attempt
		change     func(*plan.State)
		wantKind   plan.Kind
		wantText   string
	}{
		{
			name:       "the device that has failed, and no other",
			ownAttempt: failedAttempt,
			change:     func(s *plan.State) { s.Match, s.PrepareJob = nil, plan.Failed },
			wantKind:   plan.Wait,
			wantText:   "it is gone",
		},
		{name: "a second device is matched", ownAttempt: failedAttempt, change: func(*plan.State) {}, wantKind: plan.ClaimDisk, wantText: "/dev/sdy"},
		{
			name:       "a second device is matched, and the failed Job remains",
			ownAttempt: failedAttempt,
			change:     func(s *plan.State) { s.PrepareJob = plan.Failed },
			wantKind:   plan.DeletePrepareJob,
		},
		{
			name:       "claimed by this OSD, but not by the sibling",
			ownAttempt: nextAttempt,
			change:     func(s *plan.State) { s.Siblings = []plan.Sibling{sibling(6, failedAttempt)} },
			wantKind:   plan.Wait,
			wantText:   "osd.6 has not been assigned /dev/sdy (serial NEWER) yet",
		},
		{
			name:       "claimed by all",
			ownAttempt: nextAttempt,
			change: func(s *plan.State) {
				s.Siblings = []plan.Sibling{sibling(6, nextAttempt)}
			},
			wantKind: plan.StartPrepareJob,
		},
		{
			name:       "claimed by all, and a lower id comes first",
			ownAttempt: nextAttempt,
			change:     func(s *plan.State) { s.Siblings = []plan.Sibling{sibling(3, nextAttempt)} },
			wantKind:   plan.Wait,
			wantText:   "osd.3 comes first",
		},
		{
			name:       "the sibling has not claimed it, but the device is in use already",
			ownAttempt: nextAttempt,
			change: func(s *plan.State) {
				s.Siblings = []plan.Sibling{sibling(6, nil)}
				s.NewDeviceInUse = true
			},
			wantKind: plan.StartPrepareJob,
		},
		{
			name:       "a pod hangs",
			ownAttempt: nextAttempt,
			change: func(s *plan.State) {
				s.DiskWriter = "pod scan"
				s.HungPod = "the pod scan is still running"
			},
			wantKind: plan.Wait,
			wantText: "unresponsive disk",
		},
		{
			name:       "the Job of a sibling is running",
			ownAttempt: nextAttempt,
			change:     func(s *plan.State) { s.DiskWriter = "Job rook-ceph-osd-replace-6" },
			wantKind:   plan.Wait,
			wantText:   "replace-6 is using the disks",
		},
	} {
		saved := savedState(withDB, inSetOfKind(plan.OnMetadata), disksRecorded)
		saved.Attempt = c.ownAttempt
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			Destroyed:      true,
			UUID:           zeroUUID,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			ReadyForSwap:   true,
			Saved:          saved,
			Match:          secondDevice,
		}
		c.change(&s)
		if action := plan.Next(s); action.Kind != c.wantKind || !strings.Contains(action.String(), c.wantText) {
			t.Errorf("%s: Next = %+v, want %s with the text %q", c.name, action, c.wantKind, c.wantText)
		}
	}
}

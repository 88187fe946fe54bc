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

func together(kind plan.SetKind) func(*plan.SavedState) {
	return func(n *plan.SavedState) {
		n.Set = &plan.Set{Kind: kind, Members: []plan.Member{{ID: 4, UUID: siblingUUID}, {ID: 5, UUID: oldUUID}}}
	}
}

func deviceFailed(n *plan.SavedState) {
	at := time.Unix(0, 0)
	n.InPlace, n.Dead = true, &at
}

func consented(n *plan.SavedState) {
	at := time.Unix(0, 0)
	n.InPlace, n.Consented = true, &at
}

func inPlace(n *plan.SavedState) { n.InPlace = true }

// notesOf enumerates saved states of set members, including each change on its own.
func notesOf(changes ...func(*plan.SavedState)) field {
	var all []*plan.SavedState
	for _, set := range []func(*plan.SavedState){together(plan.OnDisk), together(plan.OnMetadata)} {
		for _, c := range append(changes, func(*plan.SavedState) {}) {
			all = append(all, note(withDB, drained, set, c))
		}
	}
	return set(all, func(s *plan.State, n *plan.SavedState) {
		s.Saved = n
	})
}

// siblings enumerates the relevant sibling states.
func siblings() field {
	sibling := func(change func(*plan.Sibling)) []plan.Sibling {
		x := plan.Sibling{Member: plan.Member{ID: 4, UUID: siblingUUID}, Joined: true, Requested: true}
		change(&x)
		return []plan.Sibling{x}
	}
	attempt := &plan.Attempt{Number: 1, Device: "/dev/sdx", Serial: "NEW"}
	return set([][]plan.Sibling{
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

var (
	consent    = set([]spec.Consent{spec.NoConsent, spec.OneCopyFewer, spec.AcceptLoss}, func(s *plan.State, v spec.Consent) { s.Consent = v })
	longDead   = set([]plan.Liveness{plan.Undecided, plan.MayWork, plan.NodeAway, plan.Dead}, func(s *plan.State, v plan.Liveness) { s.Liveness = v })
	elsewhere  = set([]plan.Answer{plan.Unknown, plan.Unsafe, plan.Safe}, func(s *plan.State, v plan.Answer) { s.DataElsewhere = v })
	nonMembers = set([][]string{nil, {"osd.9"}}, func(s *plan.State, v []string) { s.NonMembers = v })
	podReady   = either(func(s *plan.State, v bool) { s.PodReady = v })
	accepted   = always(func(s *plan.State) {
		s.CephAnswered = true
		s.InProgress = true
		s.DoNotReconcile = true
		s.UsageKnown = true
	})
	closed    = set([]plan.JobState{plan.NoJob, plan.Succeeded, plan.Expired, plan.Stale, plan.Failed}, func(s *plan.State, v plan.JobState) { s.CloseJob = v })
	makingFew = set(
		[]plan.JobState{plan.NoJob, plan.Running, plan.Failed, plan.Retry, plan.Succeeded},
		func(s *plan.State, v plan.JobState) { s.PrepareJob = v },
	)
)

// TestEveryStateOfASet walks the states of OSDs that are replaced together.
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
				accepted, asked, ready, osd(oldOSD), notesOf(encrypted, wasOut), siblings(),
				up, in, safety, consent, node, running, podsThere, closed, nonMembers,
			},
		},
		{
			name: "in place",
			fields: []field{
				accepted, asked, ready, osd(oldOSD),
				notesOf(consented, deviceFailed, func(n *plan.SavedState) {
					encrypted(n)
					deviceFailed(n)
				}),
				siblings(), up, in, consent, elsewhere, longDead, matched, running, podsThere, closed,
			},
		},
		// An OSD that was not drained is destroyed only after its new disk has been claimed.
		{
			name: "claimed",
			fields: []field{
				accepted, asked, ready, osd(oldOSD),
				notesOf(
					func(n *plan.SavedState) {
						consented(n)
						tried(n)
					},
					func(n *plan.SavedState) {
						deviceFailed(n)
						tried(n)
					},
				),
				siblings(), up, in, consent, elsewhere, longDead, matched, running, podsThere, closed,
			},
		},
		{
			name:   "turn",
			fields: []field{accepted, asked, osd(oldOSD), notesOf(deviceFailed), siblings(), up, podReady, in, turn, stuck, consent, safety, node, running},
		},
		{
			name: "slot",
			fields: []field{
				accepted, asked, ready, osd(gone, free), notesOf(tried, failed, lost, settled), siblings(),
				running, podsThere, makingFew, matched, question, disks, nonMembers,
				set([]uint64{0, 1 << 40}, func(s *plan.State, v uint64) { s.MinSize = v }),
			},
		},
		{
			name: "further device",
			fields: []field{
				accepted, asked, ready, osd(gone, free), notesOf(tried, failed), siblings(), makingFew, matched, question,
				either(func(s *plan.State, v bool) { s.NewDeviceInUse = v }),
			},
		},
		{
			name: "new disk",
			fields: []field{
				accepted, asked, ready, osd(newOSD, free), notesOf(tried, failed, replaced), siblings(),
				isNew, up, in, safety, running, podsThere, makingFew,
				set([]int{0, 1, 2}, func(s *plan.State, v int) { s.NewOSDFound, s.Verified = v > 0, v == 2 }),
				set([]float64{0, 2}, func(s *plan.State, v float64) { s.DesiredWeight = v }),
			},
		},
		{
			name:   "given up",
			fields: []field{accepted, abandoned, osd(gone, free, oldOSD), notesOf(tried), siblings(), running, podsThere, makingFew, zapping, safety, node},
		},
	} {
		begun := count
		walk(part.fields, &plan.State{ID: 5}, func(s *plan.State) {
			count++
			a := plan.Next(*s)
			kinds[a.Kind]++
			if err := check(*s, a); err != nil {
				t.Fatalf("%s: %v\n%+v\nsaved state %+v\nsiblings %+v", part.name, err, *s, s.Saved, s.Siblings)
			}
			if a.Kind == plan.Wait && !reasons[a.Reason] {
				t.Fatalf("%s: no message of TestMessages has the reason of %+v", part.name, a)
			}
		})
		t.Logf("%s: %d states", part.name, count-begun)
	}
	t.Logf("%d states", count)

	for _, k := range []plan.Kind{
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
		if kinds[k] == 0 {
			t.Errorf("no state leads to %s", k)
		}
	}
}

// pair is a set of two OSDs, each with a world of its own.
type pair struct {
	w [2]*world
}

// firstUUID is the uuid that an OSD had at first.
func firstUUID(id int) string { return map[int]string{4: siblingUUID, 5: oldUUID}[id] }

func newPair(kind plan.SetKind) *pair {
	p := &pair{}
	for i := range p.w {
		p.w[i] = newWorld(withDB, together(kind))
		s := &p.w[i].s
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
	for i := range p.w {
		s, o := &p.w[i].s, &p.w[1-i].s
		old := firstUUID(o.ID)
		m := plan.Sibling{
			Member:     plan.Member{ID: o.ID, UUID: old},
			Requested:  o.Requested,
			In:         o.In,
			Running:    o.Up,
			Safe:       o.Safety,
			OldOSDGone: !o.Exists || o.Destroyed || o.UUID != old,
			Joined:     o.Saved != nil && o.Saved.Replaced == "",
			Stopped:    o.Replicas == 0 && len(o.Pods) == 0 && !o.Up,
		}
		m.Prepared = o.Exists && !o.Destroyed && o.UUID != old && o.NewOSDFound
		if o.Saved != nil {
			m.Attempt = o.Saved.Attempt
			m.MayStartAttempt = o.PrepareJob == plan.NoJob && o.Saved.Attempt != nil && o.Saved.Attempt.Failed == ""
		}

		s.DiskWriter = ""
		if o.PrepareJob == plan.Running || o.PrepareJob == plan.Terminating {
			s.DiskWriter = "the other's Job"
		}
		s.Siblings = []plan.Sibling{m}
	}
}

// do carries out an action of one of them.
func (p *pair) do(i int, a plan.Action) {
	w := p.w[i]
	n := plan.SavedState{}
	if w.s.Saved != nil {
		n = *w.s.Saved
	}
	switch a.Kind {
	case plan.ClaimDisk:
		w.do(a)
		if m := w.s.Match; m == nil {
			w.s.Saved.Attempt.Device = n.Attempt.Device
		}
		w.s.Saved.Attempt.Set = w.s.Shares()
	default:
		w.do(a)
	}
}

func (p *pair) advance(r *rand.Rand, failures *int) {
	for i, w := range p.w {
		old := firstUUID(w.s.ID)
		// world knows one old uuid.
		uuid := w.s.UUID
		if uuid == old {
			w.s.UUID = oldUUID
		}
		w.advance(r, failures)
		if w.s.UUID == oldUUID {
			w.s.UUID = old
		}
		both := p.w[0].s.ReadyForSwap && p.w[1].s.ReadyForSwap
		if !both && w.s.Saved != nil && w.s.Saved.Attempt == nil {
			w.s.Match = nil
		}
		if w.s.Match != nil {
			w.s.Match = &wire.Match{OSD: 4 + i, Device: "/dev/sdx", Serial: "NEW", Proof: "the slot"}
		}
	}
	// One disk for both.
	if a, b := p.w[0].s.Match, p.w[1].s.Match; (a == nil) != (b == nil) && p.w[0].s.ReadyForSwap && p.w[1].s.ReadyForSwap {
		for i := range p.w {
			p.w[i].s.Match = &wire.Match{OSD: 4 + i, Device: "/dev/sdx", Serial: "NEW", Proof: "the slot"}
		}
	}
}

// TestSetFlow runs complete replacements of two OSDs, with crashes before and after any step
// and failing disks. Neither OSD is stopped or destroyed before both are ready, and both come back.
func TestSetFlow(t *testing.T) {
	for name, kind := range map[string]plan.SetKind{"disk": plan.OnDisk, "metadata": plan.OnMetadata} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(1500) {
				r := rand.New(rand.NewPCG(seed, 7))
				p := newPair(kind)
				failures := int(seed % 3)
				var trail []string
				idle := 0

				for step := 0; idle < 2; step++ {
					i := step % 2
					p.syncSiblings()
					s := p.w[i].s
					a := plan.Next(s)
					if err := check(s, a); err != nil {
						t.Fatalf("seed %d, osd.%d: %v\n%s", seed, s.ID, err, strings.Join(trail, "\n"))
					}
					if a.Kind == plan.None && s.Saved == nil && s.UUID == newUUID {
						idle++
						continue
					}
					idle = 0
					trail = append(trail, "osd."+string(rune('0'+s.ID))+" "+string(a.Kind)+" "+a.Reason+": "+a.Message)
					if step > 900 {
						t.Fatalf("seed %d does not end: %s\n%+v\n%+v", seed, strings.Join(trail[len(trail)-14:], "\n"), p.w[0].s, p.w[1].s)
					}
					if r.IntN(5) > 0 {
						p.do(i, a)
					}
					p.advance(r, &failures)
				}

				for _, w := range p.w {
					if s := w.s; !s.Up || !s.In || s.InProgress || s.DoNotReconcile || s.ReadyForSwap || s.Saved != nil {
						t.Fatalf("seed %d ends with %+v, want the OSD up and in without annotations\n%s", seed, s, strings.Join(trail, "\n"))
					}
				}
			}
		})
	}
}

func TestWeight(t *testing.T) {
	const tib = 1 << 40
	weighted := func(before float64, change ...func(*plan.SavedState)) plan.SavedState {
		x := *note(change...)
		x.Before.CrushWeight = before
		x.Before.Bytes = 4 * tib
		return x
	}

	for _, c := range []struct {
		name  string
		saved plan.SavedState
		now   float64
		bytes int64
		want  float64
	}{
		{name: "the same size", saved: weighted(4), now: 4, bytes: 4 * tib},
		{name: "another maker's same size", saved: weighted(4), now: 4, bytes: 4*tib - tib/50},
		{name: "larger", saved: weighted(4), now: 4, bytes: 8 * tib, want: 8},
		{name: "smaller", saved: weighted(4), now: 4, bytes: 2 * tib, want: 2},
		{name: "larger, and weighed by the user", saved: weighted(1.5), now: 1.5, bytes: 8 * tib},
		{name: "weighed to nothing by the user", saved: weighted(0), bytes: 8 * tib},
		{name: "changed meanwhile", saved: weighted(4), now: 3, bytes: 8 * tib},
		{name: "lost with the id", saved: weighted(4, lost), now: 3.99, bytes: 4 * tib, want: 4},
		{name: "lost with the id, the user's", saved: weighted(1.5, lost), now: 4, bytes: 4 * tib, want: 1.5},
		{name: "lost with the id, and larger", saved: weighted(4, lost), now: 8, bytes: 8 * tib},
		{name: "size unknown", saved: weighted(4), now: 4},
	} {
		got, differs := c.saved.Weight(c.now, c.bytes)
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
	next := &wire.Match{OSD: 5, Device: "/dev/sdy", Serial: "NEWER", Proof: "slot"}
	sibling := func(id int, a *plan.Attempt) plan.Sibling {
		return plan.Sibling{
			Member:          plan.Member{ID: id, UUID: siblingUUID},
			Joined:          true,
			OldOSDGone:      true,
			Stopped:         true,
			Attempt:         a,
			MayStartAttempt: a != nil && a.Failed == "",
		}
	}

	for _, c := range []struct {
		name     string
		mine     *plan.Attempt
		change   func(*plan.State)
		wantKind plan.Kind
		wantText string
	}{
		{
			name:     "the device that has failed, and no other",
			mine:     failedAttempt,
			change:   func(s *plan.State) { s.Match, s.PrepareJob = nil, plan.Failed },
			wantKind: plan.Wait,
			wantText: "it is gone",
		},
		{name: "another one", mine: failedAttempt, change: func(*plan.State) {}, wantKind: plan.ClaimDisk, wantText: "/dev/sdy"},
		{
			name:     "another one, and the Job of the last",
			mine:     failedAttempt,
			change:   func(s *plan.State) { s.PrepareJob = plan.Failed },
			wantKind: plan.DeletePrepareJob,
		},
		{
			name:     "given to this one, not to the sibling",
			mine:     nextAttempt,
			change:   func(s *plan.State) { s.Siblings = []plan.Sibling{sibling(6, failedAttempt)} },
			wantKind: plan.Wait,
			wantText: "osd.6 has not been assigned /dev/sdy (serial NEWER) yet",
		},
		{
			name: "given to all",
			mine: nextAttempt,
			change: func(s *plan.State) {
				s.Siblings = []plan.Sibling{sibling(6, nextAttempt)}
			},
			wantKind: plan.StartPrepareJob,
		},
		{
			name:     "given to all, a lower id comes first",
			mine:     nextAttempt,
			change:   func(s *plan.State) { s.Siblings = []plan.Sibling{sibling(3, nextAttempt)} },
			wantKind: plan.Wait,
			wantText: "osd.3 comes first",
		},
		{
			name: "one that comes too late",
			mine: nextAttempt,
			change: func(s *plan.State) {
				s.Siblings = []plan.Sibling{sibling(6, nil)}
				s.NewDeviceInUse = true
			},
			wantKind: plan.StartPrepareJob,
		},
		{
			name: "a pod hangs",
			mine: nextAttempt,
			change: func(s *plan.State) {
				s.DiskWriter = "pod scan"
				s.HungPod = "the pod scan is still running"
			},
			wantKind: plan.Wait,
			wantText: "unresponsive disk",
		},
		{
			name:     "one is being made",
			mine:     nextAttempt,
			change:   func(s *plan.State) { s.DiskWriter = "Job rook-ceph-osd-replace-6" },
			wantKind: plan.Wait,
			wantText: "replace-6 is using the disks",
		},
	} {
		n := note(withDB, together(plan.OnMetadata), settled)
		n.Attempt = c.mine
		s := plan.State{
			ID:             5,
			CephAnswered:   true,
			Exists:         true,
			Destroyed:      true,
			UUID:           zero,
			Requested:      true,
			InProgress:     true,
			DoNotReconcile: true,
			ReadyForSwap:   true,
			Saved:          n,
			Match:          next,
		}
		c.change(&s)
		if a := plan.Next(s); a.Kind != c.wantKind || !strings.Contains(a.Text(), c.wantText) {
			t.Errorf("%s: Next = %+v, want %s with the text %q", c.name, a, c.wantKind, c.wantText)
		}
	}
}

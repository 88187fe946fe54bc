package observe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/pending"
	osdplan "github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/reports"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/prepare"
	"github.com/castellan-storage/castellan/internal/node/provision"
	"github.com/castellan-storage/castellan/internal/node/request"
	"github.com/castellan-storage/castellan/internal/node/swap"
	"github.com/castellan-storage/castellan/internal/node/volume"
)

// node reads the node's report and Jobs.
func (s *facts) node(v *view.View, d *appsv1.Deployment, seen *Seen) {
	note := s.Note
	s.Close, s.CloseProblem = jobs.CloseState(seen.Jobs.Close, note.UUID, d.Generation, note.Unclosed.Tries(), v.Now)
	s.CloseUncounted, s.CloseRetryAt = jobs.Failing(seen.Jobs.Close, s.Close, note.Unclosed)
	s.CloseLost = jobs.AsksLost(seen.Jobs.Close)
	report, told := reportOf(v, s.ID, *note)
	tries := 1
	if note.Attempt != nil {
		tries = note.Attempt.Number
	}
	s.Reported = report != nil || jobs.Said(v.Pods, seen.Jobs.Make) != ""
	if !s.Reported && (note.Attempt == nil || !note.Attempt.Reported) {
		// The run was interrupted, so the disk is not at fault. The saved result stays valid if
		// the report is overwritten.
		tries = min(tries, jobs.UnreportedTries)
	}
	s.Make, s.MakeProblem = jobs.State(seen.Jobs.Make, note.UUID, tries, v.Now)
	if s.Make == plan.Failed {
		at, _, _ := jobs.End(seen.Jobs.Make)
		s.RetryAt = at.Add(jobs.Pause(tries))
	}
	s.Zap, s.ZapProblem = jobs.State(seen.Jobs.Zap, note.UUID, note.Unzapped.Tries(), v.Now)
	s.ZapUncounted, s.ZapRetryAt = jobs.Failing(seen.Jobs.Zap, s.Zap, note.Unzapped)
	s.Hung, s.HungHint = jobs.Hung(v.Pods, v.Now, note.UUID)
	for _, x := range []struct {
		app   string
		state *plan.JobState
	}{{spec.CloseApp, &s.Close}, {spec.MakeApp, &s.Make}, {spec.ZapApp, &s.Zap}} {
		if *x.state == plan.NoJob && jobs.Lingers(v.Pods, x.app, note.UUID) {
			*x.state = plan.Ending
		}
	}
	if _, ok, ended := kube.JobEnd(seen.Jobs.Make); report == nil && ended && !ok {
		s.MakeProblem = strings.TrimSuffix(told+"; "+s.MakeProblem, "; ")
	}
	for _, p := range []struct {
		state plan.JobState
		said  string
		into  *string
	}{{s.Close, jobs.Said(v.Pods, seen.Jobs.Close), &s.CloseProblem}, {s.Make, jobs.Said(v.Pods, seen.Jobs.Make), &s.MakeProblem}, {s.Zap, jobs.Said(v.Pods, seen.Jobs.Zap), &s.ZapProblem}} {
		if p.said != "" && (p.state == plan.Failed || p.state == plan.Retry) {
			*p.into = p.said
		}
	}
	switch n := v.Nodes[note.Node]; {
	case n == nil:
		s.NodeProblem = "node " + note.Node + " does not exist"
	case !kube.NodeReady(n):
		s.NodeProblem = "node " + note.Node + " is not ready"
	}
	for _, r := range v.Records {
		if r.ID == s.ID && r.UUID == s.UUID && r.UUID != note.UUID {
			if r.Node == note.Node {
				s.Found, s.FoundOn = true, foundOn(r, *note)
			} else {
				s.Elsewhere = r.Node
			}
		}
		if r.Node == note.Node {
			seen.New.Others = append(seen.New.Others, r.Result)
		}
	}
	if s.Found {
		s.Elsewhere = "" // the disk was moved, and the other node's report is stale
	}
	o, _ := v.OSDMap.Find(s.ID)
	first := o.New() && bool(o.In) && o.UpFrom == 0 && !s.Found
	s.Foreign = foreign(s.UUID, *note, v.Cluster.FSID, first) && !Claims(report, s.UUID)
	s.NodeBusy = seen.Jobs.Busy
	s.verdict(report, note.Attempt)
	if at, _, _ := jobs.End(seen.Jobs.Make); s.Make == plan.Succeeded && s.Found && !s.Proven && v.Now.Sub(at) > jobs.ReportWait {
		s.Make = plan.Retry // its report was written over, as by another OSD's Job that ended with it
	}
	s.set(v)
	s.Taken = taken(v, *note)
	slots := pending.Of(v.All)[note.Node]
	seen.New.Pending = slots
	for _, p := range slots {
		if p.With != "" && (p.OSD == s.ID || s.With == "" && note.Set != nil && note.Set.Has(p.OSD, p.UUID)) {
			s.With = p.With
		}
	}
	seen.New.Named = s.With != ""
	if seen.New.Named && note.Set != nil && note.Set.Kind == plan.OnDisk {
		s.Need = 0 // the user has seen how large it is
	}
	s.behind(v, seen.New.Named)
	if joined := joinedTo(v, *note); len(joined) > 0 && note.Record.DB != nil {
		if first := pending.First(*note, joined); first.Record.DB != nil && first.Record.DB.VG != note.Record.DB.VG {
			seen.Joins = first.Record.DB.VG
		}
	}
	cm := v.Maps[spec.StatusMap(note.Node)]
	seen.New.Report = cm
	if r := report; r != nil && r.Result != request.Done {
		seen.Replaced = r
		s.Volumes = volumes(r, note.Record.DB)
		if s.Make == plan.Failed || s.Make == plan.Retry {
			s.MakeProblem = fmt.Sprintf("%s: %s", r.Reason, r.Message)
		}
	}
	if cm == nil || seen.Jobs.Busy || pending.Hash(slots) == "" || cm.Labels[pending.SlotsLabel] != pending.Hash(slots) {
		return // not scanned for these replacements yet
	}
	if devices, err := reports.Devices(cm); err == nil {
		s.Disks = provision.Identities(devices)
	}
	found, err := reports.Swaps(cm)
	if err != nil {
		s.Question = err.Error()
		return
	}
	s.Question = found.Questions[s.ID]
	if m, ok := found.Matches[s.ID]; ok && m.OSD == s.ID && m.Device != "" {
		if seen.New.Named || m.Serial == "" || m.Serial != note.Pull().Serial {
			s.Match = &m
		}
	}
}

// reportOf returns the node's report of the OSD's last attempt. If there is none, why describes
// what was found instead.
func reportOf(v *view.View, id int, note plan.Note) (r *request.Replaced, why string) {
	const cut = "its Job has ended without a report of this attempt"
	a := note.Attempt
	if a == nil {
		return nil, cut
	}
	for _, r := range reports.Replaced(v.Maps[spec.StatusMap(note.Node)], id) {
		instead := ""
		switch {
		case r.OSD != id || r.OldUUID != note.UUID:
			instead = fmt.Sprintf("%s: the report on node %s is for osd.%d (uuid %s)", cut, note.Node, r.OSD, r.OldUUID)
		case r.Attempt != 0 && r.Attempt != a.Number:
			instead = fmt.Sprintf("%s, number %d: the report on node %s is for number %d", cut, a.Number, note.Node, r.Attempt)
		case r.Device != note.DataDevice():
			instead = fmt.Sprintf("%s: the report on node %s is for the disk %s", cut, note.Node, r.Device)
		default:
			return r, ""
		}
		why = cmp.Or(why, instead)
	}
	return nil, cmp.Or(why, cut)
}

// Incomplete returns the uuid of an OSD that the node created but did not verify, or "none". A
// device scan still finds such an OSD by its tags, although its mkfs may have been interrupted or
// its encryption key may not survive a restart.
func Unproven(r *request.Replaced) string {
	if r == nil || r.Result == request.Done || r.Reason == request.SiblingChanged || r.SlotUUID == "" {
		return "none"
	}
	return r.SlotUUID
}

// Claims reports whether the attempt itself claimed the id with this uuid, as opposed to finding
// it claimed.
func Claims(r *request.Replaced, uuid string) bool {
	return r != nil && r.Result == request.Failed && r.SlotUUID != "" && r.SlotUUID == uuid
}

// foreign reports whether the id may have been claimed outside this replacement. A plain OSD's
// uuid identifies the OSD it replaces. ceph-volume uses random uuids, but Ceph hands out an
// unpurged id only on explicit request and remembers its earlier use. first is true if the id
// looks newly allocated (it started in) and the node has not found the OSD.
func foreign(uuid string, n plan.Note, fsid string, first bool) bool {
	switch {
	case n.Attempt != nil && n.Attempt.Claimed != "" && n.Attempt.Claimed == uuid:
		return false
	case n.Plain():
		return !volume.IsAttempt(uuid, fsid, n.UUID)
	}
	return first
}

// verdict reads the new OSD's verification result from the report or the saved state.
func (s *facts) verdict(r *request.Replaced, a *plan.Attempt) {
	no := Unproven(r) == s.UUID
	s.Unproven = no && a != nil && a.Unproven != s.UUID
	if no || a != nil && a.Unproven == s.UUID {
		s.Found = false
	}
	s.Proven = a != nil && a.Proven != "" && a.Proven == s.UUID
	if r == nil {
		return
	}
	if r.Result == request.Done && r.UUID == s.UUID || r.Reason == request.SiblingChanged && r.SlotUUID == s.UUID {
		s.Proven = true
	}
	s.Fault = fault(*r)
}

// fault reports whether an attempt changed Ceph and then failed because of its disk. Failures to
// start, failures to query the node or Ceph, and problems with other OSDs' volumes do not count.
func fault(r request.Replaced) bool {
	if r.Result != request.Failed || r.Slot != request.SlotNew && r.Slot != request.SlotGone {
		return false
	}
	switch r.Reason {
	case request.NodeUnreadable, request.SiblingChanged, request.MappingOpen, request.DBMissing, request.DBForeign, request.VolumeExposed, request.SlotLive, request.SlotClaimed:
		return false
	}
	return true
}

// foundOn returns the new OSD's data disk, or its database disk in a metadata device replacement.
func foundOn(r osdplan.Record, note plan.Note) *swap.Match {
	part := plan.Note{Record: r.Result, Set: note.Set}.Pull()
	device := part.Path
	switch {
	case part.ByID != "":
		device = part.ByID
	case part.ByPath != "":
		device = part.ByPath
	case part.Disk != "":
		device = "/dev/" + part.Disk
	}
	return &swap.Match{OSD: r.ID, Device: device, Serial: part.Serial, Proof: "it carries the OSD"}
}

// taken describes the OSDs on a different disk that now occupies the old disk's slot. OSDs that
// Ceph no longer has are ignored.
func taken(v *view.View, note plan.Note) string {
	pull := note.Pull()
	place := device.Place(pull.Enclosure, pull.Bay)
	if pull.ByPath == "" && place == "" {
		return ""
	}
	var disk prepare.Part
	var names []string
	for _, r := range v.Records {
		if r.Node != note.Node || r.ID == note.Record.ID || !lives(v, r) {
			continue
		}
		for _, p := range []*prepare.Part{&r.Data, r.DB, r.WAL} {
			name := fmt.Sprintf("osd.%d", r.ID)
			if p == nil || !samePlace(*p, pull) || check.SameDisk(*p, pull) || slices.Contains(names, name) {
				continue
			}
			disk, names = *p, append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("slot %s now holds %s, with %s on it", cmp.Or(place, strings.TrimPrefix(pull.ByPath, "/dev/disk/by-path/")), diskName(disk), strings.Join(names, ", "))
}

// samePlace reports whether two disks have the same slot, using the identifiers both have.
func samePlace(a, b prepare.Part) bool {
	one, other := device.Place(a.Enclosure, a.Bay), device.Place(b.Enclosure, b.Bay)
	if one != "" && other != "" {
		return one == other
	}
	return a.ByPath != "" && a.ByPath == b.ByPath
}

func diskName(p prepare.Part) string {
	if p.Serial != "" {
		return "the disk with serial " + p.Serial
	}
	return "another disk"
}

// volumes describes the state of the volumes that a failed attempt should have preserved.
func volumes(r *request.Replaced, db *prepare.Part) string {
	var parts []string
	if len(r.Remade) > 0 {
		parts = append(parts, "recreated with the same size, since the rollback had removed them: "+strings.Join(r.Remade, ", "))
	} else if r.DB != nil && db != nil && r.DB.UUID != "" && r.DB.UUID == db.LVUUID {
		parts = append(parts, fmt.Sprintf("its database volume %s/%s is kept", r.DB.VG, r.DB.Name))
	}
	var same []string
	for _, sib := range r.Siblings {
		switch name := fmt.Sprintf("osd.%d", sib.OSD); {
		case sib.Changed != "":
			parts = append(parts, fmt.Sprintf("WARNING: the volume %s/%s of %s has changed: %s", sib.VG, sib.LV, name, sib.Changed))
		case !slices.Contains(same, name):
			same = append(same, name)
		}
	}
	if len(same) > 0 {
		parts = append(parts, "the volumes of "+strings.Join(same, ", ")+" on the same device were checked and are unchanged")
	}
	return strings.Join(parts, "; ")
}

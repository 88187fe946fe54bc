package plan

import (
	"fmt"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file decides when a failed attempt to prepare the new disk is retried, and words the messages about attempts.

// MaxSavedText limits a text in SavedState, in bytes, because all annotations of an object share
// one size limit.
const MaxSavedText = 512

// Truncate returns text cut to at most the given number of bytes. It never leaves a part of a command in backquotes,
// because a part of a path can name another disk.
func Truncate(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}

	text = text[:bytes]
	if strings.Count(text, "`")%2 == 1 {
		return text[:strings.LastIndex(text, "`")]
	}
	return text
}

// awaitRetry waits for the next attempt or for another disk. It never advises pulling the new disk: the
// cause may be elsewhere.
func (s State) awaitRetry(phase cephv1.OSDReplacementPhase, attempt *Attempt) Action {
	problem := attempt.Failed
	remedy := s.repeatJob(spec.MakeName(s.ID))

	if s.FailureIsFinal {
		problem = s.FailureText() // the report may have arrived after the failure was saved
	}

	// The remedy gets the alternative to a retry on this disk.
	switch {
	case s.Operation == spec.Migrate:
		remedy = remedy.And(s.abandon("or give up the OSD"))
	case s.SameDisk:
		remedy = remedy.And(s.swapInstead())
	case s.RetryAt.IsZero() && (attempt.Serial == "" || attempt.Serial == s.Saved.PartToPull().Serial):
		// Without a serial number of its own, the next disk may look like this one, and then starts no attempt by itself.
		remedy = remedy.Then("delete that Job also after you put another blank disk in its place")
	case s.RetryAt.IsZero():
		remedy = remedy.Then("another blank disk in its place would be used automatically")
	}

	problem += "; " + s.leftoverText()
	if s.DiskQuestion != "" {
		problem += "; no other disk is used: " + s.DiskQuestion
		remedy = s.wipeOr(remedy)
	}

	return s.block(phase, "PrepareFailed", problem+retriedAt(s.RetryAt), remedy).poll(PollNode)
}

// swapInstead says how to turn a rebuild on the OSD's own disk into a swap.
func (s State) swapInstead() advice.Remedy {
	return advice.Do("if the disk has failed, swap it").Plugin(s.Namespace, "osd replace %d", s.ID)
}

// retryDue reports whether a failed attempt is to be followed by another one. Besides a scheduled retry, the user can
// ask for one by deleting the Job, by inserting another disk, or by asking for a swap after an attempt on the OSD's own disk.
func (s State) retryDue(attempt *Attempt) bool {
	jobDeleted := s.PrepareJob == NoJob && attempt.Failed != ""
	diskChanged := s.PrepareJob == Failed && s.DiskQuestion == "" && s.differentDisk(attempt)
	swapRequested := s.PrepareJob == Failed && !s.SameDisk && !s.ReadyForSwap && attempt.Device == s.Saved.OwnDisk()
	return s.PrepareJob == Retry || jobDeleted || diskChanged || swapRequested
}

// differentDisk reports whether a disk is matched that the attempt did not use. The attempt may be nil.
func (s State) differentDisk(attempt *Attempt) bool {
	if s.Match == nil {
		return false
	}
	if attempt == nil {
		return true
	}

	// Disks without a serial number of their own can still differ in size.
	resized := attempt.Size > 0 && s.Match.Size != attempt.Size
	return s.Match.Device != attempt.Device || s.Match.Serial != attempt.Serial || resized
}

// Claimed reports whether the last attempt uses the matched disk.
func (s State) Claimed() bool { return s.Match != nil && !s.differentDisk(s.Saved.Attempt) }

// preparingText describes the running prepare Job.
func (s State) preparingText() string {
	return fmt.Sprintf("the new disk %s is being prepared on node %s (Job %s)", attemptedDisk(s.Saved.Attempt), s.Saved.Node, spec.MakeName(s.ID))
}

// FailureText describes the failure of the last attempt, for the saved state and events.
func (s State) FailureText() string {
	return "preparing the new disk " + attemptedDisk(s.Saved.Attempt) + " failed: " + s.prepareProblemText()
}

// prepareProblemText returns why the prepare Job has not produced an OSD.
func (s State) prepareProblemText() string {
	if s.PrepareProblem != "" {
		return s.PrepareProblem
	}
	if s.PrepareJob == Succeeded || s.PrepareJob == Expired {
		return "the Job succeeded, but Ceph has no new OSD"
	}
	if s.PrepareJob == NoJob {
		return "its Job was deleted before it finished"
	}
	return "its Job has failed without a report"
}

// leftoverText describes the state of the OSD id, and of the volumes the next attempt needs, after
// a failed attempt.
func (s State) leftoverText() string {
	text := fmt.Sprintf("osd.%d is unchanged: destroyed, with its id, weight and CRUSH location", s.ID)
	switch {
	case !s.Exists:
		text = fmt.Sprintf("ceph-volume removed osd.%d from the OSD and CRUSH maps; it will be recreated with the same id", s.ID)
	case !s.Destroyed:
		text = fmt.Sprintf("osd.%d is claimed by the failed attempt (uuid %s) and has never run; "+
			"it keeps its id, weight and CRUSH location, and is destroyed again before the next attempt", s.ID, s.UUID)
	}

	if s.VolumesText == "" {
		return text
	}
	return text + "; " + s.VolumesText
}

// nextAttemptText describes the disk of the next attempt.
func (s State) nextAttemptText(attempt *Attempt) string {
	if !s.differentDisk(attempt) {
		return "the next attempt on " + attemptedDisk(attempt)
	}
	return s.matchedDisk()
}

// attemptedDisk names the disk of an attempt, which may be nil.
func attemptedDisk(attempt *Attempt) string {
	if attempt == nil {
		return "disk"
	}
	if attempt.Serial == "" {
		return attempt.Device
	}
	return attempt.Device + " (serial " + attempt.Serial + ")"
}

// matchedDisk names the disk of s.Match, which must not be nil.
func (s State) matchedDisk() string {
	return attemptedDisk(&Attempt{Device: s.Match.Device, Serial: s.Match.Serial})
}

package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// operatorTimeout is how long a request may go unnoticed before the user is warned that the
// operator may be down.
const operatorTimeout = 15 * time.Second

var errRefused = errors.New("the request was refused")

// Progress is the result of polling a replacement once.
type Progress struct {
	// Phase is the last observed phase, or "".
	Phase cephv1.OSDReplacementPhase
	// Line is the status line, including elapsed time. Key changes only when the state does.
	Line, Key string
	// Done is true when the replacement is over; Err is set if the request failed.
	Done bool
	Err  error
	// abandoned is true if the Deployment had a valid abandon request when it was last seen. The
	// Abandoning phase itself may be shorter than the poll interval.
	abandoned bool
	// removed is the same for a removal.
	removed bool
	// sameDisk is true if the request, when it was last seen, was to rebuild the OSD on its own disk.
	sameDisk bool
	// amended is true if the request took the place of a refused one.
	amended bool
	// intact is true if the OSD was last seen waiting for its disk in place, so that it was not destroyed.
	intact bool
	// missingSince is when the Deployment and the status entry were first both absent.
	missingSince time.Time
}

// Evaluate returns a replacement's progress. previous is the result of the previous poll, and begun
// is when watching started.
func Evaluate(o OSD, previous Progress, begun, now time.Time) Progress {
	name := fmt.Sprintf("osd.%d", o.ID)
	if o.Deployment == nil && o.Replacement == nil {
		return evaluateMissing(name, previous, now)
	}

	// The status shows the refusal of the earlier request until the operator has checked the new one.
	if previous.amended && o.Deployment != nil && o.phase() == cephv1.OSDReplacementRefused {
		current := strings.HasSuffix(o.annotation(names.ReplaceRefusedAnnotation), o.Replacement.WaitingFor)
		if !current && now.Sub(begun) <= operatorTimeout {
			o.Replacement = nil
		}
	}

	last := previous.Phase
	if previous.intact && last == cephv1.OSDReplacementReadyForSwap {
		last = cephv1.OSDReplacementAccepted // the replacement can still end without a new disk
	}
	sameDisk := previous.sameDisk
	if o.Deployment != nil && o.hasRequest() {
		sameDisk = spec.OnSameDisk(o.Deployment.Annotations)
	}
	v := evaluatePresent(name, o, last, sameDisk, begun, now)
	v.sameDisk = sameDisk
	v.amended = previous.amended
	v.abandoned = previous.abandoned
	v.removed = previous.removed
	if o.Deployment != nil {
		v.removed = o.operation() == spec.Remove
		v.intact = o.accepted().InPlace || (previous.intact && !o.underway() && !o.rebuilt())
		v.abandoned = o.annotation(names.ReplaceAbandonAnnotation) == spec.AbandonConfirmation(o.ID)
	}
	return v
}

// evaluateMissing evaluates an OSD without a Deployment or a status entry. The operator recreates the
// Deployment promptly unless the OSD was purged.
func evaluateMissing(name string, previous Progress, now time.Time) Progress {
	last := previous.Phase
	since := cmp.Or(previous.missingSince, now)
	switch {
	case previous.removed:
		return Progress{Phase: last, Done: true, Line: name + ": removed"}
	case previous.abandoned || last == cephv1.OSDReplacementAbandoning:
		return Progress{Phase: last, Done: true, Line: name + ": abandoned and purged"}
	case last == "":
		return Progress{Done: true, Err: fmt.Errorf("%s: it has no Deployment", name)}
	case now.Sub(since) > operatorTimeout:
		err := fmt.Errorf("%s: its Deployment was removed and not recreated; the CephCluster's events show whether it was purged", name)
		return Progress{Phase: last, Done: true, Err: err}
	}
	return Progress{Phase: last, Line: name + "  waiting for its Deployment to be recreated", Key: "missing", missingSince: since}
}

// evaluatePresent evaluates an OSD that has a Deployment or a status entry.
func evaluatePresent(name string, o OSD, last cephv1.OSDReplacementPhase, sameDisk bool, begun, now time.Time) Progress {
	switch {
	case o.phase() == cephv1.OSDReplacementRefused:
		cancel := fmt.Sprintf("kubectl castellan osd %s cancel %d", spec.Operation(o.Replacement.Operation).Verb(), o.ID)
		err := fmt.Errorf("%s: %w: %s; withdraw it with %s", name, errRefused, o.Replacement.WaitingFor, cancel)
		return Progress{Phase: o.phase(), Done: true, Err: err}
	case o.Replacement != nil:
		return ongoing(o.phase(), Line(*o.Replacement, now), strings.Join([]string{string(o.phase()), o.Replacement.Progress, o.Replacement.WaitingFor}, "|"))
	case o.hasRequest() || o.underway():
		line := name + "  waiting for the operator"
		if waited := now.Sub(begun); waited > operatorTimeout && last == "" {
			line += fmt.Sprintf(" for %s; is it running? kubectl -n %s get pods -l app=rook-ceph-operator",
				duration.HumanDuration(waited.Round(time.Second)), o.Deployment.Namespace)
		}
		return ongoing(last, line, "operator")
	case o.hasAnnotation(names.ReplacedAnnotation) || (last != "" && o.Deployment.Status.AvailableReplicas == 0):
		return ongoing(last, name+"  starting", "starting")
	}
	return evaluateEnded(name, last, sameDisk)
}

func ongoing(phase cephv1.OSDReplacementPhase, line, key string) Progress {
	return Progress{Phase: phase, Line: line, Key: key}
}

// evaluateEnded infers a finished replacement's outcome from its last phase.
func evaluateEnded(name string, last cephv1.OSDReplacementPhase, sameDisk bool) Progress {
	v := Progress{Phase: last, Done: true}
	switch last {
	case cephv1.OSDReplacementReadyForSwap, cephv1.OSDReplacementProvisioning:
		v.Line = name + ": replaced, and running on its new disk"
		if sameDisk {
			v.Line = name + ": replaced, and running on its own disk"
		}
	case cephv1.OSDReplacementCancelling:
		v.Line = name + ": cancelled, and running as before"
	case "":
		v.Line = name + ": it is not being replaced"
	default:
		v.Line = name + ": the request was withdrawn"
	}
	return v
}

// phaseText returns the phase, and the operation unless it is a replacement.
func phaseText(r cephv1.OSDReplacement) string {
	return strings.TrimPrefix(r.Operation+"/"+string(r.Phase), "/")
}

// Line formats a replacement on one line.
func Line(r cephv1.OSDReplacement, now time.Time) string {
	parts := []string{fmt.Sprintf("osd.%d", r.ID), phaseText(r)}
	if f := r.Forecast; f != nil {
		parts = append(parts, fmt.Sprintf("[%s to move, then %d%% full]", kit.Bytes(float64(f.BytesToMove)), f.UsedPercentAfter))
	}
	if r.Progress != "" {
		parts = append(parts, r.Progress)
	}
	if !r.Since.IsZero() {
		parts = append(parts, "for "+duration.HumanDuration(now.Sub(r.Since.Time)))
	}
	if r.WaitingFor != "" {
		parts = append(parts, r.WaitingFor)
	}
	return strings.Join(parts, "  ")
}

// Follow prints a replacement's progress until it finishes. submitted is the request just made,
// which the operator may complete before the first poll.
func Follow(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int, submitted Request) error {
	s := p.NewScreen()
	begun := p.Now()
	last := Progress{abandoned: submitted.Set[names.ReplaceAbandonAnnotation] != "", removed: submitted.Set[names.RemoveAnnotation] != ""}
	last.amended = slices.Contains(submitted.Remove, names.ReplaceRefusedAnnotation)
	tick := time.NewTicker(cmp.Or(p.PollInterval, time.Second))
	defer tick.Stop()
	for {
		o, err := readOSD(ctx, p, c, id)
		if err != nil && ctx.Err() == nil {
			// The replacement continues during an API server outage, so keep polling.
			err = s.Show(fmt.Sprintf("osd.%d  status unavailable: %v", id, err), "unseen")
		} else if err == nil {
			v := Evaluate(o, last, begun, p.Now())
			last = v
			if v.Done {
				return errors.Join(s.End(v.Line), v.Err)
			}
			err = s.Show(v.Line, v.Key)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
		select {
		case <-ctx.Done():
			if err := s.End(""); err != nil {
				return err
			}
			op := spec.Replace
			if last.removed {
				op = spec.Remove
			}
			_, err := fmt.Fprintf(p.Out, "stopped watching; the %s continues: kubectl castellan -n %s osd replace status\n", op.Noun(), c.Namespace)
			return err
		case <-tick.C:
		}
	}
}

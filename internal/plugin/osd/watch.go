package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// operatorTimeout is how long a request may go unnoticed before the user is warned that the
// operator may be down.
const operatorTimeout = 15 * time.Second

var errRefused = errors.New("the request was refused")

// Progress is the result of polling a replacement or removal once. The operator deletes the status entry when it is done,
// without saying how it ended. So the unexported fields carry from poll to poll what is needed to infer that.
type Progress struct {
	// Phase is the last observed phase, or "".
	Phase cephv1.OSDReplacementPhase
	// Entry is what the operator reports. Without it, Line describes the state.
	Entry *cephv1.OSDReplacement
	Line  string
	// Command, if set, is what the user may want to run in this state.
	Command string
	// Done is true when the replacement is over; Err is set if the request failed.
	Done bool
	Err  error
	// abandonRequested is true if the Deployment had a valid abandon request when it was last seen. The
	// Abandoning phase itself may be shorter than the poll interval.
	abandonRequested bool
	// removed is true if the OSD's operation was a removal when its Deployment was last seen.
	removed bool
	// sameDisk is true if the request, when it was last seen, was to rebuild the OSD on its own disk.
	sameDisk bool
	// amended is true if the user has changed a refused request, for example by adding a consent.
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
		// The plugin has removed the annotation of the refusal. If it is back with this reason, the operator has refused again.
		reason, _, stored := strings.Cut(o.annotation(names.ReplaceRefusedAnnotation), ":")
		refusedAgain := stored && reason == o.Replacement.Reason
		if !refusedAgain && now.Sub(begun) <= operatorTimeout {
			o.Replacement = nil // evaluate the OSD as if the operator had not answered yet
		}
	}

	// An end after ReadyForSwap normally means success. But an OSD that waits in place is not destroyed, so its request can
	// still be withdrawn in that phase. Such an end must be reported like one after Accepted.
	last := previous.Phase
	if previous.intact && last == cephv1.OSDReplacementReadyForSwap {
		last = cephv1.OSDReplacementAccepted
	}

	sameDisk := previous.sameDisk
	if o.Deployment != nil && o.hasRequest() {
		sameDisk = spec.OnSameDisk(o.Deployment.Annotations)
	}

	progress := evaluatePresent(name, o, last, sameDisk, begun, now)

	// Carry over what the next poll needs, and update it if the Deployment is there to read it from.
	progress.sameDisk = sameDisk
	progress.amended = previous.amended
	progress.abandonRequested = previous.abandonRequested
	progress.removed = previous.removed
	if o.Deployment != nil {
		progress.removed = o.operation() == spec.Remove
		// A withdrawn request loses its saved state, and with it InPlace, before the watch ends.
		stillIntact := previous.intact && !o.underway() && !o.rebuilt()
		progress.intact = o.accepted().InPlace || stillIntact
		progress.abandonRequested = o.annotation(names.ReplaceAbandonAnnotation) == spec.AbandonConfirmation(o.ID)
	}
	return progress
}

// evaluateMissing evaluates an OSD without a Deployment or a status entry. The operator recreates the
// Deployment promptly unless the OSD was purged.
func evaluateMissing(name string, previous Progress, now time.Time) Progress {
	last := previous.Phase
	since := cmp.Or(previous.missingSince, now)
	switch {
	case previous.removed:
		return Progress{Phase: last, Done: true, Line: name + ": removed"}
	case previous.abandonRequested || last == cephv1.OSDReplacementAbandoning:
		return Progress{Phase: last, Done: true, Line: name + ": abandoned and purged"}
	case last == "":
		return Progress{Done: true, Err: fmt.Errorf("%s: it has no Deployment", name)}
	case now.Sub(since) > operatorTimeout:
		err := fmt.Errorf("%s: its Deployment was removed and not recreated; the CephCluster's events show whether it was purged", name)
		return Progress{Phase: last, Done: true, Err: err}
	}
	return Progress{Phase: last, Line: name + ": waiting for its Deployment to be recreated", missingSince: since}
}

// evaluatePresent evaluates an OSD that has a Deployment or a status entry. last is the phase of the previous poll, or "".
// The order of the cases matters: the status entry decides if there is one. Without one, the operator has either not
// answered the request yet, or has finished and the OSD is starting, or everything is over.
func evaluatePresent(name string, o OSD, last cephv1.OSDReplacementPhase, sameDisk bool, begun, now time.Time) Progress {
	pending := o.Replacement == nil && (o.hasRequest() || o.underway())

	switch {
	case o.phase() == cephv1.OSDReplacementRefused:
		return Progress{Phase: o.phase(), Entry: o.Replacement, Done: true, Err: fmt.Errorf("%s: %w", name, errRefused)}
	case o.Replacement != nil:
		return Progress{Phase: o.phase(), Entry: o.Replacement}
	case pending && last == "" && now.Sub(begun) > operatorTimeout:
		return Progress{
			Line:    name + ": the operator has not answered; check that it runs:",
			Command: "kubectl -n " + o.Deployment.Namespace + " get pods -l app=" + plugin.OperatorName,
		}
	case pending:
		return Progress{Phase: last, Line: name + ": waiting for the operator"}
	case o.hasAnnotation(names.ReplacedAnnotation) || (last != "" && o.Deployment.Status.AvailableReplicas == 0):
		return Progress{Phase: last, Line: name + ": starting"}
	}
	return evaluateEnded(name, last, sameDisk)
}

// evaluateEnded infers a finished replacement's outcome from its last phase.
func evaluateEnded(name string, last cephv1.OSDReplacementPhase, sameDisk bool) Progress {
	progress := Progress{Phase: last, Done: true}
	switch last {
	case cephv1.OSDReplacementReadyForSwap, cephv1.OSDReplacementProvisioning:
		progress.Line = name + ": replaced, and running on its new disk"
		if sameDisk {
			progress.Line = name + ": replaced, and running on its own disk"
		}
	case cephv1.OSDReplacementCancelling:
		progress.Line = name + ": cancelled, and running as before"
	case "":
		progress.Line = name + ": it is not being replaced"
	default:
		progress.Line = name + ": the request was withdrawn"
	}
	return progress
}

// Follow prints the progress of OSDs until all have finished, and fails if ctx ends first. submitted has the request that
// was just made for each, which the operator may complete before the first poll.
func Follow(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, submitted map[int]Request) error {
	w := watch{p: p, cluster: c, log: display.NewLog(p.Out), begun: p.Now(), unfinished: map[int]Progress{}}
	for id, r := range submitted {
		w.unfinished[id] = Progress{
			abandonRequested: r.Set[names.ReplaceAbandonAnnotation] != "",
			removed:          r.Set[names.RemoveAnnotation] != "",
			amended:          slices.Contains(r.Remove, names.ReplaceRefusedAnnotation),
		}
	}

	for range p.Polls(ctx) {
		w.poll(ctx)
		if len(w.unfinished) == 0 || w.log.Err() != nil {
			return errors.Join(append(w.failures, w.log.End())...)
		}
	}

	writeStatusCommand(w.log.Page(), "Follow it with:", c)
	return errors.Join(append(w.failures, w.log.End(), plugin.StoppedWatching(ctx))...)
}

// watch is the state of Follow.
type watch struct {
	p       *plugin.Plugin
	cluster *cephv1.CephCluster
	log     *display.Log
	begun   time.Time

	// unfinished has the result of the last poll of each OSD that is still followed.
	unfinished map[int]Progress
	failures   []error
}

// poll reads each unfinished OSD once, and prints what has changed.
func (w *watch) poll(ctx context.Context) {
	// lines has the current state of each OSD for the progress line, and drains only that of the OSDs that are draining.
	var lines, drains []string

	for _, id := range slices.Sorted(maps.Keys(w.unfinished)) {
		o, err := readOSD(ctx, w.p, w.cluster, id)
		if ctx.Err() != nil {
			return
		}

		// The operation continues during an outage of the API server, and so does the watch.
		if err != nil {
			w.show(id, Progress{Line: fmt.Sprintf("osd.%d: status unavailable: %v", id, err)})
			continue
		}

		progress := Evaluate(o, w.unfinished[id], w.begun, w.p.Now())
		w.show(id, progress)

		// A refused OSD stays among the unfinished ones until endRefusals gives it up.
		if progress.Done && !errors.Is(progress.Err, errRefused) {
			delete(w.unfinished, id)
			w.failures = append(w.failures, progress.Err)
			continue
		}
		w.unfinished[id] = progress

		switch entry := progress.Entry; {
		case progress.Done:
			continue
		case entry != nil && entry.Progress != "":
			drain := fmt.Sprintf("osd.%d: %s", id, entry.Progress)
			drains = append(drains, drain)
			lines = append(lines, drain)
		case entry != nil:
			lines = append(lines, fmt.Sprintf("osd.%d: %s%s", id, phaseText(*entry), lasted(*entry, w.p.Now())))
		}
	}

	w.log.Progress(strings.Join(lines, "; "), strings.Join(drains, "; "))
	w.endRefusals()
}

// endRefusals stops following the refused OSDs once no other OSD is left. Until then a refusal may be out of date, because
// the operator refuses the first OSD of a shared disk before it sees the requests for the others.
func (w *watch) endRefusals() {
	for _, v := range w.unfinished {
		if !v.Done {
			return
		}
	}

	for _, id := range slices.Sorted(maps.Keys(w.unfinished)) {
		w.failures = append(w.failures, w.unfinished[id].Err)
	}
	clear(w.unfinished)
}

// show prints the state of an OSD, unless that is the state which was printed last.
func (w *watch) show(id int, progress Progress) {
	key := progress.Line
	if progress.Entry != nil {
		key = phaseText(*progress.Entry) + ": " + progress.Entry.WaitingFor + advice.Remedy(progress.Entry.Remedy).String()
	}
	if key == "" || !w.log.Changed(strconv.Itoa(id), key) {
		return
	}

	page := w.log.Page()
	if progress.Entry != nil {
		writeEntry(page, w.cluster, *progress.Entry, []int{id}, "")
		return
	}

	page.Text(progress.Line)
	if progress.Command != "" {
		page.Command(progress.Command)
	}
}

// submitAndFollow submits a request for each OSD. It then follows the requests or, without follow, says how the user can.
func submitAndFollow(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, ids []int, build func(OSD) (Request, error), follow bool) error {
	submitted, err := Submit(ctx, p, c, ids, build)
	if err != nil {
		return err
	}
	if follow {
		return Follow(ctx, p, c, submitted)
	}

	page := display.NewPage(p.Out)
	writeStatusCommand(page, "Follow it with:", c)
	return page.Err()
}

func writeStatusCommand(page display.Page, intro string, c *cephv1.CephCluster) {
	page.Text(intro)
	page.Command("kubectl castellan -n " + c.Namespace + " osd replace status")
}

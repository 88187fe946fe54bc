package osd

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// A replacement is followed from the request to its end, by every way it can end. Each case is a series of polls.
func TestEvaluate(t *testing.T) {
	type poll struct {
		osd OSD
		// want is what the watch prints. On the last poll, "done" precedes it, or "failed" and the error follow it.
		want string
	}

	// These return osd.5 with and without an entry in the status. annotations are key-value pairs.
	inPhase := func(phase cephv1.OSDReplacementPhase, waitingFor string, annotations ...string) OSD {
		entry := replacement(phase)
		entry.WaitingFor = waitingFor
		entry.Since = ago(2 * time.Minute)
		return OSD{ID: 5, Deployment: deployment(annotations...), Replacement: entry}
	}
	withoutEntry := func(annotations ...string) OSD { return OSD{ID: 5, Deployment: deployment(annotations...)} }

	draining := inPhase(cephv1.OSDReplacementDraining, "its data is being moved to other OSDs", inProgress...)
	draining.Replacement.Progress = "42% (118 of 281 PGs left)"
	starting := withoutEntry(names.ReplacedAnnotation, "{}")
	running := withoutEntry()
	onlyEntry := OSD{ID: 5, Replacement: inPhase(cephv1.OSDReplacementReadyForSwap, "").Replacement}
	gone := OSD{ID: 5}

	for name, polls := range map[string][]poll{
		"replaced": {
			{osd: withoutEntry(requested...), want: "osd.5: waiting for the operator"},
			{osd: draining, want: "osd.5: Draining its data is being moved to other OSDs"},
			{osd: inPhase(cephv1.OSDReplacementReadyForSwap, "pull the disk", destroyed...), want: "osd.5: ReadyForSwap pull the disk"},
			{osd: inPhase(cephv1.OSDReplacementProvisioning, "", destroyed...), want: "osd.5: Provisioning"},
			{osd: gone, want: "osd.5: waiting for its Deployment to be recreated"},
			{osd: starting, want: "osd.5: starting"},
			{osd: running, want: "done osd.5: replaced, and running on its new disk"},
		},
		"cancelled": {
			{osd: inPhase(cephv1.OSDReplacementDraining, "", inProgress...), want: "osd.5: Draining"},
			{osd: inPhase(cephv1.OSDReplacementCancelling, "", names.ReplaceInProgressAnnotation, "true"), want: "osd.5: Cancelling"},
			{osd: running, want: "done osd.5: cancelled, and running as before"},
		},
		"abandoned": {
			{osd: inPhase(cephv1.OSDReplacementAbandoning, "", destroyed...), want: "osd.5: Abandoning"},
			{osd: gone, want: "done osd.5: abandoned and purged"},
		},
		"abandoned between two polls": {
			{osd: inPhase(cephv1.OSDReplacementReadyForSwap, "", names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(5)), want: "osd.5: ReadyForSwap"},
			{osd: onlyEntry, want: "osd.5: ReadyForSwap"},
			{osd: gone, want: "done osd.5: abandoned and purged"},
		},
		"cancelled externally": {
			{osd: inPhase(cephv1.OSDReplacementAccepted, "", requested...), want: "osd.5: Accepted"},
			{osd: running, want: "done osd.5: the request was withdrawn"},
		},
		"refused": {
			{osd: withoutEntry(requested...), want: "osd.5: waiting for the operator"},
			{
				osd: inPhase(cephv1.OSDReplacementRefused, "osd.5 is on a PVC", requested...),
				want: "osd.5: Refused osd.5 is on a PVC To withdraw the request, run: kubectl castellan -n rook-ceph osd replace cancel 5 " +
					"failed osd.5: the request was refused",
			},
		},
		"never there": {{osd: gone, want: "failed osd.5: it has no Deployment"}},
	} {
		t.Run(name, func(t *testing.T) {
			var progress Progress
			for i, p := range polls {
				progress = Evaluate(p.osd, progress, now, now)

				got := shown(progress)
				switch {
				case progress.Err != nil:
					got = strings.TrimSpace(got + " failed " + progress.Err.Error())
				case progress.Done:
					got = "done " + got
				}
				if got != p.want {
					t.Errorf("poll %d: got %q, want %q", i, got, p.want)
				}
				if isLast := i == len(polls)-1; progress.Done != isLast {
					t.Errorf("poll %d: Done = %t, want %t", i, progress.Done, isLast)
				}
			}
		})
	}
}

func TestEvaluateWarnsOfAnOperatorThatDoesNotAnswer(t *testing.T) {
	progress := Evaluate(OSD{ID: 5, Deployment: deployment(requested...)}, Progress{}, now, now.Add(time.Minute))

	if got, want := shown(progress), "check that it runs: kubectl -n rook-ceph get pods"; !strings.Contains(got, want) {
		t.Errorf("after a minute without an answer the watch prints %q, want it to contain %q", got, want)
	}
}

// If the Deployment disappears and is not recreated, the watch fails, but only once operatorTimeout has passed.
func TestEvaluateEndsAfterManualPurge(t *testing.T) {
	begun := now.Add(-time.Hour)
	progress := Progress{Phase: cephv1.OSDReplacementReadyForSwap}

	for _, after := range []time.Duration{0, operatorTimeout, operatorTimeout + time.Second} {
		progress = Evaluate(OSD{ID: 5}, progress, begun, now.Add(after))
		if wantFailed := after > operatorTimeout; progress.Done != wantFailed || (progress.Err != nil) != wantFailed {
			t.Errorf("%s after the Deployment was removed: got %+v, want done with an error: %t", after, progress, wantFailed)
		}
	}
}

// shown returns what a watch prints about osd.5, on one line.
func shown(v Progress) string {
	var out strings.Builder
	w := watch{log: display.NewLog(&out), cluster: &cephv1.CephCluster{Namespace: "rook-ceph"}}
	w.show(5, v)
	return strings.Join(strings.Fields(out.String()), " ")
}

// The operator's messages are those of a replacement in the lab. The guides show this output.
func TestWatchedReplacement(t *testing.T) {
	w := plugintest.NewWorld(t)
	report := func(phase cephv1.OSDReplacementPhase, message, progress string) func() {
		return func() {
			entry := cephv1.OSDReplacement{ID: 5, Node: "node3", Phase: phase, WaitingFor: message, Progress: progress}
			if phase == cephv1.OSDReplacementReadyForSwap {
				entry.Reason = spec.AwaitingSwap
			}
			w.Report(entry)
		}
	}
	const pull = "pull the disk serial CL7B6C0B93F7, slot pci-0000:00:17.0-ata-2 on node node3 and insert a new one"
	const drained = "28% (5 of 7 PGs left, about 6.84 MiB of 9.58 MiB, 1.08 MiB/s, 7s to go)"

	// The operator takes its next step whenever the watch prints a new state.
	steps := map[string]func(){
		"waiting for the operator": report(cephv1.OSDReplacementDraining, "its data is being moved to other OSDs", drained),
		"Draining":                 report(cephv1.OSDReplacementDestroying, "destroying the OSD; its id, weight and CRUSH location are kept", ""),
		"Destroying":               report(cephv1.OSDReplacementReadyForSwap, pull, ""),
		"ReadyForSwap":             report(cephv1.OSDReplacementProvisioning, "preparing /dev/disk/by-id/ata-CASTELLAN_LAB_DISK_CL3CFEEB24A5", ""),
		"Provisioning": func() {
			w.Annotations() // reads w.OSD again
			w.Annotate(names.ReplaceAnnotation, "")
			w.Report()
			w.OSD.Status.AvailableReplicas = 1
			if err := w.Status().Update(t.Context(), w.OSD); err != nil {
				t.Error(err)
			}
		},
	}
	w.Plugin.Out = plugintest.OnWrite(func(line string) {
		w.Out.WriteString(line)
		_, state, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if step := steps[state]; step != nil {
			step()
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	if err := Replace(ctx, w.Plugin, w.LatestCluster(), []int{5}, ReplaceOptions{Confirm: spec.Confirmation(5), Watch: true}); err != nil {
		t.Fatal(err)
	}

	want, err := os.ReadFile("testdata/replace-watch.txt")
	if err != nil {
		t.Fatal(err)
	}
	if w.Out.String() != string(want) {
		t.Errorf("the output is:\n%s\nwant:\n%s", &w.Out, want)
	}
}

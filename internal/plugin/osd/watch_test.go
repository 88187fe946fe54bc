package osd

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// A replacement is followed from the request to its end, by every way it can end.
func TestEvaluate(t *testing.T) {
	type poll struct {
		osd  OSD
		line string
	}
	at := func(phase cephv1.OSDReplacementPhase, progress, waits string, pairs ...string) OSD {
		r := replacement(phase)
		r.Progress, r.WaitingFor, r.Since = progress, waits, ago(2*time.Minute)
		return OSD{ID: 5, Deployment: deployment(pairs...), Replacement: r}
	}
	plain := func(pairs ...string) OSD { return OSD{ID: 5, Deployment: deployment(pairs...)} }
	notYet := plain(names.ReplacedAnnotation, "{}")
	for name, polls := range map[string][]poll{
		"replaced": {
			{plain(asked...), "osd.5: waiting for the operator"},
			{at(cephv1.OSDReplacementDraining, "42% (118 of 281 PGs left)", "its data is being moved to other OSDs", inProgress...),
				"osd.5: Draining its data is being moved to other OSDs"},
			{at(cephv1.OSDReplacementReadyForSwap, "", "pull the disk", ready...), "osd.5: ReadyForSwap pull the disk"},
			{at(cephv1.OSDReplacementProvisioning, "", "", ready...), "osd.5: Provisioning"},
			{OSD{ID: 5}, "osd.5: waiting for its Deployment to be recreated"},
			{notYet, "osd.5: starting"},
			{plain(), "done osd.5: replaced, and running on its new disk"},
		},
		"cancelled": {
			{at(cephv1.OSDReplacementDraining, "", "", inProgress...), "osd.5: Draining"},
			{at(cephv1.OSDReplacementCancelling, "", "", names.ReplaceInProgressAnnotation, "true"), "osd.5: Cancelling"},
			{plain(), "done osd.5: cancelled, and running as before"},
		},
		"abandoned": {
			{at(cephv1.OSDReplacementAbandoning, "", "", ready...), "osd.5: Abandoning"},
			{OSD{ID: 5}, "done osd.5: abandoned and purged"},
		},
		"abandoned between two polls": {
			{at(cephv1.OSDReplacementReadyForSwap, "", "", names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(5)), "osd.5: ReadyForSwap"},
			{OSD{ID: 5, Replacement: at(cephv1.OSDReplacementReadyForSwap, "", "").Replacement}, "osd.5: ReadyForSwap"},
			{OSD{ID: 5}, "done osd.5: abandoned and purged"},
		},
		"cancelled externally": {
			{at(cephv1.OSDReplacementAccepted, "", "", asked...), "osd.5: Accepted"},
			{plain(), "done osd.5: the request was withdrawn"},
		},
		"refused": {
			{plain(asked...), "osd.5: waiting for the operator"},
			{at(cephv1.OSDReplacementRefused, "", "osd.5 is on a PVC", asked...),
				"osd.5: Refused osd.5 is on a PVC To withdraw the request, run: kubectl castellan -n rook-ceph osd replace cancel 5 " +
					"failed osd.5: the request was refused"},
		},
		"never there": {{OSD{ID: 5}, "failed osd.5: it has no Deployment"}},
	} {
		t.Run(name, func(t *testing.T) {
			var last Progress
			for i, l := range polls {
				v := Evaluate(l.osd, last, now, now)
				last = v
				got := shown(v)
				switch {
				case v.Err != nil:
					got = strings.TrimSpace(got + " failed " + v.Err.Error())
				case v.Done:
					got = "done " + got
				}
				if got != l.line {
					t.Errorf("poll %d: %q, not %q", i, got, l.line)
				}
				if v.Done != (i == len(polls)-1) {
					t.Errorf("poll %d: done is %t", i, v.Done)
				}
			}
		})
	}
	if v := Evaluate(plain(asked...), Progress{}, now, now.Add(time.Minute)); !strings.Contains(shown(v), "check that it runs: kubectl -n rook-ceph get pods") {
		t.Errorf("an unresponsive operator: %q", shown(v))
	}
}

func TestEvaluateEndsAfterManualPurge(t *testing.T) {
	v := Progress{Phase: cephv1.OSDReplacementReadyForSwap}
	for _, after := range []time.Duration{0, operatorTimeout, operatorTimeout + time.Second} {
		v = Evaluate(OSD{ID: 5}, v, now.Add(-time.Hour), now.Add(after))
		if want := after > operatorTimeout; v.Done != want || (v.Err != nil) != want {
			t.Errorf("%s after the Deployment was removed: %+v", after, v)
		}
	}
}

// shown returns what a watch prints about osd.5, on one line.
func shown(v Progress) string {
	var out strings.Builder
	w := watch{log: display.NewLog(&out), cluster: &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph"}}}
	w.show(5, v)
	return strings.Join(strings.Fields(out.String()), " ")
}

// The operator's messages are those of a replacement in the lab. The guides show this output.
func TestWatchedReplacement(t *testing.T) {
	w := plugintest.NewWorld(t)
	report := func(phase cephv1.OSDReplacementPhase, message, progress string) func() {
		return func() {
			w.Report(cephv1.OSDReplacement{ID: 5, Node: "node3", Phase: phase, WaitingFor: message, Progress: progress})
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
			w.Annotations()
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

	if err := Replace(ctx, w.Plugin, w.Target(), []int{5}, ReplaceOptions{Confirm: spec.Confirmation(5), Watch: true}); err != nil {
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

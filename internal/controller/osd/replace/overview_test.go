package replace

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
)

// A drain of 32 PGs and 3 GiB has 12 PGs left after 20 seconds.
func TestProgress(t *testing.T) {
	begun := time.Unix(1790000000, 0)
	entry := Entry{
		State:      plan.State{Saved: &plan.SavedState{Drain: &plan.Drain{Since: begun, PGs: 32, Bytes: 3 << 30}}},
		Action:     plan.Action{Phase: cephv1.OSDReplacementDraining},
		PGsLeft:    12,
		PGsCounted: true,
	}

	now := begun.Add(20 * time.Second)
	want := "62% (12 of 32 PGs left, about 1.12 GiB of 3 GiB, 96 MiB/s, 12s to go)"
	got := drainProgress(entry, now, "")
	if got != want {
		t.Errorf("drainProgress = %q, want %q", got, want)
	}

	// Progress changes once per percent, not with time alone.
	if again := drainProgress(entry, now.Add(time.Minute), got); again != got {
		t.Errorf("a minute later, the progress is %q, want it to stay %q", again, got)
	}

	entry.PGsCounted = false
	if unknown := drainProgress(entry, now, got); unknown != got {
		t.Errorf("while Ceph is unreachable, the progress is %q, want it to stay %q", unknown, got)
	}

	entry.PGsCounted, entry.PGsLeft = true, 40
	if more := drainProgress(entry, now, ""); !strings.HasPrefix(more, "0% (40 of 40 PGs left") {
		t.Errorf("with more PGs than at the start, the progress is %q, want 0%% of 40 PGs", more)
	}
}

// During a drain, the status shows the specific blocker if there is one.
func TestDrainBlockerIsReported(t *testing.T) {
	for _, c := range []struct{ reason, want string }{
		{reason: "Draining", want: "its data is being moved to other OSDs (remedy: the hint)"},
		{reason: "MetadataDeviceSuspect", want: "the message (remedy: the hint)"},
		{reason: "SafetyUnknown", want: "the message (remedy: the hint)"},
		{reason: "DrainStalled", want: "the message (remedy: the hint)"},
	} {
		observed := OverviewState{
			Now: time.Unix(1790000000, 0),
			Entries: []Entry{
				{
					State:  plan.State{ID: 5},
					Action: plan.Action{Kind: plan.Wait, Phase: cephv1.OSDReplacementDraining, Reason: c.reason, Message: "the message", Remedy: advice.Do("the hint")},
				},
			},
		}

		if got := replacements(observed, nil); len(got) != 1 || (cephv1.Problem{Message: got[0].WaitingFor, Remedy: got[0].Remedy}).String() != c.want {
			t.Errorf("%s: the replacements are %+v, want one that waits for %q", c.reason, got, c.want)
		}
	}
}

// The status lists only as many refused requests as fit. The one accepted removal is listed although it has the highest id,
// because it cannot start until its forecast is published.
func TestTheStatusOfTenThousandRemovalsFits(t *testing.T) {
	const osds = 10000
	var observed OverviewState
	for id := range osds {
		observed.Entries = append(observed.Entries, Entry{
			State:  plan.State{ID: id},
			Action: plan.Action{Kind: plan.Wait, Phase: cephv1.OSDReplacementRefused, Reason: "TooFull", Message: strings.Repeat("x", 300)},
		})
	}
	observed.Entries[osds-1].State.Saved = &plan.SavedState{Forecast: &cephv1.OSDRemovalForecast{}}

	result := (&Overview{}).Plan(&cephv1.CephCluster{}, observed)
	list := result.Status.(*cephv1.CephCluster).Status.CephStorage.Replacements
	if text, err := json.Marshal(list); err != nil || len(text) > 300<<10 || len(list) < 400 {
		t.Fatalf("%d entries take %d bytes (%v), want at least 400 in at most 300 KiB", len(list), len(text), err)
	}
	if last := list[len(list)-1]; last.ID != osds-1 {
		t.Errorf("the last entry is %+v, want the accepted removal", last)
	}
	if message := result.Conditions[0].Message; !strings.HasSuffix(message, "also: 9992 more") {
		t.Errorf("the condition's message is %q, want it to end with \"also: 9992 more\"", message)
	}
}

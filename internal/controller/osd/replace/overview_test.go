package replace

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

// The status has the planner's message, which explains the remedy. It has that remedy once a person should act.
func TestRemedyIsStoredWhenItIsDue(t *testing.T) {
	now := time.Unix(1790000000, 0)
	const withRemedy = "the message (remedy: the hint)"
	for _, c := range []struct {
		reason   string
		severity cephv1.Severity
		cordoned bool
		lasted   time.Duration
		want     string
	}{
		{reason: "Draining", lasted: time.Hour, want: withRemedy},
		{reason: "SafetyUnknown", lasted: time.Hour, want: withRemedy},
		{reason: "MetadataDeviceSuspect", severity: cephv1.Blocked, want: withRemedy},
		{reason: "DrainStalled", severity: cephv1.Blocked, want: withRemedy},
		{reason: "PGStatsOutdated", lasted: time.Minute, want: "the message"},
		{reason: "Starting", cordoned: true, want: "the message"},
		{reason: "Scanning", want: "the message"},
		{reason: "Scanning", cordoned: true, want: withRemedy},
		{reason: "AwaitingSwap", want: withRemedy},
	} {
		phase := cephv1.OSDReplacementDraining
		action := plan.Action{Kind: plan.Wait, Phase: phase, Reason: c.reason, Severity: c.severity, Message: "the message", Remedy: advice.Do("the hint")}
		observed := OverviewState{Now: now, Entries: []Entry{{State: plan.State{ID: 5, NodeCordoned: c.cordoned}, Action: action}}}

		got := replacements(observed, []cephv1.OSDReplacement{{ID: 5, Phase: phase, Since: metav1.NewTime(now.Add(-c.lasted))}})
		if len(got) != 1 || (cephv1.Problem{Message: got[0].WaitingFor, Remedy: got[0].Remedy}).String() != c.want {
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

package why

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

// inquiryWithoutReports returns an inquiry into the namespace ns, whose cluster reports no problem.
func inquiryWithoutReports() *inquiry {
	return &inquiry{started: time.Unix(1790000000, 0), cache: map[string]any{"reports ns": []cephv1.Problem{}}}
}

func TestReplacementIsInProgressUntilItStalls(t *testing.T) {
	q := inquiryWithoutReports()
	ago := func(d time.Duration) metav1.Time { return metav1.NewTime(q.Now().Add(-d)) }

	for name, c := range map[string]struct {
		entry cephv1.OSDReplacement
		want  bool
	}{
		"a short wait":   {cephv1.OSDReplacement{Phase: cephv1.OSDReplacementProvisioning, Since: ago(time.Minute)}, true},
		"a long wait":    {cephv1.OSDReplacement{Phase: cephv1.OSDReplacementProvisioning, Since: ago(time.Hour)}, false},
		"a long drain":   {cephv1.OSDReplacement{Phase: cephv1.OSDReplacementDraining, Since: ago(time.Hour)}, true},
		"behind a drain": {cephv1.OSDReplacement{Phase: cephv1.OSDReplacementAccepted, Reason: "Queued", Since: ago(time.Hour)}, true},
		"the swap":       {cephv1.OSDReplacement{Phase: cephv1.OSDReplacementReadyForSwap, Remedy: advice.Do("swap it"), Since: ago(0)}, false},
	} {
		if got := q.replacement("ns", c.entry).InProgress; got != c.want {
			t.Errorf("%s: InProgress = %t, want %t", name, got, c.want)
		}
	}
}

func TestRefusedReplacementDoesNotHideWhyItsOSDIsDown(t *testing.T) {
	down := cephv1.Problem{Type: names.ConditionOSDsUp, Reason: "OSDDown", Subject: "osd.5"}
	for phase, want := range map[cephv1.OSDReplacementPhase]bool{cephv1.OSDReplacementRefused: false, cephv1.OSDReplacementReadyForSwap: true} {
		cl := &cephv1.CephCluster{Namespace: "ns"}
		cl.Status.CephStorage = &cephv1.CephStorage{Replacements: []cephv1.OSDReplacement{{ID: 5, Phase: phase}}}
		if got := inquiryWithoutReports().repeatsOther(cl, down); got != want {
			t.Errorf("in the phase %s, the report is hidden: %t, want %t", phase, got, want)
		}
	}
}

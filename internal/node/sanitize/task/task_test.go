package task

import (
	"strings"
	"testing"
)

func TestSummaryListsFailuresFirstWithinLimit(t *testing.T) {
	report := Report{}
	for range 200 {
		report.Items = append(report.Items, Item{What: "osd.1", Where: "/dev/sdb", Outcome: Cleaned})
	}
	report.Items = append(report.Items, Item{What: "osd.7", Where: "/dev/sdz", Outcome: Failed, Message: "is already in use"})

	summary := report.Summary(4096)
	if !strings.HasPrefix(summary, "osd.7 on /dev/sdz: failed, is already in use; ") || len(summary) > 4096 || !strings.Contains(summary, " more") {
		t.Errorf("Summary has %d bytes, want at most 4096, the failure first and a count of the rest: %s", len(summary), summary)
	}
	if n := len(report.Failures()); n != 1 {
		t.Errorf("got %d failures, want 1", n)
	}

	// An item that is too long is cut off between characters.
	long := Report{Items: []Item{{What: strings.Repeat("ä", 100), Outcome: Failed}}}
	if summary := long.Summary(51); len(summary) > 51 || strings.ContainsRune(summary, '\uFFFD') {
		t.Errorf("Summary = %q, want at most 51 bytes of whole characters", summary)
	}

	if (Report{}).Summary(100) == "" {
		t.Error("an empty report has no summary")
	}
}

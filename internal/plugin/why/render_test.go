package why

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// osd.1 and osd.2 are written above their common remedy, with the tip that only osd.2 has. osd.3 does not repeat that tip,
// and shows its reason because it has no remedy.
func TestCausesThatShareARemedyKeepTheirTips(t *testing.T) {
	var out strings.Builder
	WriteCauses(display.NewPage(&out), Problem, []Finding{
		{Subject: "osd.1", Message: "down", Reason: "OSDDown", Remedy: "start it"},
		{Subject: "osd.2", Message: "down", Remedy: "start it", Tip: "revert the spec"},
		{Subject: "osd.3", Message: "waits", Reason: "NoKey", Tip: "revert the spec"},
	})

	const want = `Cause: osd.1: down
Cause: osd.2: down
Do:    start it
Tip:   revert the spec

Cause: osd.3: waits (NoKey)
`
	if out.String() != want {
		t.Errorf("the causes are:\n%s\nwant:\n%s", &out, want)
	}
}

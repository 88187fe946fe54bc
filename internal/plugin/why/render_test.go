package why

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/plugin/display"
)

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

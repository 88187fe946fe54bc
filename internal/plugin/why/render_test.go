package why

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// osd.1 and osd.2 are written above their common remedy, with the tip that only osd.2 has. osd.3 does not repeat that tip,
// and shows its reason because it has no remedy.
func TestCausesThatShareARemedyKeepTheirTips(t *testing.T) {
	var out strings.Builder
	cause := func(subject, message, reason string, remedy, tip advice.Remedy) Finding {
		f := newFinding(subject).is(Problem, "%s", message).withReason(reason).suggest(remedy)
		f.setTip(tip)
		return *f
	}
	start := advice.Do("start it")
	revert := advice.Do("revert the spec")
	WriteCauses(display.NewPage(&out), Problem, []Finding{
		cause("osd.1", "down", "OSDDown", start, nil),
		cause("osd.2", "down", "", start, revert),
		cause("osd.3", "waits", "NoKey", nil, revert),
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

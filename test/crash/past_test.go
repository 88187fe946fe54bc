package crash

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/testlevel"
)

// pastFailures are shrunk histories, each of which fails without its fix.
var pastFailures = map[string]history{
	"x": {shape{4, "raw", "size 3"}, 0, 0, []event{{"remove failed OSDs", 0, 2}, {"break", 0, 2}, {"wait", 3, 0}}},
}

func TestPastFailures(t *testing.T) {
	testlevel.Slow(t)
	for name, h := range pastFailures {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if log, err := h.play(t); err != nil {
				t.Errorf("%v\n%s", err, log)
			}
		})
	}
}

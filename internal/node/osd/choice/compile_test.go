package choice

import (
	"errors"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestBadPatternNamesTheField(t *testing.T) {
	for field, sel := range map[string]wire.Selection{
		"deviceFilter":     {Filter: "sd["},
		"devicePathFilter": {PathFilter: strings.Repeat("a", maxPattern+1)},
	} {
		_, err := Compile(sel)
		if fe, ok := errors.AsType[*FieldError](err); !ok || fe.Field != field {
			t.Errorf("error %v, want one about %s", err, field)
		}
	}
}

// An empty regular expression would match every device.
func TestEmptyPatternIsNoFilter(t *testing.T) {
	if sel, err := Compile(wire.Selection{}); err != nil || sel.Filter != nil || sel.PathFilter != nil {
		t.Errorf("got %+v, %v; want no filters", sel, err)
	}
}

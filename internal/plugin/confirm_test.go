package plugin

import (
	"strings"
	"testing"
)

func TestConfirmFlagStillShowsWhatGoes(t *testing.T) {
	var printed strings.Builder
	p := &Plugin{Err: &printed}
	if err := p.Confirm("This removes p/image", "yes", "yes"); err != nil || printed.String() != "This removes p/image\n" {
		t.Errorf("Confirm returned %v and printed %q, want no error and the description", err, &printed)
	}
}

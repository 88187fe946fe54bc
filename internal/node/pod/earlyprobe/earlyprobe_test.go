package earlyprobe

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestOtherCommandLinesAreLeftToMain(t *testing.T) {
	for _, args := range [][]string{
		nil,
		{"probe"},
		{"probe", "osd"},
		{"probe", "osd", ""},
		{"probe", "osd", "1", "2"},
		{"probe", "--help", "1"},
		{"probe", "osd", "--help"},
		{"probe", "--timeout", "1s", "osd", "1"},
		{"pause", "osd", "1"},
	} {
		if isPlainProbe(args) {
			t.Errorf("%q is answered early, want it left to the command tree", args)
		}
	}
}

func TestAHeldOSDPasses(t *testing.T) {
	if heldMarker != wire.HeldMarker {
		t.Errorf("the probe looks for %s, want %s, which hold-flapping writes", heldMarker, wire.HeldMarker)
	}

	marker := filepath.Join(t.TempDir(), "held")
	if probe(marker, "osd", "none") == nil {
		t.Error("an OSD that does not run passes without the marker, want an error")
	}

	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := probe(marker, "osd", "none"); err != nil {
		t.Errorf("a held OSD fails with %v, want it to pass", err)
	}
}

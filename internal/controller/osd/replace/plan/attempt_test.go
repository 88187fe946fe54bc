package plan

import "testing"

// A cut after 26 bytes would leave the path /dev/sda, which is another disk, so the whole command is dropped.
func TestTruncateLeavesNoPartOfACommand(t *testing.T) {
	const text = "run `wipefs --all /dev/sdab` now"
	for bytes, want := range map[int]string{3: "run", 26: "run ", 28: "run `wipefs --all /dev/sdab`", 99: text} {
		if got := Truncate(text, bytes); got != want {
			t.Errorf("Truncate(%d) = %q, want %q", bytes, got, want)
		}
	}
}

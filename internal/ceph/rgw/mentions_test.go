package rgw

import "testing"

// Each input is an encoded pool name (its length in 4 bytes, then its text), followed by the length of a namespace.
func TestMentionsOnlyWholeNames(t *testing.T) {
	for data, want := range map[string]bool{
		"\x04\x00\x00\x00data\x00\x00\x00\x00":    true,
		"\x04\x00\x00\x00data0\x00\x00\x00":       true, // the "0" is the length 48, and not part of the name
		"\x05\x00\x00\x00data0\x00\x00\x00\x00":   false,
		"\x07\x00\x00\x00my-data\x00\x00\x00\x00": false,
	} {
		if got := mentions([]byte(data), "data"); got != want {
			t.Errorf("mentions(%q, data) = %v, want %v", data, got, want)
		}
	}
}

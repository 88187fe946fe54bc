package rgw

import "testing"

func TestMentionsOnlyWholeNames(t *testing.T) {
	for data, want := range map[string]bool{
		"\x04\x00\x00\x00data\x00\x00\x00\x00":    true,
		"\x04\x00\x00\x00data0\x00\x00\x00":       true, // a namespace of 48 bytes follows
		"\x05\x00\x00\x00data0\x00\x00\x00\x00":   false,
		"\x07\x00\x00\x00my-data\x00\x00\x00\x00": false,
	} {
		if got := mentions([]byte(data), "data"); got != want {
			t.Errorf("%q: got %v", data, got)
		}
	}
}

package plugin

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestScreen(t *testing.T) {
	lines := []struct{ Line, Key string }{{Line: "a 1s", Key: "a"}, {Line: "a 2s", Key: "a"}, {Line: "b is long", Key: "b"}}
	for terminal, want := range map[bool]string{
		false: "a 1s\nb is long\nend\n",
		true:  "\r\x1b[Ka 1s\r\x1b[Ka 2s\r\x1b[Kb is…\r\x1b[Kend\n",
	} {
		var b bytes.Buffer
		s := &Screen{out: Printable(&b), terminal: terminal, width: 6}
		for _, v := range lines {
			if err := s.Show(v.Line, v.Key); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.End("end"); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, b.String()); diff != "" {
			t.Errorf("terminal %t (-want +got):\n%s", terminal, diff)
		}
	}
}

package wire

import "testing"

func TestParse(t *testing.T) {
	want := ImageFacts{UID: 64045, GID: 64045, Exporter: true}
	if got, err := ParseImageFacts(want.String()); err != nil || got != want {
		t.Errorf("ParseImageFacts = %+v, %v; want %+v", got, err, want)
	}
	for _, s := range []string{"", "{}", `{"uid":0,"gid":0}`, `{"uid":167}`, `{"uid":-1,"gid":167}`, "ceph version 20.2.4"} {
		if f, err := ParseImageFacts(s); err == nil {
			t.Errorf("ParseImageFacts(%q) = %+v, want an error", s, f)
		}
	}
}

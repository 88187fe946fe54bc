package cephconf

import (
	"fmt"
	"strings"
	"testing"
)

// ceph-conf 20.2.4 accepts and rejects the same files.
func TestCheck(t *testing.T) {
	// want is a part of the error, or "<nil>" for a valid file.
	for _, c := range []struct{ conf, want string }{
		{"", "<nil>"},
		{"# only a comment", "<nil>"},
		{"\n# a\n[global] ; b\n  a b = c # d\n \nempty =\n[osd.1]\nq = \"x y\"\n", "<nil>"},
		{"[global]\r\na = b \\\r\n c\r\n", "<nil>"},
		{"[global]\na = \"b\\#c\"\n", "<nil>"},
		{"a = b\n", "<nil>"},
		{"[global]\na = b", "newline"},
		{"[global]\na = b\n  ", "newline"},
		{"[global]\na = b \\\n", "newline"},
		{"[global]\na = b \\\n c\nd", "line 4"},
		{"[global\n", "line 1"},
		{"[global]\n [osd]\n", "line 2"},
		{"[global]\na: b\n", "line 2"},
		{"[global]\na = \"b\n", "line 2"},
		{"[global]\na = \"b#c\"\n", "line 2"},
		{"[global]\na = \"b\" c\n", "line 2"},
		{"[global]\na = \"b\\\nc\"\n", "line 2"},
		{"a = b\nc = d\n", "line 1"},
		{"\na = b\n", "line 2"},
		{" \n[global]\n", "line 1"},
	} {
		if err := Check(c.conf); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("Check(%q) = %v, want %s", c.conf, err, c.want)
		}
	}
}

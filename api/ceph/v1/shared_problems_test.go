package v1

import "testing"

func TestStatementNamesTheSubjectOnce(t *testing.T) {
	for _, c := range []struct{ subject, message, want string }{
		{"", "it is down", "it is down"},
		{"osd.1", "it is down", "osd.1: it is down"},
		{"osd.1", "osd.1 is down", "osd.1 is down"},
		{"mon.c", "waiting for mon c", "waiting for mon c"},
		{"osd.1", "waiting for osd.12", "osd.1: waiting for osd.12"},
	} {
		if got := (Problem{Subject: c.subject, Message: c.message}).Statement(); got != c.want {
			t.Errorf("the statement about %q is %q, want %q", c.subject, got, c.want)
		}
	}
}

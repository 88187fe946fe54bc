package fs

import (
	"encoding/json"
	"testing"
)

// Ceph may print a GID above the signed range as a negative number. The daemon must be found either way, and be failed
// by its name, because the mons cannot parse such a GID.
func TestLargeGID(t *testing.T) {
	for _, up := range []string{"18446744073709551614", "-2"} {
		var m MDSMap
		err := json.Unmarshal([]byte(`{"up":{"mds_0":`+up+`},"info":{"gid_18446744073709551614":{"gid":18446744073709551614,"name":"a"}}}`), &m)
		if err != nil {
			t.Fatal(err)
		}
		daemon, _ := m.Rank(0)
		if got := FailMDS(daemon, false).Command.Args["role_or_gid"]; got != "a" {
			t.Errorf("rank 0 at %s is failed as %v, want a", up, got)
		}
	}
}

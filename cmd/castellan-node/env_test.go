package main

import (
	"strings"
	"testing"
)

func TestMgrModulesFindTheMons(t *testing.T) {
	for program, want := range map[string]string{"ceph-mgr": "A=1 CEPH_ARGS=--mon-host=a,b", "ceph-mon": "A=1"} {
		if got := daemonEnv([]string{program, "--id=a", "--mon-host=a,b"}, []string{"A=1"}); strings.Join(got, " ") != want {
			t.Errorf("%s gets %q, want %q", program, got, want)
		}
	}
}

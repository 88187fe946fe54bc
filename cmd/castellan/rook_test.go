package main

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestCommandLinesOfRooksManifests(t *testing.T) {
	t.Setenv("POD_NAMESPACE", "")
	t.Setenv("ROOK_CLUSTER_FSID", "")
	for args, want := range map[string]string{
		// The operator must not start: it would set the global logger while the clients of other tests use it.
		"ceph operator --kubeconfig": "flag needs an argument",
		"ceph osd remove --preserve-pvc false --force-osd-removal false --osd-ids 1,2": "POD_NAMESPACE",
		"ceph clean":               "ROOK_CLUSTER_FSID",
		"ceph clean host":          "ROOK_CLUSTER_FSID",
		"ceph clean CephBlockPool": "invalid argument",
		"ceph mgr watch-active":    "unknown command",
	} {
		cmd := root()
		cmd.SetArgs(strings.Fields(args))
		if err := cmd.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", args, err, want)
		}
	}
}

func TestCleanRequest(t *testing.T) {
	const fsid = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"
	for want, change := range map[string]map[string]string{
		"{" + fsid + " ns /var/lib/rook [] [] <nil> quick zero 1} <nil>": nil,
		"complete random 2} <nil>":                                       {"ROOK_SANITIZE_METHOD": "complete", "ROOK_SANITIZE_DATA_SOURCE": "random", "ROOK_SANITIZE_ITERATION": "2"},
		"is not the fsid":                                                {"ROOK_CLUSTER_FSID": "<fsid>"},
		"ROOK_NAMESPACE_DIR":                                             {"ROOK_NAMESPACE_DIR": ""},
		"ROOK_DATA_DIR_HOST_PATH":                                        {"ROOK_DATA_DIR_HOST_PATH": "<path>"},
		"ROOK_SANITIZE_ITERATION":                                        {"ROOK_SANITIZE_ITERATION": "twice"},
	} {
		env := map[string]string{"ROOK_CLUSTER_FSID": fsid, "ROOK_NAMESPACE_DIR": "ns", "ROOK_DATA_DIR_HOST_PATH": "/var/lib/rook"}
		maps.Copy(env, change)
		if got := fmt.Sprint(cleanRequest(func(name string) string { return env[name] })); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

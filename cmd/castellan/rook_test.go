package main

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// Each command line of Rook's manifests must reach its command. All are made to fail early, and the error shows how far they got.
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
			t.Errorf("%s: got %v, want an error with %q", args, err, want)
		}
	}
}

// Each case changes a valid environment of Rook's cleanup Job.
func TestCleanRequest(t *testing.T) {
	const fsid = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"
	for _, c := range []struct {
		change map[string]string
		// want is a part of the request and the error, as fmt.Sprint prints them.
		want string
	}{
		{want: "{" + fsid + " ns /var/lib/rook [] [] <nil> quick zero 1} <nil>"},
		{
			change: map[string]string{"ROOK_SANITIZE_METHOD": "complete", "ROOK_SANITIZE_DATA_SOURCE": "random", "ROOK_SANITIZE_ITERATION": "2"},
			want:   "complete random 2} <nil>",
		},
		{change: map[string]string{"ROOK_CLUSTER_FSID": "<fsid>"}, want: "is not the fsid"},
		{change: map[string]string{"ROOK_NAMESPACE_DIR": ""}, want: "ROOK_NAMESPACE_DIR"},
		{change: map[string]string{"ROOK_DATA_DIR_HOST_PATH": "<path>"}, want: "ROOK_DATA_DIR_HOST_PATH"},
		{change: map[string]string{"ROOK_SANITIZE_ITERATION": "twice"}, want: "ROOK_SANITIZE_ITERATION"},
	} {
		env := map[string]string{"ROOK_CLUSTER_FSID": fsid, "ROOK_NAMESPACE_DIR": "ns", "ROOK_DATA_DIR_HOST_PATH": "/var/lib/rook"}
		maps.Copy(env, c.change)

		got := fmt.Sprint(cleanRequest(func(name string) string { return env[name] }))
		if !strings.Contains(got, c.want) {
			t.Errorf("with %v: got %s, want it to contain %s", c.change, got, c.want)
		}
	}
}

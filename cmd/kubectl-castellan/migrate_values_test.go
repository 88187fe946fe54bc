package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/plugin"
)

func TestMigrateChecksValuesWithoutCluster(t *testing.T) {
	for _, c := range []struct {
		values, flags, want string
		err                 error
	}{
		{"csi: {enableRbdDriver: true}", "", "Could not read:\n  the cluster: ", nil},
		{"cephBlockPools: pool", "--server http://127.0.0.1:1", "Blockers:\n  chart rook-ceph-cluster: cephBlockPools must be a list", plugin.ExitCode(2)},
		{"cephBlockPools: pool", "-o json", `"blocking": true`, plugin.ExitCode(2)},
	} {
		file := filepath.Join(t.TempDir(), "values.yaml")
		if err := os.WriteFile(file, []byte(c.values), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		cmd := root()
		cmd.SetOut(&out)
		cmd.SetArgs(append(strings.Fields("--kubeconfig "+os.DevNull+" migrate check "+c.flags), "--values", file))
		if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, c.err) || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: %v\n%s", c.values, err, &out)
		}
	}
}

package commands

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// "migrate check --values" reports on the values even if there is no kubeconfig, or the API server is unreachable.
func TestMigrateChecksValuesWithoutCluster(t *testing.T) {
	for _, c := range []struct {
		values, flags, wantOutput string
		wantErr                   error
	}{
		{
			values:     "csi: {enableRbdDriver: true}",
			wantOutput: "Could not read:\n  the cluster: ",
		},
		{
			values:     "cephBlockPools: pool",
			flags:      "--server http://127.0.0.1:1",
			wantOutput: "Blockers:\n  chart rook-ceph-cluster: cephBlockPools must be a list",
			wantErr:    plugin.ExitCode(2),
		},
		{
			values:     "cephBlockPools: pool",
			flags:      "-o json",
			wantOutput: `"blocking": true`,
			wantErr:    plugin.ExitCode(2),
		},
	} {
		file := filepath.Join(t.TempDir(), "values.yaml")
		if err := os.WriteFile(file, []byte(c.values), 0o600); err != nil {
			t.Fatal(err)
		}

		var out strings.Builder
		cmd := Root(testVersion, Connect)
		cmd.SetOut(&out)
		cmd.SetArgs(append(strings.Fields("--kubeconfig "+os.DevNull+" migrate check "+c.flags), "--values", file))
		if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, c.wantErr) || !strings.Contains(out.String(), c.wantOutput) {
			t.Errorf("%s: got %v and this output, want %v and %q:\n%s", c.values, err, c.wantErr, c.wantOutput, &out)
		}
	}
}

package health

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

var update = flag.Bool("update", false, "rewrite testdata/captured.golden")

// The files are `ceph health detail` of Ceph 20.2 during the faults of the lab's TestAdviceWorks.
func TestRealChecksAreUnderstood(t *testing.T) {
	files, err := filepath.Glob("testdata/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no captured health: %v", err)
	}

	var got strings.Builder
	for _, file := range files {
		fmt.Fprintf(&got, "# %s\n", filepath.Base(file))
		for _, c := range Checks(readHealth(t, file)) {
			if c.Muted {
				continue
			}
			remedy := c.Remedy("rook-ceph")
			if len(remedy) == 0 {
				t.Errorf("%s: %s has no remedy, although a common fault raises it", file, c.Code)
			}
			fmt.Fprintf(&got, "%s\n  problem: %t\n  names:   %q\n  remedy:  %s\n", c.Code, c.Problem, c.Names(), remedy)
		}
	}

	const golden = "testdata/captured.golden"
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("the interpretation has changed; if that is intended, run with -update (-want +got):\n%s", diff)
	}
}

func readHealth(t *testing.T, file string) (h status.Health) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	if err != nil {
		t.Fatal(err)
	}
	return h
}

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/needs"
)

// TestQualifyResumes runs hack/qualify, which writes the results that this command records, on two make targets.
// The steps build on each other. Target a runs the command in $A, so a step can make it fail, and target b always passes.
func TestQualifyResumes(t *testing.T) {
	needs.Program(t, "git")

	script, err := os.ReadFile("../qualify")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for file, text := range map[string]string{
		"hack/qualify":      string(script),
		"hack/suites.txt":   "gate make/a\ngate make/b\n",
		"hack/lab-tests":    "#!/bin/sh\necho e2e/TestUnlisted\n",
		"bin/castellan-lab": "#!/bin/sh\necho $CASTELLAN_LAB_CEPH_IMAGE $DIGEST\n",
		"Makefile":          "a:\n\t$(A)\nb:\n\ttrue\n",
		".gitignore":        "/qualify/\n",
	} {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	const (
		commit     = "git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test && "
		gate       = "hack/qualify gotestsum gate"
		otherImage = "CASTELLAN_LAB_CEPH_IMAGE=ceph:v19 "
	)
	env := []string{"PATH=" + os.Getenv("PATH"), "CASTELLAN_LAB_STATE=" + filepath.Join(t.TempDir(), "state")}
	linesRead := 1 // of the results file, which begins with a header
	for _, step := range []struct {
		name, command string
		// wantAdded lists the results that the step appends to the results file.
		wantAdded   string
		wantOutput  string
		wantFailure bool
	}{
		{
			name:        "a failure",
			command:     "git init -q && git add . && " + commit + "A=false " + gate,
			wantAdded:   "make/a fail, make/b pass",
			wantOutput:  "1 passed, 1 failed",
			wantFailure: true,
		},
		{
			name:       "only the failure is repeated",
			command:    gate,
			wantAdded:  "make/a pass",
			wantOutput: "make/a (EARLIER FAILURES: 1)",
		},
		{
			name:       "earlier commits on request",
			command:    commit + "SINCE=HEAD^ " + gate,
			wantOutput: "2 passed, 0 failed",
		},
		{
			name:       "a new commit starts over",
			command:    gate,
			wantAdded:  "make/a pass, make/b pass",
			wantOutput: "2 passed, 0 failed",
		},
		{
			name:        "other images start over",
			command:     otherImage + "A=false SINCE=HEAD^ " + gate,
			wantAdded:   "make/a fail, make/b pass",
			wantOutput:  "+images-",
			wantFailure: true,
		},
		{
			name:       "their failure is not one of the lab's own",
			command:    gate,
			wantOutput: "2 passed, 0 failed",
		},
		{
			name:       "they are resumed",
			command:    otherImage + gate,
			wantAdded:  "make/a pass",
			wantOutput: "ceph:v19",
		},
		{
			name:       "unless their tag has moved",
			command:    otherImage + "DIGEST=2 " + gate,
			wantAdded:  "make/a pass, make/b pass",
			wantOutput: "2 passed, 0 failed",
		},
		{
			name:        "a failure after a pass",
			command:     "RERUN=1 A=false " + gate,
			wantAdded:   "make/a fail, make/b pass",
			wantOutput:  "1 passed, 1 failed",
			wantFailure: true,
		},
		{
			name:        "the run is killed",
			command:     `A="kill -9 $$" exec ` + gate,
			wantFailure: true,
		},
		{
			name:       "and resumed",
			command:    gate,
			wantAdded:  "make/a interrupted, make/a pass",
			wantOutput: "2 passed, 0 failed",
		},
		{
			name:        "an edit during the run",
			command:     `RERUN=1 A="touch new" ` + gate,
			wantAdded:   "make/a pass",
			wantOutput:  "the checkout has changed",
			wantFailure: true,
		},
		{
			name:        "an unknown shard",
			command:     "hack/qualify gotestsum 9",
			wantOutput:  "9 is neither a suite",
			wantFailure: true,
		},
		{
			name:        "a test in no suite",
			command:     "hack/qualify --check",
			wantOutput:  "< e2e/TestUnlisted",
			wantFailure: true,
		},
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", step.command)
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		if (err != nil) != step.wantFailure || !strings.Contains(string(out), step.wantOutput) {
			t.Fatalf("%s: error %v, want failure=%t and %q in:\n%s", step.name, err, step.wantFailure, step.wantOutput, out)
		}

		text, err := os.ReadFile("qualify/results.tsv")
		if err != nil {
			t.Fatal(err)
		}
		var added []string
		for _, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")[linesRead:] {
			r, err := parse(line)
			if err != nil {
				t.Fatal(err)
			}
			added = append(added, r.test+" "+r.outcome)
		}
		linesRead += len(added)
		if got := strings.Join(added, ", "); got != step.wantAdded {
			t.Fatalf("%s: recorded %q, want %q", step.name, got, step.wantAdded)
		}
	}
}

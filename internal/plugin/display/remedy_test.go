package display

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// A command is printed as it is, whatever words and punctuation it has. A mention of one stays in its sentence.
func TestRemedyPrintsWholeCommands(t *testing.T) {
	const patch = `kubectl -n to patch pv if -p '{"a": 1, "b": 2}' && kubectl get pv; true`
	steps := []cephv1.Step{
		{Text: "use kubectl create secret tls"},
		{Text: "keep it", Command: patch, Guide: "https://example.org/a"},
		{Command: "wipefs --all /dev/sde"},
		{Guide: "https://example.org/b"},
	}

	const want = `use kubectl create secret tls
keep it:
  ` + patch + `
see https://example.org/a
run:
  wipefs --all /dev/sde
see https://example.org/b
`
	if diff := cmp.Diff(want, render(t, Screen{Width: 40}, func(p Page) { p.Remedy(steps) })); diff != "" {
		t.Errorf("the output differs (-want +got):\n%s", diff)
	}
}

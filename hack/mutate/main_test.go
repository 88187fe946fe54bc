package main

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// subject is the package to mutate. MayWipe has four guards, and Elsewhere is outside the scope.
const subject = `package disk

import "strconv"

type Bit bool

func MayWipe(blank, mounted Bit, size string) bool {
	n, err := strconv.Atoi(size)
	if err != nil {
		return false
	}
	if mounted || n == 0 {
		return false
	}
	return bool(blank) && n < 100
}

func Elsewhere(a, b bool) bool { return a && b }
`

// subjectTest covers the guards mounted and blank, but not the two on n. The subtest "dependent"
// fails when it runs alone, which must not count as a kill.
const subjectTest = `package disk

import "testing"

func TestMayWipe(t *testing.T) {
	ran := false
	t.Run("mounted", func(t *testing.T) {
		if ran = true; MayWipe(true, true, "1") {
			t.Fail()
		}
	})
	t.Run("dependent", func(t *testing.T) {
		if MayWipe(true, false, "100"); !ran {
			t.Fail()
		}
	})
	if MayWipe(false, false, "1") {
		t.Fail()
	}
}
`

func TestSurvivorsAreReported(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{"go.mod": "module disk\n\ngo 1.27\n", "disk.go": subject, "disk_test.go": subjectTest} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	const scope = "# comment\n. :MayWipe\n"
	var out strings.Builder
	if err := run(t.Context(), &out, scope, nil); err == nil || !strings.Contains(err.Error(), "below 95 %") {
		t.Errorf("the error is %v, want it to say that the score is below 95 %%", err)
	}

	const killed, guards = 2, 4
	want := score(".", killed, guards) +
		"    disk.go:12:16: n == 0 is always false\n" +
		"    disk.go:15:24: n < 100 is always true\n" +
		score("total", killed, guards)
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

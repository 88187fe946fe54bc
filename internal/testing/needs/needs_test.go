package needs

import (
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// recorder is a test that only records how it has ended.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Skipf(string, ...any)  { r.end("skipped") }
func (r *recorder) Fatalf(string, ...any) { r.end("failed") }

func (r *recorder) end(outcome string) {
	r.outcome = outcome
	runtime.Goexit()
}

func TestMissingPrograms(t *testing.T) {
	installed := func(t testing.TB) { Program(t, "sh") }
	notInstalled := func(t testing.TB) { Program(t, "no-such-program") }
	downloaded := func(t testing.TB) { Download(t, "Helm", "true") }
	notDownloaded := func(t testing.TB) { Download(t, "Helm", "false") }

	for _, c := range []struct {
		name string
		need func(testing.TB)

		// require is the value of the variable envRequire, which CI sets.
		require          string
		outcome, summary string
	}{
		{name: "an installed program lets the test run", need: installed, require: "1", outcome: "ran"},
		{name: "a downloaded program lets the test run", need: downloaded, require: "1", outcome: "ran"},
		{name: "a missing program is skipped and reported", need: notInstalled, outcome: "skipped", summary: "no-such-program, which is not installed\n"},
		{name: "a failed download is skipped and reported", need: notDownloaded, outcome: "skipped", summary: "Helm, which could not be downloaded\n"},
		{name: "a missing program fails CI", need: notInstalled, require: "1", outcome: "failed"},
		{name: "a failed download fails CI", need: notDownloaded, require: "1", outcome: "failed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "skipped")
			t.Setenv(envSkipped, path)
			t.Setenv(envRequire, c.require)

			// The recorder ends its goroutine as a real test does, so the need runs in one of its own.
			test := &recorder{TB: t, outcome: "ran"}
			var running sync.WaitGroup
			running.Go(func() { c.need(test) })
			running.Wait()

			summary, _ := os.ReadFile(path) // The file exists only after a skip.
			if test.outcome != c.outcome || string(summary) != c.summary {
				t.Errorf("the test %s with the summary %q, want %q and %q", test.outcome, summary, c.outcome, c.summary)
			}
		})
	}
}

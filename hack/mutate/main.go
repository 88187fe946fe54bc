// Command mutate disables the guards in scope.txt one at a time, and fails if a package's own tests
// notice less than 95 % of them. Arguments limit it to some of the packages.
//
//	go run ./hack/mutate internal/daemons/rollout
//
// Each package is compiled once, with a switch in every guard. A mutant runs only the tests in which
// its guard takes effect.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// required is the lowest score that passes, in percent.
const required = 95

//go:embed scope.txt
var scope string

func main() {
	if err := run(context.Background(), os.Stdout, scope, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, scope string, packages []string) error {
	var all []string
	functions := map[string]string{}
	for line := range strings.Lines(scope) {
		if dir, pattern, _ := strings.Cut(strings.TrimSpace(line), " "); dir != "" && dir != "#" {
			all, functions[dir] = append(all, dir), strings.TrimSpace(pattern)
		}
	}
	if len(packages) == 0 {
		packages = all
	}
	var failures []error
	total, killed := 0, 0
	for _, dir := range packages {
		dir = filepath.Clean(dir)
		guards, survivors, err := mutate(ctx, dir, regexp.MustCompile(functions[dir]))
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		n := guards - len(survivors)
		total, killed = total+guards, killed+n
		var report strings.Builder
		report.WriteString(score(dir, n, guards))
		for _, g := range survivors {
			fmt.Fprintf(&report, "    %s\n", g)
		}
		if _, err := io.WriteString(out, report.String()); err != nil {
			return err
		}
		if 100*n < required*guards {
			failures = append(failures, fmt.Errorf("%s is below %d %%", dir, required))
		}
	}
	_, err := io.WriteString(out, score("total", killed, total))
	return errors.Join(append(failures, err)...)
}

func score(name string, killed, guards int) string {
	return fmt.Sprintf("%-45s %4d of %4d killed  %5.1f %%\n", name, killed, guards, 100*float64(killed)/float64(guards))
}

// mutate returns the number of guards in a package, and those whose mutant passes every test.
func mutate(ctx context.Context, dir string, functions *regexp.Regexp) (n int, survivors []guard, err error) {
	tmp, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	b := binary{dir: dir, tmp: tmp}
	guards, err := b.compile(ctx, functions)
	if err != nil {
		return 0, nil, err
	}
	tests, err := b.baseline(ctx)
	if err != nil {
		return 0, nil, err
	}
	for id, g := range guards {
		if !slices.ContainsFunc(tests, func(t test) bool { return b.kills(ctx, t, id) }) {
			survivors = append(survivors, g)
		}
	}
	return len(guards), survivors, nil
}

// binary is the instrumented test binary of the package in dir. Its files are in tmp.
type binary struct{ dir, tmp string }

func (b binary) compile(ctx context.Context, functions *regexp.Regexp) (guards []guard, err error) {
	pkg, err := build.ImportDir(b.dir, 0)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, name := range pkg.GoFiles {
		path := filepath.Join(b.dir, name)
		src, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		found, err := findGuards(path, src, functions)
		if err != nil {
			return nil, err
		}
		files[name], guards = instrument(src, found, len(guards)), append(guards, found...)
	}
	if len(guards) == 0 {
		return nil, errors.New("no guard found")
	}
	files["mutant_support.go"] = fmt.Appendf(nil, support, pkg.Name, len(guards), maxHits)
	replace := map[string]string{}
	for name := range files {
		replace[filepath.Join(b.dir, name)] = filepath.Join(b.tmp, name)
	}
	if files["overlay.json"], err = json.Marshal(map[string]any{"Replace": replace}); err != nil {
		return nil, err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(b.tmp, name), content, 0o600); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w",
		"-overlay", filepath.Join(b.tmp, "overlay.json"), "-o", filepath.Join(b.tmp, "test"), "./"+b.dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compiling: %w\n%s", err, out)
	}
	return guards, nil
}

// run runs the binary with a mutant, which is "" for a baseline run.
func (b binary) run(ctx context.Context, mutant string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(b.tmp, "test"), append(args, "-test.failfast", "-test.parallel=1")...)
	// A mutant that panics does not remove its temporary files.
	cmd.Dir, cmd.Env = b.dir, append(os.Environ(), "MUTANT="+mutant, "TMPDIR="+b.tmp)
	return cmd.CombinedOutput()
}

// test is a top-level test.
type test struct {
	name string
	took time.Duration
	// hits has, for each time that a guard took effect, the name of the subtest or "".
	hits map[int][]string
}

// baseline runs each test without a mutant, and returns them fastest first.
func (b binary) baseline(ctx context.Context) (tests []test, err error) {
	list, err := b.run(ctx, none, "-test.list=^(Test|Fuzz)")
	if err != nil {
		return nil, fmt.Errorf("listing the tests: %w\n%s", err, list)
	}
	event := regexp.MustCompile(`(?m)=== (RUN|CONT|NAME|GUARD) +([^/\s]*)/?([^/\s]*)`)
	for name := range strings.FieldsSeq(string(list)) {
		start := time.Now()
		out, err := b.run(ctx, "", "-test.run=^"+name+"$", "-test.v=test2json", "-test.timeout=10m")
		if err != nil {
			return nil, fmt.Errorf("%s fails without a mutant: %w\n%s", name, err, regexp.MustCompile(`(?m)^.?=== .*\n`).ReplaceAll(out, nil))
		}
		t, subtest := test{name, time.Since(start), map[int][]string{}}, ""
		for _, m := range event.FindAllStringSubmatch(string(out), -1) {
			if id, err := strconv.Atoi(m[2]); err == nil {
				t.hits[id] = append(t.hits[id], subtest)
			} else {
				subtest = regexp.QuoteMeta(m[3])
			}
		}
		tests = append(tests, t)
	}
	slices.SortFunc(tests, func(a, b test) int { return cmp.Compare(a.took, b.took) })
	return tests, nil
}

// none is the mutant that disables no guard.
const none = "-1"

// kills reports whether a test fails, panics or hangs without a guard.
func (b binary) kills(ctx context.Context, t test, id int) bool {
	fails := func(mutant, selection string) bool {
		limit := 20*time.Second + 10*t.took // generous, so that a busy machine kills nothing
		_, err := b.run(ctx, mutant, "-test.run="+selection, "-test.timeout="+limit.String())
		return err != nil
	}
	hits, mutant, whole := t.hits[id], strconv.Itoa(id), "^"+t.name+"$"
	if len(hits) == 0 {
		return false
	}
	if len(hits) < maxHits && !slices.Contains(hits, "") {
		some := whole + "/^(" + strings.Join(slices.Compact(hits), "|") + ")$"
		if !fails(mutant, some) {
			return false
		}
		if !fails(none, some) { // otherwise they depend on other subtests
			return true
		}
	}
	return fails(mutant, whole)
}

//go:build lab

package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
)

// terminal is the shell of someone who follows a guide. It has kubectl, the plugin and Helm.
type terminal struct {
	dir string
	env []string
	// prelude precedes every command, for exports and aliases.
	prelude []string
	// wrapper is a command that runs the shell, such as nsenter.
	wrapper []string
}

// terminal returns one for the lab, in a new directory that has only deploy.
func (c *cluster) terminal(t testing.TB) terminal {
	t.Helper()
	paths, err := build.Lookup("bin")
	noError(t, err)
	root, err := filepath.Abs(repository)
	noError(t, err)
	bin, err := filepath.Abs(binDir())
	noError(t, err)
	dir := t.TempDir()
	noError(t, os.Symlink(root+"/deploy", dir+"/deploy"))
	path := strings.Join([]string{bin, root + "/hack", paths.Bin, os.Getenv("PATH")}, ":")
	return terminal{dir: dir, env: append(os.Environ(), "KUBECONFIG="+c.lab.Kubeconfig, "PATH="+path)}
}

// command returns a shell that runs the lines until one fails.
func (s terminal) command(ctx context.Context, lines ...string) *exec.Cmd {
	args := slices.Concat(s.wrapper, []string{"bash", "-eo", "pipefail", "-c", strings.Join(slices.Concat(s.prelude, lines), "\n")})
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.WaitDelay = s.dir, s.env, strings.NewReader(""), time.Second
	return cmd
}

// run returns the output of the lines, and ends the test if one fails.
func (s terminal) run(t testing.TB, lines ...string) string {
	t.Helper()
	out, err := s.command(stepContext(t), lines...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(lines, "\n"), err, out)
	}
	return string(out)
}

// expect reports an error unless the line exits with code and its output matches the pattern.
func (s terminal) expect(t testing.TB, line string, code int, pattern string) string {
	t.Helper()
	cmd := s.command(stepContext(t), line)
	out, _ := cmd.CombinedOutput()
	out = unwrap(line, out)
	if got := cmd.ProcessState.ExitCode(); got != code || !regexp.MustCompile(pattern).Match(out) {
		t.Errorf("%s: want exit code %d and %q, got %d:\n%s", line, code, pattern, got, out)
	}
	return string(out)
}

// start runs one program in the background.
func (s terminal) start(t testing.TB, line string) (*exec.Cmd, *output) {
	t.Helper()
	cmd, out := s.command(t.Context(), "exec "+line), &output{}
	cmd.Stdout, cmd.Stderr = out, out
	noError(t, cmd.Start())
	return cmd, out
}

// installPackages installs Debian packages that are missing.
func installPackages(t testing.TB, names ...string) {
	t.Helper()
	terminal{dir: repository}.run(t, "hack/packages "+strings.Join(names, " "))
}

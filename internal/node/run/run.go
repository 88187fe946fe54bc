// Package run executes the programs of the Ceph image on a node: fixed
// arguments, bounded time, bounded output.
//
// It must not start a shell, must not pass a secret as an argument or in the
// environment, and must not decide what a failure means.
package run

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// maxOutput limits what is kept of a program's output: the largest known answers (a lvm list of 60
// OSDs) are below 1 MiB.
const maxOutput = 16 << 20

// Runner runs one program and returns its standard output.
type Runner interface {
	Run(ctx context.Context, name string, args ...string) ([]byte, error)
}

// Error is a program that did not end with exit code 0.
type Error struct {
	Name string
	Args []string
	// Code is the exit code, -1 when the program did not start or was killed.
	Code int
	// Stderr is the last 4 KiB of standard error.
	Stderr string
	Err    error
}

// Error returns the command line, its exit status and a summary of stderr.
func (e *Error) Error() string {
	msg := fmt.Sprintf("running %s: %v", strings.Join(append([]string{e.Name}, e.Args...), " "), e.Err)
	if output := summarize(e.Stderr); output != "" {
		msg += ": " + output
	}
	return msg
}

// maxSummary limits the stderr quoted in an error, to keep conditions readable. The pod's log has
// all of it.
const maxSummary = 400

// summarize returns the last two stderr lines that mention an error, or else the last line. It skips stack
// frames and NOTE lines.
func summarize(stderr string) string {
	var errorLines []string
	last := ""
	for line := range strings.Lines(stderr) {
		if strings.HasPrefix(line, "    ") || strings.HasPrefix(line, "  File \"") {
			continue // This line belongs to a Python traceback.
		}
		line = strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(line), "stderr:"))
		if line == "" || isStackFrame(line) || strings.HasPrefix(line, "NOTE:") {
			continue
		}

		last = line
		lower := strings.ToLower(line)
		if strings.Contains(lower, "error") || strings.Contains(lower, "caught signal") || strings.Contains(lower, "fail") {
			errorLines = append(errorLines, line)
		}
	}

	summary := last
	if len(errorLines) > 0 {
		summary = strings.Join(errorLines[max(0, len(errorLines)-2):], "; ")
	}
	if len(summary) > maxSummary {
		summary = "..." + summary[len(summary)-maxSummary:]
	}
	return summary
}

// isStackFrame reports whether a line of a Ceph program's crash dump is a frame of the stack trace ("7: ..."), or one of
// the recent log entries before it ("-7> ...").
func isStackFrame(line string) bool { return stackFrame().MatchString(line) }

var stackFrame = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?[0-9]+[:>] `) })

// Unwrap returns the underlying error.
func (e *Error) Unwrap() error { return e.Err }

// Exit returns the exit code of the program in err, or -1.
func Exit(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return -1
}

// Exec is the Runner that runs programs for real.
type Exec struct {
	// Log receives the programs' standard error as it comes; nil drops it.
	Log io.Writer
	// Env is added to the environment of the process.
	Env []string
	// Timeout applies to each program; 0 means use Limit.
	Timeout time.Duration
	// root is "/" except in tests.
	root string
}

// Run implements Runner. It kills a program that times out, and returns even if the program is
// stuck in uninterruptible I/O.
func (x Exec) Run(ctx context.Context, name string, args ...string) ([]byte, error) {
	return x.Feed(ctx, nil, name, args...)
}

// Feed is Run with data on stdin. Use it to pass secrets.
func (x Exec) Feed(ctx context.Context, in []byte, name string, args ...string) ([]byte, error) {
	limit := cmp.Or(x.Timeout, Limit(name, args...))
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errOwnTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, name, args...) //nolint:gosec // fixed names and arguments, made by pure code; no shell
	cmd.Env = append(os.Environ(), x.Env...)
	cmd.WaitDelay = 2 * time.Second

	// Kill the whole process group, so that no child keeps writing to a disk. The devices that it has open are recorded first,
	// as a []string, so that the error can name them.
	cmd.SysProcAttr = newGroup()
	var openAtKill atomic.Value
	cmd.Cancel = func() error {
		openAtKill.Store(openDevices(cmp.Or(x.root, "/"), cmd.Process.Pid))
		return killGroup(cmd.Process)
	}

	if in != nil {
		cmd.Stdin = bytes.NewReader(in)
	}
	var stdout, stderrTail bytes.Buffer
	cmd.Stdout = &limitedWriter{w: &stdout, left: maxOutput}
	cmd.Stderr = &lastBytes{buf: &stderrTail}
	if x.Log != nil {
		cmd.Stderr = io.MultiWriter(cmd.Stderr, x.Log)
	}

	err := cmd.Start()
	if err == nil {
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		var hangs bool
		hangs, err = awaitExit(ctx, ended, killGrace)
		if hangs {
			// The output is left out, because the program may still be writing to the buffers.
			return nil, &Error{Name: name, Args: args, Code: -1, Err: killedError(ctx, limit, openAtKill.Load(), args, err)}
		}
	}

	if ctx.Err() != nil && err != nil {
		err = killedError(ctx, limit, openAtKill.Load(), args, err)
	}
	if err != nil {
		return stdout.Bytes(), &Error{Name: name, Args: args, Code: cmd.ProcessState.ExitCode(), Stderr: strings.TrimSpace(stderrTail.String()), Err: err}
	}
	return stdout.Bytes(), nil
}

// errOwnTimeout distinguishes the program's own timeout from the caller's deadline.
var errOwnTimeout = errors.New("out of time")

// killedError explains why a program was killed. If it exceeded its own timeout, the error lists the disks that it had
// open or in its arguments. open is the []string of open devices, or nil if they were not recorded.
func killedError(ctx context.Context, limit time.Duration, open any, args []string, err error) error {
	if !errors.Is(context.Cause(ctx), errOwnTimeout) {
		return fmt.Errorf("%w (%w)", ctx.Err(), err)
	}

	devices, _ := open.([]string)
	for _, arg := range args {
		if strings.HasPrefix(arg, "/dev/") && !slices.Contains(devices, arg) {
			devices = append(devices, arg)
		}
	}

	where := "a disk of this node may be unresponsive"
	if len(devices) > 0 {
		where = "it was busy with " + strings.Join(devices, ", ")
	}
	return fmt.Errorf("it had not exited after %v and was killed; %s: %w (%w)", limit, where, ctx.Err(), err)
}

// killGrace is how long a program may take to end after it was killed.
const killGrace = 10 * time.Second

// awaitExit returns the program's result from ended. A process that is blocked on a dead disk ignores SIGKILL, so once ctx
// has ended, awaitExit waits only for grace longer, and then reports that the program hangs.
func awaitExit(ctx context.Context, ended <-chan error, grace time.Duration) (hangs bool, err error) {
	select {
	case err := <-ended:
		return false, err
	case <-ctx.Done():
	}

	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case err := <-ended:
		return false, err
	case <-timer.C:
		return true, fmt.Errorf("%w, and it has not exited %v after it was killed: it hangs in the kernel", ctx.Err(), grace)
	}
}

// limitedWriter is a writer that fails past a size limit, which fails the program.
type limitedWriter struct {
	w    io.Writer
	left int
}

func (l *limitedWriter) Write(p []byte) (int, error) {
	if len(p) > l.left {
		return 0, errors.New("output is larger than 16 MiB")
	}
	l.left -= len(p)
	return l.w.Write(p)
}

// lastBytes is a writer that keeps only the last 4 KiB.
type lastBytes struct{ buf *bytes.Buffer }

func (t *lastBytes) Write(p []byte) (int, error) {
	t.buf.Write(p)
	if extra := t.buf.Len() - 4096; extra > 0 {
		t.buf.Next(extra)
	}
	return len(p), nil
}

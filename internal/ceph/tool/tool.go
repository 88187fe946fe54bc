// Package tool runs command-line tools for operations that Commander cannot perform: rbd,
// radosgw-admin, ceph-volume, cryptsetup and similar. It never uses a shell.
// Keys are passed in owner-only files and other secrets on stdin, never in arguments, the
// environment or errors.
package tool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

const (
	// DefaultTimeout bounds a program without a Timeout. radosgw-admin takes up to a second of CPU
	// for a period commit, on a loaded machine several.
	DefaultTimeout = time.Minute
	// DefaultMaxOutput bounds what a program may write to each of its outputs.
	// The longest that is read here are lists of buckets.
	DefaultMaxOutput = 16 << 20
	// waitDelay is how long a program that was killed may keep its outputs open
	// by way of its children.
	waitDelay = 2 * time.Second
	// errorTail is how much of stderr an error repeats.
	errorTail = 512
)

// InputPath is the file that holds Call.Input. It is a pipe, so it needs no writable directory.
const InputPath = "/dev/fd/3"

// Call is one run of a program.
type Call struct {
	// Program is a name found by PATH, or an absolute path.
	Program string
	// Args are passed as they are. No secrets: they are in the process listing.
	Args []string
	// Stdin is what the program reads; the place for a secret.
	Stdin ceph.Secret
	// Input is what the program reads from InputPath.
	Input ceph.Secret
	// Env is added to the few variables every program gets. No secrets.
	Env []string
	// Timeout and MaxOutput are the defaults above when 0.
	Timeout   time.Duration
	MaxOutput int
}

// String is the program and its arguments.
func (c Call) String() string {
	return strings.Join(append([]string{filepath.Base(c.Program)}, c.Args...), " ")
}

// Output is what a program wrote.
type Output struct{ Stdout, Stderr []byte }

// Runner runs programs. It returns *ExitError for a non-zero exit, ErrOutputTooLarge for excessive
// output, the context's error on timeout, and other errors if the program cannot be started.
type Runner interface {
	Run(ctx context.Context, c Call) (Output, error)
}

// ErrOutputTooLarge indicates that a program wrote more than MaxOutput.
var ErrOutputTooLarge = errors.New("too much output")

// ExitError indicates that a program ended with an exit code that is not 0.
type ExitError struct {
	// Program is its base name, without arguments.
	Program string
	// Code is the exit code; -1 when a signal ended it.
	Code int
	// Stderr is the tail of the program's standard error.
	Stderr string
}

// Error returns the program, the code and the end of stderr.
func (e *ExitError) Error() string {
	if e.Stderr == "" {
		return fmt.Sprintf("%s: exit code %d", e.Program, e.Code)
	}
	return fmt.Sprintf("%s: exit code %d: %s", e.Program, e.Code, e.Stderr)
}

// Is compares the code with an errno: radosgw-admin and rbd exit with errnos
// (EEXIST 17, EINVAL 22, ENOENT 2).
func (e *ExitError) Is(target error) bool {
	errno, ok := target.(syscall.Errno)
	return ok && e.Code > 0 && int(errno) == e.Code
}

// OS runs programs of this machine. The zero value is usable.
type OS struct {
	// Env is passed on to every program instead of this process' environment.
	// Empty means PATH and HOME only.
	Env []string
}

// Run runs a program to its end.
func (o OS) Run(ctx context.Context, call Call) (Output, error) {
	timeout := call.Timeout
	limit := call.MaxOutput
	if timeout <= 0 {
		timeout = DefaultTimeout
	}
	if limit <= 0 {
		limit = DefaultMaxOutput
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	name := filepath.Base(call.Program)
	cmd := exec.CommandContext(ctx, call.Program, call.Args...) //nolint:gosec // running a named program with given arguments is what this package is for
	cmd.Env = append(o.env(), call.Env...)
	cmd.WaitDelay = waitDelay
	killChildren(cmd)
	if !call.Stdin.IsZero() {
		cmd.Stdin = strings.NewReader(call.Stdin.Reveal())
	}

	if !call.Input.IsZero() {
		reader, writer, err := os.Pipe()
		if err != nil {
			return Output{}, fmt.Errorf("starting %s: %w", name, err)
		}
		defer func() { _ = reader.Close() }() // ends the write if the program does not read it all
		go func() {
			_, _ = writer.WriteString(call.Input.Reveal())
			_ = writer.Close()
		}()
		cmd.ExtraFiles = []*os.File{reader}
	}

	stdout := &limited{max: limit, stopProgram: cancel}
	stderr := &limited{max: limit, stopProgram: cancel}
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	err := cmd.Run()
	output := Output{Stdout: stdout.b.Bytes(), Stderr: stderr.b.Bytes()}

	// The order matters: too much output cancels ctx, and the end of ctx kills the program.
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case stdout.full || stderr.full:
		return output, fmt.Errorf("%s: %w (over %d bytes)", name, ErrOutputTooLarge, limit)
	case ctx.Err() != nil:
		return output, fmt.Errorf("%s: %w", name, ctx.Err())
	case exited:
		return output, &ExitError{Program: name, Code: exit.ExitCode(), Stderr: tail(output.Stderr)}
	case err != nil:
		return output, fmt.Errorf("starting %s: %w", name, err)
	}
	return output, nil
}

func (o OS) env() []string {
	if len(o.Env) > 0 {
		return slices.Clone(o.Env)
	}
	var env []string
	for _, k := range []string{"PATH", "HOME"} {
		if v, ok := os.LookupEnv(k); ok {
			env = append(env, k+"="+v)
		}
	}
	return env
}

// tail is the end of stderr on one line.
func tail(b []byte) string {
	s := strings.Join(strings.Fields(string(b)), " ")
	if len(s) > errorTail {
		s = "..." + strings.ToValidUTF8(s[len(s)-errorTail:], "")
	}
	return s
}

// limited keeps the first max bytes and ends the program when there are more.
type limited struct {
	b    bytes.Buffer
	max  int
	full bool
	// stopProgram is called when the output exceeds max.
	stopProgram func()
}

func (l *limited) Write(p []byte) (int, error) {
	if room := l.max - l.b.Len(); len(p) > room {
		l.b.Write(p[:max(room, 0)])
		l.full = true
		l.stopProgram()
		return len(p), nil
	}
	return l.b.Write(p)
}

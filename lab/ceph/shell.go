package ceph

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"k8s.io/klog/v2"
)

// shell is an interactive ceph CLI in the toolbox. It is reused because starting Python takes
// longer than the commands do.
type shell struct {
	in     io.WriteCloser
	lines  *bufio.Scanner
	cancel context.CancelFunc
	ended  chan struct{}
	errOut bytes.Buffer // stderr; read only after ended is closed
}

// start starts a shell that runs until it is closed or ctx is done.
func (l *Lab) start(ctx context.Context) *shell {
	// client-go logs spurious stream errors when close cancels the exec, so discard its log.
	ctx, cancel := context.WithCancel(klog.NewContext(ctx, klog.Logger{}))
	in, toTool := io.Pipe()
	fromTool, out := io.Pipe()
	s := &shell{in: toTool, lines: bufio.NewScanner(fromTool), cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		err := l.Exec(ctx, in, out, &s.errOut, "env", "PYTHONUNBUFFERED=1", "ceph")
		if err == nil {
			err = io.EOF
		}
		_, _ = out.CloseWithError(err), in.CloseWithError(err)
	}()
	return s
}

// close stops the shell. It is a no-op on nil.
func (s *shell) close() {
	if s == nil {
		return
	}
	s.cancel()
	_ = s.in.Close()
	<-s.ended
}

var errUnclean = errors.New("not all PGs are active and clean")

// send writes commands to the shell.
func (s *shell) send(lines ...string) error {
	if _, err := io.WriteString(s.in, strings.Join(lines, "\n")+"\n"); err != nil {
		return fmt.Errorf("writing to the ceph CLI: %w", err)
	}
	return nil
}

// checkPGs returns the PG count, or errUnclean unless all PGs are active+clean.
func (s *shell) checkPGs() (pgs int, err error) {
	timeout := time.AfterFunc(commandTimeout, s.cancel)
	defer timeout.Stop()
	if err := s.send("pg stat"); err != nil {
		return 0, err
	}
	for s.lines.Scan() {
		if pgs, states, ok := pgStat(s.lines.Text()); ok {
			if len(states) != 1 || states["active+clean"] != pgs {
				return 0, fmt.Errorf("%w: %s", errUnclean, s.lines.Text())
			}
			return pgs, nil
		}
	}
	return 0, s.exitError()
}

// exitError closes the shell and returns why it exited.
func (s *shell) exitError() error {
	s.close()
	err := s.lines.Err()
	if err == nil {
		err = io.EOF
	}
	return fmt.Errorf("the ceph CLI exited: %w: %s", err, strings.TrimSpace(s.errOut.String()))
}

// openShell returns the shared shell, starting it if needed.
func (l *Lab) openShell(ctx context.Context) *shell {
	if l.tool == nil {
		l.tool = l.start(ctx)
	}
	return l.tool
}

// closeShell stops the shared shell.
func (l *Lab) closeShell() {
	l.tool.close()
	l.tool = nil
}

// checkPGs checks the PGs through the shared shell, and closes the shell if it is broken.
func (l *Lab) checkPGs(ctx context.Context) (pgs int, err error) {
	if pgs, err = l.openShell(ctx).checkPGs(); err != nil && !errors.Is(err, errUnclean) {
		l.closeShell()
	}
	return pgs, err
}

// run runs commands in the shared shell and waits for them to finish.
func (l *Lab) run(ctx context.Context, commands ...string) error {
	if err := l.openShell(ctx).send(commands...); err != nil {
		l.closeShell()
		return err
	}
	// Commands run in order, so this reply means that the earlier ones finished.
	if _, err := l.checkPGs(ctx); err != nil && !errors.Is(err, errUnclean) {
		return err
	}
	return nil
}

// outputAndClose returns the output of commands, then kills the shell, since a clean exit takes
// seconds.
func (l *Lab) outputAndClose(ctx context.Context, commands ...string) (string, error) {
	s := l.openShell(ctx)
	defer l.closeShell()
	timeout := time.AfterFunc(commandTimeout, s.cancel)
	defer timeout.Stop()
	// The reply to "pg stat" marks the end of the output.
	if err := s.send(append(commands, "pg stat")...); err != nil {
		return "", err
	}
	var out strings.Builder
	for s.lines.Scan() {
		if _, _, ok := pgStat(s.lines.Text()); ok {
			return out.String(), nil
		}
		_, _ = fmt.Fprintln(&out, s.lines.Text())
	}
	return "", s.exitError()
}

// statLine matches `pg stat` output: "9 pgs: 1 peering, 8 active+clean; 577 KiB data".
var statLine = regexp.MustCompile(`(\d+) pgs: ([^;]*);`)

// pgStat parses a line of `pg stat` output into the total and per-state PG counts.
func pgStat(line string) (pgs int, states map[string]int, ok bool) {
	m := statLine.FindStringSubmatch(line)
	if m == nil {
		return 0, nil, false
	}
	pgs, err := strconv.Atoi(m[1])
	if err != nil {
		return 0, nil, false
	}
	states = map[string]int{}
	for part := range strings.SplitSeq(m[2], ",") {
		count, state, _ := strings.Cut(strings.TrimSpace(part), " ")
		if n, err := strconv.Atoi(count); err == nil {
			states[state] = n
		}
	}
	return pgs, states, true
}

// Package nfs runs NFS-Ganesha so that it ends up with all its exports.
//
// Ganesha reads its exports from Ceph when it starts. It drops an export that it cannot mount at that moment, answers
// all the same, and never tries again. Without D-Bus, only its log says which exports it lacks.
package nfs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Ganesha logs these messages as critical.
var (
	// exportDropped matches the message about an export that could not be created, and captures its pseudo path.
	exportDropped = regexp.MustCompile(`:CRIT :Could not create export for \((.*)\) to \(`)
	// cephNotReady matches the messages that precede exportDropped if the likely cause is an MDS or a mon that is not ready.
	// "Unable to init Ceph handle" is also logged for an export whose Ceph user is gone, but without "timed out".
	cephNotReady = regexp.MustCompile(`:CRIT :Unable to (do reclaim_reset|init Ceph handle.*timed out)`)
	// reloadFailed matches the message about a reload that has tried no export, because it could not read them.
	reloadFailed = regexp.MustCompile(`:CRIT :Error while parsing new configuration file`)
)

// Server supervises one Ganesha process.
type Server struct {
	// Command starts Ganesha in the foreground, with its log on standard error.
	Command []string
	// Address is where Ganesha listens, which it does only once it has tried all exports.
	Address string
	// MissingFile lists the exports that Ganesha lacks, for CheckExports. The file exists only while there are any.
	MissingFile string
	// Log receives a copy of Ganesha's log.
	Log io.Writer
	// RestartDelay is the pause before Ganesha is restarted because Ceph was not ready.
	RestartDelay time.Duration
	// ReloadInterval is how often a running Ganesha is told to try the missing exports again.
	ReloadInterval time.Duration
	// RestartLimit is how long after the first restart further restarts are allowed.
	RestartLimit time.Duration
}

var errCephNotReady = errors.New("an MDS or the mons are not ready")

// Run runs the server until it exits. When ctx ends it sends SIGTERM, after which a clean exit is no error.
//
// If an export fails because Ceph is not ready, the server is restarted before it listens. Its clients then keep waiting,
// whereas a server without their export would tell them that their file handles are stale. If the failure lasts longer
// than RestartLimit, the cause may be a single export after all, so the server is left running to serve the others.
func (s Server) Run(ctx context.Context) error {
	var firstRestart time.Time
	for {
		mayRestart := firstRestart.IsZero() || time.Since(firstRestart) < s.RestartLimit
		err := s.runOnce(ctx, mayRestart)
		if !errors.Is(err, errCephNotReady) {
			return err
		}
		if firstRestart.IsZero() {
			firstRestart = time.Now()
		}

		_, _ = fmt.Fprintf(s.Log, "castellan-node: %v, so the server starts again in %v\n", err, s.RestartDelay)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(s.RestartDelay):
		}
	}
}

// runOnce runs Ganesha until it exits. If mayRestart is set and Ceph is not ready, it kills Ganesha and returns
// errCephNotReady.
func (s Server) runOnce(ctx context.Context, mayRestart bool) error {
	if err := s.writeMissingFile(nil); err != nil {
		return err
	}

	server := exec.CommandContext(ctx, s.Command[0], s.Command[1:]...) //nolint:gosec // the command of the pod
	server.Cancel = func() error { return server.Process.Signal(syscall.SIGTERM) }
	server.Stdout = os.Stdout
	log, err := server.StderrPipe()
	if err != nil {
		return err
	}
	if err := server.Start(); err != nil {
		return err
	}

	lines := linesOf(log)
	if err := s.follow(lines, server.Process, mayRestart); err != nil {
		_ = server.Process.Kill() // it may have ended already
		for range lines {
			continue // Wait must not close the pipe while it is being read
		}
		_ = server.Wait() // it only says that the server was killed
		return err
	}

	if err := server.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("%s: %w", s.Command[0], err)
	}
	return nil
}

// follow copies the server's log until that ends, and has the server reload its exports while any is missing.
// An export that is wrong in itself, such as one whose directory was deleted, must not keep the others from being served.
func (s Server) follow(lines <-chan string, server *os.Process, mayRestart bool) error {
	reload := time.NewTicker(s.ReloadInterval)
	defer reload.Stop()

	// Ganesha has no message of success that it logs at every log level. So an export counts as restored if a reload has not
	// dropped it again by the next tick. Both sets hold pseudo paths.
	missing := map[string]bool{}
	droppedSinceReload := map[string]bool{}
	for {
		select {
		case line, open := <-lines:
			if !open {
				return nil
			}
			_, _ = io.WriteString(s.Log, line) // the server matters more than its log

			if mayRestart && cephNotReady.MatchString(line) && !s.listens() {
				return errCephNotReady
			}
			// A reload that tried no export has dropped none, but has restored none either.
			if reloadFailed.MatchString(line) {
				maps.Copy(droppedSinceReload, missing)
			}
			dropped := exportDropped.FindStringSubmatch(line)
			if dropped == nil {
				continue
			}
			missing[dropped[1]] = true
			droppedSinceReload[dropped[1]] = true

		case <-reload.C:
			// Until the server listens, it has no handler for the signal, which would end it.
			if len(missing) == 0 || !s.listens() {
				continue
			}
			missing = droppedSinceReload
			droppedSinceReload = map[string]bool{}
			if len(missing) > 0 {
				_ = server.Signal(syscall.SIGHUP) // if it has ended, so does its log
			}
		}

		if err := s.writeMissingFile(missing); err != nil {
			return err
		}
	}
}

// linesOf returns the lines of a log, with their ends. The channel is closed at the end of the log.
func linesOf(log io.Reader) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for reader := bufio.NewReader(log); ; {
			line, err := reader.ReadString('\n')
			lines <- line
			if err != nil {
				return
			}
		}
	}()
	return lines
}

// listens reports whether Ganesha accepts connections.
func (s Server) listens() bool {
	connection, err := net.DialTimeout("tcp", s.Address, time.Second)
	if err != nil {
		return false
	}
	_ = connection.Close() // nothing was sent
	return true
}

// writeMissingFile lists the missing exports in s.MissingFile, or removes the file if there are none.
func (s Server) writeMissingFile(missing map[string]bool) error {
	if len(missing) > 0 {
		return os.WriteFile(s.MissingFile, []byte(strings.Join(slices.Sorted(maps.Keys(missing)), ", ")), 0o600)
	}
	if err := os.Remove(s.MissingFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// CheckExports returns an error that names the exports in a Server's MissingFile, or nil if there are none.
func CheckExports(missingFile string) error {
	missing, err := os.ReadFile(filepath.Clean(missingFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("the NFS server lacks the export %s", missing)
}

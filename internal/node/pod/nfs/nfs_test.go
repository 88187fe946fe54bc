package nfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// These are lines of Ganesha's log: reclaimLine if the MDS is not ready, mountLine and noUserLine if the export itself is
	// broken, unreadLine if a reload cannot read the exports, and droppedLine for an export that is given up.
	logPrefix    = "01/01/2027 10:00:00 : epoch 6a : host : nfs-ganesha-1[main] "
	reclaimLine  = logPrefix + "create_export :FSAL :CRIT :Unable to do reclaim_reset for / : Operation not permitted"
	mountLine    = logPrefix + "create_export :FSAL :CRIT :Unable to mount Ceph cluster for /gone : No such file or directory"
	noUserLine   = logPrefix + "create_export :FSAL :CRIT :Unable to init Ceph handle : Permission denied"
	unreadLine   = logPrefix + "reread_config :CONFIG :CRIT :Error while parsing new configuration file /etc/ganesha/ganesha.conf"
	droppedLine  = logPrefix + "fsal_cfg_commit :CONFIG :CRIT :Could not create export for (/shared) to (/)"
	fakeArgument = "fake-ganesha"
)

// TestMain lets the test binary act as Ganesha when a test starts it with fakeArgument.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == fakeArgument {
		fakeGanesha(os.Args[2], os.Args[3])
		return
	}
	os.Exit(m.Run())
}

// fakeGanesha tries its export at the start and at each SIGHUP. That fails with the content of the file "cause", if
// it exists. The file "history" gets a word for each step.
func fakeGanesha(dir, address string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGTERM)
	record := func(word string) {
		history, _ := os.OpenFile(filepath.Join(dir, "history"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		_, _ = fmt.Fprintln(history, word)
		_ = history.Close()
	}
	tryExport := func() {
		cause, err := os.ReadFile(filepath.Join(dir, "cause"))
		if err != nil {
			record("exported")
			return
		}
		if string(cause) == unreadLine {
			record("unread")
			fmt.Fprintln(os.Stderr, unreadLine)
			return
		}
		record("dropped")
		fmt.Fprintf(os.Stderr, "%s\n%s\n", cause, droppedLine)
	}

	tryExport()
	time.Sleep(300 * time.Millisecond)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		os.Exit(2)
	}
	defer func() { _ = listener.Close() }()
	record("listens")

	for <-signals == syscall.SIGHUP {
		tryExport()
	}
}

type fixture struct {
	*testing.T
	Server
	dir string
}

// start runs a server whose export fails for a cause, until the test ends.
func start(t *testing.T, cause string, restartLimit time.Duration) fixture {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	_ = free.Close()

	dir := t.TempDir()
	var log bytes.Buffer
	f := fixture{T: t, dir: dir,
		Command: []string{os.Args[0], fakeArgument, dir, address}, Address: address, MissingFile: filepath.Join(dir, "missing"), Log: &log,
		RestartDelay: time.Millisecond, ReloadInterval: 300 * time.Millisecond, RestartLimit: restartLimit}
	if err := os.WriteFile(filepath.Join(dir, "cause"), []byte(cause), 0o600); err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- f.Server.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil || !strings.Contains(log.String(), cause) {
			t.Errorf("the server ended with %v and the log %q, want no error, and its own lines", err, log.String())
		}
	})
	return f
}

// count returns how often fakeGanesha has recorded a word.
func (f fixture) count(word string) int {
	history, _ := os.ReadFile(filepath.Join(f.dir, "history"))
	return strings.Count(string(history), word)
}

func (f fixture) await(what string, holds func() bool) {
	f.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.Fatalf("want that %s", what)
		}
	}
}

// repair makes the export succeed from now on.
func (f fixture) repair() {
	if err := os.Remove(filepath.Join(f.dir, "cause")); err != nil {
		f.Fatal(err)
	}
}

func TestServerListensOnlyOnceCephIsReady(t *testing.T) {
	f := start(t, reclaimLine, time.Hour)
	f.await("the server starts over", func() bool { return f.count("dropped") >= 3 })
	if n := f.count("listens"); n > 0 {
		t.Errorf("the server has listened %d times without its export, want never", n)
	}

	f.repair()
	f.await("the server listens", func() bool { return f.count("listens") == 1 })
	if err := CheckExports(f.MissingFile); err != nil || f.count("exported") != 1 {
		t.Errorf("CheckExports = %v after %d successes, want nil after one", err, f.count("exported"))
	}
}

func TestBrokenExportIsTriedAgainWhileTheOthersAreServed(t *testing.T) {
	for name, c := range map[string]struct {
		cause        string
		restartLimit time.Duration
	}{
		"its directory is gone":       {mountLine, time.Hour},
		"its Ceph user is gone":       {noUserLine, time.Hour},
		"the MDS goes on refusing it": {reclaimLine, 100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := start(t, c.cause, c.restartLimit)
			f.await("the server listens", func() bool { return f.count("listens") > 0 })
			atStart := f.count("dropped")
			f.await("the server reloads", func() bool { return f.count("dropped") >= atStart+2 })
			f.await("the export is named", func() bool { return strings.Contains(fmt.Sprint(CheckExports(f.MissingFile)), "export /shared") })

			f.repair()
			f.await("the server is ready with its export", func() bool { return f.count("exported") > 0 && CheckExports(f.MissingFile) == nil })
			if n := f.count("listens"); n != 1 {
				t.Errorf("the server has listened %d times, want once and without a restart", n)
			}
		})
	}
}

func TestReloadThatReadsNoExportsBringsNoneBack(t *testing.T) {
	f := start(t, mountLine, time.Hour)
	f.await("the server listens", func() bool { return f.count("listens") > 0 })

	// The rename keeps the server from reading a file that is half written.
	next := filepath.Join(f.dir, "next")
	if err := errors.Join(os.WriteFile(next, []byte(unreadLine), 0o600), os.Rename(next, filepath.Join(f.dir, "cause"))); err != nil {
		t.Fatal(err)
	}
	f.await("the server goes on reloading", func() bool { return f.count("unread") >= 3 })
	f.await("the export is still missing", func() bool { return CheckExports(f.MissingFile) != nil })
}

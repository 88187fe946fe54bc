package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

func TestPauseExitsOnCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		cmd := root()
		cmd.SetArgs([]string{"pause"})
		done <- cmd.ExecuteContext(ctx)
	}()
	select {
	case err := <-done:
		t.Fatalf("pause ended by itself: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	cancel()
	if err := <-done; err != nil {
		t.Errorf("pause returned %v after the cancellation, want no error", err)
	}
}

// With --skip-watch the toolbox runs as an init container. It must then end, and fail if it could not write its files.
func TestToolboxWithoutWatching(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	cmd := root()
	cmd.SetArgs([]string{"toolbox", "--override=/absent", "--skip-watch"})
	if err := cmd.ExecuteContext(ctx); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without mounts: got %v, want os.ErrNotExist", err)
	}
}

func TestRotateLogsArguments(t *testing.T) {
	invalidArgs := map[string][]string{
		"no file":     {"osd", "1", "--period", "daily"},
		"no period":   {"osd", "1", "--file", "/x", "--period", "sometimes"},
		"no daemon":   {"--file", "/x"},
		"negative":    {"osd", "1", "--file", "/x", "--max-size", "-1"},
		"not a size":  {"osd", "1", "--file", "/x", "--max-size", "10M"},
		"three words": {"osd", "1", "2", "--file", "/x"},
	}
	for name, args := range invalidArgs {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			cmd := root()
			cmd.SetArgs(append([]string{"rotate-logs"}, args...))
			if err := cmd.ExecuteContext(ctx); err == nil {
				t.Errorf("rotate-logs %q succeeded, want an error", args)
			}
		})
	}

	// Valid arguments become the settings of the rotation.
	for daemon, keep := range map[string]int{"osd": 7, "rbd-mirror": 28} {
		log, err := logFile(daemon, "1", "/var/log/ceph/x.log", "weekly", 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if log.Keep != keep || log.Period != 7*24*time.Hour || log.MaxSize != 1<<20 || log.Path != "/var/log/ceph/x.log" {
			t.Errorf("%s: got %+v, want the given file, period and size, and %d files kept", daemon, log, keep)
		}
		if got, _ := filepath.Match(log.Also, "9e67de2a-client.rbd-mirror-peer.log"); got != (daemon == "rbd-mirror") {
			t.Errorf("%s rotates the log of a mirroring peer: %t, want only rbd-mirror to", daemon, got)
		}
	}
}

// daemonSocket serves an admin socket whose replies come from the callback. asked returns the commands received so far.
func daemonSocket(t *testing.T, reply func(cmd string) string) (path string, asked func() []string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "asok") // t.TempDir is too long for a socket's path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path = filepath.Join(dir, "x.asok")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	var mu sync.Mutex
	var got []string
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			buf := make([]byte, 4096)
			n, _ := conn.Read(buf)
			cmd := strings.TrimRight(string(buf[:n]), "\x00")
			mu.Lock()
			got = append(got, cmd)
			mu.Unlock()
			answer := reply(cmd)
			_ = binary.Write(conn, binary.BigEndian, uint32(len(answer)))
			_, _ = conn.Write([]byte(answer))
			_ = conn.Close()
		}
	}()
	return path, func() []string { mu.Lock(); defer mu.Unlock(); return got }
}

// There is no daemon osd.none. Both a plain probe and one with --timeout must fail, and name its socket. The plain probe
// must end before most packages are initialized.
func TestProbe(t *testing.T) {
	plain := exec.CommandContext(t.Context(), os.Args[0], "probe", "osd", "none")
	plain.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	out, err := plain.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "/run/ceph/ceph-osd.none.asok") {
		t.Errorf("the probe ends with %v, want an error that names the socket:\n%s", err, out)
	}
	if packages := strings.Count(string(out), " ms clock, "); packages == 0 || packages > 30 {
		t.Errorf("the probe initializes %d packages, want 1 to 30:\n%s", packages, out)
	}

	cmd := root()
	cmd.SetArgs([]string{"probe", "osd", "none", "--timeout", "1s"})
	if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "/run/ceph/ceph-osd.none.asok") {
		t.Errorf("with --timeout: got %v, want an error that names the socket", err)
	}
}

func TestReopen(t *testing.T) {
	answer := ""
	path, asked := daemonSocket(t, func(string) string { return answer })
	if err := reopen(path); err != nil {
		t.Errorf("reopen: %v", err)
	}
	if diff := cmp.Diff([]string{`{"format":"json","prefix":"log reopen"}`}, asked()); diff != "" {
		t.Errorf("asked (-want +got):\n%s", diff)
	}

	answer = "ERROR: (22) Invalid argument\n"
	if err := reopen(path); err == nil || !strings.Contains(err.Error(), "Invalid argument") {
		t.Errorf("after a refusal: got %v, want the daemon's message", err)
	}

	if err := reopen(path + ".gone"); err == nil {
		t.Error("got no error for a missing socket, want one")
	}
}

// tree makes dir, which resembles a mon's directory, and outside, to which a symlink in dir leads.
func tree(t *testing.T) (dir, outside string) {
	t.Helper()
	base := t.TempDir()
	dir, outside = filepath.Join(base, "data"), filepath.Join(base, "outside")
	for _, d := range []string{dir, outside, filepath.Join(dir, "store.db")} {
		if err := os.Mkdir(d, 0o750); err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range []string{filepath.Join(dir, "store.db", "1.sst"), filepath.Join(dir, "keyring"), filepath.Join(outside, "shadow")} {
		if err := os.WriteFile(f, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(outside, filepath.Join(dir, "store.db", "out")); err != nil {
		t.Fatal(err)
	}
	return dir, outside
}

// owners returns the uid and gid of everything in dir, by relative path.
func owners(t *testing.T, dir string) map[string][2]int {
	t.Helper()
	got := map[string][2]int{}
	if err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(dir, p)
		got[rel] = owner(info)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return got
}

// chownTree changes everything in the directory, including a symlink, but nothing that the symlink leads to.
func TestChownTree(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("changing owners needs root")
	}
	dir, outside := tree(t)
	if err := chownTree(dir, 167, 168); err != nil {
		t.Fatal(err)
	}

	ceph := [2]int{167, 168}
	want := map[string][2]int{".": ceph, "keyring": ceph, "store.db": ceph, "store.db/1.sst": ceph, "store.db/out": ceph}
	if diff := cmp.Diff(want, owners(t, dir)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string][2]int{".": {0, 0}, "shadow": {0, 0}}, owners(t, outside)); diff != "" {
		t.Errorf("outside (-want +got):\n%s", diff)
	}

	if err := chownTree(filepath.Join(dir, "missing"), 167, 168); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("for a missing directory: got %v, want fs.ErrNotExist", err)
	}
}

// chownDirEnv passes the directory to the second process of TestChownReduced.
const chownDirEnv = "CASTELLAN_TEST_REDUCED"

// chown and the command after it work with only the capabilities that podspec grants init containers. The test drops all other
// capabilities, and starts itself as a second process, which does the work.
func TestChownReduced(t *testing.T) {
	// This is the second process.
	if dir := os.Getenv(chownDirEnv); dir != "" {
		if err := chownTree(dir, 167, 167); err != nil {
			t.Fatal(err)
		}
		// The exec'd program must be able to switch to the ceph user.
		cmd := exec.Command("/proc/self/exe", "-test.run=^TestNothing$")
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 167, Gid: 167}}
		cmd.Env = []string{}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("dropping to Ceph's user: %v: %s", err, out)
		}
		return
	}

	if os.Getuid() != 0 {
		t.Skip("changing owners needs root")
	}
	dir, _ := tree(t)
	for path, uid := range map[string]int{".": 64045, "store.db": 64045, "store.db/1.sst": 167, "keyring": 1000} {
		if err := os.Lchown(filepath.Join(dir, path), uid, uid); err != nil {
			t.Fatal(err)
		}
	}

	type result struct {
		out []byte
		err error
	}
	done := make(chan result)
	go func() {
		// Capabilities belong to a thread. This thread is never unlocked, so it ends with the goroutine and runs no other test.
		runtime.LockOSThread()
		if err := dropCapabilities(unix.CAP_CHOWN, unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER, unix.CAP_SETGID, unix.CAP_SETUID); err != nil {
			done <- result{err: err}
			return
		}
		cmd := exec.Command("/proc/self/exe", "-test.run=^TestChownReduced$", "-test.v")
		cmd.Env = append(os.Environ(), chownDirEnv+"="+dir)
		out, err := cmd.CombinedOutput()
		done <- result{out: out, err: err}
	}()

	child := <-done
	if child.err != nil {
		t.Fatalf("%v\n%s", child.err, child.out)
	}
	for path, got := range owners(t, dir) {
		if got != [2]int{167, 167} {
			t.Errorf("%s belongs to %v, want 167:167", path, got)
		}
	}
}

// TestNothing gives TestChownReduced a program to start as the ceph user.
func TestNothing(*testing.T) {}

// dropCapabilities leaves the thread no capability beyond keep, for good.
func dropCapabilities(keep ...int) error {
	kept := map[int]bool{}
	var bits uint64
	for _, c := range keep {
		kept[c] = true
		bits |= 1 << c
	}
	for c := range unix.CAP_LAST_CAP + 1 {
		if !kept[c] {
			if err := unix.Prctl(unix.PR_CAPBSET_DROP, uintptr(c), 0, 0, 0); err != nil && !errors.Is(err, unix.EINVAL) {
				return err
			}
		}
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	hdr := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	data := [2]unix.CapUserData{}
	for i := range data {
		w := uint32(bits >> (32 * i))
		data[i] = unix.CapUserData{Effective: w, Permitted: w}
	}
	return unix.Capset(&hdr, &data[0])
}

//go:build lab

package noderun_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/lab/guest"
)

// envOutside holds an outsideEnv. It makes the test binary run a guest program on the host.
const envOutside = "CASTELLAN_TEST_OUTSIDE"

// outside wraps a guest to run ceph and rados on the host, using the guest's root file system and
// network. A call takes 0.3 s there, against 5 to 10 s on the guest's only CPU, which the daemons
// need. castellan-node and its subprocesses still run in the guest.
type outside struct {
	*guest.Guest
	rootfs string
	// dir is a host directory that the programs see as /mnt.
	dir string
}

type outsideEnv struct{ Rootfs, Dir string }

// Exec implements ceph.Runner.
func (o outside) Exec(ctx context.Context, argv ...string) (guest.Result, error) {
	if !slices.Contains([]string{"ceph", "rados"}, argv[0]) {
		return o.Guest.Exec(ctx, argv...)
	}
	for name, from := range map[string]string{"ceph.conf": "/etc/ceph/ceph.conf", "keyring": "/etc/ceph/ceph.client.admin.keyring"} {
		if err := o.fetch(ctx, from, filepath.Join(o.dir, name)); err != nil {
			return guest.Result{}, err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return guest.Result{}, err
	}
	env, err := json.Marshal(outsideEnv{Rootfs: o.rootfs, Dir: o.dir})
	if err != nil {
		return guest.Result{}, err
	}
	args := append([]string{argv[0], "--conf", "/mnt/ceph.conf", "--keyring", "/mnt/keyring"}, argv[1:]...)
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Env = []string{envOutside + "=" + string(env), "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "PYTHONDONTWRITEBYTECODE=1", "LANG=C.UTF-8"}
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := o.StartBeside(cmd); err != nil {
		return guest.Result{}, fmt.Errorf("running %s beside the guest: %w", argv[0], err)
	}
	err = cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() < 0) {
		return guest.Result{}, fmt.Errorf("running %s beside the guest: %w\n%s", argv[0], err, errOut.String())
	}
	return guest.Result{ExitCode: cmd.ProcessState.ExitCode(), Stdout: out.String(), Stderr: errOut.String()}, nil
}

// fetch copies a file out of the guest, once.
func (o outside) fetch(ctx context.Context, from, to string) error {
	if _, err := os.Stat(to); err == nil {
		return nil
	}
	var b bytes.Buffer
	if err := o.Get(ctx, from, &b); err != nil {
		return err
	}
	return os.WriteFile(to, b.Bytes(), 0o600)
}

// runOutside execs a program from the guest's shared root file system, mounted read-only in a
// private mount namespace with its own /run and /tmp.
func runOutside(text string, argv []string) error {
	var env outsideEnv
	if err := json.Unmarshal([]byte(text), &env); err != nil {
		return err
	}
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("creating a mount namespace: %w", err)
	}
	in := func(p string) string { return filepath.Join(env.Rootfs, p) }
	for _, m := range []struct {
		source, target, fstype string
		flags                  uintptr
	}{
		{"", "/", "", unix.MS_REC | unix.MS_PRIVATE},
		{env.Rootfs, env.Rootfs, "", unix.MS_BIND},
		{"", env.Rootfs, "", unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY},
		{"tmpfs", in("run"), "tmpfs", 0},
		{"tmpfs", in("tmp"), "tmpfs", 0},
		{"proc", in("proc"), "proc", unix.MS_RDONLY},
		{"/dev", in("dev"), "", unix.MS_BIND},
		{env.Dir, in("mnt"), "", unix.MS_BIND},
	} {
		if err := unix.Mount(m.source, m.target, m.fstype, m.flags, ""); err != nil {
			return fmt.Errorf("mounting %s: %w", m.target, err)
		}
	}
	if err := unix.Chroot(env.Rootfs); err != nil {
		return fmt.Errorf("changing the root: %w", err)
	}
	if err := os.Chdir("/"); err != nil {
		return err
	}
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return err
	}
	return unix.Exec(path, argv, slices.DeleteFunc(os.Environ(), func(kv string) bool { return len(kv) > len(envOutside) && kv[:len(envOutside)] == envOutside }))
}

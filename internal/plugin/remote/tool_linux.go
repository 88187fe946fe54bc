package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
)

// Login is what a tool needs to reach a cluster.
type Login struct {
	FSID, MonHost, User string
	Key                 ceph.Secret
	Options             map[string]string
}

// RunTool runs one of Tools and returns its exit code, or 128 plus the signal that ended it. in must come from Framed.
// If in ends, the connection is lost, and the tool is killed. The configuration and the key are anonymous files in memory.
func RunTool(ctx context.Context, login Login, command []string, in io.Reader, out, errs io.Writer) (int, error) {
	if len(command) == 0 || !slices.Contains(Tools(), command[0]) {
		return 0, fmt.Errorf("the program must be one of %s", strings.Join(Tools(), ", "))
	}

	// The tool reads this as descriptor 3, and the keyring as descriptor 4. Without the timeout it would wait five minutes for a quorum.
	var conf strings.Builder
	conf.WriteString(cephconf.Compose("", login.FSID, login.MonHost) + "keyring = /proc/self/fd/4\nclient_mount_timeout = 10\n")
	for name, value := range login.Options {
		conf.WriteString(name + " = " + value + "\n")
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // one of Tools, for a caller who may exec into this pod
	cmd.Stdout = out
	cmd.Stderr = errs
	cmd.Env = append(os.Environ(), "CEPH_CONF=/proc/self/fd/3", "CEPH_ARGS=--name "+login.User)

	// The tool inherits these files as the descriptors 3 and 4, in this order.
	for _, content := range []string{conf.String(), cephconf.Keyring(login.User, login.Key.Reveal())} {
		fd, err := unix.MemfdCreate("ceph", unix.MFD_CLOEXEC)
		if err != nil {
			return 0, fmt.Errorf("creating a file in memory: %w", err)
		}
		f := os.NewFile(uintptr(fd), "ceph")
		defer func() { _ = f.Close() }()
		if _, err := f.WriteString(content); err != nil {
			return 0, err
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}

	stdin, err := cmd.StdinPipe()
	if err != nil {
		return 0, err
	}
	go func() {
		unframe(in, stdin)
		cancel()
	}()

	err = cmd.Run()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return 0, err
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return exit.ExitCode(), nil
}

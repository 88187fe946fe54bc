package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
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
}

// RunTool is the pod's end of CallTool. It runs one of Tools, and sends its output and its exit code, which is 128 plus the
// signal if one has ended it. If in ends earlier, the connection is lost, and the tool is killed. The configuration and the
// key are anonymous files in memory.
func RunTool(ctx context.Context, login Login, command []string, in io.Reader, out, errs io.Writer) error {
	if len(command) == 0 || !slices.Contains(Tools(), command[0]) {
		return fmt.Errorf("the program must be one of %s", strings.Join(Tools(), ", "))
	}

	// The tool reads this as descriptor 3, and the keyring as descriptor 4. Without the timeout it would wait five minutes for a quorum.
	conf := cephconf.Compose("", login.FSID, login.MonHost) + "keyring = /proc/self/fd/4\nclient_mount_timeout = 10\n"

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // one of Tools, for a caller who may exec into this pod
	chunks := httputil.NewChunkedWriter(out)
	cmd.Stdout = chunks
	cmd.Stderr = errs
	cmd.Env = append(os.Environ(), "CEPH_CONF=/proc/self/fd/3", "CEPH_ARGS=--name "+login.User)

	// The tool inherits these files as the descriptors 3 and 4, in this order.
	for _, content := range []string{conf, cephconf.Keyring(login.User, login.Key.Reveal())} {
		fd, err := unix.MemfdCreate("ceph", unix.MFD_CLOEXEC)
		if err != nil {
			return fmt.Errorf("creating a file in memory: %w", err)
		}
		f := os.NewFile(uintptr(fd), "ceph")
		defer func() { _ = f.Close() }()
		if _, err := f.WriteString(content); err != nil {
			return err
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}

	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() {
		unframeInput(in, stdin)
		cancel()
	}()

	err = cmd.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return err
	}
	code := cmd.ProcessState.ExitCode()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		code = 128 + int(status.Signal())
	}

	// A failed write needs no handling here: the plugin then gets no exit code, and reports that.
	_ = chunks.Close()
	_, _ = fmt.Fprintf(out, "%d;", code)
	<-ctx.Done()
	return nil
}

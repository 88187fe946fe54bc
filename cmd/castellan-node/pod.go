package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/pod/asok"
	"github.com/castellan-storage/castellan/internal/node/run"
)

// This file has the commands that most Ceph pods need (copy, ceph-version, probe and chown), and the helpers that start a daemon.

// terminationLog is where Kubernetes reads a container's termination message.
const terminationLog = "/dev/termination-log"

// writeMessage writes a termination message to file. A container without the file's directory has no use for one.
func writeMessage(file, message string) error {
	if err := os.WriteFile(file, []byte(message), 0o644); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("writing the termination message: %w", err)
	}

	return nil
}

// copyCmd puts this binary where the other containers of the pod find it.
func copyCmd() *cobra.Command {
	return &cobra.Command{
		Use: "copy DIR [DEVICE...]", Short: "Copy this binary, and the numbers of block devices, into DIR", Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			self, err := os.Executable()
			if err != nil {
				return fmt.Errorf("finding this binary: %w", err)
			}
			if err := pvc.Publish(args[0], args[1:]); err != nil {
				return err
			}
			return copyFile(self, filepath.Join(args[0], "castellan-node"))
		},
	}
}

// copyFile copies an executable. It writes a temporary file and renames it, so that to is never incomplete.
func copyFile(from, to string) error {
	in, err := os.Open(from) //nolint:gosec // this program itself
	if err != nil {
		return fmt.Errorf("copying %s: %w", from, err)
	}
	defer func() { _ = in.Close() }()

	tmp := to + ".new"
	out, err := os.OpenFile(tmp, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o755) //nolint:gosec // the directory is an argument on purpose
	if err != nil {
		return fmt.Errorf("copying to %s: %w", to, err)
	}
	_, err = io.Copy(out, in)
	if err := errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("copying to %s: %w", to, err)
	}

	if err := os.Rename(tmp, to); err != nil {
		return fmt.Errorf("copying to %s: %w", to, err)
	}
	return nil
}

// versionCmd reports the Ceph version of the image it runs in. It asks ceph-mon,
// which is a plain binary: `ceph --version` would start Python.
func versionCmd() *cobra.Command {
	return &cobra.Command{
		Use: "ceph-version", Short: "Report the image's Ceph version as the termination message", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := run.Exec{}.Run(cmd.Context(), "ceph-mon", "--version")
			if err != nil {
				return fmt.Errorf("asking for the Ceph version: %w", err)
			}

			if _, err := cmd.OutOrStdout().Write(out); err != nil {
				return err
			}
			return writeMessage(terminationLog, string(out))
		},
	}
}

// probeCmd provides the help text and --timeout flag for probe. Package earlyprobe answers a probe without flags.
func probeCmd() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "probe TYPE ID", Short: "Check that a daemon answers on its admin socket", Args: cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			return asok.Probe(args[0], args[1], timeout)
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", asok.ProbeTimeout, "how long to wait for the reply")
	return cmd
}

// chownCmd chowns directories to the ceph user, whose uid depends on the image, then execs the
// command after "--", if any.
func chownCmd() *cobra.Command {
	return &cobra.Command{
		Use: "chown DIR... [-- COMMAND...]", Short: "Create directories and chown them to the ceph user", Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dirs := args
			command := []string(nil)
			if dash := cmd.ArgsLenAtDash(); dash >= 0 {
				dirs = args[:dash]
				command = args[dash:]
			}

			uid, gid, err := cephUser()
			if err != nil {
				return err
			}
			if err := ownDirs(uid, gid, dirs); err != nil {
				return err
			}

			if len(command) == 0 {
				return nil
			}
			return execProgram(command)
		},
	}
}

// ownDirs creates missing directories and chowns them recursively.
func ownDirs(uid, gid int, dirs []string) error {
	for _, dir := range dirs {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("creating %s: %w", dir, err)
		}
		if err := chownTree(dir, uid, gid); err != nil {
			return err
		}
	}
	return nil
}

// execProgram replaces this process with command.
func execProgram(command []string) error {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return fmt.Errorf("finding %s: %w", command[0], err)
	}
	if err := setDaemonLimits(); err != nil {
		return err
	}
	if err := syscall.Exec(path, command, daemonEnv(command, os.Environ())); err != nil { //nolint:gosec // fixed by the pod's spec, no shell
		return fmt.Errorf("starting %s: %w", path, err)
	}
	return nil
}

// chownTree changes only files with a different owner, to avoid writing every inode of a large mon
// store at each start. It runs as root while other daemons write to shared directories, so it
// skips files that vanish and never follows a symlink out of dir.
func chownTree(dir string, uid, gid int) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("changing the owner of %s to ceph: %w", dir, err)
	}
	defer func() { _ = root.Close() }()

	err = fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if err == nil && owner(info) != [2]int{uid, gid} {
			err = root.Lchown(path, uid, gid)
		}
		if path != "." && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("changing the owner of %s to ceph: %w", dir, err)
	}
	return nil
}

// cephUser returns the ceph user of this image: 167 in the upstream images, another number in
// distributions.
func cephUser() (uid, gid int, err error) {
	account, err := user.Lookup("ceph")
	if err != nil {
		return 0, 0, fmt.Errorf("finding Ceph's user in this image: %w", err)
	}

	uid, err = strconv.Atoi(account.Uid)
	if err != nil {
		return 0, 0, fmt.Errorf("finding Ceph's user in this image: uid %q", account.Uid)
	}
	gid, err = strconv.Atoi(account.Gid)
	if err != nil {
		return 0, 0, fmt.Errorf("finding Ceph's user in this image: gid %q", account.Gid)
	}
	return uid, gid, nil
}

// inPath reports whether a program is in PATH.
func inPath(name string) bool {
	_, err := exec.LookPath(name)
	return err == nil
}

// daemonEnv returns env with what two daemons need in addition:
//   - radosgw gets its CA bundle as SSL_CERT_FILE too, because its AMQP and Kafka clients use OpenSSL without curl.
//   - ceph-mgr gets its mon addresses in CEPH_ARGS, for the tools that its modules run, such as radosgw-admin for the dashboard.
func daemonEnv(command, env []string) []string {
	for _, variable := range env {
		if bundle, ok := strings.CutPrefix(variable, "CURL_CA_BUNDLE="); ok && command[0] == "radosgw" {
			return append(env, "SSL_CERT_FILE="+bundle)
		}
	}

	for _, arg := range command {
		if command[0] == "ceph-mgr" && strings.HasPrefix(arg, "--mon-host=") {
			return append(env, "CEPH_ARGS="+arg)
		}
	}
	return env
}

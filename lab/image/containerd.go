package image

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/lab/command"
)

// Namespace is where Kubernetes looks for images in containerd.
const Namespace = "k8s.io"

// Containerd imports images using the containerd and ctr binaries.
type Containerd struct {
	Bin string    // the directory that holds them
	Log io.Writer // receives their output
}

// startTimeout is how long containerd may take to listen: it starts in a tenth
// of a second on an idle machine.
const startTimeout = 60 * time.Second

// ImportInto imports layouts, in order, into the containerd root directory root,
// which no other containerd may be using, and unpacks their images.
func (c Containerd) ImportInto(ctx context.Context, root string, layouts ...*Layout) (err error) {
	tmp, err := os.MkdirTemp("", "castellan-ctr-") // short: a socket's path has 107 bytes
	if err != nil {
		return fmt.Errorf("importing images: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	sock := filepath.Join(tmp, "s")
	cfg := filepath.Join(tmp, "config.toml")
	if err := os.WriteFile(cfg, []byte(containerdConfig(root, tmp, sock)), 0o644); err != nil {
		return fmt.Errorf("importing images: %w", err)
	}
	run, stop := context.WithCancel(ctx)
	d, err := command.Start(run, command.Cmd{
		Args: []string{filepath.Join(c.Bin, "containerd"), "--config", cfg}, Log: c.Log, Contained: true,
	})
	if err != nil {
		stop()
		return fmt.Errorf("starting containerd to import images: %w", err)
	}
	defer func() {
		stop()
		_ = d.Wait() // the exit status after cancellation is irrelevant
	}()
	if err := waitForSocket(ctx, d, sock); err != nil {
		return err
	}
	for _, l := range layouts {
		if err := c.importStream(ctx, sock, l); err != nil {
			return err
		}
	}
	// Remove the instance UUID so that each node generates its own.
	if err := os.RemoveAll(filepath.Join(root, "io.containerd.grpc.v1.introspection")); err != nil {
		return fmt.Errorf("importing images: %w", err)
	}
	return nil
}

func containerdConfig(root, tmp, sock string) string {
	return fmt.Sprintf(`version = 3
root = %q
state = %q
disabled_plugins = ["io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime", "io.containerd.grpc.v1.cri", "io.containerd.nri.v1.nri", "io.containerd.internal.v1.opt"]
[grpc]
  address = %q
`, root, filepath.Join(tmp, "state"), sock)
}

func waitForSocket(ctx context.Context, d *command.Process, sock string) error {
	limit, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		conn, err := (&net.Dialer{}).DialContext(limit, "unix", sock)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-d.Done():
			return fmt.Errorf("containerd exited during startup: %w", d.Wait())
		case <-limit.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("containerd did not listen within %s", startTimeout)
		case <-tick.C:
		}
	}
}

func (c Containerd) importStream(ctx context.Context, sock string, l *Layout) error {
	return c.ImportWith(sock, l, func(args []string, archive io.Reader) error {
		return command.Run(ctx, command.Cmd{Args: args, Stdin: archive, Log: c.Log})
	})
}

// ImportWith imports a layout by a ctr command that run executes, with the archive as its input.
func (c Containerd) ImportWith(sock string, l *Layout, run func(args []string, archive io.Reader) error) error {
	r, w := io.Pipe()
	wrote := make(chan error, 1)
	go func() {
		buf := bufio.NewWriterSize(w, 1<<20)
		err := l.Stream(buf)
		if err == nil {
			err = buf.Flush()
		}
		_ = w.CloseWithError(err)
		wrote <- err
	}()
	err := run(c.importArgs(sock), r)
	_ = r.CloseWithError(errors.New("ctr ended"))
	streamErr := <-wrote
	if err != nil {
		return fmt.Errorf("importing %s: %w", strings.Join(l.Names(), ", "), err)
	}
	if streamErr != nil {
		return fmt.Errorf("importing %s: %w", strings.Join(l.Names(), ", "), streamErr)
	}
	return nil
}

// importArgs selects a client-side import, which reuses existing layers. The transfer service
// requires every layer to be in the archive.
func (c Containerd) importArgs(sock string) []string {
	return []string{filepath.Join(c.Bin, "ctr"), "--address", sock, "--namespace", Namespace,
		"images", "import", "--local", "--snapshotter", "overlayfs", "-"}
}

// ImportRunning imports a layout into the containerd listening at the host path sock (for a node,
// under /proc/PID/root). Omitted base layers must already be present.
func (c Containerd) ImportRunning(ctx context.Context, sock string, l *Layout) error {
	return c.importStream(ctx, sock, l)
}

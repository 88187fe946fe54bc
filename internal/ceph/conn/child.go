package conn

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// Code that can crash its caller runs in a child process, a second copy of this program: see mount.go
// and isolated.go. Everything, keys included, travels over its standard input and output. The pipes
// carry gob, because names need not be UTF-8.

// The child's only argument. A program that does not call ServeChild rejects it.
const (
	mountFlag    = "--serve-cephfs-mount"
	isolatedFlag = "--serve-ceph-connection"
)

const (
	// maxReply limits one message from a child. The mirroring state of 10,000 images has about 13 MB.
	maxReply = 32 << 20
	// maxErrorLine limits what is kept of a child's standard error.
	maxErrorLine = 256
	// maxChildMemory limits the private memory of an isolated connection. The kernel's limit is no
	// substitute, because it kills the whole container.
	maxChildMemory = 160 << 20
	memoryPoll     = 100 * time.Millisecond
)

// ServeChild must be called first in a program that uses Cluster.Mount or Config.Isolated. In a child
// process it does not return.
func ServeChild() {
	if len(os.Args) != 2 {
		return
	}
	switch os.Args[1] {
	case mountFlag:
		serve(serveMount)
	case isolatedFlag:
		serveIsolated(dialRados)
	}
}

// serve runs the child's side of the pipes, and exits. The input ends when the parent does.
func serve(answer func(*gob.Decoder, *gob.Encoder) error) {
	if err := answer(gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)); !errors.Is(err, io.EOF) {
		fail(err)
	}
	os.Exit(0)
}

// fail ends the child. The parent reports the first line of its standard error.
func fail(err error) {
	_, _ = fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// limitMemory ends the process once it uses more than maxChildMemory.
func limitMemory() {
	for range time.Tick(memoryPoll) {
		var size, resident, shared int
		statm, _ := os.ReadFile("/proc/self/statm")
		_, err := fmt.Sscan(string(statm), &size, &resident, &shared)
		private := (resident - shared) * os.Getpagesize()
		if err == nil && private > maxChildMemory {
			fail(fmt.Errorf("it needs more than %d MiB of memory", maxChildMemory>>20))
		}
	}
}

// child is the parent's side of a child process.
type child struct {
	cmd      *exec.Cmd
	stdin    io.Closer
	requests *gob.Encoder
	// stdout has its limit renewed for each message; see receive.
	stdout  io.LimitedReader
	replies *gob.Decoder
	stderr  firstBytes
}

// startChild starts a child, which is killed when ctx ends. The caller must call wait.
func startChild(ctx context.Context, flag string) (*child, error) {
	started := &child{cmd: exec.CommandContext(ctx, "/proc/self/exe", flag)} //nolint:gosec // flag is one of the constants above
	started.cmd.Stderr = &started.stderr

	in, inErr := started.cmd.StdinPipe()
	out, outErr := started.cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, err
	}

	started.stdin = in
	started.stdout.R = out
	started.requests = gob.NewEncoder(in)
	started.replies = gob.NewDecoder(&started.stdout)
	return started, started.cmd.Start()
}

// receive reads the next message. After an error there are no more.
func (c *child) receive(reply any) error {
	c.stdout.N = maxReply
	err := c.replies.Decode(reply)
	if err != nil && c.stdout.N == 0 {
		_ = c.cmd.Process.Kill() // it is still writing
		return fmt.Errorf("a reply has more than %d MiB", maxReply>>20)
	}
	return err
}

// wait asks the child to exit, and returns why it has failed, if it has.
func (c *child) wait() error {
	_ = c.stdin.Close()
	if err := c.cmd.Wait(); err != nil {
		line, _, _ := strings.Cut(string(c.stderr), "\n")
		return fmt.Errorf("%s (%w)", line, err)
	}
	return nil
}

// firstBytes keeps the start of what is written to it.
type firstBytes []byte

func (b *firstBytes) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxErrorLine-len(*b))]...)
	return len(p), nil
}

// Package remote connects the kubectl plugin to the operator's pod, and holds both ends of that
// connection. Everything travels through the pod's exec subresource, so the API server authenticates,
// authorizes and logs each connection, and the operator opens no port for it.
//
// "castellan plugin connect" relays JSON-RPC to the operator's Socket. "castellan plugin tool" runs
// one of Ceph's Tools.
package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/progress"
)

// QuorumTimeout is how long a diagnosis waits for the mons. It covers one election.
const QuorumTimeout = 5 * time.Second

// Socket is where the operator listens. /dev/shm is private to the pod, and writable even if the
// root filesystem is not.
const Socket = "/dev/shm/castellan.sock"

// CephCall is a ceph.Command on its way to the operator, for the cluster in Namespace.
type CephCall struct {
	Namespace, Prefix string
	To                ceph.Target
	// Wire is the command's JSON as Ceph expects it, and In its input data.
	Wire, In []byte
	ReadOnly bool
	Timeout  time.Duration
}

// CephResult is Ceph's reply to a CephCall. Errno is a Linux errno.
type CephResult struct {
	ceph.Reply
	Errno int
}

// Server answers the plugin.
type Server struct {
	// Ceph returns the connection to the cluster in a namespace.
	Ceph func(ctx context.Context, namespace string) (ceph.Commander, error)
	// Preview plans as if the API server held the given objects, and changes nothing.
	Preview func(ctx context.Context, objects []json.RawMessage) (Preview, error)
}

// Listen serves a socket, which only this user may open, until ctx is done. It does not block.
func (s Server) Listen(ctx context.Context, socket string) error {
	_ = os.Remove(socket) // left by an earlier container of the pod
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	if err := os.Chmod(socket, 0o600); err != nil {
		return errors.Join(err, listener.Close())
	}

	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go s.Serve(ctx, conn, conn)
		}
	}()
	return nil
}

// Serve answers calls until in ends, which cancels those still running. It then closes out, if it can
// be closed.
func (s Server) Serve(ctx context.Context, in io.Reader, out io.Writer) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	latest := new(atomic.Pointer[progress.Count])
	latest.Store(&progress.Count{})
	ctx = progress.To(ctx, func(count progress.Count) { latest.Store(&count) })

	server := rpc.NewServer()
	_ = server.RegisterName("Operator", session{ctx, s, latest}) // fails only for a type without methods
	server.ServeCodec(jsonrpc.NewServerCodec(stream{in, out, cancel}))
}

// stream joins a reader and a writer into the io.ReadWriteCloser that net/rpc needs. It calls ended when reading fails.
type stream struct {
	in io.Reader
	io.Writer
	ended func()
}

// Read implements io.Reader.
func (s stream) Read(p []byte) (int, error) {
	n, err := s.in.Read(p)
	if err != nil {
		s.ended()
	}
	return n, err
}

// Close implements io.Closer.
func (s stream) Close() error {
	if c, ok := s.Writer.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// session is the operator's end of one connection. net/rpc offers its exported methods to the plugin, where the method of
// Client with the same name calls each. By net/rpc's convention, a method stores its result through its second argument.
type session struct {
	ctx      context.Context
	server   Server
	progress *atomic.Pointer[progress.Count]
}

// Ping shows that the connection works.
func (session) Ping(bool, *bool) error { return nil }

// Ceph sends a command. An error means that Ceph did not reply.
func (s session) Ceph(call CephCall, result *CephResult) error {
	cmd := ceph.Command{Prefix: call.Prefix, In: call.In, ReadOnly: call.ReadOnly, Timeout: call.Timeout}
	decoder := json.NewDecoder(bytes.NewReader(call.Wire))
	decoder.UseNumber()
	if err := decoder.Decode(&cmd.Args); err != nil {
		return err
	}

	// Undo what ceph.Command.Wire has added, which asks for JSON unless the command is Plain.
	delete(cmd.Args, "prefix")
	cmd.Plain = cmd.Args["format"] == nil

	commander, err := s.server.Ceph(s.ctx, call.Namespace)
	if err != nil {
		return err
	}

	// net/rpc sends only the text of an error, so a refusal by Ceph travels in the result.
	result.Reply, err = ceph.Do(s.ctx, commander, call.To, cmd)
	if refusal, ok := errors.AsType[*ceph.Error](err); ok {
		result.Errno = int(refusal.Errno)
		result.Status = refusal.Status
		return nil
	}
	if unreachable, ok := errors.AsType[*ceph.UnreachableError](err); ok {
		return unreachable.Err // Client.Ceph wraps it again
	}
	return err
}

// Progress returns how far the latest long call of the connection is.
func (s session) Progress(_ bool, count *progress.Count) error {
	*count = *s.progress.Load()
	return nil
}

// Relay copies between a socket and the given streams until either side ends.
func Relay(socket string, in io.Reader, out io.Writer) error {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return fmt.Errorf("the operator is not accepting connections (try again once its pod is ready): %w", err)
	}

	go func() {
		_, _ = io.Copy(conn, in)
		_ = conn.Close()
	}()
	_, err = io.Copy(out, conn)
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// SlowCall is how long a call runs before it counts as slow. It is longer than QuorumTimeout, so that the cause can be looked for
// with a call of that limit. Both together are shorter than ceph.DefaultTimeout, so that the cause is known when the call fails.
const SlowCall = 8 * time.Second

// Client is a connection to the operator. It is safe for concurrent use.
//
// A command may outlast the operator's pod, so the first call after a lost link opens another. A call that was under way fails,
// and is not sent again, because it may have taken effect.
type Client struct {
	// OnSlowCall runs beside each call that takes longer than SlowCall. Set it before the connection is used.
	OnSlowCall func()

	open func() link
	mu   sync.Mutex
	link link
}

// Connect starts transport, and waits for the first answer. The error is that of transport if it ends before.
// The connection lasts until Close, or until ctx ends.
func Connect(ctx context.Context, transport Transport) (*Client, error) {
	open := func() link { return openLink(ctx, transport) }
	c := &Client{OnSlowCall: func() {}, open: open, link: open()}
	if err := c.link.call("Ping", true, new(bool)); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close ends the connection.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = func() link { return c.link } // so that a late call fails
	_ = c.link.rpc.Close()
}

// reconnect replaces the link if it has ended, and returns the current one.
func (c *Client) reconnect() link {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.link.life.Err() != nil {
		c.link = c.open()
	}
	return c.link
}

// call calls a method of the operator's session, and returns early if ctx ends.
func (c *Client) call[T any](ctx context.Context, method string, args any) (zero T, _ error) {
	defer time.AfterFunc(SlowCall, c.OnSlowCall).Stop()

	var reply T
	done := make(chan error, 1)
	link := c.reconnect()
	go func() { done <- link.call(method, args, &reply) }()
	select {
	case err := <-done:
		return reply, err
	case <-ctx.Done():
		return zero, ctx.Err()
	}
}

// longCall is call for a method that reads many volumes, and reports the operator's progress to ctx every second. It has no time
// limit: the operator limits each of its requests to Ceph, and stops at the first that fails.
func (c *Client) longCall[T any](ctx context.Context, method string, args any) (T, error) {
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	polling.Go(func() {
		_ = wait.PollUntilContextCancel(ctx, time.Second, false, func(ctx context.Context) (bool, error) {
			count, err := c.call[progress.Count](ctx, "Progress", true)
			progress.Report(ctx, count)
			return false, err // the call itself fails if the connection does
		})
	})
	return c.call[T](ctx, method, args)
}

// Ceph returns the Commander of the cluster in a namespace. It sends commands only, and cannot read RADOS objects.
func (c *Client) Ceph(namespace string) ceph.Commander {
	return ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		wire, err := cmd.Wire()
		if err != nil {
			return ceph.Reply{}, err
		}

		r, err := c.call[CephResult](ctx, "Ceph", CephCall{namespace, cmd.Prefix, to, wire, cmd.In, cmd.ReadOnly, cmd.Timeout})
		switch {
		case err != nil:
			return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: err}
		case r.Errno != 0:
			return r.Reply, &ceph.Error{Prefix: cmd.Prefix, Errno: localErrno(r.Errno), Status: r.Status}
		}
		return r.Reply, nil
	})
}

// localErrno translates the Linux errnos that callers test for and that differ on macOS or Windows.
func localErrno(linux int) syscall.Errno {
	known := map[int]syscall.Errno{
		1: syscall.EPERM, 11: syscall.EAGAIN, 13: syscall.EACCES, 16: syscall.EBUSY, 17: syscall.EEXIST, 22: syscall.EINVAL, 39: syscall.ENOTEMPTY,
	}
	return cmp.Or(known[linux], syscall.Errno(linux))
}

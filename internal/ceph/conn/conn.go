// Package conn implements Commander with librados. It keeps one connection per cluster, which is
// opened by the first command, reopened when mon addresses or keys change or it stops responding,
// and closed when the cluster is deleted.
//
// It is the only package that needs cgo (rados.go, cephfs.go); without cgo it builds, but every command
// fails. It reads no ceph.conf, keyring file or environment, and never exposes a key in the
// process list.
//
// A hung command blocks only its caller, until the command's deadline. Its goroutine stays blocked
// in librados until librados times out, and the number of such goroutines is limited. A connection
// is shut down only when no call is in flight, because librados would free memory that the call
// still uses.
//
// Mgr commands use a separate, lazily created handle, because librados' timeout for them is
// unsafe: RadosClient::mgr_command returns while the mgr client still points to its stack, and a
// late reply writes there. That handle therefore has no timeout: a call ends when a mgr replies.
// Routing mgr commands through the mons would allow a timeout, but osd destroy and purge are
// rejected on that path (EINVAL on 20.2.4), and a hung command becomes a mon slow op, which raises
// a health warning.
package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

const (
	// DefaultConnectTimeout is the librados connect timeout (client_mount_timeout). Connecting to
	// a healthy mon takes 53 ms; 10 s allows trying several dead ones.
	DefaultConnectTimeout = 10 * time.Second
	// DefaultOpTimeout is the librados timeout per command (rados_mon_op_timeout,
	// rados_osd_op_timeout). Command deadlines release the caller; this longer timeout releases
	// the goroutine blocked in librados.
	DefaultOpTimeout = 60 * time.Second
	// maxInFlight limits concurrent calls on one librados handle. A reconcile sends at most a
	// dozen commands, so reaching the limit means that calls are hung.
	maxInFlight = 64
	// maxAbandoned limits in-flight calls whose callers have stopped waiting. Further commands
	// fail immediately instead of queueing, because Ceph executes every queued command when it
	// recovers, even if it is obsolete.
	maxAbandoned = 4
	// hungFor is how long a handle may have maxAbandoned calls before it is replaced, so that one
	// unresponsive mgr module does not block the others forever.
	hungFor = 5 * time.Minute
	// maxDraining limits replaced handles that cannot be shut down because calls are still in
	// flight (about 2 MiB and a dozen threads each).
	maxDraining = 8
	// After maxFailures connection attempts in a row have failed, callers wait only for the first
	// retryWait of an attempt and then get the previous error, while it continues in the background.
	// Otherwise unreachable clusters would occupy every worker of a controller. Three attempts
	// outlast an election or the start of new mons.
	maxFailures = 3
	retryWait   = 250 * time.Millisecond
)

// Config specifies how to reach a cluster. Two configs that are Equal share a connection.
type Config struct {
	// FSID is checked after connecting when it is not empty.
	FSID string
	// MonHost is what the option mon_host takes:
	// "[v2:10.0.0.1:3300,v1:10.0.0.1:6789],[...]".
	MonHost string
	// User is a full entity name, e.g. "client.admin".
	User string
	Key  ceph.Secret
	// Store identifies the mons' store, and changes when they get a new one. The maps of a new store start again at
	// epoch 1, so an existing connection would ignore them.
	Store string
	// Isolated runs librados in a child process, and gives a login time to reach distant mons. Set it for a cluster
	// that someone else controls.
	Isolated bool
	// ConnectTimeout and OpTimeout are the defaults above when 0.
	ConnectTimeout, OpTimeout time.Duration
	// ReloginAfter is the age at which the next mon command logs in again, or 0 for never. An open connection goes on
	// working after its key has been revoked.
	ReloginAfter time.Duration
}

// Equal compares two configs, keys included.
func (c Config) Equal(o Config) bool {
	return c.FSID == o.FSID && c.Store == o.Store && c.MonHost == o.MonHost && c.User == o.User &&
		c.Key.Equal(o.Key) && c.Isolated == o.Isolated &&
		c.ConnectTimeout == o.ConnectTimeout && c.OpTimeout == o.OpTimeout && c.ReloginAfter == o.ReloginAfter
}

// The types, from the outside in: a Pool has one Cluster for each Ceph cluster. A Cluster has three slots, one for each
// kind of call. A slot holds a link, which counts the calls on a handle, the librados connection itself.

// handle is a connected librados handle. Calls block for up to OpTimeout. close must not be called
// while a call is in flight.
type handle interface {
	// command sends a command. It has succeeded only if errno is 0 and err is nil.
	command(to ceph.Target, wire, in []byte) (out []byte, status string, errno syscall.Errno, err error)
	object(op objectOp) (objectReply, error)
	fsid() (string, error)
	close()
}

// dialer opens a handle. noOpTimeout makes librados ignore Config.OpTimeout, as mgr commands need.
type dialer func(cfg Config, noOpTimeout bool) (handle, error)

// withOpTimeout is the argument of a dialer for every handle except the one for mgr commands.
const withOpTimeout = false

// Pool keeps one connection per cluster. The zero value is not usable; see New.
type Pool struct {
	dial dialer
	// timeout in nanoseconds, 0 for ceph.DefaultTimeout.
	timeout atomic.Int64

	mu       sync.Mutex
	clusters map[string]*Cluster
	closed   bool
}

// connectTimeout is how long connecting may take.
func (c Config) connectTimeout() time.Duration {
	return cmp.Or(c.ConnectTimeout, DefaultConnectTimeout)
}

// New creates an empty pool.
func New() *Pool { return newPool(whenReachable(dialRados)) }

func newPool(d dialer) *Pool {
	return &Pool{dial: d, clusters: map[string]*Cluster{}}
}

// Cluster returns the Commander for a cluster, keyed by a caller-chosen name (its namespace). The
// same name and config share a connection. A different config replaces it and lets in-flight
// commands finish. The first command opens the connection.
func (p *Pool) Cluster(name string, cfg Config) *Cluster {
	p.mu.Lock()
	defer p.mu.Unlock()

	if cluster, ok := p.clusters[name]; ok {
		if cluster.cfg.Equal(cfg) {
			return cluster
		}
		cluster.Close()
	}

	cluster := &Cluster{cfg: cfg, dial: p.dial, timeout: &p.timeout, mounting: make(chan struct{}, 2), closed: p.closed}
	if cfg.Isolated {
		cluster.dial = whenReachable(new(isolator).dial)
	}
	cluster.shared = ceph.NewSharing(cluster)

	p.clusters[name] = cluster
	return cluster
}

// SetTimeout sets the timeout of future commands that have none; 0 means ceph.DefaultTimeout.
func (p *Pool) SetTimeout(d time.Duration) { p.timeout.Store(int64(d)) }

// Forget closes the connection of a cluster that is gone.
func (p *Pool) Forget(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c, ok := p.clusters[name]; ok {
		c.Close()
		delete(p.clusters, name)
	}
}

// Close closes all connections and prevents new ones.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, c := range p.clusters {
		c.Close()
	}
	clear(p.clusters)
}

// Cluster implements ceph.Commander and ceph.Objects for one cluster.
type Cluster struct {
	cfg    Config
	dial   dialer
	shared *ceph.Sharing
	// mounting limits the child processes of Mount, which count against the operator's memory.
	mounting chan struct{}
	// timeout points to the pool's default command timeout.
	timeout *atomic.Int64

	mu     sync.Mutex
	closed bool
	// slots holds one handle each for mon commands, mgr commands and objects, so that reads that
	// hang on inactive PGs do not block commands.
	slots [3]slot
	// draining holds links that were replaced while calls were in flight.
	draining []*link
	// failures counts the connection attempts since the last that succeeded, and lastErr is the
	// error of the latest.
	failures int
	lastErr  error
}

// slot holds a handle, or the pending connection attempt that all waiters share.
type slot struct {
	live    *link
	dialing *attempt
}

// Indices into Cluster.slots.
const (
	monSlot = iota
	mgrSlot
	objectSlot
)

// attempt is one attempt to connect. Either link or err is set when done is closed.
type attempt struct {
	started time.Time
	done    chan struct{}
	link    *link
	err     error
}

// link is a handle with a count of its in-flight calls.
type link struct {
	h      handle
	opened time.Time

	mu       sync.Mutex
	inFlight int
	// abandoned counts the calls in flight whose callers have stopped waiting.
	abandoned int
	// hungSince is when abandoned reached maxAbandoned.
	hungSince time.Time
	// A retired link takes no new calls. Once its last call has returned, its handle is closed and isClosed is set.
	retired  bool
	isClosed bool
}

// Causes, in ceph.UnreachableError.Err, of a failure to connect to mons that respond.
var (
	ErrKeyRejected  = errors.New("authentication failed")
	ErrWrongCluster = errors.New("wrong fsid")
)

var (
	errClosed = errors.New("the connection is closed")
	errFull   = fmt.Errorf("%d commands are already in flight", maxInFlight)
	errHang   = fmt.Errorf("%d earlier commands are hung", maxAbandoned)
)

// enter counts a new call as in flight, or returns why the link cannot take it. The call must end with leave.
func (l *link) enter() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.retired {
		return errClosed
	}
	switch {
	case l.abandoned >= maxAbandoned:
		return errHang
	case l.inFlight >= maxInFlight:
		return errFull
	}

	l.inFlight++
	return nil
}

// leave ends a call that enter has admitted.
func (l *link) leave() {
	l.mu.Lock()
	l.inFlight--
	l.mu.Unlock()
	l.closeIfIdle()
}

// abandon adjusts the count of abandoned calls: +1 when a caller stops waiting, -1 when its call
// returns.
func (l *link) abandon(n int) {
	l.mu.Lock()
	l.abandoned += n
	if n > 0 && l.abandoned == maxAbandoned {
		l.hungSince = time.Now()
	}
	l.mu.Unlock()
}

// hung reports whether the link has been at maxAbandoned for hungFor.
func (l *link) hung() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.abandoned >= maxAbandoned && time.Since(l.hungSince) > hungFor
}

// isDraining reports whether a replaced link still has calls in flight.
func (l *link) isDraining() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.retired && !l.isClosed
}

// retire closes the handle once its last call has returned.
func (l *link) retire() {
	l.mu.Lock()
	l.retired = true
	l.mu.Unlock()
	l.closeIfIdle()
}

func (l *link) closeIfIdle() {
	l.mu.Lock()
	mustClose := l.retired && l.inFlight == 0 && !l.isClosed
	if mustClose {
		l.isClosed = true
	}
	l.mu.Unlock()
	if mustClose {
		// Shutting down waits for librados' threads.
		go l.h.close()
	}
}

// Shared returns a Commander for this cluster that caches replies for ceph.Recent. Changes made
// through another Commander do not invalidate the cache.
func (c *Cluster) Shared() ceph.Commander { return c.shared }

// Close retires the connection. Commands in flight finish; later ones get an
// *ceph.UnreachableError.
func (c *Cluster) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for i := range c.slots {
		if l := c.slots[i].live; l != nil {
			l.retire()
			c.slots[i].live = nil
		}
	}
}

// drop retires a link that has stopped answering, so that the next command makes
// a new one.
func (c *Cluster) drop(l *link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.slots {
		if c.slots[i].live == l {
			c.slots[i].live = nil
		}
	}
	l.retire()
}

// dropHung drops a hung link, unless maxDraining links are already draining.
func (c *Cluster) dropHung(l *link) bool {
	c.mu.Lock()
	c.draining = slices.DeleteFunc(c.draining, func(l *link) bool { return !l.isDraining() })
	hasRoom := len(c.draining) < maxDraining
	if hasRoom {
		c.draining = append(c.draining, l)
	}
	c.mu.Unlock()

	if hasRoom {
		c.drop(l)
	}
	return hasRoom
}

// enter returns the slot's link and counts the caller as in flight.
func (c *Cluster) enter(ctx context.Context, slotIndex int) (*link, error) {
	for {
		current, err := c.link(ctx, slotIndex)
		if err != nil {
			return nil, err
		}

		err = current.enter()
		if err == nil {
			return current, nil
		}
		if errors.Is(err, errClosed) {
			continue // the link was replaced just now
		}

		hungTooLong := errors.Is(err, errHang) && current.hung()
		if !hungTooLong {
			return nil, err
		}
		dropped := c.dropHung(current)
		if !dropped {
			return nil, err
		}
		// Try again with a new link.
	}
}

// link returns the slot's current link, connecting if necessary.
func (c *Cluster) link(ctx context.Context, slotIndex int) (*link, error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, errClosed
	}
	target := &c.slots[slotIndex]

	// Only the mon handle logs in again. The others stay open, and so does the process of an isolated connection.
	expires := slotIndex == monSlot && c.cfg.ReloginAfter > 0
	if expires && target.live != nil && time.Since(target.live.opened) >= c.cfg.ReloginAfter {
		target.live.retire()
		target.live = nil
	}

	if target.live != nil {
		defer c.mu.Unlock()
		return target.live, nil
	}

	// All callers that arrive during an attempt wait for the same one.
	pending := target.dialing
	if pending == nil {
		pending = &attempt{started: time.Now(), done: make(chan struct{})}
		target.dialing = pending
		go c.connect(pending, slotIndex)
	}

	// While the cluster keeps failing, callers wait only briefly (see maxFailures). Otherwise giveUp is nil and never fires.
	var giveUp <-chan time.Time
	if c.failures >= maxFailures {
		giveUp = time.After(retryWait - time.Since(pending.started))
	}
	lastErr := c.lastErr
	c.mu.Unlock()

	select {
	case <-giveUp:
		return nil, lastErr
	case <-pending.done:
		return pending.link, pending.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// open dials a handle for a slot, and verifies the cluster's fsid.
func (c *Cluster) open(slotIndex int) (handle, error) {
	noOpTimeout := slotIndex == mgrSlot
	opened, err := c.dial(c.cfg, noOpTimeout)
	if err != nil {
		return nil, err
	}
	if c.cfg.FSID == "" {
		return opened, nil
	}

	fsid, err := opened.fsid()
	if err != nil {
		opened.close()
		return nil, err
	}
	if fsid != c.cfg.FSID {
		opened.close()
		return nil, fmt.Errorf("%w: cluster %s answered instead of %s", ErrWrongCluster, fsid, c.cfg.FSID)
	}
	return opened, nil
}

// connect runs a connection attempt, and hands its result to the slot and to the attempt's waiters.
func (c *Cluster) connect(pending *attempt, slotIndex int) {
	opened, err := c.open(slotIndex)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.slots[slotIndex].dialing = nil
	switch {
	case err != nil:
		pending.err = err
		c.lastErr = err
		c.failures++
	case c.closed:
		pending.err = errClosed
		go opened.close()
	default:
		pending.link = &link{h: opened, opened: time.Now()}
		c.slots[slotIndex].live = pending.link
		c.failures = 0
	}
	close(pending.done)
}

// Mon sends cmd to the mon quorum.
func (c *Cluster) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.send(ctx, ceph.ToMon, cmd)
}

// Mgr sends cmd to the active mgr.
func (c *Cluster) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.send(ctx, ceph.ToMgr, cmd)
}

// Tell sends cmd to "mon.NAME" or "osd.ID".
func (c *Cluster) Tell(ctx context.Context, daemon string, cmd ceph.Command) (ceph.Reply, error) {
	return c.send(ctx, ceph.Target(daemon), cmd)
}

// answer is the result of handle.command.
type answer struct {
	reply ceph.Reply
	errno syscall.Errno
	err   error
}

func (c *Cluster) send(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	wire, err := cmd.Wire()
	if err != nil {
		return ceph.Reply{}, err
	}

	ctx, cancel := c.withDefaultTimeout(cmd).Bound(ctx)
	defer cancel()

	run := func(h handle) answer {
		out, status, errno, err := h.command(to, wire, cmd.In)
		return answer{ceph.Reply{Out: out, Status: status}, errno, err}
	}
	result, err := c.call(ctx, slotFor(to), run, func(a answer) bool { return noAnswer(a.errno) })
	switch {
	case err != nil:
		return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: err}
	case noAnswer(result.errno):
		return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: cmp.Or[error](result.err, result.errno)}
	case result.err != nil:
		return ceph.Reply{}, fmt.Errorf("ceph %s: %w", cmd.Prefix, result.err)
	case result.errno != 0:
		return result.reply, &ceph.Error{Prefix: cmd.Prefix, Errno: result.errno, Status: result.reply.Status}
	}
	return result.reply, nil
}

// slotFor returns the slot for a command. Commands to an OSD share the handle of the objects, so that a hung OSD blocks no
// command to the mons.
func slotFor(to ceph.Target) int {
	switch {
	case to == ceph.ToMgr:
		return mgrSlot
	case strings.HasPrefix(string(to), "osd."):
		return objectSlot
	}
	return monSlot
}

// withDefaultTimeout applies the pool's timeout to a command that has none.
func (c *Cluster) withDefaultTimeout(cmd ceph.Command) ceph.Command {
	if cmd.Timeout <= 0 {
		cmd.Timeout = time.Duration(c.timeout.Load())
	}
	return cmd
}

// call runs f on the slot's handle in a new goroutine and waits until it returns or ctx ends. The
// link is dropped if dead returns true for the result.
func (c *Cluster) call[T any](ctx context.Context, slotIndex int, f func(handle) T, dead func(T) bool) (T, error) {
	var zero T
	current, err := c.enter(ctx, slotIndex)
	if err != nil {
		return zero, err
	}

	done := make(chan T, 1)
	var caller waiter
	go func() {
		result := f(current.h)
		if dead(result) {
			c.drop(current)
		}
		done <- result
		if caller.finish() {
			current.abandon(-1)
		}
		current.leave()
	}()

	select {
	case result := <-done:
		return result, nil
	case <-ctx.Done():
		// A call for an object hangs whenever that object's PG is inactive, as does a command to a hung OSD. Such calls do
		// not count as abandoned, or one inactive pool would block the objects of all other pools.
		if slotIndex != objectSlot && caller.leave() {
			current.abandon(1)
		}
		return zero, ctx.Err()
	}
}

// waiter resolves the race between a call returning and its caller timing out.
type waiter struct {
	mu                   sync.Mutex
	callerLeft, returned bool
}

// leave records that the caller stopped waiting and reports whether the call is still in flight.
func (w *waiter) leave() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.callerLeft = true
	return !w.returned
}

// finish records that the call returned and reports whether it had been abandoned.
func (w *waiter) finish() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.returned = true
	return w.callerLeft
}

// noAnswer reports whether an errno of a command comes from librados, and not
// from Ceph.
func noAnswer(e syscall.Errno) bool {
	switch e {
	case syscall.ETIMEDOUT, syscall.ENOTCONN, syscall.ESHUTDOWN, syscall.ECONNREFUSED,
		syscall.ECONNRESET, syscall.ECONNABORTED, syscall.EHOSTUNREACH, syscall.ENETUNREACH,
		syscall.ECANCELED:
		return true
	}
	return false
}

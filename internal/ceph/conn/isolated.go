package conn

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// librados aborts on many kinds of malformed data. The handles of a cluster with Config.Isolated
// therefore live in one child process, which runs as long as any is open. If it dies, the calls in
// flight fail as unreachable, and a later one starts another.

type callKind int

const (
	callOpen callKind = iota
	callClose
	callCommand
	callObject
	// callResume returns the result of a callback.
	callResume
)

// request is a call of a handle. Calls are concurrent, and ID ties a response to its request.
type request struct {
	ID, Handle uint64
	Kind       callKind

	Login login
	// Unbounded is the dialer's noOpTimeout.
	Unbounded bool

	To       ceph.Target
	Wire, In []byte

	// The fields of objectOp. Skip and Data also hold the results of its callbacks.
	Op   objectKind
	At   ceph.Object
	Data []byte
	KV   map[string][]byte
	Key  string
	Max  int
	Skip bool
}

type response struct {
	ID uint64
	// Callback asks for objectOp.skip of Text, or objectOp.rewrite of Data and KV. The call goes on.
	Callback bool
	// Text is a command's status, or the fsid of a new handle.
	Text        string
	Data        []byte
	KV          map[string][]byte
	List        []ceph.Object
	Errno       syscall.Errno
	Err         string
	KeyRejected bool
}

// login is a Config in a form that gob can carry.
type login struct {
	FSID, MonHost, User, Key  string
	Options                   map[string]string
	ConnectTimeout, OpTimeout time.Duration
	Isolated                  bool
}

func loginOf(c Config) login {
	return login{c.FSID, c.MonHost, c.User, c.Key.Reveal(), c.Options, c.ConnectTimeout, c.OpTimeout, c.Isolated}
}

func (l login) config() Config {
	return Config{
		FSID: l.FSID, MonHost: l.MonHost, User: l.User, Key: ceph.NewSecret(l.Key), Options: l.Options,
		ConnectTimeout: l.ConnectTimeout, OpTimeout: l.OpTimeout, Isolated: l.Isolated,
	}
}

// isolator opens the handles of one cluster.
type isolator struct {
	mu      sync.Mutex
	current *process
}

// process is a child that holds handles.
type process struct {
	child *child
	kill  context.CancelCauseFunc
	// alive ends, with the cause, when the child has died or is being killed.
	alive context.Context
	// handles counts those that are open or being opened. isolator.mu guards it.
	handles int

	sending sync.Mutex
	lastID  atomic.Uint64
	// calls maps the ID of each call in flight to its chan response.
	calls sync.Map
}

func startProcess() (*process, error) {
	p := &process{}
	p.alive, p.kill = context.WithCancelCause(context.Background())
	var err error
	if p.child, err = startChild(p.alive, isolatedFlag); err != nil {
		p.kill(err)
		return nil, fmt.Errorf("starting the process of the connection: %w", err)
	}
	go p.dispatch()
	return p, nil
}

// dispatch hands responses to their callers until the child ends.
func (p *process) dispatch() {
	for {
		var r response
		if err := p.child.receive(&r); err != nil {
			_ = p.child.cmd.Process.Kill()
			if exit := p.child.wait(); exit != nil && errors.Is(err, io.EOF) {
				err = exit
			}
			p.kill(err)
			return
		}
		if caller, ok := p.calls.Load(r.ID); ok {
			select {
			case caller.(chan response) <- r:
			default: // a call has one response at a time
			}
		}
	}
}

// call sends a request and returns its response, which is ECONNRESET if the child ends. A child that
// takes longer than limit is killed. resume answers callbacks.
func (p *process) call(q request, limit time.Duration, resume func(response) request) (response, error) {
	id := p.lastID.Add(1)
	responses := make(chan response, 1)
	p.calls.Store(id, responses)
	defer p.calls.Delete(id)
	defer time.AfterFunc(limit, func() { p.kill(fmt.Errorf("it has not answered for %v", limit)) }).Stop()
	for {
		q.ID = id
		p.sending.Lock()
		_ = p.child.requests.Encode(q) // it fails only if the child ends
		p.sending.Unlock()
		select {
		case <-p.alive.Done():
			return response{Errno: syscall.ECONNRESET}, fmt.Errorf("the process of the connection has ended: %w", context.Cause(p.alive))
		case r := <-responses:
			switch {
			case r.KeyRejected:
				return r, ErrKeyRejected
			case r.Err != "":
				return r, errors.New(r.Err)
			case !r.Callback || resume == nil:
				return r, nil
			}
			q = resume(r)
		}
	}
}

func (i *isolator) acquire() (p *process, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.current == nil || i.current.alive.Err() != nil {
		if i.current, err = startProcess(); err != nil {
			return nil, err
		}
	}
	i.current.handles++
	return i.current, nil
}

func (i *isolator) release(p *process) {
	i.mu.Lock()
	defer i.mu.Unlock()
	p.handles--
	if p.handles == 0 {
		p.kill(errClosed)
	}
}

// dial is a dialer. The limits are twice those of librados, which normally ends a call first.
func (i *isolator) dial(cfg Config, noOpTimeout bool) (handle, error) {
	p, err := i.acquire()
	if err != nil {
		return nil, err
	}
	h := remoteHandle{owner: i, process: p, id: p.lastID.Add(1), limit: 2 * cmp.Or(cfg.OpTimeout, DefaultOpTimeout)}
	if noOpTimeout {
		h.limit = hungFor
	}
	r, err := p.call(request{Handle: h.id, Kind: callOpen, Login: loginOf(cfg), Unbounded: noOpTimeout}, 2*cfg.connectTimeout(), nil)
	if err != nil {
		i.release(p)
		return nil, err
	}
	h.cluster = r.Text
	return h, nil
}

// remoteHandle is a handle in a child process.
type remoteHandle struct {
	owner   *isolator
	process *process
	id      uint64
	cluster string
	limit   time.Duration
}

func (h remoteHandle) fsid() (string, error) { return h.cluster, nil }

func (h remoteHandle) close() {
	_, _ = h.process.call(request{Handle: h.id, Kind: callClose}, h.limit, nil)
	h.owner.release(h.process)
}

// maxValues limits what a command's reply decodes to in the operator, where "{}," becomes a whole struct. An
// object counts as membersPerObject values. That admits the OSD map of 3,000 OSDs.
const (
	maxValues        = 1 << 20
	membersPerObject = 10
)

func (h remoteHandle) command(to ceph.Target, wire, in []byte) ([]byte, string, syscall.Errno, error) {
	r, err := h.process.call(request{Handle: h.id, Kind: callCommand, To: to, Wire: wire, In: in}, h.limit, nil)
	objects := bytes.Count(r.Data, []byte("{"))
	commas := bytes.Count(r.Data, []byte(","))
	if objects*membersPerObject+commas > maxValues {
		return nil, "the reply has too many values", syscall.EMSGSIZE, nil
	}
	return r.Data, r.Text, r.Errno, err
}

func (h remoteHandle) object(op objectOp) (objectReply, error) {
	q := request{Handle: h.id, Kind: callObject, Op: op.kind, At: op.at, Data: op.data, KV: op.kv, Key: op.key, Max: op.max}
	r, err := h.process.call(q, h.limit, func(r response) request {
		if op.rewrite != nil {
			return request{Kind: callResume, Data: op.rewrite(r.Data, r.KV)}
		}
		return request{Kind: callResume, Skip: op.skip != nil && op.skip(r.Text)}
	})
	return objectReply{data: r.Data, kv: r.KV, list: r.List, errno: r.Errno}, err
}

// server is the child's side of a process.
type server struct {
	dial    dialer
	sending sync.Mutex
	out     *gob.Encoder
	// handles maps IDs to handles. paused maps the ID of a call in a callback to its chan request.
	handles, paused sync.Map
}

// serveIsolated answers requests until the input ends, and exits.
func serveIsolated(dial dialer) {
	go limitMemory()
	serve(func(in *gob.Decoder, out *gob.Encoder) error {
		s := &server{dial: dial, out: out}
		for {
			var q request
			if err := in.Decode(&q); err != nil {
				return err
			}
			if call, ok := s.paused.LoadAndDelete(q.ID); ok {
				call.(chan request) <- q
			} else {
				go s.answer(q)
			}
		}
	})
}

func (s *server) send(id uint64, r response) {
	s.sending.Lock()
	defer s.sending.Unlock()
	r.ID = id
	if err := s.out.Encode(r); err != nil {
		fail(err)
	}
}

func (s *server) callback(id uint64, r response) request {
	result := make(chan request, 1)
	s.paused.Store(id, result)
	r.Callback = true
	s.send(id, r)
	return <-result
}

func (s *server) answer(q request) {
	var r response
	var err error
	stored, _ := s.handles.Load(q.Handle)
	h, _ := stored.(handle) // nil for callOpen
	switch q.Kind {
	case callOpen:
		h, err = s.dial(q.Login.config(), q.Unbounded)
		if err == nil {
			s.handles.Store(q.Handle, h)
			r.Text, _ = h.fsid() // an empty one matches no cluster
		}
	case callClose:
		s.handles.Delete(q.Handle)
		h.close()
	case callCommand:
		r.Data, r.Text, r.Errno, err = h.command(q.To, q.Wire, q.In)
	case callObject:
		var reply objectReply
		reply, err = h.object(objectOp{
			kind: q.Op, at: q.At, data: q.Data, kv: q.KV, key: q.Key, max: q.Max,
			skip: func(name string) bool { return s.callback(q.ID, response{Text: name}).Skip },
			rewrite: func(data []byte, kv map[string][]byte) []byte {
				return s.callback(q.ID, response{Data: data, KV: kv}).Data
			},
		})
		r.Data = reply.data
		r.KV = reply.kv
		r.List = reply.list
		r.Errno = reply.errno
	case callResume: // goes to the paused call
	}
	if err != nil {
		r.Err = err.Error()
		r.KeyRejected = errors.Is(err, ErrKeyRejected)
	}
	s.send(q.ID, r)
}

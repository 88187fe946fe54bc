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

// request is a message to the child: a call of one of its handles. Calls are concurrent, and ID ties a response to its request.
type request struct {
	ID, Handle uint64
	Kind       callKind

	// For callOpen.
	Login login
	// Unbounded is the dialer's noOpTimeout.
	Unbounded bool

	// For callCommand.
	To       ceph.Target
	Wire, In []byte

	// For callObject, the fields of objectOp. In a callResume, Skip or Data is the result of the callback.
	Op   objectKind
	At   ceph.Object
	Data []byte
	KV   map[string][]byte
	Key  string
	Max  int
	Skip bool
}

// response is a message from the child: the result of a call, or a callback in the middle of one.
type response struct {
	ID uint64
	// Callback means that the call is not finished. Functions cannot cross the pipe, so the child asks the parent to run
	// objectOp.skip on Text, or objectOp.rewrite on Data and KV, and waits for a callResume.
	Callback bool
	// Text is a command's status, or the fsid of a new handle.
	Text  string
	Data  []byte
	KV    map[string][]byte
	List  []ceph.Object
	Errno syscall.Errno
	Err   string
	// KeyRejected means that the error was ErrKeyRejected, which the text in Err cannot convey.
	KeyRejected bool
}

// login is a Config in a form that gob can carry.
type login struct {
	FSID, MonHost, User, Key  string
	ConnectTimeout, OpTimeout time.Duration
	Isolated                  bool
}

func loginOf(c Config) login {
	return login{c.FSID, c.MonHost, c.User, c.Key.Reveal(), c.ConnectTimeout, c.OpTimeout, c.Isolated}
}

func (l login) config() Config {
	return Config{
		FSID: l.FSID, MonHost: l.MonHost, User: l.User, Key: ceph.NewSecret(l.Key),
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

	// sending keeps concurrent requests from interleaving.
	sending sync.Mutex
	// lastID is the source of the IDs of both calls and handles.
	lastID atomic.Uint64
	// calls maps the ID of each call in flight to its chan response.
	calls sync.Map
}

func startProcess() (*process, error) {
	proc := &process{}
	proc.alive, proc.kill = context.WithCancelCause(context.Background())

	var err error
	proc.child, err = startChild(proc.alive, isolatedFlag)
	if err != nil {
		proc.kill(err)
		return nil, fmt.Errorf("starting the process of the connection: %w", err)
	}

	go proc.dispatch()
	return proc, nil
}

// dispatch hands responses to their callers until the child ends.
func (p *process) dispatch() {
	for {
		var resp response
		if err := p.child.receive(&resp); err != nil {
			_ = p.child.cmd.Process.Kill()
			exit := p.child.wait()
			if exit != nil && errors.Is(err, io.EOF) {
				err = exit
			}
			p.kill(err)
			return
		}

		if caller, ok := p.calls.Load(resp.ID); ok {
			select {
			case caller.(chan response) <- resp:
			default: // a call has one response at a time
			}
		}
	}
}

// call sends a request and returns its response, which is ECONNRESET if the child ends. A child that
// takes longer than limit is killed. resume answers callbacks.
func (p *process) call(req request, limit time.Duration, resume func(response) request) (response, error) {
	id := p.lastID.Add(1)
	responses := make(chan response, 1)
	p.calls.Store(id, responses)
	defer p.calls.Delete(id)
	watchdog := time.AfterFunc(limit, func() { p.kill(fmt.Errorf("it has not answered for %v", limit)) })
	defer watchdog.Stop()

	for {
		req.ID = id
		p.sending.Lock()
		_ = p.child.requests.Encode(req) // it fails only if the child ends
		p.sending.Unlock()

		select {
		case <-p.alive.Done():
			return response{Errno: syscall.ECONNRESET}, fmt.Errorf("the process of the connection has ended: %w", context.Cause(p.alive))
		case resp := <-responses:
			switch {
			case resp.KeyRejected:
				return resp, ErrKeyRejected
			case resp.Err != "":
				return resp, errors.New(resp.Err)
			case !resp.Callback || resume == nil:
				return resp, nil
			}
			req = resume(resp)
		}
	}
}

// acquire counts one more handle in the running process, and starts a process if there is none.
func (i *isolator) acquire() (p *process, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()

	if i.current == nil || i.current.alive.Err() != nil {
		i.current, err = startProcess()
		if err != nil {
			return nil, err
		}
	}

	i.current.handles++
	return i.current, nil
}

// release undoes acquire, and ends the process with its last handle.
func (i *isolator) release(p *process) {
	i.mu.Lock()
	defer i.mu.Unlock()
	p.handles--
	if p.handles == 0 {
		p.kill(errClosed)
	}
}

// dial is a dialer that opens the handle in the child. The child is killed if a call takes twice as long as librados'
// own timeout, which normally ends the call first.
func (i *isolator) dial(cfg Config, noOpTimeout bool) (handle, error) {
	proc, err := i.acquire()
	if err != nil {
		return nil, err
	}

	remote := remoteHandle{owner: i, process: proc, id: proc.lastID.Add(1), limit: 2 * cmp.Or(cfg.OpTimeout, DefaultOpTimeout)}
	if noOpTimeout {
		remote.limit = hungFor
	}

	resp, err := proc.call(request{Handle: remote.id, Kind: callOpen, Login: loginOf(cfg), Unbounded: noOpTimeout}, 2*cfg.connectTimeout(), nil)
	if err != nil {
		i.release(proc)
		return nil, err
	}
	remote.clusterFSID = resp.Text
	return remote, nil
}

// remoteHandle is a handle in a child process.
type remoteHandle struct {
	owner       *isolator
	process     *process
	id          uint64
	clusterFSID string
	// limit is how long a call may take before the child is killed.
	limit time.Duration
}

func (h remoteHandle) fsid() (string, error) { return h.clusterFSID, nil }

func (h remoteHandle) close() {
	_, _ = h.process.call(request{Handle: h.id, Kind: callClose}, h.limit, nil)
	h.owner.release(h.process)
}

// maxValues limits the number of JSON values in a command's reply. A small reply could otherwise exhaust the operator's
// memory, because each "{}," decodes to a whole struct. The count is estimated from the commas, plus membersPerObject
// for each object. The limit admits the OSD map of 3,000 OSDs.
const (
	maxValues        = 1 << 20
	membersPerObject = 10
)

func (h remoteHandle) command(to ceph.Target, wire, in []byte) ([]byte, string, syscall.Errno, error) {
	resp, err := h.process.call(request{Handle: h.id, Kind: callCommand, To: to, Wire: wire, In: in}, h.limit, nil)

	objects := bytes.Count(resp.Data, []byte("{"))
	commas := bytes.Count(resp.Data, []byte(","))
	if objects*membersPerObject+commas > maxValues {
		return nil, "the reply has too many values", syscall.EMSGSIZE, nil
	}
	return resp.Data, resp.Text, resp.Errno, err
}

func (h remoteHandle) object(op objectOp) (objectReply, error) {
	req := request{Handle: h.id, Kind: callObject, Op: op.kind, At: op.at, Data: op.data, KV: op.kv, Key: op.key, Max: op.max}
	resp, err := h.process.call(req, h.limit, func(resp response) request {
		if op.rewrite != nil {
			return request{Kind: callResume, Data: op.rewrite(resp.Data, resp.KV)}
		}
		return request{Kind: callResume, Skip: op.skip != nil && op.skip(resp.Text)}
	})
	return objectReply{data: resp.Data, kv: resp.KV, list: resp.List, errno: resp.Errno}, err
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
			var req request
			if err := in.Decode(&req); err != nil {
				return err
			}
			// A request with the ID of a paused call is the result of its callback.
			if call, ok := s.paused.LoadAndDelete(req.ID); ok {
				call.(chan request) <- req
			} else {
				go s.answer(req)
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

// callback asks the parent to run a function, and pauses the call until the result arrives.
func (s *server) callback(id uint64, r response) request {
	result := make(chan request, 1)
	s.paused.Store(id, result)
	r.Callback = true
	s.send(id, r)
	return <-result
}

// answer runs one call and sends its response.
func (s *server) answer(req request) {
	var resp response
	var err error
	stored, _ := s.handles.Load(req.Handle)
	target, _ := stored.(handle) // nil for callOpen

	switch req.Kind {
	case callOpen:
		target, err = s.dial(req.Login.config(), req.Unbounded)
		if err == nil {
			s.handles.Store(req.Handle, target)
			resp.Text, _ = target.fsid() // an empty one matches no cluster
		}
	case callClose:
		s.handles.Delete(req.Handle)
		target.close()
	case callCommand:
		resp.Data, resp.Text, resp.Errno, err = target.command(req.To, req.Wire, req.In)
	case callObject:
		var reply objectReply
		reply, err = target.object(objectOp{
			kind: req.Op, at: req.At, data: req.Data, kv: req.KV, key: req.Key, max: req.Max,
			skip: func(name string) bool { return s.callback(req.ID, response{Text: name}).Skip },
			rewrite: func(data []byte, kv map[string][]byte) []byte {
				return s.callback(req.ID, response{Data: data, KV: kv}).Data
			},
		})
		resp.Data = reply.data
		resp.KV = reply.kv
		resp.List = reply.list
		resp.Errno = reply.errno
	case callResume: // goes to the paused call
	}

	if err != nil {
		resp.Err = err.Error()
		resp.KeyRejected = errors.Is(err, ErrKeyRejected)
	}
	s.send(req.ID, resp)
}

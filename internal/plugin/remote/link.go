package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"net/rpc/jsonrpc"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// silenceLimit is how long a link lasts without a byte from the operator. When the operator's node is lost, nothing closes
// the stream until TCP gives up, which takes many minutes.
const silenceLimit = 15 * time.Second

var errSilent = fmt.Errorf("the connection to the operator has been silent for %v: check the API server and the operator's node", silenceLimit)

// Transport carries in to a Server and its replies to out, until either side or ctx ends.
type Transport func(ctx context.Context, in io.Reader, out io.Writer) error

// link is one run of a Transport, and so leads to one process of the operator.
type link struct {
	rpc *rpc.Client
	// life ends with the link, and its cause says why.
	life context.Context
}

// openLink starts transport. It does not block: if the operator cannot be reached, the first call says so.
func openLink(ctx context.Context, transport Transport) link {
	life, end := context.WithCancelCause(ctx)

	// The client writes to requests and reads from replies. transport has the other end of each pipe.
	in, requests := io.Pipe()
	replies, out := io.Pipe()
	silence := time.AfterFunc(silenceLimit, func() { end(errSilent) })
	go func() {
		end(cmp.Or(transport(life, upload{in, silence}, out), errors.New("the operator closed the connection")))
	}()

	context.AfterFunc(life, func() {
		silence.Stop()
		in.CloseWithError(context.Cause(life))
		out.CloseWithError(context.Cause(life))
	})

	l := link{jsonrpc.NewClient(stream{download{replies, silence}, requests, func() {}}), life}
	go l.ping()
	return l
}

// ping makes a working operator send something while the link is idle, or while a call takes long.
func (l link) ping() {
	_ = wait.PollUntilContextCancel(l.life, silenceLimit/5, false, func(context.Context) (bool, error) {
		return false, l.call("Ping", true, new(bool))
	})
}

// call calls a method of the operator's session. If the link ends, the error says why.
func (l link) call(method string, args, reply any) error {
	err := l.rpc.Call("Operator."+method, args, reply)
	if errors.Is(err, rpc.ErrShutdown) {
		return cmp.Or(context.Cause(l.life), err)
	}
	return err
}

// download restarts the silence timer at each read. Bytes count, not replies, because a large reply holds up those to the pings.
type download struct {
	io.Reader
	silence *time.Timer
}

// Read implements io.Reader.
func (d download) Read(p []byte) (int, error) {
	d.silence.Reset(silenceLimit)
	return d.Reader.Read(p)
}

// upload restarts the silence timer while a large request moves, because the pings queue behind it.
type upload download

// Read implements io.Reader.
func (u upload) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	// Only a full buffer counts, because a dead stream still accepts something as small as a ping.
	if n == len(p) {
		u.silence.Reset(silenceLimit)
	}
	return n, err
}

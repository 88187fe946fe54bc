package remote

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// pods plays the operator's pods, one after the other. Each answers a command with its own number.
type pods struct {
	started, commands atomic.Int32
	// commandTakes is how long Ceph needs for a command, and byteTakes how long the network needs for a byte of a reply.
	commandTakes, byteTakes time.Duration
	// deleted ends a pod's stream. nodeLost silences the first pod, and ends nothing.
	deleted  chan error
	nodeLost atomic.Bool
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(p []byte) (int, error) { return w(p) }

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

func (p *pods) transport(ctx context.Context, in io.Reader, out io.Writer) error {
	number := int(p.started.Add(1))
	commander := ceph.Func(func(ctx context.Context, _ ceph.Target, _ ceph.Command) (ceph.Reply, error) {
		p.commands.Add(1)
		pause(ctx, p.commandTakes)
		return ceph.Reply{Out: []byte(strconv.Itoa(number))}, nil
	})

	// The bytes wait in a buffer, because the server holds a mutex while it writes, which would stop the test's clock.
	sent := make(chan byte, 1<<16)
	network := writerFunc(func(data []byte) (int, error) {
		if number > 1 || !p.nodeLost.Load() {
			for _, b := range data {
				sent <- b
			}
		}
		return len(data), nil
	})

	server := Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return commander, nil }}
	go server.Serve(ctx, bufio.NewReaderSize(in, 32<<10), network)
	for {
		select {
		case b := <-sent:
			_, _ = out.Write([]byte{b})
			pause(ctx, p.byteTakes)
		case err := <-p.deleted:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// connect returns a function that sends a command, and returns the number of the pod that answered or else the error.
func (p *pods) connect(t *testing.T) (ask func() string) {
	p.deleted = make(chan error)
	client, err := Connect(t.Context(), p.transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)

	return func() string {
		cmd := ceph.Cmd("quorum_status")
		cmd.Timeout = time.Hour
		reply, err := client.Ceph("ns").Mon(t.Context(), cmd)
		if err != nil {
			return err.Error()
		}
		return string(reply.Out)
	}
}

func TestTheNextCallReachesThePodThatReplacedTheOperator(t *testing.T) {
	for name, end := range map[string]error{"closed": nil, "broken": errors.New("connection reset")} {
		synctest.Test(t, func(t *testing.T) {
			var p pods
			ask := p.connect(t)
			p.deleted <- end
			synctest.Wait()

			if first, second := ask(), ask(); first != "2" || second != "2" {
				t.Errorf("%s: the answers are %q and %q, want both from pod 2", name, first, second)
			}
		})
	}
}

func TestACallUnderWayIsNotSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pods{commandTakes: time.Minute}
		ask := p.connect(t)
		time.AfterFunc(time.Second, func() { p.deleted <- errors.New("connection reset") })

		if got := ask(); !strings.Contains(got, "connection reset") || p.commands.Load() != 1 {
			t.Errorf("got %q after %d commands, want the cause after one", got, p.commands.Load())
		}
	})
}

func TestAPodOnALostNodeIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pods
		ask := p.connect(t)
		p.nodeLost.Store(true)

		start := time.Now()
		if got := ask(); !strings.Contains(got, "has been silent") || time.Since(start) > silenceLimit {
			t.Errorf("got %q after %v, want the silence named within %v", got, time.Since(start), silenceLimit)
		}
		if got := ask(); got != "2" {
			t.Errorf("the next answer is %q, want it from pod 2", got)
		}
	})
}

func TestSlownessIsNotSilence(t *testing.T) {
	for name, p := range map[string]*pods{
		"slow command": {commandTakes: 10 * silenceLimit},
		"slow network": {byteTakes: silenceLimit / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := p.connect(t)(); got != "1" {
				t.Errorf("%s: got %q, want the answer of pod 1", name, got)
			}
		})
	}
}

// This uses no link, because a ping that waits for the client's mutex would stop the test's clock.
func TestASlowUploadIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		silence := time.AfterFunc(silenceLimit, func() { silent.Store(true) })
		request := upload{strings.NewReader(strings.Repeat("x", 10<<10)), silence}
		for range 10 {
			time.Sleep(silenceLimit / 2)
			_, _ = request.Read(make([]byte, 1<<10))
		}
		if silent.Load() {
			t.Error("the link was given up while the request moved")
		}
	})
}

func TestAClosedClientStaysClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pods
		client, err := Connect(t.Context(), p.transport)
		if err != nil {
			t.Fatal(err)
		}
		client.Close()
		<-client.link.life.Done()

		if _, err := client.Ceph("ns").Mon(t.Context(), ceph.Cmd("status")); err == nil || p.started.Load() != 1 {
			t.Errorf("the error is %v after %d links, want an error and one link", err, p.started.Load())
		}
	})
}

func TestConnectGivesUpASilentPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pods
		p.nodeLost.Store(true)
		if _, err := Connect(t.Context(), p.transport); !errors.Is(err, errSilent) {
			t.Errorf("the error is %v, want %v", err, errSilent)
		}
	})
}

func TestACallOnAnEndedLinkSaysWhyItEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forbidden := errors.New("forbidden")
		l := openLink(t.Context(), func(context.Context, io.Reader, io.Writer) error { return forbidden })
		synctest.Wait()

		if err := l.call("Ping", true, new(bool)); !errors.Is(err, forbidden) {
			t.Errorf("the error is %v, want %v", err, forbidden)
		}
	})
}

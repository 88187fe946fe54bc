package asok

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// serve answers each connection with the result of reply, and returns the path of the socket.
func serve(t *testing.T, reply func(cmd string) []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "d.asok")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			buf := make([]byte, 4096)
			n, _ := c.Read(buf)
			_, _ = c.Write(reply(string(buf[:n])))
			_ = c.Close()
		}
	}()
	return path
}

// framed prefixes a reply with its length, as a daemon does.
func framed(body string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func TestQuery(t *testing.T) {
	var got string
	path := serve(t, func(cmd string) []byte { got = cmd; return framed(`{"state":"leader"}`) })
	out, err := Query(path, "mon_status", time.Minute)
	if err != nil || string(out) != `{"state":"leader"}` {
		t.Fatalf("Query = %s, %v", out, err)
	}
	if want := `{"format":"json","prefix":"mon_status"}` + "\x00"; got != want {
		t.Errorf("sent %q, want %q", got, want)
	}
}

func TestProbeTellsAStartFromAFault(t *testing.T) {
	for reply, want := range map[string]string{
		"ERROR: (22) Invalid argument\nunknown command prefix status\n": "osd.2 is still starting",
		"garbage": `osd.2 answers "status" with something that is not JSON`,
	} {
		err := probe(serve(t, func(string) []byte { return framed(reply) }), "osd", "2", time.Minute)
		if err == nil || err.Error() != want {
			t.Errorf("the probe of %q fails with %v, want %q", reply, err, want)
		}
	}
}

func TestQueryFails(t *testing.T) {
	cases := map[string]func(string) []byte{
		"cut off": func(string) []byte { return framed(`{"state":"leader"}`)[:9] },
		"no size": func(string) []byte { return []byte{0, 0} },
		"too big": func(string) []byte { return []byte{0xff, 0xff, 0xff, 0xff} },
	}
	for name, reply := range cases {
		if out, err := Query(serve(t, reply), "status", time.Minute); err == nil {
			t.Errorf("%s: got %q and no error", name, out)
		}
	}
	if _, err := Query(filepath.Join(t.TempDir(), "none"), "status", time.Minute); err == nil {
		t.Error("a socket that does not exist answers")
	}
}

// The timeout covers the whole of a reply that arrives in chunks.
func TestChunkedReply(t *testing.T) {
	body := `["` + strings.Repeat("x", 1<<20) + `"]`
	out, err := Query(serve(t, func(string) []byte { return framed(body) }), "status", time.Minute)
	if err != nil || string(out) != body {
		t.Fatalf("Query = %d bytes, %v", len(out), err)
	}
}

// These say whether a hung daemon accepts a connection and then sends a byte now and then.
const (
	dripping = true
	mute     = false
)

// hang fakes a daemon that never completes a reply. backlog is the length of its queue of connections.
func hang(t *testing.T, backlog int, drip bool) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "d.asok")
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Bind(fd, &unix.SockaddrUnix{Name: path}); err != nil {
		t.Fatal(err)
	}
	if err := unix.Listen(fd, backlog); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	if drip {
		go func() {
			c, _, err := unix.Accept(fd)
			if err != nil {
				return
			}
			defer func() { _ = unix.Close(c) }()
			for _, err = unix.SendmsgN(c, []byte{0, 1, 0, 0}, nil, nil, unix.MSG_NOSIGNAL); err == nil; {
				time.Sleep(10 * time.Millisecond)
				_, err = unix.SendmsgN(c, []byte{'x'}, nil, nil, unix.MSG_NOSIGNAL)
			}
		}()
	}
	return path
}

func TestHungDaemonTimesOut(t *testing.T) {
	// This daemon's queue of connections is filled, so that connect itself blocks.
	full := hang(t, 0, mute)
	for range 2 { // what the kernel queues for a backlog of 0, and one more
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(fd) })
		if err := unix.Connect(fd, &unix.SockaddrUnix{Name: full}); err != nil && !errors.Is(err, unix.EAGAIN) {
			t.Fatal(err)
		}
	}
	for name, path := range map[string]string{
		"says nothing": hang(t, 5, mute), "says a byte now and then": hang(t, 5, dripping), "takes no connection": full,
	} {
		start := time.Now()
		_, err := Query(path, "status", 100*time.Millisecond)
		if took := time.Since(start); !errors.Is(err, os.ErrDeadlineExceeded) || took < 100*time.Millisecond || took > 3*time.Second {
			t.Errorf("%s: error = %v after %v, want a timeout after 100ms", name, err, took)
		}
		if err != nil && !strings.Contains(err.Error(), path) {
			t.Errorf("%s: error %q does not name the daemon", name, err)
		}
	}
}

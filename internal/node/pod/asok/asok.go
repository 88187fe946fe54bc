// Package asok is a client for Ceph admin sockets, used by all daemon probes. A query takes
// microseconds, while the `ceph` CLI starts Python and takes a third of a second. Probes run every
// few seconds per daemon, so the client uses plain system calls that need no setup.
//
// Interpreting replies is left to callers.
package asok

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// maxReply limits a reply, in bytes. mon_status of a large cluster is around 100 KiB.
const maxReply = 32 << 20

// Path returns where a daemon of the default cluster name puts its socket.
func Path(daemonType, id string) string {
	return "/run/ceph/ceph-" + daemonType + "." + id + ".asok"
}

// Query sends one command to the socket at path and returns the JSON reply, or fails after
// timeout. prefix is the command, such as "status".
//
// The request is NUL-terminated JSON; the reply has a four-byte big-endian length prefix.
func Query(path, prefix string, timeout time.Duration) ([]byte, error) {
	conn, err := dial(path, time.Now().Add(timeout))
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", path, err)
	}
	defer conn.close()

	name, _ := json.Marshal(prefix) // a string always encodes
	if err := conn.send(`{"format":"json","prefix":` + string(name) + "}\x00"); err != nil {
		return nil, fmt.Errorf("asking %s for %q: %w", path, prefix, err)
	}

	var size [4]byte
	if err := conn.fill(size[:]); err != nil {
		return nil, fmt.Errorf("reading the reply of %s to %q: %w", path, prefix, err)
	}
	length := binary.BigEndian.Uint32(size[:])
	if length > maxReply {
		return nil, fmt.Errorf("reading the reply of %s to %q: %d bytes is too much", path, prefix, length)
	}

	reply := make([]byte, length)
	if err := conn.fill(reply); err != nil {
		return nil, fmt.Errorf("reading the reply of %s to %q: %w", path, prefix, err)
	}
	return reply, nil
}

// Probe is a liveness check. It returns an error unless the daemon answers its status command within timeout.
func Probe(daemonType, id string, timeout time.Duration) error {
	return probe(Path(daemonType, id), daemonType, id, timeout)
}

func probe(path, daemonType, id string, timeout time.Duration) error {
	prefix := "status"
	switch daemonType {
	case "mon":
		prefix = "mon_status"
	case "mds":
		// "status" waits for the MDS lock. The mons replace a slow MDS; killing one in the middle
		// of a long journal replay only starts the replay again.
		prefix = "version"
	}

	out, err := Query(path, prefix, timeout)
	if err != nil {
		return err
	}

	// An OSD opens its socket first, and registers its commands only once it has read its store. Until then it answers with
	// EINVAL, in plain text.
	if bytes.HasPrefix(out, []byte("ERROR: (22)")) {
		return fmt.Errorf("%s.%s is still starting", daemonType, id)
	}
	if !json.Valid(ceph.StandardJSON(out)) {
		return fmt.Errorf("%s.%s answers %q with something that is not JSON", daemonType, id, prefix)
	}
	return nil
}

// socket is a blocking connection with a deadline. Package net would start the runtime's poller
// and threads for a single short query.
type socket struct {
	fd       int
	deadline time.Time
}

func dial(path string, deadline time.Time) (socket, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return socket{}, os.NewSyscallError("socket", err)
	}
	conn := socket{fd: fd, deadline: deadline}

	// connect blocks once a hung daemon's backlog is full.
	if err := conn.do("connect", unix.SO_SNDTIMEO, func() error { return unix.Connect(fd, &unix.SockaddrUnix{Name: path}) }); err != nil {
		conn.close()
		return socket{}, err
	}
	return conn, nil
}

func (s socket) close() { _ = unix.Close(s.fd) }

// do makes a system call, and repeats it after a signal or a socket timeout until the deadline has passed. name is the
// call's name in errors. timeoutOption is SO_SNDTIMEO or SO_RCVTIMEO, which applies per call, so each try gets the
// remaining time.
func (s socket) do(name string, timeoutOption int, call func() error) error {
	for {
		left := time.Until(s.deadline)
		if left < time.Microsecond {
			return os.NewSyscallError(name, os.ErrDeadlineExceeded)
		}
		timeout := unix.NsecToTimeval(left.Nanoseconds())
		if err := unix.SetsockoptTimeval(s.fd, unix.SOL_SOCKET, timeoutOption, &timeout); err != nil {
			return os.NewSyscallError("setsockopt", err)
		}

		err := call()
		if !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.EAGAIN) {
			return os.NewSyscallError(name, err)
		}
	}
}

func (s socket) send(text string) error {
	for rest := []byte(text); len(rest) > 0; {
		err := s.do("send", unix.SO_SNDTIMEO, func() error {
			// Return an error instead of raising SIGPIPE if the daemon has exited.
			n, err := unix.SendmsgN(s.fd, rest, nil, nil, unix.MSG_NOSIGNAL)
			rest = rest[max(0, n):]
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fill reads until buf is full.
func (s socket) fill(buf []byte) error {
	for len(buf) > 0 {
		n := 0
		err := s.do("read", unix.SO_RCVTIMEO, func() (err error) {
			n, err = unix.Read(s.fd, buf)
			return err
		})
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrUnexpectedEOF
		}
		buf = buf[n:]
	}
	return nil
}

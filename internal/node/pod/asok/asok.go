// Package asok is a client for Ceph admin sockets, used by all daemon probes. A query takes
// microseconds, while the `ceph` CLI starts Python and takes a third of a second. Probes run every
// few seconds per daemon, so the client uses plain system calls that need no setup.
//
// Interpreting replies is left to callers. Package earlyprobe says why the imports are so few.
package asok

import (
	"errors"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"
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
	reply, err := query(path, prefix, time.Now().Add(timeout))
	if err != nil {
		return nil, &os.PathError{Op: "sending " + strconv.Quote(prefix) + " to", Path: path, Err: err}
	}
	return reply, nil
}

func query(path, prefix string, deadline time.Time) ([]byte, error) {
	conn, err := dial(path, deadline)
	if err != nil {
		return nil, err
	}
	defer conn.close()

	// Go and JSON quote printable text in the same way.
	if err := conn.send(`{"format":"json","prefix":` + strconv.Quote(prefix) + "}\x00"); err != nil {
		return nil, err
	}

	var size [4]byte
	if err := conn.fill(size[:]); err != nil {
		return nil, err
	}
	length := uint32(size[0])<<24 | uint32(size[1])<<16 | uint32(size[2])<<8 | uint32(size[3])
	if length > maxReply {
		return nil, errors.New("the reply is too large")
	}

	reply := make([]byte, length)
	return reply, conn.fill(reply)
}

// ProbeTimeout limits a probe's wait for the daemon's reply. It is shorter than the kubelet's timeout.
const ProbeTimeout = 4 * time.Second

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
	name := daemonType + "." + id
	if hasPrefix(out, "ERROR: (22)") {
		return errors.New(name + " is still starting")
	}
	if !hasPrefix(out, "{") {
		return errors.New(name + " answers " + strconv.Quote(prefix) + " with something that is not JSON")
	}
	return nil
}

func hasPrefix(reply []byte, prefix string) bool {
	return string(reply[:min(len(reply), len(prefix))]) == prefix
}

// socket is a blocking connection with a deadline. Package net would start the runtime's poller
// and threads for a single short query.
type socket struct {
	fd       int
	deadline time.Time
}

func dial(path string, deadline time.Time) (socket, error) {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return socket{}, os.NewSyscallError("socket", err)
	}
	conn := socket{fd: fd, deadline: deadline}

	// connect blocks once a hung daemon's backlog is full.
	if err := conn.do("connect", syscall.SO_SNDTIMEO, func() error { return syscall.Connect(fd, &syscall.SockaddrUnix{Name: path}) }); err != nil {
		conn.close()
		return socket{}, err
	}
	return conn, nil
}

func (s socket) close() { _ = syscall.Close(s.fd) }

// do makes a system call, and repeats it after a signal or a socket timeout until the deadline has passed. name is the
// call's name in errors. timeoutOption is SO_SNDTIMEO or SO_RCVTIMEO, which applies per call, so each try gets the
// remaining time.
func (s socket) do(name string, timeoutOption int, call func() error) error {
	for {
		left := time.Until(s.deadline)
		if left < time.Microsecond {
			return os.NewSyscallError(name, os.ErrDeadlineExceeded)
		}
		timeout := syscall.NsecToTimeval(left.Nanoseconds())
		if err := syscall.SetsockoptTimeval(s.fd, syscall.SOL_SOCKET, timeoutOption, &timeout); err != nil {
			return os.NewSyscallError("setsockopt", err)
		}

		err := call()
		if !errors.Is(err, syscall.EINTR) && !errors.Is(err, syscall.EAGAIN) {
			return os.NewSyscallError(name, err)
		}
	}
}

func (s socket) send(text string) error {
	for rest := []byte(text); len(rest) > 0; {
		err := s.do("send", syscall.SO_SNDTIMEO, func() error {
			// Return an error instead of raising SIGPIPE if the daemon has exited.
			n, err := syscall.SendmsgN(s.fd, rest, nil, nil, syscall.MSG_NOSIGNAL)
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
		err := s.do("read", syscall.SO_RCVTIMEO, func() (err error) {
			n, err = syscall.Read(s.fd, buf)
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

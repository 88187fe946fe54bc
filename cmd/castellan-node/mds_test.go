package main

import (
	"encoding/binary"
	"net"
	"path/filepath"
	"testing"
	"time"
)

func TestMDSWaitsOnlyWhileItIsActive(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "mds.asok")
	if mdsActive(socket) {
		t.Error("mdsActive = true for a daemon without a socket, want false")
	}

	// The fake MDS replies with the next of these states. The wait must end at the third, and leave the fourth unread.
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	states := make(chan string, 4)
	for _, state := range []string{"up:active", "up:active", "up:standby-replay", "up:active"} {
		states <- state
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Read(make([]byte, 4096))
			body := `{"whoami":0,"state":"` + <-states + `"}`
			_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
			_ = conn.Close()
		}
	}()

	waitWhile(t.Context(), time.Minute, func() bool { return mdsActive(socket) })
	if len(states) != 1 {
		t.Errorf("it asked %d times, want 3", 4-len(states))
	}

	// The wait also ends at its timeout, so that a drain goes on if no successor comes.
	waitWhile(t.Context(), time.Millisecond, func() bool { return true })
}

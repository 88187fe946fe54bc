package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMDSWaitsOnlyWhileItIsActive(t *testing.T) {
	const (
		active  = `{"whoami":0,"state":"up:active"}`
		hasRank = `{"pool":{"items":0,"bytes":0}}`
		noRank  = "ERROR: (38) Function not implemented\n"
		cache   = "cache status"
	)
	for name, test := range map[string]struct{ replies, want []string }{
		"no reply":              {nil, []string{"status"}},
		"standby":               {[]string{`{"whoami":0,"state":"up:standby-replay"}`, hasRank}, []string{"status"}},
		"exits":                 {[]string{active, hasRank}, []string{"status", cache, cache}},
		"restarts as a standby": {[]string{active, hasRank, hasRank, noRank, hasRank}, []string{"status", cache, cache, cache}},
	} {
		t.Run(name, func(t *testing.T) {
			socket, commands := fakeMDS(t, test.replies)
			awaitHandover(t.Context(), socket)

			var sent []string
			for len(commands) > 0 {
				sent = append(sent, <-commands)
			}
			if !slices.Equal(sent, test.want) {
				t.Errorf("it sent %q, want %q", sent, test.want)
			}
		})
	}

	// The wait also ends without a socket, and at its timeout, so that a drain goes on if no successor comes.
	awaitHandover(t.Context(), filepath.Join(t.TempDir(), "none.asok"))
	waitWhile(t.Context(), time.Millisecond, func() bool { return true })
}

// fakeMDS answers each command with the next reply. After the last, it hangs up instead.
func fakeMDS(t *testing.T, replies []string) (socket string, commands chan string) {
	socket = filepath.Join(t.TempDir(), "mds.asok")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	commands = make(chan string, len(replies)+1)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			var request struct{ Prefix string }
			text, _ := bufio.NewReader(conn).ReadString(0)
			_ = json.Unmarshal([]byte(strings.TrimSuffix(text, "\x00")), &request)
			commands <- request.Prefix

			if len(replies) > 0 {
				_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(replies[0]))), replies[0]...))
				replies = replies[1:]
			}
			_ = conn.Close()
		}
	}()
	return socket, commands
}

package main

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"
)

// A killed server leaves its socket behind. That socket must fail the probe, and "socket serve" must remove it, or the next
// server could not listen. The second round starts with the stale socket of the first.
func TestStaleSocketIsRemoved(t *testing.T) {
	t.Chdir(t.TempDir())
	socket := func(args ...string) error {
		cmd := root()
		cmd.SetArgs(append([]string{"socket"}, args...))
		return cmd.ExecuteContext(t.Context())
	}
	for range 2 {
		// The server does not exist, so the command returns after it has removed the socket.
		if err := socket("serve", "s", "--", "no-such-server", "--flag"); !errors.Is(err, exec.ErrNotFound) {
			t.Fatal(err)
		}

		// The test plays the server, and leaves the socket behind as a killed one would.
		listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: "s"})
		if err != nil {
			t.Fatal(err)
		}
		listener.SetUnlinkOnClose(false)
		if err := errors.Join(socket("probe", "s"), listener.Close()); err != nil {
			t.Fatal(err)
		}
		if socket("probe", "s") == nil {
			t.Error("a stale socket passes the probe, want an error")
		}
	}
}

func TestSubstitute(t *testing.T) {
	t.Chdir(t.TempDir())
	cmd := root()
	cmd.SetArgs([]string{"substitute", "from", "to", "@IP@", "::1"})
	if err := errors.Join(os.WriteFile("from", []byte("a=@IP@ b=@IP@"), 0o600), cmd.Execute()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("to"); err != nil || string(got) != "a=::1 b=::1" {
		t.Errorf("the copy is %q, %v; want both placeholders replaced by ::1", got, err)
	}
}

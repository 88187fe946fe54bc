package main

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"
)

func TestStaleSocketIsRemoved(t *testing.T) {
	t.Chdir(t.TempDir())
	socket := func(args ...string) error {
		cmd := root()
		cmd.SetArgs(append([]string{"socket"}, args...))
		return cmd.ExecuteContext(t.Context())
	}
	for range 2 {
		if err := socket("serve", "s", "--", "no-such-server", "--flag"); !errors.Is(err, exec.ErrNotFound) {
			t.Fatal(err)
		}
		listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: "s"})
		if err != nil {
			t.Fatal(err)
		}
		listener.SetUnlinkOnClose(false)
		if err := errors.Join(socket("probe", "s"), listener.Close()); err != nil {
			t.Fatal(err)
		}
		if socket("probe", "s") == nil {
			t.Error("a stale socket passes the probe")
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
		t.Errorf("%q, %v", got, err)
	}
}

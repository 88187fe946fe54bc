package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/castellan-storage/castellan/internal/ceph"
)

func TestCommandsKeepTheirMeaning(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	relay := func(in io.Reader, out io.Writer) error { return Relay(socket, in, out) }
	if _, err := Connect(t.Context(), relay); err == nil || !strings.Contains(err.Error(), "not accepting connections") {
		t.Fatalf("without an operator: %v", err)
	}
	echo := ceph.Func(func(_ context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		switch to {
		case ceph.ToMgr:
			return ceph.Reply{Out: []byte("pgs")}, &ceph.Error{Errno: syscall.EBUSY, Status: "unsafe"}
		case "osd.1":
			return ceph.Reply{}, &ceph.UnreachableError{Err: syscall.ENOENT}
		}
		wire, err := cmd.Wire()
		return ceph.Reply{Out: append(wire, cmd.In...)}, err
	})
	if err := (Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return echo, nil }}).Listen(t.Context(), socket); err != nil {
		t.Fatal(err)
	}
	client, err := Connect(t.Context(), relay)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, cmd := client.Ceph("ns"), ceph.Cmd("x", "big", int64(1)<<60+1, "key", ceph.NewSecret("k")).WithIn([]byte{0, 255})
	want, _ := echo.Mon(t.Context(), cmd)
	if got, err := c.Mon(t.Context(), cmd); err != nil || !bytes.Equal(got.Out, want.Out) {
		t.Errorf("got %q, %v; want %q", got.Out, err, want.Out)
	}
	if got, err := c.Mgr(t.Context(), cmd); ceph.Errno(err) != syscall.EBUSY || string(got.Out) != "pgs" || got.Status != "unsafe" {
		t.Errorf("a refusal: %v, %v", got, err)
	}
	if _, err := c.Tell(t.Context(), "osd.1", cmd); !ceph.Unreachable(err) || ceph.NotFound(err) {
		t.Errorf("no reply: %v", err)
	}
}

func TestRunTool(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("/bin/sh", filepath.Join(dir, "rados")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	binary := strings.Repeat("0\r\n\x00\xff", 50000)
	for name, c := range map[string]struct {
		in           io.Reader
		script, want string
		code         int
	}{
		"input and exit code": {strings.NewReader(binary), "cat; exit 17", binary, 17},
		"no input":            {nil, "cat", "", 0},
		"the key is a file":   {nil, "cat /proc/self/fd/4 $CEPH_CONF /proc/$$/environ /proc/$$/cmdline | grep -ac 's[e]same'", "1\n", 0},
		"truncated input":     {io.MultiReader(strings.NewReader(binary), iotest.ErrReader(errors.New("lost"))), "exec wc -c", "", 137},
	} {
		var out strings.Builder
		in := Framed(c.in)
		code, err := RunTool(t.Context(), Login{Key: ceph.NewSecret("sesame")}, []string{"rados", "-c", c.script}, in, &out, nil)
		if err = errors.Join(err, in.Close()); err != nil || code != c.code || out.String() != c.want {
			t.Errorf("%s: exit code %d, %.40q, %v", name, code, &out, err)
		}
	}
	if _, err := RunTool(t.Context(), Login{}, []string{"sh"}, nil, nil, nil); err == nil {
		t.Error("sh was run")
	}
}

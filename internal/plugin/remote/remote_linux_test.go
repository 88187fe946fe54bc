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

// A command, a refusal and a missing reply each arrive unchanged through the socket.
func TestCommandsKeepTheirMeaning(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	relay := func(_ context.Context, in io.Reader, out io.Writer) error { return Relay(socket, in, out) }
	if _, err := Connect(t.Context(), relay); err == nil || !strings.Contains(err.Error(), "not accepting connections") {
		t.Fatalf("without an operator the error is %v, want it to say that connections are not accepted", err)
	}

	// The mgr refuses, osd.1 does not reply, and the mons echo the command and its input.
	fakeCeph := ceph.Func(func(_ context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		switch to {
		case ceph.ToMgr:
			return ceph.Reply{Out: []byte("pgs")}, &ceph.Error{Errno: syscall.EBUSY, Status: "unsafe"}
		case "osd.1":
			return ceph.Reply{}, &ceph.UnreachableError{Err: syscall.ENOENT}
		}
		wire, err := cmd.Wire()
		return ceph.Reply{Out: append(wire, cmd.In...)}, err
	})
	server := Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return fakeCeph, nil }}
	if err := server.Listen(t.Context(), socket); err != nil {
		t.Fatal(err)
	}

	client, err := Connect(t.Context(), relay)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	relayed := client.Ceph("ns")

	// JSON could damage each of these: an integer that a float64 cannot hold, a secret, and binary input.
	cmd := ceph.Cmd("x", "big", int64(1)<<60+1, "key", ceph.NewSecret("k")).WithIn([]byte{0, 255})
	want, _ := fakeCeph.Mon(t.Context(), cmd)
	if got, err := relayed.Mon(t.Context(), cmd); err != nil || !bytes.Equal(got.Out, want.Out) {
		t.Errorf("got %q, %v; want %q", got.Out, err, want.Out)
	}

	if got, err := relayed.Mgr(t.Context(), cmd); ceph.Errno(err) != syscall.EBUSY || string(got.Out) != "pgs" || got.Status != "unsafe" {
		t.Errorf("the refusal is %v, %v; want the output pgs, the status unsafe and EBUSY", got, err)
	}
	if _, err := relayed.Tell(t.Context(), "osd.1", cmd); !ceph.Unreachable(err) || ceph.NotFound(err) {
		t.Errorf("without a reply the error is %v, want one that is unreachable and does not count as not found", err)
	}
}

// The tool "rados" is a link to the shell here, so each case can run a script that shows what the tool would get.
func TestRunTool(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("/bin/sh", filepath.Join(dir, "rados")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))

	const killed = 128 + int(syscall.SIGKILL)
	binary := strings.Repeat("0\r\n\x00\xff", 50000) // "0\r\n" is also the mark that ends a framed stream

	for name, c := range map[string]struct {
		in       io.Reader
		script   string
		wantOut  string
		wantCode int
	}{
		"input and exit code": {in: strings.NewReader(binary), script: "cat; exit 17", wantOut: binary, wantCode: 17},
		"no input":            {script: "cat"},
		// The key must occur once: in the keyring, and not in the configuration, the environment or the command line.
		// The brackets keep the script itself from matching.
		"the key is a file": {script: "cat /proc/self/fd/4 $CEPH_CONF /proc/$$/environ /proc/$$/cmdline | grep -ac 's[e]same'", wantOut: "1\n"},
		// wc prints only at the end of its input, which it must never see.
		"truncated input": {in: io.MultiReader(strings.NewReader(binary), iotest.ErrReader(errors.New("lost"))), script: "exec wc -c", wantCode: killed},
	} {
		var out strings.Builder
		code, err := CallTool(c.in, &out, func(in io.Reader, out io.Writer) error {
			return RunTool(t.Context(), Login{Key: ceph.NewSecret("sesame")}, []string{"rados", "-c", c.script}, in, out, nil)
		})
		if err != nil || code != c.wantCode || out.String() != c.wantOut {
			t.Errorf("%s: exit code %d, output %.40q and error %v; want %d, %.40q and none", name, code, &out, err, c.wantCode, c.wantOut)
		}
	}

	if err := RunTool(t.Context(), Login{}, []string{"sh"}, nil, nil, nil); err == nil {
		t.Error("sh was run, want an error because it is not one of Tools")
	}
}

// The connection reports success in each case, as the API server does when it loses the kubelet.
func TestOutputThatEndsAnywhereEarlyIsAnError(t *testing.T) {
	const complete = "5\r\nimage\r\n0\r\n17;"
	for length := range len(complete) + 1 {
		var out strings.Builder
		code, err := CallTool(nil, &out, func(_ io.Reader, out io.Writer) error {
			_, _ = io.WriteString(out, complete[:length])
			return nil
		})

		if length < len(complete) && err == nil {
			t.Errorf("after %q the exit code is %d, want an error", complete[:length], code)
		}
		if length == len(complete) && (err != nil || code != 17 || out.String() != "image") {
			t.Errorf("exit code %d, output %q and error %v; want 17, image and none", code, &out, err)
		}
	}
}

package gateway

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestDrainPrintsEachLineOnce(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "ops.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	for _, text := range []string{"", "one\n", "", strings.Repeat("many\n", 100_000), "last\n"} {
		var out bytes.Buffer
		_, err := log.WriteString(text)
		if err = errors.Join(err, Drain(log.Name(), &out)); err != nil || out.String() != text {
			t.Fatalf("got %d of %d bytes: %v", out.Len(), len(text), err)
		}
	}

	var stat unix.Stat_t
	if err := unix.Stat(log.Name(), &stat); err != nil || stat.Blocks > 256 {
		t.Errorf("the log still has %d blocks (%v), want its space freed", stat.Blocks, err)
	}
}

// busyGateway serves an admin socket that reports requests in flight in its first busyReplies replies, and none in the
// next. It returns the counter of the queries that it has received.
func busyGateway(t *testing.T, socket string, busyReplies int64) *atomic.Int64 {
	t.Helper()
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	var asked atomic.Int64
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Read(make([]byte, 4096))
			body := fmt.Sprintf(`{"rgw":{"req":7,"qactive":%d}}`, busyReplies+1-asked.Add(1))
			_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
			_ = conn.Close()
		}
	}()
	return &asked
}

func TestAwaitIdle(t *testing.T) {
	dir := t.TempDir()
	other, own := busyGateway(t, dir+"/rgw.7.1.asok", 1e6), busyGateway(t, dir+"/rgw.7.2.asok", 2)
	if err := AwaitIdle(t.Context(), dir, "01 4242 /var/run/ceph/rgw.7.2.asok\n"); err != nil || own.Load() != 3 || other.Load() != 0 {
		t.Errorf("asked its own gateway %d times and the other %d times (%v), want 3 and 0", own.Load(), other.Load(), err)
	}

	if err := AwaitIdle(t.Context(), dir, ""); err != nil || other.Load() != 0 {
		t.Errorf("without a gateway, it asked the other %d times: %v", other.Load(), err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := AwaitIdle(ctx, dir, "/rgw.7.1.asok"); err != nil || ctx.Err() == nil {
		t.Errorf("it did not wait for a gateway that stays busy: %v", err)
	}
}

func TestProbe(t *testing.T) {
	for code, passes := range map[int]bool{200: true, 301: true, 500: true, 503: true, 404: false, 502: false} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		if err := Probe(t.Context(), server.URL); (err == nil) != passes {
			t.Errorf("status %d: Probe = %v, want it to pass: %t", code, err, passes)
		}
		server.Close()
	}
}

func TestInstallKeepsSystemCAs(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	system := filepath.Join(from, "..system")
	err := errors.Join(os.WriteFile(system, []byte("system"), 0o644), os.WriteFile(filepath.Join(from, CABundle), []byte("own"), 0o644),
		Install(from, to, os.Getuid(), os.Getgid(), filepath.Join(from, "none"), system))
	if got, _ := os.ReadFile(filepath.Join(to, CABundle)); err != nil || string(got) != "own\nsystem" {
		t.Errorf("the bundle is %q, %v; want the Secret's CAs and then the system's", got, err)
	}
}

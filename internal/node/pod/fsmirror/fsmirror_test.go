package fsmirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// The daemon has a live socket and a dead one. Its progress is written to RADOS only when it has changed, and a failed
// write is repeated.
func TestReportPublishesChanges(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"dead", "live"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var (
		snapshot string
		failure  error
		calls    []string
	)
	reporter := Reporter{
		Sockets: dir + "/*",
		Query: func(socket, command string) ([]byte, error) {
			switch {
			case filepath.Base(socket) == "dead":
				return nil, syscall.ECONNREFUSED
			case command == "help":
				return []byte(`{"fs mirror status f@1":"","fs mirror peer status f@1 uuid":""}`), nil
			}
			return fmt.Appendf(nil, `{"/a":{"state":"idle","last_synced_snap":{"name":%q,"sync_duration":%d}}}`, snapshot, len(calls)), nil
		},
		Run: func(_ context.Context, stdin []byte, program string, args ...string) ([]byte, error) {
			calls = append(calls, fmt.Sprintf("%s %s %s", program, args[0], stdin))
			return []byte(`[{"pool_name":"m","application_metadata":{"cephfs":{"metadata":"f"}}},{"pool_name":"d","application_metadata":{"cephfs":{"data":"f"}}}]`), failure
		},
	}
	for i, step := range []struct {
		snapshot string
		failure  error
		// calls is the total number of ceph and rados commands so far.
		calls int
	}{
		{snapshot: "s1", calls: 2}, // The pool is looked up, and the progress is written.
		{snapshot: "s1", calls: 2},
		{snapshot: "s2", failure: syscall.EIO, calls: 3},
		{snapshot: "s2", calls: 4},
	} {
		snapshot, failure = step.snapshot, step.failure
		if err := reporter.Report(t.Context(), time.Unix(int64(i), 0)); !errors.Is(err, failure) || len(calls) != step.calls {
			t.Fatalf("want %+v, got the error %v after %q", step, err, calls)
		}
	}

	// The snapshot keeps the time of the step in which it was first seen, although that write failed.
	if want := `rados --pool=m {"uuid":{"/a":{"state":"idle","last_synced_snap":{"name":"s2","seen":"1970-01-01T00:00:02Z"}}}}`; calls[3] != want {
		t.Errorf("got %s, want %s", calls[3], want)
	}
}

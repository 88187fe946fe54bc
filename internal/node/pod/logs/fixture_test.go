package logs

import (
	"compress/gzip"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// t0 is when the container started.
var t0 = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// daemon is a writer that holds its file open, as a Ceph daemon does.
type daemon struct {
	t    *testing.T
	path string
	out  *os.File
	// err, if set, makes reopening fail. reopens counts the attempts.
	err     error
	reopens int
}

// startDaemon returns a daemon with an empty log, and a File that rotates the log daily and keeps three files.
func startDaemon(t *testing.T) (*daemon, File) {
	t.Helper()
	d := &daemon{t: t, path: filepath.Join(t.TempDir(), "ceph-osd.1.log")}
	d.open()
	t.Cleanup(func() { _ = d.out.Close() })
	return d, File{Path: d.path, Period: 24 * time.Hour, Keep: 3, Reopen: d.reopen}
}

func (d *daemon) open() {
	d.t.Helper()
	out, err := os.OpenFile(d.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		d.t.Fatal(err)
	}
	d.out = out
}

func (d *daemon) reopen(context.Context) error {
	d.reopens++
	if d.err != nil {
		return d.err
	}
	_ = d.out.Close()
	d.open()
	return nil
}

func (d *daemon) log(s string) {
	d.t.Helper()
	if _, err := d.out.WriteString(s); err != nil {
		d.t.Fatal(err)
	}
}

// contents returns the files of the directory; compressed ones are unpacked.
func (d *daemon) contents() map[string]string {
	d.t.Helper()
	entries, err := os.ReadDir(filepath.Dir(d.path))
	if err != nil {
		d.t.Fatal(err)
	}
	out := map[string]string{}
	for _, e := range entries {
		in, err := os.Open(filepath.Join(filepath.Dir(d.path), e.Name()))
		if err != nil {
			d.t.Fatal(err)
		}
		var r io.Reader = in
		if strings.HasSuffix(e.Name(), ".gz") {
			if r, err = gzip.NewReader(in); err != nil {
				d.t.Fatalf("%s: %v", e.Name(), err)
			}
		}
		b, err := io.ReadAll(r)
		if err != nil {
			d.t.Fatalf("%s: %v", e.Name(), err)
		}
		_ = in.Close()
		out[e.Name()] = string(b)
	}
	return out
}

// want compares the files of the log directory, by name, with want.
func (d *daemon) want(step string, want map[string]string) {
	d.t.Helper()
	if diff := cmp.Diff(want, d.contents()); diff != "" {
		d.t.Errorf("%s (-want +got):\n%s", step, diff)
	}
}

func runOnce(t *testing.T, f File, now time.Time) {
	t.Helper()
	if err := f.RunOnce(context.Background(), now, t0); err != nil {
		t.Errorf("rotation at %s: %v", now, err)
	}
}

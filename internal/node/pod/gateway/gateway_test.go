package gateway

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
		t.Errorf("the log still has %d blocks: %v", stat.Blocks, err)
	}
}

func TestProbe(t *testing.T) {
	for code, passes := range map[int]bool{200: true, 301: true, 500: true, 503: true, 404: false, 502: false} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		if err := Probe(t.Context(), server.URL); (err == nil) != passes {
			t.Errorf("%d: %v", code, err)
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
		t.Errorf("got %q, %v", got, err)
	}
}

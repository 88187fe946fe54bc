package verify

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// wantError checks that err contains want, or is nil if want is "".
func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got the error %v, want %q", what, err, want)
	}
}

func TestVolume(t *testing.T) {
	volume := Volume(t.TempDir())
	wantError(t, "reading an empty volume", Read(t.Context(), volume, "a"), "no such file")
	wantError(t, "writing", Write(t.Context(), volume, "a"), "")
	wantError(t, "reading", Read(t.Context(), volume, "a"), "")
	wantError(t, "reading the data of another volume", Read(t.Context(), volume, "b"), "differ")
	wantError(t, "truncating", os.Truncate(filepath.Join(string(volume), dataName), dataSize-1), "")
	wantError(t, "reading truncated data", Read(t.Context(), volume, "a"), "differ")
	wantError(t, "a size that is exceeded", volume.CheckSize(1), "")
	wantError(t, "a size that is not", volume.CheckSize(1<<62), "has not grown")
}

func TestBucket(t *testing.T) {
	for name, start := range map[string]func(http.Handler) *httptest.Server{"http": httptest.NewServer, "https": httptest.NewTLSServer} {
		t.Run(name, func(t *testing.T) {
			objects := map[string][]byte{}
			// A defective gateway refuses a request whose Content-Type is not signed, as Ceph 20.2.4 does.
			var defective atomic.Bool
			server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				object, exists := objects[r.URL.Path]
				switch {
				case !strings.Contains(r.Header.Get("Authorization"), "Credential=access/"):
					http.Error(w, "", http.StatusForbidden)
				case defective.Load() && r.Header.Get("Content-Type") != "" && !strings.Contains(r.Header.Get("Authorization"), "content-type"):
					http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
				case r.Method == http.MethodPut:
					objects[r.URL.Path], _ = io.ReadAll(r.Body)
				case exists:
					_, _ = w.Write(object)
				default:
					http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
				}
			}))
			defer server.Close()

			dir := t.TempDir()
			host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
			claim := map[string]string{"BUCKET_HOST": host, "BUCKET_PORT": port, "BUCKET_NAME": "b", "AWS_ACCESS_KEY_ID": "access", "AWS_SECRET_ACCESS_KEY": "s"}
			for key, value := range claim {
				wantError(t, "writing "+key, os.WriteFile(filepath.Join(dir, key), []byte(value), 0o600), "")
			}
			bucket, err := OpenBucket(t.Context(), dir)
			if err != nil {
				t.Fatal(err)
			}
			wantError(t, "reading an empty bucket", Read(t.Context(), bucket, "a"), "404 Not Found NoSuchKey")
			wantError(t, "writing", Write(t.Context(), bucket, "a"), "")
			wantError(t, "reading", Read(t.Context(), bucket, "a"), "")
			wantError(t, "reading other data", Read(t.Context(), bucket, "b"), "differ")

			defective.Store(true)
			wantError(t, "writing to Ceph 20.2.4", Write(t.Context(), bucket, "a"), "unsigned Content-Type")
		})
	}
}

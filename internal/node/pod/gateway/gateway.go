// Package gateway does the work inside an RGW pod: it installs the gateway's secret files, probes it,
// delays its stop, and prints its operations log.
package gateway

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/pod/asok"
)

// CABundle is the file of additional CAs.
const CABundle = "ca-bundle.crt"

// Install copies the files of a Secret volume for use by one user. RGW refuses a Vault token that
// others can read. CABundle replaces the system's CAs, so it is extended by the first of
// systemBundles that exists.
func Install(from, to string, uid, gid int, systemBundles ...string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), "..") { // The kubelet keeps its own entries, such as "..data", in the volume.
			continue
		}

		data, err := fs.ReadFile(os.DirFS(from), entry.Name())
		if err != nil {
			return err
		}
		if entry.Name() == CABundle {
			data = slices.Concat(data, []byte("\n"), firstOf(systemBundles))
		}

		target := filepath.Join(to, entry.Name())
		if err := cmp.Or(os.WriteFile(target, data, 0o600), os.Chown(target, uid, gid)); err != nil {
			return err
		}
	}
	return nil
}

// firstOf returns the content of the first file that can be read, or nil.
func firstOf(files []string) []byte {
	for _, file := range files {
		if data, err := os.ReadFile(filepath.Clean(file)); err == nil {
			return data
		}
	}
	return nil
}

// Probe checks that the local gateway can take requests. Throttling (503) and internal errors (500)
// pass: they affect all gateways alike, and removing one would only overload the others.
func Probe(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}

	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // loopback, no credentials
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()

	affectsAll := resp.StatusCode == http.StatusInternalServerError || resp.StatusCode == http.StatusServiceUnavailable
	if resp.StatusCode >= http.StatusBadRequest && !affectsAll {
		return fmt.Errorf("%s answers %s", url, resp.Status)
	}
	return nil
}

// AwaitIdle returns once this pod's gateway has no request in flight, or ctx has ended. On SIGTERM, Ceph
// before 20 aborts all requests. Later releases finish them, but abort those that arrive on open
// connections meanwhile.
//
// dir has the admin sockets of all the store's gateways on the node. procNetUnix is the content of
// /proc/net/unix. It identifies this pod's socket, because it lists only the sockets of this pod's network namespace.
func AwaitIdle(ctx context.Context, dir, procNetUnix string) error {
	sockets, err := filepath.Glob(filepath.Join(dir, "*.asok"))
	own := slices.IndexFunc(sockets, func(s string) bool { return strings.Contains(procNetUnix, "/"+filepath.Base(s)) })
	if own < 0 {
		return err
	}

	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
		var counters struct {
			RGW struct {
				Active int64 `json:"qactive"`
			} `json:"rgw"`
		}
		reply, err := asok.Query(sockets[own], "perf dump", 10*time.Second)
		err = cmp.Or(err, json.Unmarshal(ceph.StandardJSON(reply), &counters))
		if err != nil || counters.RGW.Active <= 0 {
			return err
		}
	}
	return nil
}

// Drain copies what was appended to a log since the last call, and frees its disk space. A missing file is not an error.
//
// It punches a hole over what it has copied, because truncating the file would lose a concurrent write. The hole also
// marks where the next call continues.
func Drain(log string, out io.Writer) error {
	file, err := os.OpenFile(filepath.Clean(log), os.O_RDWR|unix.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()

	// The seek skips the hole that earlier calls have punched, but only in whole blocks. The rest of the hole reads as zeros,
	// which are trimmed.
	copiedUpTo, err := file.Seek(0, unix.SEEK_DATA)
	for buffer := make([]byte, 64<<10); err == nil; {
		var n int
		n, err = file.Read(buffer)
		copiedUpTo += int64(n)
		if fresh := bytes.TrimLeft(buffer[:n], "\x00"); len(fresh) > 0 {
			_, err = out.Write(fresh)
			if err == nil {
				err = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, copiedUpTo)
			}
		}
	}

	// The seek fails with ENXIO if the file has no data.
	if errors.Is(err, io.EOF) || errors.Is(err, unix.ENXIO) {
		return nil
	}
	return err
}

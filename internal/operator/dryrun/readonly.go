package dryrun

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/kms"
)

var errWrite = errors.New("refused in a dry run")

// readOnlyCeph passes on only what is known to change nothing. It embeds nothing, so that a method
// added to a connection is not passed on by accident.
type readOnlyCeph struct {
	commander ceph.Commander
	backend   rgw.Backend
}

var _ interface {
	rgw.Backend
	ceph.Filesystems
} = readOnlyCeph{}

// readOnly returns a connection that refuses writes. It remembers the replies to shared reads, and its clock stands still,
// so they never expire and all planners see the same state.
func readOnly(c ceph.Commander) ceph.Commander {
	backend, hasObjectsAndTools := ceph.ObjectsOf(c).(rgw.Backend)
	guard := readOnlyCeph{c, backend}
	shared := ceph.NewSharing(guard)
	if !hasObjectsAndTools {
		shared = ceph.NewSharing(ceph.Func(guard.do))
	}

	now := time.Now()
	shared.Now = func() time.Time { return now }
	return shared
}

func (r readOnlyCeph) do(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	if !cmd.ReadOnly {
		return ceph.Reply{}, fmt.Errorf("ceph %s: %w", cmd.Prefix, errWrite)
	}

	// The operator's copy of the current epoch is as good as a dump, which can take a mon seconds.
	if cmd.Prefix == "osd dump" {
		const mayLag = false
		held, err := ceph.HeldOSDMap(ctx, r.commander, cmd, mayLag)
		return ceph.Reply{Out: held.Out}, err
	}
	return ceph.Do(ctx, r.commander, to, cmd)
}

func (r readOnlyCeph) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return r.do(ctx, ceph.ToMon, cmd)
}

func (r readOnlyCeph) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return r.do(ctx, ceph.ToMgr, cmd)
}

func (r readOnlyCeph) Tell(ctx context.Context, daemon string, cmd ceph.Command) (ceph.Reply, error) {
	return r.do(ctx, ceph.Target(daemon), cmd)
}

// Run runs only the command-line tools that are known to read. The words before a call's first flag identify it.
func (r readOnlyCeph) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	verb, _, _ := strings.Cut(call.String(), " -")
	reads := []string{
		"rbd status", "rbd lock list", "rbd snap list", "radosgw-admin realm get", "radosgw-admin period get",
		"radosgw-admin zonegroup get", "radosgw-admin zone get", "radosgw-admin user info", "radosgw-admin metadata get",
	}
	if !slices.Contains(reads, verb) {
		return tool.Output{}, fmt.Errorf("%s: %w", verb, errWrite)
	}
	return r.backend.Run(ctx, call)
}

func (r readOnlyCeph) Mount(ctx context.Context, name string, read func(ceph.Tree) error) error {
	return ceph.FilesystemsOf(r.commander).Mount(ctx, name, read)
}

func (r readOnlyCeph) ReadObject(ctx context.Context, at ceph.Object, limit int) ([]byte, error) {
	return r.backend.ReadObject(ctx, at, limit)
}

func (r readOnlyCeph) ReadStart(ctx context.Context, at ceph.Object, length int) ([]byte, error) {
	return r.backend.ReadStart(ctx, at, length)
}

func (r readOnlyCeph) Modified(ctx context.Context, at ceph.Object) (time.Time, error) {
	return r.backend.Modified(ctx, at)
}

func (r readOnlyCeph) Omap(ctx context.Context, at ceph.Object) (map[string][]byte, error) {
	return r.backend.Omap(ctx, at)
}

func (r readOnlyCeph) ListObjects(ctx context.Context, pool string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	return r.backend.ListObjects(ctx, pool, limit, skip)
}

func (r readOnlyCeph) ListNamespace(ctx context.Context, pool, namespace string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	return r.backend.ListNamespace(ctx, pool, namespace, limit, skip)
}

func (readOnlyCeph) WriteObject(context.Context, ceph.Object, []byte) error        { return errWrite }
func (readOnlyCeph) RemoveObject(context.Context, ceph.Object) error               { return errWrite }
func (readOnlyCeph) SetOmap(context.Context, ceph.Object, map[string][]byte) error { return errWrite }
func (readOnlyCeph) RemoveOmapKey(context.Context, ceph.Object, string, ceph.Rewrite) error {
	return errWrite
}

type readOnlyKMS struct{ kms.Store }

func (readOnlyKMS) Put(context.Context, string, string) error { return errWrite }

// readOnlyHTTP guards the requests to object stores.
type readOnlyHTTP struct{ next http.RoundTripper }

func (r readOnlyHTTP) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		return r.next.RoundTrip(req)
	}

	if req.Body != nil {
		body, err := io.ReadAll(req.Body)
		_ = req.Body.Close()

		// The SNS API reads with POST.
		form, _ := url.ParseQuery(string(body))
		readsTopics := req.Method == http.MethodPost && slices.Contains([]string{"GetTopic", "GetTopicAttributes", "ListTopics"}, form.Get("Action"))
		if err == nil && readsTopics {
			req = req.Clone(req.Context())
			req.Body = io.NopCloser(bytes.NewReader(body))
			return r.next.RoundTrip(req)
		}
	}
	return nil, errWrite
}

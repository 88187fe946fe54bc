package rgw

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// Gateway sends a request to a gateway as the realm's system user or as the admin user, and returns the body of a
// successful response. target is a path with a query.
type Gateway func(ctx context.Context, method, target string, body []byte) ([]byte, error)

func (g Gateway) get(ctx context.Context, path string, query url.Values, v any) error {
	body, err := g(ctx, http.MethodGet, path+"?"+query.Encode(), nil)
	if err == nil && decode(body, v) != nil {
		return fmt.Errorf("the reply to %s is not that of a Ceph gateway", path)
	}
	return err
}

// Period returns the current period of a realm, as the gateway's cluster knows it.
func (g Gateway) Period(ctx context.Context, realm string) (period Document, err error) {
	err = g.get(ctx, "/admin/realm/period", url.Values{"realm_name": {realm}}, &period)
	return period, err
}

// State returns the gateway's zone and, if that can have peers, its realm's current period.
func (g Gateway) State(ctx context.Context) (state State, err error) {
	state.Zone, err = g.Zone(ctx)
	if err != nil || SystemKey(state.Zone).Access.IsZero() || state.Zone.Text("realm_id") == "" {
		return state, err
	}
	err = g.get(ctx, "/admin/realm/period", url.Values{"realm_id": {state.Zone.Text("realm_id")}}, &state.Period)
	return state, err
}

// relay runs the command against c.Via. radosgw-admin takes the keys for a URL only as arguments,
// where other processes could read them. So it talks to a loopback port with a one-time key, and the
// operator signs its requests.
func (c Command) relay(ctx context.Context, runner tool.Runner) ([]byte, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	via := c.Via
	token := rand.Text()
	// failures keeps the first error of a forwarded request.
	failures := make(chan error, 1)
	server := &http.Server{ReadTimeout: toolTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorized := strings.Contains(r.Header.Get("Authorization"), token)
		allowedPath := r.URL.Path == "/admin/realm" || r.URL.Path == "/admin/realm/period"
		if !authorized || !allowedPath {
			w.WriteHeader(http.StatusForbidden)
			return
		}

		body, err := io.ReadAll(io.LimitReader(r.Body, maxRootObject))
		if err == nil {
			body, err = via(r.Context(), r.Method, r.URL.RequestURI(), body)
		}
		if err != nil {
			select {
			case failures <- err:
			default:
			}
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		// The tool takes a chunked reply for an empty one, and `realm pull` even succeeds then.
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body) // the tool reports a short reply
	})}
	go func() { _ = server.Serve(listener) }()
	defer func() { _ = server.Close() }()

	c.Via = nil
	// Without --uid, the tool looks up the key's user in the local zone and fails.
	c.Flags = slices.Concat(c.Flags, []string{
		"--url=http://" + listener.Addr().String(), "--access-key=" + token, "--secret=unused", "--uid=" + token,
	})
	out, err := c.run(ctx, runner, toolTimeout)
	select {
	case err = <-failures: // it says more than the exit code
	default:
	}
	return out, err
}

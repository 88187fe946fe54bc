package rgw

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// fakeTool is a radosgw-admin that passes its flags to run.
type fakeTool struct {
	run func(flags map[string]string)
}

func (f fakeTool) Run(_ context.Context, call tool.Call) (tool.Output, error) {
	flags := map[string]string{}
	for _, arg := range call.Args {
		name, value, _ := strings.Cut(arg, "=")
		flags[name] = value
	}
	f.run(flags)
	return tool.Output{}, &tool.ExitError{Code: 22}
}

// The relay forwards a request only if it has the one-time key, asks for a realm path, and arrives while the tool runs.
func TestRelaySignsOnlyTheToolsRealmRequests(t *testing.T) {
	forwarded := make(chan string, 8)
	refusal := errors.New("the gateway refuses")
	pull := Site{}.Pull(func(_ context.Context, _, target string, _ []byte) ([]byte, error) {
		forwarded <- target
		return nil, refusal
	})

	var base, token string
	get := func(key, target string) {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, base+target, nil)
		req.Header.Set("Authorization", "AWS "+key+":signature")
		if resp, err := http.DefaultClient.Do(req); err == nil {
			_ = resp.Body.Close()
		}
	}

	err := pull.do(t.Context(), fakeTool{run: func(flags map[string]string) {
		base, token = flags["--url"], flags["--access-key"]
		get("guess", "/admin/realm")
		get(token, "/admin/user?uid=x")
		get(token, "/admin/realm?name=r")
	}})
	get(token, "/admin/realm?afterwards")
	if n := len(forwarded); n != 1 || <-forwarded != "/admin/realm?name=r" || !errors.Is(err, refusal) {
		t.Errorf("forwarded %d requests and returned %v, want only the one for realm r, and the gateway's refusal", n, err)
	}
}

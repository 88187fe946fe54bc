package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// A proxy makes the API server first hang, then time out twice, and then recover. The operator must be alive but not ready
// while it hangs, and become ready afterwards.
func TestStartWithASlowAPIServer(t *testing.T) {
	testlevel.Integration(t)
	cfg := server.Config(t)
	transport, err := rest.TransportFor(cfg)
	target, parseErr := url.Parse(cfg.Host)
	if err := errors.Join(err, parseErr); err != nil {
		t.Fatal(err)
	}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: transport, FlushInterval: -1}

	hang, release := context.WithCancel(t.Context())
	defer release()
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := requests.Add(1)
		<-hang.Done()
		if n <= 2 {
			http.Error(w, "timeout", http.StatusGatewayTimeout)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { proxy.CloseClientConnections(); proxy.Close() })

	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	t.Setenv(envCurrentOnly, "true")
	f := testFlags(t, server.Namespace(t))
	f.kubeconfig = envtestx.Kubeconfig(t, &rest.Config{Host: proxy.URL})
	f.controllers = "cephclient"
	start(t, f)

	eventually(t, "alive but not ready", func() error {
		alive, _, err := get(t.Context(), http.DefaultClient, "http://"+f.health+"/healthz", "")
		ready, _, _ := get(t.Context(), http.DefaultClient, "http://"+f.health+"/readyz", "")
		if requests.Load() == 0 || alive != http.StatusOK || ready != http.StatusServiceUnavailable {
			return errors.Join(err, fmt.Errorf("healthz: %d, readyz: %d", alive, ready))
		}
		return nil
	})

	release()
	waitReady(t, f)
}

func TestOnlyAnUnavailableAPIServerIsAwaited(t *testing.T) {
	for err, want := range map[error]bool{
		apierrors.NewTooManyRequests("busy", 1):                    true,
		fmt.Errorf("reading: %w", context.DeadlineExceeded):        true,
		&url.Error{Err: errors.New("TLS handshake timeout")}:       true,
		apierrors.NewForbidden(schema.GroupResource{}, "a", nil):   false,
		fmt.Errorf("%w: %w", errRunning, context.DeadlineExceeded): false, // workers of the last manager may still act
		errLease: false,
		nil:      false,
	} {
		if got := unavailable(err); got != want {
			t.Errorf("unavailable(%v) = %t, want %t", err, got, want)
		}
	}
}

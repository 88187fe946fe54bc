package operator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/cache"
)

// probes serves /healthz and /readyz for as long as the process runs. A manager would serve them only once it
// has started, so the kubelet would kill an operator that is waiting for the API server.
type probes struct {
	// cache is the current manager's cache, or nil.
	cache atomic.Pointer[cache.Cache]
}

// serve listens on address, unless that is "0".
func (p *probes) serve(address string) (stop func() error, err error) {
	if address == "0" || address == "" {
		return func() error { return nil }, nil
	}

	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("serving the health probes: %w", err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/readyz", p.ready)

	server := &http.Server{Handler: mux, ReadHeaderTimeout: 30 * time.Second}
	go func() { _ = server.Serve(listener) }() // if it fails, so does the liveness probe
	return server.Close, nil
}

// ready checks that the caches have synced. Standby replicas also sync, and so become ready.
func (p *probes) ready(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 200*time.Millisecond)
	defer cancel()
	if c := p.cache.Load(); c == nil || !(*c).WaitForCacheSync(ctx) {
		http.Error(w, "the caches have not synced yet", http.StatusServiceUnavailable)
	}
}

// errRunning marks the error of a manager that had already started. Such an error is never retried in the same process,
// because the manager's workers may still be running.
var errRunning = errors.New("running")

// unavailable reports whether the API server was too slow or too busy to answer, as opposed to refusing.
func unavailable(err error) bool {
	_, noResponse := errors.AsType[*url.Error](err)
	status, answered := errors.AsType[*apierrors.StatusError](err)
	busy := answered && (status.Status().Code >= http.StatusInternalServerError || apierrors.IsTooManyRequests(err))
	return !errors.Is(err, errRunning) && (noResponse || busy || errors.Is(err, context.DeadlineExceeded))
}

// awaitAPIServer repeats try for as long as it fails because the API server is unavailable, or until ctx is done.
func awaitAPIServer(ctx context.Context, log logr.Logger, try func() error) error {
	for pause := time.Second; ; pause = min(2*pause, 30*time.Second) {
		err := try()
		if !unavailable(err) {
			return err
		}

		log.Error(err, "waiting for the API server")
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

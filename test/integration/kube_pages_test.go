package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestLongListsAreReadInPages(t *testing.T) {
	const total = 510 // more than one page
	ns := server.Namespace(t)
	admin := server.Client(t, clientgoscheme.Scheme)
	labels := map[string]string{"app": "a"}
	for i := range total {
		must(t, admin.Create(t.Context(), &corev1.ConfigMap{Namespace: ns, Name: fmt.Sprint("m", i), Labels: labels}))
	}
	must(t, admin.Create(t.Context(), &corev1.ConfigMap{Namespace: ns, Name: "other"}))

	// The transport counts the requests for pages after the first, and can fail them. It refuses streamed lists, so
	// that the cache reads pages too.
	var laterPages atomic.Int32
	var failLaterPages atomic.Bool
	cfg := rest.CopyConfig(server.Config(t))
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if q := r.URL.Query(); q.Has("sendInitialEvents") || q.Has("continue") && failLaterPages.Load() {
				return nil, errors.New("not served")
			} else if q.Has("continue") {
				laterPages.Add(1)
			}
			return next.RoundTrip(r)
		})
	})
	live, err := client.New(cfg, client.Options{})
	must(t, err)

	selected := []client.ListOption{client.InNamespace(ns), client.MatchingLabels(labels)}
	count := func(from client.Reader) (int, error) {
		list, err := kube.List(t.Context(), from, &corev1.ConfigMapList{}, selected...)
		return len(list.Items), err
	}
	readers := map[string]func() (int, error){
		"List": func() (int, error) { return count(kube.Paged(live)) },
		"Each": func() (n int, err error) {
			err = kube.Each(t.Context(), live, &corev1.ConfigMapList{}, func(*corev1.ConfigMap) { n++ }, selected...)
			return n, err
		},
		"the cache": func() (int, error) {
			opts := kube.CacheOptions(kube.CacheConfig{Namespaces: []string{ns}})
			store, err := cache.New(cfg, opts)
			must(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() { _ = store.Start(ctx) }()
			store.WaitForCacheSync(ctx)
			return count(store)
		},
	}

	for name, read := range readers {
		if n, err := read(); err != nil || n != total || laterPages.Swap(0) != 1 {
			t.Errorf("%s did not read %d objects in two pages: %d, %v", name, total, n, err)
		}
	}

	// If a later page fails, the whole read must fail.
	failLaterPages.Store(true)
	for _, name := range []string{"List", "Each"} {
		if _, err := readers[name](); err == nil {
			t.Errorf("%s succeeds with only the first page, want an error", name)
		}
	}
}

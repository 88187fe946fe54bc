package integration

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Many event handlers on one informer of the operator's cache do not each cost goroutines, and each still gets all
// events.
func TestHandlersShareAListener(t *testing.T) {
	const handlers = 500
	ns := server.Namespace(t)
	admin := server.Client(t, clientgoscheme.Scheme)
	secret := &corev1.Secret{Namespace: ns, Name: "early"}
	must(t, admin.Create(t.Context(), secret))

	secrets, err := cache.New(server.Config(t), kube.CacheOptions(kube.CacheConfig{Namespaces: []string{ns}}))
	must(t, err)
	go func() { _ = secrets.Start(t.Context()) }()
	secrets.WaitForCacheSync(t.Context())
	informer, err := secrets.GetInformer(t.Context(), &corev1.Secret{})
	must(t, err)

	var added, updated, deleted atomic.Int32
	before := runtime.NumGoroutine()
	for range handlers {
		registration, err := informer.AddEventHandlerWithOptions(toolscache.ResourceEventHandlerFuncs{
			AddFunc:    func(any) { added.Add(1) },
			UpdateFunc: func(_, _ any) { updated.Add(1) },
			DeleteFunc: func(any) { deleted.Add(1) },
		}, toolscache.HandlerOptions{})
		must(t, err)
		<-registration.HasSyncedChecker().Done()
	}

	if added.Load() != handlers {
		t.Errorf("%d of %d handlers were told of the existing object, want all", added.Load(), handlers)
	}
	if more := runtime.NumGoroutine() - before; more >= handlers {
		t.Errorf("%d handlers started %d goroutines, want fewer than one each", handlers, more)
	}

	secret.Labels = map[string]string{"changed": "true"}
	must(t, admin.Update(t.Context(), secret))
	must(t, admin.Delete(t.Context(), secret))
	err = wait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		return updated.Load() == handlers && deleted.Load() == handlers, nil
	})
	if err != nil {
		t.Errorf("of %d handlers, %d saw the update and %d the deletion, want all", handlers, updated.Load(), deleted.Load())
	}
}

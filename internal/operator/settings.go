package operator

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"sync"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/settings"
)

// operatorSettings reads the settings ConfigMap. It uses a dedicated cache because users create
// the ConfigMap, so it lacks the owned label.
type operatorSettings struct {
	key   types.NamespacedName
	cache cache.Cache
	log   logr.Logger

	mu   sync.Mutex
	memo *settingsMemo
}

// settingsMemo caches the last result, so that each change is parsed and logged once.
type settingsMemo struct {
	// version is the ConfigMap's UID and resourceVersion, or "" if it does not exist.
	version  string
	value    settings.Settings
	problems []settings.Problem
}

// newOperatorSettings adds the cache of the ConfigMap to a manager.
func newOperatorSettings(mgr ctrl.Manager, namespace string) (*operatorSettings, error) {
	reader := &operatorSettings{
		key: types.NamespacedName{Namespace: namespace, Name: settings.ConfigMap},
		log: mgr.GetLogger().WithName("settings"),
	}

	opts := kube.CacheOptions(kube.CacheConfig{})
	opts.HTTPClient = mgr.GetHTTPClient()
	opts.Scheme = mgr.GetScheme()
	opts.Mapper = mgr.GetRESTMapper()
	opts.DefaultNamespaces = map[string]cache.Config{namespace: {FieldSelector: fields.OneTermEqualSelector("metadata.name", settings.ConfigMap)}}

	var err error
	reader.cache, err = cache.New(mgr.GetConfig(), opts)
	if err != nil {
		return nil, fmt.Errorf("creating a cache of the operator's settings: %w", err)
	}

	if err := mgr.Add(reader.cache); err != nil {
		return nil, fmt.Errorf("adding a cache of the operator's settings: %w", err)
	}
	return reader, nil
}

// Get returns the settings as they are now. A ConfigMap that does not exist means
// the defaults; one that cannot be read is an error.
func (s *operatorSettings) Get(ctx context.Context) (settings.Settings, error) {
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, s.cache, s.key)
	if err != nil {
		return settings.Settings{}, fmt.Errorf("reading the operator's settings: %w", err)
	}
	return s.parsed(cm), nil
}

// parsed parses cm, which may be nil, and logs new problems. Values are not logged, except for an
// invalid enum value quoted in a problem.
func (s *operatorSettings) parsed(cm *corev1.ConfigMap) settings.Settings {
	version := ""
	var data map[string]string
	if cm != nil {
		version = string(cm.UID) + "/" + cm.ResourceVersion
		data = cm.Data
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.memo != nil && s.memo.version == version {
		return s.memo.value
	}

	value, problems := settings.Parse(settings.Merge(data, environment()))
	if s.memo == nil || !reflect.DeepEqual(problems, s.memo.problems) {
		for _, p := range problems {
			s.log.Info("a setting has no effect", "configMap", s.key.String(), "key", p.Key, "why", p.Message)
		}
	}
	s.memo = &settingsMemo{version, value, problems}
	return value
}

func environment() map[string]string {
	env := map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	return env
}

// OnChange watches the ConfigMap. At startup and on every change, it updates the log level and
// calls changed with the parsed settings and raw data.
func (s *operatorSettings) OnChange(ctx context.Context, level *slog.LevelVar, changed func(value settings.Settings, data map[string]string)) error {
	informer, err := s.cache.GetInformer(ctx, &corev1.ConfigMap{}, cache.BlockUntilSynced(false))
	if err != nil {
		return fmt.Errorf("watching the operator's settings: %w", err)
	}

	notify := func(cm *corev1.ConfigMap) {
		value := s.parsed(cm)
		setLevel(level, value.LogLevel)
		var data map[string]string
		if cm != nil {
			data = cm.Data
		}
		changed(value, data)
	}

	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { ifConfigMap(obj, notify) },
		UpdateFunc: func(_, obj any) { ifConfigMap(obj, notify) },
		DeleteFunc: func(any) { notify(nil) },
	})
	if err != nil {
		return fmt.Errorf("watching the operator's settings: %w", err)
	}
	return nil
}

func ifConfigMap(obj any, f func(*corev1.ConfigMap)) {
	if cm, ok := obj.(*corev1.ConfigMap); ok {
		f(cm)
	}
}

// setLevel sets level to word, the log level in the settings. If word is the default, ROOK_LOG_LEVEL in the environment takes precedence.
func setLevel(level *slog.LevelVar, word string) {
	if env := os.Getenv("ROOK_LOG_LEVEL"); env != "" && word == settings.Default().LogLevel {
		word = env
	}
	level.Set(levelOf(word))
}

// Source enqueues every key of a controller when the settings change.
func (s *operatorSettings) Source(c client.Client, def kit.Definition) source.Source {
	return source.Kind(s.cache, &corev1.ConfigMap{},
		handler.TypedEnqueueRequestsFromMapFunc(func(ctx context.Context, _ *corev1.ConfigMap) []reconcile.Request {
			keys, err := def.Keys(ctx, c, c.Scheme())
			if err != nil {
				s.log.Error(err, "listing the objects to reconcile", "controller", def.Options.Name)
			}

			var reqs []reconcile.Request
			for _, key := range keys {
				reqs = append(reqs, reconcile.Request{NamespacedName: key})
			}
			return reqs
		}),
		predicate.TypedFuncs[*corev1.ConfigMap]{UpdateFunc: func(e event.TypedUpdateEvent[*corev1.ConfigMap]) bool {
			return !reflect.DeepEqual(e.ObjectOld.Data, e.ObjectNew.Data)
		}},
	)
}

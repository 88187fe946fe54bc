// Package store reads and writes the ceph-csi-config ConfigMap. Reads use a dedicated cache. A
// write patches one of the two files, so it cannot affect the other file or keys added by users.
//
// Callers decide the content; the store only enforces optimistic concurrency. The package also has
// the cache indexes and the publication times that the CSI controllers share.
package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Field owners of the two files.
const (
	configOwner  = kube.FieldOwner + "-csi-config"
	mappingOwner = kube.FieldOwner + "-csi-mapping"
)

// Store gives access to the ConfigMap ceph-csi-config of every namespace.
type Store struct {
	cache  cache.Cache // for events; nil if made by Direct
	reader client.Reader
	live   client.Reader

	mu     sync.Mutex
	parsed map[string]parsed // the last result of Files by namespace, which only saves parsing again
}

// parsed is the result of Read for one version of a ConfigMap.
type parsed struct {
	version string // "UID/resourceVersion"
	files   Files
	err     error
}

// Files is what the ConfigMap of a namespace holds.
type Files struct {
	// Exists reports whether there is a ConfigMap; Version is its resourceVersion.
	Exists  bool
	Version string
	// Config is the parsed config.json and Text its raw content.
	Config clusterconfig.File
	Text   string
	// Broken is why config.json cannot be read, or nil. Config is empty then.
	Broken error
	// Mapping is the raw cluster-mapping.json; HasMapping is true if the key exists.
	Mapping    string
	HasMapping bool
	// Ours are the cluster IDs of the records that belong to ClientProfiles, from names.ClientProfilesAnnotation. Other
	// records belong to the user or to Rook.
	Ours []string
}

// New creates a store and adds its cache to a manager. namespaces limits it; none means all. The
// cache holds the data of ceph-csi-config and, of all other ConfigMaps, the metadata only.
func New(mgr ctrl.Manager, namespaces ...string) (*Store, error) {
	opts := cache.Options{
		HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper(),
		DefaultTransform: slim,
	}
	if len(namespaces) > 0 {
		opts.DefaultNamespaces = map[string]cache.Config{}
		for _, ns := range namespaces {
			opts.DefaultNamespaces[ns] = cache.Config{}
		}
	}

	configMaps, err := cache.New(mgr.GetConfig(), opts)
	if err != nil {
		return nil, fmt.Errorf("creating the ConfigMap cache: %w", err)
	}
	if err := mgr.Add(configMaps); err != nil {
		return nil, fmt.Errorf("adding a cache of ConfigMaps: %w", err)
	}
	return &Store{cache: configMaps, reader: configMaps, live: mgr.GetAPIReader(), parsed: map[string]parsed{}}, nil
}

// Direct returns an uncached store that emits no events, for one-off reconciles.
func Direct(c, live client.Reader) *Store {
	return &Store{reader: c, live: live, parsed: map[string]parsed{}}
}

// slim drops what is never read from the cache.
func slim(in any) (any, error) {
	cm, ok := in.(*corev1.ConfigMap)
	if !ok {
		return in, nil
	}
	cm.ManagedFields = nil
	if cm.Name != clusterconfig.ConfigMapName {
		cm.Data = nil
		cm.BinaryData = nil
	}
	return cm, nil
}

// Source maps ConfigMap changes to reconcile requests. keys receives every ConfigMap, with
// metadata only except for ceph-csi-config.
func (s *Store) Source(keys func(ctx context.Context, cm *corev1.ConfigMap) []types.NamespacedName) source.Source {
	return source.Kind(s.cache, &corev1.ConfigMap{}, handler.TypedEnqueueRequestsFromMapFunc(func(ctx context.Context, cm *corev1.ConfigMap) []reconcile.Request {
		var reqs []reconcile.Request
		for _, key := range keys(ctx, cm) {
			reqs = append(reqs, reconcile.Request{NamespacedName: key})
		}
		return reqs
	}))
}

// RecordSource maps config.json changes to reconcile requests. keys receives the cluster IDs of
// changed records, or all=true if the ConfigMap was created or deleted, or the file is or was
// unparsable. This avoids reconciling every profile of a namespace on each write.
func (s *Store) RecordSource(keys func(ctx context.Context, namespace string, ids []string, all bool) []types.NamespacedName) source.Source {
	enqueue := func(ctx context.Context, namespace string, ids []string, all bool, q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
		for _, key := range keys(ctx, namespace, ids, all) {
			q.Add(reconcile.Request{NamespacedName: key})
		}
	}
	enqueueAll := func(ctx context.Context, cm *corev1.ConfigMap, q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
		if cm.Name == clusterconfig.ConfigMapName {
			enqueue(ctx, cm.Namespace, nil, true, q)
		}
	}

	return source.Kind(s.cache, &corev1.ConfigMap{}, handler.TypedFuncs[*corev1.ConfigMap, reconcile.Request]{
		CreateFunc: func(ctx context.Context, e event.TypedCreateEvent[*corev1.ConfigMap], q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
			enqueueAll(ctx, e.Object, q)
		},
		DeleteFunc: func(ctx context.Context, e event.TypedDeleteEvent[*corev1.ConfigMap], q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
			enqueueAll(ctx, e.Object, q)
		},
		UpdateFunc: func(ctx context.Context, e event.TypedUpdateEvent[*corev1.ConfigMap], q workqueue.TypedRateLimitingInterface[reconcile.Request]) {
			if e.ObjectNew.Name != clusterconfig.ConfigMapName {
				return
			}

			before, beforeErr := clusterconfig.Parse(e.ObjectOld.Data[clusterconfig.ConfigKey])
			after, err := clusterconfig.Parse(e.ObjectNew.Data[clusterconfig.ConfigKey])
			if beforeErr != nil || err != nil {
				enqueueAll(ctx, e.ObjectNew, q)
				return
			}
			enqueue(ctx, e.ObjectNew.Namespace, clusterconfig.Differing(before, after), false, q)
		},
	})
}

// Get reads the ConfigMap of a namespace from the cache.
func (s *Store) Get(ctx context.Context, namespace string) (*corev1.ConfigMap, bool, error) {
	cm := &corev1.ConfigMap{}
	found, err := kube.Get(ctx, s.reader, types.NamespacedName{Namespace: namespace, Name: clusterconfig.ConfigMapName}, cm)
	if err != nil {
		return nil, false, fmt.Errorf("reading the drivers' configuration: %w", err)
	}
	return cm, found, nil
}

// Files reads both files of a namespace. A file that cannot be read is not an
// error of Files: it is in Broken.
func (s *Store) Files(ctx context.Context, namespace string) (Files, error) {
	cm, found, err := s.Get(ctx, namespace)
	if err != nil || !found {
		return Files{}, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	version := string(cm.UID) + "/" + cm.ResourceVersion
	if memo, ok := s.parsed[namespace]; ok && memo.version == version {
		return memo.files, memo.err
	}

	memo := parsed{version: version}
	memo.files, memo.err = Read(cm)
	s.parsed[namespace] = memo
	return memo.files, memo.err
}

// Read reads the files of a ConfigMap.
func Read(cm *corev1.ConfigMap) (Files, error) {
	files := Files{Exists: true, Version: cm.ResourceVersion, Text: cm.Data[clusterconfig.ConfigKey]}
	files.Mapping, files.HasMapping = cm.Data[clusterconfig.MappingKey]
	files.Config, files.Broken = clusterconfig.Parse(files.Text)
	if text, ok := cm.Annotations[names.ClientProfilesAnnotation]; ok {
		if err := json.Unmarshal([]byte(text), &files.Ours); err != nil {
			return Files{}, fmt.Errorf("reading annotation %s of ConfigMap %s/%s: %w", names.ClientProfilesAnnotation, cm.Namespace, cm.Name, err)
		}
	}
	return files, nil
}

// WriteConfig writes config.json and the list Files.Ours. version is the resourceVersion that was read, or "" if there
// was no ConfigMap. If the ConfigMap has changed or appeared since, the error is Conflict or AlreadyExists, and the
// caller must read and decide again. It must be called from an action.
func WriteConfig(ctx context.Context, namespace, version, text string, ours []string) error {
	encoded, _ := json.Marshal(append([]string{}, ours...)) // a list of strings, and never null
	return write(ctx, namespace, version, clusterconfig.ConfigKey, text, configOwner, map[string]string{names.ClientProfilesAnnotation: string(encoded)})
}

// WriteMapping writes cluster-mapping.json, under the same condition.
func WriteMapping(ctx context.Context, namespace, version, text string) error {
	return write(ctx, namespace, version, clusterconfig.MappingKey, text, mappingOwner, nil)
}

// write sets one file and leaves the other as it is.
func write(ctx context.Context, namespace, version, key, text, owner string, annotations map[string]string) error {
	from := Empty(namespace)
	from.ResourceVersion = version
	patch := kit.Edit("", from, func(cm *corev1.ConfigMap) {
		cm.Labels = map[string]string{names.OwnedLabel: "true"}
		cm.Annotations = annotations
		cm.Data = map[string]string{key: text}
	})
	patch.FieldOwner = owner
	if version == "" {
		patch.From = nil // creates the ConfigMap
	}

	if err := kit.Write(ctx, patch); err != nil {
		return fmt.Errorf("writing %s of ConfigMap %s/%s: %w", key, namespace, clusterconfig.ConfigMapName, err)
	}
	return nil
}

// IsNamespaceTerminating reports whether a write failed because its namespace is being deleted.
func IsNamespaceTerminating(err error) bool {
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return true
	}
	status, ok := errors.AsType[*apierrors.StatusError](err)
	return apierrors.IsNotFound(err) && ok && status.Status().Details != nil && status.Status().Details.Kind == "namespaces"
}

// Empty returns a placeholder primary resource for a namespace without the ConfigMap.
func Empty(namespace string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Name: clusterconfig.ConfigMapName, Namespace: namespace}
}

// Live reads the data of any ConfigMap, such as an image set, from the API server, and reports whether it exists. The
// cache has no data of such ConfigMaps.
func (s *Store) Live(ctx context.Context, key types.NamespacedName) (map[string]string, bool, error) {
	cm := &corev1.ConfigMap{}
	found, err := kube.Get(ctx, s.live, key, cm)
	return cm.Data, found, err
}

package kube

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// NewMapper returns a RESTMapper that asks the API server for a kind when it is first
// needed, for all clients of a process.
func NewMapper(cfg *rest.Config) (meta.RESTMapper, error) {
	httpClient, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("creating the discovery client: %w", err)
	}
	mapper, err := apiutil.NewDynamicRESTMapper(cfg, httpClient)
	if err != nil {
		return nil, fmt.Errorf("creating the REST mapper: %w", err)
	}
	return NewCachingMapper(mapper), nil
}

// NewCachingMapper memoizes m's mappings: caches look one up on every read, and m scans all kinds
// each time. Misses are not cached, because the CRD may be installed later.
func NewCachingMapper(m meta.RESTMapper) meta.RESTMapper { return &cachingMapper{RESTMapper: m} }

type cachingMapper struct {
	meta.RESTMapper
	known sync.Map // from mappingKey to *meta.RESTMapping
}

type mappingKey struct {
	kind     schema.GroupKind
	versions string
}

// RESTMapping implements meta.RESTMapper.
func (r *cachingMapper) RESTMapping(gk schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	key := mappingKey{gk, strings.Join(versions, ",")}
	if mapping, ok := r.known.Load(key); ok {
		return mapping.(*meta.RESTMapping), nil
	}

	mapping, err := r.RESTMapper.RESTMapping(gk, versions...)
	if err == nil {
		r.known.Store(key, mapping)
	}
	return mapping, err
}

// Served returns a function that asks API discovery, bypassing all caches, whether a kind exists.
func Served(cfg *rest.Config) func(schema.GroupVersionKind) (bool, error) {
	return func(gvk schema.GroupVersionKind) (bool, error) {
		c, err := discovery.NewDiscoveryClientForConfig(cfg)
		if err != nil {
			return false, fmt.Errorf("creating the discovery client: %w", err)
		}
		list, err := c.ServerResourcesForGroupVersion(gvk.GroupVersion().String())
		if err != nil {
			return false, client.IgnoreNotFound(err)
		}
		return slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Kind == gvk.Kind }), nil
	}
}

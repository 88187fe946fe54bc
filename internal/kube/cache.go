package kube

import (
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
)

// Selected is a kind of which the cache holds only some objects.
type Selected struct {
	Object client.Object
	// Label and Field select the objects; nil selects all.
	Label labels.Selector
	Field fields.Selector
}

// CacheConfig selects the objects to cache.
type CacheConfig struct {
	// Namespaces limits the cache; empty means all namespaces.
	Namespaces []string
	// OwnedOnly lists common kinds (Secrets, ConfigMaps, Deployments, Pods) for which only objects
	// with names.OwnedLabel are cached.
	OwnedOnly []client.Object
	// Selected lists other kinds, with custom selectors.
	Selected []Selected
	// Strip, if set, removes unused fields from each object before it is cached. It may be called
	// again for the same object, and must then leave its slices and maps alone.
	Strip func(obj client.Object)
}

// OwnedSelector selects the objects that the operator applied or created.
func OwnedSelector() labels.Selector {
	return labels.SelectorFromSet(labels.Set{names.OwnedLabel: "true"})
}

// CacheOptions returns manager cache options that apply the config's selectors, strip managedFields, and store
// the equal parts of similar objects once.
func CacheOptions(config CacheConfig) cache.Options {
	compactor := &compactor{strip: config.Strip}
	opts := cache.Options{DefaultTransform: compactor.transform, NewInformer: compactor.newInformer, ByObject: map[client.Object]cache.ByObject{}}
	if len(config.Namespaces) > 0 {
		opts.DefaultNamespaces = map[string]cache.Config{}
		for _, ns := range config.Namespaces {
			opts.DefaultNamespaces[ns] = cache.Config{}
		}
	}

	for _, s := range config.Selected {
		opts.ByObject[s.Object] = cache.ByObject{Label: s.Label, Field: s.Field}
	}
	for _, obj := range config.OwnedOnly {
		opts.ByObject[obj] = cache.ByObject{Label: OwnedSelector()}
	}
	return opts
}

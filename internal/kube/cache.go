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
	// Keep, if set, may strip unused fields (a large status, container images) from each object
	// before it is cached.
	Keep func(obj client.Object)
}

// CacheConfig selects the objects to cache.
type CacheConfig struct {
	// Namespaces limits the cache; empty means all namespaces.
	Namespaces []string
	// OwnedOnly lists common kinds (Secrets, ConfigMaps, Deployments, Pods) for which only objects
	// with names.OwnedLabel are cached.
	OwnedOnly []client.Object
	// Selected lists kinds with custom selectors. It takes precedence over OwnedOnly.
	Selected []Selected
}

// OwnedSelector selects the objects that the operator applied or created.
func OwnedSelector() labels.Selector {
	return labels.SelectorFromSet(labels.Set{names.OwnedLabel: "true"})
}

// CacheOptions returns manager cache options that apply c's selectors and strip managedFields.
func CacheOptions(c CacheConfig) cache.Options {
	opts := cache.Options{
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject:         map[client.Object]cache.ByObject{},
	}
	if len(c.Namespaces) > 0 {
		opts.DefaultNamespaces = map[string]cache.Config{}
		for _, ns := range c.Namespaces {
			opts.DefaultNamespaces[ns] = cache.Config{}
		}
	}
	special := map[string]bool{}
	for _, s := range c.Selected {
		special[typeOf(s.Object)] = true
		by := cache.ByObject{Label: s.Label, Field: s.Field}
		if s.Keep != nil {
			by.Transform = func(in any) (any, error) {
				if obj, ok := in.(client.Object); ok {
					obj.SetManagedFields(nil)
					s.Keep(obj)
				}
				return in, nil
			}
		}
		opts.ByObject[s.Object] = by
	}
	for _, obj := range c.OwnedOnly {
		if !special[typeOf(obj)] {
			opts.ByObject[obj] = cache.ByObject{Label: OwnedSelector()}
		}
	}
	return opts
}

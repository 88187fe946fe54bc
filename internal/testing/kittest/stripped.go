package kittest

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube/cached"
)

// Stripped returns a client whose reads lack the fields that the operator's cache omits.
func Stripped(c client.Client) client.Client {
	// A Store strips each version of an object only once.
	if inMemory, ok := c.(*storeClient); ok {
		reader := *inMemory
		reader.strips = true
		return &reader
	}
	return stripped{c}
}

type stripped struct{ client.Client }

// Get implements client.Reader.
func (s stripped) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	err := s.Client.Get(ctx, key, obj, opts...)
	if err == nil {
		cached.Strip(obj)
	}
	return err
}

// List implements client.Reader.
func (s stripped) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := s.Client.List(ctx, list, opts...); err != nil {
		return err
	}
	return stripItems(list)
}

func stripItems(list client.ObjectList) error {
	return meta.EachListItem(list, func(item runtime.Object) error {
		cached.Strip(item.(client.Object))
		return nil
	})
}

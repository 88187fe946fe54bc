package kube

import (
	"context"
	"fmt"
	"path"
	"reflect"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
)

// Unreadable reports whether package lenient has removed fields from obj, because they do not decode or are too large.
// Lists contain such objects, with their names and all remaining fields. Never plan from such an object, and never
// conclude from it that something is unused: the reference may be in a removed field.
func Unreadable(obj client.Object) bool {
	return obj.GetAnnotations()[names.UnreadableAnnotation] != ""
}

type acceptKey struct{}

// AcceptUnreadable returns a context in which CheckReadable accepts Unreadable objects, and so does a GuardedReader.
func AcceptUnreadable(ctx context.Context) context.Context {
	return context.WithValue(ctx, acceptKey{}, true)
}

// CheckReadable returns an error that names the object and the field if obj is Unreadable.
func CheckReadable(ctx context.Context, obj client.Object) error {
	if !Unreadable(obj) || ctx.Value(acceptKey{}) != nil {
		return nil
	}
	kind := reflect.TypeOf(obj).Elem().Name()
	name := path.Join(obj.GetNamespace(), obj.GetName())
	return fmt.Errorf("%s %s is invalid: %s", kind, name, obj.GetAnnotations()[names.UnreadableAnnotation])
}

type requireKey struct{}

// RequireReadable returns a context in which the List of a GuardedReader fails if its result has an Unreadable object in namespace.
func RequireReadable(ctx context.Context, namespace string) context.Context {
	return context.WithValue(ctx, requireKey{}, namespace)
}

// GuardedReader returns a reader whose Get fails for an Unreadable object. Its List returns such objects, unless the
// context comes from RequireReadable.
func GuardedReader(r client.Reader) client.Reader { return guardedReader{r} }

type guardedReader struct{ client.Reader }

// Get implements client.Reader.
func (g guardedReader) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if err := g.Reader.Get(ctx, key, obj, opts...); err != nil {
		return err
	}
	return CheckReadable(ctx, obj)
}

// List implements client.Reader.
func (g guardedReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	namespace, required := ctx.Value(requireKey{}).(string)
	if err := g.Reader.List(ctx, list, opts...); err != nil || !required {
		return err
	}
	return meta.EachListItem(list, func(item runtime.Object) error {
		if obj, ok := item.(client.Object); ok && obj.GetNamespace() == namespace {
			return CheckReadable(ctx, obj)
		}
		return nil
	})
}

// GuardedClient is GuardedReader for a client.
func GuardedClient(c client.Client) client.Client { return guardedClient{c} }

type guardedClient struct{ client.Client }

// Get implements client.Reader.
func (g guardedClient) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	return guardedReader{g.Client}.Get(ctx, key, obj, opts...)
}

// List implements client.Reader.
func (g guardedClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return guardedReader{g.Client}.List(ctx, list, opts...)
}

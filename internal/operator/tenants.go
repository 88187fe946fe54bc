package operator

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
)

// tenantKinds returns the kinds that applications create in their own namespaces. With the optional
// role in deploy/bucket-claims.yaml, they are watched in all namespaces, whatever the scope.
func tenantKinds() []client.Object {
	return []client.Object{&bucketv1alpha1.ObjectBucketClaim{}, &cephv1.CephObjectStoreUser{}, &cephv1.CephBucketTopic{}, &cephv1.CephBucketNotification{}}
}

// cacheTenants extends a cache to the tenantKinds of all namespaces.
func (p *process) cacheTenants(opts *cache.Options, s scope) error {
	if !s.servesTenants {
		return nil
	}

	for _, obj := range tenantKinds() {
		_, err := p.live.IsObjectNamespaced(obj)
		if meta.IsNoMatchError(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("looking for the kind %s: %w", kit.KindOf(obj), err)
		}
		opts.ByObject[obj] = cache.ByObject{Namespaces: map[string]cache.Config{cache.AllNamespaces: {}}}
	}
	return nil
}

// withoutClaims is for an operator that may not watch bucket claims, whose caches would then never sync. It adds the kinds
// of objectbucket.io to missing, and removes the controllers that require them from list.
func withoutClaims(list []entry, missing []schema.GroupVersionKind) ([]entry, []schema.GroupVersionKind) {
	for _, kind := range []string{"ObjectBucketClaim", "ObjectBucket"} {
		missing = append(slices.Clip(missing), bucketv1alpha1.SchemeGroupVersion.WithKind(kind))
		list = slices.DeleteFunc(list, func(e entry) bool {
			required, _ := e.Kinds()
			return slices.ContainsFunc(required, func(obj kit.Object) bool { return kit.KindOf(obj) == kind })
		})
	}
	return list, missing
}

// tenantClient is the cached client of an operator that serves tenants outside its scope.
type tenantClient struct {
	client.Client
	live  client.Reader
	scope scope
}

// Get reads the Secrets and ConfigMaps of tenants live, since they cannot be watched. It hides users
// and topics of clusters outside the scope, which may belong to another operator.
func (c tenantClient) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if slices.Contains(c.scope.namespaces, key.Namespace) {
		return c.Client.Get(ctx, key, obj, opts...)
	}

	switch obj.(type) {
	case *corev1.Secret:
		return c.live.Get(ctx, key, obj, opts...)
	case *corev1.ConfigMap:
		// The ConfigMaps of a CSI-only namespace are in the cache.
		if !slices.Contains(c.scope.csiOnly, key.Namespace) {
			return c.live.Get(ctx, key, obj, opts...)
		}
	case *cephv1.CephObjectStoreUser, *cephv1.CephBucketTopic:
		if err := c.Client.Get(ctx, key, obj, opts...); err != nil {
			return err
		}
		if !slices.Contains(c.scope.namespaces, child.ClusterNamespace(obj)) {
			return apierrors.NewNotFound(schema.GroupResource{Resource: kit.KindOf(obj)}, key.Name)
		}
		return nil
	}
	return c.Client.Get(ctx, key, obj, opts...)
}

package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
)

var scheme = sync.OnceValue(func() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(cephv1.AddToScheme(s))
	utilruntime.Must(bucketv1alpha1.AddToScheme(s))
	return s
})

// tenantKinds are the custom resources that applications create.
var tenantKinds = map[string]runtime.Object{
	"ObjectBucketClaim":      &bucketv1alpha1.ObjectBucketClaim{},
	"CephObjectStoreUser":    &cephv1.CephObjectStoreUser{},
	"CephBucketTopic":        &cephv1.CephBucketTopic{},
	"CephBucketNotification": &cephv1.CephBucketNotification{},
}

// IsTenantKind reports whether a kind is a custom resource that applications create.
func IsTenantKind(kind string) bool { return tenantKinds[kind] != nil }

// Decoder returns a decoder that reads saved resources as the operator does.
var Decoder = sync.OnceValue(func() *lenient.Decoder {
	return lenient.New(scheme(), []string{cephv1.SchemeGroupVersion.Group, bucketGroup}, slices.Collect(maps.Values(tenantKinds))...)
})

// Decode converts a saved object to its Go type, and tolerates the invalid values that the operator tolerates.
func Decode(saved *unstructured.Unstructured, into any) error {
	raw, err := saved.MarshalJSON()
	if err != nil {
		return err
	}
	return json.Unmarshal(Decoder().Repair(raw), into)
}

// CephKinds returns the kinds of the group ceph.rook.io, sorted.
var CephKinds = sync.OnceValue(func() (kinds []string) {
	for kind := range scheme().KnownTypes(cephv1.SchemeGroupVersion) {
		if scheme().Recognizes(cephv1.SchemeGroupVersion.WithKind(kind + "List")) {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
})

// Generations returns the generation of each ceph.rook.io resource of the cluster in a namespace, by its UID. The result changes
// whenever one of their specs does, and so shows that a backup has become outdated.
func Generations(ctx context.Context, cache client.Reader, namespace string) (map[types.UID]int64, error) {
	generations := map[types.UID]int64{}
	for _, kind := range CephKinds() {
		if kind == "CephCOSIDriver" { // it belongs to the operator
			continue
		}

		empty, err := scheme().New(cephv1.SchemeGroupVersion.WithKind(kind))
		if err != nil {
			return nil, err
		}
		objects, err := kube.Objects(ctx, cache, scheme(), empty.(client.Object), client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
		if kube.IgnoreUninstalled(err) != nil {
			return nil, fmt.Errorf("listing objects of kind %s: %w", kind, err)
		}

		for _, obj := range objects {
			generations[obj.GetUID()] = obj.GetGeneration()
		}
	}
	return generations, nil
}

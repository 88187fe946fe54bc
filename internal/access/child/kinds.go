package child

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// scheme holds the kinds of ceph.rook.io.
var scheme = sync.OnceValue(func() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(cephv1.AddToScheme(s))
	return s
})

// Kinds returns an empty object of every kind that lives in a CephCluster, sorted by kind.
func Kinds() []kit.Object {
	known := scheme().KnownTypes(cephv1.SchemeGroupVersion)
	var kinds []kit.Object
	for _, name := range slices.Sorted(maps.Keys(known)) {
		switch obj := reflect.New(known[name]).Interface().(type) {
		case *cephv1.CephCluster, *cephv1.CephCOSIDriver:
			continue // the COSI driver belongs to the operator
		case kit.Object:
			kinds = append(kinds, obj)
		}
	}
	return kinds
}

// clusterReference returns the namespace that obj's spec gives for its cluster, and whether its
// kind has such a field.
func clusterReference(obj kit.Object) (namespace string, ok bool) {
	switch o := obj.(type) {
	case *cephv1.CephObjectStoreUser:
		return o.Spec.ClusterNamespace, true
	case *cephv1.CephBucketTopic:
		return o.Spec.ObjectStoreNamespace, true
	}
	return "", false
}

// ClusterNamespace returns the namespace of the CephCluster that obj lives in.
func ClusterNamespace(obj kit.Object) string {
	namespace, _ := clusterReference(obj)
	return cmp.Or(namespace, obj.GetNamespace())
}

// Dependents declares all Kinds as dependents of their CephCluster.
func Dependents() []kit.Dependent {
	var all []kit.Dependent
	for _, kind := range Kinds() {
		_, namesItsCluster := clusterReference(kind)
		all = append(all, kit.Dependent{Object: kind, Parents: toCluster, AnyNamespace: namesItsCluster})
	}
	return all
}

// toCluster maps an object to the CephCluster whose deletion it blocks, if there is one.
func toCluster(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
	parent, blocks := Blocks(obj)
	if !blocks {
		return nil
	}
	cl, err := access.Active(ctx, cache, parent.Namespace)
	if err != nil || cl == nil {
		return nil // kit sees the failed read
	}
	return []kit.Key{client.ObjectKeyFromObject(cl)}
}

// toChildren maps an object in a cluster's namespace to the cluster's children of one kind.
func toChildren(kind kit.Object) kube.MapFunc {
	list, err := kube.NewList(scheme(), kind)
	utilruntime.Must(err)
	return func(ctx context.Context, cache client.Reader, changed kit.Object) []kit.Key {
		return kube.KeysWhere(ctx, cache, list, "", func(obj kit.Object) bool { return ClusterNamespace(obj) == changed.GetNamespace() })
	}
}

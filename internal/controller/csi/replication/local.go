package replication

import (
	"context"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/log"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file lists the pools of operator-managed clusters, to warn about
// ClientProfileReplications that name nonexistent pools.
//
// Lookups are best effort: a failure yields an unknown result, never an error.

// listTimeout limits a query to one cluster.
const listTimeout = 3 * time.Second

// LocalPools implements PoolLister for the CephClusters that the operator manages.
type LocalPools struct {
	Access access.Reader
	// Namespace is the operator namespace, which holds all connections to managed clusters.
	Namespace string
}

// Pools returns the pool names of the connection's cluster. ours is false if the operator does not
// manage it; pools is nil if it is unreachable.
func (l LocalPools) Pools(ctx context.Context, connection *csiv1.CephConnection) (pools sets.Set[string], ours bool) {
	// The operator's own connections are in its namespace, are named after the cluster's namespace, and are annotated with
	// the cluster's "namespace/name".
	namespace, _, ok := strings.Cut(connection.Annotations[names.CephClusterAnnotation], "/")
	if !ok || connection.Namespace != l.Namespace || namespace != connection.Name {
		return nil, false
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	stored, err := l.Access.Read(ctx, namespace)
	if err == nil && !stored.HasMons() {
		return nil, false // the annotation was set manually, or the cluster is gone
	}

	var list []string
	if err == nil {
		list, err = pool.New(stored.Ceph).Names(ctx)
	}
	if err != nil {
		log.FromContext(ctx).V(1).Info("the pools of a cluster are not known", "cluster", namespace, "error", err.Error())
		return nil, true
	}
	return sets.New(list...), true
}

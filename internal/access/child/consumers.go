package child

import (
	"context"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/loss"
)

// Consumers returns the resolver that finds who uses the storage of an opened cluster. For an external cluster it gets no
// RADOS objects, and so ignores NFS exports, which are the provider's concern.
func Consumers(r access.Reader, c access.Cluster) consumers.Resolver {
	resolver := consumers.Resolver{Live: r.Live, Namespace: c.Object.Namespace, OperatorNamespace: r.Operator.Namespace}
	if !c.External() {
		resolver.Objects = c.Objects
	}
	return resolver
}

// ReportLoss returns the report of what obj has lost, or nil if it has lost nothing or has accepted the loss. The report names
// the consumers of places.
func ReportLoss(ctx context.Context, r access.Reader, c access.Cluster, obj kit.Object, lost loss.List, places ...consumers.Place) (*kit.Wait, error) {
	if len(lost) == 0 {
		return nil, nil
	}
	affected, err := Consumers(r, c).Find(ctx, places...)
	return lost.Wait(obj, affected.Blockers()), err
}

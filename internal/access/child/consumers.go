package child

import (
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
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

package child

import (
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// Consumers returns the resolver for an opened cluster. The NFS exports of an external cluster are its
// provider's concern.
func Consumers(r access.Reader, c access.Cluster) consumers.Resolver {
	resolver := consumers.Resolver{Live: r.Live, Namespace: c.Object.Namespace, OperatorNamespace: r.Operator.Namespace}
	if !c.External() {
		resolver.Objects = c.Objects
	}
	return resolver
}

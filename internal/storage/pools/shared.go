package pools

import (
	"fmt"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Use is a reference to an existing pool. Omap means that the pool must be replicated.
type Use struct {
	Field, Pool string
	Omap        bool
}

// Shared returns the pools that the sharedPools of an object store or zone name.
func Shared(shared *cephv1.ObjectSharedPoolsSpec) []Use {
	const at = "spec.sharedPools."
	uses := []Use{{at + "metadataPoolName", shared.MetadataPoolName, true}, {at + "dataPoolName", shared.DataPoolName, false}}
	for i, p := range shared.PoolPlacements {
		at := fmt.Sprintf("%spoolPlacements[%d].", at, i)
		uses = append(uses, Use{at + "metadataPoolName", p.MetadataPoolName, true}, Use{at + "dataPoolName", p.DataPoolName, false},
			Use{at + "dataNonECPoolName", p.DataNonECPoolName, true})
		for j, class := range p.StorageClasses {
			uses = append(uses, Use{fmt.Sprintf("%sstorageClasses[%d].dataPoolName", at, j), class.DataPoolName, false})
		}
	}
	return slices.DeleteFunc(uses, func(u Use) bool { return u.Pool == "" })
}

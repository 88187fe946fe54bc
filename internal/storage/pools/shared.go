package pools

import (
	"fmt"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Use is a spec field that refers to an existing pool.
type Use struct {
	// Field is the field's path, and Pool its value.
	Field, Pool string
	// Omap means that the pool stores omap data. It must then be replicated, because erasure coding does not support omap.
	Omap bool
}

// Shared returns the pools that the sharedPools of an object store or zone name.
func Shared(shared *cephv1.ObjectSharedPoolsSpec) []Use {
	const at = "spec.sharedPools."
	uses := []Use{
		{Field: at + "metadataPoolName", Pool: shared.MetadataPoolName, Omap: true},
		{Field: at + "dataPoolName", Pool: shared.DataPoolName},
	}
	for i, placement := range shared.PoolPlacements {
		at := fmt.Sprintf("%spoolPlacements[%d].", at, i)
		uses = append(uses,
			Use{Field: at + "metadataPoolName", Pool: placement.MetadataPoolName, Omap: true},
			Use{Field: at + "dataPoolName", Pool: placement.DataPoolName},
			Use{Field: at + "dataNonECPoolName", Pool: placement.DataNonECPoolName, Omap: true},
		)
		for j, class := range placement.StorageClasses {
			uses = append(uses, Use{Field: fmt.Sprintf("%sstorageClasses[%d].dataPoolName", at, j), Pool: class.DataPoolName})
		}
	}
	return slices.DeleteFunc(uses, func(u Use) bool { return u.Pool == "" })
}

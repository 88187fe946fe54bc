package plan

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// HasPools reports whether resources of a kind define pools.
func HasPools(kind string) bool {
	return slices.Contains([]string{"CephBlockPool", "CephFilesystem", "CephObjectStore", "CephObjectZone"}, kind)
}

// definedPool is a pool, and the part of a resource's JSON that defines it.
type definedPool struct {
	pools.Desired
	fields map[string]any
}

// poolsOf returns the pools that a resource defines. Their fields are part of obj, so a change to them edits the resource.
func poolsOf(obj object) (all []definedPool, err error) {
	spec, _ := obj.Object["spec"].(map[string]any)
	add := func(name, field string, typed cephv1.PoolSpec, value any) {
		if fields, ok := value.(map[string]any); ok && !typed.IsEmpty() {
			all = append(all, definedPool{pools.Desired{Name: name, Field: field, Spec: typed}, fields})
		}
	}

	switch obj.GetKind() {
	case "CephBlockPool":
		var blockPool cephv1.CephBlockPool
		err = backup.Decode(obj, &blockPool)
		add(blocknames.Pool(&blockPool), "spec", blockPool.Spec.PoolSpec, spec)
	case "CephFilesystem":
		var filesystem cephv1.CephFilesystem
		err = backup.Decode(obj, &filesystem)
		add(filesystem.MetadataPoolName(), "spec.metadataPool", filesystem.Spec.MetadataPool.PoolSpec, spec["metadataPool"])
		data, _ := spec["dataPools"].([]any)
		for i, name := range filesystem.DataPoolNames() {
			add(name, fmt.Sprintf("spec.dataPools[%d]", i), filesystem.Spec.DataPools[i].PoolSpec, data[i])
		}
	default: // a store or a zone
		var storeOrZone struct {
			Spec struct{ MetadataPool, DataPool cephv1.PoolSpec }
		}
		err = backup.Decode(obj, &storeOrZone)
		metadata, data := cephv1.PoolNames(obj.GetName())
		add(data, "spec.dataPool", storeOrZone.Spec.DataPool, spec["dataPool"])
		for _, name := range metadata {
			add(name, "spec.metadataPool", storeOrZone.Spec.MetadataPool, spec["metadataPool"])
		}
	}
	return all, err
}

// KeepRedundancy edits a resource that HasPools, so that the operator does not take away redundancy that the pools have
// gained since the backup. It returns the edits, such as "spec.replicated.size: 3".
func KeepRedundancy(obj *unstructured.Unstructured, state pools.State) (edits []string, _ error) {
	// Several pools may share a spec, so the resource is decoded again for each pool, with the edits made so far.
	for i := 0; ; i++ {
		all, err := poolsOf(obj)
		if err != nil {
			return nil, err
		}
		if i >= len(all) {
			slices.Sort(edits)
			return edits, nil
		}

		for path, value := range state.KeepRedundancy(all[i].Desired) {
			if all[i].fields["parameters"] == nil {
				delete(all[i].fields, "parameters") // it may be null
			}
			if err := unstructured.SetNestedField(all[i].fields, value, strings.Split(path, ".")...); err != nil {
				return nil, err
			}
			edits = append(edits, fmt.Sprintf("%s.%s: %v", all[i].Field, path, value))
		}
	}
}

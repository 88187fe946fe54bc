package status

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// ReadPromises sets Promised. Read leaves it out, because it takes every PersistentVolume.
func (v *View) ReadPromises(ctx context.Context, p *plugin.Plugin) {
	clusterIDs, err := p.ClusterIDs(ctx, v.Cluster.Namespace)
	if err == nil {
		v.Promised = map[string]int64{}
		err = volumes.Each(ctx, p.Client, func(pv *corev1.PersistentVolume) {
			if volume, ok := volumes.Of(pv); ok && clusterIDs.Has(volume.ClusterID) {
				v.Promised[cmp.Or(volume.Attributes["dataPool"], volume.Attributes["pool"])] += pv.Spec.Capacity.Storage().Value()
			}
		})
	}
	if err != nil {
		v.Problems = append(v.Problems, "the sizes of the volumes: "+err.Error())
	}
}

// writePools lists the pools, and those that have promised more than they can hold. Most pools of a cluster share their failure
// domains, so the pools with the same outlook go together, and only the first of them says it.
func (v View) writePools(page display.Page) {
	var table []display.Row
	for _, alike := range plugin.Group(v.Pools, func(i int) string { return v.Pools[i].Recovery.String() }) {
		outlook := alike[0].Recovery.String()
		for _, p := range alike {
			table = append(table, display.Row{Cells: []string{p.Name, kit.Bytes(float64(p.Stored)), kit.Bytes(float64(p.Free)), outlook}})
			outlook = "the same"
		}
	}
	page.TableSection("Pools", display.Columns("NAME", "STORED", "USABLE", "LARGEST FAILURE DOMAIN"), table)

	var overcommitted []string
	for _, p := range v.Pools {
		if promised, room := v.Promised[p.Name], p.Stored+p.Free; promised > room {
			overcommitted = append(overcommitted, fmt.Sprintf("%s in pool %s, which can hold %s", kit.Bytes(float64(promised)), p.Name, kit.Bytes(float64(room))))
		}
	}
	if len(overcommitted) > 0 {
		page.Paragraph()
		page.Text("Volumes are promised " + kit.FewOf(overcommitted, "; ") + ". Once a pool is full, the writes of all its volumes hang.")
	}
}

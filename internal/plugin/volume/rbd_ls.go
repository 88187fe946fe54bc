// Package volume implements the plugin's commands for the images, subvolumes and snapshots behind CSI
// volumes. Listing sends only queries. A failed read is an error, and never makes anything look unused.
package volume

import (
	"context"
	"io"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
)

// Image is an RBD image. Namespace is its RADOS namespace, "" for the default one.
type Image struct {
	Pool      string `json:"pool"`
	Name      string `json:"image"`
	Namespace string `json:"namespace"`
}

// Images is the result of ListImages.
type Images []Image

// Render writes a table.
func (l Images) Render(out io.Writer) error {
	var rows []display.Row
	for _, image := range l {
		rows = append(rows, display.Row{Cells: []string{image.Pool, image.Name, plugin.Dash(image.Namespace)}})
	}

	page := display.NewPage(out)
	page.Table(display.Columns("POOL", "IMAGE", "NAMESPACE"), rows)
	return page.Err()
}

// ListImages lists the images in all RADOS namespaces of all CephBlockPools.
func ListImages(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster) (Images, error) {
	var pools cephv1.CephBlockPoolList
	if err := p.Client.List(ctx, &pools, client.InNamespace(cluster.Namespace)); err != nil {
		return nil, plugin.Explain(err, "listing CephBlockPools")
	}

	var poolNames []string
	for i := range pools.Items {
		poolNames = append(poolNames, blocknames.Pool(&pools.Items[i]))
	}

	operator, err := p.Connect(ctx, cluster.Namespace)
	if err != nil {
		return nil, err
	}
	defer operator.Close()
	all, err := operator.Images(ctx, cluster.Namespace, poolNames...)

	images := Images{}
	for _, image := range all {
		if slices.Contains(poolNames, image.Pool) {
			images = append(images, Image{image.Pool, image.Name, image.Namespace})
		}
	}
	slices.SortStableFunc(images, func(a, b Image) int { return strings.Compare(a.Pool, b.Pool) })
	return images, err
}

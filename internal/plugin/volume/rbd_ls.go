// Package volume implements the plugin's commands for the images, subvolumes and snapshots behind CSI
// volumes. Listing sends only queries. A failed read is an error, and never makes anything look unused.
package volume

import (
	"context"
	"encoding/json"
	"io"
	"path"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
)

// rbd runs the rbd tool for the cluster in a namespace, and decodes its JSON output into a T.
func rbd[T any](ctx context.Context, p *plugin.Plugin, namespace string, args ...string) (v T, _ error) {
	out, err := p.ToolOutput(ctx, namespace, append(append([]string{"rbd"}, args...), "--format=json")...)
	if err != nil {
		return v, err
	}
	err = json.Unmarshal(ceph.StandardJSON(out), &v)
	return v, err
}

// imageStatus is the output of rbd status.
type imageStatus struct{ Watchers []struct{ Address string } }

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
func ListImages(ctx context.Context, p *plugin.Plugin, target plugin.Target) (Images, error) {
	cluster, err := p.Cluster(ctx, target)
	if err != nil {
		return nil, err
	}

	var pools cephv1.CephBlockPoolList
	if err := p.Client.List(ctx, &pools, client.InNamespace(cluster.Namespace)); err != nil {
		return nil, plugin.Explain(err, "listing CephBlockPools")
	}

	images := Images{}
	for i := range pools.Items {
		pool := blocknames.Pool(&pools.Items[i])
		if pools.Items[i].Spec.IsErasureCoded() {
			continue // it holds only the data of other pools' images
		}

		namespaces, err := rbd[[]struct{ Name string }](ctx, p, cluster.Namespace, "namespace", "ls", "--pool", pool)
		if plugin.ToolNotFound(err) {
			continue // the pool does not exist in Ceph
		}
		if err != nil {
			return nil, err
		}

		// The empty name stands for the pool's default RADOS namespace.
		for _, n := range append([]struct{ Name string }{{}}, namespaces...) {
			names, err := rbd[[]string](ctx, p, cluster.Namespace, "ls", path.Join(pool, n.Name))
			if err != nil {
				return nil, err
			}
			for _, name := range names {
				images = append(images, Image{pool, name, n.Name})
			}
		}
	}
	return images, nil
}

// Package rook implements "kubectl castellan rook status". "rook purge-osd" is in package osd.
package rook

import (
	"context"
	"fmt"
	"io"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// Statuses holds the kind, name and status of resources.
type Statuses []map[string]any

// Render writes the statuses as YAML.
func (s Statuses) Render(out io.Writer) error { return plugin.PrintYAML(out, s) }

// Status returns the status of each resource of one kind of ceph.rook.io, or of every such kind if resource is "all".
// Finding none is an error.
func Status(ctx context.Context, p *plugin.Plugin, target plugin.Target, resource string) (statuses Statuses, _ error) {
	kinds := p.CephKinds()
	if resource != "all" {
		kind, err := p.CephKind(resource)
		if err != nil {
			return nil, err
		}
		kinds = append(kinds[:0], kind)
	}

	namespace, err := p.Namespace(ctx, target)
	if err != nil {
		return nil, err
	}

	objects, err := p.Objects(ctx, namespace, kinds...)
	for _, o := range objects {
		statuses = append(statuses, map[string]any{"kind": o.GetKind(), "name": o.GetName(), "status": o.Object["status"]})
	}
	if err == nil && statuses == nil {
		err = fmt.Errorf("%s: nothing found in namespace %s", resource, namespace)
	}
	return statuses, err
}

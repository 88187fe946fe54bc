//go:build lab

package e2e

import (
	"context"
	"testing"

	"github.com/castellan-storage/castellan/lab/ceph"
)

// addSite returns the lab's second cluster, which it starts if necessary. It is in ceph.SiteNamespace
// and has one OSD, so its pools need size 1.
func (c *cluster) addSite(t *testing.T) *ceph.Lab {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
	defer cancel()
	site, err := c.ceph.AddSite(ctx, func() (node, device string) { return "node3", c.lab.AddDisk(t, "node3", "10Gi").Name() })
	noError(t, err)
	return site
}

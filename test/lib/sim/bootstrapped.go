package sim

import (
	"bytes"
	"context"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// Bootstrapped wraps the fake Ceph to report the fsid the operator generated, as a real cluster
// would.
type Bootstrapped struct {
	*cephtest.Cluster
	// As is the fsid to report.
	As string
}

// Mon implements ceph.Commander.
func (f Bootstrapped) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	r, err := f.Cluster.Mon(ctx, cmd)
	if f.As != "" {
		r.Out = bytes.ReplaceAll(r.Out, []byte(f.FSID()), []byte(f.As))
	}
	return r, err
}

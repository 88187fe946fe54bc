package dryrun

import (
	"context"
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
)

func TestDryRunsShareTheOperatorsCurrentOSDMap(t *testing.T) {
	var epoch, dumps int
	operator := ceph.NewSharing(ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if cmd.Prefix == "osd dump" {
			dumps++
		}
		return ceph.Reply{Out: fmt.Appendf(nil, `{"epoch":%d}`, epoch)}, nil
	}))

	// Each iteration is a new dry run, and sets the epoch that the fake Ceph reports.
	for _, epoch = range []int{1, 1, 2, 2} {
		m, err := osd.Recent(t.Context(), ceph.Recently(readOnly(operator)))
		if err != nil || m.Epoch != epoch || dumps != epoch {
			t.Errorf("read epoch %d after %d dumps, error %v; want epoch %d and one dump per epoch", m.Epoch, dumps, err, epoch)
		}
	}
}

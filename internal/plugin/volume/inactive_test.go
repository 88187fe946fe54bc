package volume

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// inactivePG is a Ceph that lists its images, but in which the reads of their headers and of the journal time out.
type inactivePG struct{ *cephtest.Cluster }

func (c inactivePG) Omap(ctx context.Context, at ceph.Object) (map[string][]byte, error) {
	if strings.HasPrefix(at.Name, "rbd_header.") || strings.HasPrefix(at.Name, "csi.volume.") {
		pause(ctx, ceph.DefaultTimeout)
		return nil, &ceph.UnreachableError{Prefix: "rados omap", Err: context.DeadlineExceeded}
	}
	return c.Cluster.Omap(ctx, at)
}

// Each of the listing's four reads of details would wait for a timeout of its own.
func TestListNamesInactivePGsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, fileVolume(10, "shop", corev1.ReadWriteMany), fileVolume(11, "shop", corev1.ReadOnlyMany))
		s.addOrphanImages(2)
		s.ceph.WriteFile("fs", "/volumes/csi/"+numberedName(10)+"/data/file", 1)
		s.ceph.Inject(cephtest.Fault{Prefix: "fs subvolume info", Hang: true})
		s.ceph.SetHealth("PG_AVAILABILITY", "HEALTH_WARN", "Reduced data availability: 1 pg inactive")
		s.p.Exec = func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, streams plugin.Streams) error {
			remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return inactivePG{s.ceph}, nil }}.Serve(ctx, streams.In, streams.Out)
			return nil
		}

		began := time.Now()
		namedAfter := make(chan time.Duration, 1)
		s.p.Err = plugintest.OnWrite(func(line string) {
			if strings.Contains(line, "waiting for Ceph: Reduced data availability: 1 pg inactive") {
				namedAfter <- time.Since(began)
			}
		})
		listing, err := List(t.Context(), s.p, Query{Namespace: "rook-ceph"})
		must(t, err)

		if len(namedAfter) == 0 || <-namedAfter >= ceph.DefaultTimeout {
			t.Error("the inactive PG was not named before the first read failed")
		}
		if took, limit := time.Since(began), ceph.DefaultTimeout+timeAfterHang; took > limit {
			t.Errorf("the listing took %v, want at most %v", took, limit)
		}
		if len(listing.Volumes) != 4 || len(listing.Notes) != 4 {
			t.Errorf("got %+v, want all four volumes, and a note for each of the four reads", listing)
		}
	})
}

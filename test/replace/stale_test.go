package replace

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// prepareJob matches a finished prepare Job in a digest. A stale report gets it deleted, which is harmless.
var prepareJob = regexp.MustCompile(`job rook-ceph-osd-prepare-.*\n`)

// behind runs acts with caches that lag by up to 40 writes, independently per kind and seed.
func (bs fixtures) behind(t *testing.T, o options, seed uint64, acts ...kittest.Act) (kittest.Result, error) {
	t.Helper()
	return kittest.Play(t, kittest.Scenario{World: func(t testing.TB) *kittest.World {
		begun, now := kittest.Begin(t, bs.scenario(o))
		lagging := o
		lagging.lag, lagging.seed = 40, seed
		w := begun.Data.(*fixture).live(lagging)
		w.Start = now
		return w
	}, Acts: acts, Settle: settle, Rounds: 3000}, 0, kittest.Before)
}

// conditions of the CephCluster, for the message of a failure.
func (b *fixture) conditions(ctx context.Context) string {
	var cl cephv1.CephCluster
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
		return err.Error()
	}
	out := fmt.Sprintf("phase %s: %s\n", cl.Status.Phase, cl.Status.Message)
	for _, c := range cl.Status.Conditions {
		out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
	}
	return out
}

// With stale caches, including at startup, no step acts on outdated state and the final state is
// unchanged. The simulation in test/crash covers single disks.
func TestReplacementWithStaleCaches(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for name, c := range map[string]struct {
		o    options
		acts []kittest.Act
	}{
		"two on a disk":   {shared, []kittest.Act{bs.trackSet(isBlock), bs.askAll(), bs.swapShared(isBlock), bs.allDone()}},
		"metadata device": {fast, []kittest.Act{bs.trackSet(isDB), bs.askMetadata(spec.MetadataConfirmation), bs.swapShared(isDB), bs.allDone()}},
		"abandoned":       {small, []kittest.Act{bs.replace(3), bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3)}},
	} {
		t.Run(name, func(t *testing.T) {
			_, want := bs.play(t, c.o, c.acts...)
			for seed := range kittest.Random(t, 1) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					t.Parallel()
					got, err := bs.behind(t, c.o, uint64(seed+1), c.acts...)
					if err != nil {
						t.Fatal(err)
					}
					if d := cmp.Diff(prepareJob.ReplaceAllString(want.Digest, ""), prepareJob.ReplaceAllString(got.Digest, "")); d != "" {
						t.Errorf("the end differs from that without lag (-without +with):\n%s\n%s", d, got.End.Data.(*fixture).conditions(t.Context())+got.Trace())
					}
				})
			}
		})
	}
}

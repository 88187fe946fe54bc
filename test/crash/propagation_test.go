package crash

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

func removeWith(bs fixtures, policy client.PropagationPolicy) kittest.Act {
	return bs.act("delete", func(ctx context.Context, b *fixture) error { return b.c.Delete(ctx, b.cluster(0), policy) })
}

func TestBlockedDeletionFinishes(t *testing.T) {
	bs := fixtures{}
	serving := asCheck(bs.act("still serving", func(ctx context.Context, b *fixture) error { return monsAre("a,b,c")(ctx, b) }))
	unblock := bs.act("delete the volume", func(ctx context.Context, b *fixture) error {
		return b.c.Delete(ctx, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "database"}})
	})
	for _, policy := range []client.PropagationPolicy{"Foreground", "Orphan"} {
		for name, c := range map[string]struct {
			before []kittest.Act
			kept   int
		}{"keep": {nil, 3}, "destroy": {[]kittest.Act{confirm(bs)}, 0}} {
			t.Run(string(policy)+"/"+name, func(t *testing.T) {
				testlevel.Slow(t)
				run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes"}, slices.Concat(
					[]kittest.Act{setup(threeNodeCluster(bs)), boundVolume(bs, "rook-ceph")}, c.before,
					[]kittest.Act{removeWith(bs, policy), serving, unblock, deleted(bs, c.kept)})...)
			})
		}
	}
}

func TestDeletedIdentityBlocksBeforeTheTeardown(t *testing.T) {
	bs := fixtures{}
	b := playOnce(t, options{nodes: 3, disks: 1}, threeNodeCluster(bs), bs.act("delete both", func(ctx context.Context, b *fixture) error {
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: identity.Secret}}
		return errors.Join(b.c.Delete(ctx, secret), b.c.Delete(ctx, b.cluster(0)))
	}))
	cl, err := b.get(t.Context())
	state := deletionState(t.Context(), b)
	if err != nil || access.Stopping(cl) || !strings.HasPrefix(state, "DeletionIsBlocked=True (Secret rook-ceph/rook-ceph-mon has been deleted") {
		t.Errorf("%v; annotations %v; %s", err, cl.Annotations, state)
	}
}

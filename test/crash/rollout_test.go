package crash

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// daemonsWith checks which Deployments have a matching pod template.
func daemonsWith(want string, match func(corev1.PodSpec) bool) func(context.Context, *fixture) error {
	return func(ctx context.Context, b *fixture) error {
		var list appsv1.DeploymentList
		if err := b.c.List(ctx, &list, client.InNamespace(b.ns)); err != nil {
			return err
		}
		var got []string
		for _, d := range list.Items {
			if match(d.Spec.Template.Spec) {
				got = append(got, strings.TrimPrefix(d.Name, "rook-ceph-"))
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			return fmt.Errorf("matching daemons: %v, want %q", got, want)
		}
		return nil
	}
}

func setImage(bs fixtures, image string) kittest.Act {
	return bs.act("use "+image, func(ctx context.Context, b *fixture) error {
		return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = image })
	})
}

// A broken image reaches one mon, even if a second one goes down, and is reverted without quorum.
func TestBrokenImageRebootAndRevert(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	broken := func(p corev1.PodSpec) bool { return p.Containers[0].Image == newImage }
	run(t, bs, options{nodes: 3, disks: 1}, setup(threeNodeCluster(bs)),
		setup(bs.act("break the image", func(_ context.Context, b *fixture) error { b.sim.Break(newImage, true); return nil })),
		setImage(bs, newImage),
		bs.act("power off", func(_ context.Context, b *fixture) error { b.inv.lost = true; b.sim.Kill(b.node(3)); return nil }),
		asCheck(bs.act("only the canary has it", daemonsWith("mon-a", broken))),
		setImage(bs, oldImage),
		asCheck(bs.act("the quorum is back", monsAre("a,b"))),
		bs.act("power on", func(_ context.Context, b *fixture) error { b.inv.lost = false; b.sim.Revive(b.node(3)); return nil }),
		expectReady(bs, 3, 3, daemonsWith("", broken)))
}

func TestSwitchToTheHostNetwork(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1, setupKey: "three nodes, a pool"}, setup(threeNodeCluster(bs)), pool(bs),
		bs.act("host network", func(ctx context.Context, b *fixture) error {
			return b.edit(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = cephv1.NetworkProviderHost })
		}),
		expectReady(bs, 3, 3, monsAre("d,e,f"), daemonsWith("", func(p corev1.PodSpec) bool { return !p.HostNetwork })))
}

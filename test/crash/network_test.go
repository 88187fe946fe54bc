package crash

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

func withMultus(cl *cephv1.CephCluster) {
	cl.Spec.Network = cephv1.NetworkSpec{Provider: cephv1.NetworkProviderMultus, Selectors: map[cephv1.CephNetworkType]string{"public": "net", "cluster": "net"}}
}

// defineNetwork creates the NetworkAttachmentDefinition that withMultus selects.
func defineNetwork(ctx context.Context, f *fixture) error {
	return f.client.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "k8s.cni.cncf.io/v1", "kind": "NetworkAttachmentDefinition", "metadata": map[string]any{"namespace": f.ns, "name": "net"},
	}})
}

// switchToPodNetwork clears spec.network.
func switchToPodNetwork() kittest.Act {
	return act("pod network", func(ctx context.Context, f *fixture) error {
		return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.Network = cephv1.NetworkSpec{} })
	})
}

// hasArg matches a pod whose first container has an argument that contains text. "" matches every pod.
func hasArg(text string) func(corev1.PodSpec) bool {
	return func(p corev1.PodSpec) bool { return strings.Contains(fmt.Sprint(p.Containers[0].Args), text) }
}

// No daemon is created until the NetworkAttachmentDefinition exists.
func TestBootstrapWaitsForMultus(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		threeNodeCluster(withMultus),
		asCheck(act("nothing runs", daemonsWith("", hasArg("")))),
		act("define the network", defineNetwork),
		expectReady(counts{osds: 3, mons: 3}, daemonsWith("osd-0 osd-1 osd-2", hasArg("--cluster-addr=@"))),
	)
}

// Rook's pods need the address ranges that it has detected, so those stay in Ceph's config after the adoption. Pods on the
// pod network cannot start with them, so a switch to that network removes them.
func TestAdoptionWithMultus(t *testing.T) {
	testlevel.Slow(t)
	ranges := func(want int) func(context.Context, *fixture) error {
		return func(ctx context.Context, f *fixture) error {
			all, err := cephconfig.New(f.ceph).Dump(ctx)
			if got := strings.Count(fmt.Sprint(all), "_network"); got != want {
				return fmt.Errorf("%d ranges are set, want %d", got, want)
			}
			return err
		}
	}

	run(t, options{nodes: 3, disks: 1, ownedOnly: true},
		act("adopt", func(ctx context.Context, f *fixture) (err error) {
			(&rook.Builder{T: f.t, Client: f.client, Sim: f.sim, Ceph: f.ceph, Cluster: f.cluster(3, withMultus), Manager: "rook"}).Core("sdb")
			f.savedPods, err = f.daemonPods(ctx)
			f.ceph.Reset()
			return errors.Join(err, defineNetwork(ctx, f))
		}),
		expectReady(counts{osds: 3, mons: 3}, onlyMgrsRestarted, ranges(2)),
		switchToPodNetwork(),
		expectReady(counts{osds: 3, mons: 3}, ranges(0), monsAre("a,b,c")),
	)
}

func withDualStack(cl *cephv1.CephCluster) { cl.Spec.Network.DualStack = true }

// With dual stack, the OSDs bind to IPv6, and every daemon that does also has the option --ms-bind-prefer-ipv4.
func TestBootstrapWithDualStack(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		threeNodeCluster(withDualStack),
		expectReady(counts{osds: 3, mons: 3}, daemonsWith("", func(p corev1.PodSpec) bool { return hasArg("--ms-bind-ipv6")(p) && !hasArg("--ms-bind-prefer-ipv4")(p) }),
			daemonsWith("osd-0 osd-1 osd-2", func(p corev1.PodSpec) bool { return hasArg("--ms-bind-ipv6=true")(p) && hasArg("--crush-location")(p) })),
	)
}

func TestAdoptionWithDualStack(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1, ownedOnly: true},
		act("adopt", func(ctx context.Context, f *fixture) (err error) {
			(&rook.Builder{T: f.t, Client: f.client, Sim: f.sim, Ceph: f.ceph, Cluster: f.cluster(3, withDualStack), Manager: "rook"}).Core("sdb")
			f.savedPods, err = f.daemonPods(ctx)
			f.ceph.Reset()
			return err
		}),
		expectReady(counts{osds: 3, mons: 3}, onlyMgrsRestarted),
	)
}

// With multiClusterService, each mon and OSD gets a ServiceExport and advertises the exported address. Turning it off
// removes the exports and replaces the mons.
func TestExportedServices(t *testing.T) {
	testlevel.Slow(t)
	exports := func(want int) func(context.Context, *fixture) error {
		return func(ctx context.Context, f *fixture) error {
			list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": "multicluster.x-k8s.io/v1alpha1", "kind": "ServiceExportList"}}
			if err := f.client.List(ctx, list); err != nil || len(list.Items) == want {
				return err
			}
			return fmt.Errorf("%d ServiceExports, want %d", len(list.Items), want)
		}
	}

	exported := hasArg("--public-addr=242.")
	run(t, options{nodes: 3, disks: 1},
		threeNodeCluster(func(cl *cephv1.CephCluster) {
			cl.Spec.Network.MultiClusterService = cephv1.MultiClusterServiceSpec{Enabled: true, ClusterID: "east"}
		}),
		expectReady(counts{osds: 3, mons: 3}, exports(6), daemonsWith("mon-a mon-b mon-c osd-0 osd-1 osd-2", exported)),
		switchToPodNetwork(),
		expectReady(counts{osds: 3, mons: 3}, exports(0), monsAre("d,e,f"), daemonsWith("", exported)),
	)
}

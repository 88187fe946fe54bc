package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// An update of the pods fails each rank over once. An upgrade of Ceph adds one failover, because it has only one rank
// meanwhile. Both end with the daemons in want.
func TestUpdateAndUpgrade(t *testing.T) {
	for _, tc := range []struct {
		mdsCounts
		want string
	}{
		{mdsCounts{ranks: 1, standbys: 1, replay: true}, "users=2 active=1 replay=1 standby=0"},
		{mdsCounts{ranks: 1}, "users=1 active=1 replay=0 standby=0"},
		{mdsCounts{ranks: 2, standbys: 2, replay: true}, "users=4 active=2 replay=2 standby=0"},
		{mdsCounts{ranks: 2}, "users=2 active=2 replay=0 standby=0"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			cephFS := myfs(servers(tc.mdsCounts))
			run := withCrashes
			if testlevel.Quick() && tc.standbys != 2 {
				run = play
			}
			run(t,
				accept("ceph:old", "20.2.3"),
				childtest.Create(cephFS),
				setup(inCeph((*cephtest.Cluster).Reset)),
				everyPod("mds await-handover myfs-"),
				everyPod("mds start myfs-"),
				everyPod("mds-tick-interval=0.5"),

				childtest.Edit(cephFS, memory("1Gi")),
				ready(cephFS),
				everyPod("limit=536870912"),
				cephHas(tc.want),
				sent("mds fail", int(tc.ranks)),
				sent("fs set", 0),

				accept("ceph:new", "20.2.4"),
				ready(cephFS),
				everyPod("ceph:new"),
				cephHas(tc.want),
				sent("mds fail", int(tc.ranks)+1),
			)
		})
	}
}

// With and without a standby, the rank stays on its old daemon, and going back to the old image needs no failover.
func TestBrokenImageNeverReachesARank(t *testing.T) {
	for standbys := range int32(2) {
		cephFS := myfs(servers(mdsCounts{ranks: 1, standbys: standbys, replay: standbys > 0}))
		play(t,
			accept("ceph:old", "20.2.3"),
			childtest.Create(cephFS),
			accept(brokenImage, "20.2.4"),
			cephHas("active=1 replay=0 standby=0"),

			accept("ceph:old", "20.2.3"),
			ready(cephFS),
			everyPod("ceph:old"),
			cephHas(fmt.Sprintf("users=%d active=1 replay=%d", standbys+1, standbys)),
			sent("mds fail", 0),
		)
	}
}

func TestNoFailoverWhileAnNFSServerRestarts(t *testing.T) {
	cephFS := myfs()
	server := childtest.FormerDeployment("nfs", "nfs", map[string]string{"app": names.NFS.App()})
	server.Spec.Template.Spec.Containers[0].Image = brokenImage
	server.Annotations = map[string]string{names.RolloutStoppedAnnotation: kittest.Epoch().Format(time.RFC3339)}
	play(t,
		childtest.Create(cephFS),
		together(
			childtest.Create(server),
			childtest.Edit(cephFS, memory("1Gi")),
			reconcileFor(8),
			childtest.Expect(cephFS, "Ready", rollout.ReasonOrder, "NFS server nfs"),
			sent("mds fail", 0),
			childtest.Delete(server),
		),
		ready(cephFS),
		sent("mds fail", 1),
	)
}

// Ceph refuses to fail an MDS that has a health warning. The update waits until the CephCluster allows it to continue.
func TestBusyMDSNeedsConsent(t *testing.T) {
	cephFS := myfs()
	play(t,
		childtest.Create(cephFS),
		together(
			inCeph(func(c *cephtest.Cluster) { c.SetHealth("MDS_TRIM", status.HealthWarn, "1 MDSs behind on trimming") }),
			childtest.Edit(cephFS, memory("1Gi")),
			reconcileFor(4),
			childtest.Expect(cephFS, "Ready", child.ReasonRefused, "MDS_TRIM", "continueUpgradeAfterChecksEvenIfNotHealthy"),
			sent("mds fail", 0),
			childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy = true }),
		),
		ready(cephFS),
		sent("mds fail", 1),
	)
}

func TestPausedRolloutLeavesRanksAlone(t *testing.T) {
	cephFS := myfs(servers(mdsCounts{ranks: 2}))
	play(t,
		accept("ceph:old", "20.2.3"),
		childtest.Create(cephFS),
		childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Annotations = map[string]string{names.PauseRolloutAnnotation: "true"} }),
		accept("ceph:new", "20.2.4"),
		childtest.Expect(cephFS, "Ready", rollout.ReasonPaused),
		everyPod("ceph:old"),
		cephHas("users=2 active=2"),
	)
}

// While rank 0 is recovering or laggy, the standby must not stop and the filesystem is not ready. The fake's ranks become
// active at once, so these states are built by hand.
func TestStandbyStaysDuringRecovery(t *testing.T) {
	for _, holder := range []fs.MDS{{State: "up:replay"}, {State: "up:reconnect"}, {State: fs.Active, LaggySince: "noon"}} {
		s := state{fs: &fs.Filesystem{MDSMap: fs.MDSMap{
			MaxMDS: 1, In: []int{0}, Up: map[string]ceph.GID{"mds_0": 1}, Info: map[string]fs.MDS{"gid_1": holder}, FlagsState: map[string]bool{"joinable": true},
		}},
			mds: map[string]fs.MDS{"myfs-b": {State: fs.Standby}}}
		if s.mayStop("myfs-b") == nil || s.notReady(myfs(), 1) == nil {
			t.Errorf("rank 0 is %+v, but the standby may stop or the filesystem is ready", holder)
		}
	}
}

// A daemon that has just been added has a Secret, while its Deployment is not in the cache yet and Ceph's map lacks it. Its
// Secret must not be taken for the leftover of a removed daemon.
func TestNewDaemonIsNoLeftover(t *testing.T) {
	cephFS := myfs(singleMDS)
	meta := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: ns, Name: name, Labels: labels.Merge(mdsLabels(cephFS), labels.Set{mdsIDLabel: "myfs-b"})}
	}
	secret := &corev1.Secret{ObjectMeta: meta(mdsUser("myfs-b").Secret)}
	added := &appsv1.Deployment{ObjectMeta: meta(mdsName("myfs-b"))}
	play(t,
		childtest.Create(cephFS),
		together(
			childtest.Create(secret),
			childtest.Create(added),
			step("observe", func(ctx context.Context, world *fixture) error {
				c, observed := &controller{world.Reader()}, &state{}
				ctx = kit.WithRequest(ctx, kit.Request{})
				cluster, err := c.reader.Open(ctx, childtest.Cluster())
				c.reader.Cache = world.Store.Lagging(1) // it misses the last write, the Deployment
				if err = cmp.Or(err, c.observeDaemons(ctx, cephFS, cluster, observed)); err == nil && len(observed.Excess()) > 0 {
					return fmt.Errorf("%v would be removed", observed.Excess())
				}
				return err
			}),
			childtest.Delete(added),
		),
	)
}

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

func TestUpdateAndUpgrade(t *testing.T) {
	for _, tc := range []struct {
		ranks, standbys int32
		replay          bool
		want            string
	}{
		{1, 1, true, "users=2 active=1 replay=1 standby=0"},
		{1, 0, false, "users=1 active=1 replay=0 standby=0"},
		{2, 2, true, "users=4 active=2 replay=2 standby=0"},
		{2, 0, false, "users=2 active=2 replay=0 standby=0"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			f := myfs(servers(tc.ranks, tc.standbys, tc.replay))
			run := withCrashes
			if testlevel.Quick() && tc.standbys != 2 {
				run = play
			}
			run(t, accept("ceph:old", "20.2.3"), childtest.Create(f), setup(inCeph((*cephtest.Cluster).Reset)),
				everyPod("mds await-handover myfs-"), everyPod("mds start myfs-"), everyPod("mds-tick-interval=0.5"),
				childtest.Edit(f, memory("1Gi")), ready(f), everyPod("limit=536870912"), cephHas(tc.want), sent("mds fail", int(tc.ranks)), sent("fs set", 0),
				accept("ceph:new", "20.2.4"), ready(f), everyPod("ceph:new"), cephHas(tc.want), sent("mds fail", int(tc.ranks)+1),
			)
		})
	}
}

func TestBrokenImageNeverReachesARank(t *testing.T) {
	for standbys := range int32(2) {
		f := myfs(servers(1, standbys, standbys > 0))
		play(t, accept("ceph:old", "20.2.3"), childtest.Create(f),
			accept(brokenImage, "20.2.4"), cephHas("active=1 replay=0 standby=0"),
			accept("ceph:old", "20.2.3"), ready(f), everyPod("ceph:old"), cephHas(fmt.Sprintf("users=%d active=1 replay=%d", standbys+1, standbys)), sent("mds fail", 0),
		)
	}
}

func TestNoFailoverWhileAnNFSServerRestarts(t *testing.T) {
	f := myfs()
	server := childtest.FormerDeployment("nfs", "nfs", map[string]string{"app": names.NFS.App()})
	server.Spec.Template.Spec.Containers[0].Image = brokenImage
	server.Annotations = map[string]string{names.RolloutStoppedAnnotation: kittest.Epoch().Format(time.RFC3339)}
	play(t, childtest.Create(f), together(childtest.Create(server), childtest.Edit(f, memory("1Gi")), reconcileFor(8),
		childtest.Expect(f, "Ready", rollout.ReasonOrder, "NFS server nfs"), sent("mds fail", 0), childtest.Delete(server),
	), ready(f), sent("mds fail", 1))
}

func TestBusyMDSNeedsConsent(t *testing.T) {
	f := myfs()
	play(t, childtest.Create(f), together(
		inCeph(func(c *cephtest.Cluster) { c.SetHealth("MDS_TRIM", status.HealthWarn, "1 MDSs behind on trimming") }),
		childtest.Edit(f, memory("1Gi")), reconcileFor(4),
		childtest.Expect(f, "Ready", child.ReasonRefused, "MDS_TRIM", "continueUpgradeAfterChecksEvenIfNotHealthy"), sent("mds fail", 0),
		childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy = true }),
	), ready(f), sent("mds fail", 1))
}

func TestPausedRolloutLeavesRanksAlone(t *testing.T) {
	f := myfs(servers(2, 0, false))
	play(t, accept("ceph:old", "20.2.3"), childtest.Create(f),
		childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Annotations = map[string]string{names.PauseRolloutAnnotation: "true"} }),
		accept("ceph:new", "20.2.4"), childtest.Expect(f, "Ready", rollout.ReasonPaused), everyPod("ceph:old"), cephHas("users=2 active=2"),
	)
}

// The fake's ranks become active at once, so the states in between are checked here.
func TestStandbyStaysDuringRecovery(t *testing.T) {
	for _, holder := range []fs.MDS{{State: "up:replay"}, {State: "up:reconnect"}, {State: fs.Active, LaggySince: "noon"}} {
		s := state{fs: &fs.Filesystem{MDSMap: fs.MDSMap{
			MaxMDS: 1, In: []int{0}, Up: map[string]ceph.GID{"mds_0": 1}, Info: map[string]fs.MDS{"gid_1": holder}, FlagsState: map[string]bool{"joinable": true},
		}}}
		s.mds = map[string]fs.MDS{"myfs-b": {State: fs.Standby}}
		if s.mayStop("myfs-b") == nil || s.notReady(myfs(), 1) == nil {
			t.Errorf("rank 0 is %+v, but the standby may stop or the filesystem is ready", holder)
		}
	}
}

// A daemon that has just been added has a Secret, but is neither in the cache nor in Ceph's map.
func TestNewDaemonIsNoLeftover(t *testing.T) {
	f := myfs(servers(1, 0, false))
	meta := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: ns, Name: name, Labels: labels.Merge(mdsLabels(f), labels.Set{mdsIDLabel: "myfs-b"})}
	}
	secret, added := &corev1.Secret{ObjectMeta: meta(mdsUser("myfs-b").Secret)}, &appsv1.Deployment{ObjectMeta: meta(mdsName("myfs-b"))}
	play(t, childtest.Create(f), together(childtest.Create(secret), childtest.Create(added), step("observe", func(ctx context.Context, x *fixture) error {
		c, s := &controller{x.Reader()}, &state{}
		ctx = kit.WithRequest(ctx, kit.Request{})
		cluster, err := c.reader.Open(ctx, childtest.Cluster())
		c.reader.Cache = x.Store.Lagging(1)
		if err = cmp.Or(err, c.observeDaemons(ctx, f, cluster, s)); err == nil && len(s.Excess()) > 0 {
			return fmt.Errorf("%v would be removed", s.Excess())
		}
		return err
	}), childtest.Delete(added)))
}

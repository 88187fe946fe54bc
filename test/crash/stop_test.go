package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// These tests stop and start the whole cluster, and put single nodes into maintenance.

// annotate sets an annotation of the CephCluster, or removes it if the value is "".
func (f *fixture) annotate(ctx context.Context, key, value string) error {
	return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
		cl.Annotations = with(cl.Annotations, key, value)
		if value == "" {
			delete(cl.Annotations, key)
		}
	})
}

// isStopped returns an error unless the phase is Stopped, no daemon has a pod, and the cluster does not count as degraded.
func (f *fixture) isStopped(ctx context.Context) error {
	cl, err := f.getCluster(ctx)
	pods, podErr := f.daemonPods(ctx)
	if cl.Status.Phase != "Stopped" || len(pods) > 0 || cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionDegraded) {
		return fmt.Errorf("want a stopped cluster, got phase %s (%s), pods %v", cl.Status.Phase, cl.Status.Message, pods)
	}
	return errors.Join(err, podErr)
}

// noOut lists where Ceph has the flag noout: "cluster", and single OSDs. It leaves out CRUSH buckets.
func (f *fixture) noOut(ctx context.Context) (who []string) {
	m, _ := cephosd.New(f.ceph).Dump(ctx)
	if slices.Contains(m.FlagsSet, "noout") {
		who = append(who, "cluster")
	}
	for _, o := range m.OSDs {
		if o.Is("noout") {
			who = append(who, ceph.OSDName(o.ID))
		}
	}
	return who
}

// Wherever the operator crashes, a stop ends all daemons, and a start brings the same mons back and clears noout.
func TestStopAndStart(t *testing.T) {
	testlevel.Slow(t)
	run(t, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(shortTimeouts, managePodBudgets)),
		act("stop", func(ctx context.Context, f *fixture) error {
			f.inv.quorumMayBeLost = true
			return f.annotate(ctx, names.StopAnnotation, downtime.Stop)
		}),
		asCheck(act("stopped", func(ctx context.Context, f *fixture) error { return f.isStopped(ctx) })),
		act("start", func(ctx context.Context, f *fixture) error { return f.annotate(ctx, names.StopAnnotation, "") }),
		expectReady(counts{osds: 3, mons: 3}, monsAre("a,b,c"), func(ctx context.Context, f *fixture) error {
			if who := f.noOut(ctx); len(who) > 0 {
				return fmt.Errorf("noout is left on %v", who)
			}
			return nil
		}),
	)
}

// newStopStory begins a parallel test with four nodes, eight OSDs and the filesystem "fs".
func newStopStory(t *testing.T) story {
	t.Parallel()
	s, err := history{Nodes: 4, OSDs: "raw", Pool: "filesystem"}.begin(t)
	if err != nil {
		t.Fatal(err)
	}
	return story{simulation: s, t: t}
}

// setStop sets the annotation that stops the cluster, and runs until the operator is idle. "" starts the cluster again.
func (s story) setStop(value string) {
	s.t.Helper()
	s.must(s.annotate(s.ctx, names.StopAnnotation, value), s.idle())
}

func (s story) maxMDS() int {
	f, err := fs.New(s.ceph).Get(s.ctx, "fs")
	s.must(err)
	return f.MDSMap.MaxMDS
}

// shutdownSteps summarizes what the shutdown controller has done since the effect with the index from: the types of daemons that
// it has scaled, other than exporters, and its changes of noout and of a filesystem's flag down.
func (s story) shutdownSteps(from int) (list []string) {
	for _, e := range s.operator.Effects()[from:] {
		if words := strings.Split(e.What, "-"); e.Controller == "shutdown" && len(words) > 3 && words[1] == "ceph" {
			list = append(list, words[2])
		} else if e.Controller == "shutdown" && (strings.Contains(e.What, "noout") || strings.Contains(e.What, "down of")) {
			list = append(list, e.What)
		}
	}
	return slices.Compact(slices.DeleteFunc(list, func(step string) bool { return step == "exporter" }))
}

// attachment returns a VolumeAttachment of one of the cluster's volumes, which has yet to be created.
func (s story) attachment() *storagev1.VolumeAttachment {
	var volumes corev1.PersistentVolumeList
	s.must(s.client.List(s.ctx, &volumes))
	return &storagev1.VolumeAttachment{Name: "a", Spec: storagev1.VolumeAttachmentSpec{
		NodeName: "worker", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volumes.Items[0].Name},
	}}
}

// A stop waits for an attached volume, and then stops the daemons from the MDS to the mons. A start goes in the opposite order.
func TestStopWaitsForVolumesAndKeepsTheOrder(t *testing.T) {
	s := newStopStory(t)
	attachment := s.attachment()
	s.setStop("yes")
	s.expectMessage(names.ConditionStopped, `has the value "yes"`)
	s.must(s.client.Create(s.ctx, attachment))
	s.setStop(downtime.Stop)
	s.must(s.wait(time.Hour), s.healthy())
	s.expectMessage(names.ConditionStopped, " on worker")

	from := len(s.operator.Effects())
	s.must(
		s.client.Delete(s.ctx, attachment),
		s.wait(time.Minute),
		s.idle(),
		s.isStopped(s.ctx),
		s.wait(50*time.Hour),
		s.operator.Steady(s.ctx),
	)
	s.expect("the stop", s.shutdownSteps(from), "[setting noout setting down of filesystem fs to true mds osd mgr mon]")
	s.expectMessage(names.ComponentOSD, "cluster start")

	from = len(s.operator.Effects())
	s.setStop("")
	s.must(s.wait(time.Minute), s.healthy(), monsAre("a,b,c")(s.ctx, s.fixture))
	s.expect("the start", s.shutdownSteps(from), "[mon mgr osd mds clearing noout setting down of filesystem fs to false]")
	s.must(s.steady(), s.sameAsFresh())
}

// The user has set noout, taken the filesystem down, and stopped osd.0 and mon c. A start undoes none of that.
func TestStartKeepsWhatTheUserDid(t *testing.T) {
	s := newStopStory(t)
	s.must(cephosd.SetFlag("noout").Do(s.ctx, s.ceph), fs.Set("fs", "down", true).Do(s.ctx, s.ceph))
	s.lastFault = s.round // an outage in the next rounds is the user's doing
	s.editDeployment("osd-0", func(d *appsv1.Deployment) {
		d.Spec.Replicas, d.Labels[names.DoNotReconcileLabel] = new(int32(0)), "true"
	})
	s.setStop(downtime.Stop)
	s.must(s.isStopped(s.ctx))
	// As `maintenance start` does, to work on the store.
	s.editDeployment("mon-c", func(d *appsv1.Deployment) {
		d.Annotations[names.StoppedForRepairAnnotation], d.Labels[names.DoNotReconcileLabel] = "stopped", "true"
	})
	s.setStop("")
	s.must(s.wait(time.Hour), monsAre("a,b")(s.ctx, s.fixture))
	s.expect("noout", s.noOut(s.ctx), "[cluster]")
	s.expect("max_mds", s.maxMDS(), 0)
	s.expect("running OSDs", s.ceph.RunningOSDs(), "[1 2 3 4 5 6 7]")
}

// A dead node delays the stop and the start, but prevents neither.
func TestStopAndStartWithoutANode(t *testing.T) {
	s := newStopStory(t)
	s.powerOff(s.node(1))
	s.setStop(downtime.Stop)
	s.must(s.wait(2*time.Minute), s.wait(2*time.Minute), s.wait(2*time.Minute))
	s.expectMessage(names.ConditionStopped, "these may still run on their nodes: rook-ceph-")

	s.must(s.wait(50 * time.Hour))
	s.setStop("")
	s.expectMessage(names.ConditionStopped, "the start waits up to 5m0s for osd.")
	s.must(s.drain(s.node(2)), s.wait(time.Minute))
	s.expect("mons that run during a drain", len(s.ceph.RunningMons()), 2)
	s.expect("OSDs that run during a drain", len(s.ceph.RunningOSDs()), 6)

	s.must(s.uncordon(s.node(2)), s.wait(5*time.Minute), s.idle())
	s.expectMessage(names.ConditionStopped, "noout stays set while Ceph has osd.")
	s.expect("OSDs that are in", s.osdsIn(), 8)
	s.expect("max_mds", s.maxMDS(), 1)
	s.expect("the highest mon ID, without a failover", s.inv.maxMonID, 2)

	s.must(s.wait(time.Hour))
	s.expect("noout an hour later", s.noOut(s.ctx), "[]")
	s.expect("OSDs that are in an hour later", s.osdsIn(), 6)
}

// Without a quorum, the status suggests --force, and after a wait the stop goes ahead anyway.
func TestStopWithoutQuorum(t *testing.T) {
	s := newStopStory(t)
	s.fault("two mons fail")
	s.sim.Break("mon.a", true)
	s.sim.Break("mon.b", true)
	s.must(s.idle())
	s.setStop(downtime.Stop)
	s.expectMessage(names.ConditionStopped, "cluster stop --force")
	s.must(s.wait(11*time.Minute), s.idle(), s.isStopped(s.ctx))
}

// A forced stop does not take the filesystem down, which would close the sessions of its clients.
func TestForcedStopKeepsTheSessions(t *testing.T) {
	s := newStopStory(t)
	from := len(s.operator.Effects())
	s.setStop(downtime.Force)
	s.must(s.isStopped(s.ctx))
	s.expect("the stop", s.shutdownSteps(from), "[setting noout mds osd mgr mon]")
}

// An OSD does not come back from a broken edit. The stop waits three minutes for it, and then goes ahead.
func TestStopWaitsForARestart(t *testing.T) {
	s := newStopStory(t)
	s.must(s.happen("break", 0), s.idle())
	s.setStop(downtime.Stop)
	s.expectMessage(names.ConditionStopped, "the stop waits up to 3m0s for the rollout (osd.")
	s.must(s.wait(4*time.Minute), s.idle(), s.isStopped(s.ctx), s.converge())
}

// A volume is attached while the stop waits for a broken rollout. The stop goes ahead, but must not take the filesystem down.
func TestStopKeepsTheSessionsOfALateVolume(t *testing.T) {
	s := newStopStory(t)
	s.must(s.happen("break", 0), s.idle())
	from := len(s.operator.Effects())
	s.setStop(downtime.Stop)
	s.must(s.client.Create(s.ctx, s.attachment()), s.wait(4*time.Minute), s.idle(), s.isStopped(s.ctx))
	s.expect("a filesystem was taken down", strings.Contains(fmt.Sprint(s.shutdownSteps(from)), "down of"), false)
}

// A volume is attached while a start waits for a dead node. A second stop must wait for that volume.
func TestStopDuringAStartWaitsForVolumes(t *testing.T) {
	s := newStopStory(t)
	s.powerOff(s.node(1))
	s.setStop(downtime.Stop)
	s.must(s.wait(2*time.Minute), s.wait(2*time.Minute), s.wait(2*time.Minute))
	s.setStop("")
	s.expectMessage(names.ConditionStopped, "the start waits")
	s.must(s.client.Create(s.ctx, s.attachment()))
	s.setStop(downtime.Stop)
	s.must(s.wait(6*time.Minute), s.idle())
	s.expectMessage(names.ConditionStopped, " on worker")
}

// A second CephCluster in the namespace has no stop annotation, but must not start the daemons of the first.
func TestSecondCephClusterStartsNothing(t *testing.T) {
	s := newStopStory(t)
	s.setStop(downtime.Stop)
	second := s.cluster(3)
	second.Name = "second"
	from := len(s.operator.Effects())
	s.must(s.client.Create(s.ctx, second), s.wait(time.Minute), s.isStopped(s.ctx))
	s.expect("steps", s.shutdownSteps(from), "[]")
}

// A manifest that replaces the CephCluster removes both the stop annotation and the operator's record of the stop.
// The cluster must still start.
func TestStartWithoutTheState(t *testing.T) {
	s := newStopStory(t)
	s.setStop(downtime.Stop)
	s.must(s.editCluster(s.ctx, func(cl *cephv1.CephCluster) { cl.Annotations = nil }), s.wait(2*time.Minute), s.idle(), s.healthy())
}

// During a node's maintenance, its OSDs stay in and its mon is not replaced. A noout that the user has set outlasts the maintenance.
func TestNodeMaintenance(t *testing.T) {
	s := newStopStory(t)
	node, err := monNode(s.ctx, s.fixture, "a")
	own := slices.DeleteFunc(s.osds(), func(o osd) bool { return o.Spec.Template.Spec.NodeSelector[corev1.LabelHostname] != node })
	flaggedByUser, flaggedByOperator := ceph.OSDName(own[0].id), ceph.OSDName(own[1].id)
	s.must(err, cephosd.SetGroup("noout", flaggedByUser).Do(s.ctx, s.ceph), s.annotate(s.ctx, names.NodeMaintenanceAnnotation, node), s.idle())
	s.must(s.drain(node), s.wait(100*time.Minute))
	s.expectMessage(names.ConditionNodeMaintenance, flaggedByOperator)
	s.expectMessage(names.ComponentMon, "not replaced during the node maintenance")
	s.expect("running OSDs", len(s.ceph.RunningOSDs()), 6)
	s.expect("OSDs that are in", s.osdsIn(), 8)
	s.expect("the highest mon ID, without a failover", s.inv.maxMonID, 2)

	// The timeouts begin now.
	s.must(s.annotate(s.ctx, names.NodeMaintenanceAnnotation, ""), s.wait(10*time.Minute))
	s.expect("OSDs that are in ten minutes later", s.osdsIn(), 8)
	s.expect("the highest mon ID ten minutes later", s.inv.maxMonID, 2)

	s.must(s.wait(time.Hour))
	s.expect("noout an hour later", s.noOut(s.ctx), []string{flaggedByUser})
	s.expect("OSDs that are in an hour later", s.osdsIn(), 7)
	s.expect("the highest mon ID after the failover", s.inv.maxMonID, 3)
}

// An OSD with a dead disk is not removed automatically while its node is in maintenance.
func TestNodeMaintenanceSuspendsTheRemoval(t *testing.T) {
	s := newStopStory(t)
	s.must(s.happen("remove failed OSDs", 0), s.happen("dead disk", 0), s.wait(20*time.Minute))
	s.must(s.annotate(s.ctx, names.NodeMaintenanceAnnotation, s.osds()[0].Spec.Template.Spec.NodeSelector[corev1.LabelHostname]), s.wait(3*time.Hour))
	s.expect("OSDs that are in", s.osdsIn(), 7)
	s.expect("OSDs during the maintenance", len(s.osds()), 8)

	s.must(s.annotate(s.ctx, names.NodeMaintenanceAnnotation, ""), s.wait(3*time.Hour))
	s.expect("OSDs", len(s.osds()), 7)
}

// The time for which the cluster was stopped does not count towards the automatic removal of a failed OSD.
func TestStopResetsTheRemovalTimer(t *testing.T) {
	s := newStopStory(t)
	s.must(s.happen("remove failed OSDs", 0), s.happen("dead disk", 0), s.wait(20*time.Minute))
	s.expect("the timer runs", s.deployment("osd-0").Annotations[names.OSDOutSinceAnnotation] != "", true)
	s.setStop(downtime.Stop)
	s.must(s.wait(3 * time.Hour))
	s.setStop("")
	s.must(s.wait(20 * time.Minute))
	s.expect("OSDs", len(s.osds()), 8)
}

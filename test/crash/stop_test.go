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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// annotate sets an annotation of the CephCluster, or removes it if the value is "".
func (b *fixture) annotate(ctx context.Context, key, value string) error {
	return b.edit(ctx, func(cl *cephv1.CephCluster) {
		if cl.Annotations = with(cl.Annotations, key, value); value == "" {
			delete(cl.Annotations, key)
		}
	})
}

func (b *fixture) isStopped(ctx context.Context) error {
	cl, err := b.get(ctx)
	pods, podErr := b.daemonPods(ctx)
	if cl.Status.Phase != "Stopped" || len(pods) > 0 || cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionDegraded) {
		return fmt.Errorf("phase %s (%s), pods %v", cl.Status.Phase, cl.Status.Message, pods)
	}
	return errors.Join(err, podErr)
}

// noOut lists where Ceph has that flag, other than on buckets.
func (b *fixture) noOut(ctx context.Context) (who []string) {
	m, _ := cephosd.New(b.ceph).Dump(ctx)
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

func TestStopAndStart(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	run(t, bs, options{nodes: 3, disks: 1},
		setup(threeNodeCluster(bs, shortTimeouts, managePodBudgets)),
		bs.act("stop", func(ctx context.Context, b *fixture) error {
			b.inv.lost = true
			return b.annotate(ctx, names.StopAnnotation, downtime.Stop)
		}),
		asCheck(bs.act("stopped", func(ctx context.Context, b *fixture) error { return b.isStopped(ctx) })),
		bs.act("start", func(ctx context.Context, b *fixture) error { return b.annotate(ctx, names.StopAnnotation, "") }),
		expectReady(bs, 3, 3, monsAre("a,b,c"), func(ctx context.Context, b *fixture) error {
			if who := b.noOut(ctx); len(who) > 0 {
				return fmt.Errorf("noout is left on %v", who)
			}
			return nil
		}),
	)
}

// story is a history whose steps have expectations.
type story struct {
	*simulation
	t *testing.T
}

func newStory(t *testing.T) story {
	t.Parallel()
	s, err := history{shape: shape{4, "raw", "filesystem"}}.begin(t)
	if err != nil {
		t.Fatal(err)
	}
	return story{s, t}
}

func (s story) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatalf("%v\n%s%s", err, &s.log, s.conditions())
	}
}

func (s story) expect(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.must(fmt.Errorf("%s: got %v, want %v", what, got, want))
	}
}

func (s story) says(condition string, text string) {
	s.t.Helper()
	cl, err := s.get(s.ctx)
	if c := statustest.Find(cl, condition); c == nil || !strings.Contains(c.Message, text) {
		s.must(err, fmt.Errorf("condition %s is %+v, want %q", condition, c, text))
	}
}

func (s story) ask(value string) {
	s.t.Helper()
	s.must(s.annotate(s.ctx, names.StopAnnotation, value), s.idle())
}

func (s story) deployment(name string, change func(*appsv1.Deployment)) *appsv1.Deployment {
	s.t.Helper()
	d := &appsv1.Deployment{}
	if s.must(s.c.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: "rook-ceph-" + name}, d)); change != nil {
		change(d)
		s.must(s.c.Update(s.ctx, d))
	}
	return d
}

func (s story) maxMDS() int {
	f, err := fs.New(s.ceph).Get(s.ctx, "fs")
	s.must(err)
	return f.MDSMap.MaxMDS
}

func (s story) osdsIn() (n int) {
	m, err := cephosd.New(s.ceph).Dump(s.ctx)
	s.must(err)
	return len(slices.DeleteFunc(m.OSDs, func(o cephosd.OSD) bool { return !bool(o.In) }))
}

// steps returns the kinds of daemons that were scaled, and the changes of Ceph, since the effect with an index.
func (s story) steps(from int) (list []string) {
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
	s.must(s.c.List(s.ctx, &volumes))
	return &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: storagev1.VolumeAttachmentSpec{
		NodeName: "worker", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volumes.Items[0].Name},
	}}
}

func TestStopWaitsForVolumesAndKeepsTheOrder(t *testing.T) {
	s := newStory(t)
	attachment := s.attachment()
	s.ask("yes")
	s.says(names.ConditionStopped, `has the value "yes"`)
	s.must(s.c.Create(s.ctx, attachment))
	s.ask(downtime.Stop)
	s.must(s.wait(time.Hour), s.healthy())
	s.says(names.ConditionStopped, " on worker")

	from := len(s.operator.Effects())
	s.must(s.c.Delete(s.ctx, attachment), s.wait(time.Minute), s.idle(), s.isStopped(s.ctx), s.wait(50*time.Hour), s.operator.Steady(s.ctx))
	s.expect("the stop", s.steps(from), "[setting noout setting down of filesystem fs to true mds osd mgr mon]")
	s.says(names.ComponentOSD, "cluster start")

	from = len(s.operator.Effects())
	s.ask("")
	s.must(s.wait(time.Minute), s.healthy(), monsAre("a,b,c")(s.ctx, s.fixture))
	s.expect("the start", s.steps(from), "[mon mgr osd mds clearing noout setting down of filesystem fs to false]")
	s.must(s.steady(), s.sameAsFresh())
}

func TestStartKeepsWhatTheUserDid(t *testing.T) {
	s := newStory(t)
	s.must(cephosd.SetFlag("noout").Do(s.ctx, s.ceph), fs.Set("fs", "down", true).Do(s.ctx, s.ceph))
	s.lastFault = s.round
	s.deployment("osd-0", func(d *appsv1.Deployment) {
		d.Spec.Replicas, d.Labels[names.DoNotReconcileLabel] = new(int32(0)), "true"
	})
	s.ask(downtime.Stop)
	s.must(s.isStopped(s.ctx))
	// As `maintenance start` does, to work on the store.
	s.deployment("mon-c", func(d *appsv1.Deployment) {
		d.Annotations[names.StoppedForRepairAnnotation], d.Labels[names.DoNotReconcileLabel] = "stopped", "true"
	})
	s.ask("")
	s.must(s.wait(time.Hour), monsAre("a,b")(s.ctx, s.fixture))
	s.expect("noout, max_mds and OSDs", []any{s.noOut(s.ctx), s.maxMDS(), s.ceph.RunningOSDs()}, "[[cluster] 0 [1 2 3 4 5 6 7]]")
}

func TestStopAndStartWithoutANode(t *testing.T) {
	s := newStory(t)
	s.power(s.node(1), false)
	s.ask(downtime.Stop)
	s.must(s.wait(2*time.Minute), s.wait(2*time.Minute), s.wait(2*time.Minute))
	s.says(names.ConditionStopped, "these may still run on their nodes: rook-ceph-")
	s.must(s.wait(50 * time.Hour))
	s.ask("")
	s.says(names.ConditionStopped, "the start waits up to 5m0s for osd.")
	s.must(s.cordon(s.node(2), true), s.wait(time.Minute))
	s.expect("mons and OSDs that run during a drain", []int{len(s.ceph.RunningMons()), len(s.ceph.RunningOSDs())}, []int{2, 6})
	s.must(s.cordon(s.node(2), false), s.wait(5*time.Minute), s.idle())
	s.says(names.ConditionStopped, "noout stays set while Ceph has osd.")
	s.expect("OSDs in, max_mds and the last mon", []int{s.osdsIn(), s.maxMDS(), s.inv.maxID}, []int{8, 1, 2})
	s.must(s.wait(time.Hour))
	s.expect("noout and OSDs in", []any{s.noOut(s.ctx), s.osdsIn()}, "[[] 6]")
}

func TestStopWithoutQuorum(t *testing.T) {
	s := newStory(t)
	s.fault("two mons fail")
	s.sim.Break("mon.a", true)
	s.sim.Break("mon.b", true)
	s.must(s.idle())
	s.ask(downtime.Stop)
	s.says(names.ConditionStopped, "cluster stop --force")
	s.must(s.wait(11*time.Minute), s.idle(), s.isStopped(s.ctx))
}

func TestForcedStopKeepsTheSessions(t *testing.T) {
	s := newStory(t)
	from := len(s.operator.Effects())
	s.ask(downtime.Force)
	s.must(s.isStopped(s.ctx))
	s.expect("the stop", s.steps(from), "[setting noout mds osd mgr mon]")
}

func TestStopWaitsForARestart(t *testing.T) {
	s := newStory(t)
	s.must(s.happen("break", 0), s.idle())
	s.ask(downtime.Stop)
	s.says(names.ConditionStopped, "the stop waits up to 3m0s for the rollout (osd.")
	s.must(s.wait(4*time.Minute), s.idle(), s.isStopped(s.ctx), s.converge())
}

func TestStopKeepsTheSessionsOfALateVolume(t *testing.T) {
	s := newStory(t)
	s.must(s.happen("break", 0), s.idle())
	from := len(s.operator.Effects())
	s.ask(downtime.Stop)
	s.must(s.c.Create(s.ctx, s.attachment()), s.wait(4*time.Minute), s.idle(), s.isStopped(s.ctx))
	s.expect("a filesystem was taken down", strings.Contains(fmt.Sprint(s.steps(from)), "down of"), false)
}

func TestStopDuringAStartWaitsForVolumes(t *testing.T) {
	s := newStory(t)
	s.power(s.node(1), false)
	s.ask(downtime.Stop)
	s.must(s.wait(2*time.Minute), s.wait(2*time.Minute), s.wait(2*time.Minute))
	s.ask("")
	s.says(names.ConditionStopped, "the start waits")
	s.must(s.c.Create(s.ctx, s.attachment()))
	s.ask(downtime.Stop)
	s.must(s.wait(6*time.Minute), s.idle())
	s.says(names.ConditionStopped, " on worker")
}

func TestSecondCephClusterStartsNothing(t *testing.T) {
	s := newStory(t)
	s.ask(downtime.Stop)
	second := s.cluster(3)
	second.Name = "second"
	from := len(s.operator.Effects())
	s.must(s.c.Create(s.ctx, second), s.wait(time.Minute), s.isStopped(s.ctx))
	s.expect("steps", s.steps(from), "[]")
}

// A manifest that replaces the CephCluster removes both annotations.
func TestStartWithoutTheState(t *testing.T) {
	s := newStory(t)
	s.ask(downtime.Stop)
	s.must(s.edit(s.ctx, func(cl *cephv1.CephCluster) { cl.Annotations = nil }), s.wait(2*time.Minute), s.idle(), s.healthy())
}

func TestNodeMaintenance(t *testing.T) {
	s := newStory(t)
	node, err := monNode(s.ctx, s.fixture, "a")
	own := slices.DeleteFunc(s.osds(), func(o osd) bool { return o.Spec.Template.Spec.NodeSelector[corev1.LabelHostname] != node })
	theirs, ours := ceph.OSDName(own[0].id), ceph.OSDName(own[1].id)
	s.must(err, cephosd.SetGroup("noout", theirs).Do(s.ctx, s.ceph), s.annotate(s.ctx, names.NodeMaintenanceAnnotation, node), s.idle())
	s.must(s.cordon(node, true), s.wait(100*time.Minute))
	s.says(names.ConditionNodeMaintenance, ours)
	s.says(names.ComponentMon, "not replaced during the node maintenance")
	s.expect("OSDs that run and are in, and the last mon", []int{len(s.ceph.RunningOSDs()), s.osdsIn(), s.inv.maxID}, []int{6, 8, 2})

	// The timeouts begin now.
	s.must(s.annotate(s.ctx, names.NodeMaintenanceAnnotation, ""), s.wait(10*time.Minute))
	s.expect("OSDs in and the last mon", []int{s.osdsIn(), s.inv.maxID}, []int{8, 2})
	s.must(s.wait(time.Hour))
	s.expect("noout, OSDs in and the last mon", []any{s.noOut(s.ctx), s.osdsIn(), s.inv.maxID}, []any{[]string{theirs}, 7, 3})
}

func TestNodeMaintenanceSuspendsTheRemoval(t *testing.T) {
	s := newStory(t)
	s.must(s.happen("remove failed OSDs", 0), s.happen("dead disk", 0), s.wait(20*time.Minute))
	s.must(s.annotate(s.ctx, names.NodeMaintenanceAnnotation, s.osds()[0].Spec.Template.Spec.NodeSelector[corev1.LabelHostname]), s.wait(3*time.Hour))
	s.expect("OSDs in, and all", []int{s.osdsIn(), len(s.osds())}, []int{7, 8})
	s.must(s.annotate(s.ctx, names.NodeMaintenanceAnnotation, ""), s.wait(3*time.Hour))
	s.expect("OSDs", len(s.osds()), 7)
}

func TestStopResetsTheRemovalTimer(t *testing.T) {
	s := newStory(t)
	s.must(s.happen("remove failed OSDs", 0), s.happen("dead disk", 0), s.wait(20*time.Minute))
	s.expect("the timer runs", s.deployment("osd-0", nil).Annotations[names.OSDOutSinceAnnotation] != "", true)
	s.ask(downtime.Stop)
	s.must(s.wait(3 * time.Hour))
	s.ask("")
	s.must(s.wait(20 * time.Minute))
	s.expect("OSDs", len(s.osds()), 8)
}

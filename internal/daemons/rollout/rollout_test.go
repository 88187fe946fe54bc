package rollout

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Most tests here use the simulated cluster in world_test.go, which explains the notation of expect.

const (
	sixOSDs = "a0 a1 b0 b1 c0 c1"
	// byDomain is a complete rollout of sixOSDs: the canary, the rest of its host, and then one host at a time.
	byDomain = "a0 a1 b0+b1 c0+c1"
)

func TestCanaryThenOneDomainAtATime(t *testing.T) {
	w := newWorld(t, names.OSD, "a0 a1 a2 b0 b1 b2")
	w.Limit = 2
	w.setImage("v2")
	w.reconcile()
	w.expect("a0", "0 of 6 osd daemons updated; restarting a0; on another image: a1, a2, b0, b1, b2")
	clear(w.starting)
	if r := w.expect("a1+a2 b0+b1 b2", ""); r.Done != 6 || r.Total != 6 || r.InFlight {
		t.Errorf("result = %+v, want 6 of 6 done and nothing in flight", r)
	}
	if d := w.get("a0"); d.Labels[names.RolloutStepLabel]+d.Annotations[names.RolloutStoppedAnnotation] != "" {
		t.Errorf("a0 has the metadata %v, want no restart record after the rollout", d.ObjectMeta)
	}
}

// Someone edits the pod templates by hand. Undoing that restarts the daemons, so it must go batch by batch.
func TestForeignEditIsUndoneByARollout(t *testing.T) {
	w := newWorld(t, names.OSD, sixOSDs)
	for _, name := range w.names {
		w.edit(name, func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "mirror/v1" })
	}
	w.expect(byDomain, "")
}

// A new label is written without restarts. One reconcile handles at most maxDryRuns daemons, and later ones do the rest.
func TestMetadataChangeRestartsNothing(t *testing.T) {
	var ids []string
	for i := range maxDryRuns + 5 {
		ids = append(ids, fmt.Sprint("a", i))
	}
	w := newWorld(t, names.OSD, strings.Join(ids, " "))
	w.writes = 0
	w.customize = func(d *appsv1.Deployment) { d.Labels["rook-version"] = "two" }
	if r := w.reconcile(); r.Wait == nil || w.writes != maxDryRuns {
		t.Errorf("first reconcile: %d writes and the wait %v, want %d and a wait", w.writes, r.Wait, maxDryRuns)
	}
	w.expect("", "")
	if w.writes != len(ids) {
		t.Errorf("%d writes in all, want %d", w.writes, len(ids))
	}
}

func TestOnePlanCreatesALimitedNumber(t *testing.T) {
	w := newWorld(t, names.OSD, "a0")
	var s State
	for i := range maxCreations + 1 {
		name := fmt.Sprint("b", i)
		s.members = append(s.members, s.newMember(Daemon{Name: name, Desired: w.desired(name)}, "node"))
	}
	if r := s.Plan(); len(r.Apply) != maxCreations || r.Wait == nil {
		t.Errorf("%d Deployments and the wait %v, want %d and a wait", len(r.Apply), r.Wait, maxCreations)
	}
}

// The canary a fails with a bad image. Daemon b must not get that image just because it is down for a reboot.
func TestRebootDuringABadRollout(t *testing.T) {
	for _, kind := range []names.DaemonType{names.Mon, names.Mgr, names.OSD} {
		t.Run(string(kind), func(t *testing.T) {
			w := newWorld(t, kind, "a b c")
			w.Cluster.Spec.SkipUpgradeChecks = true
			w.setImage("bad")
			if r := w.expect("a", "manifest unknown"); !r.CanaryFailed || !r.Wait.NeedsPerson() {
				t.Errorf("result = %+v, want a failed canary and a blocked wait", r)
			}

			// A day later, the node of b is off, and then its pod is starting.
			w.now = w.now.Add(24 * time.Hour)
			for _, state := range []map[string]bool{w.off, w.starting} {
				state["b"] = true
				w.expect("", ReasonNotRecovered)
				clear(state)
			}

			// A daemon that crashes for another reason is left alone for ten minutes, and then gets the bad spec too.
			w.kill("b")
			w.now = w.now.Add(StuckAfter - time.Second)
			w.expect("", ReasonNotRecovered)
			w.now = w.now.Add(time.Second)
			w.expect("b", "has not worked yet: b; if that template is at fault, reverting the spec ends this")

			// The revert reaches both at once, although the mons have no quorum.
			clear(w.dead)
			w.setImage("v1")
			w.expect("a b", "")
		})
	}
}

// While all daemons are starting, none gets the untried template. The rollout begins once they run.
func TestPowerFailureDuringARollout(t *testing.T) {
	w := newWorld(t, names.OSD, sixOSDs)
	w.setImage("v2")
	for _, name := range w.names {
		w.starting[name] = true
	}
	w.expect("", ReasonDown)
	clear(w.starting)
	w.expect(byDomain, "")
}

// A manual edit has broken every mon. All get the desired template back, although none can be in quorum alone.
func TestAllMonsAreRepairedWithoutQuorum(t *testing.T) {
	w := newWorld(t, names.Mon, "a b c")
	for _, name := range w.names {
		w.edit(name, func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "bad" })
	}
	w.expect("a b c", "")
}

// Only mon a is left running. It may be in a quorum that the operator cannot see, so it is not restarted.
func TestReadyMonIsNotRestartedWithoutQuorum(t *testing.T) {
	w := newWorld(t, names.Mon, "a b c")
	w.refused["b"] = true
	w.refused["c"] = true
	w.setImage("v2")
	w.expect("a", "NotOkToStop")

	w.off["b"] = true
	w.off["c"] = true
	w.setImage("v3")
	w.expect("", "without quorum")
}

func TestDaemonsThatHaveJustFailedGoLast(t *testing.T) {
	w := newWorld(t, names.OSD, sixOSDs)
	w.kill("a0", "b0")
	w.setImage("v2")
	w.expect("a1 b1 c0+c1 a0 b0", "")
}

// OSD a worked with v2 before its disk died. That it does not come back with v3 must not hold the others back.
func TestDiskThatDiesBetweenTwoRolloutsIsNoCanary(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.refused["c"] = true
	w.setImage("v2")
	w.expect("a b", "NotOkToStop")

	w.kill("a")
	clear(w.refused)
	w.setImage("v3")
	w.expect("a b c", "")
}

// Two daemons fail. The corrected spec reaches a first. Although a stays down, b gets it too once b counts as stuck.
func TestFailingDaemonGetsARevertBesideADeadOne(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.kill("a", "b")
	w.refused["c"] = true
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Args = []string{"--corrected"} }
	w.expect("a", "because of c")

	w.now = w.now.Add(StuckAfter)
	w.expect("b", "because of c")
}

// The record of a repair keeps an OSD from counting as dead, because the new template may be why it is down. The record must
// therefore stay until another OSD has soaked with that template, and no longer.
func TestRepairIsRecordedUntilTheTemplateWorks(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.dead["a"] = true
	w.setImage("v2")
	w.justStarted(nil, "b")
	w.expect("a b", "has not worked yet: a")
	if !Repaired(w.get("a")) {
		t.Error("a has lost its record while the canary soaks, want it kept")
	}

	w.refused["c"] = true
	w.now = w.now.Add(time.Minute)
	w.expect("", "because of c")
	if Repaired(w.get("a")) {
		t.Error("a keeps its record although the canary has soaked, want it removed")
	}
}

// Two of three updated OSDs fail later, which is more than an isolated failure. The rollout goes on only after the user has
// excluded one of them.
func TestSeveralFailuresAfterComingBackHoldTheRollout(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c d")
	w.refused["d"] = true
	w.setImage("v2")
	w.expect("a b c", "3 of 4")
	clear(w.refused)
	w.dead["a"] = true
	w.expect("", ReasonNotRecovered) // others may be about to fail too
	w.dead["b"] = true
	w.now = w.now.Add(time.Hour)
	w.expect("", ReasonNotRecovered)
	w.edit("a", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
	w.expect("d", "")
	if Stopped(w.get("b")) {
		t.Error("b keeps its record, want it removed so that later daemon types are updated")
	}
}

// Two nodes fail after their OSDs were updated, so the template is suspect. With only one of them down, the rollout goes on.
func TestSeveralFailedNodesHoldTheRollout(t *testing.T) {
	w := newWorld(t, names.OSD, "a0 b0 b1 c0 d0")
	w.refused["d0"] = true
	w.setImage("v2")
	w.expect("a0 b0+b1 c0", "4 of 5")
	w.MayStop = nil // Ceph has recovered
	w.off["b"] = true
	w.off["c"] = true
	w.now = w.now.Add(time.Hour)
	w.expect("", ReasonNotRecovered)
	w.off["c"] = false
	w.expect("d0", "")
}

// The canary has soaked, and dies while the rollout waits for b. That must hold back neither this template (v2) nor the
// next (v3).
func TestSoakedCanaryIsDone(t *testing.T) {
	for _, image := range []string{"v2", "v3"} {
		w := newWorld(t, names.OSD, "a b")
		w.FailureRecord = "failure"
		w.refused["b"] = true
		w.setImage("v2")
		w.expect("a", "1 of 2")
		w.dead["a"] = true
		w.setImage(image)
		w.settle()
		w.batches = nil
		clear(w.refused)
		w.now = w.now.Add(StuckAfter)
		w.expect("b", "")
	}
}

// The node with all updated OSDs fails. The rollout goes on, because the canary had soaked before.
func TestSoakedCanaryProvesTheTemplateForItsNode(t *testing.T) {
	w := newWorld(t, names.OSD, "a0 a1 b0")
	w.refused["a1"] = true
	w.refused["b0"] = true
	w.setImage("v2")
	w.expect("a0", "1 of 3")
	delete(w.refused, "a1")
	w.expect("a1", "2 of 3")
	w.MayStop = nil // Ceph has recovered
	w.off["a"] = true
	w.now = w.now.Add(time.Hour)
	w.expect("b0", "")
}

// The first canary's node fails, so b becomes the canary. When the node of b fails too, the rollout stops until b is back.
func TestOneCanaryStandsInForALostNode(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.MayStop = nil
	w.setImage("v2")
	for _, canary := range []string{"a", "b"} {
		w.reconcile()
		w.off[canary] = true
		w.now = w.now.Add(StuckAfter)
	}
	w.expect("a b", ReasonNotRecovered)
	clear(w.starting)
	w.off["b"] = false
	w.expect("c", "")
}

// A node that fails after its OSDs were updated may have been taken down by the template. A drained one was not.
func TestRolloutGoesOnIfOneDrainTakesAllUpdatedOSDs(t *testing.T) {
	for _, drained := range []bool{true, false} {
		w := newWorld(t, names.OSD, "a0 a1 b0")
		w.refused["b0"] = true
		w.setImage("v2")
		w.expect("a0 a1", "2 of 3")
		w.MayStop = nil
		w.off["a"] = true
		w.now = w.now.Add(time.Hour)
		if !drained {
			w.expect("", ReasonNotRecovered)
			continue
		}
		w.nodes = []corev1.Node{{Labels: map[string]string{corev1.LabelHostname: "a"}, Spec: corev1.NodeSpec{Unschedulable: true}}}
		w.expect("b0", "")
	}
}

// The rollout waits while the canary is only up in Ceph, and also while only its pod is ready.
func TestBackMeansReadyAndUp(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	up := map[string]bool{"a": true, "b": true}
	w.MayStop = nil
	w.Up = func(context.Context) (map[string]bool, error) { return up, nil }
	w.setImage("v2")
	w.reconcile()
	w.expect("a", "restarting a") // Ceph has not noticed the stop

	up["a"] = false
	w.starting["a"] = false
	w.expect("", "restarting a")
	up["a"] = true
	w.expect("b", "")
}

// Only a needs a restart. It must wait while the pod of b is not ready, although Ceph still reports b as up.
func TestEvictionThatCephHasNotNoticed(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	w.MayStop = nil
	w.Up = func(context.Context) (map[string]bool, error) { return map[string]bool{"a": true, "b": true}, nil }
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.HostNetwork = d.Name == "a" }
	w.starting["b"] = true
	w.expect("", "the pod of b")
}

// The cache has not seen the restart of a. Even if b is now first in the order, it must not be stopped beside a.
func TestStaleCacheRestartsNoSecondDomain(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	w.MayStop = nil
	w.frozen = w.deployments()
	w.setImage("v2")
	w.reconcile()
	w.names = []string{"b", "a"}
	w.expect("a", "has just begun")
}

func TestRefusedDomainDoesNotBlockOthers(t *testing.T) {
	w := newWorld(t, names.OSD, sixOSDs)
	w.refused["b1"] = true
	w.setImage("v2")
	w.expect("a0 a1 b0 c0+c1", "because of b1")
	w.MayStop = func(context.Context, budget.Request) (budget.Answer, error) {
		return budget.Answer{}, errors.New("no mgr")
	}
	w.expect("", "cannot check whether b1 may stop: no mgr")
}

func TestPauseAndWithdrawnImage(t *testing.T) {
	w := newWorld(t, names.OSD, "a b c")
	w.setImage("v2")
	w.reconcile()
	clear(w.starting)
	w.Cluster.Annotations = map[string]string{names.PauseRolloutAnnotation: "true"}
	w.expect("a", "RolloutPaused: the rollout is paused; 1 of 3")

	// The pause ends, but the spec names v1 again while v2 is still the accepted image.
	w.Cluster.Annotations = nil
	w.Cluster.Spec.CephVersion.Image = "v1"
	w.expect("", "no further daemon gets v2")
	w.setImage("v2")
	w.expect("b c", "")
}

// While a failed canary holds the rollout, b is scaled up again without getting the bad template.
func TestScalingKeepsTheTemplate(t *testing.T) {
	w := newWorld(t, names.Mgr, "a b")
	w.setImage("bad")
	w.expect("a", ReasonNotRecovered)
	w.edit("b", func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
	w.expect("", ReasonNotRecovered)
	if replicas(w.get("b")) != 1 {
		t.Error("b was not scaled up")
	}
}

// In an upgrade, the MDSs get the new image only after all OSDs have it.
func TestChildrenWaitForOSDs(t *testing.T) {
	osds := newWorld(t, names.OSD, "a b")
	mds := worldOn(t, osds.api, "ns", names.MDS, "x y")
	osds.setImage("v2")
	mds.setImage("v2")
	if mds.expect("", "a, b must run v2 first").Upgrading {
		t.Error("upgrading before the OSDs")
	}
	osds.expect("a b", "")
	if !mds.reconcile().Upgrading {
		t.Error("not upgrading after the OSDs")
	}
	clear(mds.starting)
	mds.expect("x y", "")
}

// gateCeph is a Ceph whose mons have the version mon, and which reports one health error with the given code.
type gateCeph struct {
	ceph.Commander
	mon, code string
	muted     bool
}

func (c gateCeph) Mon(_ context.Context, cmd ceph.Command) (ceph.Reply, error) {
	if cmd.Prefix == "versions" {
		return ceph.Reply{Out: fmt.Appendf(nil, `{"mon":{"ceph version %s":3},"mgr":{"ceph version 20.2.4":1}}`, c.mon)}, nil
	}
	return ceph.Reply{Out: fmt.Appendf(nil, `{"checks":{"OSD_DOWN":{"severity":"HEALTH_WARN"},%q:{"severity":"HEALTH_ERR","muted":%t}}}`, c.code, c.muted)}, nil
}

// A health error appears after the canary. It stops the upgrade, unless it is muted or the upgrade may cure it.
func TestHealthGateInTheMiddleOfAnUpgrade(t *testing.T) {
	for _, c := range []struct {
		kind          names.DaemonType
		code          string
		muted, blocks bool
	}{
		{kind: names.OSD, code: "AUTH_INSECURE_SERVICE_KEY_TYPE"},
		{kind: names.OSD, code: "PG_DAMAGED", blocks: true},
		{kind: names.OSD, code: "PG_DAMAGED", muted: true},
		{kind: names.Mgr, code: "MGR_MODULE_ERROR"},
		{kind: names.OSD, code: "MGR_MODULE_ERROR", blocks: true},
	} {
		w := newWorld(t, c.kind, "a b")
		w.setImage("v2")
		w.reconcile()
		clear(w.starting)

		w.Ceph = gateCeph{mon: "20.2.4", code: c.code, muted: c.muted}
		if c.blocks {
			w.expect("a", "blocked by "+c.code)
		} else {
			w.expect("a b", "")
		}
	}
}

func TestNewAndDownDaemonsWaitForTheMons(t *testing.T) {
	w := newWorld(t, names.OSD, "a")
	w.dead["a"] = true
	w.names = []string{"a", "b"} // b is new
	w.Ceph = gateCeph{mon: "19.2.3"}
	w.setImage("v2")
	w.expect("", "3 mon at 19.2.3")
	if w.get("b") != nil {
		t.Error("b was created, want it to wait for the mons")
	}
	w.Ceph = gateCeph{mon: "20.2.4"}
	w.expect("a", "")
	if w.get("b") == nil {
		t.Error("b was not created")
	}
}

// A bad argument has broken a, and then an upgrade begins that waits for the mons. The revert of the argument must reach a at
// once, with its former image.
func TestRevertDoesNotWaitForAnUpgrade(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	w.Cluster.Status.CephVersion.Version = "19.2.3-0"
	w.expect("", "")
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Args = []string{"--bad"} }
	w.expect("a", ReasonNotRecovered)

	w.Ceph = gateCeph{mon: "19.2.3"}
	w.setImage("v2")
	w.expect("", "3 mon at 19.2.3")

	w.customize = func(*appsv1.Deployment) {}
	w.expect("a", "3 mon at 19.2.3")
	if a := w.get("a"); w.crashes(a) || daemonContainer(a).Image != "v1" || VersionOf(a).Label() != "19.2.3-0" {
		t.Errorf("a has %+v and the version %s, want no arguments and the former image", daemonContainer(a), VersionOf(a))
	}

	w.Ceph = gateCeph{mon: "20.2.4", muted: true}
	w.expect("a b", "")
}

func TestDaemonCreatedWithABadTemplateGetsTheRevertWhileAnUpgradeWaits(t *testing.T) {
	w := newWorld(t, names.OSD, "a")
	w.Cluster.Status.CephVersion.Version = "19.2.3-0"
	w.expect("", "")
	w.refused["a"] = true
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Args = []string{"--bad"} }
	w.names = []string{"a", "b"}
	w.settle()

	w.Ceph = gateCeph{mon: "19.2.3"}
	w.setImage("v2")
	w.expect("", "3 mon at 19.2.3")

	w.customize = func(*appsv1.Deployment) {}
	w.expect("b", "3 mon at 19.2.3")
	if b := w.get("b"); w.crashes(b) || daemonContainer(b).Image != "v1" {
		t.Errorf("b has %+v, want no arguments and the former image", daemonContainer(b))
	}
}

// The price of the rule for stuck daemons: while an upgrade waits, such a daemon gets a bad template, with its own image.
func TestCrashingDaemonGetsNoUntriedTemplateWhileAnUpgradeWaits(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	w.Cluster.Status.CephVersion.Version = "19.2.3-0"
	w.expect("", "")
	w.kill("a")
	w.Ceph = gateCeph{mon: "19.2.3"}
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Args = []string{"--bad"} }
	w.setImage("v2")
	w.expect("", "3 mon at 19.2.3")

	w.now = w.now.Add(StuckAfter)
	w.expect("a", "reverting the spec ends this")

	clear(w.dead)
	w.customize = func(*appsv1.Deployment) {}
	w.expect("a", "3 mon at 19.2.3")
	if a := w.get("a"); w.crashes(a) || daemonContainer(a).Image != "v1" {
		t.Errorf("a has %+v after the revert, want no arguments and the former image", daemonContainer(a))
	}
}

func TestRepairDuringAnUpgradeIsRecordedUntilTheTemplateWorks(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	w.Cluster.Status.CephVersion.Version = "19.2.3-0"
	w.expect("", "")
	w.dead["a"] = true
	w.Ceph = gateCeph{mon: "19.2.3"}
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Args = []string{"--untried"} }
	w.setImage("v2")
	w.expect("a", "has not worked yet: a")
	if !Repaired(w.get("a")) {
		t.Error("a has no record of its repair, want one")
	}

	w.customize = func(*appsv1.Deployment) {}
	w.expect("a", "3 mon at 19.2.3")
	if Repaired(w.get("a")) {
		t.Error("a keeps its record although b works with the same template and image, want it removed")
	}
}

// Three OSDs fail, and the spec gets a fix, without (v1) or with (v2) an upgrade. Although a stays down with the fix, b and c
// get it once they count as stuck, and keep their image.
func TestDeadOSDDoesNotKeepAFixFromAnother(t *testing.T) {
	for _, image := range []string{"v1", "v2"} {
		t.Run(image, func(t *testing.T) {
			w := newWorld(t, names.OSD, "a b c d")
			w.Cluster.Status.CephVersion.Version = "19.2.3-0"
			w.expect("", "")
			w.kill("a", "b", "c")
			w.refused["d"] = true

			w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Args = []string{"--fix"} }
			if image != "v1" {
				w.setImage(image)
			}
			w.settle()
			if b := daemonContainer(w.get("b")); len(b.Args) > 0 {
				t.Errorf("b has the arguments %v, want it to wait for a at first", b.Args)
			}

			w.now = w.now.Add(StuckAfter)
			w.settle()
			for _, name := range []string{"b", "c"} {
				if got := daemonContainer(w.get(name)); len(got.Args) == 0 || got.Image != "v1" {
					t.Errorf("%s has the arguments %v and the image %s, want the fix and the former image v1", name, got.Args, got.Image)
				}
			}
		})
	}
}

// A gateway of 20.2.0 must not get a newer template with its own image. The table says whether each version keeps its image.
func TestGatewayKeepsNoImageThatCorruptsData(t *testing.T) {
	for version, want := range map[string]bool{"19.2.3-0": true, "20.2.0-0": false, "20.2.1-0": true} {
		live := &appsv1.Deployment{}
		live.Labels = map[string]string{names.CephVersionLabel: version}
		live.Spec.Template.Spec.Containers = []corev1.Container{{Name: "rgw", Image: "own"}}
		gateway := &member{Live: live, newImage: true, newerCeph: true}

		(&State{kind: names.RGW}).keepOwnImageIfSafe(gateway)
		if kept := !gateway.newImage; kept != want {
			t.Errorf("%s: keeps its image = %t, want %t", version, kept, want)
		}
	}
}

// The disk of b is moved to node c during an upgrade. The OSD must follow at once, with its former image.
func TestOSDFollowsItsDiskWhileAnUpgradeWaits(t *testing.T) {
	for name, monVersion := range map[string]string{"for the mons": "19.2.3", "for a dead OSD": ""} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, names.OSD, "a b c")
			w.Cluster.Status.CephVersion.Version = "19.2.3-0"
			w.expect("", "")

			w.dead["a"] = true
			w.dead["b"] = true
			w.refused["c"] = true
			if monVersion != "" {
				w.Ceph = gateCeph{mon: monVersion}
			}
			w.setImage("v2")
			w.settle()

			w.customize = func(d *appsv1.Deployment) {
				d.Spec.Template.Spec.Containers[0].Args = []string{"--untried"}
				if d.Name == "b" {
					d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname] = "c"
				}
			}
			w.settle()

			b := w.get("b")
			host := b.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
			if image := daemonContainer(b).Image; host != "c" || image != "v1" {
				t.Errorf("b is on node %s with image %s, want node c and the former image v1", host, image)
			}
		})
	}
}

func TestMissingOSDStartsWithTheMonsRelease(t *testing.T) {
	mons := newWorld(t, names.Mon, "m")
	mons.Cluster.Status.CephVersion.Version = "19.2.3-0"
	mons.expect("", "")
	w := worldOn(t, mons.api, "ns", names.OSD, "a")
	w.Cluster.Status.CephVersion.Version = "19.2.3-0"
	w.expect("", "")

	w.names = []string{"a", "b"}
	w.Ceph = gateCeph{mon: "19.2.3"}
	w.setImage("v2")
	w.expect("", ReasonOrder)

	if b := w.get("b"); b == nil || daemonContainer(b).Image != "v1" || VersionOf(b).Major != 19 {
		t.Errorf("b = %+v, want it to have the mons' image", b)
	}
}

func TestSkippedDaemonOnAnotherVersionIsListed(t *testing.T) {
	w := newWorld(t, names.OSD, "a b")
	w.edit("a", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
	w.setImage("v2")
	w.Cluster.Status.CephVersion.Version = "20.2.5-0"
	w.expect("b", "not on Ceph 20.2.5: a (20.2.4)")

	w.retiring = map[string]bool{"a": true}
	w.expect("", "being replaced or removed, and so not upgraded to Ceph 20.2.5: a (20.2.4)")
}

// Both Deployments are a former operator's, with other arguments. Only b restarts, because its resources differ from the spec.
func TestAdoption(t *testing.T) {
	w := newWorld(t, names.OSD, "")
	w.names = []string{"a", "b"}
	for _, name := range w.names {
		d := w.desired(name)
		d.Spec.Template.Spec.Containers[0].Args = []string{"--former"}
		must(t, w.api.Create(t.Context(), d))
	}
	w.customize = func(d *appsv1.Deployment) {
		if d.Name == "b" {
			d.Spec.Template.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("8Gi")}
		}
	}
	w.expect("b", "")
}

// No sequence of edits, reboots and delays gets a broken template to a second daemon or stops a
// running daemon while another domain is down.
func TestRandomEditsAndReboots(t *testing.T) {
	seeds := uint64(40)
	if testlevel.Quick() {
		seeds = 4
	}
	for seed := range seeds {
		rnd := rand.New(rand.NewPCG(seed, 1))
		kind, daemons := names.OSD, sixOSDs
		if seed%2 == 1 {
			kind, daemons = names.Mon, "a b c"
		}
		w := newWorld(t, kind, daemons)

		for range 80 {
			switch rnd.IntN(8) {
			case 0: // the user edits the image
				w.setImage([]string{"v1", "v2", "bad1", "bad2"}[rnd.IntN(4)])
			case 1: // a node goes down
				name := w.names[rnd.IntN(len(w.names))]
				w.off[name[:1]] = true
				w.starting[name] = true
			case 2, 3: // all nodes come back
				clear(w.off)
			case 4:
				w.now = w.now.Add(time.Hour)
			default: // all pods finish starting
				clear(w.starting)
			}

			before, _ := w.damage()
			w.reconcile()
			if down, broken := w.damage(); broken > 1 || down > max(before, 1) {
				t.Fatalf("seed %d: %d domains down, %d daemons broken after %v", seed, down, broken, w.batches)
			}
		}

		// From any state, a good spec must complete the rollout.
		clear(w.off)
		clear(w.starting)
		w.setImage("v3")
		if r := w.settle(); r.Wait != nil {
			t.Fatalf("seed %d: the rollout waits for %v, want it complete", seed, r.Wait)
		}
	}
}

// damage counts the domains with a daemon down, and the daemons with a broken template.
func (w *world) damage() (domains, broken int) {
	down := map[byte]bool{}
	for _, d := range w.deployments() {
		if !kube.RolledOut(&d) {
			down[d.Name[0]] = true
		}
		if w.crashes(&d) {
			broken++
		}
	}
	return len(down), broken
}

func TestUnknownTypeIsRefused(t *testing.T) {
	if _, err := Observe(t.Context(), Group{Type: "unknown", Cluster: &cephv1.CephCluster{}}); err == nil {
		t.Error("a daemon type without a row can be rolled out")
	}
}

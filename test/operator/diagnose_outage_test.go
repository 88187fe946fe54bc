package operator_test

import (
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// These tests write the operator's problems by hand, because they are about what why makes of any problem of that severity.

const (
	filesystemMyFS = `{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: myfs, namespace: rook-ceph},
  spec: {metadataServer: {activeCount: 1}, metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}]}}`
	storeS3 = `{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph},
  spec: {gateway: {port: 80, instances: 1}, metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}}}`
)

// reportOutage gives a resource the status of an outage with the remedy "repair it".
func (w *world) reportOutage(kind, name, message string) {
	w.patchStatus("ceph.rook.io/v1", kind, name, `{"conditions":[{"type":"Ready","status":"False","reason":"Down","observedGeneration":1}],
		"problems":[{"type":"Ready","reason":"Down","severity":"Outage","message":"`+message+`","remedy":[{"text":"repair it"}]}]}`)
}

// report adds a problem to the status of the cluster.
func (w *world) report(problem cephv1.Problem) {
	w.editStatus(func(s *cephv1.ClusterStatus) {
		s.Problems = slices.DeleteFunc(s.Problems, func(other cephv1.Problem) bool { return other.Type == problem.Type })
		s.Problems = append(s.Problems, problem)
	})
}

func TestOutageIsTheOneCauseOfItsHealthChecks(t *testing.T) {
	w := newWorld(t)
	w.create(filesystemMyFS)
	w.settle()
	w.ceph.SetHealth("FS_DEGRADED", "HEALTH_WARN", "1 filesystem is degraded", "fs myfs is degraded")
	w.ceph.SetHealth("MDS_DAMAGE", "HEALTH_ERR", "1 mds daemon damaged", "fs myfs mds.0 is damaged")
	w.reportOutage("CephFilesystem", "myfs", "rank 0 is damaged")

	const outage = "problem|CephFilesystem rook-ceph/myfs: Down: rank 0 is damaged => repair it"
	for _, subject := range []string{"cluster", "cephfs/myfs"} {
		w.why(subject, outage)
		w.contains(w.answerAbout(subject), "Affects: - FS_DEGRADED", "- MDS_DAMAGE")
	}

	t.Log("a fault that has nothing to do with it stays a cause")
	w.ceph.SetHealth("MON_DISK_CRIT", "HEALTH_ERR", "mon a is very low on available space", "mon.a has 1% avail")
	w.why("cluster", outage+"|MON_DISK_CRIT*")
}

// Ceph 20.2.4 has a defect of S3, which is not worth a note during an outage.
func TestServiceThatIsDownIsAProblemOfTheCluster(t *testing.T) {
	w := worldOf(t, "20.2.4")
	w.create(storeS3)
	w.settle()
	w.patchStatus("apps/v1", "Deployment", "rook-ceph-rgw-s3-a", `{"readyReplicas":0}`)
	w.reportOutage("CephObjectStore", "s3", "no gateway serves")

	w.why("cluster", "problem|CephObjectStore rook-ceph/s3: Down: no gateway serves => repair it")
	w.health(why.Problem)
	w.statusMatchesButNot("no gateway serves", "defect|0 of 1 pods")
}

func TestOperatorsCauseOfALostQuorumIsTheOneCause(t *testing.T) {
	w := newWorld(t)
	w.sim.Break("mon.a", true)
	w.sim.Break("mon.c", true)
	w.react()
	w.report(cephv1.Problem{
		Type: names.ComponentMon, Reason: "MonStoreMissing", Severity: cephv1.Outage, Subject: "mon.a",
		Message: "mon.a and mon.c have lost their stores", Remedy: advice.Do("restore the quorum").Plugin(ns, "mons restore-quorum b"),
	})

	for _, subject := range []string{"cluster", "mon.a", "pool/vms"} {
		w.why(subject, "problem|mons: MonStoreMissing: * => restore the quorum: kubectl castellan -n rook-ceph mons restore-quorum b")
	}
}

func TestReportThatCephRefutesIsDropped(t *testing.T) {
	w := newWorld(t)
	w.report(cephv1.Problem{Type: names.ComponentDisruption, Reason: budget.ReasonOSD, Severity: cephv1.Waiting, Message: "PGs are not healthy (peering)"})
	w.report(cephv1.Problem{Type: names.ConditionOSDsUp, Reason: "OSDDown", Severity: cephv1.Blocked, Subject: "osd.1", Message: "osd.1 went down"})
	w.editStatus(func(s *cephv1.ClusterStatus) {
		degraded := cephv1.FindCondition(s.Conditions, names.ConditionDegraded)
		degraded.Status = "True"
		degraded.Reason = "OSDDown"
	})
	w.why("cluster", "ok")
	w.why("osd.1", "ok")

	w.sim.Break("osd.1", true)
	w.react()
	if answer := w.answerAbout("cluster"); !strings.Contains(answer, "1 problem") || strings.Contains(answer, "osd.1: down") {
		t.Errorf("want one problem, whose effects do not repeat that osd.1 is down:\n%s", answer)
	}
}

// The problem has nothing to do with the budget, like the mon that a drain has evicted before it waits for a recovery.
func TestStatusSaysWhoWaitsForTheBudgetBesideAProblem(t *testing.T) {
	w := newWorld(t)
	w.sim.Break("mon.b", true)
	w.react()
	w.report(cephv1.Problem{Type: names.ComponentMon, Reason: "MonOutOfQuorum", Severity: cephv1.Blocked, Subject: "mon.b", Message: "mon b is not in quorum"})
	closed := cephv1.Problem{Type: names.ComponentDisruption, Reason: budget.ReasonOSD, Severity: cephv1.Waiting}

	closed.Message = "no OSD may be evicted: PGs are not healthy"
	w.report(closed)
	w.statusMatchesButNot("has 1 problem", "may be evicted")

	closed.Subject = "the drain of node n3"
	closed.Message = "waiting: the drain of node n3; " + closed.Message
	w.report(closed)
	w.statusMatches("(?s)has 1 problem.*Disruptions +waiting: the drain of node n3; no OSD may be evicted: PGs are not healthy")
}

// The pod of osd.2 keeps failing while its replacement waits for a new volume.
func TestRequestedReplacementIsNotAdvisedAgain(t *testing.T) {
	w := newWorld(t)
	w.sim.Break("osd.2", true)
	w.react()
	w.report(cephv1.Problem{
		Type: names.ConditionDegraded, Reason: "PodNotRunning", Severity: cephv1.Blocked, Subject: "osd.2", Message: "its pod has failed",
		Remedy: advice.Do("replace it").Plugin(ns, "osd replace 2"),
	})
	w.editStatus(func(s *cephv1.ClusterStatus) {
		s.CephStorage.Replacements = []cephv1.OSDReplacement{{ID: 2, Phase: cephv1.OSDReplacementAccepted, WaitingFor: "a new volume"}}
	})

	if answer := w.answerAbout("cluster"); !strings.Contains(answer, "its replacement is waiting") || strings.Contains(answer, "Do:") {
		t.Errorf("want the replacement as work in progress, and nothing to do:\n%s", answer)
	}

	t.Log("nor does its pod explain that the new volume's pod cannot start")
	w.report(cephv1.Problem{
		Type: names.ConditionDegraded, Reason: "PodNotRunning", Severity: cephv1.Blocked, Message: "the prepare pod is unschedulable",
		Remedy: advice.Do("check the StorageClass"),
	})
	w.why("cluster", "problem|*the prepare pod is unschedulable => check the StorageClass")
}

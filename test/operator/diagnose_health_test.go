package operator_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

func (w *world) editStatus(edit func(*cephv1.ClusterStatus)) {
	cl := w.cluster()
	edit(&cl.Status)
	w.must(w.client.Status().Update(w.Context(), cl))
}

// Ceph raises one health check at a time. why must report it for the cluster and for each subject that it concerns, and answer "ok"
// for all others.
func TestNoTargetIsOKWhileACheckConcernsIt(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: myfs, namespace: rook-ceph},
  spec: {metadataServer: {activeCount: 1}, metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}]}}
---
{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph},
  spec: {gateway: {port: 80, instances: 1}, metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}}}
---
{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rbd.csi.ceph.com, namespace: csi}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: rbd},
  spec: {csi: {driver: rbd.csi.ceph.com, volumeHandle: h, volumeAttributes: {clusterID: rook-ceph, pool: vms},
    nodeStageSecretRef: {namespace: rook-ceph, name: rook-csi-rbd-node}}}}`)
	w.createWithStatus(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: rbd.csi.ceph.com-ctrlplugin, namespace: csi}}`,
		`{"observedGeneration":1,"readyReplicas":1}`)
	w.createNodePlugin("rbd", "client", podReady)
	w.createWithStatus(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: rook-ceph}, spec: {volumeName: rbd}}`,
		`{"phase":"Bound"}`)
	w.settle()

	var pods corev1.PodList
	w.must(w.client.List(t.Context(), &pods, client.MatchingLabels{"app": "rook-ceph-osd", "ceph_daemon_id": "0"}))

	// These are the subjects of why, by the short names that the cases use.
	targets := map[string]string{
		"cluster":    "cluster",
		"mon":        "mon.a",
		"mgr":        "mgr.a",
		"osd0":       "osd.0",
		"osd1":       "osd.1",
		"mds":        "mds.myfs-a",
		"pool":       "pool/vms",
		"blockpool":  "cephbp/vms",
		"pvc":        "pvc/data",
		"fs":         "cephfs/myfs",
		"store":      "cephos/s3",
		"node":       "node/" + pods.Items[0].Spec.NodeName,
		"pod":        "pod/" + pods.Items[0].Name,
		"deployment": "deployment/rook-ceph-osd-0",
	}
	for _, c := range []struct {
		code, severity, detail string
		state                  why.State
		// concerns lists the targets, besides the cluster, that must have the state.
		concerns string
	}{
		{code: "TELEMETRY_CHANGED", severity: "HEALTH_WARN", detail: "telemetry has changed", state: why.Warning},
		{
			code:     "BLUESTORE_SLOW_OP_ALERT",
			severity: "HEALTH_WARN",
			detail:   "osd.0 observed slow operation indications in BlueStore",
			state:    why.Warning,
			concerns: "osd0 node pod deployment",
		},
		{code: "MON_DISK_CRIT", severity: "HEALTH_ERR", detail: "mon.a has 1% avail", state: why.Problem, concerns: "mon"},
		{code: "MGR_MODULE_ERROR", severity: "HEALTH_ERR", detail: "Module 'volumes' has failed: x", state: why.Problem, concerns: "mgr fs"},
		{
			code:     "POOL_NEAR_FULL",
			severity: "HEALTH_WARN",
			detail:   "pool 'vms' has 9 objects (max 10)",
			state:    why.Warning,
			concerns: "pool blockpool pvc",
		},
		{
			code:     "LARGE_OMAP_OBJECTS",
			severity: "HEALTH_WARN",
			detail:   "1 large objects found in pool 's3.rgw.buckets.index'",
			state:    why.Warning,
			concerns: "store",
		},
		{
			code:     "RECENT_CRASH",
			severity: "HEALTH_WARN",
			detail:   "client.rgw.s3.a crashed on host n1 at 2026-01-01",
			state:    why.Warning,
			concerns: "store",
		},
		{
			code:     "MDS_READ_ONLY",
			severity: "HEALTH_WARN",
			detail:   "mds.myfs-a(mds.0): MDS in read-only mode",
			state:    why.Problem,
			concerns: "mds fs",
		},
		{code: "FS_DEGRADED", severity: "HEALTH_WARN", detail: "fs myfs is degraded", state: why.Problem, concerns: "fs"},
		{
			code:     "NEW_IN_CEPH_99",
			severity: "HEALTH_WARN",
			detail:   "something",
			state:    why.Warning,
			concerns: "mon mgr osd0 osd1 mds pool blockpool pvc fs store node pod deployment",
		},
	} {
		w.ceph.SetHealth(c.code, c.severity, "summary", c.detail)
		for name, target := range targets {
			concerned := name == "cluster" || slices.Contains(strings.Fields(c.concerns), name)
			// These problems are of a mon, mgr or MDS, which may or may not run on the node of osd.0.
			if name == "node" && !concerned && c.state == why.Problem {
				continue
			}

			a, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: ns}, target)
			w.must(err)
			var text strings.Builder
			w.must(a.Render(&text))

			want := why.OK
			if concerned {
				want = c.state
			}
			if a.State != want || a.Chain.State != want || strings.Contains(text.String(), "Cause: "+c.code) != concerned {
				t.Errorf("with %s, %s is %s, want %s:\n%s", c.code, target, a.State, want, &text)
			}
		}
		w.statusMatchesButNot(c.code, "HEALTH_OK")
		w.ceph.ClearHealth(c.code)
	}
}

// status asks Ceph. If it cannot, it says that the health is unknown, and marks what it takes from the CephCluster's status.
func TestStatusDoesNotTrustTheStoredStatus(t *testing.T) {
	w := newWorld(t)
	w.editStatus(func(s *cephv1.ClusterStatus) { s.CephStatus.Capacity.TotalBytes /= 2 }) // from before all OSDs had reported
	w.statusMatchesButNot("(?s)HEALTH_OK for .*6 up.* of 60 GiB used.*Single fault +degraded", "Cause")

	w.plugin.Exec = func(context.Context, *corev1.Pod, string, []string, plugin.Streams) error {
		return errors.New("forbidden")
	}
	w.statusMatchesButNot("(?s)connecting to the operator: forbidden.*Health +unknown", "HEALTH_OK|Capacity|in quorum|6 up")
	w.health(why.Unknown)

	w.editStatus(func(s *cephv1.ClusterStatus) {
		s.CephStatus.Details = map[string]cephv1.CephHealthMessage{"MON_DISK_LOW": {Severity: "HEALTH_WARN", Message: "low"}}
	})
	w.statusMatches(`MON_DISK_LOW: low \(as last reported`)
	w.why("cluster", "unknown|MON_DISK_LOW: low (as last reported*")
}

func TestClusterIsNotOKWithAnOSDOut(t *testing.T) {
	w := newWorld(t)
	w.must(ceph.Discard(w.ceph.Mon(t.Context(), ceph.Cmd("osd out", "ids", []string{"0"}))))
	w.ceph.Tick(100)
	w.why("cluster", "warning|osd.0 on node n*: up but out* => *: kubectl castellan -n rook-ceph ceph osd in 0")
	w.statusMatches("(?s)1 warning.*Cause: osd.0 on node n.: up but out.*HEALTH_OK")
}

func TestWorkInProgressIsAWarningUnlessTheClusterIsDegraded(t *testing.T) {
	w := newWorld(t)
	setCondition := func(s *cephv1.ClusterStatus, conditionType cephv1.ConditionType, status corev1.ConditionStatus) {
		c := cephv1.FindCondition(s.Conditions, conditionType)
		c.Status = status
		c.Reason = "RollingOut"
		c.Message = "restarting"
	}

	w.editStatus(func(s *cephv1.ClusterStatus) {
		setCondition(s, "Ready", "False")
		s.Components["osd"] = cephv1.ComponentStatus{State: cephv1.ComponentWaiting, Reason: "RollingOut", Object: "osd.1", Message: "restarting"}
		s.BlockedBy = []cephv1.BlockedBy{{Subject: "osd.1", Reason: "RollingOut", Message: "restarting"}}
	})
	w.health(why.Warning)
	w.why("osd.0", "ok")
	w.why("osd.1", "warning|*: RollingOut: osd.1: restarting*")

	w.editStatus(func(s *cephv1.ClusterStatus) {
		setCondition(s, "Degraded", "True")
		s.Problems = []cephv1.Problem{{Type: "Degraded", Reason: "PodNotRunning", Severity: cephv1.Blocked, Message: "a Job has failed"}}
	})
	w.health(why.Problem)
}

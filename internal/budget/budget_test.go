package budget

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// These tests run the budget against a world (world_test.go): a fake API server and a simulated Ceph. Node n0 has osd.0 and
// osd.1, n1 has osd.2 and osd.3, and n2 has osd.4 and osd.5.
//
// A PDB is described by its maxUnavailable and its exempt daemons: "1" is open, and "0 except 2 3" is closed for all but
// osd.2 and osd.3.

// Each case brings a healthy cluster into some state, and then makes a request, usually for osd.2 on node n1. It checks the
// answer, and the PDB that the same state leads to.
func TestOSDs(t *testing.T) {
	osd2With := func(change func(*Request)) Request {
		r := request("osd.2")
		change(&r)
		return r
	}
	osd2 := request("osd.2")
	osd2IgnoringPGs := osd2With(func(r *Request) { r.IgnorePGs = true })
	osd2ForGood := osd2With(func(r *Request) { r.Permanent = true })
	osd2IfClean := osd2With(func(r *Request) { r.RequireClean = true })
	osd2ByScaleDown := osd2With(func(r *Request) { r.ScaleDown = true })

	// The flag norecover keeps the PGs in the state that each of these leaves them in.
	recovering := func(w *world) {
		w.command("osd set", "key", "norecover")
		w.stop(0)
		w.start(0)
	}
	stopAndMarkOut := func(w *world, ids ...int) {
		w.command("osd set", "key", "norecover")
		for _, id := range ids {
			w.stop(id)
			w.markOut(id)
		}
	}
	backfilling := func(w *world) {
		for _, pool := range w.ceph.Pools() {
			w.ceph.PutData(pool, 100_000, 2<<20)
		}
		w.command("osd set", "key", "norecover")
		w.markOut(0)
	}

	for name, c := range map[string]struct {
		before  func(*world)
		request Request
		// refusal is a part of the expected refusal, or noRefusal.
		refusal string
		pdb     string
	}{
		"at rest": {
			before:  func(*world) {},
			request: request("osd.2", "osd.3"),
			refusal: noRefusal,
			pdb:     "1",
		},
		"a cordon alone": {
			before:  func(w *world) { w.cordon("n0"); w.cordon("n1") },
			request: osd2,
			refusal: noRefusal,
			pdb:     "1",
		},
		"a stop is granted in another domain": {
			before:  func(w *world) { w.grant("osd.0") },
			request: osd2IgnoringPGs,
			refusal: "the test is about to stop osd.0",
			pdb:     "0",
		},
		"granted in the same domain": {
			before:  func(w *world) { w.grant("osd.3") },
			request: osd2,
			refusal: noRefusal,
			pdb:     "0",
		},
		"a grant has timed out": {
			before:  func(w *world) { w.grant("osd.0"); w.Now = w.Now.Add(grantTimeout) },
			request: osd2,
			refusal: noRefusal,
			pdb:     "1",
		},
		"a grant from a clock ahead": {
			before:  func(w *world) { w.grant("osd.0"); w.Now = w.Now.Add(-time.Hour) },
			request: osd2,
			refusal: noRefusal,
			pdb:     "1",
		},
		"Ceph has not noticed": {
			before:  func(w *world) { w.setReady("osd.0", false) },
			request: osd2IgnoringPGs,
			refusal: "Ceph still counts on osd.0",
			pdb:     "0",
		},
		"down elsewhere": {
			before:  func(w *world) { w.stop(0) },
			request: osd2,
			refusal: "while Ceph has osd.0 down",
			pdb:     "0 except 0",
		},
		"down in maintenance": {
			before: func(w *world) {
				w.Cluster.Annotations = map[string]string{names.NodeMaintenanceAnnotation: "n0"}
				w.stop(0)
			},
			request: osd2,
			refusal: "node n0 is in maintenance, so Ceph waits for osd.0",
			pdb:     "0 except 0",
		},
		"down with noout": {
			before:  func(w *world) { w.command("osd set", "key", "noout"); w.stop(0) },
			request: osd2,
			refusal: "the flag noout is set",
			pdb:     "0 except 0",
		},
		"down with a ready pod": {
			before:  func(w *world) { w.stop(0); w.setReady("osd.0", true) },
			request: osd2,
			refusal: "while Ceph has osd.0 down",
			pdb:     "0",
		},
		"down in the same domain": {
			before:  func(w *world) { w.stop(3) },
			request: osd2,
			refusal: noRefusal,
			pdb:     "0 except 3",
		},
		"down here, PGs await recovery": {
			before: func(w *world) {
				w.stop(3)
				const stat = `{"pg_ready":true,"pg_summary":{"num_pgs":1,"num_pg_by_state":[{"name":"undersized+degraded+backfill_wait+peered","num":1}]}}`
				w.ceph.Inject(cephtest.Fault{Prefix: "pg stat", Answer: []byte(stat)})
			},
			request: osd2,
			refusal: "inactive PGs wait for a recovery",
			pdb:     "0 except 3",
		},
		"scaled down, its pod is still ready": {
			before: func(w *world) {
				w.editDeployment("osd.3", func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
			},
			request: osd2,
			refusal: noRefusal,
			pdb:     "0 except 3",
		},
		"granted for good, but not scaled down": {
			before: func(w *world) {
				w.ok(w.apply(w.ask(osd2ForGood).Claim))
			},
			request: request("osd.3"),
			refusal: noRefusal,
			pdb:     "0",
		},
		"about to be scaled down": {
			before: func(w *world) {
				w.ok(w.apply(w.ask(osd2ByScaleDown).Claim))
				w.edit(w.key(OSDPDB), func(p *policyv1.PodDisruptionBudget) {
					if got := describePDB(p); got != "0 except 2" {
						w.t.Errorf("the PDB after the claim is %q, want \"0 except 2\"", got)
					}
				})
			},
			request: request("osd.3"),
			refusal: noRefusal,
			pdb:     "0 except 2",
		},
		"down here and elsewhere": {
			before:  func(w *world) { w.stop(3); w.stop(0) },
			request: osd2,
			refusal: "while Ceph has osd.0 down",
			pdb:     "0 except 0 3",
		},
		"the requested OSD is down itself": {
			before:  func(w *world) { w.stop(2); w.stop(0) },
			request: osd2,
			refusal: noRefusal,
			pdb:     "0 except 0 2",
		},
		"recovering": {
			before:  recovering,
			request: osd2,
			refusal: "PGs are not healthy",
			pdb:     "0",
		},
		"recovering, checks skipped": {
			before:  recovering,
			request: osd2IgnoringPGs,
			refusal: noRefusal,
			pdb:     "0",
		},
		"recovering, one down here": {
			before:  func(w *world) { recovering(w); w.stop(3) },
			request: osd2,
			refusal: "would be inactive",
			pdb:     "0 except 3",
		},
		"dead and recovered": {
			before: func(w *world) {
				w.stop(0)
				w.markOut(0)
				w.ceph.Settle()
			},
			request: osd2,
			refusal: noRefusal,
			pdb:     "1 except 0",
		},
		"backfilling": {
			before:  backfilling,
			request: osd2,
			refusal: noRefusal,
			pdb:     "1",
		},
		"backfilling, clean required": {
			before:  backfilling,
			request: osd2IfClean,
			refusal: ReasonNotClean,
			pdb:     "1",
		},
		"out, recovering from the log": {
			before:  func(w *world) { w.command("osd set", "key", "norecover"); w.markOut(2) },
			request: osd2ForGood,
			refusal: ReasonNotClean,
			pdb:     "0",
		},
		"a drain": {
			before:  func(w *world) { w.cordon("n0"); w.stop(0) },
			request: osd2IgnoringPGs,
			refusal: "the drain of node n0 has stopped osd.0",
			pdb:     "0 except 0 1",
		},
		"a drain during recovery": {
			before: func(w *world) {
				recovering(w)
				w.cordon("n1")
				w.stop(3)
			},
			request: osd2,
			refusal: "would be inactive",
			pdb:     "0 except 3",
		},
		"two drains": {
			before: func(w *world) {
				w.cordon("n0")
				w.cordon("n1")
				w.stop(0)
				w.stop(3)
			},
			request: osd2,
			refusal: "the drain of node n0",
			pdb:     "0 except 0 3",
		},
		"the OSD of a drained node is out and recovered": {
			before: func(w *world) {
				w.cordon("n0")
				w.stop(0)
				w.markOut(0)
				w.ceph.Settle()
			},
			request: osd2,
			refusal: noRefusal,
			pdb:     "1 except 0",
		},
		"statistics miss a stop": {
			before:  func(w *world) { w.ceph.FreezePGStats(true); w.stop(0) },
			request: osd2,
			refusal: "older than the last start or stop of osd.0",
			pdb:     "0 except 0",
		},
		"statistics miss a restart": {
			before:  func(w *world) { w.ceph.FreezePGStats(true); recovering(w) },
			request: osd2,
			refusal: "older than the last start or stop of osd.0",
			pdb:     "0",
		},
		"no quorum": {
			before:  func(w *world) { w.ceph.StopMon("a"); w.ceph.StopMon("b") },
			request: osd2,
			refusal: ReasonCheckFailed,
			pdb:     "0",
		},
		"its key is available": {
			before:  func(w *world) { w.encrypt("osd.2", osdkey.Ready) },
			request: osd2,
			refusal: noRefusal,
			pdb:     "1",
		},
		"its key is not available": {
			before:  func(w *world) { w.encrypt("osd.2", "Mismatch") },
			request: osd2IgnoringPGs,
			refusal: ReasonKey,
			pdb:     "0",
		},
		"a drain meets an OSD without its key": {
			before: func(w *world) {
				w.encrypt("osd.2", "Mismatch")
				w.cordon("n1")
				w.stop(3)
			},
			request: osd2,
			refusal: ReasonKey,
			pdb:     "0 except 3",
		},
		"an OSD without its key is down": {
			before:  func(w *world) { w.encrypt("osd.2", "Mismatch"); stopAndMarkOut(w, 2) },
			request: osd2,
			refusal: ReasonKey,
			pdb:     "0",
		},
		"an OSD without its key is replaced": {
			before:  func(w *world) { w.encrypt("osd.2", "Mismatch"); stopAndMarkOut(w, 2) },
			request: osd2ForGood,
			refusal: noRefusal,
			pdb:     "0",
		},
		"its key is from an old backup": {
			before:  func(w *world) { w.encrypt("osd.2", osdkey.Ready); w.Now = w.Now.Add(osdkey.RotationInterval) },
			request: osd2,
			refusal: ReasonKey,
			pdb:     "0",
		},
		"another OSD lacks its key": {
			before:  func(w *world) { w.encrypt("osd.0", "Mismatch"); w.evictions() },
			request: osd2,
			refusal: noRefusal,
			pdb:     "0",
		},
		"a cordon while another OSD lacks its key": {
			before: func(w *world) {
				w.encrypt("osd.0", "Mismatch")
				w.cordon("n2")
				w.evictions()
			},
			request: osd2,
			refusal: "allows the eviction of osd.4",
			pdb:     "0 except 4 5",
		},
		"a pool has min_size equal to size": {
			before: func(w *world) {
				w.command("osd pool set", "pool", "data", "var", "min_size", "val", "3")
				w.cordon("n1")
				w.setReady("osd.3", false)
			},
			request: osd2,
			refusal: "would be inactive",
			pdb:     "0 except 2 3",
		},
		"a stricter pgHealthyRegex": {
			before:  func(w *world) { backfilling(w); w.Cluster.Spec.DisruptionManagement.PGHealthyRegex = `^active\+clean$` },
			request: osd2,
			refusal: noRefusal,
			pdb:     "0",
		},
		"a looser pgHealthyRegex": {
			before:  func(w *world) { recovering(w); w.Cluster.Spec.DisruptionManagement.PGHealthyRegex = `^active` },
			request: request("osd.1"),
			refusal: noRefusal,
			pdb:     "1",
		},
		"a looser pgHealthyRegex and a dead node": {
			before: func(w *world) {
				stopAndMarkOut(w, 0, 1)
				w.Cluster.Spec.DisruptionManagement.PGHealthyRegex = `^active`
			},
			request: osd2,
			refusal: "would be inactive",
			pdb:     "0 except 0 1",
		},
		"out elsewhere and not recovered": {
			before: func(w *world) {
				stopAndMarkOut(w, 0, 1)
				w.cordon("n1")
				w.stop(3)
			},
			request: osd2,
			refusal: "while Ceph has osd.0, osd.1 down",
			pdb:     "0 except 0 1 3",
		},
		"the node of a failed OSD drains": {
			before:  func(w *world) { stopAndMarkOut(w, 3); w.cordon("n1") },
			request: osd2,
			refusal: noRefusal,
			pdb:     "0 except 2 3",
		},
		"a drain beside a recovered OSD": {
			before: func(w *world) {
				w.stop(0)
				w.markOut(0)
				w.ceph.Settle()
				w.evictions()
				w.ceph.StopMon("a") // the record survives an outage of Ceph
				w.ceph.StopMon("b")
				w.evictions()
				w.ceph.BootMon("a", ceph.Addrs{})
				w.cordon("n1")
				w.stop(3)
			},
			request: osd2,
			refusal: noRefusal,
			pdb:     "0 except 0 2 3",
		},
		"a purged OSD still has a pod": {
			before: func(w *world) {
				w.stop(0)
				w.ok(cephosd.PurgeUnchecked(0).Do(t.Context(), w.ceph))
				w.ceph.Settle()
				pod := metav1.ObjectMeta{Namespace: ns, Name: "pod", Labels: map[string]string{"app": names.OSD.App(), names.OSDIDLabel: "0"}}
				w.ok(w.api.Create(t.Context(), &corev1.Pod{ObjectMeta: pod}))
			},
			request: osd2,
			refusal: noRefusal,
			pdb:     "1 except 0",
		},
		"no mgr, checks skipped": {
			before: func(w *world) {
				w.ceph.StopMgr("a")
				w.ceph.StopMgr("b")
				w.ceph.Tick(10)
			},
			request: osd2IgnoringPGs,
			refusal: noRefusal,
			pdb:     "0",
		},
		"an eviction is on its way": {
			before: func(w *world) {
				w.editPDB(func(p *policyv1.PodDisruptionBudget) {
					p.Status.DisruptedPods = map[string]metav1.Time{"pod": {Time: w.Now}}
				})
			},
			request: osd2,
			refusal: "allowed an eviction",
			pdb:     "1",
		},
		"the PDB has counted an eviction": {
			before: func(w *world) {
				w.editPDB(func(p *policyv1.PodDisruptionBudget) {
					p.Status.ObservedGeneration, p.Status.CurrentHealthy = p.Generation, 5
				})
			},
			request: osd2,
			refusal: "allowed an eviction",
			pdb:     "1",
		},
		"the PDB's selector is edited": {
			before: func(w *world) {
				w.editPDB(func(p *policyv1.PodDisruptionBudget) { p.Spec.Selector.MatchLabels["x"] = "y" })
			},
			request: osd2,
			refusal: "allows the eviction of osd.0",
			pdb:     "1",
		},
		"the PDB has minAvailable": {
			before: func(w *world) {
				w.editPDB(func(p *policyv1.PodDisruptionBudget) {
					p.Spec.MinAvailable, p.Spec.MaxUnavailable = new(intstr.FromInt(1)), nil
				})
			},
			request: osd2,
			refusal: "has minAvailable",
			pdb:     "1",
		},
		"the ledger is damaged": {
			before: func(w *world) {
				w.grant("osd.0")
				w.edit(w.key(Ledger), func(cm *corev1.ConfigMap) { cm.Data[ledgerKey] = "{" })
			},
			request: osd2,
			refusal: noRefusal,
			pdb:     "1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.before(w)
			expect(t, w.ask(c.request), c.refusal)

			// The shortcut StaysOpen must not keep a PDB open that should close. It reads only the PG summary, so it cannot
			// notice a restart that the statistics miss.
			if _, open := w.StaysOpen(t.Context()); open && c.pdb != "1" && !strings.HasPrefix(name, "statistics miss a restart") {
				t.Error("StaysOpen = true, want false")
			}

			if got := w.evictions(); got != c.pdb {
				t.Errorf("PDB: %s, want %s (%v)", got, c.pdb, w.Evictions(t.Context()).Closed)
			}
		})
	}
}

// Two callers are both told yes for different failure domains. Applying the second claim must then fail.
func TestOnlyOneOfTwoCallersIsGranted(t *testing.T) {
	w := newWorld(t)
	for _, ledger := range []string{"is created", "exists"} {
		first := w.ask(request("osd.0"))
		second := w.ask(request("osd.2"))

		w.ok(w.apply(first.Claim))
		if err := w.apply(second.Claim); !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
			t.Errorf("the ledger %s: the second claim returned %v, want a conflict", ledger, err)
		}

		w.Now = w.Now.Add(grantTimeout) // the grant expires before the next round
	}
}

func TestGrantAndEvictionExcludeEachOther(t *testing.T) {
	// Kubernetes records an eviction between the answer and its claim.
	w := newWorld(t)
	answer := w.ask(request("osd.0"))
	w.editPDB(func(p *policyv1.PodDisruptionBudget) {
		p.Status.DisruptedPods = map[string]metav1.Time{"pod": {Time: w.Now}}
	})
	if err := w.apply(answer.Claim); !apierrors.IsConflict(err) {
		t.Errorf("a grant after an eviction returned %v, want a conflict", err)
	}

	// A stop is granted between the plan to reopen a closed PDB and the write of that plan.
	w = newWorld(t)
	w.setReady("osd.0", false)
	w.evictions()
	w.setReady("osd.0", true)
	reopen := w.Evictions(t.Context()).Plan
	w.grant("osd.2")
	if err := w.apply(reopen.Apply); !apierrors.IsConflict(err) {
		t.Errorf("reopening the PDB after a grant returned %v, want a conflict", err)
	}
}

func TestGrantNamesItsHolderUntilTheDaemonIsBack(t *testing.T) {
	w := newWorld(t)
	expectHolders := func(want string) {
		t.Helper()
		if grants, err := w.Grants(t.Context()); err != nil || strings.Join(grants.Holders(), "") != want {
			t.Errorf("Holders = %v, %v; want %q", grants.Holders(), err, want)
		}
	}

	w.grant("osd.0", "osd.1")
	expectHolders("the test (osd.0, osd.1)")

	// The holder restarts both OSDs, and their pods stay unready for longer than grantTimeout.
	for _, name := range []string{"osd.0", "osd.1"} {
		w.editDeployment(name, func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname = "new" })
	}
	w.Now = w.Now.Add(time.Hour)
	expect(t, w.ask(request("osd.2")), "osd.0 (stopped by the test), osd.1")

	w.setReady("osd.0", true)
	expectHolders("the test (osd.1)")
}

// The pool of these clusters has a copy on each OSD, and needs them all.
func TestPoolWithoutRedundancyHoldsNoRollout(t *testing.T) {
	for _, hosts := range []int{2, 3} {
		r := request("osd.0")
		w := worldOf(t, layout{hosts: hosts, osdsPerHost: 1})
		expect(t, w.ask(r), `PGs of pool "data" would be inactive, because its min_size equals its size`)

		r.AcceptOutage = true
		expect(t, w.ask(r), noRefusal)

		w.stop(1)
		expect(t, w.ask(r), "PGs are not healthy")
	}
}

// In stretch mode, a stop must leave each PG a replica in both zones. Ceph 20.2.4 answers ok-to-stop with yes even for all
// OSDs of a zone, and I/O then stops.
func TestStretchMode(t *testing.T) {
	const zoneType = 9

	// Zone west has osd.0 and osd.1. Zone east has osd.2, and osd.3, which is down. The only PG is on all four.
	tree := cephosd.Tree{Nodes: []cephosd.Node{
		{ID: -1, Name: "west", Type: "zone", TypeID: zoneType, Children: []int{0, 1}},
		{ID: -2, Name: "east", Type: "zone", TypeID: zoneType, Children: []int{2, 3}},
	}}
	var osdMap cephosd.Map
	for id, status := range []string{"up", "up", "up", "down"} {
		tree.Nodes = append(tree.Nodes, cephosd.Node{ID: id, Name: ceph.OSDName(id), Type: "osd", Status: status})
		osdMap.OSDs = append(osdMap.OSDs, cephosd.OSD{ID: id, Up: status == "up"})
	}

	w := newWorld(t)
	w.Ceph = ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		reply, ok := map[string]any{
			"osd dump": osdMap, "osd tree": tree, "osd ok-to-stop": cephosd.StopAnswer{OK: true}, "osd crush rule dump": []any{},
			"pg dump": json.RawMessage(`{"pg_ready":true,"pg_stats":[{"pgid":"1.0","acting":[0,1,2,3]}]}`),
		}[cmd.Prefix]
		if !ok {
			reply = map[string]bool{"pg_ready": true}
		}
		out, err := json.Marshal(reply)
		return ceph.Reply{Out: out}, err
	})
	osdMap.StretchMode = cephosd.Stretch{Enabled: true, BucketType: zoneType}

	expect(t, w.ask(request("osd.0")), noRefusal)
	expect(t, w.ask(request("osd.0", "osd.1")), "PGs of pool 1 would be inactive")
	expect(t, w.ask(request("osd.2")), "PGs of pool 1 would be inactive")

	osdMap.StretchMode.Degraded = 1
	expect(t, w.ask(request("osd.0")), ReasonZoneLost)
}

// Each case brings a healthy cluster with mons a to c and mgrs a and b into some state, and asks to stop one of them.
func TestMonsAndMgrs(t *testing.T) {
	repairMonA := func(w *world) {
		w.ceph.StopMon("a")
		w.editDeployment("mon.a", func(d *appsv1.Deployment) { d.Labels[names.DoNotReconcileLabel] = "true" })
	}
	removeMonB := Request{Daemons: []string{"mon.b"}, Permanent: true}
	for name, c := range map[string]struct {
		before  func(*world)
		request Request
		// refusal is a part of the expected refusal, or noRefusal.
		refusal string
	}{
		"at rest": {
			before:  func(*world) {},
			request: request("mon.b"),
			refusal: noRefusal,
		},
		"another is granted": {
			before:  func(w *world) { w.grant("mon.a") },
			request: removeMonB,
			refusal: "about to stop mon.a",
		},
		"an OSD is granted": {
			before:  func(w *world) { w.grant("osd.0") },
			request: request("mon.b"),
			refusal: noRefusal,
		},
		"Ceph has not noticed": {
			before:  func(w *world) { w.setReady("mon.a", false) },
			request: request("mon.b"),
			refusal: "Ceph still counts on mon.a",
		},
		"another is out of quorum": {
			before:  func(w *world) { w.ceph.StopMon("a") },
			request: request("mon.b"),
			refusal: "mon.a is not in quorum",
		},
		"another is in repair": {
			before:  repairMonA,
			request: Request{Daemons: []string{"mon.b"}, AcceptOutage: true},
			refusal: "only 1 of 3 mons would be left",
		},
		"a removal": {
			before:  func(*world) {},
			request: removeMonB,
			refusal: noRefusal,
		},
		"a removal without quorum": {
			before:  func(w *world) { w.ceph.StopMon("a") },
			request: removeMonB,
			refusal: "only 1 of 2 mons would be left",
		},
		"the standby runs": {
			before:  func(w *world) { w.ceph.BootMgr("b") },
			request: request("mgr.a"),
			refusal: noRefusal,
		},
		"the standby is unknown": {
			before:  func(w *world) { w.ceph.StopMgr("b"); w.ceph.Tick(10) },
			request: request("mgr.a"),
			refusal: "mgr.b is not running",
		},
		"the standby has just been changed": {
			before: func(w *world) {
				w.ceph.BootMgr("b")
				w.editDeployment("mgr.b", func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname = "new" })
			},
			request: request("mgr.a"),
			refusal: "Ceph still counts on mgr.b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.before(w)
			expect(t, w.ask(c.request), c.refusal)
		})
	}
}

// Each case gives the mons and their quorum, and expects a PDB for them.
func TestMonEvictions(t *testing.T) {
	for name, c := range map[string]struct {
		// quorum has a letter for each mon, in upper case if it is out of quorum.
		quorum    string
		before    func(*world)
		stretched bool
		want      string
	}{
		"three":                     {quorum: "abc", want: "1"},
		"two of three":              {quorum: "ab", want: "0"},
		"five":                      {quorum: "abcde", want: "2"},
		"five, stretched":           {quorum: "abcde", stretched: true, want: "1"},
		"five, one is out":          {quorum: "abcdE", want: "1"},
		"out of quorum but ready":   {quorum: "Abc", want: "0"},
		"out of quorum and unready": {quorum: "Abc", before: func(w *world) { w.setReady("mon.a", false) }, want: "0 except a"},
		"in quorum but unready":     {quorum: "abc", before: func(w *world) { w.setReady("mon.a", false) }, want: "0"},
		"granted":                   {quorum: "abc", before: func(w *world) { w.grant("mon.a") }, want: "0"},
		"no quorum":                 {quorum: "ABC", before: func(w *world) { w.setReady("mon.a", false) }, want: "0"},
	} {
		w := newWorld(t)
		inQuorum := map[string]bool{}
		for letter := range strings.SplitSeq(c.quorum, "") {
			inQuorum[strings.ToLower(letter)] = letter == strings.ToLower(letter)
		}
		if c.before != nil {
			c.before(w)
		}

		plan, err := w.MonEvictions(t.Context(), inQuorum, c.stretched)
		w.ok(err)
		if got := describePDB(plan.Apply[0].(*policyv1.PodDisruptionBudget)); got != c.want {
			t.Errorf("%s: the PDB is %q, want %q", name, got, c.want)
		}
	}
}

// Two nodes are cordoned, and the drain of n1 has evicted its OSDs and the mgrs. Without PG statistics, that drain must still
// be reported, and n2 must wait.
func TestDrainIsRecognizedWithoutAMgr(t *testing.T) {
	w := newWorld(t)
	w.cordon("n1")
	w.cordon("n2")
	w.stop(2)
	w.setReady("osd.3", false)
	w.ceph.StopMgr("a")
	w.ceph.StopMgr("b")
	w.ceph.Tick(10)

	evictions := w.Evictions(t.Context())
	got := fmt.Sprint(len(evictions.Draining), evictions.Waiting)
	if got != "1 [n2]" || evictions.Blocked == nil || evictions.Blocked.Reason != ReasonCheckFailed {
		t.Errorf("draining domains and waiting nodes: %s, blocked: %v; want 1 [n2] and %s", got, evictions.Blocked, ReasonCheckFailed)
	}
}

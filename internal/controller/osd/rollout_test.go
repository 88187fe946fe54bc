package osd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// degraded is a Ceph whose PGs lack copies.
type degraded struct{ ceph.Commander }

func (d degraded) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	if cmd.Prefix == "pg stat" {
		return ceph.Reply{Out: []byte(`{"pg_ready":true,"pg_summary":{"num_pgs":3,"num_pg_by_state":[{"name":"active+degraded","num":3}]}}`)}, nil
	}
	return d.Commander.Mgr(ctx, cmd)
}

// clusterAt returns a CephCluster whose image has the given Ceph version.
func clusterAt(version string) *cephv1.CephCluster {
	cl := &cephv1.CephCluster{}
	cl.Spec.CephVersion.Image, cl.Status.CephVersion = "i", &cephv1.ClusterVersion{Image: "i", Version: version}
	return cl
}

// planRollout completes observed with the state of the rollout, and returns the daemon controller's plan.
func planRollout(t *testing.T, cl *cephv1.CephCluster, commander ceph.Commander, observed DaemonObserved) kit.Plan {
	t.Helper()
	store, err := kittest.NewStore(scheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}
	c := &Daemons{Cache: store.Client(), Live: store.Client()}
	cluster := access.Cluster{Object: cl, Ceph: commander}
	if err := c.observeRollout(kit.WithRequest(t.Context(), kit.Request{Now: observed.Now}), cl, cluster, &observed); err != nil {
		t.Fatal(err)
	}
	return c.Plan(cl, observed)
}

// runningOSD returns a cluster whose osd.0 is up with an old image.
func runningOSD(labels map[string]string) DaemonObserved {
	live := deployment(0, "old")
	live.Labels, live.Status = labels, appsv1.DeploymentStatus{ReadyReplicas: 1}
	observed := bootedOSD(live)
	observed.Now, observed.Map.OSDs = kittest.Epoch(), []cephosd.OSD{{ID: 0}}
	observed.setCeph(0, inventory.State{UUID: "u", Up: true, Booted: true})
	observed.OSDs.AddDisks(observed.Decisions[0].Record)
	return observed
}

// osd.0 has an old image, and each case checks whether it is restarted. Another OSD always has a problem, which the wait must
// mention without hiding the rollout's own reason.
func TestChecksBeforeARestart(t *testing.T) {
	const refused = "OSDNotOkToStop: cannot stop osd.0: PGs are not healthy (active+degraded); 0 of 1 osd daemons updated"
	const restarted = "RollingOut: 0 of 1 osd daemons updated; restarting osd.0"
	continueAnyway := cephv1.ClusterSpec{ContinueUpgradeAfterChecksEvenIfNotHealthy: true}
	for name, c := range map[string]struct {
		spec cephv1.ClusterSpec
		// healthy is false if the PGs are degraded.
		healthy bool
		// wantEvent is true if the user is warned of a restart without checks.
		wantEvent bool
		// lastReason is the reason in the status, which it has had for the time waited.
		lastReason string
		waited     time.Duration
		want       string
	}{
		"ok to stop":             {healthy: true, want: restarted},
		"refused":                {lastReason: budget.ReasonOSD, waited: time.Hour, want: refused},
		"continue after timeout": {spec: continueAnyway, lastReason: budget.ReasonOSD, waited: 10 * time.Minute, want: restarted, wantEvent: true},
		"before the timeout":     {spec: continueAnyway, lastReason: budget.ReasonOSD, waited: 9 * time.Minute, want: refused},
		"longer timeout":         {spec: cephv1.ClusterSpec{ContinueUpgradeAfterChecksEvenIfNotHealthy: true, WaitTimeoutForHealthyOSDInMinutes: 30}, lastReason: budget.ReasonOSD, waited: 29 * time.Minute, want: refused},
		"another wait":           {spec: continueAnyway, lastReason: "RollingOut", waited: time.Hour, want: refused},
		"unclean PGs":            {spec: cephv1.ClusterSpec{UpgradeOSDRequiresHealthyPGs: true}, want: "PGsNotClean"},
		"clean PGs":              {spec: cephv1.ClusterSpec{UpgradeOSDRequiresHealthyPGs: true}, healthy: true, want: restarted},
		"no checks":              {spec: cephv1.ClusterSpec{UpgradeOSDRequiresHealthyPGs: true, SkipUpgradeChecks: true}, want: restarted},
	} {
		t.Run(name, func(t *testing.T) {
			cl, observed := clusterAt("20.2.4-0"), runningOSD(nil)
			c.spec.CephVersion = cl.Spec.CephVersion
			cl.Spec = c.spec
			cl.Status.Components = map[string]cephv1.ComponentStatus{"osd": {Reason: c.lastReason, Since: metav1.NewTime(observed.Now.Add(-c.waited))}}
			observed.buildDesired(cl)
			observed.Problems = []string{"osd.9 is reported twice"}
			var commander ceph.Commander = cephtest.Healthy(t, 3, 1)
			if !c.healthy {
				commander = degraded{commander}
			}

			got := planRollout(t, cl, commander, observed)

			if wait := fmt.Sprint(got.Wait); !strings.HasPrefix(wait, c.want) || !strings.Contains(wait, "osd.9") || got.Wait.For > budget.Poll {
				t.Errorf("wait = %s, want it to begin with %q, name osd.9 and last at most %v", wait, c.want, budget.Poll)
			}
			if wantRestart := c.want == restarted; (len(got.Apply) == 2) != wantRestart {
				t.Errorf("plan = %s, want the two writes of a restart: %t", got, wantRestart)
			}
			if (len(got.Events) > 0) != c.wantEvent {
				t.Errorf("events = %v, want an event: %t", got.Events, c.wantEvent)
			}
		})
	}
}

// An OSD whose Deployment the operator cannot build is not updated during an upgrade, but the wait names it with its old version.
func TestUnmanagedOSDsAreLeftAloneAndListed(t *testing.T) {
	onPVC := runningOSD(map[string]string{names.PVCLabel: "data-0"})

	unreported := runningOSD(nil)
	unreported.OSDs[0] = inventory.OSD{Ceph: unreported.OSDs[0].Ceph, Workload: unreported.OSDs[0].Workload}

	uncached := runningOSD(nil)
	uncached.OSDs[0] = inventory.OSD{Ceph: uncached.OSDs[0].Ceph}
	uncached.Deployments = nil

	for name, observed := range map[string]DaemonObserved{"on a PVC": onPVC, "unreported": unreported, "not in the cache": uncached} {
		cl := clusterAt("20.2.5-0")
		observed.Decisions = plan.Decide(observed.OSDs)
		observed.buildDesired(cl)
		if p := planRollout(t, cl, cephtest.Healthy(t, 3, 1), observed); len(p.Apply) > 0 || !strings.Contains(fmt.Sprint(p.Wait), "not on Ceph 20.2.5: osd.0 (20.2.4)") {
			t.Errorf("%s: plan = %s, want no writes and a wait that names osd.0 with 20.2.4", name, p)
		}
	}
}

func TestDomainsFollowTheCRUSHTree(t *testing.T) {
	got, err := readFailureDomains(t.Context(), cephtest.Healthy(t, 3, 2), cephosd.Map{})
	sizes := map[string]int{}
	for _, domain := range got {
		sizes[domain]++
	}
	if err != nil || len(sizes) != 3 || sizes[got["osd.0"]] != 2 {
		t.Errorf("domains = %v, %v; want 3 hosts, with 2 OSDs on that of osd.0", got, err)
	}
}

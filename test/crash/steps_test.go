package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// This file has the steps and checks that many scenarios share.

// threeNodeCluster creates a cluster with OSDs on the first three nodes.
func threeNodeCluster(change ...func(*cephv1.CephCluster)) kittest.Act {
	return act("create", func(ctx context.Context, f *fixture) error { return f.client.Create(ctx, f.cluster(3, change...)) })
}

// counts is how many OSDs are up, and how many mons are in quorum.
type counts struct{ osds, mons int }

// expectReady checks that the previous step has left the cluster Ready with these counts, and runs any further checks.
func expectReady(want counts, checks ...func(ctx context.Context, f *fixture) error) kittest.Act {
	return asCheck(act("verify", func(ctx context.Context, f *fixture) error {
		err := f.ready(ctx, want.osds, want.mons)
		for _, check := range checks {
			err = errors.Join(err, check(ctx, f))
		}
		return err
	}))
}

// setup marks a step as preparation, during which the operator does not crash.
func setup(a kittest.Act) kittest.Act { a.Setup = true; return a }

// asCheck marks a step as one that changes nothing, so the operator does not run after it.
func asCheck(a kittest.Act) kittest.Act { a.ReadOnly = true; return a }

// shortTimeouts makes mons fail over within a minute.
func shortTimeouts(cl *cephv1.CephCluster) {
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Interval = &metav1.Duration{Duration: 5 * time.Second}
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout = "30s"
}

// monNode returns the node a mon is pinned to.
func monNode(ctx context.Context, f *fixture, id string) (string, error) {
	var d appsv1.Deployment
	err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-mon-" + id}, &d)
	return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], err
}

// monsAre checks which mons in the monmap are running. want lists them in order, as in "a,b,c".
func monsAre(want string) func(ctx context.Context, f *fixture) error {
	return func(_ context.Context, f *fixture) error {
		got := f.ceph.RunningMons()
		slices.Sort(got)
		if s := strings.Join(got, ","); s != want {
			return fmt.Errorf("mons %s, want %s", s, want)
		}
		return nil
	}
}

// createPool creates a pool with data. From then on, no PG may be inactive.
func createPool() kittest.Act {
	return setup(act("pool", func(ctx context.Context, f *fixture) error {
		if _, err := f.ceph.Mon(ctx, ceph.Cmd("osd pool create", "pool", "data", "pg_num", 8)); err != nil {
			return err
		}
		f.ceph.Settle()
		f.ceph.PutData("data", 100, 1<<20)
		f.inv.pgsMustBeActive = true
		return nil
	}))
}

// savePods sets fixture.savedPods.
func savePods() kittest.Act {
	return setup(act("note", func(ctx context.Context, f *fixture) (err error) { f.savedPods, err = f.daemonPods(ctx); return err }))
}

// with sets a key in a map that may be nil, and returns the map.
func with(m map[string]string, k, v string) map[string]string {
	if m == nil {
		m = map[string]string{}
	}
	m[k] = v
	return m
}

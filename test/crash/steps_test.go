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

// threeNodeCluster creates a cluster on three nodes.
func threeNodeCluster(bs fixtures, change ...func(*cephv1.CephCluster)) kittest.Act {
	return bs.act("create", func(ctx context.Context, b *fixture) error { return b.c.Create(ctx, b.cluster(3, change...)) })
}

// expectReady checks the result of the previous step.
func expectReady(bs fixtures, osds, mons int, more ...func(ctx context.Context, b *fixture) error) kittest.Act {
	return asCheck(bs.act("verify", func(ctx context.Context, b *fixture) error {
		err := b.ready(ctx, osds, mons)
		for _, m := range more {
			err = errors.Join(err, m(ctx, b))
		}
		return err
	}))
}

func setup(a kittest.Act) kittest.Act { a.Setup = true; return a }

func asCheck(a kittest.Act) kittest.Act { a.ReadOnly = true; return a }

// shortTimeouts makes mons fail over within a minute.
func shortTimeouts(cl *cephv1.CephCluster) {
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Interval = &metav1.Duration{Duration: 5 * time.Second}
	cl.Spec.HealthCheck.DaemonHealth.Monitor.Timeout = "30s"
}

// monNode returns the node a mon is pinned to.
func monNode(ctx context.Context, b *fixture, id string) (string, error) {
	var d appsv1.Deployment
	err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph-mon-" + id}, &d)
	return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], err
}

// monsAre checks which mons in the monmap are running.
func monsAre(want string) func(ctx context.Context, b *fixture) error {
	return func(_ context.Context, b *fixture) error {
		got := b.ceph.RunningMons()
		slices.Sort(got)
		if s := strings.Join(got, ","); s != want {
			return fmt.Errorf("mons %s, want %s", s, want)
		}
		return nil
	}
}

// pool creates a pool. From then on, no PG may be inactive.
func pool(bs fixtures) kittest.Act {
	return setup(bs.act("pool", func(ctx context.Context, b *fixture) error {
		if _, err := b.ceph.Mon(ctx, ceph.Cmd("osd pool create", "pool", "data", "pg_num", 8)); err != nil {
			return err
		}
		b.ceph.Settle()
		b.ceph.PutData("data", 100, 1<<20)
		b.inv.strict = true
		return nil
	}))
}

func savePods(bs fixtures) kittest.Act {
	return setup(bs.act("note", func(ctx context.Context, b *fixture) (err error) { b.savedPods, err = b.daemonPods(ctx); return err }))
}

func with(m map[string]string, k, v string) map[string]string {
	if m == nil {
		m = map[string]string{}
	}
	m[k] = v
	return m
}

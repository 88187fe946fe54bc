// Package rig creates, edits and deletes a CephCluster, and waits for the operator as a user would.
// It works on a real API server, and in memory with simulated time.
package rig

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	mgrspec "github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// Rig is a namespace with simulated nodes, a fake Ceph and a running operator.
type Rig struct {
	T         *testing.T
	Namespace string
	Client    client.Client
	Ceph      *cephtest.Cluster
	Sim       *sim.World
	// Settings may be changed while no reconcile runs.
	Settings settings.Settings
	// ObjectStores gives Ceph radosgw-admin. Set it before the cluster is created.
	ObjectStores bool
	// Eventually lets the operator run until check succeeds, and fails the test after limit.
	Eventually func(limit time.Duration, what string, check func() error)
	// Restart replaces the operator by a new process.
	Restart func()

	nodes []string
}

// New returns a rig without an operator. The caller sets Eventually and Restart.
func New(t *testing.T, c client.Client, namespace string, world *sim.World, nodes, disks int) *Rig {
	r := &Rig{T: t, Namespace: namespace, Client: c, Ceph: world.Ceph, Sim: world, Settings: settings.Default()}
	for i := range nodes {
		node := r.Node(i + 1)
		r.nodes = append(r.nodes, node)
		world.AddNode(node)
		for d := range disks {
			world.AddDisk(node, "sd"+string(rune('b'+d)))
		}
	}
	return r
}

// Node returns the name of a node, counted from 1. It includes the namespace, since nodes are cluster-scoped.
func (r *Rig) Node(i int) string { return fmt.Sprintf("%s-n%d", r.Namespace, i) }

// Parts returns the operator's dependencies. Its randomness is real, so a second bootstrap would change the fsid.
func (r *Rig) Parts(live client.Reader) operator.Parts {
	dial := func(_ string, cfg conn.Config) ceph.Commander {
		c := sim.Bootstrapped{Cluster: r.Ceph, As: cfg.FSID}
		if r.ObjectStores {
			return withRGW{Cluster: rgwtest.Cluster{Cluster: r.Ceph, T: r.T}, mons: c}
		}
		return c
	}
	return operator.Parts{
		Access:   access.Reader{Live: live, Dial: dial},
		Gateways: r.Sim,
		Net:      r.Sim,
		Operator: pods.Operator{Image: "castellan:test", Namespace: r.Namespace, Version: "test"},
		Settings: func(context.Context) (settings.Settings, error) { return r.Settings, nil },
	}
}

// withRGW is a bootstrapped Ceph that also runs radosgw-admin.
type withRGW struct {
	rgwtest.Cluster
	mons sim.Bootstrapped
}

func (c withRGW) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.mons.Mon(ctx, cmd)
}

// OSDDisks counts the disks that hold an OSD.
func (r *Rig) OSDDisks() (n int) {
	for _, node := range r.nodes {
		n += r.Sim.OSDs(node)
	}
	return n
}

// Create creates the CephCluster with the given changes.
func (r *Rig) Create(change ...func(*cephv1.CephCluster)) *cephv1.CephCluster {
	r.T.Helper()
	cl := &cephv1.CephCluster{
		Name: "rook-ceph", Namespace: r.Namespace,
		Spec: cephv1.ClusterSpec{
			CephVersion:     cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"},
			DataDirHostPath: "/var/lib/rook",
			Mgr:             cephv1.MgrSpec{Count: 2},
			CrashCollector:  cephv1.CrashCollectorSpec{Disable: true},
			Storage:         cephv1.StorageScopeSpec{Selection: cephv1.Selection{UseAllDevices: new(true)}},
		},
	}
	for _, n := range r.nodes {
		cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: n})
	}
	cl.Spec.Placement = cephv1.PlacementSpec{}
	for _, c := range change {
		c(cl)
	}
	if err := r.Client.Create(r.T.Context(), cl); err != nil {
		r.T.Fatalf("creating the CephCluster: %v", err)
	}
	return cl
}

// Get returns the CephCluster.
func (r *Rig) Get() *cephv1.CephCluster {
	r.T.Helper()
	var cl cephv1.CephCluster
	if err := r.Client.Get(r.T.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph"}, &cl); err != nil {
		r.T.Fatalf("reading the CephCluster: %v", err)
	}
	return &cl
}

// Ready waits for phase Ready with the given number of OSDs up.
func (r *Rig) Ready(osds int) {
	r.T.Helper()
	r.Eventually(60*time.Second, "cluster ready", func() error {
		cl := r.Get()
		if cl.Status.Phase != cephv1.ConditionReady || cl.Status.OSD == nil || cl.Status.OSD.Up != osds {
			return fmt.Errorf("phase %s: %s; blocked by %+v; osd %+v", cl.Status.Phase, cl.Status.Message, cl.Status.BlockedBy, cl.Status.OSD)
		}
		// Standby mgrs come when the cluster is ready.
		for i := range cl.Spec.Mgr.EffectiveCount() {
			var d appsv1.Deployment
			if err := r.Client.Get(r.T.Context(), client.ObjectKey{Namespace: r.Namespace, Name: mgrspec.Name(mgrspec.ID(i))}, &d); err != nil {
				return err
			}
			if d.Status.ReadyReplicas == 0 {
				return fmt.Errorf("%s does not run", d.Name)
			}
		}
		return nil
	})
}

// Condition waits for a condition to have a status and a text. The timeout is that of Ready,
// because some conditions appear only once the mons are up.
func (r *Rig) Condition(kind, want, wantText string) {
	r.T.Helper()
	r.Eventually(60*time.Second, kind+" "+want, func() error {
		c := statustest.Find(r.Get(), kind)
		if c == nil || string(c.Status) != want || !strings.Contains(c.Message, wantText) {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
}

// Edit changes the CephCluster.
func (r *Rig) Edit(change func(*cephv1.CephCluster)) {
	r.T.Helper()
	r.Eventually(10*time.Second, "edit", func() error {
		cl := r.Get()
		change(cl)
		return r.Client.Update(r.T.Context(), cl)
	})
}

// Delete deletes the CephCluster.
func (r *Rig) Delete() {
	r.T.Helper()
	cl := r.Get()
	if err := r.Client.Delete(r.T.Context(), cl); err != nil {
		r.T.Fatal(err)
	}
}

// Gone waits until the CephCluster is gone.
func (r *Rig) Gone(limit time.Duration) {
	r.T.Helper()
	r.Eventually(limit, "the CephCluster is gone", func() error {
		var cl cephv1.CephCluster
		err := r.Client.Get(r.T.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph"}, &cl)
		if apierrors.IsNotFound(err) {
			return nil
		}
		return fmt.Errorf("it is there (%w): %+v", err, cl.Status.Conditions)
	})
}

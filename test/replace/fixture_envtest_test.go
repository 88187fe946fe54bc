package replace

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/config"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var api envtestx.Server

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // many small worlds: memory is cheaper than time
	}
	os.Exit(envtestx.Main(m, &api))
}

// rig is a cluster with data on a real API server, and an operator that runs in real time and can be killed.
type rig struct {
	t      *testing.T
	ns     string
	client client.Client
	ceph   *cephtest.Cluster
	world  *sim.World
	cfg    *rest.Config
	writes *envtestx.Writes // the operator's API writes
	stop   func()           // stops the operator; nil while none runs
	guard  *guard
	hook   kit.Hook // of operators that are started from now on; may be nil
}

// rigSize is the number of nodes, and that of the disks in each.
type rigSize struct{ nodes, disks int }

// newRig starts an operator, and waits until it has made a cluster with an OSD on each disk and a pool with data.
func newRig(t *testing.T, size rigSize, change ...func(*cephv1.CephCluster)) *rig {
	t.Helper()
	cfg, writes := envtestx.CountWrites(api.Config(t))
	r := &rig{t: t, ns: api.Namespace(t), client: api.Client(t, operator.Scheme(t)), cfg: cfg, writes: writes, ceph: cephtest.New(t, cephtest.Recovery(4))}

	names := make([]string, size.nodes)
	for i := range names {
		names[i] = r.node(i + 1)
	}
	r.world = sim.New(t, r.client, r.ns, r.ceph, names...)
	for _, n := range names {
		for d := range size.disks {
			r.plug(n, "sd"+string(rune('b'+d)), d)
		}
	}

	r.guard = watchOver(r)
	r.startOperator()
	t.Cleanup(func() { r.killOperator() })

	r.createCluster(change...)
	r.waitForReady(size.nodes * size.disks)
	r.createPoolWithData()
	r.awaitBootstrap()
	return r
}

// awaitBootstrap waits until the first pool has ended bootstrap and the bootstrap settings are
// reverted.
func (r *rig) awaitBootstrap() {
	r.t.Helper()
	r.waitUntil(30*time.Second, "the end of bootstrap", func() bool {
		var record corev1.Secret
		err := r.client.Get(r.t.Context(), client.ObjectKey{Namespace: r.ns, Name: config.OptionsRecord.Name()}, &record)
		return err == nil && !bytes.Contains(record.Data["record"], []byte("mgr_stats_period"))
	})
}

func (r *rig) node(i int) string { return fmt.Sprintf("%s-n%d", r.ns, i) }

// plug puts a blank disk into a slot of a node.
func (r *rig) plug(node, name string, slot int) *sim.Disk {
	d := r.world.AddDisk(node, name)
	r.world.Replacing(func(*sim.Replacements) {
		d.Attach(sim.SATA, slot+1)
	})
	return d
}

// createPoolWithData puts data on all OSDs.
func (r *rig) createPoolWithData() {
	r.t.Helper()
	ctx := r.t.Context()
	for _, cmd := range []ceph.Command{
		ceph.Cmd("osd pool create", "pool", "data", "pg_num", 32, "pgp_num", 32, "pool_type", "replicated", "size", 3, "autoscale_mode", "off"),
		ceph.Cmd("osd pool application enable", "pool", "data", "app", "rbd"),
	} {
		if _, err := r.ceph.Mon(ctx, cmd); err != nil {
			r.t.Fatal(err)
		}
	}
	r.ceph.PutData("data", 1000, 1<<30)
	sim.Eventually(r.t, 20*time.Second, "all PGs clean", func() error { return r.checkPGsClean() })
}

func (r *rig) checkPGsClean() error {
	reply, err := r.ceph.Mgr(r.t.Context(), ceph.Cmd("pg stat"))
	if err != nil {
		return err
	}
	for _, w := range []string{"degraded", "remapped", "peering", "unknown", "creating", "undersized"} {
		if strings.Contains(string(reply.Out), w) {
			return fmt.Errorf("the PGs are %s, want all clean", reply.Out)
		}
	}
	return nil
}

// startOperator runs an operator with empty memory.
func (r *rig) startOperator() {
	r.t.Helper()
	m, err := ctrl.NewManager(r.cfg, operator.ManagerOptions(r.t, operator.Cache(r.t, r.ns)))
	if err != nil {
		r.t.Fatalf("making the operator: %v", err)
	}

	env := operator.EnvOf(m)
	env.Hook = r.hook
	parts := operator.Parts{
		Access: access.Reader{
			Live: env.Live,
			Dial: func(_ string, cfg conn.Config) ceph.Commander { return sim.Bootstrapped{Cluster: r.ceph, As: cfg.FSID} },
		},
		Operator: pods.Operator{Image: "castellan:test", Namespace: r.ns, Version: "test"},
		Settings: operator.DefaultSettings,
	}
	parts.Register(r.t, m, env)
	r.stop = operator.Start(r.t, m)
}

func (r *rig) killOperator() {
	if r.stop != nil {
		r.stop()
		r.stop = nil
	}
}

func (r *rig) createCluster(change ...func(*cephv1.CephCluster)) {
	r.t.Helper()
	cl := &cephv1.CephCluster{
		Name: "rook-ceph", Namespace: r.ns,
		Spec: cephv1.ClusterSpec{
			CephVersion:     cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"},
			DataDirHostPath: "/var/lib/rook",
			Mgr:             cephv1.MgrSpec{Count: 1},
			CrashCollector:  cephv1.CrashCollectorSpec{Disable: true},
			Storage:         cephv1.StorageScopeSpec{Selection: cephv1.Selection{UseAllDevices: new(true)}},
		},
	}

	for i := range 9 {
		n := r.node(i + 1)
		if r.client.Get(r.t.Context(), client.ObjectKey{Name: n}, &corev1.Node{}) == nil {
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: n})
		}
	}
	for _, c := range change {
		c(cl)
	}

	if err := r.client.Create(r.t.Context(), cl); err != nil {
		r.t.Fatalf("creating the CephCluster: %v", err)
	}
}

func (r *rig) cluster() *cephv1.CephCluster {
	r.t.Helper()
	var cl cephv1.CephCluster
	if err := r.client.Get(r.t.Context(), client.ObjectKey{Namespace: r.ns, Name: "rook-ceph"}, &cl); err != nil {
		r.t.Fatalf("reading the CephCluster: %v", err)
	}
	return &cl
}

func (r *rig) waitForReady(osds int) {
	r.t.Helper()
	sim.Eventually(r.t, 60*time.Second, "cluster ready", func() error {
		cl := r.cluster()
		if cl.Status.Phase != cephv1.ConditionReady || cl.Status.OSD == nil || cl.Status.OSD.Up != osds {
			return fmt.Errorf("want Ready with %d OSDs up, got phase %s: %s; blocked by %+v; osd %+v",
				osds, cl.Status.Phase, cl.Status.Message, cl.Status.BlockedBy, cl.Status.OSD)
		}
		return nil
	})
}

// deployment returns an OSD's Deployment, or nil if there is none.
func (r *rig) deployment(id int) *appsv1.Deployment {
	var d appsv1.Deployment
	if err := r.client.Get(r.t.Context(), client.ObjectKey{Namespace: r.ns, Name: spec.Name(id)}, &d); err != nil {
		if client.IgnoreNotFound(err) != nil {
			r.t.Fatal(err)
		}
		return nil
	}
	return &d
}

// editDeployment edits an OSD's Deployment.
func (r *rig) editDeployment(id int, f func(*appsv1.Deployment)) {
	r.t.Helper()
	sim.Eventually(r.t, 5*time.Second, "editing a Deployment", func() error {
		d := r.deployment(id)
		if d == nil {
			return fmt.Errorf("osd.%d has no Deployment", id)
		}
		if d.Annotations == nil {
			d.Annotations = map[string]string{}
		}
		f(d)
		return r.client.Update(r.t.Context(), d)
	})
}

func (r *rig) annotate(id int, key, value string) {
	r.t.Helper()
	r.editDeployment(id, func(d *appsv1.Deployment) {
		d.Annotations[key] = value
		if value == "" {
			delete(d.Annotations, key)
		}
	})
}

func (r *rig) requestReplacement(id int) {
	r.annotate(id, names.ReplaceAnnotation, spec.Confirmation(id))
}

// osd returns the OSD map entry.
func (r *rig) osd(id int) (cephosd.OSD, bool) {
	m, err := cephosd.New(r.ceph).Dump(context.Background())
	if err != nil {
		r.t.Fatal(err)
	}
	return m.Find(id)
}

// replacementEntry returns the OSD's replacement in the status, or nil if there is none.
func (r *rig) replacementEntry(id int) *cephv1.OSDReplacement {
	s := r.cluster().Status.CephStorage
	if s == nil {
		return nil
	}
	for i := range s.Replacements {
		if s.Replacements[i].ID == id {
			return &s.Replacements[i]
		}
	}
	return nil
}

// waitUntil waits for ok.
func (r *rig) waitUntil(limit time.Duration, what string, ok func() bool) {
	r.t.Helper()
	sim.Eventually(r.t, limit, what, func() error {
		if ok() {
			return nil
		}
		return r.describe()
	})
}

// describe returns the replacements, Jobs and notable conditions as an error, to explain a wait that timed out.
func (r *rig) describe() error {
	cl := r.cluster()
	var lines []string
	if s := cl.Status.CephStorage; s != nil {
		for _, e := range s.Replacements {
			lines = append(lines, fmt.Sprintf("%+v", e))
		}
	}
	var jobs batchv1.JobList
	if err := r.client.List(r.t.Context(), &jobs, client.InNamespace(r.ns)); err == nil {
		for _, j := range jobs.Items {
			lines = append(lines, fmt.Sprintf("job %s succeeded %d failed %d labels %v", j.Name, j.Status.Succeeded, j.Status.Failed, j.Labels))
		}
	}
	for _, c := range cl.Status.Conditions {
		if string(c.Status) != "True" || string(c.Type) == names.ConditionOSDReplacement {
			lines = append(lines, fmt.Sprintf("condition %s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message))
		}
	}
	return fmt.Errorf("\n%s", strings.Join(lines, "\n"))
}

func (r *rig) hasAnnotation(id int, annotation string) bool {
	d := r.deployment(id)
	if d == nil {
		return false
	}
	_, ok := d.Annotations[annotation]
	return ok
}

// swapDisk pulls the OSD's disk and puts a blank one into its slot.
func (r *rig) swapDisk(id int, uuid string) (node string, old, fresh *sim.Disk) {
	r.t.Helper()
	node, old = r.world.DiskOfOSD(uuid)
	if old == nil {
		r.t.Fatalf("no disk carries osd.%d", id)
	}
	slot := slotOf(old.Name)
	r.world.Pull(node, old.Name)
	return node, old, r.plug(node, old.Name, slot)
}

// events returns the notes of the Events that have the reason and regard the named object.
func (r *rig) events(reason, on string) []string {
	var list eventsv1.EventList
	if err := r.client.List(r.t.Context(), &list, client.InNamespace(r.ns)); err != nil {
		r.t.Fatal(err)
	}
	var notes []string
	for _, e := range list.Items {
		if e.Reason == reason && e.Regarding.Name == on {
			notes = append(notes, e.Note)
		}
	}
	return notes
}

// job returns the named Job, or nil if there is none.
func (r *rig) job(name string) *batchv1.Job {
	var j batchv1.Job
	if err := r.client.Get(r.t.Context(), client.ObjectKey{Namespace: r.ns, Name: name}, &j); err != nil {
		if client.IgnoreNotFound(err) != nil {
			r.t.Fatal(err)
		}
		return nil
	}
	return &j
}

// nodeOf returns the node that has an OSD's disk.
func (r *rig) nodeOf(uuid string) string {
	node, _ := r.world.DiskOfOSD(uuid)
	return node
}

func (r *rig) nodeOfID(id int) string {
	o, _ := r.osd(id)
	return r.nodeOf(o.UUID)
}

// uuidsExcept returns the UUIDs of all OSDs but one.
func (r *rig) uuidsExcept(but int) map[int]string {
	r.t.Helper()
	m, err := cephosd.New(r.ceph).Dump(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	all := map[int]string{}
	for _, o := range m.OSDs {
		if o.ID != but {
			all[o.ID] = o.UUID
		}
	}
	return all
}

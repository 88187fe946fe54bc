package operator_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rig"
)

// cost is the work of all controllers for one change.
type cost struct {
	// Parsed counts the nodes' reports and the records on Deployments that the inventory has decoded.
	Parsed int
	// Computed counts the misses of kit.Memo. Among them are every Deployment that is built and compared with
	// the existing one, every comparison before an apply, and every report that the provisioner decodes.
	Computed int
	// ReadLive counts the objects that the API server has returned, other than in FullLists.
	ReadLive int
	// FullLists counts the live lists that have returned the Deployments of all OSDs.
	FullLists int
}

// meter is a cluster whose operator's work is counted.
type meter struct {
	*rig.Memory
	osds   int
	parser inventory.Parser
	memos  kit.Memos
	// live has the two counters of cost that meteredReader fills.
	live cost
}

// meteredReader counts live reads.
type meteredReader struct {
	client.Reader
	m *meter
}

func (r meteredReader) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	r.m.live.ReadLive++
	return r.Reader.Get(ctx, key, obj, opts...)
}

func (r meteredReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := r.Reader.List(ctx, list, opts...)
	if d, ok := list.(*appsv1.DeploymentList); ok && len(d.Items) >= r.m.osds {
		r.m.live.FullLists++
	} else {
		r.m.live.ReadLive += meta.LenList(list)
	}
	return err
}

// newMeter creates a cluster with two OSDs on each node, and every controller of OSDs at work.
func newMeter(t *testing.T, nodes int) *meter {
	m := &meter{osds: 2 * nodes}
	m.Memory = rig.InMemory(t, nodes, 2, func(env *kit.Env, parts *operator.Parts) {
		env.Live = meteredReader{env.Live, m}
		env.Memos = &m.memos
		parts.Access.Live = env.Live
		parts.Access.Inventory = &m.parser
	})
	m.Create(func(cl *cephv1.CephCluster) {
		cl.Spec.CrashCollector.Disable = false
		cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)
		cl.Spec.RemoveOSDsIfOutAndSafeToRemove = true
		cl.Spec.Storage.AllowOsdCrushWeightUpdate = true
	})
	m.Ready(m.osds)
	m.Settle()
	return m
}

// measure returns the work that the operator does while change runs.
func (m *meter) measure(change func()) cost {
	parsed := m.parser.Parses()
	computed := m.memos.Computed()
	m.live = cost{}
	change()
	c := m.live
	c.Parsed = m.parser.Parses() - parsed
	c.Computed = m.memos.Computed() - computed
	return c
}

func (m *meter) must(err error) {
	m.T.Helper()
	if err != nil {
		m.T.Fatal(err)
	}
}

// until runs the operator until done returns true.
func (m *meter) until(what string, done func() bool) {
	m.T.Helper()
	m.Eventually(10*time.Minute, what, func() error {
		if !done() {
			return errors.New(m.Get().Status.Message)
		}
		return nil
	})
}

func (m *meter) osd(id int) cephosd.OSD {
	osdMap, err := cephosd.New(m.Ceph).Dump(m.T.Context())
	m.must(err)
	o, _ := osdMap.Find(id)
	return o
}

func (m *meter) deployments() map[int]*appsv1.Deployment {
	all, err := inventory.Deployments(m.T.Context(), m.Client, m.Namespace)
	m.must(err)
	return all
}

func (m *meter) annotate(id int, key, value string) {
	d := m.deployments()[id].DeepCopy()
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, key, value)
	m.must(m.Client.Update(m.T.Context(), d))
}

// oneOSDDown measures an OSD that goes down, is reported, and comes back.
func (m *meter) oneOSDDown() cost {
	return m.measure(func() {
		m.Sim.Break("osd.0", true)
		m.Condition(names.ConditionOSDsUp, "False", "osd.0")
		m.Sim.Break("osd.0", false)
		m.until("osd.0 is up", func() bool { return bool(m.osd(0).Up) })
		m.Settle()
	})
}

// oneReplacement measures the replacement of the disk of osd.0, from the request until the new OSD is up.
func (m *meter) oneReplacement() cost {
	old := m.osd(0).UUID
	return m.measure(func() {
		m.annotate(0, names.ReplaceAnnotation, spec.Confirmation(0))
		m.until("the disk may be swapped", func() bool { return m.deployments()[0].Annotations[names.ReadyForSwapAnnotation] != "" })
		node, disk := m.Sim.DiskOfOSD(old)
		m.Sim.Pull(node, disk.Name)
		m.annotate(0, names.ReplaceWithAnnotation, m.Sim.AddDisk(node, disk.Name).Path)
		m.until("osd.0 is up on the new disk", func() bool {
			o := m.osd(0)
			return bool(o.Up) && o.UUID != old
		})
		m.Settle()
	})
}

// oneBatch measures one batch of a rollout, from the start of the third batch to the start of the fourth. The edit that starts the
// rollout changes every OSD, so it is not measured.
func (m *meter) oneBatch() cost {
	m.Edit(func(cl *cephv1.CephCluster) {
		cl.Spec.Resources = cephv1.ResourceSpec{"osd": {Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1")}}}
	})
	awaitBatch := func(n int) {
		m.until(fmt.Sprint("batch ", n), func() bool {
			for _, d := range m.deployments() {
				if d.Labels[names.RolloutStepLabel] == strconv.Itoa(n) {
					return true
				}
			}
			return false
		})
	}

	awaitBatch(3)
	return m.measure(func() { awaitBatch(4) })
}

// Each change must cost exactly as much in a cluster of 20 nodes as in one of 5.
//
// Some work is not counted, and stays linear: each reconcile lists the cached objects, joins the rows, resolves each
// OSD's settings and compares them with the remembered ones. The records on PVCs are decoded each time.
func TestCostFollowsChange(t *testing.T) {
	small := newMeter(t, 5)
	large := newMeter(t, 20)
	for _, c := range []struct {
		name      string
		change    func(*meter) cost
		fullLists int
	}{
		{name: "one OSD down", change: (*meter).oneOSDDown, fullLists: 0},
		// Before an OSD is marked out, the requests ahead of it are read live. No selector finds annotations.
		{name: "one replacement", change: (*meter).oneReplacement, fullLists: 1},
		{name: "one batch", change: (*meter).oneBatch, fullLists: 0},
	} {
		want := c.change(small)
		got := c.change(large)
		t.Logf("%s: %+v", c.name, want)
		if got != want {
			t.Errorf("%s costs %+v with %d OSDs, want %+v as with %d", c.name, got, large.osds, want, small.osds)
		}
		if got.FullLists != c.fullLists {
			t.Errorf("%s: all Deployments are read live %d times, want %d", c.name, got.FullLists, c.fullLists)
		}
	}
}

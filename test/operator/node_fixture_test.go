package operator_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// The fixture of the node_* tests, in which the node n3 is lost, reinstalled or removed. Methods that return an error check one
// property of the cluster, and are meant to be joined in Eventually.

// threeNodes describes a cluster without a spare node. Each node has a mon.
type threeNodes struct {
	// disks is the number of data disks of each node. 0 means one.
	disks       int
	hostNetwork bool
	// automaticFencing sets spec.nodeFencing.timeout.
	automaticFencing bool
	// metadataDevice puts the OSDs' databases on a further disk.
	metadataDevice bool
}

// nodeRig is a cluster of threeNodes that is 70 % full. An application has the volume "db" mounted on oldNode.
type nodeRig struct {
	*clusterRig
	layout threeNodes
	// apps simulates the machines that mount the volume.
	apps   *apptest.World
	plugin *plugin.Plugin
}

// withoutApplicationPods answers the plugin's search for the pods of a node. The in-memory API server has no field selectors.
type withoutApplicationPods struct{ client.Client }

func (c withoutApplicationPods) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if (&client.ListOptions{}).ApplyOptions(opts).FieldSelector != nil {
		return nil
	}
	return c.Client.List(ctx, list, opts...)
}

const (
	oldNode   = "n3"
	successor = "n4"
)

func newNodeRig(t *testing.T, layout threeNodes, change ...func(*cephv1.CephCluster)) *nodeRig {
	layout.disks = max(layout.disks, 1)
	r := &nodeRig{clusterRig: newRig(t, rigSize{}), layout: layout}
	r.plugin = plugintest.Connect(t, withoutApplicationPods{r.Client}, "operators", remote.Server{
		Ceph: func(context.Context, string) (ceph.Commander, error) { return r.Ceph, nil },
	})
	r.plugin.Out = io.Discard
	r.apps = &apptest.World{Client: r.Client, Ceph: r.Ceph, ClusterID: r.Namespace, Now: r.Operator.Now}
	r.Eventually = r.eventually // so that every wait also moves the application
	for _, name := range []string{"n1", "n2", oldNode} {
		r.Sim.AddNode(name)
		r.equip(name)
	}

	r.Create(append(change, layout.configure)...)
	r.Ready(3 * layout.disks)

	pool := &cephv1.CephBlockPool{Namespace: r.Namespace, Name: "vms"}
	pool.Spec.Replicated.Size = 3
	r.must(r.Client.Create(t.Context(), pool))
	r.Eventually(time.Minute, "the pool", func() error {
		return errorUnless(slices.Contains(r.Ceph.Pools(), "vms"), "the pools are %v", r.Ceph.Pools())
	})
	r.Ceph.PutData("vms", 1000, int64(layout.disks)*7<<30)

	r.apps.Volumes = []apptest.Volume{{Name: "db", Pool: "vms", First: oldNode}}
	r.runFor(20 * time.Second)
	r.Eventually(2*time.Minute, "the volume to be mounted, and clean PGs", func() error { return errors.Join(r.writerIs(oldNode), r.fullRedundancy()) })
	return r
}

func (l threeNodes) configure(cl *cephv1.CephCluster) {
	cl.Spec.Mon.Count = 3
	cl.Spec.Storage.UseAllNodes = true
	if l.hostNetwork {
		cl.Spec.Network.Provider = "host"
	}
	if l.automaticFencing {
		cl.Spec.NodeFencing.Timeout = &metav1.Duration{Duration: 30 * time.Second}
	}
	if l.metadataDevice {
		cl.Spec.Storage.Config = map[string]string{"metadataDevice": diskName(l.disks)}
	}
}

// errorUnless returns nil if ok is true, and otherwise the formatted error.
func errorUnless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func diskName(slot int) string { return "sd" + string(rune('b'+slot)) }

// plug puts a new, blank disk into a slot.
func (r *nodeRig) plug(node string, slot int) {
	d := r.Sim.AddDisk(node, diskName(slot))
	r.Sim.Replacing(func(*sim.Replacements) {
		d.Attach(sim.SATA, slot+1)
	})
}

// equip gives a new node its disks, and lets it mount volumes from its own address.
func (r *nodeRig) equip(name string) {
	for slot := range r.layout.disks {
		r.plug(name, slot)
	}

	if r.layout.metadataDevice {
		r.plug(name, r.layout.disks)
	}

	ip := r.node(name).Status.Addresses[0].Address
	r.apps.Machines = append(r.apps.Machines, apptest.Machine{Name: name, NodeIP: ip, ClientIPs: []string{ip}, HasOSD: true})
}

func (r *nodeRig) node(name string) *corev1.Node {
	r.T.Helper()
	var node corev1.Node
	r.must(r.Client.Get(r.T.Context(), client.ObjectKey{Name: name}, &node))
	return &node
}

// step moves the application and the cluster by one round. It fails the test as soon as the volume has two writers, or data is lost.
func (r *nodeRig) step() {
	r.T.Helper()
	if _, err := r.apps.Step(r.T.Context()); err != nil {
		r.T.Fatalf("%v\n%s", err, r.describe())
	}
	r.Step()
	if lost := r.Ceph.DataLost(); lost != nil {
		r.T.Fatalf("data is lost: %v", lost)
	}
}

func (r *nodeRig) eventually(limit time.Duration, what string, check func() error) {
	r.T.Helper()
	end := r.Operator.Now().Add(limit)
	for err := check(); err != nil; err = check() {
		if r.Operator.Now().After(end) {
			r.T.Fatalf("waited %v of simulated time for %s: %v\n%s", limit, what, err, r.describe())
		}
		r.step()
	}
}

func (r *nodeRig) runFor(d time.Duration) {
	r.T.Helper()
	for end := r.Operator.Now().Add(d); r.Operator.Now().Before(end); {
		r.step()
	}
}

// describe returns what the status tells the user.
func (r *nodeRig) describe() string {
	status := r.Get().Status
	var lines []string
	for _, c := range status.Conditions {
		lines = append(lines, fmt.Sprintf("%s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message))
	}

	for name, c := range status.Components {
		if c.State != cephv1.ComponentReady {
			lines = append(lines, fmt.Sprintf("%s %s: %s", name, c.Reason, c.Message))
		}
	}

	if status.CephStorage != nil {
		for _, o := range status.CephStorage.Replacements {
			lines = append(lines, fmt.Sprintf("osd.%d %s %s: %s", o.ID, o.Phase, o.Reason, o.WaitingFor))
		}
	}
	return strings.Join(lines, "\n")
}

// awaitStatus waits until the cluster's status has all the texts.
func (r *nodeRig) awaitStatus(texts ...string) {
	r.T.Helper()
	r.Eventually(3*time.Minute, "the status", func() error {
		status := r.describe()
		var errs []error
		for _, text := range texts {
			errs = append(errs, errorUnless(strings.Contains(status, text), "it lacks %q", text))
		}
		return errors.Join(errs...)
	})
}

// cutOff disconnects the old node, and runs until Kubernetes has noticed. Its mount would write again if it were reconnected.
func (r *nodeRig) cutOff() {
	r.T.Helper()
	r.apps.Machine(oldNode).HasMon = true
	r.apps.SetFault(oldNode, apptest.CutOff)

	// Stop the node's daemons, but leave the Node's conditions as they were.
	conditions := r.node(oldNode).Status.Conditions
	r.Sim.Kill(oldNode)
	node := r.node(oldNode)
	node.Status.Conditions = conditions
	r.must(r.Client.Status().Update(r.T.Context(), node))

	r.runFor(time.Minute)
	r.must(r.Sim.EvictFromDeadNodes(r.T.Context()))
}

func (r *nodeRig) deleteOldNode() {
	r.T.Helper()
	r.must(errors.Join(r.apps.DeleteNode(r.T.Context(), oldNode), r.Sim.ForgetNode(r.T.Context(), oldNode)))
	r.runFor(10 * time.Second)
}

// writerIs returns nil if exactly one node writes to the volume, and it is one of nodes.
func (r *nodeRig) writerIs(nodes ...string) error {
	writers := r.apps.Writers("db")
	return errorUnless(len(writers) == 1 && slices.Contains(nodes, writers[0]), "the volume's writers are %v, want one of %v", writers, nodes)
}

// fullRedundancy returns nil if the cluster has as many OSDs as at first, and all PGs are clean.
func (r *nodeRig) fullRedundancy() error {
	m, err := cephosd.New(r.Ceph).Dump(r.T.Context())
	if err != nil {
		return err
	}
	stat, err := pg.New(r.Ceph).Stat(r.T.Context())
	want := 3 * r.layout.disks
	return errors.Join(err,
		errorUnless(len(m.OSDs) == want && len(r.Ceph.RunningOSDs()) == want, "Ceph has %d OSDs, of which %v run; want %d", len(m.OSDs), r.Ceph.RunningOSDs(), want),
		errorUnless(stat.AllClean(), "the PGs are %v", stat.ByState))
}

func (r *nodeRig) threeMons() error {
	mons := r.Ceph.Mons()
	return errorUnless(len(mons) == 3 && len(r.Ceph.RunningMons()) == 3, "the mons are %v, of which %v run", mons, r.Ceph.RunningMons())
}

// noFence returns nil if nothing of a fence is left: no blocklisted range in Ceph, no taint, no record of a node other than the
// writer's, and no gone or lost node in the CephCluster.
func (r *nodeRig) noFence() error {
	ctx := r.T.Context()
	ranges, err := cephosd.New(r.Ceph).BlockedRanges(ctx)
	errs := []error{err, errorUnless(len(ranges) == 0, "Ceph blocklists %v", ranges)}

	var nodes corev1.NodeList
	var records corev1.ConfigMapList
	r.must(errors.Join(r.Client.List(ctx, &nodes), r.Client.List(ctx, &records, client.HasLabels{names.NodeRecordLabel})))
	for _, node := range nodes.Items {
		errs = append(errs, errorUnless(len(node.Spec.Taints) == 0, "node %s has the taints %v", node.Name, node.Spec.Taints))
	}

	for _, cm := range records.Items {
		ofWriter := r.writerIs(strings.TrimPrefix(cm.Name, "castellan-clients-")) == nil
		errs = append(errs, errorUnless(ofWriter, "ConfigMap %s is left", cm.Name))
	}

	cl := r.Get()
	gone := cl.Annotations[names.GoneNodesAnnotation]
	return errors.Join(append(errs, errorUnless(gone == "" && len(cl.Status.LostNodes) == 0, "the gone nodes are %q, and the lost ones %+v", gone, cl.Status.LostNodes))...)
}

// nothingOnOldNode returns nil if the old node has no daemon and no CRUSH host.
func (r *nodeRig) nothingOnOldNode() error {
	tree, err := cephosd.New(r.Ceph).Tree(r.T.Context())
	errs := []error{err}
	for _, bucket := range tree.Nodes {
		errs = append(errs, errorUnless(bucket.Name != oldNode, "CRUSH has the host %s", oldNode))
	}

	var deployments appsv1.DeploymentList
	r.must(r.Client.List(r.T.Context(), &deployments, client.InNamespace(r.Namespace)))
	for i := range deployments.Items {
		d := &deployments.Items[i]
		isMonOrOSD := d.Labels["app"] == names.Mon.App() || d.Labels["app"] == names.OSD.App()
		errs = append(errs, errorUnless(!isMonOrOSD || spec.HostOf(d) != oldNode, "Deployment %s is left", d.Name))
	}
	return errors.Join(errs...)
}

// healthy returns nil if the status asks nothing of the user.
func (r *nodeRig) healthy() error {
	cl := r.Get()
	degraded := cephv1.FindCondition(cl.Status.Conditions, names.ConditionDegraded)
	return errorUnless(cl.Status.Phase == cephv1.ConditionReady && degraded.Status == "False", "the phase is %s: %s", cl.Status.Phase, degraded.Message)
}

// moveVolumeAway unmounts the volume, which Kubernetes then attaches to the first node.
func (r *nodeRig) moveVolumeAway() {
	r.T.Helper()
	r.apps.Scrap(oldNode)
	r.must(r.Client.DeleteAllOf(r.T.Context(), &storagev1.VolumeAttachment{}))
	r.runFor(20 * time.Second)
}

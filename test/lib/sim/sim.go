// Package sim simulates Kubernetes nodes in tests. It schedules pods, runs Deployments and Jobs,
// and starts and stops daemons in a fake Ceph. It works from the API objects alone, and uses
// operator code only to read the request in a prepare Job.
package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	daemonspec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/provision"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// Disk is a disk of a node.
type Disk struct {
	device.Device
	// OSD on it; nil while it is blank. Encrypted says that it has dm-crypt mappings.
	OSD       *device.OSD
	Encrypted bool
	// Volumes of OSDs on it, where it is shared.
	Volumes []Volume
	// Keys is set for the encrypted volume of a PVC whose key is in a Secret.
	Keys KeySlots
	// ReadError, if set, is the error of every read. No OSD runs on such a disk, and none is found on it.
	ReadError string
	// WriteError, if set, is the error of every write. No scan finds that out.
	WriteError string
	// Bus and Port say where the disk is attached, and domain is as in Node. Attach sets them.
	Bus    Bus
	Port   int
	domain int
	// id distinguishes disks that have the same serial number, or none.
	id string
	// claim is the PVC for which a volume was provisioned.
	claim types.UID
}

// Node is a simulated node.
type Node struct {
	Name  string
	Alive bool
	// Disks does not have the system disk and its partitions, which every scan also finds.
	Disks  []*Disk
	system []*Disk
	// domain is the PCI domain in the paths of its disks.
	domain int
	// Needs are the volumes that an OSD must find, by its uuid.
	Needs map[string][]device.Role
	// diedAt is when the node last stopped being alive.
	diedAt time.Time
}

// World is a number of nodes and the Ceph that runs on them.
type World struct {
	t     testing.TB
	c     client.Client
	ns    string
	Ceph  *cephtest.Cluster
	Image string // what the version pod prints
	// Versions maps images to the Ceph version ("19.2.3") that their version pod and daemons
	// report, overriding Image.
	Versions map[string]string
	// ContainerFails optionally keeps the new pods of a Deployment from becoming ready, although their daemon runs.
	ContainerFails func(*appsv1.Deployment) bool
	// Preferences makes the scheduler follow the preferred node affinity and anti-affinity of all pods. Otherwise it does so
	// only for device sets, and gives any other pod the first node that fits.
	Preferences bool
	// Clock supplies the times in statuses; nil means real time.
	Clock  func() time.Time
	mu     sync.Mutex
	nodes  map[string]*Node
	broken map[string]bool // daemons that do not start: "mon.a"
	serial int
	done   chan struct{}
	// needsStep is set when there are changes the loop has not processed.
	needsStep atomic.Bool
	// pvs are the block volumes by the name of their PVC.
	pvs map[string]*Disk
	// unattached are the pods that wait for a volume, by name.
	unattached map[string]bool
	// hold keeps prepare Jobs of a node from ending.
	hold map[string]bool
	// dirty holds the injected cleanup error per node, and cleaned the completed requests.
	dirty        map[string]string
	cleaned      map[string]task.Request
	replacements Replacements
	// mgrsUp and mdsUp are the mgrs and MDSs that run; only the loop uses them.
	mgrsUp, mdsUp map[string]bool
	// memory is true with kittest's API server, where the world itself binds pods, emulates grace
	// periods and assigns Service IPs.
	memory bool
	writes *counting
	// stores are the mons' stores that have been in use.
	stores map[string]bool
	// foreignStores has the fsids of other clusters' stores, by node and mon.
	foreignStores map[string]map[string]string
	// logins holds the keys that pods started with, by entity. It is nil without CheckKeys.
	logins map[types.UID]map[string]string
	// lostStores tracks lost mon stores.
	lostStores lostStores
	// monPods are the pods that the running mons are in.
	monPods map[string]types.UID
	// daemonPods are those of all daemons, by their names in Ceph.
	daemonPods map[string]types.UID
	// unmanaged are the pods whose daemons have outlived their kubelet, by the same names. The API may no longer have them.
	unmanaged map[string]*corev1.Pod
	templates map[types.UID]template
	// recreating holds the generation for which a Deployment has deleted its old pod and has yet to create the new one.
	recreating map[types.UID]int64
	// processes is nil without ReportContainers, and startTimes without SlowStart.
	processes  map[types.UID]process
	startTimes map[string]time.Duration
	// fullStatuses gives pod statuses their real size.
	fullStatuses bool
	// ips are the addresses given out, to Services and to nodes.
	ips     map[string]string
	nodeIPs int
}

// New starts a world in a namespace. It ends with the test.
func New(t testing.TB, c client.Client, ns string, ceph *cephtest.Cluster, nodes ...string) *World {
	t.Helper()
	w := Stepped(t, c, ns, ceph, nodes...)
	ctx, cancel := context.WithCancel(context.Background())
	ended := w.listen(ctx, c)
	go w.run(ctx)
	t.Cleanup(func() { cancel(); <-w.done; ended() })
	return w
}

// Stepped creates a world that moves only by Step.
func Stepped(t testing.TB, c client.Client, ns string, ceph *cephtest.Cluster, nodes ...string) *World {
	t.Helper()
	w := &World{
		t: t, ns: ns, Ceph: ceph, Image: "ceph version 20.2.4 (0123456789abcdef0123456789abcdef01234567) tentacle (stable)",
		nodes: map[string]*Node{}, pvs: map[string]*Disk{}, broken: map[string]bool{}, hold: map[string]bool{}, dirty: map[string]string{}, cleaned: map[string]task.Request{},
		mgrsUp: map[string]bool{}, mdsUp: map[string]bool{}, done: make(chan struct{}), writes: &counting{Client: c}, ips: map[string]string{}, stores: map[string]bool{}, lostStores: newLostStores(), monPods: map[string]types.UID{},
		daemonPods: map[string]types.UID{}, templates: map[types.UID]template{}, recreating: map[types.UID]int64{}, foreignStores: map[string]map[string]string{},
	}
	w.c = w.writes
	for _, n := range nodes {
		w.AddNode(n)
	}
	return w
}

// InMemory is Stepped for kittest's in-memory API server. It also emulates a real server's
// handling of pods and Services.
func InMemory(t testing.TB, c client.Client, ns string, ceph *cephtest.Cluster, nodes ...string) *World {
	t.Helper()
	w := Stepped(t, c, ns, ceph)
	w.memory = true
	for _, n := range nodes {
		w.AddNode(n)
	}
	return w
}

// Step lets everything move by one step, and reports whether anything changed.
func (w *World) Step(ctx context.Context) (changed bool, err error) {
	before, ceph := w.writes.n.Load(), w.cephState()
	if w.memory {
		if err := w.addresses(ctx); err != nil {
			return false, err
		}
	}
	err = w.step(ctx)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		err = nil // lost a write race; the next step retries
	}
	w.Ceph.Tick(1)
	return w.writes.n.Load() != before || w.cephState() != ceph, err
}

// cephState returns a fingerprint of the Ceph state that steps can change.
func (w *World) cephState() string {
	return fmt.Sprint(w.Ceph.RunningMons(), w.Ceph.RunningOSDs(), len(w.mgrsUp), w.Ceph.String())
}

// addresses assigns cluster IPs to Services.
func (w *World) addresses(ctx context.Context) error {
	var list corev1.ServiceList
	if err := w.c.List(ctx, &list, client.InNamespace(w.ns), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	for i := range list.Items {
		s := &list.Items[i]
		if s.Spec.ClusterIP != "" {
			w.ips[s.Name] = s.Spec.ClusterIP // given, or asked for
		}
	}
	for i := range list.Items {
		s := &list.Items[i]
		if s.Spec.ClusterIP != "" {
			continue
		}
		form := "10.96.0.%d"
		if slices.Contains(s.Spec.IPFamilies, corev1.IPv6Protocol) {
			form = "fd00::%x"
		}
		// IPs are never reused, so a recreated Service gets a new one.
		taken := slices.Collect(maps.Values(w.ips))
		for n := len(w.ips) + 1; s.Spec.ClusterIP == ""; n++ {
			if ip := fmt.Sprintf(form, n); !slices.Contains(taken, ip) {
				s.Spec.ClusterIP = ip
			}
		}
		w.ips[s.Name] = s.Spec.ClusterIP
		if err := w.c.Update(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// AddNode adds a node that is ready, with labels (key, value, ...) beside its own.
func (w *World) AddNode(name string, labels ...string) {
	w.t.Helper()
	n := &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}
	for i := 0; i+1 < len(labels); i += 2 {
		n.Labels[labels[i]] = labels[i+1]
	}
	if err := w.c.Create(context.Background(), n); err != nil {
		w.t.Fatalf("adding node %s: %v", name, err)
	}
	w.t.Cleanup(func() { _ = w.c.Delete(context.Background(), n) })
	w.mu.Lock()
	w.nodes[name] = &Node{Name: name, Alive: true, system: systemDisk(name)}
	w.mu.Unlock()
	w.nodeStatus(name, true)
}

// nodeIP is by the order in which nodes came.
func (w *World) nodeIP(name string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ips["node "+name] == "" {
		w.nodeIPs++
		w.ips["node "+name] = "192.0.2." + strconv.Itoa(w.nodeIPs)
	}
	return w.ips["node "+name]
}

func (w *World) nodeStatus(name string, ready bool) {
	w.t.Helper()
	var n corev1.Node
	if err := w.c.Get(context.Background(), client.ObjectKey{Name: name}, &n); err != nil {
		w.t.Fatalf("reading node %s: %v", name, err)
	}
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: w.nodeIP(name)}}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionUnknown}[ready], Reason: "Sim"}}
	if err := w.c.Status().Update(context.Background(), &n); err != nil {
		w.t.Fatalf("writing node %s: %v", name, err)
	}
}

// AddDisk plugs a blank SATA disk of 10 GiB into the port of a node that belongs to a kernel name.
func (w *World) AddDisk(node, name string) *Disk {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.serial++
	d := &Disk{id: fmt.Sprint("SERIAL", w.serial), domain: w.nodes[node].domain,
		Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 10 << 30, HasNode: true, Inventory: &device.Inventory{Available: true}}
	d.Attach(SATA, PortOf(name))
	w.nodes[node].Disks = append(w.nodes[node].Disks, d)
	w.needsStep.Store(true)
	return d
}

// Kill makes a node lose power: its daemons stop, its pods stay as objects.
func (w *World) Kill(node string) { w.power(node, false) }

// Revive starts a node again.
func (w *World) Revive(node string) { w.power(node, true) }

func (w *World) power(node string, on bool) {
	w.t.Helper()
	now := w.now()
	w.mu.Lock()
	if w.nodes[node].Alive && !on {
		w.nodes[node].diedAt = now
	}
	w.nodes[node].Alive = on
	maps.DeleteFunc(w.unmanaged, func(_ string, p *corev1.Pod) bool { return p.Spec.NodeName == node })
	w.mu.Unlock()
	w.nodeStatus(node, on)
}

// Readdress gives a node a new address. A mon cannot bind the old one any more.
func (w *World) Readdress(node string) (from, to string) {
	w.t.Helper()
	from = w.nodeIP(node)
	w.mu.Lock()
	delete(w.ips, "node "+node)
	w.broken["address "+from] = true
	w.mu.Unlock()
	w.nodeStatus(node, w.node(node).Alive)
	return from, w.nodeIP(node)
}

// DeleteNode removes a node and everything that is bound to it.
func (w *World) DeleteNode(node string) {
	w.t.Helper()
	w.mu.Lock()
	delete(w.nodes, node)
	w.mu.Unlock()
	if err := w.c.Delete(context.Background(), &corev1.Node{Name: node}); err != nil {
		w.t.Fatalf("deleting node %s: %v", node, err)
	}
}

// BrokenAnnotation on a pod keeps its daemon from starting, as a wrong setting would.
const BrokenAnnotation = "sim.castellan.io/broken"

// MissingImage cannot be pulled, and no node has room for a pod that requests TooManyCPUs.
const (
	MissingImage = "quay.io/ceph/ceph:missing"
	TooManyCPUs  = 1000
)

func tooLarge(c corev1.Container) bool { return c.Resources.Requests.Cpu().Value() >= TooManyCPUs }

// pulls reports whether a pod has its images, and otherwise says so in its status.
func (w *World) pulls(ctx context.Context, p *corev1.Pod) (bool, error) {
	if !lacksImage(p) || len(p.Status.ContainerStatuses) > 0 {
		return !lacksImage(p), nil
	}
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: "not found"}}
	p.Status = corev1.PodStatus{Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{Name: p.Spec.Containers[0].Name, Image: MissingImage, State: waiting}}}
	return false, w.c.Status().Update(ctx, p)
}

func lacksImage(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Image == MissingImage })
}

// Break sets whether a daemon ("mon.a"), the OSD with a uuid, or every daemon with an image fails to start.
func (w *World) Break(daemon string, broken bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken[daemon] = broken
	w.needsStep.Store(true)
}

// noPod is the entry in monPods of a mon that runs outside Kubernetes.
const noPod = "external"

// StartExternalMon starts a mon that has no pod. The world must be stepped.
func (w *World) StartExternalMon(name, ip string) {
	w.monPods[name] = noPod
	w.Ceph.BootMon(name, cephtest.MonAddrs(ip, false))
}

// Hold keeps a node's prepare Jobs from ending, or lets them end.
func (w *World) Hold(node string, hold bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hold[node] = hold
	w.needsStep.Store(true)
}

// run is the simulation loop.
func (w *World) run(ctx context.Context) {
	defer close(w.done)
	for n := 0; ; n++ {
		if n%10 == 9 {
			w.Ceph.Tick(1) // time passes for Ceph too: PGs peer and recover
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(20 * time.Millisecond):
			// Poll occasionally for changes that have no watch, such as Ceph commands.
			if !w.needsStep.Swap(false) && n%10 != 0 {
				continue
			}
			err := w.step(ctx)
			switch {
			case err == nil || ctx.Err() != nil:
			case apierrors.IsConflict(err) || apierrors.IsNotFound(err):
				w.needsStep.Store(true) // lost a write race
			default:
				w.t.Errorf("simulated nodes: %v", err)
				return
			}
		}
	}
}

// step runs one round of the simulation. The listed objects are shallow copies: replace their slices and
// maps instead of changing them.
func (w *World) step(ctx context.Context) error {
	var deps appsv1.DeploymentList
	var jobs batchv1.JobList
	var podList corev1.PodList
	for _, l := range []client.ObjectList{&deps, &jobs, &podList} {
		if err := w.c.List(ctx, l, client.InNamespace(w.ns), client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
	}
	if err := w.collect(ctx, deps.Items, jobs.Items, podList.Items); err != nil {
		return err
	}
	if err := w.c.List(ctx, &podList, client.InNamespace(w.ns), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	for i := range podList.Items {
		if p := &podList.Items[i]; p.Spec.NodeName == "" && p.DeletionTimestamp == nil {
			if err := w.schedule(ctx, p, podList.Items); err != nil {
				return err
			}
		} else if err := cmp.Or(w.networkCheck(ctx, p), w.storeCheck(ctx, p)); err != nil {
			return err
		}
	}
	w.awaitAttach(podList.Items)
	for i := range deps.Items {
		if err := w.deployment(ctx, &deps.Items[i], podList.Items); err != nil {
			return err
		}
	}
	for i := range jobs.Items {
		if err := w.job(ctx, &jobs.Items[i], podList.Items); err != nil {
			return err
		}
	}
	w.daemons(podList.Items)
	return w.logIn(ctx, podList.Items)
}

// collect is the garbage collector: pods without their owner go, and a pod that
// is being deleted goes at once, unless its node is dead.
func (w *World) collect(ctx context.Context, deps []appsv1.Deployment, jobs []batchv1.Job, pods []corev1.Pod) error {
	alive := map[string]bool{}
	for _, d := range deps {
		alive[string(d.UID)] = true
	}
	for _, j := range jobs {
		alive[string(j.UID)] = true
	}
	outOfService, err := w.outOfServiceTaints(ctx)
	if err != nil {
		return err
	}
	for i := range pods {
		p := &pods[i]
		orphan := false
		for _, r := range p.OwnerReferences {
			orphan = orphan || (r.Kind == "Deployment" || r.Kind == "Job") && !alive[string(r.UID)]
		}
		if w.onDeadNode(p) && !kube.PodEnded(p) { // a pod that has ended is deleted without its kubelet
			if err := w.collectFromDeadNode(ctx, p, orphan, outOfService); client.IgnoreNotFound(err) != nil {
				return err
			}
			continue
		}
		if !orphan && p.DeletionTimestamp == nil && !outOfService.evicts(p) {
			continue
		}
		if err := w.end(ctx, p); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// end removes a pod, as the kubelet does after stopping it.
func (w *World) end(ctx context.Context, p *corev1.Pod) error {
	if w.memory && len(p.Finalizers) > 0 {
		p.Finalizers = nil
		if err := w.c.Update(ctx, p); err != nil || p.DeletionTimestamp != nil {
			return err
		}
	}
	return w.c.Delete(ctx, p, client.GracePeriodSeconds(0))
}

func (w *World) node(name string) *Node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[name]
}

// deployment keeps a Deployment's one pod and its status. An old pod goes before a new one comes.
// One that is terminating on a dead node holds up only a new template, and only with the strategy Recreate.
func (w *World) deployment(ctx context.Context, d *appsv1.Deployment, pods []corev1.Pod) error {
	want := int32(1)
	if d.Spec.Replicas != nil {
		want = *d.Spec.Replicas
	}
	if w.templates[d.UID].version != d.ResourceVersion {
		w.templates[d.UID] = template{d.ResourceVersion, templateHash(d.Spec.Template)}
	}
	hash := w.templates[d.UID].hash
	var mine []*corev1.Pod
	var heldUp, hasEndedPod bool
	for i := range pods {
		p := &pods[i]
		switch {
		case !slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == d.UID }):
		case kube.PodEnded(p): // Kubernetes does not count it as a replica, and does not delete it
			hasEndedPod = true
		case p.DeletionTimestamp == nil || !w.onDeadNode(p):
			mine = append(mine, p)
		case p.Annotations["sim/template"] != hash && d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType:
			heldUp = true
		}
	}
	ready := int32(0)
	current := false
	var err error
	for _, p := range mine {
		if p.Annotations["sim/template"] != hash || want == 0 {
			if p.DeletionTimestamp == nil {
				if err := w.c.Delete(ctx, p); err != nil {
					return err
				}
				if want > 0 && d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
					w.recreating[d.UID] = d.Generation
				}
			}
			if w.daemonPods[daemonOf(p)] != p.UID {
				p.DeletionTimestamp = &metav1.Time{} // its daemon has not started, and no longer will
			}
			continue
		}
		current = true
		if p.Spec.NodeName == "" {
			continue
		}
		if w.unattached[p.Name] {
			continue
		}
		if _, err := w.bind(ctx, p); err != nil {
			return err
		}
		if pulled, err := w.pulls(ctx, p); err != nil {
			return err
		} else if !pulled {
			continue
		}
		up := w.CanRun(p)
		if d.Labels["app"] == "rook-ceph-mon" {
			if up, err = w.monUp(ctx, p, up); err != nil {
				return err
			}
		}
		if w.ContainerFails != nil && !healthy(p) && w.ContainerFails(d) {
			up = false
		}
		if err := w.podStatus(ctx, p, up); err != nil {
			return err
		}
		if up && !w.Starting(p) {
			ready++
		}
	}
	// Kubernetes goes on with a Recreate when the Deployment's last pod is deleted, even one that has ended. Otherwise
	// it does so only at the progress deadline, which is not simulated, so that no test accepts that delay.
	generation, recreating := w.recreating[d.UID]
	heldUp = heldUp || recreating && generation == d.Generation && hasEndedPod
	if want > 0 && len(mine) == 0 && !heldUp {
		delete(w.recreating, d.UID)
		return w.c.Create(ctx, w.podFor(d, hash))
	}
	st := appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: int32(len(mine)), ReadyReplicas: ready, AvailableReplicas: ready}
	if current {
		st.UpdatedReplicas = 1
	}
	if want == 0 { // Kubernetes does not count the pods that are terminating, as on a dead node
		st.Replicas = 0
	}
	if d.Status.ObservedGeneration == st.ObservedGeneration && d.Status.Replicas == st.Replicas && d.Status.ReadyReplicas == st.ReadyReplicas && d.Status.UpdatedReplicas == st.UpdatedReplicas {
		return nil
	}
	d.Status = st
	return w.c.Status().Update(ctx, d)
}

// template is the hash of a Deployment's pod template at one resourceVersion.
type template struct{ version, hash string }

func templateHash(t corev1.PodTemplateSpec) string {
	b, _ := json.Marshal(t)
	return fmt.Sprintf("%x", len(b)) + "-" + fmt.Sprint(sum(b))
}

func sum(b []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, c := range b {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return h
}

func (w *World) podFor(d *appsv1.Deployment, hash string) *corev1.Pod {
	w.mu.Lock()
	w.serial++
	name := fmt.Sprintf("%s-%d", d.Name, w.serial)
	w.mu.Unlock()
	p := &corev1.Pod{
		Name: name, Namespace: d.Namespace, Labels: d.Spec.Template.Labels, Annotations: labels.Merge(d.Spec.Template.Annotations, labels.Set{"sim/template": hash}),
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "Deployment", Name: d.Name, UID: d.UID}},
		Spec:            *d.Spec.Template.Spec.DeepCopy(),
	}
	p.Spec.ServiceAccountName = "default"
	if w.memory {
		p.Finalizers = []string{graceFinalizer}
	}
	return p
}

// graceFinalizer holds a pod that is being deleted until its daemon has stopped, where
// the API server knows no grace period.
const graceFinalizer = "sim.castellan.io/grace"

// version of the daemon in a pod, by its image.
func (w *World) version(p *corev1.Pod) []cephtest.DaemonOption {
	opts := []cephtest.DaemonOption{cephtest.OnHost(p.Spec.NodeName)}
	for _, c := range p.Spec.Containers {
		if v := w.Versions[c.Image]; v != "" {
			opts = append(opts, cephtest.Version(v))
		}
	}
	return opts
}

// CanRun reports whether a pod's daemon runs or is starting: its node is alive and it is not broken.
func (w *World) CanRun(p *corev1.Pod) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[p.Spec.NodeName]
	uuid := uuidOf(p)
	broken := w.broken[daemonOf(p)] || w.broken[uuid] || w.broken[p.Spec.Containers[0].Image] || p.Annotations[BrokenAnnotation] != ""
	broken = broken || w.unattached[p.Name] || lacksImage(p) || w.broken["address "+arg(p, "--public-addr=")]
	for _, v := range p.Spec.Volumes {
		broken = broken || v.PersistentVolumeClaim != nil && w.broken["volume "+v.PersistentVolumeClaim.ClaimName]
	}
	return n != nil && n.Alive && p.DeletionTimestamp == nil && !kube.PodEnded(p) && !broken && n.hasVolumes(uuid) && !n.failsToRead(uuid)
}

// daemonOf is Ceph's name of a pod's daemon, "" for other pods.
func daemonOf(p *corev1.Pod) string {
	if p.Labels["mon_canary"] == "true" || p.Labels["ceph_daemon_type"] == "" || inMaintenance(p) {
		return ""
	}
	return p.Labels["ceph_daemon_type"] + "." + p.Labels["ceph_daemon_id"]
}

// daemons tells Ceph which daemons run. One whose pod was exchanged since the last call is stopped, and
// needs another call to start.
func (w *World) daemons(pods []corev1.Pod) (exchanged bool) {
	runs := map[string]*corev1.Pod{}
	for i := range pods {
		if d := daemonOf(&pods[i]); d != "" && pods[i].Spec.NodeName != "" && w.up(&pods[i]) {
			runs[d] = &pods[i]
		}
	}
	w.addUnmanaged(runs)

	mons := w.Ceph.RunningMons()
	for _, m := range mons {
		if w.monPods[m] == noPod {
			continue
		}
		// A new pod under the same name is a new process, also where the old one is gone at once.
		if p := runs["mon."+m]; p == nil || w.monPods[m] != "" && w.monPods[m] != p.UID {
			w.Ceph.StopMon(m)
		}
	}
	mons = w.Ceph.RunningMons()
	for _, d := range slices.Sorted(maps.Keys(runs)) {
		p := runs[d]
		if id, ok := strings.CutPrefix(d, "mon."); ok && !slices.Contains(mons, id) {
			if w.refuses(p) || w.beginsEmpty(id, p) || w.removed(id, p) {
				continue
			}
			w.monPods[id] = p.UID
			w.Ceph.BootMon(id, cephtest.MonAddrs(arg(p, "--public-addr="), arg(p, "--ms-bind-msgr1=") == "false"), append(w.version(p), cephtest.At(monLocation(p)))...)
		}
	}
	for d, p := range runs {
		// A restore of etcd can exchange a pod within one step.
		if was := w.daemonPods[d]; was != "" && was != p.UID {
			delete(runs, d)
			exchanged = true
		}
	}
	clear(w.daemonPods)
	for d, p := range runs {
		w.daemonPods[d] = p.UID
	}
	w.mgrs(runs)
	w.osds(runs)
	w.metadataServers(runs)
	return exchanged
}

func (w *World) metadataServers(runs map[string]*corev1.Pod) {
	for id := range w.mdsUp {
		if runs["mds."+id] == nil {
			w.Ceph.StopMDS(id)
			delete(w.mdsUp, id)
		}
	}
	for _, d := range slices.Sorted(maps.Keys(runs)) {
		if id, ok := strings.CutPrefix(d, "mds."); ok && !w.mdsUp[id] {
			w.Ceph.BootMDS(id, runs[d].Labels["rook_file_system"], w.version(runs[d])...)
			w.mdsUp[id] = true
		}
	}
}

// removed reports whether a mon exits at startup with "must have been removed": it was once in
// quorum and is no longer in the monmap.
func (w *World) removed(id string, p *corev1.Pod) bool {
	store := storeOf(id, p)
	used := w.stores[store]
	w.stores[store] = true
	if !used {
		return false
	}
	q, err := cephmon.New(w.Ceph).QuorumStatus(context.Background())
	return err == nil && !slices.ContainsFunc(q.Monmap.Mons, func(m cephmon.Mon) bool { return m.Name == id })
}

func monLocation(p *corev1.Pod) map[string]string {
	args := p.Spec.Containers[0].Args
	if i := slices.Index(args, "--set-crush-location"); i >= 0 {
		return selection.ParseLocation(args[i+1])
	}
	return nil
}

func arg(p *corev1.Pod, prefix string) string {
	for _, c := range p.Spec.Containers {
		for _, a := range c.Args {
			if v, ok := strings.CutPrefix(a, prefix); ok {
				return v
			}
		}
	}
	return ""
}

func (w *World) mgrs(runs map[string]*corev1.Pod) {
	for id := range w.mgrsUp {
		if runs["mgr."+id] == nil {
			w.Ceph.StopMgr(id)
			w.Ceph.Tick(1)
			delete(w.mgrsUp, id)
		}
	}
	for _, d := range slices.Sorted(maps.Keys(runs)) {
		p := runs[d]
		if id, ok := strings.CutPrefix(d, "mgr."); ok && !w.mgrsUp[id] {
			w.Ceph.BootMgr(id, w.version(p)...)
			w.mgrsUp[id] = true
		}
	}
}

func (w *World) osds(runs map[string]*corev1.Pod) {
	running := w.Ceph.RunningOSDs()
	for _, id := range running {
		if runs["osd."+strconv.Itoa(id)] == nil {
			w.Ceph.StopOSD(id)
		}
	}
	for _, d := range slices.Sorted(maps.Keys(runs)) {
		p := runs[d]
		s, ok := strings.CutPrefix(d, "osd.")
		id, err := strconv.Atoi(s)
		if !ok || err != nil || slices.Contains(running, id) {
			continue
		}
		uuid := uuidOf(p)
		disk, size := w.diskOf(p.Spec.NodeName, uuid)
		if disk == nil {
			w.bootFromPVC(id, p)
			continue // no such disk on this node
		}
		// If Ceph refuses, the test observes that the OSD does not come up.
		_ = w.Ceph.BootOSD(id, uuid, cephtest.OSDSpec{Location: selection.ParseLocation(arg(p, "--crush-location=")), Host: p.Spec.NodeName, Devices: disk.Name, DeviceIDs: disk.Name + "=SIM_" + disk.Serial, Bytes: int64(size)}, w.version(p)...)
	}
}

// uuidOf is the OSD that a pod is for, "" for other pods.
func uuidOf(p *corev1.Pod) string {
	var req wire.Activate
	for _, c := range p.Spec.InitContainers {
		for _, e := range c.Env {
			if e.Name == wire.Env && p.Labels["ceph_daemon_type"] == "osd" {
				_ = wire.Decode(e.Value, &req)
			}
		}
	}
	for _, c := range p.Spec.Containers {
		for _, e := range c.Env {
			if req.UUID == "" && e.Name == "ROOK_OSD_UUID" {
				req.UUID = e.Value // a pod that another operator has made
			}
		}
	}
	return req.UUID
}

func (w *World) diskOf(node, uuid string) (*Disk, uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[node]
	if n == nil {
		return nil, 0
	}
	for _, d := range n.Disks {
		if d.OSD != nil && d.OSD.UUID == uuid {
			return d, d.Size
		}
		if v := d.volume(uuid, device.RoleBlock); v != nil {
			return d, v.Size
		}
	}
	return nil, 0
}

// job runs the Jobs that the operator makes.
func (w *World) job(ctx context.Context, j *batchv1.Job, pods []corev1.Pod) error {
	pod, evictions := podOfJob(j, pods)
	if _, succeeded, ended := kube.JobEnd(j); ended {
		return w.finishPod(ctx, pod, succeeded)
	}
	if pod == nil && evictions > ptr.Deref(j.Spec.BackoffLimit, defaultBackoffLimit) {
		return w.endJob(ctx, j, false)
	}
	if pod == nil {
		w.mu.Lock()
		w.serial++
		name := fmt.Sprintf("%s-%d", j.Name, w.serial)
		w.mu.Unlock()
		p := &corev1.Pod{
			Name: name, Namespace: j.Namespace, Labels: j.Spec.Template.Labels,
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: j.Name, UID: j.UID}},
			Spec:            *j.Spec.Template.Spec.DeepCopy(),
		}
		p.Spec.ServiceAccountName = "default"
		return w.c.Create(ctx, p)
	}
	if pod.Spec.NodeName == "" {
		return nil
	}
	if pulled, err := w.pulls(ctx, pod); !pulled {
		return err
	}
	switch j.Labels["app"] {
	case "rook-ceph-detect-version":
		return w.versionJob(ctx, j, pod)
	case "rook-ceph-osd-prepare":
		if j.Labels["ceph.rook.io/pvc"] != "" {
			return w.pvcJob(ctx, j, pod)
		}
		return w.prepareJob(ctx, j, pod)
	case "rook-ceph-osd-key-rotation":
		return w.keyJob(ctx, j, pod)
	case daemonspec.FactsApp:
		return w.factsJob(ctx, j, pod)
	case cleanup.App:
		return w.cleanupJob(ctx, j, pod)
	}
	_, err := w.replaceJob(ctx, j, pod)
	return err
}

func (w *World) versionJob(ctx context.Context, j *batchv1.Job, pod *corev1.Pod) error {
	if pod.Status.Phase != corev1.PodSucceeded {
		pod.Status.Phase = corev1.PodSucceeded
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: "version", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: w.versionOutput(j)}},
		}}
		return w.c.Status().Update(ctx, pod)
	}
	return w.endJob(ctx, j, true)
}

// versionOutput returns the output of ceph --version in a version Job's image.
func (w *World) versionOutput(j *batchv1.Job) string {
	for _, c := range j.Spec.Template.Spec.Containers {
		if v := w.Versions[c.Image]; v != "" {
			return "ceph version " + v + " (0123456789abcdef0123456789abcdef01234567) stable (stable)"
		}
	}
	return w.Image
}

func (w *World) endJob(ctx context.Context, j *batchv1.Job, ok bool) error {
	now := metav1.NewTime(w.now())
	j.Status.StartTime = &now
	if ok {
		j.Status.Succeeded = 1
		j.Status.CompletionTime = &now
		j.Status.Conditions = []batchv1.JobCondition{
			{Type: batchv1.JobSuccessCriteriaMet, Status: corev1.ConditionTrue, LastTransitionTime: now},
			{Type: batchv1.JobComplete, Status: corev1.ConditionTrue, LastTransitionTime: now},
		}
	} else {
		j.Status.Failed = 1
		j.Status.Conditions = []batchv1.JobCondition{
			{Type: batchv1.JobFailureTarget, Status: corev1.ConditionTrue, LastTransitionTime: now},
			{Type: batchv1.JobFailed, Status: corev1.ConditionTrue, LastTransitionTime: now},
		}
	}
	return w.c.Status().Update(ctx, j)
}

// prepareJob simulates castellan-node, using its real device selection and report format.
func (w *World) prepareJob(ctx context.Context, j *batchv1.Job, pod *corev1.Pod) error {
	var req wire.Provision
	for _, e := range pod.Spec.Containers[0].Env {
		if e.Name == wire.Env {
			if err := wire.Decode(e.Value, &req); err != nil {
				return err
			}
		}
	}
	w.mu.Lock()
	node, held := w.nodes[pod.Spec.NodeName], w.hold[pod.Spec.NodeName]
	w.mu.Unlock()
	if node == nil || !node.Alive || held {
		return nil
	}
	report, err := w.provision(ctx, node, req)
	if err != nil {
		return err
	}
	m := statusmap.Map(statusmap.Target{Namespace: req.Namespace, Name: req.ConfigMap, Node: req.Node, Labels: req.Labels}, report)
	if err := apply(ctx, w.c, m); err != nil {
		return err
	}
	return w.endJob(ctx, j, report.State == provision.Completed)
}

// provision chooses and prepares as the node would, with Ceph giving out the ids.
func (w *World) provision(ctx context.Context, node *Node, req wire.Provision) (provision.Report, error) {
	sel, err := choice.Compile(req.Selection)
	if err != nil {
		return provision.Report{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	wipeable := choice.Wipeable(node.scan().Devices, sel, choice.FactsOf(req))
	for _, d := range node.Disks {
		if d.OSD != nil && slices.Contains(req.Wipe, wipeable[d.OSD.UUID]) {
			d.OSD = nil
		}
	}
	selected, err := provision.Select(ctx, hardware{node}, sel, choice.FactsOf(req))
	if err != nil {
		return provision.Report{}, err
	}
	r := provision.Report{State: provision.Completed, Swaps: selected.Swaps}
	for _, v := range selected.Verdicts {
		if !v.Use {
			continue
		}
		if v.Config.OSDsPerDevice > 1 || v.Config.MetadataDevice != "" {
			if err := w.volumes(ctx, node, v, req.FSID); err != nil {
				r.State, r.Message = provision.Failed, err.Error()
			}
			continue
		}
		uuid := w.Ceph.NewUUID()
		key, err := w.newOSDKey()
		if err != nil {
			return provision.Report{}, err
		}
		id, err := w.newHostOSD(ctx, uuid, -1, key, v.Config.DeviceClass, v.Config.Encrypted)
		if err != nil {
			r.State, r.Message = provision.Failed, err.Error()
			continue
		}
		for _, d := range node.Disks {
			if d.Name == v.Device.Name {
				d.OSD = &device.OSD{ID: id, UUID: uuid, FSID: req.FSID, Role: device.RoleBlock}
				d.Encrypted = v.Config.Encrypted
			}
		}
	}
	now := node.scan()
	r.Devices = selected.Devices(now)
	r.OSDs, r.Problems = provision.ActiveOSDs(now, req.FSID, req.Pending)
	r.Problems = append(selected.Observed.Problems(), r.Problems...)
	return r, nil
}

// Eventually waits until try succeeds.
func Eventually(t testing.TB, limit time.Duration, what string, try func() error) {
	t.Helper()
	deadline := time.Now().Add(limit)
	var err error
	for time.Now().Before(deadline) {
		if err = try(); err == nil {
			return
		}
		<-time.After(20 * time.Millisecond)
	}
	t.Fatalf("%s: not within %v: %v", what, limit, err)
}

// ErrNotYet is a generic retry error for Eventually.
var ErrNotYet = errors.New("not yet")

// OSDsByDisk maps each disk ("node/sdb") to its OSD, or to "" if it is blank.
func (w *World) OSDsByDisk() map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	held := map[string]string{}
	for _, n := range w.nodes {
		for _, d := range n.Disks {
			held[n.Name+"/"+d.Name] = ""
			if d.OSD != nil {
				held[n.Name+"/"+d.Name] = fmt.Sprintf("osd.%d %s", d.OSD.ID, d.OSD.UUID)
			}
		}
	}
	return held
}

// Prepare creates an OSD on a disk, as a node does, and returns its id and uuid.
func (w *World) Prepare(ctx context.Context, node, disk, fsid string) (int, string, error) {
	uuid := w.Ceph.NewUUID()
	key, err := w.newOSDKey()
	if err != nil {
		return 0, "", err
	}
	id, err := cephtest.NewOSD(ctx, w.Ceph, uuid, -1, key)
	if err != nil {
		return 0, "", err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range w.nodes[node].Disks {
		if d.Name == disk {
			d.OSD = &device.OSD{ID: id, UUID: uuid, FSID: fsid, Role: device.RoleBlock}
			return id, uuid, nil
		}
	}
	return 0, "", fmt.Errorf("%s has no disk %s", node, disk)
}

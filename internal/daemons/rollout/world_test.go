package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// This file has the simulated cluster of the rollout tests. A test creates a world, changes the spec or breaks something, and
// calls expect with the restarts and the wait that must follow:
//
//	w := newWorld(t, names.OSD, "a0 a1 b0 b1") // two OSDs on each of the hosts a and b, running the image v1
//	w.setImage("v2")
//	w.expect("a0 a1 b0+b1", "") // three batches, and then no wait

// world runs daemons on an API server, and simulates the status of their Deployments, their pods and their nodes. The first
// letter of a daemon's name is its host and failure domain. A daemon crashes if its image starts with "bad", or if it has
// the argument --bad.
type world struct {
	Group
	t   *testing.T
	api client.Client
	now time.Time
	// names are the daemons of the spec, in restart order.
	names []string
	// off holds the hosts that are down.
	off map[string]bool
	// dead holds the daemons that crash with any template, like an OSD with a failed disk.
	dead map[string]bool
	// starting holds the daemons whose pod is not ready yet.
	starting map[string]bool
	// refused holds the daemons that MayStop refuses.
	refused map[string]bool
	// failedAt is when a daemon's pod was created or became unready. Without an entry, that was long ago.
	failedAt map[string]time.Time
	// retiring daemons are being replaced, and removed ones are gone.
	retiring, removed map[string]bool
	// customize changes every desired Deployment, like an edit of the spec.
	customize func(*appsv1.Deployment)
	// pods and nodes answer the lists of a whole type and of all nodes.
	pods  []corev1.Pod
	nodes []corev1.Node
	// frozen replaces the live Deployments, like a stale cache.
	frozen []appsv1.Deployment
	// batches lists the template changes of each reconcile, as the API server stored them.
	batches []string
	// writes counts the applied objects.
	writes int
	// podLists counts the lists of pods, each of which visits all of a namespace.
	podLists int
}

// newWorld returns a world in which the daemons, given as a space-separated list, run with the image v1.
func newWorld(t *testing.T, kind names.DaemonType, daemons string) *world {
	store, err := kittest.NewStore(scheme.Scheme)
	must(t, err)
	return worldOn(t, store.Client(), "ns", kind, daemons)
}

// worldOn is newWorld on a given API server and namespace.
func worldOn(t *testing.T, api client.Client, ns string, kind names.DaemonType, daemons string) *world {
	w := &world{
		t: t, api: api, now: time.Unix(1790000010, 0), names: strings.Fields(daemons), customize: func(*appsv1.Deployment) {},
		off: map[string]bool{}, dead: map[string]bool{}, starting: map[string]bool{}, refused: map[string]bool{},
		failedAt: map[string]time.Time{},
	}
	w.Group = Group{Type: kind, Cluster: &cephv1.CephCluster{Namespace: ns}, Cache: modelCache{api, w}, Live: api, Limit: 20}
	w.Domains = func(context.Context) (map[string]string, error) {
		out := map[string]string{}
		for _, n := range w.names {
			out[n] = n[:1]
		}
		return out, nil
	}
	w.MayStop = func(_ context.Context, r budget.Request) (budget.Answer, error) {
		batchHost := r.Daemons[0][0]
		for _, d := range w.deployments() {
			refusedByTest := w.refused[d.Name] && slices.Contains(r.Daemons, d.Name)
			// A dead daemon does not count, as if Ceph had recovered its data.
			downOnOtherHost := !kube.RolledOut(&d) && !w.dead[d.Name] && d.Name[0] != batchHost
			if refusedByTest || downOnOtherHost {
				return budget.Answer{Refusal: &kit.Wait{Reason: "NotOkToStop", Message: "because of " + d.Name}}, nil
			}
		}
		return budget.Answer{}, nil
	}
	w.setImage("v1")
	w.settle()
	return w
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setImage makes image both the one in the spec and the accepted one, with the version 20.2.4.
func (w *world) setImage(image string) {
	w.Cluster.Spec.CephVersion.Image = image
	w.Cluster.Status.CephVersion = &cephv1.ClusterVersion{Image: image, Version: "20.2.4-0"}
}

// desired builds the Deployment of a daemon, pinned to its host.
func (w *world) desired(name string) *appsv1.Deployment {
	v := w.Cluster.Status.CephVersion
	d := &appsv1.Deployment{Namespace: w.Cluster.Namespace, Name: name, Labels: map[string]string{"app": "rook-ceph-" + string(w.Type), names.CephVersionLabel: v.Version}}
	d.Spec.Replicas = new(int32(1))
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"name": name}}
	d.Spec.Template.Labels = map[string]string{"name": name}
	d.Spec.Template.Spec = corev1.PodSpec{NodeSelector: map[string]string{corev1.LabelHostname: name[:1]}, Containers: []corev1.Container{{Name: "daemon", Image: v.Image}}}
	w.customize(d)
	return d
}

// kill makes daemons crash with any template. They have only just failed, whereas a daemon that a test puts into dead directly
// has been failing for long.
func (w *world) kill(names ...string) {
	for _, name := range names {
		w.dead[name] = true
		w.failedAt[name] = w.now
	}
}

func (w *world) crashes(d *appsv1.Deployment) bool {
	return w.dead[d.Name] || strings.HasPrefix(daemonContainer(d).Image, "bad") || slices.Contains(daemonContainer(d).Args, "--bad")
}

// deployments lists the Deployments of the group, with their simulated status.
func (w *world) deployments() []appsv1.Deployment {
	list, err := kube.List(w.t.Context(), w.Cache, &appsv1.DeploymentList{}, client.InNamespace(w.Cluster.Namespace), client.MatchingLabels{"app": "rook-ceph-" + string(w.Type)})
	must(w.t, err)
	return list.Items
}

// get returns a Deployment as it is stored, or nil.
func (w *world) get(name string) *appsv1.Deployment {
	d, err := kube.Lookup[appsv1.Deployment](w.t.Context(), w.api, client.ObjectKey{Namespace: w.Cluster.Namespace, Name: name})
	must(w.t, err)
	return d
}

func (w *world) edit(name string, change func(*appsv1.Deployment)) {
	d := w.get(name)
	change(d)
	must(w.t, w.api.Update(w.t.Context(), d))
}

// modelCache is the Group.Cache of a world. It makes up nodes, pods and the status of Deployments from the state of the world.
type modelCache struct {
	client.Reader
	w *world
}

func (c modelCache) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	selector := (&client.ListOptions{}).ApplyOptions(opts).LabelSelector
	switch l := list.(type) {
	case *corev1.NodeList:
		// A list of all nodes gets world.nodes. A list for one host gets a ready node, unless that host is off.
		if selector == nil {
			l.Items = c.w.nodes
		} else if host, _ := selector.RequiresExactMatch(corev1.LabelHostname); !c.w.off[host] {
			l.Items = []corev1.Node{{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}}
		} else {
			l.Items = slices.DeleteFunc(slices.Clone(c.w.nodes), func(n corev1.Node) bool { return n.Labels[corev1.LabelHostname] != host })
		}
	case *corev1.PodList:
		// A list by daemon type gets world.pods. Any other gets those that are on a node, and a failing pod for each daemon that
		// crashes.
		c.w.podLists++
		if _, ofType := selector.RequiresExactMatch("app"); ofType {
			l.Items = c.w.pods
			break
		}
		l.Items = slices.DeleteFunc(slices.Clone(c.w.pods), func(p corev1.Pod) bool { return p.Spec.NodeName == "" })
		for _, d := range c.w.deployments() {
			if c.w.crashes(&d) && !c.w.starting[d.Name] && selector.Matches(labels.Set(d.Spec.Template.Labels)) {
				meta := d.Spec.Template.ObjectMeta
				meta.CreationTimestamp = metav1.NewTime(c.w.failedAt[d.Name])
				l.Items = append(l.Items, corev1.Pod{ObjectMeta: meta, Spec: d.Spec.Template.Spec, Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
					Name: "daemon", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: "manifest unknown"}},
				}}}})
			}
		}
	case *appsv1.DeploymentList:
		if err := c.Reader.List(ctx, l, opts...); err != nil {
			return err
		}
		for i := range l.Items {
			d := &l.Items[i]
			d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation}
			if !c.w.crashes(d) && !c.w.off[d.Name[:1]] && !c.w.starting[d.Name] {
				d.Status.ReadyReplicas = replicas(d)
			}
		}
	}
	return nil
}

// reconcile observes, plans and applies once. Restarted daemons are left starting.
func (w *world) reconcile() Result {
	group := w.Group
	up := map[string]bool{}
	live := w.frozen
	if live == nil {
		live = w.deployments()
	}
	for _, name := range w.names {
		daemon := Daemon{Name: name, Desired: w.desired(name)}
		daemon.Retiring = w.retiring[name]
		if w.removed[name] {
			continue
		}
		if i := slices.IndexFunc(live, func(daemon appsv1.Deployment) bool { return daemon.Name == name }); i >= 0 {
			daemon.Live = &live[i]
			if kube.RolledOut(daemon.Live) {
				up[name] = true
			}
		}
		group.Daemons = append(group.Daemons, daemon)
	}

	// Without a majority of the mons, none of them is in service.
	group.NoQuorum = group.Type == names.Mon && 2*len(up) <= len(w.names)
	if group.NoQuorum {
		clear(up)
	}
	if group.Up == nil {
		group.Up = func(context.Context) (map[string]bool, error) { return up, nil }
	}

	ctx := kit.WithRequest(w.t.Context(), kit.Request{Now: w.now, DryRunClient: w.api})
	state, err := Observe(ctx, group)
	must(w.t, err)

	// Plan is pure: damaging one result must not affect the next.
	for _, obj := range state.Plan().Apply {
		clear(obj.GetAnnotations())
		clear(obj.GetLabels())
	}

	result := state.Plan()
	var changed []string
	for _, obj := range result.Apply {
		before := w.get(obj.GetName()) // nil for a ConfigMap
		toApply, err := kube.ToApply(scheme.Scheme, obj)
		must(w.t, err)
		must(w.t, kube.ServerSideApply(ctx, w.api, toApply))
		w.writes++
		if before != nil && pods.Hash(before.Spec.Template, "") != pods.Hash(w.get(obj.GetName()).Spec.Template, "") {
			changed = append(changed, obj.GetName())
			w.starting[obj.GetName()] = true
			w.failedAt[obj.GetName()] = w.now
		}
	}
	for _, obj := range result.Delete {
		must(w.t, w.api.Delete(ctx, obj))
	}
	if len(changed) > 0 {
		w.batches = append(w.batches, strings.Join(changed, "+"))
	}
	return result
}

// settle reconciles until nothing is written. Each restarted daemon finishes starting before the next reconcile.
func (w *world) settle() Result {
	w.t.Helper()
	for range 40 {
		r := w.reconcile()
		if len(r.Apply) == 0 {
			return r
		}
		for _, name := range r.Restart {
			delete(w.starting, name)
		}
	}
	w.t.Fatalf("the rollout does not settle: %v", w.batches)
	return Result{}
}

// expect settles, and then checks the restarts since the last call and the final wait. In batches, spaces separate the batches
// and "+" joins the daemons of one batch. wait is any part of the wait's reason or message. "" means no restart, or no wait.
func (w *world) expect(batches, wait string) Result {
	w.t.Helper()
	r := w.settle()
	if diff := cmp.Diff(batches, strings.Join(w.batches, " ")); diff != "" {
		w.t.Errorf("restarts (-want +got): %s", diff)
	}
	if (r.Wait == nil) != (wait == "") || !strings.Contains(fmt.Sprint(r.Wait), wait) {
		w.t.Errorf("wait %v, want %q", r.Wait, wait)
	}
	w.batches = nil
	return r
}

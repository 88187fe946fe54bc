package nodedaemon

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const (
	ns       = "rook-ceph"
	oldImage = "quay.io/ceph/ceph:v20.2.4"
	newImage = "quay.io/ceph/ceph:v20.2.5"
)

func scheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// world is a running cluster with a minimal fake kubelet. Node n1 has a mon and an OSD, n2 has a mgr, and bystander has no daemon.
type world struct {
	*kittest.World
	c    client.Client
	ceph *cephtest.Cluster
	// exporter is the set of images that contain ceph-exporter.
	exporter map[string]bool
	// jobsHang keeps the facts Job from ever getting a pod.
	jobsHang bool
}

func newWorld(t testing.TB) *world {
	t.Helper()
	store, err := kittest.NewStore(scheme(t))
	if err != nil {
		t.Fatal(err)
	}
	w := &world{c: store.Client(), ceph: cephtest.Healthy(t, 2, 1), exporter: map[string]bool{oldImage: true, newImage: true}}
	w.make(t, childtest.Bootstrapped(t, ns)...)
	w.make(t,
		node("n1"), node("n2"), node("bystander"),
		daemon("n1", "mon", "a"), daemon("n1", "osd", "0"), daemon("n2", "mgr", "a"),
	)
	w.World = &kittest.World{
		Env: kit.Env{Client: w.c},
		Drivers: []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
			return &Controller{Reader: childtest.Reader(env.Client, w.ceph, pods.Operator{Image: "castellan:1", Namespace: ns, Version: "1"})}
		}, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))},
		Step: w.runFactsJob,
		Digest: func(ctx context.Context) (string, error) {
			s, err := kittest.Digest(ctx, w.c, ns, &appsv1.DeploymentList{}, &corev1.SecretList{}, &corev1.ConfigMapList{}, &batchv1.CronJobList{}, &batchv1.JobList{}, &corev1.ServiceList{})
			return s + strings.Join(w.users(ctx), "\n"), err
		},
	}
	return w
}

func (w *world) make(t testing.TB, objs ...client.Object) {
	t.Helper()
	for _, o := range objs {
		if err := w.c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
}

func node(name string) *corev1.Node {
	return &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: "host-" + name}}
}

// daemon returns the pod of a Ceph daemon. It tolerates a taint that is named after its kind, and a built-in one.
func daemon(node, kind, id string) *corev1.Pod {
	return &corev1.Pod{
		Name: "rook-ceph-" + kind + "-" + id, Namespace: ns, Labels: map[string]string{"app": "rook-ceph-" + kind, "rook_cluster": ns, "ceph_daemon_type": kind},
		Spec:   corev1.PodSpec{NodeName: node, Tolerations: []corev1.Toleration{{Key: kind, Operator: corev1.TolerationOpExists}, {Key: "node.kubernetes.io/not-ready", Operator: corev1.TolerationOpExists}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning},
	}
}

// cephCluster returns a bootstrapped cluster that has been ready.
func cephCluster(change ...func(*cephv1.CephCluster)) *cephv1.CephCluster {
	cl := &cephv1.CephCluster{
		Name: "my", Namespace: ns,
		Spec:   cephv1.ClusterSpec{CephVersion: cephv1.CephVersionSpec{Image: oldImage}, DataDirHostPath: "/var/lib/rook", CrashCollector: cephv1.CrashCollectorSpec{DaysToRetain: 7}},
		Status: cephv1.ClusterStatus{ObservedGeneration: 1, CephVersion: &cephv1.ClusterVersion{Image: oldImage, Version: "20.2.4-0"}},
	}
	for _, c := range change {
		c(cl)
	}
	return cl
}

// create creates the CephCluster with its status.
func create(cl *cephv1.CephCluster) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		st := cl.Status
		made := cl.DeepCopy()
		if err := w.Env.Client.Create(ctx, made); err != nil {
			return err
		}
		made.Status = st
		return w.Env.Client.Status().Update(ctx, made)
	}
}

// edit changes the CephCluster, including its status.
func edit(change func(*cephv1.CephCluster)) func(context.Context, *kittest.World) error {
	return func(ctx context.Context, w *kittest.World) error {
		var cl cephv1.CephCluster
		if err := w.Env.Client.Get(ctx, client.ObjectKey{Namespace: ns, Name: "my"}, &cl); err != nil {
			return err
		}
		change(&cl)
		st := cl.Status
		if err := w.Env.Client.Update(ctx, &cl); err != nil {
			return err
		}
		cl.Status = st
		return w.Env.Client.Status().Update(ctx, &cl)
	}
}

// runFactsJob simulates the facts Job's pod and its termination message. It reports whether it has changed anything.
func (w *world) runFactsJob(ctx context.Context) (bool, error) {
	var jobs batchv1.JobList
	if err := w.c.List(ctx, &jobs, client.InNamespace(ns)); err != nil {
		return false, err
	}
	var list corev1.PodList
	if err := w.c.List(ctx, &list, client.InNamespace(ns), client.MatchingLabels{"app": spec.FactsApp}); err != nil {
		return false, err
	}
	for i := range list.Items { // what the garbage collector does
		if len(jobs.Items) == 0 || list.Items[i].OwnerReferences[0].UID != jobs.Items[0].UID {
			return true, w.c.Delete(ctx, &list.Items[i])
		}
	}
	if w.jobsHang || len(jobs.Items) == 0 || len(list.Items) > 0 {
		return false, nil
	}
	job := jobs.Items[0]
	facts := wire.ImageFacts{UID: 167, GID: 167, Exporter: w.exporter[job.Annotations[names.ImageAnnotation]]}
	pod := &corev1.Pod{
		Name: job.Name + "-" + string(job.UID), Namespace: ns, Labels: job.Spec.Template.Labels, OwnerReferences: []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: job.Name, UID: job.UID}},
		Spec: job.Spec.Template.Spec,
	}
	if err := w.c.Create(ctx, pod); err != nil {
		return false, err
	}
	pod.Status = corev1.PodStatus{Phase: corev1.PodSucceeded, ContainerStatuses: []corev1.ContainerStatus{{Name: spec.FactsContainer, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: facts.String()}}}}}
	return true, w.c.Status().Update(ctx, pod)
}

// users describes the Ceph users of the node daemons, each as its name followed by its caps.
func (w *world) users(ctx context.Context) []string {
	var out []string
	for _, name := range []string{"client.crash", "client.ceph-exporter"} {
		if e, err := auth.New(w.ceph).Get(ctx, name); err == nil {
			out = append(out, fmt.Sprint(e.Name, e.Caps))
		}
	}
	return out
}

// deployments maps Deployment names to images.
func (w *world) deployments(t testing.TB) map[string]string {
	t.Helper()
	var list appsv1.DeploymentList
	if err := w.c.List(t.Context(), &list, client.InNamespace(ns)); err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, d := range list.Items {
		out[d.Name] = d.Spec.Template.Spec.Containers[0].Image
	}
	return out
}

// after runs acts and returns the world once it reaches a steady state. change, if not nil, adjusts the new world first.
func after(t *testing.T, change func(*world), acts ...kittest.Act) *world {
	t.Helper()
	var w *world
	if _, err := kittest.Play(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World {
			w = newWorld(t)
			if change != nil {
				change(w)
			}
			return w.World
		},
		Acts: acts, Settle: 10 * time.Minute,
	}, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
	return w
}

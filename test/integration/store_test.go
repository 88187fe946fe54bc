package integration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// script sends a fixed series of requests and logs the answers. The log must be the same for a real API server and for
// the in-memory one, kittest.Store. Where they differ, the in-memory one is wrong.
type script struct {
	context.Context
	c   client.Client
	ns  string
	log []string
}

func (s *script) logf(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

// logResult logs how the API server answered.
func (s *script) logResult(what string, err error) {
	if err == nil {
		s.logf("%s: ok", what)
		return
	}
	reason := apierrors.ReasonForError(err)
	s.logf("%s: %s", what, reason)
}

func (s *script) configMap(name string) *corev1.ConfigMap {
	cm := &corev1.ConfigMap{}
	err := s.c.Get(s, s.key(name), cm)
	if err != nil {
		s.logResult("get "+name, err)
	}
	return cm
}

func (s *script) key(name string) types.NamespacedName {
	return types.NamespacedName{Namespace: s.ns, Name: name}
}

func (s *script) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: s.ns, Name: name}
}

func (s *script) apply(obj client.Object) error {
	u, err := kube.ToApply(s.c.Scheme(), obj)
	if err != nil {
		return err
	}
	return kube.ServerSideApply(s, s.c, u)
}

// run plays all parts in order. Later parts use objects that earlier ones have created.
func (s *script) run() {
	s.versions()
	s.patches()
	s.applies()
	s.lists()
	s.finalizers()
	s.preconditions()
	s.statuses()
}

// versions covers resourceVersion on create and update.
func (s *script) versions() {
	cm := &corev1.ConfigMap{ObjectMeta: s.meta("v"), Data: map[string]string{"a": "1"}}
	s.logResult("create", s.c.Create(s, cm.DeepCopy()))
	s.logResult("create again", s.c.Create(s, cm.DeepCopy()))
	live := s.configMap("v")
	s.logf("uid %v, version %v", live.UID != "", live.ResourceVersion != "")

	stale := live.DeepCopy()
	same := live.DeepCopy()
	s.logResult("update without a change", s.c.Update(s, same))
	s.logf("version moved: %v", same.ResourceVersion != live.ResourceVersion)

	live.Data["a"] = "2"
	s.logResult("update", s.c.Update(s, live))
	s.logf("version moved: %v", stale.ResourceVersion != live.ResourceVersion)
	stale.Data["a"] = "3"
	s.logResult("update from a stale read", s.c.Update(s, stale))

	s.logResult("update what is not there", s.c.Update(s, &corev1.ConfigMap{ObjectMeta: s.meta("none")}))
	s.logResult("get what is not there", s.c.Get(s, s.key("none"), &corev1.ConfigMap{}))
	withVersion := &corev1.ConfigMap{ObjectMeta: s.meta("w")}
	withVersion.ResourceVersion = "1"
	s.logf("create with a version fails: %v", s.c.Create(s, withVersion) != nil)
}

func (s *script) patches() {
	live := s.configMap("v")
	patch := func(what, body string) {
		cm := &corev1.ConfigMap{ObjectMeta: s.meta("v")}
		s.logResult(what, s.c.Patch(s, cm, client.RawPatch(types.MergePatchType, []byte(body))))
	}
	patch("merge patch", `{"data":{"a":null,"b":"1"}}`)
	s.logf("data %v", s.configMap("v").Data)
	patch("merge patch with an old version", `{"metadata":{"resourceVersion":"`+live.ResourceVersion+`"},"data":{"c":"1"}}`)
	now := s.configMap("v")
	patch("merge patch with the version", `{"metadata":{"resourceVersion":"`+now.ResourceVersion+`"},"data":{"c":"1"}}`)
	patch("merge patch with another uid", `{"metadata":{"uid":"00000000-0000-0000-0000-000000000000"},"data":{"d":"1"}}`)
	s.logf("data %v", s.configMap("v").Data)
	s.logResult("json patch", s.c.Patch(s, &corev1.ConfigMap{ObjectMeta: s.meta("v")},
		client.RawPatch(types.JSONPatchType, []byte(`[{"op":"replace","path":"/data/b","value":"2"}]`))))
	s.logf("data %v", s.configMap("v").Data)
}

// applies covers server-side apply to a map that a user edits too.
func (s *script) applies() {
	cm := func(data map[string]string) *corev1.ConfigMap {
		return &corev1.ConfigMap{ObjectMeta: s.meta("a"), Data: data}
	}
	s.logResult("apply creates", s.apply(cm(map[string]string{"one": "1", "two": "2"})))
	first := s.configMap("a")
	s.logResult("apply again", s.apply(cm(map[string]string{"one": "1", "two": "2"})))
	s.logf("version moved: %v", s.configMap("a").ResourceVersion != first.ResourceVersion)

	first.Data["users"] = "3"
	first.Labels["users"] = "l"
	s.logResult("a user adds", s.c.Update(s, first))
	s.logResult("apply less", s.apply(cm(map[string]string{"one": "1"})))
	s.logf("data %v, user's label %q", s.configMap("a").Data, s.configMap("a").Labels["users"])
	s.logResult("apply nothing", s.apply(cm(nil)))
	s.logf("data %v", s.configMap("a").Data)

	s.logResult("apply two keys", s.apply(cm(map[string]string{"one": "1", "two": "2"})))
	edited := s.configMap("a")
	edited.Data["two"] = "edited"
	s.logResult("a user takes ownership of one", s.c.Update(s, edited))
	s.logResult("apply neither", s.apply(cm(nil)))
	s.logf("data %v", s.configMap("a").Data)
}

// lists covers server-side apply to lists: containers and their variables are merged, and arguments are replaced.
func (s *script) lists() {
	deployment := func(containers []corev1.Container, args ...string) *appsv1.Deployment {
		labels := map[string]string{"app": "a"}
		d := &appsv1.Deployment{ObjectMeta: s.meta("d")}
		d.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
		d.Spec.Template.Labels = labels
		d.Spec.Template.Spec.Containers = containers
		d.Spec.Template.Spec.Containers[0].Args = args
		return d
	}
	logContainers := func() {
		d := &appsv1.Deployment{}
		s.logResult("get", s.c.Get(s, s.key("d"), d))
		for _, c := range d.Spec.Template.Spec.Containers {
			var env []string
			for _, e := range c.Env {
				env = append(env, e.Name+"="+e.Value)
			}
			slices.Sort(env)
			s.logf("  %s %s args %v env %v ports %d", c.Name, c.Image, c.Args, env, len(c.Ports))
		}
		s.logf("  generation %d", d.Generation)
	}

	a := corev1.Container{Name: "a", Image: "1", Env: []corev1.EnvVar{{Name: "A", Value: "1"}, {Name: "B", Value: "2"}},
		Ports: []corev1.ContainerPort{{ContainerPort: 1}, {ContainerPort: 1, Protocol: "UDP"}}}
	b := corev1.Container{Name: "b", Image: "1"}
	s.logResult("apply two containers", s.apply(deployment([]corev1.Container{a, b}, "x", "y")))
	logContainers()
	d := &appsv1.Deployment{}
	s.logResult("get", s.c.Get(s, s.key("d"), d))
	d.Spec.Template.Spec.Containers = append(d.Spec.Template.Spec.Containers, corev1.Container{Name: "sidecar", Image: "s"})
	d.Spec.Template.Spec.Containers[0].Env = append(d.Spec.Template.Spec.Containers[0].Env, corev1.EnvVar{Name: "USERS", Value: "3"})
	s.logResult("a user adds a sidecar", s.c.Update(s, d))
	logContainers()

	a.Env = a.Env[1:]
	a.Ports = a.Ports[:1]
	s.logResult("apply one container with less", s.apply(deployment([]corev1.Container{a}, "z")))
	logContainers()
}

func (s *script) finalizers() {
	cm := &corev1.ConfigMap{ObjectMeta: s.meta("f")}
	cm.Finalizers = []string{"test.castellan.io/f"}
	s.logResult("create", s.c.Create(s, cm))
	s.logResult("delete", s.c.Delete(s, cm))
	live := s.configMap("f")
	s.logf("being deleted: %v", live.DeletionTimestamp != nil)
	s.logResult("delete again", s.c.Delete(s, live))
	live.Data = map[string]string{"still": "writable"}
	s.logResult("update", s.c.Update(s, live))
	s.logResult("remove the finalizer", s.c.Patch(s, live, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":[]}}`))))
	s.logResult("get", s.c.Get(s, s.key("f"), live))
	s.logResult("delete what is gone", s.c.Delete(s, live))
}

func (s *script) preconditions() {
	cm := &corev1.ConfigMap{ObjectMeta: s.meta("p")}
	s.logResult("create", s.c.Create(s, cm))
	other := types.UID("00000000-0000-0000-0000-000000000000")
	version := "1"
	s.logResult("delete another uid", s.c.Delete(s, cm, client.Preconditions(metav1.Preconditions{UID: &other})))
	s.logResult("delete another version", s.c.Delete(s, cm, client.Preconditions(metav1.Preconditions{ResourceVersion: &version})))
	s.logResult("delete", s.c.Delete(s, cm, client.Preconditions(metav1.Preconditions{UID: &cm.UID})))
}

// statuses covers the status subresource, and then selectors.
func (s *script) statuses() {
	d := &appsv1.Deployment{}
	s.logResult("get", s.c.Get(s, s.key("d"), d))
	generation := d.Generation
	d.Status.Replicas = 7
	d.Labels["ignored"] = "by the status"
	s.logResult("update the status", s.c.Status().Update(s, d))
	s.logResult("get", s.c.Get(s, s.key("d"), d))
	s.logf("replicas %d, label %q, generation moved %v", d.Status.Replicas, d.Labels["ignored"], d.Generation != generation)

	d.Status.Replicas = 9
	d.Labels["kept"] = "x"
	s.logResult("update the object", s.c.Update(s, d))
	s.logResult("get", s.c.Get(s, s.key("d"), d))
	s.logf("replicas %d, label %q, generation moved %v", d.Status.Replicas, d.Labels["kept"], d.Generation != generation)

	s.logResult("patch the status", s.c.Status().Patch(s, d, client.RawPatch(types.MergePatchType, []byte(`{"status":{"readyReplicas":7},"metadata":{"labels":{"x":"y"}}}`))))
	s.logf("ready %d, label %q", d.Status.ReadyReplicas, d.Labels["x"])

	list := &appsv1.DeploymentList{}
	s.logResult("list", s.c.List(s, list, client.InNamespace(s.ns), client.MatchingLabels{names.OwnedLabel: "true"}))
	s.logf("%d owned Deployments", len(list.Items))
	u := &unstructured.UnstructuredList{}
	u.SetAPIVersion("v1")
	u.SetKind("ConfigMapList")
	s.logResult("list unstructured", s.c.List(s, u, client.InNamespace(s.ns), client.MatchingFields{"metadata.name": "v"}))
	s.logf("%d of kind %q", len(u.Items), kinds(u))
}

func kinds(u *unstructured.UnstructuredList) string {
	var k []string
	for _, o := range u.Items {
		k = append(k, o.GetKind())
	}
	return strings.Join(k, ",")
}

func TestTheStoreIsLikeARealAPIServer(t *testing.T) {
	sch := scheme(t)
	store, err := kittest.NewStore(sch)
	if err != nil {
		t.Fatal(err)
	}

	memory := &script{Context: t.Context(), c: store.Client(), ns: "ns"}
	memory.run()
	if len(memory.log) < 60 {
		t.Fatalf("the script has logged %d lines, want at least 60", len(memory.log))
	}

	real := &script{Context: t.Context(), c: server.Client(t, sch), ns: server.Namespace(t)}
	real.run()
	if d := cmp.Diff(real.log, memory.log); d != "" {
		t.Errorf("(-real +in memory):\n%s", d)
	}
}

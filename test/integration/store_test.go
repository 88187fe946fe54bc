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

// script is the contract: what it logs must be the same on a real API server and on
// the in-memory one. Where they differ, the in-memory one is wrong.
type script struct {
	context.Context
	c   client.Client
	ns  string
	log []string
}

func (s *script) say(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

// result logs how the API server answered.
func (s *script) result(what string, err error) {
	if err == nil {
		s.say("%s: ok", what)
		return
	}
	reason := apierrors.ReasonForError(err)
	s.say("%s: %s", what, reason)
}

func (s *script) configMap(name string) *corev1.ConfigMap {
	cm := &corev1.ConfigMap{}
	err := s.c.Get(s, s.key(name), cm)
	if err != nil {
		s.result("get "+name, err)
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

func (s *script) run() {
	s.versions()
	s.patches()
	s.applies()
	s.lists()
	s.finalizers()
	s.preconditions()
	s.statuses()
}

func (s *script) versions() {
	cm := &corev1.ConfigMap{ObjectMeta: s.meta("v"), Data: map[string]string{"a": "1"}}
	s.result("create", s.c.Create(s, cm.DeepCopy()))
	s.result("create again", s.c.Create(s, cm.DeepCopy()))
	live := s.configMap("v")
	s.say("uid %v, version %v", live.UID != "", live.ResourceVersion != "")
	stale := live.DeepCopy()
	same := live.DeepCopy()
	s.result("update with nothing", s.c.Update(s, same))
	s.say("version moved: %v", same.ResourceVersion != live.ResourceVersion)
	live.Data["a"] = "2"
	s.result("update", s.c.Update(s, live))
	s.say("version moved: %v", stale.ResourceVersion != live.ResourceVersion)
	stale.Data["a"] = "3"
	s.result("update from a stale read", s.c.Update(s, stale))
	s.result("update what is not there", s.c.Update(s, &corev1.ConfigMap{ObjectMeta: s.meta("none")}))
	s.result("get what is not there", s.c.Get(s, s.key("none"), &corev1.ConfigMap{}))
	withVersion := &corev1.ConfigMap{ObjectMeta: s.meta("w")}
	withVersion.ResourceVersion = "1"
	s.say("create with a version fails: %v", s.c.Create(s, withVersion) != nil)
}

func (s *script) patches() {
	live := s.configMap("v")
	patch := func(what, body string) {
		cm := &corev1.ConfigMap{ObjectMeta: s.meta("v")}
		s.result(what, s.c.Patch(s, cm, client.RawPatch(types.MergePatchType, []byte(body))))
	}
	patch("merge patch", `{"data":{"a":null,"b":"1"}}`)
	s.say("data %v", s.configMap("v").Data)
	patch("merge patch with an old version", `{"metadata":{"resourceVersion":"`+live.ResourceVersion+`"},"data":{"c":"1"}}`)
	now := s.configMap("v")
	patch("merge patch with the version", `{"metadata":{"resourceVersion":"`+now.ResourceVersion+`"},"data":{"c":"1"}}`)
	patch("merge patch with another uid", `{"metadata":{"uid":"00000000-0000-0000-0000-000000000000"},"data":{"d":"1"}}`)
	s.say("data %v", s.configMap("v").Data)
	s.result("json patch", s.c.Patch(s, &corev1.ConfigMap{ObjectMeta: s.meta("v")},
		client.RawPatch(types.JSONPatchType, []byte(`[{"op":"replace","path":"/data/b","value":"2"}]`))))
	s.say("data %v", s.configMap("v").Data)
}

func (s *script) applies() {
	cm := func(data map[string]string) *corev1.ConfigMap {
		return &corev1.ConfigMap{ObjectMeta: s.meta("a"), Data: data}
	}
	s.result("apply makes", s.apply(cm(map[string]string{"one": "1", "two": "2"})))
	first := s.configMap("a")
	s.result("apply again", s.apply(cm(map[string]string{"one": "1", "two": "2"})))
	s.say("version moved: %v", s.configMap("a").ResourceVersion != first.ResourceVersion)
	first.Data["users"] = "3"
	first.Labels["users"] = "l"
	s.result("a user adds", s.c.Update(s, first))
	s.result("apply less", s.apply(cm(map[string]string{"one": "1"})))
	s.say("data %v, user's label %q", s.configMap("a").Data, s.configMap("a").Labels["users"])
	s.result("apply nothing", s.apply(cm(nil)))
	s.say("data %v", s.configMap("a").Data)
	s.result("apply two keys", s.apply(cm(map[string]string{"one": "1", "two": "2"})))
	edited := s.configMap("a")
	edited.Data["two"] = "edited"
	s.result("a user takes ownership of one", s.c.Update(s, edited))
	s.result("apply neither", s.apply(cm(nil)))
	s.say("data %v", s.configMap("a").Data)
}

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
	show := func() {
		d := &appsv1.Deployment{}
		s.result("get", s.c.Get(s, s.key("d"), d))
		for _, c := range d.Spec.Template.Spec.Containers {
			var env []string
			for _, e := range c.Env {
				env = append(env, e.Name+"="+e.Value)
			}
			slices.Sort(env)
			s.say("  %s %s args %v env %v ports %d", c.Name, c.Image, c.Args, env, len(c.Ports))
		}
		s.say("  generation %d", d.Generation)
	}
	a := corev1.Container{Name: "a", Image: "1", Env: []corev1.EnvVar{{Name: "A", Value: "1"}, {Name: "B", Value: "2"}},
		Ports: []corev1.ContainerPort{{ContainerPort: 1}, {ContainerPort: 1, Protocol: "UDP"}}}
	b := corev1.Container{Name: "b", Image: "1"}
	s.result("apply two containers", s.apply(deployment([]corev1.Container{a, b}, "x", "y")))
	show()
	d := &appsv1.Deployment{}
	s.result("get", s.c.Get(s, s.key("d"), d))
	d.Spec.Template.Spec.Containers = append(d.Spec.Template.Spec.Containers, corev1.Container{Name: "sidecar", Image: "s"})
	d.Spec.Template.Spec.Containers[0].Env = append(d.Spec.Template.Spec.Containers[0].Env, corev1.EnvVar{Name: "USERS", Value: "3"})
	s.result("a user adds a sidecar", s.c.Update(s, d))
	show()
	a.Env, a.Ports = a.Env[1:], a.Ports[:1]
	s.result("apply one container with less", s.apply(deployment([]corev1.Container{a}, "z")))
	show()
}

func (s *script) finalizers() {
	cm := &corev1.ConfigMap{ObjectMeta: s.meta("f")}
	cm.Finalizers = []string{"test.castellan.io/f"}
	s.result("create", s.c.Create(s, cm))
	s.result("delete", s.c.Delete(s, cm))
	live := s.configMap("f")
	s.say("being deleted: %v", live.DeletionTimestamp != nil)
	s.result("delete again", s.c.Delete(s, live))
	live.Data = map[string]string{"still": "writable"}
	s.result("update", s.c.Update(s, live))
	s.result("let go", s.c.Patch(s, live, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":[]}}`))))
	s.result("get", s.c.Get(s, s.key("f"), live))
	s.result("delete what is gone", s.c.Delete(s, live))
}

func (s *script) preconditions() {
	cm := &corev1.ConfigMap{ObjectMeta: s.meta("p")}
	s.result("create", s.c.Create(s, cm))
	other, version := types.UID("00000000-0000-0000-0000-000000000000"), "1"
	s.result("delete another uid", s.c.Delete(s, cm, client.Preconditions(metav1.Preconditions{UID: &other})))
	s.result("delete another version", s.c.Delete(s, cm, client.Preconditions(metav1.Preconditions{ResourceVersion: &version})))
	s.result("delete", s.c.Delete(s, cm, client.Preconditions(metav1.Preconditions{UID: &cm.UID})))
}

func (s *script) statuses() {
	d := &appsv1.Deployment{}
	s.result("get", s.c.Get(s, s.key("d"), d))
	generation := d.Generation
	d.Status.Replicas = 7
	d.Labels["ignored"] = "by the status"
	s.result("update the status", s.c.Status().Update(s, d))
	s.result("get", s.c.Get(s, s.key("d"), d))
	s.say("replicas %d, label %q, generation moved %v", d.Status.Replicas, d.Labels["ignored"], d.Generation != generation)
	d.Status.Replicas = 9
	d.Labels["kept"] = "x"
	s.result("update the object", s.c.Update(s, d))
	s.result("get", s.c.Get(s, s.key("d"), d))
	s.say("replicas %d, label %q, generation moved %v", d.Status.Replicas, d.Labels["kept"], d.Generation != generation)
	s.result("patch the status", s.c.Status().Patch(s, d, client.RawPatch(types.MergePatchType, []byte(`{"status":{"readyReplicas":7},"metadata":{"labels":{"x":"y"}}}`))))
	s.say("ready %d, label %q", d.Status.ReadyReplicas, d.Labels["x"])
	list := &appsv1.DeploymentList{}
	s.result("list", s.c.List(s, list, client.InNamespace(s.ns), client.MatchingLabels{names.OwnedLabel: "true"}))
	s.say("%d owned Deployments", len(list.Items))
	u := &unstructured.UnstructuredList{}
	u.SetAPIVersion("v1")
	u.SetKind("ConfigMapList")
	s.result("list unstructured", s.c.List(s, u, client.InNamespace(s.ns), client.MatchingFields{"metadata.name": "v"}))
	s.say("%d of kind %q", len(u.Items), kinds(u))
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
		t.Fatalf("the script is shorter than it was: %d lines", len(memory.log))
	}
	real := &script{Context: t.Context(), c: server.Client(t, sch), ns: server.Namespace(t)}
	real.run()
	if d := cmp.Diff(real.log, memory.log); d != "" {
		t.Errorf("(-real +in memory):\n%s", d)
	}
}

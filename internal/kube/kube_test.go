package kube_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

func scheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, appsv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func deployment() *appsv1.Deployment {
	replicas := int32(1)
	return &appsv1.Deployment{
		Namespace: "ns", Name: "a", Labels: map[string]string{"app": "a"},
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "a"}},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "a"}},
				Spec: corev1.PodSpec{
					Containers: []corev1.Container{{
						Name: "a", Image: "image:1",
						Env:       []corev1.EnvVar{{Name: "A", Value: "1"}, {Name: "B", Value: "2"}},
						Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{"cpu": resource.MustParse("1000m")}},
					}},
					Volumes: []corev1.Volume{{Name: "tmp", EmptyDir: &corev1.EmptyDirVolumeSource{}}},
				},
			},
		},
	}
}

func TestToApplyHoldsOnlyWhatIsSet(t *testing.T) {
	original := deployment()
	// The API server sets these fields, so they must not be applied.
	original.ResourceVersion = "7"
	original.UID = "u"
	original.Generation = 3
	original.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "x"}}
	original.Status.Replicas = 4

	applied, err := kube.ToApply(scheme(t), original)
	if err != nil {
		t.Fatal(err)
	}

	wantYAML := `
apiVersion: apps/v1
kind: Deployment
metadata:
  name: a
  namespace: ns
  labels: {app: a, castellan.ceph.io/owned: "true"}
  annotations: {castellan.ceph.io/applied-hash: ` + applied.GetAnnotations()[names.AppliedHashAnnotation] + `}
spec:
  replicas: 1
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a}}
    spec:
      containers:
      - name: a
        image: image:1
        env: [{name: A, value: "1"}, {name: B, value: "2"}]
        resources: {limits: {cpu: "1"}}
      volumes: [{name: tmp, emptyDir: {}}]
`
	var wantFields map[string]any
	if err := yaml.Unmarshal([]byte(wantYAML), &wantFields); err != nil {
		t.Fatal(err)
	}
	wantFields["spec"].(map[string]any)["replicas"] = int64(1) // YAML decodes numbers as float64
	if diff := cmp.Diff(wantFields, applied.Object); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if original.Labels[names.OwnedLabel] != "" || original.ResourceVersion != "7" {
		t.Error("ToApply changed its argument, want it left alone")
	}
	if applied.GetAnnotations()[names.AppliedHashAnnotation] == "" {
		t.Error("the hash annotation is empty, want a hash")
	}
}

func TestHashTracksDesiredState(t *testing.T) {
	hash := func(d *appsv1.Deployment) string {
		u, err := kube.ToApply(scheme(t), d)
		if err != nil {
			t.Fatal(err)
		}
		return u.GetAnnotations()[names.AppliedHashAnnotation]
	}
	base := hash(deployment())

	same := deployment()
	same.UID, same.ResourceVersion = "other", "9"
	same.Annotations = map[string]string{names.AppliedHashAnnotation: "something old"}
	if hash(same) != base {
		t.Error("the hash depends on what the server sets")
	}

	fewerVariables := deployment()
	fewerVariables.Spec.Template.Spec.Containers[0].Env = fewerVariables.Spec.Template.Spec.Containers[0].Env[:1]

	reordered := deployment()
	env := reordered.Spec.Template.Spec.Containers[0].Env
	env[0], env[1] = env[1], env[0]

	for name, d := range map[string]*appsv1.Deployment{"one env variable fewer": fewerVariables, "another order of env variables": reordered} {
		if hash(d) == base {
			t.Errorf("%s has the same hash, want another", name)
		}
	}
}

// Each case edits the live copy of an applied Deployment. Changes must name the field that another apply would restore,
// and ignore what others have added.
func TestChanges(t *testing.T) {
	tests := map[string]struct {
		edit func(d *appsv1.Deployment)
		// wantField is "" if no apply is needed.
		wantField string
	}{
		"the same":               {edit: func(*appsv1.Deployment) {}},
		"defaults of the server": {edit: func(d *appsv1.Deployment) { d.Spec.RevisionHistoryLimit = new(int32) }},
		"a label of a user":      {edit: func(d *appsv1.Deployment) { d.Labels["users"] = "x" }},
		"a sidecar": {edit: func(d *appsv1.Deployment) {
			c := &d.Spec.Template.Spec
			c.Containers = append([]corev1.Container{{Name: "0"}}, c.Containers...)
		}},
		"an env variable of others": {edit: func(d *appsv1.Deployment) {
			c := &d.Spec.Template.Spec.Containers[0]
			c.Env = append(c.Env, corev1.EnvVar{Name: "C"})
		}},
		"a quantity spelled differently": {edit: func(d *appsv1.Deployment) {
			d.Spec.Template.Spec.Containers[0].Resources.Limits["cpu"] = resource.MustParse("1")
		}},
		"status": {edit: func(d *appsv1.Deployment) { d.Status.Replicas = 9 }},
		"another image": {
			edit:      func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Image = "x" },
			wantField: "spec.template.spec.containers[a].image",
		},
		"replicas":     {edit: func(d *appsv1.Deployment) { *d.Spec.Replicas = 0 }, wantField: "spec.replicas"},
		"a label gone": {edit: func(d *appsv1.Deployment) { delete(d.Labels, "app") }, wantField: "metadata.labels.app"},
		"owned label gone": {
			edit:      func(d *appsv1.Deployment) { delete(d.Labels, names.OwnedLabel) },
			wantField: "metadata.labels.castellan.ceph.io/owned",
		},
		"a container gone": {edit: func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers = nil }, wantField: "spec.template.spec.containers"},
		"more cpu": {edit: func(d *appsv1.Deployment) {
			d.Spec.Template.Spec.Containers[0].Resources.Limits["cpu"] = resource.MustParse("2")
		}, wantField: "spec.template.spec.containers[a].resources.limits.cpu"},
		"an env variable changed": {
			edit:      func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers[0].Env[1].Value = "3" },
			wantField: "spec.template.spec.containers[a].env[B].value",
		},
		"another hash": {
			edit:      func(d *appsv1.Deployment) { d.Annotations[names.AppliedHashAnnotation] = "x" },
			wantField: "metadata.annotations.castellan.ceph.io/applied-hash",
		},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			applied, err := kube.ToApply(scheme(t), deployment())
			if err != nil {
				t.Fatal(err)
			}

			live := deployment()
			live.Labels[names.OwnedLabel] = "true"
			live.Annotations = map[string]string{names.AppliedHashAnnotation: applied.GetAnnotations()[names.AppliedHashAnnotation]}
			tt.edit(live)

			got, err := kube.Changes(scheme(t), live, applied)
			if err != nil {
				t.Fatal(err)
			}
			if got != tt.wantField {
				t.Errorf("got %q, want %q", got, tt.wantField)
			}
		})
	}
}

func TestSecretsAreComparedAsData(t *testing.T) {
	s := scheme(t)
	want, err := kube.ToApply(s, &corev1.Secret{Namespace: "ns", Name: "a", StringData: map[string]string{"key": "value"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := want.Object["stringData"]; ok {
		t.Error("the apply configuration has stringData, want it moved to data")
	}

	live := &corev1.Secret{
		Namespace: "ns", Name: "a", Labels: want.GetLabels(), Annotations: want.GetAnnotations(),
		Data: map[string][]byte{"key": []byte("value")}, Type: corev1.SecretTypeOpaque,
	}
	if changed, err := kube.Changes(s, live, want); changed != "" || err != nil {
		t.Errorf("with equal data, Changes = %q, %v, want no change", changed, err)
	}

	live.Data["key"] = []byte("other")
	if changed, _ := kube.Changes(s, live, want); changed != "data.key" {
		t.Errorf("with other data, Changes = %q, want data.key", changed)
	}
}

// failingReader fails every Get with err.
type failingReader struct {
	client.Reader
	err error
}

func (f failingReader) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return f.err
}

func TestAnErrorIsNeverAbsent(t *testing.T) {
	secrets := schema.GroupResource{Resource: "secrets"}
	tests := map[string]struct {
		err        error
		wantAbsent bool
	}{
		"not found":                              {err: apierrors.NewNotFound(secrets, "a"), wantAbsent: true},
		"forbidden":                              {err: apierrors.NewForbidden(secrets, "a", errors.New("no"))},
		"gone":                                   {err: apierrors.NewResourceExpired("a")},
		"server error":                           {err: apierrors.NewInternalError(errors.New("no"))},
		"timeout":                                {err: context.DeadlineExceeded},
		"an error that only says so in its text": {err: errors.New("not found")},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			secret, err := kube.Lookup[corev1.Secret](t.Context(), failingReader{err: tt.err}, types.NamespacedName{Name: "a"})
			if secret != nil || (err == nil) != tt.wantAbsent {
				t.Errorf("Lookup = %v, %v, want no Secret, and an error unless it is absent (%t)", secret, err, tt.wantAbsent)
			}
			if err != nil && !errors.Is(err, tt.err) {
				t.Errorf("the cause is lost: %v", err)
			}
		})
	}
}

func TestCacheOptions(t *testing.T) {
	stripCalled := false
	opts := kube.CacheOptions(kube.CacheConfig{
		Namespaces: []string{"rook-ceph"},
		OwnedOnly:  []client.Object{&corev1.Secret{}},
		Selected:   []kube.Selected{{Object: &corev1.Pod{}}},
		Strip:      func(client.Object) { stripCalled = true },
	})

	if _, ok := opts.DefaultNamespaces["rook-ceph"]; !ok || len(opts.DefaultNamespaces) != 1 {
		t.Errorf("the namespaces are %v, want only rook-ceph", opts.DefaultNamespaces)
	}

	kinds := 0
	for obj, by := range opts.ByObject {
		kinds++
		switch obj.(type) {
		case *corev1.Secret:
			if by.Label == nil || by.Label.String() != names.OwnedLabel+"=true" {
				t.Errorf("Secrets are selected by %v, want the owned label", by.Label)
			}
		case *corev1.Pod:
			if by.Label != nil {
				t.Errorf("Pods are selected by %v, want no selector, as Selected has none", by.Label)
			}

			pod := &corev1.Pod{ManagedFields: []metav1.ManagedFieldsEntry{{}}}
			if _, err := opts.DefaultTransform(pod); err != nil || by.Transform != nil || pod.ManagedFields != nil || !stripCalled {
				t.Errorf("the transform gave error %v and managedFields %v, want the default transform to remove them and call Strip", err, pod.ManagedFields)
			}
		}
	}
	if kinds != 2 {
		t.Errorf("ByObject has %d kinds, want 2", kinds)
	}

	cm := &corev1.ConfigMap{ManagedFields: []metav1.ManagedFieldsEntry{{}}}
	if _, err := opts.DefaultTransform(cm); err != nil || cm.ManagedFields != nil {
		t.Errorf("managedFields are not stripped by default: %v", err)
	}
}

func TestSpecChanged(t *testing.T) {
	base := func() *corev1.ConfigMap {
		return &corev1.ConfigMap{Generation: 1, ResourceVersion: "1", Labels: map[string]string{"a": "b"}}
	}
	now := metav1.Now()
	tests := map[string]struct {
		change func(*corev1.ConfigMap)
		want   bool
	}{
		"status only": {change: func(c *corev1.ConfigMap) { c.ResourceVersion = "2" }, want: false},
		"generation":  {change: func(c *corev1.ConfigMap) { c.Generation = 2 }, want: true},
		"label":       {change: func(c *corev1.ConfigMap) { c.Labels["a"] = "c" }, want: true},
		"annotation":  {change: func(c *corev1.ConfigMap) { c.Annotations = map[string]string{"x": ""} }, want: true},
		"finalizer":   {change: func(c *corev1.ConfigMap) { c.Finalizers = []string{"x"} }, want: true},
		"deletion":    {change: func(c *corev1.ConfigMap) { c.DeletionTimestamp = &now }, want: true},
		"recreated":   {change: func(c *corev1.ConfigMap) { c.UID = "other" }, want: true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			after := base()
			tt.change(after)
			if got := kube.SpecChanged().Update(event.UpdateEvent{ObjectOld: base(), ObjectNew: after}); got != tt.want {
				t.Errorf("the update is accepted: %t, want %t", got, tt.want)
			}
		})
	}
}

func TestMaps(t *testing.T) {
	obj := &corev1.ConfigMap{
		Namespace: "ns", Name: "a", Labels: map[string]string{"cluster": "c"},
		OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "owner"},
			{APIVersion: "v1", Kind: "CephCluster", Name: "of-another-group"},
		}}
	tests := map[string]struct {
		mapFunc kube.MapFunc
		want    []types.NamespacedName
	}{
		"self":     {mapFunc: kube.ToSelf(), want: []types.NamespacedName{{Namespace: "ns", Name: "a"}}},
		"label":    {mapFunc: kube.ToLabel("cluster"), want: []types.NamespacedName{{Namespace: "ns", Name: "c"}}},
		"no label": {mapFunc: kube.ToLabel("none"), want: nil},
		"owner": {
			mapFunc: kube.ToOwner(schema.GroupKind{Group: "ceph.rook.io", Kind: "CephCluster"}),
			want:    []types.NamespacedName{{Namespace: "ns", Name: "owner"}},
		},
		"other owner": {mapFunc: kube.ToOwner(schema.GroupKind{Group: "ceph.rook.io", Kind: "CephFilesystem"}), want: nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if d := cmp.Diff(tt.want, tt.mapFunc(t.Context(), nil, obj)); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

func TestSkipped(t *testing.T) {
	for label, want := range map[string]bool{
		names.DoNotReconcileLabel + "=":            true,
		names.DoNotReconcileLabel + "=false":       true, // any value
		names.LegacyDoNotReconcileLabel + "=true":  true,
		names.LegacyDoNotReconcileLabel + "=false": false,
		"other=": false,
	} {
		name, value, _ := strings.Cut(label, "=")
		u := &unstructured.Unstructured{}
		u.SetLabels(map[string]string{name: value})
		if got := kube.Skipped(u); got != want {
			t.Errorf("with the label %s, Skipped = %t, want %t", label, got, want)
		}
	}
}

// A spec may refer to a name that no object can have. Get must report that as absent: an error would block the deletion of a
// resource whose immutable field has such a name. The client's server is unreachable, so every request that is sent fails.
func TestImpossibleNameIsAbsent(t *testing.T) {
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(corev1.SchemeGroupVersion.WithKind("Secret"), meta.RESTScopeNamespace)
	live, err := client.New(&rest.Config{Host: "http://127.0.0.1:1"}, client.Options{Scheme: scheme(t), Mapper: mapper})
	if err != nil {
		t.Fatal(err)
	}

	for _, key := range []types.NamespacedName{{Namespace: "a", Name: "b/c"}, {Namespace: "a", Name: ".."}, {Namespace: "a%", Name: "b"}} {
		if found, err := kube.Get(t.Context(), live, key, &corev1.Secret{}); found || err != nil {
			t.Errorf("%s: found %v, error %v, want it absent without an error", key, found, err)
		}
	}

	if _, err := kube.Get(t.Context(), live, types.NamespacedName{Namespace: "a", Name: "b"}, &corev1.Secret{}); err == nil {
		t.Error("Get of a valid name returned no error, want that of the unreachable server")
	}
}

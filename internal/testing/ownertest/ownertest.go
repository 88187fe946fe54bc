// Package ownertest plays the tool that owns an object, as Helm, Flux and Argo CD do with server-side apply. It needs a real
// API server, because the fake forces every apply.
package ownertest

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

// The labels that New adds to a manifest, and that CheckInControl changes and removes.
const (
	changedLabel = "changed"
	removedLabel = "removed"
)

// Owner applies one manifest.
type Owner struct {
	// Manifest may be edited between two applies.
	Manifest *unstructured.Unstructured

	t       *testing.T
	client  client.Client
	manager string
}

// New returns the owner of a manifest in YAML, which it has not applied yet. manager is its field manager.
func New(t *testing.T, c client.Client, manager, manifest string) *Owner {
	t.Helper()
	owner := &Owner{Manifest: &unstructured.Unstructured{}, t: t, client: c, manager: manager}
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), owner.Manifest); err != nil {
		t.Fatal(err)
	}

	owner.Set("before", "metadata", "labels", changedLabel)
	owner.Set("before", "metadata", "labels", removedLabel)
	return owner
}

// Set sets a field of the manifest.
func (o *Owner) Set(value any, path ...string) {
	o.t.Helper()
	if err := unstructured.SetNestedField(o.Manifest.Object, value, path...); err != nil {
		o.t.Fatal(err)
	}
}

// Apply applies the manifest. Like Helm, it does not force a conflict.
func (o *Owner) Apply() error {
	return o.client.Apply(o.t.Context(), client.ApplyConfigurationFromUnstructured(o.Manifest.DeepCopy()), client.FieldOwner(o.manager))
}

// Live reads the object.
func (o *Owner) Live() *unstructured.Unstructured {
	o.t.Helper()
	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(o.Manifest.GroupVersionKind())
	if err := o.client.Get(o.t.Context(), client.ObjectKeyFromObject(o.Manifest), live); err != nil {
		o.t.Fatal(err)
	}
	return live
}

// CheckInControl fails the test unless the owner's next apply changes one field and removes another. It does not apply the old
// manifest first, which would make the owner a manager of those fields.
func (o *Owner) CheckInControl() {
	o.t.Helper()
	o.Set("after", "metadata", "labels", changedLabel)
	unstructured.RemoveNestedField(o.Manifest.Object, "metadata", "labels", removedLabel)
	if err := o.Apply(); err != nil {
		o.t.Fatalf("the owner's next apply fails: %v", err)
	}

	if labels := o.Live().GetLabels(); labels[changedLabel] != "after" || labels[removedLabel] != "" {
		o.t.Errorf("the labels are %v after the owner's apply, want %s=after and no label %s", labels, changedLabel, removedLabel)
	}
}

package plan

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// The finalizer and the labels of undelete are not restored, because the new operator may lack the permissions for undelete.
func TestRestoredVolumesAreNotProtectedYet(t *testing.T) {
	pvc := &unstructured.Unstructured{Object: map[string]any{"kind": pvcKind, "spec": map[string]any{"volumeName": "pv"}}}
	pvc.SetFinalizers([]string{names.UndeleteFinalizer})
	pv := &unstructured.Unstructured{Object: map[string]any{"kind": pvKind}}
	pv.SetLabels(map[string]string{names.RetentionLabel: "1d", names.DeletedPVCLabel: "a"})
	pv.SetAPIVersion("v1")
	pvc.SetAPIVersion("v1")

	groups, err := (&Plan{Archive: &backup.Archive{Objects: []*unstructured.Unstructured{pv, pvc}}}).Objects()
	restored := slices.Concat(groups...)
	if err != nil || len(restored) != 2 {
		t.Fatalf("got %v, %v, want both objects", restored, err)
	}

	for _, o := range restored {
		labels := o.GetLabels()
		if len(o.GetFinalizers()) > 0 || labels[names.RetentionLabel]+labels[names.DeletedPVCLabel] != "" {
			t.Errorf("the %s has %v and %v, want nothing of undelete", o.GetKind(), o.GetFinalizers(), labels)
		}
	}
}

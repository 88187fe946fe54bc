package plan

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// The bucket may have been given back since the backup.
func TestRecordOfAKeptBucketIsNotRestored(t *testing.T) {
	record := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "objectbucket.io/v1alpha1", "kind": bucketKind, "spec": map[string]any{"reclaimPolicy": "Delete"},
	}}
	record.SetLabels(map[string]string{names.KeptForLabel: "shop"})

	groups, err := (&Plan{Archive: &backup.Archive{Objects: []*unstructured.Unstructured{record}}}).Objects()
	if restored := slices.Concat(groups...); err != nil || len(restored) > 0 {
		t.Errorf("got %v, %v, want no record", restored, err)
	}
}

package plan

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// The bucket may have been given back since the backup.
func TestRestoredKeptBucketIsNeverPurged(t *testing.T) {
	record := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "objectbucket.io/v1alpha1", "kind": bucketKind, "spec": map[string]any{"reclaimPolicy": "Delete"},
	}}
	record.SetLabels(map[string]string{names.KeptForLabel: "shop"})

	groups, err := (&Plan{Archive: &backup.Archive{Objects: []*unstructured.Unstructured{record}}}).Objects()
	restored := slices.Concat(groups...)
	if err != nil || len(restored) != 1 {
		t.Fatalf("got %v, %v, want the record", restored, err)
	}
	if policy := fieldpath.String(restored[0], "spec", "reclaimPolicy"); policy != "Retain" {
		t.Errorf("the reclaim policy is %q, want Retain", policy)
	}
}

package plan

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// The adoption record lists, by node, the disks that the operator must not format without consent. If it were restored, a renamed
// node would count as new, and those disks would be formatted.
func TestAdoptionRecordIsNotRestored(t *testing.T) {
	saved := &unstructured.Unstructured{}
	saved.SetKind("ConfigMap")
	saved.SetName("rook-ceph-osd-adoption-record")
	if new(Plan).convert(saved, map[string]string{"old": "new"}, nil) {
		t.Error("convert = true, want the record to be left out")
	}
}

package why

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// The operator writes the status all the time, which must not make an ignored edit look new.
func TestLastEditIgnoresTheStatus(t *testing.T) {
	created := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	edited := created.Add(time.Hour)
	pool := &cephv1.CephBlockPool{CreationTimestamp: metav1.NewTime(created), ManagedFields: []metav1.ManagedFieldsEntry{
		{Time: new(metav1.NewTime(edited))},
		{Time: new(metav1.NewTime(edited.Add(time.Hour))), Subresource: "status"},
	}}

	if got := lastEdit(pool); !got.Equal(edited) {
		t.Errorf("lastEdit = %v, want %v", got, edited)
	}
}

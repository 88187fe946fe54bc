package plugin

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// The operator withdraws its own request if the OSD runs again, and must not withdraw the user's.
func TestReplaceTakesOverTheRequestOfASwap(t *testing.T) {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{
		Name:        spec.Name(2),
		Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: "2"},
		Annotations: map[string]string{names.ReplaceAnnotation: spec.AutoReplace},
	}}

	r, err := RequestReplace(OSD{ID: 2, Deployment: d}, "", spec.NoConsent)

	if got := r.Set[names.ReplaceAnnotation]; err != nil || got != spec.Confirmation(2) {
		t.Errorf("the request is %q (%v), want %q", got, err, spec.Confirmation(2))
	}
}

func TestStatusShowsTheCommandForASwappedDisk(t *testing.T) {
	const message = "run `kubectl castellan osd replace 2`"
	cl := &cephv1.CephCluster{}
	cl.Status.Conditions = []cephv1.Condition{{Type: names.ConditionDiskSwapped, Status: "True", Message: message}}

	rows := View{Cluster: cl}.clusterRows()

	if !slices.ContainsFunc(rows, func(row []string) bool { return slices.Contains(row, message) }) {
		t.Errorf("the rows are %q, want one with %q", rows, message)
	}
}

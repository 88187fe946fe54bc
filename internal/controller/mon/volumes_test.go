package mon

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
)

func TestPVCsFollowTheirTemplate(t *testing.T) {
	template := func(class, size, metadata, more string) string {
		return "mon: {volumeClaimTemplate: {metadata: {" + metadata + "}, spec: {storageClassName: " + class +
			", resources: {requests: {storage: " + size + "}}, " + more + "}}}"
	}
	for name, c := range map[string]struct {
		class, after string
		expansions   int
		message      string
	}{
		"no edit":                   {"fast", template("fast", "10Gi", "", ""), 0, ""},
		"larger":                    {"fast", template("fast", "50Gi", "", ""), 3, ""},
		"a class that cannot grow":  {"fixed", template("fixed", "50Gi", "", ""), 0, "spec.mon.volumeClaimTemplate: PVC rook-ceph-mon-a cannot grow to 50Gi"},
		"smaller":                   {"fast", template("fast", "5Gi", "", ""), 0, "cannot shrink from 10Gi to 5Gi; restore the size, or run kubectl castellan mons move a"},
		"no size":                   {"fast", onPVCs, 0, ""},
		"larger, but the mons move": {"fast", template("fixed", "50Gi", "", ""), 0, ""},
		"a label":                   {"fast", template("fast", "10Gi", "labels: {team: a, app: other}", ""), 0, "lacks the template's label team;"},
		"an access mode":            {"fast", template("fast", "10Gi", "", "accessModes: [ReadWriteOncePod]"), 0, "keeps its earlier accessModes"},
	} {
		f := placeMons(t, template(c.class, "10Gi", "", ""), "123")
		for _, o := range f.objs {
			if pvc, ok := o.(*corev1.PersistentVolumeClaim); ok {
				pvc.Status = corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound, Capacity: pvc.Spec.Resources.Requests.DeepCopy()}
			}
		}
		f.objs = append(f.objs, &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, AllowVolumeExpansion: new(true)})

		expansions, condition := f.observe(c.after).planVolumes(f.cl)
		if len(expansions) != c.expansions {
			t.Errorf("%s: the actions are %q, want %d expansions", name, expansions, c.expansions)
		}
		for _, a := range expansions {
			if got := a.(kit.Patch).To.(*corev1.PersistentVolumeClaim).Spec.Resources.Requests.Storage(); got.String() != "50Gi" {
				t.Errorf("%s: %s requests %s, want 50Gi", name, a, got)
			}
		}
		if (condition.Message == "") != (c.message == "") || !strings.Contains(condition.Message, c.message) {
			t.Errorf("%s: the condition says %q, want %q", name, condition.Message, c.message)
		}
	}
}

package mon

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

// The mons were created on PVCs of 10Gi in a class, and the template is then edited. Only the class "fast" can expand its volumes.
func TestPVCsFollowTheirTemplate(t *testing.T) {
	// detailedTemplate also takes the fields of the template's metadata, and more fields of its spec.
	detailedTemplate := func(class, size, metadata, more string) string {
		return "mon: {volumeClaimTemplate: {metadata: {" + metadata + "}, spec: {storageClassName: " + class +
			", resources: {requests: {storage: " + size + "}}, " + more + "}}}"
	}
	template := func(class, size string) string { return detailedTemplate(class, size, "", "") }

	for name, c := range map[string]struct {
		class, after   string
		wantExpansions int
		wantMessage    string
	}{
		"no edit": {class: "fast", after: template("fast", "10Gi")},
		"larger":  {class: "fast", after: template("fast", "50Gi"), wantExpansions: 3},
		"a class that cannot grow": {
			class:       "fixed",
			after:       template("fixed", "50Gi"),
			wantMessage: "spec.mon.volumeClaimTemplate: PVC rook-ceph-mon-a cannot grow to 50Gi",
		},
		"smaller": {
			class:       "fast",
			after:       template("fast", "5Gi"),
			wantMessage: "cannot shrink from 10Gi to 5Gi; restore the size, or move its mon (remedy: to give it a new PVC: kubectl castellan -n rook-ceph mons move a)",
		},
		"no size":                   {class: "fast", after: onPVCs},
		"larger, but the mons move": {class: "fast", after: template("fixed", "50Gi")},
		"a label": {
			class:       "fast",
			after:       detailedTemplate("fast", "10Gi", "labels: {team: a, app: other}", ""),
			wantMessage: "lacks the template's label team (remedy: edit the PVC",
		},
		"an access mode": {
			class:       "fast",
			after:       detailedTemplate("fast", "10Gi", "", "accessModes: [ReadWriteOncePod]"),
			wantMessage: "keeps its earlier accessModes",
		},
	} {
		fixture := placeMons(t, template(c.class, "10Gi"), "n1 n2 n3")
		for _, o := range fixture.objs {
			if pvc, ok := o.(*corev1.PersistentVolumeClaim); ok {
				pvc.Status = corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound, Capacity: pvc.Spec.Resources.Requests.DeepCopy()}
			}
		}
		fixture.objs = append(fixture.objs, &storagev1.StorageClass{Name: "fast", AllowVolumeExpansion: new(true)})

		expansions, condition := fixture.observe(c.after).planVolumes(fixture.cl)
		if len(expansions) != c.wantExpansions {
			t.Errorf("%s: the actions are %q, want %d expansions", name, expansions, c.wantExpansions)
		}
		for _, expansion := range expansions {
			if got := expansion.(kit.Patch).To.(*corev1.PersistentVolumeClaim).Spec.Resources.Requests.Storage(); got.String() != "50Gi" {
				t.Errorf("%s: %s requests %s, want 50Gi", name, expansion, got)
			}
		}
		if (condition.Message == "") != (c.wantMessage == "") || !strings.Contains(condition.Message, c.wantMessage) {
			t.Errorf("%s: the condition says %q, want %q", name, condition.Message, c.wantMessage)
		}
	}
}

// A repair has left the PVC of mon x behind. Its store may still be needed while a mon is out of quorum.
func TestPVCOfAFormerMonIsReported(t *testing.T) {
	fixture := placeMons(t, onPVCs, "n1 n2 n3")
	fixture.objs = append(fixture.objs, &corev1.PersistentVolumeClaim{
		Namespace: fixture.cl.Namespace, Name: "rook-ceph-mon-x", Labels: map[string]string{"app": "rook-ceph-mon", "mon": "x"},
	})

	_, condition := fixture.observe(onPVCs).planVolumes(fixture.cl)
	want := "kubectl -n " + fixture.cl.Namespace + " delete pvc rook-ceph-mon-x"
	if got := condition.Problems; len(got) != 1 || got[0].Severity != cephv1.Warning || got[0].Remedy[0].Command != want {
		t.Errorf("the problems are %v, want one warning with the command %q", got, want)
	}

	fixture.ceph.StopMon("c")
	if _, condition := fixture.observe(onPVCs).planVolumes(fixture.cl); len(condition.Problems) > 0 {
		t.Errorf("with mon c out of quorum, the problems are %v, want none", condition.Problems)
	}
}

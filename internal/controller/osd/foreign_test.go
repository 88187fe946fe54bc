package osd

import (
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
)

// A node reports disks of three other clusters: one that runs, one whose identity was retained, and one that is gone.
func TestOnlyClustersThatAreGoneAreWiped(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), cephv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}

	for name, tc := range map[string]struct {
		wipeEnabled bool
		// listFails makes the list of Secrets fail. unknownFSID adds a CephCluster that has no fsid yet.
		listFails, unknownFSID bool
		wantWiped              []string
		wantProblem            bool
	}{
		"enabled":        {wipeEnabled: true, wantWiped: []string{"gone"}},
		"disabled":       {},
		"failed read":    {wipeEnabled: true, listFails: true, wantProblem: true},
		"being restored": {wipeEnabled: true, unknownFSID: true, wantProblem: true},
	} {
		running := &cephv1.CephCluster{Namespace: "a", Name: "a"}
		running.Status.CephStatus = &cephv1.CephStatus{FSID: "running"}
		retained := &corev1.Secret{Namespace: "b", Name: "rook-ceph-mon", Data: map[string][]byte{"fsid": []byte("Retained\n")}}
		api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(running, retained)
		if tc.unknownFSID {
			api.WithObjects(&cephv1.CephCluster{Namespace: "c", Name: "c"})
		}
		if !tc.listFails { // the fake client refuses a field selector without an index
			api.WithIndex(&corev1.Secret{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} })
		}

		var provisioner Provisioner
		provisioner.Live = api.Build()
		var cl cephv1.CephCluster
		cl.Spec.CleanupPolicy.WipeDevicesFromOtherClusters = tc.wipeEnabled
		observed := scan.Observed{Reports: map[string]scan.Report{"n": {Foreign: []string{"running", "retained", "gone"}}}}

		provisioner.findWipeableClusters(t.Context(), &cl, &observed)

		if !slices.Equal(observed.WipeableFSIDs, tc.wantWiped) {
			t.Errorf("%s: WipeableFSIDs = %v, want %v", name, observed.WipeableFSIDs, tc.wantWiped)
		}
		if hasProblem := observed.WipeProblem != nil; hasProblem != tc.wantProblem {
			t.Errorf("%s: problem = %v, want a problem: %t", name, observed.WipeProblem, tc.wantProblem)
		}
	}
}

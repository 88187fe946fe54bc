package osd

import (
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
)

func TestOnlyClustersThatAreGoneAreWiped(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), cephv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		enabled, readable bool
		want              []string
	}{"enabled": {true, true, []string{"gone"}}, "disabled": {false, true, nil}, "failed read": {true, false, nil}, "being restored": {true, false, nil}} {
		api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(
			&cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "a"}, Status: cephv1.ClusterStatus{CephStatus: &cephv1.CephStatus{FSID: "running"}}},
			&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "b", Name: "rook-ceph-mon"}, Data: map[string][]byte{"fsid": []byte("Retained\n")}})
		if name == "being restored" {
			api.WithObjects(&cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "c", Name: "c"}})
		}
		if name != "failed read" {
			api.WithIndex(&corev1.Secret{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} })
		}
		var c Provisioner
		var cl cephv1.CephCluster
		c.Live, cl.Spec.CleanupPolicy.WipeDevicesFromOtherClusters = api.Build(), tc.enabled
		observed := scan.Observed{Reports: map[string]scan.Report{"n": {Foreign: []string{"running", "retained", "gone"}}}}
		c.findWipeableClusters(t.Context(), &cl, &observed)
		if !slices.Equal(observed.WipeableFSIDs, tc.want) || tc.readable != (len(observed.Resolved.Problems) == 0) {
			t.Errorf("%s: wipes %v, problems %v", name, observed.WipeableFSIDs, observed.Resolved.Problems)
		}
	}
}

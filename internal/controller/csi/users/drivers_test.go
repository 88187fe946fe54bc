package users

import (
	"context"
	"strings"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestMissingDriversAreReported(t *testing.T) {
	const name = "rbd.csi.ceph.com"
	class := func(clusterID string) client.Object {
		return &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "block"}, Provisioner: name, Parameters: map[string]string{"clusterID": clusterID}}
	}
	registered := func(name string) client.Object {
		return &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: name}}
	}
	for title, tc := range map[string]struct {
		objects []client.Object
		none    bool
		problem string
	}{
		"no Ceph driver":          {[]client.Object{registered("other.example.com")}, true, ""},
		"another cluster's class": {[]client.Object{class("other")}, true, ""},
		"another driver name":     {[]client.Object{class(clusterNS), registered("x." + name)}, false, name + " of StorageClass block is not installed"},
		"installed":               {[]client.Object{class(clusterNS), registered(name)}, false, ""},
		"failed":                  {[]client.Object{class(clusterNS), registered(name), &csiv1.Driver{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: operatorNS}}}, false, "no ServiceAccount"},
	} {
		t.Run(title, func(t *testing.T) {
			f := newFixture(t, clusterNS)
			c := f.store.Client()
			create := func(ctx context.Context, _ *kittest.World) error {
				for _, obj := range tc.objects {
					if err := c.Create(ctx, obj); err != nil {
						return err
					}
					if d, ok := obj.(*csiv1.Driver); ok {
						d.Status.Phase, d.Status.Message = "Failed", "no ServiceAccount"
						return c.Status().Update(ctx, d)
					}
				}
				return nil
			}
			s := kittest.Scenario{World: func(testing.TB) *kittest.World { return f.world(clusterNS) }, Acts: []kittest.Act{{Name: "create", Do: create}}}
			if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
				t.Fatal(err)
			}
			cl := cephCluster(clusterNS)
			if err := c.Get(t.Context(), client.ObjectKeyFromObject(cl), cl); err != nil {
				t.Fatal(err)
			}
			none, problem := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIDriversInstalled), cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIConnected)
			if (none != nil) != tc.none || (problem != nil) != (tc.problem != "") || problem != nil && !strings.Contains(problem.Message, tc.problem) {
				t.Errorf("conditions: %+v", cl.Status.Conditions)
			}
		})
	}
}

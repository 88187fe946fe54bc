package users

import (
	"context"
	"strings"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// CSIDriversInstalled reports that there is no Ceph driver at all. CSIConnected reports a StorageClass of this cluster
// whose driver is missing or has failed.
func TestMissingDriversAreReported(t *testing.T) {
	const name = "rbd.csi.ceph.com"
	class := func(clusterID string) client.Object {
		return &storagev1.StorageClass{Name: "block", Provisioner: name, Parameters: map[string]string{"clusterID": clusterID}}
	}
	registered := func(name string) client.Object {
		return &storagev1.CSIDriver{Name: name}
	}
	for title, tc := range map[string]struct {
		objects       []client.Object
		wantNoDrivers bool
		wantProblem   string
	}{
		"no Ceph driver":          {objects: []client.Object{registered("other.example.com")}, wantNoDrivers: true},
		"another cluster's class": {objects: []client.Object{class("other")}, wantNoDrivers: true},
		"another driver name": {
			objects:     []client.Object{class(clusterNS), registered("x." + name)},
			wantProblem: name + " of StorageClass block is not installed",
		},
		"installed": {objects: []client.Object{class(clusterNS), registered(name)}},
		"failed": {
			objects:     []client.Object{class(clusterNS), registered(name), &csiv1.Driver{Name: name, Namespace: operatorNS}},
			wantProblem: "no ServiceAccount",
		},
	} {
		t.Run(title, func(t *testing.T) {
			f := newFixture(t, clusterNS)
			c := f.store.Client()
			create := func(ctx context.Context, _ *kittest.World) error {
				for _, obj := range tc.objects {
					if err := c.Create(ctx, obj); err != nil {
						return err
					}
					// The only case with a Driver is the one in which it has failed.
					if d, ok := obj.(*csiv1.Driver); ok {
						d.Status.Phase = "Failed"
						d.Status.Message = "no ServiceAccount"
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
			installedCondition := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIDriversInstalled)
			connectedCondition := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIConnected)
			wrongText := connectedCondition != nil && !strings.Contains(connectedCondition.Message, tc.wantProblem)
			reportsNoDrivers := installedCondition != nil
			reportsProblem := connectedCondition != nil
			if reportsNoDrivers != tc.wantNoDrivers || reportsProblem != (tc.wantProblem != "") || wrongText {
				t.Errorf("the conditions are %+v, want one about missing drivers: %t, and the problem %q",
					cl.Status.Conditions, tc.wantNoDrivers, tc.wantProblem)
			}
		})
	}
}

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/ownertest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// A pool of Helm's is backed up, lost and restored. Helm must then be able to change one field and remove another.
func TestOwnerControlsARestoredObject(t *testing.T) {
	testlevel.Integration(t)
	var server envtestx.Server
	t.Cleanup(server.Stop)

	for name, c := range map[string]struct{ withoutManagers, padded, killed bool }{
		"a backup with field managers":    {},
		"a backup without field managers": {withoutManagers: true},
		"too many fields to save":         {withoutManagers: true, padded: true},
		"killed after the creation":       {killed: true},
	} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			const fsid = "07070707-0707-4707-8707-070707070707"
			ctx := t.Context()
			kinds := runtime.NewScheme()
			must(errors.Join(clientgoscheme.AddToScheme(kinds), cephv1.AddToScheme(kinds), csiv1.AddToScheme(kinds)))
			admin := server.Client(t, kinds)
			namespace := server.Namespace(t)

			cluster := &cephv1.CephCluster{Namespace: namespace, Name: "c", Spec: cephv1.ClusterSpec{DataDirHostPath: "/var/lib/rook"}}
			helm := ownertest.New(t, admin, "helm", fmt.Sprintf(
				`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {namespace: %s, name: p}, spec: {replicated: {size: 3}}}`, namespace))
			if c.padded {
				for i := range 1500 {
					helm.Set("", "metadata", "annotations", fmt.Sprintf("%060d", i))
				}
			}
			must(errors.Join(helm.Apply(), admin.Create(ctx, cluster),
				admin.Create(ctx, &corev1.ConfigMap{Namespace: namespace, Name: "rook-ceph-mon-endpoints"}),
				admin.Create(ctx, &corev1.Secret{Namespace: namespace, Name: "rook-ceph-mon", StringData: map[string]string{"fsid": fsid}})))

			source := backup.Source{Live: admin, Ceph: cephtest.Healthy(t, 0, 0, cephtest.FSID(fsid)), Cluster: cluster, OperatorNamespace: namespace}
			archive, err := backup.Collect(ctx, source, time.Now())
			must(err)
			saved := archive.Find("CephBlockPool", namespace, "p")
			if hasManagers := len(saved.GetManagedFields()) > 0; hasManagers == c.padded {
				t.Errorf("the backup has the pool's field managers: %t, want them unless they are too large", hasManagers)
			}
			if c.withoutManagers {
				saved.SetManagedFields(nil)
			}
			must(admin.Delete(ctx, helm.Live()))

			groups, err := (&plan.Plan{Archive: archive}).Objects()
			must(err)
			pools := slices.DeleteFunc(slices.Concat(groups...), func(obj *unstructured.Unstructured) bool { return obj.GetKind() != "CephBlockPool" })
			restore := func(c client.Client) map[string]error {
				return runWith(c).createGroup(ctx, pools, map[types.UID]types.UID{})
			}
			if c.killed && len(restore(withoutPatches(admin))) == 0 {
				t.Fatal("want the first run to fail")
			}
			if refused := restore(admin); len(refused) > 0 {
				t.Fatal(refused)
			}

			// Such a backup does not say which fields are Helm's, so Helm first installs the old values.
			if c.withoutManagers {
				must(helm.Apply())
			}
			helm.CheckInControl()

			if !slices.ContainsFunc(helm.Live().GetManagedFields(), func(m metav1.ManagedFieldsEntry) bool { return m.Manager == creator }) {
				t.Error("the pool lacks the field manager by which `restore cancel` knows the objects of a restore")
			}
		})
	}
}

func runWith(c client.Client) *run {
	r := &run{}
	r.Client = c
	return r
}

func withoutPatches(c client.WithWatch) client.Client {
	return interceptor.NewClient(c, interceptor.Funcs{
		Patch: func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
			return errors.New("killed")
		},
	})
}

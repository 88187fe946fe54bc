package csi

import (
	"context"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// An object that does not decode reaches the controllers without the bad field, and with names.UnreadableAnnotation.
// config.json and cluster-mapping.json must not lose what that field held.
func TestUnreadableObjectsLeaveTheFilesAlone(t *testing.T) {
	scheme := runtime.NewScheme()
	utilruntime.Must(clientgoscheme.AddToScheme(scheme))
	utilruntime.Must(csiv1.AddToScheme(scheme))

	objectMeta := metav1.ObjectMeta{Namespace: "ns", Name: "a", Finalizers: []string{csiv1.ClientProfileFinalizer}}
	connection := &csiv1.CephConnection{ObjectMeta: objectMeta, Spec: csiv1.CephConnectionSpec{Monitors: []string{"m"}}}
	profile := &csiv1.ClientProfile{ObjectMeta: objectMeta}
	profile.Spec.CephConnectionRef.Name = "a"
	profile.Spec.Rbd = &csiv1.RbdConfigSpec{RadosNamespace: new("tenant")}
	replication := &csiv1.ClientProfileReplication{
		ObjectMeta: objectMeta,
		Spec:       csiv1.ClientProfileReplicationSpec{LocalClientProfile: "a", RemoteClientProfile: "b"},
	}
	mapping := &csiv1.ClientProfileMapping{ObjectMeta: objectMeta}
	mapping.Spec.Mappings = []csiv1.MappingsSpec{{LocalClientProfile: "a", RemoteClientProfile: "b"}}

	for obj, lostField := range map[client.Object]string{connection: "monitors", profile: "rbd", replication: "remoteClientProfile", mapping: "mappings"} {
		t.Run(kit.KindOf(obj), func(t *testing.T) {
			api, err := kittest.NewStore(scheme, connection.DeepCopy(), profile.DeepCopy(), replication.DeepCopy(), mapping.DeepCopy())
			if err != nil {
				t.Fatal(err)
			}
			c := api.Client()
			env := kit.Env{Client: c, Live: c}
			files := store.Direct(c, c)

			reconcileFiles := func(ctx context.Context) string {
				for _, d := range Definitions(env, files, Options{}) {
					if kit.KindOf(d.Primary) == "ConfigMap" {
						// The error is ignored, because mappingWriter is expected to fail on an unreadable mapping.
						_, _ = d.Reconciler(env).Reconcile(ctx, reconcile.Request{Namespace: "ns", Name: clusterconfig.ConfigMapName})
					}
				}
				f, err := files.Files(ctx, "ns")
				if err != nil || len(f.Ours) != 1 || !f.HasMapping {
					t.Fatalf("the files are %+v with the error %v, want one record of ours and a mapping", f, err)
				}
				return f.Text + f.Mapping
			}

			before := reconcileFiles(t.Context())
			damage := `{"metadata":{"annotations":{"` + names.UnreadableAnnotation + `":"x"}},"spec":{"` + lostField + `":null}}`
			if err := c.Patch(t.Context(), obj.DeepCopyObject().(client.Object), client.RawPatch(client.Merge.Type(), []byte(damage))); err != nil {
				t.Fatal(err)
			}
			if after := reconcileFiles(t.Context()); after != before {
				t.Errorf("the files changed from\n%s\nto\n%s\nwant them unchanged", before, after)
			}
		})
	}
}

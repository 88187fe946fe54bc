package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
)

// A tenant creates a CephBucketTopic that is too large for the operator to decode. A scheduled backup must leave it
// out and say so, and the API server must accept whatever the backup does hold. No object store allows the tenant's
// namespace.
func TestTenantCannotSpoilScheduledBackups(t *testing.T) {
	const fsid = "07070707-0707-4707-8707-070707070707"
	for name, padding := range map[string]int{"control": 1, "oversized topic": lenient.MaxSize} {
		t.Run(name, func(t *testing.T) {
			ctx, kinds := t.Context(), scheme(t)
			must(t, csiv1.AddToScheme(kinds))
			admin := server.Client(t, kinds)
			clusterNamespace := server.Namespace(t)
			tenant := server.Namespace(t)

			clusterMeta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: clusterNamespace, Name: name} }
			cl := &cephv1.CephCluster{ObjectMeta: clusterMeta("c"), Spec: cephv1.ClusterSpec{DataDirHostPath: "/var/lib/rook"}}
			long := strings.Repeat("x", 8180)
			topic := &unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "ceph.rook.io/v1", "kind": "CephBucketTopic",
				"metadata": map[string]any{"namespace": tenant, "name": "x", "annotations": map[string]any{"note": strings.Repeat("x", padding)}},
				"spec": map[string]any{
					"objectStoreName": "none", "objectStoreNamespace": clusterNamespace,
					"endpoint": map[string]any{"amqp": map[string]any{"uri": "amqp://" + long, "exchange": long}},
				},
			}}
			for _, o := range []client.Object{
				cl, topic, &corev1.ConfigMap{ObjectMeta: clusterMeta("rook-ceph-mon-endpoints")},
				&corev1.Secret{ObjectMeta: clusterMeta("rook-ceph-mon"), StringData: map[string]string{"fsid": fsid}},
			} {
				must(t, admin.Create(ctx, o))
			}

			// The operator reads through the lenient decoder, as in internal/operator/operator.go.
			cfg := server.Config(t)
			cfg.Wrap(lenient.New(kinds, []string{cephv1.SchemeGroupVersion.Group}, &cephv1.CephBucketTopic{}).Wrap)
			archive, err := backup.Collect(ctx, backup.Source{
				Live: envtestx.NewClient(t, cfg, kinds), Ceph: cephtest.Healthy(t, 0, 0, cephtest.FSID(fsid)), Cluster: cl, OperatorNamespace: clusterNamespace, Scheduled: true,
			}, time.Now())
			must(t, err)
			complete, err := backup.Collect(ctx, backup.Source{Live: admin, Ceph: cephtest.Healthy(t, 0, 0, cephtest.FSID(fsid)), Cluster: cl, OperatorNamespace: clusterNamespace}, time.Now())
			must(t, err)
			t.Logf("backup verify finds: %q", archive.Outdated(complete))

			saved := archive.Find("CephBucketTopic", tenant, "x") != nil
			omitted := slices.Contains(archive.Omitted, "CephBucketTopic "+tenant+"/x")
			wantSaved := name == "control"
			if saved != wantSaved || saved == omitted {
				t.Errorf("saved = %v and omitted = %v, want only an oversized topic to be left out, and named", saved, omitted)
			}

			// Try to restore the tenant's objects.
			must(t, admin.Delete(ctx, topic))
			groups, err := (&plan.Plan{Archive: archive}).Objects()
			must(t, err)
			for _, o := range slices.Concat(groups...) {
				if o.GetNamespace() != tenant {
					continue
				}
				if mark := o.GetAnnotations()[names.UnreadableAnnotation]; mark != "" {
					t.Errorf("the restore stores the decoder's annotation: %s", mark)
				}
				o.SetUID("")
				if err := admin.Create(ctx, o, client.DryRunAll); err != nil {
					t.Errorf("the restore fails: %.300v", err)
				}
			}
		})
	}
}

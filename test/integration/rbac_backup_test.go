package integration

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// With its default rights, the operator saves PVCs and namespaces as they are stored.
func TestScheduledBackupsNeedNoFurtherRights(t *testing.T) {
	admin := install(t, "common.yaml", "bucket-claims.yaml", "operator.yaml")
	ctx := t.Context()
	operator := clientAs(t, "rook-ceph-system")
	clusterNamespace := server.Namespace(t)
	tenant := server.Namespace(t)
	must(t, csiv1.AddToScheme(operator.Scheme()))

	// Create a cluster, and a tenant's PVC whose volume names a Secret of the tenant. Each line is one object.
	const claim = `accessModes: [ReadWriteOnce], storageClassName: block, volumeMode: Block`
	for line := range strings.Lines(strings.NewReplacer("HOME", clusterNamespace, "TENANT", tenant, "CLAIM", claim).Replace(
		`{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: operator, namespace: HOME}, roleRef: {kind: ClusterRole, name: rook-ceph-cluster-mgmt}, subjects: [{kind: ServiceAccount, name: rook-ceph-system, namespace: rook-ceph}]}
{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: c, namespace: HOME}, spec: {dataDirHostPath: /var/lib/rook}}
{apiVersion: v1, kind: Secret, metadata: {name: rook-ceph-mon, namespace: HOME}, stringData: {fsid: 07070707-0707-4707-8707-070707070707}}
{apiVersion: v1, kind: ConfigMap, metadata: {name: rook-ceph-mon-endpoints, namespace: HOME}}
{apiVersion: v1, kind: Secret, metadata: {name: stage, namespace: TENANT}}
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: TENANT, labels: {team: a}}, spec: {CLAIM, volumeName: HOME, resources: {requests: {storage: 1Gi}}}}
{apiVersion: v1, kind: PersistentVolume, metadata: {name: HOME}, spec: {CLAIM, capacity: {storage: 1Gi}, claimRef: {namespace: TENANT, name: data}, csi: {driver: x.rbd.csi.ceph.com, volumeHandle: h, volumeAttributes: {clusterID: HOME}, nodeStageSecretRef: {namespace: TENANT, name: stage}}}}`)) {
		u := &unstructured.Unstructured{}
		must(t, yaml.Unmarshal([]byte(line), u))
		must(t, admin.Create(ctx, u))
	}

	pv := &corev1.PersistentVolume{}
	cl := &cephv1.CephCluster{}
	must(t, admin.Get(ctx, client.ObjectKey{Name: clusterNamespace}, pv))
	pv.Status.Phase = corev1.VolumeBound
	must(t, admin.Status().Update(ctx, pv))
	must(t, admin.Get(ctx, client.ObjectKey{Namespace: clusterNamespace, Name: "c"}, cl))

	source := backup.Source{Live: operator, Ceph: cephtest.Healthy(t, 0, 0, cephtest.FSID("07070707-0707-4707-8707-070707070707")), Cluster: cl, OperatorNamespace: rookNamespace, Scheduled: true}
	// collect makes a backup that omits exactly the given objects. It retries until the new RoleBinding has taken effect.
	collect := func(omitted ...string) *backup.Archive {
		t.Helper()
		for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(50 * time.Millisecond) {
			archive, err := backup.Collect(ctx, source, time.Now())
			if err == nil && slices.Equal(archive.Omitted, omitted) && archive.Find("Secret", tenant, "stage") == nil && archive.Find("Namespace", "", tenant) != nil {
				return archive
			}
			if time.Now().After(deadline) {
				must(t, err)
				t.Fatalf("omitted %v, want %v", archive.Omitted, omitted)
			}
		}
	}

	// The operator may not read the tenant's Secret, so the backup lists it as omitted.
	archive := collect("Secret " + tenant + "/stage")
	pvc := archive.Find("PersistentVolumeClaim", tenant, "data")
	namespace := archive.Find("Namespace", "", tenant)
	if pvc.GetLabels()["team"] != "a" || namespace.GetLabels()[corev1.LabelMetadataName] != tenant {
		t.Errorf("the PVC has the labels %v and its namespace %v, want the stored ones", pvc.GetLabels(), namespace.GetLabels())
	}

	// A trial restore reports the objects that the API server would refuse, and creates nothing.
	t.Run("verify", func(t *testing.T) {
		full := corev1.ResourceList{corev1.ResourcePersistentVolumeClaims: resource.MustParse("1")}
		quota := &corev1.ResourceQuota{Namespace: tenant, Name: "full", Spec: corev1.ResourceQuotaSpec{Hard: full}}
		must(t, admin.Create(ctx, quota))
		quota.Status = corev1.ResourceQuotaStatus{Hard: full, Used: full}
		must(t, admin.Status().Update(ctx, quota))

		// Add a PVC beyond the quota and a valid ConfigMap to the archive, and give its volume an invalid label.
		extra := pvc.DeepCopy()
		extra.SetName("extra")
		deleted := archive.Find("ConfigMap", clusterNamespace, "rook-ceph-mon-endpoints").DeepCopy()
		deleted.SetName("deleted")
		archive.Objects = append(archive.Objects, extra, deleted)
		archive.Find("PersistentVolume", "", clusterNamespace).SetLabels(map[string]string{"not a key": ""})

		want := regexp.MustCompile(`^PersistentVolume \S+ would be refused: .*not a key.*\nPersistentVolumeClaim \S+/extra would be refused: .*exceeded quota.*$`)
		for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(50 * time.Millisecond) {
			refused, err := restore.TryObjects(ctx, admin, archive)
			must(t, err)
			if want.MatchString(strings.Join(refused, "\n")) {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("refused = %q, want it to match %s", refused, want)
			}
		}
		if err := admin.Get(ctx, client.ObjectKeyFromObject(deleted), deleted); !apierrors.IsNotFound(err) {
			t.Errorf("reading an object that was only tried: %v, want NotFound", err)
		}
	})
}

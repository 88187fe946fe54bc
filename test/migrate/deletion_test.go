package migrate

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// eachPolicy runs a test with each propagation policy of a deletion.
func eachPolicy(t *testing.T, test func(*testing.T, client.PropagationPolicy)) {
	for _, policy := range []metav1.DeletionPropagation{
		metav1.DeletePropagationForeground, metav1.DeletePropagationOrphan, metav1.DeletePropagationBackground,
	} {
		t.Run(string(policy), func(t *testing.T) {
			if policy != metav1.DeletePropagationForeground {
				testlevel.Slow(t)
			}
			test(t, client.PropagationPolicy(policy))
		})
	}
}

// resources returns the custom resources that a user or a GitOps tool manages, except the two drivers.
// TestEveryKindSurvivesGit deletes a Driver.
func (f *fixture) resources() []*unstructured.Unstructured {
	return slices.DeleteFunc(f.store.All(), func(o *unstructured.Unstructured) bool {
		managed := o.GroupVersionKind().Group == "ceph.rook.io" || o.GetKind() == "ObjectBucketClaim"
		return !managed || o.GetKind() == "CephCOSIDriver"
	})
}

// inventory returns the UID of every object that is not being deleted. Resources of ceph.rook.io count even then, and so do the
// Secret and ConfigMap of the bucket claim "photos", because their finalizer keeps them usable.
func (f *fixture) inventory() map[string]types.UID {
	all := map[string]types.UID{}
	for _, o := range f.store.All() {
		if o.GetDeletionTimestamp() == nil || o.GetName() == "photos" || o.GroupVersionKind().Group == "ceph.rook.io" {
			all[kit.Name(o)] = o.GetUID()
		}
	}
	return all
}

// expectKept checks that every object of an earlier inventory is still there, with the same UID.
func (f *fixture) expectKept(before map[string]types.UID) {
	f.T.Helper()
	now := f.inventory()
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(name string) bool { return now[name] == before[name] })
	f.equal("deleted or replaced", "", strings.Join(lost, ", "))
}

// expectSteady fails if the operator and the garbage collector undo each other's changes.
func (f *fixture) expectSteady() {
	f.T.Helper()
	f.store.ResetWrites()
	f.reconcile()
	writes := slices.DeleteFunc(f.store.Writes(), func(w string) bool { return strings.HasPrefix(w, "patch Ceph") }) // the status
	f.equal("writes", "", strings.Join(writes, ", "))
}

// volume creates a PersistentVolume of the cluster.
func (f *fixture) volume(name, driver string, attributes map[string]string) *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{Name: name}
	attributes["clusterID"] = ns
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: ns + "." + driver + ".csi.ceph.com", VolumeAttributes: attributes}
	f.check(f.Client.Create(f.T.Context(), pv))
	return pv
}

// expectNoDaemons checks that only what the drivers own and what a cluster retains is left.
func (f *fixture) expectNoDaemons() {
	f.T.Helper()
	for _, o := range f.resources() {
		f.T.Errorf("%s remains: %v", kit.Name(o), o.Object["status"])
	}

	for _, o := range f.store.All() {
		if strings.Contains(o.GetName(), rbdDriver) {
			continue
		}

		anchored := slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == "ConfigMap" })
		runs := slices.Contains([]string{"Deployment", "Job", "CronJob", "Pod"}, o.GetKind()) && o.GetLabels()["rook_cluster"] != ""
		if runs || anchored || o.GetLabels()[names.AnchorLabel] != "" {
			f.T.Errorf("%s remains", kit.Name(o))
		}
	}
}

// The cluster is deleted first and then all other resources, while two volumes still use them. No daemon that is needed may stop
// before the volumes are gone. The csi.ceph.io kinds other than Driver own nothing, and are left out.
func TestDeletionOfEveryKind(t *testing.T) {
	eachPolicy(t, func(t *testing.T, policy client.PropagationPolicy) {
		f := withEveryKind(t)
		ctx := t.Context()
		f.reconcile()
		volumes := []client.Object{
			f.volume("block", "rbd", map[string]string{"pool": "replicapool"}), f.volume("file", "cephfs", map[string]string{"fsName": "myfs"}),
		}
		// This dependent keeps the finalizer foregroundDeletion on the cluster.
		slow := configMap("slow")
		slow.Finalizers = []string{"test/hold"}
		slow.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(f.get(cluster()), cephv1.SchemeGroupVersion.WithKind("CephCluster"))}
		before := f.inventory()
		workloads := f.workloads()
		f.check(f.Client.Create(ctx, slow))

		t.Log("the cluster is blocked by its resources, and keeps them running")
		f.check(f.Client.Delete(ctx, cluster(), policy))
		f.reconcile()
		f.expectKept(before)
		f.equal("restarted", "", f.restarted(workloads))
		f.expectSteady()
		f.expectRecreated("mgr-b", "mds-myfs-b", "rgw-my-store-a", "nfs-my-a")
		status := f.get(cluster()).Status
		f.equal("status", []any{cephv1.ConditionDeleting, "deletion"}, []any{status.Phase, status.BlockedBy[0].Subject})
		f.patch(slow, `metadata: {finalizers: null}`)
		f.check(client.IgnoreNotFound(f.Client.Delete(ctx, slow)))

		t.Log("the garbage collector takes nothing before the operator has torn it down")
		before = f.inventory()
		kinds := sets.New[string]()
		for _, o := range f.resources() {
			kinds.Insert(o.GetKind())
			if len(o.GetFinalizers()) == 0 {
				t.Errorf("%s has no finalizer", kit.Name(o))
			}
			f.check(f.Client.Delete(ctx, o, policy))
		}
		f.equal("number of kinds", len(child.Kinds())+2, kinds.Len()) // and CephCluster and ObjectBucketClaim
		f.expectKept(before)

		t.Log("resources that are blocked keep their daemons")
		workloads = f.workloads()
		f.reconcile()
		for name := range strings.FieldsSeq(f.restarted(workloads)) {
			if kind, _, _ := strings.Cut(name, "-"); slices.Contains([]string{"mon", "mgr", "osd", "mds"}, kind) {
				t.Errorf("%s was stopped", name)
			}
		}
		f.expectSteady()
		f.expectRecreated("mds-myfs-b")

		t.Log("everything goes once nothing blocks")
		f.now = f.now.Add(time.Minute) // the key of a CephClient stays for that long
		for _, pv := range volumes {
			f.check(f.Client.Delete(ctx, pv))
		}
		f.reconcile()
		f.reconcile()
		f.expectNoDaemons()

		// Without a confirmed cleanup, what a later cluster needs to reuse the data is retained.
		f.get(&corev1.Secret{ObjectMeta: meta("rook-ceph-mon")})
		f.get(&corev1.Service{ObjectMeta: meta("rook-ceph-mon-a")})
		f.get(configMap("rook-ceph-mon-endpoints"))
	})
}

// expectRecreated deletes the Deployments of daemons, and checks that the operator creates them again.
func (f *fixture) expectRecreated(daemons ...string) {
	f.T.Helper()
	for _, name := range daemons {
		f.check(f.Client.Delete(f.T.Context(), daemon(name)))
	}

	f.reconcile()
	for _, name := range daemons {
		f.get(daemon(name))
	}
}

// With the cleanup confirmed, the other resources go at once. Their daemons stay as long as the cluster.
func TestPruneWithConfirmedCleanup(t *testing.T) {
	eachPolicy(t, func(t *testing.T, policy client.PropagationPolicy) {
		f := withEveryKind(t)
		f.reconcile()
		pv := f.volume("file", "cephfs", map[string]string{"fsName": "myfs"})
		f.patch(cluster(), `spec: {cleanupPolicy: {confirmation: yes-really-destroy-data}}`)
		workloads := f.workloads()
		for _, o := range f.resources() {
			f.check(f.Client.Delete(t.Context(), o, policy))
		}
		f.reconcile()
		f.equal("restarted", "", f.restarted(workloads))
		f.equal("wiped hosts", 0, len(f.Sim.Cleaned()))

		f.check(f.Client.Delete(t.Context(), pv))
		f.reconcile()
		f.reconcile()
		f.expectNoDaemons()
		f.equal("wiped hosts", 3, len(f.Sim.Cleaned()))
	})
}

// Removing the finalizers by hand leaves the daemons running, and recreated resources adopt them.
func TestRecreatedResourcesAdoptTheirDaemons(t *testing.T) {
	eachPolicy(t, func(t *testing.T, policy client.PropagationPolicy) {
		f := newFixture(t)
		f.Core("sdb")
		f.File()
		f.reconcile()

		workloads := f.workloads()
		resources := f.resources()
		for _, o := range resources {
			f.check(f.Client.Delete(t.Context(), o, policy))
			f.patch(o.DeepCopy(), `metadata: {finalizers: null}`)
		}
		f.reconcile()
		for _, o := range resources {
			o.SetResourceVersion("")
			o.SetManagedFields(nil)
			f.check(f.Client.Create(t.Context(), o))
		}
		f.reconcile()

		f.equal("restarted", "", f.restarted(workloads))
		for _, d := range f.list(&appsv1.Deployment{}) {
			if !slices.ContainsFunc(resources, func(o *unstructured.Unstructured) bool { return metav1.IsControlledBy(d, o) }) {
				t.Errorf("%s has the owners %v, want a recreated resource to control it", d.Name, d.OwnerReferences)
			}
		}
	})
}

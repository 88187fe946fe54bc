package operator_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func oneMonAndMgr(cl *cephv1.CephCluster) { cl.Spec.Mon.Count, cl.Spec.Mgr.Count = 1, 1 }

func confirmCleanup(cl *cephv1.CephCluster) {
	cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
}

// awaitDeletionBlocked waits until DeletionIsBlocked is true, with this reason and a message that contains all of words.
func (r *clusterRig) awaitDeletionBlocked(reason string, words ...string) {
	r.T.Helper()
	r.Eventually(40*time.Second, reason, func() error {
		c := cephv1.FindCondition(r.Get().Status.Conditions, "DeletionIsBlocked")
		if c == nil || c.Status != "True" || string(c.Reason) != reason {
			return fmt.Errorf("DeletionIsBlocked = %+v, want it to be True with the reason %s", c, reason)
		}
		for _, w := range words {
			if !strings.Contains(c.Message, w) {
				return fmt.Errorf("%q is not in %q", w, c.Message)
			}
		}
		return nil
	})
}

// retainedObjects returns the objects retained by an unconfirmed deletion, which are needed to reuse the
// disks and mon stores.
func (r *clusterRig) retainedObjects() []string {
	return []string{"rook-ceph-mon", "rook-ceph-mon-endpoints", "rook-ceph-mon-a", "rook-ceph-osd-" + r.Node(1) + "-status"}
}

// expectNothingLeft checks that only the objects named in except survive garbage collection, and that no finalizer holds them.
func (r *clusterRig) expectNothingLeft(except ...string) {
	r.T.Helper()
	r.Eventually(10*time.Second, "garbage collection", func() (err error) {
		for _, o := range r.Store.All() {
			allowed := slices.Contains(except, o.GetName()) && len(o.GetFinalizers()) == 0
			if o.GetNamespace() == r.Namespace && !allowed {
				err = errors.Join(err, fmt.Errorf("%s %s is left, with finalizers %v", o.GetKind(), o.GetName(), o.GetFinalizers()))
			}
		}
		return err
	})
}

func volume(name, driver, clusterID string) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		Name: name,
		Spec: corev1.PersistentVolumeSpec{
			Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimRetain,
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{
				Driver: driver, VolumeHandle: name, VolumeAttributes: map[string]string{"clusterID": clusterID},
			}},
		},
	}
}

// Every dependent kind and volume blocks deletion and is named. A failed list is not treated as
// empty.
func TestDependentsBlockDeletion(t *testing.T) {
	r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
	r.Create(oneMonAndMgr)
	r.Ready(1)
	ctx := t.Context()

	// Create one resource of every dependent kind, each named x.
	named := metav1.ObjectMeta{Namespace: r.Namespace, Name: "x"}
	replicated := cephv1.PoolSpec{FailureDomain: "host", Replicated: cephv1.ReplicatedSpec{Size: 3}}
	children := map[string]client.Object{
		"CephBlockPool":                &cephv1.CephBlockPool{ObjectMeta: named, Spec: cephv1.NamedBlockPoolSpec{PoolSpec: replicated}},
		"CephBlockPoolRadosNamespace":  &cephv1.CephBlockPoolRadosNamespace{ObjectMeta: named, Spec: cephv1.CephBlockPoolRadosNamespaceSpec{BlockPoolName: "x"}},
		"CephRBDMirror":                &cephv1.CephRBDMirror{ObjectMeta: named, Spec: cephv1.RBDMirroringSpec{Count: 1}},
		"CephFilesystem":               &cephv1.CephFilesystem{ObjectMeta: named, Spec: cephv1.FilesystemSpec{MetadataServer: cephv1.MetadataServerSpec{ActiveCount: 1}}},
		"CephFilesystemSubVolumeGroup": &cephv1.CephFilesystemSubVolumeGroup{ObjectMeta: named, Spec: cephv1.CephFilesystemSubVolumeGroupSpec{FilesystemName: "x"}},
		"CephFilesystemMirror":         &cephv1.CephFilesystemMirror{ObjectMeta: named},
		"CephObjectStore":              &cephv1.CephObjectStore{ObjectMeta: named},
		"CephObjectRealm":              &cephv1.CephObjectRealm{ObjectMeta: named},
		"CephObjectZoneGroup":          &cephv1.CephObjectZoneGroup{ObjectMeta: named, Spec: cephv1.ObjectZoneGroupSpec{Realm: "x"}},
		"CephObjectZone":               &cephv1.CephObjectZone{ObjectMeta: named, Spec: cephv1.ObjectZoneSpec{ZoneGroup: "x", MetadataPool: replicated, DataPool: replicated}},
		"CephObjectStoreAccount":       &cephv1.CephObjectStoreAccount{ObjectMeta: named, Spec: cephv1.ObjectStoreAccountSpec{Store: "x"}},
		"CephObjectStoreUser":          &cephv1.CephObjectStoreUser{ObjectMeta: named, Spec: cephv1.ObjectStoreUserSpec{Store: "x"}},
		"CephBucketTopic": &cephv1.CephBucketTopic{ObjectMeta: named, Spec: cephv1.BucketTopicSpec{ObjectStoreName: "x", ObjectStoreNamespace: r.Namespace,
			Endpoint: cephv1.TopicEndpointSpec{HTTP: &cephv1.HTTPEndpointSpec{URI: "http://example.com"}}}},
		"CephBucketNotification": &cephv1.CephBucketNotification{ObjectMeta: named, Spec: cephv1.BucketNotificationSpec{Topic: "x"}},
		"CephNFS":                &cephv1.CephNFS{ObjectMeta: named, Spec: cephv1.NFSGaneshaSpec{Server: cephv1.GaneshaServerSpec{Active: 1}}},
		"CephNVMeOFGateway":      &cephv1.CephNVMeOFGateway{ObjectMeta: named, Spec: cephv1.NVMeOFGatewaySpec{Group: "x", Instances: 1, Image: "x"}},
		"CephClient":             &cephv1.CephClient{ObjectMeta: named, Spec: cephv1.ClientSpec{Caps: map[string]string{"mon": "allow r"}}},
	}
	for kind, o := range children {
		if err := r.Client.Create(ctx, o); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}

	// Neither of these users blocks the deletion. One names another cluster, and the other names this one from a namespace that is
	// not allowed.
	elsewhere := &cephv1.CephObjectStoreUser{Namespace: "away", Name: "guest", Spec: cephv1.ObjectStoreUserSpec{Store: "x", ClusterNamespace: "another"}}
	refused := elsewhere.DeepCopy()
	refused.Name = "refused-guest"
	refused.Spec.ClusterNamespace = r.Namespace
	if err := errors.Join(r.Client.Create(ctx, elsewhere), r.Client.Create(ctx, refused)); err != nil {
		t.Error(err)
	}

	// Only the first two volumes are in this cluster.
	pvs := []*corev1.PersistentVolume{
		volume(r.Namespace+"-rbd", r.Namespace+".rbd.csi.ceph.com", r.Namespace),
		volume(r.Namespace+"-nfs", "nfs.csi.ceph.com", r.Namespace),
		volume(r.Namespace+"-other-cluster", "x.cephfs.csi.ceph.com", "another"),
		volume(r.Namespace+"-other-driver", "ebs.csi.aws.com", r.Namespace),
	}
	for _, pv := range pvs {
		if err := r.Client.Create(ctx, pv); err != nil {
			t.Fatal(err)
		}
	}
	// An API error must not be treated as "no dependents".
	r.Store.Fail(func(verb, kind string, _ types.NamespacedName) error {
		if verb == "list" && kind == "PersistentVolume" {
			return apierrors.NewForbidden(corev1.Resource("persistentvolumes"), "", errors.New("injected fault"))
		}
		return nil
	})
	r.Edit(confirmCleanup)
	r.Delete()
	r.Condition("lifecycle", "False", "listing PersistentVolumes")

	// Once the volumes can be listed, the message names every dependent, and nothing else.
	r.Store.Fail(nil)
	words := []string{"PersistentVolume " + r.Namespace + "-rbd", "PersistentVolume " + r.Namespace + "-nfs"}
	for kind := range children {
		words = append(words, kind+" "+r.Namespace+"/x")
	}
	r.awaitDeletionBlocked("ObjectHasDependents", words...)
	for _, unrelated := range []string{"other-cluster", "other-driver", "guest"} {
		if c := cephv1.FindCondition(r.Get().Status.Conditions, "DeletionIsBlocked"); strings.Contains(c.Message, unrelated) {
			t.Errorf("the message names %s, want only this cluster's dependents: %s", unrelated, c.Message)
		}
	}

	// Without the resources, the volumes still block.
	for kind, o := range children {
		if err := r.Client.Delete(ctx, o); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
	r.awaitDeletionBlocked("ObjectHasDependents", "PersistentVolume "+r.Namespace+"-rbd")
	if r.OSDDisks() != 1 || len(r.Ceph.RunningOSDs()) != 1 {
		t.Fatal("something was destroyed or stopped while the deletion was blocked")
	}

	r.Edit(func(cl *cephv1.CephCluster) { cl.Spec.CleanupPolicy.AllowUninstallWithVolumes = true })
	r.Gone(40 * time.Second)
	r.expectNothingLeft()
	if r.OSDDisks() != 0 {
		t.Error("disks are not cleaned")
	}
}

// Data is destroyed only with the exact confirmation string, even if the API server has let another through.
func TestCleanupRequiresConfirmation(t *testing.T) {
	for _, c := range []struct {
		name, confirmation string
		destroy            bool
	}{
		{name: "none"},
		{name: "wrong", confirmation: "yes-please"},
		{name: "almost", confirmation: "yes-really-destroy-data "},
		{name: "right", confirmation: "yes-really-destroy-data", destroy: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
			r.Create(oneMonAndMgr, func(cl *cephv1.CephCluster) { cl.Spec.DisruptionManagement.ManagePodBudgets = new(false) })
			r.Ready(1)

			// The user's ConfigMap must survive. The budget, which a former operator has left, must not.
			user := &corev1.ConfigMap{Namespace: r.Namespace, Name: "users"}
			budget := &policyv1.PodDisruptionBudget{
				Namespace: r.Namespace, Name: "rook-ceph-osd",
				Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "rook-ceph-osd"}}},
			}
			for _, o := range []client.Object{user, budget} {
				if err := r.Client.Create(t.Context(), o); err != nil {
					t.Fatal(err)
				}
			}
			r.Edit(func(cl *cephv1.CephCluster) {
				cl.Spec.CleanupPolicy.Confirmation = cephv1.CleanupConfirmationProperty(c.confirmation)
			})
			r.Delete()
			r.Gone(40 * time.Second)

			left := []string{"users"}
			if !c.destroy {
				left = append(left, r.retainedObjects()...)
			}
			r.expectNothingLeft(left...)
			if left := r.OSDDisks(); (left == 0) != c.destroy {
				t.Errorf("%d disks hold an OSD, want them destroyed: %t", left, c.destroy)
			}
			if n := len(r.Sim.Cleaned()); (n > 0) != c.destroy {
				t.Errorf("%d hosts were cleaned, want a cleanup: %t", n, c.destroy)
			}
		})
	}
}

// Down hosts need cleanup too. They are reported as blockers, and the user can skip them.
func TestDeadNodeIsReportedAndCanBeSkipped(t *testing.T) {
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
	r.Create()
	r.Ready(3)

	dead := r.Node(3)
	r.Sim.Kill(dead)
	r.Edit(confirmCleanup)
	r.Delete()
	r.awaitDeletionBlocked("StoppingDaemons", "Pod rook-ceph-osd-", "(node "+dead+" is not ready)")
	if n := len(r.Sim.Cleaned()); n != 0 {
		t.Fatalf("%d hosts were cleaned while daemons may run", n)
	}

	r.Edit(func(cl *cephv1.CephCluster) { cl.Annotations = map[string]string{names.SkipCleanupAnnotation: dead} })
	r.Gone(60 * time.Second)

	// Nodes 1 and 2 are cleaned. The dead node 3 keeps its OSD.
	done := r.Sim.Cleaned()
	for i, want := range []int{0, 0, 1} {
		n := r.Node(i + 1)
		req, cleaned := done[n]
		if r.Sim.OSDs(n) != want || cleaned != (want == 0) {
			t.Errorf("%s has %d OSDs and was cleaned: %t; want %d and %t", n, r.Sim.OSDs(n), cleaned, want, want == 0)
		}
		if cleaned && (len(req.OSDs) != 1 || len(req.Mons) != 1 || req.Method != "quick" || req.Source != "zero") {
			t.Errorf("%s was asked for %+v, want one OSD and one mon to be wiped, with the method quick and the source zero", n, req)
		}
	}

	// The pods of a dead node go when it comes back, or when it is deleted.
	r.Sim.Revive(dead)
	r.Eventually(20*time.Second, "no pods on the node that was dead", func() error {
		var list corev1.PodList
		if err := r.Client.List(t.Context(), &list, client.InNamespace(r.Namespace)); err != nil {
			return err
		}
		for _, p := range list.Items {
			if p.Spec.NodeName == dead {
				return fmt.Errorf("pod %s is left", p.Name)
			}
		}
		return nil
	})
	r.expectNothingLeft()
}

// A failed host cleanup is reported with its error and blocks deletion until it succeeds. The
// operator is first killed repeatedly.
func TestFailedHostBlocksDeletion(t *testing.T) {
	r := newRig(t, rigSize{nodes: 2, disksPerNode: 2})
	r.Create(oneMonAndMgr)
	r.Ready(4)

	bad := r.Node(2)
	r.Sim.FailCleanup(bad, "osd.3 on /dev/sdc: failed, is held by somebody")
	r.Edit(confirmCleanup)
	r.Delete()
	for i := range 8 {
		r.Operator.Crash(1+i, kittest.After)
		r.Step()
	}

	r.awaitDeletionBlocked("HostCleanupFailed", bad+": osd.3 on /dev/sdc: failed, is held by somebody")
	if r.Sim.OSDs(r.Node(1)) != 0 {
		t.Error("node 1 still has OSDs, want its cleanup not to wait for the node that fails")
	}
	var s corev1.Secret
	if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &s); err != nil || len(s.Finalizers) == 0 {
		t.Errorf("the identity is not protected any more: %v, %v", s.Finalizers, err)
	}

	// The cleanup succeeds from here on.
	r.Sim.FailCleanup(bad, "")
	r.Gone(40 * time.Second)
	if r.OSDDisks() != 0 {
		t.Error("disks are not cleaned")
	}
	r.expectNothingLeft()
}

// The user removes the confirmation while the node's cleanup Job is still pending. The cluster goes, and the disk keeps its data.
func TestConfirmationCanBeWithdrawn(t *testing.T) {
	r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
	r.Create(oneMonAndMgr)
	r.Ready(1)

	r.Sim.Hold(r.Node(1), true)
	r.Edit(confirmCleanup)
	r.Delete()
	r.awaitDeletionBlocked("CleaningHosts", r.Node(1))

	r.Edit(func(cl *cephv1.CephCluster) { cl.Spec.CleanupPolicy.Confirmation = "" })
	r.Gone(40 * time.Second)
	r.expectNothingLeft(r.retainedObjects()...)
	if r.OSDDisks() != 1 {
		t.Error("the disk was cleaned")
	}
}

// The next CephCluster adopts a cluster deleted without confirmation, with the same fsid, mon and
// OSD.
func TestNextCephClusterAdoptsData(t *testing.T) {
	r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
	r.Create(oneMonAndMgr)
	r.Ready(1)
	fsid := r.Get().Status.CephStatus.FSID
	mon := r.service("rook-ceph-mon-a").Spec.ClusterIP

	r.Delete()
	r.Gone(40 * time.Second)
	r.expectNothingLeft(r.retainedObjects()...)
	r.Eventually(20*time.Second, "no daemon runs", func() error {
		if n := len(r.Ceph.RunningOSDs()) + len(r.Ceph.RunningMons()); n > 0 {
			return fmt.Errorf("%d daemons run", n)
		}
		return nil
	})

	r.Create(oneMonAndMgr)
	r.Ready(1)
	if got := r.Get().Status.CephStatus.FSID; got != fsid {
		t.Errorf("fsid = %s, want %s as before", got, fsid)
	}
	if got := r.service("rook-ceph-mon-a").Spec.ClusterIP; got != mon {
		t.Errorf("mon a has the address %s, want %s as before", got, mon)
	}
	if r.OSDDisks() != 1 || len(r.Sim.Cleaned()) != 0 {
		t.Errorf("%d disks hold an OSD and %d hosts were cleaned, want 1 and 0", r.OSDDisks(), len(r.Sim.Cleaned()))
	}

	// The adopted cluster can still be destroyed.
	r.Edit(confirmCleanup)
	r.Delete()
	r.Gone(40 * time.Second)
	r.expectNothingLeft()
	if r.OSDDisks() != 0 {
		t.Error("the disk is not cleaned")
	}
}

func (r *clusterRig) service(name string) *corev1.Service {
	r.T.Helper()
	var s corev1.Service
	if err := r.Client.Get(r.T.Context(), client.ObjectKey{Namespace: r.Namespace, Name: name}, &s); err != nil {
		r.T.Fatal(err)
	}
	return &s
}

// Deleting a rejected second CephCluster deletes nothing else, even with the confirmation set.
func TestDeletingSecondClusterKeepsFirst(t *testing.T) {
	r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
	r.Create(oneMonAndMgr)
	r.Ready(1)

	second := &cephv1.CephCluster{Name: "another", Namespace: r.Namespace, Spec: *r.Get().Spec.DeepCopy()}
	confirmCleanup(second)

	// Creation timestamps have one-second resolution.
	r.Operator.Advance(time.Second)
	if err := r.Client.Create(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	r.Eventually(20*time.Second, "finalizer", func() error {
		if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(second), second); err != nil || len(second.Finalizers) == 0 {
			return fmt.Errorf("finalizers %v, error %w; want a finalizer", second.Finalizers, err)
		}
		return nil
	})

	if err := r.Client.Delete(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	r.Eventually(20*time.Second, "the second is gone", func() error {
		if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(second), second); !apierrors.IsNotFound(err) {
			return fmt.Errorf("it is there (%w): %+v", err, second.Status.Conditions)
		}
		return nil
	})

	var s corev1.Secret
	if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &s); err != nil || len(s.Finalizers) == 0 {
		t.Errorf("the first cluster's Secret has the finalizers %v, error %v; want it to stay protected", s.Finalizers, err)
	}
	if r.OSDDisks() != 1 || len(r.Sim.Cleaned()) != 0 || len(r.Ceph.RunningOSDs()) != 1 {
		t.Error("the first cluster's OSD was stopped or wiped, want it to run")
	}
}

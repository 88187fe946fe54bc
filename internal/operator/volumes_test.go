package operator

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube/cached"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// createVolume creates a PersistentVolume of the class "undelete", with an annotation that the operator must keep.
func createVolume(t *testing.T, c client.Client, name, driver string) *corev1.PersistentVolume {
	t.Helper()
	pv := &corev1.PersistentVolume{Name: name, Annotations: map[string]string{"other": "kept"}, Spec: corev1.PersistentVolumeSpec{
		Capacity:    corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: "undelete",
		PersistentVolumeSource:        corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: name}},
		PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete, ClaimRef: &corev1.ObjectReference{Namespace: "a", Name: "b", UID: "c"},
	}}
	if err := c.Create(t.Context(), pv); err != nil {
		t.Fatal(err)
	}
	return pv
}

// The cache holds only Ceph's volumes, without their unused fields, both from its first list and from its watch.
func TestOnlyOwnVolumesAreCached(t *testing.T) {
	testlevel.Integration(t)
	c, opts := server.Client(t, scheme()), cached.Options()
	cacheOwnVolumes(&opts)
	opts.Scheme = scheme()
	informers, err := cache.New(server.Config(t), opts)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = informers.Start(t.Context()) }() // a failure shows below

	for _, when := range []string{"listed", "watched"} {
		foreign := createVolume(t, c, when+"-foreign", "ebs.csi.aws.com")
		own := createVolume(t, c, when+"-own", "x.rbd.csi.ceph.com")
		eventually(t, "the cache", func() error { return informers.Get(t.Context(), client.ObjectKeyFromObject(own), own) })
		if informers.Get(t.Context(), client.ObjectKeyFromObject(foreign), foreign) == nil || len(own.Spec.Capacity) > 0 {
			t.Errorf("%s: the cache has %s, or the capacity of %s; want neither", when, foreign.Name, own.Name)
		}
	}
}

// The operator has the RBAC and the admission policies in deploy/. One volume is retained when its PVC is deleted. Without
// a Ceph to show that it is unused, it does not expire, so the test sends the expiry's patch as the operator. The other volume
// is handed over to a user who sets its reclaim policy to Retain.
func TestRetention(t *testing.T) {
	testlevel.Integration(t)
	c, ctx := server.Client(t, scheme()), t.Context()
	applyFile(t, c, "common.yaml")
	applyFile(t, c, "undelete.yaml")
	class := &storagev1.StorageClass{Provisioner: "x.rbd.csi.ceph.com",
		Name: "undelete", Annotations: map[string]string{names.KeepDeletedAnnotation: "1s"}}
	if err := c.Create(ctx, class); err != nil {
		t.Fatal(err)
	}
	defer func() { // other tests run without them
		_ = c.Delete(ctx, class)
		_ = c.Delete(ctx, &rbacv1.ClusterRoleBinding{Name: "castellan-undelete"})
	}()
	expiring := createVolume(t, c, "expiring", class.Provisioner)
	keptByUser := createVolume(t, c, "applied", class.Provisioner)

	t.Setenv("CASTELLAN_IMAGE", "castellan:test")
	f := testFlags(t, "rook-ceph")
	f.kubeconfig = serviceAccountKubeconfig(t, c, "rook-ceph", "rook-ceph-system")
	f.log = logOf(t)
	f.controllers = "ceph"
	defer start(t, f)()

	// This API server has no controllers, so the steps act for them as well as for the user.
	setPhase := func(pv *corev1.PersistentVolume, phase corev1.PersistentVolumePhase) func() error {
		return func() error { pv.Status.Phase = phase; return c.Status().Update(ctx, pv) }
	}
	userSetsRetain := func() error {
		spec := applycorev1.PersistentVolumeSpec().WithPersistentVolumeReclaimPolicy(corev1.PersistentVolumeReclaimRetain)
		return c.Apply(ctx, applycorev1.PersistentVolume(keptByUser.Name).WithSpec(spec), client.FieldOwner("user"), client.ForceOwnership)
	}

	pvcs := map[string]*corev1.PersistentVolumeClaim{}
	for _, pv := range []*corev1.PersistentVolume{expiring, keptByUser} {
		pvc := &corev1.PersistentVolumeClaim{Namespace: "default", Name: pv.Name, Spec: corev1.PersistentVolumeClaimSpec{
			VolumeName: pv.Name, AccessModes: pv.Spec.AccessModes, Resources: corev1.VolumeResourceRequirements{Requests: pv.Spec.Capacity},
		}}
		if err := c.Create(ctx, pvc); err != nil {
			t.Fatal(err)
		}
		pvcs[pv.Name] = pvc
	}

	bind := func(pv *corev1.PersistentVolume) func() error {
		return func() error {
			pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "default", Name: pv.Name, UID: pvcs[pv.Name].UID}
			return c.Update(ctx, pv)
		}
	}
	deletePVC := func() error {
		pvc := pvcs[expiring.Name]
		dropOtherFinalizers := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":["`+names.UndeleteFinalizer+`"]}}`))
		return cmp.Or(c.Delete(ctx, pvc), c.Patch(ctx, pvc, dropOtherFinalizers))
	}

	expire := func() error {
		eventually(t, "the expiry is blocked", func() error {
			var events eventsv1.EventList
			if err := c.List(ctx, &events); err != nil {
				return err
			}
			if !slices.ContainsFunc(events.Items, func(e eventsv1.Event) bool { return e.Reason == "ExpiryBlocked" }) {
				return errors.New("there is no such event")
			}
			return c.Get(ctx, client.ObjectKeyFromObject(expiring), expiring)
		})

		config, err := clientcmd.BuildConfigFromFlags("", f.kubeconfig)
		if err != nil {
			return err
		}
		operator, err := client.New(config, client.Options{})
		if err != nil {
			return err
		}
		before := expiring.DeepCopy()
		volumes.EndRetention(expiring)
		return operator.Patch(ctx, expiring, client.MergeFrom(before))
	}

	// A step expects the volume's reclaim policy, labels and annotations, as fmt prints them. A saved PVC is shown by its name.
	const protected = "Delete map[castellan.ceph.io/retention:1s] map[other:kept]"
	const saved = "map[castellan.ceph.io/saved-pvc:expiring other:kept]"
	retained := fmt.Sprintf("Retain map[%s:%s castellan.ceph.io/retention:1s] "+saved, names.DeletedPVCLabel, pvcs[expiring.Name].UID)
	for _, step := range []struct {
		pv   *corev1.PersistentVolume
		do   func() error
		want string
	}{
		{pv: expiring, do: bind(expiring), want: protected},
		{pv: expiring, do: deletePVC, want: retained},
		{pv: expiring, do: func() error { return cmp.Or(setPhase(expiring, corev1.VolumeReleased)(), expire()) }, want: "Delete map[] " + saved},
		{pv: keptByUser, do: bind(keptByUser), want: protected},
		{pv: keptByUser, do: userSetsRetain, want: "Retain map[] map[other:kept]"},
	} {
		pv := step.pv
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		eventually(t, step.want, func() error {
			err := c.Get(ctx, client.ObjectKeyFromObject(pv), pv)
			annotations := maps.Clone(pv.Annotations)
			if pvc := volumes.SavedPVC(pv, client.ObjectKeyFromObject(pvcs[pv.Name])); pvc != nil {
				annotations[names.SavedPVCAnnotation] = pvc.Name
			}
			if got := fmt.Sprint(pv.Spec.PersistentVolumeReclaimPolicy, " ", pv.Labels, annotations); got != step.want {
				return cmp.Or(err, fmt.Errorf("it has %s", got))
			}
			return err
		})
	}
}

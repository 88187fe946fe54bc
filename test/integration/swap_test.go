package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/controller/retention"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/volume"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/ownertest"
)

// The classes of these tests. That of Ceph has undelete turned on, and the other waits for a first consumer.
const cephClass, localClass = "ceph", "local"

var drivers = map[string]string{cephClass: "rook-ceph." + volumes.RBD, localClass: "driver.longhorn.io"}

// shop is a namespace in which Flux applies the PVC data, with a dataSourceRef. Its volume is old. The PVC copy has the volume new.
// Both volumes have the policy Delete.
type shop struct {
	t        *testing.T
	c        client.WithWatch
	data     kit.Key
	old, new string
	flux     *ownertest.Owner
}

// newShop returns a shop whose PVC data has a class. The PVC copy has cephClass.
func newShop(t *testing.T, class string) *shop {
	c := controlledClient(t)
	namespace := controlledServer.Namespace(t)
	s := &shop{t: t, c: c, data: kit.Key{Namespace: namespace, Name: "data"}, old: namespace + "-old", new: namespace + "-new"}

	for _, class := range []*storagev1.StorageClass{
		{Name: cephClass, Provisioner: drivers[cephClass], Annotations: map[string]string{names.KeepDeletedAnnotation: "7d"}},
		{Name: localClass, Provisioner: drivers[localClass], VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)},
	} {
		must(t, client.IgnoreAlreadyExists(c.Create(t.Context(), class)))
	}

	s.flux = s.provision("data", class, s.old)
	s.provision("copy", cephClass, s.new)
	return s
}

// provision has Flux apply a PVC, and gives that a new volume.
func (s *shop) provision(name, class, volumeName string) *ownertest.Owner {
	flux := ownertest.New(s.t, s.c, "kustomize-controller", fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim,
		metadata: {namespace: %s, name: %s, labels: {kustomize.toolkit.fluxcd.io/name: apps}},
		spec: {storageClassName: %s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}},
			dataSourceRef: {apiGroup: volsync.backube, kind: ReplicationDestination, name: backup}}}`, s.data.Namespace, name, class))
	must(s.t, flux.Apply())

	must(s.t, s.c.Create(s.t.Context(), &corev1.PersistentVolume{
		Name: volumeName, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": drivers[class]},
		Spec: corev1.PersistentVolumeSpec{
			Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			CSI:              &corev1.CSIPersistentVolumeSource{Driver: drivers[class], VolumeHandle: volumeName},
			ClaimRef:         &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: s.data.Namespace, Name: name, UID: flux.Live().GetUID()},
			StorageClassName: class, PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
		},
	}))
	s.awaitPhase(volumeName, corev1.VolumeBound)
	until(s.t, func() error {
		return unless(s.pvc(name).Status.Phase == corev1.ClaimBound, "PVC %s is not bound", name)
	})
	return flux
}

func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func (s *shop) pv(name string) *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{}
	must(s.t, s.c.Get(s.t.Context(), kit.Key{Name: name}, pv))
	return pv
}

// pvc returns a PVC, which is empty if it does not exist.
func (s *shop) pvc(name string) *corev1.PersistentVolumeClaim {
	pvc := &corev1.PersistentVolumeClaim{}
	must(s.t, client.IgnoreNotFound(s.c.Get(s.t.Context(), kit.Key{Namespace: s.data.Namespace, Name: name}, pvc)))
	return pvc
}

func (s *shop) awaitPhase(name string, want corev1.PersistentVolumePhase) {
	s.t.Helper()
	until(s.t, func() error { return unless(s.pv(name).Status.Phase == want, "%s is not %s", name, want) })
}

// repeat calls step again and again, until the returned function is called or the test ends.
func (s *shop) repeat(step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			step(ctx)
			time.Sleep(20 * time.Millisecond)
		}
	})

	stop = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

// syncAlways has Flux apply the PVC data without a pause. An apply may fail while the PVC is being replaced.
func (s *shop) syncAlways() (stop func()) {
	return s.repeat(func(context.Context) { _ = s.flux.Apply() })
}

// runOperator runs both controllers of undelete, and waits until they protect the PVC data.
func (s *shop) runOperator() {
	reader := access.Reader{Cache: s.c, Live: s.c}
	ofVolumes := retention.Define(reader).Reconciler(kit.Env{Client: s.c, Live: s.c})
	ofPVCs := retention.DefineProtection(reader, retention.PVCs{Reader: s.c}).Reconciler(kit.Env{Client: s.c, Live: s.c})
	s.repeat(func(ctx context.Context) {
		defer time.Sleep(50 * time.Millisecond) // a round makes many requests
		for pvc, pv := range map[string]string{"data": s.old, "copy": s.new} {
			// A conflict is retried in the next round.
			_, _ = ofPVCs.Reconcile(ctx, reconcile.Request{Namespace: s.data.Namespace, Name: pvc})
			_, _ = ofVolumes.Reconcile(ctx, reconcile.Request{Name: pv})
		}
	})
	until(s.t, func() error {
		return unless(s.pv(s.old).Labels[names.RetentionLabel] != "", "the volume is not protected")
	})
}

// checkSafe fails if a driver would remove a volume, if any PVC could bind one, or if Kubernetes has asked for an empty volume
// for a later PVC data.
func (s *shop) checkSafe(original *corev1.PersistentVolumeClaim) {
	s.t.Helper()
	for _, name := range []string{s.old, s.new} {
		pv := s.pv(name)
		if pv.Spec.ClaimRef == nil {
			s.t.Fatalf("any PVC can bind %s", name)
		}
		pvc := s.pvc(pv.Spec.ClaimRef.Name)
		inUse := pvc.Spec.VolumeName == name && pvc.DeletionTimestamp == nil
		if !inUse && pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
			s.t.Errorf("the driver would remove %s", name)
		}
	}

	if pvc := s.pvc("data"); pvc.UID != original.UID && pvc.Annotations["volume.kubernetes.io/storage-provisioner"] != "" {
		s.t.Error("Kubernetes has asked for an empty volume for the PVC data")
	}
}

// checkHas fails unless the PVC data is bound to a volume that has a reclaim policy, and no unfinished handover.
func (s *shop) checkHas(name string, policy corev1.PersistentVolumeReclaimPolicy) {
	s.t.Helper()
	pv, pvc := s.pv(name), s.pvc("data")
	if pvc.Spec.VolumeName != name || pvc.Status.Phase != corev1.ClaimBound || pv.Spec.ClaimRef.UID != pvc.UID {
		s.t.Fatalf("the PVC is %s with the volume %q, want it bound to %s", pvc.Status.Phase, pvc.Spec.VolumeName, name)
	}
	if pv.Spec.PersistentVolumeReclaimPolicy != policy || pv.Annotations[names.UndeletingAnnotation]+pv.Annotations[names.SavedPVCAnnotation] != "" {
		s.t.Errorf("the volume has %s and %v, want the policy %s and nothing unfinished", pv.Spec.PersistentVolumeReclaimPolicy, pv.Annotations, policy)
	}
}

func (s *shop) swap(with string) plugin.Outcome {
	s.t.Helper()
	outcome, err := volume.Swap(s.t.Context(), newPlugin(s.c), s.data, with, false)
	must(s.t, err)
	return outcome
}

// killAtEachWrite runs a scenario once for each write of its command, and once more. The scenario calls run with its shop and
// its command. run kills the command before that write, calls between, and runs the command again.
func killAtEachWrite(t *testing.T, scenario func(t *testing.T, run func(s *shop, command func(*plugin.Plugin) error, between func()))) {
	for allowed, killed := 0, true; killed && !t.Failed(); allowed++ {
		killed = false
		t.Run(fmt.Sprint(allowed), func(t *testing.T) {
			scenario(t, func(s *shop, command func(*plugin.Plugin) error, between func()) {
				original := s.pvc("data")
				left := allowed
				c := beforeEachWrite(s.c, func() error {
					s.checkSafe(original)
					left--
					if left < 0 {
						return errKilled
					}
					return nil
				})

				err := command(newPlugin(c))
				killed = errors.Is(err, errKilled)
				if !killed {
					must(t, err)
				}
				between()
				s.checkSafe(original)

				left = 1000
				must(t, command(newPlugin(c)))
				s.checkSafe(original)
			})
		})
	}
}

// The operator protects both PVCs meanwhile. With a racing owner, Flux creates the PVC as soon as its name is free.
func TestSwapSurvivesAKillAtEachWrite(t *testing.T) {
	for name, racing := range map[string]bool{"alone": false, "racing": true} {
		t.Run(name, func(t *testing.T) {
			killAtEachWrite(t, func(t *testing.T, run func(*shop, func(*plugin.Plugin) error, func())) {
				s := newShop(t, cephClass)
				s.runOperator()
				stopFlux, between := func() {}, func() {}
				if racing {
					stopFlux = s.syncAlways()
					between = func() { must(t, s.flux.Apply()) }
				}

				run(s, func(p *plugin.Plugin) error {
					_, err := volume.Swap(t.Context(), p, s.data, "copy", false)
					return err
				}, between)
				stopFlux()

				s.checkHas(s.new, corev1.PersistentVolumeReclaimDelete)
				s.awaitPhase(s.old, corev1.VolumeReleased)
				if old := s.pv(s.old); volumes.Temporary(old) {
					t.Errorf("the old volume has the labels %v, want it never to expire", old.Labels)
				}
				s.flux.CheckInControl()
			})
		})
	}
}

// The operator has saved the deleted PVC. Without its dataSourceRef, which is immutable, Flux could never apply it again.
func TestUndeleteSurvivesAKillAtEachWrite(t *testing.T) {
	killAtEachWrite(t, func(t *testing.T, run func(*shop, func(*plugin.Plugin) error, func())) {
		s := newShop(t, cephClass)
		s.runOperator()
		must(t, s.c.Delete(t.Context(), s.pvc("data")))
		s.awaitPhase(s.old, corev1.VolumeReleased)

		// Other tests leave CephClusters on this API server, which have no operator that could search them for orphans.
		deletion := volume.Deletion{PVC: s.data, Cluster: "none"}
		run(s, func(p *plugin.Plugin) error {
			_, err := volume.Undelete(t.Context(), p, deletion, "")
			return err
		}, func() {})

		s.checkHas(s.old, corev1.PersistentVolumeReclaimDelete)
		s.flux.CheckInControl()
	})
}

// Nothing has saved the PVC of a volume with the policy Retain, so only its owner can create it as it was.
func TestUndeleteLeavesThePVCToItsOwner(t *testing.T) {
	s := newShop(t, cephClass)
	must(t, s.c.Patch(t.Context(), s.pv(s.old), mergePatch(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)))
	must(t, s.c.Delete(t.Context(), s.pvc("data")))
	s.awaitPhase(s.old, corev1.VolumeReleased)

	deletion := volume.Deletion{PVC: s.data, OwnerCreates: true}
	impatient := newPlugin(s.c)
	impatient.Timeout = time.Second
	if _, err := volume.Undelete(t.Context(), impatient, deletion, ""); err == nil || s.pvc("data").UID != "" {
		t.Fatalf("got %v, want a timeout and no PVC", err)
	}

	s.awaitPhase(s.old, corev1.VolumeAvailable)
	must(t, s.flux.Apply())
	_, err := volume.Undelete(t.Context(), newPlugin(s.c), deletion, "")
	must(t, err)
	s.checkHas(s.old, corev1.PersistentVolumeReclaimRetain)
	s.flux.CheckInControl()
}

// The old class waits for a first consumer, and is another driver's. Git may have either class at the time of the swap.
func TestSwapLeavesANewClassToTheOwner(t *testing.T) {
	for _, inGit := range []string{localClass, cephClass} {
		t.Run(inGit, func(t *testing.T) {
			s := newShop(t, localClass)
			original := s.pvc("data")
			s.flux.Set(inGit, "spec", "storageClassName")

			// Flux is slow, so the command would be the first to create the PVC.
			stop := s.repeat(func(context.Context) {
				time.Sleep(time.Second)
				_ = s.flux.Apply() // it fails while the old PVC has another class
			})
			outcome := s.swap("copy")
			s.checkSafe(original)
			s.checkHas(s.new, corev1.PersistentVolumeReclaimDelete)
			notes := strings.Join(outcome.Notes, "\n")
			for _, want := range []string{"volume swap data --with pv/" + s.old, "kubectl patch pv " + s.old, `the class "ceph"`} {
				if !strings.Contains(notes, want) {
					t.Errorf("the notes are %q, want %q", notes, want)
				}
			}

			s.swap("pv/" + s.old)
			stop()
			s.checkHas(s.old, corev1.PersistentVolumeReclaimRetain)
			s.flux.CheckInControl()
		})
	}
}

// A StatefulSet's PVC has no manifest, so it gets the new class at once. The namespace's quota is used up.
func TestSwapGivesTheNewClassToAPVCWithoutAManifest(t *testing.T) {
	s := newShop(t, localClass)
	must(t, s.c.Patch(t.Context(), s.pvc("data"), mergePatch(`{"metadata":{"labels":{"kustomize.toolkit.fluxcd.io/name":null},
		"annotations":{"volume.kubernetes.io/selected-node":"node1"}}}`)))
	must(t, s.c.Patch(t.Context(), s.pv(s.old), mergePatch(`{"metadata":{"annotations":null},"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)))

	quota := &corev1.ResourceQuota{Namespace: s.data.Namespace, Name: "full"}
	quota.Spec.Hard = corev1.ResourceList{corev1.ResourceRequestsStorage: resource.MustParse("2Gi")}
	must(t, s.c.Create(t.Context(), quota))
	until(t, func() error {
		err := s.c.Get(t.Context(), client.ObjectKeyFromObject(quota), quota)
		return errors.Join(err, unless(len(quota.Status.Used) > 0, "the quota is not counted"))
	})

	if notes := fmt.Sprint(s.swap("copy").Notes); !strings.Contains(notes, "kubectl delete pv "+s.old) || strings.Contains(notes, "DESTROY") {
		t.Errorf("the notes are %s, want no driver to be asked to remove a volume that was written by hand", notes)
	}

	s.checkHas(s.new, corev1.PersistentVolumeReclaimRetain) // the policy that the name had
	if pvc := s.pvc("data"); *pvc.Spec.StorageClassName != cephClass || pvc.Annotations["volume.kubernetes.io/selected-node"] != "" {
		t.Errorf("the PVC has the class %s and %v, want %s and no selected node", *pvc.Spec.StorageClassName, pvc.Annotations, cephClass)
	}
}

// Git has the other PVC too, and creates it again with an empty volume. No repetition of the command may take that volume.
func TestRepeatedSwapTakesNoEmptyVolume(t *testing.T) {
	s := newShop(t, cephClass)
	killedOnceCopyIsGone := beforeEachWrite(s.c, func() error { return unless(s.pvc("copy").UID != "", "killed") })
	if _, err := volume.Swap(t.Context(), newPlugin(killedOnceCopyIsGone), s.data, "copy", false); err == nil || !strings.Contains(err.Error(), "unfinished") {
		t.Fatalf("got %v, want an unfinished swap", err)
	}
	empty := s.data.Namespace + "-empty"
	s.provision("copy", cephClass, empty)

	s.swap("copy")
	s.checkHas(s.new, corev1.PersistentVolumeReclaimDelete)

	if _, err := volume.Swap(t.Context(), newPlugin(s.c), s.data, "copy", false); err == nil || !strings.Contains(err.Error(), "--with pv/"+empty) {
		t.Errorf("got %v, want a refusal that names the volume of the present PVC copy", err)
	}
	s.checkHas(s.new, corev1.PersistentVolumeReclaimDelete)
}

// The application starts after the first check. Its PVC must stay.
func TestSwapChecksAgainBeforeItDeletesThePVC(t *testing.T) {
	s := newShop(t, cephClass)
	pod := &corev1.Pod{Namespace: s.data.Namespace, Name: "late", Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "app", Image: "app"}},
		Volumes:    []corev1.Volume{{Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}},
	}}
	startsLate := beforeEachWrite(s.c, func() error {
		if s.pvc("copy").UID != "" {
			return nil
		}
		return client.IgnoreAlreadyExists(s.c.Create(t.Context(), pod.DeepCopy()))
	})

	_, err := volume.Swap(t.Context(), newPlugin(startsLate), s.data, "copy", false)
	if pvc := s.pvc("data"); err == nil || !strings.Contains(err.Error(), "pod late uses") || pvc.Spec.VolumeName != s.old || pvc.DeletionTimestamp != nil {
		t.Fatalf("got %v and the PVC %+v, want a refusal and the PVC unchanged", err, pvc)
	}

	must(t, s.c.Delete(t.Context(), pod))
	s.swap("copy")
	s.checkHas(s.new, corev1.PersistentVolumeReclaimDelete)
}

// One of the PVC's two owners goes while the PVC is absent. Only the other may own the new PVC.
func TestSwapKeepsOnlyLiveOwners(t *testing.T) {
	s := newShop(t, cephClass)
	stays := &corev1.ConfigMap{Namespace: s.data.Namespace, Name: "stays"}
	goes := &corev1.ConfigMap{Namespace: s.data.Namespace, Name: "goes"}
	pvc := s.pvc("data")
	for _, owner := range []*corev1.ConfigMap{stays, goes} {
		must(t, s.c.Create(t.Context(), owner))
		must(t, controllerutil.SetOwnerReference(owner, pvc, s.c.Scheme()))
	}
	must(t, s.c.Update(t.Context(), pvc))

	killedOnceDataIsGone := beforeEachWrite(s.c, func() error { return unless(s.pvc("data").UID != "", "killed") })
	if _, err := volume.Swap(t.Context(), newPlugin(killedOnceDataIsGone), s.data, "copy", false); err == nil {
		t.Fatal("want an unfinished swap")
	}
	must(t, s.c.Delete(t.Context(), goes))

	// The garbage collector would soon drop the reference too, so the request is checked.
	var owners []metav1.OwnerReference
	recording := interceptor.NewClient(s.c, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, obj client.Object, opts ...client.CreateOption) error {
			owners = obj.GetOwnerReferences()
			return c.Create(ctx, obj, opts...)
		},
	})
	_, err := volume.Swap(t.Context(), newPlugin(recording), s.data, "copy", false)
	if err != nil || len(owners) != 1 || owners[0].UID != stays.UID {
		t.Errorf("got %v and the owners %v, want only the ConfigMap stays", err, owners)
	}
}

package volume

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// checkKept fails if the CSI driver is going to remove a PersistentVolume.
func (s *site) checkKept(name string, outcome plugin.Outcome, err error) {
	s.t.Helper()
	var pv corev1.PersistentVolume
	if s.p.Client.Get(s.t.Context(), kit.Key{Name: name}, &pv) == nil && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
		s.t.Errorf("%s has the policy Delete; the command returned %+v and %v", name, outcome, err)
	}
}

// shop/data was deleted by accident, and its data is in the volume "precious". A StatefulSet has created shop/data again, with
// the volume "empty". The user deletes that PVC, and then runs: volume purge data --confirm yes-really-delete
func TestPurgeByNameTakesNoOtherVolume(t *testing.T) {
	ofNewPVC := func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.UID = "new" }
	for name, setUp := range map[string]func(*testing.T) *site{
		"control: both are released": func(t *testing.T) *site {
			return newSite(t, keptVolume("precious"), keptVolume("empty", ofNewPVC))
		},
		"a pod keeps the new PVC terminating": func(t *testing.T) *site {
			pvc := pendingPVC("data", corev1.PersistentVolumeBlock)
			pvc.Spec.VolumeName = "empty"
			pvc.Finalizers = []string{"kubernetes.io/pvc-protection"}
			s := newSite(t, keptVolume("precious"), keptVolume("empty", ofNewPVC, bound, volumes.ClearDeletion), pvc)
			must(t, s.p.Client.Delete(t.Context(), pvc))
			return s
		},
		"the empty one is an orphan, and an MDS is down": func(t *testing.T) *site {
			s := newSite(t, keptVolume("precious"))
			s.addOrphan("image", "data")
			s.ceph.StopMDS("a")
			s.ceph.Tick(60)
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := setUp(t)
			outcome, err := Purge(t.Context(), s.p, shopData, plugin.ConfirmDelete)
			s.checkKept("precious", outcome, err)
		})
	}
}

// The PVC is applied again with spec.volumeName, or an undelete has created it and was interrupted.
func TestVolumeThatAPVCNamesIsNotPurged(t *testing.T) {
	reserved := func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.UID = "" }
	one := func(s *site) (plugin.Outcome, error) {
		return Purge(t.Context(), s.p, wholeName("pv"), plugin.ConfirmDelete)
	}
	for name, c := range map[string]struct {
		pv    *corev1.PersistentVolume
		purge func(*site) (plugin.Outcome, error)
	}{
		"control: reserved": {keptVolume("pv", reserved), one},
		"released":          {keptVolume("pv"), one},
		"--all":             {keptVolume("pv"), func(s *site) (plugin.Outcome, error) { return PurgeAll(t.Context(), s.p, plugin.ConfirmDelete) }},
	} {
		t.Run(name, func(t *testing.T) {
			pvc := pendingPVC("data", corev1.PersistentVolumeBlock)
			pvc.Spec.VolumeName = "pv"
			s := newSite(t, c.pv, pvc)
			outcome, err := c.purge(s)
			s.checkKept("pv", outcome, err)
		})
	}
}

func TestUnknownKeyHoldsOnlyItsOwnVolume(t *testing.T) {
	misspelled := func(pv *corev1.PersistentVolume) {
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, "castellan.ceph.io/expire-at", "2040")
	}
	s := newSite(t, keptVolume("held", misspelled), keptVolume("other"))

	_, one := Purge(t.Context(), s.p, wholeName("held"), plugin.ConfirmDelete)
	outcome, all := PurgeAll(t.Context(), s.p, plugin.ConfirmDelete)
	s.checkKept("held", outcome, all)
	for _, err := range []error{one, all} {
		if err == nil || !strings.Contains(err.Error(), "did you mean the annotation castellan.ceph.io/expires-at") {
			t.Errorf("the command returned %v, want an error that names the known key", err)
		}
	}

	var other corev1.PersistentVolume
	must(t, s.p.Client.Get(t.Context(), kit.Key{Name: "other"}, &other))
	if policy := other.Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimDelete {
		t.Errorf("the other volume has the policy %s, want Delete", policy)
	}
}

// The same data gets other checks, depending on whether it has a PersistentVolume, and on the form of the command.
func TestEveryPurgeHasTheSameChecks(t *testing.T) {
	// An application has moved to another Kubernetes cluster with a copy of its PersistentVolume, and is scaled to zero there.
	exported := (*site).export
	open := func(s *site) { s.ceph.Watch(cephtest.Image{Pool: "p", Name: orphanName}, "10.0.0.1:0/1") }
	mirrored := (*site).mirror
	unreadable := func(s *site) { s.ceph.Inject(cephtest.Fault{Prefix: "rbd status", Errno: syscall.EIO}) }
	one := func(s *site) (plugin.Outcome, error) {
		return Purge(t.Context(), s.p, storedAs("p/"+orphanName), plugin.ConfirmDelete)
	}
	all := func(s *site) (plugin.Outcome, error) { return PurgeAll(t.Context(), s.p, plugin.ConfirmDelete) }

	for name, c := range map[string]struct {
		pv    *corev1.PersistentVolume
		use   func(*site)
		purge func(*site) (plugin.Outcome, error)
	}{
		"control: an orphan of a shared Ceph": {nil, exported, one},
		"a retained volume of a shared Ceph":  {keptVolume("pvc-old", volumes.Disown), exported, one},
		"control: an open image":              {keptVolume("pvc-old"), open, one},
		"an open image and --all":             {keptVolume("pvc-old"), open, all},
		"a shared Ceph and --all":             {keptVolume("pvc-old"), exported, all},
		"a mirrored image":                    {keptVolume("pvc-old"), mirrored, one},
		"a mirrored image and --all":          {keptVolume("pvc-old"), mirrored, all},
		"a failed read":                       {keptVolume("pvc-old"), unreadable, one},
		"a failed read and --all":             {keptVolume("pvc-old"), unreadable, all},
	} {
		t.Run(name, func(t *testing.T) {
			for _, used := range []bool{true, false} {
				s := newSite(t)
				if c.pv != nil {
					ofOrphan(c.pv)
					s = newSite(t, c.pv.DeepCopy())
				}
				s.addOrphan("image", "data")
				if used {
					c.use(s)
				}

				outcome, err := c.purge(s)
				if used {
					s.checkKept("pvc-old", outcome, err)
				}
				if (err != nil) != used {
					t.Errorf("used: %t, and the command returned %v; want an error only for used data", used, err)
				}
			}
		})
	}
}

// storedAs selects a volume for a purge.
func storedAs(name string) Deletion { return Deletion{PVC: kit.Key{Namespace: "shop", Name: name}} }

// wholeName selects the keptVolume with a name for a purge.
func wholeName(pv string) Deletion { return storedAs("p/csi-vol-" + uuidFor(pv)) }

// ofOrphan is a change for keptVolume that makes it the PersistentVolume of the image of addOrphan.
func ofOrphan(pv *corev1.PersistentVolume) {
	pv.Spec.CSI.VolumeHandle = "0001-0009-rook-ceph-0000000000000001-" + uuid + "1"
	pv.Spec.CSI.VolumeAttributes["imageName"] = orphanName
}

// Anything but the whole name removes nothing, and leads to the right command.
func TestPurgeTakesOnlyTheWholeName(t *testing.T) {
	for _, name := range []string{"data", orphanName, "other/" + orphanName, uuid + "1"} {
		for _, objects := range [][]client.Object{nil, {keptVolume("pvc-old", ofOrphan)}} {
			s := newSite(t, objects...)
			s.addOrphan("image", "data")
			outcome, err := Purge(t.Context(), s.p, storedAs(name), plugin.ConfirmDelete)
			s.checkKept("pvc-old", outcome, err)
			if want := "kubectl castellan volume purge p/" + orphanName + "` (created"; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("purge %s with %d PersistentVolume(s) returned %v, want %q", name, len(objects), err, want)
			}
		}
	}
}

func TestConfirmedPurgePrintsAllThatGoes(t *testing.T) {
	var objects []client.Object
	for i := range 12 {
		objects = append(objects, keptVolume(fmt.Sprint("pv", i)))
	}
	s := newSite(t, objects...)
	var printed strings.Builder
	s.p.Err = &printed

	_, err := Purge(t.Context(), s.p, wholeName("pv0"), plugin.ConfirmDelete)
	must(t, err)
	_, err = PurgeAll(t.Context(), s.p, plugin.ConfirmDelete)
	must(t, err)

	for _, pv := range objects {
		if want := wholeName(pv.GetName()).PVC.Name + " (the data of the former PVC shop/data)"; !strings.Contains(printed.String(), want) {
			t.Errorf("the commands printed:\n%s\nwant %q", &printed, want)
		}
	}
}

// Without the operator nothing shows that a volume is unused. The PVC is freed all the same, and its volume is kept.
func TestPurgeOfAllWithoutOperatorFreesPVCsAndKeepsData(t *testing.T) {
	s := siteWithTerminatingPVC(t)
	must(t, s.p.Client.Delete(t.Context(), &corev1.Pod{Namespace: "rook-ceph", Name: "o"}))

	_, err := PurgeAll(t.Context(), s.p, plugin.ConfirmDelete)

	if err == nil || !strings.Contains(err.Error(), "1 volume(s) stay") {
		t.Errorf("got %v, want an error that says that the volume stays", err)
	}
	if pv := readVolume(t, s.store, "pv"); !volumes.Temporary(pv) {
		t.Errorf("the volume has %s and %v, want it kept for its deleted PVC", pv.Spec.PersistentVolumeReclaimPolicy, pv.Labels)
	}
	if s.p.Client.Get(t.Context(), kit.Key{Namespace: "shop", Name: "live"}, protectedPVC()) == nil {
		t.Error("the PVC still exists, want it freed")
	}
}

// siteWithTerminatingPVC has the deleted PVC shop/live, which only the operator's finalizer holds, and its volume "pv".
func siteWithTerminatingPVC(t *testing.T) *site {
	s := newSite(t)
	pvc := protectedPVC()
	pvc.Spec.VolumeName = "pv"
	must(t, s.p.Client.Create(t.Context(), pvc))
	must(t, s.p.Client.Create(t.Context(), keptVolume("pv", bound, volumes.ClearDeletion, func(pv *corev1.PersistentVolume) {
		pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: pvc.Namespace, Name: pvc.Name, UID: pvc.UID}
		pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	})))
	must(t, s.p.Client.Delete(t.Context(), pvc))
	return s
}

func TestPurgeOfAllChecksAgainAfterThePrompt(t *testing.T) {
	s := newSite(t, keptVolume("pv"))
	s.p.Interactive = true
	s.p.Out = io.Discard
	s.p.In = confirmAfter(s.export)
	outcome, err := PurgeAll(t.Context(), s.p, "")
	s.checkKept("pv", outcome, err)
}

// A gateway has the image of an NVMe-oF volume open for as long as the volume exists.
func TestGatewayIsNoUser(t *testing.T) {
	s := newSite(t, keptVolume("pv", ofOrphan, func(pv *corev1.PersistentVolume) { pv.Spec.CSI.Driver = volumes.NVMeoF }))
	s.addOrphan("image", "data")
	s.ceph.Watch(cephtest.Image{Pool: "p", Name: orphanName}, "10.0.0.1:0/1")
	_, err := Purge(t.Context(), s.p, storedAs("p/"+orphanName), plugin.ConfirmDelete)
	must(t, err)
}

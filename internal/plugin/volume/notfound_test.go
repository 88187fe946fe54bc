package volume

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// The PVC shop/data has been deleted, but a pod still uses it.
func TestUndeleteOfAPVCThatAPodHolds(t *testing.T) {
	const inUse = "kubernetes.io/pvc-protection"
	for name, c := range map[string]struct {
		policy          corev1.PersistentVolumeReclaimPolicy
		finalizers      []string
		namespace, want string
	}{
		"undelete is on":   {policy: "Delete", finalizers: []string{inUse, names.UndeleteFinalizer}, namespace: "shop", want: "its data is safe: stop pod db-0"},
		"it is retained":   {policy: "Retain", finalizers: []string{inUse}, namespace: "shop", want: "its data is safe: stop pod db-0"},
		"nothing keeps it": {policy: "Delete", finalizers: []string{inUse}, namespace: "shop", want: "DESTROYED with it: first run `kubectl patch pv pv "},
		"-n was forgotten": {policy: "Retain", finalizers: []string{inUse}, namespace: "default", want: "did you mean shop/data?"},
	} {
		pv := keptVolume("pv", bound)
		pv.Spec.PersistentVolumeReclaimPolicy = c.policy
		pv.Annotations[names.UndeletedFromAnnotation] = "shop/data" // it has been undeleted before
		pvc := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: "data", Finalizers: c.finalizers}
		pvc.Spec.VolumeName = pv.Name
		pod := &corev1.Pod{Namespace: "shop", Name: "db-0"}
		pod.Spec.Volumes = []corev1.Volume{{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}

		s := newSite(t, pv, pvc, pod, &corev1.Pod{Namespace: "shop", Name: "bystander"})
		must(t, s.p.Client.Delete(t.Context(), pvc))
		before := s.store.Revision()

		_, err := Undelete(t.Context(), s.p, Deletion{PVC: kit.Key{Namespace: c.namespace, Name: "data"}}, "")
		if err == nil || !strings.Contains(err.Error(), c.want) || s.store.Revision() != before {
			t.Errorf("%s: got %v after %d writes, want %q and no write", name, err, s.store.Revision()-before, c.want)
		}
	}
}

func TestUndeleteNamesAMatchInAnotherNamespace(t *testing.T) {
	s := newSite(t, keptVolume("pv"))
	_, err := Undelete(t.Context(), s.p, Deletion{PVC: kit.Key{Namespace: "default", Name: "data"}}, "")
	if want := "did you mean shop/data?"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// The second name ends in a UUID, as the name of an image does.
func TestUndeleteTakesNamespaceAndName(t *testing.T) {
	for _, name := range []string{"data", "data-" + uuidFor("another")} {
		s := newSite(t, keptVolume("pv", func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.Name = name }))

		// Nothing binds the PVC here, so the command ends in its wait.
		_, err := Undelete(t.Context(), s.p, Deletion{PVC: kit.Key{Namespace: "default", Name: "shop/" + name}}, "")

		var pvc corev1.PersistentVolumeClaim
		if getErr := s.p.Client.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: name}, &pvc); getErr != nil || pvc.Spec.VolumeName != "pv" {
			t.Errorf("undelete shop/%s returned %v, want it to create that PVC for the volume: %v", name, err, getErr)
		}
	}
}

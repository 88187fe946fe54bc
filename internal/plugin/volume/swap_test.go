package volume

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// The swaps that succeed are in test/integration, where Kubernetes' own controllers bind the volumes.

// swapInputs are the objects of `volume swap data-db-0 --with new`. Without a change, that command would succeed.
type swapInputs struct {
	pvc, other  *corev1.PersistentVolumeClaim
	old, pv     *corev1.PersistentVolume
	more        []client.Object
	with        string
	deleteFirst client.Object
}

func boundPair(name, volume string) (*corev1.PersistentVolumeClaim, *corev1.PersistentVolume) {
	pv := keptVolume(volume, bound, volumes.EndRetention)
	pv.Spec.ClaimRef.Name = name
	pv.Finalizers = []string{"kubernetes.io/pv-protection"}
	return undeletedPVC(pv.DeepCopy(), kit.Key{Namespace: "shop", Name: name}), pv
}

func podWith(pvc string, phase corev1.PodPhase) *corev1.Pod {
	pod := &corev1.Pod{Namespace: "shop", Name: "user", Status: corev1.PodStatus{Phase: phase}}
	pod.Spec.Volumes = []corev1.Volume{{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc}}}
	return pod
}

func TestSwapRefusesBeforeAnyChange(t *testing.T) {
	twoGiB := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("2Gi")}

	// The key of a case is a part of its error.
	for want, change := range map[string]func(*swapInputs){
		"checking permissions":                  func(*swapInputs) {}, // the control: only this last check fails on the fake
		"pod user uses PVC shop/data-db-0":      func(in *swapInputs) { in.more = append(in.more, podWith("data-db-0", corev1.PodPending)) },
		"pod user uses PVC shop/new":            func(in *swapInputs) { in.more = append(in.more, podWith("new", corev1.PodSucceeded)) },
		"holds a mon or an OSD":                 func(in *swapInputs) { in.pvc.Finalizers = []string{names.DisasterProtectionFinalizer} },
		"there is no PVC shop/data-db-0":        func(in *swapInputs) { in.pvc.Name = "misspelled" },
		"shop/nwe does not exist or is not":     func(in *swapInputs) { in.with = "nwe" },
		"shop/new does not exist or is not":     func(in *swapInputs) { in.pv.Spec.ClaimRef.Name = "unrelated" },
		"must name another PVC":                 func(in *swapInputs) { in.with = "data-db-0" },
		"reading PersistentVolume none":         func(in *swapInputs) { in.with = "pv/none" },
		"asks for 2Gi, and the new volume has":  func(in *swapInputs) { in.pvc.Spec.Resources.Requests = twoGiB },
		"needs the volumeMode Block":            func(in *swapInputs) { in.pvc.Spec.VolumeMode = nil },
		"has the access modes [ReadWriteMany]":  func(in *swapInputs) { in.pvc.Spec.AccessModes[0] = corev1.ReadWriteMany },
		`has the VolumeAttributesClass "gold"`:  func(in *swapInputs) { in.pvc.Spec.VolumeAttributesClassName = new("gold") },
		"PersistentVolume old is being deleted": func(in *swapInputs) { in.deleteFirst = in.old },
		"shop/new is already being removed":     func(in *swapInputs) { in.deleteFirst = in.pv },
		"rival is reserved for PVC":             func(in *swapInputs) { in.more = append(in.more, keptVolume("rival", reservedFor("data-db-0"))) },
		"if the present one is not empty":       func(in *swapInputs) { in.old.Annotations[names.UndeletedFromAnnotation] = "shop/new" },
		"PVC shop/data-db-0 is being deleted": func(in *swapInputs) {
			in.pvc.Finalizers = []string{"kubernetes.io/pvc-protection"}
			in.deleteFirst = in.pvc
		},
		"does not belong to namespace shop": func(in *swapInputs) {
			in.with = "pv/theirs"
			in.more = append(in.more, keptVolume("theirs", func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.Namespace = "bank" }))
		},
		"shop/data is already being removed": func(in *swapInputs) {
			in.with = "pv/expired"
			in.more = append(in.more, keptVolume("expired", volumes.EndRetention))
		},
		"as StatefulSet db creates it": func(in *swapInputs) {
			set := &appsv1.StatefulSet{Namespace: "shop", Name: "db"}
			set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{Name: "data", Spec: *in.pvc.Spec.DeepCopy()}}
			set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests = twoGiB
			in.more = append(in.more, set)
		},
		"no node matches the node affinity": func(in *swapInputs) {
			onLostNode := []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{"lost"}}}
			in.pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: onLostNode}}}}
			in.more = append(in.more, &corev1.Node{Name: "node1", Labels: map[string]string{corev1.LabelHostname: "node1"}})
		},
	} {
		t.Run(want, func(t *testing.T) {
			in := swapInputs{with: "new"}
			in.pvc, in.old = boundPair("data-db-0", "old")
			in.other, in.pv = boundPair("new", "pv")
			change(&in)

			// A store numbers the UIDs in the order of its objects.
			in.old.Spec.ClaimRef.UID = "uid-1"
			in.pv.Spec.ClaimRef.UID = map[string]types.UID{"new": "uid-2"}[in.pv.Spec.ClaimRef.Name]
			p, store := newPlugin(t, append([]client.Object{in.pvc, in.other, in.old, in.pv}, in.more...)...)
			if in.deleteFirst != nil {
				must(t, p.Client.Delete(t.Context(), in.deleteFirst))
			}

			before := store.Revision()
			_, err := Swap(t.Context(), p, kit.Key{Namespace: "shop", Name: "data-db-0"}, in.with, false)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "unfinished") || store.Revision() != before {
				t.Errorf("got %v after %d writes, want %q and no write", err, store.Revision()-before, want)
			}
		})
	}
}

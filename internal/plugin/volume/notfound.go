package volume

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file finds out what the user may have meant by a PVC for which no volume is kept.

// withNamespaceFromName accepts NAMESPACE/NAME as the name of the PVC.
func (d Deletion) withNamespaceFromName(ctx context.Context, c client.Reader) (Deletion, error) {
	namespace, name, _ := strings.Cut(d.PVC.Name, "/")
	key := client.ObjectKey{Namespace: namespace, Name: name}
	if !names.ValidKey(key) {
		return d, nil
	}

	// POOL/IMAGE has the same form, and ends in a UUID. So may the name of a PVC, but then a PersistentVolume names it.
	if usage.UUIDOf(name) != "" {
		claimed, err := volumes.Find(ctx, c, func(pv *corev1.PersistentVolume) bool { return volumes.Claim(pv) == key.String() })
		if err != nil || len(claimed) == 0 {
			return d, err
		}
	}
	d.PVC = key
	return d, nil
}

func (d Deletion) notFound() error {
	return fmt.Errorf("no volume is kept for a deleted PVC %s: see `kubectl castellan volume ls --deleted`", d.PVC)
}

// explainNotFound is notFound, unless the PVC is still being deleted, or one of its name has a volume in another namespace.
func (d Deletion) explainNotFound(ctx context.Context, c client.Reader) error {
	var namesakes []*corev1.PersistentVolume
	if err := volumes.Each(ctx, c, func(pv *corev1.PersistentVolume) {
		if _, ours := volumes.Of(pv); ours && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.Name == d.PVC.Name {
			namesakes = append(namesakes, pv)
		}
	}); err != nil {
		return err
	}

	var elsewhere []string
	for _, pv := range namesakes {
		key := unclaimed{pv: pv}.claim()
		pvc, _ := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, key) // a failed read only shortens the explanation
		isHeld := pvc != nil && pvc.DeletionTimestamp != nil && pvc.Spec.VolumeName == pv.Name

		if key == d.PVC && isHeld {
			return stillHeld(ctx, c, pvc, pv)
		}
		if key != d.PVC && (isHeld || volumes.Deleted(pv)) {
			elsewhere = append(elsewhere, key.String())
		}
	}

	if len(elsewhere) == 0 {
		return d.notFound()
	}
	slices.Sort(elsewhere)
	return fmt.Errorf("no volume is kept for a deleted PVC %s; did you mean %s?", d.PVC, kit.FewOf(slices.Compact(elsewhere), " or "))
}

// stillHeld explains a deleted PVC that Kubernetes has not removed yet. Its volume cannot get another PVC until then.
func stillHeld(ctx context.Context, c client.Reader, pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) error {
	key := client.ObjectKeyFromObject(pvc)

	users, _ := podsUsing(ctx, c, key) // a failed read only shortens the explanation
	release := "wait until the PVC is gone"
	if len(users) > 0 {
		release = "stop pod " + kit.Few(users) + ", which still uses it"
	}

	isRetained := pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
	if isRetained || controllerutil.ContainsFinalizer(pvc, names.UndeleteFinalizer) {
		return fmt.Errorf("PVC %s is still being deleted, and its data is safe: %s, and run this command again", key, release)
	}

	retain := fmt.Sprintf(`kubectl patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`, pv.Name)
	return fmt.Errorf("PVC %s is still being deleted, and its data will be DESTROYED with it: first run `%s`; then %s, and run this command again",
		key, retain, release)
}

// podsUsing returns the names of the pods that have a PVC. A pod that has ended counts too, because it holds up the PVC's deletion.
func podsUsing(ctx context.Context, c client.Reader, pvc client.ObjectKey) (pods []string, _ error) {
	err := kube.Each(ctx, c, &corev1.PodList{}, func(pod *corev1.Pod) {
		if slices.Contains(plugin.PVCsOf(pod), pvc) {
			pods = append(pods, pod.Name)
		}
	}, client.InNamespace(pvc.Namespace), kube.WithEndedPods{})
	return pods, plugin.Explain(err, "listing the pods of namespace "+pvc.Namespace)
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// KeySlots are the keys that open an encrypted volume, and whether each is retired. Package crypt tests
// the same rules with cryptsetup.
type KeySlots map[string]bool

// Opens reports whether a key has a slot.
func (s KeySlots) Opens(key string) bool {
	_, ok := s[key]
	return ok
}

// Rotate installs next, retires current and removes what an earlier rotation retired. It fails if neither
// key opens the volume.
func (s KeySlots) Rotate(current, next string) bool {
	if !s.Opens(current) && !s.Opens(next) {
		return false
	}
	if !s.Opens(next) {
		s[next] = false
	}
	if current != next {
		maps.DeleteFunc(s, func(key string, retired bool) bool { return retired && key != current && key != next })
		if s.Opens(current) {
			s[current] = true
		}
	}
	return true
}

// storedKeys returns what a pod would fetch for a PVC whose keys are in a Secret.
func (w *World) storedKeys(ctx context.Context, pvc string) (map[string]string, error) {
	var s corev1.Secret
	if err := w.c.Get(ctx, client.ObjectKey{Namespace: w.ns, Name: osdkey.SecretName(pvc)}, &s); err != nil {
		return nil, err
	}
	noKMS := func(context.Context, kms.Config) (kms.Store, error) {
		return nil, errors.New("simulated nodes have no KMS")
	}
	return osdkey.Keys(ctx, noKMS, s.Data)
}

// Unlockable fails unless a stored key opens the encrypted volume of a PVC.
func (w *World) Unlockable(ctx context.Context, pvc string) error {
	d := w.Volume(pvc)
	if d == nil || d.Keys == nil {
		return nil
	}
	keys, err := w.storedKeys(ctx, pvc)
	if !d.Keys.Opens(keys[wire.CurrentKey]) && !d.Keys.Opens(keys[wire.NextKey]) {
		return errors.Join(fmt.Errorf("no stored key opens PVC %s", pvc), err)
	}
	return nil
}

// keyJob simulates castellan-node luks rotate and luks check.
func (w *World) keyJob(ctx context.Context, j *batchv1.Job, pod *corev1.Pod) error {
	c, volumes := pod.Spec.Containers[0], pod.Spec.Volumes
	secret := volumes[slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Secret != nil })].Secret
	pvc := strings.TrimPrefix(secret.SecretName, kms.Prefix)
	node, d := w.node(pod.Spec.NodeName), w.Volume(pvc)
	if node == nil || !node.Alive || d == nil || d.Keys == nil || len(c.Args) == 0 {
		return nil
	}
	keys, err := w.storedKeys(ctx, pvc)
	current, next := keys[wire.CurrentKey], keys[wire.NextKey]
	switch {
	case err != nil:
		return w.endJob(ctx, j, false)
	case c.Command[2] == "rotate":
		return w.endJob(ctx, j, wire.Fingerprint(next) == c.Args[0] && d.Keys.Rotate(current, next))
	case wire.Fingerprint(current) != c.Args[0] || d.Keys.Opens(current):
		return w.endJob(ctx, j, wire.Fingerprint(current) == c.Args[0])
	}
	if err := w.endJob(ctx, j, false); err != nil {
		return err
	}
	for i := range j.Status.Conditions {
		j.Status.Conditions[i].Reason = batchv1.JobReasonPodFailurePolicy // the key is wrong
	}
	return w.c.Status().Update(ctx, j)
}

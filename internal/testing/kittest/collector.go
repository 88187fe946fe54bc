package kittest

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
)

// The garbage collector follows that of Kubernetes, but finishes within the write that gives it work.
// It takes an owner that the store has never had for a live one. All methods need the lock.

// remove deletes an object, or marks it if finalizers hold it. Without a policy, the finalizers that
// it already has decide.
func (s *Store) remove(id ident, obj *unstructured.Unstructured, policy metav1.DeletionPropagation) {
	finalizers := obj.GetFinalizers()
	if policy != "" {
		finalizers = slices.DeleteFunc(finalizers, func(f string) bool {
			return f == metav1.FinalizerDeleteDependents || f == metav1.FinalizerOrphanDependents
		})
	}
	switch policy {
	case metav1.DeletePropagationForeground:
		finalizers = append(finalizers, metav1.FinalizerDeleteDependents)
	case metav1.DeletePropagationOrphan:
		finalizers = append(finalizers, metav1.FinalizerOrphanDependents)
	case metav1.DeletePropagationBackground:
	}
	if len(finalizers) == 0 {
		s.drop(id, obj)
		return
	}
	marked := obj.DeepCopy()
	marked.SetFinalizers(finalizers)
	if obj.GetDeletionTimestamp() == nil {
		setMeta(marked, "deletionTimestamp", s.now())
		marked.SetGeneration(obj.GetGeneration() + 1)
	} else if slices.Equal(finalizers, obj.GetFinalizers()) {
		return
	}
	s.store(id, marked)
}

// drop removes an object and what it alone owned.
func (s *Store) drop(id ident, obj *unstructured.Unstructured) {
	s.rv++
	s.change(id, nil)
	delete(s.applied, id)
	for _, dependent := range s.dependents(obj.GetUID()) {
		switch o := s.objects.get(dependent); {
		case o == nil: // it went with another one
		case len(o.GetOwnerReferences()) > 1:
			s.detach(dependent, obj.GetUID())
		default:
			s.remove(dependent, o, "")
		}
	}
}

func (s *Store) dependents(owner types.UID) []ident {
	return slices.DeleteFunc(s.objects.idents(), func(id ident) bool {
		return !slices.ContainsFunc(s.objects.get(id).GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.UID == owner })
	})
}

// detach removes an owner reference.
func (s *Store) detach(id ident, owner types.UID) {
	next := s.objects.get(id).DeepCopy()
	refs := slices.DeleteFunc(next.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.UID == owner })
	if len(refs) == 0 {
		refs = nil
	}
	next.SetOwnerReferences(refs)
	s.store(id, next)
}

// awaits reports whether obj is being deleted and has the finalizer.
func awaits(obj *unstructured.Unstructured, finalizer string) bool {
	return obj != nil && obj.GetDeletionTimestamp() != nil && slices.Contains(obj.GetFinalizers(), finalizer)
}

func propagating(obj *unstructured.Unstructured) bool {
	return awaits(obj, metav1.FinalizerDeleteDependents) || awaits(obj, metav1.FinalizerOrphanDependents)
}

// collect advances the foreground and orphan deletions until none can advance.
func (s *Store) collect() {
	for before := int64(-1); before != s.rv && len(s.propagating) > 0; {
		before = s.rv
		for _, id := range slices.Clone(s.propagating) {
			switch owner := s.objects.get(id); {
			case awaits(owner, metav1.FinalizerOrphanDependents):
				for _, dependent := range s.dependents(owner.GetUID()) {
					s.detach(dependent, owner.GetUID())
				}
				s.finalize(id, metav1.FinalizerOrphanDependents)
			case awaits(owner, metav1.FinalizerDeleteDependents):
				if blocked := s.deleteDependents(owner.GetUID()); !blocked {
					s.finalize(id, metav1.FinalizerDeleteDependents)
				}
			}
		}
		s.propagating = slices.DeleteFunc(s.propagating, func(id ident) bool { return !propagating(s.objects.get(id)) })
	}
}

// deleteDependents deletes those without a live owner in the foreground, and detaches the others. It
// reports whether one with blockOwnerDeletion remains.
func (s *Store) deleteDependents(owner types.UID) (blocked bool) {
	live := func(r metav1.OwnerReference) bool {
		return !slices.ContainsFunc(s.propagating, func(id ident) bool {
			o := s.objects.get(id)
			return awaits(o, metav1.FinalizerDeleteDependents) && o.GetUID() == r.UID
		})
	}
	for _, id := range s.dependents(owner) {
		switch o := s.objects.get(id); {
		case o == nil || o.GetDeletionTimestamp() != nil:
		case slices.ContainsFunc(o.GetOwnerReferences(), live):
			s.detach(id, owner)
		case len(s.dependents(o.GetUID())) > 0:
			s.remove(id, o, metav1.DeletePropagationForeground)
		default:
			s.remove(id, o, "")
		}
	}
	return slices.ContainsFunc(s.dependents(owner), func(id ident) bool {
		return slices.ContainsFunc(s.objects.get(id).GetOwnerReferences(), func(r metav1.OwnerReference) bool {
			return r.UID == owner && ptr.Deref(r.BlockOwnerDeletion, false)
		})
	})
}

// finalize removes one of the collector's finalizers.
func (s *Store) finalize(id ident, finalizer string) {
	next := s.objects.get(id).DeepCopy()
	next.SetFinalizers(slices.DeleteFunc(next.GetFinalizers(), func(f string) bool { return f == finalizer }))
	if len(next.GetFinalizers()) == 0 {
		s.drop(id, next)
	} else {
		s.store(id, next)
	}
}

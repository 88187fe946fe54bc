package rollout

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// A daemon that fails with its new template holds the rollout through an annotation on its Deployment.
// That evidence is lost if the daemon is replaced or removed, or its Deployment is deleted, so the failure
// is also recorded in a ConfigMap. Every daemon has a template of its own. The record therefore identifies
// the change by the template that another daemon, the witness, is yet to get.

// Keys of Group.FailureRecord.
const (
	failedKey   = "failed"
	witnessKey  = "witness"
	templateKey = "template"
)

// failure is the state of Group.FailureRecord.
type failure struct {
	// meta has no name if the group keeps no record. record is nil if there is none.
	meta   metav1.ObjectMeta
	record *corev1.ConfigMap
}

func (s *State) observeFailure(ctx context.Context, g Group) error {
	if g.FailureRecord == "" {
		return nil
	}
	s.failure.meta = metav1.ObjectMeta{
		Namespace: g.Cluster.Namespace, Name: g.FailureRecord, OwnerReferences: []metav1.OwnerReference{pods.Owner(g.Cluster)},
	}
	var err error
	s.failure.record, err = kube.Lookup[corev1.ConfigMap](ctx, g.Cache, client.ObjectKey{Namespace: g.Cluster.Namespace, Name: g.FailureRecord})
	return err
}

func (m *member) templateHash() string {
	return m.desiredDeployment().Annotations[names.TemplateHashAnnotation]
}

// recordedFailureWait returns the wait for a recorded failure. It is nil once the template has changed, the failed
// daemon works with the template or is isolated, or the user has excluded that daemon.
func (s State) recordedFailureWait() *kit.Wait {
	record := s.failure.record
	if record == nil {
		return nil
	}
	failed := record.Data[failedKey]
	unchanged := s.has(func(m *member) bool {
		return m.Name == record.Data[witnessKey] && m.outdated && m.templateHash() == record.Data[templateKey]
	})
	resolved := s.has(func(m *member) bool {
		if m.Name != failed {
			return false
		}
		works := m.hasDesiredTemplate() && m.back()
		excluded := m.Live != nil && kube.Skipped(m.Live) && !m.Retiring
		return works || excluded || m.isolated
	})
	if !unchanged || resolved {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonNotRecovered, Message: failed + " did not come back with the new pod template", Object: failed, Blocked: true, For: pollBlocked,
		Hint: fmt.Sprintf("fix or revert the spec; if %s failed for another reason, delete ConfigMap %s", failed, record.Name),
	}
}

// planFailureRecord returns the record of a new failure to apply, or a record that no longer holds to delete.
func (s State) planFailureRecord() (toApply, toDelete []kit.Object) {
	if s.failure.meta.Name == "" || s.recordedFailureWait() != nil {
		return nil, nil
	}
	failed := s.where(func(m *member) bool {
		brokenByTemplate := m.awaited() && m.downSinceRestart() && !m.isolated
		staysDown := m.failing() || m.overdue
		return brokenByTemplate && staysDown
	})
	witnesses := s.where(func(m *member) bool { return m.outdated && m.running() })
	switch {
	case len(failed) > 0 && len(witnesses) > 0:
		witness := witnesses[len(witnesses)-1]
		record := &corev1.ConfigMap{
			ObjectMeta: *s.failure.meta.DeepCopy(),
			Data:       map[string]string{failedKey: failed[0].Name, witnessKey: witness.Name, templateKey: witness.templateHash()},
		}
		return []kit.Object{record}, nil
	case s.failure.record != nil:
		return nil, []kit.Object{s.failure.record.DeepCopy()}
	}
	return nil, nil
}

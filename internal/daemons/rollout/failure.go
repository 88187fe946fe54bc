package rollout

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// A daemon that fails with its new template holds the rollout through an annotation on its Deployment.
// That evidence is lost if the daemon is replaced or removed, or its Deployment is deleted, so the failure
// is also recorded in a ConfigMap.
//
// The record must end when the user changes the spec again. The failed daemon's template cannot show that, because the
// daemon may be gone, and every daemon has a template of its own. So the record names another daemon that is still
// outdated, the witness, with the hash of the template that it is yet to get. Another hash means that the spec has changed.

// Keys of Group.FailureRecord.
const (
	failedKey   = "failed"   // the name of the daemon that did not come back
	witnessKey  = "witness"  // the name of the witness
	templateKey = "template" // the hash of the witness's desired template
)

// failure is the state of Group.FailureRecord.
type failure struct {
	// meta has no name if the group keeps no record. record is nil if there is none.
	meta   metav1.ObjectMeta
	record *corev1.ConfigMap
}

// observeFailure reads the failure record, if the group keeps one.
func (s *State) observeFailure(ctx context.Context, group Group) error {
	if group.FailureRecord == "" {
		return nil
	}

	s.failure.meta = metav1.ObjectMeta{
		Namespace: group.Cluster.Namespace, Name: group.FailureRecord, OwnerReferences: []metav1.OwnerReference{pods.Owner(group.Cluster)},
	}
	var err error
	s.failure.record, err = kube.Lookup[corev1.ConfigMap](ctx, group.Cache, client.ObjectKey{Namespace: group.Cluster.Namespace, Name: group.FailureRecord})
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

	// The template is unchanged as long as the witness is still to get the same template as when the failure was recorded.
	failed := record.Data[failedKey]
	unchanged := s.has(func(daemon *member) bool {
		return daemon.Name == record.Data[witnessKey] && daemon.outdated && daemon.templateHash() == record.Data[templateKey]
	})

	// The label do-not-reconcile resolves the failure only if the user has set it. The operator sets it too, when it
	// replaces an OSD.
	resolved := s.has(func(daemon *member) bool {
		if daemon.Name != failed {
			return false
		}
		// A daemon that is back may be due for its next template already, such as one with a new key. A template that the user
		// has written into the Deployment proves nothing.
		works := daemon.back() && (daemon.hasDesiredTemplate() || daemon.asWritten())
		excluded := daemon.Live != nil && kube.Skipped(daemon.Live) && !daemon.Retiring
		return works || excluded || daemon.isolated
	})

	if !unchanged || resolved {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonNotRecovered, Message: failed + " did not come back with the new pod template", Subject: failed,
		Severity: cephv1.Blocked, For: pollBlocked,
		Remedy: advice.Do("fix or revert the spec").
			Then("if %s failed for another reason, let the rollout continue", failed).Kubectl(record.Namespace, "delete configmap %s", record.Name),
	}
}

// planFailureRecord returns the record of a new failure to apply, or a record that no longer holds to delete.
func (s State) planFailureRecord() (toApply, toDelete []kit.Object) {
	if s.failure.meta.Name == "" || s.recordedFailureWait() != nil {
		return nil, nil
	}

	failed := s.where(func(daemon *member) bool {
		brokenByTemplate := daemon.awaited() && daemon.downSinceRestart() && !daemon.isolated
		staysDown := daemon.failing() || daemon.overdue
		return brokenByTemplate && staysDown
	})
	witnesses := s.where(func(m *member) bool { return m.outdated && m.running() })

	switch {
	case len(failed) > 0 && len(witnesses) > 0:
		// The witness must stay outdated while the record is needed, so it is the last daemon in the restart order.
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

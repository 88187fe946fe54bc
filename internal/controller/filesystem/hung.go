package filesystem

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// hungAfter is how long a running MDS may be missing from the FS map, and how old its pod must be before that counts.
const hungAfter = 5 * time.Minute

// planHung restarts hung daemons: those whose pod runs, but that the mons have dropped from the FS map and that do not
// register again. They hold no rank. Kubernetes does not restart them, because their liveness probe does not take the MDS lock
// and passes.
func (s *state) planHung() (plan kit.Plan) {
	for _, id := range s.IDs {
		deployment := s.Deployments[id]
		if deployment == nil || kube.Skipped(deployment) {
			continue
		}

		for i := range s.Pods[id] {
			pod := &s.Pods[id][i]
			_, registered := s.mds[id]
			runs := kube.RolledOut(deployment) && pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil
			if runs && !registered && s.now.Sub(pod.CreationTimestamp.Time) >= hungAfter {
				plan = kit.Join(plan, s.planRestart(id, pod))
			} else if pod.Annotations[names.MDSMissingSinceAnnotation] != "" {
				// The daemon no longer counts as hung, so its timeout starts again if it goes missing again.
				clearTime := kit.Edit("", pod, func(pod *corev1.Pod) { delete(pod.Annotations, names.MDSMissingSinceAnnotation) })
				clearTime.IfExists = true
				plan.Do = append(plan.Do, clearTime)
			}
		}
	}
	return plan
}

// planRestart records when a daemon was first missing from the FS map, and deletes its pod once that is hungAfter ago.
func (s *state) planRestart(id string, pod *corev1.Pod) kit.Plan {
	problem := "mds." + id + " runs but is missing from Ceph's FS map"
	message := fmt.Sprintf("%s, and is restarted after %v", problem, hungAfter)
	plan := kit.Plan{Wait: &kit.Wait{Reason: ReasonMDSNotReady, Message: message, For: pollBlocked}}

	since, err := time.Parse(time.RFC3339, pod.Annotations[names.MDSMissingSinceAnnotation])
	switch {
	case err != nil: // no time is recorded yet
		plan.Do = []kit.Action{kit.Edit("recording that "+problem, pod, func(pod *corev1.Pod) {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, names.MDSMissingSinceAnnotation, s.now.UTC().Format(time.RFC3339))
		})}
	case s.now.Sub(since).Abs() >= hungAfter:
		plan.Do = []kit.Action{kit.Confirmed{Check: sameMap(s.fsmap.Epoch), Then: kit.WithEvent{
			Then:  kit.Delete{Object: pod},
			Event: kit.Event{Warning: true, Reason: "MDSRestarted", Message: problem + "; deleting pod " + pod.Name},
		}}}
	}
	return plan
}

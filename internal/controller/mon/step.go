package mon

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// planStep adds the effects of the planner's next step to result.
func planStep(cl *cephv1.CephCluster, observed Observed, step plan.Action, result *kit.Plan) error {
	switch step.Kind {
	case plan.Nothing:
		return nil

	case plan.Await:
		result.Await(&kit.Wait{Problem: step.Problem, For: pollInterval(observed)})
		if step.Reason == plan.ReasonRestarting || step.Reason == plan.ReasonSoaking {
			result.Wait.For = min(result.Wait.For, time.Second)
		}

	case plan.Place:
		planCanaries(cl, observed, step, result)

	case plan.Expose:
		for _, id := range step.IDs {
			result.Apply = append(result.Apply, desiredService(observed, id))
		}
		if exportsServices(cl) {
			result.Await(&kit.Wait{Reason: "PlacingMon", Message: "mon " + joinIDs(step.IDs) + " has no exported address yet", For: pollInterval(observed),
				Remedy: advice.Do("check spec.network.multiClusterService.clusterID")})
		}

	case plan.Record, plan.RecordJoined, plan.Reserve, plan.RebuildStore:
		return planEndpoints(observed, step, result)

	case plan.RestartPod:
		pod := observed.LostStorePods[step.IDs[0]]
		gone := &corev1.Pod{Name: pod.Name, Namespace: pod.Namespace, UID: pod.UID}
		result.Do = append(result.Do, kit.Confirmed{Check: StoreGone{Mon: step.IDs[0], Pod: pod.Name}, Then: kit.Delete{Object: gone}})
		result.Await(&kit.Wait{Reason: plan.ReasonStoreMissing, Message: "mon " + step.IDs[0] + " is rebuilding its store from the quorum", For: time.Second})

	case plan.Start:
		planStart(observed, step, result)

	case plan.GiveUpMove:
		return planGiveUp(cl, observed, step, result)

	case plan.MarkOut, plan.MarkIn, plan.Vacate, plan.MarkRemoving, plan.CancelRemoval:
		planAnnotations(observed, step, result)

	case plan.Abandon:
		return planAbandon(cl, observed, step, result)

	case plan.RemoveFromMonmap:
		id := step.IDs[0]
		check := KeepsQuorum{Mon: id}
		if m := observed.State.Mons[id]; m.Zone != "" && m.Listed {
			check.Siblings = observed.State.Siblings(id)
		}
		result.Do = append(result.Do, kit.Confirmed{Check: check, Then: cephmon.Remove(id)})

	case plan.SetTiebreaker:
		result.Do = append(result.Do, cephmon.SetTiebreaker(step.IDs[0]))
		result.Events = append(result.Events, kit.Event{
			Reason: "TiebreakerReplaced", Message: "mon " + step.IDs[0] + " is the tiebreaker instead of mon " + observed.State.Tiebreaker,
		})

	case plan.Delete:
		planDeletion(cl, observed, step, result)

	default:
		return fmt.Errorf("carrying out %s: no such step", step)
	}
	return nil
}

// planCanaries creates the canary pods that find nodes for new mons, with their PVCs and Services.
func planCanaries(cl *cephv1.CephCluster, observed Observed, step plan.Action, result *kit.Plan) {
	for _, id := range step.IDs {
		mon := observed.monSpec(cl, id)
		user := observed.podSettings(cl, id)
		if mon.Claim != nil {
			// Create the PVC first. The canary completes this step, so a crash after it would
			// leave the PVC uncreated.
			result.Do = append(result.Do, kit.Create{Object: desiredPVC(observed.Cluster, mon, user)}, kit.Create{Object: canaryPod(observed.Cluster, mon, user)})
		} else {
			result.Create = append(result.Create, canaryPod(observed.Cluster, mon, user))
		}

		// Allocate the address now, since it does not depend on the node.
		if !observed.State.Spec.HostNetwork {
			result.Apply = append(result.Apply, desiredService(observed, id))
		}
	}

	result.Await(&kit.Wait{Reason: "PlacingMon", Message: "finding nodes for mon " + joinIDs(step.IDs), For: pollInterval(observed)})
}

// planAbandon deletes canaries, and the Services and PVCs that were prepared for mons that never started. It may also give up the
// reserved ID: a PVC or an exported address can outlast its deletion, so the next mon must not get the same name.
func planAbandon(cl *cephv1.CephCluster, observed Observed, step plan.Action, result *kit.Plan) error {
	list := observed.State.List
	deletesEmptyPVC := false
	for _, id := range step.IDs {
		mon := observed.State.Mons[id]
		meta := metav1.ObjectMeta{Name: spec.Name(id), Namespace: cl.Namespace}

		// A PVC is deleted only if it cannot hold a store. Either readPVCs has found it empty, or the mon has never started: its
		// canary shows that it was only being placed, and the quorum shows that the endpoints, which do not list it, are current.
		// A mon of which only the Service is left may have a store on its PVC.
		neverStarted := !mon.Listed && mon.Canary.Exists && observed.State.Quorum
		if pvc := observed.EmptyPVCs[id]; !mon.Listed && pvc != nil {
			result.Delete = append(result.Delete, pvc)
			deletesEmptyPVC = true
		} else if specUsesPVCs(cl) && neverStarted {
			result.Delete = append(result.Delete, &corev1.PersistentVolumeClaim{ObjectMeta: meta})
		}

		if !mon.Listed {
			result.Delete = append(result.Delete, &corev1.Service{ObjectMeta: meta})
		}
		result.Delete = append(result.Delete, &corev1.Pod{Name: spec.CanaryName(id), Namespace: cl.Namespace})
	}

	mayLeaveLeftovers := specUsesPVCs(cl) || deletesEmptyPVC || exportsServices(cl)
	if !slices.Contains(step.IDs, list.Placing) || !mayLeaveLeftovers {
		return nil
	}

	list.Placing = "" // the next mon reserves a new ID
	step.List = &list
	return planEndpoints(observed, step, result)
}

// planEndpoints plans writing step.List to the endpoints ConfigMap and Secret, in place of the versions that steadyObjects has built.
func planEndpoints(observed Observed, step plan.Action, result *kit.Plan) error {
	cm, secret, err := spec.EndpointObjects(observed.Cluster, observed.withExternalMons(*step.List), observed.Stored.CSI)
	if err != nil {
		return err
	}

	result.Apply = append(withoutObjects(result.Apply, cm.Name, secret.Name), secret)

	// Optimistic locking: a concurrent change forces a re-read.
	cm.ResourceVersion = observed.Stored.ListVersion

	switch {
	case step.Kind == plan.RebuildStore:
		// This write allows a mon to start with an empty store, so it runs only after a live check.
		id := step.IDs[0]
		result.Do = append(result.Do,
			kit.Confirmed{Check: StoreGone{Mon: id, Pod: observed.LostStorePods[id].Name, Rebuild: true}, Then: kit.Apply{Object: cm}})
		if observed.State.Mons[id].StoreCorrupt {
			step.Message += ", and is set aside as backup-<time> in the mon's data directory"
		}
		result.Events = append(result.Events, kit.Event{
			Warning: true, Reason: "MonStoreRecreated",
			Message: step.Message + "; it is being rebuilt from the quorum, which does not depend on it",
		})
		result.Await(&kit.Wait{Reason: plan.ReasonStoreMissing, Message: step.Message + "; it is being rebuilt from the quorum", For: time.Second})
	case observed.Stored.HasEndpoints:
		result.Apply = append(result.Apply, cm)
	default:
		result.Create = append(result.Create, cm)
	}
	return nil
}

// pollInterval returns the polling interval while mons start or join. Quorum forms within a second and
// triggers no Kubernetes event.
func pollInterval(observed Observed) time.Duration {
	if observed.OutOfQuorum == 0 && observed.State.Quorum {
		return observed.State.Spec.CheckInterval
	}
	for _, d := range observed.Deployments {
		if observed.Now.Sub(d.CreationTimestamp.Time) < 2*time.Minute {
			return 500 * time.Millisecond
		}
	}
	return min(observed.State.Spec.CheckInterval, 15*time.Second)
}

// planStart creates the mons' Deployments, or scales them up.
func planStart(observed Observed, step plan.Action, result *kit.Plan) {
	for _, id := range step.IDs {
		deployment := observed.Rollout.Unchanged(namePrefix + id)
		deployment.Spec.Replicas = new(int32(1))

		// A mon that gets its node back also gets a new timeout, or it would be failed over before it has started.
		if !observed.State.Mons[id].VacatedAt.IsZero() && observed.State.List.HasJoined(id) {
			delete(deployment.Annotations, names.MonOutSinceAnnotation)
		}
		delete(deployment.Annotations, names.MonStoppedForFailoverAnnotation)

		result.Apply = append(withoutObjects(result.Apply, deployment.Name), deployment)
	}
	result.Await(&kit.Wait{Reason: "MonStarting", Message: "waiting for mon " + joinIDs(step.IDs) + " to start", For: 500 * time.Millisecond})
}

// stateAnnotations hold the state of a mon on its Deployment.
var stateAnnotations = []string{names.MonRemovingAnnotation, names.MonOutSinceAnnotation, names.MonStoppedForFailoverAnnotation}

// planAnnotations updates the state annotations of Deployments without changing their templates.
func planAnnotations(observed Observed, step plan.Action, result *kit.Plan) {
	for _, id := range step.IDs {
		if observed.Deployments[id] == nil {
			continue
		}

		deployment := observed.Rollout.Unchanged(namePrefix + id)
		now := observed.Now.UTC().Format(time.RFC3339)
		switch step.Kind {
		case plan.MarkOut:
			deployment.Annotations[names.MonOutSinceAnnotation] = now
		case plan.MarkIn:
			delete(deployment.Annotations, names.MonOutSinceAnnotation)
			delete(deployment.Annotations, names.MonStoppedForFailoverAnnotation)
		case plan.Vacate:
			deployment.Annotations[names.MonStoppedForFailoverAnnotation] = now
			deployment.Spec.Replicas = new(int32(0))
		case plan.MarkRemoving:
			deployment.Annotations[names.MonRemovingAnnotation] = now
		case plan.CancelRemoval:
			delete(deployment.Annotations, names.MonRemovingAnnotation)
		}
		result.Apply = append(withoutObjects(result.Apply, deployment.Name), deployment)

		// Server-side apply removes only the fields that the operator owns. After a restore by another tool, that tool owns the
		// annotation, and this step would be repeated forever instead of any other. So a patch removes the annotation too.
		if step.Kind == plan.MarkIn || step.Kind == plan.CancelRemoval {
			patch := kit.Edit("clearing the state of mon "+id, observed.Deployments[id], func(to *appsv1.Deployment) {
				maps.DeleteFunc(to.Annotations, func(key, _ string) bool {
					return slices.Contains(stateAnnotations, key) && deployment.Annotations[key] == ""
				})
			})
			patch.Unconditional = true
			patch.IfExists = true
			result.Do = append(result.Do, patch)
		}
	}

	if step.Kind == plan.MarkRemoving {
		result.Events = append(result.Events, kit.Event{Reason: "MonRemoving", Message: "mon " + joinIDs(step.IDs) + " is being removed"})
	}
}

// planDeletion deletes the objects of a mon that has left the monmap and the endpoints. The Deployment
// goes last because it tracks the pending removal.
func planDeletion(cl *cephv1.CephCluster, observed Observed, step plan.Action, result *kit.Plan) {
	for _, id := range step.IDs {
		meta := metav1.ObjectMeta{Name: spec.Name(id), Namespace: cl.Namespace}
		if observed.monSpec(cl, id).Claim != nil {
			result.Delete = append(result.Delete, &corev1.PersistentVolumeClaim{ObjectMeta: meta})
		}
		result.Delete = append(result.Delete, &corev1.Service{ObjectMeta: meta}, &appsv1.Deployment{ObjectMeta: meta})
	}
}

// withoutObjects drops the named ConfigMaps, Secrets and Deployments so that only the step's version is
// applied. Other kinds with the same name are kept.
func withoutObjects(objs []kit.Object, names ...string) []kit.Object {
	return slices.DeleteFunc(slices.Clone(objs), func(o kit.Object) bool {
		switch o.(type) {
		case *corev1.ConfigMap, *corev1.Secret, *appsv1.Deployment:
			return slices.Contains(names, o.GetName())
		}
		return false
	})
}

func joinIDs(ids []string) string { return strings.Join(ids, ", ") }

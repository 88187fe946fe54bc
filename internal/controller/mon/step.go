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
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// planStep adds the effects of the planner's next step to p.
func planStep(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) error {
	switch a.Kind {
	case plan.Nothing:
		return nil
	case plan.Await:
		p.Await(&kit.Wait{Reason: a.Reason, Message: a.Message, Hint: a.Hint, Blocked: a.Blocked, For: pollInterval(observed)})
		if a.Reason == plan.ReasonRestarting || a.Reason == plan.ReasonSoaking {
			p.Wait.For = min(p.Wait.For, time.Second)
		}
	case plan.Place:
		planCanaries(cl, observed, a, p)
	case plan.Expose:
		for _, id := range a.IDs {
			p.Apply = append(p.Apply, desiredService(observed, id))
		}
		if exportsServices(cl) {
			p.Await(&kit.Wait{Reason: "PlacingMon", Message: "mon " + joinIDs(a.IDs) + " has no exported address yet", For: pollInterval(observed),
				Hint: "check spec.network.multiClusterService.clusterID and status.components.network"})
		}
	case plan.Record, plan.RecordJoined, plan.Reserve, plan.RebuildStore:
		return planEndpoints(observed, a, p)
	case plan.RestartPod:
		pod := observed.LostStorePods[a.IDs[0]]
		gone := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace, UID: pod.UID}}
		p.Do = append(p.Do, kit.Confirmed{Check: StoreGone{Mon: a.IDs[0], Pod: pod.Name}, Then: kit.Delete{Object: gone}})
		p.Await(&kit.Wait{Reason: plan.ReasonStoreMissing, Message: "mon " + a.IDs[0] + " is rebuilding its store from the quorum", For: time.Second})
	case plan.Start:
		planStart(observed, a, p)
	case plan.GiveUpMove:
		return planGiveUp(cl, observed, a, p)
	case plan.MarkOut, plan.MarkIn, plan.Vacate, plan.MarkRemoving, plan.CancelRemoval:
		planAnnotations(observed, a, p)
	case plan.Abandon:
		return planAbandon(cl, observed, a, p)
	case plan.RemoveFromMonmap:
		id := a.IDs[0]
		check := KeepsQuorum{Mon: id}
		if m := observed.State.Mons[id]; m.Zone != "" && m.Listed {
			check.Siblings = observed.State.Siblings(id)
		}
		p.Do = append(p.Do, kit.Confirmed{Check: check, Then: cephmon.Remove(id)})
	case plan.SetTiebreaker:
		p.Do = append(p.Do, cephmon.SetTiebreaker(a.IDs[0]))
		p.Events = append(p.Events, kit.Event{
			Reason: "TiebreakerReplaced", Message: "mon " + a.IDs[0] + " is the tiebreaker instead of mon " + observed.State.Tiebreaker,
		})
	case plan.Delete:
		planDeletion(cl, observed, a, p)
	default:
		return fmt.Errorf("carrying out %s: no such step", a)
	}
	return nil
}

// planCanaries creates the canary pods that find nodes for new mons, with their PVCs and Services.
func planCanaries(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		m := observed.monSpec(cl, id)
		user := observed.podSettings(cl, id)
		if m.Claim != nil {
			// Create the PVC first. The canary completes this step, so a crash after it would
			// leave the PVC uncreated.
			p.Do = append(p.Do, kit.Create{Object: desiredPVC(observed.Cluster, m, user)}, kit.Create{Object: canaryPod(observed.Cluster, m, user)})
		} else {
			p.Create = append(p.Create, canaryPod(observed.Cluster, m, user))
		}
		// Allocate the address now, since it does not depend on the node.
		if !observed.State.Spec.HostNetwork {
			p.Apply = append(p.Apply, desiredService(observed, id))
		}
	}
	p.Await(&kit.Wait{Reason: "PlacingMon", Message: "finding nodes for mon " + joinIDs(a.IDs), For: pollInterval(observed)})
}

// planAbandon deletes canaries, and what else was prepared for mons that never started. A PVC or an
// exported address can outlast its deletion, so the next mon must not get the same name.
func planAbandon(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) error {
	list := observed.State.List
	deletesEmptyPVC := false
	for _, id := range a.IDs {
		m := observed.State.Mons[id]
		meta := metav1.ObjectMeta{Name: spec.Name(id), Namespace: cl.Namespace}
		// A canary shows that the mon was only being placed, and the quorum that the list of mons is current.
		// A mon of which only the Service is left may have a store on its PVC.
		neverStarted := !m.Listed && m.Canary.Exists && observed.State.Quorum
		if pvc := observed.EmptyPVCs[id]; !m.Listed && pvc != nil {
			p.Delete = append(p.Delete, pvc)
			deletesEmptyPVC = true
		} else if specUsesPVCs(cl) && neverStarted {
			p.Delete = append(p.Delete, &corev1.PersistentVolumeClaim{ObjectMeta: meta})
		}
		if !m.Listed {
			p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: meta})
		}
		p.Delete = append(p.Delete, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: spec.CanaryName(id), Namespace: cl.Namespace}})
	}
	mayLeaveLeftovers := specUsesPVCs(cl) || deletesEmptyPVC || exportsServices(cl)
	if !slices.Contains(a.IDs, list.Placing) || !mayLeaveLeftovers {
		return nil
	}
	list.Placing = "" // the next mon reserves a new ID
	a.List = &list
	return planEndpoints(observed, a, p)
}

// planEndpoints plans writing a step's mon endpoints.
func planEndpoints(observed Observed, a plan.Action, p *kit.Plan) error {
	cm, secret, err := spec.EndpointObjects(observed.Cluster, observed.withExternalMons(*a.List), observed.Stored.CSI)
	if err != nil {
		return err
	}
	p.Apply = append(withoutObjects(p.Apply, cm.Name, secret.Name), secret)
	// Optimistic locking: a concurrent change forces a re-read.
	cm.ResourceVersion = observed.Stored.ListVersion
	switch {
	case a.Kind == plan.RebuildStore:
		id := a.IDs[0]
		p.Do = append(p.Do,
			kit.Confirmed{Check: StoreGone{Mon: id, Pod: observed.LostStorePods[id].Name, Rebuild: true}, Then: kit.Apply{Object: cm}})
		if observed.State.Mons[id].StoreCorrupt {
			a.Message += ", and is set aside as backup-<time> in the mon's data directory"
		}
		p.Events = append(p.Events, kit.Event{Warning: true, Reason: "MonStoreRecreated", Message: a.Message + "; it is being rebuilt from the quorum, " +
			"which does not depend on it"})
		p.Await(&kit.Wait{Reason: plan.ReasonStoreMissing, Message: a.Message + "; it is being rebuilt from the quorum", For: time.Second})
	case observed.Stored.HasEndpoints:
		p.Apply = append(p.Apply, cm)
	default:
		p.Create = append(p.Create, cm)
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
func planStart(observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		d := observed.Rollout.Unchanged(namePrefix + id)
		d.Spec.Replicas = ptr.To[int32](1)
		// A mon that gets its node back also gets a new timeout, or it would be failed over before it has started.
		if !observed.State.Mons[id].VacatedAt.IsZero() && observed.State.List.HasJoined(id) {
			delete(d.Annotations, names.MonOutSinceAnnotation)
		}
		delete(d.Annotations, names.MonStoppedForFailoverAnnotation)
		p.Apply = append(withoutObjects(p.Apply, d.Name), d)
	}
	p.Await(&kit.Wait{Reason: "MonStarting", Message: "waiting for mon " + joinIDs(a.IDs) + " to start", For: 500 * time.Millisecond})
}

// stateAnnotations hold the state of a mon on its Deployment.
var stateAnnotations = []string{names.MonRemovingAnnotation, names.MonOutSinceAnnotation, names.MonStoppedForFailoverAnnotation}

// planAnnotations updates the state annotations of Deployments without changing their templates.
func planAnnotations(observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		if observed.Deployments[id] == nil {
			continue
		}
		d := observed.Rollout.Unchanged(namePrefix + id)
		now := observed.Now.UTC().Format(time.RFC3339)
		switch a.Kind {
		case plan.MarkOut:
			d.Annotations[names.MonOutSinceAnnotation] = now
		case plan.MarkIn:
			delete(d.Annotations, names.MonOutSinceAnnotation)
			delete(d.Annotations, names.MonStoppedForFailoverAnnotation)
		case plan.Vacate:
			d.Annotations[names.MonStoppedForFailoverAnnotation] = now
			d.Spec.Replicas = ptr.To[int32](0)
		case plan.MarkRemoving:
			d.Annotations[names.MonRemovingAnnotation] = now
		case plan.CancelRemoval:
			delete(d.Annotations, names.MonRemovingAnnotation)
		}
		p.Apply = append(withoutObjects(p.Apply, d.Name), d)

		// An apply removes only what the operator owns. After a restore by another tool, that tool owns the annotation, and
		// this step would be repeated forever instead of any other.
		if live := observed.Deployments[id]; a.Kind == plan.MarkIn || a.Kind == plan.CancelRemoval {
			patch := kit.Edit("clearing the state of mon "+id, live, func(to *appsv1.Deployment) {
				maps.DeleteFunc(to.Annotations, func(key, _ string) bool { return slices.Contains(stateAnnotations, key) && d.Annotations[key] == "" })
			})
			patch.Unconditional = true
			patch.IfExists = true
			p.Do = append(p.Do, patch)
		}
	}
	if a.Kind == plan.MarkRemoving {
		p.Events = append(p.Events, kit.Event{Reason: "MonRemoving", Message: "mon " + joinIDs(a.IDs) + " is being removed"})
	}
}

// planDeletion deletes the objects of a mon that has left the monmap and the endpoints. The Deployment
// goes last because it tracks the pending removal.
func planDeletion(cl *cephv1.CephCluster, observed Observed, a plan.Action, p *kit.Plan) {
	for _, id := range a.IDs {
		meta := metav1.ObjectMeta{Name: spec.Name(id), Namespace: cl.Namespace}
		if observed.monSpec(cl, id).Claim != nil {
			p.Delete = append(p.Delete, &corev1.PersistentVolumeClaim{ObjectMeta: meta})
		}
		p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: meta}, &appsv1.Deployment{ObjectMeta: meta})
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

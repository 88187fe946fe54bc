// Package observe builds the plan.State of one OSD's replacement from its Deployment, node report,
// Jobs, siblings and Ceph, along with the objects needed to execute the next step.
//
// It is read-only and does not choose the step. Failed reads are recorded in the state.
package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reserved"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Observed holds one reconcile's observations of one OSD.
type Observed struct {
	// Deployment is nil if it does not exist or is not involved in a replacement.
	Deployment *appsv1.Deployment
	State      plan.State
	// Now is the time of the reconcile.
	Now time.Time
	// Jobs are read before Ceph is queried, so Ceph's answer includes the effects of every
	// finished Job. JobInputs holds the inputs for a new Job.
	Jobs      jobs.Found
	JobInputs jobs.Inputs
	// Replaced is the node's report of the last attempt; nil if there is none or the attempt had
	// no problem.
	Replaced *wire.Replaced
	// OldPVC and UnusedPVC are the objects that State.PVCs.Old and State.PVCs.Unused name. NewPVC is the data PVC to create.
	OldPVC, NewPVC, UnusedPVC *corev1.PersistentVolumeClaim
	// EndedPods are the pods of an OSD on PVCs that have ended. They keep Kubernetes from deleting OldPVC.
	EndedPods []*corev1.Pod
	// DeadSince is when the OSD began to fail. It is nil unless the length of that failure shows that the OSD is dead.
	DeadSince *time.Time
	// UpFrom is the OSD map epoch in which an OSD with this id last started.
	UpFrom int
	// BudgetClaim holds the objects that must be applied before the OSD is stopped, to take the disruption budget.
	BudgetClaim []kit.Object
	// Recheck is true while kit plans again from live state, just before a step.
	Recheck bool
}

// Collect observes the OSD with the given id. live reads objects that are not cached. Only
// Kubernetes errors are returned.
func Collect(ctx context.Context, live client.Reader, cl *cephv1.CephCluster, snapshot *view.View, id int, deployment *appsv1.Deployment) (Observed, error) {
	gathered := facts{
		ID: id, Namespace: cl.Namespace, Rescan: scan.Rescan(cl), CephAnswered: snapshot.Unreachable == "", Unreachable: snapshot.Unreachable,
		cluster:    &cl.Spec,
		kmsFailing: osdkey.KMSFailing(cl),
	}
	gathered.readDeployment(deployment)

	// The OSD map is empty if Ceph has not answered.
	osd, exists := snapshot.OSDMap.Find(id)
	gathered.Exists = exists
	gathered.Destroyed = osd.Destroyed()
	gathered.New = osd.New()
	gathered.Up = bool(osd.Up)
	gathered.In = bool(osd.In)
	gathered.UUID = osd.UUID
	gathered.Weight = osd.Weight
	gathered.detectRepeatedRequest(deployment)

	observed := Observed{Deployment: deployment, Now: snapshot.Now, Recheck: snapshot.Recheck, UpFrom: osd.UpFrom}
	observed.Jobs = jobs.Of(snapshot.Jobs, id)
	observed.JobInputs = jobs.Inputs{
		Now:        snapshot.Now,
		Cluster:    snapshot.PodInputs,
		Generation: deployment.Generation,
		MonHost:    snapshot.Cluster.List.MonHost(),
		AllowLoop:  snapshot.Settings.AllowLoopDevices,
	}

	gathered.readPods(snapshot, deployment)
	if gathered.Saved != nil && gathered.Saved.Record.Volumes != nil {
		gathered.readPVCs(snapshot, deployment, &observed)
	} else if gathered.Saved != nil {
		gathered.readNode(snapshot, deployment, &observed)
	}

	// If the node is gone, the cleanup ends without wiping its volumes. That cannot be taken back, so the Node is read
	// live.
	if gathered.onlyCleanupLeft() && !kube.NodeReady(snapshot.Nodes[gathered.Saved.Node]) {
		nodeObject, err := kube.Lookup[corev1.Node](ctx, live, client.ObjectKey{Name: gathered.Saved.Node})
		if err != nil {
			return Observed{}, err
		}
		gathered.NodeGone = nodeObject == nil || (kube.NodeUnreachable(nodeObject) && slices.Contains(downtime.GoneNodes(cl), nodeObject.Name))
	}

	// Ceph is queried last, because what has been read so far decides which queries are needed.
	if gathered.CephAnswered {
		if err := gathered.queryCeph(ctx, live, cl, snapshot, deployment); err != nil {
			return Observed{}, err
		}
		gathered.expireCloseJob(observed.Jobs.Close)
	}

	// The consent is usually read along with the queries of Ceph. If those were skipped, it is read here, so that the planner
	// can still drop it or start its time limit.
	unchecked := !gathered.CephAnswered || (gathered.Saved == nil && gathered.Unchecked != "")
	if unchecked {
		gathered.Consent = spec.ConsentOf(deployment.Annotations, id)
	}

	observed.State = gathered.State
	observed.BudgetClaim = gathered.claim
	observed.DeadSince = gathered.deadSince
	return observed, nil
}

// ReadVolumes adds the node's PersistentVolumes to the inputs of a Job that is about to start. They are not cached, so they
// are read only then.
func (o *Observed) ReadVolumes(ctx context.Context, live client.Reader, snapshot *view.View) error {
	state := o.State
	if state.Saved == nil || snapshot.Nodes[state.Saved.Node] == nil {
		return nil
	}

	next := plan.Next(state).Kind
	checksNewDisk := next == plan.StartCloseJob && state.ChecksNewDisk()
	if !checksNewDisk && next != plan.StartPrepareJob && next != plan.StartRebuildJob {
		return nil
	}

	volumes, err := reserved.ReadVolumes(ctx, live, []string{state.Saved.Node}, []corev1.Node{*snapshot.Nodes[state.Saved.Node]})
	o.JobInputs.Volumes = volumes[state.Saved.Node]
	return err
}

// facts is the plan.State under construction, together with intermediate results. Its methods fill in the fields of the
// embedded State, which package plan documents.
type facts struct {
	plan.State
	cluster *cephv1.ClusterSpec
	// kmsFailing is true while the key management service of the cluster fails.
	kmsFailing bool
	// previous is the saved state of the previous replacement, if a new one is requested after
	// handover but before the OSD came up; otherwise nil.
	previous *plan.SavedState
	// claim and deadSince become Observed.BudgetClaim and Observed.DeadSince.
	claim     []kit.Object
	deadSince *time.Time
	// prepareAge is the time since the prepare Job finished.
	prepareAge time.Duration
}

// detectRepeatedRequest treats a request as new if it was made after the handover, but before the new OSD
// is up and in. Otherwise an OSD whose new disk fails before it boots would stay in Starting forever.
func (s *facts) detectRepeatedRequest(deployment *appsv1.Deployment) {
	if s.Saved == nil || s.Saved.Replaced == "" || !s.CephAnswered {
		return
	}

	onNewDisk := s.Exists && !s.Destroyed && s.UUID == s.Saved.Replaced
	inService := s.Up && s.In
	if !onNewDisk || inService {
		return
	}

	if requests := spec.Requests(deployment.Annotations); len(requests) > 0 {
		s.previous = s.Saved
		s.Saved = nil
		s.Requested = true
		s.Operation = requests[0]
	}
}

// onlyCleanupLeft reports whether an abandoned or removed OSD has left the OSD map. It is false
// without a saved state.
func (s *facts) onlyCleanupLeft() bool {
	if s.Saved == nil || !s.CephAnswered {
		return false
	}
	abandoned := s.Abandon == plan.ConfirmedAbandon && !s.Exists
	removed := s.Operation == spec.Remove && s.UUID != s.Saved.UUID
	return abandoned || removed
}

// readDeployment reads the Deployment's annotations and labels.
func (s *facts) readDeployment(deployment *appsv1.Deployment) {
	_, s.InProgress = deployment.Annotations[names.ReplaceInProgressAnnotation]
	_, s.ReadyForSwap = deployment.Annotations[names.ReadyForSwapAnnotation]
	s.DoNotReconcile = kube.Skipped(deployment)
	s.Hold = kit.HoldDestruction(deployment)
	s.RefusedText = deployment.Annotations[names.ReplaceRefusedAnnotation]
	s.Replicas = ptr.Deref(deployment.Spec.Replicas, 1)

	saved, err := savedStateOf(deployment, s.ID)
	if err != nil {
		s.SavedProblem = err.Error()
	}
	s.Saved = saved

	// The saved operation wins over the annotations, so that a second request cannot change an operation that has begun.
	requests := spec.Requests(deployment.Annotations)
	if s.Saved != nil {
		s.Operation = s.Saved.Operation
	} else if len(requests) > 0 && !s.ReadyForSwap {
		s.Operation = requests[0]
	}

	// Before acceptance, any value counts as a request, so that a wrong one gets a refusal. After acceptance, any value
	// but the confirmation cancels the request.
	s.Requested = len(requests) > 0
	if s.Saved != nil && s.Saved.Set != nil {
		s.Requested = s.Saved.Set.Kind.Requested(deployment.Annotations, s.ID)
	} else if s.Saved != nil {
		s.Requested = s.Operation.Requested(deployment, s.ID, s.cluster)
	}

	// A request that the operator has made for a dead OSD holds only while the OSD is dead. One that followed from a swap also
	// ends when spec.storage.replaceSwappedDisks is unset.
	s.OnlyIfDead = spec.Replace.Automatic(deployment)
	if s.Operation == spec.Remove {
		s.OnlyIfDead = deployment.Annotations[names.RemoveAnnotation] == spec.AutoRemove
	}
	if s.Operation == spec.Replace && spec.SwapRevoked(deployment, s.cluster) {
		s.Requested = false
	}

	s.PodReady = deployment.Status.ReadyReplicas > 0
	if value, ok := deployment.Annotations[names.ReplaceAbandonAnnotation]; ok {
		s.Abandon = plan.WrongAbandon
		if value == spec.AbandonConfirmation(s.ID) {
			s.Abandon = plan.ConfirmedAbandon
		}
	}
}

// savedStateOf returns the saved state of a replacement that is in progress, or else of one that has been
// handed over. It returns nil if there is neither, and with any error.
func savedStateOf(deployment *appsv1.Deployment, id int) (*plan.SavedState, error) {
	inProgress, err := plan.ParseSavedState(deployment.Annotations[names.ReplacementStateAnnotation], id)
	if err != nil {
		return nil, err
	}
	if inProgress != nil || spec.Replacing(deployment.Annotations) {
		return inProgress, nil
	}

	handedOver, err := plan.ParseSavedState(deployment.Annotations[names.ReplacedAnnotation], id)
	if err != nil {
		return nil, err
	}
	if handedOver != nil && handedOver.Replaced == "" {
		return nil, errors.New("reading the saved replacement state: it has no new uuid")
	}
	return handedOver, nil
}

// readPods lists all pods that may run the OSD, regardless of owner.
func (s *facts) readPods(snapshot *view.View, deployment *appsv1.Deployment) {
	for _, pod := range snapshot.PodsOf(s.ID) {
		s.Pods = append(s.Pods, pod.Name)
		s.StuckPod = cmp.Or(s.StuckPod, whyStuck(&pod, snapshot, deployment))
	}

	slices.Sort(s.Pods)
}

// terminationOverdue is how long after the end of its grace period a pod counts as stuck.
const terminationOverdue = time.Minute

// whyStuck returns why a pod does not end once the OSD's Deployment is scaled down, or nil if it ends by itself.
func whyStuck(pod *corev1.Pod, snapshot *view.View, deployment *appsv1.Deployment) *cephv1.Problem {
	node := pod.Spec.NodeName
	switch {
	case pod.DeletionTimestamp == nil && kube.BelongsTo(pod, deployment):
		return nil
	case pod.DeletionTimestamp == nil:
		return &cephv1.Problem{
			Message: fmt.Sprintf("pod %s has the OSD's label but does not belong to Deployment %s", pod.Name, deployment.Name),
			Remedy:  advice.Do("delete that pod and whatever created it"),
		}
	case node != "" && !kube.NodeReady(snapshot.Nodes[node]):
		return &cephv1.Problem{
			Message: "node " + node + " is unreachable, so the pod may still be running",
			Remedy: advice.Do("switch the node off and taint it with node.kubernetes.io/out-of-service, or bring it back").
				Then("if it is gone for good, remove it").Plugin(pod.Namespace, "node remove %s", node),
		}
	case snapshot.Now.Sub(pod.DeletionTimestamp.Time) > terminationOverdue:
		return &cephv1.Problem{Message: fmt.Sprintf("pod %s on node %s should have terminated", pod.Name, node), Remedy: spec.StalledRemedy}
	}
	return nil
}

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
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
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
	// OldPVC is State.PVCs.Old, NewPVC the data PVC to create, and UnusedPVC is State.PVCs.Unused.
	OldPVC, NewPVC, UnusedPVC *corev1.PersistentVolumeClaim
	// EndedPods are the pods of an OSD on PVCs that have ended. They keep Kubernetes from deleting OldPVC.
	EndedPods []*corev1.Pod
	// DeadSince is the Since of the OSD's view.Failure, and UpFrom the OSD map epoch in which its id last started.
	DeadSince *time.Time
	UpFrom    int
	// BudgetClaim takes the disruption budget for stopping the OSD.
	BudgetClaim []kit.Object
	// Recheck is that of view.View.
	Recheck bool
}

// Collect observes the OSD with the given id. live reads objects that are not cached. Only
// Kubernetes errors are returned.
func Collect(ctx context.Context, live client.Reader, cl *cephv1.CephCluster, v *view.View, id int, d *appsv1.Deployment) (Observed, error) {
	s := facts{
		State:      plan.State{ID: id, CephAnswered: v.Unreachable == "", Unreachable: v.Unreachable},
		cluster:    &cl.Spec,
		kmsFailing: osdkey.KMSFailing(cl),
	}
	s.readDeployment(d)
	osd, exists := v.OSDMap.Find(id)
	if s.CephAnswered {
		s.Exists = exists
		s.Destroyed = osd.Destroyed()
		s.New = osd.New()
		s.Up = bool(osd.Up)
		s.In = bool(osd.In)
		s.UUID = osd.UUID
		s.Weight = osd.Weight
	}
	s.detectRepeatedRequest(d)

	observed := Observed{Deployment: d, Now: v.Now, Recheck: v.Recheck, UpFrom: osd.UpFrom}
	node := ""
	if s.Saved != nil {
		node = s.Saved.Node
	}
	observed.Jobs = jobs.Of(v.Jobs, id, node)
	observed.JobInputs = jobs.Inputs{
		Now: v.Now, Cluster: v.PodInputs, Generation: d.Generation, MonHost: v.Cluster.List.MonHost(), AllowLoop: v.Settings.AllowLoopDevices,
	}

	s.readPods(v, d)
	if s.Saved != nil && s.Saved.Record.Volumes != nil {
		s.readPVCs(v, d, &observed)
	} else if s.Saved != nil {
		s.readNode(v, d, &observed)
	}

	// If the node is gone, the cleanup ends without wiping its volumes. That cannot be taken back, so the Node is read
	// live.
	if s.onlyCleanupLeft() && !nodeReady(v, s.Saved.Node) {
		n, err := kube.Lookup[corev1.Node](ctx, live, client.ObjectKey{Name: s.Saved.Node})
		if err != nil {
			return Observed{}, err
		}
		s.NodeGone = n == nil || (kube.NodeUnreachable(n) && slices.Contains(downtime.GoneNodes(cl), n.Name))
	}

	// Ceph is queried last, because what has been read so far decides which queries are needed.
	if s.CephAnswered {
		if err := s.queryCeph(ctx, live, cl, v, d); err != nil {
			return Observed{}, err
		}
		s.expireCloseJob(observed.Jobs.Close)
	}

	// The consent of a request that cannot be checked has to end too.
	if !s.CephAnswered || (s.Saved == nil && s.Unchecked != "") {
		s.Consent = spec.ConsentOf(d.Annotations, id)
	}

	observed.State = s.State
	observed.BudgetClaim = s.claim
	observed.DeadSince = s.deadSince
	return observed, nil
}

// ReadVolumes adds the node's PersistentVolumes to the inputs of a Job that is about to start. They are not cached, so they
// are read only then.
func (o *Observed) ReadVolumes(ctx context.Context, live client.Reader, v *view.View) error {
	s := o.State
	if s.Saved == nil || v.Nodes[s.Saved.Node] == nil {
		return nil
	}
	next := plan.Next(s).Kind
	checks := next == plan.StartCloseJob && s.ChecksNewDisk()
	if !checks && next != plan.StartPrepareJob && next != plan.StartRebuildJob {
		return nil
	}

	volumes, err := reserved.ReadVolumes(ctx, live, []string{s.Saved.Node}, []corev1.Node{*v.Nodes[s.Saved.Node]})
	o.JobInputs.Volumes = volumes[s.Saved.Node]
	return err
}

// facts is the state under construction.
type facts struct {
	plan.State
	cluster    *cephv1.ClusterSpec
	kmsFailing bool
	// previous is the saved state of the previous replacement, if a new one is requested after
	// handover but before the OSD came up; otherwise nil.
	previous  *plan.SavedState
	claim     []kit.Object
	deadSince *time.Time
	// prepareAge is the time since the prepare Job finished.
	prepareAge time.Duration
}

// detectRepeatedRequest treats a request as new if it was made after the handover, but before the new OSD
// is up and in. Otherwise an OSD whose new disk fails before it boots would stay in Starting forever.
func (s *facts) detectRepeatedRequest(d *appsv1.Deployment) {
	if s.Saved == nil || s.Saved.Replaced == "" || !s.CephAnswered {
		return
	}

	onNewDisk := s.Exists && !s.Destroyed && s.UUID == s.Saved.Replaced
	inService := s.Up && s.In
	if !onNewDisk || inService {
		return
	}

	if requests := spec.Requests(d.Annotations); len(requests) > 0 {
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

// readDeployment reads d's annotations and labels.
func (s *facts) readDeployment(d *appsv1.Deployment) {
	_, s.InProgress = d.Annotations[names.ReplaceInProgressAnnotation]
	_, s.ReadyForSwap = d.Annotations[names.ReadyForSwapAnnotation]
	s.DoNotReconcile = kube.Skipped(d)
	s.RefusedText = d.Annotations[names.ReplaceRefusedAnnotation]
	s.Replicas = 1
	if d.Spec.Replicas != nil {
		s.Replicas = *d.Spec.Replicas
	}

	saved, err := savedStateOf(d, s.ID)
	if err != nil {
		s.SavedProblem = err.Error()
	}
	s.Saved = saved

	// The saved operation wins over the annotations, so that a second request cannot change an operation that has begun.
	requests := spec.Requests(d.Annotations)
	if s.Saved != nil {
		s.Operation = s.Saved.Operation
	} else if len(requests) > 0 && !s.ReadyForSwap {
		s.Operation = requests[0]
	}

	// Before acceptance, any value counts as a request, so that a wrong one gets a refusal. After acceptance, any value
	// but the confirmation cancels the request.
	s.Requested = len(requests) > 0
	if s.Saved != nil && s.Saved.Set != nil {
		s.Requested = s.Saved.Set.Kind.Requested(d.Annotations, s.ID)
	} else if s.Saved != nil {
		s.Requested = s.Operation.Requested(d, s.ID, s.cluster)
	}

	s.OnlyIfDead = spec.Replace.Automatic(d)
	if s.Operation == spec.Remove {
		s.OnlyIfDead = d.Annotations[names.RemoveAnnotation] == spec.AutoRemove
	}
	if s.Operation == spec.Replace && spec.SwapRevoked(d, s.cluster) {
		s.Requested = false
	}

	s.PodReady = d.Status.ReadyReplicas > 0
	if v, ok := d.Annotations[names.ReplaceAbandonAnnotation]; ok {
		s.Abandon = plan.WrongAbandon
		if v == spec.AbandonConfirmation(s.ID) {
			s.Abandon = plan.ConfirmedAbandon
		}
	}
}

// savedStateOf returns the saved state of a replacement that is in progress, or else of one that has been
// handed over. It returns nil if there is neither, and with any error.
func savedStateOf(d *appsv1.Deployment, id int) (*plan.SavedState, error) {
	inProgress, err := plan.ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], id)
	if err != nil {
		return nil, err
	}
	if inProgress != nil || spec.Replacing(d.Annotations) {
		return inProgress, nil
	}

	handedOver, err := plan.ParseSavedState(d.Annotations[names.ReplacedAnnotation], id)
	if err != nil {
		return nil, err
	}
	if handedOver != nil && handedOver.Replaced == "" {
		return nil, errors.New("reading the saved replacement state: it has no new uuid")
	}
	return handedOver, nil
}

// readPods lists all pods that may run the OSD, regardless of owner.
func (s *facts) readPods(v *view.View, d *appsv1.Deployment) {
	for _, p := range v.PodsOf(s.ID) {
		s.Pods = append(s.Pods, p.Name)
		s.PodsHint = cmp.Or(s.PodsHint, stepThatEnds(&p, v, d))
	}

	slices.Sort(s.Pods)
}

// terminationOverdue is how long after the end of its grace period a pod counts as stuck.
const terminationOverdue = time.Minute

// stepThatEnds returns what the user must do for a pod to end once the OSD's Deployment d is scaled down, or "" if it
// ends by itself.
func stepThatEnds(p *corev1.Pod, v *view.View, d *appsv1.Deployment) string {
	switch {
	case p.DeletionTimestamp == nil && kube.BelongsTo(p, d):
		return ""
	case p.DeletionTimestamp == nil:
		return fmt.Sprintf("pod %s has the OSD's label but does not belong to Deployment %s: delete that pod and whatever created it", p.Name, d.Name)
	case p.Spec.NodeName != "" && !nodeReady(v, p.Spec.NodeName):
		return fmt.Sprintf("node %s is unreachable, so the pod may still be running: "+
			"switch the node off and taint it with node.kubernetes.io/out-of-service, or bring it back; "+
			"if it is gone for good, run kubectl castellan node remove %[1]s", p.Spec.NodeName)
	case v.Now.Sub(p.DeletionTimestamp.Time) > terminationOverdue:
		return fmt.Sprintf("pod %s on node %s should have terminated; %s", p.Name, p.Spec.NodeName, spec.StalledRemedy)
	}
	return ""
}

func nodeReady(v *view.View, name string) bool {
	n := v.Nodes[name]
	return n != nil && kube.NodeReady(n)
}

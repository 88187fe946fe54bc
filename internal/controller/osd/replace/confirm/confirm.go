// Package confirm checks the preconditions of a replacement step against the API server and Ceph
// immediately before the step runs.
//
// It never uses the cache or earlier observations. Anything unknown results in an error or a wait.
package confirm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Precondition is the live check before a step that is irreversible or that the user can still
// cancel: the request must still be valid and the step's requirements met.
type Still struct {
	// For is the step.
	For       plan.Kind
	ID        int
	UUID      string
	Namespace string
	Name      string
	UID       types.UID
	// Encrypted requires a recent Job to have confirmed that no dm-crypt mapping is open.
	Encrypted bool
	// Set is the OSD's replacement set, or nil. Node is the OSD's node.
	Set  *plan.Set
	Node string
	// Joined are OSDs of other sets that get the same metadata device.
	Joined []int
	// NodeGone is true if wiping was skipped because the Node was deleted.
	NodeGone bool
	// Job is the UID of the observed prepare Job, or "".
	Job types.UID
}

// String implements kit.Check.
func (s Still) String() string {
	return fmt.Sprintf("osd.%d (%s) is ready for step %s", s.ID, s.UUID, s.For)
}

// Checker confirms steps.
type Checker struct{ Access access.Reader }

// Confirm implements kit.Confirmer for a Precondition. A non-nil wait names the unmet requirement.
func (c Checker) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	s, ok := check.(Still)
	if !ok {
		return nil, fmt.Errorf("%s: no such action or check", check)
	}
	d, err := kube.Lookup[appsv1.Deployment](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: s.Name})
	if err != nil {
		return nil, err
	}
	if d == nil || d.UID != s.UID {
		return no("the Deployment was deleted or recreated"), nil
	}
	mates, err := c.mates(ctx, s)
	if err != nil {
		return nil, err
	}
	if w := s.marks(d, mates); w != nil {
		return w, nil
	}
	if w, err := c.confirmSet(ctx, cl, s, mates); w != nil || err != nil {
		return w, err
	}
	if s.For == plan.Reclaim {
		if w, err := c.noJob(ctx, s); w != nil || err != nil {
			return w, err
		}
	}
	if w, err := c.atNode(ctx, s); w != nil || err != nil {
		return w, err
	}
	switch s.For {
	case plan.Close, plan.Bury, plan.Enlist:
		return nil, nil
	case plan.Out, plan.Stop, plan.In, plan.Reweight, plan.Weigh, plan.Override:
		// These steps allow a running pod.
	default:
		if w, err := c.noPods(ctx, s, d); w != nil || err != nil {
			return w, err
		}
	}
	return c.confirmCeph(ctx, cl, s)
}

// atNode checks that no regular prepare Job, which could take the new disk, is running on the
// OSD's node, and that a deleted Node has not reappeared.
func (c Checker) atNode(ctx context.Context, s Still) (*kit.Wait, error) {
	switch {
	case s.For == plan.Show:
		job, err := kube.Lookup[batchv1.Job](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.JobName(s.Node)})
		if err != nil || job == nil {
			return nil, err
		}
		if _, _, ended := kube.JobEnd(job); !ended {
			return no("the Job %s is scanning the disks of node %s", job.Name, s.Node), nil
		}
	case s.For == plan.Remove && s.NodeGone:
		node, err := kube.Lookup[corev1.Node](ctx, c.Access.Live, client.ObjectKey{Name: s.Node})
		if err != nil || node == nil {
			return nil, err
		}
		return no("node %s exists again", s.Node), nil
	}
	return nil, nil
}

func no(format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: "Changed", Message: fmt.Sprintf(format, args...), For: time.Second}
}

// checkDeployment checks the Deployment's annotations and replicas for the step.
func (s Still) marks(d *appsv1.Deployment, mates map[int]*appsv1.Deployment) *kit.Wait {
	asked := d.Annotations[spec.ReplaceAnnotation] == spec.Confirmation(s.ID)
	if s.Set != nil && s.Set.Kind == plan.OnMetadata {
		asked = view.AskedMetadata(mates[s.Set.Leader], s.Set.Leader)
	}
	abandoned := d.Annotations[spec.AbandonAnnotation] == spec.AbandonConfirmation(s.ID)
	note, err := plan.ReadNote(d.Annotations[spec.NoteAnnotation], s.ID)
	of := func(n *plan.Note) string { return n.UUID }
	fresh := s.For == plan.Weigh || s.For == plan.Override // it is about the new OSD
	if err == nil && note == nil && (s.For == plan.Remove || fresh) {
		// After handover the saved state is in a different annotation.
		note, err = plan.ReadNote(d.Annotations[spec.ReplacedAnnotation], s.ID)
	}
	if fresh {
		of = func(n *plan.Note) string { return n.Replaced }
	}
	_, inProgress := d.Annotations[spec.InProgressAnnotation]
	replicas := d.Spec.Replicas != nil && *d.Spec.Replicas == 0
	switch {
	case err != nil:
		return no("%v", err)
	case note == nil || s.For != plan.Reclaim && of(note) != s.UUID:
		return no("the saved replacement state is missing or has changed")
	}
	switch s.For {
	case plan.Out, plan.Stop, plan.Down, plan.Close, plan.Destroy, plan.Force, plan.Bury, plan.Enlist:
		if !asked || !inProgress {
			return no("the request was withdrawn")
		}
	case plan.Release, plan.In, plan.Reweight:
		if asked {
			return no("the request was made again")
		}
	case plan.Purge, plan.Zap:
		if !abandoned {
			return no("the abandon request was withdrawn")
		}
	}
	switch s.For {
	case plan.Close, plan.Down, plan.Destroy, plan.Force, plan.Reclaim, plan.Purge, plan.Zap, plan.Show, plan.Make, plan.Prove, plan.Remove, plan.Yield, plan.Handover:
		if !replicas {
			return no("the Deployment has replicas again")
		}
	}
	return nil
}

// noPods checks that the OSD has no pod of any owner, since one could still write to the old disk.
func (c Checker) noPods(ctx context.Context, s Still, d *appsv1.Deployment) (*kit.Wait, error) {
	if s.For == plan.Release && (d.Spec.Replicas == nil || *d.Spec.Replicas > 0) {
		return nil, nil // it runs already, and goes on
	}
	if w, err := c.noPodOf(ctx, s, s.ID); w != nil || err != nil {
		return w, err
	}
	if s.For != plan.Force && (s.For != plan.Destroy || !s.Encrypted) {
		return nil, nil
	}
	job, err := kube.Lookup[batchv1.Job](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.CloseName(s.ID)})
	if err != nil {
		return nil, err
	}
	if state, _ := jobs.CloseState(job, s.UUID, d.Generation, 0, kit.Now(ctx)); state != plan.Succeeded {
		return no("the node has not confirmed that the dm-crypt mappings are closed"), nil
	}
	if s.For == plan.Force && !jobs.AsksLost(job) {
		return no("the node has not confirmed that the metadata device is lost"), nil
	}
	return nil, nil
}

// noPodOf checks that no pod has the OSD's id, regardless of the Deployment's labels.
func (c Checker) noPodOf(ctx context.Context, s Still, id int) (*kit.Wait, error) {
	list, err := kube.List(ctx, c.Access.Live, &corev1.PodList{}, client.InNamespace(s.Namespace), client.MatchingLabels{spec.IDLabel: fmt.Sprint(id)})
	if err != nil {
		return nil, err
	}
	if len(list.Items) > 0 {
		return no("the pod %s is still there", list.Items[0].Name), nil
	}
	return nil, nil
}

// noJob checks that no prepare Job for the OSD is running or has finished unobserved. The cache
// may not have a new Job yet.
func (c Checker) noJob(ctx context.Context, s Still) (*kit.Wait, error) {
	job, err := kube.Lookup[batchv1.Job](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.MakeName(s.ID)})
	if err != nil {
		return nil, err
	}
	if job == nil {
		return nil, nil
	}
	if _, _, ended := kube.JobEnd(job); !ended || job.UID != s.Job {
		return no("the Job %s is preparing or has just prepared a disk", job.Name), nil
	}
	return nil, nil
}

// confirmCeph checks the step against the current OSD map and safe-to-destroy.
func (c Checker) confirmCeph(ctx context.Context, cl *cephv1.CephCluster, s Still) (*kit.Wait, error) {
	stored, err := c.Access.Read(ctx, cl.Namespace)
	if err != nil {
		return nil, err
	}
	if stored.Ceph == nil {
		return nil, errors.New("the cluster's mons are not known")
	}
	osds := cephosd.New(stored.Ceph)
	m, err := osds.Dump(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the OSD map: %w", err)
	}
	if m.FSID != stored.Identity.FSID {
		return nil, fmt.Errorf("the OSD map belongs to cluster %s", m.FSID)
	}
	o, exists := m.Find(s.ID)
	_, same := view.Holds(m, s.ID, s.UUID)
	switch s.For {
	case plan.Out, plan.Down, plan.In, plan.Reweight, plan.Weigh, plan.Override:
		// The command takes an id, which may have been reused by another OSD.
		if !same {
			return no("osd.%d no longer has uuid %s", s.ID, s.UUID), nil
		}
		return nil, nil
	case plan.Stop:
		if !same || bool(o.In) {
			return no("osd.%d cannot be stopped: it is in, destroyed or a different OSD", s.ID), nil
		}
	case plan.Destroy, plan.Force:
		if !same || bool(o.In) || bool(o.Up) {
			return no("osd.%d cannot be destroyed: it must be out, down and have uuid %s", s.ID, s.UUID), nil
		}
		if s.For == plan.Force {
			return nil, nil // the user has accepted that it is not safe
		}
	case plan.Reclaim:
		if !same || !o.New() || bool(o.Up) {
			return no("osd.%d is not an OSD that was never started", s.ID), nil
		}
	case plan.Purge:
		if !exists || !o.Destroyed() {
			return no("osd.%d is not destroyed", s.ID), nil
		}
	case plan.Zap:
		if i := slices.IndexFunc(m.OSDs, func(o cephosd.OSD) bool { return o.UUID == s.UUID }); i >= 0 {
			return no("Ceph has the OSD whose volumes are to be wiped, as osd.%d", m.OSDs[i].ID), nil
		}
		return nil, nil
	case plan.Show, plan.Make:
		if exists && !o.Destroyed() {
			return no("osd.%d is not destroyed", s.ID), nil
		}
		return nil, nil
	case plan.Remove:
		if exists {
			return no("Ceph has osd.%d", s.ID), nil
		}
		return nil, nil
	case plan.Handover, plan.Prove, plan.Yield:
		if _, anew := view.MadeAnew(m, s.ID, s.UUID); !anew {
			return no("osd.%d has no new disk", s.ID), nil
		}
		return nil, nil
	case plan.Release:
		if !same {
			return no("osd.%d was destroyed, purged or recreated", s.ID), nil
		}
		return nil, nil
	default:
		return nil, fmt.Errorf("%s: no such action or check", s)
	}
	safety, err := osds.Safety(ctx, s.ID)
	if err != nil {
		return nil, fmt.Errorf("checking whether osd.%d is safe to destroy: %w", s.ID, err)
	}
	if (s.For == plan.Reclaim || s.For == plan.Purge) && safety.Exists && !safety.Safe && !safety.Up && view.Void(o, safety) {
		return nil, nil
	}
	if !safety.Exists || !safety.Safe || s.For != plan.Stop && safety.Up {
		return &kit.Wait{Reason: "NotSafeToDestroy", Message: fmt.Sprintf("osd.%d is not safe to destroy: %s", s.ID, safety.Why), For: time.Second}, nil
	}
	return s.whole(ctx, osds, m)
}

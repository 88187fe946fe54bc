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
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Precondition is the live check before a step that is irreversible or that the user can still
// cancel: the request must still be valid and the step's requirements met.
type Precondition struct {
	// For names the step in messages. Only Needs decides what is checked.
	For       plan.Kind
	Needs     Need
	Operation spec.Operation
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
	// NodeGone is true if wiping was skipped because the Node was deleted.
	NodeGone bool
	// Job is the UID of the observed prepare Job, or "".
	Job types.UID
}

// String implements kit.Check.
func (s Precondition) String() string {
	return fmt.Sprintf("osd.%d (%s) is ready for step %s", s.ID, s.UUID, s.For)
}

// Checker confirms steps.
type Checker struct{ Access access.Reader }

// Confirm implements kit.Confirmer for a Precondition. A non-nil wait names the unmet requirement.
func (c Checker) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	s, ok := check.(Precondition)
	if !ok {
		return nil, fmt.Errorf("%s: no such action or check", check)
	}
	d, err := kube.Lookup[appsv1.Deployment](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: s.Name})
	if err != nil {
		return nil, err
	}
	if d == nil || d.UID != s.UID {
		return unmet("the Deployment was deleted or recreated"), nil
	}
	siblings, err := c.siblings(ctx, s)
	if err != nil {
		return nil, err
	}
	if s.Operation.Automatic(d) {
		// The confirmation is in the spec.
		key := client.ObjectKeyFromObject(cl)
		cl = &cephv1.CephCluster{}
		if err := c.Access.Live.Get(ctx, key, cl); err != nil {
			return nil, fmt.Errorf("reading the CephCluster: %w", err)
		}
	}
	if w := s.checkDeployment(cl, d); w != nil {
		return w, nil
	}
	if w, err := c.confirmSet(ctx, cl, s, siblings); w != nil || err != nil {
		return w, err
	}
	if s.needs(NoPrepareJob) {
		if w, err := c.noJob(ctx, s); w != nil || err != nil {
			return w, err
		}
	}
	if w, err := c.atNode(ctx, s); w != nil || err != nil {
		return w, err
	}
	if w, err := c.noPods(ctx, s, d); w != nil || err != nil || !s.needs(ofOSDMap) {
		return w, err
	}
	return c.confirmCeph(ctx, cl, s)
}

// atNode checks that no regular prepare Job, which could take the new disk, is running on the
// OSD's node, and that a deleted Node has not reappeared.
func (c Checker) atNode(ctx context.Context, s Precondition) (*kit.Wait, error) {
	switch {
	case s.needs(NoScan):
		job, err := kube.Lookup[batchv1.Job](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.JobName(s.Node)})
		if err != nil || job == nil {
			return nil, err
		}
		if _, _, ended := kube.JobEnd(job); !ended {
			return unmet("the Job %s is scanning the disks of node %s", job.Name, s.Node), nil
		}
	case s.needs(NodeAbsent) && s.NodeGone:
		node, err := kube.Lookup[corev1.Node](ctx, c.Access.Live, client.ObjectKey{Name: s.Node})
		if err != nil || node == nil {
			return nil, err
		}
		return unmet("node %s exists again", s.Node), nil
	}
	return nil, nil
}

func unmet(format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: "Changed", Message: fmt.Sprintf(format, args...), For: time.Second}
}

// checkDeployment checks the Deployment's annotations and replicas for the step.
func (s Precondition) checkDeployment(cl *cephv1.CephCluster, d *appsv1.Deployment) *kit.Wait {
	asked := s.Operation.Requested(d, s.ID, &cl.Spec)
	if s.Set != nil {
		asked = s.Set.Kind.Requested(d.Annotations, s.ID)
	}
	abandoned := d.Annotations[names.ReplaceAbandonAnnotation] == spec.AbandonConfirmation(s.ID)
	if s.Operation == spec.Remove {
		abandoned = asked || s.needs(UUIDGone) // it cannot be cancelled after the purge
	}
	saved, err := plan.ParseSavedState(d.Annotations[names.ReplacementStateAnnotation], s.ID)
	if err == nil && saved == nil && s.needs(AnyState|OfNewOSD) {
		saved, err = plan.ParseSavedState(d.Annotations[names.ReplacedAnnotation], s.ID)
	}
	_, inProgress := d.Annotations[names.ReplaceInProgressAnnotation]
	switch {
	case err != nil:
		return unmet("%v", err)
	case saved == nil, saved.Operation != s.Operation, s.needs(OfNewOSD) && saved.Replaced != s.UUID, !s.needs(OfNewOSD|OfAttempt) && saved.UUID != s.UUID:
		return unmet("the saved replacement state is missing or has changed")
	case s.needs(Requested) && (!asked || !inProgress):
		return unmet("the request was withdrawn")
	case s.needs(Withdrawn) && asked:
		return unmet("the request was made again")
	case s.needs(Discarded) && !abandoned:
		return unmet("the abandon request was withdrawn")
	case s.needs(Disposable) && (!saved.Drained || spec.Preserved(d)):
		return unmet("the PVCs are to be kept")
	case s.needs(ScaledDown) && !scaledDown(d):
		return unmet("the Deployment has replicas again")
	}
	return nil
}

func scaledDown(d *appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) == 0 }

// noPods checks that the OSD has no pod of any owner, since one could still write to the old disk.
func (c Checker) noPods(ctx context.Context, s Precondition, d *appsv1.Deployment) (*kit.Wait, error) {
	if s.needs(NoPods) || s.needs(NoSecondPod) && scaledDown(d) {
		if w, err := c.noPodOf(ctx, s, s.ID); w != nil || err != nil {
			return w, err
		}
	}
	if !s.needs(DeviceLost) && (!s.needs(CryptClosed) || !s.Encrypted) {
		return nil, nil
	}
	job, err := kube.Lookup[batchv1.Job](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.CloseName(s.ID)})
	if err != nil {
		return nil, err
	}
	if jobs.CloseStatus(s.ID, job, nil, s.UUID, d.Generation, kit.Now(ctx)).State != plan.Succeeded {
		return unmet("the node has not confirmed that the dm-crypt mappings are closed"), nil
	}
	if s.needs(DeviceLost) && !jobs.ChecksDeviceLost(job) {
		return unmet("the node has not confirmed that the metadata device is lost"), nil
	}
	return nil, nil
}

// noPodOf checks that no pod has the OSD's id, regardless of the Deployment's labels.
func (c Checker) noPodOf(ctx context.Context, s Precondition, id int) (*kit.Wait, error) {
	list, err := kube.List(ctx, c.Access.Live, &corev1.PodList{}, client.InNamespace(s.Namespace), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)})
	if err != nil {
		return nil, err
	}
	if len(list.Items) > 0 {
		return unmet("the pod %s is still there", list.Items[0].Name), nil
	}
	return nil, nil
}

// noJob checks that no prepare Job for the OSD is running or has finished unobserved. The cache
// may not have a new Job yet.
func (c Checker) noJob(ctx context.Context, s Precondition) (*kit.Wait, error) {
	job, err := kube.Lookup[batchv1.Job](ctx, c.Access.Live, client.ObjectKey{Namespace: s.Namespace, Name: spec.MakeName(s.ID)})
	if err != nil {
		return nil, err
	}
	if job == nil {
		return nil, nil
	}
	if _, _, ended := kube.JobEnd(job); !ended || job.UID != s.Job {
		return unmet("the Job %s is preparing or has just prepared a disk", job.Name), nil
	}
	return nil, nil
}

// osdMap connects to the cluster and reads its OSD map. It fails if another cluster answers at the
// mons' addresses: every OSD would seem to be gone from that map.
func (c Checker) osdMap(ctx context.Context, cl *cephv1.CephCluster) (ceph.Commander, cephosd.Map, error) {
	stored, err := c.Access.Read(ctx, cl.Namespace)
	if err != nil {
		return nil, cephosd.Map{}, err
	}
	if !stored.HasMons() {
		return nil, cephosd.Map{}, errors.New("the cluster's mons are not known")
	}
	m, err := cephosd.New(stored.Ceph).Dump(ctx)
	if err != nil {
		return nil, cephosd.Map{}, fmt.Errorf("reading the OSD map: %w", err)
	}
	if m.FSID != stored.Identity.FSID {
		return nil, cephosd.Map{}, fmt.Errorf("the OSD map belongs to cluster %s", m.FSID)
	}
	return stored.Ceph, m, nil
}

// confirmCeph checks the step against the current OSD map and safe-to-destroy.
func (c Checker) confirmCeph(ctx context.Context, cl *cephv1.CephCluster, s Precondition) (*kit.Wait, error) {
	commander, m, err := c.osdMap(ctx, cl)
	if err != nil {
		return nil, err
	}
	osds := cephosd.New(commander)
	o, exists := m.Find(s.ID)
	_, same := view.Intact(m, s.ID, s.UUID)
	_, recreated := view.Recreated(m, s.ID, s.UUID)
	for _, r := range []struct {
		need    Need
		met     bool
		problem string
	}{
		{Intact, same, "no longer has uuid " + s.UUID}, // commands take an id, which may have been reused
		{Out, !bool(o.In), "is in"},
		{Down, !bool(o.Up), "is up"},
		{NeverRan, o.New(), "has been started"},
		{Destroyed, o.Destroyed(), "is not destroyed"},
		{Vacant, !exists || o.Destroyed(), "is not destroyed"},
		{Absent, !exists, "exists"},
		{Recreated, recreated, "has no new disk"},
		{UUIDGone, !slices.ContainsFunc(m.OSDs, func(o cephosd.OSD) bool { return o.UUID == s.UUID }), "has a uuid that is still in the OSD map"},
	} {
		if s.needs(r.need) && !r.met {
			return unmet("osd.%d %s", s.ID, r.problem), nil
		}
	}
	if !s.needs(Safe | Empty) {
		return nil, nil
	}
	safety, err := osds.Safety(ctx, s.ID)
	if err != nil {
		return nil, fmt.Errorf("checking whether osd.%d is safe to destroy: %w", s.ID, err)
	}
	if !s.needs(Safe) && !safety.Up && view.NoData(o, safety) {
		return nil, nil
	}
	if !safety.Exists || !safety.Safe || s.needs(Down) && safety.Up {
		return &kit.Wait{Reason: "NotSafeToDestroy", Message: fmt.Sprintf("osd.%d is not safe to destroy: %s", s.ID, safety.Why), For: time.Second}, nil
	}
	return s.setSafe(ctx, osds, m)
}

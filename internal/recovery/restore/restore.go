// Package restore brings a cluster back whose Kubernetes objects are lost. With the operator paused, it creates the
// cluster's own objects from a backup or from the disks (disks.go), and calls the repair of the mons. The operator then
// starts the other daemons, and the restore gives the volumes and buckets in Ceph back to their claims (volumes.go).
//
// A GitOps tool may delete the CephCluster at any time, and the restore's progress with it. What must outlive that is on
// the identity's Secret (identity.Restore) and in a record that is tied to the fsid (record.go).
//
// "Ceph is back" means that the mons have a quorum and the operator has resumed. From then on, the claims are "held": no PVC
// or bucket claim gets new storage until the user has attached or skipped each old volume and bucket.
//
// This package reads and writes. The decisions are in the packages plan and attach.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// The steps that a restore adds to those of the repair of the mons.
const (
	// stepObjects comes first, and creates the cluster's Kubernetes objects. Until monrepair.StepCommit no disk has changed, so a
	// second run makes a new plan.
	stepObjects = "objects"
	// stepHosts renames the hosts in the CRUSH map, and stepPools keeps the backup's specs from lowering the pools' redundancy.
	stepHosts = "hosts"
	stepPools = "pools"
)

const clusterKind = "CephCluster"

// progress is the state of an unfinished restore. It is saved in an annotation of the CephCluster until Ceph is back.
type progress struct {
	// Restoring names the backup, or is fromDisks. Step is the name of the step to run.
	Restoring string `json:"restoring"`
	Step      string `json:"step"`
	// RestoringFSID is the cluster that a restore without a backup has chosen, and Version the version of its Ceph image.
	// Both are empty with a backup, which names them itself.
	RestoringFSID string                `json:"fsid,omitempty"`
	Version       cephv1.ClusterVersion `json:"version,omitzero"`
	// Hosts maps the old hostname labels to the new ones.
	Hosts map[string]string `json:"hosts,omitempty"`
	// Older has the mons, such as "mon.a", whose stores were found and not chosen.
	Older []string `json:"older,omitempty"`
	// AbortedAt is the step that the restore had reached when its abort began.
	AbortedAt string          `json:"abortedAt,omitempty"`
	Notes     recovery.Notes  `json:"notes,omitempty"`
	Repair    monrepair.State `json:"repair"`
}

// run is one invocation of `restore` or `restore cancel`. It deals with several fsids, which need not agree:
//   - plan.FSID is the flag --fsid. Without a backup, chooseCluster fills it in from an unfinished restore.
//   - plan.Archive.FSID is the cluster to restore: the backup's, or the one that chooseCluster has chosen on the disks.
//   - RestoringFSID is the choice that the saved progress records.
//   - identityFSID is the cluster whose identity Secret is in the namespace now.
//   - replacedFSID is a running cluster that the restore will stop.
//   - record.FSID is the cluster that the record is about.
type run struct {
	// Cluster provides Client, Namespace and Object, which is the live CephCluster or nil.
	recovery.Cluster
	// progress provides Step, Restoring, Repair and the other saved fields. Step is "" if there is no saved progress.
	progress
	// ceph is set once the identity exists.
	ceph ceph.Commander
	// plan has the flags, the backup, and what was found on the nodes.
	plan plan.Plan
	// sourceCluster is the CephCluster in the backup, or else the one that the user has applied.
	sourceCluster cephv1.CephCluster
	// operator has the operator's namespace and image. The pods that read the disks run that image.
	operator pods.Operator
	// nodes are the ready nodes that may have a part of the cluster, by their hostname label.
	nodes map[string]*corev1.Node

	// replacedFSID is that of a cluster that the CephCluster has started in place of the lost one, or "".
	// replacedOSDs describes the OSDs of that cluster for the user.
	replacedFSID string
	replacedOSDs []string
	// clusterUID is that of the CephCluster when this run first saw it. Another UID means that it was deleted and applied again.
	clusterUID types.UID
	// identityFSID is the fsid in the namespace's identity Secret, or "" if there is no such Secret.
	identityFSID string
	// unfinished is what a restore has yet to do, according to the annotations of that Secret.
	unfinished identity.Restore
	// storedRecord is the ConfigMap from which record was read, or nil.
	record       restoreRecord
	storedRecord *corev1.ConfigMap

	// undecided counts the volumes and buckets that keep this run from finishing the restore.
	undecided int
	// refused has the objects that this run could not create, by plan.Describe.
	refused map[string]error
}

// source identifies the restore in its progress and its record.
func (r *run) source() string {
	if r.plan.FromDisks {
		return fromDisks
	}
	return r.plan.Archive.String()
}

// Run starts or continues the restore of a cluster whose Kubernetes objects are lost. If archive is nil, the cluster comes
// from the disks alone, into the CephCluster that the user has applied.
//
// The outcome is Unfinished if objects of applications were refused, or volumes or buckets are undecided. Another run then
// deals only with those, because the cluster is in use.
func Run(ctx context.Context, env recovery.Env, archive *backup.Archive, opt plan.Options) (none cli.Outcome, _ error) {
	restore, err := load(ctx, env, archive, opt)
	if err != nil {
		return none, err
	}

	switch {
	case restore.Object != nil && restore.Object.DeletionTimestamp != nil:
		return none, errDeleted
	case restore.resumedByHand():
		// The remaining steps would stop or discard mons that the operator may have added since.
		return none, fmt.Errorf("the annotation %s was removed from the CephCluster, so the operator has taken over: "+
			"end the restore with `restore cancel`, which then stops nothing", names.MonRepairAnnotation)
	case restore.Step == monrepair.StepAbort:
		return none, errors.New("the restore is being cancelled: run `restore cancel` again")
	}

	if err := restore.findOperator(ctx); err != nil {
		return none, err
	}

	cephIsBack := restore.cephIsBack()
	if !cephIsBack && restore.needsNewPlan() {
		if err := restore.start(ctx); err != nil {
			return none, restore.withResumeHint(ctx, err)
		}
	}

	commander, disconnect, err := restore.Connect(ctx, restore.Namespace)
	if err != nil {
		return none, err
	}
	defer disconnect()
	restore.ceph = commander

	if cephIsBack {
		err = restore.finish(ctx)
	} else {
		err = restore.runSteps(ctx, archive)
	}
	if err != nil {
		return none, restore.withResumeHint(ctx, err)
	}
	return restore.outcome(ctx)
}

// runSteps continues the restore from its saved step.
func (r *run) runSteps(ctx context.Context, archive *backup.Archive) error {
	r.Repair.Backup = archive

	// An OSD may fail to boot after the plan was made, so a later run can still skip it.
	for _, name := range r.plan.Skip {
		id, err := strconv.Atoi(strings.TrimPrefix(name, "osd."))
		isOSD := err == nil && name == ceph.OSDName(id)
		if isOSD && !slices.Contains(r.Repair.Skip, id) {
			r.Repair.Skip = append(r.Repair.Skip, id)
		}
	}

	steps, err := r.steps(ctx)
	if err != nil {
		return err
	}
	return r.RunSteps(ctx, steps, r.Step, r.save)
}

// finish does what an earlier run has left undone in a cluster that is back.
func (r *run) finish(ctx context.Context) error {
	// A record that an earlier cluster has left in this namespace does not apply.
	if r.record.FSID != r.identityFSID {
		r.record = restoreRecord{FSID: r.identityFSID}
	}

	if !r.plan.FromDisks && r.record.Incomplete {
		r.Hosts = r.record.Hosts
		if err := r.createApplications(ctx); err != nil {
			return err
		}
	}
	return r.attachVolumes(ctx)
}

// outcome tells the user how far the restore has come. Each note is shown once.
func (r *run) outcome(ctx context.Context) (cli.Outcome, error) {
	done := cli.Done("The cluster is restored. Follow it with `kubectl castellan -n %s status`.", r.Namespace)
	done.Notes = slices.Concat([]string(r.record.Notes), describeRefusals(r.refused, "was not created"))

	var undone []string
	if r.undecided > 0 {
		done.Message = "Ceph is back, but no volume can be mounted yet, and all claims stay pending."
		undone = append(undone, fmt.Sprintf("the restore is unfinished, because %d volume(s) or bucket(s) are undecided: attach or skip each", r.undecided))
	}
	if len(r.refused) > 0 {
		undone = append(undone, fmt.Sprintf("%d of the applications' objects could not be created; their data is untouched: "+
			"remove the cause and run `restore` again with the same file", len(r.refused)))
	}
	done.Unfinished = strings.Join(undone, "; ")

	r.record.Notes = nil
	return done, r.saveRecord(ctx)
}

// cephIsBack reports whether the namespace runs the cluster that this run is about, so that the mons must not be touched.
func (r *run) cephIsBack() bool {
	// The namespace must have the identity of the cluster to restore, and no restore may still be working on its mons.
	wantedFSID := cmp.Or(r.plan.Archive.FSID, r.plan.FSID, r.identityFSID)
	hasWantedIdentity := r.identityFSID != "" && r.identityFSID == wantedFSID
	monsUnfinished := r.Step != "" || r.unfinished.Ceph
	if r.Object == nil || !hasWantedIdentity || monsUnfinished {
		return false
	}

	// resumeOperator sets the record's Source, so it shows that a restore has brought this cluster back.
	restored := r.record.FSID == r.identityFSID && r.record.Source != ""

	// A backup continues only its own restore, and only while objects or volumes are missing.
	if !r.plan.FromDisks {
		workLeft := r.record.Incomplete || r.unfinished.Volumes
		return restored && r.record.Source == r.source() && workLeft
	}

	// A cluster that was never restored may be an empty one that the CephCluster has started in place of the lost one, and that
	// the user wants to replace. Only --attach shows that the user means the running cluster.
	attachesInRunningCluster := len(r.plan.Attach) > 0 && r.Object.Status.CephStatus != nil
	return restored || r.unfinished.Volumes || attachesInRunningCluster
}

// resumedByHand reports whether someone has ended the operator's pause during the restore. The cluster may then be in
// use, with other mons.
func (r *run) resumedByHand() bool {
	return r.Step != "" && r.Object.Annotations[names.MonRepairAnnotation] == ""
}

// errDeleted ends a run that has lost its CephCluster, or is about to.
var errDeleted = errors.New("the CephCluster is being deleted, perhaps by a GitOps tool after a timeout; no claim gets empty storage meanwhile: " +
	"undo the deletion with `restore-deleted`, or apply the CephCluster again if it is gone, and then run `restore` again")

// checkClusterExists returns errDeleted unless the CephCluster is the one that the run began with, and is not being deleted.
func (r *run) checkClusterExists(ctx context.Context) error {
	live, err := kube.Lookup[cephv1.CephCluster](ctx, r.Client, r.Key(r.Object.Name))
	if err != nil {
		return cli.Explain(err, "reading the CephCluster")
	}
	if live == nil || live.UID != r.clusterUID || live.DeletionTimestamp != nil {
		return errDeleted
	}
	return nil
}

// awaitWhileClusterExists is Await for a wait that the deletion of the CephCluster would make endless.
func (r *run) awaitWhileClusterExists(ctx context.Context, pending func(context.Context) (string, error)) error {
	return r.Await(ctx, func(ctx context.Context) (string, error) {
		if err := r.checkClusterExists(ctx); err != nil {
			return "", err
		}
		return pending(ctx)
	})
}

// command returns the subcommand that continues the restore.
func (r *run) command() string {
	if r.plan.FromDisks {
		return downtime.RestoreFromDisksCommand
	}
	return downtime.RestoreCommand
}

// save records the step that is about to run. Before stepVolumes it instead removes the progress and resumes the operator.
func (r *run) save(ctx context.Context, next string) error {
	if err := r.checkClusterExists(ctx); err != nil {
		return err
	}

	if next == stepVolumes {
		return r.resumeOperator(ctx)
	}

	r.Step = next
	if err := r.SaveProgress(ctx, r.progress, r.command()); err != nil {
		return err
	}
	if next != monrepair.StepCommit || !r.Repair.Rebuild {
		return nil
	}

	// A rebuild is about to install its store, and no later restore may start from that store or from the older ones. Until the
	// rebuild is complete, its store looks like the newest but may lack users, keys and filesystems. And the OSDs are about to get
	// maps that the older stores lack. This goes into the record before the step, because the progress is lost if the CephCluster
	// is deleted.
	r.record.Unusable = sets.List(sets.New(r.record.Unusable...).Insert(r.Older...).Insert("mon." + r.Repair.Mon))
	return r.saveRecord(ctx)
}

// resumeOperator records that Ceph is back, and ends the operator's pause. The claims stay held.
func (r *run) resumeOperator(ctx context.Context) error {
	r.record.Source = r.source()
	r.record.Hosts = r.Hosts
	r.record.Notes = slices.Concat(r.Notes, r.Repair.Notes)
	// The store of the running mon is complete now, even if it was rebuilt.
	r.record.Unusable = slices.DeleteFunc(r.record.Unusable, func(name string) bool { return name == "mon."+r.Repair.Mon })
	if err := r.saveRecord(ctx); err != nil {
		return err
	}

	if err := r.markIdentity(ctx, identity.Restore{Volumes: true}); err != nil {
		return err
	}
	r.Step = ""
	return r.SaveProgress(ctx, nil, "")
}

// markIdentity records on the identity what the restore has yet to do.
func (r *run) markIdentity(ctx context.Context, unfinished identity.Restore) error {
	r.unfinished = unfinished
	return cli.Edit(ctx, r.Client, &corev1.Secret{ObjectMeta: r.Meta(identity.Secret)}, func(s *corev1.Secret) error {
		s.Annotations = unfinished.Annotate(s.Annotations)
		return nil
	})
}

// nothingRestoredYet is what a new restore has yet to do. The identity has it from its creation on.
var nothingRestoredYet = identity.Restore{Ceph: true, Volumes: true}

// withResumeHint adds to the error of an unfinished restore how to go on.
func (r *run) withResumeHint(ctx context.Context, err error) error {
	// A step fails in many ways once the CephCluster's daemons are gone, and the deletion is the cause of them all.
	if r.clusterUID != "" && errors.Is(r.checkClusterExists(ctx), errDeleted) {
		return errDeleted
	}

	switch {
	case r.Step != "":
		return fmt.Errorf("%w; run `restore` again to continue, or `restore cancel`", err)
	case r.unfinished.Volumes:
		return fmt.Errorf("%w; all claims stay pending: run `restore` again to continue", err)
	}
	return err
}

// needsNewPlan reports whether this run makes a plan instead of continuing one.
func (r *run) needsNewPlan() bool {
	switch r.Step {
	case "", stepObjects, monrepair.StepStage:
		// No store has changed yet.
		return true
	case monrepair.StepCommit, monrepair.StepDiscard, monrepair.StepQuorum:
		// The chosen mon may turn out not to start. No OSD has seen it yet, so the user can still give it up with --skip, and
		// start from the unchanged store of another mon.
		return r.plan.Skipped("mon." + r.Repair.Mon)
	}
	return false
}

// Package restore brings a cluster back whose Kubernetes objects are lost. With the operator paused, it creates the
// cluster's own objects from a backup or from the disks (disks.go), and calls the repair of the mons. The operator then
// starts the other daemons, and the restore gives the volumes and buckets in Ceph back to their claims (volumes.go).
//
// A GitOps tool may delete the CephCluster at any time, and the restore's progress with it. What must outlive that is on
// the identity's Secret (identity.Restore) and in a record that is tied to the fsid (record.go).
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
	// stepObjects comes first. Until monrepair.StepCommit no disk has changed, so a second run makes a new plan.
	stepObjects = "objects"
	stepHosts   = "hosts"
	stepPools   = "pools"
)

const clusterKind = "CephCluster"

// progress is the saved state of an unfinished restore.
type progress struct {
	// Restoring names the backup, or is fromDisks. Step is the name of the step to run.
	Restoring string `json:"restoring"`
	Step      string `json:"step"`
	// FSID and Version are those of the cluster and of its image in a restore without a backup.
	FSID    string                `json:"fsid,omitempty"`
	Version cephv1.ClusterVersion `json:"version,omitzero"`
	// Hosts maps the old hostname labels to the new ones.
	Hosts map[string]string `json:"hosts,omitempty"`
	// Older has the mons, such as "mon.a", whose stores were found and not chosen.
	Older []string `json:"older,omitempty"`
	// AbortedAt is the step that the restore had reached when its abort began.
	AbortedAt string          `json:"abortedAt,omitempty"`
	Notes     recovery.Notes  `json:"notes,omitempty"`
	Repair    monrepair.State `json:"repair"`
}

// run is a running restore.
type run struct {
	recovery.Cluster
	progress
	// ceph is set once the identity exists.
	ceph ceph.Commander
	plan plan.Plan
	// saved is the CephCluster in the backup, or else the one that the user has applied.
	saved    cephv1.CephCluster
	operator pods.Operator
	// replaced is the fsid of a cluster that the CephCluster has started in place of the lost one, or "", and
	// replacedOSDs are the OSDs of that cluster.
	replaced     string
	replacedOSDs []string
	// uid is that of the CephCluster, once it exists.
	uid types.UID
	// fsid and unfinished are those of the identity in the namespace. fsid is "" if there is none.
	fsid       string
	unfinished identity.Restore
	record     restoreRecord
	// undecided counts the volumes and buckets that keep this run from finishing the restore.
	undecided int
	// refused has the objects that this run could not create, by plan.Describe.
	refused map[string]error
	// nodes are keyed by their hostname label.
	nodes map[string]*corev1.Node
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

	// The remaining steps would stop or discard mons that the operator may have added since.
	switch {
	case restore.Object != nil && restore.Object.DeletionTimestamp != nil:
		return none, errDeleted
	case restore.resumedByHand():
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
	if r.record.FSID != r.fsid {
		r.record = restoreRecord{FSID: r.fsid}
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
	done := cli.Done("The cluster is restored. Follow it with kubectl castellan -n %s status.", r.Namespace)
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
	chosen := cmp.Or(r.plan.Archive.FSID, r.plan.FSID, r.fsid)
	if r.Object == nil || r.Step != "" || r.fsid == "" || r.fsid != chosen || r.unfinished.Ceph {
		return false
	}

	restored := r.record.FSID == r.fsid && r.record.Source != ""
	if !r.plan.FromDisks {
		workLeft := r.record.Incomplete || r.unfinished.Volumes
		return restored && r.record.Source == r.source() && workLeft
	}

	// A cluster that was never restored may be a second one, which the user wants to replace. Only --attach says otherwise.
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
	if live == nil || live.UID != r.uid || live.DeletionTimestamp != nil {
		return errDeleted
	}
	return nil
}

// command returns the subcommand that continues the restore.
func (r *run) command() string {
	if r.plan.FromDisks {
		return downtime.RestoreFromDisksCommand
	}
	return downtime.RestoreCommand
}

// save records the next step.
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

	// Until the rebuild is complete, its store looks like the newest but may lack users, keys and filesystems. The OSDs are
	// about to get maps that the other stores lack. This is recorded before the step, because the progress may be lost.
	r.record.Unusable = sets.List(sets.New(r.record.Unusable...).Insert(r.Older...).Insert("mon." + r.Repair.Mon))
	return r.saveRecord(ctx)
}

// resumeOperator records that Ceph is back, and ends the operator's pause. The claims stay held.
func (r *run) resumeOperator(ctx context.Context) error {
	r.record.Source = r.source()
	r.record.Hosts = r.Hosts
	r.record.Notes = slices.Concat(r.Notes, r.Repair.Notes)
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

// justBegun is what a new restore has yet to do. The identity has it from its creation on.
var justBegun = identity.Restore{Ceph: true, Volumes: true}

// withResumeHint adds to the error of an unfinished restore how to go on.
func (r *run) withResumeHint(ctx context.Context, err error) error {
	// A step fails in many ways once the CephCluster's daemons are gone, and the deletion is the cause of them all.
	if r.uid != "" && errors.Is(r.checkClusterExists(ctx), errDeleted) {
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

// needsNewPlan reports whether this run makes a plan instead of continuing one. Until an OSD has seen the chosen mon, the
// user can give its store up for another, which is still unchanged.
func (r *run) needsNewPlan() bool {
	switch r.Step {
	case "", stepObjects, monrepair.StepStage:
		return true
	case monrepair.StepCommit, monrepair.StepDiscard, monrepair.StepQuorum:
		return r.plan.Skipped("mon." + r.Repair.Mon)
	}
	return false
}

// Package filesystem reconciles CephFilesystems (pools, the filesystem in Ceph, MDS daemons,
// mirroring), their CephFilesystemSubVolumeGroups, and the CephFilesystemMirror.
//
// No workflow keeps a step counter. The number of ranks during an upgrade, the temporary standby
// and the next failover all follow from the spec, the Deployments and Ceph's FS map.
//
// A rank is one of a filesystem's active MDS roles; max_mds sets their number. A daemon either holds a rank
// or is a spare (a standby or a standby-replay daemon). A filesystem is serving if all its ranks are active.
// A record is a config key in Ceph in which the operator stores what it has done: see actions.go.
package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// Reasons of conditions and events, in addition to those of kit, pools and rollout.
const (
	ReasonCreating    = "Creating"
	ReasonMDSNotReady = "MDSNotReady"
	ReasonOffline     = "FilesystemOffline"
	ReasonNotFound    = "FilesystemNotFound"
	ReasonFailover    = "MDSFailover"
	ReasonPoolInUse   = "DataPoolInUse"
	ReasonDetached    = "DataPoolDetached"
	ReasonCheckFailed = "CheckFailed"
)

// Requeue delays. Ceph sends no event when the FS map changes.
const (
	pollStarting = 300 * time.Millisecond
	pollWaiting  = 2 * time.Second
	pollBlocked  = 15 * time.Second
	pollReady    = 30 * time.Second
)

const defaultGroup = consumers.DefaultGroup

// Define returns the CephFilesystem controller.
func Define(reader access.Reader) kit.Definition {
	watches := []kit.Watch{
		{Object: &cephv1.CephFilesystemSubVolumeGroup{}, Map: toFilesystem, When: kube.Gone()},
		access.WatchKeys(&cephv1.CephFilesystemList{}),
	}
	for _, kind := range []kit.Object{&appsv1.Deployment{}, &corev1.Secret{}, &policyv1.PodDisruptionBudget{}} {
		watches = append(watches, kit.Watch{Object: kind, Map: kube.ToLabel(names.FilesystemLabel), When: kube.Changed()})
	}
	return child.Define(reader, &controller{reader}, kit.Options{Watches: watches, PlanWhileBlocked: true})
}

// toFilesystem maps a subvolume group to its CephFilesystem, whose deletion may be waiting for the group to go.
func toFilesystem(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
	return []kit.Key{{Namespace: obj.GetNamespace(), Name: obj.(*group).Spec.FilesystemName}}
}

type controller struct{ reader access.Reader }

// state is the observed state of a filesystem.
type state struct {
	now   time.Time
	fsmap fs.Map
	// fs is nil if Ceph has no such filesystem.
	fs    *fs.Filesystem
	pools pools.State
	// records holds the operator's records of the whole cluster, and record is the decoded one of this filesystem.
	records record.Keys
	record  filesystemChanges

	// mdsState adds the daemons: IDs, Deployments, Pods, Rollout and their entries in the FS map.
	mdsState
	// restartingNFS names the Deployment of an NFS server that is being restarted, or is "".
	restartingNFS string
	// health lists the health checks that may explain an inactive rank.
	health []string
	// createDefaultGroup is true if the default subvolume group is known to be missing, and may be created. groupWait is set if
	// the query for the group failed, or the group is lost.
	createDefaultGroup bool
	groupWait          *kit.Wait
	// lossWait reports that the filesystem or one of its pools is lost. It is nil once that is accepted.
	lossWait *kit.Wait

	// blocker is what blocks the deletion. disposablePools may be deleted once the
	// filesystem is gone.
	blocker         *kit.Wait
	disposablePools []string
}

func (*controller) New() *cephv1.CephFilesystem { return &cephv1.CephFilesystem{} }

func (c *controller) Observe(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) (observed state, err error) {
	if !validName(filesystem.Name) {
		return observed, nil
	}

	observed.now = kit.Now(ctx)
	if err := observed.readMap(ctx, filesystem, cluster); err != nil {
		return observed, err
	}
	observed.pools, err = pools.ObserveForPlan(ctx, cluster.Ceph, cluster.Object, cluster.Pods.CephVersion, desiredPools(filesystem)...)
	if err != nil {
		return observed, err
	}
	if err := observed.pools.AddNodes(ctx, c.reader.Cache, cluster.Object, cluster.Settings.HostnameLabel, desiredPools(filesystem)...); err != nil {
		return observed, err
	}

	if observed.records, err = record.ReadKeys(ctx, cluster.Recent()); err != nil {
		return observed, err
	}
	if observed.record, err = filesystemRecord.Of(filesystem.Name).Read(observed.records); err != nil {
		return observed, err
	}
	if observed.fs != nil && observed.fs.ID != observed.record.ID {
		observed.record = filesystemChanges{} // the record is that of an earlier filesystem of this name
	}

	filesystem = observed.withImpliedStandbys(filesystem)
	if err := c.observeDaemons(ctx, filesystem, cluster, &observed); err != nil {
		return observed, err
	}
	// A deletion that can proceed needs nothing more. A blocked one keeps the daemons updated, so it needs the rest.
	if deleting(filesystem) {
		c.observeDeletion(ctx, filesystem, cluster, &observed)
		observed.blocker = cmp.Or(observed.blocker, kit.HoldDestruction(filesystem))
		if observed.blocker == nil {
			return observed, nil
		}
	}

	if observed.lossWait, err = c.reportLostStorage(ctx, filesystem, cluster, &observed); err != nil {
		return observed, err
	}
	if observed.fs == nil {
		return observed, nil
	}
	if !observed.fs.MDSMap.Serving() {
		if observed.health, err = healthChecks(ctx, filesystem, cluster); err != nil {
			return observed, err
		}
	}
	if err := c.observeRollout(ctx, filesystem, cluster, &observed); err != nil {
		return observed, err
	}

	// The query for the default group goes to the mgr, which can be slow. It is skipped while a daemon is due for a restart,
	// so that the restart follows its safety check without delay.
	if observed.fs.MDSMap.Serving() && !deleting(filesystem) && len(observed.dueForRestart) == 0 {
		err = c.observeDefaultGroup(ctx, filesystem, cluster, &observed)
	}
	return observed, err
}

// withImpliedStandbys returns filesystem with standbyCount set to one per rank if the field is unset and the filesystem was
// adopted from Rook with that many standbys. Otherwise it returns filesystem unchanged.
func (s *state) withImpliedStandbys(filesystem *cephv1.CephFilesystem) *cephv1.CephFilesystem {
	if filesystem.Spec.MetadataServer.StandbyCount != nil || !standbysRecord.Of(filesystem.Name).In(s.records) {
		return filesystem
	}
	filesystem = filesystem.DeepCopy()
	filesystem.Spec.MetadataServer.StandbyCount = new(filesystem.Spec.MetadataServer.ActiveCount)
	return filesystem
}

func (s *state) readMap(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) (err error) {
	s.fsmap, err = fs.New(cluster.Ceph).Dump(ctx)
	if err != nil {
		return err
	}
	s.fs = s.fsmap.Find(filesystem.Name)
	s.mds = s.fsmap.Daemons()
	return nil
}

// healthChecks returns the sorted codes of the health checks that may explain an inactive rank.
func healthChecks(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) ([]string, error) {
	health, err := status.New(cluster.Ceph).HealthDetail(ctx)
	if err != nil {
		return nil, err
	}

	var codes []string
	for code, check := range health.Checks {
		relevant := code == "PG_AVAILABILITY" || code == "OSD_FULL" || code == "POOL_FULL"
		for _, detail := range check.Detail {
			namesFilesystem := strings.HasPrefix(detail.Message, "fs "+filesystem.Name+" ")
			namesDaemon := strings.HasPrefix(detail.Message, "mds."+filesystem.Name+"-")
			relevant = relevant || namesFilesystem || namesDaemon
		}
		if relevant {
			codes = append(codes, code)
		}
	}
	slices.Sort(codes)
	return codes, nil
}

func (*controller) Plan(filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed state) kit.Plan {
	filesystem = observed.withImpliedStandbys(filesystem)
	switch {
	case !validName(filesystem.Name):
		return kit.Plan{Err: kit.Terminal("metadata.name",
			"must begin with a letter and have at most %d characters, because it is part of the MDS names", maxName)}
	case former.HasImpliedStandbys(&filesystem.Spec.MetadataServer, observed.Deployments):
		// Only Rook's Deployments show that there was one standby per rank, so that is recorded before they are adopted.
		return kit.Plan{
			Do:   []kit.Action{standbysRecord.Of(filesystem.Name).Save(true)},
			Wait: waiting(ReasonMDSNotReady, "adopting the standbys of filesystem %s", filesystem.Name),
		}
	// No daemon is needed once the filesystem is gone. Without a blocker, kit has seen one that the cache does not show yet.
	case deleting(filesystem) && (observed.fs == nil || observed.blocker == nil):
		return kit.Plan{}
	case deleting(filesystem):
		return observed.planWhileBlocked(filesystem, cluster)
	case observed.ProvidersUser() != nil:
		return kit.Plan{Wait: observed.ProvidersUser()}
	case observed.fs == nil:
		return observed.planCreation(filesystem)
	case observed.mustRejoin(cluster):
		return rejoin(filesystem)
	}

	plan := observed.planDaemons(filesystem, cluster)
	daemonsSettled := plan.Wait == nil
	storage := observed.planPools(filesystem, daemonsSettled)
	if observed.createDefaultGroup {
		plan.Do = append(plan.Do, fs.Group{FS: filesystem.Name, Name: defaultGroup}.Create())
	}
	plan.Await(observed.groupWait)

	// Actions normally stop at the first failure. A refused change to the daemons must not keep the pools from advancing, and
	// vice versa, so the first action for the pools joins those for the daemons in a kit.Each, which runs them all.
	if len(plan.Do) > 0 {
		taken := min(1, len(storage.Do))
		plan.Do = []kit.Action{kit.Each(append(plan.Do, storage.Do[:taken]...))}
		storage.Do = storage.Do[taken:]
	}
	return kit.Join(plan, storage, observed.planStatus(filesystem))
}

func (s *state) planStatus(filesystem *cephv1.CephFilesystem) kit.Plan {
	plan := kit.Plan{Next: pollReady}
	updated := filesystem.DeepCopy()
	updated.Status.Cephx.Daemon = s.KeyStatus(filesystem.Status.Cephx.Daemon)
	plan.Status = updated
	return plan
}

// mustRejoin reports whether the filesystem is offline because a deletion stopped it, ours or a former operator's, and must
// therefore be made joinable again. A filesystem that an administrator stopped may be under repair and stays offline.
func (s *state) mustRejoin(cluster access.Cluster) bool {
	mdsMap := s.fs.MDSMap

	// A filesystem that a former operator preserved has neither a record nor daemons. In an external cluster, that describes
	// any filesystem of the provider, which must be left alone.
	stoppedByFormerOperator := s.record.ID == 0 && len(s.Deployments) == 0 && !cluster.External()
	stoppedByDeletion := s.record.Stopped || stoppedByFormerOperator
	return mdsMap.Offline() && mdsMap.MaxMDS > 0 && stoppedByDeletion
}

// rejoin plans to bring an offline filesystem back online.
func rejoin(f *cephv1.CephFilesystem) kit.Plan {
	return kit.Plan{
		Do:   []kit.Action{fs.Set(f.Name, "joinable", true)},
		Wait: waiting(ReasonMDSNotReady, "bringing filesystem %s back online", f.Name),
	}
}

// maxName leaves room for a daemon's suffix in a label value.
const maxName = 60

// validName reports whether a name yields valid daemon IDs. Ceph refuses those that begin with a
// digit.
func validName(name string) bool { return len(name) <= maxName && name[0] >= 'a' }

// Confirm repeats a check on live state just before a data pool is detached or a pool is deleted.
func (c *controller) Confirm(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, check kit.Check) (*kit.Wait, error) {
	if wait, err := confirmUnchanged(ctx, c.reader.Live, filesystem, c.New()); wait != nil || err != nil {
		return wait, err
	}

	switch check := check.(type) {
	case dataPoolUnused:
		return c.confirmDetach(ctx, filesystem, cluster, string(check))
	case poolDisposable:
		return check.confirm(ctx, child.Consumers(c.reader, cluster), cluster)
	}
	return nil, fmt.Errorf("unknown check %T", check)
}

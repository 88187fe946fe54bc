package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// Reasons of the condition MirroringReady.
const (
	ReasonConfiguring     = "Configuring"
	ReasonPeerUnreachable = copies.ReasonPeerUnreachable
	ReasonManualPeers     = child.ReasonPeersRemain
	ReasonNoMirrorDaemon  = "MirrorDaemonNotRunning"
	ReasonNoDirectories   = "NoDirectories"
	ReasonSyncFailed      = "SyncFailed"
	ReasonNotCopied       = "FilesNotCopied"
)

// ReasonNoPeer is a reason of the condition MirroringHealthy, besides those of package copies.
const ReasonNoPeer = "NoPeer"

// DefineMirroring returns the controller of a CephFilesystem's spec.mirroring. It is separate, so that a
// slow mgr or peer never delays the MDS daemons.
func DefineMirroring(reader access.Reader) kit.Definition {
	return child.Define(reader, &mirroring{reader}, kit.Options{
		Name:    "cephfilesystem-mirroring",
		Report:  kit.Report{Ready: names.ConditionMirroringReady, Shared: true},
		Watches: []kit.Watch{{Object: &corev1.Secret{}, Map: kube.OnlyApp(tokenApp, kube.ToLabel(names.FilesystemLabel)), When: kube.Changed()}},
		Gate:    gateMirroring,
	})
}

// gateMirroring decides from the object alone whether to look at Ceph. It returns nil to reconcile, or else the plan to use
// instead.
//
// The condition MirroringReady marks a filesystem whose mirroring the operator manages: it is stored before the first change
// in Ceph, and removed only after the last. A filesystem with neither the condition nor spec.mirroring is skipped.
func gateMirroring(obj kit.Object) *kit.Plan {
	filesystem := obj.(*cephv1.CephFilesystem)
	if cephv1.FindCondition(filesystem.Status.Conditions, names.ConditionMirroringReady) != nil {
		return nil
	}

	if !mirrored(filesystem) {
		return &kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}}}
	}
	if _, err := parseMirroring(filesystem); err != nil {
		return &kit.Plan{Err: err}
	}
	return new(child.Record(nil, "enabling mirroring"))
}

type mirroring struct{ reader access.Reader }

// mirrorState is the observed state of a filesystem's mirroring.
type mirrorState struct {
	// namespace is that of the filesystem and its cluster.
	namespace string
	now       time.Time
	// fs is nil if Ceph has no such filesystem.
	fs *fs.Filesystem
	// mirror is the filesystem's name, as the type that builds the mirroring commands.
	mirror fs.Mirror

	// records holds the operator's records of the whole cluster.
	records record.Keys
	// record is what the operator has configured so far. Its ID is 0 if the operator has not enabled or adopted mirroring.
	record mirrorSettings
	// desired comes from the spec, and lacks the peers. invalid is the error of a spec that cannot be parsed.
	desired mirrorSettings
	invalid error

	// These are the cluster's mgr modules, configuration options and users.
	modules  mgr.Modules
	options  []config.Option
	entities []auth.Entity

	peerState

	// empty is true if the filesystem is being deleted, and is known to hold nothing.
	empty bool

	// The remaining fields come from readModules, and are incomplete if moduleErr is set.
	moduleErr error
	// directories and schedules are those that Ceph has, whoever added them.
	directories []string
	schedules   []fs.ScheduleStatus
	// daemons are the mirror daemons that serve this filesystem.
	daemons []cephv1.FilesystemMirroringInfo
	// progress is keyed by peer UUID and then by directory.
	progress fs.Progress
}

func (*mirroring) New() *cephv1.CephFilesystem { return &cephv1.CephFilesystem{} }

func (c *mirroring) Observe(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) (observed mirrorState, err error) {
	observed.now = kit.Now(ctx)
	observed.namespace = filesystem.Namespace
	observed.mirror = fs.Mirror(filesystem.Name)
	observed.desired, observed.invalid = parseMirroring(filesystem)

	fsmap, err := fs.New(cluster.Ceph).Dump(ctx)
	if err != nil {
		return observed, err
	}
	observed.fs = fsmap.Find(filesystem.Name)
	if observed.fs == nil || observed.invalid != nil {
		return observed, nil
	}

	if observed.records, err = record.ReadKeys(ctx, cluster.Recent()); err != nil {
		return observed, err
	}
	if observed.record, err = mirrorRecord.Of(filesystem.Name).Read(observed.records); err != nil {
		return observed, err
	}
	observed.desired.ID = observed.fs.ID
	if observed.record.ID != observed.fs.ID {
		observed.record = mirrorSettings{} // there is none, or it is that of an earlier filesystem of this name
	}

	if observed.modules, err = mgr.RecentModules(ctx, cluster.Recent()); err != nil {
		return observed, err
	}
	if observed.options, err = config.Recent(ctx, cluster.Recent()); err != nil {
		return observed, err
	}
	if observed.entities, err = auth.Recent(ctx, cluster.Recent()); err != nil {
		return observed, err
	}

	if err := c.observePeers(ctx, filesystem, cluster, &observed); err != nil {
		return observed, err
	}
	observed.moduleErr = observed.readModules(ctx, filesystem, cluster)

	if deleting(filesystem) && observed.dropsCopy() {
		contents, err := fs.Inspect(ctx, ceph.FilesystemsOf(cluster.Ceph), filesystem.Name)
		observed.empty = err == nil && len(contents.Subvolumes)+len(contents.Snapshots)+len(contents.Files) == 0
	}
	return observed, nil
}

// readModules reads the mirrored directories, their progress and their schedules, as far as the mgr's modules for them
// are on.
func (s *mirrorState) readModules(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster) (err error) {
	timeout, _ := time.ParseDuration(filesystem.Spec.StatusCheck.Mirror.Timeout)
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, time.Minute))
	defer cancel()

	if s.fs.Mirror != nil && s.modules.On(fs.MirrorModule) {
		if s.directories, err = s.readDirectories(ctx, cluster); err != nil {
			return err
		}
		if err := s.readProgress(ctx, filesystem, cluster); err != nil {
			return err
		}
	}

	if !s.modules.On(fs.ScheduleModule) {
		return nil
	}

	// Schedules are queried by directory: for the directories in the status, and for the schedules in the spec or the record.
	dirs := sets.New(s.shownDirectories()...)
	for _, schedule := range s.desired.union(s.record).Schedules {
		dirs.Insert(schedule.Path)
	}
	for _, dir := range sets.List(dirs) {
		list, err := fs.Schedules(ctx, cluster.Ceph, filesystem.Name, dir)
		if err != nil {
			return err
		}
		s.schedules = append(s.schedules, list...)
	}
	return nil
}

// readDirectories lists the mirrored directories through the mgr if its release can do that, and otherwise reads
// them from the metadata pool. During an upgrade, the mgr may run either release.
func (s *mirrorState) readDirectories(ctx context.Context, cluster access.Cluster) ([]string, error) {
	accepted, _ := release.ParseLabel(cluster.Pods.CephVersion) // an unknown version has no features
	oldest := pods.ServedVersion(cluster.Object, cluster.Pods.CephVersion)
	if accepted.Has(release.MirrorDirectoryList) && oldest.Has(release.MirrorDirectoryList) {
		return s.mirror.Directories(ctx, cluster.Ceph)
	}

	metadataPool, err := s.metadataPool(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return fs.StoredDirectories(ctx, cluster.Objects, metadataPool)
}

// metadataPool returns the name of the pool whose ID is in the FS map.
func (s *mirrorState) metadataPool(ctx context.Context, cluster access.Cluster) (string, error) {
	osdmap, err := pool.Recent(ctx, cluster.Recent())
	if err != nil {
		return "", err
	}
	if name, found := osdmap.NameOf(s.fs.MDSMap.MetadataPool); found {
		return name, nil
	}
	return "", fmt.Errorf("the metadata pool %d is not in the OSD map yet", s.fs.MDSMap.MetadataPool)
}

func (*mirroring) Plan(filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed mirrorState) kit.Plan {
	version := pods.ServedVersion(cluster.Object, cluster.Pods.CephVersion)
	hasSchedulesOrRetention := mirrored(filesystem) && len(filesystem.Spec.Mirroring.SnapshotSchedules)+len(filesystem.Spec.Mirroring.SnapshotRetention) > 0
	switch {
	case observed.invalid != nil:
		return kit.Plan{Err: observed.invalid}
	case hasSchedulesOrRetention && !version.Has(release.ScheduleUnits):
		return kit.Plan{Wait: kit.NeedsCeph("spec.mirroring: a snapshot schedule or retention", "18.2.5")}
	case !mirrored(filesystem) && observed.record.ID == 0: // disabling is complete, or nothing was ever enabled
		return clearMirrorStatus(filesystem)
	case observed.fs == nil || observed.fs.MDSMap.NeverServed():
		return kit.Plan{Wait: waiting(ReasonNotFound, "filesystem %s is not running yet", filesystem.Name)}
	}

	needed := []string{fs.MirrorModule}
	if len(observed.desired.union(observed.record).Schedules) > 0 {
		needed = append(needed, fs.ScheduleModule)
	}
	if modules := child.RequireModules(cluster.Object, observed.modules, needed...); modules.Wait != nil {
		return modules
	}

	switch {
	case observed.moduleErr != nil:
		return kit.Plan{Wait: child.ModuleFailed(observed.moduleErr)}
	case mirrored(filesystem) && observed.fs.Mirror == nil:
		// The record is saved first, so that removing spec.mirroring after a crash still disables mirroring.
		observed.record.ID = observed.fs.ID
		save := mirrorRecord.Of(filesystem.Name).Update(observed.records, observed.record)
		return kit.Plan{Do: append(save, observed.mirror.Enable()), Wait: waiting(ReasonConfiguring, "enabling mirroring")}
	case mirrored(filesystem):
		return kit.Join(observed.planToken(filesystem, cluster), observed.planChanges(filesystem), observed.planMirrorStatus(filesystem))
	}

	// Mirroring was turned off in the spec. MirroringHealthy is removed at once, because the copies are no longer updated,
	// however long the disabling takes.
	return kit.Join(observed.planDisable(filesystem), kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionMirroringHealthy}}})
}

// Teardown keeps mirroring while the deletion is blocked. The filesystem's controller removes the rest.
func (c *mirroring) Teardown(filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed mirrorState) kit.Plan {
	notRunning := observed.fs == nil || observed.fs.MDSMap.Offline()
	notYetEnabled := mirrored(filesystem) && observed.record.ID == 0
	nothingToKeep := notRunning || notYetEnabled
	if observed.invalid == nil && nothingToKeep {
		return kit.Plan{Wait: waiting(ReasonOffline, "filesystem %s is being deleted", filesystem.Name)}
	}

	if wait := observed.awaitLastCopy(filesystem); wait != nil {
		return kit.Plan{Wait: wait, Conditions: []kit.Condition{observed.healthCondition(false)}}
	}
	return c.Plan(filesystem, cluster, observed)
}

// dropsCopy reports whether the spec has dropped a peer, or a directory that a peer receives.
func (s *mirrorState) dropsCopy() bool {
	dropsPeer := len(s.declared) < len(s.record.Peers)
	dropsDirectory := !sets.New(s.desired.Directories...).HasAll(s.record.Directories...)
	return dropsPeer || (dropsDirectory && len(s.record.Peers) > 0)
}

// awaitLastCopy returns a wait if the spec of a deleted filesystem drops a peer or a directory whose copy is older than the
// deletion. The files here are about to be deleted, so the mirroring must go on until the peer has them.
func (s *mirrorState) awaitLastCopy(filesystem *cephv1.CephFilesystem) *kit.Wait {
	if !s.dropsCopy() || s.empty || filesystem.PreservedOnDelete() || child.Forced(filesystem) {
		return nil
	}

	lags := false
	for uuid := range s.fs.Peers() {
		for _, dir := range s.directories {
			lags = lags || s.progress[uuid][dir].LastSynced.Time().Before(filesystem.DeletionTimestamp.Time)
		}
	}
	if !lags && s.moduleErr == nil {
		return nil
	}
	return child.Blocked(ReasonNotCopied, "spec.mirroring: the peer stays, because it may lack files of this deleted filesystem",
		advice.Do("wait until the next scheduled snapshot is copied, and fix what the condition "+names.ConditionMirroringHealthy+" reports").
			Then("or annotate the CephFilesystem with "+names.ForceDeletionAnnotation+"=true to stop copying"))
}

// planChanges applies the difference between the spec and Ceph.
func (s *mirrorState) planChanges(filesystem *cephv1.CephFilesystem) kit.Plan {
	// next is the record after the changes. planRetention and planPeers adjust its retention and its peers.
	next := s.desired
	retention := s.planRetention(&next)
	peers := s.planPeers(filesystem, &next)
	plan := kit.Join(retention, s.planSchedules(), s.planDirectories(), peers)

	// Only a recorded setting is ever removed. While the changes run, the record therefore has both the old and the new
	// settings, so that a crash in between loses track of none.
	if len(plan.Do) == 0 {
		plan.Do = mirrorRecord.Of(filesystem.Name).Update(s.records, next)
	} else {
		plan.Do = append(mirrorRecord.Of(filesystem.Name).Update(s.records, next.union(s.record)), kit.Each(plan.Do))
		plan.Do = append(plan.Do, mirrorRecord.Of(filesystem.Name).SaveOver(s.records, next))
	}

	if len(plan.Do) > 0 {
		plan.IfUnchanged = []kit.Object{filesystem}
	}
	return plan
}

// planDisable removes what came from the spec, and then disables mirroring unless a peer was added by hand.
func (s *mirrorState) planDisable(filesystem *cephv1.CephFilesystem) kit.Plan {
	plan := s.planChanges(filesystem)
	if plan.Pending() {
		return plan
	}

	if remaining := s.fs.PeerNames(); len(remaining) > 0 {
		return kit.Plan{Wait: child.Blocked(ReasonManualPeers,
			"spec.mirroring.enabled: disabling would drop peers that were added by hand: "+kit.Few(remaining),
			advice.Do("turn it on again to keep them, or remove them in Ceph; they keep their copies, but get no newer ones").
				Guide("guides/file-mirroring.md#change-or-stop"))}
	}

	if s.fs.Mirror != nil {
		plan.Do = append(plan.Do, s.mirror.Disable())
	}
	plan.Delete = []kit.Object{tokenSecret(filesystem)}
	plan.IfUnchanged = []kit.Object{filesystem}
	plan.Do = append(plan.Do, auth.Remove(tokenUser(filesystem).Entity))
	plan.Do = append(plan.Do, mirrorRecord.Of(filesystem.Name).RemoveAll(s.records)...)
	return plan
}

// planDirectories stops mirroring the recorded directories that the spec has dropped, and adds the missing ones. A directory
// inside or above a mirrored one is a conflict.
func (s *mirrorState) planDirectories() (plan kit.Plan) {
	for _, dir := range s.record.Directories {
		if slices.Contains(s.directories, dir) && !slices.Contains(s.desired.Directories, dir) {
			plan.Do = append(plan.Do, child.Refusable{Change: s.mirror.RemoveDirectory(dir), Errno: syscall.EINVAL})
		}
	}

	for i, dir := range s.desired.Directories {
		overlapping := slices.IndexFunc(s.directories, func(have string) bool { return fs.Nested(have, dir) })
		if overlapping < 0 {
			plan.Do = append(plan.Do, s.mirror.AddDirectory(dir))
		} else if !slices.Contains(s.directories, dir) {
			plan.Await(child.Conflict(fmt.Sprintf("spec.mirroring.directories[%d]", i), "%s overlaps the mirrored directory %s", dir, s.directories[overlapping]).Wait)
		}
	}
	return plan
}

// planSchedules removes the recorded snapshot schedules that the spec has dropped, and adds the missing ones.
func (s *mirrorState) planSchedules() (plan kit.Plan) {
	for _, have := range s.schedules {
		matches := func(schedule fs.Schedule) bool { return schedule.Matches(have.Schedule) }
		if slices.ContainsFunc(s.record.Schedules, matches) && !slices.ContainsFunc(s.desired.Schedules, matches) {
			plan.Do = append(plan.Do, have.Remove())
		}
	}

	// Ceph accepts an interval in minutes only after an option has been set.
	minutesAllowed := slices.ContainsFunc(s.options, func(o config.Option) bool { return o.Name == fs.MinutesOption })
	for i, want := range s.desired.Schedules {
		field := advice.Format("spec.mirroring.snapshotSchedules[%d]", i)
		j := slices.IndexFunc(s.schedules, func(have fs.ScheduleStatus) bool { return want.Matches(have.Schedule) })
		switch {
		case strings.HasSuffix(want.Interval, "m") && !minutesAllowed:
			plan.Do = append(plan.Do, config.Set("mgr", fs.MinutesOption, "true", false))
		case j < 0:
			plan.Do = append(plan.Do, child.Refusable{Change: want.Add(), Remedy: advice.Do("check %s", field)})
		case !s.schedules[j].Active:
			plan.Await(child.Blocked(ReasonSyncFailed, string(field)+": the schedule is inactive",
				advice.Do("check that the directory exists, then activate it").Plugin(s.namespace, "ceph fs snap-schedule activate %s --fs %s", want.Path, want.FS)))
		}
	}
	return plan
}

// planRetention plans the snapshot retention of each directory. It leaves in next.Retention only the directories whose
// retention the operator manages.
//
// A retention is replaced as a whole: one reconcile removes the old one, and the next adds the new one. In between, Ceph keeps
// every snapshot, whereas with a part of the retention it would prune too many.
func (s *mirrorState) planRetention(next *mirrorSettings) (plan kit.Plan) {
	if s.desired.invalidRetention != nil { // reported in SettingsIgnored
		next.Retention = s.record.Retention
		return plan
	}

	current := map[string]fs.Retention{}
	for _, schedule := range s.schedules {
		current[schedule.Path] = schedule.Retention
	}

	next.Retention = maps.Clone(next.Retention)
	for _, dir := range slices.Sorted(maps.Keys(s.desired.union(s.record).Retention)) {
		have, scheduled := current[dir]
		want := s.desired.Retention[dir]
		recorded := s.record.Retention[dir] != nil
		switch {
		case !scheduled && !recorded: // Ceph keeps a retention only with a schedule, so there is nothing to manage yet
			delete(next.Retention, dir)
		case !scheduled || maps.Equal(have, want):
			continue
		case len(have) == 0: // there is none yet, or the old one has just been removed
			plan.Do = append(plan.Do, want.Add(string(s.mirror), dir))
		case recorded: // the spec has changed or dropped it
			plan.Do = append(plan.Do, have.Remove(string(s.mirror), dir))
		default: // another retention was set by hand
			delete(next.Retention, dir)
			plan.Await(child.Conflict("spec.mirroring.snapshotRetention",
				"%s has the retention %s, which was set by hand; put that in the spec before changing it",
				dir, have).Wait)
		}
	}
	return plan
}

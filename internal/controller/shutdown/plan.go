package shutdown

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// Time limits, counted from the beginning of the phase.
const (
	// inFlightTimeout is how long a stop waits for a restarted daemon, which may never return.
	inFlightTimeout = 3 * time.Minute
	// stopTimeout ends the waits for Ceph. A journal that is not flushed is replayed at the start.
	stopTimeout = 10 * time.Minute
	// startTimeout starts all remaining daemons and resumes the other controllers, which can repair what is missing.
	startTimeout = 5 * time.Minute
)

const (
	// podTimeout is how long after its grace period a pod is awaited. Its node may be off already.
	podTimeout = 30 * time.Second
	// forcedGrace is the longest grace period that a forced stop waits for. That of an OSD is five minutes.
	forcedGrace = 30 * time.Second
	// copySuffix ends the name of the Deployment that uses a daemon's store for its maintenance.
	copySuffix = "-maintenance"
)

// stage is a group of daemons that stop together. They start in reverse order.
type stage int

const (
	clients stage = iota
	metadataServers
	osds
	mgrs
	mons
	// finished means that no stage is left.
	finished
)

func (s stage) String() string {
	return [...]string{"gateways and mirror daemons", "MDSs", "OSDs", "mgrs and node daemons", "mons"}[s]
}

// typeOf returns the type of daemon that a Deployment or pod runs, or "" if it runs no Ceph daemon.
func typeOf(obj metav1.Object) names.DaemonType {
	return names.DaemonOfApp(obj.GetLabels()["app"]).Type
}

func stageOf(obj metav1.Object) stage {
	switch typeOf(obj) {
	case names.Mon:
		return mons
	case names.Mgr, names.CrashCollector, names.Exporter:
		return mgrs
	case names.OSD:
		return osds
	case names.MDS:
		return metadataServers
	default:
		return clients
	}
}

func replicas(d *appsv1.Deployment) int32 { return ptr.Deref(d.Spec.Replicas, 1) }

// scaledDownByStop reports whether a stop has scaled the daemon down. It is false for one that was at zero before.
func scaledDownByStop(d *appsv1.Deployment) bool {
	return metav1.HasAnnotation(d.ObjectMeta, names.StoppedReplicasAnnotation)
}

// needsCeph reports whether the next step queries Ceph. It does not while the mons are scaled down, or once a stop is past the OSDs.
func (o Observed) needsCeph(phase downtime.Phase) bool {
	monsStopped := slices.ContainsFunc(o.Daemons, func(d *appsv1.Deployment) bool { return stageOf(d) == mons && scaledDownByStop(d) })
	current, _ := o.firstRunningStage()
	pastOSDs := phase == downtime.Stopping && current > osds
	return !monsStopped && !pastOSDs
}

func (o Observed) volumesInUse() bool { return len(o.Attached)+len(o.Mounted) > 0 }

func (o Observed) anyScaledDown() bool { return slices.ContainsFunc(o.Daemons, scaledDownByStop) }

// flushIsNext reports whether the next step of a stop may take a filesystem down.
func (o Observed) flushIsNext() bool {
	current, _ := o.firstRunningStage()
	return current == metadataServers && slices.ContainsFunc(o.Filesystems.Filesystems, isOnline)
}

// isOnline reports whether a filesystem serves its clients, and has not been taken down.
func isOnline(filesystem fs.Filesystem) bool {
	return filesystem.MDSMap.Serving() && !filesystem.MDSMap.Offline()
}

// firstRunningStage returns the first stage that has not stopped, with the names of its running Deployments or,
// once those are at zero, of its terminating pods.
func (o Observed) firstRunningStage() (stage, []string) {
	deployments := map[stage][]string{}
	pods := map[stage][]string{}
	for _, deployment := range o.Daemons {
		// A Deployment counts as running until its status confirms that it has no replicas.
		if replicas(deployment) > 0 || deployment.Status.Replicas > 0 || deployment.Status.ObservedGeneration < deployment.Generation {
			deployments[stageOf(deployment)] = append(deployments[stageOf(deployment)], deployment.Name)
		}
	}
	for _, pod := range o.Terminating {
		if !o.terminationOverdue(pod) {
			pods[stageOf(&pod)] = append(pods[stageOf(&pod)], pod.Name)
		}
	}

	for current := range finished {
		if len(deployments[current]) > 0 {
			return current, deployments[current]
		}
		if len(pods[current]) > 0 {
			return current, pods[current]
		}
	}
	return finished, nil
}

// terminationOverdue reports whether a stop no longer waits for a terminating pod.
func (o Observed) terminationOverdue(pod metav1.ObjectMeta) bool {
	// The deletionTimestamp is the end of the grace period. A forced stop counts as if that period were only forcedGrace.
	graceEnd := pod.DeletionTimestamp.Time
	grace := time.Duration(ptr.Deref(pod.DeletionGracePeriodSeconds, 0)) * time.Second
	if o.Forced && grace > forcedGrace {
		graceEnd = graceEnd.Add(forcedGrace - grace)
	}
	return o.Now.Sub(graceEnd) > podTimeout
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	plan := observed.planPhase(cl)
	plan.Apply = observed.NoEvictions.Apply
	plan.Delete = observed.NoEvictions.Delete
	return plan
}

// planPhase plans the next step of the current phase, or the change to another phase.
func (o Observed) planPhase(cl *cephv1.CephCluster) kit.Plan {
	state := downtime.StateOf(cl)
	requested := downtime.Requested(cl)
	elapsed := o.Now.Sub(state.Since).Abs()

	// The cluster is down, or partly down. A CephCluster that was replaced with a manifest has no phase, but its daemons may
	// still be scaled down.
	isDown := state.Phase != downtime.Running || o.anyScaledDown()

	// Volumes in use and keys in doubt keep a stop from beginning, but not from continuing.
	stopHasBegun := isDown && state.Phase != downtime.Starting
	mayBegin := !o.volumesInUse() && o.KeyRefusal == nil
	mayStop := mayBegin || stopHasBegun

	// The first case that applies wins:
	//  1. A client has mounted a filesystem just as the stop began. No daemon is stopped yet, so the stop is called off for now.
	//  2. A stop continues.
	//  3. A stop begins, or a start turns back into a stop.
	//  4. A start continues.
	//  5. A start begins, because the cluster is down and no stop is requested.
	switch {
	case state.Phase == downtime.Stopping && len(o.Mounted) > 0 && !o.anyScaledDown():
		return o.enterPhase(cl, downtime.Starting, "Starting", "postponing the stop, because a filesystem is mounted")
	case requested && state.Phase == downtime.Stopping:
		return o.planStop(cl, elapsed, cl.Annotations[names.StopAnnotation] == downtime.Force)
	case requested && mayStop:
		return o.enterPhase(cl, downtime.Stopping, "Stopping", "stopping all daemons")
	case state.Phase == downtime.Starting:
		return o.planStart(cl, elapsed >= startTimeout)
	case isDown:
		return o.enterPhase(cl, downtime.Starting, "Starting", "starting all daemons")
	}
	return o.planRunning(cl)
}

// planRunning undoes what is left of an earlier stop, and says why a requested stop does not begin.
func (o Observed) planRunning(cl *cephv1.CephCluster) kit.Plan {
	value := cl.Annotations[names.StopAnnotation]
	plan := o.undoCephChanges(cl)

	// The keys come first, because the remedy for mounts offers to force the stop.
	switch {
	case o.KeyRefusal != nil:
		plan.Wait = new(*o.KeyRefusal)
		plan.Wait.Message = "the stop waits: " + plan.Wait.Message
	case len(o.Mounted) > 0:
		plan.Wait = &kit.Wait{
			Reason:   "FilesystemsMounted",
			Message:  "the stop waits for mounted filesystems: " + kit.Few(o.Mounted),
			Severity: cephv1.Blocked,
			For:      10 * time.Second,
			Remedy:   advice.Do("unmount them").Otherwise(advice.Do("stop the cluster regardless").Plugin(cl.Namespace, "cluster stop --force")),
		}
		// The stop is requested and has not begun, so attached volumes are the only cause left.
	case value == downtime.Stop:
		plan.Wait = &kit.Wait{
			Reason:   "VolumesInUse",
			Message:  "the stop waits for attached volumes: " + kit.Few(o.Attached),
			Severity: cephv1.Blocked,
			For:      5 * time.Second,
			Remedy:   advice.Do("stop their pods, which this command names").Plugin(cl.Namespace, "cluster stop"),
		}
	case value != "" && value != "false":
		plan.Wait = &kit.Wait{
			Reason:   "InvalidRequest",
			Message:  fmt.Sprintf("annotation %s has the value %q, which is ignored", names.StopAnnotation, value),
			Remedy:   advice.Do("set it to true or force, or remove it"),
			Severity: cephv1.Blocked,
			For:      pollIdle,
		}
	}

	if !plan.Pending() {
		plan.Conditions = withoutCondition(names.ConditionStopped).Conditions
	}
	return plan
}

// enterPhase records a new phase on the CephCluster, with an event.
func (o Observed) enterPhase(cl *cephv1.CephCluster, phase downtime.Phase, reason, message string) kit.Plan {
	patch := kit.Edit("recording that the cluster is "+string(phase), cl, func(cl *cephv1.CephCluster) {
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.StopStateAnnotation, downtime.State{Phase: phase, Since: o.Now}.String())
	})
	return o.stepPlan(reason, message, kit.WithEvent{Event: kit.Event{Reason: reason, Message: message}, Then: patch})
}

// stepPlan returns the plan for a step that another will follow. Large clusters are polled less often, because every read is live.
func (o Observed) stepPlan(reason, message string, do ...kit.Action) kit.Plan {
	return kit.Plan{Do: do, Wait: &kit.Wait{Reason: reason, Message: message, For: pollBusy + time.Duration(len(o.Daemons))*5*time.Millisecond}}
}

// planStop plans the next step of a stop that has taken elapsed so far.
func (o Observed) planStop(cl *cephv1.CephCluster, elapsed time.Duration, force bool) kit.Plan {
	const reason = "Stopping"
	current, left := o.firstRunningStage()
	waitsForCeph := !force && elapsed < stopTimeout

	// The current stage is scaled down only after the work in flight has ended, and Ceph is prepared. Force or a timeout ends the waits.
	switch {
	case current == finished:
		return o.reportStopped(cl)
	case waitsForCeph && elapsed < inFlightTimeout && len(o.InFlight) > 0:
		return o.stepPlan(reason, fmt.Sprintf("the stop waits up to %v for %s", inFlightTimeout, kit.Few(o.InFlight)))
	case waitsForCeph && o.CephErr != nil:
		plan := o.stepPlan(reason, fmt.Sprintf("the stop waits up to %v for Ceph, to set noout and flush the filesystems: %v", stopTimeout, o.CephErr))
		plan.Wait.Remedy = advice.Do("bring Ceph back").Otherwise(advice.Do("go on without that").Plugin(cl.Namespace, "cluster stop --force"))
		return plan
	case o.Ceph != nil:
		// Taking a filesystem down closes its sessions, so it stays up if it has clients: they can then reconnect after the start.
		hasClients := o.volumesInUse() || o.NFSMounted
		flush := waitsForCeph && current == metadataServers && !hasClients
		do, flushing := o.prepareCeph(cl, flush)
		if len(do) > 0 {
			return o.stepPlan(reason, "preparing Ceph for the stop of the "+current.String(), do...)
		}
		if len(flushing) > 0 {
			return o.stepPlan(reason, fmt.Sprintf("the stop waits up to %v for the MDSs to flush the journals of %s", stopTimeout, kit.Few(flushing)))
		}
	}
	return o.stepPlan(reason, fmt.Sprintf("stopping the %s: %s", current, kit.Few(left)), o.patchStage(current, scaleDown)...)
}

// prepareCeph returns the actions that record and set noout. With flush, they also take the serving filesystems
// down, which flushes their journals, and flushing names those that are down but still have an active rank.
func (o Observed) prepareCeph(cl *cephv1.CephCluster, flush bool) (do []kit.Action, flushing []string) {
	flags := o.Ceph.planFlags(cl, map[string]nooutHold{wholeCluster: {}}, o.Now)
	takenDown := sets.New(o.Ceph.Changes.Filesystems...)
	do = flags.Do
	if flush {
		for _, filesystem := range o.Filesystems.Filesystems {
			mdsMap := filesystem.MDSMap
			switch {
			case isOnline(filesystem):
				takenDown.Insert(mdsMap.FSName)
				do = append(do, fs.Set(mdsMap.FSName, "down", true))
			case takenDown.Has(mdsMap.FSName) && mdsMap.MaxMDS == 0 && len(mdsMap.Up) > 0:
				flushing = append(flushing, mdsMap.FSName)
			}
		}
	}

	return append(o.Ceph.save(stopRecord, cephChanges{NoOut: flags.Holds, Filesystems: sets.List(takenDown)}), do...), flushing
}

func (o Observed) reportStopped(cl *cephv1.CephCluster) kit.Plan {
	stopped := cephv1.Problem{Reason: "Stopped", Message: "the cluster is stopped on request", Remedy: downtime.StartRemedy(cl)}
	left := slices.Clone(o.Copies)
	for _, pod := range o.Terminating {
		left = append(left, pod.Name)
	}

	var plan kit.Plan
	if len(left) > 0 {
		stopped.Message += ", but these may still run on their nodes: " + kit.Few(left)
		plan.Next = pollIdle
	}

	plan.Events = []kit.Event{{Reason: stopped.Reason, Message: stopped.Message}}
	plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionStopped, stopped)}
	return plan
}

// planStart plans the next step of a start. It goes through the stages in reverse order. It scales a stage up, and waits for it
// to work before the next stage: for the mons to answer, the OSDs to be up, and the filesystems to serve. Once the start has
// timed out, it waits for no daemon.
func (o Observed) planStart(cl *cephv1.CephCluster, timedOut bool) kit.Plan {
	const reason = "Starting"
	var cephActions []kit.Action
	for current := mons; current >= clients; current-- {
		if do := o.patchStage(current, o.scaleUp); len(do) > 0 {
			return o.stepPlan(reason, "starting the "+current.String(), do...)
		}

		var awaited string
		switch {
		case current == mons && o.Ceph == nil:
			awaited = fmt.Sprint("the mons: ", o.CephErr)
		case o.Ceph == nil:
			continue // without Ceph, nothing shows what to wait for
		case current == osds:
			if down := o.missingOSDs(); len(down) > 0 {
				awaited = kit.Few(down)
				cephActions, _ = o.prepareCeph(cl, false) // keep noout set while the OSDs start
			}
		case current == metadataServers:
			// The filesystems that the stop took down are brought up again, and noout is released.
			cephActions = o.undoCephChanges(cl).Do
			if len(o.resumingFilesystems()) > 0 {
				awaited = "filesystem " + kit.Few(o.resumingFilesystems())
			}
		}
		if awaited != "" && !timedOut {
			return o.stepPlan(reason, fmt.Sprintf("the start waits up to %v for %s", startTimeout, awaited), cephActions...)
		}
	}

	resume := kit.Edit("resuming the other controllers", cl, func(cl *cephv1.CephCluster) { delete(cl.Annotations, names.StopStateAnnotation) })
	started := kit.Event{Reason: "Started", Message: "all daemons were started"}
	return o.stepPlan(reason, "resuming the other controllers", kit.WithEvent{Event: started, Then: resume})
}

// missingOSDs names the OSDs that a start waits for: those that are in and scaled up, but do not run, unless they have
// their own noout flag. The Deployment must be ready too, because Ceph still shows an OSD as up that was killed.
func (o Observed) missingOSDs() (missing []string) {
	ready := map[int]bool{}
	for _, deployment := range o.Daemons {
		id, err := osdspec.IDOf(deployment)
		if err == nil && stageOf(deployment) == osds && replicas(deployment) > 0 {
			ready[id] = kube.RolledOut(deployment)
		}
	}

	for _, osd := range o.Ceph.OSDs.OSDs {
		isReady, scaledUp := ready[osd.ID]
		runs := isReady && bool(osd.Up)
		if scaledUp && bool(osd.In) && !runs && !osd.Is(noOut) {
			missing = append(missing, ceph.OSDName(osd.ID))
		}
	}
	return missing
}

// resumingFilesystems names the filesystems that the stop has taken down, and that do not serve yet.
func (o Observed) resumingFilesystems() []string {
	// A filesystem is left out if it was deleted, if it serves again, or if someone else has failed it since.
	return slices.DeleteFunc(slices.Clone(o.Ceph.Changes.Filesystems), func(name string) bool {
		filesystem := o.Filesystems.Find(name)
		if filesystem == nil {
			return true
		}
		takenDown := filesystem.MDSMap.MaxMDS <= 0
		return !takenDown && (filesystem.MDSMap.Serving() || filesystem.MDSMap.Offline())
	})
}

// undoCephChanges clears the noout flag and brings up the filesystems that the stop has recorded.
func (o Observed) undoCephChanges(cl *cephv1.CephCluster) kit.Plan {
	if o.Ceph == nil {
		return kit.Plan{Next: pollIdle} // other conditions report a cluster that does not answer
	}

	flags := o.Ceph.planFlags(cl, nil, o.Now)
	next := cephChanges{NoOut: flags.Holds}
	for _, name := range o.resumingFilesystems() {
		down := o.Filesystems.Find(name).MDSMap.MaxMDS == 0
		if down {
			flags.Do = append(flags.Do, fs.Set(name, "down", false))
		}
		// After the start, a filesystem that is down again is the user's doing.
		if down || downtime.StateOf(cl).Phase == downtime.Starting {
			next.Filesystems = append(next.Filesystems, name)
		}
	}
	return kit.Plan{Do: append(o.Ceph.save(stopRecord, next), flags.Do...), Wait: flags.Wait}
}

// patchStage returns the patches that change returns for the daemons of a stage, as one action or none.
func (o Observed) patchStage(current stage, change func(*appsv1.Deployment) kit.Action) []kit.Action {
	var all kit.Each
	for _, deployment := range o.Daemons {
		if stageOf(deployment) != current {
			continue
		}
		if action := change(deployment); action != nil {
			all = append(all, action)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return []kit.Action{all}
}

// scaleDown scales a daemon to zero, and records its replicas in an annotation. It also resets the timers of mon failover and
// OSD removal, so that the time spent stopped does not count.
func scaleDown(deployment *appsv1.Deployment) kit.Action {
	if replicas(deployment) == 0 {
		return nil
	}
	return kit.Edit("stopping "+deployment.Name, deployment, func(deployment *appsv1.Deployment) {
		metav1.SetMetaDataAnnotation(&deployment.ObjectMeta, names.StoppedReplicasAnnotation, strconv.Itoa(int(replicas(deployment))))
		delete(deployment.Annotations, names.MonOutSinceAnnotation)
		delete(deployment.Annotations, names.OSDOutSinceAnnotation)
		deployment.Spec.Replicas = new(int32(0))
	})
}

// scaleUp restores a daemon's replicas. It leaves the daemon at zero if a repair or a maintenance Deployment uses
// its store. Whoever ends that work starts the daemon.
func (o Observed) scaleUp(deployment *appsv1.Deployment) kit.Action {
	if !scaledDownByStop(deployment) {
		return nil
	}

	storeInUse := metav1.HasAnnotation(deployment.ObjectMeta, names.StoppedForRepairAnnotation) || slices.Contains(o.Copies, deployment.Name+copySuffix)
	return kit.Edit("starting "+deployment.Name, deployment, func(deployment *appsv1.Deployment) {
		if !storeInUse {
			previous, _ := strconv.ParseInt(deployment.Annotations[names.StoppedReplicasAnnotation], 10, 32)
			deployment.Spec.Replicas = new(max(int32(previous), 1))
		}
		delete(deployment.Annotations, names.StoppedReplicasAnnotation)
	})
}

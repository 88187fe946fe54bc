package crash

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/disruption"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file has the events of a history: what users do, and what goes wrong.

// editAnnotation is a harmless change to a pod template.
const editAnnotation = "example.com/edit"

// eventKinds are the events from which random histories draw. One that does not apply to the cluster's state does nothing.
// Adding, removing or renaming one changes the history of every seed.
var eventKinds = map[string]func(s *simulation, pick int) error{
	// What users do.
	"edit": func(s *simulation, pick int) error {
		s.edits++
		return s.annotatePods(pick, editAnnotation, fmt.Sprint(s.edits))
	},
	"break":  func(s *simulation, pick int) error { return s.annotatePods(pick, sim.BrokenAnnotation, "true") },
	"revert": (*simulation).revert,
	"upgrade": func(s *simulation, _ int) error {
		return s.changeSpec("upgrade Ceph", func(c *cephv1.ClusterSpec) { c.CephVersion.Image = newImage })
	},
	"mon count": func(s *simulation, pick int) error {
		mostMons := (len(s.nodes()) - 1) | 1 // the largest odd number that fits on the nodes
		count := min(among(pick, 3, 5), mostMons)
		return s.changeSpec(fmt.Sprint(count, " mons"), func(c *cephv1.ClusterSpec) { c.Mon.Count = count })
	},
	"mon volumes": (*simulation).editMonVolumes,
	"network":     (*simulation).switchNetwork,
	"rotate cephx keys": func(s *simulation, _ int) error {
		return s.changeSpec("rotate the cephx keys", func(c *cephv1.ClusterSpec) {
			c.Security.CephX.Daemon = cephv1.CephxConfig{KeyRotationPolicy: "KeyGeneration", KeyGeneration: max(c.Security.CephX.Daemon.KeyGeneration, 1) + 1}
		})
	},
	"rotate LUKS keys": func(s *simulation, _ int) error {
		s.logf("rotate LUKS keys daily")
		return s.editCluster(s.ctx, func(cl *cephv1.CephCluster) {
			cl.Annotations = with(cl.Annotations, names.OwnKeyBackupsAnnotation, "true")
			cl.Spec.Security.KeyRotation = cephv1.KeyRotationSpec{Enabled: true, Schedule: "@daily"}
		})
	},
	"remove failed OSDs": func(s *simulation, _ int) error {
		return s.changeSpec("remove failed OSDs automatically", func(c *cephv1.ClusterSpec) { c.RemoveOSDsIfOutAndSafeToRemove = true })
	},
	"schedule backups": (*simulation).scheduleBackups,
	"confirm cleanup": func(s *simulation, _ int) error {
		return s.changeSpec("confirm the cleanup", func(c *cephv1.ClusterSpec) { c.CleanupPolicy.Confirmation = "yes-really-destroy-data" })
	},
	"drain":         func(s *simulation, pick int) error { return s.drain(among(pick, s.nodes()...)) },
	"uncordon":      func(s *simulation, pick int) error { return s.uncordon(among(pick, sorted(s.unschedulable)...)) },
	"cordon":        (*simulation).cordonOnly,
	"mon placement": func(s *simulation, pick int) error { return s.keepMonsOff(among(pick, s.nodes()...)) },
	"replace":       func(s *simulation, pick int) error { return s.request(among(pick, s.osds()...), spec.Replace) },
	"remove":        (*simulation).remove,
	"cancel":        func(s *simulation, pick int) error { return s.cancel(among(pick, s.cancellable()...)) },
	"swap":          (*simulation).swap,
	"move disk":     (*simulation).moveDisk,
	"delete":        (*simulation).deleteResource,
	"prune":         (*simulation).prune,
	"retention": func(s *simulation, pick int) error {
		return s.setRetention(among(pick, "10s", "10m", "2h", "invalid", "off", "deleted"))
	},
	"claim":    (*simulation).toggleClaim,
	"undelete": (*simulation).undelete,
	"stop":     (*simulation).stop,
	"start":    func(s *simulation, _ int) error { return s.start() },
	"maintenance": func(s *simulation, pick int) error {
		node := among(pick, append(s.nodes(), "", "")...)
		s.logf("in maintenance: %q", node)
		return s.annotate(s.ctx, names.NodeMaintenanceAnnotation, node)
	},
	"write":      (*simulation).grow,
	"leave":      (*simulation).leave,
	"wrong disk": (*simulation).pullWrongDisk,
	"put back":   func(*simulation, int) error { return nil }, // happen does the work: see noticesWrongDisk
	"wait": func(s *simulation, pick int) error {
		d := among(pick, 2*time.Minute, 15*time.Minute, 15*time.Minute, 100*time.Minute, 100*time.Minute, 50*time.Hour)
		s.logf("wait %v", d)
		return s.wait(d)
	},

	// Faults.
	"crash": func(s *simulation, pick int) error {
		mode := among(pick, kittest.Before, kittest.After, kittest.ReplyLost)
		s.logf("the operator will crash %s effect %d from now", mode, 1+pick/3%8)
		s.operator.Crash(1+pick/3%8, mode)
		return nil
	},
	"second operator": func(s *simulation, pick int) error {
		s.logf("a second operator will run before effect %d from now", 1+pick%8)
		s.operator.Pause(s.ctx, 1+pick%8)
		return nil
	},
	"API errors": func(s *simulation, pick int) error {
		s.logf("API errors for %d rounds", 1+pick%10)
		s.apiErrorsUntil = s.round + 1 + pick%10
		return nil
	},
	"Ceph errors": func(s *simulation, pick int) error {
		s.logf("Ceph errors for %d rounds", 1+pick%10)
		s.cephErrorsUntil = s.round + 1 + pick%10
		return nil
	},
	"power off":    func(s *simulation, pick int) error { s.powerOff(among(pick, s.nodes()...)); return nil },
	"boot":         func(s *simulation, pick int) error { s.boot(among(pick, sorted(s.deadNodes)...)); return nil },
	"restore etcd": (*simulation).restoreEtcd,
	"dead disk":    (*simulation).killDisk,
	"evict":        (*simulation).evict,
	"dead mon":     (*simulation).killMon,
	"slow down":    func(s *simulation, pick int) error { return s.changeFlags("osd set", among(pick, "noup", "norecover")) },
	"speed up":     func(s *simulation, _ int) error { return s.changeFlags("osd unset", "noup", "norecover") },
	"slow mgr":     (*simulation).delayMgr,
	"slow starts":  (*simulation).delayStarts,
	"unclean pool": (*simulation).addWidePool,
}

// livenessKinds are the events that are never drawn at random from eventKinds. A history has them only in fixed places.
var livenessKinds = map[string]func(s *simulation, pick int) error{
	"container statuses": func(s *simulation, _ int) error { s.sim.ReportContainers(); return nil },
	"expect progress":    (*simulation).expectProgress,
	"start applications": (*simulation).startApplications,
	"start Git":          (*simulation).startGit,
	"leftovers":          (*simulation).addLeftovers,
	"first dead mon":     (*simulation).killFirstMon,
	"part way":           (*simulation).partWay,
	"drain in turn":      (*simulation).drainInTurn,
	"weekend": func(s *simulation, _ int) error {
		s.logf("a weekend passes")
		return s.wait(60 * time.Hour)
	},
}

// among returns the value that pick selects, or the zero value if there is none.
func among[T any](pick int, values ...T) (selected T) {
	if len(values) > 0 {
		selected = values[pick%len(values)]
	}
	return selected
}

func sorted(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }

// nodes returns the names of the nodes that can run daemons.
func (s *simulation) nodes() (names []string) {
	var list corev1.NodeList
	if err := s.client.List(s.ctx, &list); err != nil {
		s.t.Fatal(err)
	}
	for _, n := range list.Items {
		names = append(names, n.Name)
	}
	return withoutAppNodes(names)
}

// fault logs something that may cause an outage by itself, and so excuses one for graceRounds.
func (s *simulation) fault(format string, args ...any) {
	s.logf(format, args...)
	s.lastFault, s.inv.quorumMayBeLost = s.round, true
}

// changeSpec edits the spec of the CephCluster, and logs what if that changes anything.
func (s *simulation) changeSpec(what string, change func(*cephv1.ClusterSpec)) error {
	return s.editCluster(s.ctx, func(cl *cephv1.CephCluster) {
		before := cl.Spec.DeepCopy()
		change(&cl.Spec)
		if !reflect.DeepEqual(before, &cl.Spec) {
			s.logf("%s", what)
		}
	})
}

// annotatePods sets an annotation on the pods of the type of daemon that pick selects, which causes a rollout.
func (s *simulation) annotatePods(pick int, key, value string) error {
	kind := among[cephv1.KeyType](pick, "osd", "osd", "mon", "mgr")
	return s.changeSpec(fmt.Sprintf("set %s=%s on %s pods", key, value, kind), func(c *cephv1.ClusterSpec) {
		if c.Annotations == nil {
			c.Annotations = cephv1.AnnotationsSpec{}
		}
		c.Annotations[kind] = with(c.Annotations[kind], key, value)
	})
}

func (s *simulation) revert(int) error {
	return s.changeSpec("revert any broken edit and the cleanup confirmation", func(c *cephv1.ClusterSpec) {
		c.CleanupPolicy.Confirmation = ""
		for _, annotations := range c.Annotations {
			delete(annotations, sim.BrokenAnnotation)
		}
	})
}

// drain cordons a node. From then on, every round evicts what the PodDisruptionBudgets allow. "" is no node.
func (s *simulation) drain(node string) error {
	if node == "" {
		return nil
	}
	s.logf("drain %s", node)
	s.draining[node] = true
	return s.setUnschedulable(node, true)
}

// uncordon ends the cordon of a node, and its drain if it has one. "" is no node.
func (s *simulation) uncordon(node string) error {
	if node == "" {
		return nil
	}
	s.logf("uncordon %s", node)
	delete(s.draining, node)
	return s.setUnschedulable(node, false)
}

// setUnschedulable cordons or uncordons a node. Unlike drain, it evicts nothing.
func (s *simulation) setUnschedulable(node string, on bool) error {
	delete(s.unschedulable, node)
	if on {
		s.unschedulable[node] = true
	}
	patch := fmt.Appendf(nil, `{"spec":{"unschedulable":%t}}`, on)
	return s.client.Patch(s.ctx, &corev1.Node{Name: node}, client.RawPatch(types.MergePatchType, patch))
}

// stop asks for a stop of the cluster. In four of five cases the user starts it again after some rounds, often in the middle of the
// stop, so that the later events still meet a running cluster.
func (s *simulation) stop(pick int) error {
	value := among(pick, downtime.Stop, downtime.Stop, downtime.Stop, downtime.Force)
	s.logf("stop the cluster (%s)", value)
	s.startAt = 0
	if pick%5 > 0 {
		s.startAt = s.round + 1 + pick/3
	}
	return s.annotate(s.ctx, names.StopAnnotation, value)
}

func (s *simulation) start() error {
	if cl, err := s.getCluster(s.ctx); err != nil || !downtime.Requested(cl) {
		return client.IgnoreNotFound(err)
	}
	s.logf("start the cluster")
	return s.annotate(s.ctx, names.StopAnnotation, "")
}

// powerOff kills a node. "" is no node.
func (s *simulation) powerOff(node string) {
	if node == "" {
		return
	}
	s.fault("power off %s", node)
	s.deadNodes[node] = true
	s.sim.Kill(node)
}

// boot brings a dead node back. "" is no node.
func (s *simulation) boot(node string) {
	if node == "" {
		return
	}
	s.logf("boot %s", node)
	delete(s.deadNodes, node)
	s.renameDisks(node)
	if s.sim.RunsWithoutKubelet(node) {
		s.fault("  its kubelet ends the daemons whose pods were deleted meanwhile")
	}

	if s.apps != nil {
		s.apps.SetFault(node, apptest.None)
		s.apps.Register(node)
		if err := s.sim.Register(s.ctx, node, s.apps.Machine(node).Zone); err != nil {
			s.t.Fatal(err)
		}
	}
	s.sim.Revive(node)
}

// request asks for the replacement or removal of an OSD, unless it has a request already. If the replacement of a working disk
// waits for the user's consent, it gives that instead.
func (s *simulation) request(o osd, op spec.Operation) error {
	if o.Deployment != nil && op == spec.Replace && !s.lostDisk(o) && s.awaitsConsent(o) {
		return s.consent(o)
	}
	if o.Deployment == nil || o.Annotations[names.ReplaceAnnotation]+o.Annotations[names.RemoveAnnotation]+o.Annotations[names.ReplaceRefusedAnnotation] != "" || spec.Replacing(o.Annotations) {
		return nil
	}

	s.logf("%s osd.%d", op.Verb(), o.id)
	d := o.DeepCopy()
	d.Annotations[op.Annotation()] = s.confirmation(o, op)
	if op == spec.Replace && o.uuid == s.swaps.damaged {
		s.logf("  on its own disk")
		d.Annotations[names.ReplaceWithAnnotation] = spec.SameDisk
		s.inv.rebuiltUUID = o.uuid
	}
	return s.client.Update(s.ctx, d)
}

// remove requests the removal of an OSD, one at a time. It leaves small clusters alone, so that a failed disk always has somewhere to recover to.
func (s *simulation) remove(pick int) error {
	leaving := slices.ContainsFunc(s.osds(), func(o osd) bool { return o.Annotations[names.RemoveAnnotation] != "" })
	fewest := 8
	if s.shape.has(inZones) {
		fewest = 12
	}
	if len(s.osds()) < fewest || leaving {
		return nil
	}
	return s.request(among(pick, s.osds()...), spec.Remove)
}

// cancellable returns the OSDs that have a request to replace or remove them, other than an automatic removal.
func (s *simulation) cancellable() []osd {
	return slices.DeleteFunc(s.osds(), func(o osd) bool {
		return o.Annotations[names.ReplaceAnnotation]+o.Annotations[names.RemoveAnnotation] == "" || spec.Remove.Automatic(o.Deployment)
	})
}

func (s *simulation) cancel(o osd) error {
	if o.Deployment == nil {
		return nil
	}
	s.logf("cancel the request for osd.%d", o.id)
	s.cancelled[o.uuid] = true
	d := o.DeepCopy()
	delete(d.Annotations, names.ReplaceAnnotation)
	delete(d.Annotations, names.RemoveAnnotation)
	return s.client.Update(s.ctx, d)
}

// swap exchanges every disk that the operator says may be pulled. With replaceSwappedDisks, it also exchanges dead disks unasked.
// It then follows the advice about the new disks.
func (s *simulation) swap(int) error {
	for _, o := range s.osds() {
		unasked := s.shape.has(swapIsRequest) && s.deadDisks[o.uuid] && o.Annotations[names.RemoveAnnotation] == ""
		if !s.isOffered(o) && (!unasked || o.uuid == s.swaps.damaged) {
			continue
		}
		if err := s.swapDiskOf(o); err != nil {
			return err
		}
	}
	return s.followDiskAdvice()
}

// isOffered reports whether the disk of an OSD may be pulled.
func (s *simulation) isOffered(o osd) bool {
	return o.Annotations[names.ReadyForSwapAnnotation] != "" && !slices.Contains(s.ceph.RunningOSDs(), o.id)
}

// swapDiskOf exchanges the disk of an OSD, unless it is pulled already.
func (s *simulation) swapDiskOf(o osd) error {
	node, disk := s.sim.DiskOfOSD(o.uuid)
	if disk == nil {
		return nil
	}

	// A disk that has died right after a move has never run on its new node. The status therefore names the old slot.
	if home := s.movedDisk; home != nil && node == home.to && node != spec.HostOf(o.Deployment) {
		s.movedDisk = nil
		if err := s.carry(o, home.node, home.name); err != nil {
			return err
		}
		node = home.node
	}

	s.swapDisk(o, node, disk)
	s.pulledDisks[o.uuid] = true
	return nil
}

// deleteResource deletes the pool or the CephCluster by mistake. The pool's volume blocks both.
func (s *simulation) deleteResource(pick int) error {
	policy := among(pick, metav1.DeletePropagationBackground, metav1.DeletePropagationForeground, metav1.DeletePropagationOrphan)
	object := among[client.Object](pick/3,
		&cephv1.CephCluster{Namespace: s.ns, Name: "rook-ceph"},
		&cephv1.CephBlockPool{Namespace: s.ns, Name: "p"})
	s.logf("delete %s (%s)", object.GetName(), policy)
	return client.IgnoreNotFound(s.client.Delete(s.ctx, object, client.PropagationPolicy(policy)))
}

// prune deletes an object that the operator can recreate.
func (s *simulation) prune(pick int) error {
	var deployments appsv1.DeploymentList
	var budgets policyv1.PodDisruptionBudgetList
	if err := errors.Join(s.client.List(s.ctx, &deployments), s.client.List(s.ctx, &budgets)); err != nil {
		return err
	}

	var objects []client.Object
	for _, d := range deployments.Items {
		// Once a disk is pulled, only the Deployment still records its slot.
		record, _ := reports.OnDeployment(&d)
		if !spec.Replacing(d.Annotations) && !s.pulledDisks[record.UUID] {
			objects = append(objects, &d)
		}
	}

	for _, b := range budgets.Items {
		objects = append(objects, &b)
	}
	object := among(pick, objects...)
	s.fault("prune %T %s", object, object.GetName())
	return s.client.Delete(s.ctx, object)
}

// write changes the data of all pools, which the OSDs that are down then lack.
func (s *simulation) write(pick int) {
	s.logf("clients write")
	s.edits++
	for _, pool := range s.ceph.Pools() {
		if s.ceph.WritesStop(pool) {
			s.logf("  a full OSD stops the writes to pool %s", pool)
			continue
		}

		// A well filled pool has too many objects to recover from the PGs' logs.
		objects, bytes := int64(100+pick+60*s.edits), int64(1<<20)
		if pool == "p" && s.volumeBytes > 0 {
			objects, bytes = objects+100000, s.volumeBytes
		}
		s.ceph.PutData(pool, objects, bytes)
	}
}

// killDisk fails an OSD's disk for good, unless it holds a last copy. If another disk has failed or been given up, that one
// must be in a replacement in place, and all pools must have three copies.
func (s *simulation) killDisk(pick int) error {
	o := among(pick, s.osds()...)
	m, err := cephosd.New(s.ceph).Dump(s.ctx)
	if o.Deployment == nil || s.lostDisk(o) || o.Annotations[names.ReadyForSwapAnnotation] != "" {
		return nil
	}

	others := slices.DeleteFunc(s.osds(), func(o osd) bool { return !s.deadDisks[o.uuid] && !s.givenUp(o) })
	threeCopies := !slices.Contains([]string{"size 2", "erasure coded"}, s.shape.Pool)
	secondMayFail := len(others) == 1 && others[0].id != o.id && others[0].inPlace() && threeCopies && err == nil
	// Without a quorum the OSD map is unknown, so any disk that has ever died may still be in it.
	deadInUse := len(s.deadDisks) > 0 && err != nil || slices.ContainsFunc(m.OSDs, func(o cephosd.OSD) bool { return s.deadDisks[o.UUID] })
	if (len(others) > 0 || deadInUse) && !secondMayFail {
		return nil
	}

	// Try the loss on a copy of Ceph first.
	trial := s.ceph.Fork(s.t)
	for _, lost := range append(others, o) {
		trial.StopOSD(lost.id)
		trial.WipeOSD(lost.id)
	}

	if len(trial.DataLost()) > 0 {
		return nil
	}
	s.fault("the disk of osd.%d fails", o.id)
	s.deadDisks[o.uuid] = true
	s.chooseFailure(o, pick)
	s.sim.Break(o.uuid, true)
	s.ceph.StopOSD(o.id)
	s.ceph.WipeOSD(o.id)
	return nil
}

// killMon lets a mon crash, whatever else is down. Only a failover restores the count, unless a person has to repair the mon.
func (s *simulation) killMon(pick int) error {
	if id := among(pick, s.ceph.RunningMons()...); id != "" {
		s.fault("mon %s fails", id)
		s.crashedMons[id] = true
		s.sim.Break("mon."+id, true)
	}
	return nil
}

// killFirstMon is killMon, but only if all mons run and nothing else has just failed. The older histories in pastFailures
// need that restriction to replay.
func (s *simulation) killFirstMon(pick int) error {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	running := len(s.ceph.RunningMons())
	allRun := running == cl.Spec.Mon.Count && running == len(s.inv.listedMons)
	if !allRun || s.round-s.lastFault <= graceRounds {
		return nil
	}
	return s.killMon(pick)
}

// repairMons repairs crashed mons until the intact ones are a majority, because no failover is possible without a quorum.
func (s *simulation) repairMons() {
	members := s.ceph.Mons()
	crashed := slices.DeleteFunc(slices.Clone(members), func(id string) bool { return !s.crashedMons[id] })
	for ; len(crashed) > 0 && 2*len(crashed) >= len(members); crashed = crashed[1:] {
		s.logf("repair mon %s", crashed[0])
		delete(s.crashedMons, crashed[0])
		s.sim.Break("mon."+crashed[0], false)
	}
}

// changeFlags runs "osd set" or "osd unset" for each flag that it would change, and ignores failures. The flags stand in for slow
// OSDs: with noup, pods are ready long before Ceph has their OSDs up.
func (s *simulation) changeFlags(command string, flags ...string) error {
	for _, flag := range flags {
		if m, err := cephosd.New(s.ceph).Dump(s.ctx); err != nil || slices.Contains(m.FlagsSet, flag) == (command == "osd set") {
			continue
		}
		if _, err := s.ceph.Mon(s.ctx, ceph.Cmd(command, "key", flag)); err == nil {
			s.logf("ceph %s %s", command, flag)
		}
	}
	return nil
}

// snapshot is a backup of etcd.
type snapshot struct {
	store *kittest.Store
	taken time.Time
	// outsideEtcd is the result of that method at the time.
	outsideEtcd string
}

// backUpEtcd adds a snapshot, except while the cluster is being created, restored or torn down.
func (s *simulation) backUpEtcd() {
	if !s.inv.inUse {
		return
	}
	s.snapshots = append(s.snapshots, snapshot{store: s.store.Fork(), taken: s.operator.Now(), outsideEtcd: s.outsideEtcd()})
}

// outsideEtcd describes the state that etcd shares with Ceph and with volumes. A restore across a change of
// it may need manual steps (docs/operations/key-rotation.md, drains.md), which are not simulated.
func (s *simulation) outsideEtcd() string {
	var pvcs corev1.PersistentVolumeClaimList
	cl, err := s.getCluster(s.ctx)
	if err = errors.Join(err, s.client.List(s.ctx, &pvcs)); err != nil {
		s.t.Fatal(err)
	}

	osds, err := cephosd.New(s.ceph).Dump(s.ctx)
	users, authErr := auth.New(s.ceph).List(s.ctx)
	rotating := cl.Spec.Security.CephX.Daemon.KeyGeneration > 0
	if rotating || err != nil || authErr != nil || len(s.cancellable()) > 0 {
		return fmt.Sprint(s.store.Revision()) // so only a backup without any later write is usable
	}

	// Replacing an MDS revokes its key without a rotation.
	mdsKeys := map[string]string{}
	for _, user := range users {
		if strings.HasPrefix(user.Name, "mds.") {
			mdsKeys[user.Name] = user.Key.Reveal()
		}
	}

	pvcNames := map[string]bool{}
	for _, pvc := range pvcs.Items {
		pvcNames[pvc.Name] = true
	}
	// A drain flags CRUSH buckets, or single OSDs if a pool has the failure domain osd.
	var drain corev1.ConfigMap
	if err := s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: disruption.StateMap}, &drain); client.IgnoreNotFound(err) != nil {
		s.t.Fatal(err)
	}

	var flags any = osds.CrushNodeFlags
	if drain.Data["set-no-out"] == "true" {
		flags = []any{flags, drain.Data["draining-failure-domain"]}
	}

	changes := s.claims.changes
	if s.git != nil {
		changes += s.git.changes
	}
	return fmt.Sprint(s.osdCommands, flags, s.inv.maxMonID, s.inv.listedMons, pvcNames, changes, cl.Spec.CephVersion.Image, mdsKeys)
}

// restoreEtcd restores a snapshot of the last day whose outsideEtcd is still current, and restarts the operator.
func (s *simulation) restoreEtcd(pick int) error {
	now := s.outsideEtcd()
	usable := slices.DeleteFunc(slices.Clone(s.snapshots), func(saved snapshot) bool {
		return saved.outsideEtcd != now || s.operator.Now().Sub(saved.taken) > 24*time.Hour
	})
	if saved := among(pick, usable...); saved.store != nil {
		s.fault("restore etcd from %s", saved.taken.Format(timeFormat))
		s.store.Restore(saved.store, "Node")
		s.listed = listedOSDs{} // a restore keeps the revision
		s.etcdRestored = true
		s.operator.Restart()
	}
	return s.checkKeysOpenOSDs()
}

package crash

import (
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

const (
	// ownClass is a StorageClass of the simulated cluster itself.
	ownClass = "ceph-block"
	// hostPath stands for mons without a volumeClaimTemplate.
	hostPath = "host path"
)

// monEdits is what the simulation knows about the edits that move mons. A mon moves by being replaced, and the new mon is its successor.
type monEdits struct {
	// obstructed means that a fault has kept the successor of the current attempt from joining the quorum.
	obstructed bool
	// failedMove is the latest record of a failed move, and failedByFault whether its attempt was obstructed.
	failedMove    string
	failedByFault bool
	// hasOwnClass is true while ownClass exists.
	hasOwnClass bool
}

func (s *simulation) editMonVolumes(pick int) error {
	return s.storeMonsOn(among(pick, "fast", sim.ExhaustedClass, sim.UnwritableClass, ownClass, "fast", hostPath))
}

// storeMonsOn sets the mons' StorageClass, or with hostPath removes their volumeClaimTemplate. It creates ownClass when needed.
func (s *simulation) storeMonsOn(class string) error {
	if class == ownClass {
		s.monEdits.hasOwnClass = true
		err := s.client.Create(s.ctx, &storagev1.StorageClass{
			Name: ownClass, Provisioner: "rook-ceph.rbd.csi.ceph.com", Parameters: map[string]string{"clusterID": s.ns},
		})
		if client.IgnoreAlreadyExists(err) != nil {
			return err
		}
	}
	return s.changeSpec("store the mons on: "+class, func(c *cephv1.ClusterSpec) {
		c.Mon.VolumeClaimTemplate = nil
		if class != hostPath {
			c.Mon.VolumeClaimTemplate = &cephv1.VolumeClaimTemplate{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class}}
		}
	})
}

func (s *simulation) switchNetwork(int) error {
	return s.changeSpec("switch between the pod and host networks", func(c *cephv1.ClusterSpec) {
		if c.Network.Provider == cephv1.NetworkProviderHost {
			c.Network.Provider = ""
		} else {
			c.Network.Provider = cephv1.NetworkProviderHost
		}
	})
}

func usesHostNetwork(cl *cephv1.CephCluster) bool {
	return cl.Spec.Network.Provider == cephv1.NetworkProviderHost
}

// monClass returns the StorageClass that the spec asks for, or hostPath.
func monClass(cl *cephv1.CephCluster) string {
	if template := cl.Spec.Mon.VolumeClaimTemplate; template != nil {
		return ptr.Deref(template.Spec.StorageClassName, "")
	}
	return hostPath
}

// classWorks reports whether a mon can and may run on a class.
func classWorks(class string) bool {
	return !slices.Contains([]string{sim.ExhaustedClass, sim.UnwritableClass, ownClass}, class)
}

// classOf returns the StorageClass of a mon's pod, or hostPath.
func (s *simulation) classOf(pod corev1.PodSpec) string {
	for _, v := range pod.Volumes {
		var pvc corev1.PersistentVolumeClaim
		if claim := v.PersistentVolumeClaim; claim != nil && s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: claim.ClaimName}, &pvc) == nil {
			return ptr.Deref(pvc.Spec.StorageClassName, "")
		}
	}
	return hostPath
}

// checkMonEdits is a part of each round. It calls watchMove, and checks that no daemon gets a volume of its own cluster.
func (s *simulation) checkMonEdits() error {
	if !s.inv.inUse {
		return nil
	}
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	if err := s.watchMove(cl); err != nil || !s.monEdits.hasOwnClass {
		return err
	}
	var pvcs corev1.PersistentVolumeClaimList
	err = s.client.List(s.ctx, &pvcs, client.InNamespace(s.ns), client.UnsafeDisableDeepCopy)
	for _, pvc := range pvcs.Items {
		if ptr.Deref(pvc.Spec.StorageClassName, "") == ownClass {
			return fmt.Errorf("rule no-own-volumes: a daemon gets a volume of its own cluster; PVC %s", pvc.Name)
		}
	}
	return err
}

// watchMove follows each attempt to replace a mon, so that the failure of a move can be blamed on a fault or on the operator.
func (s *simulation) watchMove(cl *cephv1.CephCluster) error {
	var stored corev1.ConfigMap
	if err := s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: endpoints.ConfigMap}, &stored); err != nil {
		return client.IgnoreNotFound(err)
	}

	list, err := endpoints.Parse(stored.Data)
	if err != nil {
		return err
	}

	// The successor is the mon that is being placed, or else a surplus one.
	successor := list.Placing
	if ids := list.IDs(); successor == "" && len(ids) > cl.Spec.Mon.Count {
		successor = ids[len(ids)-1]
	}

	var pods corev1.PodList
	if successor != "" {
		err = s.client.List(s.ctx, &pods, client.MatchingLabels{"app": names.Mon.App(), "mon": successor}, client.UnsafeDisableDeepCopy)
	}

	e := &s.monEdits
	e.obstructed = e.obstructed || s.hadNoQuorum || downtime.Requested(cl) || slices.ContainsFunc(pods.Items, s.isObstructed)

	// A restore of etcd can bring back the record of an earlier attempt, or the times of one.
	if list.FailedMove != e.failedMove {
		e.failedMove = list.FailedMove
		e.failedByFault = e.obstructed || (s.etcdRestored && s.round-s.lastFault <= graceRounds)
	}

	attemptHasEnded := len(pods.Items) == 0 && len(s.ceph.RunningMons()) >= len(list.Mons)
	if attemptHasEnded {
		e.obstructed = false
	}
	return err
}

// isObstructed reports whether a fault or a broken edit keeps the pod or the canary of a successor from running.
func (s *simulation) isObstructed(p corev1.Pod) bool {
	if p.Spec.NodeName != "" {
		return s.deadNodes[p.Spec.NodeName] || s.crashedMons[p.Labels["mon"]] || p.Annotations[sim.BrokenAnnotation] != ""
	}

	memberCrashes := slices.ContainsFunc(s.ceph.Mons(), func(id string) bool { return s.crashedMons[id] })
	faultTakesANode := len(s.deadNodes) > 0 || len(s.unschedulable) > 0 || memberCrashes
	return faultTakesANode && kube.Unschedulable(&p) != ""
}

// moveMayHaveFailed reports whether the operator has given up a move for which a fault or the StorageClass is to blame, and
// says how to try it again.
func (v survey) moveMayHaveFailed() bool {
	justified := v.monEdits.failedByFault || !classWorks(monClass(v.cluster))
	return v.monEdits.failedMove != "" && justified && len(commandsToRetryMove(v.cluster)) > 0
}

// moveTasks has a task for each mon that lacks the spec's StorageClass or network. usable are the nodes that have a mon or could take one.
func (v survey) moveTasks(usable []string) (tasks []task) {
	class, host := monClass(v.cluster), usesHostNetwork(v.cluster)
	if class != ownClass && !classWorks(class) || v.excused(moveGivenUp.when(v.moveMayHaveFailed())) {
		return nil
	}

	count := v.cluster.Spec.Mon.Count
	for _, p := range v.podsWhere(v.isMonInQuorum) {
		wrongVolume := class != ownClass && v.classOf(p.Spec) != class
		if !wrongVolume && p.Spec.HostNetwork == host {
			continue
		}
		// Without a spare node, the successor needs the mon's own node, but cannot have its address there.
		hasSpareNode := len(usable) > count
		canFreeNode := len(usable) == count && v.takesPods(p.Spec.NodeName) && (!host || !p.Spec.HostNetwork)
		what := fmt.Sprintf("rule mons-converge: the mons do not get their volumes and network: %s is not replaced", podDaemon(p))
		tasks = append(tasks, task{what: what, excuse: noNodeForMon.when(!hasSpareNode && !canFreeNode), limit: stallLimit})
	}

	// The mons move in an order that the operator chooses, so one that cannot move may hold the others.
	if slices.ContainsFunc(tasks, func(t task) bool { return !t.possible() }) {
		for i := range tasks {
			tasks[i].excuse = noNodeForMon
		}
	}
	return tasks
}

// endMonEdits puts the mons back on host paths if their StorageClass does not work. Mons on the host network cannot change their
// volumes without a spare node, so the cluster then also gets the pod network.
func (s *simulation) endMonEdits() error {
	cl, err := s.getCluster(s.ctx)
	var mons appsv1.DeploymentList
	if err = errors.Join(err, s.client.List(s.ctx, &mons, client.MatchingLabels{"app": names.Mon.App()})); err != nil {
		return err
	}

	class := monClass(cl)
	if !classWorks(class) {
		class = hostPath
		err = s.storeMonsOn(class)
	}

	mustMove := slices.ContainsFunc(mons.Items, func(d appsv1.Deployment) bool { return s.classOf(d.Spec.Template.Spec) != class })
	if mustMove && usesHostNetwork(cl) && len(s.nodes()) <= cl.Spec.Mon.Count {
		err = errors.Join(err, s.switchNetwork(0))
	}

	// An operator that still sees the earlier spec may now name the class in a PVC, which nothing can bind.
	s.monEdits.hasOwnClass = false
	return errors.Join(err, client.IgnoreNotFound(s.client.Delete(s.ctx, &storagev1.StorageClass{Name: ownClass})))
}

// commandsToRetryMove returns the commands of the advice for a move that has failed.
func commandsToRetryMove(cl *cephv1.CephCluster) (commands []string) {
	for _, problem := range kube.ProblemsOf(cl, names.ConditionMonMoveHeld) {
		commands = append(commands, follow.Advice{Steps: problem.Remedy}.Commands()...)
	}
	return commands
}

// requestMove sets the annotation that asks the operator to replace a mon. Unlike "mons move", it does not wait.
func (s *simulation) requestMove(id string) error {
	s.logf("move mon %s", id)
	mon := &appsv1.Deployment{Namespace: s.ns, Name: "rook-ceph-mon-" + id}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, names.MoveMonAnnotation)
	return s.client.Patch(s.ctx, mon, client.RawPatch(types.MergePatchType, patch))
}

package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/pvcguard"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// selectedNodeAnnotation is set by the scheduler once a PVC of a class with WaitForFirstConsumer is to be provisioned.
const selectedNodeAnnotation = "volume.kubernetes.io/selected-node"

// pvc explains a PVC that is mounted on node, or nowhere if that is "".
func (q *inquiry) pvc(namespace, name, node string) *Finding {
	var pvc corev1.PersistentVolumeClaim
	f, found := q.get("PersistentVolumeClaim", namespace, name, &pvc)
	f.ifAbsent(advice.Do("if it was deleted by mistake, get it back").Guide(deletedByMistake).
		Then("otherwise create it, or correct the name that refers to it"))
	if !found {
		return f
	}

	return q.unlessCircular(f, func() {
		v := q.volumeOfPVC(&pvc)
		v.Node = node
		switch {
		case pvc.DeletionTimestamp != nil:
			q.deletedPVC(f, &pvc, v)
		case pvc.Status.Phase == corev1.ClaimLost:
			f.is(Problem, "Lost: its PersistentVolume %s was deleted, or belongs to another PVC", pvc.Spec.VolumeName).
				suggest(advice.Do("keep the PVC, because the data may still be in Ceph, and create the PersistentVolume again").
					Guide("operations/troubleshooting.md#a-pvc-is-lost"))
		case pvc.Status.Phase == corev1.ClaimBound:
			q.boundPVC(f, &pvc, v)
		case pvc.Spec.VolumeName != "":
			q.unboundPVC(f, &pvc, v)
		default:
			q.pendingPVC(f, &pvc, v)
		}
	})
}

// pvcAndPods explains a PVC, and the pods that use it and do not start. A volume that is Bound may still not mount.
func (q *inquiry) pvcAndPods(namespace, name string) *Finding {
	f := q.pvc(namespace, name, "")
	if f.State == Problem || f.State == Unknown {
		return f
	}

	stuck := filter(q.podsUsing(f, namespace, name), q.stuckStarting)
	if len(stuck) == 0 {
		return f
	}

	// The dependencies of f are left out, because each pod explains the PVC again for its own node.
	return newFinding(f.Subject).is(Problem, "%s, and a pod that uses it does not start", f.Message).needs(explainFew(stuck, q.pod)...)
}

// awaitsStart reports whether a pod has yet to run its first container.
func awaitsStart(p *corev1.Pod) bool { return !diagnose.Started(p) && !kube.PodEnded(p) }

// stuckStarting reports whether a pod has waited unusually long for its first container.
func (q *inquiry) stuckStarting(p *corev1.Pod) bool {
	return awaitsStart(p) && q.Now().Sub(p.CreationTimestamp.Time) > usualDelay
}

// podsUsing returns the pods that name a PVC, including those that have ended.
func (q *inquiry) podsUsing(f *Finding, namespace, pvc string) []*corev1.Pod {
	all := q.memoized("all pods "+namespace, func() podList { return q.listPods(client.InNamespace(namespace), kube.WithEndedPods{}) })
	return filter(all.itemsFor(f), func(p *corev1.Pod) bool { return slices.Contains(pvcsOf(p), pvc) })
}

// pvcsOf returns the names of a pod's PVCs.
func pvcsOf(p *corev1.Pod) (pvcs []string) {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			pvcs = append(pvcs, v.PersistentVolumeClaim.ClaimName)
		} else if v.Ephemeral != nil {
			pvcs = append(pvcs, p.Name+"-"+v.Name)
		}
	}
	return pvcs
}

func classOf(pvc *corev1.PersistentVolumeClaim) string {
	return ptr.Deref(volumes.ClassOf(pvc), "")
}

func isBlock(mode *corev1.PersistentVolumeMode) bool {
	return ptr.Deref(mode, corev1.PersistentVolumeFilesystem) == corev1.PersistentVolumeBlock
}

// pendingPVC explains a PVC that waits for a new volume.
func (q *inquiry) pendingPVC(f *Finding, pvc *corev1.PersistentVolumeClaim, v volume) {
	if v.Class == "" {
		remedy := advice.Do("create the PersistentVolume that it is meant for, or recreate the PVC with a StorageClass")
		if pvc.Spec.StorageClassName == nil { // only then may the field still be set
			remedy = advice.Do("make a StorageClass the default, or give the PVC one").
				Kubectl(pvc.Namespace, `patch pvc %s -p '{"spec":{"storageClassName":"%s"}}'`, pvc.Name, advice.NameOr(q.classFor(f, pvc), "CLASS"))
		}
		f.is(Problem, "Pending: it has no StorageClass").suggest(remedy)
		return
	}

	// No repair of a class helps a PVC that needs another kind of class.
	needed, why := neededDriver(pvc)
	wrongDriver := v.kind != "" && needed != "" && (needed == csiv1.RBDDriver) != v.isBlockDriver()
	if wrongDriver {
		remedy := advice.Do("create such a class, and recreate the PVC with it").Guide("guides/file-storage.md").Guide("guides/block-storage.md")
		if other := q.classFor(f, pvc); other != "" {
			remedy = advice.Do("recreate the PVC, which has no data yet, with storageClassName %s", other)
		}
		f.is(Problem, "Pending: %s, and StorageClass %s has the driver %s", why, v.Class, v.Driver).suggest(remedy)
		return
	}

	f.needs(q.class(v.Class), q.dataSource(pvc))
	if q.awaitsConsumer(pvc) {
		f.is(Warning, "Pending until a pod that uses it is scheduled").suggest(advice.Do("create that pod, without setting its nodeName")).blockedByDependencies()
		return
	}

	events := q.events(f, pvc)
	message := plugin.LastWarning(events)
	fallback := advice.Do("if you have just corrected the cause, wait up to five minutes for the next attempt").
		Then("otherwise recreate the PVC with a class that is known to work, and add your own settings one by one").Guide("guides/block-storage.md").
		Then("the driver's log has details").Command(diagnose.ControllerLog)
	switch {
	case v.Driver == "":
		fallback = advice.Do("the provisioner of StorageClass {class} is not one of Ceph's; start it, or correct its name {where}")
	case message != "":
		// The provisioner has reported an error. If that is not a known one, the general remedy above applies.
	case q.Now().Sub(pvc.CreationTimestamp.Time) < usualDelay:
		fallback = advice.Do("wait a few seconds while its volume is created")
	case len(withReason(events, "Provisioning")) > 0: // a provisioner that hangs says no more until its timeout of 150 s
		fallback = diagnose.ControllerHangsRemedy
	default:
		message = "the provisioner has not begun to work on it"
		fallback = advice.Do("let the driver's controller pods reach the API server, with the RBAC of the chart ceph-csi-drivers").
			Then("then restart them").Command(restartController)
	}
	f.setFromMessage(Problem, "Pending", message, v, fallback)
}

// awaitsConsumer reports whether a PVC is not provisioned until a pod that uses it has been scheduled.
func (q *inquiry) awaitsConsumer(pvc *corev1.PersistentVolumeClaim) bool {
	class, _ := q.storageClass(classOf(pvc))
	return class != nil && ptr.Deref(class.VolumeBindingMode, "") == storagev1.VolumeBindingWaitForFirstConsumer &&
		pvc.Annotations[selectedNodeAnnotation] == ""
}

// neededDriver returns the only kind of driver that can serve a PVC, and why. It returns "" if any kind will do.
func neededDriver(pvc *corev1.PersistentVolumeClaim) (csiv1.DriverType, string) {
	switch {
	case isBlock(pvc.Spec.VolumeMode):
		return csiv1.RBDDriver, "a raw block device needs an RBD class"
	case slices.Contains(pvc.Spec.AccessModes, corev1.ReadWriteMany):
		return csiv1.CephFSDriver, "a shared filesystem (ReadWriteMany) needs a CephFS class"
	}
	return "", ""
}

// classFor returns a Ceph StorageClass that can serve a PVC, or "".
func (q *inquiry) classFor(f *Finding, pvc *corev1.PersistentVolumeClaim) string {
	needed, _ := neededDriver(pvc)
	for _, class := range q.list[*storagev1.StorageClass](&storagev1.StorageClassList{}).itemsFor(f) {
		if driverType(class.Provisioner) == cmp.Or(needed, csiv1.RBDDriver) {
			return class.Name
		}
	}
	return ""
}

// dataSource explains the snapshot or PVC that a new volume is copied from. It returns nil if there is none.
func (q *inquiry) dataSource(pvc *corev1.PersistentVolumeClaim) *Finding {
	switch source := ptr.Deref(pvc.Spec.DataSource, corev1.TypedLocalObjectReference{}); source.Kind {
	case "VolumeSnapshot":
		return q.snapshot(pvc.Namespace, source.Name)
	case "PersistentVolumeClaim":
		return q.pvc(pvc.Namespace, source.Name, "")
	}
	return nil
}

// unboundPVC explains a PVC that names a PersistentVolume, and is not bound to it.
func (q *inquiry) unboundPVC(f *Finding, pvc *corev1.PersistentVolumeClaim, v volume) {
	pv, _ := q.persistentVolume(pvc.Spec.VolumeName)
	if pv == nil {
		f.is(Problem, "Pending").needs(q.pv(pvc.Spec.VolumeName, v))
		return
	}

	owner := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
	sameName := owner.Namespace == pvc.Namespace && owner.Name == pvc.Name
	reservedForOther := !sameName || (owner.UID != "" && owner.UID != pvc.UID)
	claimedByOther := owner.Name != "" && reservedForOther

	switch field, value := mismatch(pvc, pv); {
	case claimedByOther:
		markClaimedByOther(f, pvc, pv, v)
	case field != "":
		f.is(Problem, "Pending: its %s does not fit PersistentVolume %s", field, pv.Name).
			suggest(advice.Do("recreate the PVC, which is not bound yet, with the %s %s", field, value))
	default:
		f.is(Warning, "Pending").suggest(advice.Do("wait a few seconds while Kubernetes binds it")).needs(q.pv(pv.Name, v)).blockedByDependencies()
	}
}

// markClaimedByOther completes f for a PVC that names a PersistentVolume whose claimRef is another PVC.
func markClaimedByOther(f *Finding, pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume, v volume) {
	owner := pv.Spec.ClaimRef
	isBound := pv.Status.Phase == corev1.VolumeBound
	ofOtherNamespace := owner.Namespace != pvc.Namespace

	switch {
	case isBound && v.kind == csiv1.CephFSDriver && ofOtherNamespace:
		f.is(Problem, "Pending: PersistentVolume %s belongs to PVC %s/%s", pv.Name, owner.Namespace, owner.Name).
			suggest(advice.Do("delete this PVC; if the owner of namespace %s shares its files, they need a second PersistentVolume", owner.Namespace).
				Guide("guides/file-storage.md#use-the-same-files-in-another-namespace"))
	case isBound:
		f.is(Problem, "Pending: PersistentVolume %s belongs to PVC %s/%s", pv.Name, owner.Namespace, owner.Name).
			suggest(advice.Do("use that PVC, or recreate this one without spec.volumeName to get a new volume"))
	case ofOtherNamespace:
		// Anyone can name a volume in a PVC, so that shows no right to the data. There is no command to paste.
		f.is(Problem, "Pending: PersistentVolume %s has the data of PVC %s/%s, of another namespace", pv.Name, owner.Namespace, owner.Name).
			suggest(advice.Do("recreate this PVC without spec.volumeName to get a new volume; only if the owner of namespace %s gives its data away, "+
				"name the new PVC in spec.claimRef of the PersistentVolume", owner.Namespace))
	default:
		f.is(Problem, "Pending: PersistentVolume %s is still reserved for the earlier PVC %s/%s", pv.Name, owner.Namespace, owner.Name).
			suggest(advice.Do("to give this PVC the data of that one").Command(`kubectl patch pv %s -p `+
				`'{"spec":{"claimRef":{"namespace":"%s","name":"%s","uid":null,"resourceVersion":null}}}'`, pv.Name, pvc.Namespace, pvc.Name))
	}
}

// mismatch returns the field that keeps a PVC from being bound to a volume, with the volume's value, or "".
func mismatch(pvc *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) (field string, value advice.Text) {
	switch {
	case classOf(pvc) != pv.Spec.StorageClassName:
		return "storageClassName", `"` + advice.NameOr(pv.Spec.StorageClassName, "") + `"`
	case pvc.Spec.Resources.Requests.Storage().Cmp(*pv.Spec.Capacity.Storage()) > 0:
		return "size", advice.Name(pv.Spec.Capacity.Storage().String())
	case isBlock(pvc.Spec.VolumeMode) != isBlock(pv.Spec.VolumeMode):
		return "volumeMode", advice.Format("%s", ptr.Deref(pv.Spec.VolumeMode, corev1.PersistentVolumeFilesystem))
	case slices.ContainsFunc(pvc.Spec.AccessModes, func(m corev1.PersistentVolumeAccessMode) bool { return !slices.Contains(pv.Spec.AccessModes, m) }):
		return "accessModes", "[" + advice.List(pv.Spec.AccessModes, " ") + "]"
	}
	return "", ""
}

// boundPVC explains a PVC that has a volume.
func (q *inquiry) boundPVC(f *Finding, pvc *corev1.PersistentVolumeClaim, v volume) {
	f.is(OK, "Bound")
	v.growing = lacksSize(pvc)
	f.needs(q.pv(pvc.Spec.VolumeName, v))

	if v.growing {
		q.growingPVC(f, pvc, v)
	} else if modify := pvc.Status.ModifyVolumeStatus; modify != nil {
		message := plugin.LastWarning(withReason(q.events(f, pvc), "VolumeModifyFailed"))
		f.setFromMessage(Warning, "Bound, but lacks the VolumeAttributesClass "+modify.TargetVolumeAttributesClassName, message, v,
			advice.Do("create that class with parameters that the driver knows, or set spec.volumeAttributesClassName back"))
	} else if message := q.currentWarning(f, pvc, time.Time{}); message != "" {
		f.setFromMessage(Warning, "Bound, with a current warning", message, v,
			advice.Do("if applications have errors, restart the pods that use the PVC, which mounts it again"))
	}
}

// lacksSize reports whether a bound PVC is smaller than it asks for.
func lacksSize(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.Spec.Resources.Requests.Storage().Cmp(*pvc.Status.Capacity.Storage()) > 0
}

// growingPVC explains a PVC that is smaller than it asks for. The controller plugin grows the volume first, and then
// the node grows the filesystem in it.
func (q *inquiry) growingPVC(f *Finding, pvc *corev1.PersistentVolumeClaim, v volume) {
	what := fmt.Sprintf("has %s of the requested %s", pvc.Status.Capacity.Storage(), pvc.Spec.Resources.Requests.Storage())
	conditions := map[corev1.PersistentVolumeClaimConditionType]string{}
	for _, c := range pvc.Status.Conditions {
		conditions[c.Type] = c.Message
	}

	pv, _ := q.persistentVolume(pvc.Spec.VolumeName)
	if pv == nil || pv.Spec.Capacity.Storage().Cmp(*pvc.Spec.Resources.Requests.Storage()) < 0 {
		message := cmp.Or(conditions[corev1.PersistentVolumeClaimControllerResizeError], plugin.LastWarning(withReason(q.events(f, pvc), "VolumeResizeFailed")))
		switch {
		case v.Driver == "":
			f.setFromMessage(Problem, what, message, v, advice.Do("start or repair the resizer of the volume's driver, which is not one of Ceph's"))
		case message == "":
			f.is(Warning, "%s", what).suggest(advice.Do("wait a minute while it grows").Otherwise(v.Fill(diagnose.ControllerHangsRemedy))).
				blockedByDependencies()
		default:
			f.setFromMessage(Problem, what, message, v, advice.Do("lower the request to a size just above the present one").
				Then("the driver's log has details").Command(diagnose.ControllerLog))
		}
		return
	}

	what += ", because its filesystem has not grown yet"
	running := slices.DeleteFunc(q.podsUsing(f, pvc.Namespace, pvc.Name), kube.PodEnded)
	if len(running) == 0 {
		f.is(Warning, "%s", what).suggest(advice.Do("start a pod that uses the PVC: the filesystem grows when it is mounted"))
		return
	}

	v.Node = running[0].Spec.NodeName
	const remount advice.Text = "stop the pods that use the PVC, and start them again: the filesystem also grows when it is mounted"
	failures := withReason(q.events(f, running[0]), "VolumeResizeFailed", "FileSystemResizeFailed")
	if message := cmp.Or(conditions[corev1.PersistentVolumeClaimNodeResizeError], plugin.LastWarning(failures)); message != "" {
		f.setFromMessage(Problem, what, message, v, advice.Do(remount))
	} else {
		f.is(Warning, "%s", what).suggest(advice.Do("wait two minutes for the kubelet; if it does not grow, %s", remount))
	}
}

// deletedByMistake is the guide to keeping the data of a deleted PVC.
const deletedByMistake = "operations/troubleshooting.md#a-pvc-was-deleted-by-mistake"

// keepData begins the remedy for a deletion that is yet to destroy a volume's data. Volume.Fill fills in {pv}.
var keepData = advice.Do("if the PVC was deleted by mistake, first keep its data").
	Command(`kubectl patch pv {pv} -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`).Guide(deletedByMistake)

// deletedPVC explains what holds a PVC that is being deleted.
func (q *inquiry) deletedPVC(f *Finding, pvc *corev1.PersistentVolumeClaim, v volume) {
	if slices.Contains(pvc.Finalizers, names.DisasterProtectionFinalizer) {
		f.is(Problem, "deleted, and held for its data").suggest(advice.Do("recreate it, or replace its OSD or mon").Guide(pvcguard.Guide))
		return
	}

	// Kubernetes also counts the pods that have ended.
	var users []string
	for _, p := range q.podsUsing(f, pvc.Namespace, pvc.Name) {
		if p.Spec.NodeName != "" {
			users = append(users, p.Name)
		}
	}

	holder := "the finalizer " + kit.Few(pvc.Finalizers)
	remedy := advice.Do("start the program that has set that finalizer")
	switch {
	case len(users) > 0:
		holder = "pod " + kit.Few(users)
		remedy = advice.Do("delete those pods, or the workloads that create them")
	case slices.Contains(pvc.Finalizers, "snapshot.storage.kubernetes.io/pvc-as-source-protection"):
		holder = "a snapshot of it that is not ready"
		remedy = advice.Do("let that snapshot finish, or delete it; to find it").Kubectl(pvc.Namespace, "get volumesnapshots")
	case slices.Contains(pvc.Finalizers, "provisioner.storage.kubernetes.io/cloning-protection"):
		holder = "a clone of it that is not bound"
		remedy = advice.Do("let that clone finish, or delete it; to find it").Kubectl(pvc.Namespace, "get pvc")
	case slices.Contains(pvc.Finalizers, names.UndeleteFinalizer):
		f.needs(q.operator(q.clusterNamespaceFor(cmp.Or(v.Cluster, pvc.Namespace))).nilIfOK())
		remedy = advice.Do("give the operator its permissions for volumes again").Guide("guides/undelete.md#what-can-go-wrong")
	}
	if v.PV != "" {
		remedy = v.Fill(keepData).Otherwise(remedy)
	}
	f.is(Problem, "deleted, and held by %s", holder).suggest(remedy)
}

// conflictingPod explains the pod that holds a PVC which only one node or pod may use, for a pod that has not started. It returns
// nil if there is none. The event about this is sent only once, and expires.
func (q *inquiry) conflictingPod(f *Finding, pod *corev1.Pod, name string) *Finding {
	var pvc corev1.PersistentVolumeClaim
	q.get("PersistentVolumeClaim", pod.Namespace, name, &pvc) // if this fails, the PVC names no volume, and its own finding says why
	pv, _ := q.persistentVolume(pvc.Spec.VolumeName)
	if pv == nil || slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteMany) || slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany) {
		return nil
	}

	onePod := slices.Contains(pvc.Spec.AccessModes, corev1.ReadWriteOncePod)
	for _, other := range q.podsUsing(f, pod.Namespace, name) {
		elsewhere := pod.Spec.NodeName != "" && other.Spec.NodeName != pod.Spec.NodeName
		conflicts := other.Name != pod.Name && (onePod || elsewhere)
		if !conflicts || !diagnose.Started(other) || kube.PodEnded(other) {
			continue
		}

		// A pod that is stuck on its way out, or on a node that is down, has a cause of its own.
		var node corev1.Node
		_, found := q.get("Node", "", other.Spec.NodeName, &node)
		held := newFinding("PersistentVolume "+pv.Name).is(Problem, "is %s, and pod %s uses it on node %s", pv.Spec.AccessModes[0], other.Name, other.Spec.NodeName)
		held.title = "PVC " + pod.Namespace + "/" + name
		switch {
		case found && !kube.NodeReady(&node):
			return nil // the finding about the VolumeAttachment covers a node that is down
		case other.DeletionTimestamp != nil:
			return held.needs(q.pod(other))
		case found:
			held.Message += ", which is healthy"
		}
		return held.suggest(q.sharingRemedy(pod, other, onePod))
	}
	return nil
}

// sharingRemedy returns the remedy for two pods that want a volume which only one of them can have. onePod means that the PVC
// is ReadWriteOncePod, so that it would not help to put both on one node.
func (q *inquiry) sharingRemedy(pod, other *corev1.Pod, onePod bool) advice.Remedy {
	const shared advice.Text = "for a volume that several nodes share, use a ReadWriteMany PVC of a CephFS class"
	d := q.deploymentOf(pod)
	ofOther := q.deploymentOf(other)
	sameDeployment := d != nil && ofOther != nil && d.Name == ofOther.Name

	switch {
	case sameDeployment && ptr.Deref(d.Spec.Replicas, 1) > 1:
		return advice.Do("all replicas of Deployment %s have the same PVC; for one volume each, use a StatefulSet, and %s", d.Name, shared).
			Then("until then, run one replica").Kubectl(d.Namespace, "scale deployment %s --replicas=1", d.Name)
	case sameDeployment:
		return advice.Do("a rolling update keeps the old pod until the new one is ready, so give the Deployment the strategy Recreate, also in its manifest").
			Kubectl(d.Namespace, `patch deployment %s -p '{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}'`, d.Name)
	case onePod:
		return advice.Do("stop pod %s first; %s", other.Name, shared)
	}
	return advice.Do("run this pod on node %s too, or stop pod %s first; %s", other.Spec.NodeName, other.Name, shared)
}

// The values of explain in stuckPVCs.
const (
	explainEach = true
	onlyName    = false
)

// stuckPVCs warns of the PVCs of a cluster that do not get, mount, grow or release their volume. It explains them only
// if explain is set.
func (q *inquiry) stuckPVCs(namespace string, explain bool) *Finding {
	f := newFinding("PVCs")

	// A PVC that does not mount looks fine itself, and is found through the pod that waits for it. A pod that lacks a node or
	// its image is not waiting for a volume.
	starting := fields.AndSelectors(fields.OneTermEqualSelector("status.phase", string(corev1.PodPending)), fields.OneTermNotEqualSelector("spec.nodeName", ""))
	awaited := map[client.ObjectKey]bool{}
	err := kube.Each(q.ctx, q.Client, &corev1.PodList{}, func(p *corev1.Pod) {
		if q.stuckStarting(p) && diagnose.Inspect(p).Problem == "" {
			for _, name := range pvcsOf(p) {
				awaited[client.ObjectKey{Namespace: p.Namespace, Name: name}] = true
			}
		}
	}, client.MatchingFieldsSelector{Selector: starting})

	var stuck []string
	err = cmp.Or(err, kube.Each(q.ctx, q.Client, &corev1.PersistentVolumeClaimList{}, func(pvc *corev1.PersistentVolumeClaim) {
		if key := client.ObjectKeyFromObject(pvc); (awaited[key] || q.isStuck(pvc)) && q.mayBelongTo(pvc, namespace) {
			stuck = append(stuck, key.String())
		}
	}))

	switch {
	case err != nil:
		f.skipped = true // an administrator of the cluster's namespace need not be allowed to see the applications
		return f.is(Unknown, "not checked: %v", err)
	case len(stuck) == 0:
		return f.is(OK, "none is stuck")
	}

	f.is(Warning, "%d stuck: %s", len(stuck), kit.Few(stuck))
	if !explain {
		pvcNamespace, name, _ := strings.Cut(stuck[0], "/")
		return f.suggest(advice.Do("if that outlasts the cluster's problem, run").Plugin(pvcNamespace, "why pvc/%s", name))
	}
	return f.needs(explainFew(stuck, func(key string) *Finding {
		namespace, name, _ := strings.Cut(key, "/")
		return q.pvcAndPods(namespace, name)
	})...)
}

// isStuck reports whether a PVC has differed from its spec for longer than is usual.
func (q *inquiry) isStuck(pvc *corev1.PersistentVolumeClaim) bool {
	switch {
	case pvc.DeletionTimestamp != nil:
		return q.Now().Sub(pvc.DeletionTimestamp.Time) > 2*usualDelay // its pod gets 30 s to stop
	case pvc.Status.Phase == corev1.ClaimBound:
		// The filesystem of a volume that is not in use grows at the next mount.
		awaitsMount := slices.ContainsFunc(pvc.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
			return c.Type == corev1.PersistentVolumeClaimFileSystemResizePending
		})
		failed := slices.ContainsFunc(pvc.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
			return c.Type == corev1.PersistentVolumeClaimNodeResizeError
		})
		return lacksSize(pvc) && (!awaitsMount || failed)
	}
	return q.Now().Sub(pvc.CreationTimestamp.Time) > usualDelay && !q.awaitsConsumer(pvc)
}

// mayBelongTo reports whether a PVC is meant for the cluster in a namespace, or for a Ceph cluster or class that does not exist.
func (q *inquiry) mayBelongTo(pvc *corev1.PersistentVolumeClaim, namespace string) bool {
	v := q.volumeOfPVC(pvc)
	if v.Driver != "" {
		return v.Cluster == namespace || v.Cluster == ""
	}
	class, _ := q.storageClass(v.Class)
	return class == nil && pvc.Status.Phase == corev1.ClaimPending
}

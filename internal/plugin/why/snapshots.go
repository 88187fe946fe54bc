package why

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

var snapshotAPI = schema.GroupVersion{Group: names.SnapshotGroup, Version: "v1"}

const startSnapshotController = "install or start the snapshot controller of https://github.com/kubernetes-csi/external-snapshotter, which no chart includes"

// stringField returns the string at a path such as "status.error.message", or "".
func stringField(obj *unstructured.Unstructured, path string) string {
	return fieldpath.String(obj, strings.Split(path, ".")...)
}

// getSnapshotObject reads an object of the snapshot API. The finding and the bool are those of inquiry.get.
func (q *inquiry) getSnapshotObject(kind, namespace, name string) (*unstructured.Unstructured, *Finding, bool) {
	obj := &unstructured.Unstructured{}
	obj.SetGroupVersionKind(snapshotAPI.WithKind(kind))
	f, found := q.get(kind, namespace, name, obj)
	return obj, f, found
}

// snapshot explains a VolumeSnapshot.
func (q *inquiry) snapshot(namespace, name string) *Finding {
	snapshot, f, found := q.getSnapshotObject("VolumeSnapshot", namespace, name)
	if !found {
		return f
	}
	ready, _, _ := unstructured.NestedBool(snapshot.Object, "status", "readyToUse")
	if ready && snapshot.GetDeletionTimestamp() == nil {
		return f.is(OK, "ready").needs(q.contentOfReadySnapshot(snapshot))
	}
	return q.unlessCircular(f, func() { q.unfinishedSnapshot(f, snapshot) })
}

// contentOfReadySnapshot explains whether a PVC can be restored from the VolumeSnapshotContent of a ready snapshot. The
// snapshot's readyToUse does not prove that: only the snapshot controller would reset it, and that may not be running.
func (q *inquiry) contentOfReadySnapshot(snapshot *unstructured.Unstructured) *Finding {
	content, f, found := q.getSnapshotObject("VolumeSnapshotContent", "", stringField(snapshot, "status.boundVolumeSnapshotContentName"))
	f.ifAbsent(advice.Do("Ceph may still have the data, so apply it again from a backup, " +
		"with this snapshot's name and namespace and no uid in spec.volumeSnapshotRef; " +
		"without a backup, take a new snapshot"))
	if !found {
		return f
	}

	owner := stringField(content, "spec.volumeSnapshotRef.namespace") + "/" + stringField(content, "spec.volumeSnapshotRef.name")
	uid := stringField(content, "spec.volumeSnapshotRef.uid")
	sameName := owner == snapshot.GetNamespace()+"/"+snapshot.GetName()
	sameUID := uid == "" || uid == string(snapshot.GetUID())
	ready, _, _ := unstructured.NestedBool(content.Object, "status", "readyToUse")
	v := q.snapshotContent(f, content, volume{})

	switch {
	case !sameName || !sameUID:
		f.DependsOn = nil
		return f.is(Problem, "belongs to another VolumeSnapshot, which was created as %s", owner).
			suggest(advice.Do("keep it, because it has the data of that snapshot, and take a new snapshot"))
	case !ready:
		return f.setFromMessage(Problem, "not ready", stringField(content, "status.error.message"), v,
			advice.Do("take a new snapshot, and keep this one until that is ready"))
	case content.GetDeletionTimestamp() != nil:
		f.is(Warning, "deleted, and goes with its VolumeSnapshot").
			suggest(advice.Do("if it was deleted by mistake, keep its data").
				Command(`kubectl patch volumesnapshotcontent %s --type=merge -p '{"spec":{"deletionPolicy":"Retain"}}'`, content.GetName()))
	}

	// A problem with the content's Secret or driver is only a warning here. A restore logs in with the Secret of the new
	// PVC's class, and the finding about that class checks the driver too.
	return f.anyProblemAsWarning()
}

// unfinishedSnapshot explains a VolumeSnapshot that is not ready, or is being deleted. The snapshot controller creates
// a VolumeSnapshotContent for it, on which the driver's sidecar then works.
func (q *inquiry) unfinishedSnapshot(f *Finding, snapshot *unstructured.Unstructured) {
	deleted := snapshot.GetDeletionTimestamp() != nil
	v := volume{Namespace: snapshot.GetNamespace()}

	var pvc corev1.PersistentVolumeClaim
	if name := stringField(snapshot, "spec.source.persistentVolumeClaimName"); name != "" && !deleted {
		if _, found := q.get("PersistentVolumeClaim", v.Namespace, name, &pvc); found {
			v = q.volumeOfPVC(&pvc)
		}
		f.needs(q.pvc(v.Namespace, name, ""))
	}

	// The content has its own copy of the class's Secret, so the class matters only until the content exists.
	message := cmp.Or(stringField(snapshot, "status.error.message"), plugin.LastWarning(q.events(f, snapshot)))
	contentName := stringField(snapshot, "status.boundVolumeSnapshotContentName")
	if contentName != "" {
		content, read, found := q.getSnapshotObject("VolumeSnapshotContent", "", contentName)
		if found {
			v = q.snapshotContent(read, content, v)
			message = cmp.Or(stringField(content, "status.error.message"), message, plugin.LastWarning(q.events(f, content)))
		}
		if !read.absent || !deleted {
			f.needs(read)
		}
	} else if class := stringField(snapshot, "spec.volumeSnapshotClassName"); class != "" {
		_, read, _ := q.getSnapshotObject("VolumeSnapshotClass", "", class)
		read.ifAbsent(advice.Do("create the class, which the cluster chart does with cephBlockPoolsVolumeSnapshotClass.enabled or " +
			"cephFileSystemVolumeSnapshotClass.enabled, or take a new snapshot with a class that exists").Command("kubectl get volumesnapshotclasses"))
		f.needs(read)
	}

	if deleted {
		remedy := advice.Do("let the PVCs that are restored from it finish; if there are none, " + startSnapshotController)
		if contentName != "" {
			remedy = advice.Do("if it was deleted by mistake, first set deletionPolicy of VolumeSnapshotContent %s to Retain", contentName).Otherwise(remedy)
		}
		f.setFromMessage(Problem, "deleted, and held by "+kit.Few(snapshot.GetFinalizers()), message, v, remedy)
		return
	}

	fallback := advice.Do("take a new snapshot with a class like that of the guide").Guide("guides/block-storage.md#take-and-restore-a-snapshot")
	switch {
	case message != "":
		// An error was reported. If that is not a known one, the general remedy above applies.
	case q.Now().Sub(snapshot.GetCreationTimestamp().Time) < usualDelay:
		fallback = advice.Do("wait a few seconds while it is taken")
	case contentName == "":
		message = "the snapshot controller has not begun to work on it"
		fallback = advice.Do(startSnapshotController)
	case v.Driver != "":
		fallback = diagnose.ControllerHangsRemedy
	}
	f.setFromMessage(Problem, "not ready", message, v, fallback)
}

// snapshotContent adds the driver and the Secret of a VolumeSnapshotContent to f. source is the volume that the snapshot was
// taken of, and may be empty. The result is source or, if that has no driver, a volume with the content's driver.
func (q *inquiry) snapshotContent(f *Finding, content *unstructured.Unstructured, source volume) volume {
	const annotation = "snapshot.storage.kubernetes.io/deletion-secret-name" // also used to create the snapshot
	ref := corev1.SecretReference{Name: content.GetAnnotations()[annotation], Namespace: content.GetAnnotations()[annotation+"space"]}
	driver := stringField(content, "spec.driver")
	className := stringField(content, "spec.volumeSnapshotClassName")
	f.is(OK, "of driver %s", driver)

	if source.Driver != "" && driver != source.Driver {
		f.is(Problem, "its VolumeSnapshotClass %s has the driver %s, but the volume has %s", className, driver, source.Driver).
			suggest(advice.Do("take a new snapshot with a class whose driver is %s", source.Driver))
		return source
	}

	v := source
	if v.Driver == "" {
		v = q.newVolume(driver, nil, ref.Namespace)
	}
	if v.Driver == "" {
		return v
	}

	if d := q.driverNamed(v.Driver); d != nil && d.Spec.SnapshotPolicy == csiv1.NoneSnapshotPolicy {
		f.needs(newFinding(kit.Name(d)).is(Problem, "takes no snapshots, because its snapshotPolicy is none").
			suggest(advice.Do("change that, also in the chart's values").Kubectl(d.Namespace,
				`patch drivers.csi.ceph.io %s --type=merge -p '{"spec":{"snapshotPolicy":"%s"}}' `+names.FieldManagerFlag, d.Name, csiv1.VolumeSnapshotPolicy)))
	}

	rename := advice.Do("correct VolumeSnapshotClass %s for future snapshots", className).
		And(v.annotateWithSecret("volumesnapshotcontent "+advice.Name(content.GetName()), annotation))
	f.needs(q.driver(v)).needs(q.logins(v, []login{{step: "snapshotter", ref: ref, required: true, renameAdvice: rename}})...)
	return v
}

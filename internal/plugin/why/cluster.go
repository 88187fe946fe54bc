package why

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/release"
)

// cluster explains the CephCluster of a namespace: the operator's reports and Ceph's health checks.
func (q *inquiry) cluster(namespace string) *Finding {
	return q.memoized("cluster "+namespace, func() *Finding {
		cl := q.cephCluster(namespace)
		if cl == nil {
			return newFinding("CephCluster").is(Unknown, "found none in namespace %s", namespace)
		}

		f := newFinding(kit.Name(cl)).is(OK, "%s", cl.Status.Phase)
		if deleted := q.deletedNamespace(cl); deleted != nil {
			return f.is(Problem, "is being deleted").needs(deleted)
		}
		if !q.markIfUnreconciled(f, cl) {
			f.needs(q.operator(namespace).nilIfOK())
		}
		f.settingUp = cl.Status.ObservedGeneration == 0 && !q.needsHelp(cl)

		// A restore stops and starts the daemons by itself, and any advice about them would get in its way.
		if restore := q.reported(namespace, pausedByRestore); len(restore) > 0 {
			f.settingUp = true
			return f.unavailable(restore[0])
		}

		// While a cluster is meant to be stopped, its daemons are down on purpose. They are followed only once it should run
		// again.
		if downtime.Paused(cl) != nil {
			stopped := stoppedCluster(cl)
			if !downtime.Requested(cl) {
				stopped.needs(q.troubledDaemons(stopped, namespace)...)
			}
			return f.unavailable(stopped)
		}

		deletion := pendingDeletion(cl)
		f.needs(deletion).needs(q.lostNodes(cl)...)

		// The chain lists the reports of the operator's components first, then Ceph's health, and then the other reports.
		isNew := func(r cephv1.Problem) bool { return !q.repeatsOther(cl, r) }
		isComponent := ofType(names.Components()...)
		isCondition := func(r cephv1.Problem) bool { return !isComponent(r) && !isSummary(r) }
		components := q.explained(namespace, isNew, isComponent)

		// While a new cluster's daemons are being created, Ceph's health only says that they are missing.
		var health *Finding
		switch {
		case f.settingUp && len(components) > 0:
		case !hasAnswered(cl):
			health = newFinding("Ceph").is(Unknown, "the operator has not reached it yet")
		case q.ceph(namespace).noQuorum:
			return f.unavailable(q.ceph(namespace).failure) // the reports follow from that
		default:
			health = q.health(cl)
		}
		f.needs(components...).needs(health).needs(q.explained(namespace, isNew, isCondition)...)

		// The conditions Ready and Degraded also report pods and health checks, which are often what the other reports have led to.
		if !f.hasFault() {
			f.needs(q.explained(namespace, isNew, isSummary)...)
		}

		return f.needs(q.replacements(cl, (*Finding).problemAsWarning)...).needs(failingDisks(cl)...).problemsFirst()
	})
}

// needsHelp reports whether a cluster is degraded by more than work in progress, such as a restore and the start of its OSDs.
func (q *inquiry) needsHelp(cl *cephv1.CephCluster) bool {
	isFault := func(r cephv1.Problem) bool { return r.Severity != cephv1.Warning && !plugin.InProgress(r, q.Now()) }
	onlyWork := len(cl.Status.Problems) > 0 && !slices.ContainsFunc(cl.Status.Problems, isFault)
	return cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionDegraded) && !onlyWork
}

// pausedByRestore matches the report of an unfinished restore. Any other repair of the mons is reported as Blocked.
func pausedByRestore(r cephv1.Problem) bool {
	return r.Reason == access.ReasonMonRepair && r.Severity == cephv1.Waiting
}

// unavailable completes the finding of a cluster that serves nothing. The cause says that too, so it is no effect of its own.
func (f *Finding) unavailable(cause *Finding) *Finding {
	f.effect.hidden = true
	return f.is(Problem, "unavailable").needs(cause)
}

// statedElsewhere matches the reports that a component repeats, that have findings of their own, or that only inform.
var statedElsewhere = ofType(names.ConditionCephxKeysRotated, names.ConditionDeletionIsBlocked, names.ConditionStopped, names.ConditionNodeMaintenance)

// repeatsOther reports whether another finding about a cluster says what one of its reports says.
func (q *inquiry) repeatsOther(cl *cephv1.CephCluster, r cephv1.Problem) bool {
	sameReason := matching(q.storedReports(cl.Namespace), withReasons(r.Reason))

	switch {
	case statedElsewhere(r), awaitsCluster(r.Reason) && !isSummary(r), r.Reason == "ImageNotAccepted", r.Reason == kit.ReasonStalled:
		return true
	case hasReplacement(cl, r.Subject) && (r.Type == names.ConditionOSDsUp || isSummary(r)):
		return true // their remedies would bring the OSD back, or request its replacement again
	case r.Type == names.ConditionNodeLost:
		return len(cl.Status.LostNodes) > 0
	case isSummary(r) && !slices.ContainsFunc(cl.Status.Problems, ofType(r.Type)):
		// Such a summary has no problem of its own, and bears the reason of the first that it sums up.
		// After a restart, which takes only seconds, it may outlast that problem by a moment.
		isNew := q.Now().Sub(r.Since.Time) < time.Minute
		return isNew || slices.ContainsFunc(sameReason, func(other cephv1.Problem) bool { return other.Type != r.Type && other.Type != names.ConditionReady })
	}
	return slices.ContainsFunc(sameReason, ofType(names.ConditionDeletionIsBlocked))
}

// wholeCluster explains a cluster, and adds as warnings its resources that report a problem and its PVCs that are stuck.
// While the cluster itself has a problem, their troubles may only result from it, so only users' mistakes and the names of
// the PVCs are added.
func (q *inquiry) wholeCluster(namespace string) *Finding {
	// The cluster's finding is shared with every subject that depends on it, so the additions go to a copy.
	f := *q.cluster(namespace)
	if q.cephCluster(namespace) == nil {
		return &f
	}
	f.DependsOn = slices.Concat(q.outages(namespace), f.DependsOn)
	if f.settingUp || f.hasFault() {
		return f.needs(q.mistakesInResources(namespace)...).needs(q.stuckPVCs(namespace, onlyName).nilIfOK())
	}

	// A pool's resource reports a lack of failure domains only after some minutes, and not every pool has a resource.
	resources := q.troubledResources(namespace)
	if len(resources.rootProblems()) == 0 {
		f.needs(q.hiddenShortages(namespace)...)
	}
	f.needs(q.shortfalls(q.cephCluster(namespace))...).needs(q.knownDefects(namespace)...).needs(q.importedKeys(namespace)...)
	return f.needs(q.namedDisksWithData(namespace)...).needs(resources, q.stuckPVCs(namespace, explainEach))
}

type resourceList = listing[*unstructured.Unstructured]

// resourcesOf lists the resources of some kinds in a namespace.
func (q *inquiry) resourcesOf(namespace string, kinds ...string) (all resourceList) {
	for _, kind := range kinds {
		ofKind := q.memoized("resources "+namespace+"/"+kind, func() resourceList {
			gvk, _ := kindOf(q.Plugin, kind)
			var list unstructured.UnstructuredList
			list.SetGroupVersionKind(gvk.GroupVersion().WithKind(kind + "List"))
			return q.list[*unstructured.Unstructured](&list, client.InNamespace(namespace))
		})

		all.items = append(all.items, ofKind.items...)
		all.failures = append(all.failures, ofKind.failures...)
	}
	return all
}

// clusterKinds are the kinds that "why cluster" looks at. It leaves out those that belong to applications, such as
// object users, of which there may be thousands.
var clusterKinds = []string{
	"CephBlockPool", "CephBlockPoolRadosNamespace", "CephFilesystem", "CephFilesystemSubVolumeGroup", "CephObjectStore", "CephObjectZone",
	"CephNFS", "CephNVMeOFGateway", "CephRBDMirror", "CephFilesystemMirror", "Driver",
}

// troubledResources explains the resources in a cluster's namespace that report a problem, or that the operator has not seen.
func (q *inquiry) troubledResources(namespace string) *Finding {
	all := q.resourcesOf(namespace, clusterKinds...)
	f := newFinding("pools, filesystems, gateways and drivers").needs(all.failures...)

	var deleted, others []*unstructured.Unstructured
	for _, obj := range all.items {
		unseen := len(kube.Conditions(obj)) == 0 && q.Now().Sub(obj.GetCreationTimestamp().Time) > usualDelay

		switch {
		case pendingDeletion(obj) != nil:
			deleted = append(deleted, obj)
		case unseen, len(kube.Problems(obj)) > 0:
			others = append(others, obj)
		}
	}
	if len(deleted)+len(others)+len(f.DependsOn) == 0 {
		return f.is(OK, "none in this namespace reports a problem")
	}

	// Of many resources only the first are followed, and a deletion must be among them.
	return f.needs(explainFew(slices.Concat(deleted, others), func(obj *unstructured.Unstructured) *Finding {
		return q.resource(obj.GetKind(), namespace, obj.GetName()).anyProblemAsWarning()
	})...)
}

// outages explains the resources that applications cannot use. Unlike their other troubles, that is a problem of the whole cluster.
// Without a quorum, none can be used, and that is the one cause.
func (q *inquiry) outages(namespace string) []*Finding {
	down := slices.DeleteFunc(q.resourcesOf(namespace, clusterKinds...).items, func(obj *unstructured.Unstructured) bool {
		return !slices.ContainsFunc(kube.Problems(obj), isOutage) || q.ceph(namespace).noQuorum
	})
	return explainFew(down, func(obj *unstructured.Unstructured) *Finding {
		return q.resource(obj.GetKind(), namespace, obj.GetName())
	})
}

// mistakesInResources warns of the resources that were deleted while in use, or whose spec is invalid. Unlike their other
// troubles, those cannot result from a problem of the cluster.
func (q *inquiry) mistakesInResources(namespace string) []*Finding {
	all := q.resourcesOf(namespace, clusterKinds...)

	var deleted, invalid []*Finding
	for _, obj := range all.items {
		if deletion := pendingDeletion(obj); deletion != nil {
			deleted = append(deleted, deletion)
		} else if slices.ContainsFunc(kube.Problems(obj), withReasons(kit.ReasonInvalidSpec)) {
			invalid = append(invalid, q.resource(obj.GetKind(), namespace, obj.GetName()))
		}
	}
	return append(explainFew(slices.Concat(deleted, invalid), (*Finding).problemAsWarning), all.failures...)
}

// knownDefects notes the defects of the Ceph releases in use. Those of S3 matter only to a cluster with an object store.
func (q *inquiry) knownDefects(namespace string) []*Finding {
	notes := q.defectsOf(namespace, release.Core)
	if len(q.resourcesOf(namespace, "CephObjectStore").items) > 0 {
		notes = append(notes, q.defectsOf(namespace, release.S3)...)
	}
	return notes
}

// defectsOf notes the defects that a cluster's releases of Ceph have in one area.
func (q *inquiry) defectsOf(namespace string, area release.Area) (notes []*Finding) {
	for _, defect := range release.DefectsOf(area, pods.VersionsInUse(q.cephCluster(namespace))...) {
		notes = append(notes, newNote("known defect", "%s", defect))
	}
	return notes
}

// deniedDaemons explains the daemons that have no pod to look at, because the API server refuses to create it.
// Ceph reports such OSDs as down, so they need not be listed.
func (q *inquiry) deniedDaemons(f *Finding, namespace string) []*Finding {
	denied := slices.DeleteFunc(q.deploymentsExceptPerNode(f, namespace), func(d *appsv1.Deployment) bool {
		return d.Labels[names.ClusterLabel] == "" || diagnose.Deployment(d, nil) == nil
	})
	return explainFew(denied, func(d *appsv1.Deployment) *Finding { return q.deployment(namespace, d.Name) })
}

// stoppedCluster explains a cluster that is stopping, stopped or starting.
func stoppedCluster(cl *cephv1.CephCluster) *Finding {
	f := newFinding("Ceph").is(Problem, "%s", downtime.Paused(cl).Message)
	if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionStopped); c != nil {
		reported := plugin.ConditionProblems(cl, *c)[0]
		f.is(Problem, "%s", reported.Statement()).suggest(reported.Remedy)
	}
	if downtime.Requested(cl) {
		return f.suggest(downtime.StartRemedy(cl))
	}
	return f.suggest(advice.Do("wait until the cluster has started"))
}

// troubledDaemons explains the daemons' pods that do not run. If there are too many pods to list, it lists only those of the
// other daemons, and asks Ceph which OSDs are down.
func (q *inquiry) troubledDaemons(f *Finding, namespace string) []*Finding {
	const daemonType = "ceph_daemon_type"
	list := q.listPods(client.InNamespace(namespace), client.HasLabels{daemonType}, client.Limit(maxListed))
	if !list.truncated {
		// An OSD's replacement says more than its pod, whose remedy would request it again.
		isReplaced := func(pod *corev1.Pod) bool {
			return hasReplacement(q.cephCluster(namespace), "osd."+pod.Labels[names.OSDIDLabel])
		}
		return explainFew(unready(slices.DeleteFunc(list.itemsFor(f), isReplaced)), q.pod)
	}

	others, _ := labels.Parse(daemonType + "," + daemonType + "!=osd") // a constant
	return append(q.troubledPods(f, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: others}), q.downDaemons(namespace, "osd")...)
}

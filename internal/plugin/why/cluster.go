package why

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/loss"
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
			f.settingUp = cl.Status.ObservedGeneration == 0 && findReport(cl, names.ConditionDegraded) == nil
		}

		// While a cluster is meant to be stopped, its daemons are down on purpose. They are followed only once it should run
		// again.
		if downtime.Paused(cl) != nil {
			stopped := stoppedCluster(cl)
			if !downtime.Requested(cl) {
				stopped.needs(q.troubledDaemons(stopped, namespace)...)
			}
			return f.is(Problem, "unavailable").needs(stopped)
		}

		deletion := blockedDeletion(cl)
		f.needs(deletion).needs(q.lostNodes(cl)...)

		health := newFinding("Ceph").is(Unknown, "the operator has not reached it yet")
		if hasAnswered(cl) {
			health = q.health(cl)
			if q.ceph(namespace).noQuorum {
				return f.is(Problem, "unavailable").needs(health) // the reports follow from that
			}
		}

		// The chain lists the reports of the operator's components first, then Ceph's health, and then the other reports.
		var summaries, components, others []*Finding
		for _, report := range reportsOf(cl) {
			switch {
			case report.Type == names.ConditionReady, report.Type == names.ConditionDegraded:
				summaries = append(summaries, q.explainReport(cl, report))
			case awaitsCluster(report.Reason), report.Reason == "ImageNotAccepted", report.Type == names.ConditionNodeLost && len(cl.Status.LostNodes) > 0:
				continue // the report only repeats another finding
			case deletion != nil && report.Reason == findReport(cl, names.ConditionDeletionIsBlocked).Reason:
				continue // the report only repeats the blocked deletion
			case report.Type == names.ConditionCertificateExpiring:
				others = append(others, expiringCertificate(cl, report).problemAsWarning()) // Ceph works without its dashboard
			case slices.Contains(names.Components(), report.Type):
				components = append(components, q.explainReport(cl, report))
			default:
				others = append(others, q.explainReport(cl, report))
			}
		}
		f.needs(components...).needs(health).needs(others...)

		// The conditions Ready and Degraded only sum up the other reports. One of them is shown only if nothing more specific
		// explains it.
		inProgress := needsNoHelp(cl) && len(components) > 0
		if len(summaries) > 0 && !inProgress && !degradedByNodeDaemons(cl) && !f.dependsOnProblem() {
			f.needs(summaries[0])
		}

		return f.needs(q.replacements(cl, (*Finding).problemAsWarning)...).needs(failingDisks(cl)...).problemsFirst()
	})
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
	f.DependsOn = slices.Clone(f.DependsOn)
	f.needs(q.knownDefects(namespace)...).needs(q.lostStorage(namespace)...)
	if len(f.rootProblems()) > 0 {
		return f.needs(q.mistakesInResources(namespace)...).needs(q.stuckPVCs(namespace, onlyName).nilIfOK())
	}

	// A pool's resource reports a lack of failure domains only after some minutes, and not every pool has a resource.
	resources := q.troubledResources(namespace)
	if len(resources.rootProblems()) == 0 {
		f.needs(q.hiddenShortages(namespace)...)
	}
	f.needs(q.shortfalls(q.cephCluster(namespace))...)
	return f.needs(q.unappliedSpec(namespace)...).needs(q.namedDisksWithData(namespace)...).needs(resources, q.stuckPVCs(namespace, explainEach))
}

// unappliedSpec warns of the parts of a cluster's spec that have no effect. They leave the cluster Ready.
func (q *inquiry) unappliedSpec(namespace string) (findings []*Finding) {
	cl := q.cephCluster(namespace)
	for _, c := range cl.Status.Conditions {
		remedy, applies := map[cephv1.ConditionType]advice.Remedy{
			names.ConditionSettingsIgnored:    advice.Do("correct these fields, or take them out of the CephCluster"),
			names.ConditionOSDSettingsPending: advice.Do("revert the edit, or apply it to the existing OSDs").Guide("guides/osd-provisioning.md#edits-and-existing-osds"),
		}[c.Type]
		if !applies || c.Status != corev1.ConditionTrue {
			continue
		}
		for _, problem := range plugin.ConditionProblems(cl, c) {
			findings = append(findings, conditionFinding(cl, problem).suggest(remedy))
		}
	}
	return findings
}

// resourceList holds resources of the operator's kinds. readFailure collects the failed reads.
type resourceList struct {
	items       []*unstructured.Unstructured
	readFailure Finding
}

// resourcesOf lists the resources of some kinds in a namespace.
func (q *inquiry) resourcesOf(namespace string, kinds ...string) (all resourceList) {
	for _, kind := range kinds {
		ofKind := q.memoized("resources "+namespace+"/"+kind, func() (found resourceList) {
			gvk, _ := kindOf(q.Plugin, kind)
			var list unstructured.UnstructuredList
			list.SetGroupVersionKind(gvk.GroupVersion().WithKind(kind + "List"))
			q.list(&found.readFailure, &list, client.InNamespace(namespace))

			for i := range list.Items {
				found.items = append(found.items, &list.Items[i])
			}
			return found
		})

		all.items = append(all.items, ofKind.items...)
		all.readFailure.needs(ofKind.readFailure.DependsOn...)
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
	f := newFinding("pools, filesystems, gateways and drivers").needs(all.readFailure.DependsOn...)

	var deleted, others []*unstructured.Unstructured
	for _, obj := range all.items {
		conditions := kube.Conditions(obj)
		unseen := len(conditions) == 0 && q.Now().Sub(obj.GetCreationTimestamp().Time) > usualDelay

		switch {
		case blockedDeletion(obj) != nil:
			deleted = append(deleted, obj)
		case unseen, slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return names.IsProblem(c.Type, c.Status) }):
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

// lostStorage returns the resources that have lost data in Ceph. Unlike their other troubles, that is a problem of the whole cluster.
func (q *inquiry) lostStorage(namespace string) (findings []*Finding) {
	for _, obj := range q.resourcesOf(namespace, clusterKinds...).items {
		for _, problem := range plugin.ProblemsOf(obj, names.ConditionReady) {
			if problem.Reason == loss.Reason {
				findings = append(findings, newFinding(kit.Name(obj)).setFromOperator(Problem, problem))
			}
		}
	}
	return findings
}

// mistakesInResources warns of the resources that were deleted while in use, or whose spec is invalid. Unlike their other
// troubles, those cannot result from a problem of the cluster.
func (q *inquiry) mistakesInResources(namespace string) []*Finding {
	all := q.resourcesOf(namespace, clusterKinds...)

	var deleted, invalid []*Finding
	for _, obj := range all.items {
		ready := meta.FindStatusCondition(kube.Conditions(obj), names.ConditionReady)
		isInvalid := ready != nil && ready.Status == metav1.ConditionFalse && ready.Reason == kit.ReasonInvalidSpec && ready.ObservedGeneration >= obj.GetGeneration()

		if deletion := blockedDeletion(obj); deletion != nil {
			deleted = append(deleted, deletion)
		} else if isInvalid {
			invalid = append(invalid, newFinding(kit.Name(obj)).invalidSpec(obj, plugin.ProblemsOf(obj, names.ConditionReady)[0]))
		}
	}
	return append(explainFew(slices.Concat(deleted, invalid), (*Finding).problemAsWarning), all.readFailure.DependsOn...)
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

// degradedByNodeDaemons reports whether a cluster is ready, and Degraded only repeats the report about its node daemons. That
// report is a warning with a remedy. Degraded has no remedy, and would hide the report.
func degradedByNodeDaemons(cl *cephv1.CephCluster) bool {
	degraded := findReport(cl, names.ConditionDegraded)
	component := findReport(cl, names.ComponentNodeDaemons)
	return degraded != nil && component != nil && degraded.Reason == component.Reason && findReport(cl, names.ConditionReady) == nil
}

// deniedDaemons explains the daemons that have no pod to look at, because the API server refuses to create it.
// Ceph reports such OSDs as down, so they need not be listed.
func (q *inquiry) deniedDaemons(f *Finding, namespace string) []*Finding {
	denied := slices.DeleteFunc(q.deploymentsExceptPerNode(f, namespace), func(d appsv1.Deployment) bool {
		return d.Labels[names.ClusterLabel] == "" || diagnose.Deployment(&d, nil) == nil
	})
	return explainFew(denied, func(d appsv1.Deployment) *Finding { return q.deployment(namespace, d.Name) })
}

// stoppedCluster explains a cluster that is stopping, stopped or starting.
func stoppedCluster(cl *cephv1.CephCluster) *Finding {
	f := newFinding("Ceph").is(Problem, "%s", downtime.Paused(cl).Message)
	if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionStopped); c != nil {
		f.is(Problem, "%s", plugin.ConditionProblems(cl, *c)[0].Statement())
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
	var list corev1.PodList
	q.list(f, &list, client.InNamespace(namespace), client.HasLabels{daemonType}, client.Limit(maxListed))
	if list.Continue == "" {
		return explainFew(unready(list.Items), q.pod)
	}

	others, _ := labels.Parse(daemonType + "," + daemonType + "!=osd") // a constant
	return append(q.troubledPods(f, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: others}), q.downDaemons(namespace, "osd")...)
}

package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// awaitsCluster reports whether a condition's reason only follows from the state of the CephCluster.
func awaitsCluster(reason string) bool {
	return slices.Contains([]string{
		"NotBootstrapped", "MonsNotReady", "CephUnreachable", "WaitingForOSDs", "ClusterDeleting", "CephUnhealthy", downtime.ReasonStopped,
	}, reason)
}

// cephCluster returns the cluster of a namespace, or nil if there is none or it is unreadable.
func (q *inquiry) cephCluster(namespace string) *cephv1.CephCluster {
	return q.memoized("cephcluster "+namespace, func() *cephv1.CephCluster {
		cluster, _ := q.Cluster(q.ctx, plugin.Target{Namespace: namespace, Explicit: true, Name: q.target.Name})
		return cluster
	})
}

// clusterNamespaceFor returns the namespace of the CephCluster that an object in namespace uses: namespace itself if it has one, and
// otherwise that of the only CephCluster.
func (q *inquiry) clusterNamespaceFor(namespace string) string {
	if cluster, err := q.Cluster(q.ctx, plugin.Target{Namespace: namespace, Name: q.target.Name}); err == nil {
		return cluster.Namespace
	}
	return namespace
}

// markIfUnreconciled makes f a problem and returns true if the operator has not reconciled an object's current spec.
func (q *inquiry) markIfUnreconciled(f *Finding, obj client.Object) bool {
	if kube.Skipped(obj) {
		f.is(Problem, "is labeled %s", names.DoNotReconcileLabel).suggest(advice.Do("remove the label to let the operator reconcile it"))
		return true
	}

	if slices.ContainsFunc(kube.Conditions(obj), func(c metav1.Condition) bool { return c.ObservedGeneration >= obj.GetGeneration() }) {
		return false
	}

	remedy := advice.Do("check that the operator watches namespace %s, by its setting ROOK_CURRENT_NAMESPACE_ONLY", obj.GetNamespace()).
		Guide("guides/operator.md")
	if kit.KindOf(obj) == "ObjectBucketClaim" {
		remedy = advice.Do("set enableBucketClaims in the chart rook-ceph or apply bucket-claims.yaml from the release's manifests, " +
			"and check that the StorageClass's provisioner is <cluster namespace>." + names.BucketProvisioner)
	}
	f.InProgress = q.Now().Sub(lastEdit(obj)) < usualDelay
	f.is(Problem, "the operator has not reconciled it").suggest(remedy).needs(q.operator(q.clusterNamespaceFor(obj.GetNamespace())))
	return true
}

// lastEdit returns when an object was created, or last changed outside its status.
func lastEdit(obj client.Object) time.Time {
	last := obj.GetCreationTimestamp().Time
	for _, entry := range obj.GetManagedFields() {
		if entry.Subresource == "" && entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	return last
}

// markIfWrongNamespace makes f a problem and returns true if a new object looks for its CephCluster in the wrong namespace. expectedIn
// is the namespace in which it looks.
func (q *inquiry) markIfWrongNamespace(f *Finding, obj *unstructured.Unstructured, expectedIn string) bool {
	needsCluster := obj.GroupVersionKind().Group == cephv1.SchemeGroupVersion.Group && obj.GetKind() != "CephCOSIDriver"
	isNew := len(kube.Conditions(obj)) == 0 && obj.GetDeletionTimestamp() == nil
	if !needsCluster || !isNew || kube.Skipped(obj) {
		return false
	}
	cluster := q.clusterNamespaceFor(expectedIn)
	if cluster == expectedIn {
		return false
	}

	f.is(Problem, "looks for its CephCluster in namespace %s, but that is in %s", expectedIn, cluster)
	f.DependsOn = nil
	f.InProgress = false
	f.replaceRemedy(advice.Do("delete it, and create it in namespace %s", cluster))
	field := map[string]string{"CephObjectStoreUser": "clusterNamespace", "CephBucketTopic": "objectStoreNamespace"}[obj.GetKind()]
	if field != "" {
		f.replaceRemedy(advice.Do("set spec.%s to %s, and list %s in spec.allowUsersInNamespaces of the CephObjectStore", field, cluster, obj.GetNamespace()))
	}
	return true
}

// bucketProvisioner explains a class whose provisioner does not fit the namespace of its store, or returns nil. The
// operator can be given another prefix, so that is a cause only for a claim which the operator ignores.
func (q *inquiry) bucketProvisioner(className string) *Finding {
	class, _ := q.storageClass(className)
	if class == nil || class.Provisioner == names.BucketProvisioner || class.Parameters["objectStoreName"] == "" {
		return nil
	}

	usual := q.clusterNamespaceFor(cmp.Or(class.Parameters["objectStoreNamespace"], q.target.Namespace)) + "." + names.BucketProvisioner
	if class.Provisioner == usual {
		return nil
	}
	return newFinding("provisioner of StorageClass "+className).is(Problem, "is %s, which does not fit the namespace of the CephCluster", class.Provisioner).
		suggest(advice.Do("unless the chart rook-ceph sets obcProvisionerNamePrefix, set it to %s in a new StorageClass %s that replaces the present one",
			usual, className))
}

// missingOSDs explains why a cluster may have fewer OSDs than it should. Once it has some, its other problems are not
// the reason, and would hide that a pool asks for too much.
func (q *inquiry) missingOSDs(namespace string) []*Finding {
	cl := q.cephCluster(namespace)
	found := q.unusedSelectedDisks(namespace)
	if cl.Status.OSD == nil || cl.Status.OSD.Total == 0 {
		return append(found, q.cluster(namespace))
	}

	found = append(found, q.operator(namespace).nilIfOK())
	return append(found, q.explained(namespace, ofType(names.ComponentProvisioning, names.ComponentOSD))...)
}

// resource explains an object of one of the operator's kinds, other than CephCluster.
func (q *inquiry) resource(kind, namespace, name string) *Finding {
	gvk, _ := kindOf(q.Plugin, kind)
	obj := &unstructured.Unstructured{}
	obj.SetGroupVersionKind(gvk)
	f, found := q.get(kind, namespace, name, obj)
	if !found {
		return f
	}

	field := func(path string) string { return stringField(obj, path) }
	clusterNamespace := cmp.Or(field("spec.clusterNamespace"), field("spec.objectStoreNamespace"), namespace)

	problems := kube.Problems(obj)

	// The mgr's volumes module serves all filesystems, so another filesystem that is offline can be why this one's commands
	// fail.
	var offline []*Finding
	usesVolumesModule := kind == "CephFilesystem" || kind == "CephFilesystemSubVolumeGroup"
	if usesVolumesModule && slices.ContainsFunc(problems, withReasons("CheckFailed", "CephUnreachable")) {
		offline = q.offlineFilesystems(clusterNamespace, cmp.Or(field("spec.filesystemName"), name))
	}
	f.needs(offline...)

	// The conditions of an object that the operator has not seen describe an earlier spec, so they do not decide its state.
	unreconciled := !isReleased(obj) && q.markIfUnreconciled(f, obj)
	if unreconciled && q.markIfWrongNamespace(f, obj, clusterNamespace) {
		return f
	}
	if unreconciled && obj.GetDeletionTimestamp() != nil {
		f.Message = "is being deleted, and " + f.Message + "; the finalizer " + kit.Few(obj.GetFinalizers()) + " holds it"
		f.InProgress = false
		f.replaceRemedy(kit.UndoDeletion(obj, gvk, f.Steps))
	}

	// For an object whose deletion is blocked, the blocker is what the user asks about, even if the object is still ready.
	var main cephv1.Problem
	deciding := slices.Concat(matching(problems, isOutage), matching(problems, ofType(names.ConditionReady)))
	switch deletion := pendingDeletion(obj); {
	case unreconciled:
	case deletion != nil:
		f = deletion.needs(f.DependsOn...)
	case len(deciding) > 0:
		main = deciding[0]
		q.setFromReport(f, obj, main)
	case meta.IsStatusConditionTrue(kube.Conditions(obj), names.ConditionReady):
		f.is(OK, "ready")
	default:
		f.is(Unknown, "the operator has not reported whether it is ready")
	}

	// If the cause is in the spec or in the cluster, the resource's pools and pods would only repeat it.
	hasCluster := q.cephCluster(clusterNamespace) != nil
	switch {
	case main.Reason == kit.ReasonInvalidSpec:
		return f
	case main.Reason == "WaitingForOSDs" && hasCluster:
		// A resource notices the first OSDs some seconds after its cluster has become ready.
		ready := plugin.ConditionOf(q.cephCluster(clusterNamespace), names.ConditionReady)
		f.InProgress = f.InProgress || q.Now().Sub(ready.LastTransitionTime.Time) < usualDelay
		return f.needs(q.missingOSDs(clusterNamespace)...)
	case awaitsCluster(main.Reason) && len(offline) == 0 && hasCluster:
		return f.needs(q.cluster(clusterNamespace))
	}

	// The operator no longer updates the other conditions of a resource that is being deleted.
	if obj.GetDeletionTimestamp() == nil {
		f.needs(q.otherProblems(obj, clusterNamespace, main)...)
	}

	// Add the resources that the spec refers to.
	for _, parent := range []struct{ path, kind string }{
		{"spec.blockPoolName", "CephBlockPool"}, {"spec.filesystemName", "CephFilesystem"},
		{"spec.store", "CephObjectStore"}, {"spec.objectStoreName", "CephObjectStore"},
		{"spec.zone.name", "CephObjectZone"}, {"spec.zoneGroup", "CephObjectZoneGroup"}, {"spec.realm", "CephObjectRealm"}, {"spec.topic", "CephBucketTopic"},
	} {
		// In an external cluster, a parent may exist only in Ceph.
		if name := field(parent.path); name != "" {
			if p := q.resource(parent.kind, clusterNamespace, name); !p.absent || f.State != OK {
				f.needs(p)
			}
		}
	}

	// Add the pools and pods that the resource consists of. Its daemons and their health checks are collected in daemons.
	daemons := &Finding{State: f.State}
	switch kind {
	case "ObjectBucketClaim":
		f.needs(q.sourceOfBucket(client.ObjectKeyFromObject(obj), field("spec.storageClassName")))
		if unreconciled && !kube.Skipped(obj) {
			f.needs(q.bucketProvisioner(field("spec.storageClassName")))
		}
	case "CephBlockPool":
		f.needs(q.pools(clusterNamespace, poolFilterFor(obj))...)
	case "CephFilesystem":
		f.needs(q.pools(clusterNamespace, poolFilterFor(obj))...)
		checks := q.withFilesystemChecks(newFinding(""), clusterNamespace, name)
		q.withDeployments(daemons, obj).needs(checks.DependsOn...)
	case "CephObjectStore", "CephObjectZone":
		f.needs(q.pools(clusterNamespace, poolFilterFor(obj))...)
		q.withDeployments(daemons, obj)
	case "Driver":
		nodePlugins := q.troubledPods(f, client.InNamespace(namespace), client.MatchingLabels{"app": name + "-nodeplugin"})
		q.withDeployments(daemons, obj).needs(nodePlugins...)
	default:
		if kind == "CephCOSIDriver" || names.DaemonOfOwner(kind).Type != "" {
			q.withDeployments(daemons, obj)
		}
	}

	// Add Ceph's health checks about the resource's daemons or, if Ceph does not answer, that failure.
	if subject, ok := clientSubject(kind, name); ok && hasCluster {
		q.withChecks(daemons, clusterNamespace, subject)
		if kind == "CephObjectStore" && f.State == OK {
			f.needs(q.defectsOf(clusterNamespace, release.S3)...)
		}
		if failure := q.ceph(clusterNamespace).failure; !slices.Contains(f.DependsOn, failure) {
			f.needs(failure)
		}
	}

	// The operator's cause of an outage is the one cause, unless a log says more.
	f.outage = isOutage(main) && hasCause(main) && !daemons.contains(func(d *Finding) bool { return d.causeFromLog })
	if f.outage {
		f.symptoms = daemons.DependsOn
		return f
	}
	return f.needs(daemons.DependsOn...)
}

// conditionFinding states a problem that a resource reports besides its main one. It is a warning, because the resource
// keeps working.
func (q *inquiry) conditionFinding(obj client.Object, problem cephv1.Problem) *Finding {
	f := q.setFromReport(newFinding(kit.Name(obj)), obj, problem)
	f.is(Warning, "%s: %s", problem.Type, f.Message)
	f.Reason = "" // the message has the type

	// One reason covers several faults. So two resources are merged only if they also have the same remedy or, without one,
	// the same message.
	f.causeKey = "condition " + problem.Type + " " + problem.Reason + " " + cmp.Or(f.Remedy, f.Message)
	return f
}

// otherProblems explains the problems of a resource apart from main, which decides its own state and may be the zero value.
func (q *inquiry) otherProblems(obj *unstructured.Unstructured, clusterNamespace string, main cephv1.Problem) (findings []*Finding) {
	for _, problem := range kube.Problems(obj) {
		// A further problem of Ready counts only if it needs a person. It is then a fault of its own.
		isOfReady := problem.Type == names.ConditionReady
		isFurtherFault := main.Type != "" && problem.NeedsPerson()
		if problem.Message == main.Message || (isOfReady && !isFurtherFault) {
			continue
		}
		f := q.conditionFinding(obj, problem)
		f.wasProblem = isOfReady

		// These leave the resource ready, and are why its clients fail.
		if main.Type == "" && slices.Contains([]string{copies.ReasonMasterUnreachable, certificate.ReasonExpired}, problem.Reason) {
			f.State = Problem
			f.InProgress = false
		}

		// Without a shortage, the condition is about the spec, such as a pool that writes with one copy.
		if problem.Type == names.ConditionRedundancyReduced && q.cephCluster(clusterNamespace) != nil {
			if shortages := q.domainShortages(clusterNamespace, poolFilterFor(obj)); len(shortages) > 0 {
				f.effect.hidden = true // the pools say the same
				f.needs(shortages...).needs(q.daemons(clusterNamespace, "osd", q.ceph(clusterNamespace).weightlessOSDs())...)
			}
		}
		findings = append(findings, f)
	}
	return findings
}

// poolFilterFor returns the filter for the pools of a CephBlockPool, CephFilesystem, CephObjectStore or CephObjectZone.
func poolFilterFor(obj *unstructured.Unstructured) poolFilter {
	name := obj.GetName()
	switch obj.GetKind() {
	case "CephBlockPool":
		own := cmp.Or(stringField(obj, "status.info.poolName"), stringField(obj, "spec.name"), name)
		return func(pool string, _ poolApplications) bool { return pool == own }
	case "CephFilesystem":
		return poolsOfFilesystem(name)
	}

	shared := []string{stringField(obj, "spec.sharedPools.metadataPoolName"), stringField(obj, "spec.sharedPools.dataPoolName")}
	return func(pool string, _ poolApplications) bool {
		return strings.HasPrefix(pool, name+".rgw.") || slices.Contains(shared, pool)
	}
}

func poolsOfFilesystem(name string) poolFilter {
	return func(_ string, t poolApplications) bool {
		return t["cephfs"]["data"] == name || t["cephfs"]["metadata"] == name
	}
}

// deploymentsExceptPerNode returns the Deployments of a namespace, without those of which there is one for each disk or node.
func (q *inquiry) deploymentsExceptPerNode(f *Finding, namespace string) []*appsv1.Deployment {
	few, _ := labels.Parse("app notin (rook-ceph-osd, rook-ceph-crashcollector, rook-ceph-exporter)") // a constant
	return q.list[*appsv1.Deployment](&appsv1.DeploymentList{}, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: few}).itemsFor(f)
}

// withDeployments adds the Deployments of a resource, and the recent restarts of their pods, to the dependencies of f.
func (q *inquiry) withDeployments(f *Finding, owner client.Object) *Finding {
	owned := slices.DeleteFunc(q.deploymentsExceptPerNode(f, owner.GetNamespace()), func(d *appsv1.Deployment) bool {
		return !names.OwnedBy(d, kit.KindOf(owner), owner)
	})

	// While a ready resource has a pod that serves, a Deployment that lacks others is only a warning.
	serving := f.State == OK && slices.ContainsFunc(owned, func(d *appsv1.Deployment) bool { return d.Status.ReadyReplicas > 0 })
	for _, d := range owned {
		switch finding := *q.deployment(d.Namespace, d.Name); {
		case serving:
			f.needs(finding.problemAsWarning())
		case f.State == Problem: // a new pod that fails holds up the resource, although an old pod is ready
			f.needs(finding.blockedByDependencies())
		default:
			f.needs(&finding)
		}
		if d.Spec.Selector != nil {
			f.needs(q.recentIncidents("", q.livePods(d.Namespace, labels.Set(d.Spec.Selector.MatchLabels).String())).nilIfOK())
		}
	}
	return f
}

// editSpec returns a remedy that makes a change to the spec of obj. A tool that applies obj would undo a change made with kubectl.
func editSpec(change advice.Text, obj client.Object) advice.Remedy {
	if release, ok := names.HelmRelease(obj); ok {
		return advice.Do("%s in the values of HelmRelease %s/%s", change, release.Namespace, release.Name)
	}
	if kustomization, ok := names.Kustomization(obj); ok {
		return advice.Do("%s in the source of Kustomization %s/%s", change, kustomization.Namespace, kustomization.Name)
	}
	if application, _ := names.ArgoCDTracking(obj); application != "" {
		return advice.Do("%s in the source of Application %s", change, application)
	}
	if release := obj.GetAnnotations()["meta.helm.sh/release-name"]; release != "" {
		return advice.Do("%s in the values of Helm release %s", change, release)
	}
	return advice.Do(change).Kubectl(obj.GetNamespace(), "edit %s %s", strings.ToLower(kit.KindOf(obj)), obj.GetName())
}

package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// blockedRequeue is the requeue interval of a blocked deletion.
const blockedRequeue = 10 * time.Second

// Deletion is the observed state of a cluster that is being deleted, read live.
type Deletion struct {
	// OlderCluster names an older CephCluster, which owns everything in the namespace.
	OlderCluster string
	// Retained are the objects that cannot be recreated.
	Retained []kit.Object
	// Ran reports whether a mon may ever have started, so that the cluster may hold data.
	Ran bool
	// Leftovers are the cluster's objects that garbage collection would miss.
	Leftovers []kit.Object
	// Jobs are the cleanup Jobs by name, and Pods their pods.
	Jobs map[string]*batchv1.Job
	Pods []corev1.Pod

	// The remaining fields are set only if data is to be destroyed.

	// Found are the hosts that hold data according to the objects that exist now.
	Found cleanup.Hosts
	// Stored is the host list that an earlier reconcile has saved in a ConfigMap, and StoredFSID the fsid saved with it.
	// StoredIn is that ConfigMap, or nil.
	Stored     cleanup.Hosts
	StoredFSID string
	StoredIn   *corev1.ConfigMap
	// Workloads are the resources that run daemons; Daemons are their remaining pods.
	Workloads []kit.Object
	Daemons   []corev1.Pod
	Nodes     []corev1.Node
	// Sets describes the OSDs on PVCs.
	Sets deviceset.Inventory
}

// observeDeletion reads the Deletion state. A failed read is an error, never absence.
func (c *Controller) observeDeletion(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	deletion := &Deletion{Jobs: map[string]*batchv1.Job{}}
	observed := Observed{Now: kit.Now(ctx), Deletion: deletion}

	// The cluster is not opened, because a damaged identity must not prevent its deletion.
	settings, err := c.Settings(ctx)
	if err != nil {
		return Observed{}, err
	}

	// An older CephCluster owns everything in the namespace. If there is one, nothing more is read that a plan could delete.
	deletion.OlderCluster, err = olderCluster(ctx, c.Live, cl)
	if err != nil {
		return observed, err
	}
	if deletion.OlderCluster != "" {
		return observed, nil
	}

	fsid, err := c.observeRetained(ctx, cl, deletion)
	if err != nil {
		return Observed{}, err
	}

	deletion.Jobs, deletion.Pods, err = c.readCleanupJobs(ctx, cl)
	if err != nil {
		return Observed{}, err
	}

	deletion.Leftovers, err = c.findLeftovers(ctx, cl)
	if err != nil {
		return Observed{}, err
	}

	if destroys(cl) {
		observed.Deletion, err = c.observeDestruction(ctx, cl, fsid, *deletion)
		if err != nil {
			return Observed{}, err
		}
	}

	// If the identity Secret is gone, the fsid that was stored with the host list still identifies the cluster's disks.
	observed.Cluster = pods.Cluster(cl, c.Operator, settings, cmp.Or(fsid, observed.Deletion.StoredFSID), "")

	// The cleanup Jobs use the image that the operator has accepted. The spec may name one that was refused.
	observed.Cluster.CephImage = cmp.Or(pods.Accepted(cl).Image, observed.Cluster.CephImage)

	return observed, nil
}

// observeDestruction returns a copy of deletion with the fields that are set only if data is to be destroyed.
// fsid is that of the identity, or "".
func (c *Controller) observeDestruction(ctx context.Context, cl *cephv1.CephCluster, fsid string, deletion Deletion) (*Deletion, error) {
	// Read daemons before reports, so that a report written just before a pod exits is not
	// missed.
	var err error
	deletion.Workloads, deletion.Daemons, err = c.readWorkloads(ctx, cl)
	if err != nil {
		return nil, err
	}

	nodes, err := kube.List(ctx, c.Live, &corev1.NodeList{})
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	deletion.Nodes = nodes.Items

	deletion.Stored, deletion.StoredFSID, deletion.StoredIn, err = cleanup.Read(ctx, c.Live, cl.Namespace)
	if err != nil {
		return nil, fmt.Errorf("reading the hosts to clean: %w", err)
	}

	// An imported identity has the provider's fsid, and the provider's disks must never be wiped.
	if deletion.imported() {
		return &deletion, nil
	}

	facts, err := c.readHostFacts(ctx, cl, cmp.Or(fsid, deletion.StoredFSID), deletion)
	if err != nil {
		return nil, err
	}
	deletion.Sets = facts.Sets

	deletion.Found, err = cleanup.Find(facts)
	return &deletion, err
}

// destroys reports whether the user has confirmed data destruction. External clusters are never
// destroyed.
func destroys(cl *cephv1.CephCluster) bool {
	return cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() && !cl.Spec.External.Enable
}

// FindDependents implements kit.DependentFinder. It returns the cluster's PersistentVolumes.
func (c *Controller) FindDependents(ctx context.Context, cl *cephv1.CephCluster) (kit.Blockers, error) {
	other, err := olderCluster(ctx, c.Live, cl)
	if err != nil {
		return nil, err
	}

	// A second CephCluster provides no volume, so the volumes of the older one must not block its deletion.
	if other != "" || cl.Spec.CleanupPolicy.AllowUninstallWithVolumes {
		return nil, nil
	}

	resolver := consumers.Resolver{Live: c.Live, Namespace: cl.Namespace, OperatorNamespace: c.Operator.Namespace}
	volumes, err := resolver.Find(ctx, consumers.Cluster())
	return volumes.Blockers(), err
}

// readCleanupJobs returns the cleanup Jobs by name, and their pods.
func (c *Controller) readCleanupJobs(ctx context.Context, cl *cephv1.CephCluster) (map[string]*batchv1.Job, []corev1.Pod, error) {
	match := []client.ListOption{client.InNamespace(cl.Namespace), client.MatchingLabels{"app": cleanup.App}}
	jobList, err := kube.List(ctx, c.Live, &batchv1.JobList{}, match...)
	if err != nil {
		return nil, nil, fmt.Errorf("listing cleanup Jobs: %w", err)
	}

	podList, err := kube.List(ctx, c.Live, &corev1.PodList{}, append(match, kube.WithEndedPods{})...)
	if err != nil {
		return nil, nil, fmt.Errorf("listing the pods of cleanup Jobs: %w", err)
	}
	return kube.ByName(jobList.Items), podList.Items, nil
}

// findLeftovers returns ownerless objects that would outlive the cluster, such as those written by nodes
// or by a previous operator.
func (c *Controller) findLeftovers(ctx context.Context, cl *cephv1.CephCluster) ([]kit.Object, error) {
	var leftovers []kit.Object
	for _, list := range []client.ObjectList{
		&corev1.ConfigMapList{}, &corev1.SecretList{}, &corev1.ServiceList{}, &policyv1.PodDisruptionBudgetList{}, &discoveryv1.EndpointSliceList{},
	} {
		if _, err := kube.List(ctx, c.Live, list, client.InNamespace(cl.Namespace)); err != nil {
			return nil, fmt.Errorf("finding leftover objects: %w", err)
		}
		_ = meta.EachListItem(list, func(item runtime.Object) error { // it fails only for what is no list
			if obj := item.(client.Object); isOrphan(obj) {
				obj.SetResourceVersion("") // a change before its deletion must not cause a conflict
				leftovers = append(leftovers, obj)
			}
			return nil
		})
	}

	return leftovers, nil
}

// isOrphan reports whether obj belongs to the cluster but would not be garbage-collected. The
// operator's label alone is not enough: unrelated objects in the operator's namespace carry it
// too.
func isOrphan(obj client.Object) bool {
	// An object with an owner is left to garbage collection, and finishDeletion decides about the retained objects.
	if len(obj.GetOwnerReferences()) > 0 || isRetained(obj) {
		return false
	}

	labels := obj.GetLabels()

	// A previous operator's objects lack this operator's label, so they are recognized by name.
	switch typed := obj.(type) {
	case *corev1.ConfigMap:
		if typed.Name == "rook-ceph-pdbstatemap" {
			return true
		}
	case *policyv1.PodDisruptionBudget:
		selectsDaemons := typed.Spec.Selector != nil && strings.HasPrefix(typed.Spec.Selector.MatchLabels["app"], "rook-ceph-")
		if selectsDaemons && strings.HasPrefix(typed.Name, "rook-ceph-") {
			return true
		}
	}

	return labels[names.OwnedLabel] == "true" && labels[names.ClusterLabel] == obj.GetNamespace()
}

// readWorkloads returns the cluster's workloads, and the pods of its daemons that have not ended.
func (c *Controller) readWorkloads(ctx context.Context, cl *cephv1.CephCluster) ([]kit.Object, []corev1.Pod, error) {
	var workloads []kit.Object
	var daemons []corev1.Pod
	for _, list := range []client.ObjectList{&appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &batchv1.CronJobList{}, &batchv1.JobList{}, &corev1.PodList{}} {
		if _, err := kube.List(ctx, c.Live, list, client.InNamespace(cl.Namespace), kube.WithEndedPods{}); err != nil {
			return nil, nil, fmt.Errorf("finding the cluster's workloads: %w", err)
		}
		_ = meta.EachListItem(list, func(item runtime.Object) error { // it fails only for what is no list
			obj := item.(client.Object)

			// Cleanup Jobs are left out. Otherwise, destroy would stop them as soon as it has created them.
			if obj.GetLabels()["app"] == cleanup.App {
				return nil
			}

			pod, isPod := item.(*corev1.Pod)
			if isPod && isDaemon(obj, cl) && !kube.PodEnded(pod) {
				daemons = append(daemons, *pod)
			}

			// Only canary pods are owned directly; other pods are deleted with their workload.
			daemonWorkload := !isPod && isDaemon(obj, cl)
			if ownedBy(obj, cl) || daemonWorkload {
				obj.SetResourceVersion("") // its status changes all the time
				workloads = append(workloads, obj)
			}
			return nil
		})
	}

	return workloads, daemons, nil
}

func ownedBy(obj client.Object, cl *cephv1.CephCluster) bool {
	return names.OwnedBy(obj, "CephCluster", cl)
}

// isDaemon reports whether obj is one of the cluster's daemons, an OSD prepare Job, or a
// maintenance copy of either.
func isDaemon(obj client.Object, cl *cephv1.CephCluster) bool {
	labels := obj.GetLabels()

	// Without the cluster's label, only an owner reference ties an object to this cluster.
	if labels[names.ClusterLabel] != cl.Namespace {
		return ownedBy(obj, cl)
	}

	app := labels["app"]
	daemonApp := strings.HasPrefix(app, "rook-ceph-mon") || strings.HasPrefix(app, "rook-ceph-mgr") || strings.HasPrefix(app, "rook-ceph-osd")
	return labels["ceph_daemon_type"] != "" || ownedBy(obj, cl) || daemonApp
}

// hostnameOf returns the name of a node in cleanup.Hosts.
func hostnameOf(n *corev1.Node) string { return cmp.Or(n.Labels[corev1.LabelHostname], n.Name) }

// readHostFacts reads the objects that record which hosts hold the cluster's data.
func (c *Controller) readHostFacts(ctx context.Context, cl *cephv1.CephCluster, fsid string, deletion Deletion) (cleanup.Facts, error) {
	facts := cleanup.Facts{Namespace: cl.Namespace, FSID: fsid, Nodes: deletion.Nodes}

	var cm corev1.ConfigMap
	found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: endpoints.ConfigMap}, &cm)
	if err != nil {
		return cleanup.Facts{}, fmt.Errorf("reading the mon endpoints: %w", err)
	}
	if found {
		facts.Mons, err = endpoints.Parse(cm.Data)
		if err != nil {
			return cleanup.Facts{}, fmt.Errorf("reading the mon endpoints from ConfigMap %s: %w", endpoints.ConfigMap, err)
		}
	}

	for _, w := range deletion.Workloads {
		if d, ok := w.(*appsv1.Deployment); ok {
			facts.Deployments = append(facts.Deployments, *d)
		}
	}

	nodeReports, err := reports.StatusMaps(ctx, c.Live, cl.Namespace)
	if err != nil {
		return cleanup.Facts{}, err
	}
	for _, report := range nodeReports {
		facts.Reports = append(facts.Reports, *report)
	}

	facts.Sets, err = deviceset.Read(ctx, c.Live, cl.Namespace)
	return facts, err
}

// Teardown implements kit.Controller.
func (c *Controller) Teardown(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	deletion := observed.Deletion

	// The order of the cases matters: each one rules out a situation in which the later ones would do harm.
	switch {
	// While the identity or the mon endpoints are being recreated, nothing else has been observed.
	case observed.Recreate != nil:
		return c.Plan(cl, observed)

	// The teardown has not started. The other controllers are stopped before anything is deleted, because they would recreate the objects.
	case deletion == nil:
		start := kit.Confirmed{Check: KeysOpenOSDs{}, Then: startTeardown(cl)}
		return kit.Plan{Do: []kit.Action{kit.Confirmed{Check: NoRetainedObjectDeleted{}, Then: start}}}

	// Nothing was ever created for a second CephCluster. The objects in its namespace belong to the older one.
	case deletion.OlderCluster != "":
		return kit.Plan{}

	// An external cluster's data belongs to its provider, even if the confirmation is set or spec.external was removed.
	case cl.Spec.IsExternal() || deletion.imported():
		return disconnect(cl, observed)

	case destroys(cl):
		return destroy(cl, observed)
	}

	// The data is kept. Cleanup Jobs exist only if the confirmation was withdrawn, and they must not go on wiping.
	plan := finishDeletion(cl, observed)
	plan.Delete = append(plan.Delete, deletion.jobRefs()...)
	return plan
}

// startTeardown sets names.TeardownAnnotation, which stops the cluster's other controllers.
func startTeardown(cl *cephv1.CephCluster) kit.Patch {
	return kit.Edit("starting the teardown", cl, func(cl *cephv1.CephCluster) {
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.TeardownAnnotation, string(cl.UID))
	})
}

// NoRetainedObjectDeleted checks that no deleted retained object will block the teardown. The other controllers
// keep running while one does.
type NoRetainedObjectDeleted struct{}

// String implements kit.Check.
func (NoRetainedObjectDeleted) String() string { return "no retained object has been deleted" }

// KeysOpenOSDs checks that the encrypted OSDs of a cluster that keeps its data could start again after the teardown.
type KeysOpenOSDs struct{}

// String implements kit.Check.
func (KeysOpenOSDs) String() string { return "the encrypted OSDs could start again" }

// delayDeletion returns a plan that waits and sets the DeletionIsBlocked condition.
func delayDeletion(wait kit.Wait) kit.Plan {
	return kit.Plan{Wait: &wait, Conditions: []kit.Condition{kit.Reporting(names.ConditionDeletionIsBlocked, wait.Problems()...)}}
}

// finishDeletion deletes leftovers and leaves owned objects to garbage collection. Retained
// objects are deleted only together with the data.
func finishDeletion(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	deletion := observed.Deletion
	var plan kit.Plan

	// Without the retained objects, no later CephCluster could start the data that stays on the disks.
	keepsData := deletion.Ran && !destroys(cl)
	if keepsData {
		plan = releaseRetained(cl, observed)
	} else {
		plan.Do = deleteRetained(deletion)
	}

	plan.Delete = deletion.Leftovers

	// The condition of an earlier step must not outlast its cause.
	if len(plan.Conditions) == 0 {
		plan.Conditions = []kit.Condition{
			{Type: names.ConditionDeletionIsBlocked, Status: metav1.ConditionFalse, Reason: kit.ReasonNoDependents, Message: "deletion is no longer blocked"},
		}
	}
	return plan
}

// CleanupConfirmed checks that the cleanup confirmation is still set.
type CleanupConfirmed struct{}

// String implements kit.Check.
func (CleanupConfirmed) String() string { return "the destruction of data is confirmed" }

// confirmed makes an action depend on a live check that spec.cleanupPolicy.confirmation is still set.
func confirmed(a kit.Action) kit.Action { return kit.Confirmed{Check: CleanupConfirmed{}, Then: a} }

// destroy takes one step per reconcile, in this order: persist the host list, stop all daemons,
// clean the hosts, finish the deletion.
func destroy(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	deletion := observed.Deletion

	// The Deployments are among the records of where the data is, and the next step deletes them. So every host is saved
	// first, and a host that was saved once stays in the list.
	hosts := deletion.Stored.With(deletion.Found)
	if len(hosts) > 0 {
		if refusal, refused := checkFSID(cl, observed, hosts); refused {
			return refusal
		}

		data := hosts.Data(deletion.StoredIn, observed.Cluster.FSID)
		persisted := deletion.StoredIn != nil && maps.Equal(data, deletion.Stored.Data(deletion.StoredIn, deletion.StoredFSID))
		if !persisted {
			plan := delayDeletion(kit.Wait{
				Reason: "CleanupPreparing", For: time.Second,
				Message: "preparing to wipe the cluster's data on " + kit.Few(hosts.Names()),
			})
			plan.Apply = []kit.Object{hostsMap(observed.Cluster, data)}
			return plan
		}
	}

	// No host is wiped until all daemons are gone, because a running daemon holds its disk open and writes to dataDirHostPath.
	toClean := hosts.Without(cl.Annotations[names.SkipCleanupAnnotation])
	running := remainingPods(deletion, hosts, toClean)
	if len(deletion.Workloads) > 0 || len(running) > 0 {
		return stopDaemons(deletion, running)
	}

	return cleanHosts(cl, observed, toClean)
}

// checkFSID refuses to wipe hosts unless the fsid, which identifies the cluster's disks, is beyond doubt.
func checkFSID(cl *cephv1.CephCluster, observed Observed, hosts cleanup.Hosts) (refusal kit.Plan, refused bool) {
	fsid := observed.Cluster.FSID
	if fsid == "" {
		return delayDeletion(kit.Wait{
			Reason: "IdentityLost", Severity: cephv1.Blocked, For: blockedRequeue,
			Message: "the cluster's fsid is unknown, so disk ownership cannot be verified on these hosts: " + kit.Few(hosts.Names()),
			Remedy:  advice.Do("restore Secret " + identity.Secret + " from a backup, or remove spec.cleanupPolicy.confirmation"),
		}), true
	}

	// The Secret may have been replaced with that of another cluster, so its fsid is compared with the status and the stored host list.
	remedy := advice.Do("restore the correct Secret " + identity.Secret + ", or remove spec.cleanupPolicy.confirmation")
	if mismatch := identityMismatch(cl, fsid); mismatch != "" {
		return delayDeletion(kit.Wait{
			Reason: "IdentityMismatch", Severity: cephv1.Blocked, For: blockedRequeue,
			Message: mismatch + ": refusing to wipe disks that may belong to another cluster",
			Remedy:  remedy,
		}), true
	}
	if stored := observed.Deletion.StoredFSID; stored != "" && stored != fsid {
		message := fmt.Sprintf("Secret %s names the cluster %s, and when the cleanup began it was %s: "+
			"refusing to wipe disks that may belong to another cluster", identity.Secret, fsid, stored)
		return delayDeletion(kit.Wait{
			Reason: "IdentityMismatch", Severity: cephv1.Blocked, For: blockedRequeue,
			Message: message,
			Remedy:  remedy,
		}), true
	}

	return kit.Plan{}, false
}

// hostsMap builds the ConfigMap that persists the host list.
func hostsMap(c podspec.Cluster, data map[string]string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		Name: identity.CleanupConfigMap, Namespace: c.Namespace, Labels: map[string]string{"app": cleanup.App, names.ClusterLabel: c.Namespace},
		OwnerReferences: []metav1.OwnerReference{c.Owner},
		Data:            data,
	}
}

// remainingPod is a daemon pod that may still be running.
type remainingPod struct {
	name string
	// gateway marks the pod of an object gateway (RGW).
	gateway bool
	// obstacle is what keeps the pod from ending without intervention, or "".
	obstacle string
}

// String describes the pod in a message.
func (p remainingPod) String() string {
	if p.obstacle == "" {
		return "Pod " + p.name
	}
	return "Pod " + p.name + " (" + p.obstacle + ")"
}

// remainingPods returns the daemon pods that may still be running, except on hosts that the user
// has skipped. Those are the hosts that are in all but not in toClean.
func remainingPods(deletion *Deletion, all, toClean cleanup.Hosts) []remainingPod {
	ready := map[string]bool{}
	skipped := map[string]bool{}
	for i := range deletion.Nodes {
		node := &deletion.Nodes[i]
		_, holdsData := all[hostnameOf(node)]
		_, getsCleaned := toClean[hostnameOf(node)]
		skipped[node.Name] = holdsData && !getsCleaned
		ready[node.Name] = kube.NodeReady(node)
	}

	var found []remainingPod
	for i := range deletion.Daemons {
		daemon := &deletion.Daemons[i]
		pod := remainingPod{name: daemon.Name, gateway: isGateway(daemon)}

		// The skipped hosts come first. They are usually lost, so their pods would never end.
		switch node := daemon.Spec.NodeName; {
		case skipped[node]:
			continue
		case node != "" && !ready[node]:
			pod.obstacle = "node " + node + " is not ready"
		case kube.Skipped(daemon):
			pod.obstacle = "has label " + names.DoNotReconcileLabel
		}

		found = append(found, pod)
	}

	slices.SortFunc(found, func(a, b remainingPod) int { return cmp.Compare(a.name, b.name) })
	return found
}

// stopDaemons deletes the workloads and waits for their pods. It also deletes cleanup Jobs, because a
// host cleaned while a daemon was running must be cleaned again.
func stopDaemons(deletion *Deletion, running []remainingPod) kit.Plan {
	message := "the daemons of the cluster are being stopped"

	// A pod on a node that is not ready may still be running, and only the user can find out whether it is.
	var remedy advice.Remedy
	if slices.ContainsFunc(running, func(p remainingPod) bool { return p.obstacle != "" }) {
		remedy = remedy.Then("bring the node back, force-delete its pods once the machine is confirmed off, or list the host in the annotation " +
			names.SkipCleanupAnnotation + " of this object")
	}

	// The do-not-reconcile label keeps the operator from deleting a workload, so the user has to remove it.
	var fenced []string
	for _, workload := range deletion.Workloads {
		if kube.Skipped(workload) && !fencedByReplacement(workload) {
			fenced = append(fenced, kit.Name(workload)+" (has label "+names.DoNotReconcileLabel+")")
		}
	}
	if len(fenced) > 0 {
		remedy = remedy.Then("remove the label " + names.DoNotReconcileLabel)
	}

	var remaining []string
	for _, pod := range running {
		remaining = append(remaining, pod.String())
	}
	remaining = append(remaining, fenced...)
	if len(remaining) > 0 {
		message += "; remaining: " + kit.Few(remaining)
	}

	wait := kit.Wait{Reason: "StoppingDaemons", Message: message, Remedy: remedy, For: 2 * time.Second}
	if len(remedy) > 0 {
		wait.Severity = cephv1.Blocked
	}
	plan := delayDeletion(wait)
	plan.Delete = append(plan.Delete, deletion.jobRefs()...)

	// Without mons and OSDs, a gateway cannot shut down and uses up its grace period of two minutes.
	gatewaysFirst := !wait.NeedsPerson() && slices.ContainsFunc(running, func(p remainingPod) bool { return p.gateway })
	for _, workload := range deletion.Workloads {
		waitsForGateways := gatewaysFirst && !isGateway(workload)
		if workload.GetDeletionTimestamp() == nil && !waitsForGateways {
			plan.Do = append(plan.Do, confirmed(kit.Delete{Object: workload, IgnoreSkipLabel: fencedByReplacement(workload)}))
		}
	}
	return plan
}

func isGateway(obj client.Object) bool { return obj.GetLabels()["app"] == "rook-ceph-rgw" }

// fencedByReplacement reports whether an OSD replacement, not the user, set the do-not-reconcile label.
// Deleting the cluster ends the replacement.
func fencedByReplacement(workload kit.Object) bool {
	_, ok := workload.(*appsv1.Deployment)
	return ok && osdspec.Replacing(workload.GetAnnotations())
}

// cleanHosts runs a Job on each host and finishes the deletion when all have succeeded.
func cleanHosts(cl *cephv1.CephCluster, observed Observed, hosts cleanup.Hosts) kit.Plan {
	progress := planCleanupJobs(cl, observed, hosts)
	if len(progress.busy)+len(progress.failing) == 0 {
		return finishCleanup(cl, observed, hosts, progress)
	}

	plan := reportCleanup(progress.busy, progress.failing, len(hosts))
	plan.Delete = progress.obsoleteJobs
	plan.Do = progress.createJobs
	return plan
}

// cleanupProgress is the state of the hosts' cleanup, and the changes to its Jobs that are due.
type cleanupProgress struct {
	// Each host is described in one of these lists.
	busy, failing, done []string

	createJobs   []kit.Action
	obsoleteJobs []kit.Object
}

// planCleanupJobs compares the cleanup Jobs with those that the hosts need.
func planCleanupJobs(cl *cephv1.CephCluster, observed Observed, hosts cleanup.Hosts) cleanupProgress {
	deletion := observed.Deletion
	hasNode := map[string]bool{}
	for i := range deletion.Nodes {
		hasNode[hostnameOf(&deletion.Nodes[i])] = true
	}

	var progress cleanupProgress
	desiredJobs := map[string]bool{}
	for _, name := range hosts.Names() {
		host := hosts[name]
		desired := cleanup.Job(observed.Cluster, host, cleanup.Request(observed.Cluster, host, cl.Spec.CleanupPolicy.SanitizeDisks), &cl.Spec)
		desiredJobs[desired.Name] = true
		job := deletion.Jobs[desired.Name]
		// A host with Volumes stands for the PVCs of one OSD, and is not the name of a node.
		nodeMissing := host.Volumes == nil && !hasNode[name]

		state, why := cleanup.Progress(desired, job, deletion.Pods, observed.Now)
		switch state {
		case cleanup.Done:
			progress.done = append(progress.done, name+": "+cmp.Or(why, "cleaned"))
		case cleanup.Failing:
			progress.failing = append(progress.failing, name+": "+why)
		case cleanup.Running:
			if nodeMissing {
				progress.failing = append(progress.failing, name+": there is no node of this name any more")
				continue
			}
			progress.busy = append(progress.busy, strings.TrimSuffix(name+": "+why, ": "))
		case cleanup.Stale:
			progress.obsoleteJobs = append(progress.obsoleteJobs, jobs.Ref(job))
			progress.busy = append(progress.busy, name+": "+why)
		case cleanup.Missing:
			if nodeMissing {
				progress.failing = append(progress.failing, name+": there is no node of this name")
				continue
			}
			progress.createJobs = append(progress.createJobs, confirmed(kit.Create{Object: desired}))
			progress.busy = append(progress.busy, name)
		}
	}

	// A Job that no host needs must not go on wiping. The user may have skipped its host after it was created.
	for _, name := range slices.Sorted(maps.Keys(deletion.Jobs)) {
		if !desiredJobs[name] {
			progress.obsoleteJobs = append(progress.obsoleteJobs, jobs.Ref(deletion.Jobs[name]))
		}
	}
	return progress
}

// finishCleanup deletes the PVCs of the wiped OSDs, and finishes the deletion once their keys are gone too.
func finishCleanup(cl *cephv1.CephCluster, observed Observed, wiped cleanup.Hosts, progress cleanupProgress) kit.Plan {
	deletion := observed.Deletion
	pvcs := disposableVolumes(deletion.Sets, wiped)

	// The encryption controller needs the CephCluster to delete the keys, so the finalizer stays until they are gone.
	var plan kit.Plan
	if keys := keysToDelete(deletion, pvcs); len(keys) > 0 {
		plan = delayDeletion(kit.Wait{
			Reason: "DeletingKeys", For: 2 * time.Second,
			Message: "the encryption keys are being deleted: " + kit.Few(keys),
			Remedy:  advice.Do("to leave a key behind, remove the annotation " + names.DiscardKeyAnnotation + " from its Secret"),
		})
	} else {
		plan = finishDeletion(cl, observed)
		if len(progress.done) > 0 {
			plan.Events = []kit.Event{{Reason: "HostsCleaned", Message: strings.Join(progress.done, "; ")}}
		}
	}

	// The PVCs are deleted first, because finishDeletion removes their finalizers and the cluster's identity.
	var deletePVCs []kit.Action
	for _, pvc := range pvcs {
		deletePVCs = append(deletePVCs, confirmed(osdkey.DeletePVC(pvc)))
	}
	plan.Do = append(deletePVCs, plan.Do...)
	plan.Delete = append(plan.Delete, progress.obsoleteJobs...)
	return plan
}

// reportCleanup returns a plan that reports cleanup progress, failures first.
func reportCleanup(busy, failing []string, hosts int) kit.Plan {
	if len(failing) == 0 {
		return delayDeletion(kit.Wait{
			Reason: "CleaningHosts", For: blockedRequeue,
			Message: fmt.Sprintf("%d of %d hosts are being cleaned: %s", len(busy), hosts, kit.Few(busy)),
		})
	}

	message := fmt.Sprintf("%d of %d hosts could not be cleaned: %s", len(failing), hosts, strings.Join(failing, "; "))
	if len(busy) > 0 {
		message += fmt.Sprintf("; %d are being cleaned: %s", len(busy), kit.Few(busy))
	}
	return delayDeletion(kit.Wait{
		Reason: "HostCleanupFailed", Severity: cephv1.Blocked, For: blockedRequeue,
		Message: message,
		Remedy: advice.Do("to skip a permanently lost host, list it in the annotation " +
			names.SkipCleanupAnnotation + " of this object, which leaves its data in place"),
	})
}

// jobRefs returns a reference to each cleanup Job, for its deletion.
func (d *Deletion) jobRefs() (refs []kit.Object) {
	for _, name := range slices.Sorted(maps.Keys(d.Jobs)) {
		refs = append(refs, jobs.Ref(d.Jobs[name]))
	}
	return refs
}

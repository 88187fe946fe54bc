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
	"github.com/castellan-storage/castellan/internal/cluster/consumers"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/jobs"
	"github.com/castellan-storage/castellan/internal/cluster/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/cluster/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/cluster/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/cluster/osd/spec"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// blockedRequeue is the requeue interval of a blocked deletion.
const blockedRequeue = 10 * time.Second

// Deletion is the observed state of a cluster that is being deleted, read live.
type Deletion struct {
	// Other names an older CephCluster, which owns everything in the namespace.
	Other string
	// Retained are the objects that cannot be recreated. Ran reports whether a mon may ever have
	// started.
	Retained []kit.Object
	Ran      bool
	// Leftovers are the cluster's objects that garbage collection would miss.
	Leftovers []kit.Object
	// Jobs are the cleanup Jobs by name, and Pods their pods.
	Jobs map[string]*batchv1.Job
	Pods []corev1.Pod

	// The remaining fields are set only if data is to be destroyed.

	// Listed reports whether the host list is persisted. Stored is that list; Found are the hosts
	// observed now.
	Listed        bool
	Stored, Found cleanup.Hosts
	// StoredFSID is the fsid that was stored with the list.
	StoredFSID string
	// Workloads are the resources that run daemons; Daemons are their remaining pods.
	Workloads []kit.Object
	Daemons   []corev1.Pod
	Nodes     []corev1.Node
	Sets      deviceset.Inventory
}

// observeDeletion reads the Deletion state. A failed read is an error, never absence.
func (c *Controller) observeDeletion(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Now: kit.Now(ctx), Deletion: &Deletion{Jobs: map[string]*batchv1.Job{}}}
	l := observed.Deletion
	// The cluster is not opened, because a damaged identity must not prevent its deletion.
	set, err := c.Settings(ctx)
	if err != nil {
		return Observed{}, err
	}
	l.Other, err = olderCluster(ctx, c.Live, cl)
	if err != nil || l.Other != "" {
		return observed, err
	}
	fsid := ""
	reads := []func(context.Context, *cephv1.CephCluster, *Deletion) error{c.cleanups, c.leftovers}
	if destroys(cl) {
		// Read daemons before reports, so that a report written just before a pod exits is not
		// missed.
		reads = append(reads, c.daemons, c.hosts)
	}
	for _, read := range append([]func(context.Context, *cephv1.CephCluster, *Deletion) error{
		func(ctx context.Context, cl *cephv1.CephCluster, l *Deletion) (err error) {
			fsid, err = c.observeRetained(ctx, cl, l)
			return err
		},
	}, reads...) {
		if err := read(ctx, cl, l); err != nil {
			return Observed{}, err
		}
	}
	if destroys(cl) && !l.imported() {
		if err := c.findHosts(ctx, cl, cmp.Or(fsid, l.StoredFSID), l); err != nil {
			return Observed{}, err
		}
	}
	observed.Cluster = pods.Cluster(cl, c.Operator, set, cmp.Or(fsid, l.StoredFSID), "")
	if v := cl.Status.CephVersion; v != nil && v.Image != "" {
		observed.Cluster.CephImage = v.Image
	}
	return observed, nil
}

// destroys reports whether the user has confirmed data destruction. External clusters are never
// destroyed.
func destroys(cl *cephv1.CephCluster) bool {
	return cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() && !cl.Spec.External.Enable
}

// FindDependents implements kit.DependentFinder. It returns the cluster's PersistentVolumes.
func (c *Controller) FindDependents(ctx context.Context, cl *cephv1.CephCluster) (kit.Blockers, error) {
	if other, err := olderCluster(ctx, c.Live, cl); err != nil || other != "" || cl.Spec.CleanupPolicy.AllowUninstallWithVolumes {
		return nil, err
	}
	resolver := consumers.Resolver{Live: c.Live, Namespace: cl.Namespace, OperatorNamespace: c.Operator.Namespace}
	volumes, err := resolver.Find(ctx, consumers.Cluster())
	return volumes.Blockers(), err
}

// cleanups reads the cleanup Jobs and their pods.
func (c *Controller) cleanups(ctx context.Context, cl *cephv1.CephCluster, l *Deletion) error {
	match := []client.ListOption{client.InNamespace(cl.Namespace), client.MatchingLabels{"app": cleanup.App}}
	found, err := kube.List(ctx, c.Live, &batchv1.JobList{}, match...)
	if err != nil {
		return fmt.Errorf("listing cleanup Jobs: %w", err)
	}
	for i := range found.Items {
		l.Jobs[found.Items[i].Name] = &found.Items[i]
	}
	list, err := kube.List(ctx, c.Live, &corev1.PodList{}, match...)
	if err != nil {
		return fmt.Errorf("listing the pods of cleanup Jobs: %w", err)
	}
	l.Pods = list.Items
	return nil
}

// leftovers finds ownerless objects that would outlive the cluster, such as those written by nodes
// or by a previous operator.
func (c *Controller) leftovers(ctx context.Context, cl *cephv1.CephCluster, l *Deletion) error {
	for _, list := range []client.ObjectList{
		&corev1.ConfigMapList{}, &corev1.SecretList{}, &corev1.ServiceList{}, &policyv1.PodDisruptionBudgetList{}, &discoveryv1.EndpointSliceList{},
	} {
		if _, err := kube.List(ctx, c.Live, list, client.InNamespace(cl.Namespace)); err != nil {
			return fmt.Errorf("finding leftover objects: %w", err)
		}
		err := meta.EachListItem(list, func(item runtime.Object) error {
			if obj, ok := item.(client.Object); ok && orphan(obj) {
				obj.SetResourceVersion("") // it may have changed by the time it goes
				l.Leftovers = append(l.Leftovers, obj)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// orphan reports whether obj belongs to the cluster but would not be garbage-collected. The
// operator's label alone is not enough: unrelated objects in the operator's namespace carry it
// too.
func orphan(obj client.Object) bool {
	if len(obj.GetOwnerReferences()) > 0 || isRetained(obj) {
		return false
	}
	labels := obj.GetLabels()
	switch o := obj.(type) {
	case *corev1.ConfigMap:
		if o.Name == "rook-ceph-pdbstatemap" {
			return true
		}
	case *policyv1.PodDisruptionBudget:
		if o.Spec.Selector != nil && strings.HasPrefix(o.Spec.Selector.MatchLabels["app"], "rook-ceph-") && strings.HasPrefix(o.Name, "rook-ceph-") {
			return true
		}
	}
	return labels[names.OwnedLabel] == "true" && labels[names.ClusterLabel] == obj.GetNamespace()
}

// daemons reads the cluster's workloads and pods.
func (c *Controller) daemons(ctx context.Context, cl *cephv1.CephCluster, l *Deletion) error {
	for _, list := range []client.ObjectList{&appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &batchv1.CronJobList{}, &batchv1.JobList{}, &corev1.PodList{}} {
		if _, err := kube.List(ctx, c.Live, list, client.InNamespace(cl.Namespace)); err != nil {
			return fmt.Errorf("finding the cluster's workloads: %w", err)
		}
		err := meta.EachListItem(list, func(item runtime.Object) error {
			obj, ok := item.(client.Object)
			if !ok || obj.GetLabels()["app"] == cleanup.App {
				return nil
			}
			pod, isPod := item.(*corev1.Pod)
			if isPod && isDaemon(obj, cl) && !kube.PodEnded(pod) {
				l.Daemons = append(l.Daemons, *pod)
			}
			// Only canary pods are owned directly; other pods are deleted with their workload.
			if ownedBy(obj, cl) || (!isPod && isDaemon(obj, cl)) {
				obj.SetResourceVersion("") // its status changes all the time
				l.Workloads = append(l.Workloads, obj)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func ownedBy(obj client.Object, cl *cephv1.CephCluster) bool {
	return names.OwnedBy(obj, "CephCluster", cl)
}

// isDaemon reports whether obj is one of the cluster's daemons, an OSD prepare Job, or a
// maintenance copy of either.
func isDaemon(obj client.Object, cl *cephv1.CephCluster) bool {
	labels := obj.GetLabels()
	if labels[names.ClusterLabel] != cl.Namespace {
		return ownedBy(obj, cl)
	}
	app := labels["app"]
	daemonApp := strings.HasPrefix(app, "rook-ceph-mon") || strings.HasPrefix(app, "rook-ceph-mgr") || strings.HasPrefix(app, "rook-ceph-osd")
	return labels["ceph_daemon_type"] != "" || ownedBy(obj, cl) || daemonApp
}

// hosts reads the persisted host list and the nodes.
func (c *Controller) hosts(ctx context.Context, cl *cephv1.CephCluster, l *Deletion) error {
	nodes, err := kube.List(ctx, c.Live, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	l.Nodes = nodes.Items
	if l.Stored, l.StoredFSID, err = cleanup.Read(ctx, c.Live, cl.Namespace); err != nil {
		return fmt.Errorf("reading the hosts to clean: %w", err)
	}
	l.Listed = l.Stored != nil
	return nil
}

// findHosts determines which hosts hold the cluster's data.
func (c *Controller) findHosts(ctx context.Context, cl *cephv1.CephCluster, fsid string, l *Deletion) error {
	facts := cleanup.Facts{Namespace: cl.Namespace, FSID: fsid, Nodes: l.Nodes}
	var cm corev1.ConfigMap
	found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: endpoints.ConfigMap}, &cm)
	if err != nil {
		return fmt.Errorf("reading the mon endpoints: %w", err)
	}
	if found {
		if facts.Mons, err = endpoints.Parse(cm.Data); err != nil {
			return fmt.Errorf("reading the mon endpoints from ConfigMap %s: %w", endpoints.ConfigMap, err)
		}
	}
	for _, w := range l.Workloads {
		if d, ok := w.(*appsv1.Deployment); ok {
			facts.Deployments = append(facts.Deployments, *d)
		}
	}
	nodes, err := reports.StatusMaps(ctx, c.Live, cl.Namespace)
	if err != nil {
		return err
	}
	for _, cm := range nodes {
		facts.Reports = append(facts.Reports, *cm)
	}
	if l.Sets, err = deviceset.Read(ctx, c.Live, cl.Namespace); err != nil {
		return err
	}
	facts.Sets = l.Sets
	l.Found, err = cleanup.Find(facts)
	return err
}

// Teardown implements kit.Controller.
func (c *Controller) Teardown(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	l := observed.Deletion
	switch {
	case observed.Recreate != nil:
		return c.Plan(cl, observed)
	case l == nil:
		return kit.Plan{Do: []kit.Action{kit.Confirmed{Check: Restorable{}, Then: startTeardown(cl)}}}
	case l.Other != "":
		return kit.Plan{} // nothing was ever made for this one
	case cl.Spec.IsExternal() || l.imported():
		return disconnect(cl, observed)
	case destroys(cl):
		return destroy(cl, observed)
	}
	p := finishDeletion(cl, observed)
	for _, name := range slices.Sorted(maps.Keys(l.Jobs)) {
		// The confirmation was withdrawn.
		p.Delete = append(p.Delete, jobs.Ref(l.Jobs[name]))
	}
	return p
}

// startTeardown sets names.TeardownAnnotation, which stops the cluster's other controllers.
func startTeardown(cl *cephv1.CephCluster) kit.Patch {
	return kit.Edit("starting the teardown", cl, func(cl *cephv1.CephCluster) {
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.TeardownAnnotation, string(cl.UID))
	})
}

// Restorable checks that no deleted retained object will block the teardown. The other controllers
// keep running while one does.
type Restorable struct{}

// String implements kit.Check.
func (Restorable) String() string { return "no retained object has been deleted" }

// blocked returns a plan that waits and sets the DeletionIsBlocked condition.
func blocked(reason, message, hint string, after time.Duration, stuck bool) kit.Plan {
	return kit.Plan{
		Wait:       &kit.Wait{Reason: reason, Message: message, Hint: hint, For: after, Blocked: stuck},
		Conditions: []kit.Condition{{Type: names.ConditionDeletionIsBlocked, Status: metav1.ConditionTrue, Reason: reason, Message: message}},
	}
}

// finishDeletion deletes leftovers and leaves owned objects to garbage collection. Retained
// objects are deleted only together with the data.
func finishDeletion(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	l := observed.Deletion
	p := kit.Plan{
		Delete: l.Leftovers,
		Conditions: []kit.Condition{
			{Type: names.ConditionDeletionIsBlocked, Status: metav1.ConditionFalse, Reason: kit.ReasonNoDependents, Message: "deletion is no longer blocked"},
		},
	}
	if l.Ran && !destroys(cl) {
		releaseRetained(cl, observed, &p)
	} else {
		deleteRetained(l, &p)
	}
	return p
}

// Confirmed checks that the cleanup confirmation is still set.
type Confirmed struct{}

// String implements kit.Check.
func (Confirmed) String() string { return "the destruction of data is confirmed" }

// confirmed makes an action depend on the confirmation.
func confirmed(a kit.Action) kit.Action { return kit.Confirmed{Check: Confirmed{}, Then: a} }

// destroy takes one step per reconcile, in case order: persist the host list, stop all daemons,
// clean the hosts, finish the deletion.
func destroy(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	l := observed.Deletion
	all := l.Stored.With(l.Found)
	left := all.Without(cl.Annotations[names.SkipCleanupAnnotation])
	data := all.Data(observed.Cluster.FSID)
	stored := l.Stored.Data(l.StoredFSID)
	running := remainingPods(l, all, left)
	switch {
	case len(all) > 0 && observed.Cluster.FSID == "":
		return blocked("IdentityLost", "the cluster's fsid is unknown, so disk ownership cannot be verified on these hosts: "+kit.Few(all.Names()),
			"restore Secret "+identity.Secret+" from a backup, or remove spec.cleanupPolicy.confirmation", blockedRequeue, true)
	case len(all) > 0 && identityMismatch(cl, observed.Cluster.FSID) != "":
		return blocked("IdentityMismatch", identityMismatch(cl, observed.Cluster.FSID)+": refusing to wipe disks that may belong to another cluster",
			"restore the correct Secret "+identity.Secret+", or remove spec.cleanupPolicy.confirmation", blockedRequeue, true)
	case len(all) > 0 && l.StoredFSID != "" && l.StoredFSID != observed.Cluster.FSID:
		return blocked("IdentityMismatch", fmt.Sprintf("Secret %s names the cluster %s, and when the cleanup began it was %s: "+
			"refusing to wipe disks that may belong to another cluster", identity.Secret, observed.Cluster.FSID, l.StoredFSID),
			"restore the correct Secret "+identity.Secret+", or remove spec.cleanupPolicy.confirmation", blockedRequeue, true)
	case len(all) > 0 && (!l.Listed || !maps.Equal(data, stored)):
		p := blocked("CleanupPreparing", "preparing to wipe the cluster's data on "+kit.Few(all.Names()), "", time.Second, false)
		p.Apply = []kit.Object{hostsMap(observed.Cluster, data)}
		return p
	case len(l.Workloads) > 0 || len(running) > 0:
		return stop(l, running)
	}
	return clean(cl, observed, left)
}

// hostsMap builds the ConfigMap that persists the host list.
func hostsMap(c podspec.Cluster, data map[string]string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Name: identity.CleanupConfigMap, Namespace: c.Namespace, Labels: map[string]string{"app": cleanup.App, names.ClusterLabel: c.Namespace},
			OwnerReferences: []metav1.OwnerReference{c.Owner},
		},
		Data: data,
	}
}

// remainingPod is a daemon pod that may still be running.
type remainingPod struct {
	name    string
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
// has skipped.
func remainingPods(l *Deletion, all, left cleanup.Hosts) []remainingPod {
	ready := map[string]bool{}
	off := map[string]bool{}
	for i := range l.Nodes {
		n := &l.Nodes[i]
		host := cmp.Or(n.Labels[corev1.LabelHostname], n.Name)
		_, known := all[host]
		_, wanted := left[host]
		off[n.Name] = known && !wanted
		for _, c := range n.Status.Conditions {
			ready[n.Name] = ready[n.Name] || (c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue)
		}
	}
	var found []remainingPod
	for i := range l.Daemons {
		p := &l.Daemons[i]
		pod := remainingPod{name: p.Name, gateway: isGateway(p)}
		switch node := p.Spec.NodeName; {
		case off[node]:
			continue
		case node != "" && !ready[node]:
			pod.obstacle = "node " + node + " is not ready"
		case kube.Skipped(p):
			pod.obstacle = "has label " + names.DoNotReconcileLabel
		}
		found = append(found, pod)
	}
	slices.SortFunc(found, func(a, b remainingPod) int { return cmp.Compare(a.name, b.name) })
	return found
}

// stop deletes the workloads and waits for their pods. It also deletes cleanup Jobs, because a
// host cleaned while a daemon was running must be cleaned again.
func stop(l *Deletion, running []remainingPod) kit.Plan {
	message := "the daemons of the cluster are being stopped"
	stuck := slices.ContainsFunc(running, func(p remainingPod) bool { return p.obstacle != "" })
	var hints []string
	if stuck {
		hints = append(hints, "bring the node back, force-delete its pods once the machine is confirmed off, or list the host in the annotation "+
			names.SkipCleanupAnnotation+" of this object")
	}
	var fenced []string
	for _, w := range l.Workloads {
		if kube.Skipped(w) && !fencedByUs(w) {
			fenced = append(fenced, kit.Name(w)+" (has label "+names.DoNotReconcileLabel+")")
		}
	}
	if len(fenced) > 0 {
		stuck = true
		hints = append(hints, "remove the label "+names.DoNotReconcileLabel)
	}
	var remaining []string
	for _, pod := range running {
		remaining = append(remaining, pod.String())
	}
	remaining = append(remaining, fenced...)
	if len(remaining) > 0 {
		message += "; remaining: " + kit.Few(remaining)
	}
	p := blocked("StoppingDaemons", message, strings.Join(hints, "; "), 2*time.Second, stuck)
	for _, name := range slices.Sorted(maps.Keys(l.Jobs)) {
		p.Delete = append(p.Delete, jobs.Ref(l.Jobs[name]))
	}
	// Without mons and OSDs, a gateway cannot shut down and uses up its grace period of two minutes.
	gatewaysFirst := !stuck && slices.ContainsFunc(running, func(p remainingPod) bool { return p.gateway })
	for _, w := range l.Workloads {
		if w.GetDeletionTimestamp() == nil && (!gatewaysFirst || isGateway(w)) {
			p.Do = append(p.Do, confirmed(kit.Delete{Object: w, IgnoreSkipLabel: fencedByUs(w)}))
		}
	}
	return p
}

func isGateway(obj client.Object) bool { return obj.GetLabels()["app"] == "rook-ceph-rgw" }

// fencedByUs reports whether an OSD replacement, not the user, set the do-not-reconcile label.
// Deleting the cluster ends the replacement.
func fencedByUs(w kit.Object) bool {
	_, ok := w.(*appsv1.Deployment)
	return ok && osdspec.Replacing(w.GetAnnotations())
}

// clean runs a Job on each host and finishes the deletion when all have succeeded.
func clean(cl *cephv1.CephCluster, observed Observed, hosts cleanup.Hosts) kit.Plan {
	l := observed.Deletion
	p := kit.Plan{}
	there := map[string]bool{}
	for i := range l.Nodes {
		there[cmp.Or(l.Nodes[i].Labels[corev1.LabelHostname], l.Nodes[i].Name)] = true
	}
	var busy, failing, done []string
	wanted := map[string]bool{}
	for _, name := range hosts.Names() {
		h := hosts[name]
		there[name] = there[name] || h.Volumes != nil
		want, err := cleanup.Job(observed.Cluster, h, cleanup.Request(observed.Cluster, h, cl.Spec.CleanupPolicy.SanitizeDisks), &cl.Spec)
		if err != nil {
			return kit.Plan{Err: fmt.Errorf("building the cleanup Job of host %s: %w", name, err)}
		}
		wanted[want.Name] = true
		job := l.Jobs[want.Name]
		switch state, why := cleanup.Progress(want, job, l.Pods, observed.Now); state {
		case cleanup.Done:
			done = append(done, name+": "+cmp.Or(why, "cleaned"))
		case cleanup.Failing:
			failing = append(failing, name+": "+why)
		case cleanup.Running:
			if !there[name] {
				failing = append(failing, name+": there is no node of this name any more")
				break
			}
			busy = append(busy, strings.TrimSuffix(name+": "+why, ": "))
		case cleanup.Stale:
			p.Delete = append(p.Delete, jobs.Ref(job))
			busy = append(busy, name+": "+why)
		case cleanup.Missing:
			if !there[name] {
				failing = append(failing, name+": there is no node of this name")
				break
			}
			p.Do = append(p.Do, confirmed(kit.Create{Object: want}))
			busy = append(busy, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.Jobs)) {
		if !wanted[name] {
			p.Delete = append(p.Delete, jobs.Ref(l.Jobs[name]))
		}
	}
	if len(busy)+len(failing) == 0 {
		end := finishDeletion(cl, observed)
		pvcs := disposableVolumes(l.Sets, hosts)
		if keys := keysToDelete(l, pvcs); len(keys) > 0 {
			end = blocked("DeletingKeys", "the encryption keys are being deleted: "+kit.Few(keys),
				"see status.components.encryption; to leave a key behind, remove the annotation "+
					names.DiscardKeyAnnotation+" from its Secret", 2*time.Second, false)
			done = nil
		}
		var deletions []kit.Action
		for _, pvc := range pvcs {
			deletions = append(deletions, confirmed(osdkey.DeletePVC(pvc)))
		}
		end.Do = append(deletions, end.Do...)
		end.Delete = append(end.Delete, p.Delete...)
		if len(done) > 0 {
			end.Events = []kit.Event{{Reason: "HostsCleaned", Message: strings.Join(done, "; ")}}
		}
		return end
	}
	w := waiting(busy, failing, len(hosts))
	w.Delete = p.Delete
	w.Do = p.Do
	return w
}

// waiting returns a plan that reports cleanup progress, failures first.
func waiting(busy, failing []string, hosts int) kit.Plan {
	if len(failing) == 0 {
		return blocked("CleaningHosts", fmt.Sprintf("%d of %d hosts are being cleaned: %s", len(busy), hosts, kit.Few(busy)), "", blockedRequeue, false)
	}
	message := fmt.Sprintf("%d of %d hosts could not be cleaned: %s", len(failing), hosts, strings.Join(failing, "; "))
	if len(busy) > 0 {
		message += fmt.Sprintf("; %d are being cleaned: %s", len(busy), kit.Few(busy))
	}
	return blocked("HostCleanupFailed", message, "cleanup will be retried; to skip a permanently lost host, list it in the annotation "+
		names.SkipCleanupAnnotation+" of this object, which leaves its data in place",
		blockedRequeue, true)
}

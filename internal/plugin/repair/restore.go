package repair

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

const (
	// savedPrefix begins the name of the ConfigMap that holds a restoration.
	savedPrefix = "restoring-"
	// savedKey is the key of the restoration's JSON in its ConfigMap.
	savedKey = "restoration"
	// restoring is the value of names.DoNotReconcileLabel on the resource that is being restored.
	restoring = "restoring"
)

// restoration recreates a resource, since Kubernetes cannot cancel a deletion.
type restoration struct {
	// Old is the resource that is being deleted.
	Old *unstructured.Unstructured `json:"object"`
	// Owned holds the flags controller and blockOwnerDeletion of its dependents, by kind and name.
	Owned map[string][2]bool `json:"owned"`

	p *plugin.Plugin
	// saved is the ConfigMap that holds the restoration. It is nil until the restoration has begun.
	saved *corev1.ConfigMap
}

// findRestorations returns, by name, the unfinished restorations of a kind, and a new one for each other object that is
// being deleted.
func findRestorations(ctx context.Context, p *plugin.Plugin, namespace string, kind schema.GroupVersionKind) (map[string]*restoration, error) {
	objects, err := p.Objects(ctx, namespace, kind)
	if err != nil {
		return nil, err
	}
	var saved corev1.ConfigMapList
	if err := p.Client.List(ctx, &saved, client.InNamespace(namespace), client.MatchingLabels{names.RestoringLabel: kind.Kind}); err != nil {
		return nil, err
	}
	found := map[string]*restoration{}
	for _, o := range objects {
		if o.GetDeletionTimestamp() != nil {
			found[o.GetName()] = &restoration{p: p, Old: o, Owned: map[string][2]bool{}}
		}
	}
	for _, cm := range saved.Items {
		if !strings.HasPrefix(cm.Name, savedPrefix) {
			continue // a label proves nothing, because nodes write ConfigMaps too
		}
		r := &restoration{p: p, saved: &cm}
		decoded := json.Unmarshal([]byte(cm.Data[savedKey]), r) == nil && r.Old != nil
		if !decoded || r.Old.GroupVersionKind() != kind || r.Old.GetNamespace() != namespace {
			return nil, fmt.Errorf("the ConfigMap %s does not hold a %s of its namespace", cm.Name, kind.Kind)
		}
		if again := found[r.Old.GetName()]; again != nil && again.Old.GetUID() != r.Old.GetUID() {
			return nil, fmt.Errorf("the ConfigMap %s is left from an earlier restoration: save a copy, and delete it", cm.Name)
		}
		found[r.Old.GetName()] = r
	}
	return found, nil
}

// RestoreDeleted replaces a resource that is being deleted with a copy that has its status and owns what
// it owned. name may be "" if only one is being deleted.
func RestoreDeleted(ctx context.Context, p *plugin.Plugin, w plugin.Target, resource, name, confirm string) (none plugin.Outcome, _ error) {
	kind, err := p.CephKind(resource)
	if err != nil {
		return none, err
	}
	namespace, err := p.Namespace(ctx, w)
	if err != nil {
		return none, err
	}
	found, err := findRestorations(ctx, p, namespace, kind)
	if err != nil {
		return none, err
	}
	candidates := sets.List(sets.KeySet(found))
	if name == "" && len(candidates) > 1 {
		return none, fmt.Errorf("several are being deleted; name one of %s", kit.Few(candidates))
	}
	if name == "" && len(candidates) == 1 {
		name = candidates[0]
	}
	r := found[name]
	if r == nil {
		return none, fmt.Errorf("no %s is being deleted in namespace %s", strings.TrimSpace(kind.Kind+" "+name), namespace)
	}
	if r.saved == nil {
		if err := r.begin(ctx, confirm); err != nil {
			return none, err
		}
	}
	for _, step := range []func(context.Context) error{r.holdDeletions, r.removeOld, r.createNew, r.resumeDeletions} {
		if err := step(ctx); err != nil {
			return none, fmt.Errorf("%w; a copy is in ConfigMap %s: run this command again with -n %s", err, r.saved.Name, namespace)
		}
	}
	done := plugin.Done("%s is restored.", describe(r.Old))
	if kind.Kind == "CephObjectStoreAccount" {
		done.Notes = []string{"The account gets a new root user, which is named after the resource's UID. The old one remains."}
	}
	return done, p.Client.Delete(ctx, r.saved)
}

// listPossibleDependents lists the namespace's objects of all kinds on which the operator sets owner references.
func (r *restoration) listPossibleDependents(ctx context.Context) ([]*unstructured.Unstructured, error) {
	kinds := slices.DeleteFunc(plugin.OwnKinds(r.p.Client.Scheme()), func(k schema.GroupVersionKind) bool { return k.Group == "objectbucket.io" })
	for group, names := range map[string]string{
		"": "ConfigMap Secret Service PersistentVolumeClaim", "apps": "Deployment DaemonSet", "batch": "Job CronJob",
		"policy": "PodDisruptionBudget", "discovery.k8s.io": "EndpointSlice",
	} {
		for name := range strings.FieldsSeq(names) {
			kinds = append(kinds, schema.GroupVersionKind{Group: group, Version: "v1", Kind: name})
		}
	}
	return r.p.Objects(ctx, r.Old.GetNamespace(), kinds...)
}

func (r *restoration) refersToOld(ref metav1.OwnerReference) bool { return ref.UID == r.Old.GetUID() }

// alsoDeleted reports whether o is another Ceph resource that is being deleted.
func (r *restoration) alsoDeleted(o *unstructured.Unstructured) bool {
	return o.GetDeletionTimestamp() != nil && o.GetUID() != r.Old.GetUID() && o.GroupVersionKind().Group == r.Old.GroupVersionKind().Group
}

// checkAndRecordDependents fails unless the resource can be restored, and records its dependents.
func (r *restoration) checkAndRecordDependents(ctx context.Context) error {
	all, err := r.listPossibleDependents(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(o *unstructured.Unstructured) bool { return o.GetUID() == r.Old.GetUID() })
	if i < 0 {
		return fmt.Errorf("the deletion of %s has finished, so it cannot be restored", describe(r.Old))
	}
	r.Old = all[i]
	namespace := r.Old.GetNamespace()
	resource := plugin.Resource(r.Old.GroupVersionKind()).String()
	permissions := []string{"get,create,patch,delete " + resource, "update " + resource + "/status", "create,delete configmaps"}
	for _, o := range all {
		if err := r.checkClusterMember(o); err != nil {
			return err
		}
		if i := slices.IndexFunc(o.GetOwnerReferences(), r.refersToOld); i >= 0 {
			ref := o.GetOwnerReferences()[i]
			r.Owned[describe(o)] = [2]bool{ptr.Deref(ref.Controller, false), ptr.Deref(ref.BlockOwnerDeletion, false)}
		}
		if _, owned := r.Owned[describe(o)]; owned || r.alsoDeleted(o) {
			permissions = append(permissions, "get,patch "+plugin.Resource(o.GroupVersionKind()).String())
		}
	}
	if err := r.p.Require(ctx, namespace, slices.Compact(permissions)...); err != nil {
		return err
	}
	if err := r.p.Client.Create(ctx, r.successor(), client.DryRunAll); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("%s could not be created again: %w", describe(r.Old), err)
	}
	return nil
}

// checkClusterMember fails if the resource to restore is a CephCluster, and an object of its namespace rules that out.
func (r *restoration) checkClusterMember(o *unstructured.Unstructured) error {
	if r.Old.GetKind() != clusterKind || o.GetKind() == clusterKind {
		return nil
	}
	if describe(o) == "ConfigMap "+identity.CleanupConfigMap {
		return errors.New("the cluster's disks may already be wiped; to stop that, remove spec.cleanupPolicy.confirmation")
	}
	if r.alsoDeleted(o) {
		// The operator would release o during the moment in which no CephCluster exists.
		return fmt.Errorf("%s is also being deleted: restore it first", describe(o))
	}
	return nil
}

// begin saves the resource once its restoration is checked and confirmed.
func (r *restoration) begin(ctx context.Context, confirm string) error {
	if err := r.checkAndRecordDependents(ctx); err != nil {
		return err
	}
	namespace := r.Old.GetNamespace()
	what := describe(r.Old) + " in namespace " + namespace + " will be replaced by a copy that is not being deleted"
	if err := r.p.Confirm(what, ConfirmRestoreDeleted, confirm); err != nil {
		return err
	}
	if confirm == "" { // the deletion went on during the prompt
		if err := r.checkAndRecordDependents(ctx); err != nil {
			return err
		}
	}
	r.Old.SetManagedFields(nil)
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	r.saved = &corev1.ConfigMap{Data: map[string]string{savedKey: string(text)}, ObjectMeta: metav1.ObjectMeta{
		Namespace: namespace, Name: names.Fit(savedPrefix+"%s", strings.ToLower(r.Old.GetKind())+"-"+r.Old.GetName(), 253),
		Labels: map[string]string{names.RestoringLabel: r.Old.GetKind()},
	}}
	return r.p.Client.Create(ctx, r.saved)
}

// holdValue is the value of names.DoNotReconcileLabel on the resources that wait for this restoration.
func (r *restoration) holdValue() string { return restoring + "-" + string(r.Old.GetUID()) }

// holdDeletions pauses the namespace's other deletions. The restored resource will be absent for a moment, and it may be
// all that blocks the deletion of its cluster, filesystem or object store.
func (r *restoration) holdDeletions(ctx context.Context) error {
	return r.relabel(ctx, func(o *unstructured.Unstructured) bool { return r.alsoDeleted(o) && !kube.Skipped(o) },
		func(l labels.Set) { l[names.DoNotReconcileLabel] = r.holdValue() })
}

func (r *restoration) resumeDeletions(ctx context.Context) error {
	onHold := func(o *unstructured.Unstructured) bool {
		return o.GetLabels()[names.DoNotReconcileLabel] == r.holdValue()
	}
	return r.relabel(ctx, onHold, func(l labels.Set) { delete(l, names.DoNotReconcileLabel) })
}

// relabel changes the labels of the matching Ceph resources.
func (r *restoration) relabel(ctx context.Context, match func(*unstructured.Unstructured) bool, change func(labels.Set)) error {
	all, err := r.p.Objects(ctx, r.Old.GetNamespace(), r.p.CephKinds()...)
	if err != nil {
		return err
	}
	return cli.Each(all, func(o *unstructured.Unstructured) error {
		if !match(o) {
			return nil
		}
		return client.IgnoreNotFound(cli.Edit(ctx, r.p.Client, o, func(o *unstructured.Unstructured) error {
			l := labels.Merge(o.GetLabels(), nil)
			change(l)
			o.SetLabels(l)
			return nil
		}))
	})
}

func pause(o *unstructured.Unstructured) error {
	o.SetLabels(labels.Merge(o.GetLabels(), labels.Set{names.DoNotReconcileLabel: restoring}))
	return nil
}

// successor returns the resource to create. It is paused until createNew has copied the status, which records what
// the resource owns in Ceph.
func (r *restoration) successor() *unstructured.Unstructured {
	o := r.Old.DeepCopy()
	for _, field := range []string{
		"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "managedFields",
	} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(o.Object, "spec", "cleanupPolicy", "confirmation")
	unstructured.RemoveNestedField(o.Object, "metadata", "annotations", names.ForceDeletionAnnotation)
	unstructured.RemoveNestedField(o.Object, "status", "observedGeneration")
	unstructured.RemoveNestedField(o.Object, "status", "components") // they are about generations of the deleted object
	if conditions, ok, _ := unstructured.NestedSlice(o.Object, "status", "conditions"); ok {
		_ = unstructured.SetNestedSlice(o.Object, slices.DeleteFunc(conditions, func(c any) bool { // the path exists
			fields, _ := c.(map[string]any)
			if fields["observedGeneration"] != nil {
				fields["observedGeneration"] = int64(1) // the operator would not rewrite a missing one
			}
			return strings.Contains(fmt.Sprint(fields["type"]), "Delet")
		}), "status", "conditions")
	}
	o.SetFinalizers(slices.DeleteFunc(o.GetFinalizers(), func(f string) bool {
		return f == metav1.FinalizerOrphanDependents || f == metav1.FinalizerDeleteDependents
	}))
	_ = pause(o)
	return o
}

// removeOld completes the deletion of the old resource, but keeps its dependents: the finalizer "orphan" has the
// garbage collector detach them first, whatever their kind.
func (r *restoration) removeOld(ctx context.Context) error {
	return r.p.Await(ctx, func(ctx context.Context) (string, error) {
		o := r.Old.DeepCopy()
		if err := r.p.Client.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
			return "", client.IgnoreNotFound(err)
		}
		if o.GetUID() != r.Old.GetUID() {
			return "", nil // the successor already exists
		}
		const what = "Kubernetes to detach the dependents"
		if o.GetLabels()[names.DoNotReconcileLabel] != restoring {
			return what, cli.Edit(ctx, r.p.Client, o, pause)
		}
		err := r.p.Client.Delete(ctx, o, client.PropagationPolicy(metav1.DeletePropagationOrphan), client.Preconditions{UID: new(o.GetUID())})
		if err != nil {
			return what, client.IgnoreNotFound(err)
		}
		return what, client.IgnoreNotFound(r.removeFinalizersIfDetached(ctx, o))
	})
}

// removeFinalizersIfDetached removes all finalizers but "orphan" from the old resource, once no dependent refers to it.
func (r *restoration) removeFinalizersIfDetached(ctx context.Context, old *unstructured.Unstructured) error {
	return cli.Edit(ctx, r.p.Client, old, func(o *unstructured.Unstructured) error {
		all, err := r.listPossibleDependents(ctx)
		if err != nil {
			return err
		}
		attached := slices.ContainsFunc(all, func(d *unstructured.Unstructured) bool {
			return slices.ContainsFunc(d.GetOwnerReferences(), r.refersToOld)
		})
		if !attached && o.GetUID() == r.Old.GetUID() {
			o.SetFinalizers(slices.DeleteFunc(o.GetFinalizers(), func(f string) bool { return f != metav1.FinalizerOrphanDependents }))
		}
		return nil
	})
}

// createNew creates the successor, gives it the old status and dependents, and then unpauses it.
func (r *restoration) createNew(ctx context.Context) error {
	c := r.p.Client
	o := r.successor()
	status := o.Object["status"]
	if err := c.Create(ctx, r.successor()); client.IgnoreAlreadyExists(err) != nil {
		return err
	}
	if err := c.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
		return err
	}
	o.Object["status"] = status
	// Without the label, this step has already run or a GitOps tool has created the resource first.
	if status != nil && o.GetLabels()[names.DoNotReconcileLabel] == restoring {
		if err := c.Status().Update(ctx, o); err != nil {
			return err
		}
	}
	all, err := r.listPossibleDependents(ctx)
	if err != nil {
		return err
	}
	if err := cli.Each(all, func(dependent *unstructured.Unstructured) error { return r.reattach(ctx, dependent, o) }); err != nil {
		return err
	}
	return cli.Edit(ctx, c, o, func(o *unstructured.Unstructured) error {
		o.SetLabels(r.Old.GetLabels())
		return nil
	})
}

// reattach makes owner the owner of an object that the old resource owned. It leaves any other object alone.
func (r *restoration) reattach(ctx context.Context, dependent, owner *unstructured.Unstructured) error {
	flags, owned := r.Owned[describe(dependent)]
	if !owned {
		return nil
	}
	ref := metav1.OwnerReference{
		APIVersion: owner.GetAPIVersion(), Kind: owner.GetKind(), Name: owner.GetName(), UID: owner.GetUID(),
		Controller: &flags[0], BlockOwnerDeletion: &flags[1],
	}
	return client.IgnoreNotFound(cli.Edit(ctx, r.p.Client, dependent, func(d *unstructured.Unstructured) error {
		others := slices.DeleteFunc(d.GetOwnerReferences(), func(o metav1.OwnerReference) bool { return r.refersToOld(o) || o.UID == ref.UID })
		d.SetOwnerReferences(append(others, ref))
		// A record, such as a zone's, is valid only for the owner whose UID it holds.
		if text, _, _ := unstructured.NestedString(d.Object, "data", record.DataKey); text != "" && d.GetKind() == "ConfigMap" {
			text = strings.ReplaceAll(text, strconv.Quote(string(r.Old.GetUID())), strconv.Quote(string(ref.UID)))
			return unstructured.SetNestedField(d.Object, text, "data", record.DataKey)
		}
		return nil
	}))
}

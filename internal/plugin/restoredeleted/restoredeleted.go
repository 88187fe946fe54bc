// Package restoredeleted implements "kubectl castellan restore-deleted". Running an interrupted command again continues it.
package restoredeleted

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

// Confirmation is the word that Rook's plugin also asks for.
const Confirmation = "yes"

const clusterKind = "CephCluster"

const (
	claimKind  = "ObjectBucketClaim"
	bucketKind = "ObjectBucket"
	crdKind    = "CustomResourceDefinition"
)

type resource = unstructured.Unstructured

// undo is one run of restore-deleted. Kubernetes cannot cancel a deletion, so each resource is saved, removed without its
// dependents, and created again. All of them take each step together, while the operator leaves them alone, so that none
// acts on the absence of another.
type undo struct {
	p *plugin.Plugin
	// namespace is the one that the command was given. It need not have a CephCluster.
	namespace string
	// restorations are the resources to restore, in the order in which they are created.
	restorations []*restoration
	// alreadyGone are the resources whose deletion finished before they could be saved, so that they cannot be restored.
	alreadyGone []*restoration
}

// Run replaces resources that are being deleted with copies that have their status, their dependents and
// their field managers. If kindName is "", it takes all those of the cluster. Otherwise it takes one, and name may be "" if only
// one of that kind is being deleted.
func Run(ctx context.Context, p *plugin.Plugin, target plugin.Target, kindName, name, confirm string) (none plugin.Outcome, _ error) {
	var kind schema.GroupVersionKind
	if kindName != "" {
		var err error
		kind, err = p.OwnKind(kindName)
		if err != nil {
			return none, err
		}
	}

	namespace, err := p.Namespace(ctx, target)
	if err != nil {
		return none, err
	}

	u := &undo{p: p, namespace: namespace}
	stillDeleted, err := u.choose(ctx, kind.Kind, name)
	if err != nil {
		return none, err
	}
	if err := u.begin(ctx, confirm); err != nil {
		return none, err
	}

	for _, step := range []func(context.Context) error{u.pause, u.removeOld, u.createNew, u.reattach, u.resume, u.forget} {
		if err := step(ctx); err != nil {
			return none, fmt.Errorf("%w; the resources are saved in namespace %s: run this command again with -n %s", err, savedNamespace, namespace)
		}
	}
	return u.outcome(stillDeleted), nil
}

// outcome reports the restored resources. stillDeleted are those whose deletion goes on.
func (u *undo) outcome(stillDeleted []*restoration) plugin.Outcome {
	var lines, notes []string
	for _, r := range u.restorations {
		lines = append(lines, u.describe(r.Old)+" is restored.")
		if r.Old.GetKind() == "CephObjectStoreAccount" {
			notes = append(notes, u.describe(r.Old)+" gets a new root user, which is named after the resource's UID. The old one remains.")
		}
	}
	if len(u.alreadyGone) > 0 {
		notes = append(notes, "Not restored: "+u.describeAlreadyGone()+".")
	}
	if len(stillDeleted) > 0 {
		notes = append(notes, "Still being deleted: "+kit.Few(u.describeAll(stillDeleted))+".")
	}

	done := plugin.Done("%s", strings.Join(lines, "\n"))
	done.Notes = notes
	return done
}

func (u *undo) describeAlreadyGone() string {
	return "the deletion of " + kit.Few(u.describeAll(u.alreadyGone)) + " has finished"
}

// describe names a resource, with its namespace if that is not the command's.
func (u *undo) describe(obj *resource) string {
	if obj.GetNamespace() == u.namespace {
		return describe(obj)
	}
	return kit.Name(obj)
}

func (u *undo) describeAll(restorations []*restoration) (names []string) {
	for _, r := range restorations {
		names = append(names, u.describe(r.Old))
	}
	return names
}

// choose sets u.restorations, and returns the resources whose deletion it lets go on. kind and name are the command's
// arguments, and may be "". The resources of an interrupted run are always included, because they stay paused or absent
// until a run finishes them.
func (u *undo) choose(ctx context.Context, kind, name string) (stillDeleted []*restoration, _ error) {
	unfinished, err := u.readSaved(ctx)
	if err != nil {
		return nil, err
	}
	deleted, err := u.readDeleted(ctx, unfinished)
	if err != nil {
		return nil, err
	}

	chosen := slices.Concat(unfinished, deleted)
	if kind != "" {
		chosen, err = u.chooseOne(chosen, kind, name)
		if err != nil {
			return nil, err
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no resource is being deleted in namespace %s", u.namespace)
	}

	u.restorations = unfinished
	losingCRD := deletedKinds(chosen)
	for _, r := range deleted {
		// A tenant's resource may be impossible to create again, as in a namespace that is being deleted. It is then left out, so
		// that it does not fail the command. A resource that the user named, that is in the command's namespace or whose CRD
		// is being deleted is never left out.
		required := kind != "" || r.Old.GetNamespace() == u.namespace || losingCRD.Has(r.Old.GetKind())
		if slices.Contains(chosen, r) && (required || recreate.DryRun(ctx, u.p.Client, u.successor(r)) == nil) {
			u.restorations = append(u.restorations, r)
		} else {
			stillDeleted = append(stillDeleted, r)
		}
	}

	// A CRD comes before its objects, an ObjectBucket before its claim, and a CephCluster before what lives in it.
	// The sort is by descending index in this list, so CRDs come first, and the kinds that it lacks come last.
	byRisingPriority := []string{clusterKind, bucketKind, crdKind}
	slices.SortStableFunc(u.restorations, func(a, b *restoration) int {
		return cmp.Compare(slices.Index(byRisingPriority, b.Old.GetKind()), slices.Index(byRisingPriority, a.Old.GetKind()))
	})
	return stillDeleted, nil
}

// chooseOne returns the one candidate with a kind and a name. The name may be "", or have a namespace.
func (u *undo) chooseOne(candidates []*restoration, kind, name string) ([]*restoration, error) {
	matching := slices.DeleteFunc(slices.Clone(candidates), func(r *restoration) bool {
		hasName := name == "" || name == r.Old.GetName() || name == r.Old.GetNamespace()+"/"+r.Old.GetName()
		return r.Old.GetKind() != kind || !hasName
	})

	switch {
	case len(matching) == 0:
		return nil, fmt.Errorf("no %s is being deleted in namespace %s", strings.TrimSpace(kind+" "+name), u.namespace)
	case len(matching) > 1:
		return nil, fmt.Errorf("several are being deleted; name one of %s, or give no arguments to restore all", kit.Few(u.describeAll(matching)))
	case deletedKinds(candidates).Has(kind):
		return nil, fmt.Errorf("the CRD of %s is being deleted, which concerns all its objects: run this command without arguments", kind)
	}
	return matching, nil
}

// deletedKinds returns the kinds whose CRDs are among the restorations.
func deletedKinds(restorations []*restoration) sets.Set[string] {
	kinds := sets.New[string]()
	for _, r := range restorations {
		if r.Old.GetKind() == crdKind {
			kinds.Insert(fieldpath.String(r.Old, "spec", "names", "kind"))
		}
	}
	return kinds
}

// readDeleted returns a new restoration for each resource that is being deleted, and that is not among the unfinished ones.
func (u *undo) readDeleted(ctx context.Context, unfinished []*restoration) (deleted []*restoration, _ error) {
	all, err := u.readResources(ctx)
	if err != nil {
		return nil, err
	}

	for _, obj := range all {
		// An object whose CRD is being deleted counts even without a deletion timestamp. The API server works on five such CRDs
		// at a time, and waits a minute for each, so it may not have reached this object yet.
		if obj.GetDeletionTimestamp() == nil && !losesCRD(obj, all) {
			continue
		}

		i := slices.IndexFunc(unfinished, func(r *restoration) bool { return kit.Name(r.Old) == kit.Name(obj) })
		switch {
		case i < 0:
			deleted = append(deleted, &restoration{Old: obj})
		case unfinished[i].Old.GetUID() != obj.GetUID():
			return nil, fmt.Errorf("%s is left from an earlier restoration: save a copy, and delete it", kit.Name(unfinished[i].saved))
		}
	}
	return deleted, nil
}

// readResources returns the resources that the command concerns, whether or not they are being deleted. Besides those of
// the cluster, that is each CRD that is being deleted, with all its objects.
func (u *undo) readResources(ctx context.Context) ([]*resource, error) {
	all, err := u.listEverywhere(ctx, plugin.OwnKinds(u.p.Client.Scheme()))
	if err != nil {
		return nil, err
	}
	crds, err := u.p.Objects(ctx, "", schema.FromAPIVersionAndKind("apiextensions.k8s.io/v1", crdKind))
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, err
	}

	crds = slices.DeleteFunc(crds, func(crd *resource) bool {
		return crd.GetDeletionTimestamp() == nil || !plugin.IsOwnGroup(fieldpath.String(crd, "spec", "group"))
	})
	ofCluster := u.ofCluster(all)
	all = slices.DeleteFunc(all, func(obj *resource) bool { return !ofCluster(obj) && !losesCRD(obj, crds) })
	return append(all, crds...), nil
}

// losesCRD reports whether the CRD of obj is among the resources, which hold only CRDs that are being deleted.
func losesCRD(obj *resource, resources []*resource) bool {
	name := plugin.Resource(obj.GroupVersionKind()).String()
	return slices.ContainsFunc(resources, func(other *resource) bool { return other.GetKind() == crdKind && other.GetName() == name })
}

// ofCluster returns a function that reports whether a resource is in the command's namespace, or uses the cluster there from
// elsewhere, as a tenant's bucket claim does. The argument all must have the resources of all namespaces.
func (u *undo) ofCluster(all []*resource) func(*resource) bool {
	hasCluster := false
	claims := sets.New[string]() // those whose buckets are in the cluster
	for _, obj := range all {
		hasCluster = hasCluster || (obj.GetKind() == clusterKind && obj.GetNamespace() == u.namespace)
		if obj.GetKind() == bucketKind && clusterNamespaceOf(obj) == u.namespace {
			claims.Insert(claimOf(obj))
		}
	}

	return func(obj *resource) bool {
		isCSI := obj.GroupVersionKind().Group == csiv1.SchemeGroupVersion.Group // the drivers serve every cluster
		namesCluster := obj.GetNamespace() == u.namespace || clusterNamespaceOf(obj) == u.namespace
		return namesCluster || claims.Has(kit.Name(obj)) || (isCSI && hasCluster)
	}
}

// listEverywhere lists the kinds in all namespaces or, for a user who may not, in the command's.
func (u *undo) listEverywhere(ctx context.Context, kinds []schema.GroupVersionKind) ([]*resource, error) {
	all, err := u.p.Objects(ctx, "", kinds...)
	if !apierrors.IsForbidden(err) {
		return all, err
	}
	return u.p.Objects(ctx, u.namespace, slices.DeleteFunc(kinds, func(k schema.GroupVersionKind) bool { return k.Kind == bucketKind })...)
}

// clusterNamespaceOf returns the namespace of the cluster that a resource names from outside, or "".
func clusterNamespaceOf(obj *resource) string {
	if obj.GroupVersionKind().Group == bucketv1alpha1.SchemeGroupVersion.Group {
		return fieldpath.String(obj, "spec", "additionalState", bucketnames.StateStoreNamespace)
	}
	return cmp.Or(fieldpath.String(obj, "spec", "clusterNamespace"), fieldpath.String(obj, "spec", "objectStoreNamespace"))
}

// claimOf returns the claim of an ObjectBucket as kit.Name does.
func claimOf(ob *resource) string {
	return claimKind + " " + fieldpath.String(ob, "spec", "claimRef", "namespace") + "/" + fieldpath.String(ob, "spec", "claimRef", "name")
}

// begin checks, confirms and saves the restorations that no earlier run has saved. confirm is the value of --confirm.
func (u *undo) begin(ctx context.Context, confirm string) error {
	unsaved, err := u.prepare(ctx)
	if err != nil || len(unsaved) == 0 {
		return err
	}

	what := fmt.Sprintf("For namespace %s, these resources will be replaced by copies that are not being deleted:\n  %s\n",
		u.namespace, strings.Join(u.describeAll(unsaved), "\n  "))
	if err := u.p.Confirm(what+"Nothing restarts", Confirmation, confirm); err != nil {
		return err
	}

	// Without --confirm there was a prompt, during which the deletions went on.
	if confirm == "" {
		unsaved, err = u.prepare(ctx)
		if err != nil {
			return err
		}
	}

	for _, r := range unsaved {
		if err := u.save(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// prepare reads the unsaved restorations again, records their dependents, and returns them. It fails unless each can be
// finished: the user has the permissions, the API server would accept the copy, and no cleanup of the disks has begun.
func (u *undo) prepare(ctx context.Context) ([]*restoration, error) {
	unsaved, err := u.refresh(ctx)
	if err != nil || len(unsaved) == 0 {
		return nil, err
	}
	dependents, err := u.readPossibleDependents(ctx)
	if err != nil {
		return nil, err
	}

	// permissions has, by namespace, the arguments for Plugin.Require.
	permissions := map[string]sets.Set[string]{savedNamespace: sets.New("create,update,delete configmaps")}
	for _, r := range unsaved {
		namespace := r.Old.GetNamespace()
		wiping := slices.ContainsFunc(dependents[namespace], func(obj *resource) bool { return describe(obj) == "ConfigMap "+identity.CleanupConfigMap })
		if r.Old.GetKind() == clusterKind && wiping {
			return nil, errors.New("the cluster's disks may already be wiped; to stop that, remove spec.cleanupPolicy.confirmation")
		}

		own := plugin.Resource(r.Old.GroupVersionKind()).String()
		needed := sets.New("get,create,patch,delete "+own, "update "+own+"/status")
		for _, dependent := range r.recordDependents(dependents[namespace]) {
			needed.Insert("get,patch " + plugin.Resource(dependent.GroupVersionKind()).String())
		}
		permissions[namespace] = needed.Union(permissions[namespace])
	}

	for namespace, needed := range permissions {
		if err := u.p.Require(ctx, namespace, sets.List(needed)...); err != nil {
			return nil, err
		}
	}

	// A quota or a policy that refuses the copy must show up before the old object is gone. The objects of a CRD that is being
	// deleted cannot be tried, because the API server refuses to create any.
	losingCRD := deletedKinds(u.restorations)
	for _, r := range unsaved {
		if losingCRD.Has(r.Old.GetKind()) {
			continue
		}
		if err := recreate.DryRun(ctx, u.p.Client, u.successor(r)); err != nil {
			return nil, fmt.Errorf("%s could not be created again: %w", u.describe(r.Old), err)
		}
	}
	return unsaved, nil
}

func describe(obj *resource) string { return obj.GetKind() + " " + obj.GetName() }

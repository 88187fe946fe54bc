package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// Retained objects are those that cannot be recreated: the identity, the mon endpoints with their
// node assignments, the mon Services, the PVCs of mons and OSDs, the keys of those PVCs, and the per-node OSD reports.
// They have no owner reference, because Kubernetes would garbage-collect them on foreground deletion, even while
// deletion is blocked, or when the owner is restored from backup with a new UID. They are deleted only together with
// the cluster's data.

// Retain removes CephCluster owner references from a retained object, and adds or removes its
// finalizer according to Protected.
type Retain struct {
	Object    kit.Object
	Protected bool
}

// String implements kit.Action.
func (r Retain) String() string {
	if r.Protected {
		return "protecting " + kit.Name(r.Object)
	}
	return "releasing " + kit.Name(r.Object)
}

// desiredMetadata returns the owners and finalizers that live should have, and whether it already
// has them.
func (r Retain) desiredMetadata(live client.Object) (owners []metav1.OwnerReference, finalizers []string, upToDate bool) {
	owners = slices.DeleteFunc(slices.Clone(live.GetOwnerReferences()), access.IsCluster)
	finalizers = slices.DeleteFunc(slices.Clone(live.GetFinalizers()), func(f string) bool { return f == names.DisasterProtectionFinalizer })
	if r.Protected {
		finalizers = append(finalizers, names.DisasterProtectionFinalizer)
	}

	// Comparing lengths is enough, because owners are only removed and only one finalizer comes or goes.
	upToDate = len(owners) == len(live.GetOwnerReferences()) && len(finalizers) == len(live.GetFinalizers())
	return owners, finalizers, upToDate
}

// isDone reports whether Object, as it was observed, needs no change.
func (r Retain) isDone() bool {
	_, _, upToDate := r.desiredMetadata(r.Object)
	return upToDate
}

func hasProtection(obj client.Object) bool {
	return slices.Contains(obj.GetFinalizers(), names.DisasterProtectionFinalizer)
}

// retain executes Retain against the live object.
func (c *Controller) retain(ctx context.Context, action Retain) error {
	live, err := kube.NewLike(nil, action.Object)
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}

	found, err := kube.Get(ctx, c.Live, client.ObjectKeyFromObject(action.Object), live)
	if err != nil {
		return err
	}
	if !found {
		return nil
	}

	// Kubernetes refuses to add a finalizer to an object that is being deleted.
	if !live.GetDeletionTimestamp().IsZero() && !hasProtection(live) {
		action.Protected = false
	}

	owners, finalizers, upToDate := action.desiredMetadata(live)
	if upToDate {
		return nil
	}

	return kit.Write(ctx, kit.Edit(action.String(), live, func(obj kit.Object) {
		obj.SetOwnerReferences(owners)
		obj.SetFinalizers(finalizers)
		if action.Protected {
			// The label brings the object into the cache, where access.Reader looks first.
			obj.SetLabels(labels.Merge(obj.GetLabels(), labels.Set{names.OwnedLabel: "true"}))
		}
	}))
}

// findObjectToRecreate returns the next step in recreating the identity Secret or the mon endpoints after someone has
// deleted them, or nil. For a cluster that is external, or is being deleted or repaired, it only finishes a recreation
// that has begun.
func (c *Controller) findObjectToRecreate(ctx context.Context, cl *cephv1.CephCluster) (kit.Action, error) {
	var objs []kit.Object
	beingRepaired := cl.Annotations[names.MonRepairAnnotation] != ""
	if cl.DeletionTimestamp == nil && !cl.Spec.IsExternal() && !beingRepaired {
		objs = []kit.Object{
			&corev1.Secret{Namespace: cl.Namespace, Name: identity.Secret},
			&corev1.ConfigMap{Namespace: cl.Namespace, Name: endpoints.ConfigMap},
		}
	}

	for _, obj := range objs {
		if _, err := kube.Get(ctx, c.Cache, client.ObjectKeyFromObject(obj), obj); err != nil {
			return nil, err
		}
	}

	return recreate.Objects{Cache: c.Cache, Live: c.Live, Namespace: cl.Namespace, Controller: "cluster"}.Next(ctx, objs...)
}

// isRetained reports whether obj is a retained object.
func isRetained(obj client.Object) bool {
	switch obj.(type) {
	case *corev1.Secret:
		return obj.GetName() == identity.Secret || isOSDKey(obj)
	case *corev1.ConfigMap:
		isNodeReport := obj.GetLabels()["app"] == osdspec.App && obj.GetLabels()["status"] == "provisioning"
		return obj.GetName() == endpoints.ConfigMap || isNodeReport
	case *corev1.Service, *corev1.PersistentVolumeClaim:
		id := obj.GetLabels()["mon"]
		belongsToMon := id != "" && obj.GetLabels()["app"] == monspec.App && obj.GetName() == monspec.Name(id)
		return isOSDVolume(obj) || belongsToMon
	}
	return false
}

func isOSDKey(obj client.Object) bool { return strings.HasPrefix(obj.GetName(), kms.Prefix) }

func isOSDVolume(obj client.Object) bool { return obj.GetLabels()[names.DeviceSetPVCIDLabel] != "" }

func isMonVolume(obj client.Object) bool {
	return isVolume(obj) && isRetained(obj) && !isOSDVolume(obj)
}

func isVolume(obj client.Object) bool {
	_, isPVC := obj.(*corev1.PersistentVolumeClaim)
	return isPVC
}

// listRetained reads a namespace's retained objects live. The Secret is last.
func (c *Controller) listRetained(ctx context.Context, namespace string) ([]kit.Object, error) {
	var all []kit.Object
	for name, obj := range map[string]kit.Object{identity.Secret: &corev1.Secret{}, endpoints.ConfigMap: &corev1.ConfigMap{}} {
		found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: namespace, Name: name}, obj)
		if err != nil {
			return nil, fmt.Errorf("reading retained objects: %w", err)
		}
		if found {
			all = append(all, obj)
		}
	}

	nodeReports, err := reports.StatusMaps(ctx, c.Live, namespace)
	if err != nil {
		return nil, err
	}
	for _, cm := range nodeReports {
		all = append(all, cm)
	}

	ofMons := []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{"app": monspec.App}}
	services, err := kube.List(ctx, c.Live, &corev1.ServiceList{}, ofMons...)
	if err != nil {
		return nil, fmt.Errorf("listing the mons' Services: %w", err)
	}

	pvcs, err := kube.List(ctx, c.Live, &corev1.PersistentVolumeClaimList{}, client.InNamespace(namespace))
	if err != nil {
		return nil, fmt.Errorf("listing PVCs: %w", err)
	}

	keys, err := kube.List(ctx, c.Live, &corev1.SecretList{}, client.InNamespace(namespace), client.HasLabels{osdkey.PVCLabel})
	if err != nil {
		return nil, fmt.Errorf("listing the keys of encrypted OSDs: %w", err)
	}

	for i := range keys.Items {
		all = append(all, &keys.Items[i])
	}
	for i := range services.Items {
		all = append(all, &services.Items[i])
	}
	for i := range pvcs.Items {
		all = append(all, &pvcs.Items[i])
	}

	all = slices.DeleteFunc(all, func(obj kit.Object) bool { return !isRetained(obj) })
	for _, obj := range all {
		obj.SetResourceVersion("") // removing its finalizer changes the version, which must not make its deletion conflict
	}

	// The identity Secret is handled last, so that it still marks the work as unfinished after an interruption.
	slices.SortFunc(all, func(a, b kit.Object) int {
		return cmp.Or(sortRank(a)-sortRank(b), strings.Compare(kit.Name(a), kit.Name(b)))
	})
	return all, nil
}

// sortRank puts the identity Secret after all other objects.
func sortRank(o kit.Object) int {
	if _, secret := o.(*corev1.Secret); secret && !isOSDKey(o) {
		return 1
	}
	return 0
}

// needsFinalizer reports whether an object carries the finalizer while the CephCluster exists.
func needsFinalizer(o kit.Object) bool {
	return o.GetName() == identity.Secret || o.GetName() == endpoints.ConfigMap || isOSDKey(o)
}

// findStillOwned finds retained objects with owner references from a previous operator. The Secret is
// updated last, so the others only need checking while it has an owner.
func (c *Controller) findStillOwned(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if !slices.Contains(observed.Stored.Owners, cl.UID) {
		return nil
	}

	all, err := c.listRetained(ctx, cl.Namespace)
	if err != nil {
		return err
	}

	for _, o := range all {
		if slices.ContainsFunc(o.GetOwnerReferences(), access.IsCluster) {
			observed.StillOwned = append(observed.StillOwned, Retain{Object: o, Protected: needsFinalizer(o)})
		}
	}
	return nil
}

// observeRetained sets deletion.Retained and deletion.Ran, and returns the identity's fsid, or "" if there is no identity.
// A cluster holds no data only if the identity was generated for this CephCluster and no mon was ever listed.
func (c *Controller) observeRetained(ctx context.Context, cl *cephv1.CephCluster, deletion *Deletion) (fsid string, err error) {
	deletion.Retained, err = c.listRetained(ctx, cl.Namespace)
	if err != nil {
		return "", err
	}

	// The status may have been lost, so any one sign of data is enough. If Ran is wrongly false, the deletion removes the
	// identity of a cluster that has data.
	deletion.Ran = !access.NeverRan(cl)
	for _, obj := range deletion.Retained {
		switch obj := obj.(type) {
		case *corev1.Secret:
			if isOSDKey(obj) {
				continue
			}

			// An identity that was not generated for this CephCluster is that of an earlier cluster, whose data may still exist.
			fsid = strings.TrimSpace(string(obj.Data["fsid"]))
			inherited := obj.Annotations[names.BootstrappedForAnnotation] != string(cl.UID)
			deletion.Ran = deletion.Ran || inherited
		case *corev1.ConfigMap:
			if obj.Name == endpoints.ConfigMap {
				// A list that cannot be parsed may name mons all the same.
				mons, err := endpoints.Parse(obj.Data)
				mayListMons := err != nil || len(mons.Mons) > 0
				deletion.Ran = deletion.Ran || mayListMons
			}
		}
	}

	// This cluster creates the PVC of a mon only after its identity. Any other may hold the store of an earlier cluster,
	// as when only the PVCs of a namespace were restored.
	for _, obj := range deletion.Retained {
		predatesCluster := fsid == "" || obj.GetCreationTimestamp().Time.Before(cl.CreationTimestamp.Time)
		deletion.Ran = deletion.Ran || (isMonVolume(obj) && predatesCluster)
	}

	return fsid, nil
}

// guardsData reports whether an object keeps its finalizer unless the cleanup is confirmed: a protected
// PVC of a mon or OSD, or a Secret with an OSD's key or its ID, without which nothing could open the volume.
func guardsData(o kit.Object) bool {
	if s, ok := o.(*corev1.Secret); ok {
		return len(s.Data[osdkey.KeyField]) > 0
	}
	return isVolume(o) && hasProtection(o)
}

// releaseRetained leaves the retained objects for a later CephCluster to adopt. It removes their finalizers so that
// they do not block namespace deletion, except from those for which guardsData is true. If a PVC is among
// those, everything else that a restore needs keeps its finalizer too.
func releaseRetained(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	var plan kit.Plan
	var retained []string
	volumesProtected := slices.ContainsFunc(observed.Deletion.Retained, func(obj kit.Object) bool { return isVolume(obj) && guardsData(obj) })

	for _, obj := range observed.Deletion.Retained {
		retained = append(retained, kit.Name(obj))

		neededForRestore := volumesProtected && hasProtection(obj)
		release := Retain{Object: obj, Protected: guardsData(obj) || neededForRestore}
		if release.isDone() {
			continue
		}
		// Nothing is lost if the object keeps its finalizer or is not being deleted, so these need no check.
		if release.Protected || obj.GetDeletionTimestamp().IsZero() {
			plan.Do = append(plan.Do, release)
			continue
		}

		// The object is terminating, so removing the finalizer would lose it.
		plan.Do = append(plan.Do, kit.Confirmed{Check: NamespaceTerminating{Object: obj}, Then: release})
		plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionDeletionIsBlocked, cephv1.Problem{
			Reason: reasonRetainedDeleted, Severity: cephv1.Waiting, Message: kit.Name(obj) + " is being deleted, either directly or with its namespace",
		})}
	}

	if len(retained) > 0 {
		plan.Events = append(plan.Events, kit.Event{Reason: "ClusterRetained", Message: fmt.Sprintf(
			"the disks and the mons' stores of the Ceph cluster %s are untouched; retained objects: %s. A new CephCluster in namespace %s will adopt the cluster. "+
				"To destroy it, create one with spec.cleanupPolicy.confirmation: %s and delete that",
			observed.Cluster.FSID, kit.Few(retained), cl.Namespace, cephv1.DeleteDataDirOnHostsConfirmation)})
	}
	return plan
}

const (
	reasonRetainedDeleted = "RetainedObjectDeleted"
	deletedGuide          = "operations/mons.md#the-secret-or-configmap-was-deleted"
)

// NamespaceTerminating checks that a terminating object is being deleted with its namespace.
// Otherwise it was deleted individually, and removing the finalizer would lose it.
type NamespaceTerminating struct{ Object kit.Object }

// String implements kit.Check.
func (n NamespaceTerminating) String() string {
	return kit.Name(n.Object) + " is being deleted with its namespace"
}

// probeNamespace makes a dry-run create, which fails in a terminating namespace.
func probeNamespace(ctx context.Context, name string) error {
	return kit.DryRunCreate(ctx, &corev1.ConfigMap{Namespace: name, GenerateName: "rook-ceph-probe-"})
}

// confirmNamespaceTerminating returns nil if the namespace is being deleted, and otherwise a wait that tells the user
// how to save the object.
func confirmNamespaceTerminating(ctx context.Context, check NamespaceTerminating) (*kit.Wait, error) {
	err := probeNamespace(ctx, check.Object.GetNamespace())
	switch {
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("asking whether namespace %s is being deleted: %w", check.Object.GetNamespace(), err)
	}

	name := kit.Name(check.Object)
	return &kit.Wait{
		Reason: reasonRetainedDeleted, Severity: cephv1.Blocked, For: time.Minute, Subject: name,
		Message: name + " has been deleted, and only its finalizer keeps it; the cluster's data is unusable without it",
		Remedy: advice.Do("back it up and recreate it").Guide(deletedGuide).
			Then("only to destroy all of the cluster's data, set spec.cleanupPolicy.confirmation"),
	}, nil
}

// deleteRetained deletes the retained objects once the data is destroyed, or if there never was
// any. A cluster that never ran may still have found the PVCs and keys of an earlier one.
func deleteRetained(deletion *Deletion) []kit.Action {
	var actions []kit.Action
	for _, obj := range deletion.Retained {
		// A cluster that never ran has wiped nothing, so the OSDs' PVCs and keys that it has found stay protected.
		ofOSD := isOSDVolume(obj) || isOSDKey(obj)
		release := Retain{Object: obj, Protected: !deletion.Ran && ofOSD && guardsData(obj)}
		if !release.isDone() {
			actions = append(actions, release)
		}

		// The PVCs of OSDs are deleted only as disposableVolumes, and their keys only by the encryption controller.
		if !ofOSD {
			actions = append(actions, kit.Delete{Object: obj})
		}
	}
	return actions
}

// disposableVolumes returns the OSDs' PVCs that were wiped or never had a volume. Any other may hold data
// that is not the cluster's. deleteRetained removes the finalizers once they are deleted.
func disposableVolumes(sets deviceset.Inventory, wiped cleanup.Hosts) []*corev1.PersistentVolumeClaim {
	var pvcs []*corev1.PersistentVolumeClaim
	for _, member := range sets.Members {
		for _, pvc := range sets.Remaining(member.OSD) {
			if pvc.DeletionTimestamp != nil {
				continue
			}

			// A PVC that was never bound has no volume, and so no data.
			wasWiped := wiped[member.Volumes.Data].Volumes != nil
			neverBound := pvc.Spec.VolumeName == ""
			if wasWiped || neverBound {
				pvcs = append(pvcs, pvc)
			}
		}
	}

	return pvcs
}

// keysToDelete returns the Secrets of the keys that are discarded, or will be with the given PVCs. The
// encryption controller deletes them, and needs the CephCluster for that.
func keysToDelete(deletion *Deletion, pvcs []*corev1.PersistentVolumeClaim) []string {
	var secretNames []string
	for _, pvc := range pvcs {
		if osdkey.HasKey(pvc) {
			secretNames = append(secretNames, osdkey.SecretName(pvc.Name))
		}
	}

	// Once a PVC is gone, only the annotation on its key's Secret shows that the key is still to be deleted.
	for _, o := range deletion.Retained {
		if isOSDKey(o) && osdkey.Discarded(o) && !slices.Contains(secretNames, o.GetName()) {
			secretNames = append(secretNames, o.GetName())
		}
	}
	return secretNames
}

// Do implements kit.Doer. Retain is this controller's only action of its own.
func (c *Controller) Do(ctx context.Context, _ *cephv1.CephCluster, action kit.Action) error {
	return c.retain(ctx, action.(Retain))
}

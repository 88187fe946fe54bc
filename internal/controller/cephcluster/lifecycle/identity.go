package lifecycle

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
)

// generateIdentity generates the identity for a new cluster. This is not an effect: the identity
// is discarded unless the plan stores it.
func (c *Controller) generateIdentity(observed *Observed, version release.Version) error {
	cipher := identity.AES
	if version.Has(release.AES256K) {
		cipher = identity.AES256K
	}

	id, err := identity.New(cmp.Or(c.Random, rand.Reader), cipher, observed.Now)
	if err != nil {
		return fmt.Errorf("generating the cluster identity: %w", err)
	}
	observed.NewIdentity = &id
	return nil
}

// findEarlierCluster looks for evidence of an earlier cluster, using live reads. A failed read is an error,
// never absence.
func (c *Controller) findEarlierCluster(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	observed.Traces = identity.Evidence{Secret: observed.Stored.Bootstrapped, Endpoints: observed.Stored.HasEndpoints}
	if observed.Stored.Bootstrapped {
		return nil // already bootstrapped
	}

	match := []client.ListOption{client.InNamespace(cl.Namespace), client.MatchingLabels{"app": "rook-ceph-mon"}}
	mons, err := kube.List(ctx, c.Live, &appsv1.DeploymentList{}, match...)
	if err != nil {
		return fmt.Errorf("looking for mons of an earlier cluster: %w", err)
	}
	for _, d := range mons.Items {
		observed.Traces.Mons = append(observed.Traces.Mons, "Deployment "+d.Name)
	}

	pvcs, err := kube.List(ctx, c.Live, &corev1.PersistentVolumeClaimList{}, match...)
	if err != nil {
		return fmt.Errorf("looking for mons of an earlier cluster: %w", err)
	}
	for _, pvc := range pvcs.Items {
		observed.Traces.Mons = append(observed.Traces.Mons, "PersistentVolumeClaim "+pvc.Name)
	}

	if !access.NeverRan(cl) {
		observed.Traces.Ran = "this CephCluster has run with fsid " + cl.Status.CephStatus.FSID
		return nil
	}

	osds, err := kube.List(ctx, c.Live, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": "rook-ceph-osd"})
	if err != nil {
		return fmt.Errorf("looking for OSDs of an earlier cluster: %w", err)
	}
	if len(osds.Items) > 0 {
		observed.Traces.Ran = fmt.Sprintf("%d Deployments of OSDs", len(osds.Items))
	}
	return nil
}

// findEarlierStores reads the search of the nodes for an earlier cluster's mon stores. The search runs before the
// identity is created, and goes on until the new cluster lists its first mon.
func (c *Controller) findEarlierStores(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	mayBootstrap, _ := observed.Traces.CanBootstrap()
	awaitsFirstMon := observed.Stored.BootstrappedFor == cl.UID && len(observed.Stored.List.Mons) == 0 && access.NeverRan(cl)
	if mayBootstrap || awaitsFirstMon {
		observed.Stores, err = earlier.Observe(ctx, c.Cache, cl, observed.Cluster)
	} else {
		observed.Stores, err = earlier.Finished(ctx, c.Cache, cl)
	}
	return err
}

// planIdentity creates the identity once and applies the keyring Secrets derived from it.
func planIdentity(cl *cephv1.CephCluster, observed Observed, version release.Version, plan *kit.Plan) {
	if !observed.Stored.Bootstrapped {
		planBootstrap(cl, observed, version, plan)
		return
	}

	id := observed.Stored.Identity
	if why := identityMismatch(cl, id.FSID); why != "" {
		plan.Await(&kit.Wait{
			Reason: "IdentityMismatch", Severity: cephv1.Blocked, Message: why + "; its keys will not be distributed to the daemons",
			Remedy: advice.Do("restore the correct Secret " + identity.Secret).Guide("reference/rook-tools.md#runbooks"), For: time.Minute,
		})
		return
	}

	monsKeyring := cephx.Opaque(observed.Cluster, identity.MonsKeyring, map[string][]byte{"keyring": []byte(id.MonsKeyringFile())})
	adminKeyring := cephx.Opaque(observed.Cluster, identity.AdminKeyring, map[string][]byte{"keyring": []byte(id.AdminKeyringFile())})
	adminKeyring.Annotations = maps.Clone(observed.Cluster.Metadata)
	plan.Apply = append(plan.Apply, monsKeyring, adminKeyring)

	for _, retain := range observed.StillOwned {
		plan.Do = append(plan.Do, retain)
	}

	*plan = kit.Join(*plan, planMonPVCs(cl, observed))

	var deleted []cephv1.Problem
	if observed.Stored.Deleted {
		deleted = append(deleted, cephv1.Problem{
			Reason:  "HeldByFinalizer",
			Message: "Secret " + identity.Secret + " has been deleted, and a terminating namespace, a quota, a policy or another finalizer prevents its recreation",
			Remedy:  advice.Do("back it up, because the cluster's data is unusable without it").Guide(deletedGuide),
		})
	}
	plan.Conditions = append(plan.Conditions, kit.Reporting(names.ConditionIdentityDeleted, deleted...))

	// An adopted Secret lacks the finalizer. Kubernetes would refuse to add it to a Secret that is being deleted.
	if !observed.Stored.Protected && !observed.Stored.Deleted {
		plan.Do = append(plan.Do, Retain{Object: &corev1.Secret{Namespace: cl.Namespace, Name: identity.Secret}, Protected: true})
	}
	plan.Do = append(plan.Do, annotateIdentity(observed.Stored.Sources, observed.Cluster.Metadata)...)

	// Mon endpoints that exist before this CephCluster has ever run were left by a previous one.
	firstSeen := !observed.Stored.Protected || !pods.Bootstrapped(cl)
	if firstSeen && access.NeverRan(cl) && observed.Stored.HasEndpoints {
		plan.Events = append(plan.Events, kit.Event{Reason: "ClusterAdopted", Message: fmt.Sprintf("adopted Ceph cluster %s, retained from a previous CephCluster",
			id.FSID)})
	}
}

// planBootstrap stores a new identity, unless there is evidence of an earlier cluster.
func planBootstrap(cl *cephv1.CephCluster, observed Observed, version release.Version, plan *kit.Plan) {
	ok, why := observed.Traces.CanBootstrap()
	if !ok {
		plan.Await(&kit.Wait{
			Reason: "IdentityLost", Severity: cephv1.Blocked, Message: why + ", but Secret " + identity.Secret + " is missing; refusing to bootstrap a new cluster",
			Remedy: advice.Do("restore the Secret from a backup").
				Then("without one, scale the mons' Deployments to 0, and restore the cluster from its disks").Plugin(cl.Namespace, "restore").
				Then("only if its data is not needed, remove what is left of the old cluster"),
			For: time.Minute,
		})
		return
	}

	if observed.NewIdentity == nil {
		plan.Await(&kit.Wait{Reason: "VersionUnknown", Message: "the Ceph version of " + cl.Spec.CephVersion.Image + " is not known yet"})
		return
	}

	// The identity has no owner and is protected by a finalizer, because it has to outlive the CephCluster.
	secret := cephx.Opaque(observed.Cluster, identity.Secret, observed.NewIdentity.Data())
	secret.OwnerReferences = nil
	secret.Finalizers = []string{names.DisasterProtectionFinalizer}
	secret.Annotations = map[string]string{names.BootstrappedForAnnotation: string(cl.UID), names.SafeDefaultsAnnotation: "true"}
	plan.Create = append(plan.Create, secret)

	plan.Events = append(plan.Events, kit.Event{
		Reason:  "ClusterBootstrapped",
		Message: fmt.Sprintf("bootstrapping a new Ceph cluster with fsid %s, Ceph %s", observed.NewIdentity.FSID, version),
	})
	if nodes := observed.Stores.Unchecked(); len(nodes) > 0 {
		plan.Events = append(plan.Events, kit.Event{Warning: true, Reason: "NodesNotChecked", Message: fmt.Sprintf(
			"these nodes could not be checked for an earlier cluster: %s; if they hold one, see %soperations/restore-without-backup.md",
			kit.Few(nodes), names.DocsURL)})
	}
}

// annotateIdentity adds annotations to the identity Secret among sources. The Secret is patched, never applied,
// so an annotation that is removed from the spec stays on it.
func annotateIdentity(sources []kit.Object, annotations map[string]string) []kit.Action {
	for _, obj := range sources {
		all := labels.Merge(obj.GetAnnotations(), annotations)
		if obj.GetName() == identity.Secret && !maps.Equal(all, obj.GetAnnotations()) {
			return []kit.Action{kit.Edit("annotating Secret "+identity.Secret, obj, func(o kit.Object) { o.SetAnnotations(all) })}
		}
	}
	return nil
}

// identityMismatch returns a message if fsid differs from the one this CephCluster has run with,
// or "". Restoring the wrong cluster's Secret is an easy mistake.
func identityMismatch(cl *cephv1.CephCluster, fsid string) string {
	cephStatus := cl.Status.CephStatus
	if access.NeverRan(cl) || fsid == "" || cephStatus.FSID == fsid {
		return ""
	}
	return fmt.Sprintf("Secret %s belongs to cluster %s, but this CephCluster has run with fsid %s", identity.Secret, fsid, cephStatus.FSID)
}

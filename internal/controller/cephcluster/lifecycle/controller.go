// Package lifecycle bootstraps and deletes a CephCluster and manages what the other controllers
// depend on: identity, keys, the configuration override and the accepted Ceph version.
//
// It runs no daemons. To accept a version is to write it to status.version, which the other controllers
// follow. That happens only after it is detected from the image and passes the upgrade checks.
//
// Objects that cannot be recreated (identity, mon endpoints, mon Services and PVCs) have no owner.
// They outlive the CephCluster unless its data is destroyed, and the next one adopts them. If the
// identity's fsid differs from the recorded one, no key is distributed and no host is wiped.
//
// An external cluster is run by someone else, the provider. For such a cluster, this package validates the import
// (the Secret and mon endpoints that the user has supplied) instead, and follows the provider's mons and mgrs.
package lifecycle

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// Controller reconciles the lifecycle of CephClusters.
type Controller struct {
	access.Reader
	// Random generates fsids and keys. Nil means crypto/rand.
	Random io.Reader
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	report := kit.ComponentReport(names.ComponentLifecycle)
	report.Teardown = true

	return kit.Options{
		Name:             "cluster",
		Finalizer:        names.CephClusterFinalizer,
		Dependents:       child.Dependents(),
		Destroys:         func(cl kit.Object) bool { return destroys(cl.(*cephv1.CephCluster)) },
		PlanWhileBlocked: true,
		Anchors:          kit.Anchors{Existing: ownedKinds(), Except: isRetained},
		Report:           report,
		AdoptFrom:        pods.FormerOperators(),
		Owns:             []kit.Object{&corev1.Secret{}, &corev1.ConfigMap{}, &batchv1.Job{}},
		OwnsNamed:        func(name string) bool { return !kube.Named("rook-ceph-osd-", "local-device-")(name) },
		Watches: []kit.Watch{
			{Object: &corev1.Pod{}, Map: jobPods, When: kube.Changed()},
			// The identity, the mon endpoints and the PVCs have no owner, so Owns does not cover them.
			{Object: &corev1.Secret{}, Map: kube.OnlyNamed(identity.Secret, kube.ToAll(&cephv1.CephClusterList{})), When: kube.Changed()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyNamed(endpoints.ConfigMap, kube.ToAll(&cephv1.CephClusterList{})), When: kube.Changed()},
			{Object: &corev1.PersistentVolumeClaim{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.Changed()},
			// A second CephCluster becomes active when the first is deleted.
			{Object: &cephv1.CephCluster{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.Gone()},
		},
	}
}

// ownedKinds returns the kinds that the resources in a cluster's namespace own. PVCs are left out because they are retained.
func ownedKinds() []kit.Object {
	return []kit.Object{
		&appsv1.Deployment{}, &appsv1.DaemonSet{}, &batchv1.Job{}, &batchv1.CronJob{}, &corev1.Secret{}, &corev1.ConfigMap{},
		&corev1.Service{}, &discoveryv1.EndpointSlice{}, &policyv1.PodDisruptionBudget{}, &networkingv1.NetworkPolicy{},
		&csiv1.CephConnection{}, &csiv1.ClientProfile{}, &csiv1.ClientProfileMapping{}, &csiv1.ClientProfileReplication{},
	}
}

// jobPods maps this controller's pods, and those of its Jobs, to their CephClusters.
func jobPods(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	app := obj.GetLabels()["app"]
	if app != names.VersionJob && app != cleanup.App && app != earlier.App {
		return nil
	}
	return kube.ToAll(&cephv1.CephClusterList{})(ctx, cache, obj)
}

// Observed is the input to Plan.
type Observed struct {
	Now time.Time
	// Cluster holds the settings of the pods that this controller starts: the version Job and the cleanup Jobs.
	Cluster podspec.Cluster
	// Stored is what Kubernetes holds about the cluster: its identity and its mon endpoints.
	Stored access.Cluster
	// Traces is the evidence of an earlier cluster, which forbids bootstrapping a new one.
	Traces identity.Evidence
	// Stores is the search of the nodes for an earlier cluster's mon stores. It lasts until the first mons are listed.
	Stores earlier.Check
	// OlderCluster names an older CephCluster in the same namespace, if any.
	OlderCluster string
	// DataDirConflict describes another CephCluster that uses the same data directory on a node,
	// or is "".
	DataDirConflict string

	// JobOutput is the version Job's output for the desired image.
	JobOutput string
	// Job is the version Job, or nil, and JobStatus is its state.
	Job       *batchv1.Job
	JobStatus jobs.Status
	// RookJobs lists the version Jobs that Rook has left.
	RookJobs []kit.Object
	// Running holds the daemon versions and Health the Ceph health. Both are empty if the cluster
	// is not running.
	Running release.Running
	Health  status.Health
	// MonVersions holds the Ceph version of each mon Deployment while the image is changing.
	MonVersions []release.Version

	// StillOwned lists retained objects that still have an owner reference from a previous operator.
	StillOwned []Retain
	// MonPVCs are the PVCs of mons. SpareMons are the IDs of the mons whose PVC is deleted, and may go.
	MonPVCs   monPVCs
	SpareMons []string

	// Deletion is set once the teardown has started; the fields used only by Plan are then empty.
	Deletion *Deletion
	// Unreadable is why a cluster whose teardown has not started could not be observed. It fails Plan,
	// but must not prevent the deletion.
	Unreadable error
	// NewIdentity is a newly generated identity, used only if bootstrap is allowed.
	NewIdentity *identity.Identity
	// Recreate is the next step in recreating a deleted identity Secret or mon endpoints ConfigMap.
	// If it is set, no other field is.
	Recreate kit.Action
	// Provider is set for an external cluster.
	Provider Provider
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	recreate, err := c.findObjectToRecreate(ctx, cl)
	if err != nil {
		return Observed{Recreate: recreate}, err
	}
	if recreate != nil {
		return Observed{Recreate: recreate}, nil
	}

	if access.Stopping(cl) {
		return c.observeDeletion(ctx, cl)
	}

	observed, err := c.observeRunning(ctx, cl)
	if err == nil {
		observed.RookJobs, err = c.rookVersionJobs(ctx, cl)
	}

	// For a cluster that is being deleted, Plan returns the error instead. An error from Observe would keep the teardown from starting.
	if err != nil && !cl.DeletionTimestamp.IsZero() {
		return Observed{Unreadable: err}, nil
	}
	return observed, err
}

// observeRunning observes a cluster whose teardown has not started.
func (c *Controller) observeRunning(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Now: kit.Now(ctx)}
	if cl.Spec.IsExternal() {
		return c.observeExternal(ctx, cl)
	}

	var err error
	open := c.Open
	if imageChanged(cl) {
		// A version must not be accepted from stale data. Accepting is a status write, which IfUnchanged does not guard.
		open = c.OpenLive
	}
	observed.Stored, err = open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}

	// The version Job runs the desired image, not the accepted one.
	observed.Cluster = observed.Stored.Pods
	observed.Cluster.CephImage = pods.DesiredImage(cl)
	observed.Cluster.CephVersion = ""

	// Each of these fills in its own fields of observed. findEarlierStores needs the result of findEarlierCluster.
	reads := []func(context.Context, *cephv1.CephCluster, *Observed) error{
		c.findOlderCluster, c.findDataDirConflict, c.findEarlierCluster, c.findEarlierStores,
		c.readVersionJob, c.readUpgradeState, c.findStillOwned, c.observeMonPVCs,
	}
	for _, read := range reads {
		if err := read(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}

	// The cipher of a new identity's keys depends on the Ceph version, so the identity is generated only once that is known.
	if ok, _ := observed.Traces.CanBootstrap(); ok {
		if version, err := release.Parse(observed.JobOutput); err == nil {
			err = c.generateIdentity(&observed, version)
			return observed, err
		}
	}
	return observed, nil
}

func (c *Controller) findOlderCluster(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	observed.OlderCluster, err = olderCluster(ctx, c.Cache, cl)
	return err
}

// olderCluster names the CephCluster that takes precedence over cl in its namespace, or returns "".
func olderCluster(ctx context.Context, from client.Reader, cl *cephv1.CephCluster) (string, error) {
	active, err := access.Active(ctx, from, cl.Namespace)
	if err != nil {
		return "", err
	}
	if active == nil || active.UID == cl.UID || !access.Precedes(active, cl) {
		return "", nil
	}
	return active.Name, nil
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	plan := planCluster(cl, observed)
	plan.Delete = append(plan.Delete, observed.RookJobs...)
	return plan
}

// planCluster first rules out each reason to leave the cluster alone, and then plans its version and its identity.
func planCluster(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if observed.Recreate != nil {
		return kit.Plan{Do: []kit.Action{observed.Recreate}}
	}

	// Either the teardown has started, which Teardown plans, or the cluster could not be observed.
	if observed.Deletion != nil || observed.Unreadable != nil {
		return kit.Plan{Err: observed.Unreadable}
	}

	if observed.OlderCluster != "" {
		return kit.Plan{Err: kit.Terminal("metadata.namespace", "CephCluster %s already exists in this namespace; only one cluster per namespace is supported",
			observed.OlderCluster)}
	}

	if cl.Spec.External.Enable {
		return planExternal(cl, observed)
	}

	if err := validateSpec(cl); err != nil {
		return kit.Plan{Err: err}
	}

	// A field that cannot be honored stops only a new cluster.
	field := unhandled.Blocking(&cl.Spec)
	isNew := !observed.Stored.Bootstrapped && !pods.Bootstrapped(cl)
	if field != nil && isNew {
		return kit.Plan{Err: kit.Terminal(field.Path, "%s; the cluster will not be bootstrapped because it could not be converted to this configuration later",
			field.Instead)}
	}

	if owners := observed.Stored.Owners; len(owners) > 0 && !slices.Contains(owners, cl.UID) {
		// The Secret can be garbage-collected at any moment, which would leave a cluster built
		// from it without an identity.
		return kit.Plan{Wait: &kit.Wait{
			Reason: "PreviousClusterTerminating", Severity: cephv1.Blocked, For: time.Second,
			Message: fmt.Sprintf("Secret %s is owned by a previous CephCluster (uid %s); waiting for it to be garbage-collected", identity.Secret, owners[0]),
			Remedy:  advice.Do("to adopt the previous cluster, remove metadata.ownerReferences from the Secret"),
		}}
	}

	if observed.DataDirConflict != "" {
		remedy := advice.Do("use another directory, or run the two clusters on different nodes with spec.placement")
		if observed.Stored.Bootstrapped { // its mons would not find their stores in another directory
			remedy = advice.Do("run the two clusters on different nodes with spec.placement, or delete the one that is not needed")
		}
		return kit.Plan{Wait: &kit.Wait{
			Reason: kit.ReasonInvalidSpec, Severity: cephv1.Blocked, For: time.Minute,
			Message: fmt.Sprintf("spec.dataDirHostPath: %q is used by %s; their mon stores and sockets would conflict",
				cl.Spec.DataDirHostPath, observed.DataDirConflict),
			Remedy: remedy,
		}}
	}

	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return kit.Plan{Wait: &kit.Wait{
			Reason: "CleanupConfirmed", Severity: cephv1.Blocked, For: time.Hour,
			Message: "spec.cleanupPolicy.confirmation is set: reconciliation is paused, and deleting the CephCluster wipes its data",
			Remedy:  advice.Do("remove that field, unless the cluster is to be destroyed"),
		}}
	}

	plan := kit.Plan{
		Create:      []kit.Object{emptyOverride(cl, observed.Cluster)},
		IfUnchanged: observed.Stored.Sources,
		Conditions:  []kit.Condition{imagePinnedCondition(cl)},
	}
	version, canContinue := planVersion(cl, observed, &plan)
	plan.Conditions = append(plan.Conditions, releaseOldCondition(version))

	// While an earlier cluster awaits its restore, the acceptance that planVersion may have planned is dropped. An accepted
	// version would start the other controllers, and would forbid going back to the release that the earlier cluster has run.
	if wait := awaitRestore(cl, observed); wait != nil {
		plan.Status = nil
		plan.Events = nil
		plan.Await(wait)
	} else if canContinue {
		planIdentity(cl, observed, version, &plan)
	}
	return kit.Join(plan, observed.Stores.Plan())
}

// awaitRestore returns the wait of a new CephCluster that has found an earlier cluster which it cannot adopt, or nil.
func awaitRestore(cl *cephv1.CephCluster, observed Observed) *kit.Wait {
	if !observed.Stored.Bootstrapped {
		return observed.Stores.Wait()
	}
	if !observed.Stored.Restore.Ceph || pods.Bootstrapped(cl) {
		return nil
	}

	// A restore has begun but not finished, so the mon's store may be older than the OSDs' maps, or only partly rebuilt.
	return &kit.Wait{
		Reason: "RestoreUnfinished", Severity: cephv1.Blocked, For: time.Minute,
		Message: fmt.Sprintf("Ceph cluster %s is not started, because its restore has not brought the mons back", observed.Stored.Identity.FSID),
		Remedy:  advice.Do("continue the restore, and add the backup's file if you have one").Plugin(cl.Namespace, "restore"),
	}
}

// validateSpec returns a terminal error naming the first invalid spec field.
func validateSpec(cl *cephv1.CephCluster) error {
	if err := refusal.DataDirectory(&cl.Spec); err != nil {
		return child.Refuse(err)
	}
	if cl.Spec.CephVersion.Image == "" {
		return kit.Terminal("spec.cephVersion.image", "a Ceph image is required, for example quay.io/ceph/ceph:v20.2.5")
	}
	return nil
}

// emptyOverride builds the user's ceph.conf ConfigMap, created empty once so that pods can mount it.
func emptyOverride(cl *cephv1.CephCluster, cluster podspec.Cluster) *corev1.ConfigMap {
	cm := &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		Name: podspec.ConfigOverride, Namespace: cluster.Namespace, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Data: map[string]string{"config": ""},
	}

	// Let the cluster's Helm release adopt it when configOverride is set later.
	for _, key := range []string{"meta.helm.sh/release-name", "meta.helm.sh/release-namespace"} {
		if value := cl.Annotations[key]; value != "" {
			metav1.SetMetaDataAnnotation(&cm.ObjectMeta, key, value)
			metav1.SetMetaDataLabel(&cm.ObjectMeta, "app.kubernetes.io/managed-by", "Helm")
		}
	}
	return cm
}

// Package child is the base of controllers for kinds that live in a CephCluster, such as pools and
// filesystems. It opens the cluster, waits until Ceph is reachable, executes Ceph changes, and
// releases objects whose cluster is gone. A kind supplies only its reads and its plans.
package child

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// Controller is kit.Controller with the opened cluster as an additional argument. T is the kind, and S what Observe returns.
// Its methods are called only while the cluster exists and its mons respond, except as Standalone and ProfileOnly describe.
type Controller[T kit.Object, S any] interface {
	New() T
	Observe(ctx context.Context, obj T, cluster access.Cluster) (S, error)
	Plan(obj T, cluster access.Cluster, observed S) kit.Plan
	Teardown(obj T, cluster access.Cluster, observed S) kit.Plan
}

// Doer executes the actions that are not an access.Action.
type Doer[T kit.Object] interface {
	Do(ctx context.Context, obj T, cluster access.Cluster, action kit.Action) error
}

// Confirmer evaluates the checks that are not an access.Check.
type Confirmer[T kit.Object] interface {
	Confirm(ctx context.Context, obj T, cluster access.Cluster, check kit.Check) (*kit.Wait, error)
}

// Releaser replaces Teardown when the cluster is absent or being destroyed. It deletes the
// Kubernetes objects that garbage collection would miss.
type Releaser[T kit.Object] interface {
	Release(obj T) kit.Plan
}

// Standalone is implemented if some objects of a kind need no Ceph connection. They are reconciled
// whatever the state of the cluster, which may be absent.
type Standalone[T kit.Object] interface {
	Standalone(obj T) bool
}

// ReasonUnreachable is the reason of the wait for a Ceph cluster that does not respond.
const ReasonUnreachable = "CephUnreachable"

// ManyWorkers is kit.Options.PerNamespace for a kind of which a cluster can have dozens, such as pools. The mons commit
// concurrent changes together, so more workers finish sooner. Other kinds keep the default, because each worker takes memory.
const ManyWorkers = 12

const (
	// resync is the default interval for detecting manual changes in Ceph.
	resync = 5 * time.Minute
	// probeTimeout covers one mon election (mon_election_timeout).
	probeTimeout = 5 * time.Second
)

// Define returns the definition of a child controller. It adds the watches of the cluster to opt, and
// defaults the name (the lowercase kind), finalizer, phases, conditions and adoption.
func Define[T kit.Object, S any](reader access.Reader, ctl Controller[T, S], opt kit.Options) kit.Definition {
	kind := strings.ToLower(kit.KindOf(ctl.New()))
	opt.Name = cmp.Or(opt.Name, kind)
	opt.Phases = cmp.Or(opt.Phases, kit.RookPhases(ctl.New()))
	opt.Report = cmp.Or(opt.Report, kit.DefaultReport())

	// Report.Shared marks a secondary controller of a kind. Only the primary one has the finalizer and reports the deletion.
	if !opt.Report.Shared {
		opt.Finalizer = cmp.Or(opt.Finalizer, kind+"."+cephv1.SchemeGroupVersion.Group)
		opt.Report.Teardown = true
		opt.Destroys = holdsData
		opt.When = predicate.Or(cmp.Or(opt.When, kube.SpecChanged()), mirroringChanged())
	}

	opt.AdoptFrom = pods.FormerOperators().Union(opt.AdoptFrom)

	// A change to the cluster, to its identity or to its mons reconciles all objects of the kind in that cluster.
	children := toChildren(ctl.New())
	opt.Watches = append(slices.Clone(opt.Watches),
		kit.Watch{Object: &cephv1.CephCluster{}, Map: children, When: predicate.Or(access.When(), becameReady(), peerKeyRotated())},
		kit.Watch{Object: &corev1.Secret{}, Map: kube.OnlyNamed(identity.Secret, children), When: kube.Changed()},
		kit.Watch{Object: &corev1.ConfigMap{}, Map: kube.OnlyNamed(endpoints.ConfigMap, children), When: kube.Changed()},
	)

	// These let the Reader open an external cluster, the provider. A ProfileOnly kind can only query that
	// cluster. Other kinds can also change it, if its admin key was imported.
	if _, ok := ctl.(ProfileOnly); ok {
		reader = reader.ReadingProviders()
	} else {
		reader = reader.ChangingProviders()
	}

	return kit.Define(base[T, S]{reader: reader, ctl: ctl, secondary: opt.Report.Shared}, opt)
}

// holdsData reports whether obj stands for storage. An NFS server has only its configuration, and its deletion revokes access.
func holdsData(obj kit.Object) bool {
	_, isNFS := obj.(*cephv1.CephNFS)
	return storageOf(obj) != "" && !isNFS
}

// peerKeyRotated accepts the updates of a CephCluster that change the status of the rbd-mirror peer's key.
func peerKeyRotated() predicate.Predicate {
	return kube.Updated(func(before, after *cephv1.CephCluster) bool {
		return access.PeerKeyStatus(before) != access.PeerKeyStatus(after)
	})
}

func becameReady() predicate.Predicate {
	return kube.Updated(func(before, after *cephv1.CephCluster) bool {
		return before.Status.Phase != cephv1.ConditionReady && after.Status.Phase == cephv1.ConditionReady
	})
}

// base is the kit.Controller around a Controller. It handles the cases in which the Controller is not called: the cluster
// is absent or unreachable, the object has a refused name, or a deletion must leave Ceph alone.
type base[T kit.Object, S any] struct {
	reader access.Reader
	ctl    Controller[T, S]
	// secondary is true for a controller that shares its kind with the one that reports Ready.
	secondary bool
}

// state is the result of base.Observe. observed is zero if the Controller's Observe was not called.
type state[S any] struct {
	cluster  access.Cluster
	observed S
}

// New implements kit.Controller.
func (b base[T, S]) New() T { return b.ctl.New() }

// Observe implements kit.Controller.
func (b base[T, S]) Observe(ctx context.Context, obj T) (result state[S], err error) {
	if hasRefusedName(obj) {
		return result, nil // Plan reports the name
	}

	result.cluster, err = b.open(ctx, obj)
	if err != nil {
		return result, err
	}

	if deleting(obj) && b.skipsTeardown(obj, result.cluster) {
		return result, nil
	}
	if b.standalone(obj, result.cluster) {
		result.observed, err = b.ctl.Observe(ctx, obj, result.cluster)
		return result, err
	}

	if err := awaitCluster(obj, result.cluster); err != nil {
		return result, err
	}
	if err := probe(ctx, result.cluster); err != nil {
		return result, awaitCeph(result.cluster, err)
	}

	result.observed, err = b.ctl.Observe(ctx, obj, result.cluster)
	return result, awaitCeph(result.cluster, err)
}

// hasRefusedName reports whether obj refers to its storage by a name that Ceph might take for other storage, such as the
// subvolume group "..".
func hasRefusedName(obj kit.Object) bool { return refusal.Names(obj) != nil }

// skipsTeardown reports whether a deletion of obj goes ahead without the controller's Observe, Plan and Teardown.
func (b base[T, S]) skipsTeardown(obj T, cluster access.Cluster) bool {
	if b.standalone(obj, cluster) {
		return false
	}
	_, sparesProvider := b.ctl.(SparesProvider)
	belongsToProvider := cluster.External() && !sparesProvider
	return belongsToProvider || nothingToTearDown(cluster)
}

// standalone reports whether obj is reconciled without waiting for the cluster or probing Ceph.
func (b base[T, S]) standalone(obj T, cluster access.Cluster) bool {
	if _, ok := b.ctl.(ProfileOnly); ok && cluster.External() {
		// Such an object does not change the provider. It needs a usable import, and its deletion needs nothing.
		return deleting(obj) || cluster.StartupWait() == nil
	}
	ctl, ok := b.ctl.(Standalone[T])
	return ok && ctl.Standalone(obj)
}

// open opens obj's cluster. During a deletion it bypasses the cache: if a stale cache lacked the cluster, the finalizer would
// be removed without a teardown.
func (b base[T, S]) open(ctx context.Context, obj T) (access.Cluster, error) {
	if deleting(obj) {
		return b.reader.Uncached().OpenFor(ctx, ClusterNamespace(obj))
	}
	return b.reader.OpenFor(ctx, ClusterNamespace(obj))
}

func deleting(obj kit.Object) bool { return !obj.GetDeletionTimestamp().IsZero() }

// awaitCluster returns a wait, as an error, if obj cannot be reconciled in the cluster now.
//
// A teardown waits only for the cluster's startup. It must go on in a cluster that is being deleted, because the deletion
// of the cluster waits for obj to be gone.
func awaitCluster(obj kit.Object, cluster access.Cluster) error {
	wait := cluster.Blocked()
	if deleting(obj) && !nothingToTearDown(cluster) {
		wait = cluster.StartupWait()
	}
	if wait != nil {
		return kit.Waiting(*wait)
	}
	return nil
}

// nothingToTearDown reports whether the deletion of an object leaves Ceph alone. That is so if the cluster
//   - does not exist,
//   - is external, and is being deleted or may not be changed,
//   - is being deleted, and has never run or is destroyed with all its data, or
//   - has never run and has no mons.
func nothingToTearDown(cluster access.Cluster) bool {
	cl := cluster.Object
	if cl == nil {
		return true
	}
	if cluster.External() {
		return deleting(cl) || cluster.ProviderChangeBlocker() != nil
	}

	neverRan := access.NeverRan(cl)
	if deleting(cl) {
		return neverRan || cl.Spec.CleanupPolicy.HasDataDirCleanPolicy()
	}
	return neverRan && !cluster.HasMons()
}

// probe checks that the mons respond. Concurrent and recent reconciles share the outcome, also a failure, so that a thousand
// objects do not each wait for their own timeout.
func probe(ctx context.Context, cluster access.Cluster) error {
	timeout := probeTimeout
	if cluster.External() {
		timeout = access.ProviderTimeout
	}

	// The error of the ping travels in the value, because Recent.Shared does not share errors.
	type result struct{ err error }
	outcome, err := cluster.Recent().Shared(ctx, "fsid", func(ctx context.Context, c ceph.Commander) (result, error) {
		err := status.New(ceph.WithTimeout(c, timeout)).Ping(ctx)
		return result{err}, ctx.Err()
	})
	return cmp.Or(err, outcome.err)
}

// awaitCeph turns err into a wait if Ceph did not reply, or if an external cluster denied the request. It returns any other
// error, and nil, as it is.
func awaitCeph(cluster access.Cluster, err error) error {
	if cluster.External() && ceph.Errno(err) == syscall.EACCES {
		return kit.Waiting(*cluster.ProviderFailed(err))
	}
	if !ceph.Unreachable(err) {
		return err
	}
	return kit.Waiting(kit.Wait{Reason: ReasonUnreachable, Message: "Ceph does not answer: " + err.Error(), For: 5 * time.Second})
}

// Plan implements kit.Controller.
func (b base[T, S]) Plan(obj T, current state[S]) kit.Plan {
	if err := refusal.Names(obj); err != nil {
		return kit.Plan{Err: Refuse(err)}
	}
	if deleting(obj) && b.skipsTeardown(obj, current.cluster) {
		// With PlanWhileBlocked, kit calls Plan during a deletion. Observe was skipped, so there is nothing to plan from.
		return kit.Plan{}
	}

	plan := b.ctl.Plan(obj, current.cluster, current.observed)
	if _, ok := b.ctl.(ProfileOnly); ok && current.cluster.External() {
		plan.Next = access.ImportPoll
	}

	if !b.secondary {
		plan.Conditions = withIgnoredSettings(plan.Conditions, obj)
	}
	if !b.secondary && !deleting(obj) {
		plan.Wait = cmp.Or(plan.Wait, awaitMirroring(obj))
	}

	plan.Next = cmp.Or(plan.Next, resync)
	return plan
}

// withIgnoredSettings replaces all SettingsIgnored conditions by one, and adds the fields of obj that have no effect. A kind and
// its pools report separately, and kit would keep only the last condition of a type.
func withIgnoredSettings(conditions []kit.Condition, obj kit.Object) []kit.Condition {
	var others []kit.Condition
	var ignored []cephv1.Problem
	for _, c := range conditions {
		if c.Type == names.ConditionSettingsIgnored {
			ignored = append(ignored, c.Problems...)
		} else {
			others = append(others, c)
		}
	}

	if fields := unhandled.OfChild(obj); len(fields) > 0 {
		ignored = append(ignored, cephv1.Problem{Reason: "NoEffect", Severity: cephv1.Warning, Message: unhandled.Join(fields)})
	}
	return append(others, kit.Reporting(names.ConditionSettingsIgnored, ignored...))
}

// Teardown implements kit.Controller.
func (b base[T, S]) Teardown(obj T, current state[S]) kit.Plan {
	plan := b.teardown(obj, current)
	if !current.cluster.External() {
		return plan
	}

	// In an external cluster, an event tells the user what the deletion leaves behind.
	if storage := storageOf(obj); storage != "" {
		plan.FinalEvents = append(plan.FinalEvents, KeptByProvider(storage))
	} else if b.skipsTeardown(obj, current.cluster) {
		plan.FinalEvents = append(plan.FinalEvents, KeptByProvider("any user of this resource"))
	}
	return plan
}

// teardown returns the plan of the controller's Teardown or, if the deletion leaves Ceph alone, the plan that only releases obj.
func (b base[T, S]) teardown(obj T, current state[S]) kit.Plan {
	if hasRefusedName(obj) {
		return kit.Plan{} // whatever Ceph has under that name stays
	}
	if !b.skipsTeardown(obj, current.cluster) {
		return b.ctl.Teardown(obj, current.cluster, current.observed)
	}

	var plan kit.Plan
	if releaser, ok := b.ctl.(Releaser[T]); ok {
		plan = releaser.Release(obj)
	}
	if cl := current.cluster.Object; cl != nil && cl.Namespace == obj.GetNamespace() {
		// As the Heir, the CephCluster takes over what obj owns, so that obj's daemons run until the cluster is gone.
		// Volumes may still block the deletion of the cluster, and need those daemons.
		plan.Heir = new(names.CoOwner(cl, cephv1.SchemeGroupVersion.WithKind("CephCluster")))
	}
	return plan
}

// Do implements kit.Doer.
func (b base[T, S]) Do(ctx context.Context, obj T, action kit.Action) error {
	cluster, err := b.open(ctx, obj)
	if err != nil {
		return err
	}

	// A standalone object's own actions do not wait for the cluster, which may be absent.
	_, needsCeph := action.(access.Action)
	if doer, ok := b.ctl.(Doer[T]); ok && !needsCeph && b.standalone(obj, cluster) {
		return doer.Do(ctx, obj, cluster, action)
	}

	if err := awaitCluster(obj, cluster); err != nil {
		return err
	}

	// The shared reads are dropped after any action, because it may change Ceph through RADOS or a tool, unseen by the Commander.
	defer cluster.Recent().Invalidate()
	if cephAction, ok := action.(access.Action); ok {
		return awaitCeph(cluster, cephAction.Do(ctx, cluster.Ceph))
	}
	if doer, ok := b.ctl.(Doer[T]); ok {
		return awaitCeph(cluster, doer.Do(ctx, obj, cluster, action))
	}
	return fmt.Errorf("unknown action %T", action)
}

// Confirm implements kit.Confirmer.
func (b base[T, S]) Confirm(ctx context.Context, obj T, check kit.Check) (*kit.Wait, error) {
	cluster, err := b.reader.Uncached().OpenFor(ctx, ClusterNamespace(obj))
	if err != nil {
		return nil, err
	}
	if !b.standalone(obj, cluster) {
		if err := awaitCluster(obj, cluster); err != nil {
			return nil, err
		}
	}

	var wait *kit.Wait
	if cephCheck, ok := check.(access.Check); ok {
		wait, err = cephCheck.Confirm(ctx, cluster.Ceph)
	} else if confirmer, ok := b.ctl.(Confirmer[T]); ok {
		wait, err = confirmer.Confirm(ctx, obj, cluster, check)
	} else {
		err = fmt.Errorf("unknown check %T", check)
	}
	return wait, awaitCeph(cluster, err)
}

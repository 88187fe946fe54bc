package kit

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Env holds the dependencies shared by all controllers. EnvOf builds it from a manager.
type Env struct {
	// Client reads from the cache and writes to the API server.
	Client client.Client
	// Live reads directly from the API server, for checks before destructive steps.
	Live client.Reader
	// Namespaces is the number of namespaces that are watched, or 0 for all.
	Namespaces int
	// Served asks API discovery whether a kind still exists. If nil, every kind is assumed to.
	Served func(schema.GroupVersionKind) (bool, error)
	// Recorder sends events. nil sends none.
	Recorder Recorder
	// Clock supplies the reconcile time. nil means the real clock.
	Clock clock.PassiveClock
	// Hook sees every effect. nil in production.
	Hook Hook
	// Fence, if set, is called before and during every effect. An error aborts the reconcile, so that a
	// process that lost its leader lease makes no more changes.
	Fence func(ctx context.Context) error
	// BeforeWrite, if set, may add fields to an object that is about to be created or applied. They play
	// no part in the decision to write. live is nil if the object does not exist.
	BeforeWrite func(ctx context.Context, want *unstructured.Unstructured, live Object) error
	// Metrics may be nil.
	Metrics *Metrics
	// Memos lets dry runs reuse the work of the running controllers. If nil, a reconciler has its own.
	Memos *Memos
	// Writers serializes status writes per object. If nil, they run concurrently.
	Writers *Writers
}

// Recorder sends events; it is the recorder of k8s.io/client-go/tools/events.
type Recorder interface {
	Eventf(regarding, related runtime.Object, eventtype, reason, action, note string, args ...any)
}

// Options configures how a controller is run.
type Options struct {
	// Name is unique in the process; it is the metric label and the log name.
	Name string
	// Finalizer blocks deletion until Teardown has no more effects. If empty, kit adds none and
	// calls Teardown for as long as other finalizers keep the object.
	Finalizer string
	// Gate, if it returns a plan, replaces Observe, Plan and Teardown for that reconcile. Use it to do nothing, or to wait,
	// while a precondition such as a bootstrapped cluster is missing. It is pure.
	Gate func(obj Object) *Plan
	// WhileSkipped supplies a status for an object with names.DoNotReconcileLabel, which kit otherwise leaves untouched. Set
	// it if a condition would become untrue during the pause. The wait and the conditions of its plan are reported, and no
	// effect runs. It is pure.
	WhileSkipped func(obj Object) Plan
	// Keys lists all keys of a Keyed controller, for Definition.Keys.
	Keys func(ctx context.Context, cache client.Reader) ([]Key, error)
	// Dependents block the deletion while they exist.
	Dependents []Dependent
	// Destroys reports whether the Teardown of obj may destroy data. An unknown annotation or label then blocks the deletion: see
	// HoldDestruction. Leave it nil for a kind whose deletion revokes access. It is pure.
	Destroys func(obj Object) bool
	// PlanWhileBlocked keeps running Plan while dependents or the Blockers of Teardown block the
	// deletion, for objects whose daemons must keep serving them.
	PlanWhileBlocked bool
	// Serving keeps a controller without a Finalizer at work during a deletion, as long as the object's daemons are still
	// needed. While it returns true for an object that is being deleted, Plan runs instead of Teardown. It is pure.
	Serving func(obj Object) bool
	// Anchors keep owned objects from garbage collection until Teardown is complete.
	Anchors Anchors
	// Owns are kinds whose objects carry an owner reference to the primary resource (not
	// for Keyed controllers).
	Owns []Object
	// OwnsNamed filters Owns by object name, so that controllers that share a primary resource are
	// not triggered by each other's objects. nil accepts all names.
	//
	// A matching object without an owner reference (one meant to outlive its creator) enqueues
	// every primary resource in its namespace.
	OwnsNamed func(name string) bool
	// OwnsIf, if set, filters the events of Owns further.
	OwnsIf predicate.Predicate
	// Watches are the other kinds that trigger a reconcile.
	Watches []Watch
	// Sources are additional sources of reconcile requests, such as channels.
	Sources []source.Source
	// When filters events of the primary resource. nil accepts changes to generation, labels,
	// annotations, finalizers and deletion, but not to status.
	When predicate.Predicate
	// Concurrency is the number of workers. If zero, there are PerNamespace for each of Env.Namespaces, but for at most
	// four. Set it if keys can be in other namespaces. A hung reconcile occupies one worker, which costs only a goroutine.
	Concurrency int
	// PerNamespace limits the workers one namespace may use; 4 if zero. This keeps an unreachable
	// cluster with hundreds of OSDs from starving the others. Namespaces also take turns in the queue.
	PerNamespace int
	// PollGap, if set, limits the load from a kind with thousands of objects. Requeues with a delay of 30 s or more start at
	// least PollGap apart. Those with a delay of five minutes or more are spaced in the same way, but separately from the
	// shorter ones. Reconciles after an event are not delayed.
	PollGap time.Duration
	// IndexByName lets the cache list the primary resources of all namespaces by the field metadata.name.
	IndexByName bool
	// Timeout limits a reconcile, excluding the report step; 2 minutes if zero.
	Timeout time.Duration
	// Report names the conditions that show the outcome of each reconcile.
	Report Report
	// Phases is set for kinds with status.phase.
	Phases *Phases
	// AdoptFrom lists field managers ("rook") whose fields are adopted on the first apply, so that
	// fields no longer desired can be removed.
	AdoptFrom sets.Set[string]
}

// OwnsWhen filters the events of Owns.
func (o Options) OwnsWhen() predicate.Predicate {
	when := kube.Changed()
	if o.OwnsIf != nil {
		when = predicate.And(when, o.OwnsIf)
	}
	if o.OwnsNamed == nil {
		return when
	}
	return predicate.And(when, predicate.NewPredicateFuncs(func(obj client.Object) bool { return o.OwnsNamed(obj.GetName()) }))
}

// unownedMapper returns the map function for ownerless objects that match OwnsNamed.
func (o Options) unownedMapper(scheme *runtime.Scheme, primary Object) (kube.MapFunc, error) {
	if o.OwnsNamed == nil {
		return func(context.Context, client.Reader, Object) []Key { return nil }, nil
	}
	list, err := kube.NewList(scheme, primary)
	if err != nil {
		return nil, err
	}
	return kube.OnlyUnowned(func(ctx context.Context, cache client.Reader, obj Object) []Key {
		// All namespaces are listed and then filtered. A list in the object's namespace would fail if the cache does not
		// cover the primary kind there, as in a namespace that has only CSI drivers.
		return slices.DeleteFunc(kube.KeysIn(ctx, cache, list, ""), func(k Key) bool { return k.Namespace != obj.GetNamespace() })
	}), nil
}

// Report names the conditions that show the outcome of a reconcile. An empty name disables that
// condition; the zero Report means DefaultReport.
//
//	outcome   Ready                     Progressing
//	done      True  ReconcileSucceeded  False ReconcileSucceeded
//	Wait      False <reason>            True  <reason>, or False if it needs a person
//	terminal  False InvalidSpec         False InvalidSpec; the message names the field
//	error     False ReconcileFailed     True  ReconcileFailed (it is retried)
//
// lastTransitionTime changes with the status or the reason, so it shows how long the current
// blocker has lasted.
//
// GitOps tools take an object for healthy if Ready is True and status.observedGeneration is current. The CRDs
// default observedGeneration to 0, so a new object does not look healthy before its first status write.
type Report struct {
	Ready       string
	Progressing string
	// Component is the key of the outcome in status.components of a CephCluster, or "".
	Component string
	// Shared is set when another controller of the same object owns status.phase and
	// status.observedGeneration.
	Shared bool
	// None disables these conditions and implies Shared. Controllers with many keys per object use
	// it and report through events and metrics.
	None bool
	// Teardown reports every wait and error of Teardown in DeletionIsBlocked, not only dependents.
	Teardown bool
}

// DefaultReport is what the zero Report means.
func DefaultReport() Report {
	return Report{Ready: names.ConditionReady, Progressing: names.ConditionProgressing}
}

// SharedReport reports a single condition, such as MirroringReady, for one of several controllers of an object.
func SharedReport(condition string) Report { return Report{Ready: condition, Shared: true} }

// ComponentReport reports in status.components, for one of the controllers of a CephCluster.
func ComponentReport(name string) Report { return Report{Component: name, Shared: true} }

// Phases maps reconcile outcomes to values of status.phase.
type Phases struct {
	Ready, Waiting, Failed, Deleting string
	// OnlyWhenComplete advances observedGeneration only once the spec is fully reconciled.
	// Otherwise observedGeneration is the generation that the status describes.
	OnlyWhenComplete bool
}

// RookPhases returns the phases that Rook gives the kind of obj.
func RookPhases(obj Object) *Phases {
	p := &Phases{Ready: "Ready", Waiting: "Progressing", Failed: "Failure", Deleting: "Deleting", OnlyWhenComplete: true}
	switch KindOf(obj) {
	case "CephObjectRealm", "CephObjectZoneGroup", "CephObjectZone":
		p.Waiting = "Reconciling"
		p.Failed = "ReconcileFailed"
	case "CephObjectStoreUser", "CephObjectStoreAccount", "CephBucketTopic", "CephBucketNotification":
		p.Failed = "ReconcileFailed"
	case "CephRBDMirror", "CephFilesystemMirror":
		p.Failed = "Failed"
	}
	return p
}

// Dependent declares a kind whose objects depend on the primary resource. kit watches the kind and
// names each object that blocks deletion. The kind need not be installed.
type Dependent struct {
	// Object is an empty object of the kind.
	Object Object
	// Parents returns the keys of the primary resources that an object needs.
	Parents kube.MapFunc
	// AnyNamespace also searches the other namespaces in the cache.
	AnyNamespace bool
}

// Watch declares a kind whose changes trigger reconciles.
type Watch struct {
	// Object is an empty object of the kind.
	Object Object
	// Map returns the keys to enqueue for obj. It may read from the cache.
	Map func(ctx context.Context, cache client.Reader, obj Object) []Key
	// When filters the events; nil accepts all.
	When predicate.Predicate
	// MetadataOnly watches only metadata. Use it for third-party or large kinds.
	MetadataOnly bool
	// Optional lets the controller run without this watch while the kind is not installed.
	Optional bool
}

// Package replication contains the ClientProfileReplication controller, which reports whether each
// replication is active and, if not, why.
//
// plan.DecideReplication makes the decision, and the configuration writer uses the same function to
// publish the destination. This controller must not write the configuration or read status.phase.
package replication

import (
	"context"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// ReasonPublishing is the reason of the Ready condition while the destination is not
// in config.json yet.
const ReasonPublishing = "Publishing"

// ReasonPublished is the Ready reason once the destination is in config.json.
const ReasonPublished = "Published"

// ReasonSharedPool and ReasonPoolNotFound are reasons of the condition SpecHasWarnings.
const (
	ReasonSharedPool   = "SharedRemotePool"
	ReasonPoolNotFound = "PoolNotFound"
)

// resyncInterval is how often local pools are listed, since they cannot be watched.
const resyncInterval = 5 * time.Minute

// PoolLister knows the pools of clusters that the operator itself runs.
type PoolLister interface {
	// Pools returns the pool names of the connection's cluster. ours is false if the operator has
	// no access to it; names is nil if it is unreachable.
	Pools(ctx context.Context, connection *csiv1.CephConnection) (names sets.Set[string], ours bool)
}

// Controller implements kit.Controller for ClientProfileReplications.
type Controller struct {
	client client.Reader
	files  *store.Store
	pools  PoolLister
}

// State is the observed state for a replication.
type State struct {
	// Profile is nil if there is none.
	Profile *csiv1.ClientProfile
	// SameProfile holds all replications of the same local profile, this one included.
	SameProfile []csiv1.ClientProfileReplication
	// Published is the destination of the profile in config.json, or nil.
	Published *clusterconfig.ReplicationDestination
	// HasClusterAccess is true if the operator can read the local cluster. Pools are the names of its
	// pools, nil if it is unreachable.
	HasClusterAccess bool
	Pools            sets.Set[string]
	// Drivers are the controller Deployments of the namespace's RBD drivers, sorted by name.
	Drivers []*appsv1.Deployment
	// Now is the time of the reconcile.
	Now time.Time
}

// Parts returns the controller and its options. It needs the indexes of store.AddIndexes. If pools
// is nil, local pools are not checked.
func Parts(env kit.Env, files *store.Store, pools PoolLister) (kit.Controller[*csiv1.ClientProfileReplication, State], kit.Options) {
	return &Controller{client: env.Client, files: files, pools: pools}, kit.Options{
		Name: "csi-replication",
		// Reconciles mostly wait for the API server, and a namespace may have a thousand
		// replications.
		Concurrency: 16,
		Phases:      &kit.Phases{Failed: csiv1.ClientProfileReplicationPhaseRejected},
		// Correct a phase written by another client.
		When: kube.Changed(),
		Watches: []kit.Watch{
			// A change affects all replications of the same profile. If the local profile changes,
			// both the old and the new one are mapped.
			{Object: &csiv1.ClientProfileReplication{}, Map: replicationsOfSameProfile, When: kube.SpecChanged()},
			{Object: &csiv1.ClientProfile{}, Map: replicationsOfProfile, When: kube.SpecChanged()},
			{Object: &csiv1.Driver{}, Map: kube.ToAll(&csiv1.ClientProfileReplicationList{}), When: kube.SpecChanged()},
			{Object: &appsv1.Deployment{}, Map: replicationsOfRBDController, When: kube.SpecChanged()},
		},
		Sources: []source.Source{files.RecordSource(func(ctx context.Context, namespace string, ids []string, all bool) []types.NamespacedName {
			if all {
				return kube.ToAll(&csiv1.ClientProfileReplicationList{})(ctx, env.Client, store.Empty(namespace))
			}
			var keys []types.NamespacedName
			for _, id := range ids {
				keys = append(keys, replicationKeys(ctx, env.Client, namespace, id)...)
			}
			return keys
		})},
	}
}

func replicationsOfSameProfile(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	r := obj.(*csiv1.ClientProfileReplication)
	return replicationKeys(ctx, cache, r.Namespace, r.Spec.LocalClientProfile)
}

func replicationsOfProfile(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	return replicationKeys(ctx, cache, obj.GetNamespace(), obj.GetName())
}

// replicationKeys returns the keys of the replications of a local profile.
func replicationKeys(ctx context.Context, cache client.Reader, namespace, profile string) []kit.Key {
	list, _ := listReplications(ctx, cache, namespace, profile) // the initial sync enqueues every object
	var keys []kit.Key
	for i := range list {
		keys = append(keys, client.ObjectKeyFromObject(&list[i]))
	}
	return keys
}

// listReplications returns the replications of a local profile, from the index that store.AddIndexes creates.
func listReplications(ctx context.Context, cache client.Reader, namespace, profile string) ([]csiv1.ClientProfileReplication, error) {
	list, err := kube.List(ctx, cache, &csiv1.ClientProfileReplicationList{}, client.InNamespace(namespace),
		client.MatchingFields{store.IndexLocalProfile: profile})
	return list.Items, err
}

// New implements kit.Controller.
func (*Controller) New() *csiv1.ClientProfileReplication { return &csiv1.ClientProfileReplication{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, replication *csiv1.ClientProfileReplication) (State, error) {
	state := State{Now: kit.Now(ctx)}
	var err error
	profile := types.NamespacedName{Namespace: replication.Namespace, Name: replication.Spec.LocalClientProfile}
	state.Profile, err = kube.Lookup[csiv1.ClientProfile](ctx, c.client, profile)
	if err != nil {
		return state, err
	}
	state.SameProfile, err = listReplications(ctx, c.client, replication.Namespace, replication.Spec.LocalClientProfile)
	if err != nil {
		return state, err
	}

	files, err := c.files.Files(ctx, replication.Namespace)
	if err != nil {
		return state, err
	}
	record, _, _ := files.Config.Get(replication.Spec.LocalClientProfile) // a missing or unreadable record has no destination
	state.Published = record.ReplicationDestination

	state.Drivers, err = rbdControllers(ctx, c.client, replication.Namespace)
	if err != nil {
		return state, err
	}
	err = c.observePools(ctx, replication, &state)
	return state, err
}

// observePools asks the local cluster for its pools, if it is one of ours and a pool is
// mapped.
func (c *Controller) observePools(ctx context.Context, replication *csiv1.ClientProfileReplication, state *State) error {
	if c.pools == nil || state.Profile == nil || len(plan.MappedPools(&replication.Spec)) == 0 {
		return nil
	}
	key := types.NamespacedName{Namespace: replication.Namespace, Name: state.Profile.Spec.CephConnectionRef.Name}
	connection, err := kube.Lookup[csiv1.CephConnection](ctx, c.client, key)
	if err != nil || connection == nil {
		return err
	}
	state.Pools, state.HasClusterAccess = c.pools.Pools(ctx, connection)
	return nil
}

// Plan implements kit.Controller.
func (*Controller) Plan(replication *csiv1.ClientProfileReplication, state State) kit.Plan {
	verdict, judged := plan.DecideReplication(replication.Spec.LocalClientProfile, state.Profile, state.SameProfile).Verdicts[replication.Name]
	if !judged {
		// The index lags behind the object; a watch event will follow.
		return kit.Plan{Wait: &kit.Wait{Reason: "CacheStale", Message: "not in the index yet", For: time.Second}}
	}

	status := replication.DeepCopy()
	status.Status.Message = verdict.Message
	status.Status.Published = nil
	out := kit.Plan{Status: status, Phase: verdict.Phase, Conditions: []kit.Condition{warning(replication, state), driverSupport(state.Drivers)}}
	if state.HasClusterAccess {
		out.Next = resyncInterval
	}

	var ready kit.Condition
	switch {
	case !verdict.Accepted():
		ready = kit.Reporting(names.ConditionReady, cephv1.Problem{Reason: verdict.Reason, Severity: cephv1.Blocked, Message: verdict.Message})
	// An accepted replication is ready only once the configuration writer has put its destination into config.json.
	case !store.Same(state.Published, clusterconfig.BuildDestination(replication)):
		out.Phase = csiv1.ClientProfileReplicationPhasePending
		status.Status.Message = "accepted; the destination is being written to config.json"
		out.Await(&kit.Wait{Reason: ReasonPublishing, Message: status.Status.Message})
		ready = kit.Reporting(names.ConditionReady, out.Wait.Problems()...)
	default:
		status.Status.Published = store.Since(replication.Status.Published, state.Published, state.Now)
		ready = kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: ReasonPublished, Message: store.Message(status.Status.Published)}
	}
	out.Conditions = append(out.Conditions, ready)
	return out
}

// warning returns the condition SpecHasWarnings, which reports pools that share a remote ID and pools that do not exist.
func warning(replication *csiv1.ClientProfileReplication, state State) kit.Condition {
	var problems []cephv1.Problem
	warn := func(reason string, messages []string) {
		for _, message := range messages {
			problems = append(problems, cephv1.Problem{Reason: reason, Severity: cephv1.Warning, Message: message})
		}
	}

	previous := meta.FindStatusCondition(replication.Status.Conditions, names.ConditionSpecHasWarnings)
	switch {
	case state.Pools != nil:
		warn(ReasonPoolNotFound, plan.AbsentPools(&replication.Spec, state.Pools.Has))
	case state.HasClusterAccess && previous != nil && previous.ObservedGeneration == replication.Generation:
		// The cluster is unreachable, so the last warnings about missing pools stay, unless the spec has changed since.
		problems = slices.DeleteFunc(slices.Clone(replication.Status.Problems), func(p cephv1.Problem) bool { return p.Reason != ReasonPoolNotFound })
	}
	warn(ReasonSharedPool, plan.Warnings(&replication.Spec))

	if len(problems) == 0 {
		return kit.Condition{
			Type: names.ConditionSpecHasWarnings, Status: metav1.ConditionFalse,
			Reason: "NoWarnings", Message: "every pool maps to a distinct remote pool",
		}
	}
	return kit.Reporting(names.ConditionSpecHasWarnings, problems...)
}

// Teardown implements kit.Controller. A replication held by a foreign finalizer is no longer
// eligible but still blocks deletion of its profile.
func (c *Controller) Teardown(r *csiv1.ClientProfileReplication, s State) kit.Plan {
	return c.Plan(r, s)
}

package csi

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// ClientProfile status messages, in the wording that existing users expect.
const (
	messageProfileReady  = "ClientProfile reconciled successfully"
	prefixConnection     = "failed to reconcile CephConnection: "
	prefixConfigMap      = "failed to reconcile ConfigMap: "
	messagePublishing    = "writing this profile to ConfigMap " + clusterconfig.ConfigMapName + " for the CSI drivers"
	messageRemovingEntry = "removing this profile from ConfigMap " + clusterconfig.ConfigMapName
)

// profileController manages the finalizer and status of a ClientProfile. configWriter writes its
// record.
type profileController struct {
	client client.Reader
	live   client.Reader
	files  *store.Store
}

// profileState is the observed state for a profile.
type profileState struct {
	connection *csiv1.CephConnection // nil: there is none
	// replications include those that refer to the profile. During a deletion, they may include others of the namespace.
	replications []csiv1.ClientProfileReplication
	files        store.Files
	now          time.Time
	// disownActions are set only while the profile is being deleted: see disown.
	disownActions []kit.Action
	// blockingVolumes block the profile's deletion, or an edit of its subvolume group or RADOS namespaces.
	blockingVolumes consumers.List
}

func profileParts(env kit.Env, files *store.Store, _ Options) (kit.Controller[*csiv1.ClientProfile, profileState], kit.Options) {
	c := &profileController{client: env.Client, live: env.Live, files: files}
	return c, kit.Options{
		Name: "csi-profile",
		// Reconciles mostly wait for the API server, and a namespace may have a thousand profiles.
		Concurrency: 16,
		Finalizer:   csiv1.ClientProfileFinalizer,
		Phases:      &kit.Phases{Failed: csiv1.ClientProfilePhaseFailed},
		Report:      reportWithDeletion(),
		When:        kube.Changed(),
		Watches: []kit.Watch{
			{Object: &csiv1.CephConnection{}, Map: profilesOfConnection, When: kube.SpecChanged()},
			{Object: &csiv1.ClientProfileReplication{}, Map: profileOfReplication, When: kube.SpecChanged()},
		},
		Sources: []source.Source{files.RecordSource(func(ctx context.Context, namespace string, ids []string, all bool) []types.NamespacedName {
			if all {
				return kube.ToAll(&csiv1.ClientProfileList{})(ctx, env.Client, store.Empty(namespace))
			}
			var keys []types.NamespacedName
			for _, id := range ids {
				keys = append(keys, types.NamespacedName{Namespace: namespace, Name: id})
			}
			return keys
		})},
	}
}

func profilesOfConnection(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	uses := func(profile *csiv1.ClientProfile) bool { return profile.Spec.CephConnectionRef.Name == obj.GetName() }
	return kube.KeysWhere(ctx, cache, &csiv1.ClientProfileList{}, obj.GetNamespace(), uses)
}

func profileOfReplication(_ context.Context, _ client.Reader, obj client.Object) []kit.Key {
	r := obj.(*csiv1.ClientProfileReplication)
	if r.Spec.LocalClientProfile == "" {
		return nil
	}
	return []kit.Key{{Namespace: r.Namespace, Name: r.Spec.LocalClientProfile}}
}

// New implements kit.Controller.
func (*profileController) New() *csiv1.ClientProfile { return &csiv1.ClientProfile{} }

// Observe implements kit.Controller.
func (c *profileController) Observe(ctx context.Context, profile *csiv1.ClientProfile) (profileState, error) {
	state := profileState{now: kit.Now(ctx)}
	var err error
	state.files, err = c.files.Files(ctx, profile.Namespace)
	if err != nil {
		return state, err
	}

	list, err := kube.List(ctx, c.client, &csiv1.ClientProfileReplicationList{},
		client.InNamespace(profile.Namespace), client.MatchingFields{store.IndexLocalProfile: profile.Name})
	if err != nil {
		return state, err
	}
	state.replications = list.Items
	if !profile.DeletionTimestamp.IsZero() && len(list.Items) == 0 {
		// A replication blocks the deletion, which is irreversible. So the API server must confirm that there is none.
		list, err = kube.List(ctx, c.live, &csiv1.ClientProfileReplicationList{}, client.InNamespace(profile.Namespace))
		if err != nil {
			return state, err
		}
		state.replications = list.Items
	}
	state.blockingVolumes, err = volumeFinder{c.client, c.live}.ofProfile(ctx, profile, state.files)
	if err != nil {
		return state, err
	}

	connection := types.NamespacedName{Namespace: profile.Namespace, Name: profile.Spec.CephConnectionRef.Name}
	state.connection, err = kube.Lookup[csiv1.CephConnection](ctx, c.client, connection)
	if err != nil {
		return state, err
	}

	if !profile.DeletionTimestamp.IsZero() {
		state.disownActions, err = findDisownActions(ctx, c.client, c.files, profile.Namespace)
	}
	return state, err
}

// Plan implements kit.Controller.
func (*profileController) Plan(profile *csiv1.ClientProfile, state profileState) kit.Plan {
	status := profile.DeepCopy()
	status.Status.Published = nil
	status.Status.ActiveReplication = ""
	if winner := plan.DecideReplication(profile.Name, profile, state.replications).Winner; winner != nil {
		status.Status.ActiveReplication = winner.Name
	}

	out := kit.Plan{Status: status}
	switch {
	case state.files.Broken != nil:
		return failProfile(out, status, ReasonConfigInvalid, prefixConfigMap+state.files.Broken.Error(), repairConfig)
	case state.connection == nil:
		return failProfile(out, status, ReasonConnectionNotFound,
			fmt.Sprintf("%sCephConnection '%s' not found", prefixConnection, profile.Spec.CephConnectionRef.Name),
			advice.Do("create it, or change spec.cephConnectionRef"))
	}
	if wait := awaitEdit(state.blockingVolumes, "spec", "change the subvolume group or a RADOS namespace"); wait != nil {
		out = failProfile(out, status, wait.Reason, wait.Message, wait.Remedy)
		out.Wait.For = wait.For
		return out
	}

	record := plan.Record(profile, state.connection, state.replications)
	if !state.files.Config.Holds(record) {
		out.Phase = csiv1.ClientProfilePhasePending
		status.Status.Message = messagePublishing
		out.Wait = &kit.Wait{Reason: ReasonPublishing, Message: messagePublishing}
		out.Conditions = []kit.Condition{notReady(out.Wait)}
		return out
	}

	out.Phase = csiv1.ClientProfilePhaseReady
	status.Status.Message = messageProfileReady
	status.Status.Published = store.Since(profile.Status.Published, record, state.now)
	out.Conditions = []kit.Condition{
		{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: ReasonPublished, Message: store.Message(status.Status.Published)},
	}
	return out
}

// failProfile completes the plan of a profile that needs user action.
func failProfile(out kit.Plan, status *csiv1.ClientProfile, reason, message string, remedy advice.Remedy) kit.Plan {
	out.Phase = csiv1.ClientProfilePhaseFailed
	status.Status.Message = message
	out.Wait = &kit.Wait{Reason: reason, Message: message, Remedy: remedy, Severity: cephv1.Blocked, For: 10 * time.Minute}
	out.Conditions = []kit.Condition{notReady(out.Wait)}
	return out
}

// Teardown implements kit.Controller. A missing connection or unparsable config.json does not
// block deletion.
func (*profileController) Teardown(profile *csiv1.ClientProfile, state profileState) kit.Plan {
	status := profile.DeepCopy()
	out := kit.Plan{Status: status}

	// A generated profile does not wait for its volumes, so that the operator can create it again. Meanwhile configWriter
	// keeps its record.
	inUse := len(state.blockingVolumes) > 0
	if inUse && !isGenerated(profile) {
		return kit.Plan{Wait: awaitDeletion(state.blockingVolumes)}
	}
	if referrers := plan.Referrers(profile.Name, state.replications); len(referrers) > 0 {
		return failProfile(out, status, ReasonReferenced, plan.BlockedMessage(referrers), advice.Do("delete them first"))
	}

	// The finalizer stays until configWriter has removed the record.
	_, found, err := state.files.Config.Get(profile.Name)
	hasRecord := found || err != nil // an error means that the record exists, but is unreadable
	if hasRecord && !inUse {
		out.Phase = csiv1.ClientProfilePhasePending
		status.Status.Message = messageRemovingEntry
		out.Wait = &kit.Wait{Reason: ReasonRemoving, Message: messageRemovingEntry}
		out.Conditions = []kit.Condition{notReady(out.Wait)}
		return out
	}
	return kit.Plan{Do: state.disownActions}
}

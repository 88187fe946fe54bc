// Package daemons runs a set of daemons, such as the mgrs or the servers of a CephNFS. Each has a Ceph
// user, a keyring Secret, a Deployment that package rollout adopts and updates, and any further objects.
//
// Most controllers need only Observe and State.Plan. Those that decide for themselves when their daemons
// are ready or may go, as for mgrs and MDSs, call the steps that these two consist of.
//
// A daemon is removed in this order: Deployment, pods, registration in Ceph, user, further objects,
// Secret. The Secret goes last, because it shows that the rest may still exist. In an external cluster it also
// comes first, because it shows that the user is not the provider's.
package daemons

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Wait reasons, in addition to those of package rollout.
const (
	ReasonNotReady = "DaemonsNotReady"
	ReasonStopping = "StoppingDaemons"
)

// Set describes the daemons of one resource. Its functions take a daemon's ID, and all but Up and
// MayStop are pure. The package adds owner references and Labels to the objects that they return.
type Set struct {
	Type  names.DaemonType
	Owner kit.Object
	// Labels select the Deployments and pods of the set, including those of a former operator. The label
	// app is implied. IDLabel is their label with the daemon's ID, by default ceph_daemon_id.
	Labels  map[string]string
	IDLabel string
	// IDs are the daemons of the spec, in restart order. Others are removed.
	IDs []string
	// Prefix is optionally put before an ID in the rollout's messages and callbacks. With "mgr.", the daemon a is "mgr.a".
	Prefix string
	// Registered optionally lists the IDs that Ceph knows, so that leftover ones are unregistered.
	Registered []string
	// Remove removes all daemons. Set it once nothing blocks the deletion of Owner.
	Remove bool
	// ServesClients means that applications connect to each daemon, so that one that is down is an outage; see Service.
	ServesClients bool
	// DeleteLostPods makes ObserveRollout set State.Lost. See ObserveLostPods for when that is safe.
	DeleteLostPods bool

	// User returns the daemon's own Ceph user. Its Secret has the name of the Deployment and "-keyring".
	User func(id string) cephx.User
	// Deployment builds the daemon's Deployment, and must pass keyVersion to podspec.Daemon.KeyringVersion. A former operator's
	// pods are kept if they have a container with the name, image and resources of the first container here.
	Deployment func(id, keyVersion string) *appsv1.Deployment
	// Objects optionally returns further objects, such as a Service.
	Objects func(id string) []kit.Object
	// Register and Unregister optionally return the actions that remain before the daemon may start
	// and after its last pod is gone.
	Register, Unregister func(id string) []kit.Action
	// Deferred optionally reports that a daemon is not to be created yet.
	Deferred func(id string) bool
	// Running optionally reports whether a removed daemon still runs. By default, it does while it has a pod.
	Running func(id string) bool
	// Up and MayStop are optional. They are passed on to rollout.Group.
	Up      func(ctx context.Context) (map[string]bool, error)
	MayStop func(ctx context.Context, r budget.Request) (budget.Answer, error)
}

// State is the observed state of a Set. The zero State plans nothing.
type State struct {
	// IDs are the desired daemons, in restart order. They may be changed before ObserveRollout.
	IDs []string
	// Note is rollout.Group.Note. Set it before ObserveRollout.
	Note func() string
	// Deployments and Pods are keyed by ID and shared with the cache.
	Deployments map[string]*appsv1.Deployment
	Pods        map[string][]corev1.Pod
	// Rollout tells which daemons are outdated.
	Rollout rollout.State
	// Lost are the pods on lost nodes, which Plan deletes.
	Lost LostPods

	set     Set
	cluster podspec.Cluster
	// keys holds the users that exist in Ceph.
	keys cephx.Keys
	// secrets holds the IDs of the daemons that have a keyring Secret.
	secrets sets.Set[string]
	// external means that the Ceph cluster may have daemons and users of its own with the same names.
	external bool
	// now is when the rollout was observed.
	now time.Time
}

// Watches returns the watches of the Deployments, pods and Secrets of a type, of the kinds of
// Set.Objects, and of key rotations. owners is an empty list of the owner's kind.
func Watches(daemonType names.DaemonType, owners client.ObjectList, toOwner kube.MapFunc, further ...kit.Object) []kit.Watch {
	watches := []kit.Watch{access.WatchKeys(owners)}
	for _, kind := range append([]kit.Object{&appsv1.Deployment{}, &corev1.Pod{}, &corev1.Secret{}}, further...) {
		watches = append(watches, kit.Watch{Object: kind, Map: kube.OnlyApp(daemonType.App(), toOwner), When: kube.Changed()})
	}
	return watches
}

// Letters returns the first n IDs of a, b, ..., z, aa, ...
func Letters(n int) (ids []string) {
	for i := range n {
		ids = append(ids, endpoints.ID(i))
	}
	return ids
}

// Observe reads the daemons. Call it last, like rollout.Observe. In steady state it reads only the cache
// and the shared list of Ceph users.
func Observe(ctx context.Context, reader access.Reader, cluster access.Cluster, set Set) (State, error) {
	keys, err := reader.DaemonKeys(ctx, cluster.Object, cluster.Recent())
	if err != nil {
		return State{}, err
	}

	state := New(cluster, set, keys)
	if err := state.Read(ctx, reader); err != nil {
		return state, err
	}

	err = state.ObserveRollout(ctx, reader, cluster)
	return state, err
}

// New returns the state of a set before its objects are read. keys is from access.Reader.DaemonKeys.
func New(cluster access.Cluster, set Set, keys cephx.Keys) State {
	set.Labels = labels.Merge(set.Labels, labels.Set{"app": set.Type.App()})
	set.IDLabel = cmp.Or(set.IDLabel, "ceph_daemon_id")
	state := State{set: set, cluster: cluster.Pods, keys: keys, external: cluster.External()}
	if !set.Remove {
		state.IDs = set.IDs
	}
	return state
}

// Read reads the objects. It reads them live before a daemon is created or removed, because the cache lags,
// and lacks the objects of a former operator.
func (s *State) Read(ctx context.Context, reader access.Reader) error {
	if err := s.ReadFrom(ctx, reader.Cache); err != nil {
		return err
	}

	missing := func(id string) bool { return s.Deployments[id] == nil }
	removable := func(id string) bool { return missing(id) || !kube.Skipped(s.Deployments[id]) }
	if s.set.Remove || slices.ContainsFunc(s.IDs, missing) || slices.ContainsFunc(s.Excess(), removable) {
		return s.ReadFrom(ctx, reader.Live)
	}
	return nil
}

// ObserveRollout sets Rollout and Lost. Call it last, like rollout.Observe.
func (s *State) ObserveRollout(ctx context.Context, reader access.Reader, cluster access.Cluster) (err error) {
	s.now = kit.Now(ctx)
	if s.set.DeleteLostPods {
		s.Lost, err = ObserveLostPods(ctx, reader, s.AllPods(), ForceDeleteAfter)
		if err != nil {
			return err
		}
	}

	group := rollout.Group{
		Type: s.set.Type, Cluster: cluster.Object, NodeImage: cluster.Pods.NodeImage, Cache: reader.Cache, Live: reader.Live, Ceph: cluster.Ceph,
		Up: s.set.Up, MayStop: s.set.MayStop, Note: s.Note,
	}

	for _, id := range s.IDs {
		if s.key(id).IsZero() {
			continue // its Ceph user is created first
		}
		live := s.Deployments[id]
		if live == nil && !s.mayCreate(id) {
			continue
		}

		desired := s.set.Deployment(id, cephx.Version(s.secret(id)))
		s.own(id, desired)
		group.Daemons = append(group.Daemons, rollout.Daemon{Name: s.set.Prefix + id, Live: live, Desired: desired})
	}

	s.Rollout, err = rollout.Observe(ctx, group)
	return err
}

// mayCreate reports whether a daemon may get its Deployment: it is not deferred, and nothing of its registration remains.
func (s State) mayCreate(id string) bool {
	deferred := s.set.Deferred != nil && s.set.Deferred(id)
	return !deferred && len(optional(s.set.Register, id)) == 0
}

// optional calls one of the optional functions of a Set. It returns nil if the function is not set.
func optional[T any](f func(string) []T, id string) []T {
	if f == nil {
		return nil
	}
	return f(id)
}

// ReadFrom is Read for a caller that decides when to read live. It must do so before it removes a daemon.
func (s *State) ReadFrom(ctx context.Context, from client.Reader) error {
	ofSet := []client.ListOption{client.InNamespace(s.cluster.Namespace), client.MatchingLabels(s.set.Labels)}
	deployments := &appsv1.DeploymentList{}
	pods := &corev1.PodList{}
	secrets := &corev1.SecretList{}
	for _, list := range []client.ObjectList{deployments, pods, secrets} {
		if _, err := kube.List(ctx, from, list, ofSet...); err != nil {
			return err
		}
	}

	s.Deployments = map[string]*appsv1.Deployment{}
	s.Pods = map[string][]corev1.Pod{}
	s.secrets = sets.New[string]()

	// Names are compared too, because users copy labels to objects of their own.
	for i, deployment := range deployments.Items {
		if id := deployment.Labels[s.set.IDLabel]; id != "" && deployment.Name+"-keyring" == s.set.User(id).Secret {
			s.Deployments[id] = &deployments.Items[i]
		}
	}
	for _, secret := range secrets.Items {
		if id := secret.Labels[s.set.IDLabel]; id != "" && secret.Name == s.set.User(id).Secret {
			s.secrets.Insert(id)
		}
	}

	for _, pod := range pods.Items {
		id := pod.Labels[s.set.IDLabel]
		s.Pods[id] = append(s.Pods[id], pod)
	}
	return nil
}

// AllPods returns the pods of all daemons, in the order of their IDs.
func (s State) AllPods() (all []corev1.Pod) {
	for _, id := range slices.Sorted(maps.Keys(s.Pods)) {
		all = append(all, s.Pods[id]...)
	}
	return all
}

// Excess returns the IDs of the daemons to remove: those that are not desired, and that may still have a Deployment, a
// Secret, a Ceph user or a registration.
func (s State) Excess() []string {
	known := sets.KeySet(s.Deployments).Union(s.secrets)

	// In an external cluster, a user or registration with such an ID may be the provider's. Only a Deployment or Secret shows
	// that the daemon was created here.
	if !s.external {
		known.Insert(s.set.IDs...)
		known.Insert(s.set.Registered...)
	}
	return sets.List(known.Delete(s.IDs...))
}

// ProvidersUser returns the wait for a desired daemon whose user belongs to the provider of an external cluster, or nil.
// Such a daemon is never started: an MDS, for one, would displace the provider's MDS of the same name.
func (s State) ProvidersUser() *kit.Wait {
	for _, id := range s.IDs {
		if s.usesProvidersName(id) {
			return child.ProvidersUser("metadata.name", s.set.User(id).Entity)
		}
	}
	return nil
}

// usesProvidersName reports whether an external cluster has a user of the daemon's name that this operator did not create.
func (s State) usesProvidersName(id string) bool {
	createdHere := s.secrets.Has(id) || s.Deployments[id] != nil
	return s.external && !createdHere && !s.keyInCeph(id).IsZero()
}

// key returns the key of a daemon's own user, or the zero value if the daemon has no user yet.
func (s State) key(id string) ceph.Secret {
	if s.usesProvidersName(id) {
		return ceph.Secret{}
	}
	return s.keyInCeph(id)
}

// keyInCeph returns the key of the Ceph user with the daemon's name, whoever created it, or the zero value.
func (s State) keyInCeph(id string) ceph.Secret {
	user, _ := auth.Find(s.keys.Entities, s.set.User(id).Entity)
	return user.Key
}

// secret builds a daemon's keyring Secret.
func (s State) secret(id string) *corev1.Secret {
	secret := cephx.Secret(s.cluster, s.set.User(id), s.key(id))
	s.own(id, secret)
	return secret
}

// own gives obj the namespace, labels and owner of a daemon's objects, and returns it.
func (s State) own(id string, obj kit.Object) kit.Object {
	obj.SetNamespace(s.cluster.Namespace)
	obj.SetLabels(labels.Merge(labels.Merge(obj.GetLabels(), s.set.Labels), labels.Set{s.set.IDLabel: id}))

	// The objects of a CephCluster have their owner already.
	if _, ofCluster := s.set.Owner.(*cephv1.CephCluster); !ofCluster {
		obj.SetOwnerReferences(podspec.ChildOwners(kit.KindOf(s.set.Owner), s.set.Owner))
	}
	return obj
}

// Plan returns the next step, for both Plan and Teardown of a controller. It has no wait once all
// daemons are up to date and ready, and the removed ones are gone.
func (s State) Plan() kit.Plan {
	plan := s.PlanUpdate()
	plan.Await(s.notReady())
	return kit.Join(s.Lost.PlanInBackground(), plan, s.PlanRemoval(s.Excess()))
}

// PlanKeys plans the Ceph users and Secrets of the desired daemons.
func (s State) PlanKeys() (plan kit.Plan) {
	var users []cephx.User
	for _, id := range s.IDs {
		if s.usesProvidersName(id) {
			continue
		}
		users = append(users, s.set.User(id))

		// In an external cluster, the Secret is written before the user is created, and so at first without a key.
		if !s.key(id).IsZero() || s.external {
			plan.Apply = append(plan.Apply, s.secret(id))
		}
	}

	plan.Wait = s.ProvidersUser()
	_, plan.Do = cephx.Plan(s.cluster, s.keys.Entities, users)
	return plan
}

// PlanUpdate plans everything that belongs to the desired daemons, keys included. Its wait is the rollout's.
func (s State) PlanUpdate() kit.Plan {
	step := s.Rollout.Plan()
	plan := kit.Join(kit.Plan{Apply: step.Apply, Wait: step.Wait}, s.PlanKeys())

	for _, id := range s.IDs {
		if s.key(id).IsZero() {
			continue // its Ceph user is created first
		}
		plan.Do = append(plan.Do, optional(s.set.Register, id)...)

		// While a daemon keeps its old pod, its further objects stay as they are, because a Service or a configuration must match
		// the running pod.
		awaitsRestart := s.Outdated(id) && !slices.Contains(step.Restart, s.set.Prefix+id)
		live := s.Deployments[id]
		keepsPod := live != nil && (kube.Skipped(live) || awaitsRestart)
		if keepsPod {
			continue
		}
		for _, obj := range optional(s.set.Objects, id) {
			plan.Apply = append(plan.Apply, s.own(id, obj))
		}
	}
	return plan
}

// PlanRemoval plans the next step for each of the given excess daemons. It has a wait until the last step.
func (s State) PlanRemoval(ids []string) (plan kit.Plan) {
	for _, id := range ids {
		plan = kit.Join(plan, s.planRemoval(id))
		// An edit of the owner since it was read may have brought the daemon back into the spec.
		plan.IfUnchanged = []kit.Object{s.set.Owner}
	}
	return plan
}

// Outdated reports whether a daemon still has to be restarted.
func (s State) Outdated(id string) bool { return s.Rollout.Outdated(s.set.Prefix + id) }

// Problem returns why a daemon's pod does not run, or nil if it runs or is starting.
func (s State) Problem(id string) *cephv1.Problem {
	if d := s.Deployments[id]; d != nil {
		return diagnose.Deployment(d, s.Pods[id])
	}
	return nil
}

// Service returns some of the daemons as one service.
func (s State) Service(ids ...string) Service {
	service := Service{Owner: s.set.Owner}
	for _, id := range ids {
		if deployment := s.Deployments[id]; deployment != nil {
			service.Deployments = append(service.Deployments, deployment)
			service.Pods = append(service.Pods, s.Pods[id]...)
		}
	}
	return service
}

// stillRunning names what still runs of a removed daemon, or returns "".
func (s State) stillRunning(id string) string {
	if s.set.Running != nil {
		if s.set.Running(id) {
			return s.set.Prefix + id
		}
		return ""
	}
	if pods := s.Pods[id]; len(pods) > 0 {
		return "pod " + pods[0].Name
	}
	return ""
}

// notReady returns the wait for the daemons that are missing or not rolled out, or nil. A known cause makes it blocked.
func (s State) notReady() *kit.Wait {
	var plan kit.Plan
	for _, id := range s.IDs {
		deployment := s.Deployments[id]
		if deployment == nil {
			plan.Await(&kit.Wait{Reason: ReasonNotReady, Message: fmt.Sprintf("creating %s daemon %s", s.set.Type, id)})
			continue
		}
		if kube.RolledOut(deployment) {
			continue
		}

		wait := &kit.Wait{Reason: ReasonNotReady, Message: "Deployment " + deployment.Name + " is not ready"}
		if cause := s.Problem(id); cause != nil {
			wait = &kit.Wait{Reason: ReasonNotReady, Severity: cephv1.Blocked, Message: cause.Message, Remedy: cause.Remedy}
		}
		if s.set.ServesClients && deployment.Status.ReadyReplicas == 0 {
			wait.For = PollDown
			wait = cmp.Or(s.Service(id).Outage(s.now, ReasonNotReady, "Deployment "+deployment.Name+" serves no clients"), wait)
		}
		plan.Await(wait)
	}
	return plan.Wait
}

// planRemoval plans the next step of a removal, in the order that the package comment gives.
func (s State) planRemoval(id string) kit.Plan {
	plan := kit.Plan{Wait: &kit.Wait{Reason: ReasonStopping, Message: fmt.Sprintf("removing %s daemon %s", s.set.Type, id), For: time.Second}}
	deployment := s.Deployments[id]
	running := s.stillRunning(id)
	unregister := optional(s.set.Unregister, id)

	switch {
	case deployment != nil && kube.Skipped(deployment):
		plan.Wait.Remedy = advice.Do("remove the label %s from Deployment %s", names.DoNotReconcileLabel, deployment.Name).
			Kubectl(deployment.Namespace, "label deployment %s %s-", deployment.Name, names.DoNotReconcileLabel)
		plan.Wait.Severity = cephv1.Blocked
		plan.Wait.For = 0

	case deployment != nil:
		plan.Apply = []kit.Object{s.secret(id)} // the Secret keeps the daemon in Excess once its Deployment is gone
		plan.Delete = []kit.Object{deployment}

	case running != "":
		plan.Wait.Message = "waiting for " + running + " to stop"
		plan.Wait.For = 5 * time.Second

	case len(unregister) > 0:
		plan.Do = unregister

	case !s.key(id).IsZero():
		plan.Do = []kit.Action{auth.Remove(s.set.User(id).Entity)}

	default:
		for _, obj := range append(optional(s.set.Objects, id), s.secret(id)) {
			plan.Delete = append(plan.Delete, s.own(id, obj))
		}
		plan.Wait = nil
	}
	return plan
}

// KeyStatus returns the new value of status.cephx.daemon.
func (s State) KeyStatus(current cephv1.CephxStatus) cephv1.CephxStatus {
	var users []string
	for _, id := range s.IDs {
		users = append(users, s.set.User(id).Entity)
	}
	return s.keys.Status(current, s.cluster.CephVersion, users...)
}

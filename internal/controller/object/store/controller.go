// Package store reconciles CephObjectStores: their pools, realm, options and gateways, and the connection that package
// objectstore gives to other controllers. It also reconciles the multisite kinds, CephObjectRealm, CephObjectZoneGroup and
// CephObjectZone, which take over the pools and the realm from a store with spec.zone.
//
// A store is one of three kinds:
//   - It has its own realm, zone group and zone, all named after it. This is the usual case.
//   - It is a zone member: spec.zone names a CephObjectZone, and the store only runs gateways for it.
//   - It is external: the gateways run elsewhere, and the store only publishes a connection to them.
//
// Reading a realm takes subprocesses. A store's own realm is read only when the record Secret says that the spec has not been
// applied to it, and before anything is deleted.
package store

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// Reasons of waits, in addition to those of packages objectstore, pools and rollout.
const (
	ReasonProvisioning = "Provisioning"
	ReasonNoPool       = "PoolNotFound"
	ReasonNoZone       = "ZoneNotFound"
	ReasonNoGateway    = "GatewaysNotReady"
	ReasonGatewayError = "GatewayError"
	ReasonUnsupported  = "Unsupported"
	ReasonUnknownData  = "BucketsUnknown"
	ReasonScanTimeout  = "ScanTimedOut"
	ReasonStopping     = "StoppingGateways"
	ReasonDeleting     = "Deleting"

	ReasonNoRealm      = "RealmNotReady"
	ReasonNoGroup      = "ZoneGroupNotFound"
	ReasonZoneNotReady = "ZoneNotReady"
	ReasonNoMaster     = copies.ReasonMasterUnreachable
	ReasonStalePools   = "PoolsNotEmpty"
	ReasonKept         = "SettingsNotApplied"
	ReasonAwaitingSync = "AwaitingSync"
	ReasonSteppingDown = "SteppingDown"
	ReasonRotating     = "PreviousKeyValid"
)

// poll is the interval for probing the gateways and reading the user's Secrets, which are not watched.
const poll = 30 * time.Second

type controller struct {
	reader access.Reader
	stores *objectstore.Opener
}

// Define returns the controller of CephObjectStores.
func Define(reader access.Reader, stores *objectstore.Opener) kit.Definition {
	options := kit.Options{Dependents: dependents(), PlanWhileBlocked: true, Timeout: 5 * time.Minute}

	toStore := kube.OnlyApp(spec.App, kube.ToLabel(spec.IDLabel))
	for _, kind := range []kit.Object{&appsv1.Deployment{}, &corev1.Pod{}, &corev1.Service{}, &corev1.Secret{}, &policyv1.PodDisruptionBudget{}} {
		options.Watches = append(options.Watches, kit.Watch{Object: kind, Map: toStore, When: kube.Changed()})
	}
	options.Watches = append(options.Watches, kit.Watch{
		Object: &cephv1.CephObjectZone{}, Map: kube.ToAll(&cephv1.CephObjectStoreList{}), When: kube.Changed(), Optional: true,
	})
	options.Watches = append(options.Watches, access.WatchKeys(&cephv1.CephObjectStoreList{}))

	return child.Define(reader, &controller{reader, stores}, options)
}

// state is the observed state of a store.
type state struct {
	// Builder has Store, which is the resource, and Cluster, Zone, Config and Key.
	spec.Builder
	// storage has the pools, the realm and the site.
	storage
	// membership is empty unless the store has spec.zone.
	membership
	// record is the content of recordSecret, which may be nil.
	record       applied
	recordSecret *corev1.Secret
	// connection is the published connection, with which other controllers reach the gateways. Config.Connection has only the
	// parts that come from the user's Secrets.
	connection objectstore.Connection
	// secrets are the Secrets that the operator has written for the store, sorted by name.
	secrets    []corev1.Secret
	deployment *appsv1.Deployment
	service    *corev1.Service
	budget     *policyv1.PodDisruptionBudget
	pods       []corev1.Pod
	lostPods   daemons.LostPods
	// keptRemedy is the result of keptBucketsRemedy. It is read only during a deletion.
	keptRemedy advice.Remedy
	// probeWait is why the gateways do not answer, or nil.
	probeWait *kit.Wait
	// keysRejected means that the gateways answer, but do not accept the connection's keys.
	keysRejected bool
	// vaultProblem is what endangers the access to encrypted objects, or nil.
	vaultProblem *cephv1.Problem
	// now is when the user's Secrets were read.
	now time.Time

	// entities has the gateways' cephx user if it exists, and nothing else.
	entities []auth.Entity
	// keys are the cluster's daemon keys, from which status.cephx is derived.
	keys cephx.Keys
	// providersUser means that the cluster is external, and that its provider already has a cephx user with the gateways' name.
	// The operator must not change that user, so entities is then empty.
	providersUser bool
	// users has an entry for each internal RGW user that this reconcile has read. The value is nil if the user does not exist.
	users map[string]*rgw.User
	// rollout is nil until gateways can run.
	rollout *rollout.State
}

const storeRecord = record.InSecret[applied]("rook-ceph-rgw-<store>-record")

// applied is what the operator has applied to Ceph.
type applied struct {
	// Realm is the realmVersion that was last applied, or realmChanging. It is empty for
	// a store that is new or not yet adopted.
	Realm string `json:"realmVersion,omitempty"`
	// DomainRoot is the pool and namespace in which the zone lists its buckets. It shows later whether they have been lost.
	DomainRoot rgw.Location `json:"domainRoot,omitempty"`
	// Options are the config options that the operator has set, and so may remove.
	Options options.Record `json:"options,omitempty"`
	// Zone is the CephObjectZone that the store has joined.
	Zone string `json:"zone,omitempty"`
}

// realmChanging is the value of applied.Realm while the realm is being changed or deleted. It matches no realmVersion.
const realmChanging = "changing"

// save returns the action that writes the store's record Secret.
func (s state) save(r applied) kit.Action {
	return kit.Apply{Object: s.Secret(storeRecord.Of(s.Store.Name).Name(), storeRecord.DataOver(s.recordSecret, r))}
}

func (s state) deleting() bool { return !s.Store.DeletionTimestamp.IsZero() }

// New implements child.Controller.
func (*controller) New() *cephv1.CephObjectStore { return &cephv1.CephObjectStore{} }

// Standalone implements child.Standalone.
func (*controller) Standalone(store *cephv1.CephObjectStore) bool { return store.Spec.IsExternal() }

// refusal returns a terminal error for a store that the controller leaves alone.
func (s state) refusal() error {
	switch {
	case s.Store.Spec.IsExternal() && s.deployment != nil:
		return kit.Terminal("spec.gateway.externalRgwEndpoints", "the store has gateways of its own; create another store for external ones")
	case s.record.Zone != "" && !s.isZoneMember():
		return kit.Terminal("spec.zone.name", "the store cannot leave zone %s; restore the setting", s.record.Zone)
	}
	return spec.CheckName(s.Store)
}

// Observe implements child.Controller.
func (c *controller) Observe(ctx context.Context, store *cephv1.CephObjectStore, cluster access.Cluster) (observed state, err error) {
	observed.Builder = spec.Builder{Store: store, Cluster: cluster.Pods}
	if err := c.observeObjects(ctx, &observed); err != nil {
		return observed, err
	}
	if observed.refusal() != nil {
		return observed, nil
	}

	if err := c.observeSite(ctx, &observed); err != nil {
		return observed, err
	}
	if err := c.observeConfig(ctx, &observed); err != nil {
		return observed, err
	}
	c.observeGateways(ctx, &observed)
	observed.vaultProblem = c.observeVaults(ctx, &observed)
	if observed.deleting() {
		if observed.contents.blockers, err = c.otherDependents(ctx, store); err != nil {
			return observed, err
		}
		observed.keptRemedy = keptBucketsRemedy(ctx, c.reader.Live, store)
	}

	// An external store has no pools, realm or gateways in this cluster.
	if store.Spec.IsExternal() {
		return observed, nil
	}
	if err := observed.observePools(ctx, c.reader.Cache, store, cluster); err != nil {
		return observed, err
	}
	if err := c.observeOwnLosses(ctx, &observed); err != nil {
		return observed, err
	}
	if observed.deleting() {
		if err := observed.observeSharers(ctx, child.Consumers(c.reader, cluster), store); err != nil {
			return observed, err
		}
	}

	// The order matters: the users need the realm, and the rollout needs the realm and the cephx key.
	for _, observe := range []func(context.Context, *state, access.Cluster) error{
		observeMembership, c.observeKey, observeContents, observeRealm, observeUsers, c.observeMasterAdmin, c.observeRollout,
	} {
		if err := observe(ctx, &observed, cluster); err != nil {
			return observed, err
		}
	}
	return observed, nil
}

func (s state) key(name string) kit.Key { return kit.Key{Namespace: s.Store.Namespace, Name: name} }

// observeObjects reads the store's Kubernetes objects, its connection and its record.
func (c *controller) observeObjects(ctx context.Context, observed *state) (err error) {
	from := kube.CacheFirst(c.reader.Cache, c.reader.Live)
	if observed.deployment, err = kube.Lookup[appsv1.Deployment](ctx, from, observed.key(spec.DeploymentName(observed.Store))); err != nil {
		return err
	}
	if observed.service, err = kube.Lookup[corev1.Service](ctx, from, observed.key(observed.Store.ServiceName())); err != nil {
		return err
	}
	if observed.budget, err = kube.Lookup[policyv1.PodDisruptionBudget](ctx, from, observed.key(observed.Store.ServiceName())); err != nil {
		return err
	}

	own := []client.ListOption{client.InNamespace(observed.Store.Namespace), client.MatchingLabels(spec.Selector(observed.Store))}
	pods, err := kube.List(ctx, from, &corev1.PodList{}, own...)
	if err != nil {
		return err
	}
	secrets, err := kube.List(ctx, from, &corev1.SecretList{}, own...)
	if err != nil {
		return err
	}

	observed.pods = pods.Items
	observed.lostPods, err = daemons.ObserveLostPods(ctx, c.reader, observed.pods, daemons.ForceDeleteAfter)
	if err != nil {
		return err
	}

	observed.secrets = slices.SortedFunc(slices.Values(secrets.Items), func(a, b corev1.Secret) int { return cmp.Compare(a.Name, b.Name) })

	var connection corev1.Secret
	if _, err := kube.Get(ctx, from, observed.key(objectstore.SecretName(observed.Store.Name)), &connection); err != nil {
		return err
	}
	observed.connection = objectstore.ParseConnection(connection.Data)

	observed.record, observed.recordSecret, err = storeRecord.Of(observed.Store.Name).Read(ctx, c.reader.Live, observed.Store.Namespace)
	return err
}

// observeConfig validates the spec and resolves the user's Secrets into observed.Config.
func (c *controller) observeConfig(ctx context.Context, observed *state) (err error) {
	observed.now = kit.Now(ctx)

	// Each Secret is read once, so that a certificate and its key are of the same version. The callback cannot return an error,
	// so it keeps the first one in err and reads no more.
	read := map[string]*corev1.Secret{}
	observed.Config = spec.Resolve(observed.Store, observed.Zone, observed.Version(), func(name string) (map[string][]byte, bool) {
		_, done := read[name]
		if !done && err == nil && len(validation.IsDNS1123Subdomain(name)) == 0 {
			read[name], err = kube.Lookup[corev1.Secret](ctx, c.reader.Live, observed.key(name))
		}
		if read[name] == nil {
			return nil, false
		}
		return read[name].Data, true
	})
	return err
}

// Plan implements child.Controller. It also runs while a deletion is blocked.
func (*controller) Plan(_ *cephv1.CephObjectStore, cluster access.Cluster, observed state) kit.Plan {
	if err := observed.refusal(); err != nil {
		return kit.Plan{Err: err}
	}

	plan := observed.plan(cluster)
	plan.Await(observed.outage()) // no other wait may hide it
	plan.Status = observed.status()
	plan.Next = poll
	plan.Conditions = append(plan.Conditions, observed.advisories()...)
	return kit.Join(keepPolling(plan), certificate.Plan(observed.now, observed.Config.Certificates...))
}

// keepPolling turns a terminal error into a wait, so that an invalid pool setting does not stop the
// renewal of certificates or the reports of sync lag.
func keepPolling(plan kit.Plan) kit.Plan {
	if invalid, ok := kit.AsTerminal(plan.Err); ok {
		plan.Err = nil
		plan = kit.Join(invalidSpec(invalid.Error()), plan)
	}
	return plan
}

// hasRun reports whether the status shows that the store has had gateways or has been reconciled successfully.
func hasRun(store *cephv1.CephObjectStore) bool {
	return store.Status != nil && (store.Status.Selector != "" || store.Status.ObservedGeneration > 0)
}

// storeSharingOptions returns the name of a store that has precedence over this new one and would share options with it, or "".
// Ceph applies the options of a section to all sections below it: those of client.rgw.my.store.a, the user of "my-store", also
// apply to client.rgw.my.store.a.1.a, the user of "my-store-a-1".
func (s state) storeSharingOptions() string {
	for i := range s.stores {
		other := &s.stores[i]
		theirs := spec.User(other).Entity
		ours := spec.User(s.Store).Entity
		nested := strings.HasPrefix(theirs, ours+".") || strings.HasPrefix(ours, theirs+".")
		if nested && !hasRun(s.Store) && child.Precedes(other, s.Store, hasRun(other), false) {
			return other.Name
		}
	}
	return ""
}

func (s state) plan(cluster access.Cluster) kit.Plan {
	if err := child.CheckPods(cluster.Settings.Children, &s.Store.Spec); err != nil {
		return kit.Plan{Err: err}
	}

	switch {
	case len(s.Config.Problems) > 0:
		return s.planInvalidConfig()
	case s.Store.Spec.IsExternal():
		return kit.Plan{Apply: []kit.Object{s.Secret(objectstore.SecretName(s.Store.Name), s.Config.Connection.Data())}, Wait: s.probeWait}
	case s.deleting() && !s.operable():
		return kit.Plan{}
	case s.providersUser:
		return kit.Plan{Wait: child.ProvidersUser("metadata.name", spec.User(s.Store).Entity)}
	case s.deployment == nil && s.storeSharingOptions() != "":
		return child.Conflict("metadata.name", "Ceph would share gateway options with CephObjectStore %s, because one name is the other followed by -a",
			s.storeSharingOptions())
	case s.zoneWait != nil:
		return kit.Plan{Wait: s.zoneWait}
	case s.nameTaken():
		return child.Conflict("metadata.name", "there is already a realm, zone group or zone named %s; set spec.zone.name to serve a zone, or use another name",
			s.Store.Name)
	case s.realm != nil && s.realm.Foreign():
		return child.Conflict("metadata.name", "a zone or zone group named %s belongs to another realm", s.Store.Name)
	}
	return s.planLocalStore(cluster)
}

// planInvalidConfig reports the problems of the spec and of the Secrets that it names.
func (s state) planInvalidConfig() kit.Plan {
	plan := invalidSpec(kit.FewOf(s.Config.Problems, "; "))
	if s.Config.Missing.HasAll(s.Config.Problems...) {
		plan.Wait.Reason = child.ReasonNotFound
		plan.Wait.Remedy = advice.Do("create it, or correct the field")
	}

	if s.Store.Spec.Gateway.ServingCertificateSecret() != "" && !s.Store.Spec.IsExternal() {
		plan.Apply = append(plan.Apply, s.Service()) // OpenShift issues the certificate once the Service exists
	}
	return plan
}

// planLocalStore plans the pools, realm, users and gateways of a valid store that is not external.
func (s state) planLocalStore(cluster access.Cluster) kit.Plan {
	var storage, realm kit.Plan
	if !s.isZoneMember() {
		storage = s.planPools()
		realm = s.planRealm()
	}
	// Pools are not created or changed for a layout that the realm cannot take.
	if refused(realm) {
		storage.Do = nil
	}

	noGateways := s.deployment == nil && s.rollout == nil
	if noGateways && (refused(storage) || refused(realm)) {
		return kit.Join(storage, kit.Plan{Err: realm.Err, Wait: realm.Wait})
	}

	users := s.planUsers(cluster)

	// The record counts the spec as applied only once neither the realm nor its users need a change.
	next := s.record
	next.Zone = s.Store.Spec.Zone.Name
	var makeDefault kit.Plan
	ownRealmChanges := !s.isZoneMember() && (len(realm.Do) > 0 || !s.poolsExist() || len(s.losses) > 0)
	switch {
	case ownRealmChanges && next.Realm != "":
		// Reverting the spec must not hide a change that is half done.
		next.Realm = realmChanging
	case next.Realm != s.realmVersion() && s.realmReady() && len(users.Do) == 0:
		// The realm is made the default only once per change, so that two stores with this setting do not take turns forever.
		if s.Store.Spec.DefaultRealm {
			makeDefault.Do = append(makeDefault.Do, s.site.Command("realm default"))
		}
		next.Realm = s.realmVersion()
		next.DomainRoot = rgw.Location(s.realm.Zone.Text("domain_root"))
	}

	// Options precede pools: if Ceph rejects one, no pool is created.
	plan := kit.Join(makeDefault, s.planOptions(next), s.planKey(cluster), storage, realm, users,
		s.planGateways(cluster), s.planMasterAdmin(), s.lostPods.PlanInBackground())
	if noGateways && plan.Wait == nil {
		plan.Await(&kit.Wait{Reason: ReasonProvisioning, Message: "creating the pools, the realm and the gateways' key", For: time.Second})
	}
	return plan
}

// refused reports whether a plan cannot go ahead, because it has an error or a wait.
func refused(plan kit.Plan) bool { return plan.Err != nil || plan.Wait != nil }

// invalidSpec is a wait and not a terminal error, because the remedy may be in a Secret or in Ceph.
func invalidSpec(message string) kit.Plan {
	return kit.Plan{Wait: &kit.Wait{Reason: kit.ReasonInvalidSpec, Message: message, Severity: cephv1.Blocked, For: poll / 2}}
}

package store

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

type realmController struct {
	reader access.Reader
	stores *objectstore.Opener
}

// DefineRealm returns the controller of CephObjectRealms.
func DefineRealm(reader access.Reader, stores *objectstore.Opener) kit.Definition {
	return child.Define(reader, &realmController{reader, stores}, kit.Options{
		// A former operator's realm has no finalizer yet when the cluster's objects are anchored.
		Anchors: kit.Anchors{Existing: []kit.Object{&corev1.Secret{}}, Except: func(secret kit.Object) bool {
			return !slices.ContainsFunc(secret.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.Kind == "CephObjectRealm" })
		}},
		Dependents: []kit.Dependent{dependent(&cephv1.CephObjectZoneGroup{}, func(g *cephv1.CephObjectZoneGroup) string { return g.Spec.Realm })},
		Watches:    []kit.Watch{{Object: &cephv1.CephObjectZone{}, Map: kube.ToAll(&cephv1.CephObjectRealmList{}), When: kube.Gone()}},
	})
}

// realmState is the observed state of a realm. Its site uses the realm's name for the zone group and zone too.
type realmState struct {
	storage
	link link
	// newKey is the key with which to create the realm's Secret. It is zero unless the Secret is to be created.
	newKey rgw.Key
	// joinedZones are the CephObjectZones that have been created in the realm.
	joinedZones []string
	// source is the gateway at spec.pull.endpoint, and pullError why it cannot be reached. Both are nil if it was not
	// contacted.
	source    rgw.Gateway
	pullError error
	// clashingGroup is a zone group of the realm to pull whose name another realm of this cluster uses, or "".
	clashingGroup string
	// makeDefault means that this reconcile makes the realm the cluster's default realm.
	makeDefault bool
	// groups are the realm's zone groups in this cluster. They are read only during a deletion.
	groups []string
	// hasLocalZone means that a zone of the realm lives in this cluster. It is read only during a deletion.
	hasLocalZone bool
}

// New implements child.Controller.
func (*realmController) New() *cephv1.CephObjectRealm { return &cephv1.CephObjectRealm{} }

// Observe implements child.Controller.
func (c *realmController) Observe(ctx context.Context, realm *cephv1.CephObjectRealm, cluster access.Cluster) (observed realmState, err error) {
	observed.site = rgw.Site{Realm: realm.Name, Group: realm.Name, Zone: realm.Name}
	if observed.link, err = readLink(ctx, c.reader, client.ObjectKeyFromObject(realm)); err != nil {
		return observed, err
	}
	if err := observed.observePools(ctx, c.reader.Cache, realm, cluster); err != nil {
		return observed, err
	}
	if err := observed.readRealm(ctx, cluster.Ceph); err != nil {
		return observed, err
	}

	for i := range observed.zones {
		progress, stored, err := readZoneRecord(ctx, c.reader, &observed.zones[i])
		if err != nil {
			return observed, err
		}
		if stored != nil && progress.Site.Realm == realm.Name {
			observed.joinedZones = append(observed.joinedZones, realm.Namespace+"/"+observed.zones[i].Name)
		}
	}

	if !realm.DeletionTimestamp.IsZero() {
		err = observed.observeDeletion(ctx, cluster.Ceph)
		return observed, err
	}

	// The realm is made the default, and its source contacted, once per change of the spec: two default realms must not
	// fight, and a pulled realm outlives its source.
	changed := realm.Status == nil || realm.Status.ObservedGeneration != realm.Generation
	if realm.Spec.DefaultRealm && observed.realm.Realm != nil {
		exists, ours, err := rgw.DefaultRealm(ctx, cluster.Ceph, observed.realm.Realm.Text("id"))
		observed.makeDefault = !exists || (changed && !ours)
		if err != nil {
			return observed, err
		}
	}

	endpoint := realm.Spec.Pull.Endpoint
	needsSource := changed || observed.realm.Period == nil
	switch {
	case endpoint == "" && observed.link.secret == nil:
		observed.newKey, err = observed.findKey(ctx, cluster.Ceph)
	case spec.EndpointHost(endpoint) != "" && observed.link.problem() == "" && needsSource:
		var period rgw.Document
		observed.link.realmID = observed.realm.Realm.Text("id")
		observed.source, period, observed.pullError = observed.link.reach(ctx, c.stores, []string{endpoint})
		_, observed.clashingGroup, err = observed.localGroups(ctx, cluster.Ceph, period)
	}
	return observed, err
}

// observeDeletion finds out whether a zone of the realm lives in this cluster and, if none does, what is left to remove.
func (s *realmState) observeDeletion(ctx context.Context, commander ceph.Commander) (err error) {
	// A zone that is older than its realm may lack the realm's ID.
	for _, zone := range rgw.Zones(s.realm.Period) {
		s.hasLocalZone, err = rgw.Location(rgw.RootPool).Has(ctx, commander, "zone_info."+zone.Text("id"))
		if err != nil || s.hasLocalZone {
			return err
		}
	}

	s.groups, _, err = s.localGroups(ctx, commander, s.realm.Period)
	if err == nil {
		err = s.observeRemains(ctx, commander)
	}

	// A zone that has not been committed is in no period, but has the realm's ID.
	s.hasLocalZone = s.contents.root.Zones > 0
	return err
}

// localGroups compares the zone groups of a period with those in this cluster. present are the groups that this cluster has
// too. clash is a name that a group of another realm has here, or "". Pulling the period would take that name away from it.
func (s storage) localGroups(ctx context.Context, commander ceph.Commander, period rgw.Document) (present []string, clash string, err error) {
	if !s.poolExists(rgw.RootPool) {
		return nil, "", nil
	}

	for _, group := range rgw.Groups(period) {
		site := s.site
		site.Group = group.Text("name")
		local, err := site.Get(ctx, rgw.Tool(commander), "zonegroup")
		if err != nil {
			return nil, "", err
		}

		switch {
		case local.Text("id") == group.Text("id"):
			present = append(present, site.Group)
		case local != nil && local.Text("realm_id") != period.Text("realm_id"):
			clash = site.Group
		}
	}
	return present, clash, nil
}

// findKey returns the key that the realm's zones in this cluster use, or a new one.
func (s realmState) findKey(ctx context.Context, commander ceph.Commander) (rgw.Key, error) {
	for _, member := range rgw.Zones(s.realm.Period) {
		site := s.site
		site.Zone = member.Text("name")
		zone, err := site.Get(ctx, rgw.Tool(commander), "zone")
		key := rgw.SystemKey(zone)
		if err != nil {
			return key, err
		}
		if !key.IsZero() && zone.Text("id") == member.Text("id") {
			return key, nil
		}
	}
	return rgw.NewKey(), nil
}

// Plan implements child.Controller.
func (*realmController) Plan(realm *cephv1.CephObjectRealm, cluster access.Cluster, observed realmState) (plan kit.Plan) {
	const field = "spec.pull.endpoint"
	pull := realm.Spec.IsPullRealm()

	switch {
	case pull && spec.EndpointHost(realm.Spec.Pull.Endpoint) == "":
		return kit.Plan{Err: kit.Terminal(field, spec.EndpointFormat)}
	case observed.realm.Period == nil && len(observed.joinedZones) > 0:
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoRealm, Severity: cephv1.Blocked,
			Remedy:  advice.Do("restore the pool to keep the zones; deleting them gives up the objects that no other site has copied"),
			Message: fmt.Sprintf("the realm is missing from pool %s, but still has CephObjectZone %s", rgw.RootPool, kit.Few(observed.joinedZones))}}
	case !observed.newKey.IsZero():
		secret := cephx.Opaque(cluster.Pods, observed.link.secretName(), rgw.RealmKeys{Key: observed.newKey}.Data())
		secret.OwnerReferences = podspec.ChildOwners("CephObjectRealm", realm)
		plan.Create = append(plan.Create, secret)
	case observed.link.secret == nil && pull:
		return kit.Plan{Wait: child.Blocked(child.ReasonNotFound, "spec.pull: "+observed.link.problem(), advice.Do("copy it from the cluster of the master zone"))}
	case observed.link.problem() != "" && pull:
		return invalidSpec("spec.pull: " + observed.link.problem() + "; copy it from the cluster of the master zone")
	case observed.link.problem() != "":
		return invalidSpec(observed.link.problem())
	case observed.pullError != nil:
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonNoMaster, Message: field + ": " + observed.pullError.Error(), Severity: cephv1.Blocked, For: retry,
			Remedy: advice.Do("check spec.pull.endpoint and Secret %s", observed.link.secretName())}}
	case observed.clashingGroup != "":
		return child.Conflict(field, "the realm has a zone group %s, and so has another realm of this cluster", observed.clashingGroup)
	}

	root, exists := observed.pools.Pool(rgw.RootPool)
	if !exists { // with Ceph's default size and rule, until a zone has others
		plan.Do = append(plan.Do, pools.Create{Change: pool.Create(pool.Spec{Name: rgw.RootPool, PGNum: 8, PGNumMin: 8})})
	}
	if !root.HasApplication("rgw") {
		plan.Do = append(plan.Do, tagRootPool())
	}

	switch {
	case observed.realm.Period == nil && observed.source != nil:
		plan.Do = append(plan.Do, observed.site.Pull(observed.source))
	case observed.realm.Period == nil:
		plan.Do = append(plan.Do, observed.site.Command("realm create"))
	case observed.makeDefault:
		plan.Do = append(plan.Do, observed.site.Command("realm default"))
	}
	return plan
}

// removeZones is the remedy for zones that keep a realm from being deleted. The guide says how to keep their objects.
var removeZones = advice.Do("remove them from the realm").Guide(multisiteGuide + "#remove-a-zone")

// Teardown implements child.Controller. It removes this cluster's copy of the realm, unless a zone
// without a CephObjectZone lives here.
func (*realmController) Teardown(realm *cephv1.CephObjectRealm, _ access.Cluster, observed realmState) (plan kit.Plan) {
	if len(observed.joinedZones) > 0 {
		zones := kit.Blockers{{Kind: "CephObjectZone", Names: observed.joinedZones, Empty: true}}
		return kit.Plan{Wait: zones.Wait(removeZones)}
	}

	if observed.hasLocalZone {
		plan.Do = observed.releaseRootPool()
	} else {
		var step []kit.Action
		for _, group := range observed.groups {
			observed.site.Group = group
			step = append(step, observed.site.Command("zonegroup delete"))
		}

		// If Ceph forbids deleting pools, the empty root pool stays instead of blocking the deletion.
		preservePool := observed.pools.Option("mon_allow_pool_delete") == "false"
		step = append(step, observed.removeRealm(preservePool)...)
		if len(step) > 0 {
			return kit.Plan{Do: []kit.Action{deleteIfStillPlanned(step)}}
		}
		plan.Do = observed.setDashboardKey(rgw.Key{})
	}

	// A Secret that the user has provided, such as the keys of a pulled realm, is not the operator's to delete.
	if secret := observed.link.secret; secret != nil && names.OwnedBy(secret, "CephObjectRealm", realm) {
		plan.Delete = append(plan.Delete, secret)
	}
	return plan
}

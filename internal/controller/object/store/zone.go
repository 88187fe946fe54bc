package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// zoneController is the only writer of a zone, of its entry in the zone group, and of the periods that
// publish them, apart from a failover by the plugin. Stores only give it their addresses.
type zoneController struct {
	reader access.Reader
	stores *objectstore.Opener
	// committing has the key of each realm with a commit in progress.
	committing sync.Map
}

// DefineZone returns the controller of CephObjectZones.
func DefineZone(reader access.Reader, stores *objectstore.Opener) kit.Definition {
	return child.Define(reader, &zoneController{reader: reader, stores: stores}, kit.Options{
		Watches:          watchAll(&cephv1.CephObjectZoneList{}, &cephv1.CephObjectRealm{}, &cephv1.CephObjectZoneGroup{}, &cephv1.CephObjectStore{}),
		PlanWhileBlocked: true,
		Timeout:          5 * time.Minute,
	})
}

// zoneRecord is the ConfigMap with a zone's zoneProgress. It is written before Ceph is changed.
const zoneRecord = record.InConfigMap[zoneProgress]("rook-ceph-zone-<zone>-record")

// zoneProgress is what the operator remembers of a zone.
type zoneProgress struct {
	// UID is that of the CephObjectZone.
	UID  types.UID `json:"uid"`
	Site rgw.Site  `json:"site"`
	// ID is the zone's ID in Ceph, once it exists.
	ID string `json:"id,omitempty"`
	// State names a change that has begun and not ended: zoneJoining, zoneReloading or zoneLeaving. It is usually empty.
	State string `json:"state,omitempty"`
	// Adopted is the version of the spec with which an existing zone was adopted. Until the spec changes,
	// the period stays as it is.
	Adopted string `json:"adoptedVersion,omitempty"`
	// Stall limits the restarts for a stalled metadata sync.
	Stall syncStall `json:"stall,omitzero"`
	// CopiedUntil is when the zone's last store was deleted, once the master of the zone group has all objects from before
	// that. It is zero until then. Only gateways can measure this, so it is recorded for the time after they have stopped.
	CopiedUntil time.Time `json:"copiedUntil,omitzero"`
}

// Values of zoneProgress.State.
const (
	// zoneJoining means that no gateway has served the zone.
	zoneJoining = "joining"
	// zoneReloading means that the gateways need a commit to load the zone again.
	zoneReloading = "reloading"
	// zoneLeaving means that the zone is being removed, so no store may start to serve it.
	zoneLeaving = "leaving"
)

// readZoneRecord returns the zone's record, and its ConfigMap. If that is nil, the result has only the site that the
// spec names, whose realm is empty if the CephObjectZoneGroup does not exist.
func readZoneRecord(ctx context.Context, from access.Reader, zone *cephv1.CephObjectZone) (zoneProgress, *corev1.ConfigMap, error) {
	progress, configMap, err := zoneRecord.Of(zone.Name).Read(ctx, from.Live, zone.Namespace)
	if err != nil {
		return progress, nil, err
	}

	// The record of an earlier resource of this name remains if its finalizer was removed by hand.
	if configMap != nil && progress.UID == zone.UID {
		return progress, configMap, nil
	}

	progress = zoneProgress{Site: rgw.Site{Group: zone.Spec.ZoneGroup, Zone: zone.Name}}
	group, err := lookup[cephv1.CephObjectZoneGroup](ctx, from, zone, zone.Spec.ZoneGroup)
	if group != nil {
		progress.Site.Realm = group.Spec.Realm
	}
	return progress, nil, err
}

// zoneState is the observed state of a zone.
type zoneState struct {
	storage
	// zone is the resource. The zone in Ceph is storage.realm.Zone.
	zone   *cephv1.CephObjectZone
	owners []metav1.OwnerReference
	// record and recordMap are the results of readZoneRecord. recorded is false until that ConfigMap has been written.
	record    zoneProgress
	recordMap *corev1.ConfigMap
	recorded  bool
	// parent is the zone's CephObjectRealm, or nil.
	parent *cephv1.CephObjectRealm
	link   link
	// joinWait is why a zone that is not in the period cannot join it, or nil.
	joinWait *kit.Wait
	// master is a gateway of the master zone. A secondary zone looks for one when it has a change to
	// commit, and sets masterWait if there is none.
	master     rgw.Gateway
	masterWait *kit.Wait
	// periodOutdated means that another zone has a later period. If the local period calls this zone the master, there has been
	// a failover, and master is a gateway that has the later period.
	periodOutdated bool
	// runningDeployments are the zone's Deployments that still have gateways. They are read only in a master that has been
	// replaced.
	runningDeployments []string
	// unverifiedSuccessor names a zone whose unauthenticated endpoint says that this master has been replaced.
	unverifiedSuccessor string
	now                 time.Time
	// systemKeyUnknown means that this zone is the master, and that none of its RGW users has the zone's system key.
	systemKeyUnknown bool
	// systemUser is the realm's system user, or nil. It is read only if systemKeyUnknown is true.
	systemUser *rgw.User
	rotation   rotation
	sync       syncMeasurement
	// copiedUntil is the next value of zoneProgress.CopiedUntil.
	copiedUntil time.Time
	// contacts are the other zones that this reconcile has tried to reach, by name.
	contacts map[string]contact
}

// contact is the result of link.reach.
type contact struct {
	gateway rgw.Gateway
	period  rgw.Document
	err     error
}

// contact reaches another zone with this zone's key, at most once in a reconcile.
func (c *zoneController) contact(ctx context.Context, observed *zoneState, zone rgw.Document) (rgw.Gateway, rgw.Document, error) {
	peer, tried := observed.contacts[zone.Text("name")]
	if !tried {
		peer.gateway, peer.period, peer.err = observed.link.forRealm(*observed.realm).reach(ctx, c.stores, zone.Strings("endpoints"))
		observed.contacts[zone.Text("name")] = peer
	}
	return peer.gateway, peer.period, peer.err
}

func (s zoneState) recordObject(progress zoneProgress) *corev1.ConfigMap {
	progress.UID = s.zone.UID
	return &corev1.ConfigMap{
		Namespace: s.zone.Namespace, Name: zoneRecord.Of(s.zone.Name).Name(), OwnerReferences: s.owners,
		Data: zoneRecord.DataOver(s.recordMap, progress),
	}
}

// save returns the action that stores the record with the given state.
func (s zoneState) save(state string) kit.Action {
	progress := zoneProgress{Site: s.site, ID: cmp.Or(s.realm.Zone.Text("id"), s.record.ID), State: state, Stall: s.nextStall(), CopiedUntil: s.copiedUntil}
	if s.unchangedSinceAdoption() {
		progress.Adopted = s.specVersion()
	}
	return kit.Apply{Object: s.recordObject(progress)}
}

func (s zoneState) deleting() bool { return !s.zone.DeletionTimestamp.IsZero() }

// inUse reports whether the zone may hold data.
func (s zoneState) inUse() bool { return s.realm.Committed() != nil && s.record.State != zoneJoining }

// New implements child.Controller.
func (*zoneController) New() *cephv1.CephObjectZone { return &cephv1.CephObjectZone{} }

// Observe implements child.Controller.
func (c *zoneController) Observe(ctx context.Context, zone *cephv1.CephObjectZone, cluster access.Cluster) (observed zoneState, err error) {
	observed.zone = zone
	observed.owners = podspec.ChildOwners("CephObjectZone", zone)
	observed.now = kit.Now(ctx)

	observed.record, observed.recordMap, err = readZoneRecord(ctx, c.reader, zone)
	observed.recorded = observed.recordMap != nil
	if err != nil {
		return observed, err
	}
	if observed.record.Site.Realm == "" {
		return observed, nil // the CephObjectZoneGroup does not exist
	}
	observed.site = observed.record.Site
	observed.want = zone.Spec
	observed.copiedUntil = observed.record.CopiedUntil
	observed.contacts = map[string]contact{}

	// A deletion destroys data, so it must not rely on a stale cache.
	from := c.reader.Cache
	if observed.deleting() {
		from = c.reader.Live
	}
	if err := observed.observePools(ctx, from, zone, cluster); err != nil {
		return observed, err
	}
	if observed.deleting() {
		if err := observed.observeSharers(ctx, child.Consumers(c.reader, cluster), zone); err != nil {
			return observed, err
		}
	}
	if err := observed.applyRecordedZones(ctx, kube.CacheFirst(from, c.reader.Live)); err != nil {
		return observed, err
	}

	if err := observed.readRealm(ctx, cluster.Ceph); err != nil {
		return observed, err
	}
	if refused(observed.refuseForeignZone()) {
		return observed, nil
	}

	if observed.parent, err = lookup[cephv1.CephObjectRealm](ctx, c.reader, zone, observed.site.Realm); err != nil {
		return observed, err
	}
	if observed.link, err = readLink(ctx, c.reader, kit.Key{Namespace: zone.Namespace, Name: observed.site.Realm}); err != nil {
		return observed, err
	}

	if observed.inUse() {
		observed.domainRoot = rgw.Location(observed.realm.Zone.Text("domain_root"))
	}
	if err := observed.observeLosses(ctx, c.reader.Live, zone, observed.memberStores()...); err != nil {
		return observed, err
	}
	observed.rootPoolUnused = !observed.inUse() && !slices.ContainsFunc(observed.stores, func(store cephv1.CephObjectStore) bool { return hasRun(&store) })

	// A zone that is leaving needs only what its deletion needs. A deleted zone that still has stores is kept up as usual, and
	// also reports the buckets that will block it.
	type step func(context.Context, *zoneState, ceph.Commander) error
	steps := []step{c.observeJoin, observeZone, c.observeMaster, c.observeRotation, c.observeSync, c.observeCopied}
	if observed.leaving() {
		steps = []step{observeZoneBuckets, observeZoneContents, c.observeMaster}
	} else if observed.deleting() {
		steps = append(steps, observeZoneBuckets)
	}
	for _, observe := range steps {
		if err := observe(ctx, &observed, cluster.Ceph); err != nil {
			return observed, err
		}
	}
	return observed, nil
}

// refuseForeignZone refuses a zone that is not this resource's to change or delete.
func (s zoneState) refuseForeignZone() kit.Plan {
	if s.realm == nil {
		return kit.Plan{Wait: missing(ReasonNoGroup, "spec.zoneGroup", "CephObjectZoneGroup", s.zone.Spec.ZoneGroup)}
	}

	member, group := rgw.FindZone(s.realm.Period, "name", s.site.Zone)
	// A store without spec.zone has a zone of its own name.
	ownsZone := func(store cephv1.CephObjectStore) bool {
		return store.Name == s.site.Zone && !store.Spec.IsMultisite() && hasRun(&store)
	}
	switch {
	case !s.recorded && slices.ContainsFunc(s.stores, ownsZone):
		return child.Conflict("metadata.name", "the zone belongs to CephObjectStore %s; to convert that, set its spec.zone.name", s.site.Zone)
	case s.realm.Foreign():
		return child.Conflict("metadata.name", "zone %s or zone group %s belongs to another realm", s.site.Zone, s.site.Group)
	case member != nil && member.Text("id") != cmp.Or(s.realm.Zone.Text("id"), s.record.ID):
		return child.Conflict("metadata.name", "realm %s already has a zone %s that is not in this cluster", s.site.Realm, s.site.Zone)
	case member != nil && group.Text("name") != s.site.Group:
		return child.Conflict("spec.zoneGroup", "the zone is in zone group %s and cannot move", group.Text("name"))
	}
	return kit.Plan{}
}

// observeJoin checks the preconditions for adding the zone to its realm.
func (c *zoneController) observeJoin(ctx context.Context, observed *zoneState, commander ceph.Commander) (err error) {
	if observed.realm.Committed() != nil {
		return nil
	}

	observed.joinWait = awaitRealm("spec.zoneGroup", observed.site.Realm, observed.parent, *observed.realm)
	if observed.joinWait != nil {
		return nil
	}

	if observed.realm.Master() == nil && !observed.recorded {
		observed.joinWait, err = c.awaitFirstZone(ctx, observed)
		if err != nil {
			return err
		}
		if observed.joinWait != nil {
			return nil
		}
	}

	return observed.observeStaleData(ctx, commander)
}

// observeStaleData sets s.joinWait if the pools of a joining zone still hold buckets or, in a secondary zone, users from an
// earlier zone. Such buckets name their former zone group by ID. A former secondary would also resume its sync from logs that
// have been trimmed since, and silently miss changes.
func (s *zoneState) observeStaleData(ctx context.Context, commander ceph.Commander) error {
	// locate returns where a kind of metadata is: in the named field of an existing zone, or else where the layout will put it.
	locate := func(field, kind string) rgw.Location {
		if s.realm.Zone != nil && s.record.State != zoneJoining {
			return rgw.Location(s.realm.Zone.Text(field))
		}
		return s.layout().Metadata(kind)
	}

	root := locate("domain_root", "root")
	var users []string
	err := s.addBucketBlockers(ctx, commander, root)
	if err == nil && s.realm.Secondary() {
		users, err = s.nonEmptyLocations(ctx, commander, []rgw.Location{locate("user_uid_pool", "users.uid")})
	}

	if len(s.contents.blockers)+len(users) > 0 {
		s.joinWait = &kit.Wait{Reason: ReasonStalePools, Severity: cephv1.Blocked, For: time.Minute,
			Message: fmt.Sprintf("zone %s is not in the realm's period, and pool %s holds its earlier users or buckets", s.site.Zone, root.Pool()),
			Remedy:  advice.Do("a zone must join empty: use another name to keep the old pools; deleting them destroys the objects that no other zone had copied")}
	}
	return err
}

// awaitFirstZone returns a wait if another zone is to become the master of a new realm: one that has begun to join, or else an
// older one.
func (c *zoneController) awaitFirstZone(ctx context.Context, observed *zoneState) (*kit.Wait, error) {
	for i := range observed.zones {
		other := &observed.zones[i]
		progress, stored, err := readZoneRecord(ctx, c.reader, other)
		if err != nil {
			return nil, err
		}

		if progress.Site.Realm == observed.site.Realm && other.Name != observed.zone.Name && child.Precedes(other, observed.zone, stored != nil, false) {
			return &kit.Wait{Reason: ReasonZoneNotReady, Message: "waiting for CephObjectZone " + other.Name + " to become the master zone", For: retry}, nil
		}
	}
	return nil, nil
}

// observeZone looks for objects in dropped placements and, in a master zone, for the user with the system key.
func observeZone(ctx context.Context, observed *zoneState, commander ceph.Commander) error {
	if observed.realm.Zone == nil || refused(observed.refusal()) || !observed.poolsExist() {
		return nil
	}

	key := rgw.SystemKey(observed.realm.Zone)
	if err := observed.observeDroppedPlacements(ctx, commander, observed.inUse()); err != nil {
		return err
	}

	activeMaster := observed.inUse() && !observed.realm.Secondary()
	if !activeMaster || key.IsZero() || refused(observed.unusablePools()) {
		return nil
	}

	known, err := observed.hasKey(ctx, commander, key.Access)
	if err != nil {
		return err
	}
	observed.systemKeyUnknown = !known
	if observed.systemKeyUnknown {
		observed.systemUser, err = observed.site.User(ctx, rgw.Tool(commander), observed.site.SystemUser())
	}
	return err
}

// observeMaster sets observed.master and the fields that go with it. A secondary zone contacts the master if it has something
// to commit. A master asks its peers whether it has been replaced by a failover.
func (c *zoneController) observeMaster(ctx context.Context, observed *zoneState, commander ceph.Commander) (err error) {
	var (
		master rgw.Gateway
		period rgw.Document
	)
	if !observed.realm.Secondary() {
		master, period, observed.unverifiedSuccessor = c.findSuccessor(ctx, observed)
		if master != nil {
			if observed.runningDeployments, err = c.servingDeployments(ctx, observed); err != nil {
				return err
			}
		}
	} else if observed.needsCommit() {
		master, period, err = c.contact(ctx, observed, observed.realm.Master())
		if err != nil && observed.parent != nil && observed.parent.Spec.IsPullRealm() {
			// The master may have moved while this cluster had no gateway to receive the period.
			master, period, _ = observed.link.forRealm(*observed.realm).reach(ctx, c.stores, []string{observed.parent.Spec.Pull.Endpoint})
		}
	}

	observed.master = master
	observed.periodOutdated = rgw.ComparePeriods(observed.realm.Period, period) < 0
	if !observed.periodOutdated {
		if err != nil {
			observed.masterWait = noMaster(*observed.realm, err)
		}
		return nil
	}

	// The later period is about to be pulled, which must not take the name of another realm's zone group.
	_, clash, err := observed.localGroups(ctx, commander, period)
	if clash != "" {
		observed.masterWait = child.Conflict("spec.zoneGroup",
			"realm %s has a zone group %s, and so has another realm of this cluster", observed.site.Realm, clash).Wait
	}
	return err
}

// Do implements child.Doer. It commits a period, for one zone of a realm at a time.
func (c *zoneController) Do(ctx context.Context, zone *cephv1.CephObjectZone, cluster access.Cluster, action kit.Action) error {
	commit := action.(rgw.Commit)
	realm := kit.Key{Namespace: zone.Namespace, Name: commit.Site.Realm}
	anotherCommit := kit.Waiting(kit.Wait{Reason: ReasonProvisioning, Message: "another zone is changing realm " + realm.Name, For: time.Second})

	_, busy := c.committing.LoadOrStore(realm, nil)
	if busy {
		return anotherCommit
	}
	defer c.committing.Delete(realm)

	err := commit.Run(ctx, rgw.Tool(cluster.Ceph))
	if errors.Is(err, rgw.ErrStalePeriod) {
		return anotherCommit
	}
	return err
}

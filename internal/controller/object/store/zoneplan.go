package store

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file plans a CephObjectZone: its pools, its configuration in Ceph, and the commits that publish it in the realm's
// period.

// Plan implements child.Controller. It also runs while stores block a deletion.
func (*zoneController) Plan(_ *cephv1.CephObjectZone, _ access.Cluster, observed zoneState) kit.Plan {
	if observed.leaving() {
		return kit.Plan{} // no gateway needs it, and it must not rejoin the period
	}

	plan := observed.refuseForeignZone()
	var ignored []cephv1.Problem
	if !refused(plan) {
		plan = observed.plan()
		ignored = observed.ignoredSettings()
	}
	plan.Await(observed.awaitConsent())

	plan.Next = syncInterval
	rotating := kit.Condition{Type: names.ConditionRotatingKeys}
	if observed.rotation.active {
		_, awaited := observed.planRotation()
		rotating = kit.Condition{Type: names.ConditionRotatingKeys, Status: metav1.ConditionTrue, Reason: ReasonRotating, Message: "waiting for " + awaited}
		plan.Next = rotationInterval
	}
	if observed.realm != nil && steppingDown(observed.zone, *observed.realm) {
		plan.Next = stepDownInterval
	}

	plan.Conditions = append(plan.Conditions, observed.syncedCondition(), kit.Reporting(names.ConditionSettingsIgnored, ignored...), rotating)
	return keepPolling(plan)
}

// refusal returns a plan without effects if the zone cannot be created or changed at all.
func (s zoneState) refusal() kit.Plan {
	problems := spec.ZoneProblems(&s.want)
	switch {
	case len(problems) > 0:
		return invalidSpec(kit.FewOf(problems, "; "))
	case s.want.ZoneGroup != s.site.Group:
		return invalidSpec("spec.zoneGroup: the zone is in zone group " + s.site.Group + " and cannot move")
	case s.realm.Zone == nil && s.record.ID != "":
		return kit.Plan{Wait: &kit.Wait{
			Reason: ReasonNoZone, Severity: cephv1.Blocked, Message: "the zone is missing from pool " + rgw.RootPool, Remedy: advice.Do("restore it"),
		}}
	case s.joinWait == nil && s.link.forRealm(*s.realm).key.IsZero():
		return invalidSpec("realm " + s.site.Realm + ": " + s.link.problem())
	}
	return kit.Plan{Wait: s.joinWait}
}

// plan plans the next step of a zone that is this resource's to change.
func (s zoneState) plan() kit.Plan {
	// While stores block its deletion, a working zone is kept up. A zone that has not joined, or has begun to leave, is left as
	// it is.
	needsUpkeep := s.inUse() && s.record.State != zoneLeaving
	if s.deleting() && !needsUpkeep {
		return kit.Plan{}
	}

	// A failover comes before the refusals, so that an invalid spec does not keep a replaced master serving.
	if s.periodOutdated && !s.realm.Secondary() {
		return s.planStepDown()
	}
	if end := s.endPlannedFailover(); end != nil {
		return kit.Plan{Do: []kit.Action{end}}
	}

	if refusal := s.refusal(); refused(refusal) {
		return refusal
	}
	if step, _ := s.planRotation(); len(step) > 0 {
		return kit.Plan{Do: step}
	}

	storage := s.planPools()
	state := s.record.State
	if !s.inUse() {
		// Nothing is created for a zone that cannot join.
		if refused(storage) && !s.recorded && len(storage.Do) == 0 {
			return storage
		}
		if first, ready := s.prepareCommit(); !ready {
			return first
		}
		state = zoneJoining
	}

	var config kit.Plan
	if s.realm.Zone != nil {
		_, config = s.editZone(s.inUse())
		// Pools are not created or changed for a layout that the zone cannot take.
		if refused(config) {
			storage.Do = nil
		}
	}
	if !refused(config) && s.poolsExist() && !refused(s.unusablePools()) {
		config = kit.Join(s.planSystemUser(), s.planConfig(state))
	}

	plan := kit.Join(kit.Plan{Do: []kit.Action{s.withRestartEvent(s.save(state))}}, storage, config)
	if !s.inUse() && plan.Wait == nil {
		plan.Await(&kit.Wait{Reason: ReasonProvisioning, Message: "creating the pools and adding the zone to realm " + s.site.Realm, For: time.Second})
	}
	return plan
}

// prepareCommit reports whether a commit can go ahead. If it cannot, the plan waits for the master, or pulls the master's later
// period.
func (s zoneState) prepareCommit() (plan kit.Plan, ready bool) {
	plan.Wait = s.masterWait
	if plan.Wait == nil && s.periodOutdated {
		plan.Do = append(plan.Do, s.site.Pull(s.master))
	}
	return plan, plan.Wait == nil && !s.periodOutdated
}

// commit returns the action that commits a period with group in place of the zone's current group.
func (s zoneState) commit(group rgw.Document) kit.Action {
	return s.withCommitEvent(rgw.Commit{Site: s.site, Base: s.realm.Period, Group: group, Master: s.master})
}

// planConfig plans the next of three steps: create the zone, edit it, and commit it. state is the zoneProgress.State of this
// reconcile.
func (s zoneState) planConfig(state string) (plan kit.Plan) {
	// Step 1: the zone is added to its group. The local copy of the group is first taken from the period, or created.
	if s.entryInGroup() == nil {
		group := s.periodGroup()
		if group != nil && s.realm.Group.Text("id") != group.Text("id") {
			plan.Do = append(plan.Do, s.site.Set("zonegroup", group))
		} else if s.realm.Group == nil {
			plan.Do = append(plan.Do, s.createGroup())
		}

		verb := "zone create"
		if s.realm.Zone != nil { // a later period has replaced the group
			verb = "zonegroup add"
		}
		plan.Do = append(plan.Do, s.site.Command(verb))
		return plan
	}

	zone := s.desiredZone()
	// Step 2: the zone is edited. The gateways load it only at a commit, so the record first notes that one is due.
	if zone.JSON() != s.realm.Zone.JSON() {
		if !s.unchangedSinceAdoption() {
			plan.Do = append(plan.Do, s.save(cmp.Or(state, zoneReloading)))
		}
		plan.Do = append(plan.Do, s.site.Set("zone", zone))
		return plan
	}

	// Step 3: the period is committed, and the record's state is cleared.
	if s.needsCommit() {
		if first, ready := s.prepareCommit(); !ready {
			return first
		}
		group := s.realm.Committed()
		if group == nil || !s.unchangedSinceAdoption() { // a new key alone must not change the endpoints
			group = s.desiredGroup(zone)
		}
		plan.Do = append(plan.Do, s.commit(group))
	}
	plan.Do = append(plan.Do, s.save(""))
	return plan
}

// needsCommit reports whether the period must change. A commit pauses every gateway of the realm.
func (s zoneState) needsCommit() bool {
	committed := s.realm.Committed()
	switch {
	case s.leaving():
		return committed != nil && s.realm.Secondary()
	case refused(s.refusal()):
		return false
	case committed == nil || s.record.State == zoneReloading:
		return true
	default:
		zone := s.desiredZone()
		return zone != nil && !s.unchangedSinceAdoption() && s.desiredGroup(zone).JSON() != committed.JSON()
	}
}

// desiredZone returns the zone's configuration with the desired layout and system key, or nil if the layout is refused.
func (s zoneState) desiredZone() rgw.Document {
	zone, plan := s.editZone(s.inUse())
	if refused(plan) {
		return nil
	}

	if key := s.link.forRealm(*s.realm).key; !key.Equal(rgw.SystemKey(zone)) {
		zone["system_key"] = key.Document()
	}
	return zone
}

// entryInGroup returns the zone's entry in its group, committed or not, or nil.
func (s zoneState) entryInGroup() rgw.Document {
	group := s.realm.Committed()
	if group == nil {
		group = s.realm.Group
	}
	return group.Find("zones", "id", s.realm.Zone.Text("id"))
}

// desiredGroup returns the zone group to commit, with this zone's entry, placement targets and endpoints. It starts from the
// group in the period, so that it does not publish edits that someone else has yet to commit.
func (s zoneState) desiredGroup(zone rgw.Document) rgw.Document {
	id := zone.Text("id")
	group := s.periodGroup().Clone()
	if group == nil {
		// The group is new. This zone becomes its master, and the group becomes the realm's master if there is none.
		group = s.realm.Group.Clone()
		group["zones"] = nil
		group["master_zone"] = id
		group["is_master"] = s.realm.Master() == nil
	}

	if group.Find("zones", "id", id) == nil {
		setZones(group, append(group.List("zones"), s.entryInGroup().Clone()))
	}
	s.layout().EditTargets(group, zone)

	setEndpoints := func(entry rgw.Document) {
		if !s.hasEndpoints(entry) {
			entry["endpoints"] = s.endpoints()
		}
	}
	setEndpoints(group.Find("zones", "id", id))
	if group.Text("master_zone") == id {
		setEndpoints(group)
	}
	return group
}

// setZones replaces a group's zones. Like radosgw-admin, it turns on the data log if there are peers.
func setZones(group rgw.Document, zones []rgw.Document) {
	for _, zone := range zones {
		zone["log_data"] = len(zones) > 1
	}
	group["zones"] = zones
}

// endpoints returns the addresses at which peers reach the zone. A new store is added once it has been ready. If no store
// has been ready, all are added at once, which saves a new zone a second commit.
func (s zoneState) endpoints() []string {
	if len(s.want.CustomEndpoints) > 0 {
		return s.want.CustomEndpoints
	}

	all := sets.New[string]()
	onceReady := sets.New[string]()
	for _, store := range s.syncingStores() {
		if !objectstore.Serves(store, "admin") {
			continue
		}

		address := objectstore.Advertised(store).URL()
		all.Insert(address)
		hasBeenReady := store.Status != nil && store.Status.ObservedGeneration > 0
		if hasBeenReady || slices.Contains(s.entryInGroup().Strings("endpoints"), address) {
			onceReady.Insert(address)
		}
	}

	if len(onceReady) == 0 {
		return sets.List(all)
	}
	return sets.List(onceReady)
}

// hasEndpoints reports whether a zone's entry or a group lists exactly the desired endpoints, in any order.
func (s zoneState) hasEndpoints(entry rgw.Document) bool {
	return sets.New(entry.Strings("endpoints")...).Equal(sets.New(s.endpoints()...))
}

// specVersion hashes the settings that the zone's part of the period is derived from.
func (s zoneState) specVersion() string {
	inputs := rgw.Document{"custom": s.want.CustomEndpoints, "pools": s.want.SharedPools.PoolPlacements}
	for _, store := range s.memberStores() {
		inputs["store "+store.Name] = []any{objectstore.Advertised(store), store.Spec.Gateway.DisableMultisiteSyncTraffic, objectstore.Serves(store, "admin")}
	}
	return names.Hash(inputs.JSON())
}

// unchangedSinceAdoption reports whether the zone existed before its resource was reconciled, and the spec has not changed
// since. The period of such a zone is left as it is.
//
// At the first reconcile, custom endpoints that are not in the period count as a change. They show that the resource was
// written for this occasion, as when a store is converted to a zone.
func (s zoneState) unchangedSinceAdoption() bool {
	if s.recorded {
		return s.record.Adopted == s.specVersion()
	}
	if !s.inUse() {
		return false
	}
	return len(s.want.CustomEndpoints) == 0 || s.hasEndpoints(s.entryInGroup())
}

// ignoredSettings describes where Ceph is left different from the spec.
func (s zoneState) ignoredSettings() (problems []cephv1.Problem) {
	ignore := func(message string, remedy advice.Remedy) {
		problems = append(problems, cephv1.Problem{Reason: ReasonKept, Severity: cephv1.Warning, Message: message, Remedy: remedy})
	}

	if s.unchangedSinceAdoption() && !s.hasEndpoints(s.entryInGroup()) {
		ignore(fmt.Sprintf("the zone was adopted with the endpoints %v instead of %v", s.entryInGroup().Strings("endpoints"), s.endpoints()),
			advice.Do("set spec.customEndpoints to commit others"))
	}

	_, data := cephv1.PoolNames(s.site.Zone)
	inDataPool := func(at rgw.Location) bool { return at.Pool() == data }
	if s.inUse() && !s.want.DataPool.IsEmpty() && !slices.ContainsFunc(rgw.Locations(s.realm.Zone), inDataPool) {
		ignore("spec.dataPool applies to pool "+data+", which the zone does not use", s.radosgwAdmin(advice.Do("list the zone's pools"), "zone get"))
	}

	if !s.rotation.active && !s.link.key.IsZero() && !s.link.key.Equal(s.link.forRealm(*s.realm).key) {
		ignore("the zone keeps its system key, which is not the one in Secret "+s.link.secretName(), nil)
	}
	return problems
}

// planSystemUser gives the system user the zone's system key, if no user has that key.
func (s zoneState) planSystemUser() kit.Plan {
	if !s.systemKeyUnknown {
		return kit.Plan{}
	}
	if s.systemUser != nil && len(s.realm.Followers()) > 0 { // the other zones may be using the user's keys
		plan := invalidSpec("user " + s.site.SystemUser() + " does not have the zone's system key")
		plan.Wait.Remedy = s.radosgwAdmin(advice.Do("add that key to the user, with the subcommand key create; the key is in the output of this"), "zone get")
		return plan
	}
	return kit.Plan{Do: []kit.Action{s.site.PutSystemUser(rgw.SystemKey(s.realm.Zone))}}
}

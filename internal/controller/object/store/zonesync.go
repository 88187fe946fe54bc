package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// This file measures how far a zone and its peers lag behind each other, for the condition Synced.

// Reasons of names.ConditionSynced, besides the others of package copies.
const (
	ReasonCaughtUp    = "CaughtUp"
	ReasonInitialSync = copies.ReasonInitialSync
	ReasonBehind      = copies.ReasonBehind
	ReasonSyncErrors  = "SyncErrors"
	ReasonSyncUnknown = copies.ReasonSyncUnknown
	// ReasonSyncStalled means that metadata does not arrive although the gateways were restarted.
	ReasonSyncStalled = "MetadataSyncStalled"
)

// syncReasons are ordered from best to worst, and the condition shows the worst of all flows. PeerBehind must stay next to
// CaughtUp: a planned failover relies on it to mean that nothing else is wrong.
var syncReasons = []string{
	ReasonCaughtUp, copies.ReasonPeerBehind, ReasonInitialSync, copies.ReasonNeverCopied, ReasonBehind, ReasonSyncErrors, ReasonSyncUnknown,
	copies.ReasonPeerUnreachable, copies.ReasonMasterUnreachable,
}

const (
	// syncInterval is the time between measurements, each of which takes a request per log shard.
	syncInterval = time.Minute
	// syncTimeout limits the measurement of one flow.
	syncTimeout = 20 * time.Second
)

// flow is one direction of the replication of one log between this zone and a peer.
type flow struct {
	peer rgw.Document
	// log is "metadata" or "data".
	log string
	// outgoing means that the peer applies this zone's log. Otherwise this zone applies the peer's.
	outgoing bool
}

// String returns a text such as "data from zone west".
func (f flow) String() string {
	if f.outgoing {
		return f.log + " to zone " + f.peer.Text("name")
	}
	return f.log + " from zone " + f.peer.Text("name")
}

// copiesData reports whether one zone of a group applies the data log of another.
func copiesData(from, to rgw.Document) bool {
	wanted := fmt.Sprint(to["sync_from_all"]) != "false" || slices.Contains(to.Strings("sync_from"), from.Text("name"))
	tier := from.Text("tier_type")
	return wanted && (tier == "" || tier == "rgw") // other tiers export nothing
}

// flows returns the incoming and the outgoing flows. The outgoing ones matter too, because only they protect this zone's own
// data.
func (s zoneState) flows() (all []flow) {
	if s.realm.Secondary() {
		all = append(all, flow{peer: s.realm.Master(), log: "metadata"})
	}

	own := s.entryInGroup()
	for _, peer := range s.realm.Committed().List("zones") {
		if peer.Text("name") == s.site.Zone {
			continue
		}
		if copiesData(peer, own) {
			all = append(all, flow{peer: peer, log: "data"})
		}
		if !s.realm.Secondary() {
			all = append(all, flow{peer: peer, log: "metadata", outgoing: true})
		}
		if copiesData(own, peer) {
			all = append(all, flow{peer: peer, log: "data", outgoing: true})
		}
	}
	return all
}

// isDataToMaster reports whether the flow copies this zone's objects to the master of its zone group.
func (s zoneState) isDataToMaster(f flow) bool {
	return f.outgoing && f.peer.Text("id") == s.realm.Committed().Text("master_zone")
}

// syncMeasurement is how far the zone and its peers lag behind each other. It has no reason if the zone has no peers.
type syncMeasurement struct {
	// reason is the worst of all flows.
	reason   string
	messages []string
	metadata metadataState
	// masterHasUntil is the time up to which the master of the zone group has this zone's objects. It is zero unless that
	// copy is current.
	masterHasUntil time.Time
}

// add records the result of a flow. The flows of a zone that does not answer have the same message, which is kept once.
func (m *syncMeasurement) add(reason, message string) {
	if slices.Index(syncReasons, reason) > slices.Index(syncReasons, m.reason) {
		m.reason = reason
	}
	if !slices.Contains(m.messages, message) {
		m.messages = append(m.messages, message)
	}
}

// observeSync measures all flows. The result is reused for up to half of syncInterval, unless the period changes, a local
// gateway becomes available or unavailable, or the last store is deleted.
func (c *zoneController) observeSync(ctx context.Context, observed *zoneState, commander ceph.Commander) (err error) {
	if !observed.inUse() || len(observed.flows()) == 0 {
		return nil
	}

	local, localErr := c.localGateway(ctx, observed)
	inputs := []any{kit.Now(ctx).Truncate(syncInterval / 2).Unix(), observed.realm.Period, localErr == nil, observed.lastStoreDeletedAt().Unix()}
	observed.sync, err = kit.Memo(ctx, "sync", inputs, func() (measured syncMeasurement, err error) {
		if localErr != nil {
			measured.add(ReasonSyncUnknown, localErr.Error())
			measured.metadata, err = c.measureWithoutGateway(ctx, observed, localErr)
			return measured, err
		}

		for _, syncFlow := range observed.flows() {
			if reason, message := c.checkPeer(ctx, observed, syncFlow.peer); reason != "" {
				measured.add(reason, message)
				continue
			}

			progress, err := c.measure(ctx, observed, commander, local, syncFlow)
			reason, text := describeProgress(progress, err, kit.Now(ctx))
			if syncFlow.log == "metadata" && !syncFlow.outgoing {
				measured.metadata = metadataStateOf(reason, err)
			}
			if reason == ReasonCaughtUp && observed.isDataToMaster(syncFlow) {
				measured.masterHasUntil = cmp.Or(progress.Oldest, observed.now)
			}
			if syncFlow.outgoing && (reason == ReasonBehind || reason == copies.ReasonNeverCopied) {
				reason = copies.ReasonPeerBehind
			}
			measured.add(reason, syncFlow.String()+": "+text)
		}
		return measured, nil
	})
	return err
}

// metadataStateOf interprets the reason of describeProgress and the error of measure.
func metadataStateOf(reason string, err error) metadataState {
	switch {
	case reason == ReasonCaughtUp:
		return metadataCurrent
	case reason == ReasonBehind, reason == ReasonInitialSync, reason == copies.ReasonNeverCopied, errors.Is(err, rgw.ErrEarlierPeriod):
		return metadataLagging
	}
	return metadataUnknown
}

// Errors of localGateway. A store gets its connection once the zone has the operator's user.
var (
	errNoGateway    = errors.New("the zone has no ready CephObjectStore with sync traffic and the admin API")
	errNotConnected = errors.New("no CephObjectStore of the zone is ready yet")
)

// localGateway returns a gateway of this zone to ask for the sync's progress, preferably of a store that is Ready. Gateways
// without sync traffic cannot tell.
func (c *zoneController) localGateway(ctx context.Context, observed *zoneState) (gateway rgw.Gateway, _ error) {
	problem := errNoGateway
	for _, member := range observed.syncingStores() {
		store, err := c.stores.Open(ctx, client.ObjectKeyFromObject(member))
		if kit.WaitsFor(err, objectstore.ReasonNotReady) {
			problem = errNotConnected
		}
		if err != nil {
			continue
		}

		ready := member.Status != nil && member.Status.Phase == cephv1.ConditionReady
		if gateway == nil || ready {
			gateway = store.As(rgw.SystemKey(observed.realm.Zone))
		}
	}

	if gateway == nil {
		return nil, problem
	}
	return gateway, nil
}

// checkPeer returns why nothing can be measured with another zone, or no reason.
func (c *zoneController) checkPeer(ctx context.Context, observed *zoneState, peer rgw.Document) (reason, message string) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	name := peer.Text("name")
	_, period, err := c.contact(ctx, observed, peer)
	own, _ := rgw.FindZone(period, "name", observed.site.Zone)

	switch {
	case err != nil && name == observed.realm.Master().Text("name"):
		return copies.ReasonMasterUnreachable, "users and buckets cannot be changed, because master zone " + name + " does not answer: " + err.Error()
	case err != nil:
		return copies.ReasonPeerUnreachable, "zone " + name + " does not answer: " + err.Error()
	case own == nil || period.Text("id") != observed.realm.Period.Text("id"):
		return ReasonSyncUnknown, "the period of zone " + name + " has another master or lacks this zone"
	}
	return "", ""
}

// measure reads the progress of a flow whose peer has passed checkPeer.
func (c *zoneController) measure(ctx context.Context, observed *zoneState, commander ceph.Commander, local rgw.Gateway, syncFlow flow) (rgw.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	peer := observed.contacts[syncFlow.peer.Text("name")].gateway

	switch {
	case syncFlow.log == "metadata" && syncFlow.outgoing:
		return observed.realm.MetadataProgress(ctx, peer, local)
	case syncFlow.log == "metadata":
		return observed.realm.MetadataProgress(ctx, local, peer)
	case syncFlow.outgoing:
		return observed.realm.PeerDataProgress(ctx, peer, local)
	}
	return observed.realm.DataProgress(ctx, commander, local, peer, syncFlow.peer.Text("id"))
}

// describeProgress returns the reason and the message for a flow. err is the error of measure. The text is the same for any
// normal lag, so that a healthy zone causes no status writes.
func describeProgress(progress rgw.Progress, err error, now time.Time) (reason, text string) {
	// A gateway has no status of a log that it does not sync.
	notStarted := progress.NotStarted || objectstore.HasCode(err, "NoSuchKey")
	if err != nil && !notStarted {
		return ReasonSyncUnknown, err.Error()
	}

	// The copy is complete up to the oldest change that it lacks.
	replica := copies.Copy{Continuous: true, Advancing: !notStarted}
	if !notStarted && !progress.Initial {
		replica.AsOf = cmp.Or(progress.Oldest, now)
	}

	reason = replica.Judge(now)
	switch reason {
	case copies.ReasonNeverCopied:
		text = "not started"
	case ReasonInitialSync:
		text = "making the first full copy"
	case ReasonBehind:
		text = fmt.Sprintf("lag %s on %d log shards", strings.TrimSuffix(now.Sub(progress.Oldest).Truncate(time.Minute).String(), "0s"), progress.Behind)
	default:
		reason = ReasonCaughtUp
		text = "lag under 1m"
	}

	if progress.Retrying > 0 {
		return ReasonSyncErrors, fmt.Sprintf("%s, but %d bucket shards failed and are being retried", text, progress.Retrying)
	}
	return reason, text
}

// syncRemedy returns the remedy for the measured reason, or nil if there is nothing to do.
func (s zoneState) syncRemedy() advice.Remedy {
	bringBack := advice.Do("bring its gateways back to keep everything")

	switch s.sync.reason {
	case copies.ReasonMasterUnreachable:
		return bringBack.Then("if it is lost, fail over, which gives up what only the master has").Guide(multisiteGuide + "#if-the-master-is-lost")
	case copies.ReasonPeerUnreachable:
		return bringBack.Then("if it is lost, remove it, which gives up the objects that only it has").Guide(multisiteGuide + "#remove-a-zone")
	case copies.ReasonPeerBehind:
		return advice.Do("in the other zone's cluster, read the condition Synced, and check that its gateways reach this zone's endpoints")
	case ReasonBehind, copies.ReasonNeverCopied:
		return s.radosgwAdmin(advice.Do("check that this zone's gateways reach and trust the other zone's endpoints").Then("ask Ceph"), "sync status")
	case ReasonSyncErrors:
		return s.radosgwAdmin(advice.Do("find the buckets"), "sync error list")
	case ReasonSyncUnknown:
		return s.radosgwAdmin(advice.Do("the zone needs a ready CephObjectStore with sync traffic").Then("if it has one, ask Ceph"), "sync status")
	}
	return nil
}

// radosgwAdmin gives the last step of a remedy a command for this zone.
func (s zoneState) radosgwAdmin(remedy advice.Remedy, command advice.Text) advice.Remedy {
	return remedy.Plugin(s.zone.Namespace, "radosgw-admin %s --rgw-realm=%s --rgw-zonegroup=%s --rgw-zone=%s",
		command, s.site.Realm, s.site.Group, s.site.Zone)
}

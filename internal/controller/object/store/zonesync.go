package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// Reasons of names.ConditionSynced, from best to worst.
const (
	ReasonCaughtUp    = "CaughtUp"
	ReasonInitialSync = "InitialSync"
	ReasonBehind      = "Behind"
	ReasonSyncErrors  = "SyncErrors"
	ReasonSyncUnknown = "SyncUnknown"
)

const (
	// syncInterval is the time between measurements, each of which takes a request per log shard.
	syncInterval = time.Minute
	// syncTimeout limits the measurement of one source.
	syncTimeout = 20 * time.Second
	// normalLag is what a busy zone always has: gateways poll the logs every 20 seconds.
	normalLag = time.Minute
)

// source is a log of another zone that this zone applies.
type source struct {
	zone rgw.Document
	// log is "metadata" or "data".
	log string
}

func (s zoneState) sources() (all []source) {
	if s.realm.Secondary() {
		all = append(all, source{s.realm.Master(), "metadata"})
	}
	own := s.entryInGroup()
	for _, peer := range s.realm.Committed().List("zones") {
		name := peer.Text("name")
		tier := peer.Text("tier_type")
		wanted := fmt.Sprint(own["sync_from_all"]) != "false" || slices.Contains(own.Strings("sync_from"), name)
		if name != s.site.Zone && wanted && (tier == "" || tier == "rgw") { // other tiers export nothing
			all = append(all, source{peer, "data"})
		}
	}
	return all
}

// syncMeasurement is how far the zone lags behind its sources.
type syncMeasurement struct {
	condition kit.Condition
	metadata  metadataState
}

func (c *zoneController) observeSync(ctx context.Context, s *zoneState, commander ceph.Commander) (err error) {
	if !s.inUse() || len(s.sources()) == 0 {
		return nil
	}

	local, localErr := c.localGateway(ctx, s)
	inputs := []any{kit.Now(ctx).Truncate(syncInterval / 2).Unix(), s.realm.Period, localErr == nil}
	s.sync, err = kit.Memo(ctx, "sync", inputs, func() (syncMeasurement, error) {
		if localErr != nil {
			metadata, err := c.measureWithoutGateway(ctx, s, localErr)
			return syncMeasurement{syncCondition([]string{ReasonSyncUnknown}, []string{localErr.Error()}), metadata}, err
		}

		var reasons, messages []string
		metadata := metadataUnknown
		for _, from := range s.sources() {
			progress, err := c.measure(ctx, s, commander, local, from)
			reason, text := describeProgress(progress, err, kit.Now(ctx))
			if from.log == "metadata" {
				metadata = metadataStateOf(reason, err)
			}
			reasons = append(reasons, reason)
			messages = append(messages, fmt.Sprintf("%s from zone %s: %s", from.log, from.zone.Text("name"), text))
		}
		return syncMeasurement{syncCondition(reasons, messages), metadata}, nil
	})
	return err
}

// metadataStateOf interprets the reason of describeProgress and the error of measure, which reaches the master first.
func metadataStateOf(reason string, err error) metadataState {
	switch {
	case reason == ReasonCaughtUp:
		return metadataCurrent
	case reason == ReasonBehind, reason == ReasonInitialSync, errors.Is(err, rgw.ErrEarlierPeriod):
		return metadataLagging
	}
	return metadataUnknown
}

// Errors of localGateway. A store gets its connection once the zone has the operator's user.
var (
	errNoGateway    = errors.New("the zone has no ready CephObjectStore with sync traffic and the admin API")
	errNotConnected = errors.New("no CephObjectStore of the zone is ready yet")
)

// localGateway prefers a store that is Ready. Only gateways that sync can tell their progress.
func (c *zoneController) localGateway(ctx context.Context, s *zoneState) (gateway rgw.Gateway, _ error) {
	problem := errNoGateway
	for _, member := range s.memberStores() {
		if member.Spec.Gateway.DisableMultisiteSyncTraffic {
			continue
		}
		store, err := c.stores.Open(ctx, client.ObjectKeyFromObject(member))
		if w, ok := errors.AsType[*kit.WaitError](err); ok && w.Wait.Reason == objectstore.ReasonNotReady {
			problem = errNotConnected
		}
		if err != nil {
			continue
		}

		ready := member.Status != nil && member.Status.Phase == cephv1.ConditionReady
		if gateway == nil || ready {
			gateway = store.As(rgw.SystemKey(s.realm.Zone))
		}
	}

	if gateway == nil {
		return nil, problem
	}
	return gateway, nil
}

func (c *zoneController) measure(ctx context.Context, s *zoneState, commander ceph.Commander, local rgw.Gateway, from source) (rgw.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	peer, period, err := c.contact(ctx, s, from.zone)
	if err != nil {
		return rgw.Progress{}, err
	}
	if own, _ := rgw.FindZone(period, "name", s.site.Zone); own == nil || period.Text("id") != s.realm.Period.Text("id") {
		return rgw.Progress{}, errors.New("its period has another master or lacks this zone; compare `radosgw-admin period get` in both zones")
	}
	if from.log == "metadata" {
		return s.realm.MetadataProgress(ctx, local, peer)
	}
	return s.realm.DataProgress(ctx, commander, local, peer, from.zone.Text("id"))
}

// syncNotStarted reports whether a measurement failed because the zone has no sync status yet.
func syncNotStarted(err error) bool { return objectstore.HasCode(err, "NoSuchKey") }

// describeProgress returns the same text for any normal lag, so that a healthy zone causes no writes.
func describeProgress(p rgw.Progress, err error, now time.Time) (reason, text string) {
	switch lag := now.Sub(p.Oldest); {
	case syncNotStarted(err):
		return ReasonInitialSync, "not started"
	case err != nil:
		return ReasonSyncUnknown, err.Error()
	case p.Initial:
		return ReasonInitialSync, "making the first full copy"
	case p.Behind > 0 && lag >= normalLag:
		reason = ReasonBehind
		text = fmt.Sprintf("lag %s on %d log shards", strings.TrimSuffix(lag.Truncate(time.Minute).String(), "0s"), p.Behind)
	default:
		reason = ReasonCaughtUp
		text = "lag under 1m"
	}
	if p.Retrying > 0 {
		return ReasonSyncErrors, fmt.Sprintf("%s, but %d bucket shards failed and are being retried", text, p.Retrying)
	}
	return reason, text
}

func syncCondition(reasons, messages []string) kit.Condition {
	c := kit.Condition{Type: names.ConditionSynced, Status: metav1.ConditionTrue, Reason: ReasonCaughtUp, Message: kit.FewOf(messages, "; ")}
	for _, reason := range []string{ReasonInitialSync, ReasonBehind, ReasonSyncErrors, ReasonSyncUnknown} {
		if slices.Contains(reasons, reason) {
			c.Status = metav1.ConditionFalse
			c.Reason = reason
		}
	}
	if c.Reason == ReasonSyncUnknown {
		c.Status = metav1.ConditionUnknown
	}
	return c
}

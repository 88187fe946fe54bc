package rgw

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// Progress is how far a zone has applied the metadata or data log of another. It has the figures of
// `radosgw-admin sync status`.
type Progress struct {
	// Initial means that the first full copy is not complete, and NotStarted that it has not begun.
	Initial, NotStarted bool
	// Behind counts the log shards with changes to apply. Oldest is the time of the first of those.
	Behind int
	Oldest time.Time
	// Retrying counts the bucket shards whose sync failed. The log has moved past them.
	Retrying int
}

// syncStatus is the reply to GET /admin/log?status.
type syncStatus struct {
	Info struct{ Status, Period string }
	// Markers has, for each shard of the log, the position up to which the zone has applied it. Key is the shard's number.
	Markers []struct {
		Key int
		Val struct {
			// After the full copy, State is 1 for metadata, and Status is "incremental-sync" for data.
			State          int
			Status, Marker string
			RealmEpoch     int `json:"realm_epoch"`
		}
	}
}

// ErrEarlierPeriod is returned by MetadataProgress until a zone has applied the log of the previous master.
var ErrEarlierPeriod = errors.New("the zone still reads the log of the earlier period")

// shardReaders limits concurrent requests. Logs have 64 or 128 shards.
const shardReaders = 8

// MetadataProgress compares a secondary zone with the master's metadata log.
func (s State) MetadataProgress(ctx context.Context, secondary, master Gateway) (Progress, error) {
	return s.progress(ctx, secondary, master, url.Values{"type": {"metadata"}}, noRetries)
}

// PeerDataProgress compares another zone with this zone's data log. Only that zone's own cluster can count its retries.
func (s State) PeerDataProgress(ctx context.Context, peer, local Gateway) (Progress, error) {
	return s.progress(ctx, peer, local, url.Values{"type": {"data"}, "source-zone": {s.Zone.Text("id")}}, noRetries)
}

// noRetries is the argument of progress for a log whose retries are not counted.
func noRetries(context.Context, int) (int, error) { return 0, nil }

// DataProgress compares the zone with the data log of the zone with the given ID.
func (s State) DataProgress(ctx context.Context, c ceph.Commander, local, source Gateway, sourceID string) (Progress, error) {
	return s.progress(ctx, local, source, url.Values{"type": {"data"}, "source-zone": {sourceID}}, func(ctx context.Context, shard int) (int, error) {
		name := fmt.Sprintf("datalog.sync-status.shard.%s.%d.retry", sourceID, shard)
		failed, err := ceph.ObjectsOf(c).Omap(ctx, Location(s.Zone.Text("log_pool")).Object(name))
		return len(failed), ceph.IgnoreNotFound(err)
	})
}

// progress compares the sync status of the zone behind local with the log of the zone behind source. log is the query
// that selects the log, and retries counts the failed entries of one shard.
func (s State) progress(
	ctx context.Context, local, source Gateway, log url.Values, retries func(context.Context, int) (int, error),
) (result Progress, err error) {
	var status syncStatus
	log.Set("status", "")
	if err := local.get(ctx, "/admin/log", log, &status); err != nil {
		return result, err
	}

	result.NotStarted = status.Info.Status == "init"
	result.Initial = status.Info.Status != "sync" || len(status.Markers) == 0
	for _, shard := range status.Markers {
		result.Initial = result.Initial || (shard.Val.State != 1 && shard.Val.Status != "incremental-sync")
	}
	if result.Initial {
		return result, nil
	}

	if at := status.Info.Period; at != "" && at != s.Period.Text("id") {
		return result, fmt.Errorf("%w %s", ErrEarlierPeriod, at)
	}

	// A shard is behind if the source's log has an entry after the shard's marker.
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(shardReaders)
	for _, shard := range status.Markers {
		group.Go(func() error {
			var next struct {
				Entries []struct {
					Metadata time.Time `json:"timestamp"`
					Data     time.Time `json:"log_timestamp"`
				}
			}

			query := url.Values{"type": log["type"], "id": {strconv.Itoa(shard.Key)}, "marker": {shard.Val.Marker}, "max-entries": {"1"}, "extra-info": {"true"}}
			if err := source.get(ctx, "/admin/log", query, &next); err != nil {
				return err
			}
			failed, err := retries(ctx, shard.Key)

			mu.Lock()
			defer mu.Unlock()
			result.Retrying += failed
			if len(next.Entries) > 0 {
				result.Behind++
				at := cmp.Or(next.Entries[0].Data, next.Entries[0].Metadata)
				if result.Oldest.IsZero() || at.Before(result.Oldest) {
					result.Oldest = at
				}
			}
			return err
		})
	}

	err = group.Wait()
	return result, err
}

// LogHead has the marker of the last entry of each shard of a log.
type LogHead []struct{ Marker string }

// MetadataLog reads the head of a master zone's log for a period. It needs no gateway.
func (s Site) MetadataLog(ctx context.Context, r tool.Runner, period Document) (head LogHead, err error) {
	err = s.Command("mdlog status", "--period="+period.Text("id")).query(ctx, r, &head)
	if err == nil && len(head) == 0 {
		err = fmt.Errorf("the metadata log of zone %s has no shards", s.Zone)
	}
	return head, err
}

// MetadataBehind counts the shards of that log that a secondary zone has not applied up to the head. It
// needs no gateway either.
func (s Site) MetadataBehind(ctx context.Context, r tool.Runner, period Document, head LogHead) (int, error) {
	var out struct {
		Status syncStatus `json:"sync_status"`
	}
	// Every shard counts as behind until its marker shows that it has reached the head.
	behind := len(head)
	err := s.Command("metadata sync status").query(ctx, r, &out)
	if err != nil {
		return behind, err
	}
	if info := out.Status.Info; info.Status != "sync" || info.Period != period.Text("id") {
		return behind, nil
	}

	for _, shard := range out.Status.Markers {
		if shard.Val.RealmEpoch != period.Int("realm_epoch") {
			shard.Val.Marker = "" // it is left from the log of an earlier period
		}
		if shard.Val.State == 1 && shard.Key < len(head) && shard.Val.Marker >= head[shard.Key].Marker {
			behind--
		}
	}
	return behind, nil
}

package rbdmirror

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
)

// Reasons of names.ConditionMirroringHealthy.
const (
	ReasonHealthy    = "Replicating"
	ReasonSplitBrain = "SplitBrain"
	ReasonDaemons    = "DaemonsUnhealthy"
	ReasonImages     = "ImagesUnhealthy"
)

// health has the values of `rbd mirror pool status`, from best to worst.
type health int

const (
	healthOK health = iota
	healthUnknown
	healthWarning
	healthError
)

func (h health) String() string { return [...]string{"OK", "UNKNOWN", "WARNING", "ERROR"}[h] }

const (
	// reportLifetime is the age at which a report means that its daemon is down. Daemons renew their
	// reports every 30 seconds.
	reportLifetime = 2 * time.Minute
	// maxListed bounds the lists in the status.
	maxListed = 100
	// maxText bounds the names that a peer chooses, in bytes.
	maxText = 256
)

// clearStatus removes mirroring from the status.
func clearStatus(obj kit.Object) kit.Plan {
	next := obj.DeepCopyObject().(kit.Object)
	f := fieldsOf(next)
	*f.info = nil
	*f.status = nil
	*f.schedules = nil
	if pool, ok := next.(*cephv1.CephBlockPool); ok {
		delete(pool.Status.Info, blocknames.InfoToken)
		pool.Status.Cephx = cephv1.PeerTokenCephxStatus{}
	}
	return kit.Plan{Status: next, Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}, {Type: names.ConditionMirroringHealthy}}}
}

// report returns the status. Its timestamps move only with the results, so polling writes nothing.
func (s state) report(obj kit.Object, cluster access.Cluster) kit.Plan {
	next := obj.DeepCopyObject().(kit.Object)
	f := fieldsOf(next)
	check := s.Pool.Spec.StatusCheck.Mirror
	if pool, ok := next.(*cephv1.CephBlockPool); ok && !s.peerKey().IsZero() && f.managed() {
		pool.Status.Info = labels.Merge(pool.Status.Info, labels.Set{blocknames.InfoToken: s.tokenSecret()})
		if shared := access.PeerKeyStatus(cluster.Object); shared.KeyGeneration > pool.Status.Cephx.PeerToken.KeyGeneration {
			shared.KeyType = cephx.TypeOf(s.peerKey())
			pool.Status.Cephx.PeerToken = shared
		}
		pool.Status.Cephx.PeerToken = cephx.FirstStatus(pool.Status.Cephx.PeerToken, s.peerKey(), cluster.Pods.CephVersion)
	}
	updateIfChanged(f.info, s.info(f.lastInfo().Remote), s.Now, func(v *cephv1.MirroringInfoSpec, t string) {
		v.LastChecked = t
		v.LastChanged = t
	})
	if check.Disabled {
		*f.status = nil
		*f.schedules = nil
		return kit.Plan{Status: next, Conditions: []kit.Condition{{Type: names.ConditionMirroringHealthy}}, Next: slowPoll}
	}
	status, condition := s.health(ptr.Deref(*f.status, cephv1.MirroringStatusSpec{}))
	updateIfChanged(f.status, status, s.Now, func(v *cephv1.MirroringStatusSpec, t string) {
		v.LastChecked = t
		v.LastChanged = t
	})
	updateIfChanged(f.schedules, s.scheduleStatus(), s.Now, func(v *cephv1.SnapshotScheduleStatusSpec, t string) {
		v.LastChecked = t
		v.LastChanged = t
	})
	interval := check.EffectiveInterval(time.Minute)
	return kit.Plan{Status: next, Conditions: []kit.Condition{condition}, Next: min(max(interval, time.Second), slowPoll)}
}

// updateIfChanged replaces *field if value differs from it in more than the timestamps.
func updateIfChanged[T any](field **T, value T, now time.Time, stamp func(*T, string)) {
	if *field != nil {
		old := **field
		stamp(&old, "")
		if reflect.DeepEqual(old, value) {
			return
		}
	}
	stamp(&value, now.UTC().Format(time.RFC3339))
	*field = &value
}

func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "") }

func (s state) imageName(imageID string) string { return clip(cmp.Or(s.ImageNames[imageID], imageID)) }

// info returns status.mirroringInfo. last is the counterpart that the status has now, which is kept while the peer cannot be read.
func (s state) info(last *cephv1.MirroringRemote) (info cephv1.MirroringInfoSpec) {
	info.Mode = s.Local.Mirroring.Mode
	info.SiteName = s.Local.Site.Name
	for _, p := range s.Local.PoolMirroring.Peers[:min(len(s.Local.PoolMirroring.Peers), maxListed)] { // a peer's daemon writes its own entry
		info.Peers = append(info.Peers, cephv1.PeersSpec{
			UUID: clip(p.UUID), Direction: p.Direction, SiteName: clip(p.SiteName), MirrorUUID: clip(p.MirrorUUID), ClientName: clip(p.ClientName),
		})
	}
	info.Remote = s.remoteStatus(last)
	return info
}

// remoteStatus returns the location's counterpart at the peer, or nil.
func (s state) remoteStatus(last *cephv1.MirroringRemote) *cephv1.MirroringRemote {
	local := s.Local.Mirroring
	if local.Mode == images.ModeDisabled {
		return last // it tells planMode that the location was paired
	}
	if len(s.Local.PoolMirroring.Peers) == 0 || !local.MirrorsImages() {
		return nil
	}
	paired := s.peerEntry() != nil && s.mirroredBack() && local.RemoteNamespace == s.RemoteNamespace
	if paired && len(s.Orphans) == 0 {
		remote := &cephv1.MirroringRemote{PoolID: s.Remote.PoolID, RadosNamespace: s.RemoteNamespace}
		if profile := s.remoteProfile(); handle.ValidClusterID(profile) {
			remote.ClusterID = profile
		}
		return remote
	}
	if last != nil && last.RadosNamespace == local.RemoteNamespace {
		return last
	}
	return nil
}

// remoteProfile returns the profile that the peer's operator has recorded. Other operators give only
// that of the default namespace, in their token. Any other name would be a guess.
func (s state) remoteProfile() string {
	switch r := s.Remote.Record; {
	case s.RemoteNamespace != "":
		return r.Profile
	case s.Level.WholePool:
		return cmp.Or(r.Profile, s.SecretToken.Namespace)
	default:
		return cmp.Or(r.ImplicitProfile, r.Profile)
	}
}

func (s state) scheduleStatus() (status cephv1.SnapshotScheduleStatusSpec) {
	var list []cephv1.SnapshotSchedulesSpec
	for level, schedules := range s.Schedules {
		entry := cephv1.SnapshotSchedulesSpec{Pool: s.At.Pool, Namespace: level.Namespace, Image: cmp.Or(s.imageName(level.ImageID), "-")}
		if level.WholePool {
			entry.Namespace = "-"
		} else if level.Namespace != s.At.Namespace {
			continue
		}
		for _, schedule := range schedules {
			entry.Items = append(entry.Items, cephv1.SnapshotSchedule(schedule))
		}
		list = append(list, entry)
	}
	slices.SortFunc(list, func(a, b cephv1.SnapshotSchedulesSpec) int {
		return cmp.Or(cmp.Compare(a.Image, b.Image), cmp.Compare(a.Namespace, b.Namespace))
	})
	status.SnapshotSchedules = list[:min(len(list), maxListed)]
	return status
}

// progress is the JSON in the report of a snapshot-mirrored copy, with times in Unix seconds.
type progress struct {
	Copied int64 `json:"local_snapshot_timestamp"`
	Newest int64 `json:"remote_snapshot_timestamp"`
}

// replay combines the reports of the sites that may receive an image.
func (s state) replay(image images.MirroredImage) (worst images.ReplayState, latest progress, splitBrain bool) {
	var reports []images.Report
	for _, p := range s.Local.PoolMirroring.Peers {
		if p.Direction != images.SendOnly {
			reports = append(reports, image.Reports[""])
		}
		if p.Direction != images.ReceiveOnly && p.MirrorUUID != "" {
			reports = append(reports, image.Reports[p.MirrorUUID])
		}
	}
	worst = images.Stopped
	for _, r := range reports {
		worst = min(worst, r.State)
		if s.Now.Sub(r.Time) > reportLifetime {
			worst = images.Unknown
		}
		var p progress
		_, details, _ := strings.Cut(r.Description, ", ")
		hasProgress := json.Unmarshal(ceph.StandardJSON([]byte(details)), &p) == nil
		if hasProgress && p.Copied > latest.Copied {
			latest = p
		}
		splitBrain = splitBrain || strings.Contains(r.Description, "split-brain")
	}
	// Ceph reports no error for two primaries until one of them is demoted.
	bothPrimary := len(reports) > 1 && worst == images.Stopped &&
		!slices.ContainsFunc(reports, func(r images.Report) bool { return r.Description != "local image is primary" })
	return worst, latest, splitBrain || bothPrimary
}

// imageStatus sums up the images' reports. idle names the images that no daemon is replaying.
func (s state) imageStatus() (status cephv1.MirroringStatusSpec, worst health, idle []string) {
	counts := map[images.ReplayState]int{}
	oldest := int64(0)
	for _, image := range s.Local.Mirroring.Images {
		state, p, splitBrain := s.replay(image)
		name := s.imageName(image.ID)
		counts[state]++
		if state != images.Replaying {
			idle = append(idle, name)
		}
		if state == images.Failed || splitBrain {
			worst = healthError
		} else if state != images.Replaying && state != images.Stopped {
			worst = max(worst, healthWarning)
		}
		if splitBrain {
			status.SplitBrain = append(status.SplitBrain, name)
		}
		status.LagSeconds = max(status.LagSeconds, p.Newest-p.Copied)
		if !image.BySnapshots {
			continue
		}
		switch {
		case p.Copied == 0:
			status.UnsyncedImages++
		case oldest == 0 || p.Copied < oldest:
			oldest = p.Copied
			status.OldestImage = name
			status.LastSyncedSnapshot = time.Unix(p.Copied, 0).UTC().Format(time.RFC3339)
		}
	}
	slices.Sort(idle)
	slices.Sort(status.SplitBrain)
	status.SplitBrain = status.SplitBrain[:min(len(status.SplitBrain), maxListed)]
	status.Summary = &cephv1.PoolMirroringStatusSummary{ImageHealth: worst.String(), States: &cephv1.MirroringStates{
		StartingReplay: counts[images.StartingReplay], Replaying: counts[images.Replaying], Syncing: counts[images.Syncing],
		StoppingReplay: counts[images.StoppingReplay], Stopped: counts[images.Stopped], Unknown: counts[images.Unknown], Error: counts[images.Failed],
	}}
	return status, worst, idle
}

func (s state) daemonHealth() (worst health, problem string) {
	onlySends := s.Local.PoolMirroring.Source() == nil && len(s.Local.PoolMirroring.Peers) > 0
	if onlySends {
		return healthOK, "" // such a site needs no daemon
	}
	if s.Services == nil {
		return healthUnknown, "the mgr does not report on the rbd-mirror daemons"
	}
	service, served := s.Services[s.Local.PoolID]
	if !served {
		return healthError, "no rbd-mirror daemon serves pool " + s.At.Pool + "; the cluster needs a Ready CephRBDMirror"
	}
	healthOfLevel := map[string]health{"warning": healthWarning, "error": healthError}
	for _, c := range service.Callouts {
		if h := healthOfLevel[c.Level]; h > worst {
			worst = h
			problem = "rbd-mirror reports: " + clip(c.Text)
		}
	}
	if worst == healthOK && !service.Leader {
		return healthWarning, "the rbd-mirror daemons have not elected a leader for pool " + s.At.Pool
	}
	return worst, problem
}

func (s state) health(last cephv1.MirroringStatusSpec) (cephv1.MirroringStatusSpec, kit.Condition) {
	status, ofImages, idle := s.imageStatus()
	ofDaemons, problem := s.daemonHealth()
	status.Summary.DaemonHealth = ofDaemons.String()
	status.Summary.Health = max(ofImages, ofDaemons).String()
	if status.LastSyncedSnapshot == "" && status.UnsyncedImages > 0 {
		// A daemon that loses its peer may drop the time from its reports, just when it matters.
		status.LastSyncedSnapshot = last.LastSyncedSnapshot
		status.OldestImage = last.OldestImage
	}
	c := kit.Condition{Type: names.ConditionMirroringHealthy, Status: metav1.ConditionFalse}
	switch {
	case len(s.Local.PoolMirroring.Peers) == 0:
		c.Status = ""
	case len(status.SplitBrain) > 0:
		c.Reason = ReasonSplitBrain
		c.Message = "the copies of " + kit.Few(status.SplitBrain) + " have diverged; demote and resync the copy whose changes may be lost"
	case ofDaemons != healthOK:
		c.Reason = ReasonDaemons
		c.Message = problem
	case len(idle) > 0:
		c.Reason = ReasonImages
		c.Message = fmt.Sprintf("not replaying: %s; see `rbd mirror pool status --verbose %s`", kit.Few(idle), s.At)
	default:
		c.Status = metav1.ConditionTrue
		c.Reason = ReasonHealthy
		c.Message = fmt.Sprintf("%d images are mirrored", len(s.Local.Mirroring.Images))
	}
	return status, c
}

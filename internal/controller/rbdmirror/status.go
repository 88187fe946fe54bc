package rbdmirror

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

const (
	// maxListed bounds the lists in the status.
	maxListed = 100
	// maxText bounds the names that a peer chooses, in bytes.
	maxText = 256
)

// clearStatus removes mirroring from the status.
func clearStatus(obj kit.Object) kit.Plan {
	next := obj.DeepCopyObject().(kit.Object)
	mirroring := fieldsOf(next)
	*mirroring.info = nil
	*mirroring.status = nil
	*mirroring.schedules = nil
	if pool, ok := next.(*cephv1.CephBlockPool); ok {
		delete(pool.Status.Info, blocknames.InfoToken)
		pool.Status.Cephx = cephv1.PeerTokenCephxStatus{}
	}
	return kit.Plan{Status: next, Conditions: []kit.Condition{{Type: names.ConditionMirroringReady}, {Type: names.ConditionMirroringHealthy}}}
}

// report returns the plan that writes the status. Timestamps change only with the results, so polling writes nothing.
func (s state) report(obj kit.Object, cluster access.Cluster) kit.Plan {
	next := obj.DeepCopyObject().(kit.Object)
	mirroring := fieldsOf(next)
	check := s.Pool.Spec.StatusCheck.Mirror

	// Once a pool's token is published, the status names its Secret and describes its key. All pools share the key, so they
	// follow the generation in the cluster's status.
	if pool, ok := next.(*cephv1.CephBlockPool); ok && !s.peerKey().IsZero() && mirroring.managed() {
		pool.Status.Info = labels.Merge(pool.Status.Info, labels.Set{blocknames.InfoToken: s.tokenSecret()})
		clusterKey := access.PeerKeyStatus(cluster.Object)
		if clusterKey.KeyGeneration > pool.Status.Cephx.PeerToken.KeyGeneration {
			clusterKey.KeyType = cephx.TypeOf(s.peerKey())
			pool.Status.Cephx.PeerToken = clusterKey
		}
		pool.Status.Cephx.PeerToken = cephx.FirstStatus(pool.Status.Cephx.PeerToken, s.peerKey(), cluster.Pods.CephVersion)
	}

	updateIfChanged(mirroring.info, s.info(mirroring.lastInfo().Remote), s.Now, func(part *cephv1.MirroringInfoSpec, timestamp string) {
		part.LastChecked = timestamp
		part.LastChanged = timestamp
	})
	if check.Disabled {
		*mirroring.status = nil
		*mirroring.schedules = nil
		return kit.Plan{Status: next, Conditions: []kit.Condition{copies.CheckDisabled()}, Next: slowPoll}
	}

	status, condition := s.health(ptr.Deref(*mirroring.status, cephv1.MirroringStatusSpec{}))
	updateIfChanged(mirroring.status, status, s.Now, func(part *cephv1.MirroringStatusSpec, timestamp string) {
		part.LastChecked = timestamp
		part.LastChanged = timestamp
	})
	updateIfChanged(mirroring.schedules, s.scheduleStatus(), s.Now, func(part *cephv1.SnapshotScheduleStatusSpec, timestamp string) {
		part.LastChecked = timestamp
		part.LastChanged = timestamp
	})

	interval := check.EffectiveInterval(time.Minute)
	return kit.Plan{Status: next, Conditions: []kit.Condition{condition}, Next: min(max(interval, time.Second), slowPoll)}
}

// updateIfChanged replaces *field if value differs from it in more than the timestamps. stamp sets the timestamps of a T.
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

// clip shortens a text from an untrusted source to maxText bytes.
func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "") }

// imageName returns the name of a local image, or its ID if the name is unknown.
func (s state) imageName(imageID string) string { return clip(cmp.Or(s.ImageNames[imageID], imageID)) }

// info returns status.mirroringInfo. last is the counterpart that the status has now, which is kept while the peer cannot be read.
func (s state) info(last *cephv1.MirroringRemote) (info cephv1.MirroringInfoSpec) {
	info.Mode = s.Local.Mirroring.Mode
	info.SiteName = s.Local.Site.Name

	// A peer's daemon writes its own entry, so the number and the texts of the entries are limited.
	peers := s.Local.PoolMirroring.Peers
	for _, peer := range peers[:min(len(peers), maxListed)] {
		info.Peers = append(info.Peers, cephv1.PeersSpec{
			UUID:       clip(peer.UUID),
			Direction:  peer.Direction,
			SiteName:   clip(peer.SiteName),
			MirrorUUID: clip(peer.MirrorUUID),
			ClientName: clip(peer.ClientName),
		})
	}

	info.Remote = s.remoteStatus(last)
	return info
}

// remoteStatus returns the location's counterpart at the peer, or nil. last is the counterpart that the status has now.
func (s state) remoteStatus(last *cephv1.MirroringRemote) *cephv1.MirroringRemote {
	local := s.Local.Mirroring
	if local.Mode == images.ModeDisabled {
		return last // the pool may have been lost, and planMode must know that it was paired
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

	// While the pairing cannot be verified, the last counterpart stays, unless the remote namespace has changed.
	if last != nil && last.RadosNamespace == local.RemoteNamespace {
		return last
	}
	return nil
}

// remoteProfile returns the name of the counterpart's CSI ClientProfile, or "" if it is unknown. A peer that runs Castellan
// has it in its record. Other operators reveal only the profile of the default namespace, as the Kubernetes namespace in their
// token.
func (s state) remoteProfile() string {
	recorded := s.Remote.Record
	switch {
	case s.RemoteNamespace != "":
		return recorded.Profile
	case s.Level.WholePool:
		return cmp.Or(recorded.Profile, s.SecretToken.Namespace)
	default:
		return cmp.Or(recorded.ImplicitProfile, recorded.Profile)
	}
}

// scheduleStatus returns the snapshot schedules that apply to the location. "-" stands for all namespaces or all images.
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

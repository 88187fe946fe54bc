package plan

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/handle"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Volume is what a driver looks up in its configuration to find a PersistentVolume in Ceph.
type Volume struct {
	// Driver is one of the constants of package volumes.
	Driver string
	// ClusterIDs has the clusterID of the volume attributes and, if the handle parses, that of the handle. They can differ
	// after a failover.
	ClusterIDs []string
	// Pool is the decimal pool ID in the handle of an RBD volume, or "".
	Pool string
}

// VolumeOf returns pv as a Volume, and false if it belongs to no Ceph CSI driver.
func VolumeOf(pv *corev1.PersistentVolume) (Volume, bool) {
	source, ofCeph := volumes.Of(pv)
	if !ofCeph {
		return Volume{}, false
	}

	volume := Volume{Driver: source.Driver, ClusterIDs: []string{source.ClusterID}}
	if parsed, err := handle.Parse(pv.Spec.CSI.VolumeHandle); err == nil { // a static volume has any text as its handle
		volume.ClusterIDs = append(volume.ClusterIDs, parsed.ClusterID)
		if source.Driver == volumes.RBD {
			volume.Pool = strconv.FormatInt(parsed.Pool, 10)
		}
	}
	return volume, true
}

func (v Volume) hasClusterID(clusterID string) bool { return slices.Contains(v.ClusterIDs, clusterID) }

// Reaches reports whether a driver may use the profile's record to find the volume: the volume has that clusterID, or a
// mapping pairs its clusterID with it, in either direction.
func (v Volume) Reaches(profile string, mappings []clusterconfig.Mapping) bool {
	return v.hasClusterID(profile) || slices.ContainsFunc(Pairs(mappings), func(pair Pair) bool {
		return (pair.Local == profile && v.hasClusterID(pair.Remote)) || (pair.Remote == profile && v.hasClusterID(pair.Local))
	})
}

// Needs reports whether the volume cannot be found without a pair. hasRecord reports whether config.json has a clusterID.
func (v Volume) Needs(pair Pair, hasRecord func(clusterID string) bool) bool {
	if pair.Local == pair.Remote && pair.LocalPool == pair.RemotePool {
		return false // the pair translates nothing
	}

	// A pair without pools applies to every pool.
	inPool := func(pool string) bool { return pool == "" || pool == v.Pool }

	// A volume that has failed over keeps the peer's IDs. The drivers also read a pair backwards, which matters where
	// both sites share one file, so that the "local" profile is the peer's.
	cameFromRemote := v.hasClusterID(pair.Remote) && inPool(pair.RemotePool)
	cameFromLocal := v.hasClusterID(pair.Local) && inPool(pair.LocalPool) && !hasRecord(pair.Local)
	return (cameFromRemote && hasRecord(pair.Local)) || (cameFromLocal && hasRecord(pair.Remote))
}

// MovedDrivers returns the drivers for which the profile's subvolume group or RADOS namespace differs from the published
// record. With the new record, those drivers would not find their existing volumes.
func MovedDrivers(published clusterconfig.Record, profile *csiv1.ClientProfile) (moved []string) {
	desired := clusterconfig.Build(profile, &csiv1.CephConnection{}, nil)
	same := func(a, b, fallback string) bool { return cmp.Or(a, fallback) == cmp.Or(b, fallback) }

	// ceph-csi uses the name "csi" for the group, and for the RADOS namespace of a filesystem's journal, by default.
	sameGroup := same(desired.CephFS.SubvolumeGroup, published.CephFS.SubvolumeGroup, "csi")
	sameJournal := same(desired.CephFS.RadosNamespace, published.CephFS.RadosNamespace, "csi")
	if !sameGroup || !sameJournal {
		moved = append(moved, volumes.CephFS, volumes.NFS)
	}
	if desired.RBD.RadosNamespace != published.RBD.RadosNamespace {
		moved = append(moved, volumes.RBD)
	}
	if desired.NVMeoF.RadosNamespace != published.NVMeoF.RadosNamespace {
		moved = append(moved, volumes.NVMeoF)
	}
	return moved
}

// keepPlaces copies the subvolume group and the RADOS namespaces from the published record. Everything else, such as the
// mons, stays current.
func keepPlaces(record *clusterconfig.Record, published clusterconfig.Record) {
	record.CephFS.SubvolumeGroup = published.CephFS.SubvolumeGroup
	record.CephFS.RadosNamespace = published.CephFS.RadosNamespace
	record.RBD.RadosNamespace = published.RBD.RadosNamespace
	record.NVMeoF.RadosNamespace = published.NVMeoF.RadosNamespace
}

// Pair is one entry of cluster-mapping.json. Local and Remote name two profiles. LocalPool and RemotePool are decimal
// pool IDs, and are both "" in the entry that pairs only the profiles.
type Pair struct{ Local, Remote, LocalPool, RemotePool string }

// String returns the pair for a message.
func (p Pair) String() string {
	if p.LocalPool == "" {
		return "the mapping of " + p.Remote + " to " + p.Local
	}
	return "the mapping of pool " + p.RemotePool + " of " + p.Remote + " to pool " + p.LocalPool + " of " + p.Local
}

// Pairs returns the entries of mappings. Each pair of profiles comes before its pairs of pools.
func Pairs(mappings []clusterconfig.Mapping) (pairs []Pair) {
	for _, mapping := range mappings {
		for _, local := range slices.Sorted(maps.Keys(mapping.ClusterIDMapping)) {
			remote := mapping.ClusterIDMapping[local]
			pairs = append(pairs, Pair{Local: local, Remote: remote})
			for _, pools := range mapping.RBDPoolIDMapping {
				for _, localPool := range slices.Sorted(maps.Keys(pools)) {
					pairs = append(pairs, Pair{Local: local, Remote: remote, LocalPool: localPool, RemotePool: pools[localPool]})
				}
			}
		}
	}
	return pairs
}

// WithPairs returns a copy of mappings with the pairs added. It does not check for duplicates, so pass only pairs that
// mappings lacks.
func WithPairs(mappings []clusterconfig.Mapping, pairs []Pair) []clusterconfig.Mapping {
	mappings = slices.Clone(mappings)
	for _, pair := range pairs {
		i := slices.IndexFunc(mappings, func(m clusterconfig.Mapping) bool { return m.ClusterIDMapping[pair.Local] == pair.Remote })
		if i < 0 {
			i = len(mappings)
			mappings = append(mappings, clusterconfig.Mapping{ClusterIDMapping: map[string]string{pair.Local: pair.Remote}})
		}
		if pair.LocalPool != "" {
			mappings[i].RBDPoolIDMapping = append(slices.Clip(mappings[i].RBDPoolIDMapping), map[string]string{pair.LocalPool: pair.RemotePool})
		}
	}
	return mappings
}

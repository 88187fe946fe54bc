// Package destination finds the handle under which a replicated volume is
// known in the cluster that it is replicated to. It translates by the files of package
// clusterconfig in the way Ceph CSI drivers do:
//
//  1. a handle is looked for as it is; if its cluster or pool is not known here,
//     under each profile that cluster-mapping.json leads to;
//  2. the record of the profile where it was found sets the remote profile, and
//     the remote pool by the name of the local one;
//  3. version and UUID of the handle stay.
//
// The package is pure. Whether a volume exists, and what its pool is called, only Ceph knows:
// callers find out and pass it in. It must not guess either.
package destination

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/handle"
)

// Sentinel errors. Every returned error wraps one of them.
var (
	// ErrNotFound: the volume has no candidate location, or exists in none of them.
	ErrNotFound = errors.New("not found")
	// ErrNotReplicated: the profile has no destination.
	ErrNotReplicated = errors.New("no replication destination is configured")
	// ErrConfig: the destination in config.json is unusable.
	ErrConfig = errors.New("unusable replication destination")
	// ErrHandle: the handle cannot be read, or that of the destination not written.
	ErrHandle = errors.New("unusable handle")
)

// Config holds the parsed config.json and cluster-mapping.json.
type Config struct {
	Clusters clusterconfig.File
	Mappings []clusterconfig.Mapping
}

// Parse parses both files of the ConfigMap.
func Parse(config, mappings string) (Config, error) {
	clusters, err := clusterconfig.Parse(config)
	if err != nil {
		return Config{}, err
	}
	m, err := clusterconfig.ParseMappings(mappings)
	if err != nil {
		return Config{}, err
	}
	return Config{Clusters: clusters, Mappings: m}, nil
}

// Location is a candidate location of a volume.
type Location struct {
	// Profile is a client profile that config.json knows.
	Profile string
	// Pool is the id of the pool in the cluster of the profile.
	Pool int64
	// Mapped is true if cluster-mapping.json led here.
	Mapped bool
}

// Source is a handle and the location where its volume was found.
type Source struct {
	Handle   handle.Handle
	Location Location
	// PoolName is the name of pool Location.Pool. It may be empty if the profile's destination
	// lists no pools.
	PoolName string
}

// Locations returns a handle's candidate locations in lookup order: first the handle's own, then
// those from each mapping and pool pair, in both directions. Profiles without a config.json record
// are skipped. It returns ErrNotFound if there are none.
func (c Config) Locations(parsed handle.Handle) ([]Location, error) {
	var locations []Location
	add := func(next Location) {
		same := func(earlier Location) bool { return earlier.Profile == next.Profile && earlier.Pool == next.Pool }
		if c.hasRecord(next.Profile) && !slices.ContainsFunc(locations, same) {
			locations = append(locations, next)
		}
	}
	add(Location{Profile: parsed.ClusterID, Pool: parsed.Pool})

	pool := strconv.FormatInt(parsed.Pool, 10)
	for _, mapping := range c.Mappings {
		profile, ok := counterpart(mapping.ClusterIDMapping, parsed.ClusterID)
		if !ok {
			continue
		}
		for _, pair := range mapping.RBDPoolIDMapping {
			other, ok := counterpart(pair, pool)
			if !ok {
				continue
			}
			if id, err := strconv.ParseInt(other, 10, 64); err == nil {
				add(Location{Profile: profile, Pool: id, Mapped: true})
			}
		}
	}

	if len(locations) == 0 {
		return nil, fmt.Errorf("looking for the cluster of a volume of client profile %q, pool %d: "+
			"no record in %s and no pool pair in %s lead to a known cluster: %w",
			parsed.ClusterID, parsed.Pool, clusterconfig.ConfigKey, clusterconfig.MappingKey, ErrNotFound)
	}
	return locations, nil
}

// counterpart returns the other side of a pair, whether one is its key or its value.
func counterpart(pair map[string]string, one string) (string, bool) {
	if other, ok := pair[one]; ok {
		return other, true
	}
	for _, key := range slices.Sorted(maps.Keys(pair)) {
		if pair[key] == one {
			return key, true
		}
	}
	return "", false
}

// hasRecord reports whether config.json has a readable record of the profile.
func (c Config) hasRecord(profile string) bool {
	_, readable, _ := c.Clusters.Get(profile)
	return readable
}

// Destination returns the destination of a profile, and ErrNotReplicated if it has none.
func (c Config) Destination(profile string) (clusterconfig.ReplicationDestination, error) {
	record, ok, err := c.Clusters.Get(profile)
	switch {
	case err != nil:
		return clusterconfig.ReplicationDestination{}, fmt.Errorf("%w: %w", ErrConfig, err)
	case !ok:
		return clusterconfig.ReplicationDestination{}, fmt.Errorf("client profile %q has no record in %s: %w", profile, clusterconfig.ConfigKey, ErrNotFound)
	case record.ReplicationDestination == nil:
		return clusterconfig.ReplicationDestination{}, fmt.Errorf("client profile %q: %w", profile, ErrNotReplicated)
	}
	return *record.ReplicationDestination, nil
}

// Volume returns the handle of a volume in the cluster that it is replicated to. If the volume's profile has no
// destination, the error is ErrNotReplicated; drivers answer such a request with the handle that they were given.
func (c Config) Volume(s Source) (string, error) {
	d, err := c.Destination(s.Location.Profile)
	if err != nil {
		return "", err
	}
	return translate(d, s)
}

// translate composes the handle at the destination.
func translate(destination clusterconfig.ReplicationDestination, source Source) (string, error) {
	if destination.RemoteClusterID == "" {
		return "", fmt.Errorf("client profile %q: remoteClusterID is empty: %w", source.Location.Profile, ErrConfig)
	}

	// A pool that the destination does not list keeps its ID.
	to := handle.Handle{Version: source.Handle.Version, ClusterID: destination.RemoteClusterID, Pool: source.Location.Pool, UUID: source.Handle.UUID}
	if pool, ok := destination.Pools()[source.PoolName]; ok {
		id, err := strconv.ParseInt(pool.PoolID, 10, 64)
		if err != nil {
			return "", fmt.Errorf("client profile %q, pool %q: %w: %w", source.Location.Profile, source.PoolName, err, ErrConfig)
		}
		to.Pool = id
	}

	id, err := to.Compose()
	if err != nil {
		return "", fmt.Errorf("%w: %w", err, ErrHandle)
	}
	return id, nil
}

// Read parses a handle; errors wrap ErrHandle.
func Read(id string) (handle.Handle, error) {
	h, err := handle.Parse(id)
	if err != nil {
		return handle.Handle{}, fmt.Errorf("%w: %w", err, ErrHandle)
	}
	return h, nil
}

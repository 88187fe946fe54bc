package destination

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
)

// PoolNamer returns the name of a location's pool, or why it is not known.
type PoolNamer func(Location) (string, error)

// Explain returns a human-readable description of a handle, its candidate locations and its
// destination. If the pool name is unknown, it shows the result for each mapped pool. It fails only
// for an unparsable handle.
func Explain(cfg Config, id string, poolName PoolNamer) (string, error) {
	parsed, err := Read(id)
	if err != nil {
		return "", err
	}

	var out strings.Builder
	fmt.Fprintf(&out, "handle    %s\n", id)
	fmt.Fprintf(&out, "source    client profile %q, pool id %d, uuid %s, format version %d\n", parsed.ClusterID, parsed.Pool, parsed.UUID, parsed.Version)

	locations, err := cfg.Locations(parsed)
	if err != nil {
		fmt.Fprintf(&out, "result    none: %v\n", err)
		return out.String(), nil
	}

	for i, location := range locations {
		why := "from the handle"
		if location.Mapped {
			why = "by " + clusterconfig.MappingKey + ", for a volume that has failed over"
		}
		fmt.Fprintf(&out, "place %d   client profile %q, pool id %d: %s\n", i+1, location.Profile, location.Pool, why)
		explainPlace(&out, cfg, Source{Handle: parsed, Location: location}, poolName)
	}
	if len(locations) > 1 {
		fmt.Fprintln(&out, "note      the first place that contains the volume is used")
	}
	return out.String(), nil
}

// explainPlace writes the lines for one candidate location: its pool, its destination and the resulting handle.
func explainPlace(out *strings.Builder, cfg Config, source Source, poolName PoolNamer) {
	var nameErr error
	source.PoolName, nameErr = poolName(source.Location)
	if nameErr == nil {
		fmt.Fprintf(out, "pool      %d is %q\n", source.Location.Pool, source.PoolName)
	}

	destination, err := cfg.Destination(source.Location.Profile)
	if err != nil {
		hint := ""
		if errors.Is(err, ErrNotReplicated) {
			hint = "; create a ClientProfileReplication with localClientProfile " + source.Location.Profile
		}
		fmt.Fprintf(out, "result    none: %v%s\n", err, hint)
		return
	}

	fmt.Fprintf(out, "remote    client profile %q\n", destination.RemoteClusterID)
	if len(destination.Pools()) == 0 {
		explainResult(out, cfg, source, fmt.Sprintf("no pool is mapped, so pool id %d is kept", source.Location.Pool))
		return
	}

	// The mapping goes by the pool's name. Without the name, every possible result is shown.
	if nameErr != nil {
		fmt.Fprintf(out, "pool      %v\n", nameErr)
		for _, name := range slices.Sorted(maps.Keys(destination.Pools())) {
			source.PoolName = name
			remoteID := destination.Pools()[name].PoolID
			explainResult(out, cfg, source, fmt.Sprintf("if pool %d is %q: mapped to remote pool id %s", source.Location.Pool, name, remoteID))
		}
		source.PoolName = ""
		explainResult(out, cfg, source, fmt.Sprintf("if it is any other: the id %d is kept", source.Location.Pool))
		return
	}

	why := fmt.Sprintf("pool %q is not mapped, so its id %d is kept", source.PoolName, source.Location.Pool)
	if remote, ok := destination.Pools()[source.PoolName]; ok {
		why = fmt.Sprintf("pool %q is mapped to remote pool id %s", source.PoolName, remote.PoolID)
	}
	explainResult(out, cfg, source, why)
}

// explainResult writes the handle at the destination with the reason why, or the error if there is no such handle.
func explainResult(out *strings.Builder, cfg Config, source Source, why string) {
	to, err := cfg.Volume(source)
	if err != nil {
		fmt.Fprintf(out, "result    none: %v\n", err)
		return
	}
	fmt.Fprintf(out, "result    %s\n          %s\n", to, why)
}

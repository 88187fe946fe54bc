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
	h, err := Read(id)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "handle    %s\n", id)
	fmt.Fprintf(&b, "source    client profile %q, pool id %d, uuid %s, format version %d\n", h.ClusterID, h.Pool, h.UUID, h.Version)
	places, err := cfg.Locations(h)
	if err != nil {
		fmt.Fprintf(&b, "result    none: %v\n", err)
		return b.String(), nil
	}
	for i, p := range places {
		why := "from the handle"
		if p.Mapped {
			why = "by " + clusterconfig.MappingKey + ", for a volume that has failed over"
		}
		fmt.Fprintf(&b, "place %d   client profile %q, pool id %d: %s\n", i+1, p.Profile, p.Pool, why)
		explainPlace(&b, cfg, Source{Handle: h, Location: p}, poolName)
	}
	if len(places) > 1 {
		fmt.Fprintln(&b, "note      the first place that contains the volume is used")
	}
	return b.String(), nil
}

func explainPlace(b *strings.Builder, cfg Config, s Source, poolName PoolNamer) {
	var unknown error
	s.PoolName, unknown = poolName(s.Location)
	if unknown == nil {
		fmt.Fprintf(b, "pool      %d is %q\n", s.Location.Pool, s.PoolName)
	}
	d, err := cfg.Destination(s.Location.Profile)
	if err != nil {
		hint := ""
		if errors.Is(err, ErrNotReplicated) {
			hint = "; create a ClientProfileReplication with localClientProfile " + s.Location.Profile
		}
		fmt.Fprintf(b, "result    none: %v%s\n", err, hint)
		return
	}
	fmt.Fprintf(b, "remote    client profile %q\n", d.RemoteClusterID)
	if d.RBD == nil || len(d.RBD.RemotePoolMapping) == 0 {
		result(b, cfg, s, fmt.Sprintf("no pool is mapped, so pool id %d is kept", s.Location.Pool))
		return
	}
	if unknown != nil {
		fmt.Fprintf(b, "pool      %v\n", unknown)
		for _, name := range slices.Sorted(maps.Keys(d.RBD.RemotePoolMapping)) {
			s.PoolName = name
			result(b, cfg, s, fmt.Sprintf("if pool %d is %q: mapped to remote pool id %s", s.Location.Pool, name, d.RBD.RemotePoolMapping[name].PoolID))
		}
		s.PoolName = ""
		result(b, cfg, s, fmt.Sprintf("if it is any other: the id %d is kept", s.Location.Pool))
		return
	}
	why := fmt.Sprintf("pool %q is not mapped, so its id %d is kept", s.PoolName, s.Location.Pool)
	if p, ok := d.RBD.RemotePoolMapping[s.PoolName]; ok {
		why = fmt.Sprintf("pool %q is mapped to remote pool id %s", s.PoolName, p.PoolID)
	}
	result(b, cfg, s, why)
}

func result(b *strings.Builder, cfg Config, s Source, why string) {
	to, err := cfg.Volume(s)
	if err != nil {
		fmt.Fprintf(b, "result    none: %v\n", err)
		return
	}
	fmt.Fprintf(b, "result    %s\n          %s\n", to, why)
}

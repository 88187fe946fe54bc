package choice

import (
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ConfigOf returns the settings for the OSDs on d. If an entry of the spec's devices names d, they are those of the first such
// entry, and named is true. Otherwise they are the node's.
func (s Selection) ConfigOf(d device.Device) (config wire.Config, named bool) {
	for _, n := range s.Named {
		if d.Matches(n.Ref) {
			return n.Config, true
		}
	}
	return s.Config, false
}

// DefaultClass returns the class of a new OSD on dev for which the spec sets none. With useAllDevices it is "", which
// leaves the choice to Ceph. Ceph tells only hdd from ssd.
func (s Selection) DefaultClass(dev device.Device) string {
	switch {
	case len(s.Named) == 0 && s.Filter == nil && s.PathFilter == nil:
		return ""
	case dev.Rotational:
		return "hdd"
	case strings.Contains(dev.Path, "nvme"):
		return "nvme"
	}
	return "ssd"
}

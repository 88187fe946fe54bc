package choice

import (
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ConfigOf returns what the spec sets for the OSDs on d: the config of the first entry that has one of
// its names, or else the node's. named reports which.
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

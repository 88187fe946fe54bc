package prepare

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// linksOf returns the value of p.Links.
func linksOf(p wire.Part, devices []device.Device) []string {
	var links []string
	for _, ref := range []string{p.Path, p.Disk} {
		i := device.Find(devices, ref)
		if i < 0 {
			continue
		}
		d := devices[i]
		for _, link := range append([]string{d.Path, "/dev/" + d.Name}, d.Links...) {
			if link != p.Path && link != "/dev/"+p.Disk {
				links = append(links, link)
			}
		}
	}
	slices.Sort(links)
	return slices.Compact(links)
}

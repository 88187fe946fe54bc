package wire

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

func TestUnusedDiskIsRecognized(t *testing.T) {
	for name, c := range map[string]struct {
		was  UnusedDisk
		now  device.Device
		want bool
	}{
		"enlarged":                   {UnusedDisk{Serial: "a", Size: 1}, device.Device{Serial: "a", Size: 2}, true},
		"another serial":             {UnusedDisk{Serial: "a", Size: 1}, device.Device{Serial: "b", Size: 1}, false},
		"another WWN":                {UnusedDisk{WWN: "a", Size: 1}, device.Device{WWN: "b", Size: 1}, false},
		"serial spelled differently": {UnusedDisk{Serial: "a", WWN: "w"}, device.Device{Serial: "b", WWN: "w"}, true},
		"udev lacks the serial":      {UnusedDisk{Serial: "a", Size: 1}, device.Device{Size: 1}, true},
		"no serial, another size":    {UnusedDisk{Size: 1}, device.Device{Size: 2}, false},
		"another partition":          {UnusedDisk{Serial: "a", Size: 1, Partition: true}, device.Device{Serial: "a", Size: 2}, false},
	} {
		if got := c.was.MayBe(c.now); got != c.want {
			t.Errorf("%s: MayBe = %t, want %t", name, got, c.want)
		}
	}
}

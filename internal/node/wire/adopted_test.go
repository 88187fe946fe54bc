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
		"enlarged":                   {was: UnusedDisk{Serial: "a", Size: 1}, now: device.Device{Serial: "a", Size: 2}, want: true},
		"another serial":             {was: UnusedDisk{Serial: "a", Size: 1}, now: device.Device{Serial: "b", Size: 1}, want: false},
		"another WWN":                {was: UnusedDisk{WWN: "a", Size: 1}, now: device.Device{WWN: "b", Size: 1}, want: false},
		"serial spelled differently": {was: UnusedDisk{Serial: "a", WWN: "w"}, now: device.Device{Serial: "b", WWN: "w"}, want: true},
		"udev lacks the serial":      {was: UnusedDisk{Serial: "a", Size: 1}, now: device.Device{Size: 1}, want: true},
		"no serial, another size":    {was: UnusedDisk{Size: 1}, now: device.Device{Size: 2}, want: false},
		"another partition": {
			was:  UnusedDisk{Serial: "a", Size: 1, Partition: true},
			now:  device.Device{Serial: "a", Size: 2},
			want: false,
		},
	} {
		if got := c.was.MayBe(c.now); got != c.want {
			t.Errorf("%s: MayBe = %t, want %t", name, got, c.want)
		}
	}
}

package prepare

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Disks that share a metadata device are grouped into calls of `ceph-volume lvm batch`. want omits the flags that all calls have.
func TestRookSemantics(t *testing.T) {
	devices := []device.Device{{Name: "fast", Path: "/dev/fast", Type: device.Disk, Size: 10 << 30, Links: []string{"/dev/disk/by-id/fast"}}}
	shared := wire.Config{MetadataDevice: "fast"}
	sized := wire.Config{MetadataDevice: "fast", DatabaseSizeMB: 1024, OSDsPerDevice: 2}
	for name, c := range map[string]struct {
		verdicts []choice.Verdict
		want     []string
	}{
		"equal disks divide a metadata device in one batch": {
			verdicts: []choice.Verdict{use("sdb", device.Disk, shared), use("sdc", device.Disk, shared)},
			want:     []string{"--osds-per-device 1 --db-devices /dev/fast -- /dev/sdb /dev/sdc"},
		},
		"disks stay in one batch if they differ in class, affinity or the metadata device's spelling": {
			verdicts: []choice.Verdict{
				use("sdb", device.Disk, wire.Config{MetadataDevice: "fast", DeviceClass: "hdd"}),
				use("sdc", device.Disk, wire.Config{MetadataDevice: "/dev/disk/by-id/fast", DeviceClass: "cold", PrimaryAffinity: "0", OSDsPerDevice: 1}),
			},
			want: []string{"--osds-per-device 1 --crush-device-class hdd --db-devices /dev/fast -- /dev/sdb /dev/sdc"},
		},
		"an encrypted and a plain disk each get a share of the metadata device": {
			verdicts: []choice.Verdict{use("sdb", device.Disk, shared), use("sdc", device.Disk, wire.Config{MetadataDevice: "fast", Encrypted: true})},
			want: []string{
				"--osds-per-device 1 --db-devices /dev/fast --block-db-slots 2 -- /dev/sdb",
				"--dmcrypt --osds-per-device 1 --db-devices /dev/fast --block-db-slots 2 -- /dev/sdc",
			},
		},
		"logical volumes get databases of the requested size on a shared disk": {
			verdicts: []choice.Verdict{use("dm-1", device.LVM, sized, "/dev/vg/a"), use("dm-2", device.LVM, sized, "/dev/vg/b")},
			want:     []string{"--osds-per-device 1 --db-devices /dev/fast --block-db-size 1073741824 --block-db-slots 9 -- vg/a vg/b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, command := range Commands(c.verdicts, devices) {
				got = append(got, strings.TrimPrefix(command.String(), "ceph-volume lvm batch --prepare --bluestore --yes --no-systemd "))
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("commands (-want +got):\n%s", diff)
			}
		})
	}
}

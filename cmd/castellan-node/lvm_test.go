package main

import (
	"regexp"
	"strings"
	"testing"
)

// accepts implements LVM's filter rule (lvm.conf(5), devices/filter). The first matching pattern
// decides each name. A device is used if any name is accepted, or if none is rejected.
func accepts(t *testing.T, conf, setting string, names ...string) bool {
	t.Helper()
	line := regexp.MustCompile(`(?m)^\s*` + setting + ` = \[(.*)\]$`).FindStringSubmatch(conf)
	if line == nil {
		t.Fatalf("there is no %s in %q", setting, conf)
	}
	patterns := regexp.MustCompile(`"([ar])\|([^|]*)\|"`).FindAllStringSubmatch(line[1], -1)
	if len(patterns) != strings.Count(line[1], ",")+1 {
		t.Fatalf("%s: a pattern of %q is not read", setting, line[1])
	}

	rejected := false
	for _, name := range names {
		for _, match := range patterns {
			action, expression := match[1], match[2]
			if !regexp.MustCompile(expression).MatchString(name) {
				continue
			}
			if action == "a" {
				return true
			}
			rejected = true
			break
		}
	}
	return !rejected
}

// LVM must not open an rbd or network device under any name: it could hang or find a guest's
// volumes. The same holds for a device that the caller rejects, here /dev/sdx.
func TestLVMFilter(t *testing.T) {
	for _, c := range []struct {
		// names are all the paths of one device.
		names    []string
		accepted bool
	}{
		{names: []string{"/dev/sda", "/dev/disk/by-id/ata-X", "/dev/disk/by-path/pci-1"}, accepted: true},
		{names: []string{"/dev/nvme0n1"}, accepted: true},
		{names: []string{"/dev/sdx", "/dev/disk/by-id/ata-Y"}, accepted: false},
		{names: []string{"/dev/sdxa", "/dev/disk/by-id/ata-Z"}, accepted: true},
		{names: []string{"/dev/mapper/vg-lv", "/dev/dm-3", "/dev/vg/lv"}, accepted: true},
		{names: []string{"/dev/rbd0", "/dev/rbd/pool/image"}, accepted: false},
		{names: []string{"/dev/disk/by-id/lvm-pv-uuid-x", "/dev/rbd0"}, accepted: false},
		{names: []string{"/dev/rbd0p1", "/dev/disk/by-uuid/u", "/dev/disk/by-partuuid/v"}, accepted: false},
		{names: []string{"/dev/disk/by-path/virtual-nbd", "/dev/nbd3"}, accepted: false},
		{names: []string{"/dev/drbd1", "/dev/disk/by-path/x"}, accepted: false},
		{names: []string{"/dev/zram0", "/dev/disk/by-label/swap"}, accepted: false},
	} {
		for _, setting := range []string{"filter", "global_filter"} {
			if got := accepts(t, lvmConf("^/dev/sdx$"), setting, c.names...); got != c.accepted {
				t.Errorf("%s accepts %v: %t, want %t", setting, c.names, got, c.accepted)
			}
		}
	}
}

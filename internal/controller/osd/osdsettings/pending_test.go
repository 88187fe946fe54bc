package osdsettings

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestPending(t *testing.T) {
	database := func(o *Existing, wantMB uint64) {
		o.Record.DB = &wire.Part{VG: "ceph-1", LV: "osd-db-1", Size: 2048 << 20}
		o.Spec.Config = wire.Config{MetadataDevice: "sdc", DatabaseSizeMB: wantMB}
	}
	for name, c := range map[string]struct {
		change func(*Existing)
		want   string
	}{
		"as in the spec":     {func(o *Existing) { o.Spec.Config = wire.Config{DeviceClass: "hdd", OSDsPerDevice: 1} }, ""},
		"a rounded database": {func(o *Existing) { database(o, 2050) }, ""},
		"a larger database":  {func(o *Existing) { database(o, 4096) }, "databaseSizeMB"},
		"still encrypted":    {func(o *Existing) { o.Record.Encrypted = true }, "does not decrypt osd.3"},
		"not scanned yet":    {func(o *Existing) { o.Record = wire.OSD{Encrypted: true} }, ""},
		"an unlisted node":   {func(o *Existing) { o.NodeUnlisted = true }, "does not stop osd.3"},
		"an unlisted disk":   {func(o *Existing) { o.Spec.Unlisted = true }, "does not cover osd.3: if you want that, list"},
		"only a size":        {func(o *Existing) { o.Spec.Config.DatabaseSizeMB = 1024 }, "you can delete these keys"},
		"an undivided disk":  {func(o *Existing) { o.Spec.Config.OSDsPerDevice = 2 }, "wipe it"},
		"the user's volume": {func(o *Existing) {
			o.Spec.Config.OSDsPerDevice = 2
			o.Record.Data.LV = "mine"
		}, ""},
		"a database partition": {func(o *Existing) {
			database(o, 4096)
			o.Record.DB.LV = ""
		}, ""},
		"links not known yet": {func(o *Existing) {
			o.Spec.Unlisted = true
			o.Record.Data.Size = 0
		}, ""},
	} {
		var o Existing
		o.Class = "hdd"
		o.Record = wire.OSD{ID: 3, Data: wire.Part{Path: "/dev/sdb", Size: 1 << 40}}
		c.change(&o)
		got := pendingCondition(Observed{Existing: []Existing{o}}).Message
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: message = %q, want %q", name, got, c.want)
		}
	}
}

func TestOSDsWithOneKernelNameInTwoSlotsShareNoDisk(t *testing.T) {
	var dead, healthy Existing
	dead.Record.Data = wire.Part{Disk: "sdb", ByPath: "ata-1"}
	healthy.Record.Data = wire.Part{Disk: "sdb", ByPath: "ata-2"}

	if dead.disk() == healthy.disk() {
		t.Errorf("both OSDs count as being on %q", dead.disk())
	}
}

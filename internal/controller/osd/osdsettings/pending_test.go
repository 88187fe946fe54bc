package osdsettings

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Each case changes osd.3 or its spec. want is a part of the condition's message, or "" if there must be none.
func TestPending(t *testing.T) {
	with2GiBDatabase := func(o *Existing, wantMB uint64) {
		o.Record.DB = &wire.Part{VG: "ceph-1", LV: "osd-db-1", Size: 2048 << 20}
		o.Spec.Config = wire.Config{MetadataDevice: "sdc", DatabaseSizeMB: wantMB}
	}
	for name, c := range map[string]struct {
		change func(*Existing)
		want   string
	}{
		"as in the spec":     {change: func(o *Existing) { o.Spec.Config = wire.Config{DeviceClass: "hdd", OSDsPerDevice: 1} }, want: ""},
		"a rounded database": {change: func(o *Existing) { with2GiBDatabase(o, 2050) }, want: ""},
		"a larger database":  {change: func(o *Existing) { with2GiBDatabase(o, 4096) }, want: "databaseSizeMB"},
		"still encrypted":    {change: func(o *Existing) { o.Record.Encrypted = true }, want: "does not decrypt osd.3"},
		"not scanned yet":    {change: func(o *Existing) { o.Record = wire.OSD{Encrypted: true} }, want: ""},
		"an unlisted node":   {change: func(o *Existing) { o.NodeUnlisted = true }, want: "does not stop osd.3"},
		"an unlisted disk":   {change: func(o *Existing) { o.Spec.Unlisted = true }, want: "does not cover osd.3 (remedy: list"},
		"only a size":        {change: func(o *Existing) { o.Spec.Config.DatabaseSizeMB = 1024 }, want: "you can delete these keys"},
		"an undivided disk":  {change: func(o *Existing) { o.Spec.Config.OSDsPerDevice = 2 }, want: "wipe it"},
		"the user's volume": {
			change: func(o *Existing) {
				o.Spec.Config.OSDsPerDevice = 2
				o.Record.Data.LV = "mine"
			},
			want: "",
		},
		"a database partition": {
			change: func(o *Existing) {
				with2GiBDatabase(o, 4096)
				o.Record.DB.LV = ""
			},
			want: "",
		},
		"links not known yet": {
			change: func(o *Existing) {
				o.Spec.Unlisted = true
				o.Record.Data.Size = 0
			},
			want: "",
		},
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

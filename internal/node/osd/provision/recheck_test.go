package provision

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// A disk whose name was reused is skipped; the other OSDs are still created.
func TestADiskThatWasPulledMeanwhileIsNotWrittenTo(t *testing.T) {
	fake := node("sdb", "sdc")
	fake.pulled = map[string]error{"/dev/sdb": errors.New("not the same disk")}
	report, _, err := provision(t, fake)
	if err != nil || report.State != Failed || len(report.OSDs) != 1 || len(fake.ran) != 1 || strings.Contains(fake.ran[0], "sdb") || !strings.Contains(strings.Join(report.Problems, "\n"), "not the same disk") {
		t.Errorf("got %+v, %v, ran %v; want Failed, with an OSD on sdc alone and the swap as a problem", report, err, fake.ran)
	}
	for p, n := range fake.held {
		if n != 0 {
			t.Errorf("%s is still held", p)
		}
	}
}

// A database volume that comes into use between selection and provisioning is not written to.
func TestAVolumeThatIsTakenMeanwhileGetsNoDatabase(t *testing.T) {
	for name, c := range map[string]struct {
		busy         error
		rejectsLater string
		wantCommands int
	}{
		"blank":            {wantCommands: 1},
		"held":             {busy: errors.New("already in use"), wantCommands: 0},
		"with a signature": {rejectsLater: "Has a FileSystem", wantCommands: 0},
		"small":            {rejectsLater: device.InsufficientSpace, wantCommands: 1},
	} {
		t.Run(name, func(t *testing.T) {
			fake := node("sdb")
			lv := disk("dm-3")
			lv.Type, lv.Path, lv.Links, lv.Size, lv.Parents = device.LVM, "/dev/mapper/fast-db", []string{"/dev/fast/db"}, 2<<30, []string{"sdz"}
			below := disk("sdz")
			below.Children, below.FSType = []string{"dm-3"}, "LVM2_member"
			fake.devices = append(fake.devices, lv, below)
			fake.rejectsLater = map[string]string{lv.Path: c.rejectsLater}
			fake.busy = map[string]error{lv.Path: c.busy}
			_, err := Run(t.Context(), fake, fake, choice.Selection{Named: []wire.Named{{Ref: "sdb", Config: wire.Config{MetadataDevice: "/dev/fast/db"}}}},
				choice.Facts{FSID: fsid}, func(_ context.Context, _ Report) error { return nil })
			if err != nil || len(fake.ran) != c.wantCommands {
				t.Errorf("got %v and ran %v, want %d commands", err, fake.ran, c.wantCommands)
			}
		})
	}
}

// Only devices whose names can be reused are held open.
func TestDisksOf(t *testing.T) {
	sda, part, lv, multipath := disk("sda"), disk("sda1"), disk("dm-0"), disk("dm-1")
	part.Type, part.Parents = device.Partition, []string{"sda"}
	lv.Type, lv.Path, lv.Parents = device.LVM, "/dev/mapper/fast-db", []string{"sda1", "sdb"}
	multipath.Type, multipath.Parents = device.Multipath, []string{"sda"}
	devices := []device.Device{sda, part, lv, multipath, disk("sdb")}
	for ref, want := range map[string][]string{
		"/dev/sda": {"/dev/sda"}, "/dev/sda1": {"/dev/sda"}, "/dev/mapper/fast-db": {"/dev/sda", "/dev/sdb"}, "/dev/dm-1": {"/dev/dm-1"}, "": nil, "/dev/gone": nil,
	} {
		var got []string
		for _, d := range disksToHold(devices, ref) {
			got = append(got, d.Path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", ref, got, want)
		}
	}
}

// A metadata device that was blank when it was chosen is rechecked before its first database is
// made, and only then: afterwards it holds databases.
func TestAMetadataDeviceIsProvenBlankOnce(t *testing.T) {
	for name, c := range map[string]struct {
		rejectsLater string
		busy         error
		wantCommands int
	}{
		"blank":            {wantCommands: 2},
		"held":             {busy: errors.New("already in use"), wantCommands: 0},
		"with a signature": {rejectsLater: "Has a FileSystem", wantCommands: 0},
	} {
		t.Run(name, func(t *testing.T) {
			fake := &fillingNode{fakeNode: node("sdb", "sdc", "sdd")}
			fake.rejectsLater = map[string]string{"/dev/sdd": c.rejectsLater}
			fake.busy = map[string]error{"/dev/sdd": c.busy}
			sel := choice.Selection{Config: wire.Config{MetadataDevice: "sdd", DatabaseSizeMB: 1024}, Named: []wire.Named{
				{Ref: "sdb", Config: wire.Config{MetadataDevice: "sdd", DatabaseSizeMB: 1024}}, {Ref: "sdc", Config: wire.Config{MetadataDevice: "sdd", DatabaseSizeMB: 1024}},
			}}
			report, err := Run(t.Context(), fake, fake, sel, choice.Facts{FSID: fsid}, func(context.Context, Report) error { return nil })
			if err != nil || len(fake.ran) != c.wantCommands {
				t.Errorf("got %v and ran %v, want %d commands; problems: %v", err, fake.ran, c.wantCommands, report.Problems)
			}
			for p, n := range fake.held {
				if n != 0 {
					t.Errorf("%s is still held", p)
				}
			}
		})
	}
}

// fillingNode is a node whose metadata device holds something after each command.
type fillingNode struct{ *fakeNode }

func (fake *fillingNode) Prepare(ctx context.Context, c prepare.Command, devices []device.Device) error {
	err := fake.fakeNode.Prepare(ctx, c, devices)
	fake.rejectsLater = map[string]string{c.MetadataDevice: "LVM detected"}
	fake.busy = map[string]error{c.MetadataDevice: errors.New("held by LVM")}
	return err
}

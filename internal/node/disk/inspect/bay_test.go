package inspect

import (
	"os"
	"path/filepath"
	"testing"
)

// sysfs is a fake /sys, whose links are as the kernel makes them.
type sysfs struct {
	t    *testing.T
	root string
}

func (s sysfs) file(path, text string) {
	s.t.Helper()
	full := filepath.Join(s.root, "sys", path)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(full, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s sysfs) link(path, to string) {
	s.t.Helper()
	full := filepath.Join(s.root, "sys", path)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		s.t.Fatal(err)
	}
	rel, err := filepath.Rel(filepath.Dir(full), filepath.Join(s.root, "sys", to))
	if err != nil {
		s.t.Fatal(err)
	}
	if err := os.Symlink(rel, full); err != nil {
		s.t.Fatal(err)
	}
}

// These say whether a disk's SCSI device has a link to its slot. The slot always has a link to the device.
const (
	withSlotLink    = true
	withoutSlotLink = false
)

// disk adds a disk in a slot of an enclosure, or in none if enclosure is "".
func (s sysfs) disk(name, enclosure, slot string, slotLink bool) {
	scsi := "devices/pci0/host0/target0/" + name
	s.file(scsi+"/block/"+name+"/size", "1")
	s.link("block/"+name, scsi+"/block/"+name)
	s.link(scsi+"/block/"+name+"/device", scsi)
	if enclosure == "" {
		return
	}
	component := "devices/pci0/host0/ses/enclosure/" + enclosure + "/" + slot
	s.file(component+"/status", "OK")
	s.link(component+"/device", scsi)
	if slotLink {
		s.link(scsi+"/enclosure_device:"+slot, component)
	}
}

func (s sysfs) enclosure(name, id string) {
	dir := "devices/pci0/host0/ses/enclosure/" + name
	s.file(dir+"/components", "12")
	if id != "" {
		s.file(dir+"/id", id+"\n")
	}
	s.link("class/enclosure/"+name, dir)
}

func TestBay(t *testing.T) {
	sys := sysfs{t, t.TempDir()}
	sys.enclosure("0:0:8:0", "0x500304801f0e4a3f")
	sys.enclosure("0:0:9:0", "")
	sys.enclosure("0:0:10:0", "0x0000000000000000")

	sys.disk("sda", "0:0:8:0", "Slot 05", withSlotLink)
	sys.disk("sdb", "0:0:8:0", "Slot 06", withoutSlotLink)
	sys.disk("sdc", "0:0:9:0", "Slot 01", withSlotLink)
	sys.disk("sdd", "0:0:10:0", "Slot 01", withSlotLink)
	sys.disk("sde", "", "", withoutSlotLink)
	sys.disk("sdf", "0:0:8:0", "Slot 07", withSlotLink)
	sys.link("devices/pci0/host0/target0/sdf/enclosure_device:Slot 01", "devices/pci0/host0/ses/enclosure/0:0:9:0/Slot 01")
	sys.disk("sdg", "", "", withoutSlotLink)
	sys.link("devices/pci0/host0/target0/sdg/enclosure_device:Slot 09", "devices/gone")

	for name, want := range map[string]struct{ enclosure, bay string }{
		"sda":     {"0x500304801f0e4a3f", "Slot 05"},
		"sdb":     {"0x500304801f0e4a3f", "Slot 06"}, // only the slot has a link
		"sdc":     {},                                // an enclosure without an id
		"sdd":     {},                                // an enclosure whose id is all zeros
		"sde":     {},                                // in no enclosure
		"sdf":     {},                                // in two enclosures
		"sdg":     {},                                // being pulled
		"nvme0n1": {},                                // not a SCSI device
	} {
		enclosure, bay, err := (Node{Root: sys.root}).bay(name)
		if err != nil || enclosure != want.enclosure || bay != want.bay {
			t.Errorf("bay(%s) = %q, %q, %v; want %q", name, enclosure, bay, err, want)
		}
	}
}

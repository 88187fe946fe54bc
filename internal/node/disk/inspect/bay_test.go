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

// disk in a slot of an enclosure; own is whether its device has the link to the slot.
func (s sysfs) disk(name, enclosure, slot string, own bool) {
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
	if own {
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
	s := sysfs{t, t.TempDir()}
	s.enclosure("0:0:8:0", "0x500304801f0e4a3f")
	s.enclosure("0:0:9:0", "")
	s.enclosure("0:0:10:0", "0x0000000000000000")
	s.disk("sda", "0:0:8:0", "Slot 05", true)
	s.disk("sdb", "0:0:8:0", "Slot 06", false)
	s.disk("sdc", "0:0:9:0", "Slot 01", true)
	s.disk("sdd", "0:0:10:0", "Slot 01", true)
	s.disk("sde", "", "", false)
	s.disk("sdf", "0:0:8:0", "Slot 07", true)
	s.link("devices/pci0/host0/target0/sdf/enclosure_device:Slot 01", "devices/pci0/host0/ses/enclosure/0:0:9:0/Slot 01")
	s.disk("sdg", "", "", false)
	s.link("devices/pci0/host0/target0/sdg/enclosure_device:Slot 09", "devices/gone")
	for name, want := range map[string][2]string{
		"sda":     {"0x500304801f0e4a3f", "Slot 05"},
		"sdb":     {"0x500304801f0e4a3f", "Slot 06"}, // only the slot has a link
		"sdc":     {},                                // an enclosure without an id
		"sdd":     {},                                // one whose id says nothing
		"sde":     {},                                // in no enclosure
		"sdf":     {},                                // in two
		"sdg":     {},                                // being pulled
		"nvme0n1": {},                                // nothing of SCSI
	} {
		enclosure, bay, err := (Node{Root: s.root}).bay(name)
		if err != nil || enclosure != want[0] || bay != want[1] {
			t.Errorf("%s: %q %q, %v", name, enclosure, bay, err)
		}
	}
}

package inspect

import (
	"os"
	"path/filepath"
	"strings"
)

// bayLink is the name prefix of the sysfs link from a SCSI device to its enclosure slot
// (drivers/misc/enclosure.c).
const bayLink = "enclosure_device:"

// bay returns the id of a disk's enclosure and the name of its slot (bay) there. Both are empty for most disks, which are
// in no enclosure. They are also empty if the disk is in several enclosures or the enclosure has no id, because a wrong
// slot could match the disk with another one.
func (n Node) bay(name string) (enclosure, bay string, err error) {
	slotDirs, err := n.slotDirsOf(name)
	if err != nil || len(slotDirs) != 1 {
		return "", "", err
	}

	// The directory of a slot is inside the directory of its enclosure.
	id, err := os.ReadFile(filepath.Join(filepath.Dir(slotDirs[0]), "id"))
	if isAbsent(err) {
		return "", "", nil
	}
	if err != nil {
		return "", "", err
	}

	// An id of only zeros, such as 0x0000000000000000, does not tell one enclosure from another.
	enclosure = strings.TrimSpace(string(id))
	if strings.Trim(enclosure, "0x") == "" {
		return "", "", nil
	}
	return enclosure, filepath.Base(slotDirs[0]), nil
}

// slotDirsOf returns the sysfs directories of a disk's slots.
func (n Node) slotDirsOf(name string) ([]string, error) {
	// Usually the disk's SCSI device has a link to its slot.
	deviceDir := filepath.Join(n.Root, "sys/block", name, "device")
	entries, err := os.ReadDir(deviceDir)
	if err != nil && !isAbsent(err) {
		return nil, err
	}
	var links []string
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), bayLink) {
			links = append(links, filepath.Join(deviceDir, entry.Name()))
		}
	}

	// Without such a link, the slots of all enclosures are searched for a link to the disk.
	if len(links) == 0 {
		matches, err := filepath.Glob(filepath.Join(n.Root, "sys/class/enclosure/*/*/device/block", name))
		if err != nil {
			return nil, err
		}
		for _, match := range matches {
			// A match is SLOT/device/block/NAME, so the slot is three levels up.
			links = append(links, filepath.Dir(filepath.Dir(filepath.Dir(match))))
		}
	}

	var slotDirs []string
	for _, link := range links {
		slotDir, err := filepath.EvalSymlinks(link)
		if isAbsent(err) {
			continue // The disk is being removed.
		}
		if err != nil {
			return nil, err
		}
		slotDirs = append(slotDirs, slotDir)
	}
	return slotDirs, nil
}

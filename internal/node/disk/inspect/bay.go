package inspect

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// bayLink is the name prefix of the sysfs link from a SCSI device to its enclosure slot
// (drivers/misc/enclosure.c).
const bayLink = "enclosure_device:"

// bay returns a disk's enclosure id and slot, which most disks lack. To avoid a false match, both
// are also empty if the disk is in several enclosures or the enclosure has no id.
func (n Node) bay(name string) (enclosure, bay string, err error) {
	dirs, err := n.bays(name)
	if err != nil || len(dirs) != 1 {
		return "", "", err
	}
	id, err := os.ReadFile(filepath.Join(filepath.Dir(dirs[0]), "id"))
	if absent(err) {
		return "", "", nil
	}
	if err != nil {
		return "", "", err
	}
	enclosure = strings.TrimSpace(string(id))
	if strings.Trim(enclosure, "0x") == "" {
		return "", "", nil
	}
	return enclosure, filepath.Base(dirs[0]), nil
}

// bays returns the sysfs directories of a disk's slots. It follows the disk's link, or else the
// slot's link to the disk.
func (n Node) bays(name string) ([]string, error) {
	own := filepath.Join(n.Root, "sys/block", name, "device")
	entries, err := os.ReadDir(own)
	if err != nil && !absent(err) {
		return nil, err
	}
	var links []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), bayLink) {
			links = append(links, filepath.Join(own, e.Name()))
		}
	}
	if len(links) == 0 {
		disks, err := filepath.Glob(filepath.Join(n.Root, "sys/class/enclosure/*/*/device/block", name))
		if err != nil {
			return nil, err
		}
		for _, d := range disks {
			links = append(links, filepath.Dir(filepath.Dir(filepath.Dir(d))))
		}
	}
	var dirs []string
	for _, l := range links {
		real, err := filepath.EvalSymlinks(l)
		if absent(err) {
			continue // it is being pulled
		}
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, real)
	}
	return dirs, nil
}

// absent reports whether err means missing, being removed or unsupported by the driver.
func absent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV) || errors.Is(err, syscall.ENXIO) || errors.Is(err, syscall.EINVAL)
}

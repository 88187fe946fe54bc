package run

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Command timeouts. A healthy node needs a tenth of each. They must allow for the slowest disk and
// be shorter than the caller's deadline.
const (
	// quickTimeout is for commands that open no device.
	quickTimeout = 30 * time.Second
	// scanTimeout is for commands that read a few blocks per disk; 60 disks take seconds.
	scanTimeout = time.Minute
	// modifyTimeout is for LVM's and cryptsetup's changes: LUKS' key derivation alone takes 2 s by
	// design, and a minute on a slow machine.
	modifyTimeout = 2 * time.Minute
	// cephCLITimeout is for the Ceph tool, which gets 60 s to connect.
	cephCLITimeout = 2 * time.Minute
	// listTimeout is for read-only ceph-volume commands, which start dozens of programs.
	listTimeout = 5 * time.Minute
	// prepareTimeout is for OSD creation and mkfs. It leaves time for cleanup within the
	// replacement Job's 30 minutes.
	prepareTimeout = 20 * time.Minute
	// furtherOSDTimeout is added for each OSD of a batch after the first.
	furtherOSDTimeout = 3 * time.Minute
	// monMkfsTimeout is for mkfs of a mon, which writes some files on the host's own disk.
	monMkfsTimeout = 5 * time.Minute
	// openStoreTimeout is for commands that open BlueStore or RocksDB. After a crash they replay
	// the log and may read all metadata of a full HDD.
	openStoreTimeout = time.Hour
	// defaultTimeout is for all others.
	defaultTimeout = 10 * time.Minute
)

// Limit returns how long a program may take.
func Limit(name string, args ...string) time.Duration {
	hasArg := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(args, w) })
	}

	switch filepath.Base(name) {
	case "monmaptool":
		return quickTimeout
	case "lsblk", "blkid", "lvs", "vgs", "pvs", "ceph-authtool", "dmsetup":
		return scanTimeout
	case "vgcreate", "vgremove", "vgchange", "vgextend", "vgreduce", "vgmknodes",
		"lvcreate", "lvextend", "lvremove", "lvchange", "lvm", "pvcreate", "pvresize", "pvremove", "cryptsetup":
		return modifyTimeout
	case "ceph":
		return cephCLITimeout
	case "ceph-volume":
		if hasArg("prepare", "batch", "create", "zap", "activate") {
			return prepareTimeout + time.Duration(batchSize(args)-1)*furtherOSDTimeout
		}
		return listTimeout
	case "ceph-osd":
		if hasArg("--mkfs") {
			return prepareTimeout
		}
		return openStoreTimeout
	case "ceph-bluestore-tool":
		return openStoreTimeout
	case "ceph-mon":
		if hasArg("--mkfs") {
			return monMkfsTimeout
		}
		if hasArg("--version") {
			return quickTimeout
		}
		return openStoreTimeout
	}
	return defaultTimeout
}

// batchSize returns the number of OSDs that ceph-volume creates on the devices after "--", and at least 1.
func batchSize(args []string) int {
	end := slices.Index(args, "--")
	if end < 0 {
		return 1
	}

	perDevice := 1
	if i := slices.Index(args[:end], "--osds-per-device"); i >= 0 {
		perDevice, _ = strconv.Atoi(args[i+1]) // ceph-volume refuses anything but a number
	}
	return max(perDevice*len(args[end+1:]), 1)
}

// openDevices returns the devices that a process and its descendants have open, from /proc under root.
// A hung command is probably blocked on one of them.
func openDevices(root string, pid int) []string {
	devices := []string{}

	// pids grows during the loop, as the children of each process are found. At most 64 processes are examined.
	pids := []string{strconv.Itoa(pid)}
	for i := 0; i < len(pids) && i < 64; i++ {
		dir := filepath.Join(root, "proc", pids[i])

		// A process can end at any moment, so whatever cannot be read counts as empty.
		fds, _ := filepath.Glob(filepath.Join(dir, "fd", "*"))
		for _, fd := range fds {
			if target, _ := os.Readlink(fd); mayBeDisk(target) {
				devices = append(devices, target)
			}
		}

		// /proc lists the children of each thread separately.
		lists, _ := filepath.Glob(filepath.Join(dir, "task", "*", "children"))
		for _, list := range lists {
			children, _ := os.ReadFile(list) //nolint:gosec // a fixed file of a process of ours
			pids = append(pids, strings.Fields(string(children))...)
		}
	}

	slices.Sort(devices)
	return slices.Compact(devices)
}

// mayBeDisk reports whether a path that a program has open may be of a disk.
func mayBeDisk(path string) bool {
	rest, ok := strings.CutPrefix(path, "/dev/")
	pseudoDevice := slices.Contains([]string{"null", "zero", "full", "random", "urandom", "tty", "ptmx", "mapper/control"}, rest)
	inOtherDir := strings.HasPrefix(rest, "pts/") || strings.HasPrefix(rest, "shm/") || strings.HasPrefix(rest, "fd/")
	return ok && !pseudoDevice && !inOtherDir
}

package inspect

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/run"
)

const (
	// replacedHeader is ceph-volume's marker at the start of a device awaiting replacement
	// (BEING_REPLACED_HEADER).
	replacedHeader = "CEPH_DEVICE_BEING_REPLACED"
	// blkidNothing is blkid's exit code when it finds no signature.
	blkidNothing = 2
	// signatureArea is how many bytes blkid searches at each end of a device.
	signatureArea = 4 << 20
	// gptSignature begins a GPT header. The backup header is in a disk's last sector (UEFI specification, 5.3.1).
	gptSignature = "EFI PART"
	// smallSector and largeSector are the sector sizes of disks, in bytes.
	smallSector, largeSector = 512, 4096
)

// evidence holds the data needed to decide whether a device is blank.
type evidence struct {
	device device.Device
	// signatures are the tags that blkid found by probing the device itself.
	signatures map[string]string
	// head is the device's first block.
	head []byte
	// backupGPT is true if the device ends with a GPT header. It is looked for only if blkid finds nothing else.
	backupGPT bool
	// parentHead is the first block of a partition's disk. It is nil for other types of device.
	parentHead []byte
	// holders are the kernel names of the devices that are built on this device.
	holders []string
	// busy is true if the kernel or another process has the device open exclusively.
	busy bool
	// usb is true if the device is attached by USB.
	usb bool
	// usedByPod is true if the device is a pod's block volume. See UsedByPod.
	usedByPod bool
	// usedPaths are the other paths to the same multipath disk that are in use. See otherPathsInUse.
	usedPaths []string
}

// Inventory checks whether a device can become an OSD, without using earlier scans. It covers the
// checks and reason strings of `ceph-volume inventory`, without Python. It looks for holders,
// exclusive opens and signatures; blkid's low-level probe also finds those at the end of a device
// (RAID members).
//
// A check that cannot be run is an error, never an available device.
func (n Node) Inventory(ctx context.Context, path string) (device.Inventory, error) {
	e, err := n.gatherEvidence(ctx, path)
	if err != nil {
		return device.Inventory{}, fmt.Errorf("inspecting %s: %w", path, err)
	}
	return evaluate(e), nil
}

// gatherEvidence does all the reading for Inventory, so that evaluate is a pure function.
func (n Node) gatherEvidence(ctx context.Context, path string) (evidence, error) {
	var facts evidence
	out, err := n.Run.Run(ctx, "lsblk", "--json", "--bytes", "--output", device.LsblkColumns, path)
	if err != nil {
		return facts, err
	}
	devices, err := device.ParseLsblk(out)
	if err != nil {
		return facts, err
	}

	// lsblk also lists the device's children. The path may be the kernel name, if resolveDeviceNode found no device mapper link.
	i := slices.IndexFunc(devices, func(d device.Device) bool { return d.Path == path || "/dev/"+d.Name == path })
	if i < 0 {
		return facts, errors.New("lsblk did not list the requested device")
	}
	facts.device = devices[i]

	// This check comes before the device is first opened, because a read of a network device can hang forever.
	network, err := n.onNetwork(ctx, facts.device.Name)
	if err != nil {
		return facts, err
	}
	if network {
		return facts, errors.New("it is stacked on a network block device")
	}

	udevData, err := ReadUdev(n.Root, facts.device.MajMin)
	if err != nil {
		return facts, fmt.Errorf("reading udev's data: %w", err)
	}
	device.ApplyUdev(&facts.device, udevData)
	facts.usb = bytes.Contains(udevData, []byte("E:ID_BUS=usb\n"))
	facts.holders, err = n.listHolders(facts.device.Name)
	if err != nil {
		return facts, err
	}

	// The kernel can mistake a BlueStore label for a partition table. Such a phantom partition looks blank but is a slice of
	// an OSD, so the first block of a partition's disk is read too.
	facts.head, err = n.readHead(ctx, path)
	if err != nil {
		return facts, err
	}
	if facts.device.Type == device.Partition {
		facts.parentHead, err = n.readParentHead(ctx, facts.device.Name)
		if err != nil {
			return facts, err
		}
	}

	// A device without any signature can still be in use: by a process that holds it, by a pod, or through another path.
	facts.busy, err = n.isBusy(path)
	if err != nil {
		return facts, err
	}
	facts.usedByPod, err = n.UsedByPod(ctx, facts.device)
	if err != nil {
		return facts, err
	}
	facts.usedPaths, err = n.otherPathsInUse(ctx, facts.device)
	if err != nil {
		return facts, err
	}

	facts.signatures, err = n.probeSignatures(ctx, path, int64(facts.device.Size))
	if err != nil {
		return facts, err
	}

	// If blkid found nothing, the end of the device is searched for the backup of a GPT. blkid ignores a GPT once the start of
	// the disk has been zeroed, but the partitions still hold their data, and the backup can restore them. A partition is not
	// searched, because a header at its end belongs to its disk.
	looksBlank := facts.signatures["TYPE"] == "" && facts.signatures["PTTYPE"] == ""
	if !looksBlank || facts.device.Type == device.Partition || facts.device.Size < EndSize {
		return facts, nil
	}
	end, err := n.readAt(ctx, "reading the end of "+path, path, int64(facts.device.Size)-EndSize, EndSize)
	if err != nil {
		return facts, err
	}
	facts.backupGPT = IsBackupGPT(end)
	return facts, nil
}

// EndSize is how many bytes at the end of a disk IsBackupGPT needs.
const EndSize = largeSector

// IsBackupGPT reports whether the last EndSize bytes of a disk hold a GPT header. It tries both sector sizes, because
// another controller may have shown the disk with the other size.
func IsBackupGPT(end []byte) bool {
	return bytes.HasPrefix(end, []byte(gptSignature)) || bytes.HasPrefix(end[EndSize-smallSector:], []byte(gptSignature))
}

// probeSignatures returns the signatures that blkid finds on a device of size bytes, bypassing its cache.
func (n Node) probeSignatures(ctx context.Context, path string, size int64) (map[string]string, error) {
	// blkid exits with an error when it finds nothing, which is believed only if it also printed nothing. Every other
	// failure is an error, including exit code 8 for a device with several conflicting signatures.
	out, err := n.Run.Run(ctx, "blkid", "-p", "-o", "export", path)
	if err != nil && (run.Exit(err) != blkidNothing || len(bytes.TrimSpace(out)) > 0) {
		return nil, fmt.Errorf("looking for signatures: %w", err)
	}

	tags := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			tags[key] = value
		}
	}

	// blkid also finds nothing after a read error. A member of a RAID has its signature at the end of the disk, and would
	// pass as blank if that end could not be read.
	if tags["TYPE"] == "" {
		if err := n.checkEndsReadable(ctx, path, size); err != nil {
			return nil, err
		}
	}
	return tags, nil
}

// checkEndsReadable fails unless both ends of a device, where the signatures are, can be read.
func (n Node) checkEndsReadable(ctx context.Context, path string, size int64) error {
	length := min(size, signatureArea)
	if _, err := n.readAt(ctx, "reading the start of "+path, path, 0, length); err != nil {
		return err
	}

	_, err := n.readAt(ctx, "reading the end of "+path, path, size-length, length)
	return err
}

// listHolders returns the kernel names of what is built on a device (LVM, RAID, dm-crypt).
func (n Node) listHolders(name string) ([]string, error) {
	names, err := EntryNames(filepath.Join(n.Root, "sys/class/block", name, "holders"))
	if err != nil {
		return nil, fmt.Errorf("listing its holders: %w", err)
	}
	return names, nil
}

// isBusy reports whether the kernel refuses to open the device exclusively, as it does for a device that is mounted, used for
// swap, or part of another device. The device is opened read-only, so that closing it does not make udev probe it.
func (n Node) isBusy(path string) (bool, error) {
	file, err := os.OpenFile(filepath.Join(n.Root, path), os.O_RDONLY|os.O_EXCL, 0) //nolint:gosec // a device of this node, as lsblk names it
	if errors.Is(err, syscall.EBUSY) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("opening it exclusively: %w", err)
	}
	return false, file.Close()
}

// readParentHead returns the first block of the disk that a partition is on.
func (n Node) readParentHead(ctx context.Context, partition string) ([]byte, error) {
	// In sysfs, the directory of a partition is inside the directory of its disk.
	sysfsDir, err := filepath.EvalSymlinks(filepath.Join(n.Root, "sys/class/block", partition))
	if err != nil {
		return nil, fmt.Errorf("finding the disk of the partition: %w", err)
	}
	return n.readHead(ctx, "/dev/"+filepath.Base(filepath.Dir(sysfsDir)))
}

// readHead reads the first block of a device, with a timeout.
func (n Node) readHead(ctx context.Context, path string) ([]byte, error) {
	return n.readAt(ctx, "reading the head of "+path, path, 0, label.Size)
}

// readAt reads length bytes of a device, with a timeout.
func (n Node) readAt(ctx context.Context, doing, path string, offset, length int64) ([]byte, error) {
	return WithTimeout(ctx, doing, readTimeout, func() ([]byte, error) {
		file, err := os.Open(filepath.Join(n.Root, path)) //nolint:gosec // the path is of a device that the kernel lists
		if err != nil {
			return nil, fmt.Errorf("%s: %w", doing, err)
		}
		defer func() { _ = file.Close() }()

		data := make([]byte, length)
		if _, err := io.ReadFull(io.NewSectionReader(file, offset, length), data); err != nil {
			return nil, fmt.Errorf("%s: %w", doing, err)
		}
		return data, nil
	}, nil)
}

// evaluate decides from the evidence whether a device is blank. It uses ceph-volume's reason strings where they exist.
//
// Every reason is collected, not only the first, because callers ignore some of them: a DB device may be small, and a PVC
// is always a pod's volume. A reason that a caller ignores must not hide one that it does not.
func evaluate(facts evidence) device.Inventory {
	var reasons []string
	rejectIf := func(condition bool, reason string) {
		if condition {
			reasons = append(reasons, reason)
		}
	}

	// The device must be of a kind that can hold an OSD.
	dev := facts.device
	usableTypes := []device.Type{device.Disk, device.Partition, device.LVM, device.Loop, device.Multipath}
	rejectIf(!slices.Contains(usableTypes, dev.Type), device.WrongType)
	rejectIf(dev.Size < device.MinSize, device.InsufficientSpace)
	rejectIf(dev.ReadOnly, "read-only")
	rejectIf(facts.usb, device.OnUSB)

	// Nothing may be using the device.
	rejectIf(facts.busy, device.Locked)
	rejectIf(facts.usedByPod, device.PodVolume)
	rejectIf(len(dev.Mounts) > 0, "Has a mounted FileSystem")
	rejectIf(len(facts.holders) > 0, "Has holders: "+strings.Join(facts.holders, ", "))
	rejectIf(len(dev.Children) > 0, device.HasPartitions)

	// Neither the device nor its disk may hold an OSD. A label that cannot be parsed still counts as a label.
	_, err := label.Parse(facts.head)
	rejectIf(!errors.Is(err, label.ErrNone), "Has BlueStore device label")
	_, err = label.Parse(facts.parentHead)
	rejectIf(!errors.Is(err, label.ErrNone), "Parent has BlueStore device label")
	replaced := bytes.HasPrefix(facts.head, []byte(replacedHeader))
	rejectIf(replaced, "Is being replaced")

	// The device must have no partition table and no signature. Both blkid's probe and udev's record are consulted, and
	// either is enough to reject the device. udev's record of a partition names the table of its disk, so it is ignored
	// there.
	probedTable := facts.signatures["PTTYPE"]
	probedType := facts.signatures["TYPE"]
	if dev.Type != device.Partition {
		rejectIf(probedTable == "gpt" || dev.PartTable == "gpt", device.HasGPT)
		rejectIf(facts.backupGPT, device.HasBackupGPT)
		table := cmp.Or(probedTable, dev.PartTable)
		rejectIf(table != "" && table != "gpt", "Has a "+table+device.PartitionTableSuffix)
	} else {
		rejectIf(probedTable != "", "Has a "+probedTable+device.PartitionTableSuffix)
		// ceph-disk named its partitions "ceph data", and its type GUIDs contain "ceff".
		rejectIf(strings.Contains(facts.signatures["PART_ENTRY_NAME"], "ceph") || strings.Contains(facts.signatures["PART_ENTRY_TYPE"], "ceff"), "Used by ceph-disk")
	}

	isLVM := probedType == "LVM2_member" || dev.FSType == "LVM2_member"
	rejectIf(isLVM, device.HasLVM)

	// For a path of a multipath disk, udev records "mpath_member" in place of the real signature, which only blkid then finds.
	// That mark is not data on the disk, so it has a reason of its own, which the caller ignores for a PVC.
	markedForMultipath := dev.FSType == device.MultipathSignature
	rejectIf(markedForMultipath, device.MultipathPath)
	rejectIf(len(facts.usedPaths) > 0, "Is the same disk as "+strings.Join(facts.usedPaths, ", ")+", which is in use (give each disk one volume)")

	// Any other signature, such as that of RAID, swap or LUKS, is reported as a file system.
	knownToUdev := dev.FSType != "" && !markedForMultipath
	rejectIf(!isLVM && (probedType != "" || knownToUdev || facts.signatures["USAGE"] != ""), device.HasFilesystem)

	// Only the first block is judged, and it need not be zeros, because wipefs erases nothing but a signature.
	rejectIf(looksRandom(facts.head), device.HasUnknownData)

	slices.Sort(reasons)
	return device.Inventory{Available: len(reasons) == 0, Rejected: reasons, BeingReplaced: replaced}
}

// looksRandom reports whether a block of label.Size bytes is encrypted, compressed or random. In such a block each byte
// value occurs about 16 times, and 64 times is twelve standard deviations more. A header of any format has far more zeros.
func looksRandom(block []byte) bool {
	var occurrences [256]int
	for _, b := range block {
		occurrences[b]++
	}
	return len(block) == label.Size && slices.Max(occurrences[:]) <= 64
}

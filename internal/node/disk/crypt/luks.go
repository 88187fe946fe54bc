package crypt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file encrypts the PVCs of an OSD. cryptsetup reads the keys from wire.LUKSKeyDir, which is in memory.

// Volume is a PVC of an encrypted OSD.
type Volume struct {
	// Role is block, db or wal. Path is the encrypted device.
	PVC, Role, Path string
}

// Mapping returns the name of the volume's mapping.
func (v Volume) Mapping() string { return wire.MappingName(v.PVC, v.Role) }

// label returns the label for the volume's LUKS2 header, cut to the 47 bytes that the header has room for.
func (v Volume) label() string { return fmt.Sprintf("%.47s", "pvc_name="+v.PVC) }

// cheapKDF skips key stretching. It adds nothing to a random key, and the default needs seconds and
// up to 1 GiB of the pod's memory limit.
var cheapKDF = []string{"--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000"}

// Header holds the fields of a LUKS header that identify a volume.
type Header struct {
	UUID string
	// Label names the PVC and FSID the cluster, if Format wrote the header. Both are empty in LUKS1.
	Label, FSID string
	// Keyless means that there is no key slot, as after an interrupted luksFormat.
	Keyless bool
}

// For reports whether the header was written for a volume of a cluster.
func (h Header) For(v Volume, fsid string) bool { return h.FSID == fsid && h.Label == v.label() }

// Header returns the LUKS header of a device, or nil if it has none. The offsets are from the LUKS2
// On-Disk Format Specification, section 2.1.
func (h Host) Header(path string) (*Header, error) {
	file, err := os.Open(filepath.Join(h.Root, path)) //nolint:gosec // a volume of this pod
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()

	block := make([]byte, 8192)
	if _, err := file.ReadAt(block, 0); err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(block, []byte("LUKS\xba\xbe")) {
		return nil, nil
	}

	text := func(at, size int) string { return unix.ByteSliceToString(block[at : at+size]) }
	header := &Header{UUID: text(168, 40)}
	version := block[7] // the low byte of a big-endian uint16
	if version == 2 {
		header.Label = text(24, 48)
		header.FSID = strings.TrimPrefix(text(208, 48), "ceph_fsid=")

		// The JSON metadata follows the binary header of 4096 bytes.
		header.Keyless = bytes.HasPrefix(block[4096:], []byte(`{"keyslots":{},`))
	}
	return header, nil
}

// keyFile returns the path of a key, such as wire.CurrentKey or wire.NextKey.
func (h Host) keyFile(name string) string { return filepath.Join(h.Root, wire.LUKSKeyDir, name) }

func (h Host) cryptsetup(ctx context.Context, args ...string) error {
	_, err := h.Run.Run(ctx, "cryptsetup", args...)
	return err
}

// Format overwrites a volume with a LUKS2 header. The header names the PVC and the cluster from the
// start, so that an interrupted attempt is not mistaken for foreign data.
func (h Host) Format(ctx context.Context, v Volume, fsid string) error {
	return h.cryptsetup(ctx, slices.Concat([]string{
		"luksFormat", filepath.Join(h.Root, v.Path), "--batch-mode", "--type", "luks2", "--key-size", "512",
		"--label", v.label(), "--subsystem", "ceph_fsid=" + fsid, "--key-file", h.keyFile(wire.CurrentKey),
	}, cheapKDF)...)
}

// ErrWrongKey means that cryptsetup has read a volume's header, and that no key slot accepts the key.
var ErrWrongKey = errors.New("the stored key does not open it")

// acceptsKey reports whether the key file with the name key exists and opens a device. flags are for cryptsetup open.
func (h Host) acceptsKey(ctx context.Context, device, key string, flags ...string) (bool, error) {
	if _, err := os.Stat(h.keyFile(key)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}

	const wrongKey = 2 // cryptsetup(8), RETURN CODES
	err := h.cryptsetup(ctx, append([]string{"open", device, "--test-passphrase", "--key-file", h.keyFile(key)}, flags...)...)
	if run.Exit(err) == wrongKey {
		return false, nil
	}
	return err == nil, err
}

// findMapping returns the open mapping with a name, or nil.
func (h Host) findMapping(name string) (*dmDevice, error) {
	all, err := h.listDMDevices()
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(all, func(d dmDevice) bool { return d.name == name }); i >= 0 {
		return &all[i], nil
	}
	return nil, nil
}

// mapsAttachedVolume reports whether a mapping belongs to the volume as it is attached now.
func (h Host) mapsAttachedVolume(mapping *dmDevice, vol Volume, header *Header) bool {
	var stat unix.Stat_t
	if len(mapping.slaves) != 1 || unix.Stat(filepath.Join(h.Root, vol.Path), &stat) != nil {
		return false
	}

	// A volume can get another device number when it is attached again, and its old number can pass to another volume. So
	// both the number and the uuid of the header must match.
	number, _ := os.ReadFile(filepath.Join(h.Root, "sys/block", mapping.kernel, "slaves", mapping.slaves[0], "dev"))
	return string(number) == fmt.Sprintf("%d:%d\n", unix.Major(stat.Rdev), unix.Minor(stat.Rdev)) &&
		strings.Contains(mapping.uuid, strings.ReplaceAll(header.UUID, "-", ""))
}

// Unlock opens a volume at its full size and returns the path of the plaintext. The key is tested
// even if the mapping is open, so that a wrong key shows now and not after a power failure.
func (h Host) Unlock(ctx context.Context, vol Volume) (string, error) {
	if err := h.unlock(ctx, vol); err != nil {
		return "", fmt.Errorf("unlocking PVC %s: %w", vol.PVC, err)
	}

	// The kernel name is preferred, because the host's udev may still replace the node in /dev/mapper, and with it the node's
	// owner.
	mapping, err := h.findMapping(vol.Mapping())
	if mapping != nil && unix.Access(filepath.Join(h.Root, "dev", mapping.kernel), unix.F_OK) == nil {
		return "/dev/" + mapping.kernel, nil
	}
	return "/dev/mapper/" + vol.Mapping(), err
}

// unlock opens the volume's mapping, or resizes it if it is already open.
func (h Host) unlock(ctx context.Context, vol Volume) error {
	lease, err := h.takeLease(vol.Mapping())
	if err != nil {
		return err
	}
	defer func() { _ = lease.Close() }()

	header, err := h.Header(vol.Path)
	if err != nil {
		return err
	}
	if header == nil {
		return errors.New("it has no LUKS header")
	}

	device := filepath.Join(h.Root, vol.Path)
	key, err := h.acceptedKey(ctx, device)
	if err != nil {
		return err
	}

	// A mapping that is open already only has to follow the volume, which may have grown.
	mapping, err := h.findMapping(vol.Mapping())
	if err != nil {
		return err
	}
	if mapping != nil && h.mapsAttachedVolume(mapping, vol, header) {
		return h.cryptsetup(ctx, "resize", mapping.name, "--key-file", key)
	}

	// Any other mapping of this name is left from an earlier attachment.
	if err := h.Lock(ctx, vol.Mapping()); err != nil {
		return err
	}
	return h.cryptsetup(ctx, "open", device, vol.Mapping(), "--disable-keyring", "--allow-discards", "--key-file", key)
}

// acceptedKey returns the file of the first key that opens the device. It tries the current key, the next key, and then
// the keys of later rotations. Those are needed after a restore from an old backup, whose Secret does not name them.
func (h Host) acceptedKey(ctx context.Context, device string) (file string, err error) {
	later, _ := fs.Glob(os.DirFS(h.keyFile("")), wire.NextKey+"-*") // the pattern is valid

	for _, key := range append([]string{wire.CurrentKey, wire.NextKey}, later...) {
		accepted, err := h.acceptsKey(ctx, device, key)
		if accepted || err != nil {
			return h.keyFile(key), err
		}
	}
	return "", fmt.Errorf("%w; restore the key, then delete this pod to fetch it again", ErrWrongKey)
}

// Lock closes a mapping if it is open. The kernel refuses while it is in use.
func (h Host) Lock(ctx context.Context, name string) error {
	m, err := h.findMapping(name)
	if err != nil {
		return err
	}
	if m == nil {
		return nil
	}
	return h.cryptsetup(ctx, "close", name)
}

// takeLease declares that this pod needs a mapping, until the returned file is closed. The lease is a shared lock on a
// file of the host, and keeps LockWhenDone in other pods from closing the mapping.
func (h Host) takeLease(name string) (*os.File, error) {
	dir := filepath.Join(h.Root, wire.CryptLockDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	file, err := os.Create(filepath.Join(dir, "castellan-"+name)) //nolint:gosec // named after a PVC
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_SH); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// LockWhenDone closes mappings when ctx ends, so that their volumes can be detached. It leaves those that
// another pod needs: the successor of a deleted pod starts before that pod has stopped.
func (h Host) LockWhenDone(ctx context.Context, names []string) error {
	leases := map[string]*os.File{}
	for _, name := range names {
		lease, err := h.takeLease(name)
		if err != nil {
			return err
		}
		defer func() { _ = lease.Close() }()
		leases[name] = lease
	}

	<-ctx.Done()

	// The exclusive lock is granted only if no other pod holds a lease on the mapping.
	var errs []error
	for name, lease := range leases {
		if unix.Flock(int(lease.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			errs = append(errs, h.Lock(context.WithoutCancel(ctx), name))
		}
	}
	return errors.Join(errs...)
}

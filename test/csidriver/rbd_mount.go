package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
)

// mount needs neither krbd nor NBD on ordinary nodes: it mounts a loop device over a FUSE file
// that librbd serves. Unmounting releases the device, which ends the export.
func (b *rbdBackend) mount(ctx context.Context, r *csi.NodeStageVolumeRequest) error {
	if b.kernel {
		return mountWithKernel(r)
	}
	image, exited, err := startExport(ctx, exportRequest{r.GetVolumeId(), r.GetSecrets()})
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }()
	b.exports.Store(r.GetStagingTargetPath(), exited)
	loop, err := attachLoop(image)
	if err != nil {
		return fmt.Errorf("attaching a loop device: %w", err)
	}
	defer func() { _ = loop.Close() }()
	if err := prepareExt4(loop); err != nil {
		return err
	}
	return mountExt4(loop, r)
}

// mountExt4 passes the mount options on to ext4, which refuses those that are not its own, such as noatime.
func mountExt4(device *os.File, r *csi.NodeStageVolumeRequest) error {
	options := strings.Join(r.GetVolumeCapability().GetMount().GetMountFlags(), ",")
	return os.NewSyscallError("mount", unix.Mount(device.Name(), r.GetStagingTargetPath(), "ext4", 0, options))
}

// unmount returns once the image is closed, so that another node can use it.
func (b *rbdBackend) unmount(ctx context.Context, path string) error {
	if err := unmount(path); err != nil {
		return err
	}
	if exited, ok := b.exports.Load(path); ok {
		select {
		case <-exited.(<-chan struct{}):
			b.exports.Delete(path)
		case <-ctx.Done():
			return fmt.Errorf("the image is still in use: %w", ctx.Err())
		}
	}
	return nil
}

// prepareExt4 formats a blank device, or checks and grows its file system.
func prepareExt4(device *os.File) error {
	// blkid would report an unreadable device as blank. mkfs writes the
	// superblock last, so an interrupted attempt is repeated.
	var superblock [1024]byte
	if _, err := device.ReadAt(superblock[:], 1024); err != nil {
		return err
	}
	if superblock == [1024]byte{} {
		return command("mkfs.ext4", "-q", "-m0", "-Enodiscard,assume_storage_prezeroed=1", device.Name())
	}
	const corrected = 1 // e2fsck(8)
	if err := command("e2fsck", "-fp", device.Name()); err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != corrected {
			return err
		}
	}
	return command("resize2fs", device.Name())
}

// growMounted grows the file system at path to the size of its image.
func growMounted(path string) error {
	var s unix.Stat_t
	if err := unix.Stat(path, &s); err != nil {
		return os.NewSyscallError("stat", err)
	}
	device, err := openDevice(unix.S_IFBLK, s.Dev)
	if err != nil {
		return err
	}
	defer func() { _ = device.Close() }()

	// krbd follows the size of its image by itself.
	if unix.Major(s.Dev) == loopMajor {
		// Reading the status refreshes the kernel's size of the backing file.
		if _, err = unix.IoctlLoopGetStatus64(int(device.Fd())); err == nil {
			err = unix.IoctlSetInt(int(device.Fd()), unix.LOOP_SET_CAPACITY, 0)
		}
		if err != nil {
			return fmt.Errorf("resizing the loop device: %w", err)
		}
	}

	if err := command("resize2fs", device.Name()); err != nil {
		return fmt.Errorf("%w (if the lab runs without CAP_SYS_RESOURCE, stop the pod: ext4 grows at the next mount)", err)
	}
	return nil
}

// loopMajor is the major number of loop devices.
const loopMajor = 7

// attachLoop attaches a loop device that detaches itself after its last use.
// Device numbers are from Linux's devices.txt.
func attachLoop(backing *os.File) (*os.File, error) {
	control, err := openDevice(unix.S_IFCHR, unix.Mkdev(10, 237))
	if err != nil {
		return nil, err
	}
	defer func() { _ = control.Close() }()
	n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}
	loop, err := openDevice(unix.S_IFBLK, unix.Mkdev(loopMajor, uint32(n)))
	if err != nil {
		return nil, err
	}
	// If another node takes the device first, the kubelet retries.
	config := &unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	if err := unix.IoctlLoopConfigure(int(loop.Fd()), config); err != nil {
		return nil, errors.Join(err, loop.Close())
	}
	return loop, nil
}

// openDevice keeps device nodes out of the node's /dev, where the operator
// could take a blank volume for a disk.
func openDevice(kind uint32, number uint64) (*os.File, error) {
	path := fmt.Sprintf("/run/device-%d-%d", unix.Major(number), unix.Minor(number))
	if err := unix.Mknod(path, kind|0o600, int(number)); ignore(err, unix.EEXIST) != nil {
		return nil, os.NewSyscallError("mknod", err)
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// command takes no context because killing resize2fs corrupts the file system.
func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

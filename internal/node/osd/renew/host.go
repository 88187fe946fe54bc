package renew

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/osd/rawosd"
)

const (
	// probeSize is the number of bytes that Probe reads and writes at each of its three offsets.
	probeSize = 1 << 20
	// ioTimeout limits reading and writing one device. A healthy disk needs a second.
	ioTimeout = 30 * time.Second
	// align is a direct I/O alignment valid for all disks.
	align = 4096
	// eraseSize covers BlueStore's label, LUKS' headers and LVM's.
	eraseSize = 16 << 20
)

// Host is the real Node. Root is "/" except in tests.
type Host struct {
	inspect.Node
	crypt.Host
	Root string
	// Raw creates raw OSDs. Its journal is not used.
	Raw *rawosd.Maker
	// Keys runs the commands that unlock encrypted volumes.
	Keys activate.Runner
}

// Renew implements Node.
func (h Host) Renew(ctx context.Context, d device.Device, id int, uuid, class string) error {
	return h.Raw.Renew(ctx, d, id, uuid, class)
}

// Unlock implements Node.
func (h Host) Unlock(ctx context.Context, data device.Found) (string, error) {
	return activate.Unlock(ctx, h, h.Keys, filepath.Join(h.Root, rawosd.Dir), data)
}

// VerifyKey implements Node.
func (h Host) VerifyKey(ctx context.Context, data device.Found, paths ...string) error {
	return activate.VerifyKey(ctx, h.Keys, filepath.Join(h.Root, rawosd.Dir), data, paths...)
}

// withIOTimeout runs device I/O with a timeout. On timeout the goroutine stays blocked in the kernel.
func withIOTimeout(ctx context.Context, what string, call func() error) error {
	_, err := inspect.WithTimeout(ctx, what, ioTimeout, func() (struct{}, error) {
		if err := call(); err != nil {
			return struct{}{}, fmt.Errorf("%s: %w", what, err)
		}
		return struct{}{}, nil
	}, nil)
	return err
}

// withExclusiveDisk calls use with a disk that is open exclusively, and with its size in bytes. It has the timeout of withIOTimeout.
func (h Host) withExclusiveDisk(ctx context.Context, doing, path string, use func(file *os.File, size int64) error) error {
	return withIOTimeout(ctx, doing+" "+path, func() error {
		file, err := openDirect(filepath.Join(h.Root, path), os.O_RDWR|unix.O_EXCL)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()

		size, err := file.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}

		return use(file, size)
	})
}

// Head implements Node.
func (h Host) Head(ctx context.Context, path string) ([]byte, error) {
	var head []byte
	err := withIOTimeout(ctx, "reading "+path, func() error {
		file, err := openDirect(filepath.Join(h.Root, path), os.O_RDONLY)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()

		block := alignedBuffer(HeadSize)
		if _, err := file.ReadAt(block, 0); err != nil {
			return err
		}
		head = bytes.Clone(block)
		return nil
	})
	if err != nil {
		return nil, err // after a timeout, the read may still write to head
	}
	return head, nil
}

// openDirect uses direct I/O to bypass the page cache. It falls back to buffered I/O for the regular
// files in tests.
func openDirect(path string, flag int) (*os.File, error) {
	f, err := os.OpenFile(path, flag|unix.O_DIRECT, 0) //nolint:gosec // the path is of a device that the kernel lists
	if errors.Is(err, unix.EINVAL) {
		return os.OpenFile(path, flag, 0) //nolint:gosec // as above
	}
	return f, err
}

// alignedBuffer returns a buffer aligned for direct I/O.
func alignedBuffer(n int) []byte {
	b := make([]byte, n+align)
	off := align - int(uintptr(unsafe.Pointer(&b[0]))%align)
	return b[off : off+n]
}

// Probe implements Node. It writes back the bytes it read, so any existing data is preserved.
func (h Host) Probe(ctx context.Context, path string) error {
	return h.withExclusiveDisk(ctx, "reading and writing", path, func(file *os.File, size int64) error {
		size -= size % align
		length := int64(probeSize)
		if size < length {
			return fmt.Errorf("it has only %d bytes", size)
		}

		buf := alignedBuffer(probeSize)
		readBack := alignedBuffer(probeSize)
		middle := min(size/2&^(align-1), size-length) // rounded down to a multiple of align
		for _, offset := range []int64{0, middle, size - length} {
			if _, err := file.ReadAt(buf, offset); err != nil {
				return fmt.Errorf("at byte %d: %w", offset, err)
			}
			if _, err := file.WriteAt(buf, offset); err != nil {
				return fmt.Errorf("at byte %d: %w", offset, err)
			}
			if err := file.Sync(); err != nil {
				return fmt.Errorf("at byte %d: %w", offset, err)
			}

			if _, err := file.ReadAt(readBack, offset); err != nil {
				return fmt.Errorf("at byte %d: %w", offset, err)
			}
			if !bytes.Equal(buf, readBack) {
				return fmt.Errorf("at byte %d: data read back differs from data written", offset)
			}
		}
		return nil
	})
}

// Erase implements Node.
func (h Host) Erase(ctx context.Context, path string, ours func(uuid string) bool) error {
	return h.withExclusiveDisk(ctx, "erasing", path, func(file *os.File, size int64) error {
		// The label is read through the descriptor that will write, so that the check and the erasure concern the same disk.
		head := alignedBuffer(HeadSize)
		if _, err := file.ReadAt(head, 0); err != nil {
			return fmt.Errorf("reading its label: %w", err)
		}
		osdLabel, err := label.Parse(head)
		if err != nil {
			return fmt.Errorf("it is left alone: %w", err)
		}
		if !ours(osdLabel.UUID) {
			return fmt.Errorf("it is left alone: it carries osd.%d (%s)", osdLabel.ID, osdLabel.UUID)
		}

		return inspect.EraseUnlessPartitionInUse(file, func() error {
			if err := eraseBackupGPT(file, size); err != nil {
				return err
			}
			return erase(file, size-size%align)
		})
	})
}

// eraseBackupGPT erases the backup of a GPT from before the disk became an OSD. The OSD may never have written to the last
// sector, and with that backup the erased disk would not count as blank.
func eraseBackupGPT(file *os.File, size int64) error {
	end := alignedBuffer(inspect.EndSize)
	if _, err := file.ReadAt(end, size-inspect.EndSize); err != nil {
		return fmt.Errorf("reading its end: %w", err)
	}
	if !inspect.IsBackupGPT(end) {
		return nil
	}

	clear(end)
	_, err := file.WriteAt(end, size-inspect.EndSize)
	return err
}

// syncWriter is an open device.
type syncWriter interface {
	io.WriterAt
	Sync() error
}

// erase zeroes the label copies and the first eraseSize bytes of a device of size bytes. The
// primary label goes last, once the rest is durable: without it an interrupted erase would look
// complete and could not be repeated.
func erase(dev syncWriter, size int64) error {
	zero := alignedBuffer(probeSize)
	for _, offset := range label.Copies() {
		if offset+label.Size > size {
			break
		}
		if _, err := dev.WriteAt(zero[:label.Size], offset); err != nil {
			return err
		}
	}

	end := min(size, eraseSize)
	for offset := int64(label.Size); offset < end; offset += probeSize {
		if _, err := dev.WriteAt(zero[:min(probeSize, end-offset)], offset); err != nil {
			return err
		}
	}

	if err := dev.Sync(); err != nil {
		return err
	}
	if _, err := dev.WriteAt(zero[:label.Size], 0); err != nil {
		return err
	}
	return dev.Sync()
}

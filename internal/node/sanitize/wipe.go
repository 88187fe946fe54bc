package sanitize

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

const (
	// chunkSize is the size of one write, in bytes.
	chunkSize = 4 << 20
	// edgeSize is how many bytes are overwritten at each end of a disk. That covers BlueStore's label and superblock, the
	// headers of LVM and LUKS (LUKS2 takes up to 16 MiB), partition tables and their backups, and every place that libblkid
	// looks at.
	edgeSize = 16 << 20
)

// method is how a disk is overwritten.
type method struct {
	// complete overwrites the whole disk. Otherwise the wipe is quick: it overwrites only both ends and the copies of the label.
	complete bool
	// random writes random data instead of zeros.
	random bool
	// iterations is the number of passes, at least 1.
	iterations int
}

// zeroOnce is a quick wipe with a single pass of zeros.
var zeroOnce = method{iterations: 1}

// methodOf returns the method that a request asks for. An unknown value is an error, not a default.
func methodOf(req task.Request) (method, error) {
	how := method{complete: req.Method == task.Complete, random: req.Source == task.Random, iterations: req.Iterations}

	knownMethod := how.complete || req.Method == task.Quick
	knownSource := how.random || req.Source == task.Zero
	if !knownMethod || !knownSource || how.iterations < 1 {
		return method{}, fmt.Errorf("reading the request: method %q, source %q, iterations %d", req.Method, req.Source, req.Iterations)
	}
	return how, nil
}

// disk is an exclusively opened device.
type disk struct {
	file *os.File
	size int64
}

// errHeld means that the device is in use.
var errHeld = errors.New("is already in use (mounted, mapped, or in use by a running OSD)")

// openExclusive opens a device exclusively. That fails if it is mounted, mapped, part of a VG or used by an
// OSD.
func openExclusive(path string) (disk, error) {
	file, err := os.OpenFile(path, os.O_RDWR|unix.O_EXCL, 0) //nolint:gosec // the path is of a device that the kernel lists
	if errors.Is(err, syscall.EBUSY) {
		return disk{}, errHeld
	}
	if err != nil {
		return disk{}, fmt.Errorf("opening it for writing: %w", err)
	}

	// stat reports no size for a block device, so the size is found by seeking.
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		_ = file.Close()
		return disk{}, fmt.Errorf("measuring it: %w", err)
	}

	// Wiping zero bytes would succeed, and the disk would be reported as cleaned although nothing was written.
	if size == 0 {
		_ = file.Close()
		return disk{}, errors.New("measuring it: it has no size")
	}

	return disk{file: file, size: size}, nil
}

// checkNotHeld opens a device exclusively and closes it again. It returns errHeld if the device is in use.
func checkNotHeld(path string) error {
	opened, err := openExclusive(path)
	if err != nil {
		return err
	}
	return opened.file.Close()
}

// wipe overwrites the disk of OSD uuid and verifies by reading back. uuid is "" for an encrypted disk, whose
// labels cannot be read.
func (d disk) wipe(ctx context.Context, uuid string, how method) error {
	return inspect.EraseUnlessPartitionInUse(d.file, func() error { return d.overwrite(ctx, uuid, how) })
}

// overwrite writes the middle of the disk, then its end, and then its start. The start comes last because it holds the label
// or LUKS header, by which the next run finds the disk again after an interruption.
func (d disk) overwrite(ctx context.Context, uuid string, how method) error {
	// The limits keep the three ranges from overlapping on a disk that is smaller than two edges.
	headEnd := min(int64(edgeSize), d.size)
	tailStart := max(d.size-edgeSize, headEnd)

	// A quick wipe skips the middle, except for the copies of the label that BlueStore keeps there.
	if how.complete {
		if err := d.fill(ctx, headEnd, tailStart, how); err != nil {
			return err
		}
	} else if err := d.wipeLabelCopies(ctx, uuid, headEnd, tailStart); err != nil {
		return err
	}

	if err := d.wipeEdge(ctx, tailStart, d.size, how); err != nil {
		return err
	}
	if err := d.wipeEdge(ctx, 0, headEnd, how); err != nil {
		return err
	}

	return d.verifyNoLabel(uuid)
}

// wipeEdge overwrites [from, to) at one end of the disk. The last pass always writes zeros, because
// random data can look like a signature.
func (d disk) wipeEdge(ctx context.Context, from, to int64, how method) error {
	if how.random || how.iterations > 1 {
		if err := d.fill(ctx, from, to, how); err != nil {
			return err
		}
	}
	return d.fill(ctx, from, to, zeroOnce)
}

// verifyNoLabel fails if the OSD's label or one of its copies can still be read.
func (d disk) verifyNoLabel(uuid string) error {
	for _, offset := range append([]int64{0}, label.Copies()...) {
		found, err := d.hasLabelAt(offset, uuid)
		if err != nil {
			return err
		}
		if found {
			return fmt.Errorf("the label of the OSD can still be read at byte %d", offset)
		}
	}
	return nil
}

// wipeLabelCopies overwrites the copies of the OSD's label that lie in [from, to). Releases before Squid keep no copies, so
// an offset may hold ordinary data instead. That says nothing about who owns the disk, and the offset is skipped.
func (d disk) wipeLabelCopies(ctx context.Context, uuid string, from, to int64) error {
	for _, offset := range label.Copies() {
		if offset < from || offset+label.Size > to {
			continue
		}

		// A sector that cannot be read may hold a copy. Writing to it usually makes the disk remap it.
		if found, err := d.hasLabelAt(offset, uuid); found || err != nil {
			if err := d.fill(ctx, offset, offset+label.Size, zeroOnce); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasLabelAt reports whether a label of the OSD is at an offset.
func (d disk) hasLabelAt(offset int64, uuid string) (bool, error) {
	if uuid == "" || offset+label.Size > d.size {
		return false, nil
	}

	block := make([]byte, label.Size)
	if _, err := d.file.ReadAt(block, offset); err != nil {
		return false, fmt.Errorf("looking for the label of the OSD at byte %d: %w", offset, err)
	}

	// Ordinary data at the offset of a copy can begin like a label and then fail to parse. Only at the start of the disk is
	// a label that cannot be parsed an error.
	found, err := label.Parse(block)
	switch {
	case errors.Is(err, label.ErrNone):
		return false, nil
	case err != nil && offset > 0:
		return false, nil
	case err != nil:
		return false, err
	}
	return found.UUID == uuid, nil
}

// fill overwrites [from, to) as many times as the method asks for, and verifies the last pass by reading it back.
func (d disk) fill(ctx context.Context, from, to int64, how method) error {
	for pass := range how.iterations {
		source, replay := newStreams(how.random)
		if err := d.write(ctx, source, from, to); err != nil {
			return err
		}

		if pass+1 == how.iterations {
			return d.verify(ctx, replay, from, to)
		}
	}
	return nil
}

// stream fills buf with the next bytes of a sequence.
type stream func(buf []byte)

// newStreams returns two identical streams, for writing and for verification.
func newStreams(random bool) (write, replay stream) {
	if !random {
		zero := func(buf []byte) { clear(buf) }
		return zero, zero
	}

	// Random data is the AES-CTR keystream of a random key and IV. It can be generated a second time for the verification,
	// so nothing that was written has to be kept.
	seed := make([]byte, 32+aes.BlockSize)
	_, _ = rand.Read(seed)               // never fails: crypto/rand ends the program instead
	block, _ := aes.NewCipher(seed[:32]) // fails only for a key of another length

	begin := func() stream {
		keystream := cipher.NewCTR(block, seed[32:])
		return func(buf []byte) {
			clear(buf)
			keystream.XORKeyStream(buf, buf)
		}
	}
	return begin(), begin()
}

// write writes the bytes of source to [from, to) and flushes them to the disk.
func (d disk) write(ctx context.Context, source stream, from, to int64) error {
	buf := make([]byte, min(int64(chunkSize), to-from))
	for offset := from; offset < to; offset += int64(len(buf)) {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("overwriting it: %w", err)
		}

		buf = buf[:min(int64(len(buf)), to-offset)]
		source(buf)
		if _, err := d.file.WriteAt(buf, offset); err != nil {
			return fmt.Errorf("overwriting it: %w", err)
		}
	}

	if err := d.file.Sync(); err != nil {
		return fmt.Errorf("flushing it: %w", err)
	}
	return nil
}

// verify reads [from, to) back from the disk and compares it with want.
func (d disk) verify(ctx context.Context, want stream, from, to int64) error {
	// A read from the page cache would return what was just written, even if the disk has lost it.
	if err := d.dropCache(); err != nil {
		return err
	}

	buf := make([]byte, min(int64(chunkSize), to-from))
	expected := make([]byte, len(buf))
	for offset := from; offset < to; offset += int64(len(buf)) {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("reading it back: %w", err)
		}

		buf = buf[:min(int64(len(buf)), to-offset)]
		expected = expected[:len(buf)]
		want(expected)

		if _, err := d.file.ReadAt(buf, offset); err != nil {
			return fmt.Errorf("reading it back: %w", err)
		}
		if !bytes.Equal(buf, expected) {
			return fmt.Errorf("reading it back: what was written at byte %d is not there", offset)
		}
	}

	return nil
}

// dropCache drops the disk's page cache.
func (d disk) dropCache() error {
	if err := unix.Fadvise(int(d.file.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return fmt.Errorf("dropping its page cache: %w", err)
	}

	// BLKFLSBUF exists only for block devices, and the tests use regular files as disks.
	var stat unix.Stat_t
	if err := unix.Fstat(int(d.file.Fd()), &stat); err != nil {
		return fmt.Errorf("inspecting it: %w", err)
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFBLK {
		return nil
	}
	if err := unix.IoctlSetInt(int(d.file.Fd()), unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("dropping its page cache: %w", err)
	}
	return nil
}

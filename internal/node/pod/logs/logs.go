// Package logs rotates the log of a Ceph daemon or CSI driver by age or size. It renames the file, makes the daemon
// reopen it, compresses the old file and deletes the oldest ones. The log of a program that cannot reopen it is
// copied and truncated instead.
//
// It never touches another daemon's files or compresses one that may still be written. Its only
// state is the timestamps in rotated file names.
package logs

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// stampLayout is the time in the name of a rotated file; it sorts by time.
const stampLayout = "20060102T150405Z"

// File is a log file and how it is rotated.
type File struct {
	// Path of the file that the daemon writes.
	Path string
	// Also, if set, is a pattern for further files of the daemon in the same directory, whose names are not known in advance.
	Also string
	// Period after which it is rotated; 0 means that only its size counts.
	Period time.Duration
	// MaxSize is the size in bytes that triggers early rotation; 0 means unlimited.
	MaxSize int64
	// Keep is how many rotated files stay.
	Keep int
	// Reopen makes the daemon reopen Path. On success the daemon no longer writes to the old file.
	// It is nil for a program that cannot do that. Such a program must have opened Path for appending.
	Reopen func(context.Context) error
}

// Period parses a CephCluster's logCollector.periodicity. Empty means daily.
func Period(word string) (time.Duration, error) {
	const day = 24 * time.Hour
	switch word {
	case "hourly", "1h":
		return time.Hour, nil
	case "", "daily", "24h", "1d":
		return day, nil
	case "weekly":
		return 7 * day, nil
	case "monthly":
		return 30 * day, nil
	}
	return 0, fmt.Errorf("the period of log rotation is hourly, daily, weekly, monthly, 1h, 24h or 1d, not %q", word)
}

// Run calls RunOnce for each of the daemon's files at each tick, until ctx ends. Failures are reported
// and retried at the next tick.
func (f File) Run(ctx context.Context, ticks <-chan time.Time, started time.Time, report func(error)) {
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticks:
			for _, file := range f.matchingFiles() {
				if err := file.RunOnce(ctx, now, started); err != nil {
					report(err)
				}
			}
		}
	}
}

// matchingFiles returns f, and a copy of f for each file that matches f.Also. That includes a file which exists only under
// its rotated name, because the daemon keeps writing to it until it is told to reopen.
func (f File) matchingFiles() []File {
	files := []File{f}
	if f.Also == "" {
		return files
	}

	pattern := filepath.Join(filepath.Dir(f.Path), f.Also)
	paths, _ := filepath.Glob(pattern)         // only a malformed pattern is an error
	moved, _ := filepath.Glob(pattern + "-*Z") // A rotated name ends with stampLayout.
	for _, name := range moved {
		paths = append(paths, name[:strings.LastIndex(name, "-")])
	}

	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		f.Path = path
		files = append(files, f)
	}
	return files
}

// RunOnce rotates the file if due and completes any interrupted rotation. The age of a file that
// was never rotated counts from started, the container's start time.
func (f File) RunOnce(ctx context.Context, now, started time.Time) error {
	moved, compressed, err := f.listRotated()
	if err != nil {
		return err
	}

	lastRotation := started
	for _, name := range append(slices.Clone(moved), compressed...) {
		if rotated, ok := f.rotationTime(name); ok && rotated.After(lastRotation) {
			lastRotation = rotated
		}
	}
	due, err := f.isDue(now, lastRotation)
	if err != nil {
		return err
	}

	if due {
		name := f.Path + "-" + now.UTC().Format(stampLayout)
		if slices.Contains(moved, name) || slices.Contains(compressed, name+".gz") {
			return nil // two rotations in one second: retry at the next tick
		}
		if f.Reopen == nil {
			return f.copyAndTruncate(name, compressed)
		}
		if err := os.Rename(f.Path, name); err != nil {
			return fmt.Errorf("rotating %s: %w", f.Path, err)
		}
		moved = append(moved, name)
	}

	// The oldest go first, so that there is room for what is compressed next.
	if err := f.prune(compressed, len(moved)); err != nil {
		return err
	}

	if len(moved) == 0 || f.Reopen == nil {
		return nil
	}

	// The daemon writes to a moved file until it reopens its log, so nothing is compressed before that.
	if err := f.Reopen(ctx); err != nil {
		return fmt.Errorf("reopening %s: %w", f.Path, err)
	}
	for _, name := range moved {
		if err := compress(name, name+".gz"); err != nil {
			return fmt.Errorf("compressing %s: %w", name, err)
		}
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// copyAndTruncate compresses the file to name.gz and empties it. Lines that arrive between the two steps are lost.
func (f File) copyAndTruncate(name string, compressed []string) error {
	if err := f.prune(compressed, 1); err != nil {
		return err
	}

	// On a full disk, only the truncation can free space, so it goes ahead without a copy.
	copyErr := compress(f.Path, name+".gz")
	if copyErr != nil && !errors.Is(copyErr, syscall.ENOSPC) {
		return fmt.Errorf("compressing %s: %w", f.Path, copyErr)
	}

	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_TRUNC|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return fmt.Errorf("truncating %s: %w", f.Path, err)
	}
	return errors.Join(copyErr, file.Close())
}

// isDue reports whether the file is old or large enough to be rotated. A missing or empty file is never due.
func (f File) isDue(now, lastRotation time.Time) (bool, error) {
	info, err := os.Lstat(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("inspecting %s: %w", f.Path, err)
	}
	if !info.Mode().IsRegular() {
		return false, fmt.Errorf("%s is not a file", f.Path)
	}
	if info.Size() == 0 {
		return false, nil
	}

	old := f.Period > 0 && now.Sub(lastRotation) >= f.Period
	large := f.MaxSize > 0 && info.Size() >= f.MaxSize
	return old || large, nil
}

// listRotated lists the rotated files, oldest first. moved are those that have been renamed but not compressed yet, to
// which the daemon may still write.
func (f File) listRotated() (moved, compressed []string, err error) {
	dir := filepath.Dir(f.Path)
	entries, err := os.ReadDir(dir) // sorted by name
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("listing rotated logs: %w", err)
	}

	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		if _, ok := f.rotationTime(name); !ok || !entry.Type().IsRegular() {
			continue
		}
		if strings.HasSuffix(name, ".gz") {
			compressed = append(compressed, name)
		} else {
			moved = append(moved, name)
		}
	}
	return moved, compressed, nil
}

// rotationTime reads the time in the name of a rotated file of this log.
func (f File) rotationTime(name string) (time.Time, bool) {
	rest, ours := strings.CutPrefix(name, f.Path+"-")
	if !ours {
		return time.Time{}, false
	}
	t, err := time.Parse(stampLayout, strings.TrimSuffix(rest, ".gz"))
	return t, err == nil
}

// prune deletes the oldest compressed files, so that at most f.Keep remain once incoming more have been added.
func (f File) prune(compressed []string, incoming int) error {
	for excess := len(compressed) + incoming - max(f.Keep, 0); excess > 0 && len(compressed) > 0; excess-- {
		if err := os.Remove(compressed[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("deleting an old log: %w", err)
		}
		compressed = compressed[1:]
	}
	return nil
}

// compress writes a compressed copy of a file to target, discarding any partial earlier output. It follows no
// symlinks, because it may run as root in a directory that daemons can write.
func compress(name, target string) (err error) {
	in, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW, 0) //nolint:gosec // a file of the log directory, listed by us
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()

	tmp := name + ".tmp"
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	out, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL|syscall.O_NOFOLLOW, 0o640) //nolint:gosec // beside it, and made by us alone (O_EXCL)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = out.Close()
			_ = os.Remove(tmp)
		}
	}()

	compressor := gzip.NewWriter(out)
	if _, err := io.Copy(compressor, in); err != nil {
		return err
	}
	if err := compressor.Close(); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	return os.Rename(tmp, target)
}

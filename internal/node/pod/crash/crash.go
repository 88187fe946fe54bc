// Package crash posts the crash dumps of a node's Ceph daemons. It polls the dump directory, posts
// each complete dump and moves it to "posted".
//
// It never deletes a dump or touches one that is still being written. The directory is its only
// state.
package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

const (
	// Posted is the subdirectory for dumps that have been posted.
	Posted = "posted"
	// completeAfter is the age at which a dump without a "done" file counts as complete. The
	// crashing daemon has exited by then.
	completeAfter = 10 * time.Minute
	// maxMeta limits the size of a meta file, in bytes. Real ones are a few KiB.
	maxMeta = 4 << 20
	// maxBackoff is the longest delay between failed attempts.
	maxBackoff = 5 * time.Minute
)

// Dir is a directory of crash dumps.
type Dir struct {
	// Path of the directory; each dump is a directory in it, with the files meta,
	// log and, when it is complete, done.
	Path string
	// Post sends a dump's meta file to Ceph. It is idempotent, because Ceph identifies dumps by
	// id.
	Post func(ctx context.Context, file string) error
}

// Run calls RunOnce at each tick until ctx ends. It backs off after failures, because each attempt
// starts a process.
func (d Dir) Run(ctx context.Context, ticks <-chan time.Time, log func(string)) {
	var retryAt time.Time
	var delay time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticks:
			if now.Before(retryAt) {
				continue
			}

			posted, err := d.RunOnce(ctx, now)
			for _, name := range posted {
				log("posted " + name)
			}
			if err == nil {
				delay = 0
				continue
			}

			log(err.Error())
			delay = min(max(2*delay, 10*time.Second), maxBackoff)
			retryAt = now.Add(delay)
		}
	}
}

// RunOnce posts all complete dumps and returns their names. One failure does not block the others.
func (d Dir) RunOnce(ctx context.Context, now time.Time) (posted []string, err error) {
	entries, err := os.ReadDir(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("looking for crash dumps: %w", err)
	}

	var failed []error
	for _, entry := range entries {
		if !entry.IsDir() || entry.Name() == Posted {
			continue
		}

		ready, err := d.isComplete(entry.Name(), now)
		if err == nil && ready {
			err = d.post(ctx, entry.Name())
		}
		switch {
		case err != nil:
			failed = append(failed, fmt.Errorf("crash dump %s: %w", entry.Name(), err))
		case ready:
			posted = append(posted, entry.Name())
		}
	}
	return posted, errors.Join(failed...)
}

// isComplete reports whether nothing more will be written to a dump.
func (d Dir) isComplete(name string, now time.Time) (bool, error) {
	meta := filepath.Join(d.Path, name, "meta")
	info, err := os.Lstat(meta)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // the daemon has only begun
	}
	if err != nil {
		return false, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxMeta {
		return false, fmt.Errorf("meta is not a regular file or is too large")
	}

	if _, err := os.Lstat(filepath.Join(d.Path, name, "done")); err == nil {
		return true, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}

	// A daemon that was killed while it wrote the dump never writes "done".
	if now.Sub(info.ModTime()) < completeAfter {
		return false, nil
	}
	content, err := os.ReadFile(meta) //nolint:gosec // a file of the crash directory, listed by us
	if err != nil {
		return false, err
	}
	return json.Valid(content), nil // half a dump is of no use to Ceph
}

// post sends a dump to Ceph and moves it to Posted.
func (d Dir) post(ctx context.Context, name string) error {
	from := filepath.Join(d.Path, name)
	if err := d.Post(ctx, filepath.Join(from, "meta")); err != nil {
		return err
	}

	to := filepath.Join(d.Path, Posted)
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	if err := os.Rename(from, filepath.Join(to, name)); err != nil {
		return fmt.Errorf("moving the posted dump: %w", err)
	}
	return nil
}

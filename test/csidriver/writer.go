package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

const (
	recordSize = 4096
	// sectorSize is the unit in which an interrupted write may be torn.
	sectorSize    = 512
	writeInterval = 100 * time.Millisecond
)

// record is filled with a checksum of its file name, index and version, so
// damaged, missing, misplaced and outdated records are all detected.
func record(path string, index int, overwritten bool) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %t", filepath.Base(path), index, overwritten))
	return bytes.Repeat(sum[:], recordSize/len(sum))
}

// overwrites returns the older record that write n replaces, besides appending
// record n. No record is replaced twice and odd ones never are, so that later
// writes cannot hide the loss of earlier ones.
func overwrites(n int) (index int, ok bool) { return n / 2, n%4 == 1 }

// write makes write n, without syncing it.
func write(f *os.File, n int) error {
	_, err := f.WriteAt(record(f.Name(), n, false), int64(n)*recordSize)
	if old, ok := overwrites(n); ok && err == nil {
		_, err = f.WriteAt(record(f.Name(), old, true), int64(old)*recordSize)
	}
	return err
}

// report is printed as a line of JSON after every attempt. The pod's log thus
// records the acknowledged writes outside the volume under test.
type report struct {
	Writes, Errors int
	// LongestPause is the longest time that one record took, including retries.
	LongestPause time.Duration
	FirstError   string `json:",omitempty"`
}

func runWriter(ctx context.Context, path string, interval time.Duration) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // every acknowledged record is synced
	return writeRecords(ctx, os.Stdout, interval, func(n int) error {
		if err := write(f, n); err != nil {
			return err
		}
		// The file has grown, so on CephFS this also waits for the MDS.
		return f.Sync()
	})
}

// writeRecords calls write with consecutive indexes until ctx is done,
// repeating those that fail.
func writeRecords(ctx context.Context, out io.Writer, interval time.Duration, write func(index int) error) error {
	var r report
	for begun := time.Now(); ; {
		err := write(r.Writes)
		r.LongestPause = max(r.LongestPause, time.Since(begun))
		if err == nil {
			r.Writes++
		} else if r.Errors++; r.Errors == 1 {
			r.FirstError = err.Error()
		}
		if err := json.NewEncoder(out).Encode(r); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval):
		}
		if err == nil {
			begun = time.Now()
		}
	}
}

// runVerifier takes pairs of a path and its number of acknowledged writes.
func runVerifier(args []string) error {
	for ; len(args) > 0; args = args[2:] {
		path := args[0]
		count, err := strconv.Atoi(args[1])
		if err != nil || count < 1 {
			return fmt.Errorf("%q is not a positive number of records", args[1])
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		var lost []int
		for i := range count {
			if !intact(path, data, i, count) {
				lost = append(lost, i)
			}
		}
		if len(lost) > 0 {
			return fmt.Errorf("%s: %d of %d acknowledged records are lost or outdated, starting at record %d", path, len(lost), count, lost[0])
		}
	}
	return nil
}

// intact reports whether record i of a file is valid after count acknowledged
// writes. An overwrite that was not acknowledged may be absent, complete or torn.
func intact(path string, data []byte, i, count int) bool {
	if len(data) < (i+1)*recordSize {
		return false
	}
	overwrite := 2*i + 1
	_, planned := overwrites(overwrite)
	acknowledged := planned && overwrite < count
	old, replaced := record(path, i, false), record(path, i, true)
	for sector := range slices.Chunk(data[i*recordSize:][:recordSize], sectorSize) {
		valid := !acknowledged && bytes.HasPrefix(old, sector) || planned && bytes.HasPrefix(replaced, sector)
		if !valid {
			return false
		}
	}
	return true
}

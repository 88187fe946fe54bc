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
	"strconv"
	"time"
)

const (
	recordSize    = 4096
	writeInterval = 100 * time.Millisecond
)

// record is filled with a checksum of its file name and index, so damaged,
// missing and misplaced records are all detected.
func record(path string, index int) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", filepath.Base(path), index))
	return bytes.Repeat(sum[:], recordSize/len(sum))
}

// report is printed as a line of JSON after every attempt. The pod's log thus
// records the acknowledged writes outside the volume under test.
type report struct {
	Writes, Errors int
	// LongestPause is the longest time that one record took, including retries.
	LongestPause time.Duration
	FirstError   string `json:",omitempty"`
}

func runWriter(ctx context.Context, path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // every acknowledged record is synced
	return writeRecords(ctx, os.Stdout, func(index int) error {
		if _, err := f.WriteAt(record(path, index), int64(index)*recordSize); err != nil {
			return err
		}
		// The file has grown, so on CephFS this also waits for the MDS.
		return f.Sync()
	})
}

// writeRecords calls write with consecutive indexes until ctx is done,
// repeating those that fail.
func writeRecords(ctx context.Context, out io.Writer, write func(index int) error) error {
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
		case <-time.After(writeInterval):
		}
		if err == nil {
			begun = time.Now()
		}
	}
}

// runVerifier takes pairs of a path and its number of acknowledged records.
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
			if !bytes.HasPrefix(data[min(i*recordSize, len(data)):], record(path, i)) {
				lost = append(lost, i)
			}
		}
		if len(lost) > 0 {
			return fmt.Errorf("%s: %d of %d acknowledged writes are lost, starting at record %d", path, len(lost), count, lost[0])
		}
	}
	return nil
}

// Package verify writes and reads the test data of "kubectl castellan verify", on a volume or in a bucket.
package verify

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
)

const (
	// dataSize spans two RADOS objects of the default size.
	dataSize = 5 << 20
	dataName = "castellan-verify"
)

// Store holds one piece of data.
type Store interface {
	// Put returns once the data is durable.
	Put(ctx context.Context, data []byte) error
	Get(ctx context.Context) ([]byte, error)
}

// data returns the same incompressible bytes for the same seed.
func data(seed string) []byte {
	b := make([]byte, dataSize)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(seed))).Read(b) // never fails
	return b
}

// Write stores the test data that is generated from seed.
func Write(ctx context.Context, s Store, seed string) error {
	return s.Put(ctx, data(seed))
}

// Read returns an error unless the store holds exactly the test data that is generated from seed.
func Read(ctx context.Context, s Store, seed string) error {
	got, err := s.Get(ctx)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, data(seed)) {
		return fmt.Errorf("the %d bytes that were read differ from the %d that were written", len(got), dataSize)
	}
	return nil
}

// Volume is the directory at which a volume is mounted.
type Volume string

// Put implements Store.
func (v Volume) Put(_ context.Context, data []byte) error {
	file, err := os.Create(filepath.Join(string(v), dataName))
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Sync(), file.Close())
}

// Get implements Store.
func (v Volume) Get(context.Context) ([]byte, error) {
	return os.ReadFile(filepath.Join(string(v), dataName))
}

// CheckSize returns an error unless the file system is larger than exceeds, in bytes.
func (v Volume) CheckSize(exceeds uint64) error {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(string(v), &stat); err != nil {
		return fmt.Errorf("reading the size of %s: %w", v, err)
	}
	if size := stat.Blocks * uint64(stat.Bsize); size <= exceeds {
		return fmt.Errorf("the file system has not grown: it has %d MiB", size>>20)
	}
	return nil
}

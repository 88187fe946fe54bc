package osdkey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Keys reads the keys that may open an OSD's volumes, given the data of its Secret. They are returned by file name:
// wire.CurrentKey, wire.NextKey during a rotation, and for those of Record.Later, wire.NextKey with a hyphen and a number.
// Without an error, there is at least one key.
func Keys(ctx context.Context, dial kms.Dial, data map[string][]byte) (map[string]string, error) {
	record, err := Parse(data)
	if err != nil {
		return nil, err
	}

	failed := func(err error) error {
		return fmt.Errorf("reading the key %s from %s: %w", kms.Prefix+record.Current.Name, record.KMS, err)
	}
	store, err := record.Open(ctx, dial, data)
	if err != nil {
		return nil, failed(err)
	}
	defer store.Close(ctx)

	keys := map[string]string{}
	// files and the list in the loop correspond by index.
	files := []string{wire.NextKey, wire.CurrentKey}
	for i, ref := range []*kms.Ref{record.Next, &record.Current} {
		if ref == nil {
			continue
		}
		key, _, err := store.Get(ctx, *ref)
		nextNotStoredYet := ref == record.Next && record.NextFingerprint == ""
		switch {
		case err == nil:
			keys[files[i]] = key
		case errors.Is(err, kms.ErrNotFound), nextNotStoredYet:
			continue // the other key may open the volumes
		default:
			return nil, failed(err)
		}
	}

	if len(keys) == 0 {
		return nil, failed(kms.ErrNotFound)
	}

	// The error is ignored, because a KMS credential that may read only the current key must still start the OSD.
	later, _, _ := record.Later(ctx, store)
	for i, key := range later {
		keys[fmt.Sprintf("%s-%d", wire.NextKey, i)] = key
	}
	return keys, nil
}

// Fetch writes the Keys of a mounted Secret to keyDir.
func Fetch(ctx context.Context, dial kms.Dial, secretDir, keyDir string) error {
	// The kubelet updates a mounted Secret by replacing the directory that its files link to. The link is resolved once, so
	// that all fields are read from the same version of the Secret.
	recordPath, err := filepath.EvalSymlinks(filepath.Join(secretDir, RecordField))
	if err != nil {
		return fmt.Errorf("the operator has not set up the key's Secret yet: %w", err)
	}

	data := map[string][]byte{}
	for _, field := range []string{NextField, KeyField, RecordField} {
		data[field], err = fs.ReadFile(os.DirFS(filepath.Dir(recordPath)), field)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	keys, err := Keys(ctx, dial, data)
	for name, key := range keys {
		err = errors.Join(err, os.WriteFile(filepath.Join(keyDir, name), []byte(key), 0o600))
	}
	return err
}

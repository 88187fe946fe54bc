package plugin

import (
	"errors"
	"fmt"
	"os"

	agecrypt "filippo.io/age"

	"github.com/castellan-storage/castellan/internal/cluster/backup"
)

// OpenBackup reads a backup with the private key in keyFile, the value of --identity.
func OpenBackup(file, keyFile string) (*backup.Archive, error) {
	if keyFile == "" {
		return nil, errors.New("name the file with the backup's private key: --identity KEYFILE")
	}
	keys, err := os.Open(keyFile)
	if err != nil {
		// The path is not repeated, in case the key itself was given.
		return nil, fmt.Errorf("--identity must name the file with the private key: %w", errors.Unwrap(err))
	}
	defer func() { _ = keys.Close() }()
	identities, err := agecrypt.ParseIdentities(keys)
	if err != nil {
		return nil, fmt.Errorf("%s is not a private key from age-keygen", keyFile) // the cause may quote it
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	a, err := backup.Read(f, identities...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return a, nil
}

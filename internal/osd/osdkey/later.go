package osdkey

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"github.com/castellan-storage/castellan/internal/kms"
)

// maxLaterKeys is more than ten years of rotations.
const maxLaterKeys = 2000

var numberedName = regexp.MustCompile(`^(.+)-key([0-9]{1,9})$`)

// After returns the name of the key that a rotation introduces after ref: NAME is followed by NAME-key2, NAME-key3 and so on.
// The numbers have no gaps, so that the Secret from any backup, or the name of the PVC alone, leads to all later keys.
func After(ref kms.Ref) kms.Ref {
	match := numberedName.FindStringSubmatch(ref.Name)
	if match == nil {
		return kms.Ref{Name: ref.Name + "-key2"}
	}

	number, _ := strconv.Atoi(match[2]) // the pattern admits only numbers
	return kms.Ref{Name: fmt.Sprintf("%s-key%d", match[1], number+1)}
}

// Later returns the keys that a KMS has after the current one, and the first unused name. Such keys exist if the record was
// restored from a backup that predates a rotation, or if a clone of the cluster has rotated the key. With an error, Later
// returns the keys read so far.
func (r Record) Later(ctx context.Context, store kms.Store) (keys []string, unused kms.Ref, _ error) {
	ref := After(r.Current)
	if r.KMS.Provider() == kms.Secrets {
		return nil, ref, nil
	}

	for range maxLaterKeys {
		key, _, err := store.Get(ctx, ref)
		if errors.Is(err, kms.ErrNotFound) {
			return keys, ref, nil
		}
		if err != nil {
			return keys, unused, err
		}
		keys = append(keys, key)
		ref = After(ref)
	}
	return keys, unused, fmt.Errorf("at least %d keys follow %s", maxLaterKeys, r.Current.Name)
}

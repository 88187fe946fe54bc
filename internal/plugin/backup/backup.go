// Package backup implements "kubectl castellan backup" and "backup verify". Package recovery/backup defines the file.
package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// Open reads a backup with the private key in keyFile, the value of --identity.
func Open(file, keyFile string) (*backup.Archive, error) {
	if keyFile == "" {
		return nil, errors.New("name the file with the backup's private key: --identity KEYFILE")
	}

	keys, err := usertext.ReadFile(keyFile)
	if err != nil {
		// The path is not repeated, in case the key itself was given.
		return nil, fmt.Errorf("--identity must name the file with the private key: %w", cmp.Or(errors.Unwrap(err), err))
	}

	identities, err := backup.ParseIdentities(string(keys))
	if err != nil {
		return nil, fmt.Errorf("%s is not a private key from age-keygen", keyFile) // the cause may quote it
	}

	encrypted, err := os.Open(file) //nolint:gosec // the user names the file
	if err != nil {
		return nil, err
	}
	defer func() { _ = encrypted.Close() }()

	archive, err := backup.Read(encrypted, identities...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return archive, nil
}

// Write writes a backup to a new file, encrypted for each of the public keys.
func Write(ctx context.Context, p *plugin.Plugin, target plugin.Target, file string, publicKeys []string) (plugin.Outcome, error) {
	recipients, err := backup.ParseRecipients(strings.Join(publicKeys, "\n"))
	if err != nil {
		return plugin.Outcome{}, fmt.Errorf("--recipient %w", err)
	}

	archive, err := collectBackup(ctx, p, target)
	if err != nil {
		return plugin.Outcome{}, err
	}

	// The backup gets its name only when it is complete, so that a failure leaves no partial file.
	temporary, err := os.CreateTemp(filepath.Dir(file), ".castellan-backup-") // with mode 0600
	if err != nil {
		return plugin.Outcome{}, err
	}
	defer func() { _ = os.Remove(temporary.Name()) }()
	if err := errors.Join(backup.Write(temporary, archive, recipients...), temporary.Sync(), temporary.Close()); err != nil {
		return plugin.Outcome{}, fmt.Errorf("writing %s: %w", file, err)
	}
	if err := renameToNew(temporary.Name(), file); err != nil {
		return plugin.Outcome{}, err
	}

	return plugin.Done("wrote %s: %s, with %s", file, archive, contents(archive)), nil
}

// renameToNew renames a backup, unless the new name is taken. If the cluster were lost and created again, the same command
// would otherwise overwrite the only backup with one of the empty cluster.
// It claims the name with an empty file, because a hard link would fail on FAT and on many network shares.
func renameToNew(from, to string) error {
	claim, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the user names the file
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s exists, and a backup replaces no file: choose another name", to)
	}
	if err != nil {
		return err
	}
	return errors.Join(claim.Close(), os.Rename(from, to))
}

// contents says how many OSDs, volumes and bucket claims a backup has.
func contents(a *backup.Archive) string {
	return fmt.Sprintf("%d OSDs, %d PersistentVolumes and %d bucket claims",
		len(a.OSDMap.OSDs), len(a.OfKind("PersistentVolume")), len(a.OfKind("ObjectBucketClaim")))
}

// collectBackup reads a backup of the selected cluster into memory.
func collectBackup(ctx context.Context, p *plugin.Plugin, target plugin.Target) (*backup.Archive, error) {
	cluster, err := p.Cluster(ctx, target)
	if err != nil {
		return nil, err
	}

	namespace, err := p.OperatorNamespaceOf(ctx, cluster.Namespace)
	if err != nil {
		return nil, err
	}

	operator, err := p.Connect(ctx, cluster.Namespace)
	if err != nil {
		return nil, err
	}
	defer operator.Close()

	source := backup.Source{Live: p.Client, Ceph: operator.Ceph(cluster.Namespace), Cluster: cluster, OperatorNamespace: namespace}
	archive, err := backup.Collect(ctx, source, p.Now())
	if err != nil {
		return nil, plugin.Explain(err, "reading the cluster")
	}
	return archive, nil
}

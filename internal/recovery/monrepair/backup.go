package monrepair

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/recovery"
)

// This file gives a rebuilt mon what only a backup has: Ceph's users, its settings, and the OSDs' dm-crypt keys.

// recordOf returns the OSD that a Deployment runs. Without a record, it is the zero value, whose UUID matches no disk.
func recordOf(d *appsv1.Deployment) wire.OSD {
	record, _ := recovery.RecordedOSD(d)
	return record
}

// keyInMons reports whether an OSD is encrypted with a key from the mons' config-key store. An OSD on a PVC has its key elsewhere.
func keyInMons(d *appsv1.Deployment) bool {
	return d.Labels["encrypted"] == "true" && d.Labels[names.PVCLabel] == ""
}

// luksKey returns an OSD's dm-crypt key from the backup, or "".
func (r *Repair) luksKey(d *appsv1.Deployment) string {
	if r.Backup == nil || !keyInMons(d) {
		return ""
	}
	return strings.TrimSpace(string(r.Backup.ConfigKeys["dm-crypt/osd/"+recordOf(d).UUID+"/luks"]))
}

// backupUsers returns the backup's keyring by entity. The admin, the mons and the OSDs are left out: the store
// has those that still exist, and the key of a removed OSD would keep a new one from getting its ID.
func (r *Repair) backupUsers() map[string]string {
	users := map[string]string{}
	if r.Backup == nil {
		return users
	}

	name := ""
	for line := range strings.Lines(r.Backup.Auth) {
		if strings.HasPrefix(line, "[") {
			name = strings.Trim(line, "[]\n")
		}
		leftOut := name == "mon." || name == r.identity.User || strings.HasPrefix(name, "osd.")
		if name != "" && !leftOut {
			users[name] += line
		}
	}
	return users
}

// restoreBackup gives the rebuilt mon the backup's users and config-key store, which includes the settings.
func (r *Repair) restoreBackup(ctx context.Context) error {
	if err := r.restoreUsers(ctx); err != nil {
		return err
	}

	// The operator's records of filesystems are left out. An old record may say that a filesystem is being deleted, and a new
	// filesystem may have got that name since.
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Backup.ConfigKeys)), func(key string) bool { return strings.HasPrefix(key, "castellan/filesystems/") })

	// Some values may be larger than the default limit, and the setting that raises it is among them.
	const limit = "mon_config_key_max_entry_size"
	if err := config.Set("mon."+r.Mon, limit, "1G", false).Do(ctx, r.ceph); err != nil {
		return err
	}

	if err := cli.Each(keys, func(key string) error { return config.SetKey(key, r.Backup.ConfigKeys[key]).Do(ctx, r.ceph) }); err != nil {
		return err
	}

	r.Notes.Add("Users and settings are as of %s. Repeat any later changes that were made by hand, such as the removal of a user.",
		r.Backup.Created.UTC().Format(time.RFC3339))

	// Removing the raised limit also makes the mon load the restored settings: it reads them from the config-key store only when a
	// setting changes.
	return config.Remove("mon."+r.Mon, limit).Do(ctx, r.ceph)
}

// restoreUsers imports the backup's users. It never replaces a key that the rebuilt store has, because those are from Secrets and
// disks, and so at least as new as the backup's.
func (r *Repair) restoreUsers(ctx context.Context) error {
	live, err := auth.New(r.ceph).List(ctx)
	if err != nil {
		return err
	}

	// A user that the store has keeps its key, and gets only its caps from the backup.
	users := r.backupUsers()
	for _, entity := range live {
		if saved, ok := users[entity.Name]; ok {
			users[entity.Name] = auth.Entity{Name: entity.Name, Key: entity.Key}.Keyring().Reveal()
			for line := range strings.Lines(saved) {
				if strings.HasPrefix(strings.TrimSpace(line), "caps ") {
					users[entity.Name] += line
				}
			}
		}
	}

	// Ceph refuses the whole keyring if one user has no caps.
	maps.DeleteFunc(users, func(_, keyring string) bool { return !strings.Contains(keyring, "\tcaps ") })
	if len(users) == 0 {
		return nil
	}

	err = auth.Import(ceph.NewSecret(strings.Join(slices.Sorted(maps.Values(users)), ""))).Do(ctx, r.ceph)
	if !errors.Is(err, syscall.EINVAL) {
		return err
	}

	// Ceph has refused at least one user, so import them one by one.
	for _, name := range slices.Sorted(maps.Keys(users)) {
		err := auth.Import(ceph.NewSecret(users[name])).Do(ctx, r.ceph)
		if errors.Is(err, syscall.EINVAL) {
			r.Notes.Add("Ceph has refused the user %s of the backup: create it again.", name)
		} else if err != nil {
			return fmt.Errorf("restoring %s: %w", name, err)
		}
	}
	return nil
}

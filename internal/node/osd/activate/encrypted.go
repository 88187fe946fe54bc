package activate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// ErrKey means that the OSD's key, as stored by the mons, does not unlock a volume.
var ErrKey = errors.New("wrong dm-crypt key")

// exitWrongKey is cryptsetup's exit code for a wrong passphrase.
const exitWrongKey = 2

// openMappings opens the dm-crypt mappings and returns their paths. Existing mappings are reused without contacting a mon.
// lockbox is the cephx key of the OSD's lockbox user, the only use of which is to fetch the dm-crypt key from the mons.
func openMappings(ctx context.Context, node Mappings, runner Runner, req Request, pieces []piece, lockbox string) (map[device.Role]string, error) {
	paths := map[device.Role]string{}
	key := req.luksKey
	for _, part := range pieces {
		mappings, err := node.Open([]wire.LV{part.lv})
		if err != nil {
			return nil, err
		}
		if len(mappings) > 0 {
			paths[part.role] = "/dev/mapper/" + mappings[0].Name
			continue
		}

		// The key is fetched only once a mapping has to be opened.
		if key == "" {
			key, err = fetchKey(ctx, runner, req.Dir, req.UUID, lockbox)
			if err != nil {
				return nil, err
			}
		}

		args := []string{"--key-file", "-", "--allow-discards", "luksOpen", part.path, part.lv.UUID}
		if !part.rotational {
			args = append(args, "--perf-no_read_workqueue", "--perf-no_write_workqueue")
		}
		if _, err := runner.Feed(ctx, []byte(key), "cryptsetup", args...); err != nil {
			return nil, fmt.Errorf("opening %s with its key: %w", part.path, wrapKeyError(err))
		}

		// Success is judged by the mapping, not by the exit code of cryptsetup alone.
		mappings, err = node.Open([]wire.LV{part.lv})
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(mappings, func(m crypt.Mapping) bool { return m.Name == part.lv.UUID }) {
			return nil, fmt.Errorf("opening %s: cryptsetup succeeded, but there is no mapping", part.path)
		}
		paths[part.role] = "/dev/mapper/" + part.lv.UUID
	}
	return paths, nil
}

// WithKey is Run for an encrypted OSD while there are no mons. It returns the OSD's lockbox key, with which
// the OSD will fetch its dm-crypt key from the mons at its next start.
func WithKey(ctx context.Context, node Node, runner Runner, req Request, luksKey string) (lockbox string, _ error) {
	req.luksKey = luksKey
	if err := Run(ctx, node, runner, req); err != nil {
		return "", err
	}

	observed, err := node.Scan(ctx)
	if err != nil {
		return "", err
	}
	data, err := Find(observed, req)
	if err == nil {
		_, lockbox, err = readTags(ctx, runner, data)
	}
	return cmp.Or(req.Keys[cephconf.Lockbox(req.UUID)], lockbox), err
}

// Unlock opens an encrypted OSD's data volume with the key stored by the mons and returns the
// mapping's path. dir holds a temporary keyring. It returns ErrKey if the key is wrong.
func Unlock(ctx context.Context, node Mappings, runner Runner, dir string, data device.Found) (string, error) {
	_, lockbox, err := readTags(ctx, runner, data)
	if err != nil {
		return "", err
	}

	pieces := []piece{{role: device.RoleBlock, path: data.Path, lv: wire.LV{VG: data.VG, Name: data.LV, UUID: data.LVUUID}}}
	if err := activateLVs(ctx, runner, pieces); err != nil {
		return "", err
	}
	paths, err := openMappings(ctx, node, runner, Request{Dir: dir, UUID: data.UUID}, pieces, lockbox)
	return paths[device.RoleBlock], err
}

// VerifyKey checks that the OSD's key stored by the mons unlocks the volumes at paths, and returns
// ErrKey otherwise. It opens no mapping and ignores existing ones, which may use an older key that
// Ceph has discarded.
func VerifyKey(ctx context.Context, runner Runner, dir string, data device.Found, paths ...string) error {
	_, lockbox, err := readTags(ctx, runner, data)
	if err != nil {
		return err
	}
	key, err := fetchKey(ctx, runner, dir, data.UUID, lockbox)
	if err != nil {
		return err
	}

	for _, path := range paths {
		if _, err := runner.Feed(ctx, []byte(key), "cryptsetup", "--key-file", "-", "--test-passphrase", "luksOpen", path); err != nil {
			return fmt.Errorf("trying the key of %s: %w", path, wrapKeyError(err))
		}
	}
	return nil
}

// wrapKeyError adds ErrKey to cryptsetup's wrong-passphrase error.
func wrapKeyError(err error) error {
	if run.Exit(err) == exitWrongKey {
		return fmt.Errorf("%w: %w", ErrKey, err)
	}
	return err
}

// fetchKey gets an OSD's dm-crypt key from the mons. It authenticates as the lockbox user, which
// has no other caps. That user's key comes from the LV tags and is written temporarily to dir.
func fetchKey(ctx context.Context, runner Runner, dir, uuid, lockbox string) (string, error) {
	if lockbox == "" {
		return "", errors.New("the OSD is encrypted, and its data volume does not carry the key to its lockbox")
	}

	user := cephconf.Lockbox(uuid)
	keyring, err := os.CreateTemp(dir, "lockbox-")
	if err != nil {
		return "", fmt.Errorf("writing the key of %s: %w", user, err)
	}
	defer func() { _ = os.Remove(keyring.Name()) }()
	_, err = keyring.WriteString(cephconf.Keyring(user, lockbox))
	err = errors.Join(err, keyring.Close())
	if err != nil {
		return "", fmt.Errorf("writing the key of %s: %w", user, err)
	}

	out, err := runner.Run(ctx, "ceph", "--name", user, "--keyring", keyring.Name(), "--connect-timeout", "60", "config-key", "get", "dm-crypt/osd/"+uuid+"/luks")
	if err != nil {
		return "", fmt.Errorf("asking the mons for the key of OSD %s: %w", uuid, err)
	}
	key := strings.TrimSpace(string(out))
	if key == "" {
		return "", fmt.Errorf("asking the mons for the key of OSD %s: the answer is empty", uuid)
	}
	return key, nil
}

package rawosd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// Store describes an OSD to create.
type Store struct {
	// ID is the id of the destroyed OSD to recreate, or -1 for a new id.
	ID int
	// Key is the OSD's cephx key. Class is its device class, or "" to let Ceph detect it.
	UUID, Key, Class string
	// Devices has the data device, and optionally a DB and a WAL.
	Devices map[device.Role]device.Device
}

// MakeStore creates an OSD whose uuid and key the caller keeps. It needs no journal: `osd new` is
// idempotent for them, so it can be repeated after any interruption. The data device must not hold
// the finished OSD. A newly allocated id is released if creating the store fails.
func (m *Maker) MakeStore(ctx context.Context, store Store) error {
	// An interrupted attempt has left its labels, with which the devices would not pass as blank.
	for _, dev := range store.Devices {
		if osdLabel, err := m.readLabel(dev.Path); err == nil && osdLabel.UUID == store.UUID {
			if err := m.wipe(dev.Path, Attempt{UUID: store.UUID, Size: dev.Size}); err != nil {
				return fmt.Errorf("erasing the unfinished OSD on %s: %w", dev.Path, err)
			}
		}
	}

	err := m.create(ctx, store)
	if err == nil || store.ID != anyID {
		return err
	}

	osdLabel, readErr := m.readLabel(store.Devices[device.RoleBlock].Path)
	unreadable := readErr != nil && !errors.Is(readErr, label.ErrNone)
	if osdLabel.Ready || unreadable {
		return err // keep the id: the next attempt may find the OSD finished
	}

	undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	return errors.Join(err, m.unregister(undo, Attempt{UUID: store.UUID}))
}

// linkMetadata acquires the DB and WAL devices and links them into the OSD's directory.
func (m *Maker) linkMetadata(ctx context.Context, store Store, dir string) error {
	for role, dev := range store.Devices {
		if role == device.RoleBlock {
			continue
		}
		if err := m.acquire(ctx, dev); err != nil {
			return err
		}
		if err := os.Symlink(dev.Path, filepath.Join(dir, "block."+string(role))); err != nil {
			return fmt.Errorf("linking the %s device: %w", role, err)
		}
	}
	return nil
}

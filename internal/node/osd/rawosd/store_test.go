package rawosd

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// MakeStore releases a new id after a failure, and completes an interrupted attempt under the id that Ceph has for its uuid.
func TestMakeStoreCanBeRepeated(t *testing.T) {
	store := Store{ID: anyID, UUID: fsid, Key: key, Devices: map[device.Role]device.Device{device.RoleBlock: {Path: "/dev/sdb", Size: size}}}
	w := newWorld(t)
	maker := &Maker{Run: w, Root: w.root, FSID: fsid, UID: os.Getuid(), GID: os.Getgid()}

	// Without a CheckBlank, no device counts as blank.
	if err := maker.MakeStore(t.Context(), store); err == nil || len(w.osds) != 1 {
		t.Fatalf("after a failed blank check: %v, OSDs %v; want an error and no new id", err, w.osds)
	}

	maker.CheckBlank = func(_ context.Context, d device.Device) error {
		if _, err := maker.readLabel(d.Path); err == nil {
			return errors.New("it has a label")
		}
		return nil
	}
	w.osds[7] = store.UUID // an attempt that was killed during mkfs
	w.write("/dev/sdb", encodeLabel(store.UUID, nil), 0)
	err := maker.MakeStore(t.Context(), store)
	if l, _ := maker.readLabel("/dev/sdb"); err != nil || !l.Ready || l.ID != 7 || len(w.osds) != 2 {
		t.Errorf("got %v, label %+v, OSDs %v; want a finished osd.7 and no other new id", err, l, w.osds)
	}
}

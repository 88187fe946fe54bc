package rawosd

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

func TestMakeStoreCanBeRepeated(t *testing.T) {
	s := Store{ID: anyID, UUID: fsid, Key: key, Devices: map[device.Role]device.Device{device.RoleBlock: {Path: "/dev/sdb", Size: size}}}
	w := newWorld(t)
	m := &Maker{Run: w, Root: w.root, FSID: fsid, UID: os.Getuid(), GID: os.Getgid()}
	if err := m.MakeStore(t.Context(), s); err == nil || len(w.osds) != 1 {
		t.Fatalf("after a failed blank check: %v, OSDs %v", err, w.osds)
	}
	m.CheckBlank = func(_ context.Context, d device.Device) error {
		if _, err := m.readLabel(d.Path); err == nil {
			return errors.New("it has a label")
		}
		return nil
	}
	w.osds[7] = s.UUID // an attempt that was killed during mkfs
	w.write("/dev/sdb", encode(s.UUID, nil), 0)
	err := m.MakeStore(t.Context(), s)
	if l, _ := m.readLabel("/dev/sdb"); err != nil || !l.Ready || l.ID != 7 || len(w.osds) != 2 {
		t.Errorf("%v, label %+v, OSDs %v", err, l, w.osds)
	}
}

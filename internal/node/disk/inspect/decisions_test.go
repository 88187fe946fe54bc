package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// machine is a node whose device /dev/sdb is inspected.
type machine struct {
	decisiontest.Fault
	// Devices is the output of lsblk, and Blkid that of blkid.
	Devices []struct {
		Name     string              `json:"kname"`
		Path     string              `json:"path"`
		Type     string              `json:"type"`
		Size     int64               `json:"size"`
		FSType   string              `json:"fstype"`
		WWN      string              `json:"wwn"`
		Serial   string              `json:"serial"`
		Children []map[string]string `json:"children"`
	}
	Blkid string
	// Files are further files of the node, as for newRoot. Readable is the length of /dev/sdb, which ends with LastSector.
	Files      map[string]string
	Readable   int64
	LastSector string
}

func (m *machine) Run(_ context.Context, name string, _ ...string) ([]byte, error) {
	if err := m.Check(name); err != nil {
		return nil, err
	}
	if name == "blkid" {
		return []byte(m.Blkid), nil
	}
	return json.Marshal(map[string]any{"blockdevices": m.Devices})
}

func TestInventoryDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/inventory.txt", decisiontest.Table[machine]{
		Names: map[string]any{"10G": int64(sizeOfSDB), "gptHeader": gptSignature, "osd": string(bluestore()), "zeros": string(make([]byte, label.Size))},
		Decide: func(m *machine) string {
			dir := newRoot(t, nil, m.Files)
			f, err := os.OpenFile(filepath.Join(dir, "dev/sdb"), os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.WriteAt([]byte(m.LastSector), m.Readable-smallSector)
			if err := errors.Join(err, f.Truncate(m.Readable), f.Close()); err != nil {
				t.Fatal(err)
			}

			inventory, err := Node{Root: dir, Run: m}.Inventory(t.Context(), "/dev/sdb")
			if err != nil {
				return decisiontest.Wait(nil, err)
			}
			return fmt.Sprintf("%d objections | %s", len(inventory.Rejected), strings.Join(inventory.Rejected, "; "))
		},
	})
}

// These checks need a real block device: they notice an exclusive open, and a device number that has changed.
func TestBlockDeviceIsCheckedAgain(t *testing.T) {
	const size = 1 << 20
	loop := attachLoop(t, filepath.Join(newRoot(t, make([]byte, size), nil), "dev/sdb"))
	node := Node{Root: "/"}

	holder, err := os.OpenFile(loop, os.O_RDONLY|os.O_EXCL, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = holder.Close() }()

	if busy, err := node.isBusy(loop); !busy {
		t.Errorf("isBusy = false, %v, want true for a device that is open exclusively", err)
	}
	if err := node.CheckUnused(t.Context(), device.Device{Path: loop, Size: size}); !strings.Contains(fmt.Sprint(err), "already in use") {
		t.Errorf("CheckUnused = %v, want it to say that the device is in use", err)
	}

	info, err := holder.Stat()
	if err != nil {
		t.Fatal(err)
	}
	own, _ := BlockNumber(info)
	for number, same := range map[string]bool{own: true, "": true, "8:16": false} {
		if err := node.checkIdentity(holder, device.Device{Path: loop, MajMin: number}); (err == nil) != same {
			t.Errorf("device %s was chosen as %q: error = %v, want it accepted: %t", own, number, err, same)
		}
	}
}

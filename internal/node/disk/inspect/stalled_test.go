package inspect

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
)

func TestStalledDevices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := Node{Root: t.TempDir()}
		setCounters := func(name string, completed, inFlight int) {
			dir := filepath.Join(node.Root, "sys/class/block", name)
			stat := fmt.Appendf(nil, "%8d 0 0 0 7 0 0 0 %8d 0 0\n", completed, inFlight)
			if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "stat"), stat, 0o600)); err != nil {
				t.Error(err)
			}
		}
		devices := []device.Device{
			{Name: "dm-1", Parents: []string{"dm-0"}}, {Name: "dm-0", Parents: []string{"sda"}}, {Name: "sda", Serial: "S1"},
			{Name: "slow"}, {Name: "idle"}, {Name: "rbd0"},
		}

		// sda, slow and rbd0 have requests in flight. Only slow completes one, just before the timeout.
		for i := range devices {
			devices[i].HasNode = true
			setCounters(devices[i].Name, 1, map[string]int{"sda": 2, "slow": 2, "rbd0": 2}[devices[i].Name])
		}
		time.AfterFunc(readTimeout-time.Second-time.Millisecond, func() { setCounters("slow", 2, 2) })
		stalled := node.findStalled(t.Context(), devices)
		if !slices.Equal(stalled, []string{"sda", "dm-0", "dm-1"}) {
			t.Errorf("stalled = %q, want sda and the devices on it", stalled)
		}

		// The three devices are reported as one problem, which names the physical disk.
		result := Result{Devices: devices, Unreadable: map[string]error{}}
		result.addStalled(stalled)
		if !slices.Equal(result.Problems(), []string{"sda (serial S1): " + ErrStalled.Error()}) {
			t.Errorf("Problems = %q, want only sda with its serial", result.Problems())
		}

		// The devices in Node.Stalled are still reported after the disk has recovered.
		setCounters("sda", 2, 0)
		setCounters("slow", 2, 0)
		if later := (Node{Root: node.Root, Stalled: stalled}).findStalled(t.Context(), devices); !slices.Equal(later, stalled) {
			t.Errorf("LVM does not see %q, but only %q are reported", stalled, later)
		}

		// A scan that is limited to another disk does not wait for sda when that hangs again.
		setCounters("sda", 2, 2)
		begun := time.Now()
		node.Only = []string{"idle"}
		if len(node.findStalled(t.Context(), devices)) > 0 || time.Since(begun) > 0 {
			t.Error("an OSD's start waits for another OSD's disk")
		}
	})
}

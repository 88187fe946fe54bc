package pvc

import (
	"context"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

// A new volume that its provider encrypts reads as random data.
func TestNewVolumeWithRandomDataIsBlank(t *testing.T) {
	p := Preparer{
		Volumes: []Volume{{PVC: "data", Role: device.RoleBlock, Path: "/mnt/data"}},
		Inventory: func(context.Context, string) (device.Inventory, error) {
			return device.Inventory{Rejected: []string{device.HasUnknownData}}, nil
		},
	}
	if err := p.CheckBlank(t.Context(), device.Device{Name: "data", Path: "/mnt/data"}); err != nil {
		t.Errorf("CheckBlank = %v, want no error", err)
	}
}

package inspect

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

func randomBlock() []byte {
	block := make([]byte, label.Size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(block)
	return block
}

// A closed VeraCrypt or plain dm-crypt disk, and LUKS with a detached header, begin with random bytes in which blkid finds nothing.
func TestDiskWithUnknownDataIsNotBlank(t *testing.T) {
	disk := evidence{device: device.Device{Type: device.Disk, Size: 1 << 40}, head: randomBlock()}
	if evaluate(disk).Available {
		t.Error("a disk that begins with random data is as blank as one that begins with zeros")
	}
}

// wipefs erases only the magic bytes of a signature, and leaves the rest of its header.
func TestWipedDiskIsBlank(t *testing.T) {
	header := make([]byte, label.Size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(header[8:1024])

	for name, head := range map[string][]byte{
		"zeros":                       make([]byte, label.Size),
		"erased flash":                bytes.Repeat([]byte{0xff}, label.Size),
		"a header with salts and IDs": header,
	} {
		disk := evidence{device: device.Device{Type: device.Disk, Size: 1 << 40}, head: head}
		if got := evaluate(disk); !got.Available {
			t.Errorf("a disk that begins with %s is rejected with %v, want it to be blank", name, got.Rejected)
		}
	}
}

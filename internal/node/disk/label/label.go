// Package label reads the BlueStore label at the start of a device. The label identifies the OSD
// and cluster regardless of the device's kernel name.
//
// The package never writes to a device. The OSD key in the label is exposed only as the keyring
// file that WriteDir creates.
package label

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// Size is what must be read from the start of a device: BlueStore's label block
// (BDEV_LABEL_BLOCK_SIZE).
const Size = 4096

// Copies returns the offsets in bytes at which BlueStore keeps further copies of its label since
// Squid (BlueStore's bdev_label_positions), where the device reaches that far.
func Copies() []int64 { return []int64{1 << 30, 10 << 30, 100 << 30, 1000 << 30} }

// A label starts with two lines of text: magic and the OSD's uuid.
const (
	magic      = "bluestore block device\n"
	uuidLength = 36
	textLength = len(magic) + uuidLength + 1
)

// ErrNone means that there is no BlueStore label. It says nothing about what else may be on the
// device.
var ErrNone = errors.New("no BlueStore label")

// Label is a decoded BlueStore device label.
type Label struct {
	// UUID is the OSD's uuid, shared by its data, DB and WAL.
	UUID string
	// Size in bytes when the label was written: smaller than the device after
	// the device has grown.
	Size uint64
	// Made is when the OSD was created on the device.
	Made time.Time
	// Description is "main" for data, "bluefs db", "bluefs wal".
	Description string
	// FSID of the cluster and ID of the OSD; only data devices carry them. ID is
	// -1 where absent.
	FSID string
	ID   int
	// Ready is set once mkfs has finished.
	Ready bool
}

// Data reports whether the label belongs to an OSD's main device.
func (l Label) Data() bool { return l.Description == "main" }

// Outgrown reports whether a device of deviceSize bytes has grown since it got a label with labelSize, which is 0 without a label.
// BlueStore rounds the size in the label down to whole blocks, so a difference of less than one block is not growth.
func Outgrown(labelSize, deviceSize uint64) bool {
	return labelSize > 0 && deviceSize >= labelSize+Size
}

// Parse reads a label from the first Size bytes of a device.
func Parse(block []byte) (Label, error) {
	l, _, err := parse(block)
	return l, err
}

// parse also returns the label's metadata, which includes the OSD's key.
func parse(block []byte) (Label, map[string]string, error) {
	if len(block) < textLength || string(block[:len(magic)]) != magic {
		return Label{}, nil, ErrNone
	}

	parsed := Label{UUID: string(block[len(magic) : len(magic)+uuidLength]), ID: -1}

	// The text is followed by a structure in Ceph's encoding. Its header gives its length, and nothing beyond that is read.
	r := reader{b: block[textLength:]}
	r.take(2) // the version of the structure, and the oldest version that can read it
	size := r.u32()
	r.b = r.b[:min(int(size), len(r.b))]

	r.take(16) // the uuid again, as bytes
	parsed.Size = r.u64()
	sec := r.u32()
	nsec := r.u32()
	parsed.Made = time.Unix(int64(sec), int64(nsec)).UTC()
	parsed.Description = r.str()

	meta := map[string]string{}
	for n := r.u32(); n > 0 && r.err == nil; n-- {
		key := r.str()
		meta[key] = r.str()
	}
	if r.err != nil {
		return Label{}, nil, fmt.Errorf("reading the BlueStore label: %w", r.err)
	}

	parsed.FSID = meta["ceph_fsid"]
	parsed.Ready = strings.TrimSpace(meta["ready"]) == "ready"
	if who, ok := meta["whoami"]; ok {
		id, err := strconv.Atoi(strings.TrimSpace(who))
		if err != nil || id < 0 {
			return Label{}, nil, fmt.Errorf("reading the BlueStore label: whoami is %q", who)
		}
		parsed.ID = id
	}
	return parsed, meta, nil
}

// The layout of a LUKS2 header (LUKS2 On-Disk Format, 2.1), with offsets and sizes in bytes. ceph-volume's raw mode stores
// the OSD uuid in the "subsystem" field, after luksOwnerPrefix.
const (
	luksMagic           = "LUKS\xba\xbe"
	luksVersionOffset   = 6 // two bytes, big endian
	luksSubsystemOffset = 208
	luksSubsystemSize   = 48
	luksOwnerPrefix     = "osd_fsid="
)

// Owner returns the uuid of the OSD that owns a device, or "" if none is named. block is the first Size bytes of the
// device, with a BlueStore label or the LUKS2 header of an encrypted raw OSD. An encrypted LVM OSD is not recognized,
// because only its LV tags name it. A corrupt label is an error.
func Owner(block []byte) (string, error) {
	if len(block) >= luksSubsystemOffset+luksSubsystemSize && string(block[:len(luksMagic)]) == luksMagic {
		if binary.BigEndian.Uint16(block[luksVersionOffset:]) != 2 {
			return "", nil
		}
		field, _, _ := strings.Cut(string(block[luksSubsystemOffset:luksSubsystemOffset+luksSubsystemSize]), "\x00")
		owner, named := strings.CutPrefix(field, luksOwnerPrefix)
		if !named {
			return "", nil
		}
		return owner, nil
	}

	osdLabel, err := Parse(block)
	if errors.Is(err, ErrNone) {
		return "", nil
	}
	return osdLabel.UUID, err
}

// Read reads the label of an open device.
func Read(dev io.ReaderAt) (Label, error) {
	block, err := readHead(dev)
	if err != nil {
		return Label{}, err
	}
	return Parse(block)
}

// readHead returns the first Size bytes of a device, or fewer if the device is shorter.
func readHead(dev io.ReaderAt) ([]byte, error) {
	block := make([]byte, Size)
	n, err := dev.ReadAt(block, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the first %d bytes: %w", Size, err)
	}
	return block[:n], nil
}

// reader decodes Ceph's encoding: little endian, with length-prefixed strings. b is the unread input. After a read past
// its end, err is set and every read returns zeros.
type reader struct {
	b   []byte
	err error
}

func (r *reader) take(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.err = io.ErrUnexpectedEOF
		r.b = nil
		return make([]byte, 8) // enough for the longest number
	}

	p := r.b[:n]
	r.b = r.b[n:]
	return p
}

func (r *reader) u32() uint32 { return binary.LittleEndian.Uint32(r.take(4)) }

func (r *reader) u64() uint64 { return binary.LittleEndian.Uint64(r.take(8)) }

func (r *reader) str() string { return string(r.take(int(r.u32()))) }

package images

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Mirroring modes and peer directions, as rbd names them.
const (
	ModeDisabled = "disabled"
	ModeImage    = "image"
	ModePool     = "pool"
	ModeInitOnly = "init-only"

	ReceiveOnly = "rx-only"
	SendOnly    = "tx-only"
	BothWays    = "rx-tx"
)

// MirroringRecord is the object in a mirrored pool in which the operator records what it manages.
const MirroringRecord = "castellan_mirroring"

// Mirroring is the mirroring configuration and state of a location.
type Mirroring struct {
	Mode string
	// RemoteNamespace is the location's counterpart at the peer.
	RemoteNamespace string
	// Peers are set only for the default namespace, and serve the whole pool.
	Peers  []Peer
	Images []MirroredImage
}

// MirrorsImages reports whether the location's own images can be mirrored.
func (m Mirroring) MirrorsImages() bool { return m.Mode == ModeImage || m.Mode == ModePool }

// Source returns the peer that the local daemons copy from, or nil. Ceph supports only one.
func (m Mirroring) Source() *Peer {
	if i := slices.IndexFunc(m.Peers, func(p Peer) bool { return p.Direction != SendOnly }); i >= 0 {
		return &m.Peers[i]
	}
	return nil
}

// Peer is a pool's entry for another cluster. MirrorUUID is empty until its daemon has connected.
type Peer struct{ UUID, Direction, SiteName, MirrorUUID, ClientName string }

// MirroredImage is an image that is registered for mirroring.
type MirroredImage struct {
	// GlobalID is the same in both clusters.
	ID, GlobalID string
	// Enabled is false while mirroring is being enabled or disabled.
	Enabled bool
	// BySnapshots is false for journal-based mirroring.
	BySnapshots bool
	// Reports are keyed by Peer.MirrorUUID, or "" for the local daemon.
	Reports map[string]Report
}

// Report is what an rbd-mirror daemon last wrote about an image.
type Report struct {
	State       ReplayState
	Description string
	Time        time.Time
}

// ReplayState is cls::rbd::MirrorImageStatusState. If two sites report different states, Ceph counts the lower value.
type ReplayState uint8

// The states, in Ceph's order.
const (
	Unknown ReplayState = iota
	Failed
	Syncing
	StartingReplay
	Replaying
	StoppingReplay
	Stopped
)

// Mirroring reads a location's mirroring. It is disabled if the location does not exist.
func (r Reader) Mirroring(ctx context.Context, at Location) (Mirroring, error) {
	result := Mirroring{Mode: ModeDisabled, RemoteNamespace: at.Namespace}
	omap, err := r.optionalOmap(ctx, at, mirroring)
	if err != nil {
		return result, err
	}

	reports := map[string]map[string]Report{}
	// The keys of images sort before the keys of their reports. reports has each image's Reports by global ID, so
	// that a later key can add to them.
	for _, key := range slices.Sorted(maps.Keys(omap)) {
		dec := &decoder{rest: omap[key]}
		_, subject, isReport := strings.Cut(key, "status_global_")
		switch {
		case key == "mirror_mode":
			result.Mode = dec.enum(ModeDisabled, ModeImage, ModePool, ModeInitOnly)
		case key == "remote_namespace":
			result.RemoteNamespace = dec.text()
		case strings.HasPrefix(key, "mirror_peer_"):
			result.Peers = append(result.Peers, dec.peer())
		case strings.HasPrefix(key, keyImage) && !strings.HasPrefix(key, "image_map_"):
			image := dec.image(strings.TrimPrefix(key, keyImage))
			result.Images = append(result.Images, image)
			reports[image.GlobalID] = image.Reports
		case isReport:
			if id, site, _ := strings.Cut(subject, "_"); reports[id] != nil {
				reports[id][site] = dec.report()
			}
		}

		if dec.failed {
			return result, fmt.Errorf("reading key %s of %s of %s: %w", key, mirroring, at, errFormat)
		}
	}
	return result, nil
}

// Orphans returns the non-primary images of a location that are missing from the matching location in peer.
// An rbd-mirror daemon that copies from peer assumes that they were deleted there, and deletes the local copies.
func (r Reader) Orphans(ctx context.Context, at Location, peer Reader) (orphans []string, err error) {
	own, err := r.Mirroring(ctx, at)
	if err != nil {
		return nil, err
	}
	if len(own.Images) == 0 {
		return nil, nil
	}

	other, err := peer.Mirroring(ctx, Location{Pool: at.Pool, Namespace: own.RemoteNamespace})
	if err != nil {
		return nil, err
	}
	atPeer := map[string]bool{}
	for _, image := range other.Images {
		atPeer[image.GlobalID] = true
	}

	names, err := r.Names(ctx, at)
	if err != nil {
		return nil, err
	}

	for _, image := range own.Images {
		if atPeer[image.GlobalID] {
			continue
		}
		isCopy, err := r.NonPrimary(ctx, at, image.ID)
		if err != nil {
			return nil, err
		}
		if isCopy {
			orphans = append(orphans, Image{Location: at, Name: names[image.ID]}.String())
		}
	}
	return orphans, nil
}

// NonPrimary reports whether a mirrored image is a copy. A snapshot-mirrored copy has the feature
// non-primary. A journaled image is a copy if the last tag of its journal has a remote owner, or is unreadable.
func (r Reader) NonPrimary(ctx context.Context, at Location, id string) (bool, error) {
	const featureJournaling, featureNonPrimary = 1 << 6, 1 << 10 // RBD_FEATURE_*
	header, err := r.optionalOmap(ctx, at, "rbd_header."+id)
	if err != nil {
		return false, err
	}

	features := (&decoder{rest: header["features"]}).number()
	if features&featureNonPrimary != 0 {
		return true, nil
	}
	if features&featureJournaling == 0 {
		return false, nil
	}

	journal, err := r.optionalOmap(ctx, at, "journal."+id)
	if err != nil {
		return false, err
	}
	var last string
	for key := range journal {
		if strings.HasPrefix(key, "tag_") {
			last = max(last, key)
		}
	}

	dec := &decoder{rest: journal[last]} // cls::journal::Tag
	dec.header()
	dec.take(8 + 8 + 4) // its ID, its class and the length of librbd::journal::TagData
	owner := dec.text()
	return owner != "" || dec.failed, nil
}

// decoder reads Ceph's encoding. After a failure it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

// take consumes n bytes. After a failure it returns up to 8 zeros, so that callers can index a fixed-size field without a check.
func (d *decoder) take(n uint32) []byte {
	d.failed = d.failed || uint64(n) > uint64(len(d.rest))
	if d.failed {
		return make([]byte, min(n, 8))
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) number() uint32 { return binary.LittleEndian.Uint32(d.take(4)) }

func (d *decoder) text() string { return string(d.take(d.number())) }

// enum reads one byte and returns the name at that index.
func (d *decoder) enum(names ...string) string {
	i := int(d.take(1)[0])
	d.failed = d.failed || i >= len(names)
	if d.failed {
		return ""
	}
	return names[i]
}

// header reads the start of a structure. Later versions only append fields.
func (d *decoder) header() (version byte, length uint32) {
	// The structure's own version comes first, and then the oldest version that can decode it.
	versions := d.take(2)
	d.failed = d.failed || versions[1] > 2
	return versions[0], d.number()
}

// peer reads cls::rbd::MirrorPeer.
func (d *decoder) peer() Peer {
	version, _ := d.header()
	p := Peer{UUID: d.text(), SiteName: d.text(), ClientName: d.text(), Direction: ReceiveOnly}
	if version >= 2 {
		d.take(8) // an unused pool ID
		p.Direction = d.enum(ReceiveOnly, SendOnly, BothWays)
		p.MirrorUUID = d.text()
	}
	return p
}

// image reads cls::rbd::MirrorImage.
func (d *decoder) image(id string) MirroredImage {
	version, _ := d.header()
	image := MirroredImage{ID: id, GlobalID: d.text(), Enabled: d.take(1)[0] == mirrorIsEnabled, Reports: map[string]Report{}}
	image.BySnapshots = version >= 2 && d.take(1)[0] == 1
	return image
}

// report reads cls::rbd::MirrorImageSiteStatusOnDisk: the daemon's address, then the status.
func (d *decoder) report() Report {
	_, length := d.header()
	d.take(length)
	if version, _ := d.header(); version >= 2 {
		d.text() // the mirror UUID, which the key has too
	}
	return Report{State: ReplayState(d.take(1)[0]), Description: d.text(), Time: time.Unix(int64(d.number()), 0).UTC()}
}

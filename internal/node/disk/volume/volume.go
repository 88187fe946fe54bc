// Package volume parses lvs and vgs output, and derives names for the volumes that a replacement
// creates.
//
// It runs no commands and keeps no secrets: the lockbox key is removed from LV tags.
package volume

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// LVsArgs returns the arguments of lvs that ParseLVs needs.
func LVsArgs() []string {
	return []string{"--reportformat", "json", "--units", "b", "--nosuffix", "--options", "vg_name,lv_name,lv_uuid,lv_size,lv_tags,lv_path,devices"}
}

// VGsArgs returns the arguments of vgs that ParseVGs needs.
func VGsArgs() []string {
	return []string{"--reportformat", "json", "--units", "b", "--nosuffix", "--options", "vg_name,vg_uuid,vg_free,vg_size,vg_extent_size,pv_name"}
}

// secretTag holds the lockbox key of an encrypted OSD: the cephx key with which it fetches its dm-crypt key from the mons.
const secretTag = "ceph.cephx_lockbox_secret"

// RemadeTag marks a DB or WAL volume that a replacement has recreated, so that its LV uuid is not the recorded
// one. The value is the uuid of the OSD being replaced.
const RemadeTag = "castellan.replaces"

// LV is a logical volume.
type LV struct {
	VG, Name, UUID string
	// Path is its device node, /dev/<vg>/<lv>.
	Path string
	// Size in bytes.
	Size uint64
	// Tags maps each tag's name to its value, which is empty for a tag without "=". The lockbox key is left out.
	Tags map[string]string
	// Devices are the disks below it.
	Devices []string
}

// Named converts the volume to a wire.LV.
func (l LV) Named() wire.LV { return wire.LV{VG: l.VG, Name: l.Name, UUID: l.UUID, Size: l.Size} }

// Full returns "vg/lv".
func (l LV) Full() string { return l.VG + "/" + l.Name }

// OSDUUID returns the OSD that the volume is part of, "" for none.
func (l LV) OSDUUID() string { return l.Tags["ceph.osd_fsid"] }

// Cluster returns the fsid in the volume's tags. It is empty unless ceph-volume has tagged the volume.
func (l LV) Cluster() string { return l.Tags["ceph.cluster_fsid"] }

// OfOtherCluster reports whether the volume is tagged for another cluster than fsid.
func (l LV) OfOtherCluster(fsid string) bool { return l.Cluster() != "" && l.Cluster() != fsid }

// Tagged reports whether ceph-volume or a replacement has tagged the volume.
func (l LV) Tagged() bool {
	for tag := range l.Tags {
		if strings.HasPrefix(tag, "ceph.") || tag == RemadeTag {
			return true
		}
	}
	return false
}

// OSD returns the OSD's id, -1 for none.
func (l LV) OSD() int {
	if id, err := strconv.Atoi(l.Tags["ceph.osd_id"]); err == nil {
		return id
	}
	return -1
}

// TagText returns the sorted tags as one string, for comparison.
func (l LV) TagText() string {
	var tags []string
	for k, v := range l.Tags {
		tags = append(tags, k+"="+v)
	}
	slices.Sort(tags)
	return strings.Join(tags, ",")
}

// Found returns the OSD volumes of all clusters, according to their ceph-volume tags. LVs without
// an OSD id, uuid and role are skipped. While a replaced disk is still attached, one id can appear
// with two uuids.
func Found(lvs []LV) []device.Found {
	var found []device.Found
	for _, lv := range lvs {
		role := device.Role(lv.Tags["ceph.type"])
		knownRole := role == device.RoleBlock || role == device.RoleDB || role == device.RoleWAL
		if lv.OSD() < 0 || lv.OSDUUID() == "" || !knownRole {
			continue
		}

		var partitions map[device.Role]string
		if role == device.RoleBlock {
			partitions = metadataPartitions(lv.Tags)
		}
		class := lv.Tags["ceph.crush_device_class"]
		if class == "None" {
			class = "" // as ceph-volume wrote it until 2022
		}

		found = append(found, device.Found{
			ID: lv.OSD(), UUID: lv.OSDUUID(), FSID: lv.Cluster(), Role: role,
			Path: lv.Path, Mode: "lvm", Encrypted: lv.Tags["ceph.encrypted"] == "1", DeviceClass: class,
			VG: lv.VG, LV: lv.Name, LVUUID: lv.UUID, LVSize: lv.Size, Devices: slices.Sorted(slices.Values(lv.Devices)),
			Partitions: partitions,
		})
	}

	slices.SortFunc(found, func(a, b device.Found) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), strings.Compare(a.UUID, b.UUID), strings.Compare(string(a.Role), string(b.Role)), strings.Compare(a.Path, b.Path))
	})
	return found
}

// metadataPartitions returns the PARTUUIDs of an OSD's DB and WAL, from the tags of its data volume. The same tags hold an
// LV's uuid if the DB or WAL is an LV. Such a uuid has seven groups, and is skipped.
func metadataPartitions(tags map[string]string) map[device.Role]string {
	var partitions map[device.Role]string
	for _, role := range []device.Role{device.RoleDB, device.RoleWAL} {
		uuid := tags["ceph."+string(role)+"_uuid"]
		isLVUUID := strings.Count(uuid, "-") == 6
		if uuid == "" || isLVUUID {
			continue
		}

		if partitions == nil {
			partitions = map[device.Role]string{}
		}
		partitions[role] = uuid
	}
	return partitions
}

// VG is a volume group.
type VG struct {
	Name, UUID         string
	Size, Free, Extent uint64 // bytes
	// PVs are the disks of the group. A missing disk is listed as "[unknown]".
	PVs []string
}

// IsOnlyOn reports whether disk is the only disk of the group.
func (g VG) IsOnlyOn(disk device.Device) bool { return len(g.PVs) == 1 && disk.Matches(g.PVs[0]) }

// ParseLVs parses the output of lvs with LVsArgs. The rows of an LV with several segments are merged.
func ParseLVs(out []byte) ([]LV, error) {
	rows, err := reportRows(out, "lv")
	if err != nil {
		return nil, fmt.Errorf("reading lvs: %w", err)
	}

	var lvs []LV
	for _, row := range rows {
		lv := LV{VG: row["vg_name"], Name: row["lv_name"], UUID: row["lv_uuid"], Path: row["lv_path"]}
		lv.Tags, _ = ParseTags(row["lv_tags"]) // the key is dropped
		lv.Path = cmp.Or(lv.Path, "/dev/"+lv.Full())

		lv.Size, err = parseBytes(row["lv_size"])
		if err != nil {
			return nil, fmt.Errorf("reading lvs: the size of %s: %w", lv.Full(), err)
		}

		i := slices.IndexFunc(lvs, func(o LV) bool { return o.VG == lv.VG && o.Name == lv.Name })
		if i < 0 {
			i = len(lvs)
			lvs = append(lvs, lv)
		}

		// lvs follows each disk with the first extent of the segment, as in /dev/sdb(0).
		for disk := range strings.SplitSeq(row["devices"], ",") {
			disk, _, _ = strings.Cut(disk, "(")
			if disk != "" && !slices.Contains(lvs[i].Devices, disk) {
				lvs[i].Devices = append(lvs[i].Devices, disk)
			}
		}
	}

	return lvs, nil
}

// reportRows returns the rows of one table, "lv" or "vg", in LVM's JSON output.
func reportRows(out []byte, table string) (rows []map[string]string, _ error) {
	var doc struct {
		Report []map[string][]map[string]string `json:"report"`
	}
	if err := json.Unmarshal(out, &doc); err != nil {
		return nil, err
	}

	for _, report := range doc.Report {
		rows = append(rows, report[table]...)
	}
	return rows, nil
}

// ParseTags parses an LV's tags. The lockbox key is returned separately, so that the tags are safe
// to compare and report.
func ParseTags(text string) (tags map[string]string, lockbox string) {
	tags = map[string]string{}
	for tag := range strings.SplitSeq(strings.TrimSpace(text), ",") {
		key, value, _ := strings.Cut(tag, "=")
		switch key {
		case "":
			continue
		case secretTag:
			lockbox = value
		default:
			tags[key] = value
		}
	}
	return tags, lockbox
}

func parseBytes(s string) (uint64, error) {
	return strconv.ParseUint(strings.TrimSuffix(s, "B"), 10, 64)
}

// ParseVGs parses the output of vgs with VGsArgs. That has one row for each PV, and the rows of a group are merged.
func ParseVGs(out []byte) ([]VG, error) {
	rows, err := reportRows(out, "vg")
	if err != nil {
		return nil, fmt.Errorf("reading vgs: %w", err)
	}

	var vgs []VG
	for _, row := range rows {
		i := slices.IndexFunc(vgs, func(vg VG) bool { return vg.UUID == row["vg_uuid"] })
		if i < 0 {
			vg := VG{Name: row["vg_name"], UUID: row["vg_uuid"]}
			for key, into := range map[string]*uint64{"vg_size": &vg.Size, "vg_free": &vg.Free, "vg_extent_size": &vg.Extent} {
				n, err := parseBytes(row[key])
				if err != nil {
					return nil, fmt.Errorf("reading vgs: %s of %s: %w", key, vg.Name, err)
				}
				*into = n
			}
			i = len(vgs)
			vgs = append(vgs, vg)
		}
		vgs[i].PVs = append(vgs[i].PVs, row["pv_name"])
	}

	return vgs, nil
}

// FindLV returns the volume with a name, or nil.
func FindLV(lvs []LV, vg, name string) *LV {
	for i := range lvs {
		if lvs[i].VG == vg && lvs[i].Name == name {
			return &lvs[i]
		}
	}
	return nil
}

// FindVG returns the volume group with a name, or nil.
func FindVG(vgs []VG, name string) *VG {
	for i := range vgs {
		if vgs[i].Name == name {
			return &vgs[i]
		}
	}
	return nil
}

// Named derives a deterministic uuid from words. Replacements use it to recognize their own
// volumes after a crash.
func Named(words ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(words, "\x00")))

	// The version and variant bits make it a custom uuid of version 8 (RFC 9562).
	sum[6] = sum[6]&0x0f | 0x80
	sum[8] = sum[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

// BlockName returns the name of the data volume that replaces the one of a destroyed OSD.
func BlockName(fsid, oldUUID string) string { return "osd-block-" + Named("block", fsid, oldUUID) }

// AttemptUUID returns the uuid for one attempt to create a raw OSD in place of the destroyed OSD oldUUID.
//
// The first half is random, since each attempt is a new OSD. The second half is a hash of the first half, fsid and
// oldUUID. By that hash, IsAttempt tells what a crashed attempt has left on a disk from an OSD that may hold data.
func AttemptUUID(random [8]byte, fsid, oldUUID string) string {
	random[6] = random[6]&0x0f | 0x80 // version 8, as in Named
	head := fmt.Sprintf("%x-%x-%x", random[:4], random[4:6], random[6:])
	return head + Named("attempt", head, fsid, oldUUID)[len(head):]
}

// IsAttempt reports whether a uuid was made by AttemptUUID for this destroyed OSD.
func IsAttempt(uuid, fsid, oldUUID string) bool {
	const head = len("01234567-0123-0123")
	if fsid == "" || oldUUID == "" || len(uuid) != len("01234567-0123-0123-0123-0123456789ab") {
		return false
	}
	return uuid[head:] == Named("attempt", uuid[:head], fsid, oldUUID)[head:]
}

// Mangled returns device mapper's name of a volume: vg and lv joined by a dash, with the dashes within them doubled.
func Mangled(vg, lv string) string { return mangle(vg) + "-" + mangle(lv) }

func mangle(s string) string { return strings.ReplaceAll(s, "-", "--") }

// MangledIs reports whether a device-mapper name refers to the volume lv, in any group.
func MangledIs(dm, lv string) bool { return strings.HasSuffix(dm, "-"+mangle(lv)) }

// LockboxScript returns an lvm script that replaces the lockbox key old with key in the tags of a volume ("vg/lv"). Unlike
// arguments, a script does not show the keys in the process list.
//
// A script's lines are limited to 255 bytes, so it takes two commands. The old key is removed first, so that an
// interruption never leaves two keys.
func LockboxScript(lv, old, key string) []byte {
	return fmt.Appendf(nil, "#!lvm\nlvchange --deltag %[1]s=%[3]s %[4]s\nlvchange --addtag %[1]s=%[2]s %[4]s\n", secretTag, key, old, lv)
}

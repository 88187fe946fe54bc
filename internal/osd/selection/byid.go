package selection

import (
	"fmt"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// FieldsWithID returns the fields of spec.storage that name a disk by a link in /dev/disk/by-id. Such a link belongs to that
// one disk, so the field will not match its replacement. host is the kubernetes.io/hostname label of the disk's node.
func (r *Resolver) FieldsWithID(host string, disk wire.Part) []string {
	storage := r.cluster.Storage
	fields := fieldsWithID(storageField, storage.Config, storage.Devices, disk)
	if i := r.entryOf(r.nodeOf(host)); i >= 0 {
		node := storage.Nodes[i]
		fields = append(fields, fieldsWithID(fmt.Sprintf("%s.nodes[%d]", storageField, i), node.Config, node.Devices, disk)...)
	}
	return fields
}

func fieldsWithID(parent string, config map[string]string, devices []cephv1.Device, disk wire.Part) []string {
	var fields []string
	add := func(field, ref string) {
		if isIDOf(ref, disk) {
			fields = append(fields, parent+"."+field)
		}
	}

	add("config.metadataDevice", config["metadataDevice"])
	for i, entry := range devices {
		add(fmt.Sprintf("devices[%d].name", i), entry.Name)
		add(fmt.Sprintf("devices[%d].fullpath", i), entry.FullPath)
		add(fmt.Sprintf("devices[%d].config.metadataDevice", i), entry.Config["metadataDevice"])
	}
	return fields
}

// isIDOf reports whether ref is a by-id link of the disk. The record of a DB or WAL device does not list all links, so a link
// also matches if it ends with the disk's serial number or WWN.
func isIDOf(ref string, disk wire.Part) bool {
	if !strings.HasPrefix(ref, "/dev/disk/by-id/") {
		return false
	}
	hasSerial := disk.Serial != "" && strings.HasSuffix(ref, "_"+disk.Serial)
	hasWWN := disk.WWN != "" && strings.HasSuffix(ref, strings.TrimPrefix(disk.WWN, "0x"))
	return ref == disk.ByID || slices.Contains(disk.Links, ref) || hasSerial || hasWWN
}

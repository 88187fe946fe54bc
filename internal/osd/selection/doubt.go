package selection

import (
	"fmt"
	"regexp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/validate"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// encryptionKey matches a key that begins like "encrypt", also with the usual slips of the hand.
var encryptionKey = regexp.MustCompile(`(?i)en?c(ry|ri|rp|yr)|crypt`)

// doubtAbout returns wire.Selection.Doubt: the mistake in spec.storage that Rook ignores, although a disk would be
// formatted against the user's evident intent. It is empty if there is none.
func doubtAbout(storage *cephv1.StorageScopeSpec) string {
	if storage.UseAllNodes && len(storage.Nodes) > 0 {
		return "spec.storage.useAllNodes overrides spec.storage.nodes, with its disks and settings; set useAllNodes to false to use that list. " +
			"Remove the list only if the selected disks of every node may be formatted"
	}

	configs := configsOf(storage.Config, storage.Devices)
	for _, node := range storage.Nodes {
		configs = append(configs, configsOf(node.Config, node.Devices)...)
	}
	for _, config := range configs {
		for _, key := range validate.Keys(config) {
			looksLikeEncryption := encryptionKey.MatchString(key) && key != storageconfig.EncryptedDevice
			if looksLikeEncryption && config[key] != "false" {
				return fmt.Sprintf("the key %.40q of a config in spec.storage has no effect, so OSDs would not be encrypted; "+
					"write %s, or remove the key", key, storageconfig.EncryptedDevice)
			}
		}
	}
	return ""
}

func configsOf(own map[string]string, devices []cephv1.Device) []map[string]string {
	configs := []map[string]string{own}
	for _, device := range devices {
		configs = append(configs, device.Config)
	}
	return configs
}

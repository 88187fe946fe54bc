package former

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
)

// ceph-csi finds its clusters in a config.json, which is a list with one record for each clusterID. Rook's plugins read
// that file from PluginConfigMap, and Drivers read it from the ConfigMap ceph-csi-config. This file keeps the two equal
// during a takeover.

const (
	// PluginConfigMap holds the config.json of Rook's plugins. It is never deleted, so that a rollback finds it.
	PluginConfigMap = "rook-ceph-csi-config"
	pluginConfigKey = "csi-cluster-config-json"
	// takenOver is stored in PluginConfigMap under the name of a plugin. It says that the plugin's records are in
	// ceph-csi-config, and that a Driver may take over its CSIDriver object. hack/prepare-rollback reads it too.
	takenOver = "taken over by a Driver"
)

// Records returns text, the Drivers' config.json, with the records of Rook's config.json merged in. While a plugin exists,
// Rook's record wins for each clusterID, except for those in profileIDs, whose records come from ClientProfiles.
func (ps Plugins) Records(text string, profileIDs []string) (string, error) {
	if len(ps.List) == 0 {
		return text, nil
	}

	file, err := clusterconfig.Parse(text)
	if err != nil {
		return "", err
	}
	rookFile, err := clusterconfig.Parse(ps.config.Data[pluginConfigKey])
	if err != nil {
		return "", fmt.Errorf("in ConfigMap %s: %w", PluginConfigMap, err)
	}

	for _, id := range rookFile.IDs() {
		if !slices.Contains(profileIDs, id) {
			file.SetRaw(rookFile.Raw(id))
		}
	}
	return file.String(), nil
}

// FollowMons returns text, a config.json, with current mon addresses in the records that were imported from Rook, which
// used to keep them up to date. Such a record is not in profileIDs, the clusterIDs of ClientProfiles, and its field
// "namespace" names a CephCluster's namespace, which is also the name of that cluster's CephConnection.
func FollowMons(text string, profileIDs []string, connections []csiv1.CephConnection) (string, error) {
	file, err := clusterconfig.Parse(text)
	if err != nil {
		return "", err
	}

	monitors := map[string][]string{}
	for _, c := range connections {
		monitors[c.Name] = c.Spec.Monitors
	}

	for _, id := range file.IDs() {
		if slices.Contains(profileIDs, id) {
			continue
		}

		var record map[string]any
		if err := json.Unmarshal(file.Raw(id), &record); err != nil {
			return "", fmt.Errorf("reading the record of cluster %q: %w", id, err)
		}
		namespace, _ := record["namespace"].(string)
		if len(monitors[namespace]) == 0 {
			continue
		}

		record["monitors"] = monitors[namespace]
		raw, _ := json.Marshal(record) // it was decoded from JSON
		file.SetRaw(raw)
	}
	return file.String(), nil
}

// Publish returns the action that writes text to Rook's config.json, or none if nothing would change. imported says that
// the Drivers' config.json is already equal to text. Publish then also marks each plugin as takenOver.
func (ps Plugins) Publish(text string, imported bool) []kit.Action {
	if len(ps.List) == 0 {
		return nil
	}

	data := map[string]string{}
	maps.Copy(data, ps.config.Data)
	data[pluginConfigKey] = text
	if imported {
		for _, p := range ps.List {
			data[p.Name] = takenOver
		}
	}

	if maps.Equal(data, ps.config.Data) {
		return nil
	}
	return []kit.Action{kit.Edit("", ps.config, func(cm *corev1.ConfigMap) { cm.Data = data })}
}

// imported reports whether Publish has marked a driver's plugin as takenOver.
func (ps Plugins) imported(driver string) bool {
	return ps.config != nil && ps.config.Data[driver] == takenOver
}

// EditedRecord reports whether someone has added a RADOS namespace or subvolume group by hand to Rook's record for the
// CephCluster in a namespace. The cluster's ClientProfile, which replaces that record, has neither.
func (ps Plugins) EditedRecord(namespace string) bool {
	text, _ := ps.Records("", nil) // Blockers reports a file that cannot be read
	file, _ := clusterconfig.Parse(text)
	record, _, _ := file.Get(namespace)

	defaults := []string{"", "csi"}
	defaultCephFS := slices.Contains(defaults, record.CephFS.SubvolumeGroup) && slices.Contains(defaults, record.CephFS.RadosNamespace)
	return record.RBD.RadosNamespace != "" || !defaultCephFS
}

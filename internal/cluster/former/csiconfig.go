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

const (
	// PluginConfigMap holds the config.json of Rook's plugins. It is never deleted, so that a rollback finds it.
	PluginConfigMap = "rook-ceph-csi-config"
	pluginConfigKey = "csi-cluster-config-json"
	// takenOver is the value of a key in PluginConfigMap that names a plugin. The value says that the plugin's records
	// are in ceph-csi-config, and that its CSIDriver may go to a Driver. hack/prepare-rollback reads it too.
	takenOver = "taken over by a Driver"
)

// Records merges the records of Rook's config.json into text, the Drivers' config.json. While a plugin exists, Rook's
// records prevail, except for the cluster IDs in ours, which belong to ClientProfiles.
func (ps Plugins) Records(text string, ours []string) (string, error) {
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
		if !slices.Contains(ours, id) {
			file.SetRaw(rookFile.Raw(id))
		}
	}
	return file.String(), nil
}

// FollowMons returns text, a config.json, with the current mons in the records that no ClientProfile owns but
// that name a CephCluster's namespace. Rook keeps those up to date.
func FollowMons(text string, ours []string, connections []csiv1.CephConnection) (string, error) {
	file, err := clusterconfig.Parse(text)
	if err != nil {
		return "", err
	}

	monitors := map[string][]string{}
	for _, c := range connections {
		monitors[c.Name] = c.Spec.Monitors
	}

	for _, id := range file.IDs() {
		if slices.Contains(ours, id) {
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
		raw, err := json.Marshal(record)
		if err != nil {
			return "", fmt.Errorf("encoding the record of cluster %q: %w", id, err)
		}
		file.SetRaw(raw)
	}
	return file.String(), nil
}

// Publish returns the action, if one is needed, that gives Rook's pods the config.json in text. imported
// says that the Drivers have that file already, which allows the takeover.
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

func (ps Plugins) imported(driver string) bool {
	return ps.config != nil && ps.config.Data[driver] == takenOver
}

// EditedRecord reports whether the record of a CephCluster's namespace was given a RADOS namespace or subvolume
// group by hand. The cluster's ClientProfile has neither.
func (ps Plugins) EditedRecord(namespace string) bool {
	text, _ := ps.Records("", nil) // Blockers reports a file that cannot be read
	file, _ := clusterconfig.Parse(text)
	record, _, _ := file.Get(namespace)

	defaults := []string{"", "csi"}
	defaultCephFS := slices.Contains(defaults, record.CephFS.SubvolumeGroup) && slices.Contains(defaults, record.CephFS.RadosNamespace)
	return record.RBD.RadosNamespace != "" || !defaultCephFS
}

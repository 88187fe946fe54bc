package operator_test

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/plugin"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
)

func (w *world) statusScreen() string {
	w.Helper()
	view, err := statuscmd.Read(w.Context(), w.plugin, plugin.Target{Namespace: ns})
	w.must(err)
	var screen strings.Builder
	w.must(view.Render(&screen))
	return screen.String()
}

// With Rook's defaults, the cluster chart renders this spec.storage from values that only list nodes and disks. No disk sdd is listed.
func TestUnlistedDisksAreNotFormatted(t *testing.T) {
	w := newWorld(t)
	w.patchCluster(`{"spec": {"storage": {"deviceFilter": null, "useAllNodes": true, "useAllDevices": true, "nodes": [
		{"name": "n1", "devices": [{"name": "sdb"}, {"name": "sdc"}]},
		{"name": "n2", "devices": [{"name": "sdb"}, {"name": "sdc"}]},
		{"name": "n3", "devices": [{"name": "sdb"}, {"name": "sdc"}]}]}}}`)

	if osds := len(w.osdDeployments()); osds != 6 {
		t.Errorf("%d OSDs, want the 6 listed disks; SettingsIgnored = %q\n%s", osds, w.clusterCondition("SettingsIgnored").Message, w.statusScreen())
	}
}

// The world has six OSDs, and a blank disk sdd on each node.
func TestSpecInDoubtFormatsNothingUntilItIsCorrected(t *testing.T) {
	for name, c := range map[string]struct{ mistake, advice, correction string }{
		"all nodes and a list": {
			mistake:    `{"deviceFilter": "^sd[b-d]", "nodes": [{"name": "n1"}]}`,
			advice:     "set useAllNodes to false",
			correction: `{"nodes": null}`,
		},
		"misspelled encryption": {
			mistake:    `{"deviceFilter": "^sd[b-d]", "config": {"encrypted": "true"}}`,
			advice:     "write encryptedDevice",
			correction: `{"config": null}`,
		},
		"misspelled encryption of a device": {
			mistake:    `{"devices": [{"name": "sdd", "config": {"EncryptedDevice": "true"}}]}`,
			advice:     "write encryptedDevice",
			correction: `{"devices": [{"name": "sdd"}]}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.patchCluster(`{"spec": {"storage": ` + c.mistake + `}}`)
			screen := strings.Join(strings.Fields(w.statusScreen()), " ")
			if osds := len(w.osdDeployments()); osds != 6 || !strings.Contains(screen, c.advice) {
				t.Errorf("%d OSDs, want 6 and the advice %q:\n%s", osds, c.advice, screen)
			}

			w.patchCluster(`{"spec": {"storage": ` + c.correction + `}}`)
			if osds := len(w.osdDeployments()); osds != 9 {
				t.Errorf("%d OSDs after the correction, want 9:\n%s", osds, w.statusScreen())
			}
		})
	}
}

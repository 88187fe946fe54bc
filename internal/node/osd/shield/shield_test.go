package shield

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/run"
)

const ours, theirs = "f2b79749-5c80-4051-8f99-2b3d36e8fb05", "aaaaaaaa-5c80-4051-8f99-2b3d36e8fb05"

// node is the state of a fake LVM.
type node struct {
	lvs []map[string]string
	// ignoresFilter makes LVM ignore its filter.
	ignoresFilter bool
	// unresponsive makes every command fail.
	unresponsive bool
	// observed are the volumes that ceph-volume could see. It is nil if ceph-volume was not run.
	observed []string
}

// runnerWithEnv runs lvs and ceph-volume on a node. Both see only the LVs that the lvm.conf named in env does not hide.
type runnerWithEnv struct {
	*node
	env []string
}

func (w runnerWithEnv) Run(_ context.Context, name string, _ ...string) ([]byte, error) {
	if w.unresponsive {
		return nil, errors.New("no answer")
	}
	visible, names := []map[string]string{}, []string{}
	for _, l := range w.lvs {
		device, _, _ := strings.Cut(l["devices"], "(")
		hidden := false
		for _, e := range w.env {
			conf, err := os.ReadFile(filepath.Join(strings.TrimPrefix(e, "LVM_SYSTEM_DIR="), "lvm.conf"))
			hidden = err == nil && slices.Contains(strings.Fields(string(conf)), "^"+device+"$")
		}
		if !hidden || w.ignoresFilter {
			visible, names = append(visible, l), append(names, l["lv_name"])
		}
	}
	if name == "ceph-volume" {
		w.observed = names
		return nil, nil
	}
	return json.Marshal(map[string]any{"report": []any{map[string]any{"lv": visible}}})
}

// lv returns a row of lvs. The LV belongs to osd.0 of cluster, or to no OSD if cluster is "".
func lv(name, device, cluster string) map[string]string {
	tags := ""
	if cluster != "" {
		tags = "ceph.osd_id=0,ceph.cluster_fsid=" + cluster
	}
	return map[string]string{"vg_name": "vg", "lv_name": name, "lv_size": "1", "lv_tags": tags, "devices": device + "(0)"}
}

func TestCephVolumeSeesNoOtherCluster(t *testing.T) {
	for name, c := range map[string]struct {
		node
		// devices and args are passed to Run. want names the LVs that ceph-volume sees.
		devices, args, want []string
		// refused is a part of the error, or "" if there must be none.
		refused string
	}{
		"no other cluster": {
			node: node{lvs: []map[string]string{lv("a", "/dev/sda", ours), lv("b", "/dev/sdb", "")}},
			want: []string{"a", "b"},
		},
		"another cluster's is hidden": {
			node: node{lvs: []map[string]string{lv("a", "/dev/sda", ours), lv("x", "/dev/sdx", theirs)}},
			want: []string{"a"},
		},
		"it cannot be hidden": {
			node:    node{ignoresFilter: true, lvs: []map[string]string{lv("x", "/dev/sdx", theirs)}},
			refused: "cannot be hidden",
		},
		"it is on the metadata device": {
			node:    node{lvs: []map[string]string{lv("x", "/dev/nvme0n1", theirs)}},
			devices: []string{"/dev/sdb", "/dev/nvme0n1"},
			refused: "use another device",
		},
		"it is beside the volume named": {
			node:    node{lvs: []map[string]string{lv("x", "/dev/sdx", theirs), lv("db", "/dev/sdx", "")}},
			args:    []string{"--block.db", "vg/db"},
			refused: "use another device",
		},
		"LVM does not answer": {node: node{unresponsive: true}, refused: "no answer"},
	} {
		t.Run(name, func(t *testing.T) {
			n := c.node
			s := Shield{FSID: ours, Conf: func(reject ...string) string { return strings.Join(reject, " ") }, Runner: func(env ...string) run.Runner { return runnerWithEnv{&n, env} }}
			err := s.Run(t.Context(), c.devices, c.args...)
			if (err != nil) != (c.refused != "") || err != nil && !strings.Contains(err.Error(), c.refused) {
				t.Errorf("%v, want %q", err, c.refused)
			}
			if !slices.Equal(n.observed, c.want) {
				t.Errorf("ceph-volume sees %v, want %v", n.observed, c.want)
			}
		})
	}
}

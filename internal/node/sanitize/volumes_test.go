package sanitize

import (
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

func TestCleaningVolumesSparesTheHost(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(root+"/ns/log", 0o700); err != nil {
		t.Fatal(err)
	}
	h := Host{Root: root, Volumes: []pvc.Volume{{PVC: "data", Path: root + "/detached"}}}
	report, err := h.Clean(t.Context(), task.Request{FSID: "f", Namespace: "ns", Method: "quick", Source: "zero", Iterations: 1})
	if _, gone := os.Stat(root + "/ns/log"); err != nil || gone != nil || len(report.Items) != 1 {
		t.Errorf("%+v, %v, %v", report, err, gone)
	}
}

func luksHeader(fsid string) []byte {
	b := make([]byte, 256)
	copy(b, "LUKS\xba\xbe\x00\x02")
	copy(b[208:], "ceph_fsid="+fsid)
	return b
}

func TestOnlyVolumesOfTheOSDAreWiped(t *testing.T) {
	for name, c := range map[string]struct {
		head    []byte
		want    task.Outcome
		message string
	}{
		"its own":                    {block(osd1, "main", ours, 1), task.Cleaned, ""},
		"another OSD's":              {block(osd2, "main", ours, 2), task.Failed, "it holds another OSD, " + osd2},
		"a file system":              {[]byte("XFSB"), task.Absent, "it has no BlueStore label or LUKS header"},
		"encrypted":                  {luksHeader(ours), task.Cleaned, ""},
		"encrypted by other cluster": {luksHeader(theirs), task.Failed, "its LUKS header does not name this cluster"},
	} {
		h := newHost(t)
		path := h.disk("pvc", 8192, map[int64][]byte{0: c.head})
		pod := Host{Run: h, Volumes: []pvc.Volume{{PVC: "data", Role: device.RoleBlock, Path: path}}}
		report, err := pod.Clean(t.Context(), request(task.OSD{ID: 1, UUID: osd1}))
		h.must(err)
		if item := report.Items[0]; item.Outcome != c.want || item.Message != c.message || zero(h.read(path, 0, 4)) != (c.want == task.Cleaned) {
			t.Errorf("%s: %v", name, item)
		}
	}
}

func TestVolumeWhoseMappingStaysOpenIsNotWiped(t *testing.T) {
	h := newHost(t)
	path, v := h.disk("pvc", 8192, map[int64][]byte{0: luksHeader(ours)}), crypt.Volume{PVC: "data", Role: "block", Path: "/dev/pvc"}
	h.must(os.WriteFile(h.touch("../sys/block/dm-0/dm/name"), []byte(v.Mapping()), 0o600))
	h.fails = "cryptsetup"
	if outcome, err := h.host().wipeEncryptedVolume(t.Context(), request(), v, method{iterations: 1}); err == nil || zero(h.read(path, 0, 4)) {
		t.Errorf("%s, %v", outcome, err)
	}
}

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
	if _, statErr := os.Stat(root + "/ns/log"); err != nil || statErr != nil || len(report.Items) != 1 {
		t.Errorf("Clean = %+v, %v, and the host's logs give %v; want one item, and the logs kept", report, err, statErr)
	}
}

// luksHeader returns the start of a LUKS2 header that names a cluster, and has no label.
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
		"its own":                    {head: dataLabel(osd1, ourFSID, 1), want: task.Cleaned},
		"another OSD's":              {head: dataLabel(osd2, ourFSID, 2), want: task.Failed, message: "it holds another OSD, " + osd2},
		"a file system":              {head: []byte("XFSB"), want: task.Absent, message: "it has no BlueStore label or LUKS header"},
		"encrypted":                  {head: luksHeader(ourFSID), want: task.Cleaned},
		"encrypted by other cluster": {head: luksHeader(otherFSID), want: task.Failed, message: "its LUKS header does not name this cluster"},
	} {
		h := newHost(t)
		path := h.disk("pvc", 8192, map[int64][]byte{0: c.head})
		pod := Host{Run: h, Volumes: []pvc.Volume{{PVC: "data", Role: device.RoleBlock, Path: path}}}
		report, err := pod.Clean(t.Context(), request(task.OSD{ID: 1, UUID: osd1}))
		h.must(err)
		if item := report.Items[0]; item.Outcome != c.want || item.Message != c.message || allZero(h.read(path, 0, 4)) != (c.want == task.Cleaned) {
			t.Errorf("%s: got %v, want %s with the message %q, and a wipe only if cleaned", name, item, c.want, c.message)
		}
	}
}

func TestVolumeWhoseMappingStaysOpenIsNotWiped(t *testing.T) {
	h := newHost(t)
	path, v := h.disk("pvc", 8192, map[int64][]byte{0: luksHeader(ourFSID)}), crypt.Volume{PVC: "data", Role: "block", Path: "/dev/pvc"}

	// The volume's mapping is open, and cryptsetup cannot close it.
	h.must(os.WriteFile(h.touch("../sys/block/dm-0/dm/name"), []byte(v.Mapping()), 0o600))
	h.fails = "cryptsetup"
	if outcome, err := h.host().wipeEncryptedVolume(t.Context(), request(), v, method{iterations: 1}); err == nil || allZero(h.read(path, 0, 4)) {
		t.Errorf("got %s, %v; want an error and the header intact", outcome, err)
	}
}

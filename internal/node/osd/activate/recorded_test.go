package activate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
)

// starter returns a function that starts the OSD of n and checks which scans that takes. Each wanted scan is a
// space-separated list of devices, or "" for a scan of all. scan supplies the result of each scan.
func starter(n *node, req Request, scan func(only []string) inspect.Result) func(want ...string) {
	return func(want ...string) {
		n.t.Helper()
		var scans []string
		recorded := Recorded{Node: n, Runner: n, Request: req, Path: "/dev/sdb"}
		recorded.ScanOnly = func(_ context.Context, only []string) (inspect.Result, error) {
			scans = append(scans, strings.Join(only, " "))
			return scan(only), nil
		}
		if err := Run(n.t.Context(), recorded, n, req); err != nil || !slices.Equal(scans, want) {
			n.t.Fatalf("scanned %q, want %q: %v", scans, want, err)
		}
	}
}

func TestRawOSDIsSoughtOnItsRecordedDiskFirst(t *testing.T) {
	const everything = ""
	n := newNode(t)
	req := n.request()
	req.Mode = "raw"
	disk := device.Device{Name: "sdb", Path: "/dev/ceph-data/osd-block", Links: []string{"/dev/disk/by-id/ata-A"}}
	startAndExpectScans := starter(n, req, func(only []string) inspect.Result {
		if len(only) > 0 && !slices.ContainsFunc(only, disk.Matches) {
			return inspect.Result{}
		}
		found := device.Found{ID: 2, UUID: uuid, FSID: fsid, Role: device.RoleBlock, Mode: "raw", Path: disk.Path}
		found.LabelSize, found.DeviceSize = 8<<30, 8<<30+512
		return inspect.Result{Devices: []device.Device{disk}, Found: []device.Found{found}}
	})
	startAndExpectScans("/dev/sdb")
	disk.Name = "sdc" // after a reboot
	startAndExpectScans("/dev/disk/by-id/ata-A")
	disk.Links = []string{"/dev/disk/by-id/scsi-A"} // behind another controller
	startAndExpectScans("/dev/disk/by-id/ata-A", "/dev/sdb", everything)
	startAndExpectScans("/dev/disk/by-id/scsi-A")
	if len(n.ran) > 0 {
		t.Errorf("a disk that is no multiple of the block size has not grown, but it ran %q", n.ran)
	}
}

// The DB's VG spans two disks. After the first start, only the disks of the OSD's VGs are scanned, until one of them moves.
func TestLVMSeesOnlyTheOSDsVolumeGroups(t *testing.T) {
	const everything, own = "", "/dev/ceph-data-disk /dev/ceph-fast-disk /dev/second"
	n := newNode(t)
	second := "/dev/second"
	startAndExpectScans := starter(n, n.request(), func(only []string) inspect.Result {
		observed, _ := n.Scan(t.Context())
		observed.Devices = []device.Device{{Path: "/dev/ceph-data-disk"}, {Path: "/dev/ceph-fast-disk"}, {Path: second}, {Path: "/dev/other"}}
		visible := second
		if len(only) > 0 && !slices.Contains(only, second) {
			visible = "[unknown]"
		}
		var rows []string
		for _, pv := range [][2]string{{"data", "/dev/ceph-data-disk"}, {"fast", "/dev/ceph-fast-disk"}, {"fast", visible}, {"old", "/dev/other"}} {
			const row = `{"vg_name":"ceph-%[1]s","vg_uuid":%[1]q,"vg_size":"1","vg_free":"1","vg_extent_size":"1","pv_name":%q}`
			rows = append(rows, fmt.Sprintf(row, pv[0], pv[1]))
		}
		n.vgs = `{"report":[{"vg":[` + strings.Join(rows, ",") + `]}]}`
		return observed
	})
	startAndExpectScans(everything)
	startAndExpectScans(own)
	second = "/dev/moved"
	startAndExpectScans(own, everything)
}

func TestSnapshotOfARawOSDIsNotStarted(t *testing.T) {
	osd := device.OSD{ID: 2, UUID: uuid, FSID: fsid, Role: device.RoleBlock}
	observed := inspect.Result{Found: []device.Found{{OSD: osd, Mode: "raw", Path: "/dev/vg/backup"}, {OSD: osd, Mode: "raw", Path: "/dev/vg/osd"}}}
	if f, err := Find(observed, Request{ID: 2, UUID: uuid, FSID: fsid, Mode: "raw"}); err == nil {
		t.Errorf("chose %s; want an error, because two devices carry the label", f.Path)
	}
}

package diskhealth

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func TestVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		// samples are a day apart, and the last is age old.
		samples []string
		age     time.Duration
		want    verdict
	}{
		"never scraped":                  {want: noVerdict},
		"smartctl does not run":          {samples: []string{cephtest.SMARTError}, want: noVerdict},
		"a disk without SMART":           {samples: []string{cephtest.SMARTUnsupported}, want: noVerdict},
		"SMART is turned off":            {samples: []string{cephtest.SMARTTurnedOff}, want: noVerdict},
		"a SCSI disk fails":              {samples: []string{cephtest.SMARTFailedSCSI}, want: failed},
		"a pass":                         {samples: []string{cephtest.SMARTError, cephtest.SMARTPassed}, want: passed},
		"a failure":                      {samples: []string{cephtest.SMARTPassed, cephtest.SMARTFailed}, want: failed},
		"a disk passes again":            {samples: []string{cephtest.SMARTFailed, cephtest.SMARTPassed}, want: passed},
		"an error does not hide failure": {samples: []string{cephtest.SMARTFailed, cephtest.SMARTError}, want: failed},
		"an error ends a pass":           {samples: []string{cephtest.SMARTFailed, cephtest.SMARTPassed, cephtest.SMARTError}, want: noVerdict},
		"a pass expires":                 {samples: []string{cephtest.SMARTPassed}, age: maxPassAge + time.Second, want: noVerdict},
		"a failure does not expire":      {samples: []string{cephtest.SMARTFailed}, age: 10 * maxPassAge, want: failed},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := cephtest.New(t)
			cluster.BootMon("a", cephtest.MonAddrs("10.0.0.1", false))
			cluster.BootMgr("a")
			cluster.AddOSD(cephtest.OSDSpec{Host: "n", Devices: "sdb", DeviceIDs: "sdb=M_A"})
			now := cluster.Now()
			for i, sample := range c.samples {
				cluster.ScrapeDevice("M_A", now.Add(-c.age).AddDate(0, 0, i+1-len(c.samples)), sample)
			}

			samples, err := osd.New(cluster).SMARTSamples(t.Context(), "M_A")
			if got := verdictOf(samples, now); err != nil || got != c.want {
				t.Errorf("verdict = %d, %v, want %d", got, err, c.want)
			}
		})
	}
}

func TestReport(t *testing.T) {
	row := func(data wire.Part, db *wire.Part) inventory.OSD {
		return inventory.OSD{Workload: inventory.Workload{Record: reports.Record{Node: "n", OSD: wire.OSD{Data: data, DB: db}}}}
	}
	db := func(partition string) *wire.Part {
		return &wire.Part{Serial: "N", ByPath: "/dev/disk/by-path/nvme-1-part" + partition, Slot: "nvme-1"}
	}

	// osd.0 is alone on disk A. osd.1 and osd.2 have their databases on partitions of disk N. Ceph's device IDs have the form
	// MODEL_SERIAL, so M_A is disk A.
	rows := inventory.Rows{
		0: row(wire.Part{Serial: "A", Path: "/dev/sda", Slot: "ata-1"}, nil),
		1: row(wire.Part{Serial: "B", Path: "/dev/sdb"}, db("1")),
		2: row(wire.Part{Serial: "5000c5", ByPath: "/dev/disk/by-path/sas-2", Enclosure: "e", Bay: "2"}, db("2")),
	}
	diskA := cephv1.OSDDisk{Serial: "A", Path: "/dev/sda", Slot: "ata-1"}
	diskN := cephv1.OSDDisk{Serial: "N", Path: "/dev/disk/by-path/nvme-1", Slot: "nvme-1"}
	failedA := cephv1.DiskHealth{Failing: []cephv1.FailingDisk{{OSDs: []int{0}, Node: "n", OSDDisk: diskA, DeviceID: "M_A", SMARTFailed: true}}}
	passedA := cephv1.DiskHealth{SMARTPassed: []int{0}}
	const onlyA = `[{"devid":"M_A","daemons":["osd.0"]}]`

	for name, c := range map[string]struct {
		// devices is the output of `ceph device ls`.
		devices        string
		verdicts       map[string]verdict
		ioErrors       map[int][]status.Crash
		previous, want cephv1.DiskHealth
	}{
		"no samples are no pass":              {devices: onlyA, verdicts: map[string]verdict{"M_A": noVerdict}, previous: passedA},
		"unreadable samples are no pass":      {devices: onlyA, verdicts: map[string]verdict{"M_A": unreadable}, previous: passedA},
		"unreadable samples keep a failure":   {devices: onlyA, verdicts: map[string]verdict{"M_A": unreadable}, previous: failedA, want: failedA},
		"no answer keeps a failure":           {devices: onlyA, verdicts: map[string]verdict{"M_A": unanswered}, previous: failedA, want: failedA},
		"a restart keeps a failure":           {devices: onlyA, previous: failedA, want: failedA},
		"a restart keeps a pass":              {devices: onlyA, previous: passedA, want: passedA},
		"a pass ends a failure":               {devices: onlyA, verdicts: map[string]verdict{"M_A": passed}, previous: failedA, want: passedA},
		"a new disk does not inherit failure": {devices: `[{"devid":"M_NEW","daemons":["osd.0"]}]`, previous: failedA},
		"wear below the rated life is only shown": {
			devices: `[{"devid":"M_A","daemons":["osd.0"],"wear_level":0.98999997}]`,
			want:    cephv1.DiskHealth{WearPercent: map[string]int{"0": 99}},
		},
		"a metadata device's pass is not the data disk's": {
			devices: `[{"devid":"M_N","daemons":["osd.1"],"wear_level":0.1}]`, verdicts: map[string]verdict{"M_N": passed},
		},
		"an unknown disk's pass is not the data disk's": {
			devices: `[{"devid":"M_XB","daemons":["osd.1"]}]`, verdicts: map[string]verdict{"M_XB": passed},
		},
		"a shared metadata device is listed once with all its signs": {
			devices:  `[{"devid":"M_N","daemons":["osd.2","osd.1"],"wear_level":1}]`,
			ioErrors: map[int][]status.Crash{1: {{IOErrorPath: "/osd/block.db"}}, 2: {{IOErrorPath: "/osd/block.db"}}},
			want: cephv1.DiskHealth{Failing: []cephv1.FailingDisk{
				{OSDs: []int{1, 2}, Node: "n", OSDDisk: diskN, MetadataDevice: true, DeviceID: "M_N", WearPercent: 100, IOErrorCrashes: 2},
			}},
		},
		"a disk whose serial numbers differ is found by its slot, and keeps Ceph's name": {
			devices:  `[{"devid":"V_M_Z1","daemons":["osd.2"],"location":[{"host":"n","dev":"sdc","path":"/dev/disk/by-path/sas-2"}]}]`,
			verdicts: map[string]verdict{"V_M_Z1": failed},
			want: cephv1.DiskHealth{Failing: []cephv1.FailingDisk{{
				OSDs: []int{2}, Node: "n", DeviceID: "V_M_Z1", SMARTFailed: true,
				Serial: "V_M_Z1", Path: "/dev/disk/by-path/sas-2", Slot: `"2" of enclosure e`,
			}}},
		},
		"a crash that names no device names a disk only if the OSD has no other": {
			devices:  `[]`,
			ioErrors: map[int][]status.Crash{0: {{}}, 1: {{}}},
			want: cephv1.DiskHealth{Failing: []cephv1.FailingDisk{
				{OSDs: []int{0}, Node: "n", OSDDisk: diskA, IOErrorCrashes: 1}, {OSDs: []int{1}, Node: "n", IOErrorCrashes: 1},
			}},
		},
		"OSDs without records do not share an entry": {
			devices:  `[]`,
			ioErrors: map[int][]status.Crash{8: {{}}, 9: {{}}},
			want:     cephv1.DiskHealth{Failing: []cephv1.FailingDisk{{OSDs: []int{8}, IOErrorCrashes: 1}, {OSDs: []int{9}, IOErrorCrashes: 1}}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			observed := Observed{OSDs: rows, Verdicts: c.verdicts, IOErrors: c.ioErrors}
			if err := json.Unmarshal([]byte(c.devices), &observed.Devices); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, report(observed, c.previous)); diff != "" {
				t.Errorf("status.diskHealth (-want +got):\n%s", diff)
			}
		})
	}
}

func TestWornDisksDoNotCrowdOutAFailure(t *testing.T) {
	all := failingDisks{}
	for id := range maxFailing {
		all.add(id, reports.Record{}, cephv1.OSDDisk{}, false).WearPercent = 100
	}
	all.add(maxFailing, reports.Record{}, cephv1.OSDDisk{}, false).SMARTFailed = true

	if list := all.list(); len(list) != maxFailing || !list[0].SMARTFailed {
		t.Errorf("%d entries that begin with %+v, want %d that begin with the failed disk", len(list), list[0], maxFailing)
	}
}

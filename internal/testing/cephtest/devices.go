package cephtest

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// The replies in this file are written from Ceph's source (DeviceState::dump, and the mgr module devicehealth).

// Samples for ScrapeDevice, with a few of the fields that smartctl 7 prints. SMARTPassed is from an NVMe disk, SMARTFailed
// from an ATA disk, and the next three are from SCSI disks. SMARTError is what an OSD returns if smartctl does not run.
const (
	SMARTPassed = `{"json_format_version":[1,0],"smartctl":{"version":[7,1],"exit_status":0},"device":{"type":"nvme","protocol":"NVMe"},
		"smart_status":{"passed":true,"nvme":{"value":0}},
		"nvme_smart_health_information_log":{"critical_warning":0,"available_spare":100,"percentage_used":3,"media_errors":0}}`
	SMARTFailed = `{"json_format_version":[1,0],"rotation_rate":5400,"smart_support":{"available":true,"enabled":true},"smart_status":{"passed":false},
		"ata_smart_data":{"self_test":{"status":{"value":0,"string":"completed without error","passed":true}}}}`
	SMARTFailedSCSI = `{"json_format_version":[1,0],"smart_support":{"available":true,"enabled":true},
		"smart_status":{"passed":false,"scsi":{"asc":93,"ascq":0,"ie_string":"FAILURE PREDICTION THRESHOLD EXCEEDED"}}}`
	SMARTTurnedOff   = `{"json_format_version":[1,0],"smart_support":{"available":true,"enabled":false},"smart_status":{"passed":true}}`
	SMARTUnsupported = `{"json_format_version":[1,0],"smart_support":{"available":false}}`
	SMARTError       = `{"dev":"/dev/vdb","error":"smartctl failed","nvme_vendor":"unknown","smartctl_error_code":-22,
		"smartctl_output":"smartctl returned an error (1): stderr:\nsudo: exit status: 1\nstdout:\n"}`
)

// scrapedDevice is what the mgr has stored about a disk.
type scrapedDevice struct {
	// samples holds smartctl's JSON by time.
	samples map[string]string
	// wear is negative if it is unknown.
	wear float32
}

// ScrapeDevice stores smartctl's output for a disk, as the mgr does once a day, and takes an NVMe disk's wear from it.
func (c *Cluster) ScrapeDevice(id string, at time.Time, smartctl string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var parsed struct {
		Log struct {
			Used *float32 `json:"percentage_used"`
		} `json:"nvme_smart_health_information_log"`
	}
	if err := json.Unmarshal([]byte(smartctl), &parsed); err != nil {
		c.t.Fatalf("the sample of %s is not JSON: %v", id, err)
	}

	d := c.mgr.devices[id]
	if d == nil {
		d = &scrapedDevice{samples: map[string]string{}}
		c.mgr.devices[id] = d
	}
	d.samples[at.UTC().Format("20060102-150405")] = smartctl
	d.wear = -1
	if parsed.Log.Used != nil {
		d.wear = *parsed.Log.Used / 100
	}
}

// devices returns the entries of `device ls` by ID. A disk stays listed after its last OSD only if it has a wear level.
func (c *Cluster) devices() map[string]obj {
	all := map[string]obj{}
	entry := func(id string) obj {
		if all[id] == nil {
			all[id] = obj{"devid": id, "location": []obj{}, "daemons": []string{}}
		}
		return all[id]
	}
	for _, osdID := range sortedIDs(c.osd.byID) {
		o := c.osd.byID[osdID]
		for pair := range strings.SplitSeq(o.spec.DeviceIDs, ",") {
			if name, id, ok := strings.Cut(pair, "="); ok {
				d := entry(id)
				d["location"] = []obj{{"host": o.osdHost, "dev": name, "path": ""}}
				d["daemons"] = append(d["daemons"].([]string), ceph.OSDName(osdID))
			}
		}
	}
	for id, d := range c.mgr.devices {
		if d.wear >= 0 {
			entry(id)["wear_level"] = float64(d.wear)
		}
	}
	return all
}

func (c *Cluster) deviceLs(args) reply {
	all := c.devices()
	list := []obj{}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all[id])
	}
	return jsonReply(list)
}

func (c *Cluster) deviceHealthMetrics(a args) reply {
	id := a.str("devid")
	if c.devices()[id] == nil {
		return fail(syscall.ENOENT, "device %s not found", id)
	}

	samples := map[string]json.RawMessage{}
	if d := c.mgr.devices[id]; d != nil {
		for at, sample := range d.samples {
			samples[at] = json.RawMessage(sample)
		}
	}
	return jsonReply(samples)
}

func deviceCommands() map[string]*spec {
	return map[string]*spec{
		"device ls":                 entry(onMgr, "", (*Cluster).deviceLs),
		"device get-health-metrics": entry(onMgr, "devid:str sample:str?", (*Cluster).deviceHealthMetrics),
	}
}

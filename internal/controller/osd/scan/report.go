package scan

import (
	"encoding/json"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// Report is the parsed content of a node's status ConfigMap.
type Report struct {
	// State is the outcome of the scan, such as "completed" or "failed". It is "" if there is no readable report.
	State, Message string
	// Missing lists devices named in the spec that do not exist on the node.
	Missing []string
	// Foreign lists the fsids of the other clusters that have OSDs on selected devices, unless those are withheld.
	Foreign []string
	// Unselected is true if a device that could become an OSD was not selected.
	Unselected bool
	// Unused lists the devices that are neither mounted nor OSDs of this cluster. It is valid if HasDevices is set.
	Unused     []wire.Device
	HasDevices bool
	// UnnamedOSDs has the by-id links of the disks that hold an OSD and that the spec does not name.
	UnnamedOSDs []string
	// Request is the hash of the request that produced this report.
	Request  string
	Problems []string
	// Labels of the ConfigMap.
	Labels map[string]string
}

// selectable are the reasons for skipping a device that another selection in the spec might overcome.
var selectable = []wire.DeviceReason{wire.NotSelected, wire.NotSelectedByName, wire.ForeignOSD}

// ReadReport parses a node's status ConfigMap. Malformed content is described in the result.
func ReadReport(cm *corev1.ConfigMap) Report {
	var status struct {
		Status  string `json:"status"`
		Message string `json:"message"`
	}

	report := Report{Request: cm.Labels[names.RequestLabel], Labels: cm.Labels}
	if err := json.Unmarshal([]byte(cm.Data["status"]), &status); err != nil {
		report.Message = "its report cannot be read: " + err.Error()
		return report
	}
	report.State = status.Status
	report.Message = status.Message

	if devices, err := reports.Devices(cm); err == nil {
		report.HasDevices = len(devices) > 0 || report.State == "completed"
		for _, disk := range devices {
			// Every node has a system disk that is not selected, and that no selection would take.
			holdsOtherData := disk.Probed != "" && disk.Reason != wire.ForeignOSD
			if disk.Size >= device.MinSize && slices.Contains(selectable, disk.Reason) && !holdsOtherData {
				report.Unselected = true
			}

			if isUnused(disk) {
				report.Unused = append(report.Unused, disk)
			}
			if disk.Foreign != "" && !disk.Withheld {
				report.Foreign = append(report.Foreign, disk.Foreign)
			}
			isMapped := disk.Type == device.LVM || disk.Type == device.Crypt
			if disk.Reason == wire.InUse && !disk.Named && !isMapped && disk.ByID != "" {
				report.UnnamedOSDs = append(report.UnnamedOSDs, disk.ByID)
			}
			if disk.Reason == wire.NoSuchDevice {
				report.Missing = append(report.Missing, disk.Path)
			}
		}
	}

	if err := json.Unmarshal([]byte(cm.Data["problems"]), &report.Problems); err != nil {
		report.Problems = []string{"its list of problems cannot be read: " + err.Error()}
	}
	return report
}

// completes reports whether the scan for the request with this hash has completed.
func (r Report) completes(hash string) bool { return r.Request == hash && r.State == "completed" }

// Lingering describes a prepare Job that has reported a failure or a problem and has not ended, or
// returns "". A pod cannot end while one of its reads waits for a disk.
func (r Report) Lingering(job *batchv1.Job) string {
	if !kube.JobUnfinished(job) || r.Request != job.Labels[names.RequestLabel] {
		return ""
	}

	reported := r.Problems
	if r.State == "failed" {
		reported = append([]string{r.Message}, reported...)
	}
	if len(reported) == 0 {
		return ""
	}
	return fmt.Sprintf("Job %s has not ended, and the node has reported: %s", job.Name, kit.FewOf(reported, "; "))
}

package why

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// failingDisks explains the disks in a cluster's status.diskHealth.failing.
func failingDisks(cl *cephv1.CephCluster) []*Finding {
	return follow(cl.Status.DiskHealth.Failing, func(d cephv1.FailingDisk) *Finding { return failingDisk(cl, d) })
}

func failingDisk(cl *cephv1.CephCluster, d cephv1.FailingDisk) *Finding {
	f := about(plugin.DiskName(d)).is(Warning, "%s", plugin.DescribeFailingDisk(d))
	if beingReplaced(cl, d) {
		return f.do("kubectl castellan -n %s osd replace status", cl.Namespace)
	}

	args := strings.Trim(fmt.Sprint(d.OSDs), "[]")
	if d.MetadataDevice {
		first, _, _ := strings.Cut(args, " ")
		args = first + " --metadata" // the plugin finds the other OSDs
	}
	replace := fmt.Sprintf("kubectl castellan -n %s osd replace %s", cl.Namespace, args)
	if d.SMARTFailed || d.WearPercent >= cephv1.WornOutPercent {
		return f.do("%s", replace)
	}

	// A cable or controller causes I/O errors too.
	return f.do("check the node's kernel log; if the disk is at fault, run %s; if not, archive the reports in kubectl castellan -n %s ceph crash ls-new",
		replace, cl.Namespace)
}

func beingReplaced(cl *cephv1.CephCluster, d cephv1.FailingDisk) bool {
	storage := cl.Status.CephStorage
	return storage != nil && slices.ContainsFunc(storage.Replacements, func(r cephv1.OSDReplacement) bool { return slices.Contains(d.OSDs, r.ID) })
}

// withDisks adds what is known about an OSD's disks to the finding about its state.
func withDisks(f *Finding, cl *cephv1.CephCluster, osd string) *Finding {
	id, err := strconv.Atoi(osd)
	if err != nil || cl == nil || cl.Spec.IsExternal() || f.absent {
		return f
	}

	failing := plugin.FailingDisksOf(cl.Status.DiskHealth, id)
	if len(failing) == 0 && f.State == OK && f.Message == "" {
		f.Message = "up; " + plugin.DiskHealthOf(cl.Status.DiskHealth, id)
	}
	for _, d := range failing {
		disk := failingDisk(cl, d)
		// A disk that has crashed its OSD is a cause of that OSD being down. During a replacement, the OSD's own message says more.
		if f.State == Problem && d.IOErrorCrashes > 0 && !beingReplaced(cl, d) {
			disk.State = Problem
		}
		f.needs(disk)
	}
	return f
}

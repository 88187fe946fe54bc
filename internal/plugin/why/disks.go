package why

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// failingDisks explains the disks in a cluster's status.diskHealth.failing.
func failingDisks(cl *cephv1.CephCluster) []*Finding {
	return explainFew(cl.Status.DiskHealth.Failing, func(d cephv1.FailingDisk) *Finding { return failingDisk(cl, d) })
}

// failingDisk warns of one failing disk, and says whether to replace it.
func failingDisk(cl *cephv1.CephCluster, disk cephv1.FailingDisk) *Finding {
	f := newFinding(plugin.DiskName(disk)).is(Warning, "%s", plugin.DescribeFailingDisk(disk))
	if beingReplaced(cl, disk) {
		return f.suggest(advice.Do("finish its replacement"))
	}

	args := advice.List(disk.OSDs, " ")
	if disk.MetadataDevice {
		args = advice.List(disk.OSDs[:min(len(disk.OSDs), 1)], " ") + " --metadata" // the plugin finds the other OSDs
	}
	if disk.SMARTFailed || disk.WearPercent >= cephv1.WornOutPercent {
		return f.suggest(advice.Do("replace it").Plugin(cl.Namespace, "osd replace %s", args))
	}

	// A cable or controller causes I/O errors too.
	return f.suggest(advice.Do("check the node's kernel log").
		Then("if a cable or controller was at fault, archive the reports that this lists").Plugin(cl.Namespace, "ceph crash ls-new").
		Then("if the disk is, replace it").Plugin(cl.Namespace, "osd replace %s", args))
}

func beingReplaced(cl *cephv1.CephCluster, d cephv1.FailingDisk) bool {
	return slices.ContainsFunc(d.OSDs, func(id int) bool { return hasReplacement(cl, ceph.OSDName(id)) })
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

// nodeDisks is the latest device report of a node.
type nodeDisks struct {
	node    string
	devices []wire.Device
	// purged has the OSD on each device whose reason is purgedOSD, by the device's path.
	purged map[string]string
	// readFailure, if set, explains why there are no devices.
	readFailure *Finding
}

// hasOSD reports whether a disk of the node has an OSD, or is about to get one.
func (n nodeDisks) hasOSD() bool {
	return slices.ContainsFunc(n.devices, func(d wire.Device) bool { return d.Use || d.Reason == wire.InUse })
}

// deviceReports returns what each node has reported about its disks, ordered by the names of the reports.
func (q *inquiry) deviceReports(namespace string) []nodeDisks {
	return q.memoized("device reports "+namespace, func() (all []nodeDisks) {
		byName, err := reports.StatusMaps(q.ctx, q.Client, namespace)
		if err != nil {
			return []nodeDisks{{readFailure: failedRead("device reports", err)}}
		}

		for _, name := range slices.Sorted(maps.Keys(byName)) {
			n := nodeDisks{node: reports.Node(byName[name])}
			n.devices, err = reports.Devices(byName[name])
			n.readFailure = failedRead("disks of "+n.node, err)
			records, _ := reports.Records(byName[name]) // without them, no disk counts as that of a purged OSD
			n.purged = q.markPurged(namespace, n.devices, records)
			all = append(all, n)
		}
		return all
	})
}

// purgedOSD replaces the reason of a disk that holds an OSD which Ceph no longer has. A node cannot know that.
const purgedOSD wire.DeviceReason = "PurgedOSD"

// markPurged changes the devices of a node that hold a purged OSD, and returns those OSDs by their devices' paths. records are
// the OSDs that the node has found.
func (q *inquiry) markPurged(namespace string, devices []wire.Device, records []reports.Record) map[string]string {
	if !q.cephAnswers(namespace) {
		return nil
	}
	purged := map[string]string{}

	// A disk can hold several OSDs, or the metadata of another, and is in use while any of them exists.
	for i, d := range devices {
		isOn := func(part *wire.Part) bool {
			return part != nil && slices.Contains([]string{part.Path, "/dev/" + part.Disk}, d.Path)
		}
		held := slices.DeleteFunc(slices.Clone(records), func(r reports.Record) bool { return !slices.ContainsFunc([]*wire.Part{&r.Data, r.DB, r.WAL}, isOn) })
		exists := func(r reports.Record) bool { return q.ceph(namespace).nodeByID[r.ID].Type == "osd" }
		if len(held) > 0 && !slices.ContainsFunc(held, exists) && (d.Use || d.Reason == wire.InUse) {
			devices[i].Use = false
			devices[i].Reason = purgedOSD
			devices[i].Message = fmt.Sprintf("it still holds osd.%d, which was purged from Ceph", held[0].ID)
			purged[d.Path] = ceph.OSDName(held[0].ID)
		}
	}
	return purged
}

// unusedSelectedDisks explains the selected disks that serve no OSD, for a cluster that lacks OSDs. Another OSD on a node
// that has one adds no failure domain, so such nodes count only if Ceph has too few OSDs in all.
func (q *inquiry) unusedSelectedDisks(namespace string) []*Finding {
	tooFew := hasCheck(q.ceph(namespace).status, "TOO_FEW_OSDS")
	var found []*Finding
	for _, n := range q.deviceReports(namespace) {
		if tooFew || !n.hasOSD() {
			found = append(found, q.skippedDisks(namespace, n)...)
		}
	}
	return explainFew(found, itself)
}

// namedDisksWithData warns of the disks that spec.storage lists by name and that hold data. The cluster is Ready without them, but
// unlike a disk that a filter has skipped, the user expects each to become an OSD.
func (q *inquiry) namedDisksWithData(namespace string) (found []*Finding) {
	storage := q.cephCluster(namespace).Spec.Storage
	if len(storage.Devices) == 0 && !slices.ContainsFunc(storage.Nodes, func(n cephv1.Node) bool { return len(n.Devices) > 0 }) {
		return nil // the reports of a large cluster take a while to read
	}

	for _, n := range q.deviceReports(namespace) {
		n.devices = slices.DeleteFunc(slices.Clone(n.devices), func(d wire.Device) bool { return !d.Named || !holdsData(d) })
		if len(n.devices) > 0 {
			found = append(found, q.skippedDisks(namespace, n)...)
		}
	}
	return explainFew(found, (*Finding).problemAsWarning)
}

// holdsData reports whether a selected device is skipped for what is on it. A disk with partitions counts only if they are
// idle, because one of them may hold an OSD.
func holdsData(d wire.Device) bool { return d.Reason == wire.HasData || d.Wipe != nil }

func newDiskFinding(node string, disk wire.Device) *Finding {
	return newFinding(strings.TrimSuffix("disk "+disk.Path+" of node "+node+", serial "+disk.Serial, ", serial "))
}

// skippedDisks explains the disks of a node that spec.storage selects and that serve no OSD.
func (q *inquiry) skippedDisks(namespace string, n nodeDisks) (found []*Finding) {
	if n.readFailure != nil {
		return []*Finding{n.readFailure}
	}
	cl := q.cephCluster(namespace)
	if cl == nil {
		return nil
	}

	const guide = "guides/osd-provisioning.md"
	rescan := advice.Do("then request a scan").
		Kubectl(namespace, "annotate --overwrite cephcluster %s %s=%d", cl.Name, names.RescanAnnotation, q.Now().Unix())
	cannotBeUsed := []wire.DeviceReason{wire.TooSmall, wire.Unavailable, wire.NotInspected, wire.NoMetadata}
	for _, disk := range n.devices {
		f := newDiskFinding(n.node, disk).is(Problem, "is not used: %s", disk.Message)

		// A filter also matches the system disk and its partitions, which nobody expects to become OSDs.
		expected := disk.Named || disk.Type != device.Partition
		reported := q.reported(namespace, ofType(names.ConditionOSDsUp), withReasons("OSDPurged"), about(n.purged[disk.Path]))
		switch {
		case len(reported) > 0: // the operator names the same disk, and one fault is one cause
			f = reported[0]
		case disk.Reason == purgedOSD && q.servesAllData(namespace):
			f.Message += "; Ceph has all data without it, and a wiped disk gets a new OSD"
			wipe := &wire.Wipe{ByID: disk.ByID}
			f.suggest(wipe.Advice(n.node, "")[1:].And(rescan)) // the first step would keep data that nobody needs
		case disk.Reason == purgedOSD:
			f.suggest(advice.Do("keep it as it is until all PGs are active, because it may have the only copy of some"))
		case disk.Wipe != nil:
			f.suggest(disk.Wipe.Advice(n.node, "leave it out of spec.storage").And(rescan))
		case disk.Reason == wire.ForeignOSD && disk.Foreign != "":
			f.suggest(reports.KeepOtherCluster(cl, disk.Foreign).
				Then("only if that data is not needed, reuse the disk").Guide(guide + "#reuse-the-disks-of-another-cluster"))
		case disk.Reason == wire.NoSuchDevice:
			f.suggest(advice.Do("correct the name in spec.storage, or attach the disk").And(rescan))
		case disk.Reason == wire.HasData && disk.Named:
			f.suggest(advice.Do("it may be in use, so check that the name in spec.storage is right").Guide(guide + "#a-disk-is-skipped"))
		case slices.Contains(cannotBeUsed, disk.Reason) && expected:
			f.suggest(advice.Do("remove that reason").Guide(guide + "#a-disk-is-skipped").And(rescan))
		case disk.Reason != wire.AwaitsConsent: // a disk that awaits consent is listed, and its message has the remedy
			continue
		}
		found = append(found, f)
	}
	return found
}

// addSpareDisksTip adds a tip to f, whose remedy asks for a disk. The tip names a few blank disks that spec.storage does not
// select, on the nodes for which helps returns true.
func (q *inquiry) addSpareDisksTip(f *Finding, namespace string, helps func(nodeDisks) bool) {
	var spares []advice.Text
	for _, n := range q.deviceReports(namespace) {
		for _, d := range n.devices {
			if d.Spare() && len(spares) < maxExamples && helps(n) {
				spares = append(spares, advice.Format("%s on node %s", cmp.Or(d.ByID, d.Path), n.node))
			}
		}
	}

	if len(spares) > 0 && f.Remedy != "" {
		f.setTip(advice.Do("these disks look blank, but spec.storage does not select them: %s", advice.List(spares, ", ")))
	}
}

func anyNode(nodeDisks) bool { return true }

// nodesWithoutDisks explains the nodes on which spec.storage selects no usable disk.
func (q *inquiry) nodesWithoutDisks(namespace string) []*Finding {
	return explainFew(slices.DeleteFunc(slices.Clone(q.deviceReports(namespace)), nodeDisks.hasOSD), func(n nodeDisks) *Finding {
		reasons := []string{"none is used"}
		for _, d := range n.devices {
			if d.Reason != wire.UnsupportedDeviceType && d.Reason != wire.NoDeviceNode {
				reasons = append(reasons, d.Path+": "+d.Message)
			}
		}
		return cmp.Or(n.readFailure, newFinding("disks of "+n.node).is(Problem, "%s", kit.FewOf(reasons, "; ")).
			suggest(advice.Do("attach a blank disk, or select one in spec.storage")))
	})
}

// withDiskOfOSD completes the finding about the pod of an OSD that does not run. Its title gets what finds the disk in a chassis.
// If the node's last scan could not read that disk, that is the cause.
func (q *inquiry) withDiskOfOSD(f *Finding, pod *corev1.Pod, id string) {
	// Without the Deployment or the node's report, the pod remains the cause.
	var d appsv1.Deployment
	var report corev1.ConfigMap
	q.get("Deployment", pod.Namespace, osdspec.App+"-"+id, &d)
	q.get("ConfigMap", pod.Namespace, osdspec.StatusMap(nodeOf(pod)), &report)
	record, _ := reports.OnDeployment(&d)
	devices, _ := reports.Devices(&report)

	if record.Data.Serial == "" {
		return
	}
	f.title += strings.TrimSuffix(", disk with serial "+record.Data.Serial+", slot "+record.Data.Slot, ", slot ")

	for _, disk := range devices {
		if disk.Serial == record.Data.Serial && disk.Reason == wire.NotInspected {
			f.needs(newDiskFinding(nodeOf(pod), disk).is(Problem, "holds osd.%s, and %s", id, disk.Message).
				suggest(advice.Do("check its cable and the node's kernel log, because its data may be intact").
					Then("if the disk has failed, replace it").Plugin(pod.Namespace, "osd replace %s", id)))
		}
	}
}

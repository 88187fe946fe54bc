package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// Listing is the output of "osd ls".
type Listing struct {
	OSDs []ListedOSD `json:"osds"`
	// FailingDisks is the CephCluster's status.diskHealth.failing.
	FailingDisks []cephv1.FailingDisk `json:"failingDisks,omitempty"`
	// Problems says what could not be read.
	Problems []string `json:"problems,omitempty"`

	cluster *cephv1.CephCluster
}

// ListedOSD is one OSD. A field is empty if it is unknown.
type ListedOSD struct {
	ID   int    `json:"id"`
	Node string `json:"node,omitempty"`
	// Disk is the path of the data disk, or "pvc/NAME". For an OSD that is down, the path is from the node's last scan.
	Disk   string `json:"disk,omitempty"`
	Serial string `json:"serial,omitempty"`
	Class  string `json:"class,omitempty"`
	// Size and Used are in bytes. Ceph knows them only for an OSD that is in.
	Size uint64 `json:"size,omitempty"`
	Used uint64 `json:"used,omitempty"`
	// State is Ceph's, such as "up, in", "down, out" or "destroyed", or else "not in Ceph" or "unknown".
	State string `json:"state"`
	// Replacement is the phase of a replacement, removal or migration.
	Replacement string `json:"replacement,omitempty"`
	// DiskHealth is a summary such as "SMART passed, 3% worn", "no SMART data" or "FAILING: SMART failed".
	DiskHealth string `json:"diskHealth"`

	// down is true only if Ceph has said so. upFrom is the OSD map epoch of the last start.
	down   bool
	upFrom int
}

// List joins the OSDs' Deployments and the nodes' reports with Ceph's view. It goes on if Ceph does not answer.
func List(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster) (Listing, error) {
	objects, err := inventory.Read(ctx, p.Client, c.Namespace)
	if err != nil {
		return Listing{}, plugin.Explain(err, "reading the OSDs")
	}

	fsid := ptr.Deref(c.Status.CephStatus, cephv1.CephStatus{}).FSID

	rows, problems := new(inventory.Parser).Join(objects, fsid)
	live, cephErr := osdsInCeph(ctx, p, c.Namespace) // the error becomes one of the listing's Problems
	byID := joinOSDs(rows, live)

	for _, r := range plugin.ReplacementsOf(c) {
		if o := byID[r.ID]; o != nil {
			o.Replacement = string(r.Phase)
		}
	}

	list := Listing{OSDs: []ListedOSD{}, FailingDisks: c.Status.DiskHealth.Failing, cluster: c}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		byID[id].DiskHealth = plugin.DiskHealthOf(c.Status.DiskHealth, id)
		list.OSDs = append(list.OSDs, *byID[id])
	}

	for _, problem := range append(problems, cephErr) {
		if problem != nil {
			list.Problems = append(list.Problems, problem.Error())
		}
	}
	return list, ctx.Err()
}

// cephOSDs is Ceph's view of the OSDs.
type cephOSDs struct {
	entries  []cephosd.OSD
	tree     cephosd.Tree
	metadata []cephosd.Metadata
	usage    cephosd.Usage
}

// osdsInCeph reads Ceph's view. It returns nil if the mons do not answer. If only the metadata or the usage, which needs
// a mgr, cannot be read, it returns what it has together with the error.
func osdsInCeph(ctx context.Context, p *plugin.Plugin, namespace string) (*cephOSDs, error) {
	operator, err := p.Connect(ctx, namespace)
	if err != nil {
		return nil, err
	}
	defer operator.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, 3*remote.QuorumTimeout, errors.New("no answer"))
	defer cancel()

	var live cephOSDs
	commands := cephosd.New(operator.Ceph(namespace))
	live.tree, err = commands.Tree(ctx)
	if err == nil {
		live.entries, err = commands.Info(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("asking the mons for the state: %w", err)
	}

	live.metadata, err = commands.Metadata(ctx)
	if err != nil {
		return &live, fmt.Errorf("asking the mons for the disks' names: %w", err)
	}
	live.usage, err = commands.DF(ctx)
	if err != nil {
		return &live, fmt.Errorf("asking the mgr for the use: %w", err)
	}
	return &live, nil
}

// joinOSDs returns the OSDs that have a Deployment or are in Ceph. live is nil if Ceph did not answer.
func joinOSDs(rows inventory.Rows, live *cephOSDs) map[int]*ListedOSD {
	stateIfAbsent := "not in Ceph"
	if live == nil {
		stateIfAbsent = "unknown"
	}

	byID := map[int]*ListedOSD{}
	for id, row := range rows {
		if row.Workload.Exists() {
			// Until Ceph says otherwise below, an OSD is not taken to be up.
			byID[id] = listedFromRecord(id, row.CurrentDisk(), stateIfAbsent, false)
		}
	}
	if live == nil {
		return byID
	}

	isUp := map[int]bool{}
	for _, entry := range live.entries {
		state := StateOf(entry)
		if entry.Destroyed() {
			state = "destroyed"
		}
		byID[entry.ID] = listedFromRecord(entry.ID, diskOf(entry, rows[entry.ID]), state, bool(entry.Up))
		byID[entry.ID].down = !bool(entry.Up)
		byID[entry.ID].upFrom = entry.UpFrom
		isUp[entry.ID] = bool(entry.Up)
	}

	for _, m := range live.metadata {
		// Kernel names can change at a reboot, which causes no scan. An OSD tells Ceph the names whenever it starts.
		if o := byID[m.ID]; o != nil && isUp[m.ID] {
			o.Node = cmp.Or(o.Node, m.Hostname)
			o.Disk = currentDiskName(o.Disk, m)
		}
	}

	for _, n := range slices.Concat(live.tree.Nodes, live.tree.Stray) {
		if o := byID[n.ID]; o != nil {
			o.Class = cmp.Or(n.DeviceClass, o.Class)
		}
	}

	for _, n := range slices.Concat(live.usage.Nodes, live.usage.Stray) {
		if o := byID[n.ID]; o != nil {
			o.Size = uint64(max(n.KB, 0)) << 10
			o.Used = uint64(max(n.KBUsed, 0)) << 10
		}
	}
	return byID
}

// diskOf returns the record of the disk that Ceph's OSD is on, or the zero value. A Deployment can outlive its OSD,
// whose ID then goes to another disk.
func diskOf(entry cephosd.OSD, row inventory.OSD) reports.Record {
	// A destroyed OSD has no UUID in Ceph. Its old disk is listed, because that is the one to pull.
	own := row.CurrentDisk()
	if own.UUID == entry.UUID || entry.Destroyed() {
		return own
	}

	for _, disk := range row.Disks {
		if disk.UUID == entry.UUID {
			return disk
		}
	}
	return reports.Record{}
}

// partitionNumber ends the name of a partition, as in sdb1 and nvme0n1p1.
var partitionNumber = regexp.MustCompile(`^p?\d+$`)

// currentDiskName returns the scanned name of an OSD's disk, unless the running OSD has reported another.
func currentDiskName(scanned string, m cephosd.Metadata) string {
	// With a metadata device, Ceph lists several disks. The data is on the one that BlueStore has opened.
	disk := m.Devices
	if disks := strings.Split(m.Devices, ","); len(disks) > 1 {
		disk = path.Base(m.BdevPath)
		if !slices.Contains(disks, disk) {
			return scanned
		}
	}

	// Ceph reports sdb for an OSD on sdb2, so a scanned partition of that disk is the more exact name.
	number, onThatDisk := strings.CutPrefix(scanned, "/dev/"+disk)
	isPartition := onThatDisk && partitionNumber.MatchString(number)
	if disk == "" || isPartition || strings.HasPrefix(scanned, "pvc/") {
		return scanned
	}
	return "/dev/" + disk
}

// listedFromRecord returns the row of an OSD whose disk the record describes. up says whether Ceph reports the OSD as up.
func listedFromRecord(id int, r reports.Record, state string, up bool) *ListedOSD {
	o := &ListedOSD{ID: id, Node: r.Node, Disk: r.Data.Path, Serial: r.Data.Serial, Class: r.DeviceClass, State: state}

	// Path may be that of a logical volume. The user needs the physical disk below it.
	if r.Data.Disk != "" {
		o.Disk = path.Join("/dev", path.Base(r.Data.Disk))
	}

	// After a reboot, the kernel name of a dead OSD may belong to a healthy disk, and no serial number would show that.
	if !up && r.Data.Serial == "" {
		o.Disk = cmp.Or(r.Data.ByPath, o.Disk)
	}

	if r.Volumes != nil {
		o.Disk = "pvc/" + r.Volumes.Data
		o.Node = r.Host // a portable OSD has none
	}
	return o
}

// StateOf returns "up, in", "down, out" and so on.
func StateOf(o cephosd.OSD) string {
	up := "down"
	if o.Up {
		up = "up"
	}

	in := "out"
	if o.In {
		in = "in"
	}
	return up + ", " + in
}

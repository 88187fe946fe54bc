package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// OSDList is the output of "osd ls".
type OSDList struct {
	OSDs []ListedOSD `json:"osds"`
	// FailingDisks is the CephCluster's status.diskHealth.failing.
	FailingDisks []cephv1.FailingDisk `json:"failingDisks,omitempty"`
	// Problems says what could not be read.
	Problems []string `json:"problems,omitempty"`
}

// ListedOSD is one OSD. A field is empty if it is unknown.
type ListedOSD struct {
	ID   int    `json:"id"`
	Node string `json:"node,omitempty"`
	// Disk is the path of the data disk at the node's last scan, or "pvc/NAME".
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
}

// ListOSDs joins the OSDs' Deployments and the nodes' reports with Ceph's view. It goes on if Ceph does not answer.
func (p *Plugin) ListOSDs(ctx context.Context, w Target) (OSDList, error) {
	c, err := p.Cluster(ctx, w)
	if err != nil {
		return OSDList{}, err
	}
	objects, err := inventory.Read(ctx, p.Client, c.Namespace)
	if err != nil {
		return OSDList{}, Explain(err, "reading the OSDs")
	}
	fsid := ""
	if c.Status.CephStatus != nil {
		fsid = c.Status.CephStatus.FSID
	}
	rows, problems := new(inventory.Parser).Join(objects, fsid)
	tree, usage, err := p.osdsInCeph(ctx, c.Namespace)

	byID := map[int]*ListedOSD{}
	stateIfAbsent := "not in Ceph"
	if tree == nil {
		stateIfAbsent = "unknown"
	}
	for id, row := range rows {
		if row.Workload.Exists() {
			byID[id] = listedFromRecord(id, row.CurrentDisk(), stateIfAbsent)
		}
	}
	if tree != nil {
		addCeph(byID, *tree, usage)
	}
	for _, r := range replacementsOf(c) {
		if o := byID[r.ID]; o != nil {
			o.Replacement = string(r.Phase)
		}
	}

	list := OSDList{OSDs: []ListedOSD{}, FailingDisks: c.Status.DiskHealth.Failing}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		byID[id].DiskHealth = DiskHealthOf(c.Status.DiskHealth, id)
		list.OSDs = append(list.OSDs, *byID[id])
	}
	for _, problem := range append(problems, err) {
		if problem != nil {
			list.Problems = append(list.Problems, problem.Error())
		}
	}
	return list, ctx.Err()
}

// osdsInCeph returns a nil tree if the mons do not answer. The usage needs a mgr too.
func (p *Plugin) osdsInCeph(ctx context.Context, namespace string) (*osd.Tree, osd.Usage, error) {
	operator, err := p.Connect(ctx, namespace)
	if err != nil {
		return nil, osd.Usage{}, err
	}
	defer operator.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, 3*remote.QuorumTimeout, errors.New("no answer"))
	defer cancel()
	commands := osd.New(operator.Ceph(namespace))
	tree, err := commands.Tree(ctx)
	if err != nil {
		return nil, osd.Usage{}, fmt.Errorf("asking the mons for the state: %w", err)
	}
	usage, err := commands.DF(ctx)
	if err != nil {
		return &tree, osd.Usage{}, fmt.Errorf("asking the mgr for the use: %w", err)
	}
	return &tree, usage, nil
}

func listedFromRecord(id int, r reports.Record, state string) *ListedOSD {
	o := &ListedOSD{ID: id, Node: r.Node, Disk: r.Data.Path, Serial: r.Data.Serial, Class: r.DeviceClass, State: state}
	if r.Data.Disk != "" { // below a logical volume
		o.Disk = path.Join("/dev", path.Base(r.Data.Disk))
	}
	if r.Volumes != nil {
		o.Disk = "pvc/" + r.Volumes.Data
		o.Node = r.Host // a portable OSD has none
	}
	return o
}

func addCeph(byID map[int]*ListedOSD, tree osd.Tree, usage osd.Usage) {
	for _, n := range slices.Concat(tree.Nodes, tree.Stray) {
		if n.Type != "osd" {
			continue
		}
		o := cmp.Or(byID[n.ID], &ListedOSD{ID: n.ID})
		byID[n.ID] = o
		o.Class = cmp.Or(n.DeviceClass, o.Class)
		switch {
		case n.Status == "destroyed":
			o.State = n.Status
		case n.Reweight > 0:
			o.State = n.Status + ", in"
		default:
			o.State = n.Status + ", out"
		}
	}
	for _, n := range slices.Concat(usage.Nodes, usage.Stray) {
		if o := byID[n.ID]; o != nil {
			o.Size = uint64(max(n.KB, 0)) << 10
			o.Used = uint64(max(n.KBUsed, 0)) << 10
		}
	}
}

// Render writes a table, then where the failing disks are, and then what could not be read.
func (l OSDList) Render(out io.Writer) error {
	rows := [][]string{{"ID", "NODE", "DISK", "SERIAL", "CLASS", "USE", "STATE", "DISK HEALTH"}}
	for _, o := range l.OSDs {
		use := "-"
		if o.Size > 0 {
			use = fmt.Sprintf("%d%% of %s", o.Used*100/o.Size, Size(o.Size))
		}
		state := o.State
		if o.Replacement != "" {
			state += " (" + o.Replacement + ")"
		}
		rows = append(rows, []string{
			fmt.Sprint(o.ID), cmp.Or(o.Node, "-"), cmp.Or(o.Disk, "-"), cmp.Or(o.Serial, "-"), cmp.Or(o.Class, "-"), use, state, o.DiskHealth,
		})
	}
	err := Table(out, rows...)
	for _, d := range l.FailingDisks {
		if err == nil {
			_, err = fmt.Fprintln(out, OneLine("Failing "+DiskName(d)+": "+DescribeFailingDisk(d)))
		}
	}
	for _, problem := range l.Problems {
		if err == nil {
			_, err = fmt.Fprintln(out, "Not read:", OneLine(problem))
		}
	}
	return err
}

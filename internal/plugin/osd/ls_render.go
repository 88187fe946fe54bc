package osd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// Render writes a table. The failing disks, the operations in progress and what could not be read follow it.
func (l Listing) Render(out io.Writer) error {
	page := display.NewPage(out)
	l.writeTable(page)

	for _, d := range l.FailingDisks {
		page.Marked(display.Problem, "Failing "+plugin.DiskName(d)+": "+plugin.DescribeFailingDisk(d))
	}

	var operations []string
	for _, o := range l.OSDs {
		if o.Replacement != "" {
			operations = append(operations, fmt.Sprintf("osd.%d (%s)", o.ID, o.Replacement))
		}
	}
	if len(operations) > 0 {
		writeStatusCommand(page, "Being replaced, removed or migrated: "+kit.Few(operations)+". For the next step, run:", l.cluster)
	}

	l.writeProblems(page)
	return page.Err()
}

func (l Listing) writeTable(page display.Page) {
	columns := display.Columns("ID", "NODE", "DISK", "SERIAL", "CLASS", "USE", "STATE", "DISK HEALTH")

	// Only -o wide shows the wear of a disk. The signs of a failing disk follow the table.
	withoutWear := l.cluster.Status.DiskHealth
	withoutWear.WearPercent = nil

	var rows []display.Row
	for _, o := range l.OSDs {
		use := "-"
		if o.Size > 0 {
			use = fmt.Sprintf("%d%% of %s", o.Used*100/o.Size, plugin.Size(o.Size))
		}

		failing := len(plugin.FailingDisksOf(withoutWear, o.ID)) > 0
		health := plugin.DiskHealthOf(withoutWear, o.ID)
		switch {
		case page.Wide():
			health = o.DiskHealth
		case failing:
			health = "FAILING"
		}

		row := display.Row{Cells: []string{
			strconv.Itoa(o.ID), plugin.Dash(o.Node), plugin.Dash(o.Disk), plugin.Dash(o.Serial), plugin.Dash(o.Class), use, o.State, health,
		}}
		if failing || o.down {
			row.Severity = display.Problem
		}
		rows = append(rows, row)
	}
	page.Table(columns, rows)
}

func (l Listing) writeProblems(page display.Page) {
	for _, problem := range l.Problems {
		page.Labeled(display.Warning, "Not read: ", 0).Text(problem)
	}
}

// showDisks prints the rows of "osd ls" for some OSDs to standard error, so that the user sees what a command is about
// to act on. It returns the value of names.ReplaceSeenDownAnnotation for each of them that Ceph reports as down.
func showDisks(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, ids []int) (map[int]string, error) {
	list, err := List(ctx, p, c)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	// Listing needs more permissions than the request does, so a failure is shown and does not stop the command.
	if err != nil {
		list = Listing{Problems: []string{err.Error()}, cluster: c}
	}
	list.OSDs = slices.DeleteFunc(list.OSDs, func(o ListedOSD) bool { return !slices.Contains(ids, o.ID) })

	page := display.NewPage(cmp.Or(p.Err, io.Discard))
	if len(list.OSDs) > 0 {
		list.writeTable(page)
	}
	list.writeProblems(page)

	seenDown := map[int]string{}
	for _, o := range list.OSDs {
		if o.down {
			seenDown[o.ID] = spec.SeenDown(o.ID, o.upFrom)
		}
	}
	return seenDown, page.Err()
}

// Package provision implements the OSD prepare Job: scan, select, prepare, rescan, report.
//
// Each device is rechecked just before it is written. The report comes from the second scan, not
// from command results.
package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/osd/swap"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// State is the provisioning phase. The values match Rook's status ConfigMap.
type State string

// The states in their order.
const (
	Orchestrating State = "orchestrating"
	Completed     State = "completed"
	Failed        State = "failed"
)

// Report is a node's provisioning status.
type Report struct {
	State   State  `json:"status"`
	Message string `json:"message,omitempty"`
	// OSDs of this cluster on the node's disks.
	OSDs []wire.OSD `json:"osds"`
	// Devices with the verdict on each.
	Devices []wire.Device `json:"devices"`
	// Problems are non-fatal errors that need attention.
	Problems []string `json:"problems,omitempty"`
	// Swaps is the result of the search for replacement disks; nil if no OSD awaits one, has had its disk swapped,
	// or has a disk whose swap only another scan would notice.
	Swaps *wire.Outcome `json:"swaps,omitempty"`
}

// Reporter stores the report where the operator reads it.
type Reporter func(ctx context.Context, r Report) error

// Scanner reads a node's devices.
type Scanner interface {
	Scan(ctx context.Context) (inspect.Result, error)
	Inventory(ctx context.Context, path string) (device.Inventory, error)
}

// Node provides the device operations that provisioning needs.
type Node interface {
	Scanner
	CheckUnused(ctx context.Context, d device.Device) error
	// Hold verifies a device's identity and prevents reuse of its name until release is called.
	Hold(ctx context.Context, d device.Device) (release func(), err error)
}

// Preparer creates OSDs.
type Preparer interface {
	// Recover cleans up unfinished attempts of earlier runs and returns any problems.
	Recover(ctx context.Context) []string
	// Prepare runs a command on devices just verified blank. It is called concurrently for Raw
	// commands.
	Prepare(ctx context.Context, c prepare.Command, devices []device.Device) error
}

// maxParallel is how many raw OSDs are created concurrently. Each takes about a second of CPU and
// of disk wait.
const maxParallel = 4

// Run provisions the node, then stores and returns the final report. It returns an error only if
// scanning or storing fails; device failures are in the report.
func Run(ctx context.Context, node Node, preparer Preparer, sel choice.Selection, facts choice.Facts, report Reporter) (Report, error) {
	if err := report(ctx, Report{State: Orchestrating}); err != nil {
		return Report{}, fmt.Errorf("storing the report: %w", err)
	}

	// Unfinished attempts are rolled back before the scan, so that their disks are blank again and can be chosen.
	recoveryProblems := preparer.Recover(ctx)
	selected, err := Select(ctx, node, sel, facts)
	if err != nil {
		failed := Report{State: Failed, Message: err.Error()}
		return failed, errors.Join(err, report(ctx, failed))
	}
	observed := selected.Observed
	problems := append(recoveryProblems, observed.Problems()...)

	commands := prepare.Commands(selected.Verdicts, observed.Devices)
	wanted := 0
	for _, c := range commands {
		wanted += c.OSDs
	}
	for _, err := range executeAll(ctx, node, preparer, commands, observed.Devices) {
		problems = append(problems, err.Error())
	}

	// The report comes from a second scan, because a command can fail after creating its OSD, or succeed without one.
	before := observed
	if len(commands) > 0 {
		observed, err = node.Scan(ctx)
		if err != nil {
			failed := Report{State: Failed, Message: "after preparing: " + err.Error(), Devices: selected.Devices(before), Problems: problems}
			return failed, errors.Join(err, report(ctx, failed))
		}
	}

	osds, skipped := ActiveOSDs(observed, facts.FSID, facts.Pending)
	final := Report{
		State:    Completed,
		OSDs:     osds,
		Swaps:    selected.Swaps,
		Devices:  selected.Devices(observed),
		Problems: append(problems, skipped...),
	}
	if made := countNewOSDs(before, observed, facts.FSID); made < wanted {
		final.State = Failed
		final.Message = fmt.Sprintf("%d of %d new OSDs were created", made, wanted)
	} else if wanted > 0 {
		final.Message = fmt.Sprintf("%d new OSDs were created", made)
	}

	if err := report(ctx, final); err != nil {
		return final, fmt.Errorf("storing the report: %w", err)
	}
	return final, nil
}

// Selected is what a scan has found and decided, before anything is written.
type Selected struct {
	Observed inspect.Result
	Verdicts []choice.Verdict
	// Swaps is as in Report.
	Swaps *wire.Outcome
	// wipes has the disks that the user may be told to wipe, by path.
	wipes map[string]*wire.Wipe
}

// Select scans the devices, finds the disks of replacements, and gives every device a verdict. It writes nothing.
func Select(ctx context.Context, node Scanner, sel choice.Selection, facts choice.Facts) (Selected, error) {
	observed, err := node.Scan(ctx)
	if err != nil {
		return Selected{}, err
	}

	// The disks of replacements are reserved before anything is chosen, or they would become new OSDs.
	swaps := inspectReplacementDisks(ctx, node, facts, observed)
	facts.Reserved = mergeReservations(facts.Reserved, swaps.Reserved)
	verdicts := choice.Choose(observed.Devices, sel, facts)

	// The first choice only shows which devices are worth an inventory.
	observed.Devices = slices.Clone(observed.Devices)
	for i, dev := range observed.Devices {
		unusedMetadataDevice := verdicts[i].Reason == wire.MetadataOnly && len(dev.OSDs) == 0
		needsInventory := verdicts[i].Reason == wire.NotInspected || unusedMetadataDevice
		if needsInventory && observed.Unreadable[dev.Name] == nil {
			observed.Devices[i].Inventory = inventoryOf(ctx, node, dev)
		}
	}
	verdicts = choice.Choose(observed.Devices, sel, facts)

	// udev remembers the signature of a disk that has become unreadable, and the read error says more than that.
	for i, verdict := range verdicts {
		if err := observed.Unreadable[verdict.Device.Name]; err != nil && (verdict.Reason == wire.HasData || verdict.Reason == wire.NotInspected) {
			verdicts[i].Reason = wire.NotInspected
			verdicts[i].Message = "it cannot be read: " + err.Error()
		}
	}

	selected := Selected{Observed: observed, Verdicts: verdicts, wipes: inspectUsedDisks(ctx, node, verdicts, observed, facts)}

	// The search is reported only if it has something to say. See Report.Swaps.
	if len(facts.Pending)+len(swaps.Swapped) > 0 || swaps.Refused {
		selected.Swaps = &swaps
	}
	return selected, nil
}

// inspectUsedDisks looks at the selected disks that are not used because they hold old data. For each it returns, by path,
// the advice to wipe it, or nil if the user must not be told to.
func inspectUsedDisks(ctx context.Context, node Scanner, verdicts []choice.Verdict, observed inspect.Result, facts choice.Facts) map[string]*wire.Wipe {
	// No wipe is advised for a disk if any device on it cannot be read, is about to become an OSD or its database, or is
	// waiting for consent to that.
	mustKeep := map[string]bool{}
	for _, verdict := range verdicts {
		mustKeep[verdict.Device.Name] = verdict.Use || verdict.MetadataDevice || verdict.Withheld || observed.Unreadable[verdict.Device.Name] != nil
	}

	wipes := map[string]*wire.Wipe{}
	for _, verdict := range verdicts {
		dev := verdict.Device
		holdsData := verdict.Reason == wire.HasData || verdict.Reason == wire.HasHolders
		hasPartToKeep := slices.ContainsFunc(device.Tree(dev, observed.Devices), func(part device.Device) bool { return mustKeep[part.Name] || len(part.OSDs) > 0 })
		if !holdsData || hasPartToKeep || dev.Type == device.Partition {
			continue
		}

		if dev.Inventory == nil {
			dev.Inventory = inventoryOf(ctx, node, dev)
		}
		wipes[dev.Path] = swap.WipeOf(dev, observed.Devices, facts.Volumes)
	}
	return wipes
}

// executeAll runs the raw commands concurrently, since each has its own device, then the others
// sequentially. It returns the errors in command order.
func executeAll(ctx context.Context, node Node, preparer Preparer, commands []prepare.Command, devices []device.Device) []error {
	errs := make([]error, len(commands))
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxParallel)
	for i, command := range commands {
		if command.Raw {
			wg.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				errs[i] = execute(ctx, node, preparer, command, devices, nil) // a raw OSD has no metadata device
			})
		}
	}
	wg.Wait()

	assigned := map[string]bool{}
	for i, command := range commands {
		if !command.Raw {
			errs[i] = execute(ctx, node, preparer, command, devices, assigned)
		}
	}
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// execute runs one command after rechecking that its devices are unused and blank. Allocating the
// OSD id can take arbitrarily long, and meanwhile a removed disk's name could go to a disk with
// data. All disks are therefore held open from before the check until the end. assigned lists the
// metadata devices used by earlier commands.
func execute(ctx context.Context, node Node, preparer Preparer, command prepare.Command, devices []device.Device, assigned map[string]bool) error {
	named := strings.Join(command.Devices, ", ")

	for _, path := range append(slices.Clone(command.Devices), command.MetadataDevice) {
		for _, d := range disksToHold(devices, path) {
			release, err := node.Hold(ctx, d)
			if err != nil {
				return fmt.Errorf("preparing %s: %w", named, err)
			}
			defer release()
		}
	}

	blank, err := recheckDataDevices(ctx, node, command.Devices, devices)
	if err != nil {
		return err
	}

	// A metadata device is checked only before its first database. After that, it is no longer blank.
	if i := device.Find(devices, command.MetadataDevice); i >= 0 && wasBlankMetadataDevice(devices[i]) && !assigned[command.MetadataDevice] {
		if err := recheck(ctx, node, devices[i], choice.ForDatabase); err != nil {
			return fmt.Errorf("preparing %s: its database: %w", named, err)
		}
	}
	if command.MetadataDevice != "" {
		assigned[command.MetadataDevice] = true
	}

	if err := preparer.Prepare(ctx, command, blank); err != nil {
		return fmt.Errorf("preparing %s: %w", named, err)
	}
	return nil
}

// disksToHold returns the devices to hold open for ref: itself, or the disks under a partition or LV.
// Holding a partition or LV would block ceph-volume's rollback, and is unnecessary because its
// name derives from its disk.
func disksToHold(devices []device.Device, ref string) []device.Device {
	i := device.Find(devices, ref)
	if i < 0 {
		return nil
	}

	dev := devices[i]
	if dev.Type != device.Partition && dev.Type != device.LVM {
		return []device.Device{dev}
	}

	var disks []device.Device
	for _, parent := range dev.Parents {
		disks = append(disks, disksToHold(devices, parent)...)
	}
	return disks
}

// recheckDataDevices verifies that the data devices are still unused and blank, and returns them.
func recheckDataDevices(ctx context.Context, node Node, paths []string, devices []device.Device) ([]device.Device, error) {
	var blank []device.Device
	for _, path := range paths {
		i := device.Find(devices, path)
		if i < 0 {
			return nil, fmt.Errorf("preparing %s: the device is gone", path)
		}
		if err := recheck(ctx, node, devices[i], forData); err != nil {
			return nil, fmt.Errorf("preparing %s: %w", path, err)
		}
		blank = append(blank, devices[i])
	}
	return blank, nil
}

// wasBlankMetadataDevice reports whether a metadata device was blank when it was chosen: a volume or a
// partition, which becomes one database as it is, and a disk that has no databases yet.
func wasBlankMetadataDevice(d device.Device) bool {
	return choice.WrittenWhole(d) || (d.Inventory != nil && choice.ForDatabase(*d.Inventory).Available)
}

// forData returns the inventory without the objection to random data, which the choice has judged.
func forData(inventory device.Inventory) device.Inventory {
	return inventory.Without(device.HasUnknownData)
}

// recheck verifies that a device is still unused and blank. applicable drops the objections that do not apply to its role.
//
// It repeats the inventory, because earlier disks may have taken minutes, and a disk can be in use without being open or
// having a BlueStore label.
func recheck(ctx context.Context, node Node, dev device.Device, applicable func(device.Inventory) device.Inventory) error {
	if err := node.CheckUnused(ctx, dev); err != nil {
		return err
	}

	inventory, err := node.Inventory(ctx, dev.Path)
	if err != nil {
		return err
	}

	inventory = applicable(inventory)
	if !inventory.Available {
		return fmt.Errorf("%s was free when it was chosen, and is rejected now: %s", dev.Path, strings.Join(inventory.Rejected, "; "))
	}
	return nil
}

// countNewOSDs counts the OSDs of this cluster that were not there before, by uuid.
func countNewOSDs(before, after inspect.Result, fsid string) int {
	old, _ := prepare.Results(before.Found, before.Devices, fsid)
	now, _ := prepare.Results(after.Found, after.Devices, fsid)

	count := 0
	for _, osd := range now {
		if !slices.ContainsFunc(old, func(p wire.OSD) bool { return p.UUID == osd.UUID }) {
			count++
		}
	}
	return count
}

// Devices returns the verdicts as the report lists them. now is the latest scan, which follows any preparation.
func (s Selected) Devices(now inspect.Result) []wire.Device {
	devices := make([]wire.Device, 0, len(s.Verdicts))
	for _, verdict := range s.Verdicts {
		dev := verdict.Device

		// The report must have the signature that a new OSD has given the disk. If the disk is later swapped for a blank one
		// that looks the same otherwise, the loss of that signature is all that the device watch can notice.
		if i := device.Find(now.Devices, dev.Path); i >= 0 {
			dev.Probed = now.Devices[i].Probed
		}
		devices = append(devices, wire.Device{
			Path: dev.Path, Type: dev.Type, Size: dev.Size, Serial: dev.Serial, WWN: dev.WWN, Model: dev.Model, ByID: dev.ByID(s.Observed.Devices...),
			Slot: dev.Slot, Enclosure: dev.Enclosure, Bay: dev.Bay, Probed: dev.Probed,
			Use: verdict.Use, Reason: verdict.Reason, Message: verdict.Message, Foreign: verdict.Foreign, Withheld: verdict.Withheld,
			Named: verdict.Ref != "" || verdict.MetadataDevice, Wipe: s.wipes[dev.Path],
		})
	}
	return devices
}

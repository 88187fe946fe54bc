package guest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// PowerOff kills the guest's kernel, as a power failure does. Only what has reached its disks survives.
func PowerOff(ctx context.Context, name string) error {
	return withRecord(name, func(dir string, rec *record) error { return cutPower(ctx, dir, rec) })
}

func cutPower(ctx context.Context, dir string, rec *record) error {
	ctx, cancel := context.WithTimeout(ctx, downLimit)
	defer cancel()
	pids, err := marked(dir)
	if err != nil {
		return err
	}
	if err := killAll(ctx, pids); err != nil {
		return fmt.Errorf("cutting the power of the guest %s: %w", rec.Name, err)
	}
	rec.Off, rec.Ready = true, false
	return errors.Join(rec.save(dir), os.RemoveAll(filepath.Join(dir, socketDir)))
}

// Boot holds the options of PowerOn.
type Boot struct {
	// RenameDisks gives every disk another kernel name. Slots and serial numbers stay.
	RenameDisks bool
	// BeforeDisks, if set, runs before the guest sees its disks.
	BeforeDisks func(context.Context, *Guest) error
}

// PowerOn boots a guest that is powered off, with its disks. Its root file system starts afresh. On failure
// the guest is off again.
func PowerOn(ctx context.Context, name string, b Boot) (g *Guest, err error) {
	err = withRecord(name, func(dir string, rec *record) error {
		if !rec.Off {
			return fmt.Errorf("the guest %s is not powered off", name)
		}
		if g, err = reboot(ctx, dir, rec, b); err != nil {
			return errors.Join(err, cutPower(context.WithoutCancel(ctx), dir, rec))
		}
		return nil
	})
	return g, err
}

func reboot(ctx context.Context, dir string, rec *record, b Boot) (*Guest, error) {
	var join *Join
	if rec.Lab != "" {
		var err error
		if join, err = JoinLab(rec.Lab); err != nil {
			return nil, err
		}
	}
	if b.RenameDisks {
		rec.Shift = (rec.Shift + 1) % MaxDisks
	}
	rec.Off = false
	g, err := runKernel(ctx, dir, rec, join)
	if err != nil {
		return nil, err
	}
	if err := g.Put(ctx, "/etc/udev/rules.d/61-castellan-slots.rules", 0o644, strings.NewReader(slotRules(rec))); err != nil {
		return nil, err
	}
	if _, err := g.Output(ctx, "udevadm", "control", "--reload"); err != nil {
		return nil, err
	}
	if b.BeforeDisks != nil {
		if err := b.BeforeDisks(ctx, g); err != nil {
			return nil, err
		}
	}
	for _, d := range rec.Disks {
		if d.Slot == 0 {
			continue
		}
		if err := g.plug(ctx, g.disk(d)); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// slotRules returns udev rules that name each disk's path after its slot, not after the kernel's number.
func slotRules(rec *record) string {
	const rule = `KERNEL=="%s", SYMLINK-="disk/by-path/platform-uml-blkdev.%d", SYMLINK+="disk/by-path/platform-uml-blkdev.%[3]d", ` +
		`ENV{ID_PATH}="platform-uml-blkdev.%[3]d", ENV{ID_PATH_TAG}="platform-uml-blkdev_%[3]d"` + "\n"
	var rules strings.Builder
	for slot := 1; slot <= MaxDisks; slot++ {
		fmt.Fprintf(&rules, rule, kernelName(rec.number(slot)), rec.number(slot), slot)
	}
	return rules.String()
}

// withRecord calls f with the guest locked.
func withRecord(name string, f func(dir string, rec *record) error) error {
	dir, err := directory(name)
	if err != nil {
		return err
	}
	if _, err := load(dir); err != nil {
		return err // it explains a missing guest better than the lock does
	}
	unlock, err := lock(dir, lockWait)
	if err != nil {
		return err
	}
	defer unlock()
	rec, err := load(dir)
	if err != nil {
		return err
	}
	return f(dir, rec)
}

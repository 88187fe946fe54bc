package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/node/cgroup"
)

// Down removes a running, crashed or partially started lab, with the guests on its network. It returns state.ErrNotUp if the lab
// does not exist.
func Down(ctx context.Context, name string) error {
	if err := state.CheckRoot(); err != nil {
		return err
	}
	l, err := state.Load(name)
	if errors.Is(err, state.ErrNotUp) {
		return err
	}
	// A lab that failed before writing its record has no processes.
	l.Name = name
	ctx, cancel := context.WithTimeout(ctx, 2*cleanupTimeout)
	defer cancel()
	if err := errors.Join(guest.DownJoined(ctx, name), kill(ctx, l)); err != nil {
		return err
	}
	return cleanUp(ctx, l)
}

// kill kills the lab's processes and waits for them. The supervisor, as PID 1, exits last.
func kill(ctx context.Context, l state.Lab) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		plan, err := planDown(l)
		if err != nil {
			return err
		}
		if len(plan.Kill) == 0 {
			return nil
		}
		for _, p := range plan.Kill {
			if !p.Alive() {
				continue
			}
			if err := unix.Kill(p.Pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("killing process %d (%s) of the lab %s: %w", p.Pid, p.Comm, l.Name, err)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("process %d (%s) of the lab %s did not exit: %w", plan.Kill[0].Pid, plan.Kill[0].Comm, l.Name, ctx.Err())
		case <-tick.C:
		}
	}
}

func planDown(l state.Lab) (state.DownPlan, error) {
	dir, err := l.Dir()
	if err != nil {
		return state.DownPlan{}, err
	}
	m := state.Machine{Self: os.Getpid()}
	if m.Boot, err = state.BootID(); err != nil {
		return state.DownPlan{}, err
	}
	if m.Processes, err = state.Processes(); err != nil {
		return state.DownPlan{}, err
	}
	if m.Loops, err = disk.ListAttached(); err != nil {
		return state.DownPlan{}, err
	}
	if m.Mounts, err = state.Mounts(); err != nil {
		return state.DownPlan{}, err
	}
	return state.PlanDown(l, dir, m), nil
}

// cleanUp removes a stopped lab's cgroups, loop devices and files. The directory goes last so that
// Down can be retried.
func cleanUp(ctx context.Context, l state.Lab) error {
	plan, err := planDown(l)
	if err != nil {
		return err
	}
	for _, m := range plan.Unmount {
		if err := unix.Unmount(m, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
			return fmt.Errorf("unmounting %s: %w", m, err)
		}
	}
	hierarchies, err := cgroup.Detect()
	if err != nil {
		return err
	}
	if err := cgroup.New(hierarchies, l.Name).Remove(ctx); err != nil {
		return err
	}
	if err := detachAll(ctx, l); err != nil {
		return err
	}
	dir, err := l.Dir()
	if err != nil {
		return err
	}
	return removeDir(dir)
}

// detachAll detaches the lab's loop devices and waits until they are released.
func detachAll(ctx context.Context, l state.Lab) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		plan, err := planDown(l)
		if err != nil || len(plan.Detach) == 0 {
			return err
		}
		for _, n := range plan.Detach {
			if err := disk.Detach(n); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the lab %s: /dev/loop%d is still in use (check with lsof): %w", l.Name, plan.Detach[0], ctx.Err())
		case <-tick.C:
		}
	}
}

// removeDir removes a lab's directory, and the parent if it is then empty. It fails if anything is
// still mounted there.
func removeDir(dir string) error {
	mounts, err := state.Mounts()
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(mounts, func(m string) bool { return strings.HasPrefix(m, dir+"/") }); i >= 0 {
		return fmt.Errorf("removing %s: something is mounted at %s", dir, mounts[i])
	}
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("removing %s: %w", dir, err)
	}
	_ = os.Remove(filepath.Dir(dir)) // stays while another lab is in it
	return nil
}

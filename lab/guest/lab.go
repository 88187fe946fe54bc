package guest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/node/cgroup"
)

// Guests in a lab's network take the last byte of their address from here
// downwards; nodes count upwards from 11 to 210.
const (
	lastGuestByte  = 250
	firstGuestByte = 220
)

// JoinLab returns the Join that attaches a guest to the named running lab's bridge.
func JoinLab(name string) (*Join, error) {
	l, err := state.Running(name)
	if err != nil {
		return nil, err
	}
	return &Join{
		Lab: name, Pid: l.Pid, Bridge: network.Bridge,
		Gateway: netip.PrefixFrom(netip.MustParseAddr(network.ControlIP), 24),
	}, nil
}

// freeAddress chooses a guest's address in the network of join, given the
// records of all guests.
func freeAddress(join *Join, others []*record) (netip.Prefix, error) {
	used := map[netip.Addr]bool{}
	for _, o := range others {
		if o.Lab == join.Lab {
			used[o.Address.Addr()] = true
		}
	}
	for last := lastGuestByte; last >= firstGuestByte; last-- {
		b := join.Gateway.Addr().As4()
		b[3] = byte(last)
		if a := netip.AddrFrom4(b); !used[a] {
			return netip.PrefixFrom(a, join.Gateway.Bits()), nil
		}
	}
	return netip.Prefix{}, fmt.Errorf("the lab %s has no free address for another guest", join.Lab)
}

// leaveLab removes the guest's tap device from its lab's network. There is nothing to do for a
// standalone guest or a stopped lab.
func leaveLab(dir string) error {
	rec, err := load(dir)
	if err != nil || rec.Lab == "" {
		// Without a readable record there never was a device: it is made
		// after the record.
		return nil
	}
	alive, err := rec.LabProcess.alive()
	if err != nil || !alive {
		return err
	}
	return inNetNS(netNSOf(rec.LabProcess.Pid), func() error { return removeTap(tapName(rec)) })
}

// Partition takes a guest off its lab's bridge. The tap device stays up, because a guest does not recover
// from its loss.
func Partition(name string) error { return changePort(name, network.Partition) }

// Heal undoes Partition.
func Heal(name string) error { return changePort(name, network.Heal) }

func changePort(name string, change func(network.Node) error) error {
	return withRecord(name, func(_ string, rec *record) error {
		if rec.Lab == "" {
			return fmt.Errorf("the guest %s is not in a lab", name)
		}
		l, err := state.Running(rec.Lab)
		if err != nil {
			return err
		}
		return inNetNS(netNSOf(l.Pid), func() error { return change(network.Node{Name: name, Veth: tapName(rec)}) })
	})
}

// joinCgroup moves the guest's kernel into its lab's cgroup. Outside it, a busy lab leaves it almost no CPU.
func joinCgroup(rec *record) error {
	hierarchies, err := cgroup.Detect()
	if err != nil {
		return err
	}
	set := cgroup.New(hierarchies, rec.Lab, "guest-"+rec.Name)
	if err := set.Make(); err != nil {
		return err
	}
	return set.Add(rec.Process.Pid)
}

// DownJoined takes down the guests on a lab's network.
func DownJoined(ctx context.Context, lab string) error {
	all, err := List()
	for _, s := range all {
		if s.Lab == lab {
			err = errors.Join(err, Down(ctx, s.Name))
		}
	}
	return err
}

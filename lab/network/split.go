package network

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// SetReachable decides whether the node whose init process is pid can send to the node with address
// peer and to its pods. Packets vanish without an error, because they go to a MAC address that
// nobody has.
func SetReachable(pid int, peer string, reachable bool) error {
	ns, err := netns.GetFromPid(pid)
	if err != nil {
		return fmt.Errorf("opening the network namespace of process %d: %w", pid, err)
	}
	defer func() { _ = ns.Close() }()
	h, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("entering the network namespace of process %d: %w", pid, err)
	}
	defer h.Close()
	link, err := h.LinkByName("eth0")
	if err != nil {
		return fmt.Errorf("looking for eth0: %w", err)
	}
	entry := &netlink.Neigh{LinkIndex: link.Attrs().Index, IP: net.ParseIP(peer), State: netlink.NUD_PERMANENT, HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, 0}}
	if reachable {
		return h.NeighDel(entry)
	}
	return h.NeighSet(entry)
}

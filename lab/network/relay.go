package network

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"

	"github.com/vishvananda/netns"
)

// AddRouteIn adds a route in the network namespace of a process. It also turns off ICMP redirects
// there, so that packets keep passing through a node that relays them on the same link.
func AddRouteIn(pid int, r Route) error {
	return inNamespace(pid, func() error {
		for _, link := range []string{"all", "eth0"} {
			err := os.WriteFile("/proc/sys/net/ipv4/conf/"+link+"/send_redirects", []byte("0"), 0o644)
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
		return addRoutes([]Route{r})
	})
}

// keepSource clears kube-proxy's masquerade mark just before it takes effect. It takes a source
// address and the destinations.
const keepSource = `table ip relay-%[1]s {
	chain keep-source {
		type filter hook postrouting priority srcnat - 1
		ip saddr %[1]s ip daddr { %[2]s } meta mark set meta mark & 0xffffbfff
	}
}`

// KeepSourceIn stops the kube-proxy in the network namespace of a process from masquerading what it
// relays from source to the nodes of the address plan and their pods. Their replies must pass through it.
func KeepSourceIn(pid int, source netip.Addr) error {
	nodes, err := Plan(MaxNodes)
	if err != nil {
		return err
	}
	first, last := nodes[0], nodes[MaxNodes-1]
	lastPod := netip.AddrFrom4([4]byte{10, 244, MaxNodes, 255})
	destinations := fmt.Sprintf("%s-%s, %s-%s", first.Addr.Addr(), last.Addr.Addr(), first.PodCIDR.Addr(), lastPod)
	return inNamespace(pid, func() error {
		if out, err := exec.Command("nft", fmt.Sprintf(keepSource, source, destinations)).CombinedOutput(); err != nil {
			return fmt.Errorf("exempting %s from masquerading: %w: %s", source, err, out)
		}
		return nil
	})
}

// inNamespace calls f on a thread in the network namespace of a process.
func inNamespace(pid int, f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends here
		ns, err := netns.GetFromPid(pid)
		if err == nil {
			err = errors.Join(netns.Set(ns), ns.Close())
		}
		if err != nil {
			done <- fmt.Errorf("entering the network namespace of process %d: %w", pid, err)
			return
		}
		done <- f()
	}()
	return <-done
}

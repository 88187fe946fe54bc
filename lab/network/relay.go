package network

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"github.com/vishvananda/netns"
)

// AddRouteIn adds a route in the network namespace of a process. It also turns off ICMP redirects
// there, so that packets keep passing through a node that relays them on the same link.
func AddRouteIn(pid int, r Route) error {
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
		for _, link := range []string{"all", "eth0"} {
			err := os.WriteFile("/proc/sys/net/ipv4/conf/"+link+"/send_redirects", []byte("0"), 0o644)
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				done <- err
				return
			}
		}
		done <- addRoutes([]Route{r})
	}()
	return <-done
}

//go:build lab

package guest

// Internals exported for the external tests that boot guests.

// InNewNetNS runs f in a fresh network namespace.
func InNewNetNS(f func() error) error { return inNetNS(newNetNS, f) }

// InNetNSOf runs f in the network namespace of a process.
func InNetNSOf(pid int, f func() error) error { return inNetNS(netNSOf(pid), f) }

// TapName returns the name of the guest's host-side tap device.
func TapName(g *Guest) string { return tapName(g.rec) }

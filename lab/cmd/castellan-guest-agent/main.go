// Command castellan-guest-agent runs inside a storage guest as /init, as the agent that executes
// commands for the host, and optionally as a cryptsetup wrapper. It must be statically linked
// (CGO_ENABLED=0) because the initramfs has no libraries.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/lab/guest/pid1"
)

func main() {
	name, role := filepath.Base(os.Args[0]), ""
	if len(os.Args) > 1 {
		role = os.Args[1]
	}
	switch {
	case name == "init" && os.Getpid() == 1:
		// Ignore arguments passed by the kernel.
		pid1.Fail(pid1.Boot())
	case name == "cryptsetup":
		fmt.Fprintln(os.Stderr, "cryptsetup wrapper:", pid1.Cryptsetup(os.Args[1:]))
	case role == "init" && os.Getpid() == 1:
		pid1.Fail(pid1.Init())
	case role == "serve":
		fmt.Fprintln(os.Stderr, "castellan-guest: the agent exited:", pid1.Serve())
	default:
		fmt.Fprintln(os.Stderr, "castellan-guest-agent runs in a storage guest, which castellan-lab guest up starts")
	}
	os.Exit(1)
}

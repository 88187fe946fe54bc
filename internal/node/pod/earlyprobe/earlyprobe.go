// Package earlyprobe answers the command line "probe TYPE ID" of a program that imports it, and ends the process.
//
// It does so in its init function. A probe runs every ten seconds per daemon, and initializing the other packages of
// castellan-node would take most of its time. Go initializes a package as soon as its imports are, so this package and
// asok must import nothing that needs package unicode, such as fmt, strings and bytes.
package earlyprobe

import (
	"os"

	"github.com/castellan-storage/castellan/internal/node/pod/asok"
)

// heldMarker is wire.HeldMarker. Package wire imports Kubernetes' types.
const heldMarker = "/tmp/castellan-osd-held"

func init() {
	if !isPlainProbe(os.Args[1:]) {
		return
	}

	if err := probe(heldMarker, os.Args[2], os.Args[3]); err != nil {
		_, _ = os.Stderr.WriteString("castellan-node: " + err.Error() + "\n")
		os.Exit(1)
	}
	os.Exit(0)
}

// isPlainProbe reports whether args are "probe TYPE ID", without flags.
func isPlainProbe(args []string) bool {
	return len(args) == 3 && args[0] == "probe" && isOperand(args[1]) && isOperand(args[2])
}

func isOperand(arg string) bool { return arg != "" && arg[0] != '-' }

func probe(marker, daemonType, id string) error {
	// An OSD that hold-flapping keeps down passes, or the kubelet would restart it before the delay has ended.
	if _, err := os.Stat(marker); err == nil {
		return nil
	}
	return asok.Probe(daemonType, id, asok.ProbeTimeout)
}

//go:build !linux

package run

import (
	"os"
	"syscall"
)

// Nodes run Linux. Elsewhere this package is only linked into the kubectl plugin.

func newGroup() *syscall.SysProcAttr { return nil }

func killGroup(p *os.Process) error { return p.Kill() }

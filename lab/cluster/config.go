// Package cluster starts and stops labs. A lab's supervisor is PID 1 of new PID, mount and network
// namespaces, and the control plane and nodes are its children. When it exits, the kernel kills
// them all, leaving only files and cgroups for Down to remove.
//
// Callers supply the paths of binaries and images.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/network"
)

// SuperviseCommand is the argument with which this program becomes a lab's
// supervisor.
const SuperviseCommand = "supervise"

// Paths locates the binaries and images that a lab runs.
type Paths struct {
	Bin    string `json:"bin"`    // Kubernetes, containerd, runc, ...
	CNI    string `json:"cni"`    // CNI plugins
	Golden string `json:"golden"` // a containerd root with all images
	Pause  string `json:"pause"`  // the name of the sandbox image
}

// Options configures a new lab.
type Options struct {
	Name     string `json:"name"`
	Nodes    int    `json:"nodes"`
	Disks    int    `json:"disks"`    // per node
	DiskSize int64  `json:"diskSize"` // bytes
	Paths    Paths  `json:"paths"`
	// DualStack gives nodes, pods and Services a second, IPv6 address.
	DualStack bool `json:"dualStack"`
	// Hardened imitates Talos Linux. Nodes have a read-only root without a shell, pods get the
	// runtime's seccomp profile, and Pod Security enforces the level "baseline".
	Hardened bool `json:"hardened"`
	// MutatingPolicies makes the API server serve MutatingAdmissionPolicies. It needs Kubernetes 1.34.
	MutatingPolicies bool `json:"mutatingPolicies"`
	// Serving, if set, is called with the admin kubeconfig once the API server is ready, while
	// nodes are still starting. Up waits for it and returns its error.
	Serving func(ctx context.Context, kubeconfig string) error `json:"-"`
}

// maxDisks is the maximum initial number of disks per node.
const maxDisks = 64

// Check validates the options.
func (o Options) Check() error {
	if err := state.CheckName(o.Name); err != nil {
		return err
	}
	if o.Nodes < 1 || o.Nodes > network.MaxNodes {
		return fmt.Errorf("%d nodes: a lab has 1 to %d", o.Nodes, network.MaxNodes)
	}
	if o.Disks < 0 || o.Disks > maxDisks {
		return fmt.Errorf("%d disks: a node has 0 to %d", o.Disks, maxDisks)
	}
	if o.Disks > 0 && o.DiskSize < 1<<20 {
		return errors.New("the size of disks must be at least 1Mi")
	}
	return nil
}

// Kubeconfig returns the path of the admin kubeconfig of the lab in dir.
func Kubeconfig(dir string) string { return filepath.Join(dir, "kubeconfig") }

// logDir holds the logs of the supervisor and of the control plane.
func logDir(dir string) string { return filepath.Join(dir, "log") }

// nodeDir returns a node's state directory.
func nodeDir(dir, node string) string { return filepath.Join(dir, "nodes", node) }

package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/castellan-storage/castellan/lab/network"
)

// RenamedSuffix ends the nodes' names in Kubernetes after every other reset. The lab's own names stay.
const RenamedSuffix = "-new"

// otherServiceCIDR has the Services of the API server and the DNS, but no address that the first range allocates by itself.
const otherServiceCIDR = "10.96.0.0/24"

func (s *supervisor) serviceCIDR() string {
	if s.resets%2 == 1 {
		return otherServiceCIDR
	}
	return network.ServiceCIDR
}

// registered returns a node under its name in Kubernetes.
func (s *supervisor) registered(n network.Node) network.Node {
	if s.resets%2 == 1 {
		n.Name += RenamedSuffix
	}
	return n
}

// reset implements control.Client.Reset.
func (s *supervisor) reset(ctx context.Context) error {
	for _, n := range s.nodes {
		n.op.Lock()
		defer n.op.Unlock()
		if s.rootOf(n) != "" {
			if err := s.stopNode(ctx, n); err != nil {
				return err
			}
		}
	}
	s.mu.Lock()
	components := s.components
	s.components = nil
	s.mu.Unlock()
	for _, c := range slices.Backward(components) {
		if err := c.child.Kill(syscall.SIGKILL); err != nil {
			return err
		}
		<-c.child.Done()
	}
	s.resets++
	err := os.RemoveAll(filepath.Join(s.dir, "etcd"))
	for _, n := range s.nodes {
		err = errors.Join(err, s.readdress(n), os.RemoveAll(filepath.Join(nodeDir(s.dir, n.plan.Name), "var/lib/kubelet")))
	}
	if err != nil {
		return err
	}
	return s.bringUp(ctx)
}

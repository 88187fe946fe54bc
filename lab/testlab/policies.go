package testlab

import (
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/network"
)

// EnforcePolicies runs the NetworkPolicy controller of kube-router on every node, until the node
// restarts. It builds the controller on first use.
func (l *Lab) EnforcePolicies(t testing.TB) {
	t.Helper()
	paths, err := build.Ensure(t.Context(), build.PartsPolicies()...)
	if err != nil {
		t.Fatal(err)
	}
	const dir = "/var/lib/kubelet/kube-router" // visible both here and on the node
	for _, n := range l.Status(t).Nodes {
		if !l.copyToNode(t, n.Name, paths.KubeRouter, dir) {
			continue // a reused lab
		}
		// A node has no /etc/alternatives, through which Debian finds iptables.
		l.MustExec(t, n.Name, "sh", "-ec", `for name in iptables iptables-save iptables-restore; do ln -s /usr/sbin/xtables-nft-multi $0/$name; done
export PATH=$0:$PATH
setsid $0/kube-router $0.kubeconfig $1 $2 >$0.log 2>&1 </dev/null &
for i in $(seq 120); do iptables-save | grep -q KUBE-ROUTER-FORWARD && exit; sleep 0.5; done
cat $0.log; exit 1`, dir, n.Name, network.ServiceCIDR)
	}
}

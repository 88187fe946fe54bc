package networks

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// probePort is in the port range of Ceph's daemons, so firewalls treat it like theirs. Nothing needs
// to listen on it.
const probePort = 6800

// topology describes which nodes and daemons have to reach each other. It contains only ready nodes.
type topology struct {
	// daemons holds the nodes with Ceph daemons, and whether each has or will get OSDs.
	daemons map[string]bool
	// clients are the nodes that may mount volumes, by name.
	clients []*corev1.Node
	// osds holds one running OSD of each node, by node name.
	osds []endpoint
	// provisionersOnPodNetwork means that a CSI controller plugin has only the pod network.
	provisionersOnPodNetwork bool
}

// endpoint is an OSD, or a test pod that stands in for a daemon. public and cluster are its addresses on the two
// networks. cluster is invalid if it has none there.
type endpoint struct {
	name, node      string
	public, cluster netip.Addr
}

func (e endpoint) target(addr netip.Addr) netcheck.Target {
	return netcheck.Target{Name: e.name, Addr: netip.AddrPortFrom(addr, probePort)}
}

// allTargets returns the addresses that an OSD connects to.
func allTargets(list []endpoint) (out []netcheck.Target) {
	for _, e := range list {
		out = append(out, e.target(e.public))
		if e.cluster.IsValid() && e.cluster != e.public {
			e.name = "the cluster network of " + e.name
			out = append(out, e.target(e.cluster))
		}
	}
	return out
}

// clientTargets returns the public address of the endpoint on node, if there is one, and of the endpoint on the next node.
// list is sorted by node. The two fail for different reasons: a host cannot reach the macvlan interfaces of its own pods
// through their parent.
func clientTargets(list []endpoint, node string) (out []netcheck.Target) {
	i, local := slices.BinarySearchFunc(list, node, func(e endpoint, node string) int { return strings.Compare(e.node, node) })
	count := 1
	if local {
		count = 2
	}
	for j := range min(count, len(list)) {
		e := list[(i+j)%len(list)]
		out = append(out, e.target(e.public))
	}
	return out
}

// tryChange runs the checks for new addresses in stages: pods get them, they reach each other and
// the running OSDs, and the clients reach them. It returns the endpoints that the operator must
// reach too.
func (c *checks) tryChange(cl *cephv1.CephCluster, current podspec.Cluster, enforceHost bool, nodes topology) []endpoint {
	desired := network.Desired(cl)
	next := current
	next.HostNetwork = desired.IsHost() || enforceHost
	next.IPv6 = desired.IPFamily == cephv1.IPv6
	next.Network.Public, next.Network.Cluster = network.Links(desired, cl.Namespace)

	// No storage node is known yet, so the scheduler picks one for a single test pod.
	if len(nodes.daemons) == 0 {
		c.run(check{name: "a node for OSDs", from: next, osd: true, hold: true})
		return nil
	}

	// Stage 1: a test pod on each node with daemons gets the new addresses, and holds them.
	var testPods []endpoint
	origin := "" // where stage 2 runs: the first node with OSDs, or else the last node
	for _, node := range slices.Sorted(maps.Keys(nodes.daemons)) {
		osd := nodes.daemons[node]
		found := c.run(check{name: "storage node " + node, node: node, from: next, osd: osd, hold: true, input: fmt.Sprint(osd)})
		testPods = append(testPods, endpoint{name: "a test pod on " + node, node: node, public: found.Public, cluster: found.Cluster})
		if !nodes.daemons[origin] {
			origin = node
		}
	}

	// Routes need checking only if the old or the new network is one that Kubernetes does not manage.
	involvesDedicated := network.Dedicated(desired) || network.Dedicated(network.Accepted(cl))
	if !c.passed() || !involvesDedicated {
		return nil
	}

	// The results of the later stages are valid only for these addresses.
	for _, target := range allTargets(testPods) {
		c.input += target.Addr.String()
	}

	// Stage 2: a pod on the new network reaches the test pods and the running OSDs.
	c.runInParts(check{
		name: "an updated daemon on " + origin, node: origin, from: next, osd: nodes.daemons[origin], targets: allTargets(slices.Concat(testPods, nodes.osds)),
	})

	if len(nodes.osds) == 0 {
		return nil // nothing is in use yet, so clients are checked once OSDs run
	}

	// Stage 3: the test pods are reached from the old network, because old and new OSDs replicate to each other during
	// the rollout, and from the clients.
	c.runInParts(check{name: "an OSD that is not updated yet", node: nodes.osds[0].node, from: current, osd: true, targets: allTargets(testPods)})
	c.tryClients(current, nodes, testPods)
	return testPods
}

// maxTargets keeps a check's request below the 128 KiB that Linux allows for one argument, even with the
// longest node names.
const maxTargets = 300

// runInParts runs a check whose targets grow with the cluster, as several checks of at most maxTargets each.
func (c *checks) runInParts(whole check) {
	for i, targets := range slices.Collect(slices.Chunk(whole.targets, maxTargets)) {
		part := whole
		part.targets = targets
		if i > 0 {
			part.name += fmt.Sprintf(" (part %d)", i+1)
		}
		c.run(part)
	}
}

// tryClients checks the routes of the CSI drivers to the public network.
func (c *checks) tryClients(from podspec.Cluster, nodes topology, to []endpoint) {
	from.Network = podspec.Network{}
	from.HostNetwork = true
	for _, node := range nodes.clients {
		// An interface that was added by hand is gone after a reboot.
		c.run(check{name: "node " + node.Name, node: node.Name, from: from, targets: clientTargets(to, node.Name), input: node.Status.NodeInfo.BootID})
	}

	from.HostNetwork = false
	if nodes.provisionersOnPodNetwork && len(nodes.clients) > 0 {
		node := nodes.clients[0].Name
		c.run(check{name: "a CSI controller plugin without spec.controllerPlugin.hostNetwork", node: node, from: from, targets: clientTargets(to, node)})
	}
}

package networks

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// With 1,000 nodes of the longest names, each check's command fits into one argument, and the problems of all nodes fit
// into one ConfigMap.
func TestChecksOfAThousandNodesFit(t *testing.T) {
	const nodes, maxArgument = 1000, 128 << 10
	node := func(i int) string { return fmt.Sprintf("%063d", i) }
	newChecks := func() *checks {
		return &checks{results: map[string]network.Result{}, keep: map[string]bool{}, pods: map[string]*corev1.Pod{}}
	}

	// Each node has a test pod and an OSD, and each of those has two addresses.
	var all []endpoint
	for i := range 2 * nodes {
		all = append(all, endpoint{
			name: "a test pod on " + node(i), node: node(i),
			public: netip.MustParseAddr("2001:db8::1"), cluster: netip.MustParseAddr("2001:db8::2"),
		})
	}
	c, targets := newChecks(), 0
	c.runInParts(check{name: "an updated daemon", targets: allTargets(all)})
	for _, pod := range c.create {
		command := strings.Join(pod.(*corev1.Pod).Spec.Containers[0].Command, " ")
		targets += strings.Count(command, "a test pod on")
		if len(command) > maxArgument {
			t.Errorf("a command has %d bytes, want at most %d", len(command), maxArgument)
		}
	}
	if targets != 4*nodes {
		t.Errorf("%d addresses are tried, want %d", targets, 4*nodes)
	}

	// The pod of each node is stuck with a long error. A first run of the check supplies that pod.
	c = newChecks()
	for i := range nodes {
		nodeCheck, firstRun := check{name: "storage node " + node(i), hold: true}, newChecks()
		firstRun.run(nodeCheck)
		pod := firstRun.create[0].(*corev1.Pod)
		c.pods[pod.Name], c.stuck = pod, map[string]string{pod.Name: strings.Repeat("x", 4096)}
		c.now = pod.CreationTimestamp.Add(startTimeout)
		c.run(nodeCheck)
	}

	size := 0
	for _, value := range c.plan(podspec.Cluster{}).Apply[0].(*corev1.ConfigMap).Data {
		size += len(value)
	}
	if len(c.problems) != nodes || size > corev1.MaxSecretSize {
		t.Errorf("%d problems take %d bytes, want %d in at most %d", len(c.problems), size, nodes, corev1.MaxSecretSize)
	}
}

//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// The first two octets of the lab's Multus networks and of its pod network.
const publicNet, clusterNet, podNet = "10.20", "10.30", "10.244"

// multusNetworks creates the networks of cluster-multus.yaml and connects the nodes to the public one.
func (c *cluster) multusNetworks(t *testing.T) {
	c.lab.InstallMultus(t)
	c.lab.Apply(t, "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+ceph.Namespace+"}")
	c.lab.AddMacvlan(t, ceph.Namespace, "ceph-public", "eth0", publicNet)
	c.lab.AddMacvlan(t, ceph.Namespace, "ceph-cluster", "eth0", clusterNet)
	for _, n := range c.lab.Status(t).Nodes {
		c.connectToPublic(t, n.Name)
		// Most network plugins masquerade what leaves the pod network. The lab's does not.
		c.lab.MustExec(t, n.Name, "nft", `table ip egress { chain out { type nat hook postrouting priority 101; oifname "ceph-public" masquerade; }; }`)
	}
}

// connectToPublic runs the commands of the guide.
func (c *cluster) connectToPublic(t *testing.T, node string) {
	c.lab.MustExec(t, node, "sh", "-ec", `test -e /sys/class/net/ceph-public && exit
ip link add ceph-public link eth0 type macvlan mode bridge
ip address add $0/16 dev ceph-public
ip link set ceph-public up`, publicNet+".0.1"+strings.TrimPrefix(node, "node"))
}

func (c *cluster) networkCondition(t *testing.T, words ...string) {
	t.Helper()
	begun := time.Now()
	cephObject{c, t, "cephcluster", "rook-ceph"}.expect("network", words...)
	s, err := c.state(t.Context())
	noError(t, err)
	_, message := s.condition("network")
	t.Logf("after %.0f s: %s", time.Since(begun).Seconds(), message)
}

// osdsUse waits until the cluster is Ready and all OSDs are up with addresses that have the prefixes.
func (c *cluster) osdsUse(t *testing.T, public, cluster string) {
	t.Helper()
	testlab.Until(t, rolloutTimeout, "the OSDs use "+public+" and "+cluster, func(ctx context.Context) error {
		if err := c.ready(ctx); err != nil {
			return err
		}
		var dump struct {
			OSDs []struct {
				Up      int
				Public  string `json:"public_addr"`
				Cluster string `json:"cluster_addr"`
			}
		}
		err := c.cephJSON(ctx, &dump, "osd", "dump")
		for _, o := range dump.OSDs {
			if o.Up != 1 || !strings.HasPrefix(o.Public, public) || !strings.HasPrefix(o.Cluster, cluster) {
				return fmt.Errorf("%+v", dump.OSDs)
			}
		}
		return err
	})
	c.readBack(t)
}

func (c *cluster) refusesPlainText(t *testing.T) {
	c.toolboxScript(t, `rados lspools; timeout 10 rados --ms-mon-client-mode=crc lspools 2>&1 || echo mon refused
timeout 5 rados --ms-client-mode=crc -p lab ls 2>&1 || echo osd refused`, "lab", "mon refused", "osd refused")
}

// TestMultus runs cluster-multus.yaml on real Multus and macvlan interfaces.
// It covers replication on the cluster network, encryption, an unconnected node and refused changes.
func TestMultus(t *testing.T) {
	c := start(t, "multus", 3)
	c.multusNetworks(t)
	var example struct {
		Spec struct{ Network json.RawMessage }
	}
	noError(t, yaml.Unmarshal([]byte(readExample(t, "cluster-multus.yaml")), &example))
	c.ceph.Patch = `{"spec":{"mgr":{"count":1},"network":` + string(example.Spec.Network) + `}}`
	c.up(t)
	c.osdsUse(t, publicNet, clusterNet)
	t.Run("Replication", func(t *testing.T) { testClusterNetwork(t, c) })
	t.Run("Encryption", c.refusesPlainText)
	t.Run("Volume", func(t *testing.T) {
		c.fileStorage(t)
		c.toolboxScript(t, "ceph fs dump", "v2:"+publicNet+".")
		pvc := c.createPVC(t, "pvc-cephfs.yaml")
		c.verify(t, pvc, "node2", c.startWriter(t, pvc, "node1").stop(t))
	})
	t.Run("UnconnectedNode", func(t *testing.T) { testUnconnectedNode(t, c) })
	t.Run("BadChanges", func(t *testing.T) { testBadNetworks(t, c, string(example.Spec.Network)) })
}

// testClusterNetwork expects one copy of an object on the public network and two on the other.
func testClusterNetwork(t *testing.T, c *cluster) {
	const size = 32 // MiB
	received := func(device string) (mib float64) {
		for id := range c.ceph.OSDs {
			out := c.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", fmt.Sprint("deploy/rook-ceph-osd-", id), "-c", "osd", "--", "cat", "/sys/class/net/"+device+"/statistics/rx_bytes")
			n, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
			noError(t, err)
			mib += n / (1 << 20)
		}
		return mib
	}
	copies, before := map[string]int{"eth0": 0, "net1": 1, "net2": 2}, map[string]float64{}
	for device := range copies {
		before[device] = received(device)
	}
	c.toolboxScript(t, fmt.Sprintf("head -c %dM /dev/urandom | rados -p lab put replicated -", size))
	for device, n := range copies {
		got := received(device) - before[device]
		measured(t, "multus/MiB-received-on-"+device, fmt.Sprintf("%.1f", got))
		if int(got/size) != n {
			t.Errorf("the OSDs received %.1f MiB on %s, want %d copies of %d MiB", got, device, n, size)
		}
	}
}

func testUnconnectedNode(t *testing.T, c *cluster) {
	validate := func(ok bool, words ...string) {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), filepath.Join(binDir(), "kubectl-castellan"), "--kubeconfig", c.lab.Kubeconfig, "multus", "validation", "run").CombinedOutput()
		t.Logf("%s", out)
		unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
		unwrapped := unwrap(string(out))
		if (err == nil) != ok || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(unwrapped, unwrap(w)) }) {
			t.Errorf("got %v, want success %v and %q", err, ok, words)
		}
	}
	// The usual mistake: an address on the parent interface reaches only the pods of other nodes.
	const address = publicNet + ".0.13/16"
	c.lab.MustExec(t, "node3", "sh", "-ec", "ip link delete ceph-public; ip address add "+address+" dev eth0")
	validate(false, "ok      node node1", "FAILED  node node3", "on node3 at "+publicNet+".3.", "through eth0")
	c.networkCondition(t, "node node3 cannot reach osd.")
	noError(t, c.ready(t.Context()))
	c.lab.MustExec(t, "node3", "ip", "address", "delete", address, "dev", "eth0")
	c.connectToPublic(t, "node3")
	validate(true, "ok      node node3", "ok      the operator", "ok      a CSI controller plugin")
}

func (c *cluster) setNetwork(t *testing.T, network string) {
	t.Helper()
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "cephcluster", "rook-ceph", "--type=json", "-p", `[{"op":"add","path":"/spec/network","value":`+network+`}]`)
}

func testBadNetworks(t *testing.T, c *cluster, good string) {
	daemons := func() string {
		return c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l", "ceph_daemon_type", "-o", "name")
	}
	before := daemons()
	c.lab.AddMacvlan(t, ceph.Namespace, "no-parent", "eth9", "10.40")
	for _, bad := range [][2]string{
		{`{"provider":"multus","selectors":{"public":"typo"}}`, "rook-ceph/typo does not exist"},
		{`{"provider":"multus","selectors":{"public":"ceph-public"},"addressRanges":{"public":["10.99.0.0/16"]}}`, "node1 provides no address in 10.99.0.0/16"},
		{`{"provider":"multus","selectors":{"public":"no-parent"}}`, "Link not found"},
		{`{"provider":"multus","selectors":{"public":"ceph-public"}}`, "cannot reach the cluster network of osd."},
	} {
		c.setNetwork(t, bad[0])
		c.networkCondition(t, bad[1])
	}
	c.setNetwork(t, good)
	c.osdsUse(t, publicNet, clusterNet)
	if after := daemons(); after != before {
		t.Errorf("daemons restarted:\n%s\nthen\n%s", before, after)
	}
}

// TestIPv6 runs Ceph on the second address of dual-stack pods.
func TestIPv6(t *testing.T) {
	c := startWith(t, "ipv6", testlab.Options{Nodes: 3, Disks: 1, DualStack: true})
	c.ceph.Patch = `{"spec":{"mgr":{"count":1},"network":{"ipFamily":"IPv6","connections":{"requireMsgr2":true}}}}`
	c.up(t)
	c.osdsUse(t, "[fd00:", "[fd00:")
	c.blockStorage(t)
	pvc := c.createPVC(t, "pvc-rbd.yaml")
	c.verify(t, pvc, "node2", c.startWriter(t, pvc, "node1").stop(t))
}

// TestDualStack checks that OSDs which bind both families come up, and announce the mons' family first.
func TestDualStack(t *testing.T) {
	c := startWith(t, "dual-stack", testlab.Options{Nodes: 3, Disks: 1, DualStack: true})
	c.ceph.Patch = `{"spec":{"mgr":{"count":1},"network":{"dualStack":true}}}`
	c.up(t)
	c.osdsUse(t, podNet, podNet)
	c.toolboxScript(t, "ceph config show osd.0 ms_bind_ipv6; ceph osd dump", "true", ",v2:[")
	c.blockStorage(t)
	pvc := c.createPVC(t, "pvc-rbd.yaml")
	c.verify(t, pvc, "node2", c.startWriter(t, pvc, "node1").stop(t))
}

// exportNet is the prefix of the addresses that clusterSet assigns.
const exportNet = "10.96.0.1"

// clusterSet stands in for a multi-cluster implementation with global addresses: each daemon gets a
// second Service and a DNS record for it.
func (c *cluster) clusterSet(t *testing.T) {
	c.lab.DefineKind(t, "multicluster.x-k8s.io/v1alpha1", "ServiceExport", "serviceexports")
	hosts := ""
	daemons := []string{"osd-0", "osd-1", "osd-2"}
	// Each change of the network gives the mons new IDs.
	for id := 'a'; id <= 'p'; id++ {
		daemons = append(daemons, "mon-"+string(id))
	}
	for i, daemon := range daemons {
		kind, id, _ := strings.Cut(daemon, "-")
		ip := fmt.Sprintf("%s%02d", exportNet, i)
		hosts += fmt.Sprintf("%s east.rook-ceph-%s.%s.svc.clusterset.local\n", ip, daemon, ceph.Namespace)
		c.lab.Apply(t, fmt.Sprintf(`apiVersion: v1
kind: Service
metadata: {name: global-%s, namespace: %s}
spec: {clusterIP: %s, publishNotReadyAddresses: true, selector: {%s: %q}, ports: [{name: a, port: 3300}, {name: b, port: 6789}, {name: c, port: 6800}, {name: d, port: 6801}]}`,
			daemon, ceph.Namespace, ip, kind, id))
	}
	corefile := c.lab.MustKubectl(t, "-n", "kube-system", "get", "configmap", "coredns", "-o", "jsonpath={.data.Corefile}")
	if !strings.Contains(corefile, hosts) {
		c.lab.MustKubectl(t, "-n", "kube-system", "patch", "configmap", "coredns", "-p", fmt.Sprintf(`{"data":{"Corefile":%q}}`, corefile+"clusterset.local:53 {\nhosts {\n"+hosts+"}\n}\n"))
		c.lab.MustKubectl(t, "-n", "kube-system", "rollout", "restart", "deployment", "coredns")
	}
}

// TestNetworkChanges moves a cluster from one network to the next while a pod writes to a PVC.
// The cluster goes to the host network and back, and then with one mon to exported Services, to Multus with encryption, and to host address
// ranges.
func TestNetworkChanges(t *testing.T) {
	c := start(t, "networks", 3)
	c.multusNetworks(t)
	c.clusterSet(t)
	c.up(t)
	c.blockStorage(t)
	// Three mons on three nodes have no spare node to move to.
	for _, step := range []struct{ name, provider string }{{"HostNetwork", "host"}, {"PodNetwork", ""}} {
		ok := t.Run(step.name, func(t *testing.T) {
			c.whileWriting(t, "network/"+step.name, func() { testNetworkSwitch(t, c, step.provider) })
		})
		if !ok {
			return
		}
	}

	c.shrinkToOneMon(t)
	exports := func(t *testing.T, want int) {
		testlab.Until(t, stepTimeout, fmt.Sprint(want, " ServiceExports exist"), func(context.Context) error {
			if got := c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "serviceexports", "-o", "name"); len(strings.Fields(got)) != want {
				return errors.New(got)
			}
			return nil
		})
	}
	const encrypted = `"connections":{"encryption":{"enabled":true}}`
	for _, step := range []struct {
		name, network, public, cluster string
		verify                         func(*testing.T)
	}{
		{"Export", `{"multiClusterService":{"enabled":true,"clusterID":"east"}}`, exportNet, podNet, func(t *testing.T) {
			c.toolboxScript(t, "ceph mon dump", "0: [v2:"+exportNet)
			exports(t, 4)
		}},
		{"EncryptedMultus", `{"provider":"multus","selectors":{"public":"ceph-public"},` + encrypted + `}`, publicNet, publicNet, func(t *testing.T) {
			c.refusesPlainText(t)
			exports(t, 0)
		}},
		{"HostRanges", `{"hostNetwork":true,"addressRanges":{"public":["` + publicNet + `.0.0/16"],"cluster":["172.30.0.0/24"]},` + encrypted + `}`, publicNet + ".0.", "172.30.", func(t *testing.T) {
			c.toolboxScript(t, "ceph config get osd cluster_network", "172.30.0.0/24")
		}},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			pvc := c.createPVC(t, "pvc-rbd.yaml")
			w := c.startWriter(t, pvc, "node1")
			c.setNetwork(t, step.network)
			c.osdsUse(t, step.public, step.cluster)
			step.verify(t)
			w.progress(t)
			r := w.stop(t)
			measured(t, "network/"+step.name+"/longest-pause", r.LongestPause)
			c.verify(t, pvc, "node2", r)
		}) {
			return
		}
	}
}

// testNetworkSwitch checks that all mons are replaced and that CSI learns their addresses.
func testNetworkSwitch(t *testing.T, c *cluster, provider string) {
	host := provider == "host"
	c.terminal(t).run(t, guide.Upgrade.Command(t, `"provider"`, `"host"`, `"`+provider+`"`))
	c.untilRolledOut(t, func(p corev1.PodSpec) bool { return p.HostNetwork == host })
	nodeIPs := strings.Fields(c.lab.MustKubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].status.addresses[*].address}"))
	testlab.Until(t, stepTimeout, "Ceph and CSI have the new mons", func(ctx context.Context) error {
		in, addrs, err := c.quorum(ctx)
		if err != nil {
			return err
		}
		csi := c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephconnection", ceph.Namespace, "-o", "jsonpath={.spec.monitors[*]}")
		for _, ip := range addrs {
			if len(in) != 3 || len(strings.Fields(csi)) != 3 || slices.Contains(nodeIPs, ip) != host || !strings.Contains(csi, ip+":") {
				return fmt.Errorf("quorum %v of %v, CSI has %s", in, addrs, csi)
			}
		}
		return nil
	})
}

// shrinkToOneMon leaves one mon and one mgr, which makes each further change of the network shorter.
func (c *cluster) shrinkToOneMon(t *testing.T) {
	c.patch(t, `{"spec":{"mon":{"count":1},"mgr":{"count":1}}}`)
	testlab.Until(t, stepTimeout, "one mon is left", func(ctx context.Context) error {
		_, addrs, err := c.quorum(ctx)
		if err != nil {
			return err
		}
		if len(addrs) != 1 {
			return fmt.Errorf("the mons are %v", addrs)
		}
		return c.ready(ctx)
	})
}

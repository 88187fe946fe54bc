package node

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/lab/cluster/pki"
	"github.com/castellan-storage/castellan/lab/network"
)

// Configuration paths inside a node.
const (
	kubeletConfig     = "/etc/kubernetes/kubelet.yaml"
	kubeletKubeconfig = "/etc/kubernetes/kubelet.conf"
	proxyConfig       = "/etc/kubernetes/kube-proxy.yaml"
	proxyKubeconfig   = "/etc/kubernetes/kube-proxy.conf"
	containerdConfig  = "/etc/containerd/config.toml"
	containerdSocket  = "/run/containerd/containerd.sock"
)

// file is one file of a node's root.
type file struct {
	path string
	mode os.FileMode
	data []byte
}

// files returns a node's configuration files. It is a pure function of the Spec.
func files(s Spec) []file {
	text := func(path, format string, args ...any) file {
		return file{path, 0o644, fmt.Appendf(nil, format, args...)}
	}
	secret := func(path string, data []byte) file { return file{path, 0o600, data} }
	ip := s.Addr.Addr()
	ipv6Range, ipv6Route := "", ""
	if s.DualStack {
		ipv6Range, ipv6Route = fmt.Sprintf(`, [{"subnet": "%s"}]`, network.IPv6(s.PodCIDR)), `, {"dst": "::/0"}`
	}
	kubelet := kubeletFormat
	if s.Hardened {
		kubelet += "seccompDefault: true\n"
	}
	return []file{
		text("/etc/hostname", "%s\n", s.Name),
		text("/etc/hosts", "127.0.0.1 localhost\n%s %s\n", ip, s.Name),
		text("/etc/machine-id", "%s\n", s.MachineID),
		text("/etc/os-release", "NAME=\"Castellan lab node\"\nID=castellan-lab\nPRETTY_NAME=\"Castellan lab node\"\n"),
		text("/etc/resolv.conf", ""),
		// Without this file nft lists protocols by number. On a full sync (hourly, or
		// after a zone label change) kube-proxy then takes its own Service entries for
		// stale ones and deletes them.
		text("/etc/protocols", "icmp 1 ICMP\ntcp 6 TCP\nudp 17 UDP\nsctp 132 SCTP\n"),
		text("/etc/cni/net.d/10-lab.conflist", cniFormat, s.PodCIDR, ipv6Range, ipv6Route),
		text(containerdConfig, containerdFormat, containerdSocket, s.Pause),
		text("/etc/kubernetes/ca.crt", "%s", s.CA),
		text("/etc/kubernetes/kubelet.crt", "%s", s.Kubelet.Cert),
		secret("/etc/kubernetes/kubelet.key", s.Kubelet.Key),
		secret(kubeletKubeconfig, pki.Kubeconfig("lab", s.Server, s.CA, s.Kubelet)),
		text(kubeletConfig, kubelet, network.DNSIP, containerdSocket),
		secret(proxyKubeconfig, pki.Kubeconfig("lab", s.Server, s.CA, s.Proxy)),
		text(proxyConfig, proxyFormat, network.Families(network.PodCIDR, s.DualStack), s.Name, proxyKubeconfig),
	}
}

// ForGuest returns the configuration files and the commands of a node with a kernel of its own, which
// cannot run kube-proxy. It is slow, and its kubelet finds no statistics for its disks.
func ForGuest(s Spec) (content map[string][]byte, containerd, kubelet []string) {
	content = map[string][]byte{}
	for _, f := range files(s) {
		if f.path != proxyConfig && f.path != proxyKubeconfig && f.path != "/etc/os-release" {
			content[f.path] = f.data
		}
	}
	content[kubeletConfig] = append(content[kubeletConfig], "runtimeRequestTimeout: 10m\nlocalStorageCapacityIsolation: false\n"...)
	commands := programs(s)
	return content, commands[0], append(commands[1], "--housekeeping-interval=60s", "--node-status-update-frequency=10s")
}

// cniFormat takes the pod CIDR, and any further range and route. IP allocations are stored in /run,
// so they are dropped when the node stops.
const cniFormat = `{
  "cniVersion": "1.0.0",
  "name": "lab",
  "plugins": [
    {
      "type": "bridge",
      "bridge": "cni0",
      "isGateway": true,
      "hairpinMode": true,
      "ipMasq": false,
      "ipam": {
        "type": "host-local",
        "ranges": [[{"subnet": "%s"}]%s],
        "routes": [{"dst": "0.0.0.0/0"}%s],
        "dataDir": "/run/cni"
      }
    }
  ]
}
`

// containerdFormat takes the socket and the sandbox image.
//
// restrict_oom_score_adj is set because lowering the score needs CAP_SYS_RESOURCE.
// use_internal_loopback saves running a CNI plugin for each pod.
const containerdFormat = `version = 3
root = "/var/lib/containerd"
state = "/run/containerd"
disabled_plugins = [
  "io.containerd.snapshotter.v1.blockfile",
  "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper",
  "io.containerd.snapshotter.v1.zfs",
  "io.containerd.snapshotter.v1.erofs",
  "io.containerd.nri.v1.nri",
  "io.containerd.tracing.processor.v1.otlp",
  "io.containerd.internal.v1.tracing",
]

[grpc]
  address = "%s"

[plugins.'io.containerd.cri.v1.images']
  snapshotter = "overlayfs"
  [plugins.'io.containerd.cri.v1.images'.pinned_images]
    sandbox = "%s"

[plugins.'io.containerd.cri.v1.runtime']
  enable_selinux = false
  restrict_oom_score_adj = true
  [plugins.'io.containerd.cri.v1.runtime'.cni]
    use_internal_loopback = true
    bin_dirs = ["/opt/cni/bin"]
    conf_dir = "/etc/cni/net.d"
  [plugins.'io.containerd.cri.v1.runtime'.containerd]
    default_runtime_name = "runc"
    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
      [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
        BinaryName = "/opt/k8s/runc"
        SystemdCgroup = false
`

// kubeletFormat takes the DNS address and containerd's socket. The eviction
// thresholds are low and images are never collected: the disk is the
// machine's, and there is no registry to get an image back from. Every mount
// and detach of a CSI volume waits for a node status update, by default 10 s.
const kubeletFormat = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  anonymous: {enabled: false}
  webhook: {enabled: true}
  x509: {clientCAFile: /etc/kubernetes/ca.crt}
authorization: {mode: Webhook}
tlsCertFile: /etc/kubernetes/kubelet.crt
tlsPrivateKeyFile: /etc/kubernetes/kubelet.key
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
clusterDNS: [%s]
clusterDomain: cluster.local
resolvConf: /etc/resolv.conf
containerRuntimeEndpoint: unix://%s
makeIPTablesUtilChains: false
nodeStatusUpdateFrequency: 2s
nodeStatusReportFrequency: 5m
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi, nodefs.available: 1Gi, imagefs.available: 1Gi}
`

// proxyFormat takes the pod CIDR, node name and kubeconfig. maxPerCore 0 leaves the host-wide
// conntrack limit unchanged.
const proxyFormat = `apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clusterCIDR: %s
hostnameOverride: %s
clientConnection: {kubeconfig: %s}
conntrack: {maxPerCore: 0}
`

// tunables returns the host-wide sysctls that a kubelet would change. The node sees private files
// with the expected values instead, leaving the host unchanged.
func tunables() map[string]string {
	return map[string]string{
		"vm/overcommit_memory":      "1",
		"vm/panic_on_oom":           "0",
		"kernel/panic":              "10",
		"kernel/panic_on_oops":      "1",
		"kernel/keys/root_maxkeys":  "1000000",
		"kernel/keys/root_maxbytes": "25000000",
	}
}

// programs returns a node's commands in start order.
func programs(s Spec) [][]string {
	ips := s.Addr.Addr().String()
	if s.DualStack {
		ips += "," + network.IPv6(s.Addr).Addr().String()
	}
	return [][]string{
		{"containerd", "--config", containerdConfig},
		{"kubelet", "--config=" + kubeletConfig, "--kubeconfig=" + kubeletKubeconfig, "--hostname-override=" + s.Name, "--node-ip=" + ips, "--v=2"},
		{"kube-proxy", "--config=" + proxyConfig},
	}
}

func writeFiles(root string, fs []file) error {
	for _, f := range fs {
		path := filepath.Join(root, f.path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return fmt.Errorf("writing %s: %w", f.path, err)
		}
		if err := os.WriteFile(path, f.data, f.mode); err != nil {
			return fmt.Errorf("writing %s: %w", f.path, err)
		}
	}
	return nil
}

package podspec

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
)

// NetworksAnnotation lists the networks that Multus attaches to a pod.
const NetworksAnnotation = "k8s.v1.cni.cncf.io/networks"

// podIP is replaced by Kubernetes with the container's environment variable. The constants netcheck.PodIP, PublicIP and
// ClusterIP are placeholders too, but castellan-node replaces those; see connect.
const podIP = "$(ROOK_POD_IP)"

// Network describes where daemons get their addresses. The zero value means the pod's first IP.
type Network struct {
	// Public is for all daemons, and Cluster only for OSDs.
	Public, Cluster Link
	// SelectPodIP is true if status.podIP may be of another IP family than the cluster uses. castellan-node then picks the
	// address from status.podIPs when the daemon starts.
	SelectPodIP bool
	// Flags is true if the address ranges and the encryption are also passed as daemon flags. Ceph reads these options only
	// at startup, and a daemon may start before they are in the config database.
	Flags bool
}

// Link is one of Ceph's two networks.
type Link struct {
	netcheck.Source
	// Attachment is the JSON element of NetworksAnnotation, or "" without Multus.
	Attachment string
}

// AddressFlags returns the flags that select the addresses of a mgr, MDS or OSD. Mgrs stay on the pod
// network under Multus, so that the operator can always manage the cluster.
func AddressFlags(cluster Cluster, daemon Daemon) (flags []string) {
	network := cluster.Network
	isOSD := daemon.Type == names.OSD

	// On the host network, Ceph picks the addresses itself, from the configured ranges.
	if cluster.HostNetwork {
		if network.Flags && network.Public.Attachment == "" && len(network.Public.Ranges) > 0 {
			flags = append(flags, "--public-network="+strings.Join(network.Public.Ranges, ","))
		}
		if network.Flags && isOSD && network.Cluster.Attachment == "" && len(network.Cluster.Ranges) > 0 {
			flags = append(flags, "--cluster-network="+strings.Join(network.Cluster.Ranges, ","))
		}
		return flags
	}

	// On the pod network, an OSD or MDS with a Multus attachment uses its address there, and other daemons use the pod's IP.
	attachedMDS := daemon.Type == names.MDS && network.Public.Attachment != ""
	switch {
	case cluster.DualStack && !network.SelectPodIP && (isOSD || attachedMDS):
		// Ceph picks the addresses, as under Rook. The mons or the Multus ranges may use another IP family than
		// cluster.IPv6 says, so a fixed address could be of the wrong one.
		return nil
	case isOSD && network.Public.Attachment+network.Cluster.Attachment != "":
		return []string{"--public-addr=" + netcheck.PublicIP, "--cluster-addr=" + netcheck.ClusterIP}
	case attachedMDS:
		return []string{"--public-addr=" + netcheck.PublicIP}
	}
	return []string{"--public-addr=" + podIP}
}

// SecureModes returns the Ceph options that encrypt all msgr2 traffic when set to "secure".
func SecureModes() []string {
	return []string{"ms_cluster_mode", "ms_service_mode", "ms_client_mode", "ms_mon_cluster_mode", "ms_mon_service_mode", "ms_mon_client_mode"}
}

// encryptionFlags returns the flags that turn on encryption. They are --default-* flags, so that spec.cephConfig can
// override them.
func encryptionFlags(c Cluster) (flags []string) {
	if c.Network.Flags && c.Connections != nil && c.Connections.Encryption {
		for _, option := range SecureModes() {
			flags = append(flags, "--default-"+strings.ReplaceAll(option, "_", "-")+"=secure")
		}
	}
	return flags
}

// Attach connects a pod to the public network and, if osd is set, to the cluster network. It returns
// the request that finds the pod's addresses on them.
func Attach(cluster Cluster, template *corev1.PodTemplateSpec, osd bool) netcheck.Request {
	var attachments []string
	attachLink := func(link Link) netcheck.Source {
		// A link with a Multus attachment is for pods on the pod network, and one without is for pods on the host network.
		usesMultus := link.Attachment != ""
		if template.Spec.HostNetwork == usesMultus {
			return netcheck.Source{}
		}
		if usesMultus {
			attachments = append(attachments, link.Attachment)
		}
		return link.Source
	}

	req := netcheck.Request{IPv6: cluster.IPv6, Public: attachLink(cluster.Network.Public)}
	if osd {
		req.Cluster = attachLink(cluster.Network.Cluster)
	}
	if len(attachments) > 0 {
		template.Annotations[NetworksAnnotation] = "[" + strings.Join(attachments, ",") + "]"
	}
	return req
}

// NetworkCommand makes a container run `bin network verb`, followed by rest.
func NetworkCommand(container *corev1.Container, bin, verb string, req netcheck.Request, rest ...string) {
	text, _ := json.Marshal(req) // plain values always encode
	container.Command = append([]string{bin, "network", verb, string(text), "--"}, rest...)
	container.Env = append(container.Env, FieldEnv(netcheck.PodIPsEnv, "status.podIPs"))
}

// connect attaches a daemon's pod, and wraps the containers that need an address which the downward
// API cannot provide.
func connect(cluster Cluster, daemon Daemon, template *corev1.PodTemplateSpec) {
	req := Attach(cluster, template, daemon.Type == names.OSD)
	for i := range template.Spec.Containers {
		container := &template.Spec.Containers[i]
		if cluster.Network.SelectPodIP {
			for j, arg := range container.Args {
				container.Args[j] = strings.ReplaceAll(arg, podIP, netcheck.PodIP)
			}
		}
		needsAddress := slices.ContainsFunc(container.Args, func(arg string) bool {
			return strings.Contains(arg, netcheck.PodIP) || strings.Contains(arg, netcheck.PublicIP)
		})
		if needsAddress {
			NetworkCommand(container, Bin, "exec", req, container.Command...)
		}
	}
}

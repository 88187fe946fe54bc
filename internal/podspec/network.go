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

const podIP = "$(ROOK_POD_IP)"

// Network describes where daemons get their addresses. The zero value means the pod's first IP.
type Network struct {
	// Public is for all daemons, and Cluster only for OSDs.
	Public, Cluster Link
	// SelectPodIP means that the cluster's IP family may not be that of status.podIP.
	SelectPodIP bool
	// Flags repeats the ranges and the encryption as daemon flags. Ceph reads these options only at
	// startup, and a daemon may start before they are in the config database.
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
	if cluster.HostNetwork {
		if network.Flags && network.Public.Attachment == "" && len(network.Public.Ranges) > 0 {
			flags = append(flags, "--public-network="+strings.Join(network.Public.Ranges, ","))
		}
		if network.Flags && isOSD && network.Cluster.Attachment == "" && len(network.Cluster.Ranges) > 0 {
			flags = append(flags, "--cluster-network="+strings.Join(network.Cluster.Ranges, ","))
		}
		return flags
	}
	attachedMDS := daemon.Type == names.MDS && network.Public.Attachment != ""
	switch {
	case cluster.DualStack && !network.SelectPodIP && (isOSD || attachedMDS):
		return nil // as under Rook: the family of the mons, or Multus' ranges, may not be that of cluster.IPv6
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

// encryptionFlags sets defaults, which yield to spec.cephConfig.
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
	source := func(link Link) netcheck.Source {
		if template.Spec.HostNetwork == (link.Attachment != "") {
			return netcheck.Source{} // the pod is not on the cluster's kind of network
		}
		if link.Attachment != "" {
			attachments = append(attachments, link.Attachment)
		}
		return link.Source
	}

	req := netcheck.Request{IPv6: cluster.IPv6, Public: source(cluster.Network.Public)}
	if osd {
		req.Cluster = source(cluster.Network.Cluster)
	}
	if len(attachments) > 0 {
		template.Annotations[NetworksAnnotation] = "[" + strings.Join(attachments, ",") + "]"
	}
	return req
}

// NetworkCommand makes a container run `bin network verb`, followed by rest.
func NetworkCommand(container *corev1.Container, bin, verb string, req netcheck.Request, rest ...string) {
	text, err := json.Marshal(req)
	if err != nil {
		panic("encoding a network request: " + err.Error()) // plain values always encode
	}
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

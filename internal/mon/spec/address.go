package spec

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
)

// NodeIP returns a node's internal IP or, if it has none, its external one. It prefers the cluster's IP family.
func NodeIP(node *corev1.Node, v6 bool) string {
	return cmp.Or(addressOfType(node, corev1.NodeInternalIP, v6), addressOfType(node, corev1.NodeExternalIP, v6))
}

// addressOfType returns a node's first address of a type in the preferred IP family, else its first of that type, else "".
func addressOfType(node *corev1.Node, kind corev1.NodeAddressType, v6 bool) string {
	first := ""
	for _, address := range node.Status.Addresses {
		if address.Type != kind {
			continue
		}
		if ip, err := netip.ParseAddr(address.Address); err == nil && ip.Is6() == v6 {
			return address.Address
		}
		first = cmp.Or(first, address.Address)
	}
	return first
}

// HostAddress returns the address of a new mon on the host network: the node's annotation, or else its
// NodeIP. It is invalid if the node has neither.
func HostAddress(node *corev1.Node, v6 bool) netip.Addr {
	addr, _ := netip.ParseAddr(cmp.Or(node.Annotations[names.MonIPAnnotation], NodeIP(node, v6)))
	return addr
}

// MovedTo returns the address that has replaced old, a mon's address, on the mon's node. The result is invalid if the node
// still reports the old address, or has no address of that IP family.
func MovedTo(node *corev1.Node, old netip.Addr) netip.Addr {
	// A node that omits its internal IP for a while must not send its mon to a public address.
	current, _ := netip.ParseAddr(cmp.Or(node.Annotations[names.MonIPAnnotation], addressOfType(node, corev1.NodeInternalIP, old.Is6())))
	stillReported := slices.ContainsFunc(node.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == old.String() })
	if current == old || current.Is6() != old.Is6() || stillReported {
		return netip.Addr{}
	}
	return current
}

const addressFlag = "--public-addr="

// SetAddress changes the address in a mon's pod, which may be Rook's.
func SetAddress(pod *corev1.PodSpec, addr netip.Addr) {
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, words := range [][]string{c.Command, c.Args} {
			if i := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, addressFlag) }); i >= 0 {
				words[i] = addressFlag + addr.String()
			}
		}
	}
}

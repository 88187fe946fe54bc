package network

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Attachment is a parsed entry of spec.network.selectors: a NetworkAttachmentDefinition, and its interface in a pod.
type Attachment struct {
	Namespace, Name, Interface string
	// element is the selector as a JSON object, with any other keys that the user set.
	element string
}

// interfaceName is limited by Linux's IFNAMSIZ.
var interfaceName = regexp.MustCompile(`^[\w.-]{1,15}$`)

// Attachments parses the selectors of a Multus cluster in namespace. An error is terminal.
func Attachments(spec *cephv1.NetworkSpec, namespace string) (map[cephv1.CephNetworkType]Attachment, error) {
	out := map[cephv1.CephNetworkType]Attachment{}
	for _, kind := range Types() {
		selector := strings.TrimSpace(spec.Selectors[kind])
		if !spec.IsMultus() || selector == "" {
			continue
		}

		defaultInterface := fmt.Sprintf("net%d", len(out)+1) // as Multus itself numbers them
		attachment, err := parseSelector(selector, namespace, defaultInterface)
		if err == nil && (attachment.Interface == "eth0" || attachment.Interface == out[cephv1.CephNetworkPublic].Interface) {
			err = fmt.Errorf("interface %s is already in use", attachment.Interface)
		}
		if err != nil {
			return out, kit.Terminal("spec.network.selectors."+string(kind), "%q: %v", selector, err)
		}
		out[kind] = attachment
	}
	return out, nil
}

// parseSelector accepts [namespace/]name[@interface], a JSON object, or a JSON list of one object.
func parseSelector(selector, defaultNamespace, defaultInterface string) (Attachment, error) {
	var attachment Attachment
	fields := map[string]any{}
	invalid := errors.New("expected exactly one network, as [namespace/]name[@interface] or in JSON")

	if strings.Contains(selector, "{") {
		object := []byte(strings.TrimSuffix(strings.TrimPrefix(selector, "["), "]"))
		if json.Unmarshal(object, &fields) != nil || json.Unmarshal(object, &attachment) != nil {
			return attachment, invalid
		}
	} else {
		attachment.Name, attachment.Interface, _ = strings.Cut(selector, "@")
		if ns, name, ok := strings.Cut(attachment.Name, "/"); ok {
			attachment.Namespace = ns
			attachment.Name = name
		}
	}

	attachment.Namespace = cmp.Or(attachment.Namespace, defaultNamespace)
	attachment.Interface = cmp.Or(attachment.Interface, defaultInterface)
	validName := len(validation.IsDNS1123Subdomain(attachment.Name)) == 0
	validNamespace := len(validation.IsDNS1123Label(attachment.Namespace)) == 0
	if !validName || !validNamespace || !interfaceName.MatchString(attachment.Interface) {
		return attachment, invalid
	}
	if fields["ips"] != nil || fields["mac"] != nil {
		return attachment, errors.New("all pods would get the same address; remove ips and mac")
	}

	fields["namespace"] = attachment.Namespace
	fields["name"] = attachment.Name
	fields["interface"] = attachment.Interface
	element, err := json.Marshal(fields)
	attachment.element = string(element)
	return attachment, err
}

// Validate returns a terminal error for the first invalid field of spec.network. enforceHost is the
// operator setting ROOK_ENFORCE_HOST_NETWORK.
func Validate(cl *cephv1.CephCluster, mons endpoints.List, enforceHost bool) error {
	from := Accepted(cl)
	to := Desired(cl)

	// A change of addresses must keep the IP family of the existing mons.
	for _, id := range mons.IDs() {
		addr := mons.Mons[id].Addr.Addr()
		if Readdresses(from, to) && addr.Is6() != (to.IPFamily == cephv1.IPv6) {
			return kit.Terminal("spec.network.ipFamily", "it cannot be %s, because mon %s has the address %s; set it to the family of the mons", to.IPFamily, id, addr)
		}
	}

	exportWas := from.MultiClusterService
	exportNow := to.MultiClusterService
	if exportWas.Enabled && exportNow.Enabled && exportWas != exportNow && len(mons.Mons) > 0 {
		return kit.Terminal("spec.network.multiClusterService.clusterID", "it cannot change from %q while the Services are exported; disable the export first",
			exportWas.ClusterID)
	}

	return validateFields(cl, enforceHost)
}

// validateFields is the part of Validate that needs only the spec, and not the state of the running cluster.
func validateFields(cl *cephv1.CephCluster, enforceHost bool) error {
	spec := Desired(cl)
	attachments, err := Attachments(spec, cl.Namespace)
	if err != nil {
		return err
	}

	export := spec.MultiClusterService
	switch {
	case spec.IsMultus() && len(attachments) == 0:
		return kit.Terminal("spec.network.selectors", "provider multus needs the key public, cluster or both")
	case spec.IsMultus() && enforceHost:
		return kit.Terminal("spec.network.provider", "multus cannot be combined with the operator setting ROOK_ENFORCE_HOST_NETWORK")
	case export.Enabled && (spec.Provider != cephv1.NetworkProviderDefault || enforceHost):
		return kit.Terminal("spec.network.multiClusterService",
			"it needs the pod network; with host networking or multus, route the public network between the sites instead")
	case export.Enabled && len(validation.IsDNS1123Subdomain(export.ClusterID)) > 0:
		return kit.Terminal("spec.network.multiClusterService.clusterID", "%q is not a DNS name; use this Kubernetes cluster's name in the cluster set",
			export.ClusterID)
	}

	for _, kind := range Types() {
		field := "spec.network.addressRanges." + string(kind)
		list := ranges(spec, kind)
		_, attached := attachments[kind]
		if len(list) > 0 && !attached && !spec.IsHost() {
			return kit.Terminal(field, "it needs provider host, or provider multus with spec.network.selectors.%s", kind)
		}
		for _, cidr := range list {
			if _, err := netip.ParsePrefix(cidr); err != nil {
				return kit.Terminal(field, "%q is not a CIDR such as 192.168.0.0/24", cidr)
			}
		}

		allowsFamily := func(ipv6 bool) bool {
			return len(list) == 0 || slices.ContainsFunc(list, func(cidr string) bool { return strings.Contains(cidr, ":") == ipv6 })
		}
		primaryIsIPv6 := spec.IPFamily == cephv1.IPv6
		if !allowsFamily(primaryIsIPv6) {
			return kit.Terminal(field, "it has no %s range; check spec.network.ipFamily", spec.IPFamily)
		}
		if spec.DualStack && spec.IsHost() && !allowsFamily(!primaryIsIPv6) {
			return kit.Terminal(field, "with spec.network.dualStack, OSDs exit unless it has an IPv4 and an IPv6 range; add the other one, or remove dualStack")
		}
	}
	return nil
}

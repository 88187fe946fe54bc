package fencing

import (
	"net/netip"
	"slices"
)

// addressOwners maps an address to the nodes that are known to have it. Behind NAT there can be several.
type addressOwners map[netip.Addr][]string

func (o addressOwners) add(node string, addresses []netip.Addr) {
	for _, ip := range addresses {
		if !slices.Contains(o[ip], node) {
			o[ip] = append(o[ip], node)
		}
	}
}

// exclusiveTo returns those of the addresses that no other node has. An address that only one Node lists is that Node's,
// even if another node was seen mounting from it.
func (s snapshot) exclusiveTo(owners addressOwners, node string, addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool {
		if slices.Contains(internalIPs(s.Nodes[node]), ip) {
			return s.isListedByOther(owners, node, ip)
		}
		return slices.ContainsFunc(owners[ip], func(owner string) bool { return owner != node })
	})
}

// isListedByOther reports whether an address is an internal one of another Node.
func (s snapshot) isListedByOther(owners addressOwners, node string, ip netip.Addr) bool {
	return slices.ContainsFunc(owners[ip], func(owner string) bool { return owner != node && slices.Contains(internalIPs(s.Nodes[owner]), ip) })
}

// owners indexes the addresses of all Nodes, records and fences. What was recorded before a reboot does not count.
func (s snapshot) owners() addressOwners {
	owners := addressOwners{}
	for name, node := range s.Nodes {
		owners.add(name, internalIPs(node))
	}
	for name := range s.Clients {
		owners.add(name, s.currentRecord(name).addresses())
	}
	for name, saved := range s.Fences {
		owners.add(name, saved.Value.Addresses)
	}
	for name, found := range s.Found {
		owners.add(name, found)
	}
	return owners
}

// attribute returns those of a volume's clients that are mounts on a node. If it returns none, ambiguous says whether
// there is a mount that may be the node's all the same.
func (s snapshot) attribute(owners addressOwners, node string, v *volume, candidates []candidate) (own []candidate, ambiguous bool) {
	var elsewhere, unknown []candidate
	for _, c := range candidates {
		// A host name comes first, because it also tells the nodes behind one address apart.
		switch {
		case !c.IP.IsValid():
			continue // it has no address to blocklist
		case hasHostname(s.Nodes[node], c.Hostname):
			own = append(own, c)
		case !c.Mounts:
			continue // it is a tool, a gateway or a mirror daemon
		case s.isHostname(c.Hostname):
			elsewhere = append(elsewhere, c)
		case slices.Contains(owners[c.IP], node):
			own = append(own, c)
		case len(owners[c.IP]) > 0:
			elsewhere = append(elsewhere, c)
		default:
			unknown = append(unknown, c)
		}
	}

	attachedTo := s.nodesOf(v.Name)
	exclusive := v.Image != "" && !v.Shared && slices.Equal(attachedTo, []string{node})
	switch {
	case exclusive && len(unknown) > 0:
		return append(own, unknown...), false
	case len(own) > 0:
		return own, false
	case exclusive && len(elsewhere) == 1 && s.isLiveOnHealthyNode(owners, elsewhere[0]):
		// That node would have unmounted the image, so the two nodes share the address.
		return elsewhere, false
	case len(unknown) == 1 && s.othersHaveClients(owners, node, attachedTo, elsewhere):
		return unknown, false
	}
	return nil, len(unknown) > 0
}

func (s snapshot) isHostname(hostname string) bool {
	for _, node := range s.Nodes {
		if hasHostname(node, hostname) {
			return true
		}
	}
	return false
}

// isLiveOnHealthyNode is false for the lock or the forgotten mount that a volume's previous node has left.
func (s snapshot) isLiveOnHealthyNode(owners addressOwners, c candidate) bool {
	return c.Alive && slices.ContainsFunc(owners[c.IP], func(owner string) bool { return inService(s.Nodes[owner]) })
}

// nodesOf returns the nodes that a volume is attached to. The detach from a deleted Node never ends, so it does not count.
func (s snapshot) nodesOf(volume string) []string {
	var nodes []string
	for name, attachments := range s.Attachments {
		for _, a := range attachments {
			abandoned := s.Nodes[name] == nil && a.DeletionTimestamp != nil
			if volumeName(a) == volume && !abandoned {
				nodes = append(nodes, name)
			}
		}
	}
	return nodes
}

// othersHaveClients reports whether each of a volume's nodes, apart from one, is accounted for by one of the clients.
func (s snapshot) othersHaveClients(owners addressOwners, except string, nodes []string, clients []candidate) bool {
	for _, name := range nodes {
		isOnNode := func(c candidate) bool {
			return slices.Contains(owners[c.IP], name) || hasHostname(s.Nodes[name], c.Hostname)
		}
		if name != except && !slices.ContainsFunc(clients, isOnNode) {
			return false
		}
	}
	return true
}

func clientsOfCandidates(candidates []candidate) []cephClient {
	var clients []cephClient
	for _, c := range candidates {
		clients = append(clients, c.cephClient)
	}
	return clients
}

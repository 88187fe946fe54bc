package fencing

import (
	"net/netip"
	"slices"
)

// Ceph shows a client's address, but not its node. This file works out which node a client is on.

// addressOwners maps an address to the nodes that are known to have it. Behind NAT there can be several.
type addressOwners map[netip.Addr][]string

func (o addressOwners) add(node string, addresses []netip.Addr) {
	for _, ip := range addresses {
		if !slices.Contains(o[ip], node) {
			o[ip] = append(o[ip], node)
		}
	}
}

// exclusiveTo returns the addresses that no other node has. An internal address that only this Node lists is exclusive to
// it, even if another node was seen mounting from there.
func (s snapshot) exclusiveTo(owners addressOwners, node string, addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool {
		if slices.Contains(internalIPs(s.Nodes[node]), ip) {
			return s.isListedByOther(owners, node, ip)
		}
		return slices.ContainsFunc(owners[ip], func(owner string) bool { return owner != node })
	})
}

// isListedByOther reports whether another Node lists an address as its internal address.
func (s snapshot) isListedByOther(owners addressOwners, node string, ip netip.Addr) bool {
	return slices.ContainsFunc(owners[ip], func(owner string) bool { return owner != node && slices.Contains(internalIPs(s.Nodes[owner]), ip) })
}

// owners indexes the addresses of all Nodes, records and fences, and those that this reconcile has found. What was recorded
// before a node's last reboot does not count.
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

// attribute returns the clients of a volume that are mounts on the given node. If there are none, ambiguous says whether the
// volume has a mount whose node is not known, and which may therefore be on this node.
func (s snapshot) attribute(owners addressOwners, node string, vol *volume, candidates []candidate) (own []candidate, ambiguous bool) {
	var elsewhere, unknown []candidate
	for _, client := range candidates {
		// Host names are compared before addresses, because they also tell apart the nodes behind one address.
		switch {
		case !client.IP.IsValid():
			continue // it has no address to blocklist
		case hasHostname(s.Nodes[node], client.Hostname):
			own = append(own, client)
		case !client.Mounts:
			continue // it is a tool, a gateway or a mirror daemon
		case s.isHostname(client.Hostname):
			elsewhere = append(elsewhere, client)
		case slices.Contains(owners[client.IP], node):
			own = append(own, client)
		case len(owners[client.IP]) > 0:
			elsewhere = append(elsewhere, client)
		default:
			unknown = append(unknown, client)
		}
	}

	// The mounts at unknown addresses are attributed by elimination, from the nodes that the volume is attached to.
	attachedTo := s.nodesOf(vol.Name)
	onlyThisNode := vol.Image != "" && !vol.Shared && slices.Equal(attachedTo, []string{node})
	switch {
	case onlyThisNode && len(unknown) > 0:
		// No other node may mount the image. This case comes first, so that a known mount does not hide a second mount at a
		// new address.
		return append(own, unknown...), false
	case len(own) > 0:
		return own, false
	case onlyThisNode && len(elsewhere) == 1 && s.isLiveOnHealthyNode(owners, elsewhere[0]):
		// The only mount comes from the address of a healthy node. That node would have unmounted the image before it was
		// detached, so the mount is this node's, and the two nodes share the address.
		return elsewhere, false
	case len(unknown) == 1 && s.othersHaveClients(owners, node, attachedTo, elsewhere):
		// Every other node of the volume has its mount, so the remaining mount is this node's.
		return unknown, false
	}
	return nil, len(unknown) > 0
}

// isHostname reports whether any Node has this host name.
func (s snapshot) isHostname(hostname string) bool {
	for _, node := range s.Nodes {
		if hasHostname(node, hostname) {
			return true
		}
	}
	return false
}

// isLiveOnHealthyNode reports whether a client is alive, and at the address of a node in service. It is false for a lock or
// a forgotten mount that the volume's previous node has left behind.
func (s snapshot) isLiveOnHealthyNode(owners addressOwners, client candidate) bool {
	return client.Alive && slices.ContainsFunc(owners[client.IP], func(owner string) bool { return inService(s.Nodes[owner]) })
}

// nodesOf returns the nodes that a volume is attached to. The detach from a deleted Node never ends, so it does not count.
func (s snapshot) nodesOf(volume string) []string {
	var nodes []string
	for name, attachments := range s.Attachments {
		for _, attachment := range attachments {
			abandoned := s.Nodes[name] == nil && attachment.DeletionTimestamp != nil
			if volumeName(attachment) == volume && !abandoned {
				nodes = append(nodes, name)
			}
		}
	}
	return nodes
}

// othersHaveClients reports whether each of the nodes, other than exceptNode, has one of the clients.
func (s snapshot) othersHaveClients(owners addressOwners, exceptNode string, nodes []string, clients []candidate) bool {
	for _, name := range nodes {
		isOnNode := func(c candidate) bool {
			return slices.Contains(owners[c.IP], name) || hasHostname(s.Nodes[name], c.Hostname)
		}
		if name != exceptNode && !slices.ContainsFunc(clients, isOnNode) {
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

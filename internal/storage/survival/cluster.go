package survival

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// mgrPool is the one pool that no client's I/O depends on.
const mgrPool = ".mgr"

// services returns the services of the cluster, the pools first, and the names of the pools whose layout is not known.
func (c Cluster) services() (services []service, unknown []string) {
	// The daemons have to survive whatever a pool is meant to survive.
	asked := Disk
	if c.AsksZones {
		asked = Zone
	}

	osds := c.osdsWithCopies()
	for _, layout := range c.Model.Layouts() {
		layout.Pools = slices.DeleteFunc(layout.Pools, func(name string) bool { return name == mgrPool })
		if len(layout.Pools) == 0 || len(layout.Choices) == 0 || layout.Readable == 0 {
			unknown = append(unknown, layout.Pools...)
			continue
		}

		pools := c.poolService(layout, osds)
		asked = max(asked, pools.askedKind)
		services = append(services, pools)
	}

	for _, daemons := range c.Daemons {
		services = append(services, c.daemonService(daemons, asked))
	}
	forgetOnlyZone(services)
	return services, unknown
}

// osdsWithCopies returns the OSDs that hold copies, or are missed for theirs. Their slots are not set.
func (c Cluster) osdsWithCopies() (osds []member) {
	locations := c.Model.Tree.Locations()
	for _, osd := range c.Model.Map.OSDs {
		down := !bool(osd.Up)
		missed := down && c.Recovering
		if !bool(osd.In) && !missed {
			continue
		}

		// The node's label comes first, because the CRUSH map lacks a zone that was labeled after the OSDs were created.
		location := locations[osd.ID]
		node := c.node(cmp.Or(c.Portable[osd.ID], location["host"]))
		node.Zone = cmp.Or(node.Zone, location[c.ZoneType])
		osds = append(osds, member{osd: osd.ID, down: down, domains: c.domains(ceph.OSDName(osd.ID), node)})
	}
	return osds
}

func (c Cluster) poolService(layout capacity.Layout, osds []member) service {
	s := service{
		name: "pool " + layout.Pools[0], kind: names.OSD, pool: layout.Pools[0],
		total: layout.Size, needed: layout.MinSize, readable: layout.Readable, askedKind: Zone,
	}
	if len(layout.Pools) > 1 {
		s.name = fmt.Sprintf("each of %d pools", len(layout.Pools))
	}

	for _, choice := range layout.Choices {
		members := make([]member, 0, len(choice.Slots))
		for _, m := range osds {
			if slot, chosen := choice.Slots[m.osd]; chosen {
				m.slot = slot
				members = append(members, m)
			}
		}

		// The copies that these OSDs have no place for are left to the next part.
		p := part{copies: min(choice.Domains*choice.PerDomain, s.total-s.placed()), perDomain: choice.PerDomain}
		s.parts = append(s.parts, p.withMembers(members))
		s.askedKind = min(s.askedKind, c.kindOf(choice.Domain))
		s.askedLoss += choice.PerDomain
	}
	return s
}

// kindOf returns the largest loss that a CRUSH type separates copies for. A rack, for example, holds whole hosts.
func (c Cluster) kindOf(crushType string) Kind {
	switch crushType {
	case "osd":
		return Disk
	case c.ZoneType:
		return Zone
	}
	return Host
}

func (c Cluster) daemonService(daemons Daemons, asked Kind) service {
	var members []member
	for i, d := range daemons.Members {
		disk := ""
		if daemons.Type == names.Mon && d.Node != "" {
			disk = "the disk of mon " + d.ID
		}

		ownSlot := capacity.Slot{Domain: strconv.Itoa(i)}
		members = append(members, member{id: d.ID, slot: ownSlot, down: d.Down, domains: c.domains(disk, c.node(d.Node))})
	}

	p := part{copies: len(members), perDomain: 1}.withMembers(members)
	name := map[names.DaemonType]string{names.Mon: "Ceph", names.MDS: "filesystem " + daemons.Owner, names.RGW: "object store " + daemons.Owner}
	return service{name: name[daemons.Type], kind: daemons.Type, parts: []part{p}, total: p.copies, needed: daemons.Needed, askedKind: asked, askedLoss: 1}
}

// node finds a node by its name or that of its CRUSH host. One that Kubernetes does not have is in no known zone.
func (c Cluster) node(name string) Node { return cmp.Or(c.Nodes[name], Node{Name: name}) }

// domains returns the value of member.domains.
func (c Cluster) domains(disk string, node Node) (domains [Zone + 1]string) {
	domains[Disk] = disk
	if node.Name != "" {
		domains[Host] = "host " + node.Name
	}
	if node.Zone != "" {
		domains[Zone] = c.ZoneType + " " + node.Zone
	}
	return domains
}

// forgetOnlyZone removes the zones of a cluster that is entirely in one. Nobody expects such a cluster to survive the loss of
// its zone, and that answer would hide all others.
func forgetOnlyZone(services []service) {
	var all []*member
	zones := sets.New[string]()
	for _, s := range services {
		for _, p := range s.parts {
			for i := range p.members {
				all = append(all, &p.members[i])
				zones.Insert(p.members[i].domains[Zone])
			}
		}
	}

	if zones.Delete("").Len() > 1 {
		return
	}
	for _, m := range all {
		m.domains[Zone] = ""
	}
}

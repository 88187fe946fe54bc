package cephtest

import (
	"maps"
	"slices"
	"syscall"
)

// nvmeGroups holds NVMe-oF gateways by pool and group, then by name.
type nvmeGroups map[[2]string]map[string]NVMeGateway

// NVMeGateway is what the mons know of an NVMe-oF gateway.
type NVMeGateway struct {
	State, Paths string
	// Namespaces is the group's number of namespaces as this gateway reports it.
	Namespaces int
}

// NVMeBeacon sets the state of a registered gateway, as its beacons or their absence do.
func (c *Cluster) NVMeBeacon(name string, g NVMeGateway) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, group := range c.nvme {
		if old, ok := group[name]; ok && old.State != "DELETING" {
			group[name] = g
		}
	}
}

func (c *Cluster) nvmeGroup(a args) map[string]NVMeGateway {
	key := [2]string{a.str("pool"), a.str("group")}
	if c.nvme[key] == nil {
		c.nvme[key] = map[string]NVMeGateway{}
	}
	return c.nvme[key]
}

func nvmeCommands() map[string]*spec {
	return map[string]*spec{
		"nvme-gw create": entry(rw, "id:str pool:str group:str", func(c *Cluster, a args) reply {
			group := c.nvmeGroup(a)
			if g, ok := group[a.str("id")]; !ok && len(group) == 16 {
				return fail(syscall.EINVAL, "(22) Invalid argument")
			} else if !ok || g.State == "DELETING" {
				group[a.str("id")] = NVMeGateway{State: "CREATED", Paths: " 1: STANDBY "}
			}
			return reply{}
		}),
		"nvme-gw delete": entry(rw, "id:str pool:str group:str", func(c *Cluster, a args) reply {
			group := c.nvmeGroup(a)
			if _, ok := group[a.str("id")]; ok {
				group[a.str("id")] = NVMeGateway{State: "DELETING"}
			}
			if !slices.ContainsFunc(slices.Collect(maps.Values(group)), func(g NVMeGateway) bool { return g.State != "DELETING" }) {
				clear(group)
			}
			return reply{}
		}),
		"nvme-gw show": entry(0, "pool:str group:str", func(c *Cluster, a args) reply {
			group, namespaces := c.nvmeGroup(a), 0
			var list []obj
			for _, name := range slices.Sorted(maps.Keys(group)) {
				g := group[name]
				list, namespaces = append(list, obj{"gw-id": name, "Availability": g.State, "ana states": g.Paths}), max(namespaces, g.Namespaces)
			}
			return jsonReply(obj{"num-namespaces": namespaces, "Created Gateways:": list})
		}),
	}
}

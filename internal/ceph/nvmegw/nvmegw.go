// Package nvmegw reads and changes the mons' map of NVMe-oF gateways, which exists since Ceph 20.
package nvmegw

import (
	"context"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// MaxGateways is the size at which Ceph 20.2 refuses further gateways of a group with EINVAL.
const MaxGateways = 16

// States of a gateway.
const (
	// Created means that the gateway has never run, is starting, or has no listener.
	Created = "CREATED"
	// Available means that it has a listener and serves I/O.
	Available = "AVAILABLE"
	// Unavailable means that it has stopped sending beacons.
	Unavailable = "UNAVAILABLE"
	// Deleting means that it is deregistered. It stays listed until a serving gateway has taken over
	// its namespaces, or the group's last gateway is deregistered.
	Deleting = "DELETING"
)

// Group identifies a gateway group.
type Group struct{ Pool, Name string }

// Map is the reply of "nvme-gw show".
type Map struct {
	// Namespaces counts the exported RBD images. It is 0 while no gateway is Available.
	Namespaces int       `json:"num-namespaces"`
	Gateways   []Gateway `json:"Created Gateways:"`
}

// Gateway is one entry of a Map.
type Gateway struct {
	Name  string `json:"gw-id"`
	State string `json:"Availability"`
	// Paths is its role in each load-balancing group: " 1: ACTIVE ,  2: STANDBY ".
	Paths string `json:"ana states"`
}

// Switching reports whether a failover or failback involves the gateway.
func (g Gateway) Switching() bool { return strings.Contains(g.Paths, "WAIT") }

// State returns the state of a gateway, or "" if it is not listed.
func (m Map) State(name string) string {
	for _, g := range m.Gateways {
		if g.Name == name {
			return g.State
		}
	}
	return ""
}

// Registered reports whether a gateway is a member of the group.
func (m Map) Registered(name string) bool { return m.State(name) != "" && m.State(name) != Deleting }

// Show reads the group. An unknown group is empty.
func (g Group) Show(ctx context.Context, c ceph.Commander) (Map, error) {
	return ceph.MonJSON[Map](ctx, c, ceph.Query("nvme-gw show", "pool", g.Pool, "group", g.Name))
}

// StoredNamespaces counts the exported RBD images in the gateways' own state, which is also there while
// none of them runs. The names are those of control/state.py in ceph-nvmeof.
func (g Group) StoredNamespaces(ctx context.Context, objects ceph.Objects) (n int, err error) {
	state, err := objects.Omap(ctx, ceph.Object{Pool: g.Pool, Name: "nvmeof." + g.Name + ".state"})
	for key := range state {
		if strings.HasPrefix(key, "namespace_") {
			n++
		}
	}
	return n, ceph.IgnoreNotFound(err)
}

// Register adds a gateway, or revives one that is Deleting. Ceph does not check that the pool exists.
func (g Group) Register(name string) ceph.Change {
	return ceph.Change{What: "registering NVMe-oF gateway " + name, Command: ceph.Cmd("nvme-gw create", "id", name, "pool", g.Pool, "group", g.Name)}
}

// Deregister removes a gateway. An unknown one is not an error.
func (g Group) Deregister(name string) ceph.Change {
	return ceph.Change{What: "deregistering NVMe-oF gateway " + name, Command: ceph.Cmd("nvme-gw delete", "id", name, "pool", g.Pool, "group", g.Name)}
}

// Package survival computes what the loss of a single disk, host or zone would do to a cluster. It does no I/O, and takes
// time in proportion to the number of OSDs.
//
// The pools, the mons, the MDSs of a filesystem and the gateways of an object store are all services: each has members in
// some places, and needs a number of them. For a pool, the answer is that of the worst PG that its CRUSH rule allows.
package survival

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// Cluster says where the parts of a cluster are.
type Cluster struct {
	// Model needs its Map, Tree and Rules.
	Model capacity.Model
	// Recovering means that PGs lack copies. The copies of an OSD that is down and out may then not have been restored yet.
	Recovering bool
	// ZoneType is the CRUSH type that stands for a zone. It is usually "zone".
	ZoneType string
	// Nodes finds a node by its name, and by the name of its CRUSH host.
	Nodes map[string]Node
	// Portable has the node of each OSD whose CRUSH host is no node, by ID.
	Portable map[int]string
	Daemons  []Daemons
	// AsksZones means that the spec spreads the mons over zones, whatever the pools do.
	AsksZones bool
}

// Node is a host and its zone, which may be "".
type Node struct{ Name, Zone string }

// Daemons are the mons, the MDSs of a filesystem, or the gateways of an object store.
type Daemons struct {
	Type names.DaemonType
	// Owner names the filesystem or object store.
	Owner string
	// Needed is the number of members that I/O needs.
	Needed  int
	Members []Daemon
}

// Daemon is one of Daemons. If its Node is "", no loss affects it.
type Daemon struct {
	ID, Node string
	Down     bool
}

// Outcome is the effect of a loss. The constants are ordered from the best to the worst.
type Outcome int

// Degraded means that I/O goes on with fewer copies or daemons.
const (
	Nothing Outcome = iota
	Degraded
	IOStops
	DataLost
)

// String returns the words that the user reads.
func (o Outcome) String() string {
	return [...]string{"nothing", "degraded", "I/O stops", "data is lost"}[o]
}

// MarshalText makes the JSON output use the same words.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// Kind is the extent of a loss. The constants are ordered from the smallest to the largest.
type Kind int

// A Disk is one OSD, or the store of a mon.
const (
	Disk Kind = iota
	Host
	Zone
)

// Loss is what the loss of one disk, host or zone does to one service.
type Loss struct {
	Outcome Outcome `json:"outcome"`
	// Domain is what fails, such as "osd.3", "host n1" or "zone a".
	Domain string `json:"domain,omitempty"`
	Kind   Kind   `json:"-"`
	// Service is the subject of a sentence, such as "pool vms". Type is that of its members, which is OSD for pools.
	Service string           `json:"service,omitempty"`
	Type    names.DaemonType `json:"-"`
	// Left of Total copies or daemons remain.
	Left  int `json:"left"`
	Total int `json:"total"`
	// Lasts means that Ceph could not restore the copies elsewhere.
	Lasts bool `json:"lasts,omitempty"`
	// Member is the ID of the last of the service's daemons in Domain. It is empty for a pool.
	Member string `json:"-"`
}

// String describes the loss in one line.
func (l Loss) String() string {
	if l.Outcome == Nothing {
		return l.Outcome.String()
	}

	members := map[names.DaemonType]string{names.OSD: "copies", names.Mon: "mons", names.MDS: "MDSs", names.RGW: "gateways"}[l.Type]
	text := fmt.Sprintf("%s: if %s fails, %s keeps %d of %d %s", l.Outcome, l.Domain, l.Service, l.Left, l.Total, members)
	switch {
	case l.Lasts:
		return text + " until it returns"
	case l.restarts():
		return text + " until a pod has moved"
	}
	return text
}

// restarts reports whether Kubernetes ends the effect of the loss, by starting the daemons on other nodes.
func (l Loss) restarts() bool { return l.Type == names.MDS || l.Type == names.RGW }

// Worst returns the worst loss, given what is down already, and the pools that it could not judge. cannotRecover has the
// names of the pools that lack a spare failure domain, or the space, to restore their copies.
func (c Cluster) Worst(cannotRecover map[string]bool) (worst Loss, unknown []string) {
	services, unknown := c.services()
	for _, s := range services {
		for _, loss := range s.losses() {
			loss.Lasts = loss.Outcome == Degraded && cannotRecover[s.pool]
			if compare(loss, worst) > 0 {
				worst = loss
			}
		}
	}
	return worst, unknown
}

// Shortfalls returns the worst loss of each service that is placed worse than the spec asks for. Whatever is down counts as
// running, because its outage is a fault of its own, which moving a daemon would not repair.
func (c Cluster) Shortfalls() (shortfalls []Loss) {
	services, _ := c.services()
	for _, s := range services {
		asked := s.outcome(s.placed() - s.askedLoss)
		worse := slices.DeleteFunc(s.allRunning().losses(), func(l Loss) bool { return l.Kind > s.askedKind || l.Outcome <= asked })
		if len(worse) > 0 {
			shortfalls = append(shortfalls, slices.MaxFunc(worse, compare))
		}
	}
	return shortfalls
}

// compare is positive if a user should rather hear of a than of b.
func compare(a, b Loss) int {
	duration := func(l Loss) int {
		switch {
		case l.restarts():
			return 0
		case l.Lasts:
			return 2
		}
		return 1
	}

	// Harm matters most if a small failure is enough for it. Otherwise the largest failure says the most, because a
	// smaller one does no more.
	extent := cmp.Compare(b.Kind, a.Kind)
	if a.Outcome == Degraded {
		extent = -extent
	}
	return cmp.Or(cmp.Compare(a.Outcome, b.Outcome), cmp.Compare(duration(a), duration(b)), extent)
}

// Package monmap bootstraps a cluster's initial mons. From a pod's mon endpoints it derives
// whether the mon is an initial one, the monmaptool arguments for their shared monmap, and which
// mon should start last. It also decides whether a mon may create an empty store or use an
// existing one.
//
// Without a shared monmap, mons know each other only by address. A quorum that forms early then
// has no address for the last mon, and mons have been seen to fail an assertion when it joins.
//
// Several functions take joined, the operator's list of the mons that have been in quorum. It is nil if there is no such
// list, and empty if the list says that no mon has joined yet.
//
// The package does no I/O, and does not decide which mons exist.
package monmap

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/monhost"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
)

// Exit codes for refusing to create or use a mon store. The operator reads them from the pod
// status.
const (
	ExitStoreGone    = 87
	ExitStoreForeign = 88
)

// StoreGone is the error for a mon that has joined the cluster but has no store. If a majority of
// mons started with empty stores, they would replace the cluster with an empty one.
type StoreGone struct{ ID string }

// Error implements error.
func (e StoreGone) Error() string {
	return "mon " + e.ID + " has been in the quorum of this cluster, and its store is gone: it is not recreated automatically. " +
		"Restore dataDirHostPath or the mon's volume; if the other mons have quorum, the operator recovers this mon"
}

// ExitCode of a process that ends with this error.
func (StoreGone) ExitCode() int { return ExitStoreGone }

// CheckMkfs returns StoreGone if mon id has no store but is in joined, the operator's list of mons
// that have been in quorum.
func CheckMkfs(id string, storeExists bool, joined []string) error {
	if !storeExists && slices.Contains(joined, id) {
		return StoreGone{ID: id}
	}
	return nil
}

// Corrupt reports whether the end of ceph-mon's log says that RocksDB cannot open the store because it is damaged.
// A full disk, a lock or an I/O error is no corruption.
func Corrupt(log string) bool {
	return strings.Contains(log, "Corruption: ") && strings.Contains(log, "error opening mon data directory")
}

// MayRebuild reports whether mon id may start with an empty store and copy its content from the other mons. The operator
// allows that by listing other mons in joined, but not id.
func MayRebuild(id string, joined []string) bool {
	return len(joined) > 0 && !slices.Contains(joined, id)
}

// StoreForeign is the error for a mon whose directory holds another cluster's store. Ceph would
// use that store, and the mon would try to join the other cluster.
type StoreForeign struct {
	ID string
	// Joined is true if the mon has had a store of this cluster.
	Joined bool
	// FSID of the other cluster, or "" if unknown.
	FSID string
	// Node is where the store is.
	Node string
}

// Error implements error.
func (e StoreForeign) Error() string {
	whose := "a mon with another key"
	if e.FSID != "" {
		whose = "a mon of the cluster with fsid " + e.FSID
	}

	state := "is new"
	advice := "To get that cluster and its data back, run kubectl castellan restore. Only if it is no longer needed, delete the directory"
	if e.Joined {
		state = "has been in the quorum of this cluster"
		advice = "Restore the mon's own store, and do not delete the other one while its cluster is needed"
	}

	return "mon " + e.ID + " " + state + ", and there is the store of " + whose + " in its place: mon-" + e.ID + " in dataDirHostPath of node " + e.Node +
		", or the mon's volume. Nothing was changed. " + advice
}

// ExitCode of a process that ends with this error.
func (StoreForeign) ExitCode() int { return ExitStoreForeign }

// OtherKey reports whether the stored and given keyrings have different mon keys. The stored one
// may be an older key of this cluster.
func OtherKey(stored, given string) bool {
	storedKey := cephconf.Keys(stored)["mon."]
	givenKey := cephconf.Keys(given)["mon."]
	return storedKey != "" && givenKey != "" && storedKey != givenKey
}

// Foreign reports whether the store of mon id, which has a different key, belongs to another cluster. fsid is the store's,
// or "" if it cannot be read, and ours is this cluster's.
//
// Without the store's fsid, the store counts as foreign only if the mon is known to be new. A mon that has joined normally
// has its own store, and if joined is nil, the mon may have joined.
func Foreign(id string, joined []string, fsid, ours string) bool {
	if fsid == "" {
		return joined != nil && !slices.Contains(joined, id)
	}
	return fsid != ours
}

// FSID reads the fsid from what monmaptool prints of a map, "" for none.
func FSID(printed string) string {
	for line := range strings.Lines(printed) {
		if fsid, ok := strings.CutPrefix(strings.TrimSpace(line), "fsid "); ok {
			return strings.TrimSpace(fsid)
		}
	}
	return ""
}

// Mon is one entry of a map.
type Mon struct {
	Name string
	// Addrs are its addresses as Ceph writes them: [v2:10.0.0.1:3300,v1:10.0.0.1:6789].
	Addrs string
}

// InitialMons returns the mons with which a new cluster is bootstrapped, if mon id is one of them. It returns nil for a
// mon that is added later, which gets the monmap from the running mons.
//
// members is mon_initial_members and hosts is mon_host. They must list the same mons in the same order, and the names must
// be the unbroken sequence a, b, c, ...
func InitialMons(id, members, hosts string, joined []string) []Mon {
	names := monhost.Split(members)
	addrs := monhost.Split(hosts)
	if len(names) != len(addrs) || !slices.Contains(names, id) {
		return nil
	}

	// If an earlier cluster has left its stores on the nodes, the new cluster's names begin with a later letter: d, e, f.
	// Failovers lead to such sequences too, so a later start is accepted only while it is known that no mon has joined.
	firstIndex := 0
	if joined != nil && len(joined) == 0 {
		firstIndex, _ = endpoints.Index(names[0]) // an invalid name is refused below
	}

	var mons []Mon
	for i, name := range names {
		if name != endpoints.ID(firstIndex+i) || !monhost.Vector(addrs[i]) {
			return nil
		}
		mons = append(mons, Mon{Name: name, Addrs: addrs[i]})
	}
	return mons
}

// Args returns the monmaptool arguments that create the monmap at path.
func Args(fsid string, mons []Mon, path string) []string {
	args := []string{"--create", "--clobber", "--fsid", fsid}
	for _, m := range mons {
		args = append(args, "--addv", m.Name, m.Addrs)
	}
	return append(args, path)
}

// Last reports whether mon id should start last, and returns the other mons' addresses. The future
// leader, the mon with the lowest address, goes last: the others defer to it and reach quorum at
// once. If another mon were late, the election would wait for mon_election_timeout (5 s), and the
// resulting monmap would trigger a second one.
func Last(id string, mons []Mon) (others []netip.AddrPort, last bool) {
	var own netip.AddrPort
	for _, mon := range mons {
		addrs, err := monhost.Addrs(mon.Addrs)
		if err != nil || addrs[0].Proto != monhost.V2 {
			return nil, false
		}
		if addr := addrs[0].AddrPort; mon.Name == id {
			own = addr
		} else {
			others = append(others, addr)
		}
	}

	isLowest := own.IsValid() && !slices.ContainsFunc(others, func(o netip.AddrPort) bool { return o.Compare(own) < 0 })
	return others, isLowest && len(others) > 0
}

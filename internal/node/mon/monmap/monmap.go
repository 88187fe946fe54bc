// Package monmap bootstraps a cluster's initial mons. From a pod's mon endpoints it derives
// whether the mon is an initial one, the monmaptool arguments for their shared monmap, and which
// mon should start last. It also decides whether a mon may create an empty store or use an
// existing one.
//
// Without a shared monmap, mons know each other only by address. A quorum that forms early then
// has no address for the last mon, and mons have been seen to fail an assertion when it joins.
//
// The package is pure and does not decide which mons exist.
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
func CheckMkfs(id string, exists bool, joined []string) error {
	if !exists && slices.Contains(joined, id) {
		return StoreGone{ID: id}
	}
	return nil
}

// Corrupt reports whether the end of ceph-mon's log says that RocksDB cannot open the store because it is damaged.
// A full disk, a lock or an I/O error is no corruption.
func Corrupt(log string) bool {
	return strings.Contains(log, "Corruption: ") && strings.Contains(log, "error opening mon data directory")
}

// MayRebuild reports whether mon id may copy its store from the other mons. The operator allows that by
// listing other mons in joined, but not id.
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

// Foreign reports whether a store with a different key belongs to another cluster. fsid is the
// store's, or "" if unreadable. In that case only a mon known to be new is refused: a mon that has
// joined normally has its own store, and with no record (joined is nil) it may have joined.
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

// InitialMons parses mon_initial_members and mon_host, which must list the same mons in the same
// order. It returns nil if they do not, if id is not listed, or if the names are not the bootstrap
// sequence a, b, c, ... Later mons get the monmap from the running ones.
//
// Beside the stores of an earlier cluster, that sequence begins with a later letter. It then counts only while no mon
// has joined, because failovers lead to such sequences too.
func InitialMons(id, members, hosts string, joined []string) []Mon {
	names := monhost.Split(members)
	addrs := monhost.Split(hosts)
	if len(names) != len(addrs) || !slices.Contains(names, id) {
		return nil
	}

	first := 0
	if joined != nil && len(joined) == 0 {
		first, _ = endpoints.Index(names[0]) // an invalid name is refused below
	}

	var mons []Mon
	for i, name := range names {
		if name != endpoints.ID(first+i) || !monhost.Vector(addrs[i]) {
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

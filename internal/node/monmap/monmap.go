// Package monmap names the first mons of a cluster to each other: it tells from the
// list of mons that a pod is given whether its mon is one of them, how monmaptool
// makes the map that all of them begin with, and which of them should come last. And it
// tells whether a mon may begin with an empty store at all, and whether it may go on with the
// one that it finds.
//
// Without such a map a mon knows the others by address only, and a majority that forms
// before the last one was heard of goes on with a map in which that one has no address;
// mons were seen to fail an assertion when it came.
//
// It is pure, and it must not decide which mons there are.
package monmap

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/monhost"
	"github.com/castellan-storage/castellan/internal/cluster/endpoints"
)

// How castellan-node ends where it refuses to make a mon's store, or to use the one that is
// there: the operator reads it of the pod.
const (
	ExitStoreGone    = 87
	ExitStoreForeign = 88
)

// StoreGone is the error of a mon that has joined the cluster and has no store. A new,
// empty one would make it forget the cluster; where most mons do, they are an empty
// cluster in place of this one.
type StoreGone struct{ ID string }

// Error implements error.
func (e StoreGone) Error() string {
	return "mon " + e.ID + " has been in the quorum of this cluster, and its store is gone: a new one is not made by itself. " +
		"Bring back what was in dataDirHostPath, or the volume; where the other mons have a quorum, the operator sees to it"
}

// ExitCode of a process that ends with this error.
func (StoreGone) ExitCode() int { return ExitStoreGone }

// MayMake says whether mon id may make its store, if there is none: only if it has never
// had one, which joined, the note of the operator, tells.
func MayMake(id string, there bool, joined []string) error {
	if !there && slices.Contains(joined, id) {
		return StoreGone{ID: id}
	}
	return nil
}

// StoreForeign is the error of a mon that has found the store of another cluster. Ceph goes on
// with a store that it finds, and so the mon would look for the others of that cluster, or be
// one of them.
type StoreForeign struct {
	ID string
	// Joined says that the mon has had a store of this cluster.
	Joined bool
	// FSID of the other cluster, "" where nobody could tell.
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
	is, advice := "is new", "If that cluster is needed no more, delete the directory; otherwise choose another dataDirHostPath"
	if e.Joined {
		is, advice = "has been in the quorum of this cluster", "Bring back the mon's own store, and do not delete the other one while its cluster is needed"
	}
	return "mon " + e.ID + " " + is + ", and there is the store of " + whose + " in its place: mon-" + e.ID + " in dataDirHostPath of node " + e.Node +
		", or the mon's volume. Nothing was changed. " + advice
}

// ExitCode of a process that ends with this error.
func (StoreForeign) ExitCode() int { return ExitStoreForeign }

// OtherKey says whether the keyring that a mon has found in its store has another key of mons
// than the one that this cluster has given it. It may be an older key of this cluster.
func OtherKey(stored, given string) bool {
	a, b := monKey(stored), monKey(given)
	return a != "" && b != "" && a != b
}

// Foreign says whether a store with another key, which mon id has found, is that of another
// cluster than ours. fsid is what the store tells, "" where it does not. Then only a mon that is
// known to be new is kept from it: one that has joined has its own store as a rule, and where
// nobody has noted who has (joined is nil), it may have joined.
func Foreign(id string, joined []string, fsid, ours string) bool {
	if fsid == "" {
		return joined != nil && !slices.Contains(joined, id)
	}
	return fsid != ours
}

// monKey is the key of mons in a keyring, "" for none.
func monKey(keyring string) string {
	section := ""
	for line := range strings.Lines(keyring) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			section = line
			continue
		}
		if name, value, ok := strings.Cut(line, "="); ok && section == "[mon.]" && strings.TrimSpace(name) == "key" {
			return strings.TrimSpace(value)
		}
	}
	return ""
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

// Founders reads the list of mons from mon_initial_members and mon_host, which name the
// same mons in the same order. It is nil when they do not, when mon id is not among
// them, and when the list is not what a cluster is founded with: a, b, c and so on
// without a gap. A mon that comes later learns the map from those that run.
func Founders(id, members, hosts string) []Mon {
	names, addrs := monhost.Split(members), monhost.Split(hosts)
	if len(names) != len(addrs) || !slices.Contains(names, id) {
		return nil
	}
	var mons []Mon
	for i, name := range names {
		if name != endpoints.ID(i) || !monhost.Vector(addrs[i]) {
			return nil
		}
		mons = append(mons, Mon{Name: name, Addrs: addrs[i]})
	}
	return mons
}

// Args are monmaptool's for making the map at path.
func Args(fsid string, mons []Mon, path string) []string {
	args := []string{"--create", "--clobber", "--fsid", fsid}
	for _, m := range mons {
		args = append(args, "--addv", m.Name, m.Addrs)
	}
	return append(args, path)
}

// Last says whether mon id should come after the others, and where those are. It is the
// one that wins elections: Ceph ranks mons by address, and the lowest rank wins. While one
// of a higher rank is waited for, an election of the others goes on for mon_election_timeout
// (5 s), and with the map that they make then comes another one; the winner is deferred to
// whenever it comes, and all are in quorum at once.
func Last(id string, mons []Mon) (others []netip.AddrPort, last bool) {
	var own netip.AddrPort
	for _, m := range mons {
		addrs, err := monhost.Addrs(m.Addrs)
		if err != nil || addrs[0].Proto != monhost.V2 {
			return nil, false
		}
		if addr := addrs[0].AddrPort; m.Name == id {
			own = addr
		} else {
			others = append(others, addr)
		}
	}
	wins := own.IsValid() && !slices.ContainsFunc(others, func(o netip.AddrPort) bool { return o.Compare(own) < 0 })
	return others, wins && len(others) > 0
}

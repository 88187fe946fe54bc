package fencing

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
)

// sessionTimeout is how long a mon keeps the session of a client that has gone silent (mon_session_timeout).
const sessionTimeout = 5 * time.Minute

// The prefixes of the users with which the CSI drivers mount. A key rotation adds a suffix.
const (
	rbdNodeUser    = "csi-rbd-node"
	cephfsNodeUser = "csi-cephfs-node"
)

// cephClient is a kernel or a process that is connected to Ceph, as the blocklist identifies it.
type cephClient struct {
	IP    netip.Addr `json:"ip"`
	Nonce uint32     `json:"nonce"`
}

// clientAt parses an address such as "10.0.0.1:0/123". What the address lacks is left zero.
func clientAt(address string) cephClient {
	_, suffix, _ := strings.Cut(address, "/")
	nonce, _ := strconv.ParseUint(suffix, 10, 32)
	return cephClient{IP: ceph.IPOf(address), Nonce: uint32(nonce)}
}

// uniqueClients returns the clients of all lists, sorted and without duplicates. It leaves out clients without a nonce,
// because Ceph would apply the blocklist entry of such a client to its whole address.
func uniqueClients(lists ...[]cephClient) []cephClient {
	all := slices.DeleteFunc(slices.Concat(lists...), func(c cephClient) bool { return c.Nonce == 0 })
	slices.SortFunc(all, func(a, b cephClient) int { return cmp.Or(a.IP.Compare(b.IP), cmp.Compare(a.Nonce, b.Nonce)) })
	return slices.Compact(all)
}

func ipsOfClients(clients []cephClient) []netip.Addr {
	var ips []netip.Addr
	for _, c := range clients {
		ips = append(ips, c.IP)
	}
	return union(ips)
}

// session is a client of the mons that may be a mount.
type session struct {
	cephClient
	// User is the ID of its cephx user.
	User string
	// Kernel is false for rbd-nbd, ceph-fuse and the CSI driver's own connections, which look alike.
	Kernel bool
}

// monSessions is what the mons in quorum show. One read covers all nodes and volumes.
type monSessions struct {
	List []session
	// AllMons is false if a mon is out of quorum. The clients that were cut off together with it are then missing.
	AllMons bool
}

// readSessions asks every mon in quorum, because each mon knows only the clients that are connected to it. If one of them
// does not answer, the whole read fails, so that its clients are not taken to be gone.
func readSessions(ctx context.Context, recent ceph.Recent) (monSessions, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()

	return recent.Shared(ctx, "the sessions of mounts", func(ctx context.Context, commander ceph.Commander) (monSessions, error) {
		quorum, err := cephmon.New(commander).QuorumStatus(ctx)
		if err != nil {
			return monSessions{}, err
		}

		all := monSessions{AllMons: len(quorum.Names) == len(quorum.Monmap.Mons)}
		for _, mon := range quorum.Names {
			list, err := cephmon.New(commander).Sessions(ctx, mon)
			if err != nil {
				return monSessions{}, err
			}
			for _, monSession := range list {
				if mount, ok := mountSession(monSession); ok {
					all.List = append(all.List, mount)
				}
			}
		}
		return all, nil
	})
}

// mountSession converts a mon's session, and reports whether it may belong to a mount. The session of a daemon or a tool does not.
func mountSession(monSession cephmon.Session) (session, bool) {
	user, isClient := strings.CutPrefix(monSession.Entity, "client.")

	// A kernel client is recognized by its missing host name. The operator's own connection, which asks for the sessions as
	// admin, has no host name either.
	kernel := monSession.Host == "" && user != "admin"
	ofDriver := strings.HasPrefix(user, rbdNodeUser) || strings.HasPrefix(user, cephfsNodeUser)

	client := cephClient{IP: ceph.IPOf(monSession.Addr.Addr), Nonce: monSession.Addr.Nonce}
	mayMount := isClient && (kernel || ofDriver)
	return session{cephClient: client, User: user, Kernel: kernel}, mayMount && client.IP.IsValid()
}

// at returns the sessions that come from one of the addresses.
func (m monSessions) at(addresses []netip.Addr) []session {
	var found []session
	for _, s := range m.List {
		if slices.Contains(addresses, s.IP) {
			found = append(found, s)
		}
	}
	return found
}

// unassigned returns the addresses of the kernel clients that no node is known to have.
func (m monSessions) unassigned(owners addressOwners) []netip.Addr {
	var ips []netip.Addr
	for _, s := range m.List {
		if s.Kernel && len(owners[s.IP]) == 0 {
			ips = append(ips, s.IP)
		}
	}
	return union(ips)
}

func clientsOfSessions(sessions []session) []cephClient {
	var clients []cephClient
	for _, s := range sessions {
		clients = append(clients, s.cephClient)
	}
	return uniqueClients(clients)
}

func kernelClients(sessions []session) []cephClient {
	return clientsOfSessions(slices.DeleteFunc(slices.Clone(sessions), func(s session) bool { return !s.Kernel }))
}

// imageClients returns the kernel clients that may have RBD images mapped, which are all except those of the CephFS driver.
func imageClients(sessions []session) []cephClient {
	return kernelClients(slices.DeleteFunc(slices.Clone(sessions), func(s session) bool { return strings.HasPrefix(s.User, cephfsNodeUser) }))
}

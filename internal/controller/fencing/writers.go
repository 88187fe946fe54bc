package fencing

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
)

const (
	// parallelLookups is how many processes look up a lost node's volumes at a time.
	parallelLookups = 4
	// writersTime bounds those lookups, so that a pool without active PGs does not hold back the volumes of the others.
	writersTime = 20 * time.Second
	// watchTime is how long an OSD keeps the watch of a silent client, which is 30 s, and a margin.
	watchTime = 40 * time.Second
)

// writers is what Ceph shows, live, of the clients that write to a node's volumes.
type writers struct {
	// Clients are the node's mounts, alive or not. A dead one is visible while it has a lock or a session with an MDS.
	Clients []cephClient
	// DriverIPs are what the CSI driver blocklists when it detaches the volumes from a tainted node, if it does.
	DriverIPs []netip.Addr
	// Live describes a client that Ceph still hears from, or why that could not be checked. It is "" otherwise.
	Live string
	// Seen names the volumes of Clients. Unseen names the other writable ones, which were never mounted or are images without a lock.
	Seen, Unseen []string
	// Untraceable are those of Unseen whose client may be at an address that the mons' sessions do not give away.
	Untraceable []string
}

// volumeWriters is the result for one volume.
type volumeWriters struct {
	own       []candidate
	ambiguous bool
	answered  bool
	driverIP  netip.Addr
	err       error
}

// findWriters looks up the volumes of a suspect. With untilLive, it ends at the first client that Ceph hears from.
func (s Observed) findWriters(ctx context.Context, f *finder, n *suspect, untilLive bool) writers {
	ctx, cancel := context.WithTimeout(ctx, writersTime)
	defer cancel()

	owners := s.owners()
	results := make([]volumeWriters, len(n.volumes))
	var enough atomic.Bool
	var group errgroup.Group
	group.SetLimit(parallelLookups)
	for i, v := range n.volumes {
		if enough.Load() {
			break
		}
		group.Go(func() error {
			results[i] = s.findVolumeWriters(ctx, f, owners, n.Name, v)
			if untilLive && slices.ContainsFunc(results[i].own, func(c candidate) bool { return c.Alive }) {
				enough.Store(true)
			}
			return nil
		})
	}
	_ = group.Wait() // each result has its own error

	strangers := without(s.Sessions.unassigned(owners), s.currentRecord(n.Name).Unrelated)
	return summarizeWriters(n.volumes, results, len(strangers) > 0)
}

func (s Observed) findVolumeWriters(ctx context.Context, f *finder, owners addressOwners, node string, v *volume) volumeWriters {
	var result volumeWriters
	if !v.isInvisible() {
		candidates, err := f.clientsOf(ctx, v, true)
		if err != nil {
			return volumeWriters{err: err}
		}
		result.own, result.ambiguous = s.attribute(owners, node, v, candidates)
		result.answered = true
	}

	// Without the driver's address, its entry is reported as someone else's after the reboot. No data depends on it.
	result.driverIP, _ = f.driverIP(ctx, v, node)
	return result
}

// summarizeWriters combines the results of volumes. strangersConnected says that the mons have a kernel client at an
// address that no node is known to have.
func summarizeWriters(volumes []*volume, results []volumeWriters, strangersConnected bool) writers {
	var w writers
	for i, v := range volumes {
		result := results[i]
		w.Clients = append(w.Clients, clientsOfCandidates(result.own)...)
		w.DriverIPs = union(w.DriverIPs, []netip.Addr{result.driverIP})
		for _, c := range result.own {
			if c.Alive && w.Live == "" {
				w.Live = fmt.Sprintf("client.%d at %s still uses volume %s", c.ID, c.IP, v.Name)
			}
		}
		if len(result.own) > 0 {
			w.Seen = append(w.Seen, v.Name)
			continue
		}

		if v.ReadOnly {
			continue // no client can corrupt it
		}

		// A failed lookup does not mean that there is no writer. But each live one has a session with a mon, so it is
		// covered as long as all sessions come from known addresses. Those of rbd-nbd cannot be told from the driver's.
		w.Unseen = append(w.Unseen, v.Name)
		mayHideStranger := result.err != nil && strangersConnected
		if mayHideStranger || result.ambiguous || v.NBD {
			w.Untraceable = append(w.Untraceable, v.Name)
		}
	}

	// The volumes of a node share its fate, so any answer tells whether the node is still connected.
	answered := slices.ContainsFunc(results, func(r volumeWriters) bool { return r.answered })
	failed := slices.IndexFunc(results, func(r volumeWriters) bool { return r.err != nil })
	if failed >= 0 && !answered {
		w.Live = fmt.Sprintf("cannot tell whether it still uses volume %s: %v", volumes[failed].Name, results[failed].err)
	}
	return w
}

// bridgeAddresses returns the addresses that a node's pod bridge usually has, if they are needed. A client takes that
// address towards a mon on its own node, so its session is lost with the node, and the last survey may have missed it.
func (s Observed) bridgeAddresses(n *suspect) []netip.Addr {
	node := s.Nodes[n.Name]
	hasMon := slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName == n.Name && pod.Labels["app"] == names.Mon.App() && !pod.Spec.HostNetwork
	})
	if node == nil || !hasMon || len(n.Writers.Unseen) == 0 {
		return nil
	}

	// Some network plugins ignore pod CIDRs, so the address may be anyone's.
	others := s.othersByAddress(n.Name)
	var bridges []netip.Addr
	for _, cidr := range node.Spec.PodCIDRs {
		prefix, err := netip.ParsePrefix(cidr)
		if err != nil {
			continue
		}
		ip := prefix.Masked().Addr().Next()
		if others[ip] == "" && len(s.Sessions.at([]netip.Addr{ip})) == 0 {
			bridges = append(bridges, ip)
		}
	}
	return bridges
}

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
	// watchTime is the 30 s for which an OSD keeps the watch of a silent client, plus a margin.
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
	// Seen names the volumes that have shown one of the Clients. Unseen names the other writable volumes: they were never
	// mounted, are images without a lock, or could not be looked up.
	Seen, Unseen []string
	// Untraceable names the Unseen volumes whose client may be at an address that the mons' sessions do not reveal.
	Untraceable []string
}

// volumeWriters is the result for one volume.
type volumeWriters struct {
	// own are the volume's clients that are on the suspect's node.
	own []candidate
	// ambiguous means that own is empty, but that the volume has a mount whose node is not known.
	ambiguous bool
	// answered is false if the lookup has failed, or was not made.
	answered bool
	// driverIP is the address that the CSI driver has stored for the mount, if any.
	driverIP netip.Addr
	err      error
}

// findWriters looks up the volumes of a suspect. With untilLive, it ends at the first client that Ceph hears from.
func (s Observed) findWriters(ctx context.Context, finder *finder, suspect *suspect, untilLive bool) writers {
	ctx, cancel := context.WithTimeout(ctx, writersTime)
	defer cancel()

	owners := s.owners()
	results := make([]volumeWriters, len(suspect.volumes))

	var foundLive atomic.Bool
	var group errgroup.Group
	group.SetLimit(parallelLookups)
	for i, vol := range suspect.volumes {
		if foundLive.Load() {
			break
		}
		group.Go(func() error {
			results[i] = s.findVolumeWriters(ctx, finder, owners, suspect.Name, vol)
			if untilLive && slices.ContainsFunc(results[i].own, func(c candidate) bool { return c.Alive }) {
				foundLive.Store(true)
			}
			return nil
		})
	}
	_ = group.Wait() // each result has its own error

	unassigned := without(s.Sessions.unassigned(owners), s.currentRecord(suspect.Name).Unrelated)
	return summarizeWriters(suspect.volumes, results, len(unassigned) > 0)
}

// findVolumeWriters looks up one volume's clients on a node, including dead clients that have left a lock behind.
func (s Observed) findVolumeWriters(ctx context.Context, finder *finder, owners addressOwners, node string, vol *volume) volumeWriters {
	var result volumeWriters
	if !vol.isInvisible() {
		candidates, err := finder.clientsOf(ctx, vol, true)
		if err != nil {
			return volumeWriters{err: err}
		}
		result.own, result.ambiguous = s.attribute(owners, node, vol, candidates)
		result.answered = true
	}

	// The error is ignored, because no data depends on the driver's address. Without it, the driver's entry is only reported
	// as someone else's after the reboot.
	result.driverIP, _ = finder.driverIP(ctx, vol, node)
	return result
}

// summarizeWriters combines the results of volumes. unassignedConnected says that the mons have a kernel client at an
// address that no node is known to have.
func summarizeWriters(volumes []*volume, results []volumeWriters, unassignedConnected bool) writers {
	var summary writers
	for i, vol := range volumes {
		result := results[i]
		summary.Clients = append(summary.Clients, clientsOfCandidates(result.own)...)
		summary.DriverIPs = union(summary.DriverIPs, []netip.Addr{result.driverIP})

		for _, c := range result.own {
			if c.Alive && summary.Live == "" {
				summary.Live = fmt.Sprintf("client.%d at %s still uses volume %s", c.ID, c.IP, vol.Name)
			}
		}
		if len(result.own) > 0 {
			summary.Seen = append(summary.Seen, vol.Name)
			continue
		}

		if vol.ReadOnly {
			continue // no client can corrupt it
		}

		// A failed lookup does not mean that there is no writer. But every live writer has a session with a mon, so the
		// fence covers it as long as all sessions come from known addresses. That does not hold for rbd-nbd, whose sessions
		// look like those of the CSI driver itself.
		summary.Unseen = append(summary.Unseen, vol.Name)
		mayHideWriter := result.err != nil && unassignedConnected
		if mayHideWriter || result.ambiguous || vol.NBD {
			summary.Untraceable = append(summary.Untraceable, vol.Name)
		}
	}

	// The mounts of a node are cut off together, so a single answer tells whether the node is still connected. Only if there
	// is no answer at all must the node be assumed to be connected.
	answered := slices.ContainsFunc(results, func(r volumeWriters) bool { return r.answered })
	failed := slices.IndexFunc(results, func(r volumeWriters) bool { return r.err != nil })
	if failed >= 0 && !answered {
		summary.Live = fmt.Sprintf("cannot tell whether it still uses volume %s: %v", volumes[failed].Name, results[failed].err)
	}
	return summary
}

// bridgeAddresses returns the likely addresses of a node's pod bridge, if a writer that Ceph does not show may be using them.
//
// A mount that connects to a mon pod on its own node does so from the bridge's address. Only that mon has the session, so the
// session is lost together with the node. If the mount is newer than the last survey, its address is in no record.
func (s Observed) bridgeAddresses(suspect *suspect) []netip.Addr {
	node := s.Nodes[suspect.Name]
	hasMon := slices.ContainsFunc(s.Pods, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName == suspect.Name && pod.Labels["app"] == names.Mon.App() && !pod.Spec.HostNetwork
	})
	if node == nil || !hasMon || len(suspect.Writers.Unseen) == 0 {
		return nil
	}

	// The bridge usually has the first address of the pod CIDR. Some network plugins ignore pod CIDRs, so the address is
	// left out if another node has it or a client is connected from it.
	others := s.othersByAddress(suspect.Name)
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

package fencing

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	// A reconcile of Recorder looks up at most maxLookups volumes, and starts none after lookupTime.
	maxLookups = 20
	lookupTime = 10 * time.Second
	// While a volume shows no client, the delay between its lookups doubles from firstRetry to lastRetry.
	firstRetry = 3 * time.Second
	lastRetry  = 30 * time.Minute
)

// search finds out which node a client is on, by looking up who has mounted that node's volumes. Its state only
// spares lookups: a new process repeats about one for each node.
type search struct {
	// placed has the connected clients whose node is known.
	placed map[cephClient]bool
	// unassigned are the addresses without a node, as of the last reconcile.
	unassigned []netip.Addr
	// lookups has the attachments that were looked up since the last of those addresses appeared.
	lookups map[types.UID]lookup
}

type lookup struct {
	// done means that the volume has shown its client, or cannot have one that writes.
	done bool
	// boot is that of its node. An attachment outlasts a reboot, and its mount does not.
	boot  boot
	next  time.Time
	delay time.Duration
}

// run makes the lookups that are due, in the order of attachments. It returns s with their results.
func (search *search) run(ctx context.Context, f *finder, s Survey, attachments []*storagev1.VolumeAttachment) Survey {
	owners := s.owners()
	search.forgetOutdated(s, owners, attachments)
	budget, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()

	count := 0
	open := search.openClients(s, owners)
	hasClient := s.nodesWithClients(owners)
	for _, a := range attachments {
		node := a.Spec.NodeName
		last := search.lookups[a.UID]

		// A node without any client may be behind the address of another. Without fencing, only such a node is looked at.
		needed := len(open) > 0 && !hasClient[node]
		if s.UsesFencing {
			needed = len(open) > 0 || !hasClient[node]
		}
		switch {
		case !needed || last.done || !a.Status.Attached:
			continue
		case s.Now.Before(last.next):
			s.Next = min(s.Next, last.next.Sub(s.Now))
			continue
		case count == maxLookups || budget.Err() != nil:
			s.Searching = true
			s.Next = time.Second
			return s
		}

		count++
		found, err := s.lookUpMount(ctx, f, owners, a)
		if err != nil {
			log.FromContext(ctx).Info("cannot look up a volume's client", "volume", volumeName(a), "node", node, "error", err.Error())
		}
		delay := min(max(2*last.delay, firstRetry), lastRetry)
		search.lookups[a.UID] = lookup{done: found.done, boot: bootOf(s.Nodes[node]), next: s.Now.Add(delay), delay: delay}
		if !found.done {
			s.Next = min(s.Next, delay)
		}
		if len(found.clients) == 0 {
			continue
		}

		s.Found[node] = union(s.Found[node], ipsOfClients(found.clients), []netip.Addr{found.driverIP})
		owners.add(node, s.Found[node])
		hasClient[node] = true
		for _, c := range found.clients {
			search.placed[c] = true
		}
		search.unassigned = without(search.unassigned, s.Found[node])
		open = search.openClients(s, owners)
	}
	return s
}

// forgetOutdated drops what is known of clients and attachments that are gone. A new address starts the search
// afresh, because any volume may have been mounted again from there.
func (search *search) forgetOutdated(s Survey, owners addressOwners, attachments []*storagev1.VolumeAttachment) {
	placed := map[cephClient]bool{}
	for _, session := range s.Sessions.List {
		if search.placed[session.cephClient] {
			placed[session.cephClient] = true
		}
	}
	search.placed = placed

	unassigned := s.Sessions.unassigned(owners)
	lookups := map[types.UID]lookup{}
	if len(without(unassigned, search.unassigned)) == 0 {
		for _, a := range attachments {
			if last, ok := search.lookups[a.UID]; ok && last.boot == bootOf(s.Nodes[a.Spec.NodeName]) {
				lookups[a.UID] = last
			}
		}
	}
	search.unassigned = unassigned
	search.lookups = lookups
}

// openClients returns the kernel clients whose node is still to be found.
func (search *search) openClients(s Survey, owners addressOwners) []cephClient {
	var open []cephClient
	for _, session := range s.Sessions.List {
		// An address that a Node does not list may be shared, so each client of images there needs its own evidence.
		// A client of a filesystem does not: the MDS still names its host when the node is lost.
		listedByNode := slices.ContainsFunc(owners[session.IP], func(owner string) bool {
			return slices.Contains(internalIPs(s.Nodes[owner]), session.IP)
		})
		ofHealthyNode := slices.ContainsFunc(owners[session.IP], func(owner string) bool { return inService(s.Nodes[owner]) })
		mapsImages := !strings.HasPrefix(session.User, cephfsNodeUser)
		mayBeShared := ofHealthyNode && !listedByNode && mapsImages && !search.placed[session.cephClient]

		if session.Kernel && (len(owners[session.IP]) == 0 || mayBeShared) {
			open = append(open, session.cephClient)
		}
	}
	return open
}

// nodesWithClients returns the nodes that have had a mount at one of their known addresses since their boot.
func (s Survey) nodesWithClients(owners addressOwners) map[string]bool {
	nodes := map[string]bool{}
	for name := range s.Clients {
		nodes[name] = len(s.currentRecord(name).ClientIPs) > 0
	}
	for _, session := range s.Sessions.List {
		if session.Kernel && len(owners[session.IP]) == 1 {
			nodes[owners[session.IP][0]] = true
		}
	}
	return nodes
}

// mount is the result of a lookup.
type mount struct {
	clients []cephClient
	// driverIP is what the CSI driver blocklists when it detaches the volume from a tainted node, if it does.
	driverIP netip.Addr
	// done is false if another lookup may show more.
	done bool
}

// lookUpMount returns what Ceph shows of an attachment. The result is valid even with an error.
func (s snapshot) lookUpMount(ctx context.Context, f *finder, owners addressOwners, a *storagev1.VolumeAttachment) (mount, error) {
	pv, err := f.persistentVolume(ctx, volumeName(a))
	if err != nil {
		return mount{}, err
	}
	v, err := f.volumeOf(ctx, pv)
	if err != nil {
		return mount{}, err
	}
	if v == nil || v.ReadOnly {
		return mount{done: true}, nil
	}

	candidates, err := f.clientsOf(ctx, v, false)
	if err != nil {
		return mount{}, err
	}
	own, _ := s.attribute(owners, a.Spec.NodeName, v, candidates)
	if len(own) == 0 {
		return mount{}, nil
	}

	// If the volume has moved since the cache was read, these are the clients of its next node.
	live, err := kube.Lookup[storagev1.VolumeAttachment](ctx, f.live, kit.Key{Name: a.Name})
	if err != nil {
		return mount{}, err
	}
	if live == nil || live.UID != a.UID || live.DeletionTimestamp != nil {
		return mount{done: true}, nil
	}

	driverIP, err := f.driverIP(ctx, v, a.Spec.NodeName)
	return mount{clients: clientsOfCandidates(own), driverIP: driverIP, done: true}, err
}

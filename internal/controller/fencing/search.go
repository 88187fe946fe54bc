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
	// Once that delay exceeds absenceDelay, the lookups have spanned more time than Kubernetes takes to notice a lost node.
	absenceDelay = time.Minute
)

// search finds out which node a client is on, by looking up who has mounted that node's volumes. Its state only
// spares lookups: a new process repeats about one for each node.
type search struct {
	// placed has the connected clients whose node is known.
	placed map[cephClient]bool
	// lookups has the last lookup of each attachment.
	lookups map[types.UID]lookup
}

type lookup struct {
	mount
	// boot is that of its node. An attachment outlasts a reboot, and its mount does not.
	boot boot
	// unassigned are the addresses that had no node at the time.
	unassigned []netip.Addr
	next       time.Time
	delay      time.Duration
}

// lastLookup returns the zero value if an address has appeared since, from which the volume may have been mounted again.
func (search *search) lastLookup(a *storagev1.VolumeAttachment, unassigned []netip.Addr) lookup {
	last := search.lookups[a.UID]
	if len(without(unassigned, last.unassigned)) > 0 {
		return lookup{}
	}
	return last
}

// run makes the lookups that are due, in the order of attachments. It returns s with their results.
func (search *search) run(ctx context.Context, f *finder, s Survey, attachments []*storagev1.VolumeAttachment) Survey {
	owners := s.owners()
	search.forgetOutdated(s, attachments)
	budget, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()

	count := 0
	open := search.openClients(s, owners)
	unassigned := s.Sessions.unassigned(owners)
	hasClient := s.nodesWithClients(owners)
	for _, a := range attachments {
		node := a.Spec.NodeName
		last := search.lastLookup(a, unassigned)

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
		search.lookups[a.UID] = lookup{mount: found, boot: bootOf(s.Nodes[node]), unassigned: unassigned, next: s.Now.Add(delay), delay: delay}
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
		unassigned = without(unassigned, s.Found[node])
		open = search.openClients(s, owners)
	}

	s.Findings = search.findings(attachments, unassigned)
	return s
}

// findings is what the lookups of a node's volumes say about the unassigned addresses.
type findings struct {
	// Complete means that each volume has shown its client, or has long shown none, since those addresses appeared.
	Complete bool
	// MayShare means that the node has a read-only image, whose client is invisible, and a volume that is still to be
	// mounted, which would share that client.
	MayShare bool
}

func (search *search) findings(attachments []*storagev1.VolumeAttachment, unassigned []netip.Addr) map[string]findings {
	incomplete := map[string]bool{}
	unmounted := map[string]bool{}
	readOnly := map[string]bool{}
	for _, a := range attachments {
		node := a.Spec.NodeName
		last := search.lastLookup(a, unassigned)
		// A client that has just been cut off is invisible too, while its Node is still Ready.
		lastingAbsence := last.answered && last.delay > absenceDelay
		incomplete[node] = incomplete[node] || (!last.done && !lastingAbsence)
		unmounted[node] = unmounted[node] || !last.done
		readOnly[node] = readOnly[node] || last.readOnlyImage
	}

	byNode := map[string]findings{}
	for node := range incomplete {
		byNode[node] = findings{Complete: !incomplete[node], MayShare: unmounted[node] && readOnly[node]}
	}
	return byNode
}

// forgetOutdated drops what is known of clients and mounts that are gone.
func (search *search) forgetOutdated(s Survey, attachments []*storagev1.VolumeAttachment) {
	placed := map[cephClient]bool{}
	for _, session := range s.Sessions.List {
		if search.placed[session.cephClient] {
			placed[session.cephClient] = true
		}
	}
	search.placed = placed

	lookups := map[types.UID]lookup{}
	for _, a := range attachments {
		if last, ok := search.lookups[a.UID]; ok && last.boot == bootOf(s.Nodes[a.Spec.NodeName]) {
			lookups[a.UID] = last
		}
	}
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
	// answered is false if the lookup failed, and done is false if another one may show more.
	answered, done bool
	readOnlyImage  bool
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
	if v == nil || v.isInvisible() {
		return mount{answered: true, done: true, readOnlyImage: v != nil}, nil
	}

	candidates, err := f.clientsOf(ctx, v, false)
	if err != nil {
		return mount{}, err
	}
	// The watch of a client that died long ago comes back when its PG peers, and may be that of the image's previous node.
	if v.Image != "" && len(candidates) > 1 {
		candidates = slices.DeleteFunc(candidates, func(c candidate) bool {
			return !slices.ContainsFunc(f.mons.List, func(s session) bool { return s.cephClient == c.cephClient })
		})
	}
	own, ambiguous := s.attribute(owners, a.Spec.NodeName, v, candidates)
	if len(own) == 0 {
		return mount{answered: !ambiguous}, nil
	}

	// If the volume has moved since the cache was read, these are the clients of its next node.
	live, err := kube.Lookup[storagev1.VolumeAttachment](ctx, f.live, kit.Key{Name: a.Name})
	if err != nil {
		return mount{}, err
	}
	if live == nil || live.UID != a.UID || live.DeletionTimestamp != nil {
		return mount{answered: true, done: true}, nil
	}

	driverIP, err := f.driverIP(ctx, v, a.Spec.NodeName)
	return mount{clients: clientsOfCandidates(own), driverIP: driverIP, answered: true, done: true}, err
}

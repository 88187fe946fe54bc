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
	// A volume counts as unmounted once the delay between its lookups exceeds absenceDelay. The lookups have then spanned
	// more time than Kubernetes takes to notice a lost node, so the client was not merely cut off.
	absenceDelay = time.Minute
)

// search finds out which node a client is on, by looking up who has mounted each node's volumes. Its state only saves
// lookups: after a restart, the operator repeats about one lookup for each node.
type search struct {
	// placed has the connected clients whose node is known.
	placed map[cephClient]bool
	// lookups has the last lookup of each attachment.
	lookups map[types.UID]lookup
}

// lookup is the last result for an attachment, and when to try again.
type lookup struct {
	// mount adds the fields of the result, such as answered and done.
	mount
	// boot is the node's boot at the time of the lookup. An attachment outlasts a reboot, but its mount does not.
	boot boot
	// unassigned are the addresses that had no node at the time.
	unassigned []netip.Addr
	// next is when the lookup may be repeated, and delay the interval that has led to that time.
	next  time.Time
	delay time.Duration
}

// lastLookup returns the last lookup of an attachment. It returns the zero value if an unassigned address has appeared
// since, because the volume may have been mounted again from that address.
func (search *search) lastLookup(attachment *storagev1.VolumeAttachment, unassigned []netip.Addr) lookup {
	last := search.lookups[attachment.UID]
	if len(without(unassigned, last.unassigned)) > 0 {
		return lookup{}
	}
	return last
}

// run makes the lookups that are due, in the order of attachments. It returns survey with their results.
func (search *search) run(ctx context.Context, finder *finder, survey Survey, attachments []*storagev1.VolumeAttachment) Survey {
	owners := survey.owners()
	search.forgetOutdated(survey, attachments)
	timeLimit, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()

	lookupsMade := 0
	unplaced := search.unplacedClients(survey, owners)
	unassigned := survey.Sessions.unassigned(owners)
	hasClient := survey.nodesWithClients(owners)
	for _, attachment := range attachments {
		node := attachment.Spec.NodeName
		last := search.lastLookup(attachment, unassigned)

		// The lookups go on until every client has a node. A node without any client is always looked at, because it may be
		// behind another node's address.
		needed := len(unplaced) > 0 || !hasClient[node]
		switch {
		case !needed || last.done || !attachment.Status.Attached:
			continue
		case survey.Now.Before(last.next):
			survey.Next = min(survey.Next, last.next.Sub(survey.Now))
			continue
		case lookupsMade == maxLookups || timeLimit.Err() != nil:
			// The next reconcile continues the search. There are no findings until it has ended.
			survey.Searching = true
			survey.Next = time.Second
			return survey
		}

		lookupsMade++
		found, err := survey.lookUpMount(ctx, finder, owners, attachment)
		if err != nil {
			log.FromContext(ctx).Info("cannot look up a volume's client", "volume", volumeName(attachment), "node", node, "error", err.Error())
		}

		// A volume that shows no client may not be mounted yet, or may never be, so it is tried again at growing intervals.
		delay := min(max(2*last.delay, firstRetry), lastRetry)
		search.lookups[attachment.UID] = lookup{mount: found, boot: bootOf(survey.Nodes[node]), unassigned: unassigned, next: survey.Now.Add(delay), delay: delay}
		if !found.done {
			survey.Next = min(survey.Next, delay)
		}
		if len(found.clients) == 0 {
			continue
		}

		// What was found counts at once, so that the node's remaining volumes usually need no lookup.
		survey.Found[node] = union(survey.Found[node], ipsOfClients(found.clients), []netip.Addr{found.driverIP})
		owners.add(node, survey.Found[node])
		hasClient[node] = true
		for _, c := range found.clients {
			search.placed[c] = true
		}
		unassigned = without(unassigned, survey.Found[node])
		unplaced = search.unplacedClients(survey, owners)
	}

	survey.Findings = search.findings(attachments, unassigned)
	return survey
}

// findings is what the lookups of a node's volumes say about the unassigned addresses.
type findings struct {
	// Complete means that, since those addresses appeared, each of the node's volumes has either shown its client or has shown none
	// for a long time. The node then does not write from any of them.
	Complete bool
	// MayShare means that the node has a read-only image and a volume that is not mounted yet. The image's client is invisible and
	// may be at an unassigned address, and the other volume would be mounted through the same client.
	MayShare bool
}

// findings sums up the lookups for each node.
func (search *search) findings(attachments []*storagev1.VolumeAttachment, unassigned []netip.Addr) map[string]findings {
	incomplete := map[string]bool{}
	unmounted := map[string]bool{}
	readOnly := map[string]bool{}
	for _, attachment := range attachments {
		node := attachment.Spec.NodeName
		last := search.lastLookup(attachment, unassigned)

		// A single lookup without a client proves nothing: a client that has just been cut off is invisible too, while its
		// Node is still Ready.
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
func (search *search) forgetOutdated(survey Survey, attachments []*storagev1.VolumeAttachment) {
	placed := map[cephClient]bool{}
	for _, session := range survey.Sessions.List {
		if search.placed[session.cephClient] {
			placed[session.cephClient] = true
		}
	}
	search.placed = placed

	lookups := map[types.UID]lookup{}
	for _, attachment := range attachments {
		last, ok := search.lookups[attachment.UID]
		if ok && last.boot == bootOf(survey.Nodes[attachment.Spec.NodeName]) {
			lookups[attachment.UID] = last
		}
	}
	search.lookups = lookups
}

// unplacedClients returns the kernel clients whose node is still to be found.
func (search *search) unplacedClients(survey Survey, owners addressOwners) []cephClient {
	var unplaced []cephClient
	for _, session := range survey.Sessions.List {
		// An address that no Node lists may be shared by several nodes, so each RBD client at such an address must be found
		// by a lookup. A CephFS client need not be, because the MDS still names its host when the node is lost.
		listedByNode := slices.ContainsFunc(owners[session.IP], func(owner string) bool {
			return slices.Contains(internalIPs(survey.Nodes[owner]), session.IP)
		})
		ofHealthyNode := slices.ContainsFunc(owners[session.IP], func(owner string) bool { return inService(survey.Nodes[owner]) })
		mapsImages := !strings.HasPrefix(session.User, cephfsNodeUser)
		mayBeShared := ofHealthyNode && !listedByNode && mapsImages && !search.placed[session.cephClient]

		if session.Kernel && (len(owners[session.IP]) == 0 || mayBeShared) {
			unplaced = append(unplaced, session.cephClient)
		}
	}
	return unplaced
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
	// clients are the volume's clients on the attachment's node.
	clients []cephClient
	// driverIP is what the CSI driver blocklists when it detaches the volume from a tainted node, if it does.
	driverIP netip.Addr
	// answered is false if the lookup has failed, or has shown only clients whose node is not known.
	answered bool
	// done means that repeating the lookup would show nothing new.
	done bool
	// readOnlyImage means that the volume is a read-only RBD image, whose clients Ceph never shows.
	readOnlyImage bool
}

// lookUpMount returns what Ceph shows of an attachment. The result is valid even with an error.
func (s snapshot) lookUpMount(ctx context.Context, finder *finder, owners addressOwners, attachment *storagev1.VolumeAttachment) (mount, error) {
	pv, err := finder.persistentVolume(ctx, volumeName(attachment))
	if err != nil {
		return mount{}, err
	}
	vol, err := finder.volumeOf(ctx, pv)
	if err != nil {
		return mount{}, err
	}

	// There is nothing to look up for another cluster's volume, or for a read-only image.
	if vol == nil || vol.isInvisible() {
		return mount{answered: true, done: true, readOnlyImage: vol != nil}, nil
	}

	candidates, err := finder.clientsOf(ctx, vol, false)
	if err != nil {
		return mount{}, err
	}

	// The watch of a client that died long ago comes back when its PG peers, and may belong to the image's previous node. So
	// if an image has several watchers, only those that have a session with a mon count.
	if vol.Image != "" && len(candidates) > 1 {
		candidates = slices.DeleteFunc(candidates, func(c candidate) bool {
			return !slices.ContainsFunc(finder.mons.List, func(s session) bool { return s.cephClient == c.cephClient })
		})
	}

	own, ambiguous := s.attribute(owners, attachment.Spec.NodeName, vol, candidates)
	if len(own) == 0 {
		return mount{answered: !ambiguous}, nil
	}

	// The attachment is read again, live. If the volume has moved since the cache was read, the clients belong to its next node.
	live, err := kube.Lookup[storagev1.VolumeAttachment](ctx, finder.live, kit.Key{Name: attachment.Name})
	if err != nil {
		return mount{}, err
	}
	if live == nil || live.UID != attachment.UID || live.DeletionTimestamp != nil {
		return mount{answered: true, done: true}, nil
	}

	driverIP, err := finder.driverIP(ctx, vol, attachment.Spec.NodeName)
	return mount{clients: clientsOfCandidates(own), driverIP: driverIP, answered: true, done: true}, err
}

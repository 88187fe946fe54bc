package fencing

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	// recheckPeriod is how often the recorded clients are compared with the mons' sessions.
	recheckPeriod = time.Minute
	// A reconcile looks up at most maxLookups volumes, and starts none after lookupTime.
	maxLookups = 20
	lookupTime = 10 * time.Second
	// The delay between the lookups of one attachment doubles from firstRetry to lastRetry.
	firstRetry = 3 * time.Second
	lastRetry  = 30 * time.Minute
	// confirmAfter is the delay of the second lookup. The first may find the client of the node's last boot, or that
	// with which the CSI driver stages the volume.
	confirmAfter = time.Minute
)

// Recorder keeps the record of each node's Ceph clients. It looks a volume up when it has been attached, once more
// to confirm, and again when its client has left the mons, so it starts no process in steady state. It is apart from
// Controller, which must not wait for the volumes of healthy nodes.
type Recorder struct {
	access.Reader

	mu sync.Mutex
	// retries is by namespace. It only spaces lookups out.
	retries map[string]map[lookupKey]retry
}

// lookupKey starts the retries afresh when a node reboots, and when it is lost, because its clients will soon be forgotten.
type lookupKey struct {
	attachment types.UID
	boot       boot
	inService  bool
}

type retry struct {
	at    time.Time
	delay time.Duration
}

// RecorderOptions returns the controller's options for kit.Register.
func RecorderOptions() kit.Options {
	ofCeph := predicate.NewPredicateFuncs(func(obj client.Object) bool {
		return mountsDirectly(obj.(*storagev1.VolumeAttachment).Spec.Attacher)
	})
	gate := func(obj kit.Object) *kit.Plan {
		if !isRunning(obj) {
			return &kit.Plan{Next: recheckPeriod}
		}
		return nil
	}
	return kit.Options{
		Name: "node-clients", Gate: gate, When: access.When(), Report: kit.Report{None: true},
		Watches: []kit.Watch{watchNodes(), {Object: &storagev1.VolumeAttachment{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: ofCeph}},
	}
}

// Survey is the input to Recorder.Plan.
type Survey struct {
	snapshot
	// Found has the results of this reconcile's lookups, by attachment.
	Found map[types.UID]mount
	// Next is the time until the next lookup.
	Next time.Duration
}

// New implements kit.Controller.
func (*Recorder) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. Other conditions report a Ceph that does not answer, and Controller reports a
// volume without a record once that matters.
func (r *Recorder) Observe(ctx context.Context, cl *cephv1.CephCluster) (Survey, error) {
	read, err := readSnapshot(ctx, r.Cache, cl.Namespace)
	if err != nil {
		return Survey{}, err
	}
	s := Survey{snapshot: read, Found: map[types.UID]mount{}, Next: recheckPeriod}
	attachments := s.recordableAttachments()
	if len(attachments) == 0 {
		r.setRetries(cl.Namespace, nil)
		return s, nil
	}
	cluster, err := r.Open(ctx, cl)
	if err != nil {
		return s, nil
	}
	if cluster.Objects == nil {
		return s, nil // this connection cannot open images
	}
	f := newFinder(r.Reader, cl.Namespace, cluster)
	users, allMonsAnswered := readUsers(ctx, cluster.Recent())
	f.users = users

	now := kit.Now(ctx)
	before := r.getRetries(cl.Namespace)
	after := map[lookupKey]retry{}
	budget, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	lookups := 0
	for _, a := range attachments {
		key := lookupKey{attachment: a.UID}
		if node := s.Nodes[a.Spec.NodeName]; inService(node) {
			key = lookupKey{a.UID, bootOf(node), true}
		}
		m, hasMount := s.mountOf(a)
		recorded := hasMount && !s.rebooted(a.Spec.NodeName)
		clientHasLeft := allMonsAnswered && slices.ContainsFunc(m.Clients, func(c cephClient) bool { return f.users[c.ID] == "" })
		inDoubt := clientHasLeft || !m.Confirmed
		recheck := inDoubt && key.inService
		if recorded && !recheck {
			continue
		}
		next := before[key]
		due := !now.Before(next.at)
		if due && lookups < maxLookups && budget.Err() == nil {
			lookups++
			found, foreign := s.lookUpMount(ctx, f, a)
			if found != nil {
				s.Found[a.UID] = *found
			}
			switch {
			case found != nil && !found.Confirmed:
				next.delay = confirmAfter
			case foreign:
				next.delay = lastRetry
			default:
				next.delay = min(max(2*next.delay, firstRetry), lastRetry)
			}
			next.at = now.Add(next.delay)
		}
		after[key] = next
		s.Next = min(s.Next, max(next.at.Sub(now), time.Second))
	}
	r.setRetries(cl.Namespace, after)
	return s, nil
}

func (r *Recorder) getRetries(namespace string) map[lookupKey]retry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.retries[namespace]
}

func (r *Recorder) setRetries(namespace string, retries map[lookupKey]retry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retries == nil {
		r.retries = map[string]map[lookupKey]retry{}
	}
	r.retries[namespace] = retries
}

// readUsers maps the IDs of the mons' clients to cephx users. complete is false if a mon has not answered.
func readUsers(ctx context.Context, recent ceph.Recent) (users map[uint64]string, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	users, err := ceph.Shared(ctx, recent, "the users of clients", func(ctx context.Context, c ceph.Commander) (map[uint64]string, error) {
		quorum, err := cephmon.New(c).QuorumStatus(ctx)
		if err != nil {
			return nil, err
		}
		users := map[uint64]string{}
		for _, mon := range quorum.Names {
			sessions, err := cephmon.New(c).Sessions(ctx, mon)
			if err != nil {
				return nil, err
			}
			for _, s := range sessions {
				users[s.GlobalID] = s.Entity
			}
		}
		return users, nil
	})
	return users, err == nil
}

// rebooted reports whether a node's record describes an earlier boot.
func (s snapshot) rebooted(name string) bool {
	node := s.Nodes[name]
	clients := s.Clients[name]
	return node != nil && clients.Object != nil && bootOf(node) != clients.Value.Boot
}

// recordableAttachments returns the attachments whose client belongs in a record, those of lost nodes first.
func (s snapshot) recordableAttachments() []*storagev1.VolumeAttachment {
	var lost, others []*storagev1.VolumeAttachment
	for _, name := range slices.Sorted(maps.Keys(s.Attachments)) {
		node := s.Nodes[name]
		forgotten := node == nil && s.Clients[name].Object == nil
		for _, a := range s.Attachments[name] {
			switch {
			case !mountsDirectly(a.Spec.Attacher) || !a.Status.Attached || forgotten:
				continue // it has no client to record
			case !inService(node):
				lost = append(lost, a)
			case a.DeletionTimestamp == nil:
				others = append(others, a)
			}
		}
	}
	return append(lost, others...)
}

// lookUpMount returns an attachment's mount, or nil if Ceph does not show it. foreign means that the volume is another cluster's.
func (s snapshot) lookUpMount(ctx context.Context, f *finder, a *storagev1.VolumeAttachment) (found *mount, foreign bool) {
	node := a.Spec.NodeName
	logFailure := func(err error) {
		log.FromContext(ctx).Info("cannot look up a volume's client", "volume", volumeName(a), "node", node, "error", err.Error())
	}
	pv, err := f.persistentVolume(ctx, volumeName(a))
	if err != nil {
		logFailure(err)
		return nil, false
	}
	v, err := f.volumeOf(ctx, pv)
	if err != nil {
		logFailure(err)
		return nil, false
	}
	if v == nil {
		return nil, true
	}
	candidates, err := f.clientsOf(ctx, v, !inService(s.Nodes[node]))
	if err != nil {
		logFailure(err)
	}
	clients := s.attribute(a, candidates)
	if len(clients) == 0 {
		return nil, false
	}
	// A failure must not cost the record of the client. The driver's entry would be reported later.
	driverIP, err := f.driverIP(ctx, v, node)
	if err != nil {
		logFailure(err)
	}
	before, _ := s.mountOf(a)
	confirmed := !s.rebooted(node) && slices.Equal(before.Clients, clients)
	return &mount{Attachment: a.UID, Clients: clients, DriverIP: driverIP, Confirmed: confirmed}, false
}

// attribute returns those of a volume's clients that are on the attachment's node, or none if it cannot tell.
func (s snapshot) attribute(a *storagev1.VolumeAttachment, candidates []candidate) []cephClient {
	name := a.Spec.NodeName
	addresses := internalIPs(s.Nodes[name])
	if !s.rebooted(name) {
		addresses = s.addressesOf(name)
	}
	var own, unexplained []cephClient
	for _, c := range candidates {
		atOwnAddress := c.Mounts && slices.Contains(addresses, c.IP)
		switch {
		case !c.IP.IsValid() || s.isElsewhere(c, name):
			continue // it has no address to blocklist, or is another node's
		case atOwnAddress || hasHostname(s.Nodes[name], c.Hostname):
			own = append(own, c.cephClient)
		case c.Mounts:
			unexplained = append(unexplained, c.cephClient)
		}
	}
	if len(own) == 0 && len(unexplained) == 1 && s.othersAreRecorded(a) {
		return unexplained
	}
	slices.SortFunc(own, func(a, b cephClient) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(own)
}

// isElsewhere reports whether a client is known to be on another node. Its address does not decide that, so that an
// address which two nodes share is recorded for both.
func (s snapshot) isElsewhere(c candidate, node string) bool {
	for name, other := range s.Nodes {
		if name != node && hasHostname(other, c.Hostname) && !hasHostname(s.Nodes[node], c.Hostname) {
			return true
		}
	}
	for name, clients := range s.Clients {
		for _, m := range clients.Value.Mounts {
			if name != node && slices.Contains(m.Clients, c.cephClient) {
				return true
			}
		}
	}
	return false
}

// othersAreRecorded reports whether the clients of the volume's other attachments are known. The detach from a deleted
// Node never ends, so it does not count.
func (s snapshot) othersAreRecorded(a *storagev1.VolumeAttachment) bool {
	for name, list := range s.Attachments {
		for _, other := range list {
			abandoned := s.Nodes[name] == nil && other.DeletionTimestamp != nil
			if other.UID == a.UID || volumeName(other) != volumeName(a) || abandoned {
				continue
			}
			if _, recorded := s.mountOf(other); !recorded {
				return false
			}
		}
	}
	return true
}

// Plan implements kit.Controller.
func (*Recorder) Plan(cl *cephv1.CephCluster, s Survey) kit.Plan {
	var steps kit.Each
	for _, name := range sortedUnion(slices.Collect(maps.Keys(s.Attachments)), slices.Collect(maps.Keys(s.Clients))) {
		saved := s.Clients[name]
		desired := s.desiredClients(name)
		switch {
		case len(desired.Mounts) == 0 && saved.Object != nil:
			steps = append(steps, kit.Delete{Object: saved.Object})
		case len(desired.Mounts) > 0:
			cm := desired.configMap(cl)
			old := cmp.Or(saved.Object, &corev1.ConfigMap{})
			if !maps.Equal(cm.Data, old.Data) {
				cm.ResourceVersion = old.ResourceVersion
				steps = append(steps, kit.Apply{Object: cm})
			}
		}
	}
	p := kit.Plan{Next: s.Next}
	if len(steps) > 0 {
		p.Do = []kit.Action{steps}
	}
	return p
}

// desiredClients forgets a mount only if the node has unmounted it or rebooted, or is deleted and has nothing attached.
func (s Survey) desiredClients(name string) nodeClients {
	node := s.Nodes[name]
	saved := s.Clients[name].Value
	desired := nodeClients{Node: name, Boot: saved.Boot, NodeIPs: saved.NodeIPs, Mounts: map[string]mount{}}
	switch {
	case node == nil && len(s.Attachments[name]) == 0:
		return desired
	case outOfService(node) && s.rebooted(name):
		return saved // for the entries that the driver has added
	case node != nil:
		desired.Boot = bootOf(node)
		desired.NodeIPs = internalIPs(node)
	}
	if !s.rebooted(name) && !inService(node) {
		maps.Copy(desired.Mounts, saved.Mounts)
	}
	for _, a := range s.Attachments[name] {
		if m, ok := s.Found[a.UID]; ok {
			desired.Mounts[volumeName(a)] = m
		} else if m, ok := s.mountOf(a); ok && !s.rebooted(name) {
			desired.Mounts[volumeName(a)] = m
		}
	}
	return desired
}

// Teardown implements kit.Controller. The records are garbage collected.
func (*Recorder) Teardown(*cephv1.CephCluster, Survey) kit.Plan { return kit.Plan{} }

func sortedUnion(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

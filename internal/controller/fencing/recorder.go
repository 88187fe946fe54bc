package fencing

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

const (
	// surveyPeriod is how often the mons' sessions are read.
	surveyPeriod = time.Minute
	// A mount causes no event. For mountTime after an attach, the sessions are read every mountPoll instead.
	mountTime = 2 * time.Minute
	mountPoll = 5 * time.Second
)

// Recorder keeps the record of each node's addresses and clients. It takes them from the mons' sessions, and looks up
// volumes only to find the node of a client whose address no Node lists. It is a controller of its own, so that a fence
// never waits for lookups of the volumes of healthy nodes.
type Recorder struct {
	access.Reader

	// searches holds a *search for each namespace. They only save lookups, so it is safe to lose them in a restart.
	searches sync.Map
}

// RecorderOptions returns the controller's options for kit.Register.
func RecorderOptions() kit.Options {
	ofCeph := predicate.NewPredicateFuncs(func(obj client.Object) bool {
		return mountsDirectly(obj.(*storagev1.VolumeAttachment).Spec.Attacher)
	})
	gate := func(obj kit.Object) *kit.Plan {
		if !isRunning(obj) {
			return &kit.Plan{Next: surveyPeriod}
		}
		return nil
	}
	return kit.Options{
		Name: "node-clients", Gate: gate, When: access.When(), Report: kit.Report{None: true},
		Watches: []kit.Watch{watchNodes(), {Object: &storagev1.VolumeAttachment{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: ofCeph}},
	}
}

// Survey is the input to Recorder.Plan: one reading of the mons' sessions, and the results of the lookups that were due.
type Survey struct {
	// snapshot adds the fields Now, Nodes, Attachments, Clients, Fences and Found.
	snapshot
	// Sessions is nil if the mons were not asked, or have not answered.
	Sessions *monSessions
	// Searching means that more lookups are due than one reconcile may make.
	Searching bool
	// Findings is by node. It is nil unless the search has ended.
	Findings map[string]findings
	// Next is the time until the next survey.
	Next time.Duration
}

// New implements kit.Controller.
func (*Recorder) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. It returns no error if Ceph does not answer: other conditions report that, and
// Controller reports a missing record when a fence needs it.
func (r *Recorder) Observe(ctx context.Context, cl *cephv1.CephCluster) (Survey, error) {
	cached, err := readSnapshot(ctx, r.Cache, cl.Namespace)
	if err != nil {
		return Survey{}, err
	}
	survey := Survey{snapshot: cached, Next: surveyPeriod}

	attachments := survey.attachmentsInTurn()
	if len(attachments) == 0 && len(survey.Clients) == 0 {
		r.searches.Delete(cl.Namespace)
		return survey, nil
	}

	isNew := func(a *storagev1.VolumeAttachment) bool { return survey.Now.Sub(a.CreationTimestamp.Time) < mountTime }
	if slices.ContainsFunc(attachments, isNew) {
		survey.Next = mountPoll
	}

	cluster, err := r.Open(ctx, cl)
	if err != nil {
		return survey, nil
	}
	sessions, err := readSessions(ctx, cluster.Recent())
	if err != nil {
		return survey, nil
	}
	survey.Sessions = &sessions

	if cluster.Objects == nil {
		return survey, nil // this connection cannot open images
	}

	// Reconciles of one cluster never overlap, so its search needs no lock.
	saved, _ := r.searches.LoadOrStore(cl.Namespace, &search{})
	finder := newFinder(r.Reader, cl.Namespace, cluster)
	finder.mons = sessions
	return saved.(*search).run(ctx, finder, survey, attachments), nil
}

// mayBeMounts returns a node's attachments that are, or will be, mounts of Ceph. Kubernetes detaches a volume from a
// node in service only after the kubelet has unmounted it.
func (s snapshot) mayBeMounts(node string) []*storagev1.VolumeAttachment {
	return slices.DeleteFunc(slices.Clone(s.Attachments[node]), func(a *storagev1.VolumeAttachment) bool {
		return !mountsDirectly(a.Spec.Attacher) || a.DeletionTimestamp != nil
	})
}

// attachmentsInTurn returns the attachments of the nodes in service: the newest one of each node, then each node's
// second newest, and so on. A node's volumes mostly share one client, so the first round finds nearly all clients.
func (s snapshot) attachmentsInTurn() []*storagev1.VolumeAttachment {
	var rounds [][]*storagev1.VolumeAttachment
	for _, name := range slices.Sorted(maps.Keys(s.Attachments)) {
		if !inService(s.Nodes[name]) {
			continue
		}

		attachments := s.mayBeMounts(name)
		slices.SortStableFunc(attachments, func(a, b *storagev1.VolumeAttachment) int {
			return b.CreationTimestamp.Compare(a.CreationTimestamp.Time)
		})
		for i, attachment := range attachments {
			if i == len(rounds) {
				rounds = append(rounds, nil)
			}
			rounds[i] = append(rounds[i], attachment)
		}
	}
	return slices.Concat(rounds...)
}

// Plan implements kit.Controller.
func (*Recorder) Plan(cl *cephv1.CephCluster, survey Survey) kit.Plan {
	owners := survey.owners()
	var steps kit.Each
	for _, name := range sortedUnion(slices.Collect(maps.Keys(survey.Attachments)), slices.Collect(maps.Keys(survey.Clients))) {
		saved := survey.Clients[name]
		desired, needed := survey.desiredClients(owners, name)
		switch {
		case !needed && saved.Object != nil:
			steps = append(steps, kit.Delete{Object: saved.Object})
		case needed:
			cm := desired.configMap(cl, saved.Object)
			old := cmp.Or(saved.Object, &corev1.ConfigMap{})
			if !maps.Equal(cm.Data, old.Data) {
				cm.ResourceVersion = old.ResourceVersion
				steps = append(steps, kit.Apply{Object: cm})
			}
		}
	}

	plan := kit.Plan{Next: survey.Next}
	if len(steps) > 0 {
		plan.Do = []kit.Action{steps}
	}
	return plan
}

// desiredClients returns a node's record, and whether the node needs one. The record is needed until the node has unmounted
// its volumes or has rebooted. Controller deletes the record of a deleted Node, once it has blocklisted the clients.
func (s Survey) desiredClients(owners addressOwners, name string) (_ nodeClients, needed bool) {
	node := s.Nodes[name]
	saved, recorded := s.Clients[name]

	// The first three cases cover the nodes in service. The others are about a node that is not Ready, tainted or deleted.
	switch {
	case inService(node) && len(s.mayBeMounts(name)) == 0:
		return nodeClients{}, false
	case inService(node) && s.Sessions == nil:
		// The mons have not answered, which does not mean that the clients are gone.
		saved.Value.DeletedAt = time.Time{}
		return saved.Value, recorded
	case inService(node):
		return s.recordOfHealthyNode(owners, node), true
	case !recorded:
		// No record is begun now. A fence relies on the record listing all of the node's clients, and those of a node that is
		// out of service may no longer be visible.
		return nodeClients{}, false
	case s.rebooted(name):
		// The old record is kept while the node is tainted. Controller needs its addresses to find and remove the entries that
		// the CSI driver has added.
		return saved.Value, outOfService(node)
	}
	return s.recordOfLostNode(owners, name), true
}

// recordOfHealthyNode returns the record of a node in service. s.Sessions must not be nil.
func (s Survey) recordOfHealthyNode(owners addressOwners, node *corev1.Node) nodeClients {
	before := s.currentRecord(node.Name)
	after := nodeClients{Node: node.Name, Boot: bootOf(node), NodeIPs: internalIPs(node)}
	for _, attachment := range s.mayBeMounts(node.Name) {
		after.Volumes = append(after.Volumes, volumeName(attachment))
	}
	slices.Sort(after.Volumes)

	// Addresses stay for the whole boot, because a client that is missing from the sessions may only be cut off.
	after.ClientIPs = union(before.ClientIPs, s.Found[node.Name])
	sessions := s.Sessions.at(s.exclusiveTo(owners, node.Name, after.addresses()))
	mountIPs := ipsOfClients(kernelClients(sessions))
	if len(mountIPs) > 0 {
		// The node mounts from an address of its own, so it is not behind NAT on another Node. If another Node's address was
		// recorded for it, that was a mistake: the other Node had merely kept one of this node's volumes mapped. It is dropped.
		after.ClientIPs = slices.DeleteFunc(union(after.ClientIPs, mountIPs), func(ip netip.Addr) bool { return s.isListedByOther(owners, node.Name, ip) })
	}

	after.Clients = clientsOfSessions(sessions)
	isImage := func(a *storagev1.VolumeAttachment) bool { return volumes.DriverOf(a.Spec.Attacher) == volumes.RBD }
	if slices.ContainsFunc(s.Attachments[node.Name], isImage) {
		after.ImageClients = uniqueClients(before.ImageClients, imageClients(sessions))
	}

	// An address without a known node can refuse this node's fence, until the lookups have shown that the node does not
	// write from it.
	unassigned := s.Sessions.unassigned(owners)
	switch found := s.Findings[node.Name]; {
	case s.Searching:
		// The search will soon assign most addresses. Recording its intermediate results would rewrite the records of all nodes
		// in every reconcile.
		after.Unassigned = before.Unassigned
		after.Unrelated = before.Unrelated
	case found.MayShare:
		// This case comes before Complete: a later mount could write through an invisible client that the lookups cannot rule out.
		after.Unassigned = unassigned
	case found.Complete:
		after.Unrelated = unassigned
	default:
		// The lookups are not complete, so only the addresses that were ruled out earlier stay ruled out.
		after.Unassigned = without(unassigned, before.Unrelated)
		after.Unrelated = without(unassigned, after.Unassigned)
	}

	// A node that was cut off together with its mon looks healthy for most of a minute, while the sessions at that mon are
	// already missing. So clients and unassigned addresses are dropped only when all mons have answered.
	if !s.Sessions.AllMons {
		after.Clients = uniqueClients(after.Clients, before.Clients)
		after.Unassigned = without(union(after.Unassigned, before.Unassigned), after.Unrelated)
	}
	return after
}

// recordOfLostNode returns the record of a node that is not Ready, tainted or deleted. It never drops a client, because a client
// that Ceph no longer shows may only be cut off.
func (s Survey) recordOfLostNode(owners addressOwners, name string) nodeClients {
	record := s.Clients[name].Value
	switch {
	case s.Nodes[name] != nil:
		record.DeletedAt = time.Time{}
	case record.DeletedAt.IsZero():
		record.DeletedAt = s.Now.UTC().Truncate(time.Second)
	}

	// Sessions count only while the mons may still list the node's silent clients. A later session belongs to a running
	// machine, which may be another machine with the same address.
	if s.Sessions != nil && s.sessionsMayRemain(name) {
		sessions := s.Sessions.at(s.exclusiveTo(owners, name, record.addresses()))
		record.Clients = uniqueClients(record.Clients, clientsOfSessions(sessions))
		record.Unassigned = union(record.Unassigned, without(s.Sessions.unassigned(owners), record.Unrelated))
	}
	return record
}

// Teardown implements kit.Controller. The records are garbage collected.
func (*Recorder) Teardown(*cephv1.CephCluster, Survey) kit.Plan { return kit.Plan{} }

func sortedUnion(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

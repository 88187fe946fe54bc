package fencing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Controller fences lost nodes, lifts the fences, and reports both in status.lostNodes.
type Controller struct {
	access.Reader
	// MayTaint says that the operator has the optional role for patching Nodes.
	MayTaint bool
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	gate := func(obj kit.Object) *kit.Plan {
		if isRunning(obj) {
			return nil
		}
		status := obj.(*cephv1.CephCluster).DeepCopy()
		status.Status.LostNodes = nil
		return &kit.Plan{Next: pollIdle, Status: status, Conditions: []kit.Condition{{Type: names.ConditionNodeLost}}}
	}
	return kit.Options{Name: "node-fencing", Gate: gate, When: access.When(), Report: kit.Report{Shared: true}, Watches: []kit.Watch{watchNodes()}}
}

// Observed is the input to Plan.
type Observed struct {
	snapshot
	MayTaint bool
	// Blocklist is valid unless CephErr is set.
	Blocklist []cephosd.BlockedRange
	CephErr   error

	// The rest is read only if there are suspects. Their Nodes and all Fences are then read live.

	Suspects []*suspect
	// Pods are those of the cluster.
	Pods []corev1.Pod
	// DriversWithoutAttach names the CSI drivers that mount without VolumeAttachments.
	DriversWithoutAttach []string
	// Daemons and Sessions are read only if a suspect may be fenced now.
	Daemons  daemons
	Sessions monSessions
}

// suspect is a node that is lost, out of service, deleted, fenced or named in a request.
type suspect struct {
	Name string
	// HeldVolumes names the volumes of this cluster that the node may have mounted. They are attached, or Detached.
	HeldVolumes []string
	// Detached are those of HeldVolumes that Kubernetes has taken from a lost node. It does so after a taint, and six
	// minutes after a pod was deleted by force.
	Detached []string
	// ForeignVolumes names the attached volumes that a second writer would harm, and that the blocklist does not protect.
	ForeignVolumes []string
	// Writers is looked up only if nothing else prevents the next step of a fence.
	Writers writers
	// PinnedDaemons names its mons and OSDs. It is read only for a node that is declared gone.
	PinnedDaemons []string

	// volumes are the HeldVolumes.
	volumes []*volume
}

func (n *suspect) hold(v *volume) {
	n.HeldVolumes = append(n.HeldVolumes, v.Name)
	n.volumes = append(n.volumes, v)
}

type daemons struct {
	OSDs   cephosd.Map
	Quorum cephmon.Quorum
	Mgrs   cephmgr.Map
	MDSs   fs.Map
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. A lost node is reported even if Ceph does not answer.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	read, err := readSnapshot(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	s := Observed{snapshot: read, MayTaint: c.MayTaint}

	cluster, err := c.Open(ctx, cl)
	s.CephErr = err
	if err == nil {
		s.Blocklist, s.CephErr = cephosd.New(cluster.Ceph).BlockedRanges(ctx)
	}
	f := newFinder(c.Reader, cl.Namespace, cluster)
	s, err = c.withSuspects(ctx, cl, f, s)
	if err != nil {
		return s, err
	}

	mayBeFenced := func(n *suspect) bool {
		if s.hasBegun(n) {
			existing := s.Fences[n.Name].Value
			return !existing.Complete || existing.lacks(s.addressesOf(n.Name))
		}
		return s.causeOf(cl, n) != "" || s.isAlmostDue(cl, n)
	}
	if s.CephErr != nil || !slices.ContainsFunc(s.Suspects, mayBeFenced) {
		return s, nil
	}
	s.Daemons, s.CephErr = readDaemons(ctx, cluster.Ceph)
	if s.CephErr == nil {
		s.Sessions, s.CephErr = readSessions(ceph.Unshared(ctx), cluster.Recent())
	}
	if s.CephErr != nil {
		return s, nil
	}

	f.mons = s.Sessions
	for _, n := range s.Suspects {
		if needed, untilLive := s.needsWriters(cl, n); needed {
			n.Writers = s.findWriters(ctx, f, n, untilLive)
			s.Found[n.Name] = union(ipsOfClients(n.Writers.Clients), n.Writers.DriverIPs, s.bridgeAddresses(n))
		}
	}
	return s, nil
}

// needsWriters reports whether the plan for a suspect depends on its writers, each of which costs a process to find.
// untilLive means that one live client settles it.
func (s Observed) needsWriters(cl *cephv1.CephCluster, n *suspect) (needed, untilLive bool) {
	if s.hasBegun(n) {
		return !s.Fences[n.Name].Value.Complete, false
	}

	why := s.causeOf(cl, n)
	switch why {
	case "":
		return s.isAlmostDue(cl, n), false
	case causeReleased:
		// Kubernetes is already moving the volumes, so the known addresses are blocklisted first.
		return false, false
	case causeDeleted:
		return true, s.mayStillUnmount(n)
	}

	// Each watch has a timeout of its own, so all of them are started before one live client is taken to settle it.
	longOverdue := why == causeTimeout && s.Now.Sub(s.dueAt(cl, n)) > 2*watchTime
	return s.firstRefusal(cl, n, checksBeforeLookup(why)...) == nil, longOverdue
}

// dueAt returns when the timeout of a lost node ends. The cluster must have a timeout.
func (s Observed) dueAt(cl *cephv1.CephCluster, n *suspect) time.Time {
	_, lostAt := readiness(s.Nodes[n.Name])
	return lostAt.Add(cl.Spec.NodeFencing.Timeout.Duration)
}

// isAlmostDue reports whether a node's volumes are to be looked up ahead of its timeout. When the node had an OSD, their
// PGs have peered. The next access to an image then loads the dead client's watch again, and only starts its timeout.
func (s Observed) isAlmostDue(cl *cephv1.CephCluster, n *suspect) bool {
	waiting := cl.Spec.NodeFencing.Timeout != nil && isLost(s.Nodes[n.Name]) && len(n.HeldVolumes) > 0
	return waiting && s.Now.Before(s.dueAt(cl, n)) && s.dueAt(cl, n).Sub(s.Now) <= watchTime
}

// suspectNames returns the nodes that are lost, out of service, deleted, fenced or named in a request.
func (s Observed) suspectNames(cl *cephv1.CephCluster) []string {
	suspects := sortedUnion(slices.Collect(maps.Keys(s.Fences)), requested(cl, names.FenceNodesAnnotation), requested(cl, names.UnfenceNodesAnnotation))
	suspects = append(suspects, downtime.GoneNodes(cl)...)
	for name, node := range s.Nodes {
		if !inService(node) {
			suspects = append(suspects, name)
		}
	}
	for name := range s.Clients {
		if s.Nodes[name] == nil {
			suspects = append(suspects, name)
		}
	}
	return suspects
}

// withSuspects returns s with its suspects, and with the fields that are read only if there are any.
func (c *Controller) withSuspects(ctx context.Context, cl *cephv1.CephCluster, f *finder, s Observed) (Observed, error) {
	suspects := s.suspectNames(cl)
	if len(suspects) == 0 {
		return s, nil
	}
	var err error
	s.Fences, err = readRecords[fence](ctx, c.Live, cl.Namespace, labelFence)
	if err != nil {
		return s, err
	}
	pods, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.HasLabels{names.ClusterLabel})
	if err != nil {
		return s, fmt.Errorf("listing pods: %w", err)
	}
	s.Pods = pods.Items
	drivers, err := kube.List(ctx, c.Live, &storagev1.CSIDriverList{})
	if err != nil {
		return s, fmt.Errorf("listing CSIDrivers: %w", err)
	}
	for _, d := range drivers.Items {
		if mountsDirectly(d.Name) && !ptr.Deref(d.Spec.AttachRequired, true) {
			s.DriversWithoutAttach = append(s.DriversWithoutAttach, d.Name)
		}
	}
	for _, name := range sortedUnion(suspects, slices.Collect(maps.Keys(s.Fences))) {
		n, err := c.observeSuspect(ctx, cl, f, s, name)
		if err != nil {
			return s, fmt.Errorf("reading node %s and its volumes: %w", name, err)
		}
		s.Suspects = append(s.Suspects, n)
	}
	return s, nil
}

// observeSuspect reads the volumes of a suspect. It also replaces the cached Node in s.Nodes with the live one.
func (c *Controller) observeSuspect(ctx context.Context, cl *cephv1.CephCluster, f *finder, s Observed, name string) (*suspect, error) {
	n := &suspect{Name: name}
	_, fenced := s.Fences[name]
	_, recorded := s.Clients[name]
	mayHaveMounts := recorded || len(s.Attachments[name]) > 0
	if !fenced && !mayHaveMounts && !fenceRequested(cl, name) && !declaredGone(cl, name) {
		return n, nil // it has nothing to fence, as with most of the nodes that have been off for months
	}
	node, err := kube.Lookup[corev1.Node](ctx, c.Live, kit.Key{Name: name})
	if err != nil {
		return nil, err
	}
	if node == nil {
		delete(s.Nodes, name)
	} else {
		s.Nodes[name] = node
		n.ForeignVolumes = inTreeVolumes(node)
	}
	if declaredGone(cl, name) {
		n.PinnedDaemons, err = readPinnedDaemons(ctx, c.Cache, cl.Namespace, s.hostnameOf(name), s.Pods)
		if err != nil {
			return nil, err
		}
	}

	var attached []corev1.UniqueVolumeName
	for _, a := range s.Attachments[name] {
		pv, err := f.persistentVolume(ctx, volumeName(a))
		if err != nil {
			return nil, err
		}
		v, err := f.volumeOf(ctx, pv)
		if err != nil {
			return nil, err
		}
		if pv != nil && pv.Spec.CSI != nil {
			attached = append(attached, inUseName(pv))
		}

		switch {
		case !mayBeMounted(node, pv):
			continue // attached, but the kubelet does not use it
		case v != nil:
			n.hold(v)
		case needsFence(pv):
			n.ForeignVolumes = append(n.ForeignVolumes, fmt.Sprintf("%s (%s)", cmp.Or(volumeName(a), a.Name), a.Spec.Attacher))
		}
	}

	// Without a record, the node had no volume attached when it was last healthy, or it has been unfenced since.
	mayHaveDetached := isLost(node) && s.currentRecord(name).Node != "" && !s.Fences[name].Value.Complete
	if !mayHaveDetached {
		return n, nil
	}
	detached, err := findDetached(ctx, f, node, attached)
	if err != nil {
		return nil, err
	}
	for _, v := range detached {
		n.hold(v)
		n.Detached = append(n.Detached, v.Name)
	}
	return n, nil
}

// findDetached returns the writable volumes that are no longer attached, although the kubelet has not unmounted them.
func findDetached(ctx context.Context, f *finder, node *corev1.Node, attached []corev1.UniqueVolumeName) ([]*volume, error) {
	missing := slices.DeleteFunc(slices.Clone(node.Status.VolumesInUse), func(name corev1.UniqueVolumeName) bool {
		return !isMountOfCeph(name) || slices.Contains(attached, name)
	})
	if len(missing) == 0 {
		return nil, nil
	}

	// The Node has only their handles, by which PersistentVolumes cannot be selected.
	var matching []*corev1.PersistentVolume
	err := volumes.Each(ctx, f.live, func(pv *corev1.PersistentVolume) {
		if pv.Spec.CSI != nil && slices.Contains(missing, inUseName(pv)) {
			matching = append(matching, pv.DeepCopy())
		}
	})
	if err != nil {
		return nil, err
	}

	var detached []*volume
	for _, pv := range matching {
		v, err := f.volumeOf(ctx, pv)
		if err != nil {
			return nil, err
		}
		if v != nil && !v.ReadOnly {
			detached = append(detached, v)
		}
	}
	return detached, nil
}

func readDaemons(ctx context.Context, c ceph.Commander) (daemons, error) {
	var d daemons
	var err error
	d.OSDs, err = cephosd.Recent(ctx, ceph.Recently(c))
	if err != nil {
		return d, err
	}
	d.Quorum, err = cephmon.New(c).QuorumStatus(ctx)
	if err != nil {
		return d, err
	}
	d.Mgrs, err = cephmgr.New(c).Dump(ctx)
	if err != nil {
		return d, err
	}
	d.MDSs, err = fs.New(c).Dump(ctx)
	return d, err
}

// requested returns the sorted nodes of an annotation.
func requested(cl *cephv1.CephCluster, annotation string) []string {
	return sortedUnion(strings.Fields(strings.ReplaceAll(cl.Annotations[annotation], ",", " ")))
}

func fenceRequested(cl *cephv1.CephCluster, node string) bool {
	return slices.Contains(requested(cl, names.FenceNodesAnnotation), node)
}

func unfenceRequested(cl *cephv1.CephCluster, node string) bool {
	return slices.Contains(requested(cl, names.UnfenceNodesAnnotation), node)
}

// osdOf returns the OSD that a pod runs, if it is up.
func (d daemons) osdOf(pod *corev1.Pod) (cephosd.OSD, bool) {
	id, err := strconv.Atoi(pod.Labels[names.OSDIDLabel])
	isOSDPod := err == nil && pod.Labels["app"] == names.OSD.App()
	if !isOSDPod {
		return cephosd.OSD{}, false
	}
	osd, found := d.OSDs.Find(id)
	return osd, found && bool(osd.Up)
}

func ipsOf(addrs ceph.Addrs) []netip.Addr {
	var ips []netip.Addr
	for _, a := range addrs.Vec {
		ips = append(ips, ceph.IPOf(a.Addr))
	}
	return union(ips)
}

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
	return kit.Options{
		Name: "node-fencing", Gate: gate, When: access.When(), Report: kit.Report{Shared: true},
		Watches: []kit.Watch{watchNodes(), watchDetaches()},
	}
}

// Observed is the input to Plan.
type Observed struct {
	// snapshot adds the fields Now, Nodes, Attachments, Clients, Fences and Found.
	snapshot
	// MayTaint says that the operator has the optional role for patching Nodes.
	MayTaint bool
	// Blocklist is valid unless CephErr is set.
	Blocklist []cephosd.BlockedRange
	// CephErr is why Ceph could not be read. No fence begins or completes while it is set.
	CephErr error

	// The rest is read only if there are suspects. Their Nodes and all Fences are then read live.

	Suspects []*suspect
	// Pods are the pods of this Ceph cluster, not those of applications.
	Pods []corev1.Pod
	// DriversWithoutAttach names the CSI drivers that mount without VolumeAttachments.
	DriversWithoutAttach []string
	// Daemons and Sessions are read only if a suspect may be fenced now.
	Daemons  daemons
	Sessions monSessions
}

// suspect is a node that is not Ready, out of service, deleted, fenced or named in a request.
type suspect struct {
	Name string
	// HeldVolumes names the volumes of this cluster that the node may have mounted, whether they are attached or Detached.
	HeldVolumes []string
	// Detached names the writable HeldVolumes that Kubernetes has taken or is taking from the node, although its kubelet has
	// not unmounted them.
	Detached []string
	// ForeignVolumes names the attached volumes that a second writer would harm, and that the blocklist does not protect.
	ForeignVolumes []string
	// Writers is looked up only if nothing else prevents the next step of a fence.
	Writers writers
	// PinnedDaemons names its mons and OSDs. It is read only for a node that is declared gone.
	PinnedDaemons []string

	// volumes has the details of each of the HeldVolumes.
	volumes []*volume
	// mounts has their names in the Node's status.
	mounts []corev1.UniqueVolumeName
	// nodePlugins are the pods of the CSI drivers on a fenced node that is back in service.
	nodePlugins []corev1.Pod
}

// hold adds a volume to the HeldVolumes, and to Detached if it is detached and writable.
func (n *suspect) hold(v *volume, detached bool) {
	n.HeldVolumes = append(n.HeldVolumes, v.Name)
	n.volumes = append(n.volumes, v)
	n.mounts = append(n.mounts, v.InUseName)
	if detached && !v.ReadOnly {
		n.Detached = append(n.Detached, v.Name)
	}
}

// daemons holds Ceph's maps. They show which daemons of a node still run, and which daemons a fence cuts off.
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
	cached, err := readSnapshot(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	observed := Observed{snapshot: cached, MayTaint: c.MayTaint}

	// An error from Ceph is a part of the observed state, so that the plan can report it for each lost node.
	cluster, err := c.Open(ctx, cl)
	observed.CephErr = err
	if err == nil {
		observed.Blocklist, observed.CephErr = cephosd.New(cluster.Ceph).BlockedRanges(ctx)
	}

	finder := newFinder(c.Reader, cl.Namespace, cluster)
	observed, err = c.withSuspects(ctx, cl, finder, observed)
	if err != nil {
		return observed, err
	}

	// The daemons, sessions and writers are needed only to begin, extend or complete a fence. A fence may then last for
	// days, during which none of them is read.
	mayBeFenced := func(suspect *suspect) bool {
		if observed.hasBegun(suspect) {
			existing := observed.Fences[suspect.Name].Value
			return !existing.Complete || existing.lacks(observed.addressesOf(suspect.Name))
		}
		return observed.causeOf(cl, suspect) != "" || observed.isAlmostDue(cl, suspect)
	}
	if observed.CephErr != nil || !slices.ContainsFunc(observed.Suspects, mayBeFenced) {
		return observed, nil
	}

	// The sessions are read afresh, because a result that is shared with Recorder could miss a recent mount.
	observed.Daemons, observed.CephErr = readDaemons(ctx, cluster.Ceph)
	if observed.CephErr == nil {
		observed.Sessions, observed.CephErr = readSessions(ceph.Unshared(ctx), cluster.Recent())
	}
	if observed.CephErr != nil {
		return observed, nil
	}

	finder.mons = observed.Sessions
	for _, suspect := range observed.Suspects {
		if needed, untilLive := observed.needsWriters(cl, suspect); needed {
			suspect.Writers = observed.findWriters(ctx, finder, suspect, untilLive)
			observed.Found[suspect.Name] = union(ipsOfClients(suspect.Writers.Clients), suspect.Writers.DriverIPs, observed.bridgeAddresses(suspect))
		}
	}
	return observed, nil
}

// needsWriters reports whether the plan for a suspect depends on its writers. Looking them up starts a process for each image.
// untilLive means that the lookups may end at the first live client, because that client alone prevents the fence.
func (s Observed) needsWriters(cl *cephv1.CephCluster, suspect *suspect) (needed, untilLive bool) {
	if s.hasBegun(suspect) {
		return !s.Fences[suspect.Name].Value.Complete, false
	}

	why := s.causeOf(cl, suspect)
	switch why {
	case "":
		return s.isAlmostDue(cl, suspect), false
	case causeReleased:
		// Kubernetes is already moving the volumes, so the known addresses are blocklisted first. Only a Ready node is
		// looked at before, because it may be unmounting.
		return kube.NodeReady(s.Nodes[suspect.Name]), true
	case causeDeleted:
		// While the machine may still be unmounting, one live client is enough to postpone the fence.
		return true, s.mayStillUnmount(suspect)
	}

	// What remains is a request or the timeout. The writers are needed only if no cheaper check refuses the fence.
	//
	// The watch of a dead client may only start to time out when its image is looked up (see isAlmostDue). At first all
	// images are therefore looked up, so that their watches time out together and not one after another.
	longOverdue := why == causeTimeout && s.Now.Sub(s.dueAt(cl, suspect)) > 2*watchTime
	return s.firstRefusal(cl, suspect, checksBeforeLookup(why)...) == nil, longOverdue
}

// dueAt returns when the timeout of a lost node ends. The cluster must have a timeout.
func (s Observed) dueAt(cl *cephv1.CephCluster, suspect *suspect) time.Time {
	_, lostAt := kube.NodeReadiness(s.Nodes[suspect.Name])
	return lostAt.Add(cl.Spec.NodeFencing.Timeout.Duration)
}

// isAlmostDue reports whether a node's timeout ends within watchTime, so that its volumes are to be looked up already.
//
// If the lost node had an OSD, the PGs of its images have peered. An OSD then loads the dead client's watch at the next
// access to the image, and only then starts the watch's timeout. Without an early lookup, the dead client would still look
// alive when the fence is due.
func (s Observed) isAlmostDue(cl *cephv1.CephCluster, suspect *suspect) bool {
	waiting := cl.Spec.NodeFencing.Timeout != nil && isLost(s.Nodes[suspect.Name]) && len(suspect.HeldVolumes) > 0
	return waiting && s.Now.Before(s.dueAt(cl, suspect)) && s.dueAt(cl, suspect).Sub(s.Now) <= watchTime
}

// suspectNames returns the nodes that are not Ready, out of service, deleted, fenced or named in a request.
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

// withSuspects returns observed with its suspects, and with the fields that are read only if there are any.
func (c *Controller) withSuspects(ctx context.Context, cl *cephv1.CephCluster, finder *finder, observed Observed) (Observed, error) {
	suspects := observed.suspectNames(cl)
	if len(suspects) == 0 {
		return observed, nil
	}

	// The fences are read again, live, because a stale cache could hide a fence that has just begun or show one that was lifted.
	var err error
	observed.Fences, err = readRecords[fence](ctx, c.Live, cl.Namespace, labelFence)
	if err != nil {
		return observed, err
	}

	pods, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.HasLabels{names.ClusterLabel})
	if err != nil {
		return observed, fmt.Errorf("listing pods: %w", err)
	}
	observed.Pods = pods.Items

	// A driver that needs no VolumeAttachments mounts volumes that observeSuspect cannot find.
	drivers, err := kube.List(ctx, c.Live, &storagev1.CSIDriverList{})
	if err != nil {
		return observed, fmt.Errorf("listing CSIDrivers: %w", err)
	}
	for _, driver := range drivers.Items {
		if mountsDirectly(driver.Name) && !ptr.Deref(driver.Spec.AttachRequired, true) {
			observed.DriversWithoutAttach = append(observed.DriversWithoutAttach, driver.Name)
		}
	}

	for _, name := range sortedUnion(suspects, slices.Collect(maps.Keys(observed.Fences))) {
		suspect, err := c.observeSuspect(ctx, cl, finder, observed, name)
		if err != nil {
			return observed, fmt.Errorf("reading node %s and its volumes: %w", name, err)
		}
		observed.Suspects = append(observed.Suspects, suspect)
	}
	return observed, nil
}

// observeSuspect sorts the volumes of a suspect into held, detached and foreign ones. It also replaces the cached Node in
// observed.Nodes with the live Node, or removes it if it has been deleted.
func (c *Controller) observeSuspect(ctx context.Context, cl *cephv1.CephCluster, finder *finder, observed Observed, name string) (*suspect, error) {
	suspect := &suspect{Name: name}

	_, fenced := observed.Fences[name]
	_, recorded := observed.Clients[name]
	mayHaveMounts := recorded || len(observed.Attachments[name]) > 0
	if !fenced && !mayHaveMounts && !fenceRequested(cl, name) && !declaredGone(cl, name) {
		return suspect, nil // it has nothing to fence, as with most of the nodes that have been off for months
	}

	// The Node is read live, because the node may have returned, and because the cache omits the volumes in use.
	node, err := kube.Lookup[corev1.Node](ctx, c.Live, kit.Key{Name: name})
	if err != nil {
		return nil, err
	}
	if node == nil {
		delete(observed.Nodes, name)
	} else {
		observed.Nodes[name] = node
		suspect.ForeignVolumes = inTreeVolumes(node)
	}

	if fenced && inService(node) {
		suspect.nodePlugins, err = c.readNodePlugins(ctx, name)
		if err != nil {
			return nil, err
		}
	}
	if declaredGone(cl, name) {
		suspect.PinnedDaemons, err = readPinnedDaemons(ctx, c.Cache, cl.Namespace, observed.hostnameOf(name), observed.Pods)
		if err != nil {
			return nil, err
		}
	}

	var attached []corev1.UniqueVolumeName
	for _, attachment := range observed.Attachments[name] {
		pv, err := finder.persistentVolume(ctx, volumeName(attachment))
		if err != nil {
			return nil, err
		}
		vol, err := finder.volumeOf(ctx, pv)
		if err != nil {
			return nil, err
		}
		if isCSI(pv) {
			attached = append(attached, inUseName(pv))
		}

		switch {
		case !mayBeMounted(node, pv):
			continue // attached, but the kubelet does not use it
		case vol != nil:
			suspect.hold(vol, isTakenFrom(node, attachment))
		case needsFence(pv):
			suspect.ForeignVolumes = append(suspect.ForeignVolumes, fmt.Sprintf("%s (%s)", cmp.Or(volumeName(attachment), attachment.Name), attachment.Spec.Attacher))
		}
	}

	// A volume that Kubernetes has detached from a node that is not in service may still be mounted there. Finding such volumes
	// lists all PersistentVolumes, so it is skipped when the fence is complete, and when there is no record: the node
	// then had no volume attached when it was last healthy, or has been unfenced since.
	mayHaveDetached := node != nil && !inService(node) && observed.currentRecord(name).Node != "" && !observed.Fences[name].Value.Complete
	if !mayHaveDetached {
		return suspect, nil
	}

	detached, err := findDetached(ctx, finder, node, attached)
	if err != nil {
		return nil, err
	}
	for _, vol := range detached {
		if !observed.onlyWaitsFor(node, vol) {
			suspect.hold(vol, true)
		}
	}
	return suspect, nil
}

func (c *Controller) readNodePlugins(ctx context.Context, node string) ([]corev1.Pod, error) {
	pods, err := kube.List(ctx, c.Live, &corev1.PodList{}, client.InNamespace(c.Operator.Namespace))
	return slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName != node || !strings.HasSuffix(pod.Labels["app"], "csi.ceph.com-nodeplugin")
	}), err
}

// isTakenFrom reports whether Kubernetes is detaching a volume without waiting for its unmount. Without a taint, a detach
// that began while the node was Ready has waited.
func isTakenFrom(node *corev1.Node, attachment *storagev1.VolumeAttachment) bool {
	_, readyUntil := kube.NodeReadiness(node)
	began := attachment.DeletionTimestamp
	return began != nil && (outOfService(node) || !began.Time.Before(readyUntil))
}

// onlyWaitsFor reports whether a node has never had a volume that it lists as in use. A kubelet lists a volume as soon as a
// pod needs it, even while another node has it. Without a taint, Kubernetes takes no volume from a Ready node, so an
// attachment elsewhere from that time shows that this node was only waiting. Between two attachments, only the record shows it.
func (s snapshot) onlyWaitsFor(node *corev1.Node, vol *volume) bool {
	if outOfService(node) {
		return false
	}

	all := slices.Concat(slices.Collect(maps.Values(s.Attachments))...)
	elsewhere := slices.IndexFunc(all, func(a *storagev1.VolumeAttachment) bool { return volumeName(a) == vol.Name })
	if vol.Shared || elsewhere < 0 {
		had := s.currentRecord(node.Name).Volumes
		return len(had) > 0 && !slices.Contains(had, vol.Name) // a record without any says nothing
	}

	_, readyUntil := kube.NodeReadiness(node)
	return all[elsewhere].CreationTimestamp.Time.Before(readyUntil)
}

// findDetached returns the volumes that the kubelet lists as in use, although they are not attached.
func findDetached(ctx context.Context, finder *finder, node *corev1.Node, attached []corev1.UniqueVolumeName) ([]*volume, error) {
	missing := slices.DeleteFunc(slices.Clone(node.Status.VolumesInUse), func(name corev1.UniqueVolumeName) bool {
		return !isMountOfCeph(name) || slices.Contains(attached, name)
	})
	if len(missing) == 0 {
		return nil, nil
	}

	// The Node names these volumes only by their handles, and the API server cannot select PersistentVolumes by handle.
	var matching []*corev1.PersistentVolume
	err := volumes.Each(ctx, finder.live, func(pv *corev1.PersistentVolume) {
		if pv.Spec.CSI != nil && slices.Contains(missing, inUseName(pv)) {
			matching = append(matching, pv.DeepCopy())
		}
	})
	if err != nil {
		return nil, err
	}

	var detached []*volume
	for _, pv := range matching {
		vol, err := finder.volumeOf(ctx, pv)
		if err != nil {
			return nil, err
		}
		if vol != nil {
			detached = append(detached, vol)
		}
	}
	return detached, nil
}

func readDaemons(ctx context.Context, commander ceph.Commander) (daemons, error) {
	var all daemons
	var err error
	all.OSDs, err = cephosd.Recent(ctx, ceph.Recently(commander))
	if err != nil {
		return all, err
	}

	all.Quorum, err = cephmon.New(commander).QuorumStatus(ctx)
	if err != nil {
		return all, err
	}

	all.Mgrs, err = cephmgr.New(commander).Dump(ctx)
	if err != nil {
		return all, err
	}

	all.MDSs, err = fs.New(commander).Dump(ctx)
	return all, err
}

// requested returns the node names in an annotation, sorted and without duplicates.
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

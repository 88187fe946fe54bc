// Package apptest simulates the nodes that mount a cluster's volumes: their kubelets and kernels, Kubernetes'
// attachments and the CSI driver. It is as unkind as they are: a mount outlives its attachment and can write until
// its machine reboots, and Ceph sees a node under addresses that its Node does not list.
package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The defaults of Kubernetes and Ceph.
const (
	nodeGracePeriod  = 50 * time.Second
	osdGracePeriod   = 20 * time.Second
	sessionTimeout   = time.Minute
	forceDetachAfter = 6 * time.Minute
	// unmountAfter is how long a running machine keeps its mounts once its Node is deleted: until Kubernetes has
	// deleted its pods, and the kubelet has stopped them.
	unmountAfter = 2 * time.Minute
)

// suspicionLasts is how long after its recovery a machine may be blocklisted, by a decision that was made before.
const suspicionLasts = 2 * time.Minute

// Fault is what is wrong with a machine.
type Fault string

// Faults. With KubeletDead, the machine's mounts keep working. With NotReady, the kubelet also answers, as it does
// just after a boot. With StorageCutOff, only the mounts are cut off.
const (
	None          Fault = ""
	CutOff        Fault = "cut off"
	KubeletDead   Fault = "kubelet dead"
	NotReady      Fault = "not ready"
	StorageCutOff Fault = "storage cut off"
)

// Machine is a node.
type Machine struct {
	Name, Zone string
	// NodeIP is in its Node. Its clients use ClientIPs in turn, and the CSI driver uses DriverIP if it fences.
	NodeIP, DriverIP string
	ClientIPs        []string
	// SystemUUID is Name by default. Another one makes it another machine with the same name.
	SystemUUID string
	// PodCIDR may be "".
	PodCIDR string
	// Reserved keeps other pods away, with a taint.
	Reserved bool
	// HasMon means that its clients use a mon on the machine itself, so that their sessions are cut off with it.
	HasMon bool
	// HasOSD means that the PGs of its images peer when it is cut off.
	HasOSD bool

	fault      Fault
	faultSince time.Time
	boots      int
	machineID  string
	// suspectedAt is when it last had a fault, a taint or a fence. A fence is fair only shortly after.
	suspectedAt time.Time
	deletedAt   time.Time
}

// Fault returns what is wrong with the machine now.
func (m *Machine) Fault() Fault { return m.fault }

// Deleted reports whether the machine has no Node.
func (m *Machine) Deleted() bool { return !m.deletedAt.IsZero() }

// Volume is a ReadWriteOnce volume that a pod always wants: an image in Pool, or a directory of Filesystem.
type Volume struct {
	Name             string
	Pool, Filesystem string
	// First is the node of its first attachment. Later ones go to any node in service.
	First string
	// ExclusiveLock is a feature of the image.
	ExclusiveLock bool
	// ReadOnly makes it ReadOnlyMany instead. Unmountable keeps its pod in ContainerCreating.
	ReadOnly, Unmountable bool
}

func (v Volume) driver() string {
	if v.Pool != "" {
		return "rook-ceph.rbd.csi.ceph.com"
	}
	return "rook-ceph.cephfs.csi.ceph.com"
}

func (v Volume) inUseName() corev1.UniqueVolumeName {
	return corev1.UniqueVolumeName("kubernetes.io/csi/" + v.driver() + "^" + v.Name)
}

func (v Volume) image() cephtest.Image { return cephtest.Image{Pool: v.Pool, Name: v.Name} }

type mount struct {
	cephtest.Mount
	volume, machine string
}

// World holds machines and volumes. Add them before the first Step.
type World struct {
	Client client.Client
	Ceph   *cephtest.Cluster
	// ClusterID is the cluster's namespace.
	ClusterID string
	Now       func() time.Time

	Machines []Machine
	Volumes  []Volume
	// Bystanders are clients that Ceph lists but that do not write, such as the CSI driver's own.
	Bystanders []cephtest.Mount
	// Staging keeps attached volumes from being mounted, and SlowDetach keeps them attached.
	Staging, SlowDetach bool
	// SharesClients gives the images of a machine one client for each address, as Linux does unless their options differ.
	SharesClients bool

	mounts   []mount
	clients  uint64
	lastStep time.Time
	// staged names the attachments for which the CSI driver has stored its address. Only those make it blocklist.
	staged []string
}

// Fork returns a copy for another API server and Ceph.
func (w *World) Fork(c client.Client, cluster *cephtest.Cluster, now func() time.Time) *World {
	f := *w
	f.Client = c
	f.Ceph = cluster
	f.Now = now
	f.Machines = slices.Clone(w.Machines)
	f.Volumes = slices.Clone(w.Volumes)
	f.mounts = slices.Clone(w.mounts)
	f.staged = slices.Clone(w.staged)
	return &f
}

// Machine returns the machine with a name, which must exist.
func (w *World) Machine(name string) *Machine {
	return &w.Machines[slices.IndexFunc(w.Machines, func(m Machine) bool { return m.Name == name })]
}

// SetFault begins or ends a fault. A power cut is CutOff, since nobody can tell them apart.
func (w *World) SetFault(name string, fault Fault) {
	m := w.Machine(name)
	if m.fault != fault {
		m.faultSince = w.Now()
	}
	m.fault = fault
	if fault != None {
		m.suspectedAt = w.Now()
	}
}

// Reboot ends a machine's fault and its mounts. It registers again if its Node was deleted.
func (w *World) Reboot(name string) {
	w.Scrap(name)
	m := w.Machine(name)
	m.fault = None
	m.deletedAt = time.Time{}
	m.boots++
}

// Reinstall is Reboot into a new installation.
func (w *World) Reinstall(name string) {
	w.Reboot(name)
	m := w.Machine(name)
	m.machineID = fmt.Sprint("installed-at-boot-", m.boots)
}

// Scrap ends the mounts of a machine, which is gone for good or has unmounted them.
func (w *World) Scrap(name string) {
	w.mounts = slices.DeleteFunc(w.mounts, func(m mount) bool { return m.machine == name })
}

// DeleteNode deletes a machine's Node.
func (w *World) DeleteNode(ctx context.Context, name string) error {
	w.Machine(name).deletedAt = w.Now()
	return client.IgnoreNotFound(w.Client.Delete(ctx, &corev1.Node{Name: name}))
}

// MayHideClient reports whether the operator may be unable to rule out a mount on a machine that has none. That takes a
// volume that is attached to it and shows no client, and a read-only mount, whose node nothing shows.
func (w *World) MayHideClient(ctx context.Context, name string) (bool, error) {
	var attachments storagev1.VolumeAttachmentList
	if err := w.Client.List(ctx, &attachments); err != nil {
		return false, err
	}

	attached := slices.ContainsFunc(attachments.Items, func(a storagev1.VolumeAttachment) bool { return a.Spec.NodeName == name })
	mounted := slices.ContainsFunc(w.mounts, func(m mount) bool { return m.machine == name })
	readOnly := slices.ContainsFunc(w.mounts, func(m mount) bool { return m.ReadOnly })
	return attached && !mounted && readOnly, nil
}

// MountsReadOnly reports whether a machine has a read-only mount.
func (w *World) MountsReadOnly(name string) bool {
	return slices.ContainsFunc(w.mounts, func(m mount) bool { return m.machine == name && m.ReadOnly })
}

// Suspect makes Check accept a fence of a healthy machine that begins soon.
func (w *World) Suspect(name string) { w.Machine(name).suspectedAt = w.Now() }

// Register lets the kubelet of a machine create its deleted Node again, without a reboot.
func (w *World) Register(name string) { w.Machine(name).deletedAt = time.Time{} }

// Inherit adds a machine with the addresses of one whose Node is deleted. The old machine stays cut off, but its mounts
// count as writers: they could come back under their old identity.
func (w *World) Inherit(old, name string) {
	w.SetFault(old, CutOff)
	from := w.Machine(old)
	w.Machines = append(w.Machines, Machine{
		Name: name, NodeIP: from.NodeIP, DriverIP: from.DriverIP, ClientIPs: from.ClientIPs, PodCIDR: from.PodCIDR, Reserved: from.Reserved,
		suspectedAt: w.Now(),
	})
}

// Writers returns the machines that can write to a volume, or could as soon as they are reconnected.
func (w *World) Writers(volume string) (machines []string) {
	for _, m := range w.mounts {
		if m.volume == volume && !m.ReadOnly && !w.Ceph.Refuses(m.Mount) {
			machines = append(machines, m.machine)
		}
	}
	return machines
}

// Check verifies that no volume has two unfenced writers, and that no healthy machine or mount is blocklisted.
func (w *World) Check() error {
	for _, v := range w.Volumes {
		if writers := w.Writers(v.Name); len(writers) > 1 {
			return fmt.Errorf("volume %s has the unfenced writers %v", v.Name, writers)
		}
	}

	for i := range w.Machines {
		m := &w.Machines[i]
		if ip := w.blocklistedIP(m); ip != "" && !w.isSuspected(m) {
			return fmt.Errorf("%s of the healthy machine %s is blocklisted", ip, m.Name)
		}
	}
	for _, m := range w.mounts {
		if w.Ceph.Refuses(m.Mount) && !w.isSuspected(w.Machine(m.machine)) {
			return fmt.Errorf("the mount of %s on the healthy machine %s is blocklisted", m.volume, m.machine)
		}
	}
	return nil
}

func (w *World) isSuspected(m *Machine) bool {
	return !m.suspectedAt.IsZero() && w.Now().Sub(m.suspectedAt) <= suspicionLasts
}

// blocklistedIP returns one of a machine's addresses that Ceph refuses, or "".
func (w *World) blocklistedIP(m *Machine) string {
	for _, ip := range append([]string{m.NodeIP}, m.ClientIPs...) {
		if w.Ceph.Blocklisted(ip) {
			return ip
		}
	}
	return ""
}

// renewSuspicion lets a fence that began fairly last until it is lifted.
func (w *World) renewSuspicion(m *Machine, node *corev1.Node, suspectedBefore bool) {
	refused := func(x mount) bool { return x.machine == m.Name && w.Ceph.Refuses(x.Mount) }
	fenced := w.blocklistedIP(m) != "" || slices.ContainsFunc(w.mounts, refused)
	if m.fault != None || isOutOfService(node) || suspectedBefore && fenced {
		m.suspectedAt = w.Now()
	}
}

// Waiting reports whether a timeout of Kubernetes or Ceph runs, at whose end Step will change something.
func (w *World) Waiting() bool {
	return slices.ContainsFunc(w.Machines, func(m Machine) bool {
		timingOut := m.fault != None && w.Now().Sub(m.faultSince) <= sessionTimeout
		detaching := !m.deletedAt.IsZero() && w.Now().Sub(m.deletedAt) <= forceDetachAfter
		return timingOut || detaching
	})
}

// Step moves each Node and each volume one step, and runs Check.
func (w *World) Step(ctx context.Context) (busy bool, _ error) {
	var attachments storagev1.VolumeAttachmentList
	if err := w.Client.List(ctx, &attachments); err != nil {
		return false, err
	}
	nodes := map[string]*corev1.Node{}
	for i := range w.Machines {
		m := &w.Machines[i]
		node, changed, err := w.syncNode(ctx, m, attachments.Items)
		if err != nil {
			return false, err
		}
		nodes[m.Name] = node
		// The clock may have jumped since the last step.
		w.renewSuspicion(m, node, !m.suspectedAt.IsZero() && w.lastStep.Sub(m.suspectedAt) <= suspicionLasts)
		if m.Deleted() && m.fault == None && w.Now().Sub(m.deletedAt) >= unmountAfter {
			w.Scrap(m.Name)
		}
		busy = busy || changed
	}
	w.lastStep = w.Now()
	for i := range w.Volumes {
		changed, err := w.moveVolume(ctx, &w.Volumes[i], nodes, attachments.Items)
		if err != nil {
			return false, err
		}
		busy = busy || changed
	}
	mounts := slices.Clone(w.Bystanders)
	for _, m := range w.mounts {
		if machine := w.Machine(m.machine); machine.fault == CutOff || machine.fault == StorageCutOff {
			m.Silence = w.Now().Sub(machine.faultSince)
			m.MonLost = machine.HasMon
			m.Repeered = machine.HasOSD && m.Silence >= osdGracePeriod
		}
		mounts = append(mounts, m.Mount)
	}
	w.Ceph.SetMounts(mounts...)
	return busy, w.Check()
}

func isOutOfService(node *corev1.Node) bool {
	return node != nil && slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

// syncNode is the kubelet and the node controller. It returns nil for a deleted Node.
func (w *World) syncNode(ctx context.Context, m *Machine, attachments []storagev1.VolumeAttachment) (*corev1.Node, bool, error) {
	if !m.deletedAt.IsZero() {
		return nil, false, nil
	}
	node, err := kube.Lookup[corev1.Node](ctx, w.Client, client.ObjectKey{Name: m.Name})
	if err != nil {
		return nil, false, err
	}
	if node == nil {
		node = &corev1.Node{Name: m.Name, Labels: map[string]string{corev1.LabelHostname: m.Name}}
		if m.Zone != "" {
			node.Labels[corev1.LabelTopologyZone] = m.Zone
		}
		if m.Reserved {
			node.Spec.Taints = []corev1.Taint{{Key: "example.com/reserved", Effect: corev1.TaintEffectNoSchedule}}
		}
		if m.PodCIDR != "" {
			node.Spec.PodCIDRs = []string{m.PodCIDR}
		}
		if err := w.Client.Create(ctx, node); err != nil {
			return nil, false, err
		}
	}
	before := node.DeepCopy()
	ready := corev1.ConditionTrue
	if m.fault == NotReady {
		ready = corev1.ConditionFalse
	}
	switch {
	case m.fault == None || m.fault == NotReady || m.fault == StorageCutOff:
		node.Status.NodeInfo = corev1.NodeSystemInfo{SystemUUID: cmp.Or(m.SystemUUID, m.Name), MachineID: m.machineID, BootID: fmt.Sprint("boot-", m.boots)}
		node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: m.NodeIP}}
		node.Status.VolumesInUse = nil
		for _, a := range attachments {
			if a.Spec.NodeName == m.Name {
				node.Status.VolumesInUse = append(node.Status.VolumesInUse, inUseName(&a))
			}
		}
		for _, v := range w.Volumes {
			if w.isMounted(v.Name, m.Name) && !slices.Contains(node.Status.VolumesInUse, v.inUseName()) {
				node.Status.VolumesInUse = append(node.Status.VolumesInUse, v.inUseName())
			}
		}
	case w.Now().Sub(m.faultSince) >= nodeGracePeriod:
		ready = corev1.ConditionUnknown
	default:
		return node, false, nil
	}
	if len(node.Status.Conditions) == 0 || node.Status.Conditions[0].Status != ready {
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready, LastTransitionTime: metav1.NewTime(w.Now().Truncate(time.Second))}}
	}
	if equality.Semantic.DeepEqual(before, node) {
		return node, false, nil
	}
	return node, true, w.Client.Status().Update(ctx, node)
}

// inUseName assumes that a volume's handle is its name.
func inUseName(a *storagev1.VolumeAttachment) corev1.UniqueVolumeName {
	return corev1.UniqueVolumeName("kubernetes.io/csi/" + a.Spec.Attacher + "^" + *a.Spec.Source.PersistentVolumeName)
}

func (w *World) isMounted(volume, machine string) bool {
	return slices.ContainsFunc(w.mounts, func(x mount) bool { return x.volume == volume && x.machine == machine })
}

// moveVolume attaches, mounts or detaches a volume.
func (w *World) moveVolume(ctx context.Context, v *Volume, nodes map[string]*corev1.Node, attachments []storagev1.VolumeAttachment) (changed bool, _ error) {
	i := slices.IndexFunc(attachments, func(a storagev1.VolumeAttachment) bool { return *a.Spec.Source.PersistentVolumeName == v.Name })
	if i < 0 {
		return w.attach(ctx, v, nodes)
	}
	a := &attachments[i]
	m, node := w.Machine(a.Spec.NodeName), nodes[a.Spec.NodeName]
	mounted := w.isMounted(v.Name, m.Name)
	// Under the taint, the pod ends when its kubelet stops it, or when the Node is no longer Ready.
	podRemains := kube.NodeReady(node) && (m.fault == CutOff || m.fault == KubeletDead)
	switch {
	case isOutOfService(node) && (w.SlowDetach || podRemains):
		return false, nil
	case isOutOfService(node) && m.DriverIP != "" && slices.Contains(w.staged, a.Name):
		const threeYears = 3 * 365 * 24 * time.Hour
		if err := osd.Blocklist(ceph.IPOf(m.DriverIP+":0"), threeYears).Do(ctx, w.Ceph); err != nil {
			return false, nil // the detach is tried again
		}
		w.staged = slices.DeleteFunc(w.staged, func(name string) bool { return name == a.Name })
		return true, w.Client.Delete(ctx, a)
	case isOutOfService(node) || node == nil && w.Now().Sub(m.deletedAt) >= forceDetachAfter:
		return true, w.Client.Delete(ctx, a)
	case mounted || w.Staging || v.Unmountable || node == nil || m.fault != None || !slices.Contains(node.Status.VolumesInUse, inUseName(a)):
		return false, nil
	}
	return w.mount(v, m), nil
}

func (w *World) attach(ctx context.Context, v *Volume, nodes map[string]*corev1.Node) (changed bool, _ error) {
	target := v.First
	if target != "" {
		if err := w.provision(ctx, v); err != nil {
			return false, err
		}
		v.First = ""
	}
	for _, m := range w.Machines {
		node := nodes[m.Name]
		if target == "" && node != nil && node.Status.Conditions[0].Status == corev1.ConditionTrue && !isOutOfService(node) {
			target = m.Name
		}
	}
	if target == "" {
		return false, nil
	}
	a := &storagev1.VolumeAttachment{
		Name: v.Name + "-" + target,
		Spec: storagev1.VolumeAttachmentSpec{Attacher: v.driver(), NodeName: target, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &v.Name}},
	}
	if err := w.Client.Create(ctx, a); err != nil {
		return false, err
	}
	a.Status.Attached = true
	return true, w.Client.Status().Update(ctx, a)
}

func (w *World) provision(ctx context.Context, v *Volume) error {
	attributes := map[string]string{"clusterID": w.ClusterID, "fsName": v.Filesystem, "rootPath": "/" + v.Name, "staticVolume": "true"}
	if v.Pool != "" {
		attributes = map[string]string{"clusterID": w.ClusterID, "pool": v.Pool, "imageName": v.Name}
		w.Ceph.PutImage(v.image())
	}
	if v.Pool == "" && v.Filesystem == "" {
		return errors.New("volume " + v.Name + " has neither pool nor filesystem")
	}
	mode := corev1.ReadWriteOnce
	if v.ReadOnly {
		mode = corev1.ReadOnlyMany
	}
	source := &corev1.CSIPersistentVolumeSource{Driver: v.driver(), VolumeHandle: v.Name, VolumeAttributes: attributes}
	return w.Client.Create(ctx, &corev1.PersistentVolume{
		Name: v.Name,
		Spec: corev1.PersistentVolumeSpec{
			AccessModes:            []corev1.PersistentVolumeAccessMode{mode},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: source},
		},
	})
}

// mount fails on a blocklisted address.
func (w *World) mount(v *Volume, m *Machine) (mounted bool) {
	others := len(slices.DeleteFunc(slices.Clone(w.mounts), func(x mount) bool { return x.machine != m.Name }))
	ip := m.ClientIPs[others%len(m.ClientIPs)]
	if w.Ceph.Blocklisted(ip) {
		return false
	}
	w.clients++
	added := cephtest.Mount{Client: 5000 + w.clients, IP: ip, Hostname: m.Name, Kernel: true, ReadOnly: v.ReadOnly}
	if v.Pool == "" {
		added.User = "csi-cephfs-node"
		added.FS = v.Filesystem
		added.Root = "/" + v.Name
	} else {
		added.User = "csi-rbd-node"
		added.Image = v.image()
		sameClient := func(x mount) bool { return x.machine == m.Name && x.IP == ip && x.FS == "" }
		if i := slices.IndexFunc(w.mounts, sameClient); i >= 0 && w.SharesClients {
			added.Client = w.mounts[i].Client
		}
		added.Locked = v.ExclusiveLock && !v.ReadOnly
		if m.DriverIP != "" {
			w.Ceph.SetImageMetadata(v.image(), ".rbd.csi.ceph.com/clientaddress/"+v.Name+"/"+m.Name, m.DriverIP)
			w.staged = append(w.staged, v.Name+"-"+m.Name)
		}
	}
	w.mounts = append(w.mounts, mount{Mount: added, volume: v.Name, machine: m.Name})
	return true
}

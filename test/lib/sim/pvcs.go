package sim

import (
	"cmp"
	"context"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// StorageClasses with a fault. Any other provides blank, expandable volumes for every node.
const (
	// ExhaustedClass provides no volume, and UsedClass volumes that have a filesystem.
	ExhaustedClass = "exhausted"
	UsedClass      = "used"
	// UnwritableClass provides volumes on which no daemon starts.
	UnwritableClass = "unwritable"
)

// bind provisions or expands the volumes of an OSD's or mon's pod, and reports whether it has them all.
func (w *World) bind(ctx context.Context, p *corev1.Pod) (bool, error) {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim == nil || !strings.HasPrefix(v.Name, "osd-") && p.Labels["app"] != "rook-ceph-mon" {
			continue
		}
		var pvc corev1.PersistentVolumeClaim
		if err := w.c.Get(ctx, client.ObjectKey{Namespace: w.ns, Name: v.PersistentVolumeClaim.ClaimName}, &pvc); err != nil {
			return false, client.IgnoreNotFound(err)
		}
		if ptr.Deref(pvc.Spec.StorageClassName, "") == ExhaustedClass {
			return false, nil
		}
		if _, err := w.Bind(ctx, &pvc); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Bind gives a PVC a volume of the requested size, and returns it.
func (w *World) Bind(ctx context.Context, pvc *corev1.PersistentVolumeClaim) (*Disk, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if pvc.Spec.VolumeName == "" {
		pvc.Spec.VolumeName = "pv-" + pvc.Name
		if err := w.c.Update(ctx, pvc); err != nil {
			return nil, err
		}
		// CSI names a volume after the PVC's UID, so a PVC that a restore of etcd has unbound gets the same one again.
		if d := w.pvs[pvc.Name]; d == nil || d.claim != pvc.UID {
			w.pvs[pvc.Name] = &Disk{Name: "xvda", claim: pvc.UID}
		}
	}
	d, size := w.pvs[pvc.Name], pvc.Spec.Resources.Requests.Storage()
	if ptr.Deref(pvc.Spec.StorageClassName, "") == UsedClass {
		d.FSType = "ext4"
	}
	if ptr.Deref(pvc.Spec.StorageClassName, "") == UnwritableClass {
		w.broken["volume "+pvc.Name] = true
	}
	if d.Size = uint64(size.Value()); pvc.Status.Capacity.Storage().Equal(*size) {
		return d, nil
	}
	pvc.Status = corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound, Capacity: pvc.Spec.Resources.Requests}
	return d, w.c.Status().Update(ctx, pvc)
}

// Volume returns the volume that a PVC has or had, or nil.
func (w *World) Volume(pvc string) *Disk {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pvs[pvc]
}

// crowding returns the weight of a pod's preferences against a node.
func (w *World) crowding(p *corev1.Pod, node string, nodes map[string]*corev1.Node, all []corev1.Pod) (weight int) {
	follows := w.Preferences || p.Labels["ceph.rook.io/DeviceSet"] != ""
	if !follows || p.Spec.Affinity == nil || p.Spec.Affinity.PodAntiAffinity == nil {
		return 0
	}
	if affinity := p.Spec.Affinity.NodeAffinity; affinity != nil {
		if terms, err := nodeaffinity.NewPreferredSchedulingTerms(affinity.PreferredDuringSchedulingIgnoredDuringExecution); err == nil {
			weight -= int(terms.Score(nodes[node]))
		}
	}
	for _, term := range p.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		selector, _ := metav1.LabelSelectorAsSelector(term.PodAffinityTerm.LabelSelector)
		key := term.PodAffinityTerm.TopologyKey
		for i := range all {
			if n := nodes[all[i].Spec.NodeName]; n != nil && n.Labels[key] == nodes[node].Labels[key] && !kube.PodEnded(&all[i]) && selector.Matches(labels.Set(all[i].Labels)) {
				weight += int(term.Weight)
			}
		}
	}
	return weight
}

// bootFromPVC starts an OSD if one of its pod's volumes holds it.
func (w *World) bootFromPVC(id int, p *corev1.Pod) {
	location := selection.ParseLocation(arg(p, "--crush-location="))
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		if d := w.Volume(v.PersistentVolumeClaim.ClaimName); d != nil && d.OSD != nil && d.OSD.UUID == uuidOf(p) {
			_ = w.Ceph.BootOSD(id, d.OSD.UUID, cephtest.OSDSpec{Host: location["host"], Location: location, Devices: d.Name, Bytes: int64(d.Size)}, w.version(p)...)
		}
	}
}

// pvcJob simulates castellan-node prepare-pvc. On a held node, it stops after registering the OSD.
func (w *World) pvcJob(ctx context.Context, j *batchv1.Job, pod *corev1.Pod) error {
	var req wire.PreparePVC
	var key corev1.Secret
	if err := cmp.Or(wire.Decode(pod.Spec.Containers[0].Env[0].Value, &req), w.c.Get(ctx, client.ObjectKeyFromObject(j), &key)); err != nil {
		return client.IgnoreNotFound(err)
	}
	d, end := w.Volume(req.PVCs.Data), corev1.ContainerStateTerminated{ExitCode: 1, Message: "PVC " + req.PVCs.Data + " is not used: Has a FileSystem"}
	if d.OSD != nil && len(req.WipeExcept) > 0 && !slices.Contains(req.WipeExcept, d.OSD.FSID) {
		w.mu.Lock()
		if len(d.Mounts) > 0 {
			end.Message = wire.WipeFailed + "it is in use"
		} else {
			d.OSD = nil
		}
		w.mu.Unlock()
	}
	if req.CheckOnly && d.OSD == nil && d.FSType == "" {
		pod.Status.Phase = corev1.PodSucceeded
		return cmp.Or(w.ended(ctx, pod, corev1.ContainerStatus{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}), w.endJob(ctx, j, true))
	}
	if d.OSD == nil && d.FSType == "" {
		id, err := cephtest.NewOSDOfClass(ctx, w.Ceph, req.UUID, req.ID, ceph.NewSecret(string(key.Data[wire.KeyFile])), req.DeviceClass)
		w.mu.Lock()
		if err == nil && !w.hold[pod.Spec.NodeName] {
			d.OSD, d.Encrypted = &device.OSD{ID: id, UUID: req.UUID, FSID: req.FSID, Role: device.RoleBlock}, req.Encrypted
		}
		w.mu.Unlock()
		if ceph.Unreachable(err) {
			return nil // the pod waits for the mons
		} else if d.OSD == nil {
			return err
		}
		if keys, err := w.storedKeys(ctx, req.PVCs.Data); err == nil && req.Encrypted {
			d.Keys = KeySlots{keys[wire.CurrentKey]: false}
		}
	}
	if pod.Status.Phase = corev1.PodFailed; d.OSD != nil && d.OSD.FSID == req.FSID && (d.OSD.UUID == req.UUID || req.Adopt) {
		report := wire.Encode(wire.OSD{ID: d.OSD.ID, UUID: d.OSD.UUID, FSID: d.OSD.FSID, Mode: "raw", Encrypted: d.Encrypted, DeviceClass: req.DeviceClass, Data: wire.Part{Size: d.Size}})
		pod.Status.Phase, end = corev1.PodSucceeded, corev1.ContainerStateTerminated{Message: report}
	}
	if err := w.ended(ctx, pod, corev1.ContainerStatus{State: corev1.ContainerState{Terminated: &end}}); err != nil {
		return err
	}
	return w.endJob(ctx, j, end.ExitCode == 0)
}

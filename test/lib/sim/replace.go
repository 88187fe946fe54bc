package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/volume"
	"github.com/castellan-storage/castellan/internal/node/disk/watch"
	"github.com/castellan-storage/castellan/internal/node/osd/provision"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	"github.com/castellan-storage/castellan/internal/node/osd/swap"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// Replacements injects faults into, and records, the node side of OSD replacements.
type Replacements struct {
	// FailMake fails the next disk preparations. The OSD ID is kept, or removed from Ceph's maps
	// as by ceph-volume's rollback.
	FailMake []Failure
	// FailClose is the number of upcoming dm-crypt close attempts that fail.
	FailClose int
	// FailZap fails every wipe of a purged OSD's volumes.
	FailZap bool
	// Made are the devices that OSDs were made on, in order; Closed are the OSDs whose
	// mappings were closed, Zapped those whose volumes were removed.
	Made           []string
	Closed, Zapped []int
}

// Failure of a preparation.
type Failure struct {
	Message string
	// Gone takes the id out of the maps; Claimed leaves it to an OSD that is on no disk, as
	// when ceph-volume dies before it can roll back.
	Gone, Claimed bool
}

// Replacing calls f with the replacement state, under the lock.
func (w *World) Replacing(f func(r *Replacements)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.replacements)
	w.needsStep.Store(true)
}

// Pull takes a disk out of a node. Whatever used it is dead.
func (w *World) Pull(node, name string) *Disk {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[node]
	for i, d := range n.Disks {
		if d.Name == name {
			n.Disks = slices.Delete(n.Disks, i, i+1)
			if d.OSD != nil && n.Needs[d.OSD.UUID] == nil {
				n.needs(d.OSD.UUID, device.RoleBlock)
			}
			w.needsStep.Store(true)
			return d
		}
	}
	w.t.Fatalf("node %s has no disk %s", node, name)
	return nil
}

// Put puts a disk back into a node.
func (w *World) Put(node string, d *Disk) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[node].connect(d)
	w.nodes[node].Disks = append(w.nodes[node].Disks, d)
	w.needsStep.Store(true)
}

// DiskOfOSD returns the node and the disk on which an OSD of that uuid is.
func (w *World) DiskOfOSD(uuid string) (node string, d *Disk) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		for _, d := range n.Disks {
			if d.OSD != nil && d.OSD.UUID == uuid || d.volume(uuid, device.RoleBlock) != nil {
				return n.Name, d
			}
		}
	}
	return "", nil
}

// replaceJob runs the Jobs of replacements; false for all others.
func (w *World) replaceJob(ctx context.Context, j *batchv1.Job, pod *corev1.Pod) (bool, error) {
	w.mu.Lock()
	node := w.nodes[pod.Spec.NodeName]
	dead := node == nil || !node.Alive
	w.mu.Unlock()
	value := ""
	for _, e := range pod.Spec.Containers[0].Env {
		if e.Name == wire.Env {
			value = e.Value
		}
	}
	switch j.Labels["app"] {
	case "rook-ceph-osd-watch":
		if dead {
			return true, nil
		}
		return true, w.watchJob(ctx, j, node, value)
	case "rook-ceph-osd-crypt-close":
		if dead {
			return true, nil
		}
		var req wire.Close
		if err := wire.Decode(value, &req); err != nil {
			return true, err
		}
		if err := w.close(node, req); err != nil {
			pod.Status.Phase = corev1.PodFailed
			end := &corev1.ContainerStateTerminated{ExitCode: 1, Message: err.Error()}
			return true, cmp.Or(w.ended(ctx, pod, corev1.ContainerStatus{State: corev1.ContainerState{Terminated: end}}), w.endJob(ctx, j, false))
		}
		return true, w.endJob(ctx, j, true)
	case "rook-ceph-osd-zap":
		if dead {
			return true, nil
		}
		var req wire.Zap
		if err := wire.Decode(value, &req); err != nil {
			return true, err
		}
		w.mu.Lock()
		fails := w.replacements.FailZap
		if !fails {
			w.replacements.Zapped = append(w.replacements.Zapped, req.OSD)
			node.zap(req)
		}
		w.mu.Unlock()
		return true, w.endJob(ctx, j, !fails)
	case "rook-ceph-osd-replace":
		if dead {
			return true, nil
		}
		return true, w.makeJob(ctx, j, pod, node, value)
	}
	return false, nil
}

// close simulates castellan-node close.
func (w *World) close(node *Node, req wire.Close) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.replacements.FailClose > 0 {
		w.replacements.FailClose--
		return errors.New("a mapping is in use")
	}
	w.replacements.Closed = append(w.replacements.Closed, req.OSD)

	if req.Lost != nil {
		for _, d := range swap.Remains(*req.Lost, node.scan().Devices) {
			if node.disk(d.Path).ReadError == "" {
				return fmt.Errorf("%s can be read", swap.Describe(d))
			}
		}
	}
	if req.Check == nil {
		return nil
	}
	_, err := node.refusal(*req.Check)
	return err
}

// refusal makes the checks of package renew that precede its first write, and returns the first that fails.
func (n *Node) refusal(req wire.Replace) (wire.Reason, error) {
	for _, f := range n.scan().Found {
		ofAttempt := f.LV == volume.BlockName(req.FSID, req.OldUUID) || req.DB != nil && f.LV == req.DB.Name
		if req.Mode == "lvm" && f.LV != "" && f.ID == req.OSD && f.UUID != req.OldUUID && !ofAttempt {
			return wire.VolumeExposed, fmt.Errorf("%s belongs to another osd.%d: pull its disk during the replacement", f.Path, req.OSD)
		}
	}
	if db, err := n.database(req); err != nil {
		return wire.DBMissing, err
	} else if db != nil && req.DBDevice != "" {
		if reason, err := db.refusal(req, len(db.Volumes) == 0); err != nil {
			return reason, err
		}
	}
	if req.Device == "" {
		return "", nil
	}

	disk := n.disk(req.Device)
	ownOSD := disk != nil && disk.OSD != nil && disk.OSD.UUID == req.OldUUID && (req.EraseOld || req.Data != nil)
	switch {
	case disk == nil:
		return wire.DiskMissing, fmt.Errorf("there is no disk %s", req.Device)
	case disk.OSD != nil && !ownOSD || len(disk.Volumes) > 0 && req.Data == nil && len(req.Set) == 0:
		return wire.DiskInUse, fmt.Errorf("%s carries an OSD", req.Device)
	case req.Serial != "" && req.Serial != disk.Serial:
		return wire.WrongDisk, fmt.Errorf("%s has serial %s, not %s", req.Device, disk.Serial, req.Serial)
	case disk.Size < req.MinSize:
		return wire.DiskTooSmall, fmt.Errorf("%s is too small", req.Device)
	}
	return disk.refusal(req, disk.OSD == nil && len(disk.Volumes) == 0)
}

// refusal checks that a disk can be written, and that it is blank if it has to be.
func (d *Disk) refusal(req wire.Replace, mustBeBlank bool) (wire.Reason, error) {
	inventory, err := d.inventory()
	switch pv := wire.VolumeOn(d.Device, req.Volumes); {
	case pv != "":
		return wire.DiskInUse, fmt.Errorf("%s belongs to the PersistentVolume %s", d.Path, pv)
	case err != nil:
		return wire.DiskIOError, err
	case mustBeBlank && !inventory.Available:
		return wire.DiskInUse, fmt.Errorf("%s is not blank: %s", d.Path, strings.Join(inventory.Rejected, "; "))
	case d.WriteError != "":
		return wire.DiskIOError, fmt.Errorf("trying %s: %s", d.Path, d.WriteError)
	}
	return "", nil
}

// watchJob completes once the node's disks differ from those in the request, or its time is up.
func (w *World) watchJob(ctx context.Context, j *batchv1.Job, node *Node, value string) error {
	var req wire.Watch
	if err := wire.Decode(value, &req); err != nil {
		return err
	}

	var now []wire.Device
	w.mu.Lock()
	for _, d := range node.scan().Devices {
		now = append(now, wire.Device{Path: d.Path, Type: d.Type, Size: d.Size, Serial: d.Serial, Probed: d.Probed})
	}
	w.mu.Unlock()

	difference, err := watch.Difference(req.Known, wire.Known(now))
	timedOut := req.TimeoutSeconds > 0 && w.now().Sub(j.CreationTimestamp.Time) >= time.Duration(req.TimeoutSeconds)*time.Second
	if err != nil || difference == "" && !timedOut {
		return err
	}
	return w.endJob(ctx, j, true)
}

// makeJob creates the OSD on the new disk, as castellan-node replace does.
func (w *World) makeJob(ctx context.Context, j *batchv1.Job, pod *corev1.Pod, node *Node, value string) error {
	var req wire.Replace
	if err := wire.Decode(value, &req); err != nil {
		return err
	}
	replaced := wire.Replaced{OSD: req.OSD, OldUUID: req.OldUUID, Attempt: req.Attempt, Device: req.Device, Serial: req.Serial, Result: wire.Failed, Slot: wire.SlotDestroyed}
	err := w.make(ctx, node, req, &replaced)
	if err != nil {
		replaced.Reason, replaced.Message = cmp.Or(replaced.Reason, wire.PrepareFailed), err.Error()
	} else {
		replaced.Result = wire.Done
	}
	report := provision.Report{State: provision.Completed}
	w.mu.Lock()
	osds, _ := provision.ActiveOSDs(node.scan(), req.FSID, append(req.Pending, wire.Pending{OSD: req.OSD, UUID: req.OldUUID}))
	w.mu.Unlock()
	report.OSDs = osds
	m := statusmap.Map(statusmap.Target{Namespace: req.Namespace, Name: req.ConfigMap, Node: req.Node, Labels: req.Labels}, report)
	data, _ := m["data"].(map[string]any)
	b, _ := json.Marshal(replaced)
	data[wire.ReplacedKey], data[wire.ReplacedKeyOf(req.OSD)] = string(b), string(b)
	// Keep the results of the last device scan.
	var cm corev1.ConfigMap
	if gerr := w.c.Get(ctx, client.ObjectKey{Namespace: req.Namespace, Name: req.ConfigMap}, &cm); gerr == nil {
		for k, v := range cm.Data {
			if _, reported := data[k]; v != "" && (k == "devices" || k == "swaps" || strings.HasPrefix(k, wire.ReplacedKey+"-") && !reported) {
				data[k] = v
			}
		}
	}
	if aerr := apply(ctx, w.c, m); aerr != nil {
		return aerr
	}
	// Others may go on when the pod has ended, though the Job stays.
	if pod.Status.Phase = corev1.PodSucceeded; err != nil {
		pod.Status.Phase = corev1.PodFailed
	}
	if perr := w.c.Status().Update(ctx, pod); perr != nil {
		return perr
	}
	return w.endJob(ctx, j, err == nil)
}

func (w *World) make(ctx context.Context, node *Node, req wire.Replace, replaced *wire.Replaced) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	refuse := func(reason wire.Reason, format string, args ...any) error {
		replaced.Result, replaced.Reason = wire.Refused, reason
		return fmt.Errorf(format, args...)
	}
	m, err := cephosd.New(w.Ceph).Dump(ctx)
	if err != nil {
		replaced.Slot = wire.SlotUnknown
		return refuse(wire.NodeUnreadable, "%w", err)
	}
	o, exists := m.Find(req.OSD)
	claimed := exists && !o.Destroyed() && o.UUID != req.OldUUID
	if claimed && slices.ContainsFunc(node.scan().Found, func(f device.Found) bool { return f.ID == req.OSD && f.UUID == o.UUID && f.Role == device.RoleBlock }) {
		replaced.UUID, replaced.Slot, replaced.SlotUUID = o.UUID, wire.SlotNew, o.UUID // made by an earlier run
		return nil
	}
	switch {
	case claimed:
		replaced.Slot, replaced.SlotUUID = wire.SlotNew, o.UUID
		return refuse(wire.OSDIDClaimed, "osd.%d is claimed by uuid %s", req.OSD, o.UUID)
	case exists && !o.Destroyed():
		replaced.Slot, replaced.SlotUUID = wire.SlotUsed, o.UUID
		return refuse(wire.OSDIDInUse, "osd.%d is not destroyed", req.OSD)
	}
	if reason, err := node.refusal(req); err != nil {
		return refuse(reason, "%w", err)
	}

	// What is left on the disk is the old OSD, which the request allows to be erased.
	disk := node.disk(req.Device)
	if disk.OSD != nil || len(disk.Volumes) == 0 {
		disk.OSD, req.Data = nil, nil
	}
	uuid := w.Ceph.NewUUID()
	key, err := w.newOSDKey()
	if err != nil {
		return err
	}
	if f := w.replacements.FailMake; len(f) > 0 {
		w.replacements.FailMake = f[1:]
		return w.fail(ctx, f[0], req.OSD, uuid, key, replaced)
	}
	if req.Data != nil || len(req.Set) > 0 || req.DB != nil {
		return w.rebuild(ctx, node, disk, req, uuid, key, replaced)
	}
	if _, err := w.newHostOSD(ctx, uuid, req.OSD, key, "", req.Encrypted); err != nil {
		return err
	}
	disk.OSD = &device.OSD{ID: req.OSD, UUID: uuid, FSID: req.FSID, Role: device.RoleBlock}
	disk.Encrypted = req.Encrypted
	replaced.UUID = uuid
	w.replacements.Made = append(w.replacements.Made, disk.Serial)
	return nil
}

// fail simulates a failed preparation and its effect on the OSD ID.
func (w *World) fail(ctx context.Context, f Failure, id int, uuid string, key ceph.Secret, replaced *wire.Replaced) error {
	switch {
	case f.Gone:
		replaced.Slot = wire.SlotGone
		if err := cephosd.PurgeUnchecked(id).Do(ctx, w.Ceph); err != nil {
			return err
		}
	case f.Claimed:
		replaced.Slot, replaced.SlotUUID = wire.SlotNew, uuid
		if _, err := cephtest.NewOSD(ctx, w.Ceph, uuid, id, key); err != nil {
			return err
		}
	}
	return errors.New(f.Message)
}

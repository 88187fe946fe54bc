package jobs

import (
	"fmt"
	"strconv"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Inputs holds the data needed to build a Job, in addition to plan.State.
type Inputs struct {
	Cluster podspec.Cluster
	// Now is the operator's time.
	Now time.Time
	// Generation of the OSD's Deployment.
	Generation int64
	// MonHost is the mons' addresses as ceph.conf has them.
	MonHost   string
	AllowLoop bool
	// Report is the status ConfigMap of the node, nil where it has none.
	Report *corev1.ConfigMap
	// Others are the OSDs that the node has reported.
	Others []wire.OSD
	// Pending are the node's OSDs that wait for a disk.
	Pending []wire.Pending
	// Volumes are the PersistentVolumes that may be devices of the node.
	Volumes []wire.PersistentVolume
}

// Close builds the Job that closes the OSD's dm-crypt mappings. It also checks the disk of an attempt and,
// before data is given up, verifies that the device is lost.
func Close(cl *cephv1.CephCluster, in Inputs, state plan.State) (*batchv1.Job, error) {
	req := wire.Close{OSD: state.ID, UUID: state.Saved.UUID, LVs: state.Saved.LVs()}
	if state.NeedsLostDevice() {
		req.Lost = new(state.Saved.Pending(""))
	}

	nodeJob := spec.NodeJob{Name: spec.CloseName(state.ID), App: spec.CloseApp, Command: "close", Request: &req, Retries: 1, Deadline: closeDeadline}
	if state.Saved.Attempt != nil {
		req.Check = new(in.replaceRequest(state))
		nodeJob.Volumes = &req.Check.Volumes
		nodeJob.Writes = true

		// When a metadata device is replaced, the OSD's data disk is not checked. An OSD that has lost its data disk too cannot
		// be rebuilt, and must not hold up the others on that device.
		if state.Saved.ReplacesMetadataDevice() {
			req.Check.Device = ""
		}
	}

	job := in.build(cl, state, nodeJob)

	// The annotations let the planner and the guard tell which checks the Job's success stands for.
	if req.Lost != nil {
		job.Annotations[names.DeviceLostAnnotation] = "true"
	}
	if req.Check != nil {
		job.Annotations[names.CheckedAttemptAnnotation] = strconv.Itoa(req.Check.Attempt)
	}
	return job, nil
}

// Zap builds the Job that removes a purged OSD's volumes. It gets a key to read the OSD map.
func Zap(cl *cephv1.CephCluster, in Inputs, state plan.State) (*batchv1.Job, error) {
	req := wire.Zap{OSD: state.ID, UUID: state.Saved.UUID, LVs: state.Saved.LeftoverLVs(), FSID: in.Cluster.FSID, MonHost: in.MonHost}
	return in.build(cl, state, spec.NodeJob{
		Name: spec.ZapName(state.ID), App: spec.ZapApp, Command: "zap", Request: req, Retries: 1, Deadline: closeDeadline, Writes: true,
	}), nil
}

// Prepare builds the Job that recreates the OSD on the claimed disk, or verifies it if it exists.
// It fails if the database or WAL cannot be reused.
func Prepare(cl *cephv1.CephCluster, in Inputs, state plan.State) (*batchv1.Job, error) {
	if part, found := state.Saved.Record.MetadataOffLVM(); found {
		return nil, fmt.Errorf("osd.%d had its database or WAL on %s, which is not an LVM volume: refusing to recreate the OSD without it", state.ID, part.Path)
	}

	req := in.replaceRequest(state)
	return in.build(cl, state, spec.NodeJob{
		Name:     spec.MakeName(state.ID),
		App:      spec.MakeApp,
		Command:  "replace",
		Request:  &req,
		Volumes:  &req.Volumes,
		Deadline: prepareDeadline,
		Writes:   true,
		Reports:  true,
	}), nil
}

// build returns the Job for nodeJob, on the node of the replacement.
func (in Inputs) build(cl *cephv1.CephCluster, state plan.State, nodeJob spec.NodeJob) *batchv1.Job {
	nodeJob.Host = state.Saved.Host
	nodeJob.UUID = state.Saved.UUID
	nodeJob.User = spec.PrepareUser(&cl.Spec)

	job := spec.NodeJobOf(in.Cluster, nodeJob)

	// The generation lets CloseStatus discard a result if the OSD may have run since. The time is for clockSkew.
	job.Annotations[names.DeploymentGenerationAnnotation] = strconv.FormatInt(in.Generation, 10)
	job.Annotations[names.RequestedAtAnnotation] = in.Now.UTC().Format(time.RFC3339)
	return podspec.WritesDisks(job)
}

// replaceRequest builds the node request from the old OSD's record, not from the current spec, so that the new OSD has
// the layout of the old one.
func (in Inputs) replaceRequest(state plan.State) wire.Replace {
	saved := state.Saved
	req := wire.Replace{
		Namespace: in.Cluster.Namespace, Node: saved.Node, ConfigMap: spec.StatusMap(saved.Node), FSID: in.Cluster.FSID, MonHost: in.MonHost,
		OSD: state.ID, OldUUID: saved.UUID, Attempt: state.Saved.Attempt.Number, Device: state.Saved.Attempt.Device, Serial: state.Saved.Attempt.Serial,
		Mode: saved.Record.Mode, Encrypted: saved.Record.Encrypted, DB: plan.LV(saved.Record.DB), WAL: plan.LV(saved.Record.WAL),
		DeviceClass: saved.Before.Class, AllowLoop: in.AllowLoop,
		DBDevice: saved.Attempt.MetadataDevice, DBSerial: saved.Attempt.MetadataSerial, Volumes: in.Volumes,
		MinSize: saved.Attempt.Size, // A disk without a serial number may have been swapped since its size was checked.
	}
	adjustForSet(&req, *saved)

	// On the OSD's own disk, the node has to remove the old OSD first. A migration that adds encryption also switches to LVM,
	// because an encrypted OSD on a node's disk is always created with LVM.
	if state.SameDisk {
		req.Data = plan.LV(&saved.Record.Data)
		req.EraseOld = saved.Record.Mode == "raw"
		if saved.Encrypt {
			req.Mode = "lvm"
			req.Encrypted = true
		}
	}

	if in.Report != nil {
		req.Labels = reports.PreservedLabels(in.Report.Labels)
	}

	for _, pending := range in.Pending {
		if pending.OSD != state.ID {
			req.Pending = append(req.Pending, pending)
		}
	}
	req.Siblings = volumeGroupSiblings(*saved, in.Others)
	return req
}

// adjustForSet adjusts the request for a device shared by several OSDs.
func adjustForSet(req *wire.Replace, saved plan.SavedState) {
	if saved.Set == nil {
		return
	}

	switch saved.Set.Kind {
	case plan.OnMetadata:
		// The claimed disk is the new metadata device, and the data disk stays. The node removes a volume from the data disk
		// only after verifying that it belongs to the destroyed OSD.
		req.DBDevice = saved.Attempt.Device
		req.DBSerial = saved.Attempt.Serial
		req.Device = saved.DataDevice()
		req.Serial = saved.Record.Data.Serial
		req.MinSize = 0
		req.Data = plan.LV(&saved.Record.Data)
		if req.DB != nil {
			req.DB.Size = saved.DBSize(saved.Attempt.Size)
		}
	default:
		req.Set = saved.Attempt.Set
	}
}

// volumeGroupSiblings returns the OSDs whose volumes share a volume group with the database or WAL and must
// be preserved.
func volumeGroupSiblings(saved plan.SavedState, others []wire.OSD) []wire.Sibling {
	// A new metadata device gets a new volume group, which none of the recorded volumes is in.
	if saved.ReplacesMetadataDevice() {
		return nil
	}

	record := saved.Record
	groups := map[string]bool{}
	for _, volume := range plan.LVsOf(record.DB, record.WAL) {
		groups[volume.VG] = true
	}

	var siblings []wire.Sibling
	for _, other := range others {
		sibling := wire.Sibling{OSD: other.ID, UUID: other.UUID}
		for _, volume := range plan.LVsOf(&other.Data, other.DB, other.WAL) {
			if groups[volume.VG] {
				sibling.LVs = append(sibling.LVs, volume)
			}
		}
		if other.ID != record.ID && len(sibling.LVs) > 0 {
			siblings = append(siblings, sibling)
		}
	}
	return siblings
}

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
func Close(cl *cephv1.CephCluster, in Inputs, s plan.State) (*batchv1.Job, error) {
	req := wire.Close{OSD: s.ID, UUID: s.Saved.UUID, LVs: s.Saved.LVs()}
	if s.NeedsLostDevice() {
		req.Lost = new(s.Saved.Pending(""))
	}

	nodeJob := spec.NodeJob{Name: spec.CloseName(s.ID), App: spec.CloseApp, Command: "close", Request: &req, Retries: 1, Deadline: closeDeadline}
	if s.Saved.Attempt != nil {
		req.Check = new(in.replaceRequest(s))
		nodeJob.Volumes = &req.Check.Volumes
		nodeJob.Writes = true

		// An OSD that has lost its data disk too cannot be rebuilt, and must not hold up the others on its metadata device.
		if s.Saved.Set != nil && s.Saved.Set.Kind == plan.OnMetadata {
			req.Check.Device = ""
		}
	}

	job, err := in.build(cl, s, nodeJob)
	if err != nil {
		return nil, err
	}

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
func Zap(cl *cephv1.CephCluster, in Inputs, s plan.State) (*batchv1.Job, error) {
	req := wire.Zap{OSD: s.ID, UUID: s.Saved.UUID, LVs: s.Saved.LeftoverLVs(), FSID: in.Cluster.FSID, MonHost: in.MonHost}
	return in.build(cl, s, spec.NodeJob{
		Name: spec.ZapName(s.ID), App: spec.ZapApp, Command: "zap", Request: req, Retries: 1, Deadline: closeDeadline, Writes: true,
	})
}

// Prepare builds the Job that recreates the OSD on the claimed disk, or verifies it if it exists.
// It fails if the database or WAL cannot be reused.
func Prepare(cl *cephv1.CephCluster, in Inputs, s plan.State) (*batchv1.Job, error) {
	for _, p := range []*wire.Part{s.Saved.Record.DB, s.Saved.Record.WAL} {
		if p != nil && p.LV == "" {
			return nil, fmt.Errorf("osd.%d had its database or WAL on %s, which is not an LVM volume: refusing to recreate the OSD without it", s.ID, p.Path)
		}
	}

	req := in.replaceRequest(s)
	return in.build(cl, s, spec.NodeJob{
		Name:     spec.MakeName(s.ID),
		App:      spec.MakeApp,
		Command:  "replace",
		Request:  &req,
		Volumes:  &req.Volumes,
		Deadline: makeDeadline,
		Writes:   true,
		Reports:  true,
	})
}

func (in Inputs) build(cl *cephv1.CephCluster, s plan.State, nodeJob spec.NodeJob) (*batchv1.Job, error) {
	nodeJob.Host = s.Saved.Host
	nodeJob.UUID = s.Saved.UUID
	nodeJob.User = spec.PrepareUser(&cl.Spec)

	job, err := spec.NodeJobOf(in.Cluster, nodeJob)
	if err != nil {
		return nil, fmt.Errorf("building the Job %s: %w", nodeJob.Name, err)
	}

	// The generation lets CloseStatus discard a result if the OSD may have run since. The time is for clockSkew.
	job.Annotations[names.DeploymentGenerationAnnotation] = strconv.FormatInt(in.Generation, 10)
	job.Annotations[names.RequestedAtAnnotation] = in.Now.UTC().Format(time.RFC3339)
	return podspec.WritesDisks(job), nil
}

// replaceRequest builds the node request from the old OSD's record, not from the current spec, so that the new OSD has
// the layout of the old one.
func (in Inputs) replaceRequest(s plan.State) wire.Replace {
	saved := s.Saved
	req := wire.Replace{
		Namespace: in.Cluster.Namespace, Node: saved.Node, ConfigMap: spec.StatusMap(saved.Node), FSID: in.Cluster.FSID, MonHost: in.MonHost,
		OSD: s.ID, OldUUID: saved.UUID, Attempt: s.Saved.Attempt.Number, Device: s.Saved.Attempt.Device, Serial: s.Saved.Attempt.Serial,
		Mode: saved.Record.Mode, Encrypted: saved.Record.Encrypted, DB: plan.LV(saved.Record.DB), WAL: plan.LV(saved.Record.WAL),
		DeviceClass: saved.Before.Class, AllowLoop: in.AllowLoop,
		DBDevice: saved.Attempt.MetadataDevice, DBSerial: saved.Attempt.MetadataSerial, Volumes: in.Volumes,
		MinSize: saved.Attempt.Size, // A disk without a serial number may have been swapped since its size was checked.
	}
	adjustForSet(&req, *saved)

	// On the OSD's own disk, the node has to remove the old OSD first. On a node's disk, an encrypted OSD is always created
	// with LVM.
	if s.SameDisk {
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

	for _, p := range in.Pending {
		if p.OSD != s.ID {
			req.Pending = append(req.Pending, p)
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
		// The data disk stays. Only a volume verified to belong to the destroyed OSD is removed
		// from it.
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
	if saved.Set != nil && saved.Set.Kind == plan.OnMetadata {
		return nil
	}

	record := saved.Record
	groups := map[string]bool{}
	for _, p := range []*wire.Part{record.DB, record.WAL} {
		if v := plan.LV(p); v != nil {
			groups[v.VG] = true
		}
	}

	var out []wire.Sibling
	for _, other := range others {
		sibling := wire.Sibling{OSD: other.ID, UUID: other.UUID}
		for _, p := range []*wire.Part{&other.Data, other.DB, other.WAL} {
			if v := plan.LV(p); v != nil && groups[v.VG] {
				sibling.LVs = append(sibling.LVs, *v)
			}
		}
		if other.ID != record.ID && len(sibling.LVs) > 0 {
			out = append(out, sibling)
		}
	}
	return out
}

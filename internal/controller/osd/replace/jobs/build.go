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
	// DiskNamed is true if the user has named the new disk.
	DiskNamed bool
}

// Close builds the Job that closes the OSD's dm-crypt mappings. Before data is given up, it also
// verifies that the device is lost.
func Close(cl *cephv1.CephCluster, in Inputs, s plan.State) (*batchv1.Job, error) {
	req := wire.Close{OSD: s.ID, UUID: s.Saved.UUID, LVs: s.Saved.LVs()}
	if s.NeedsLostDevice() {
		req.Lost = new(s.Saved.Pending(""))
	}
	job, err := in.build(cl, s, spec.NodeJob{Name: spec.CloseName(s.ID), App: spec.CloseApp, Command: "close", Request: req, Retries: 1, Deadline: closeDeadline})
	if err != nil {
		return nil, err
	}
	if req.Lost != nil {
		job.Annotations[names.DeviceLostAnnotation] = "true"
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
	return in.build(cl, s, spec.NodeJob{
		Name:     spec.MakeName(s.ID),
		App:      spec.MakeApp,
		Command:  "replace",
		Request:  in.replaceRequest(s),
		Deadline: makeDeadline,
		Writes:   true,
		Reports:  true,
	})
}

func (in Inputs) build(cl *cephv1.CephCluster, s plan.State, n spec.NodeJob) (*batchv1.Job, error) {
	n.Host = s.Saved.Host
	n.UUID = s.Saved.UUID
	n.User = spec.PrepareUser(&cl.Spec)
	job, err := spec.NodeJobOf(in.Cluster, n)
	if err != nil {
		return nil, fmt.Errorf("building the Job %s: %w", n.Name, err)
	}
	job.Annotations[names.DeploymentGenerationAnnotation] = strconv.FormatInt(in.Generation, 10)
	job.Annotations[names.RequestedAtAnnotation] = in.Now.UTC().Format(time.RFC3339)
	return podspec.WritesDisks(job), nil
}

// replaceRequest builds the node request from the old OSD's record, not from the current spec.
func (in Inputs) replaceRequest(s plan.State) wire.Replace {
	saved := s.Saved
	r := wire.Replace{
		Namespace: in.Cluster.Namespace, Node: saved.Node, ConfigMap: spec.StatusMap(saved.Node), FSID: in.Cluster.FSID, MonHost: in.MonHost,
		OSD: s.ID, OldUUID: saved.UUID, Attempt: s.Saved.Attempt.Number, Device: s.Saved.Attempt.Device, Serial: s.Saved.Attempt.Serial,
		Mode: saved.Record.Mode, Encrypted: saved.Record.Encrypted, DB: plan.LV(saved.Record.DB), WAL: plan.LV(saved.Record.WAL),
		DeviceClass: saved.Before.Class, AllowLoop: in.AllowLoop,
		DBDevice: saved.Attempt.MetadataDevice, DBSerial: saved.Attempt.MetadataSerial,
	}
	if !in.DiskNamed {
		r.MinSize = saved.MinDataSize()
	}
	adjustForSet(&r, *saved, s)
	if saved.Operation == spec.Migrate {
		r.MinSize = 0
		r.Data = plan.LV(&saved.Record.Data)
		r.EraseOld = saved.Record.Mode == "raw"
		if saved.Encrypt {
			r.Mode = "lvm"
			r.Encrypted = true
		}
	}
	if in.Report != nil {
		r.Labels = reports.PreservedLabels(in.Report.Labels)
	}
	for _, p := range in.Pending {
		if p.OSD != s.ID {
			r.Pending = append(r.Pending, p)
		}
	}
	r.Siblings = volumeGroupSiblings(*saved, in.Others)
	return r
}

// adjustForSet adjusts the request for a device shared by several OSDs.
func adjustForSet(r *wire.Replace, saved plan.SavedState, s plan.State) {
	if saved.Set == nil {
		return
	}
	switch saved.Set.Kind {
	case plan.OnMetadata:
		// The data disk stays. Only a volume verified to belong to the destroyed OSD is removed
		// from it.
		r.DBDevice = saved.Attempt.Device
		r.DBSerial = saved.Attempt.Serial
		r.Device = saved.DataDevice()
		r.Serial = saved.Record.Data.Serial
		r.MinSize = 0
		r.Data = plan.LV(&saved.Record.Data)
	default:
		r.Set = saved.Attempt.Set
		if r.MinSize > 0 {
			r.MinSize = s.MinSize
		}
	}
}

// volumeGroupSiblings returns the OSDs whose volumes share a volume group with the database or WAL and must
// be preserved.
func volumeGroupSiblings(saved plan.SavedState, others []wire.OSD) []wire.Sibling {
	rec := saved.Record
	groups := map[string]bool{}
	if saved.Set != nil && saved.Set.Kind == plan.OnMetadata {
		return nil
	}
	for _, p := range []*wire.Part{rec.DB, rec.WAL} {
		if v := plan.LV(p); v != nil {
			groups[v.VG] = true
		}
	}
	var out []wire.Sibling
	for _, o := range others {
		sib := wire.Sibling{OSD: o.ID, UUID: o.UUID}
		for _, p := range []*wire.Part{&o.Data, o.DB, o.WAL} {
			if v := plan.LV(p); v != nil && groups[v.VG] {
				sib.LVs = append(sib.LVs, *v)
			}
		}
		if o.ID != rec.ID && len(sib.LVs) > 0 {
			out = append(out, sib)
		}
	}
	return out
}

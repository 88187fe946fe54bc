package jobs

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// The claimed disk becomes the metadata device, and the OSD keeps its data disk.
func TestRequestForAMetadataDevice(t *testing.T) {
	set := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 4, UUID: "v4"}}}
	saved := &plan.SavedState{
		UUID:    "v4",
		Node:    "n1",
		Host:    "n1",
		Set:     set,
		Attempt: &plan.Attempt{Number: 1, Device: "/dev/nvme2n1", Serial: "Y"},
		Record: wire.OSD{
			ID:   4,
			UUID: "v4",
			Mode: "lvm",
			Data: wire.Part{Path: "/dev/sde", Serial: "HDD4", VG: "data", LV: "block", LVUUID: "lv"},
			DB:   &wire.Part{VG: "vg-OLD", LV: "db4", LVUUID: "db-v4"},
		},
	}

	req := Inputs{}.replaceRequest(plan.State{ID: 4, Saved: saved})
	if req.DB == nil ||
		req.DB.VG != "vg-OLD" ||
		req.DB.Name != "db4" ||
		req.DBDevice != "/dev/nvme2n1" ||
		req.DBSerial != "Y" ||
		req.Device != "/dev/sde" ||
		req.Serial != "HDD4" {
		t.Errorf("the request is %+v with the database %+v, want vg-OLD/db4 on /dev/nvme2n1 (Y), and the data on /dev/sde (HDD4)", req, req.DB)
	}
}

// An OSD that had a separate database is never recreated without one.
func TestNoOSDIsMadeWithoutItsDatabase(t *testing.T) {
	saved := &plan.SavedState{
		UUID:    "u5",
		Node:    "n1",
		Host:    "n1",
		Attempt: &plan.Attempt{Number: 1, Device: "/dev/sdb"},
		Record: wire.OSD{
			ID:   5,
			UUID: "u5",
			Mode: "lvm",
			Data: wire.Part{VG: "data", LV: "block", LVUUID: "lv"},
			DB:   &wire.Part{Path: "/dev/nvme0n1p3"},
		},
	}

	if job, err := Prepare(&cephv1.CephCluster{}, Inputs{}, plan.State{ID: 5, Saved: saved}); err == nil {
		t.Errorf("Prepare = %+v, want an error", job)
	}
}

// The zap Job checks volume ownership in the OSD map, so it gets the FSID, mon endpoints and a
// key.
func TestAZapAsksCeph(t *testing.T) {
	saved := &plan.SavedState{UUID: "u5", Node: "n1", Host: "n1", Record: wire.OSD{
		ID:   5,
		UUID: "u5",
		Mode: "lvm",
		Data: wire.Part{VG: "data", LV: "block", LVUUID: "lv"},
		DB:   &wire.Part{VG: "fast", LV: "db5", LVUUID: "L5"},
	}}
	inputs := Inputs{MonHost: "[v2:10.0.0.1:3300]"}
	inputs.Cluster.FSID = "f"

	job, err := Zap(&cephv1.CephCluster{}, inputs, plan.State{ID: 5, Saved: saved})
	if err != nil {
		t.Fatal(err)
	}

	pod := job.Spec.Template.Spec
	var req wire.Zap
	for _, variable := range pod.Containers[0].Env {
		if variable.Name == wire.Env {
			if err := wire.Decode(variable.Value, &req); err != nil {
				t.Fatal(err)
			}
		}
	}

	if req.FSID != "f" || req.MonHost != inputs.MonHost || req.UUID != "u5" || len(req.LVs) != 1 || req.LVs[0].UUID != "L5" {
		t.Errorf("the request is %+v, want the FSID, the mons, the UUID u5 and only the volume L5", req)
	}
	if !slices.ContainsFunc(pod.Containers[0].VolumeMounts, func(mount corev1.VolumeMount) bool {
		return mount.MountPath == "/var/lib/ceph/bootstrap-osd" && mount.ReadOnly
	}) {
		t.Errorf("the mounts are %+v, want the bootstrap key, read-only", pod.Containers[0].VolumeMounts)
	}
}

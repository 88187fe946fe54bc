package observe

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// An OSD that has not come up on its new disk can be replaced again, keeping the state from before
// the first replacement.
func TestANewRequestWhileTheOSDStarts(t *testing.T) {
	firstReplacement := plan.SavedState{
		UUID:     "u4",
		Replaced: "v4",
		Node:     "n1",
		Record:   recordWithDB(4, "u4", "OLD"),
		Before:   plan.Before{In: true, Reweight: 0.8, CrushWeight: 2, Replicas: 1},
	}

	for _, c := range []struct {
		name         string
		annotations  map[string]string
		osd          cephosd.OSD
		wantRepeated bool
	}{
		{name: "no request", osd: cephosd.OSD{ID: 4, UUID: "v4", State: []string{"exists", "new"}}},
		{
			name:         "a request for its disk",
			annotations:  map[string]string{names.ReplaceAnnotation: "x"},
			osd:          cephosd.OSD{ID: 4, UUID: "v4", State: []string{"exists", "new"}},
			wantRepeated: true,
		},
		{
			name:         "a request for its metadata device",
			annotations:  map[string]string{names.ReplaceMetadataDeviceAnnotation: spec.AcceptLoss.Added(spec.MetadataConfirmation(4))},
			osd:          cephosd.OSD{ID: 4, UUID: "v4", In: true},
			wantRepeated: true,
		},
		{
			name:        "the OSD is up and in, so the first replacement completes first",
			annotations: map[string]string{names.ReplaceAnnotation: spec.Confirmation(4)},
			osd:         cephosd.OSD{ID: 4, UUID: "v4", Up: true, In: true},
		},
		{
			name:        "the id belongs to another OSD by now",
			annotations: map[string]string{names.ReplaceAnnotation: spec.Confirmation(4)},
			osd:         cephosd.OSD{ID: 4, UUID: "w4"},
		},
		{
			name:        "destroyed manually",
			annotations: map[string]string{names.ReplaceAnnotation: spec.Confirmation(4)},
			osd:         cephosd.OSD{ID: 4, UUID: "v4", State: []string{"destroyed"}},
		},
	} {
		deployment := &appsv1.Deployment{
			Name:        spec.Name(4),
			Annotations: map[string]string{names.ReplacedAnnotation: firstReplacement.Encode()}}
		maps.Copy(deployment.Annotations, c.annotations)

		s := facts{
			ID: 4, CephAnswered: true, Exists: true, Destroyed: c.osd.Destroyed(), Up: bool(c.osd.Up), In: bool(c.osd.In), UUID: c.osd.UUID,
		}
		s.readDeployment(deployment)
		s.detectRepeatedRequest(deployment)

		repeated := s.previous != nil && s.Saved == nil && s.Requested
		stateLost := !c.wantRepeated && s.Saved == nil
		if repeated != c.wantRepeated || stateLost {
			t.Errorf("%s: the state is %+v, want a new request in place of the saved state: %t", c.name, s.State, c.wantRepeated)
		}
		if c.wantRepeated && (s.previous.Before.Reweight != 0.8 || plan.Next(s.State).Kind == plan.None) {
			t.Errorf("%s: the next action is %+v after %+v, want a step, and the reweight 0.8 to be kept", c.name, plan.Next(s.State), s.previous.Before)
		}
	}
}

// A request refused for more than a day is no longer accepted automatically.
func TestAForgottenRequest(t *testing.T) {
	since := map[string]string{names.ReplaceRefusedSinceAnnotation: testTime.Format(time.RFC3339)}
	for _, c := range []struct {
		name        string
		annotations map[string]string
		after       time.Duration
		wantRefused bool
	}{
		{name: "never refused", after: 1000 * time.Hour},
		{name: "refused for an hour", annotations: since, after: time.Hour},
		{name: "refused for two days", annotations: since, after: 48 * time.Hour, wantRefused: true},
	} {
		if refusal := new(facts).refuseIfTooOld(c.annotations, testTime.Add(c.after)); (refusal != nil) != c.wantRefused {
			t.Errorf("%s: the refusal is %+v, want one: %t", c.name, refusal, c.wantRefused)
		}
	}
}

// Only one OSD of a device has the consent to one copy fewer. Its request is refused, waits for the others, and loses the consent
// after osdMaintenanceTimeout.
func TestPartialConsentEnds(t *testing.T) {
	refusedAt := map[string]string{names.ReplaceRefusedSinceAnnotation: testTime.Format(time.RFC3339)}
	partial := plan.State{ID: 5, CephAnswered: true, Requested: true, Consent: plan.PartialConsent, Refusal: &cephv1.Problem{Reason: "Any"}}

	// stored provides the text of the refusal that a partial consent gets.
	stored := facts{State: partial}
	stored.limitPartialConsent(&cephv1.CephCluster{}, nil, testTime)

	for _, c := range []struct {
		name, refusal string
		labeled       bool
		after         time.Duration
		want          plan.Kind
	}{
		{name: "new", want: plan.Refuse},
		{name: "added to a request that was refused long ago", refusal: "InsufficientCapacity: full", after: time.Hour, want: plan.Refuse},
		{name: "recent", refusal: plan.RefusalText(stored.Refusal), after: time.Minute, want: plan.Wait},
		{name: "expired", refusal: plan.RefusalText(stored.Refusal), after: time.Hour, want: plan.DropConsent},
		{name: "under do-not-reconcile", labeled: true, want: plan.DropConsent},
	} {
		s := facts{State: partial}
		s.RefusedText = c.refusal
		s.DoNotReconcile = c.labeled
		s.limitPartialConsent(&cephv1.CephCluster{}, refusedAt, testTime.Add(c.after))
		if got := plan.Next(s.State).Kind; got != c.want {
			t.Errorf("%s: the next step is %s, want %s", c.name, got, c.want)
		}
	}
}

// The record saved before the destroy has everything needed to recreate the OSD.
func TestTheRecord(t *testing.T) {
	record := reports.Record{Node: "n1", Host: "h1",
		ID:        5,
		UUID:      "u5",
		Mode:      "lvm",
		Encrypted: true,
		Data: wire.Part{
			Path:   "/dev/sdb",
			ByID:   "/dev/disk/by-id/x",
			ByPath: "/dev/disk/by-path/p",
			Serial: "S",
			WWN:    "0x5",
			Slot:   "3",
			Size:   1 << 40,
			VG:     "vg",
			LV:     "block",
			LVUUID: "lvu",
		},
		DB:  &wire.Part{VG: "fast", LV: "db", LVUUID: "dbu", Size: 1 << 30},
		WAL: &wire.Part{VG: "fast", LV: "wal", LVUUID: "walu", Size: 1 << 20}}

	model := capacity.Model{}
	model.Tree.Nodes = []cephosd.Node{
		{ID: -1, Name: "default", Type: "root", Children: []int{-2}},
		{ID: -2, Name: "h1", Type: "host", Children: []int{5}},
		{ID: 5, Name: "osd.5", Type: "osd", CrushWeight: 0.75, DeviceClass: "hdd"},
	}
	snapshot := &view.View{Now: time.Unix(1790000000, 0)}
	gathered := facts{ID: 5, In: true, Weight: 0.5, Replicas: 1}

	var got map[string]any
	if err := json.Unmarshal([]byte(gathered.newSavedState(snapshot, record, model).Encode()), &got); err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]any{
		"uuid":                 "u5",
		"node":                 "n1",
		"host":                 "h1",
		"record.encrypted":     true,
		"record.mode":          "lvm",
		"record.data.byID":     "/dev/disk/by-id/x",
		"record.data.byPath":   "/dev/disk/by-path/p",
		"record.data.serial":   "S",
		"record.data.wwn":      "0x5",
		"record.data.slot":     "3",
		"record.data.size":     float64(1 << 40),
		"record.db.vg":         "fast",
		"record.db.lv":         "db",
		"record.db.lvUUID":     "dbu",
		"record.db.size":       float64(1 << 30),
		"record.wal.vg":        "fast",
		"record.wal.lv":        "wal",
		"record.wal.lvUUID":    "walu",
		"record.wal.size":      float64(1 << 20),
		"before.in":            true,
		"before.reweight":      0.5,
		"before.crushWeight":   0.75,
		"before.class":         "hdd",
		"before.location.host": "h1",
		"before.location.root": "default",
		"before.replicas":      float64(1),
	} {
		var value any = got
		for key := range strings.SplitSeq(path, ".") {
			object, _ := value.(map[string]any)
			value = object[key]
		}
		if value != want {
			t.Errorf("%s is %v, want %v", path, value, want)
		}
	}
}

// The saved size is that of the disk, not of its volumes.
func TestTheSizeOfTheDiskToPull(t *testing.T) {
	set := &plan.Set{Kind: plan.OnMetadata, Members: []plan.Member{{ID: 5, UUID: "u5"}}}
	saved := plan.SavedState{UUID: "u5", Node: "n1", Record: recordWithDB(5, "u5", "OLD"), Set: set}
	snapshot := &view.View{}
	snapshot.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"devices": `[
		{"path":"/dev/nvme0n1p1","type":"part","size":1,"serial":"OLD"},
		{"path":"/dev/nvme0n1","type":"disk","size":4096,"serial":"OLD"},
		{"path":"/dev/sdf","type":"disk","size":9,"serial":"HDD5"}]`}}}

	saved.DiskSize = diskSize(snapshot, saved)
	if saved.DiskSize != 4096 || saved.OldDisk().Size != 4096 {
		t.Errorf("diskSize = %d and the old disk is %+v, want the size 4096", saved.DiskSize, saved.OldDisk())
	}

	saved.Set = nil
	if got := diskSize(snapshot, saved); got != 9 {
		t.Errorf("diskSize of the data disk = %d, want 9", got)
	}

	saved.Record.Data.Serial = "ELSE"
	if got := diskSize(snapshot, saved); got != 0 {
		t.Errorf("diskSize of a disk that is not reported = %d, want 0", got)
	}
}

// The dead disk has no serial number and was sdb, which is another disk now. Its size is taken only from a disk in its own slot
// that has no serial number either.
func TestTheSizeOfADeadDiskWhoseNameHasPassedOn(t *testing.T) {
	snapshot := &view.View{}
	snapshot.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{"devices": `[
		{"path":"/dev/sdb","type":"disk","size":200,"slot":"other"},
		{"path":"/dev/sdc","type":"disk","size":100,"slot":"own"},
		{"path":"/dev/sdd","type":"disk","size":300,"slot":"refilled","serial":"NEW"}]`}}}

	for slot, want := range map[string]uint64{"own": 100, "empty": 0, "refilled": 0, "": 0} {
		saved := plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{Data: wire.Part{Disk: "sdb", Slot: slot}}}
		if got := diskSize(snapshot, saved); got != want {
			t.Errorf("diskSize in slot %q = %d, want %d", slot, got, want)
		}
	}
}

// A disk without a serial number was swapped for a larger one before the request. The old disk keeps its recorded size.
func TestTheNewDiskInTheSlotDoesNotGiveTheOldOneItsSize(t *testing.T) {
	snapshot := &view.View{}
	snapshot.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{
		"devices": `[{"path":"/dev/vdd","type":"disk","size":200,"slot":"own"}]`,
	}}}
	saved := plan.SavedState{UUID: "u5", Node: "n1", Record: wire.OSD{Data: wire.Part{Disk: "vdb", Slot: "own", Size: 100}}}

	saved.DiskSize = diskSize(snapshot, saved)
	if got := saved.OldDisk().Size; got != 100 {
		t.Errorf("the old disk has the size %d, want the recorded 100", got)
	}
}

// Neither disk has a serial number or a slot. The scan has found the OSD, which proves the kernel name of its data disk only.
func TestAScanOfTheDataDoesNotConfirmTheNameOfTheMetadataDevice(t *testing.T) {
	record := wire.OSD{ID: 5, UUID: "u5", Data: wire.Part{Path: "/dev/xvdc", Disk: "xvdc"}, DB: &wire.Part{Path: "/dev/db/5", Disk: "xvdb"}}
	snapshot := &view.View{}
	snapshot.OSDs = inventory.Rows{}
	snapshot.OSDs.AddDisks(reports.Record{OSD: record, Node: "n1"})
	snapshot.Reports = map[string]*corev1.ConfigMap{spec.StatusMap("n1"): {Data: map[string]string{
		"devices": `[{"path":"/dev/xvdb","type":"disk","size":200},{"path":"/dev/xvdc","type":"disk","size":100}]`,
	}}}
	saved := plan.SavedState{UUID: "u5", Node: "n1", Record: record}

	if got := diskSize(snapshot, saved); got != 100 {
		t.Errorf("the data disk has the size %d, want 100", got)
	}

	saved.Set = &plan.Set{Kind: plan.OnMetadata}
	if got := diskSize(snapshot, saved); got != 0 {
		t.Errorf("the metadata device has the size %d, want it to be unknown", got)
	}
}

package config

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// Mutes must converge in one reconcile against the in-memory Ceph.
func TestHealthMutesFollowSpec(t *testing.T) {
	fake := cephtest.New(t)
	fake.BootMon("a", cephtest.MonAddrs("192.0.2.1", false))
	fake.SetHealth("BLUEFS_SPILLOVER", "HEALTH_WARN", "1 OSD(s) experiencing BlueFS spillover")
	statusClient := cephstatus.New(fake)
	if err := cephstatus.MuteCode("BY_HAND").Do(t.Context(), fake); err != nil {
		t.Fatal(err)
	}
	cl := &cephv1.CephCluster{}

	// expectChanges reconciles twice with the given policies, and compares all changes with want.
	expectChanges := func(policies map[string]cephv1.HealthWarningMuteSpec, want ...string) {
		t.Helper()
		cl.Spec.HealthCheck.MuteHealthWarning = policies
		var got []string
		for range 2 {
			have, err := readMutes(t.Context(), cl, fake)
			if err != nil {
				t.Fatal(err)
			}
			for _, action := range planMutes(policies, have) {
				change, ok := action.(ceph.Change)
				if !ok {
					t.Fatalf("action is a %T, want a ceph.Change", action)
				}
				got = append(got, change.String())
				if err := change.Do(t.Context(), fake); err != nil {
					t.Fatal(err)
				}
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}

	mute, unmute := cephv1.HealthWarningMuteSpec{Policy: cephv1.HealthWarningMute}, cephv1.HealthWarningMuteSpec{Policy: cephv1.HealthWarningUnmute}
	expectChanges(nil)
	expectChanges(map[string]cephv1.HealthWarningMuteSpec{"BLUEFS_SPILLOVER": mute, "OSD_NEARFULL": mute, "PG_NOT_SCRUBBED": unmute}, "muting BLUEFS_SPILLOVER", "muting OSD_NEARFULL")
	expectChanges(map[string]cephv1.HealthWarningMuteSpec{"BLUEFS_SPILLOVER": unmute, "OSD_NEARFULL": mute}, "unmuting BLUEFS_SPILLOVER")
	expectChanges(nil)

	// Codes that the spec does not list keep their mutes.
	health, err := statusClient.Health(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]cephstatus.Mute{{Code: "BY_HAND", Sticky: true}, {Code: "OSD_NEARFULL", Sticky: true}}, health.Mutes); diff != "" {
		t.Error(diff)
	}
}

func TestMuteBecomesSticky(t *testing.T) {
	want := map[string]cephv1.HealthWarningMuteSpec{"OSD_DOWN": {Policy: cephv1.HealthWarningMute}}
	if got := planMutes(want, []cephstatus.Mute{{Code: "OSD_DOWN"}}); len(got) != 1 {
		t.Errorf("changes = %v, want one: a mute that is not sticky ends when the next OSD goes down", got)
	}
	if got := planMutes(want, []cephstatus.Mute{{Code: "OSD_DOWN", Sticky: true}}); len(got) != 0 {
		t.Errorf("changes = %v, want none for a sticky mute", got)
	}
}

package health

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

func named(kind Kind, names ...string) Subject {
	s := Subject{Kind: kind, Names: map[string]bool{}}
	for _, name := range names {
		s.Names[name] = true
	}
	return s
}

var subjects = map[string]Subject{
	"mon.a":  named(Mon, "mon.a"),
	"mgr.a":  {Kind: Mgr, Names: map[string]bool{"mgr.a": true}, Prefix: "module "},
	"osd.1":  named(OSD, "osd.1", "host n1", "class 'hdd'"),
	"osd.10": named(OSD, "osd.10", "host n2", "class 'ssd'"),
	"mds":    named(MDS, "mds.myfs-a"),
	"vms":    named(Pool, "pool vms", "pg 2", "osd.1"),
	"fast":   named(Pool, "pool fast", "pg 12", "osd.10"),
	"myfs":   named(Filesystem, "fs myfs", "mds.myfs-a", "module volumes"),
	"rgw":    named(Client, "client.rgw.s3.a"),
}

func raise(t *testing.T, code, severity string, muted bool, lines []string) []Check {
	var details []map[string]string
	for _, line := range lines[1:] {
		details = append(details, map[string]string{"message": line})
	}
	raw, err := json.Marshal(map[string]any{"severity": severity, "muted": muted, "summary": map[string]string{"message": lines[0]}, "detail": details})
	if err != nil {
		t.Fatal(err)
	}
	var c status.Check
	if err := json.Unmarshal(raw, &c); err != nil {
		t.Fatal(err)
	}
	return Checks(status.Health{Checks: map[string]status.Check{code: c}})
}

// The text is the summary and the details, separated by "|". In want, "!" marks a problem.
func TestAbout(t *testing.T) {
	const warn, fail = status.HealthWarn, status.HealthErr
	for _, c := range []struct {
		code, severity string
		muted          bool
		text, want     string
	}{
		{"MON_DISK_CRIT", fail, false, "mon a is very low on available space|mon.a has 1% avail", "mon.a!"},
		{"MON_DISK_LOW", warn, false, "mon b is low on available space|mon.b has 20% avail", ""},
		{"MON_DISK_CRIT", fail, true, "mon a is very low on available space|mon.a has 1% avail", ""},
		{"MGR_DOWN", warn, false, "no active mgr", "mgr.a!"},
		{"MGR_MODULE_ERROR", fail, false, "Module 'dashboard' has failed: x|Module 'dashboard' has failed: x", "mgr.a!"},
		{"MGR_MODULE_ERROR", fail, false, "Module 'volumes' has failed: x|Module 'volumes' has failed: x", "mgr.a! myfs!"},
		{"OSD_NEARFULL", warn, false, "1 nearfull osd(s)|osd.10 is near full", "fast osd.10"},
		{"OSD_FULL", fail, true, "1 full osd(s)|osd.1 is full", "osd.1! vms!"},
		{"OSD_HOST_DOWN", warn, false, "1 host (1 osds) down|host n4 (root=default) (1 osds) is down", ""},
		{"OSD_FLAGS", warn, false, "2 OSDs or CRUSH nodes have flags set|osd.7 has flags noout|host n1 has flags noout", "osd.1"},
		{"OSD_FLAGS", warn, false, "1 OSDs or CRUSH nodes have flags set|device class 'ssd' has flags noout", "osd.10"},
		{"OSDMAP_FLAGS", warn, false, "noout flag(s) set", "fast osd.1 osd.10 vms"},
		{"OSDMAP_FLAGS", warn, false, "pauserd,pausewr flag(s) set", "fast! osd.1! osd.10! vms!"},
		{"SLOW_OPS", warn, false, "2 slow ops, oldest one blocked for 40 sec, daemons [osd.1,mon.a] have slow ops.", "mon.a osd.1 vms"},
		{"SLOW_OPS", warn, false, "20 slow ops, oldest one blocked for 40 sec, daemons [osd.2,osd.3]... have slow ops.", "fast mon.a osd.1 osd.10 vms"},
		{"OSD_SLOW_PING_TIME_BACK", warn, false, "Slow|Slow OSD heartbeats on back from osd.2 [] to osd.3 []|Truncated long network list.", "fast osd.1 osd.10 vms"},
		{"PG_DAMAGED", fail, false, "Possible data damage: 1 pg inconsistent|pg 2.1f is active+clean+inconsistent, acting [1,2]", "vms!"},
		{"PG_AVAILABILITY", warn, false, "Reduced data availability" + strings.Repeat("|pg 2.1 is down", 50), "fast vms!"},
		{"POOL_FULL", warn, false, "1 pool(s) full|pool 'fast' is full (running out of quota)", "fast!"},
		{"POOL_TOO_FEW_PGS", warn, false, "1 pools have too few placement groups|Pool vms has 8 placement groups, should have 32", "vms"},
		{"FS_DEGRADED", warn, false, "1 filesystem is degraded|fs myfs is degraded", "myfs!"},
		{"MDS_ALL_DOWN", fail, false, "1 filesystem is offline|fs other is offline because no MDS is active for it.", ""},
		{"MDS_HEALTH_READ_ONLY", warn, false, "1 MDSs are read only|mds.myfs-a(mds.0): MDS in read-only mode", "mds! myfs!"},
		{"MDS_CLIENT_RECALL_MANY", warn, false, "many clients fail to respond", "mds myfs"},
		{"RECENT_CRASH", warn, false, "1 daemons have recently crashed|client.rgw.s3.a crashed on host n1 at 2026-01-01", "rgw"},
		{"AUTH_INSECURE_SERVICE_KEY_TYPE", fail, false, "1 auth service entities with insecure key types|entity osd.1 using insecure key type", ""},
		{"NEW_IN_CEPH_99", fail, false, "something|osd.1 has it", "osd.1! vms!"},
		{"NEW_IN_CEPH_99", fail, false, "something", "fast mds mgr.a mon.a myfs osd.1 osd.10 rgw vms"},
	} {
		checks := raise(t, c.code, c.severity, c.muted, strings.Split(c.text, "|"))
		var got []string
		for _, name := range slices.Sorted(maps.Keys(subjects)) {
			for _, found := range About(checks, subjects[name]) {
				got = append(got, name+map[bool]string{true: "!"}[found.Problem])
			}
		}
		if len(checks) != 1 || strings.Join(got, " ") != c.want {
			t.Errorf("%s %.80q concerns %q, want %q", c.code, c.text, got, c.want)
		}
	}
}

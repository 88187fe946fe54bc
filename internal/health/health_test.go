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

// subjects is a small cluster. The pool vms has ID 2 and is on osd.1, and the pool fast has ID 12 and is on osd.10.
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

// raise interprets one health check. lines has its summary, followed by its details.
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

// Each case raises one check. Its text is the summary and the details, separated by "|". want lists the subjects that
// the check concerns, with "!" after those for which it is a problem and not just a warning.
func TestAbout(t *testing.T) {
	const warn, fail = status.HealthWarn, status.HealthErr
	for _, c := range []struct {
		code, severity string
		muted          bool
		text, want     string
	}{
		{
			code: "MON_DISK_CRIT", severity: fail, want: "mon.a!",
			text: "mon a is very low on available space|mon.a has 1% avail",
		},
		{
			code: "MON_DISK_LOW", severity: warn, want: "",
			text: "mon b is low on available space|mon.b has 20% avail",
		},
		{
			code: "MON_DISK_CRIT", severity: fail, muted: true, want: "",
			text: "mon a is very low on available space|mon.a has 1% avail",
		},
		{
			code: "MGR_DOWN", severity: warn, want: "mgr.a!",
			text: "no active mgr",
		},
		{
			code: "MGR_MODULE_ERROR", severity: fail, want: "mgr.a!",
			text: "Module 'dashboard' has failed: x|Module 'dashboard' has failed: x",
		},
		{
			code: "MGR_MODULE_ERROR", severity: fail, want: "mgr.a! myfs!",
			text: "Module 'volumes' has failed: x|Module 'volumes' has failed: x",
		},
		{
			code: "OSD_NEARFULL", severity: warn, want: "fast osd.10",
			text: "1 nearfull osd(s)|osd.10 is near full",
		},
		{
			code: "OSD_FULL", severity: fail, muted: true, want: "osd.1! vms!",
			text: "1 full osd(s)|osd.1 is full",
		},
		{
			code: "OSD_HOST_DOWN", severity: warn, want: "",
			text: "1 host (1 osds) down|host n4 (root=default) (1 osds) is down",
		},
		{
			code: "OSD_FLAGS", severity: warn, want: "osd.1",
			text: "2 OSDs or CRUSH nodes have flags set|osd.7 has flags noout|host n1 has flags noout",
		},
		{
			code: "OSD_FLAGS", severity: warn, want: "osd.10",
			text: "1 OSDs or CRUSH nodes have flags set|device class 'ssd' has flags noout",
		},
		{
			code: "OSDMAP_FLAGS", severity: warn, want: "fast osd.1 osd.10 vms",
			text: "noout flag(s) set",
		},
		{
			code: "OSDMAP_FLAGS", severity: warn, want: "fast! osd.1! osd.10! vms!",
			text: "pauserd,pausewr flag(s) set",
		},
		{
			code: "SLOW_OPS", severity: warn, want: "mon.a osd.1 vms",
			text: "2 slow ops, oldest one blocked for 40 sec, daemons [osd.1,mon.a] have slow ops.",
		},
		{
			code: "SLOW_OPS", severity: warn, want: "fast mon.a osd.1 osd.10 vms",
			text: "20 slow ops, oldest one blocked for 40 sec, daemons [osd.2,osd.3]... have slow ops.",
		},
		{
			code: "OSD_SLOW_PING_TIME_BACK", severity: warn, want: "fast osd.1 osd.10 vms",
			text: "Slow|Slow OSD heartbeats on back from osd.2 [] to osd.3 []|Truncated long network list.",
		},
		{
			code: "PG_DAMAGED", severity: fail, want: "vms!",
			text: "Possible data damage: 1 pg inconsistent|pg 2.1f is active+clean+inconsistent, acting [1,2]",
		},
		{
			code: "PG_AVAILABILITY", severity: warn, want: "fast vms!",
			text: "Reduced data availability" + strings.Repeat("|pg 2.1 is down", 50),
		},
		{
			code: "POOL_FULL", severity: warn, want: "fast!",
			text: "1 pool(s) full|pool 'fast' is full (running out of quota)",
		},
		{
			code: "POOL_TOO_FEW_PGS", severity: warn, want: "vms",
			text: "1 pools have too few placement groups|Pool vms has 8 placement groups, should have 32",
		},
		{
			code: "FS_DEGRADED", severity: warn, want: "myfs!",
			text: "1 filesystem is degraded|fs myfs is degraded",
		},
		{
			code: "MDS_ALL_DOWN", severity: fail, want: "",
			text: "1 filesystem is offline|fs other is offline because no MDS is active for it.",
		},
		{
			code: "MDS_HEALTH_READ_ONLY", severity: warn, want: "mds! myfs!",
			text: "1 MDSs are read only|mds.myfs-a(mds.0): MDS in read-only mode",
		},
		{
			code: "MDS_CLIENT_RECALL_MANY", severity: warn, want: "mds myfs",
			text: "many clients fail to respond",
		},
		{
			code: "RECENT_CRASH", severity: warn, want: "rgw",
			text: "1 daemons have recently crashed|client.rgw.s3.a crashed on host n1 at 2026-01-01",
		},
		{
			code: "AUTH_INSECURE_SERVICE_KEY_TYPE", severity: fail, want: "",
			text: "1 auth service entities with insecure key types|entity osd.1 using insecure key type",
		},
		{
			code: "NEW_IN_CEPH_99", severity: fail, want: "osd.1! vms!",
			text: "something|osd.1 has it",
		},
		{
			code: "NEW_IN_CEPH_99", severity: fail, want: "fast mds mgr.a mon.a myfs osd.1 osd.10 rgw vms",
			text: "something",
		},
	} {
		checks := raise(t, c.code, c.severity, c.muted, strings.Split(c.text, "|"))
		var got []string
		for _, name := range slices.Sorted(maps.Keys(subjects)) {
			for _, found := range About(checks, subjects[name]) {
				if found.Problem {
					got = append(got, name+"!")
				} else {
					got = append(got, name)
				}
			}
		}
		if len(checks) != 1 || strings.Join(got, " ") != c.want {
			t.Errorf("%s %.80q concerns %q, want %q", c.code, c.text, got, c.want)
		}
	}
}

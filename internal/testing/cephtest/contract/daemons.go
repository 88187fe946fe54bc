package contract

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func (s *suite) status(t *testing.T) {
	x := s.read(t, ceph.ToMon, ceph.Cmd("status"))
	x.has("fsid", "health.status", "health.checks", "health.mutes", "election_epoch", "quorum.0", "quorum_names.0", "quorum_age",
		"monmap.epoch", "monmap.min_mon_release_name", "monmap.num_mons", "osdmap.epoch", "osdmap.num_osds", "osdmap.num_up_osds",
		"osdmap.num_in_osds", "osdmap.num_remapped_pgs", "pgmap.pgs_by_state", "pgmap.num_pgs", "pgmap.num_pools",
		"pgmap.num_objects", "pgmap.data_bytes", "pgmap.bytes_used", "pgmap.bytes_avail", "pgmap.bytes_total", "fsmap.epoch",
		"fsmap.up:standby", "mgrmap.available", "mgrmap.num_standbys", "mgrmap.modules", "mgrmap.services", "servicemap.services",
		"progress_events")
	fsid := s.read(t, ceph.ToMon, ceph.Cmd("fsid"))
	fsid.is("fsid", x.at("fsid"))
	s.read(t, ceph.ToMon, ceph.Cmd("health", "detail", "detail")).has("status", "checks", "mutes")
	s.read(t, ceph.ToMon, ceph.Cmd("log last", "num", 100, "level", "warn", "channel", "cluster"))
	v := s.read(t, ceph.ToMon, ceph.Cmd("versions"))
	v.has("mon", "mgr", "osd", "overall")
	d := s.read(t, ceph.ToMon, ceph.Cmd("df", "detail", "detail"))
	d.has("stats.total_bytes", "stats.total_avail_bytes", "stats.total_used_bytes", "stats.total_used_raw_bytes",
		"stats.total_used_raw_ratio", "stats_by_class", "pools.0.name", "pools.0.id", "pools.0.stats.stored", "pools.0.stats.objects",
		"pools.0.stats.bytes_used", "pools.0.stats.percent_used", "pools.0.stats.max_avail")

	s.monOK(t, ceph.Cmd("osd set", "key", "noscrub"))
	s.eventually(t, "OSDMAP_FLAGS is raised", func() bool {
		_, ok := lookup(s.read(t, ceph.ToMon, ceph.Cmd("health", "detail", "detail")).v, "checks.OSDMAP_FLAGS.detail")
		return ok
	})
	h := s.read(t, ceph.ToMon, ceph.Cmd("status"))
	h.is("health.checks.OSDMAP_FLAGS.severity", "HEALTH_WARN")
	h.is("health.checks.OSDMAP_FLAGS.muted", false)
	h.is("health.checks.OSDMAP_FLAGS.summary.message", "noscrub flag(s) set")
	s.monOK(t, ceph.Cmd("health mute", "code", "OSDMAP_FLAGS"))
	h = s.read(t, ceph.ToMon, ceph.Cmd("status"))
	h.is("health.checks.OSDMAP_FLAGS.muted", true)
	h.is("health.mutes.0.code", "OSDMAP_FLAGS")
	h.is("health.mutes.0.sticky", false)
	s.apply(t, 0, status.UnmuteCode("OSDMAP_FLAGS"))
	// A check that is not raised can only be muted with sticky.
	s.refused(t, syscall.ENOENT, ceph.Cmd("health mute", "code", "BLUEFS_SPILLOVER"))
	s.apply(t, 0, status.MuteCode("BLUEFS_SPILLOVER"))
	h = s.read(t, ceph.ToMon, ceph.Cmd("health"))
	h.is("mutes.0.code", "BLUEFS_SPILLOVER")
	h.is("mutes.0.sticky", true)
	s.apply(t, 0, status.UnmuteCode("BLUEFS_SPILLOVER"))
	s.apply(t, 0, status.UnmuteCode("BLUEFS_SPILLOVER"))
	s.monOK(t, ceph.Cmd("osd unset", "key", "noscrub"))
	lastMonth := time.Now().AddDate(0, -1, 0) // too old for RECENT_CRASH
	succeeds(t, cephtest.PostCrash(t.Context(), s.c, "osd.77", lastMonth))
	succeeds(t, cephtest.PostCrash(t.Context(), s.c, "osd.78", lastMonth))
	succeeds(t, status.New(s.c).ArchiveCrashes(t.Context(), "osd.77"))
	s.read(t, ceph.ToMgr, ceph.Cmd("crash ls-new")).is("0.entity_name", "osd.78")
	succeeds(t, status.New(s.c).ArchiveCrashes(t.Context(), "osd.78"))
	s.read(t, ceph.ToMgr, ceph.Cmd("crash ls-new")).is("", []string{})
	if services, ok := s.read(t, ceph.ToMgr, ceph.Cmd("service dump")).at("services").(map[string]any); !ok || services["rgw"] != nil {
		t.Errorf("without a gateway the services are %v", services)
	}
}

func (s *suite) mon(t *testing.T) {
	q := s.read(t, ceph.ToMon, ceph.Cmd("quorum_status"))
	q.has("election_epoch", "quorum.0", "quorum_names.0", "quorum_leader_name", "quorum_age", "monmap.epoch", "monmap.fsid",
		"monmap.min_mon_release", "monmap.min_mon_release_name", "monmap.election_strategy", "monmap."+s.disallowedLeaders(),
		"monmap.stretch_mode", "monmap.tiebreaker_mon", "monmap.mons.0.rank", "monmap.mons.0.name",
		"monmap.mons.0.public_addrs.addrvec.0.type", "monmap.mons.0.public_addrs.addrvec.0.addr",
		"monmap.mons.0.public_addrs.addrvec.0.nonce", "monmap.mons.0.priority", "monmap.mons.0.weight", "monmap.mons.0.crush_location")
	d := s.read(t, ceph.ToMon, ceph.Cmd("mon dump"))
	d.has("epoch", "fsid", "mons.0.name", "quorum.0")
	m := s.read(t, ceph.ToMon, ceph.Cmd("mon metadata"))
	m.has("0.name", "0.hostname", "0.ceph_version", "0.ceph_version_short", "0.addrs")
	if names := q.strings("quorum_names"); len(names) == 1 {
		s.apply(t, syscall.EINVAL, mon.Remove(names[0]))
	}
	s.apply(t, 0, mon.Remove("contract-none"))
	s.refused(t, syscall.ENOENT, ceph.Cmd("mon set_location", "name", "contract-none", "args", []string{"datacenter=a"}))
	s.refused(t, syscall.EINVAL, ceph.Cmd("mon set election_strategy", "strategy", "contract-none"))
	s.apply(t, 0, mon.ElectByConnectivity())
	s.read(t, ceph.ToMon, ceph.Cmd("mon dump")).is("election_strategy", 3)
	s.monOK(t, ceph.Cmd("mon set election_strategy", "strategy", "classic"))
	s.read(t, ceph.ToMon, ceph.Cmd("mon dump")).is("election_strategy", 1)
}

func (s *suite) mgr(t *testing.T) {
	st := s.read(t, ceph.ToMon, ceph.Cmd("mgr stat"))
	st.has("epoch", "num_standby")
	st.is("available", true)
	d := s.read(t, ceph.ToMon, ceph.Cmd("mgr dump"))
	d.is("active_name", st.at("active_name"))
	d.has("epoch", "active_gid", "active_addrs.addrvec.0.addr", "available", "standbys", "modules", "services", "always_on_modules")
	l := s.read(t, ceph.ToMon, ceph.Cmd("mgr module ls"))
	l.has("always_on_modules.0", "enabled_modules", "disabled_modules.0.name", "disabled_modules.0.can_run", "disabled_modules.0.error_string")
	if !slices.Contains(l.strings("always_on_modules"), "balancer") {
		t.Error("the balancer is not always on")
	}
	s.apply(t, syscall.ENOENT, mgr.EnableModule("contract_none"))
	s.apply(t, 0, mgr.EnableModule("balancer"))
	s.apply(t, s.pick(syscall.EINVAL, syscall.EPERM), mgr.DisableModule("balancer"))
	s.apply(t, 0, mgr.DisableModule("contract_none"))
	s.read(t, ceph.ToMgr, ceph.Cmd("osd pool autoscale-status"))
}

func (s *suite) mgrFail(t *testing.T) {
	dump := func() mgr.Map {
		m, err := mgr.New(s.c).Dump(t.Context())
		succeeds(t, err)
		return m
	}
	before := dump()
	s.apply(t, 0, mgr.Fail("contract-none"))
	if dump().ActiveGID != before.ActiveGID {
		t.Error("failing an unknown mgr changed the active one")
	}
	s.apply(t, 0, mgr.Fail(before.Active))
	if dump().ActiveGID == before.ActiveGID {
		t.Error("the failed mgr is still active")
	}
	s.eventually(t, "a mgr is active, and the failed one is back", func() bool { m := dump(); return m.Available && m.Runs(before.Active) })
}

func (s *suite) dashboard(t *testing.T) {
	if s.reef && s.o.Real {
		t.Skip("the dashboard of Debian's Ceph 18 does not load")
	}
	const name = "contract"
	ctx, m, first, second := t.Context(), mgr.New(s.c), ceph.NewSecret("first"), ceph.NewSecret("second")
	show := func() error { _, err := m.DashboardUser(ctx, name); return err }
	prints(t, syscall.EOPNOTSUPP.Error())(ceph.Errno(show()), nil)
	s.apply(t, 0, mgr.EnableModule("dashboard"))
	s.eventually(t, "the dashboard answers", func() bool { return ceph.NotFound(show()) })
	s.apply(t, syscall.ENOENT, mgr.SetDashboardPassword(name, first))
	s.apply(t, 0, mgr.CreateDashboardUser(name, "administrator", first))
	hasPassword := func(password ceph.Secret) {
		t.Helper()
		u, err := m.DashboardUser(ctx, name)
		prints(t, "[administrator]")(u.Roles, err)
		succeeds(t, bcrypt.CompareHashAndPassword([]byte(u.Hash.Reveal()), []byte(password.Reveal())))
	}
	s.apply(t, 0, mgr.CreateDashboardUser(name, "administrator", second))
	hasPassword(first)
	s.apply(t, 0, mgr.SetDashboardPassword(name, second))
	hasPassword(second)
	prints(t, "false")(m.HasDashboardCertificate(ctx))
	s.apply(t, 0, mgr.CreateDashboardCertificate())
	prints(t, "true")(m.HasDashboardCertificate(ctx))

	// The operator replaces and removes the certificate through its config keys.
	for _, key := range []string{mgr.DashboardCertificateKey, mgr.DashboardPrivateKeyKey} {
		s.eventually(t, "config key "+key+" has a value", func() bool {
			value, err := config.New(s.c).GetKey(ctx, key)
			return err == nil && !value.IsZero()
		})
		s.apply(t, 0, config.RemoveKey(key))
	}
	prints(t, "false")(m.HasDashboardCertificate(ctx))
	s.apply(t, 0, mgr.CreateDashboardCertificate())
	prints(t, "true")(m.HasDashboardCertificate(ctx))
}

// tell covers the commands to single daemons.
func (s *suite) tell(t *testing.T) {
	ctx := t.Context()
	var sessions []mon.Session
	for _, name := range s.read(t, ceph.ToMon, ceph.Cmd("quorum_status")).strings("quorum_names") {
		list, err := mon.New(s.c).Sessions(ctx, name)
		succeeds(t, err)
		sessions = append(sessions, list...)
	}
	if !slices.ContainsFunc(sessions, func(x mon.Session) bool {
		return x.Entity == "client.admin" && x.Type == "client" && x.Addr.Type != "v1" && x.Addr.Addr != "" && x.Host != ""
	}) {
		t.Errorf("this client is not among the sessions %+v", sessions)
	}
	key, err := auth.New(s.c).GetKey(ctx, "osd.0")
	succeeds(t, err)
	s.apply(t, 0, auth.StoreKey("osd.0", key))
	s.apply(t, syscall.ENOENT, auth.StoreKey("osd.77", key))
}

func (s *suite) config(t *testing.T) {
	set := func(who, name, value string) ceph.Command {
		return config.Set(who, name, value, false).Command
	}
	s.refused(t, syscall.EINVAL, set("global", "contract_no_such_option", "1"))
	s.refused(t, syscall.EINVAL, set("global", "fsid", "1"))
	s.refused(t, syscall.EINVAL, set("contract", "debug_osd", "1"))
	s.refused(t, syscall.EINVAL, set("osd", "osd_memory_target", "939524095"))
	s.apply(t, 0, config.SetSecret("osd", "osd_memory_target", ceph.NewSecret("939524096")))
	s.monOK(t, set("osd/class:hdd", "osd max backfills", "2"))
	d := s.read(t, ceph.ToMon, ceph.Cmd("config dump"))
	m := d.must("", "name", "osd_memory_target")
	m.is("section", "osd")
	m.is("value", "939524096")
	m.is("mask", "")
	m.has("level", "can_update_at_runtime")
	b := d.must("", "name", "osd_max_backfills")
	b.is("section", "osd")
	b.is("mask", "class:hdd")
	s.apply(t, 0, config.Remove("osd", "osd_memory_target"))
	s.apply(t, 0, config.Remove("osd", "osd_memory_target"))
	s.apply(t, 0, config.Remove("osd/class:hdd", "osd_max_backfills"))
	d = s.read(t, ceph.ToMon, ceph.Cmd("config dump"))
	if _, ok := d.find("", "name", "osd_memory_target"); ok {
		t.Error("osd_memory_target is still set")
	}
	if _, ok := d.find("", "mask", "class:hdd"); ok {
		t.Error("osd_max_backfills is still set")
	}

	key := "contract/key"
	s.refused(t, syscall.ENOENT, ceph.Cmd("config-key exists", "key", key))
	s.refused(t, syscall.ENOENT, ceph.Cmd("config-key get", "key", key))
	s.apply(t, 0, config.SetKey(key, []byte("value\nof two lines")))
	s.monOK(t, ceph.Cmd("config-key exists", "key", key))
	value, err := config.New(s.c).GetKey(t.Context(), key)
	prints(t, "value\nof two lines")(value.Reveal(), err)
	if keys := s.read(t, ceph.ToMon, ceph.Cmd("config-key ls")).strings(""); !slices.Contains(keys, key) {
		t.Errorf("config-key ls does not list it: %v", keys)
	}
	for _, value := range []string{"text\n\tof two lines", "\x00\x01\xff", "caf\u00e9", "a\r\nb", ""} {
		s.apply(t, 0, config.SetKey(key, []byte(value)))
		all, err := config.New(s.c).ExportKeys(t.Context())
		prints(t, value)(string(all[key]), err)
	}
	s.apply(t, 0, config.SetKey(key, []byte{0, 1}))
	prints(t, "map[contract/key:<<< binary blob of length 2 >>>]")(config.RecentKeys(t.Context(), ceph.Recently(s.c), key))
	s.apply(t, syscall.EFBIG, config.SetKey(key, []byte(strings.Repeat("x", 65537))))
	s.apply(t, 0, config.RemoveKey(key))
	s.apply(t, 0, config.RemoveKey(key))
}

func (s *suite) auth(t *testing.T) {
	e := "client.contract"
	caps := []string{"mon", "allow r", "osd", "allow rw pool=x"}
	s.refused(t, syscall.ENOENT, ceph.Cmd("auth get", "entity", e))
	s.refused(t, syscall.ENOENT, ceph.Cmd("auth get-key", "entity", e))
	s.refused(t, syscall.ENOENT, ceph.Cmd("auth caps", "entity", e, "caps", caps))
	s.apply(t, s.pick(syscall.EINVAL, syscall.ENOENT), auth.Rotate(e, ""))
	s.apply(t, 0, auth.Remove(e))
	s.apply(t, syscall.EINVAL, auth.Create(e, auth.Caps{"mon": "nonsense caps"}, ""))
	s.refused(t, syscall.EINVAL, ceph.Cmd("auth get-or-create", "entity", e, "caps", []string{"mon"}))
	made := s.read(t, ceph.ToMon, ceph.Cmd("auth get-or-create", "entity", e, "caps", caps))
	made.is("0.entity", e)
	made.is("0.caps", map[string]string{"mon": "allow r", "osd": "allow rw pool=x"})
	key, _ := made.at("0.key").(string)
	if len(key) != since20(s, 40, 60) {
		t.Errorf("a new key has %d characters", len(key))
	}
	again := s.read(t, ceph.ToMon, ceph.Cmd("auth get-or-create", "entity", e, "caps", caps))
	again.is("0.key", key)
	s.apply(t, syscall.EINVAL, auth.Create(e, auth.Caps{"mon": "allow rw"}, ""))
	s.read(t, ceph.ToMon, ceph.Cmd("auth get-key", "entity", e)).is("key", key)
	s.apply(t, 0, auth.SetCaps(e, auth.Caps{"mon": "allow rw"}))
	s.apply(t, syscall.EINVAL, auth.SetCaps(e, auth.Caps{"mon": "nonsense caps"}))
	got := s.read(t, ceph.ToMon, ceph.Cmd("auth get", "entity", e))
	got.is("0.caps", map[string]string{"mon": "allow rw"})
	got.is("0.key", key)
	l := s.read(t, ceph.ToMon, ceph.Cmd("auth ls"))
	l.must("auth_dump", "entity", e).is("key", key)
	if _, ok := l.find("auth_dump", "entity", "client.bootstrap-osd"); !ok {
		t.Error("client.bootstrap-osd does not exist")
	}
	if !s.reef && s.read(t, ceph.ToMon, auth.Rotate(e, "").Command).at("0.key") == any(key) {
		t.Error("auth rotate kept the key")
	}

	newKey := s.keys()[0]
	s.apply(t, 0, auth.Import(ceph.NewSecret("["+e+"]\n\tkey = "+newKey+"\n\tcaps mon = \"allow r\"\n")))
	imported := s.read(t, ceph.ToMon, ceph.Cmd("auth get", "entity", e))
	imported.is("0.key", newKey)
	imported.is("0.caps", map[string]string{"mon": "allow r"})
	s.refused(t, syscall.EINVAL, ceph.Cmd("auth import"))
	s.apply(t, 0, auth.Remove(e))
}

// monRemove takes the last of three mons out of the map; its daemon ends.
func (s *suite) monRemove(t *testing.T) {
	all := s.read(t, ceph.ToMon, ceph.Cmd("quorum_status")).strings("quorum_names")
	if len(all) < 3 {
		t.Skip("needs three mons")
	}
	last := all[len(all)-1]
	for range 2 {
		s.apply(t, 0, mon.Remove(last))
	}
	d := s.read(t, ceph.ToMon, ceph.Cmd("mon dump"))
	if _, ok := d.find("mons", "name", last); ok {
		t.Errorf("mon.%s is still in the map", last)
	}
	d.is(s.disallowedLeaders(), d.at("tiebreaker_mon"))
	s.eventually(t, "the rest is in quorum", func() bool {
		return len(s.read(t, ceph.ToMon, ceph.Cmd("quorum_status")).strings("quorum_names")) == len(all)-1
	})
}

package contract

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// osds returns the ids of the cluster's OSDs that are up.
func (s *suite) osds(t *testing.T) []int {
	t.Helper()
	x := s.read(t, ceph.ToMon, ceph.Cmd("osd dump"))
	var ids []int
	list, _ := x.at("osds").([]any)
	for _, o := range list {
		id, _ := lookup(o, "osd")
		if up, _ := lookup(o, "up"); up == any(1.0) {
			ids = append(ids, int(id.(float64)))
		}
	}
	if len(ids) < 4 {
		t.Fatalf("the contract needs four OSDs that are up, not %v", ids)
	}
	return ids
}

// location returns the CRUSH buckets above an OSD, by type.
func (s *suite) location(t *testing.T, id int) map[string]string {
	t.Helper()
	tree, err := osd.New(s.c).Tree(t.Context())
	succeeds(t, err)
	return tree.Location(id)
}

func (s *suite) osd(t *testing.T) {
	ids := s.osds(t)
	d := s.read(t, ceph.ToMon, ceph.Cmd("osd dump"))
	d.has("epoch", "fsid", "flags_set", "full_ratio", "backfillfull_ratio", "nearfull_ratio", "max_osd", "require_osd_release",
		"require_min_compat_client", "pools", "crush_node_flags", "device_class_flags", "blocklist", "erasure_code_profiles",
		"stretch_mode.stretch_mode_enabled", "osds.0.uuid", "osds.0.in", "osds.0.weight", "osds.0.primary_affinity",
		"osds.0.public_addrs.addrvec.0.addr", "osds.0.cluster_addrs", "osds.0.up_from", "osds.0.state")
	d.is("osds.0.state", []string{"exists", "up"})
	tr := s.read(t, ceph.ToMon, ceph.Cmd("osd tree"))
	tr.has("stray")
	n := tr.must("nodes", "id", ids[0])
	n.has("crush_weight", "device_class", "depth", "pool_weights", "exists", "reweight", "primary_affinity")
	n.is("status", "up")
	n.is("type", "osd")
	root := tr.must("nodes", "name", "default")
	root.is("type", "root")
	root.is("id", -1)
	root.has("children.0")
	none := s.read(t, ceph.ToMon, ceph.Cmd("osd tree", "states", []string{"destroyed"}))
	none.is("nodes", []string{})
	none.is("stray", []string{})
	s.read(t, ceph.ToMon, ceph.Cmd("osd metadata")).has("0.id", "0.hostname", "0.ceph_version", "0.ceph_version_short", "0.devices",
		"0.device_ids", "0.osd_objectstore", "0.rotational", "0.bluestore_bdev_size", "0.bluefs_dedicated_db")
	s.read(t, ceph.ToMon, ceph.Cmd("osd metadata", "id", ids[0])).is("id", ids[0])
	s.refused(t, syscall.ENOENT, ceph.Cmd("osd metadata", "id", 77))
	df := s.read(t, ceph.ToMgr, ceph.Cmd("osd df", "output_method", "plain"))
	df.has("nodes.0.id", "nodes.0.kb", "nodes.0.kb_used", "nodes.0.kb_used_data", "nodes.0.kb_avail", "nodes.0.utilization",
		"nodes.0.pgs", "nodes.0.crush_weight", "nodes.0.reweight", "nodes.0.device_class", "nodes.0.status", "summary.total_kb",
		"summary.total_kb_used", "summary.total_kb_avail", "summary.average_utilization", "stray")

	for _, verb := range []string{"osd out", "osd in", "osd down"} {
		s.monOK(t, ceph.Cmd(verb, "ids", []string{"77"}))
		s.refused(t, syscall.EINVAL, ceph.Cmd(verb, "ids", []string{"contract"}))
	}
	s.apply(t, 0, osd.DestroyUnchecked(77))
	s.apply(t, 0, osd.Destroy(77))
	s.apply(t, 0, osd.Purge(77))
	s.apply(t, 0, osd.PurgeUnchecked(77))
	s.apply(t, syscall.EBUSY, osd.DestroyUnchecked(ids[0]))
	s.apply(t, syscall.ENOENT, osd.Reweight(77, 1))
	s.apply(t, syscall.ENOENT, osd.PrimaryAffinity(77, 1))
	s.refused(t, syscall.EBUSY, ceph.Cmd("osd purge-new", "id", ids[0], "yes_i_really_mean_it", true))
	s.monOK(t, ceph.Cmd("osd purge-new", "id", 77, "yes_i_really_mean_it", true))

	s.apply(t, 0, osd.PrimaryAffinity(ids[0], 0.5))
	s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).must("osds", "osd", ids[0]).is("primary_affinity", 0.5)
	s.apply(t, 0, osd.PrimaryAffinity(ids[0], 1))

	s.flags(t, ids)
	s.outAndIn(t, ids[0])
	s.ratios(t)
}

func (s *suite) flags(t *testing.T, ids []int) {
	s.apply(t, 0, osd.SetFlag("noout"), osd.SetFlag("noout"))
	if got := s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).strings("flags_set"); !slices.Contains(got, "noout") {
		t.Errorf("flags_set is %v", got)
	}
	s.apply(t, 0, osd.UnsetFlag("noout"), osd.UnsetFlag("noout"))
	s.monOK(t, ceph.Cmd("osd set", "key", "pause"))
	if got := s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).strings("flags_set"); !slices.Contains(got, "pauserd") || !slices.Contains(got, "pausewr") {
		t.Errorf("flags_set after pause is %v", got)
	}
	s.monOK(t, ceph.Cmd("osd unset", "key", "pause"))
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd set", "key", "contract"))

	host := s.location(t, ids[0])["host"]
	who := []string{host, "osd.0"}
	s.apply(t, 0, osd.SetGroup("noout", who...))
	s.apply(t, 0, osd.SetGroup("noout", who...))
	d := s.read(t, ceph.ToMon, ceph.Cmd("osd dump"))
	d.is("crush_node_flags", map[string][]string{host: {"noout"}})
	d.is("osds.0.state", []string{"exists", "noout", "up"})
	s.apply(t, syscall.EINVAL, osd.SetGroup("contract", who...))
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd set-group", "flags", "noout", "who", []string{"contract-none"}))
	s.apply(t, 0, osd.UnsetGroup("noout", who...))
	s.apply(t, 0, osd.UnsetGroup("noout", who...))
	s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).is("crush_node_flags", map[string][]string{})

	rel, _ := s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).at("require_osd_release").(string)
	s.apply(t, 0, osd.RequireRelease(rel))
	if !s.squid {
		s.apply(t, s.pick(syscall.EINVAL, syscall.EPERM), osd.RequireRelease("squid"))
	}

	s.apply(t, syscall.EINVAL, osd.RequireClient("contract"))
	s.apply(t, 0, osd.RequireClient("reef"), osd.RequireClient("reef"))
	s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).is("require_min_compat_client", "reef")
}

func (s *suite) outAndIn(t *testing.T, id int) {
	weight := func() any {
		return s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).must("osds", "osd", id).at("weight")
	}
	s.apply(t, 0, osd.Reweight(id, 0.5))
	s.apply(t, 0, osd.Out(id))
	s.apply(t, 0, osd.Out(id))
	if w := weight(); w != any(0.0) {
		t.Errorf("the weight of an OSD that is out is %v", w)
	}
	s.apply(t, 0, osd.In(id))
	s.apply(t, 0, osd.In(id))
	if w := weight(); w != any(0.5) {
		t.Errorf("out and in again changed the reweight from 0.5 to %v", w)
	}
	s.apply(t, 0, osd.Reweight(id, 1))
	s.eventually(t, "all PGs are clean", func() bool { return s.allClean(t) })
}

func (s *suite) ratios(t *testing.T) {
	near := func(x any, want float64) bool {
		f, _ := x.(float64)
		return f > want-0.0001 && f < want+0.0001
	}
	s.apply(t, 0, osd.SetNearfullRatio(0.8))
	s.apply(t, 0, osd.SetBackfillfullRatio(0.91))
	s.apply(t, 0, osd.SetFullRatio(0.96))
	d := s.read(t, ceph.ToMon, ceph.Cmd("osd dump"))
	if !near(d.at("nearfull_ratio"), 0.8) || !near(d.at("backfillfull_ratio"), 0.91) || !near(d.at("full_ratio"), 0.96) {
		t.Errorf("ratios are %v %v %v", d.at("nearfull_ratio"), d.at("backfillfull_ratio"), d.at("full_ratio"))
	}
	s.apply(t, 0, osd.SetNearfullRatio(0.85))
	s.apply(t, 0, osd.SetBackfillfullRatio(0.9))
	s.apply(t, 0, osd.SetFullRatio(0.95))
}

func (s *suite) crush(t *testing.T) {
	ids := s.osds(t)
	d := s.read(t, ceph.ToMon, ceph.Cmd("osd crush dump"))
	d.has("devices.0.id", "devices.0.name", "devices.0.class", "types.0.type_id", "types.0.name", "buckets.0.id", "buckets.0.name",
		"buckets.0.type_name", "buckets.0.weight", "buckets.0.items.0.id", "buckets.0.items.0.weight", "rules.0.rule_name", "tunables")
	s.apply(t, 0, crush.CreateReplicatedRule("contract", "default", "host", ""))
	s.apply(t, 0, crush.CreateReplicatedRule("contract", "default", "host", ""))
	s.monOK(t, crush.CreateReplicatedRule("contract", "default", "osd", "").Command) // Ceph looks at the name only
	r := s.read(t, ceph.ToMon, ceph.Cmd("osd crush rule dump", "name", "contract"))
	r.is("type", 1)
	r.is("steps.0.op", "take")
	r.is("steps.0.item_name", "default")
	r.is("steps.1.op", "chooseleaf_firstn")
	r.is("steps.1.type", "host")
	r.is("steps.2.op", "emit")
	s.apply(t, syscall.ENOENT, crush.CreateReplicatedRule("contract-2", "contract-none", "host", ""))
	s.apply(t, syscall.EINVAL, crush.CreateReplicatedRule("contract-2", "default", "contract-none", ""))
	s.apply(t, syscall.EINVAL, crush.CreateReplicatedRule("contract-2", "default", "host", "contract-none"))
	s.refused(t, syscall.ENOENT, ceph.Cmd("osd crush rule dump", "name", "contract-2"))
	class, _ := s.read(t, ceph.ToMon, ceph.Cmd("osd tree")).must("nodes", "id", ids[0]).at("device_class").(string)
	s.apply(t, 0, crush.CreateReplicatedRule("contract-class", "default", "osd", class))
	c := s.read(t, ceph.ToMon, ceph.Cmd("osd crush rule dump", "name", "contract-class"))
	c.is("steps.0.item_name", "default~"+class)
	c.is("steps.1.op", "choose_firstn")
	if got := s.read(t, ceph.ToMon, ceph.Cmd("osd crush rule ls")).strings(""); !slices.Contains(got, "contract-class") {
		t.Errorf("rules are %v", got)
	}
	for range 2 {
		s.apply(t, 0, crush.RemoveRule("contract"))
	}
	s.apply(t, 0, crush.RemoveRule("contract-class"))
	s.apply(t, syscall.EBUSY, crush.RemoveRule("replicated_rule"))

	node := s.read(t, ceph.ToMon, ceph.Cmd("osd tree")).must("nodes", "id", ids[0])
	name := ceph.OSDName(ids[0])
	before := node.at("crush_weight").(float64)
	place := s.location(t, ids[0])
	host := place["host"]
	here := []string{"host=" + host, "root=default"}
	weight := func() any {
		return s.read(t, ceph.ToMon, ceph.Cmd("osd tree")).must("nodes", "id", ids[0]).at("crush_weight")
	}
	s.monOK(t, ceph.Cmd("osd crush create-or-move", "id", ids[0], "weight", ceph.Float(7), "args", here))
	if w := weight(); w != any(before) {
		t.Errorf("create-or-move changed the weight of an existing item from %v to %v", before, w)
	}
	// OSDs send this at every start. If the OSD is already under its host, higher levels are
	// ignored, so adding a zone to a node moves no data.
	s.monOK(t, ceph.Cmd("osd crush create-or-move", "id", ids[0], "weight", ceph.Float(7), "args", append([]string{"zone=contract-zone"}, here...)))
	if at := s.location(t, ids[0]); !cmp.Equal(at, place) {
		t.Errorf("create-or-move to the same host in a zone moved the OSD from %v to %v", place, at)
	}
	if _, ok := s.read(t, ceph.ToMon, ceph.Cmd("osd tree")).find("nodes", "name", "contract-zone"); ok {
		t.Error("create-or-move to the same host created the zone")
	}
	s.refused(t, syscall.ENOENT, ceph.Cmd("osd crush create-or-move", "id", 77, "weight", ceph.Float(1), "args", here))
	s.apply(t, 0, crush.Reweight(name, 0.5))
	if w := weight(); w != any(0.5) {
		t.Errorf("the weight is %v after a reweight to 0.5", w)
	}
	s.apply(t, 0, crush.Reweight(name, before))
	s.apply(t, syscall.ENOENT, crush.Reweight("osd.77", 1))
	s.apply(t, syscall.EINVAL, crush.Reweight(host, 1))

	for range 2 {
		s.monOK(t, ceph.Cmd("osd crush add-bucket", "name", "contract-rack", "type", "rack"))
	}
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd crush add-bucket", "name", "contract-x", "type", "contract-none"))
	s.monOK(t, ceph.Cmd("osd crush move", "name", "contract-rack", "args", []string{"root=default"}))
	s.refused(t, syscall.ENOENT, ceph.Cmd("osd crush move", "name", "contract-none", "args", []string{"root=default"}))
	s.monOK(t, ceph.Cmd("osd crush add-bucket", "name", "contract-host", "type", "host"))
	s.monOK(t, ceph.Cmd("osd crush move", "name", "contract-host", "args", []string{"rack=contract-rack"}))
	s.apply(t, syscall.EEXIST, crush.RenameBucket("contract-host", "contract-rack"))
	s.apply(t, syscall.ENOENT, crush.RenameBucket("contract-none", "contract-other"))
	s.apply(t, 0, crush.RenameBucket("contract-host", "contract-other"))
	s.apply(t, 0, crush.RenameBucket("contract-other", "contract-host"))
	s.apply(t, syscall.ENOTEMPTY, crush.RemoveBucket("contract-rack"))
	s.apply(t, 0, crush.RemoveBucket("contract-host"))
	s.apply(t, 0, crush.RemoveBucket("contract-rack"))
	s.apply(t, 0, crush.RemoveBucket("contract-rack"))
	s.apply(t, syscall.ENOTEMPTY, crush.RemoveBucket("default"))
	s.apply(t, 0, crush.RenameBucket("default", "contract-root"))
	s.read(t, ceph.ToMon, ceph.Cmd("osd crush rule dump")).must("", "rule_name", "replicated_rule").is("steps.0.item_name", "contract-root")
	s.apply(t, 0, crush.RenameBucket("contract-root", "default"))

	s.apply(t, 0, crush.SetDeviceClass(class, ids[0]))
	s.apply(t, syscall.EBUSY, crush.SetDeviceClass("contract", ids[0]))
	s.apply(t, 0, crush.SetDeviceClass("contract", 77))
	for range 2 {
		s.apply(t, 0, crush.RemoveDeviceClass(ids[0]))
	}
	s.apply(t, 0, crush.SetDeviceClass("contract", ids[0]))
	s.read(t, ceph.ToMon, ceph.Cmd("osd tree")).must("nodes", "id", ids[0]).is("device_class", "contract")
	s.apply(t, 0, crush.RemoveDeviceClass(ids[0]))
	s.apply(t, 0, crush.SetDeviceClass(class, ids[0]))
	s.eventually(t, "all PGs are clean", func() bool { return s.allClean(t) })
}

func (s *suite) pool(t *testing.T) {
	name := "contract"
	set := func(key, value string) ceph.Command { return pool.Set(name, key, value).Command }
	s.refused(t, syscall.ENOENT, ceph.Cmd("osd pool get", "pool", name, "var", "all"))
	s.refused(t, syscall.ENOENT, set("size", "2"))
	s.apply(t, syscall.ENOENT, pool.EnableApplication(name, "rbd", false))
	s.apply(t, syscall.ENOENT, pool.Set(name, "max_bytes", "1"))
	s.apply(t, 0, pool.Delete(name))
	s.apply(t, syscall.ENOENT, pool.Create(pool.Spec{Name: name, PGNum: 8, Rule: "contract-none"}))
	create := ceph.Cmd("osd pool create", "pool", name, "pg_num", 8, "pgp_num", 8, "pool_type", "replicated",
		"rule", "replicated_rule", "size", 3, "autoscale_mode", "off")
	s.monOK(t, create)
	s.monOK(t, create)
	p := s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", name)
	p.has("pool_id", "crush_rule", "pg_num_target", "pg_placement_num", "flags_names", "options", "application_metadata")
	p.is("type", 1)
	p.is("size", 3)
	p.is("min_size", 2)
	p.is("pg_num", 8)
	p.is("pg_autoscale_mode", "off")
	p.is("quota_max_bytes", 0)
	p.is("erasure_code_profile", "")
	if got := s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls")).strings(""); !slices.Contains(got, name) {
		t.Errorf("pools are %v", got)
	}
	g := s.read(t, ceph.ToMon, ceph.Cmd("osd pool get", "pool", name, "var", "all"))
	g.is("crush_rule", "replicated_rule")
	g.has("pool_id", "size", "min_size", "pg_num", "pgp_num", "nodelete", "fast_read", "bulk", "pg_autoscale_mode")
	s.read(t, ceph.ToMon, ceph.Cmd("osd pool get", "pool", name, "var", "size")).is("size", 3)
	s.refused(t, syscall.ENOENT, ceph.Cmd("osd pool get", "pool", name, "var", "compression_mode"))

	s.refused(t, syscall.EINVAL, set("contract", "1"))
	s.refused(t, syscall.EINVAL, set("size", "x"))
	s.refused(t, syscall.EINVAL, set("size", "11"))
	s.refused(t, syscall.EPERM, ceph.Cmd("osd pool set", "pool", name, "var", "size", "val", "1"))
	s.refused(t, syscall.EINVAL, set("min_size", "4"))
	s.refused(t, syscall.ENOENT, set("crush_rule", "contract-none"))
	s.refused(t, syscall.EINVAL, set("allow_ec_overwrites", "true"))
	s.refused(t, syscall.EINVAL, set("pg_autoscale_mode", "contract"))
	s.monOK(t, set("size", "2"))
	p = s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", name)
	p.is("size", 2)
	p.is("min_size", 1)
	s.monOK(t, set("size", "3"))
	s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", name).is("min_size", 2)
	s.monOK(t, set("compression_mode", "aggressive"))
	s.monOK(t, set("target_size_ratio", "0.5"))
	s.monOK(t, set("bulk", "true"))
	p = s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", name)
	p.is("options.compression_mode", "aggressive")
	p.is("options.target_size_ratio", 0.5)
	if f, _ := p.at("flags_names").(string); !slices.Contains(strings.Split(f, ","), "bulk") {
		t.Errorf("flags_names is %q", f)
	}
	s.read(t, ceph.ToMon, ceph.Cmd("osd pool get", "pool", name, "var", "compression_mode")).is("compression_mode", "aggressive")
	s.monOK(t, set("target_size_ratio", "0"))
	s.monOK(t, set("bulk", "false"))

	s.apply(t, 0, pool.EnableApplication(name, "rbd", false))
	s.apply(t, 0, pool.EnableApplication(name, "rbd", false))
	s.apply(t, syscall.EPERM, pool.EnableApplication(name, "rgw", false))
	s.apply(t, 0, pool.EnableApplication(name, "rgw", true))
	s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", name).
		is("application_metadata", map[string]any{"rbd": map[string]any{}, "rgw": map[string]any{}})

	s.apply(t, 0, pool.Set(name, "max_bytes", "1073741824"))
	s.apply(t, syscall.EINVAL, pool.Set(name, "max_bytes", "contract"))
	p = s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", name)
	p.is("quota_max_bytes", 1073741824)

	s.refused(t, syscall.EPERM, ceph.Cmd("osd pool rm", "pool", name))
	s.monOK(t, set("nodelete", "true"))
	s.apply(t, syscall.EPERM, pool.Delete(name))
	s.monOK(t, set("nodelete", "false"))
	s.erasure(t)
	s.eventually(t, "all PGs are clean", func() bool { return s.allClean(t) })
	s.apply(t, 0, pool.Delete(name))
}

func (s *suite) erasure(t *testing.T) {
	prof := func(kv ...string) ceph.Command {
		return ceph.Cmd("osd erasure-code-profile set", "name", "contract", "profile", kv)
	}
	s.apply(t, 0, pool.RemoveProfile("contract"))
	s.refused(t, syscall.EINVAL, prof("k=x", "m=1"))
	for range 2 {
		s.monOK(t, prof("k=2", "m=1", "crush-failure-domain=osd"))
	}
	s.refused(t, syscall.EPERM, prof("k=2", "m=2", "crush-failure-domain=osd"))
	m, err := pool.New(s.c).Dump(t.Context())
	stored := m.Profiles["contract"]
	prints(t, "[2 1 osd]")([]string{stored["k"], stored["m"], stored["crush-failure-domain"]}, err)
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd pool create", "pool", "contract-ec", "pg_num", 4, "pool_type", "erasure",
		"erasure_code_profile", "contract-none"))
	s.monOK(t, ceph.Cmd("osd pool create", "pool", "contract-ec", "pg_num", 4, "pgp_num", 4, "pool_type", "erasure",
		"erasure_code_profile", "contract", "autoscale_mode", "off"))
	p := s.read(t, ceph.ToMon, ceph.Cmd("osd pool ls", "detail", "detail")).must("", "pool_name", "contract-ec")
	p.is("type", 3)
	p.is("size", 3)
	p.is("erasure_code_profile", "contract")
	r := s.read(t, ceph.ToMon, ceph.Cmd("osd crush rule dump", "name", "contract-ec"))
	r.is("type", 3)
	s.apply(t, syscall.EOPNOTSUPP, pool.Set("contract-ec", "size", "4"))
	s.apply(t, 0, pool.Set("contract-ec", "allow_ec_overwrites", "true"))
	s.apply(t, syscall.EBUSY, pool.RemoveProfile("contract"))
	s.apply(t, 0, pool.Delete("contract-ec"))
	s.apply(t, 0, crush.CreateErasureRule("contract-ec", "contract"))
	s.apply(t, syscall.EINVAL, crush.CreateErasureRule("contract-ec2", "contract-none"))
	s.apply(t, 0, crush.RemoveRule("contract-ec"))
	s.apply(t, 0, pool.RemoveProfile("contract"))
}

func (s *suite) pg(t *testing.T) {
	ids := s.osds(t)
	s.eventually(t, "pg stat is ready", func() bool {
		return s.read(t, ceph.ToMgr, ceph.Cmd("pg stat")).at("pg_ready") == true
	})
	s.read(t, ceph.ToMgr, ceph.Cmd("pg stat")).has("pg_summary.num_pg_by_state.0.name", "pg_summary.num_pg_by_state.0.num",
		"pg_summary.num_pgs", "pg_summary.num_bytes", "pg_summary.total_bytes", "pg_summary.total_avail_bytes")
	s.read(t, ceph.ToMgr, ceph.Cmd("pg dump", "dumpcontents", []string{"pgs_brief"})).has("pg_ready", "pg_stats.0.pgid",
		"pg_stats.0.state", "pg_stats.0.up.0", "pg_stats.0.acting.0", "pg_stats.0.up_primary", "pg_stats.0.acting_primary")
	primary := s.read(t, ceph.ToMgr, ceph.Cmd("pg dump", "dumpcontents", []string{"pgs_brief"})).at("pg_stats.0.acting_primary")
	s.read(t, ceph.ToMgr, ceph.Cmd("pg ls-by-osd", "osd", int(primary.(float64)))).has("pg_stats.0.pgid", "pg_stats.0.state")
	s.send(t, ceph.ToMgr, syscall.EAGAIN, ceph.Cmd("pg ls-by-osd", "osd", 77))
	s.read(t, ceph.ToMgr, ceph.Cmd("pg ls")).has("pg_ready", "pg_stats.0.pgid", "pg_stats.0.state", "pg_stats.0.acting.0",
		"pg_stats.0.reported_epoch", "pg_stats.0.stat_sum.num_bytes", "pg_stats.0.stat_sum.num_objects_unfound")
	s.read(t, ceph.ToMgr, ceph.Cmd("pg ls-by-osd", "osd", int(primary.(float64)))).has("pg_stats.0.up.0", "pg_stats.0.acting.0",
		"pg_stats.0.reported_epoch", "pg_stats.0.stat_sum.num_bytes", "pg_stats.0.stat_sum.num_objects_unfound")

	ok := s.read(t, ceph.ToMgr, ceph.Cmd("osd ok-to-stop", "ids", []string{"77"}))
	ok.is("ok_to_stop", true)
	ok.is("osds", []int{77})
	ok.is("num_not_ok_pgs", 0)
	r := s.send(t, ceph.ToMgr, syscall.EBUSY, ceph.Cmd("osd ok-to-stop", "ids", ceph.IDStrings(ids)))
	bad := decode(t, "osd ok-to-stop", r)
	bad.is("ok_to_stop", false)
	bad.has("bad_become_inactive.0", "num_ok_pgs")
	s.send(t, ceph.ToMgr, syscall.EINVAL, ceph.Cmd("osd ok-to-stop", "ids", []string{"contract"}))

	safe := s.read(t, ceph.ToMgr, ceph.Cmd("osd safe-to-destroy", "ids", []string{"77"}))
	safe.is("safe_to_destroy", []int{77})
	safe.is("active", []int{})
	safe.is("missing_stats", []int{})
	safe.is("stored_pgs", []int{})
	s.send(t, ceph.ToMgr, syscall.EINVAL, ceph.Cmd("osd safe-to-destroy", "ids", []string{"contract"}))
}

func (s *suite) fs(t *testing.T) {
	createPool := func(n string) {
		s.monOK(t, ceph.Cmd("osd pool create", "pool", n, "pg_num", 4, "pgp_num", 4, "pool_type", "replicated", "autoscale_mode", "off"))
	}
	newFS := func(name, meta, data string) ceph.Command {
		return ceph.Cmd("fs new", "fs_name", name, "metadata", meta, "data", data)
	}
	s.read(t, ceph.ToMon, ceph.Cmd("fs ls")).is("", []string{})
	s.refused(t, syscall.ENOENT, ceph.Cmd("fs get", "fs_name", "contract"))
	s.refused(t, syscall.ENOENT, newFS("contract", "contract-meta", "contract-data"))
	createPool("contract-meta")
	createPool("contract-data")
	createPool("contract-data2")
	s.monOK(t, newFS("contract", "contract-meta", "contract-data"))
	s.monOK(t, newFS("contract", "contract-meta", "contract-data"))
	s.refused(t, syscall.EINVAL, newFS("contract", "contract-meta", "contract-data2"))
	s.refused(t, syscall.EINVAL, newFS("contract2", "contract-meta", "contract-data2"))
	l := s.read(t, ceph.ToMon, ceph.Cmd("fs ls")).must("", "name", "contract")
	l.is("metadata_pool", "contract-meta")
	l.is("data_pools", []string{"contract-data"})
	l.has("metadata_pool_id", "data_pool_ids")
	g := s.read(t, ceph.ToMon, ceph.Cmd("fs get", "fs_name", "contract"))
	g.has("id", "mdsmap.epoch", "mdsmap.enabled", "mdsmap.in", "mdsmap.up", "mdsmap.failed", "mdsmap.damaged", "mdsmap.stopped",
		"mdsmap.info", "mdsmap.data_pools", "mdsmap.metadata_pool", "mdsmap.standby_count_wanted", "mdsmap.flags_state.joinable")
	g.is("mdsmap.fs_name", "contract")
	g.is("mdsmap.max_mds", 1)
	s.read(t, ceph.ToMon, ceph.Cmd("fs dump")).has("epoch", "default_fscid", "standbys", "filesystems.0.id", "filesystems.0.mdsmap")
	set := func(v, val string) ceph.Command {
		return ceph.Cmd("fs set", "fs_name", "contract", "var", v, "val", val)
	}
	s.refused(t, syscall.EINVAL, set("max_mds", "0"))
	s.refused(t, syscall.EINVAL, set("contract", "0"))
	s.refused(t, syscall.ENOENT, ceph.Cmd("fs set", "fs_name", "contract-none", "var", "max_mds", "val", "1"))
	s.monOK(t, set("max_mds", "2"))
	s.read(t, ceph.ToMon, ceph.Cmd("fs get", "fs_name", "contract")).is("mdsmap.max_mds", 2)
	add := func(p string) ceph.Command { return ceph.Cmd("fs add_data_pool", "fs_name", "contract", "pool", p) }
	s.refused(t, syscall.ENOENT, add("contract-none"))
	s.monOK(t, add("contract-data2"))
	s.refused(t, syscall.EINVAL, add("contract-data2"))
	s.read(t, ceph.ToMon, ceph.Cmd("fs ls")).must("", "name", "contract").is("data_pools", []string{"contract-data", "contract-data2"})
	s.monOK(t, ceph.Cmd("mds fail", "role_or_gid", "contract-none", "yes_i_really_mean_it", true))
	s.apply(t, syscall.EBUSY, pool.Delete("contract-data"))
	s.monOK(t, ceph.Cmd("fs fail", "fs_name", "contract", "yes_i_really_mean_it", true))
	s.read(t, ceph.ToMon, ceph.Cmd("fs get", "fs_name", "contract")).is("mdsmap.flags_state.joinable", false)
	s.refused(t, syscall.EPERM, ceph.Cmd("fs rm", "fs_name", "contract"))
	for range 2 {
		s.monOK(t, ceph.Cmd("fs rm", "fs_name", "contract", "yes_i_really_mean_it", true))
	}
	for _, p := range []string{"contract-meta", "contract-data", "contract-data2"} {
		s.apply(t, 0, pool.Delete(p))
	}
}

// strict checks that real Ceph also rejects the commands that cephtest reports as caller errors.
func (s *suite) strict(t *testing.T) {
	if !s.o.Real {
		t.Skip("cephtest fails the test on these")
	}
	s.refused(t, syscall.EINVAL, ceph.Cmd("contract no such command"))
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd metadata", "id", "0"))
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd reweight", "id", 0, "weight", 1))
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd out", "ids", []int{0}))
	s.refused(t, syscall.EINVAL, ceph.Cmd("osd set"))
}

// blocklist uses addresses that are reserved for documentation. Nothing is sent to them.
func (s *suite) blocklist(t *testing.T) {
	const years = 365 * 24 * time.Hour
	v4, v6 := netip.MustParseAddr("192.0.2.77"), netip.MustParseAddr("2001:db8::77")
	read := func() map[string]time.Time {
		ranges, err := osd.New(s.c).BlockedRanges(t.Context())
		succeeds(t, err)
		until := map[string]time.Time{}
		for _, r := range ranges {
			until[r.Prefix.String()] = r.Until
		}
		return until
	}
	s.apply(t, 0, osd.Blocklist(v4, 10*years), osd.Blocklist(v6, 3*years), osd.Blocklist(v6, 5*years)) // an existing entry keeps its end
	until := read()
	if longer := until["192.0.2.77/32"].Sub(until["2001:db8::77/128"]); len(until) != 2 || longer.Round(time.Hour) != 7*years {
		t.Errorf("blocked ranges = %v, want two of which the first ends seven years later", until)
	}
	s.apply(t, 0, osd.Unblocklist(v4), osd.Unblocklist(v6), osd.Unblocklist(v4))
	if until := read(); len(until) > 0 {
		t.Errorf("blocked ranges = %v, want none", until)
	}

	s.apply(t, 0, osd.BlocklistClient(v4, 4000000000, time.Minute), osd.BlocklistClient(v6, 7, time.Minute))
	m, err := osd.New(s.c).Dump(t.Context())
	succeeds(t, err)
	for _, client := range []string{"192.0.2.77:0/4000000000", "[2001:db8::77]:0/7"} {
		if m.Blocklist[client] == "" {
			t.Errorf("blocklist = %v, want it to have %s", m.Blocklist, client)
		}
	}
}

// epochs covers what the shared OSD map relies on.
func (s *suite) epochs(t *testing.T) {
	ctx, shared := t.Context(), osd.New(ceph.NewSharing(s.c))
	for _, verb := range []string{"osd set", "osd unset"} {
		s.monOK(t, ceph.Cmd(verb, "key", "noscrub"))
		m, err := shared.Dump(ctx)
		succeeds(t, err)
		if slices.Contains(m.FlagsSet, "noscrub") != (verb == "osd set") {
			t.Errorf("flags after %s noscrub = %v", verb, m.FlagsSet)
		}
	}
	s.eventually(t, "osd info lists the OSDs as osd dump does", func() bool {
		m, dumpErr := shared.Dump(ctx)
		osds, infoErr := ceph.MonJSON[[]osd.OSD](ctx, s.c, ceph.Query("osd info"))
		succeeds(t, dumpErr)
		succeeds(t, infoErr)
		return len(osds) > 0 && reflect.DeepEqual(osds, m.OSDs)
	})
}

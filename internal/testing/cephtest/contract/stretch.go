package contract

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
)

// stretch turns stretch mode on for good. It uses two of the OSDs, and leaves the last mon as
// a former tiebreaker.
func (s *suite) stretch(t *testing.T) {
	const rule = "contract-stretch"
	mons := s.read(t, ceph.ToMon, ceph.Cmd("quorum_status")).strings("quorum_names")
	if len(mons) != 3 {
		t.Skip("needs three mons")
	}
	enable := mon.EnableStretchMode(mons[2], rule, "zone")
	locate := func(name, zone string) {
		s.monOK(t, ceph.Cmd("mon set_location", "name", name, "args", []string{"zone=" + zone}))
	}
	s.apply(t, syscall.EINVAL, mon.SetTiebreaker(mons[1]))
	s.apply(t, syscall.ENOENT, enable)
	for id, zone := range []string{"east", "west"} {
		host := s.location(t, id)["host"]
		s.monOK(t, ceph.Cmd("osd crush move", "name", host, "args", []string{"root=default", "zone=" + zone}))
		locate(mons[id], zone)
	}
	succeeds(t, crush.New(s.c).AddRule(t.Context(), crush.Rule{Name: rule, Type: crush.TypeReplicated, Steps: []crush.Step{
		{Op: "take", ItemName: "default"}, {Op: "choose_firstn", Type: "zone"}, {Op: "chooseleaf_firstn", Num: 2, Type: "host"}, {Op: "emit"}}}))
	s.apply(t, 0, mon.ElectByConnectivity())
	s.apply(t, syscall.EINVAL, enable) // the tiebreaker has no location
	locate(mons[2], "arbiter")
	// The command causes an election, after which librados may send it again. Ceph refuses that as already done.
	if _, err := s.c.Mon(t.Context(), enable.Command); err != nil && !strings.Contains(err.Error(), "already engaged") {
		t.Fatalf("enabling stretch mode: %v", err)
	}
	s.eventually(t, "the OSD map is in stretch mode", func() bool {
		return s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).at("stretch_mode.stretch_mode_enabled") == true
	})
	s.apply(t, syscall.EINVAL, enable)
	s.read(t, ceph.ToMon, ceph.Cmd("osd dump")).is("stretch_mode", map[string]any{"stretch_mode_enabled": true, "stretch_bucket_count": 2,
		"degraded_stretch_mode": 0, "recovering_stretch_mode": 0, "stretch_mode_bucket": 9})
	pool := s.read(t, ceph.ToMon, ceph.Cmd("osd pool get", "pool", ".mgr", "var", "all"))
	prints(t, "4 2 "+rule)(fmt.Sprintf("%v %v %v", pool.at("size"), pool.at("min_size"), pool.at("crush_rule")), nil)
	q, err := mon.New(s.c).QuorumStatus(t.Context())
	prints(t, fmt.Sprint(mons[:1]))(q.InBucket("zone", "east"), err)

	s.apply(t, syscall.EINVAL, mon.Remove(mons[2]))
	s.apply(t, syscall.ENOENT, mon.SetTiebreaker("contract-none"))
	s.apply(t, 0, mon.SetTiebreaker(mons[1]))
	d := s.read(t, ceph.ToMon, ceph.Cmd("mon dump"))
	d.is("stretch_mode", true)
	d.is("tiebreaker_mon", mons[1])
	d.is(s.disallowedLeaders(), mons[1]+","+mons[2])
}

package view

import (
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The cases come from captured OSD maps: a first-time id is "new" and in; a reused id is "new",
// out, and was up as the previous OSD.
func TestNoData(t *testing.T) {
	for _, c := range []struct {
		name string
		osd  cephosd.OSD
		want bool
	}{
		{name: "destroyed", osd: cephosd.OSD{UpFrom: 7, State: []string{"destroyed", "exists"}}, want: true},
		{name: "claimed after it was destroyed", osd: cephosd.OSD{UpFrom: 7, State: []string{"exists", "new"}}, want: true},
		{name: "claimed after it was replaced in place", osd: cephosd.OSD{In: true, UpFrom: 7, State: []string{"exists", "new"}}, want: true},
		{name: "claimed for the first time", osd: cephosd.OSD{In: true, State: []string{"exists", "new"}}, want: true},
		{
			name: "claimed for the first time, and it has been up without being marked in",
			osd:  cephosd.OSD{In: true, UpFrom: 9, State: []string{"exists", "new"}},
		},
		{name: "claimed, and up", osd: cephosd.OSD{Up: true, UpFrom: 9, State: []string{"exists", "new", "up"}}},
		{name: "down and out, as a failed one is", osd: cephosd.OSD{UpFrom: 7, State: []string{"exists"}}},
		{name: "down and out by itself", osd: cephosd.OSD{UpFrom: 7, State: []string{"autoout", "exists"}}},
		{name: "down", osd: cephosd.OSD{In: true, UpFrom: 7, State: []string{"exists"}}},
	} {
		if got := provenEmpty(c.osd, 7); got != c.want {
			t.Errorf("%s: provenEmpty = %t, want %t", c.name, got, c.want)
		}
	}
}

// In a degraded cluster no down OSD is safe to destroy. An unused id need not wait for recovery;
// an OSD with data must.
func TestADegradedClusterDoesNotHoldUpAnEmptySlot(t *testing.T) {
	ctx := t.Context()
	mem := cephtest.Healthy(t, 4, 1)
	mon := func(prefix string, args ...any) {
		t.Helper()
		if _, err := mem.Mon(ctx, ceph.Cmd(prefix, args...)); err != nil {
			t.Fatal(err)
		}
	}

	mon("osd pool create", "pool", "data", "pg_num", 8, "pool_type", "replicated", "size", 3)
	mem.Settle()
	osds := cephosd.New(mem)
	find := func(id int) cephosd.OSD {
		t.Helper()
		m, err := osds.Dump(ctx)
		if err != nil {
			t.Fatal(err)
		}
		o, _ := m.Find(id)
		return o
	}

	if err := cephosd.Out(0).Do(ctx, mem); err != nil {
		t.Fatal(err)
	}
	mem.Settle()
	mem.StopOSD(0)
	mem.Settle()
	if err := cephosd.Destroy(0).Do(ctx, mem); err != nil {
		t.Fatal(err)
	}

	// Another host fails: three copies, and two hosts are left.
	mem.StopOSD(1)
	mem.Tick(3)
	ask := func(id int) (safe, noData bool) {
		t.Helper()
		s, err := osds.Safety(ctx, id)
		if err != nil {
			t.Fatal(err)
		}
		return s.Safe, NoData(find(id), 0, s)
	}
	if safe, noData := ask(0); safe || !noData {
		t.Errorf("the destroyed slot: safe %v, without data %v; want false and true", safe, noData)
	}

	if _, err := cephtest.NewOSD(ctx, mem, "55555555-0000-4000-8000-000000000000", 0, ceph.Secret{}); err != nil {
		t.Fatal(err)
	}
	if o := find(0); !o.New() || bool(o.In) {
		t.Fatalf("the claimed slot is %+v, want it new and out", o)
	}
	if safe, noData := ask(0); safe || !noData {
		t.Errorf("the claimed slot: safe %v, without data %v; want false and true", safe, noData)
	}

	if safe, noData := ask(1); safe || noData {
		t.Errorf("the failed OSD: safe %v, without data %v; want both false", safe, noData)
	}

	// Regardless of the map, mapped PGs or a failed query prevent the destroy.
	for name, f := range map[string]cephtest.Fault{
		"PGs are mapped to it":    {Answer: []byte(`{"safe_to_destroy":[],"active":[0],"missing_stats":[],"stored_pgs":[]}`)},
		"it stores PGs":           {Answer: []byte(`{"safe_to_destroy":[],"active":[],"missing_stats":[],"stored_pgs":[0]}`)},
		"it is not mentioned":     {Answer: []byte(`{"safe_to_destroy":[],"active":[],"missing_stats":[],"stored_pgs":[]}`)},
		"the mgr does not answer": {Errno: syscall.ETIMEDOUT},
	} {
		f.Prefix, f.Times = "osd safe-to-destroy", 1
		mem.Inject(f)
		s, err := osds.Safety(ctx, 0)
		if noData := NoData(find(0), 0, s); noData || (err != nil) != (f.Errno != 0) {
			t.Errorf("%s: NoData = %t with the error %v, want false, and an error only if the mgr fails", name, noData, err)
		}
	}

	mem.Inject(cephtest.Fault{Prefix: "osd safe-to-destroy", Times: 1, Errno: syscall.EAGAIN})
	s, err := osds.Safety(ctx, 0)
	if noData := NoData(find(0), 0, s); !noData || err != nil {
		t.Errorf("while PGs of others have not been reported, NoData = %t with the error %v, want true and no error", noData, err)
	}

	if err := cephosd.Destroy(0).Do(ctx, mem); err == nil {
		t.Error("Ceph destroys the claimed slot by its own check: this test shows nothing")
	}
	if err := cephosd.DestroyUnchecked(0).Do(ctx, mem); err != nil || !find(0).Destroyed() {
		t.Errorf("DestroyUnchecked = %v and leaves %+v, want the OSD destroyed", err, find(0))
	}
}

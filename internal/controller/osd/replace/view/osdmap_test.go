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
	// lastBoot is the epoch in which the previous OSD with the id last started.
	const lastBoot = 7

	for _, c := range []struct {
		name string
		osd  cephosd.OSD
		want bool
	}{
		{name: "destroyed", osd: cephosd.OSD{UpFrom: lastBoot, State: []string{"destroyed", "exists"}}, want: true},
		{name: "claimed after it was destroyed", osd: cephosd.OSD{UpFrom: lastBoot, State: []string{"exists", "new"}}, want: true},
		{name: "claimed after it was replaced in place", osd: cephosd.OSD{In: true, UpFrom: lastBoot, State: []string{"exists", "new"}}, want: true},
		{name: "claimed for the first time", osd: cephosd.OSD{In: true, State: []string{"exists", "new"}}, want: true},
		{
			name: "claimed for the first time, and it has been up without being marked in",
			osd:  cephosd.OSD{In: true, UpFrom: 9, State: []string{"exists", "new"}},
		},
		{name: "claimed, and up", osd: cephosd.OSD{Up: true, UpFrom: 9, State: []string{"exists", "new", "up"}}},
		{name: "down and out, as a failed one is", osd: cephosd.OSD{UpFrom: lastBoot, State: []string{"exists"}}},
		{name: "down and out by itself", osd: cephosd.OSD{UpFrom: lastBoot, State: []string{"autoout", "exists"}}},
		{name: "down", osd: cephosd.OSD{In: true, UpFrom: lastBoot, State: []string{"exists"}}},
	} {
		if got := provenEmpty(c.osd, lastBoot); got != c.want {
			t.Errorf("%s: provenEmpty = %t, want %t", c.name, got, c.want)
		}
	}
}

// In a degraded cluster no down OSD is safe to destroy. An unused id need not wait for recovery;
// an OSD with data must.
func TestADegradedClusterDoesNotHoldUpAnEmptySlot(t *testing.T) {
	ctx := t.Context()
	fakeCeph := cephtest.Healthy(t, 4, 1)
	mon := func(prefix string, args ...any) {
		t.Helper()
		if _, err := fakeCeph.Mon(ctx, ceph.Cmd(prefix, args...)); err != nil {
			t.Fatal(err)
		}
	}

	mon("osd pool create", "pool", "data", "pg_num", 8, "pool_type", "replicated", "size", 3)
	fakeCeph.Settle()
	osds := cephosd.New(fakeCeph)
	find := func(id int) cephosd.OSD {
		t.Helper()
		osdMap, err := osds.Dump(ctx)
		if err != nil {
			t.Fatal(err)
		}
		osd, _ := osdMap.Find(id)
		return osd
	}

	// osd.0 is drained, stopped and destroyed.
	if err := cephosd.Out(0).Do(ctx, fakeCeph); err != nil {
		t.Fatal(err)
	}
	fakeCeph.Settle()
	fakeCeph.StopOSD(0)
	fakeCeph.Settle()
	if err := cephosd.Destroy(0).Do(ctx, fakeCeph); err != nil {
		t.Fatal(err)
	}

	// Another host fails: three copies, and two hosts are left.
	fakeCeph.StopOSD(1)
	fakeCeph.Tick(3)
	ask := func(id int) (safe, noData bool) {
		t.Helper()
		answer, err := osds.Safety(ctx, id)
		if err != nil {
			t.Fatal(err)
		}
		return answer.Safe, NoData(find(id), 0, answer)
	}
	if safe, noData := ask(0); safe || !noData {
		t.Errorf("the destroyed id: safe %v, without data %v; want false and true", safe, noData)
	}

	// An attempt claims the id, but never starts the OSD.
	if _, err := cephtest.NewOSD(ctx, fakeCeph, "55555555-0000-4000-8000-000000000000", 0, ceph.Secret{}); err != nil {
		t.Fatal(err)
	}
	if osd := find(0); !osd.New() || bool(osd.In) {
		t.Fatalf("the claimed id is %+v, want it new and out", osd)
	}
	if safe, noData := ask(0); safe || !noData {
		t.Errorf("the claimed id: safe %v, without data %v; want false and true", safe, noData)
	}

	// osd.1 has failed with its data.
	if safe, noData := ask(1); safe || noData {
		t.Errorf("the failed OSD: safe %v, without data %v; want both false", safe, noData)
	}

	// Regardless of the map, mapped PGs or a failed query prevent the destroy.
	for name, fault := range map[string]cephtest.Fault{
		"PGs are mapped to it":    {Answer: []byte(`{"safe_to_destroy":[],"active":[0],"missing_stats":[],"stored_pgs":[]}`)},
		"it stores PGs":           {Answer: []byte(`{"safe_to_destroy":[],"active":[],"missing_stats":[],"stored_pgs":[0]}`)},
		"it is not mentioned":     {Answer: []byte(`{"safe_to_destroy":[],"active":[],"missing_stats":[],"stored_pgs":[]}`)},
		"the mgr does not answer": {Errno: syscall.ETIMEDOUT},
	} {
		fault.Prefix, fault.Times = "osd safe-to-destroy", 1
		fakeCeph.Inject(fault)
		answer, err := osds.Safety(ctx, 0)
		if noData := NoData(find(0), 0, answer); noData || (err != nil) != (fault.Errno != 0) {
			t.Errorf("%s: NoData = %t with the error %v, want false, and an error only if the mgr fails", name, noData, err)
		}
	}

	fakeCeph.Inject(cephtest.Fault{Prefix: "osd safe-to-destroy", Times: 1, Errno: syscall.EAGAIN})
	answer, err := osds.Safety(ctx, 0)
	if noData := NoData(find(0), 0, answer); !noData || err != nil {
		t.Errorf("while PGs of others have not been reported, NoData = %t with the error %v, want true and no error", noData, err)
	}

	// Only the unchecked command can destroy the claimed id.
	if err := cephosd.Destroy(0).Do(ctx, fakeCeph); err == nil {
		t.Error("the checked Destroy succeeds, want Ceph to refuse it")
	}
	if err := cephosd.DestroyUnchecked(0).Do(ctx, fakeCeph); err != nil || !find(0).Destroyed() {
		t.Errorf("DestroyUnchecked = %v and leaves %+v, want the OSD destroyed", err, find(0))
	}
}

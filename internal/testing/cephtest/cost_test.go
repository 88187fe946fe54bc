package cephtest

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// withMap returns a cluster like that of hack/calibrate-mon: ten OSDs on each host, and the hosts spread over racks, if any.
// The OSDs are put into the maps directly, because booting them would take quadratic time.
func withMap(t *testing.T, osds, racks int) *Cluster {
	c := Healthy(t, 0, 0)
	for id := range osds {
		host := fmt.Sprint("host", id/10)
		c.osd.byID[id] = &osdDaemon{
			id: id, uuid: c.uuid(), up: true, booted: true, weight: 1, affinity: 1, version: c.version, osdHost: host,
			spec: OSDSpec{Class: "hdd", Devices: "sdb", Bytes: 10 << 30},
		}
		location := map[string]string{"root": "default", "host": host}
		if racks > 0 {
			location["rack"] = fmt.Sprint("rack", id/10%racks)
		}
		c.createOrMoveOSD(id, 1, location)
		c.crush.items[id].class = "hdd"
	}
	return c
}

func TestRepliesHaveTheirRealSize(t *testing.T) {
	c := withMap(t, 1000, 0)
	for prefix, want := range map[string]float64{
		"osd dump": 1_200_665, "osd info": 1_022_708, "osd tree": 190_532, "osd metadata": 1_943_891, "osd crush dump": 142_021,
	} {
		reply, err := c.Mon(t.Context(), ceph.Query(prefix))
		if got := float64(len(reply.Out)); err != nil || math.Abs(got/want-1) > 0.1 {
			t.Errorf("%s: %.0f bytes, error %v; want within 10%% of a real mon's %.0f", prefix, got, err, want)
		}
	}
}

// A real mgr's brief list of 201 PGs had 20,629 bytes. The fake has as many PGs with three OSDs of 67 each.
func TestListsOfPGsGrowWithTheOSDs(t *testing.T) {
	c := Healthy(t, 3, 1, PGsPerOSD(67))
	for _, tt := range []struct {
		cmd  ceph.Command
		want float64
	}{
		{ceph.Query("pg dump", "dumpcontents", []string{"pgs_brief"}), 20_629},
		{ceph.Query("pg ls"), 201 * pgStatBytes},
		{ceph.Query("pg ls-by-osd", "osd", 0), 201 * pgStatBytes},
	} {
		reply, err := c.Mgr(t.Context(), tt.cmd)
		if got := float64(len(reply.Out)); err != nil || !json.Valid(reply.Out) || math.Abs(got/tt.want-1) > 0.1 {
			t.Errorf("%s: %.0f bytes, error %v; want JSON within 10%% of %.0f", tt.cmd, got, err, tt.want)
		}
	}
}

// wantMS is the time in milliseconds that a real mon needed for the command.
func TestCostsAreThoseOfARealMon(t *testing.T) {
	const pgsPerOSD = 32
	flat := withMap(t, 1000, 0)
	large := withMap(t, 3000, 0)
	racks := withMap(t, 3000, 30)

	for _, tt := range []struct {
		c      *Cluster
		cmd    ceph.Command
		wantMS float64
	}{
		{flat, ceph.Query("osd dump"), 1412},
		{large, ceph.Query("osd dump"), 10583},
		{racks, ceph.Query("osd dump"), 3555},
		{flat, ceph.Query("osd pool ls", "detail", "detail"), 1227},
		{flat, ceph.Query("osd pool ls"), 0.37},
		{flat, ceph.Query("osd metadata"), 21},
		{flat, ceph.Query("osd metadata", "id", 0), 0.35},
	} {
		if got := tt.c.cost(tt.cmd, pgsPerOSD).Seconds() * 1000; math.Abs(got/tt.wantMS-1) > 0.3 {
			t.Errorf("%s with %d OSDs: %.2f ms, want within 30%% of %.2f", tt.cmd, len(tt.c.osd.byID), got, tt.wantMS)
		}
	}
}

// The mon keeps working on a command whose caller has timed out. The next command waits for it, but one to the mgr does not.
func TestAbandonedCommandDelaysTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pgsPerOSD = 3200 // enough to make a dump take more than its timeout
		c := withMap(t, 100, 0)
		queue := NewMonQueue(c, pgsPerOSD)
		mon := queue.Before(c)
		dump := ceph.Query("osd dump").WithTimeout(time.Second)
		began := time.Now()

		if _, err := mon.Mon(t.Context(), dump); !ceph.Unreachable(err) {
			t.Fatalf("a slow dump returned %v, want a timeout", err)
		}
		if _, err := mon.Mgr(t.Context(), ceph.Query("pg stat")); err != nil || time.Since(began) != time.Second {
			t.Errorf("the mgr answered after %v with %v, want it not to wait for the mon", time.Since(began), err)
		}

		_, err := mon.Mon(t.Context(), ceph.Query("fsid"))
		cost := c.cost(dump, pgsPerOSD)
		if got, want := time.Since(began), cost+costPerCommand; err != nil || got != want {
			t.Errorf("the next command ended after %v with %v, want %v", got, err, want)
		}
		if got, want := queue.Usage()["osd dump"], (Usage{Commands: 1, Abandoned: 1, Busy: cost}); got != want {
			t.Errorf("Usage = %+v, want %+v", got, want)
		}
	})
}

func TestIdleClusterKeepsItsEpoch(t *testing.T) {
	c := Healthy(t, 3, 1)
	before := string(c.osdStat(args{}).out)
	c.Tick(1)
	if after := string(c.osdStat(args{}).out); after != before {
		t.Errorf("osd stat after a tick = %s, want it to stay %s", after, before)
	}
}

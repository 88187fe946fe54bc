package remote

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
)

// slowMon is a mon that answers nothing else during an "osd dump". Its replies carry the epoch of the map as the OSD's up_from,
// the tree node's ID and the pool's ID, so that a test can tell how old each part is.
type slowMon struct {
	dumpTakes time.Duration

	mu        sync.Mutex
	epoch     int
	dumps     int
	busyUntil time.Time
}

func (m *slowMon) do(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	m.mu.Lock()
	osds := fmt.Sprintf(`[{"osd":0,"up_from":%d}]`, m.epoch)
	out := map[string]string{
		"osd stat": fmt.Sprintf(`{"epoch":%d}`, m.epoch),
		"osd info": osds,
		"osd tree": fmt.Sprintf(`{"nodes":[{"id":%d}]}`, m.epoch),
		"osd dump": fmt.Sprintf(`{"osds":%s,"pools":[{"pool":%d,"score":inf}]}`, osds, m.epoch),
	}[cmd.Prefix]
	if cmd.Prefix == "osd dump" {
		m.dumps++
		m.busyUntil = time.Now().Add(m.dumpTakes)
	}
	wait := time.Until(m.busyUntil)
	m.mu.Unlock()

	time.Sleep(wait)
	return ceph.Reply{Out: []byte(out)}, nil
}

// connectTo returns the operator's connection to a mon, and a plugin's connection to that operator.
func connectTo(t *testing.T, mon *slowMon) (*ceph.Sharing, *Client) {
	shared := ceph.NewSharing(ceph.Func(mon.do))
	server := Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return shared, nil }}
	client, err := Connect(t.Context(), func(_ context.Context, in io.Reader, out io.Writer) error {
		server.Serve(t.Context(), in, out)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return shared, client
}

// The plugin gets the operator's cached map, and causes a dump only if that is cheap or nobody else renews the map.
// The OSDs and the tree are current in every case.
func TestOSDMapIsTheOperators(t *testing.T) {
	const slow, fast = 10 * time.Second, time.Millisecond
	for name, test := range map[string]struct {
		dumpTakes time.Duration
		// standby means that no controller has read the map. Otherwise they read epoch 1 at the start.
		standby bool
		// confirmed is how much later the controllers read it again, and find it unchanged.
		confirmed time.Duration
		// The plugin asks after a further wait, when the mon's map has this epoch.
		wait  time.Duration
		epoch int

		// wantDumps counts the dumps that two calls of the plugin cause, and wantPoolsOf is the epoch of the pools that it gets.
		wantDumps, wantPoolsOf int
		// wantAge is one second more than the map's real age, because it is rounded up.
		wantAge time.Duration
	}{
		"a current map is reused for ever":          {dumpTakes: slow, wait: time.Hour, epoch: 1, wantPoolsOf: 1},
		"a slow dump is not repeated in its pause":  {dumpTakes: slow, wait: time.Minute, epoch: 2, wantPoolsOf: 1, wantAge: 61 * time.Second},
		"a slow dump is left to the controllers":    {dumpTakes: slow, wait: 5 * time.Minute, epoch: 2, wantPoolsOf: 1, wantAge: 301 * time.Second},
		"the age counts from the last confirmation": {dumpTakes: slow, confirmed: time.Hour, epoch: 2, wantPoolsOf: 1, wantAge: time.Second},
		"a map that nobody renews is dumped again":  {dumpTakes: slow, wait: time.Hour, epoch: 2, wantDumps: 1, wantPoolsOf: 2},
		"an operator without a map dumps it once":   {dumpTakes: slow, standby: true, epoch: 2, wantDumps: 1, wantPoolsOf: 2},
		"a small cluster's map is never outdated":   {dumpTakes: fast, epoch: 2, wantDumps: 1, wantPoolsOf: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mon := &slowMon{dumpTakes: test.dumpTakes, epoch: 1}
				operator, plugin := connectTo(t, mon)
				if !test.standby {
					for _, pause := range []time.Duration{0, test.confirmed} {
						time.Sleep(pause)
						if _, err := osd.Recent(t.Context(), ceph.Recently(operator)); err != nil {
							t.Fatal(err)
						}
					}
				}

				time.Sleep(test.wait)
				mon.epoch = test.epoch
				mon.dumps = 0

				for range 2 {
					got, err := plugin.OSDMap(t.Context(), "storage")
					if err != nil {
						t.Fatal(err)
					}
					if got.Map.OSDs[0].UpFrom != test.epoch || got.Tree.Nodes[0].ID != test.epoch {
						t.Errorf("OSDs = %+v and tree = %+v, want both of the current epoch %d", got.Map.OSDs, got.Tree, test.epoch)
					}
					if got.Map.Pools[0].ID != test.wantPoolsOf || got.Age != test.wantAge {
						t.Errorf("pools of epoch %d and age %v, want %d and %v", got.Map.Pools[0].ID, got.Age, test.wantPoolsOf, test.wantAge)
					}
				}
				if mon.dumps != test.wantDumps {
					t.Errorf("the plugin caused %d dumps, want %d", mon.dumps, test.wantDumps)
				}
			})
		})
	}
}

func TestAwaitOSDMapOutlastsTheOperatorsDump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mon := &slowMon{dumpTakes: 2 * QuorumTimeout}
		operator, plugin := connectTo(t, mon)
		began := time.Now()
		go func() { _, _ = osd.Recent(t.Context(), ceph.Recently(operator)) }()
		synctest.Wait()

		plugin.AwaitOSDMap(t.Context(), "storage")
		if waited := time.Since(began); waited != mon.dumpTakes {
			t.Errorf("waited for %v, want the %v of the dump", waited, mon.dumpTakes)
		}
	})
}

package mon

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/replay"
)

func client(t *testing.T, prefix, file string) Client {
	t.Helper()
	return New(replay.New(t, map[string]string{prefix: filepath.Join("testdata", file)}))
}

func TestQuorumStatus(t *testing.T) {
	q, err := client(t, "quorum_status", "fail-mon-down-quorum_status.json").QuorumStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !q.In("a") || !q.In("b") || q.In("c") || q.Leader != "a" || q.Age != 3 || len(q.Monmap.Mons) != 3 {
		t.Errorf("%+v", q)
	}
	m, ok := q.Monmap.Find("c")
	if !ok || m.Rank != 2 || m.PublicAddrs.String() != "[v2:127.0.0.3:3300,v1:127.0.0.3:6789]" {
		t.Errorf("%+v", m)
	}
	if q.Monmap.MinMonRelease != 20 || q.Monmap.MinMonReleaseName != "tentacle" || q.Monmap.ElectionStrategy != StrategyClassic {
		t.Errorf("%+v", q.Monmap)
	}
	if q, err = client(t, "quorum_status", "quorum_status.json").QuorumStatus(t.Context()); err != nil || !q.In("c") {
		t.Errorf("%+v %v", q, err)
	}
}

func TestDump(t *testing.T) {
	m, err := client(t, "mon dump", "mon-dump.json").Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]int{0, 1, 2}, m.Quorum); d != "" || m.Epoch != 3 || m.FSID != "f2b79749-5c80-4051-8f99-2b3d36e8fb05" {
		t.Errorf("%s%+v", d, m)
	}
}

func TestElectionStrategy(t *testing.T) {
	var got ceph.Command
	c := New(ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		got = cmd
		return ceph.Reply{}, nil
	}))
	if err := ElectByConnectivity().Do(t.Context(), c.c); err != nil || got.Args["strategy"] != "connectivity" {
		t.Errorf("%v %v", got, err)
	}
}

func FuzzMaps(f *testing.F) {
	f.Add([]byte(`{"quorum":[0],"monmap":{"mons":[{"name":"a","crush_location":[]}]}}`))
	f.Add([]byte(`{"mons":[{"crush_location":"{datacenter=a}"}]}`))
	ctx := f.Context()
	f.Fuzz(func(_ *testing.T, in []byte) {
		c := New(ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
			return ceph.Reply{Out: in}, nil
		}))
		if q, err := c.QuorumStatus(ctx); err == nil {
			q.In("a")
			q.Monmap.Find("a")
		}
		_, _ = c.Dump(ctx)
	})
}

// Acting on an empty quorum could remove every mon.
func TestEmptyQuorumIsAnError(t *testing.T) {
	for _, out := range []string{`{}`, `null`, `{"quorum_names":["a"]}`, `{"monmap":{"mons":[{"name":"a"}]}}`, `{"quorum_names":["a"],"monmap":{"mons":null}}`} {
		c := New(fixedReply(out))
		if q, err := c.QuorumStatus(t.Context()); err == nil {
			t.Errorf("%s: %+v", out, q)
		}
	}
}

// fixedReply returns the same reply to every command.
type fixedReply string

func (a fixedReply) Mon(context.Context, ceph.Command) (ceph.Reply, error) {
	return ceph.Reply{Out: []byte(a)}, nil
}

func (a fixedReply) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return a.Mon(ctx, cmd)
}

func (a fixedReply) Tell(ctx context.Context, _ string, cmd ceph.Command) (ceph.Reply, error) {
	return a.Mon(ctx, cmd)
}

func TestLocationFormats(t *testing.T) {
	for text, want := range map[string]Location{
		`[]`: {}, `"{}"`: {}, `[{"key":"zone","val":"east"}]`: {"zone": "east"}, `"{rack=r,zone=east}"`: {"rack": "r", "zone": "east"},
	} {
		var got Location
		if err := got.UnmarshalJSON([]byte(text)); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

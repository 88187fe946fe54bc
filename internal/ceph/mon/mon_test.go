package mon

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/replay"
)

// client returns a Client that gets the captured reply in file to the command prefix.
func client(t *testing.T, prefix, file string) Client {
	t.Helper()
	return New(replay.New(t, map[string]string{prefix: filepath.Join("testdata", file)}))
}

func TestQuorumStatus(t *testing.T) {
	quorum, err := client(t, "quorum_status", "fail-mon-down-quorum_status.json").QuorumStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !quorum.In("a") || !quorum.In("b") || quorum.In("c") || quorum.Leader != "a" || quorum.Age != 3 || len(quorum.Monmap.Mons) != 3 {
		t.Errorf("with mon c down: quorum = %+v, want a (the leader) and b out of 3 mons, for 3 s", quorum)
	}
	monC, ok := quorum.Monmap.Find("c")
	if !ok || monC.Rank != 2 || monC.PublicAddrs.String() != "[v2:127.0.0.3:3300,v1:127.0.0.3:6789]" {
		t.Errorf("mon c = %+v, want rank 2 and both addresses at 127.0.0.3", monC)
	}
	if quorum.Monmap.MinMonRelease != 20 || quorum.Monmap.MinMonReleaseName != "tentacle" || quorum.Monmap.ElectionStrategy != StrategyClassic {
		t.Errorf("monmap = %+v, want release 20 (tentacle) and classic elections", quorum.Monmap)
	}
	if quorum, err = client(t, "quorum_status", "quorum_status.json").QuorumStatus(t.Context()); err != nil || !quorum.In("c") {
		t.Errorf("with all mons up: quorum = %+v, %v, want c in it", quorum, err)
	}
}

func TestDump(t *testing.T) {
	m, err := client(t, "mon dump", "mon-dump.json").Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]int{0, 1, 2}, m.Quorum); d != "" || m.Epoch != 3 || m.FSID != "f2b79749-5c80-4051-8f99-2b3d36e8fb05" {
		t.Errorf("Dump = %+v, want epoch 3, the captured FSID and all ranks in quorum (-want +got):\n%s", m, d)
	}
}

func TestElectionStrategy(t *testing.T) {
	var got ceph.Command
	c := New(ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		got = cmd
		return ceph.Reply{}, nil
	}))
	if err := ElectByConnectivity().Do(t.Context(), c.c); err != nil || got.Args["strategy"] != "connectivity" {
		t.Errorf("sent %v, %v, want the strategy connectivity", got, err)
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
			t.Errorf("QuorumStatus with the reply %s = %+v, want an error", out, q)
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
			t.Errorf("decoding %s = %v, %v, want %v", text, got, err, want)
		}
	}
}

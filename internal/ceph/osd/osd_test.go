package osd

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/replay"
)

// client returns a Client that gets the captured reply in file to the command prefix, and the Commander behind it.
func client(t *testing.T, prefix, file string) (Client, *replay.Commander) {
	t.Helper()
	r := replay.New(t, map[string]string{prefix: filepath.Join("testdata", file)})
	return New(r), r
}

func TestDump(t *testing.T) {
	c, commander := client(t, "osd dump", "osd-dump.json")
	m, err := c.Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if m.Epoch != 93 || m.RequireOSDRelease != "tentacle" || m.MaxOSD != 3 || len(m.Pools) != 8 || !slices.Contains(m.FlagsSet, "sortbitwise") {
		t.Errorf("Dump = %+v, want epoch 93, release tentacle, max_osd 3, 8 pools and the flag sortbitwise", m)
	}
	if d := cmp.Diff(Pool{ID: 2, Name: "rbdpool", Size: 3, MinSize: 2, PGNum: 32, Type: 1, FlagsNames: "hashpspool", Applications: map[string]map[string]string{"rbd": {}}}, m.Pools[1]); d != "" {
		t.Error(d)
	}
	o, ok := m.Find(0)
	if !ok || o.UUID != "9dc8f4d7-0bbb-44fa-9147-6dadec71a49d" || !bool(o.Up) || !bool(o.In) || o.Weight != 1 || o.Destroyed() || o.New() || o.PublicAddrs.Of("v2") != "127.0.0.1:6802" {
		t.Errorf("osd.0 = %+v, want it up and in with weight 1, neither new nor destroyed, with the captured UUID and address", o)
	}
	if _, ok := m.Find(3); ok {
		t.Error("Find(3) found an OSD, want none")
	}
	if d := cmp.Diff([]string{`mon {"format":"json","prefix":"osd dump"}`}, commander.Sent()); d != "" {
		t.Error(d)
	}
}

func TestDumpOfADestroyedAndOfANewOSD(t *testing.T) {
	c, _ := client(t, "osd dump", "repl-5-destroyed-osd-dump.json")
	m, err := c.Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if o, _ := m.Find(1); !o.Destroyed() || o.UUID != "00000000-0000-0000-0000-000000000000" || bool(o.Up) || bool(o.In) {
		t.Errorf("osd.1 = %+v, want it destroyed, down and out, with a UUID of zeros", o)
	}

	c, _ = client(t, "osd dump", "prepared-osd-dump.json")
	if m, err = c.Dump(t.Context()); err != nil {
		t.Fatal(err)
	}
	if o, _ := m.Find(0); !o.New() || o.Destroyed() || !bool(o.In) || o.UpFrom != 0 {
		t.Errorf("osd.0 = %+v, want it new, in, and never up", o)
	}
}

func TestTree(t *testing.T) {
	c, commander := client(t, "osd tree", "repl-5-osd-tree-destroyed.json")
	tree, err := c.Tree(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(map[string]string{"host": "node2", "root": "default"}, tree.Location(1)); d != "" {
		t.Error(d)
	}
	node, ok := tree.OSD(1)
	if !ok || node.Status != "destroyed" || node.DeviceClass != "ssd" || node.CrushWeight != 0.003997802734375 {
		t.Errorf("osd.1 = %+v, want a destroyed ssd that keeps its CRUSH weight", node)
	}
	if d := cmp.Diff([]string{`mon {"format":"json","prefix":"osd tree"}`}, commander.Sent()); d != "" {
		t.Error(d)
	}

	// OSDs that have never started are stray: they are not in the CRUSH map yet.
	c, _ = client(t, "osd tree", "prepared-osd-tree.json")
	if tree, err = c.Tree(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, ok := tree.OSD(2); !ok {
		t.Error("the stray osd.2 is missing")
	}
	if len(tree.Location(0)) != 0 {
		t.Errorf("the stray osd.0 is at %v, want no location", tree.Location(0))
	}
}

func TestLocationWithCycle(t *testing.T) {
	loop := Tree{Nodes: []Node{{ID: -1, Name: "a", Type: "host", Children: []int{-2, 0}}, {ID: -2, Name: "b", Type: "host", Children: []int{-1}}}}
	if d := cmp.Diff(map[string]string{"host": "a"}, loop.Location(0)); d != "" {
		t.Error(d)
	}
}

func TestMetadataAndDF(t *testing.T) {
	c, _ := client(t, "osd metadata", "osd-metadata.json")
	metadata, err := c.Metadata(t.Context())
	if err != nil || len(metadata) != 3 || metadata[0].Hostname != "node1" || metadata[0].Short != "20.2.4" || metadata[0].Devices != "loop0" || metadata[0].DedicatedDB != "0" {
		t.Errorf("Metadata = %+v, %v, want 3 OSDs, the first with 20.2.4 on loop0 of node1 and no DB device", metadata, err)
	}

	c, commander := client(t, "osd df", "osd-df.json")
	usage, err := c.DF(t.Context())
	if err != nil || len(usage.Nodes) != 3 || usage.Nodes[0].KB != 6291456 || usage.Nodes[0].PGs != 201 || usage.Summary.TotalKB != 18874368 {
		t.Errorf("DF = %+v, %v, want 3 OSDs with 18 GiB in all, the first with 6 GiB and 201 PGs", usage, err)
	}
	if d := cmp.Diff([]string{`mgr {"format":"json","output_method":"plain","prefix":"osd df"}`}, commander.Sent()); d != "" {
		t.Error(d)
	}
	c, _ = client(t, "osd df", "empty-osd-df.json")
	if usage, err = c.DF(t.Context()); err != nil || len(usage.Nodes) != 0 {
		t.Errorf("DF of an empty cluster = %+v, %v, want no OSDs", usage, err)
	}
}

func TestOkToStop(t *testing.T) {
	const upToThree, noMax = 3, 0 // the argument max, which the IDs follow

	c, commander := client(t, "osd ok-to-stop", "osd-ok-to-stop-0.json")
	answer, err := c.OkToStop(t.Context(), upToThree, 0)
	if err != nil || !answer.OK || answer.NumOKPGs != 68 || len(answer.OKDegraded) != 68 {
		t.Errorf("OkToStop(osd.0) = %+v, %v, want yes, with 68 PGs that become degraded", answer, err)
	}

	// A refusal is an answer, although it comes with EBUSY.
	c, _ = client(t, "osd ok-to-stop", "osd-ok-to-stop-0-1.json")
	c.c.(*replay.Commander).Errors["osd ok-to-stop"] = &ceph.Error{Prefix: "osd ok-to-stop", Errno: syscall.EBUSY}
	if answer, err = c.OkToStop(t.Context(), noMax, 0, 1); err != nil || answer.OK || len(answer.BadInactive) == 0 {
		t.Errorf("OkToStop(osd.0, osd.1) = %+v, %v, want no, with PGs that become inactive", answer, err)
	}

	// An errno together with a positive reply is not trusted.
	lying, _ := client(t, "osd ok-to-stop", "osd-ok-to-stop-0.json")
	lying.c.(*replay.Commander).Errors["osd ok-to-stop"] = &ceph.Error{Prefix: "osd ok-to-stop", Errno: syscall.EBUSY}
	if answer, err = lying.OkToStop(t.Context(), noMax, 0); err == nil || answer.OK {
		t.Errorf("OkToStop with EBUSY and a positive reply = %+v, %v, want an error", answer, err)
	}

	// Any other errno is returned as an error.
	other, _ := client(t, "osd ok-to-stop", "osd-ok-to-stop-0.json")
	other.c.(*replay.Commander).Errors["osd ok-to-stop"] = &ceph.Error{Prefix: "osd ok-to-stop", Errno: syscall.EPERM}
	if answer, err = other.OkToStop(t.Context(), noMax, 0); err == nil || answer.OK {
		t.Errorf("OkToStop with EPERM = %+v, %v, want an error", answer, err)
	}
	if d := cmp.Diff([]string{`mgr {"format":"json","ids":["0"],"max":3,"prefix":"osd ok-to-stop"}`}, commander.Sent()); d != "" {
		t.Error(d)
	}
}

func TestSafeToDestroy(t *testing.T) {
	for _, tc := range []struct {
		file string
		id   int
		safe bool
	}{
		{file: "repl-safe-to-destroy-2-drained-up.json", id: 1, safe: true},
		{file: "osd-safe-to-destroy-0.json", id: 0, safe: false},
		{file: "repl-x-safe-to-destroy-3-down-in.json", id: 3, safe: false},
		{file: "repl-safe-to-destroy-2-drained-up.json", id: 2, safe: false},
	} {
		c, _ := client(t, "osd safe-to-destroy", tc.file)
		a, err := c.SafeToDestroy(t.Context(), tc.id)
		if err != nil || a.IsSafe(tc.id) != tc.safe {
			t.Errorf("%s: answer = %+v, %v, want IsSafe(%d) to be %t", tc.file, a, err, tc.id, tc.safe)
		}
	}
	if (SafeAnswer{Safe: []int{1}, StoredPGs: []int{1}}).IsSafe(1) {
		t.Error("an id in two lists is safe")
	}
}

func TestCommands(t *testing.T) {
	for want, change := range map[string]ceph.Change{
		`mon {"format":"json","ids":["3"],"prefix":"osd out"}`:                            Out(3),
		`mon {"format":"json","ids":["3"],"prefix":"osd in"}`:                             In(3),
		`mon {"format":"json","ids":["3"],"prefix":"osd down"}`:                           Down(3),
		`mgr {"format":"json","id":3,"prefix":"osd destroy"}`:                             Destroy(3),
		`mgr {"format":"json","id":3,"prefix":"osd destroy","yes_i_really_mean_it":true}`: DestroyUnchecked(3),
		`mgr {"format":"json","id":3,"prefix":"osd purge"}`:                               Purge(3),
		`mgr {"format":"json","id":3,"prefix":"osd purge","yes_i_really_mean_it":true}`:   PurgeUnchecked(3),
		`mon {"format":"json","id":3,"prefix":"osd reweight","weight":1.0}`:               Reweight(3, 1),
		`mon {"flags":"noout","format":"json","prefix":"osd set-group","who":["n1"]}`:     SetGroup("noout", "n1"),
		`mon {"format":"json","prefix":"osd set-full-ratio","ratio":0.95}`:                SetFullRatio(0.95),
	} {
		var got string
		err := change.Do(t.Context(), ceph.Func(func(_ context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
			wire, err := cmd.Wire()
			got = string(to) + " " + string(wire)
			return ceph.Reply{}, err
		}))
		if err != nil || got != want {
			t.Errorf("sent %s, want %s: %v", got, want, err)
		}
	}
}

// fuzz calls try with a Client whose replies are mutations of the captured ones.
func fuzz(f *testing.F, try func(Client)) {
	files, _ := filepath.Glob("testdata/*.json")
	for _, n := range files {
		b, err := os.ReadFile(n)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(b[:len(b)/2])
	}
	f.Fuzz(func(_ *testing.T, in []byte) {
		try(New(ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
			return ceph.Reply{Out: bytes.Clone(in)}, nil
		})))
	})
}

func FuzzMaps(f *testing.F) {
	ctx := f.Context()
	fuzz(f, func(c Client) {
		if m, err := c.Dump(ctx); err == nil {
			m.Find(0)
		}
		if tr, err := c.Tree(ctx); err == nil {
			for _, n := range tr.Nodes {
				tr.Location(n.ID)
			}
		}
		if a, err := c.SafeToDestroy(ctx, 1); err == nil {
			a.IsSafe(1)
		}
		_, _ = c.OkToStop(ctx, 0, 1)
		_, _ = c.Metadata(ctx)
		_, _ = c.DF(ctx)
	})
}

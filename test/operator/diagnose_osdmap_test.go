package operator_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// holdSlowOSDMap connects the plugin to an operator that has dumped the OSD map, which took ten seconds. It returns
// the number of later dumps.
func (w *world) holdSlowOSDMap() *atomic.Int64 {
	var dumps, seconds atomic.Int64
	shared := ceph.NewSharing(ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if cmd.Prefix == "osd dump" {
			dumps.Add(1)
			seconds.Add(10)
		}
		return ceph.Do(ctx, w.ceph, to, cmd)
	}))
	shared.Now = func() time.Time { return time.Unix(seconds.Load(), 0) }

	server := remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return shared, nil }}
	w.plugin.Exec = func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
		server.Serve(ctx, s.In, s.Out)
		return nil
	}

	_, err := osd.Recent(w.Context(), ceph.Recently(shared))
	w.must(err)
	dumps.Store(0)
	return &dumps
}

// Where a dump of the OSD map is slow, the plugin uses the operator's latest copy. It states the copy's age only if the map has
// changed since.
func TestStatusAndWhyCauseNoDumpOfTheOSDMap(t *testing.T) {
	w := newWorld(t)
	dumps := w.holdSlowOSDMap()
	explain := func(subject string) string {
		answer, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: ns}, subject)
		w.must(err)
		var text strings.Builder
		w.must(answer.Render(&text))
		return text.String()
	}

	w.health(why.OK)
	w.statusMatchesButNot("", "OSD map")
	if text := explain("pool/vms"); strings.Contains(text, "OSD map") {
		t.Errorf("want no age of a current map:\n%s", text)
	}

	// The operator has seen neither of these changes.
	w.must(pool.Create(pool.Spec{Name: "new", PGNum: 8}).Do(t.Context(), w.ceph))
	w.ceph.StopOSD(1)

	w.contains(explain("cluster"), "osd.1 on node n1: down")
	w.contains(explain("pool/vms"), "osd.1 on node n1: down", "as of 1s ago")
	w.contains(explain("cephblockpool/vms"), "as of 1s ago")
	w.contains(explain("osd.0"), "as of 1s ago")
	w.contains(explain("pool/new"), "did not exist 1s ago")
	w.statusMatches("Note: +OSD map: pools.* as of 1s ago")

	if n := dumps.Load(); n != 0 {
		t.Errorf("status and why caused %d dumps of the OSD map, want 0", n)
	}
}

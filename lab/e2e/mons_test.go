//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// healingMons is a cluster whose three mons begin on node1.
type healingMons struct{ repairs }

// TestMonsHeal moves and repairs mons under writes. Its steps depend on each other.
func TestMonsHeal(t *testing.T) {
	h := healingMons{repairs{diagnosis{start(t, "e2eheal", 3)}}}
	h.ceph.Patch = `{"spec":{"mgr":{"count":1},"mon":{"count":3,"allowMultiplePerNode":true},"healthCheck":{"daemonHealth":{"mon":{"interval":"10s"}}},
		"placement":{"mon":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[
		{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["node1"]}]}]}}}}}}`
	h.up(t)
	h.blockStorage(t)
	pvc := h.createPVC(t, "pvc-rbd.yaml")
	w := h.startWriter(t, pvc, "node1")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{{"move", h.move}, {"spread", h.spread}, {"host network", h.hostNetwork}, {"corrupt store", h.corruptStore}} {
		if !t.Run(step.name, step.run) {
			return
		}
		t.Logf("longest pause after %s: %v", step.name, w.progress(t).LongestPause)
	}
	report := w.stop(t)
	measured(t, "mons-heal/longest-pause", report.LongestPause)
	h.cluster.verify(t, pvc, "node2", report)
	h.readBack(t)
}

// awaitMons waits until the monmap has exactly these mons, all in quorum, and the cluster is Ready.
func (h healingMons) awaitMons(t *testing.T, limit time.Duration, want ...string) {
	t.Helper()
	last := ""
	testlab.Until(t, limit, fmt.Sprint("the mons are ", want), func(ctx context.Context) error {
		s, err := h.state(ctx)
		if _, message := s.condition("mon"); message != last {
			last = message
			t.Log(time.Now().Format(time.TimeOnly), message)
		}
		if err := errors.Join(err, h.ready(ctx)); err != nil {
			return err
		}
		in, all, err := h.quorum(ctx)
		return errors.Join(err, unless(slices.Equal(in, want) && len(all) == len(want), "the quorum is %v of %v", in, all))
	})
}

func (h healingMons) nodeOfMon(t *testing.T, id string) string {
	t.Helper()
	return h.nodeOf(t, "app=rook-ceph-mon,mon="+id)
}

func (h healingMons) move(t *testing.T) {
	h.patch(t, `{"spec":{"placement":{"mon":null}}}`)
	fmt.Print(h.expect(t, "", "-n "+ceph.Namespace+" mons move a --timeout 150s", 0, "mon a has been replaced"))
	h.awaitMons(t, time.Minute, "b", "c", "d")
	if node := h.nodeOfMon(t, "d"); node == "node1" {
		t.Errorf("the successor is on %s, want another node", node)
	}
}

func (h healingMons) spread(t *testing.T) {
	h.patch(t, `{"spec":{"mon":{"allowMultiplePerNode":false}}}`)
	h.awaitMons(t, 4*time.Minute, "c", "d", "e")
	nodes := []string{h.nodeOfMon(t, "c"), h.nodeOfMon(t, "d"), h.nodeOfMon(t, "e")}
	slices.Sort(nodes)
	if !slices.Equal(nodes, []string{"node1", "node2", "node3"}) {
		t.Errorf("the mons are on %v, want one on each node", nodes)
	}
}

// hostNetwork has no spare node, so each mon frees its own.
func (h healingMons) hostNetwork(t *testing.T) {
	h.patch(t, `{"spec":{"network":{"provider":"host"}}}`)
	h.awaitMons(t, 6*time.Minute, "f", "g", "h")
}

func (h healingMons) corruptStore(t *testing.T) {
	mons, _, err := h.quorum(t.Context())
	noError(t, err)
	id := mons[1]
	node := h.nodeOfMon(t, id)
	damage := strings.Repeat("x", 64)
	begun := time.Now()
	h.damage(t, map[string]string{id: "printf " + damage + " | dd of=store.db/$(cat store.db/CURRENT) conv=notrunc"})
	testlab.Until(t, 2*time.Minute, "the corrupt store is set aside", func(context.Context) error {
		time.Sleep(2 * time.Second)
		kept := h.lab.MustExec(t, node, "sh", "-c", "head -c 64 /var/lib/rook/mon-"+id+"/data/backup-*/store.db/MANIFEST-* 2>&1 || true")
		return unless(strings.Contains(kept, damage), "the backup has %q", kept)
	})
	h.awaitMons(t, 90*time.Second, mons...)
	measured(t, "mons-heal/corrupt-store-until-ready", time.Since(begun))
}

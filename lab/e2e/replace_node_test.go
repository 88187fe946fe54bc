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
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// successorNode is switched off until it takes over from another node.
const successorNode = "node4"

// nodeReplacement is a cluster of three nodes with a mon and one disk each. Node old is replaced.
type nodeReplacement struct {
	*replacements
	old string
}

// TestReplaceNode replaces one of three nodes under checksummed writes. Each subtest can run alone.
// The node is reinstalled with a blank disk, or fenced and removed for a successor. It needs a lab of its own.
func TestReplaceNode(t *testing.T) {
	r := &replacements{cluster: start(t, "e2enode", 4)}
	if r.preexisting {
		t.Skip("the nodes of an existing cluster are not replaced")
	}

	// Images are loaded only into nodes that run.
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	r.lab.Node(t, successorNode, control.Stop)
	r.lab.MustKubectl(t, "delete", "node", successorNode)
	r.ceph.OSDs--
	r.ceph.Patch = `{"spec":{"storage":{"replaceSwappedDisks":true}}}`
	r.up(t)
	r.fill(t)
	r.blockStorage(t)

	// The test cannot follow Ceph while the toolbox moves.
	busy := []string{r.nodeOf(t, "app=rook-ceph-tools"), r.nodeOf(t, "app=rook-ceph-operator")}
	nodes := []string{"node1", "node2", "node3"}
	i := slices.IndexFunc(nodes, func(node string) bool { return !slices.Contains(busy, node) })
	n := nodeReplacement{r, nodes[i]}
	staying := slices.Delete(nodes, i, i+1)
	pvc := r.createPVC(t, "pvc-rbd.yaml")
	w := r.startWriter(t, pvc, staying[0])

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"reinstalled", n.reinstall},
		{"successor", n.handOver},
	} {
		if !t.Run(step.name, step.run) {
			t.FailNow()
		}
		w.progress(t)
	}

	report := w.stop(t)
	measured(t, "replace-node/longest-pause", report.LongestPause)
	r.verify(t, pvc, staying[1], report)
}

// reinstall brings the node back under its name, with a new Node object, an empty system and a blank disk. It runs no command.
func (n nodeReplacement) reinstall(t *testing.T) {
	o := n.powerOff(t)
	n.lab.MustKubectl(t, "delete", "node", n.old)
	n.lab.SwapDisk(t, n.old, o.device, control.Swap{})
	n.lab.Node(t, n.old, control.Reinstall)

	begun := time.Now()
	n.lab.Node(t, n.old, control.Start)
	n.until(t, fmt.Sprintf("osd.%d is rebuilt, and three mons are in quorum", o.id), func(ctx context.Context) error {
		m, err := n.mapOf(ctx, o.id)
		return errors.Join(err, unless(m.uuid != o.uuid, "osd.%d has its old uuid", o.id), n.threeMons(ctx))
	})
	n.untilAllIsWell(t)
	measured(t, "replace-node/reinstalled/from-start-to-clean", time.Since(begun))

	n.sameOSDs(t)
	if now := n.osd(t, o.id); now.node != n.old {
		t.Errorf("osd.%d is on %s, want %s", o.id, now.node, n.old)
	}
	n.readAll(t)
}

// handOver removes the node before its successor joins. The node is fenced, and its Node object stays.
func (n nodeReplacement) handOver(t *testing.T) {
	o := n.powerOff(t)
	n.lab.MustKubectl(t, "-n", ceph.Namespace, "annotate", "cephcluster", "rook-ceph", "castellan.ceph.io/fence-nodes="+n.old)
	n.untilField(t, "{.status.lostNodes[*].state}", "Fenced")
	address := n.field(t, "{.status.lostNodes[0].addresses[0]}")
	if blocklist := n.mustCeph(t, "osd", "blocklist", "ls"); !strings.Contains(blocklist, address+":0/32 ") {
		t.Fatalf("the blocklist is %q, want it to have %s", blocklist, address)
	}

	cmd, out := n.plugin(t, "-n", ceph.Namespace, "node", "remove", n.old, "--confirm", "yes-"+n.old+"-is-off-for-good", "--watch")
	t.Cleanup(func() { t.Log(out) })
	out.waitFor(t, fmt.Sprintf("the removal waits until the cluster can lose osd.%d", o.id))
	n.untilField(t, "{.status.lostNodes[*].reason}", "Removing")

	begun := time.Now()
	n.lab.Node(t, successorNode, control.Start)
	n.until(t, "the command ends", func(context.Context) error {
		return unless(strings.Contains(out.String(), "node "+n.old+": removed"), "it has printed: %s", out)
	})
	noError(t, cmd.Wait())
	n.until(t, "three mons are in quorum", n.threeMons)
	n.untilAllIsWell(t)
	measured(t, "replace-node/successor/from-start-to-clean", time.Since(begun))

	n.expectPurged(t, o, `"`+n.old+`"`)
	n.expectNothingLeft(t, address)
	n.readAll(t)
}

// powerOff stops the node, waits until Kubernetes and Ceph have noticed, and returns its OSD.
func (n nodeReplacement) powerOff(t *testing.T) osd {
	t.Helper()
	var o osd
	for id := range n.ceph.OSDs {
		if n.nodeOf(t, fmt.Sprintf("app=rook-ceph-osd,ceph-osd-id=%d", id)) == n.old {
			o = n.osd(t, id)
		}
	}
	if o.node == "" {
		t.Fatalf("%s has no OSD", n.old)
	}

	n.lab.Node(t, n.old, control.Stop)
	n.until(t, n.old+" is unreachable and its OSD is down", func(ctx context.Context) error {
		s, err := n.state(ctx)
		lost := n.field(t, "{.status.lostNodes[*].name}")
		return errors.Join(err, unless(lost == n.old && s.Status.OSD.Up == 2, "the lost nodes are %q, and %d OSDs are up", lost, s.Status.OSD.Up))
	})
	return o
}

// until is testlab.Until that logs each change of what the operator reports.
func (n nodeReplacement) until(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	last := ""
	testlab.Until(t, stepTimeout, what, func(ctx context.Context) error {
		time.Sleep(2 * time.Second) // each check takes CPU time from the nodes
		status := n.field(t, `{.status.message}{"\n  mon: "}{.status.components.mon.message}`+
			`{"\n  OSDs: "}{.status.storage.replacements[*].waitingFor}{"\n  lost: "}{.status.lostNodes[*].message}`)
		if status != last {
			last = status
			t.Log(time.Now().Format(time.TimeOnly), status)
		}
		return try(ctx)
	})
}

// field evaluates a JSONPath template on the CephCluster.
func (n nodeReplacement) field(t *testing.T, template string) string {
	t.Helper()
	return strings.TrimSpace(n.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster", "rook-ceph", "-o", "jsonpath="+template))
}

func (n nodeReplacement) untilField(t *testing.T, template, want string) {
	t.Helper()
	n.until(t, fmt.Sprintf("%s is %q", template, want), func(context.Context) error {
		got := n.field(t, template)
		return unless(got == want, "it is %q", got)
	})
}

func (n nodeReplacement) threeMons(ctx context.Context) error {
	in, all, err := n.quorum(ctx)
	return errors.Join(err, unless(len(in) == 3 && len(all) == 3, "the quorum is %v of %v", in, all))
}

// untilAllIsWell waits until all copies are back, and the status lists no replacement and no lost node.
func (n nodeReplacement) untilAllIsWell(t *testing.T) {
	t.Helper()
	n.until(t, "the cluster is healthy, and nothing is in progress", func(ctx context.Context) error {
		if pending := n.field(t, "{.status.storage.replacements[*].id}{.status.lostNodes[*].name}"); pending != "" {
			return fmt.Errorf("the status still lists %s", pending)
		}
		return errors.Join(n.ready(ctx), n.healthy(ctx, n.ceph.OSDs))
	})
}

// expectNothingLeft fails the test if the old node has a mon, an OSD or any part of a fence.
func (n nodeReplacement) expectNothingLeft(t *testing.T, address string) {
	t.Helper()
	const hosts = `jsonpath={.items[*].spec.template.spec.nodeSelector.kubernetes\.io/hostname}`
	pinned := n.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "deployments", "-l", "app in (rook-ceph-mon, rook-ceph-osd)", "-o", hosts)
	if strings.Contains(pinned, n.old) || strings.Count(pinned, successorNode) != 2 {
		t.Errorf("the mons and OSDs are on %s, want none on %s, and one of each on %s", pinned, n.old, successorNode)
	}

	if blocklist := n.mustCeph(t, "osd", "blocklist", "ls"); strings.Contains(blocklist, address+":0/32 ") {
		t.Errorf("the blocklist is %q, want no entry for the address %s", blocklist, address)
	}
	records := n.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "configmaps", "castellan-fence-"+n.old, "castellan-clients-"+n.old, "--ignore-not-found", "-o", "name")
	if strings.TrimSpace(records) != "" {
		t.Errorf("%s is left, want no record of %s", records, n.old)
	}
}

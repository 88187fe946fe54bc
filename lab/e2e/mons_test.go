//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// healingMons is a cluster whose three mons begin on node1.
type healingMons struct{ repairs }

// TestMonsHeal moves and repairs mons under writes. Its steps depend on each other.
// It covers mons move, mons that spread from one node to three, a change to the host network, and a corrupt store.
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

// movableVolumes is the directory of the mons' volumes on every node. The lab has no network storage, so the test copies a
// volume to the node on which its mon will start next.
const movableVolumes = "/var/lib/rook/movable"

// TestMonsShareANode locks a mon out of its node, and then powers off a third mon's node. The two remaining mons must form
// a quorum on one node, which has no memory left for another mon, and must separate again. It needs an empty lab.
func TestMonsShareANode(t *testing.T) {
	h := healingMons{repairs{diagnosis{start(t, "e2eshare", 3)}}}
	h.offerMovableVolumes(t)
	h.ceph.Patch = `{"spec":{"resources":{"mon":` + smallMonResources(t) + `},"healthCheck":{"daemonHealth":{"mon":{"interval":"10s"}}},
		"mon":{"count":3,"volumeClaimTemplate":{"spec":{"storageClassName":"movable","resources":{"requests":{"storage":"5Gi"}}}}}}}`
	h.up(t)

	// The operator and the toolbox must survive the power cut.
	mons := []string{"a", "b", "c"}
	busy := []string{h.nodeOf(t, "app=rook-ceph-operator"), h.nodeOf(t, "app=rook-ceph-tools")}
	victim := mons[slices.IndexFunc(mons, func(id string) bool { return !slices.Contains(busy, h.nodeOfMon(t, id)) })]
	others := slices.DeleteFunc(slices.Clone(mons), func(id string) bool { return id == victim })
	lockedOut, holder := others[0], others[1]
	victimNode, sharedNode, cordonedNode := h.nodeOfMon(t, victim), h.nodeOfMon(t, lockedOut), h.nodeOfMon(t, holder)

	t.Logf("mon %s takes %s from mon %s", holder, sharedNode, lockedOut)
	h.lab.MustKubectl(t, "cordon", cordonedNode)
	h.stopMons(t, lockedOut, holder)
	h.copyVolume(t, holder, cordonedNode, sharedNode)
	h.startMon(t, holder)
	h.awaitQuorum(t, holder, victim)
	h.startMon(t, lockedOut)
	h.awaitUnschedulable(t, lockedOut)
	h.fillMemory(t, sharedNode)

	begun := time.Now()
	h.lab.Node(t, victimNode, control.Stop)
	h.awaitQuorum(t, lockedOut, holder)
	measured(t, "mons-share/power-cut-until-quorum", time.Since(begun))
	if first, second := h.nodeOfMon(t, lockedOut), h.nodeOfMon(t, holder); first != sharedNode || second != sharedNode {
		t.Fatalf("the mons are on %s and %s, want both on %s", first, second, sharedNode)
	}
	h.untilPrints(t, "Running", "-n", "default", "get", "pod", "filler", "-o", "jsonpath={.status.phase}")
	h.untilPrints(t, "", "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-mon", "--field-selector=status.phase=Failed", "-o", "name")
	h.readBack(t)

	h.lab.Node(t, victimNode, control.Start)
	h.awaitQuorum(t, mons...)
	testlab.Until(t, stepTimeout, "the status says that the mons share a node", func(ctx context.Context) error {
		s, err := h.state(ctx)
		_, message := s.condition("mon")
		return errors.Join(err, unless(strings.Contains(message, "shares node "+sharedNode), "it says %q", message))
	})

	// The taint keeps the released mon waiting while its volume is copied.
	h.lab.MustKubectl(t, "taint", "node", cordonedNode, "copying:NoSchedule")
	h.lab.MustKubectl(t, "uncordon", cordonedNode)
	h.awaitUnschedulable(t, lockedOut)
	h.awaitQuorum(t, holder, victim)
	h.copyVolume(t, lockedOut, sharedNode, cordonedNode)
	h.lab.MustKubectl(t, "taint", "node", cordonedNode, "copying-")
	h.awaitMons(t, stepTimeout, mons...)
	if node := h.nodeOfMon(t, lockedOut); node != cordonedNode {
		t.Errorf("mon %s is on %s, want it alone on %s", lockedOut, node, cordonedNode)
	}
	h.untilHealthy(t, stepTimeout, h.ceph.OSDs)
	h.readBack(t)
}

// smallMonResources returns the mons' resources in the values for small nodes, as JSON.
func smallMonResources(t *testing.T) string {
	text, err := os.ReadFile(inRepository(t, "deploy/examples/values/small-nodes.yaml"))
	noError(t, err)
	var values struct {
		Spec struct {
			Resources map[string]json.RawMessage `json:"resources"`
		} `json:"cephClusterSpec"`
	}
	noError(t, yaml.Unmarshal(text, &values))
	return string(values.Spec.Resources["mon"])
}

// offerMovableVolumes creates a volume for each initial mon that the scheduler accepts on any node.
func (h healingMons) offerMovableVolumes(t *testing.T) {
	for _, id := range []string{"a", "b", "c"} {
		h.lab.Apply(t, fmt.Sprintf(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: movable-%[1]s}
spec:
  storageClassName: movable
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: %[2]s, name: rook-ceph-mon-%[1]s}
  hostPath: {path: %[3]s/%[1]s, type: DirectoryOrCreate}
`, id, ceph.Namespace, movableVolumes))
	}
}

// copyVolume copies the volume of a stopped mon to another node.
func (h healingMons) copyVolume(t *testing.T, id, from, to string) {
	dirOn := func(node string) string { return filepath.Join(h.lab.Dir, "nodes", node, movableVolumes) }
	noError(t, os.MkdirAll(dirOn(to), 0o755))
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", filepath.Join(dirOn(from), id), dirOn(to)).CombinedOutput(); err != nil {
		t.Fatalf("copying the volume of mon %s: %v: %s", id, err, out)
	}
}

// stopMons stops mons, and keeps the operator from starting them.
func (h healingMons) stopMons(t *testing.T, ids ...string) {
	for _, id := range ids {
		h.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "deployment", "rook-ceph-mon-"+id, "--type=merge", "-p",
			`{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":"true"}},"spec":{"replicas":0}}`)
	}
	for _, id := range ids {
		h.untilPrints(t, "", "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-mon,mon="+id, "-o", "name")
	}
}

func (h healingMons) startMon(t *testing.T, id string) {
	h.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "deployment", "rook-ceph-mon-"+id, "--type=merge", "-p",
		`{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":null}},"spec":{"replicas":1}}`)
}

// awaitQuorum waits until exactly these mons are in quorum.
func (h healingMons) awaitQuorum(t *testing.T, ids ...string) {
	t.Helper()
	want := slices.Sorted(slices.Values(ids))
	testlab.Until(t, stepTimeout, fmt.Sprint("the quorum is ", want), func(ctx context.Context) error {
		var quorum struct {
			Names []string `json:"quorum_names"`
		}
		err := h.cephJSON(ctx, &quorum, "--connect-timeout=5", "quorum_status")
		slices.Sort(quorum.Names)
		return errors.Join(err, unless(slices.Equal(quorum.Names, want), "the quorum is %v", quorum.Names))
	})
}

// awaitUnschedulable waits until a mon's only pod has no node.
func (h healingMons) awaitUnschedulable(t *testing.T, id string) {
	t.Helper()
	h.untilPrints(t, corev1.PodReasonUnschedulable+";", "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-mon,mon="+id,
		"-o", `jsonpath={range .items[*]}{.status.conditions[?(@.type=="PodScheduled")].reason};{end}`)
}

// fillMemory starts a pod that requests all but 100 MiB of the memory that a node has left.
func (h healingMons) fillMemory(t *testing.T, name string) {
	node, err := h.lab.Kube().CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{})
	noError(t, err)
	pods, err := h.lab.Kube().CoreV1().Pods("").List(t.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + name})
	noError(t, err)

	free := node.Status.Allocatable.Memory().Value()
	for i := range pods.Items {
		if pod := &pods.Items[i]; !ended(pod) {
			for _, container := range pod.Spec.Containers {
				free -= container.Resources.Requests.Memory().Value()
			}
		}
	}

	h.lab.Apply(t, fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: filler, namespace: default}
spec:
  nodeName: %s
  terminationGracePeriodSeconds: 0
  containers:
    - {name: filler, image: %s, command: [sleep, infinity], resources: {requests: {memory: "%d"}}}
`, name, build.ImageCeph, free-100<<20))
	h.untilPrints(t, "Running", "-n", "default", "get", "pod", "filler", "-o", "jsonpath={.status.phase}")
}

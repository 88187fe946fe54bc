//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestSmoke does what "make up" does, on three OSDs. CI runs it, so it makes no
// assertions about timing.
func TestSmoke(t *testing.T) {
	c := start(t, "e2esmoke", 3)
	c.up(t)
	c.checkOpenFiles(t, "ceph-mon", "ceph-mgr", "ceph-osd")
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, c.ceph.BlockStorage(stepContext(t)))
	noError(t, c.ceph.Verify(stepContext(t), binDir()))

	c.lab.Apply(t, fmt.Sprintf(toolboxJob, ceph.Namespace, ceph.OperatorImage))
	defer c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "job/toolbox-job")
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Complete", "--timeout=3m", "job/toolbox-job")
}

// toolboxJob uses the image as Rook's toolbox-job.yaml does.
const toolboxJob = `apiVersion: batch/v1
kind: Job
metadata: {name: toolbox-job, namespace: %[1]s}
spec:
  template:
    spec:
      restartPolicy: Never
      initContainers:
        - name: config
          image: %[2]s
          command: [/usr/local/bin/toolbox.sh, --skip-watch]
          volumeMounts: [{name: etc, mountPath: /etc/ceph}, {name: mons, mountPath: /etc/rook}, {name: key, mountPath: /var/lib/rook-ceph-mon}]
      containers:
        - {name: script, image: "%[2]s", command: [ceph, status], volumeMounts: [{name: etc, mountPath: /etc/ceph}]}
      volumes:
        - {name: etc, emptyDir: {}}
        - {name: mons, configMap: {name: rook-ceph-mon-endpoints, items: [{key: data, path: mon-endpoints}]}}
        - {name: key, secret: {secretName: rook-ceph-mon, items: [{key: ceph-secret, path: secret.keyring}]}}
`

// TestBlockVolumes takes the RBD examples through a volume's lifecycle.
// Volumes, also erasure coded and in a RADOS namespace, are moved, expanded, snapshotted, restored, cloned and deleted. Writes go on during
// an operator restart, a mon failover and a key rotation.
func TestBlockVolumes(t *testing.T) {
	c := start(t, "e2eblock", 3)
	c.up(t)
	c.blockStorage(t)
	t.Run("replicated", func(t *testing.T) { testBlockLifecycle(t, c, "replicapool", "") })
	t.Run("erasure coded", func(t *testing.T) {
		noError(t, c.ceph.ApplyExamples(t.Context(), "pool-ec.yaml", "storageclass-rbd-ec.yaml"))
		for _, pool := range []string{"replicated-metadata-pool", "ec-data-pool"} {
			noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", pool))
		}
		testBlockLifecycle(t, c, "replicated-metadata-pool", "ec-data-pool", "rook-ceph-block", "rook-ceph-block-ec")
	})
	t.Run("RADOS namespace", func(t *testing.T) {
		noError(t, c.ceph.ApplyExamples(t.Context(), "radosnamespace.yaml", "storageclass-rbd-radosnamespace.yaml", "snapshotclass-rbd-radosnamespace.yaml"))
		noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpoolradosnamespaces.ceph.rook.io", "namespace-a"))
		testBlockLifecycle(t, c, "replicapool/namespace-a", "", "rook-ceph-block", "rook-ceph-block-rados-ns", "-snapclass", "-snapclass-rados-ns")
	})
	t.Run("disruptions", func(t *testing.T) { testBlockDisruptions(t, c) })
}

// testBlockLifecycle expects images in location, "pool" or "pool/namespace".
// classes are old, new pairs of class names to replace in the examples.
func testBlockLifecycle(t *testing.T, c *cluster, location, dataPool string, classes ...string) {
	pvc := c.createPVC(t, "pvc-rbd.yaml", classes...)
	var image struct {
		Size     int64
		DataPool string `json:"data_pool"`
	}
	out, err := c.ceph.Tool(stepContext(t), nil, "rbd", "info", "--format=json", location+"/"+c.volumeOf(t, pvc).VolumeAttributes["imageName"])
	noError(t, err)
	noError(t, json.Unmarshal(out, &image))
	if image.Size != 1<<30 || image.DataPool != dataPool {
		t.Errorf("the image is %+v, want 1 GiB with data pool %q", image, dataPool)
	}

	w := c.startWriter(t, pvc, "node1")
	c.checkCopies(t, pvc, "rbd", []*writer{w}, classes...)
	r := w.stop(t)
	c.expandPVC(t, pvc)
	c.verify(t, pvc, "node2", r)
	c.checkExpanded(t, pvc, "rbd")
	c.deleteVolumes(t, pvc.Namespace, "rbd", "ls", location)
}

// checkCopies snapshots, restores and clones a volume while it is being
// written. Each copy must have the writes acknowledged before it was taken, and
// the restored one must lack a later write.
func (c *cluster) checkCopies(t *testing.T, pvc ceph.PVC, driver string, writers []*writer, classes ...string) {
	t.Helper()
	beforeSnapshot := progressOf(t, writers)
	c.createSnapshot(t, pvc, driver, classes...)
	c.lab.MustKubectl(t, "-n", pvc.Namespace, "exec", writers[0].pod.Name, "--", "dd", "if=/dev/zero", "of=after-snapshot", "count=1", "conv=fsync")

	restored := c.createPVCIn(t, pvc.Namespace, "pvc-"+driver+"-restore.yaml", classes...)
	nodes := volumeNodes()
	c.verify(t, restored, nodes[1], beforeSnapshot...)
	c.runOnVolume(t, restored, nodes[1], "test", "!", "-e", "after-snapshot")

	beforeClone := progressOf(t, writers)
	c.verify(t, c.createPVCIn(t, pvc.Namespace, "pvc-"+driver+"-clone.yaml", classes...), nodes[len(nodes)-1], beforeClone...)
}

func progressOf(t *testing.T, writers []*writer) (reports []writerReport) {
	t.Helper()
	for _, w := range writers {
		reports = append(reports, w.progress(t))
	}
	return reports
}

func (c *cluster) waitForField(t testing.TB, namespace, object, field, value string) {
	t.Helper()
	c.lab.MustKubectl(t, "-n", namespace, "wait", object, "--for=jsonpath={"+field+"}="+value, "--timeout="+stepTimeout.String())
}

// expandPVC requests 2 GiB and waits until the volume has grown in Ceph.
func (c *cluster) expandPVC(t *testing.T, pvc ceph.PVC) {
	t.Helper()
	pv := c.lab.MustKubectl(t, "-n", pvc.Namespace, "patch", "pvc", pvc.Name, "-p", `{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}`, "-o", "jsonpath={.spec.volumeName}")
	c.waitForField(t, pvc.Namespace, "pv/"+pv, ".spec.capacity.storage", "2Gi")
}

// checkExpanded checks that the example pod sees a file system of about 2 GiB.
func (c *cluster) checkExpanded(t *testing.T, pvc ceph.PVC, driver string) {
	t.Helper()
	pod := c.createExample(t, pvc.Namespace, "pod-"+driver+".yaml")
	_, err := c.ceph.WaitPod(stepContext(t), &corev1.Pod{Namespace: pvc.Namespace, Name: pod}, corev1.PodRunning)
	noError(t, err)
	c.waitForField(t, pvc.Namespace, "pvc/"+pvc.Name, ".status.capacity.storage", "2Gi")
	var blocks, blockSize int64
	_, err = fmt.Sscan(c.lab.MustKubectl(t, "-n", pvc.Namespace, "exec", pod, "--", "stat", "-f", "-c", "%b %s", "/data"), &blocks, &blockSize)
	noError(t, err)
	if mib := blocks * blockSize >> 20; mib < 1900 || mib > 2048 {
		t.Errorf("the expanded file system has %d MiB, want about 2048", mib)
	}
}

// deleteVolumes deletes the PVCs and snapshots of a namespace and waits until
// the toolbox command list no longer prints any of them.
func (c *cluster) deleteVolumes(t *testing.T, namespace string, list ...string) {
	t.Helper()
	handles := strings.Fields(c.lab.MustKubectl(t, "get", "pv,volumesnapshotcontents", "-o", fmt.Sprintf(
		`jsonpath={.items[?(@.spec.claimRef.namespace==%[1]q)].spec.csi.volumeHandle} {.items[?(@.spec.volumeSnapshotRef.namespace==%[1]q)].status.snapshotHandle}`, namespace)))
	inCeph := func(ctx context.Context) ([]string, error) {
		out, err := c.ceph.Tool(ctx, nil, list...)
		const uuidLength = 36
		return slices.DeleteFunc(slices.Clone(handles), func(h string) bool { return !strings.Contains(string(out), h[len(h)-uuidLength:]) }), err
	}
	if found, err := inCeph(stepContext(t)); err != nil || len(found) == 0 {
		t.Fatalf("%v lists none of %v: %v", list, handles, err)
	}
	c.lab.MustKubectl(t, "-n", namespace, "delete", "pods,pvc,volumesnapshots", "--all", "--timeout="+stepTimeout.String())
	testlab.Until(t, stepTimeout, "the volumes are deleted in Ceph", func(ctx context.Context) error {
		left, err := inCeph(ctx)
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%v remain", left)
		}
		return err
	})
}

// disruption is an event that applications must survive.
type disruption struct {
	name string
	run  func(*testing.T)
}

// survive runs each disruption as a subtest with a new writer on each of nodes,
// then verifies each writer's records on the next node.
func (c *cluster) survive(t *testing.T, pvc ceph.PVC, nodes []string, disruptions ...disruption) {
	for _, d := range disruptions {
		ok := t.Run(d.name, func(t *testing.T) {
			var writers []*writer
			for _, node := range nodes {
				writers = append(writers, c.startWriter(t, pvc, node))
			}
			d.run(t)
			var longest time.Duration
			for i, w := range writers {
				r := w.stop(t)
				c.verify(t, pvc, nextVolumeNode(nodes[i]), r)
				longest = max(longest, r.LongestPause)
			}
			measured(t, pvc.Name+"/"+strings.ReplaceAll(d.name, " ", "-")+"/longest-pause", longest)
		})
		if !ok {
			t.FailNow()
		}
	}
}

func testBlockDisruptions(t *testing.T, c *cluster) {
	pvc := c.createPVC(t, "pvc-rbd.yaml")
	c.survive(t, pvc, []string{"node1"},
		disruption{"operator restart", c.restartAndReconcile},
		disruption{"mon failover", c.failOverFrozenMon},
		disruption{"key rotation", c.rotateCSIKeys})
	// The provisioner must work with the new key and mon endpoints too.
	c.createPVCIn(t, pvc.Namespace, "pvc-rbd-clone.yaml")
	c.deleteVolumes(t, pvc.Namespace, "rbd", "ls", "replicapool")
}

func (c *cluster) restartAndReconcile(t *testing.T) {
	c.restartOperator(t, true)
	c.idle(t, stepTimeout)
}

// failOverFrozenMon freezes the leader and waits until config.json names its replacement.
func (c *cluster) failOverFrozenMon(t *testing.T) {
	// Three nodes leave no spare one for the new mon.
	c.patch(t, `{"spec":{"mon":{"allowMultiplePerNode":true},"healthCheck":{"daemonHealth":{"mon":{"interval":"2s","timeout":"10s"}}}}}`)
	defer c.patch(t, `{"spec":{"healthCheck":{"daemonHealth":{"mon":null}}}}`)
	testlab.Until(t, stepTimeout, "the cluster is Ready", c.ready)
	names, before, err := c.quorum(t.Context())
	noError(t, err)
	lost := names[0]
	c.signal(t, "app=rook-ceph-mon,mon="+lost, "ceph-mon", syscall.SIGSTOP)
	var config string
	testlab.Until(t, stepTimeout, "config.json drops mon "+lost, func(ctx context.Context) error {
		cm, err := c.lab.Kube().CoreV1().ConfigMaps(ceph.Namespace).Get(ctx, "ceph-csi-config", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if config = cm.Data["config.json"]; strings.Contains(config, before[lost]+":") {
			return fmt.Errorf("it has %s", config)
		}
		in, addresses, err := c.quorum(ctx)
		if err == nil && (len(in) != 3 || slices.ContainsFunc(in, func(m string) bool { return !strings.Contains(config, addresses[m]+":") })) {
			err = fmt.Errorf("the quorum is %v of %v, and config.json has %s", in, addresses, config)
		}
		return err
	})
}

// rotateCSIKeys moves to the next key generation and keeps the previous one,
// which mounted volumes still use.
func (c *cluster) rotateCSIKeys(t *testing.T) {
	user := func(ctx context.Context, secret string) string {
		s, err := c.lab.Kube().CoreV1().Secrets(ceph.Namespace).Get(ctx, secret, metav1.GetOptions{})
		noError(t, err)
		return string(s.Data["userID"])
	}
	old := user(t.Context(), "rook-csi-rbd-node")
	generation := 2
	if n, err := strconv.Atoi(strings.TrimPrefix(old, "csi-rbd-node.")); err == nil {
		generation = n + 1
	}
	c.patch(t, fmt.Sprintf(`{"spec":{"security":{"cephx":{"csi":{"keyRotationPolicy":"KeyGeneration","keyGeneration":%d,"keepPriorKeyCountMax":1}}}}}`, generation))
	testlab.Until(t, stepTimeout, "the Secrets have the new users", func(ctx context.Context) error {
		for _, name := range []string{"csi-rbd-node", "csi-rbd-provisioner"} {
			if got := user(ctx, "rook-"+name); got != fmt.Sprintf("%s.%d", name, generation) {
				return fmt.Errorf("rook-%s has %s", name, got)
			}
		}
		return c.ready(ctx)
	})
	// A mounted volume would notice a removed key only when its ticket expires.
	noError(t, c.cephJSON(t.Context(), new(any), "auth", "get", "client."+old))
}

//go:build lab

package e2e

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// The drivers, which are also the names of an application's volumes and containers.
const (
	rbdDriver    = "rbd"
	cephfsDriver = "cephfs"
)

// moveLab has Ceph on two ordinary nodes, and two kernel nodes between which volumes move.
type moveLab struct {
	*cluster
	// addresses are those of the kernel nodes, by name.
	addresses map[string]string
}

// startMoveLab creates a cluster with the given network provider, and the RBD driver. fields are further
// members of its spec, as JSON.
func startMoveLab(t *testing.T, provider string, fields ...string) *moveLab {
	t.Helper()
	l := &moveLab{cluster: start(t, "e2elost", 2), addresses: map[string]string{}}
	l.ceph.Config = []string{"osd_pool_default_size = 1", "mon_warn_on_pool_no_redundancy = false"}
	spec := fmt.Sprintf(`"mon":{"count":1},"mgr":{"count":1},"network":{"provider":%q}`, provider)
	l.ceph.Patch = `{"spec":{` + strings.Join(append(fields, spec), ",") + `}}`
	if l.preexisting {
		if got := l.kubectl(t, "get", "cephcluster/rook-ceph", "-o", "jsonpath={.spec.network.provider}"); got != provider {
			t.Fatalf("the cluster has the network provider %q, want %q: use another lab", got, provider)
		}
		l.revive(t)
	}
	if os.Getenv(envAttach) == "" {
		noError(t, ceph.LoadDriver(t.Context(), binDir()))
		noError(t, l.ceph.Install(stepContext(t))) // the CRDs and RBAC of a reused lab may be older
	}
	l.up(t)
	noError(t, l.ceph.ApplyExamples(t.Context(), "pool-test.yaml"))
	l.lab.Apply(t, readExample(t, "storageclass-rbd.yaml", "layering,fast-diff,object-map,deep-flatten,exclusive-lock", "layering"))
	l.joinKernelNodes(t, kernelnode.Names()...)
	noError(t, l.ceph.PrepareDriver(stepContext(t), rbdDriver))
	noError(t, l.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))
	return l
}

// joinKernelNodes adds those of the kernel nodes that the lab lacks.
func (l *moveLab) joinKernelNodes(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		g, err := kernelnode.Open(l.lab.Name, name)
		if errors.Is(err, guest.ErrNotUp) {
			g, err = kernelnode.Join(t.Context(), l.lab.Name, name)
		}
		noError(t, err)
		l.addresses[name] = g.Address().Addr().String()
	}
}

// revive reconnects or boots the kernel nodes that an earlier run has left lost.
func (l *moveLab) revive(t *testing.T) {
	t.Helper()
	for _, name := range kernelnode.Names() {
		_, err := kernelnode.Open(l.lab.Name, name)
		switch {
		case errors.Is(err, guest.ErrNotUp):
		case err == nil:
			noError(t, kernelnode.Heal(l.lab.Name, name))
		default:
			l.reboot(t, name)
		}
	}
}

func (l *moveLab) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return l.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
}

// moveDriver takes the driver and whether it fences. Its node plugin stays on a tainted node, as with
// the example OperatorConfig.
const moveDriver = `apiVersion: csi.ceph.io/v1
kind: Driver
metadata: {name: rook-ceph.%s.csi.ceph.com, namespace: rook-ceph}
spec:
  imageSet: {name: standin}
  enableFencing: %t
  snapshotPolicy: none
  leaderElection: {leaseDuration: 20, renewDeadline: 15, retryPeriod: 3}
  controllerPlugin: {replicas: 1}
  nodePlugin: {tolerations: [{operator: Exists}]}
`

// runDrivers waits until the drivers run on all nodes, with or without their own fencing.
func (l *moveLab) runDrivers(t *testing.T, fencing bool, drivers ...string) {
	t.Helper()
	for _, driver := range drivers {
		l.lab.Apply(t, fmt.Sprintf(moveDriver, driver, fencing))
	}
	l.awaitDrivers(t, drivers...)
}

// awaitDrivers waits until the pods of the drivers match their current spec.
func (l *moveLab) awaitDrivers(t *testing.T, drivers ...string) {
	t.Helper()
	for _, driver := range drivers {
		name := ceph.Namespace + "." + driver + ".csi.ceph.com"
		generation := l.kubectl(t, "get", "drivers.csi.ceph.io/"+name, "-o", "jsonpath={.metadata.generation}")
		l.waitForField(t, ceph.Namespace, "drivers.csi.ceph.io/"+name, ".status.observedGeneration", generation)
		l.kubectl(t, "rollout", "status", "daemonset/"+name+"-nodeplugin", "--timeout="+stepTimeout.String())
		l.kubectl(t, "rollout", "status", "deployment/"+name+"-ctrlplugin", "--timeout="+stepTimeout.String())
		for node := range l.addresses {
			noError(t, l.ceph.WaitRegistered(stepContext(t), driver, node))
		}
	}
}

// moveFilesystem takes spec.metadataServer.
const moveFilesystem = `apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: myfs, namespace: rook-ceph}
spec:
  metadataPool: {replicated: {size: 1, requireSafeReplicaSize: false}}
  dataPools: [{name: replicated, replicated: {size: 1, requireSafeReplicaSize: false}}]
  metadataServer: %s
---
apiVersion: ceph.rook.io/v1
kind: CephFilesystemSubVolumeGroup
metadata: {name: myfs-csi, namespace: rook-ceph}
spec: {name: csi, filesystemName: myfs}
`

func (l *moveLab) addFilesystem(t *testing.T, metadataServer string) {
	t.Helper()
	l.lab.Apply(t, fmt.Sprintf(moveFilesystem, metadataServer))
	noError(t, l.ceph.PrepareDriver(stepContext(t), cephfsDriver))
	noError(t, l.ceph.ApplyExamples(t.Context(), "storageclass-cephfs.yaml"))
	noError(t, l.ceph.WaitReady(stepContext(t), "cephfilesystemsubvolumegroups.ceph.rook.io", "myfs-csi"))
}

// reboot boots a kernel node, whether it was running or not.
func (l *moveLab) reboot(t *testing.T, node string) {
	t.Helper()
	noError(t, kernelnode.PowerOff(t.Context(), l.lab.Name, node))
	_, err := kernelnode.PowerOn(t.Context(), l.lab.Name, node, kernelnode.Boot{})
	noError(t, err)
}

// flushScript succeeds once the writers have ended and what the node had cached for its images has reached
// Ceph or been refused. Freezing ext4 writes its journal to the final places, as unmounting does.
const flushScript = `! pgrep -f '^csi-standin write' || exit 1
for mount in $(findmnt -nro SOURCE,TARGET -t ext4 | grep ^/dev/rbd | cut -d' ' -f2); do
	if fsfreeze -f $mount; then fsfreeze -u $mount; fi
done
before=$(cat /sys/block/rbd*/stat); sleep 2 # the kubelet may be unmounting
test "$before" = "$(cat /sys/block/rbd*/stat)" && ! cat /sys/block/rbd*/inflight | grep '[1-9]'`

// reconnect heals a partition, and waits until the node has done all the harm that it can.
func (l *moveLab) reconnect(t *testing.T, node string) {
	t.Helper()
	noError(t, kernelnode.Heal(l.lab.Name, node))
	g, err := kernelnode.Open(l.lab.Name, node)
	noError(t, err)
	testlab.Until(t, stepTimeout, node+" has sent its queued writes", func(ctx context.Context) error {
		_, err := g.Output(ctx, "sh", "-c", flushScript)
		if err != nil {
			time.Sleep(time.Second) // the node is slow
		}
		return err
	})
}

// awaitUnknown returns when Kubernetes marked a node as lost.
func (l *moveLab) awaitUnknown(t *testing.T, node string) (since time.Time) {
	t.Helper()
	testlab.Until(t, stepTimeout, node+" is unreachable", func(ctx context.Context) error {
		n, err := l.lab.Kube().CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, c := range n.Status.Conditions {
			if c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown {
				since = c.LastTransitionTime.Time
				return nil
			}
		}
		return errors.New("it is not")
	})
	return since
}

// application is a StatefulSet on the kernel nodes, with a ReadWriteOnce volume and a writer for each
// driver. Each of its pods writes a file of its own, named after its UID.
type application struct {
	*moveLab
	namespace string
	volumes   map[string]*corev1.CSIPersistentVolumeSource
	// pods are all that have written so far.
	pods []*applicationPod
}

// applicationPod follows a pod's logs, so that the acknowledged writes are known after its node is lost.
type applicationPod struct {
	file, node string
	mu         sync.Mutex
	reports    map[string]writerReport // the last one of each driver
}

func (p *applicationPod) report(driver string) writerReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reports[driver]
}

// applicationSet takes the containers and the volumes.
const applicationSet = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: writer, namespace: %s}
spec:
  replicas: 0
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      terminationGracePeriodSeconds: 10
      tolerations: [{key: ` + kernelnode.Taint + `, operator: Exists}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [` + kernelnode.Name + `, ` + kernelnode.SecondName + `]}]
      containers: [%s]
      volumes: [%s]
`

const applicationContainer = `{name: %[1]s, image: "` + ceph.DriverImage + `", workingDir: /data, command: [csi-standin, write, "$(UID)", 250ms],
        env: [{name: UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}], volumeMounts: [{name: %[1]s, mountPath: /data}]}`

// newApplication creates the volumes and a StatefulSet without a pod.
func (l *moveLab) newApplication(t *testing.T, drivers ...string) *application {
	t.Helper()
	a := &application{moveLab: l, volumes: map[string]*corev1.CSIPersistentVolumeSource{}}
	var containers, volumes []string
	for _, driver := range drivers {
		example, changes := "pvc-"+driver+".yaml", []string{"1Gi", "64Mi", "ReadWriteMany", "ReadWriteOnce"}
		var pvc ceph.PVC
		if a.namespace == "" {
			pvc = l.createPVC(t, example, changes...)
		} else {
			pvc = l.createPVCIn(t, a.namespace, example, changes...)
		}
		a.namespace = pvc.Namespace
		a.volumes[driver] = l.volumeOf(t, pvc)
		containers = append(containers, fmt.Sprintf(applicationContainer, driver))
		volumes = append(volumes, fmt.Sprintf("{name: %s, persistentVolumeClaim: {claimName: %s}}", driver, pvc.Name))
	}
	l.lab.Apply(t, fmt.Sprintf(applicationSet, a.namespace, strings.Join(containers, ", "), strings.Join(volumes, ", ")))
	return a
}

// start starts the pod on the first kernel node and lets it write for a while.
func (a *application) start(t *testing.T) *applicationPod {
	t.Helper()
	a.lab.MustKubectl(t, "cordon", kernelnode.SecondName)
	defer a.lab.MustKubectl(t, "uncordon", kernelnode.SecondName)
	a.lab.MustKubectl(t, "-n", a.namespace, "scale", "statefulset/writer", "--replicas=1")
	p := a.awaitPod(t, kernelnode.Name, stepTimeout)
	a.awaitWrites(t, p, 20)
	return p
}

// awaitPod waits until a new pod runs on a node, and follows its logs until the test ends.
func (a *application) awaitPod(t *testing.T, node string, limit time.Duration) *applicationPod {
	t.Helper()
	pods := a.lab.Kube().CoreV1().Pods(a.namespace)
	p := &applicationPod{node: node, reports: map[string]writerReport{}}
	testlab.Until(t, limit, "the pod runs on "+node, func(ctx context.Context) error {
		pod, err := pods.Get(ctx, "writer-0", metav1.GetOptions{})
		if err != nil {
			return err
		}
		p.file = string(pod.UID)
		return unless(pod.Spec.NodeName == node && pod.Status.Phase == corev1.PodRunning, "it is %s on %q", pod.Status.Phase, pod.Spec.NodeName)
	})
	for driver := range a.volumes {
		log, err := pods.GetLogs("writer-0", &corev1.PodLogOptions{Container: driver, Follow: true}).Stream(t.Context())
		noError(t, err)
		go func() {
			defer func() { _ = log.Close() }()
			for lines := bufio.NewScanner(log); lines.Scan(); {
				var r writerReport
				if json.Unmarshal(lines.Bytes(), &r) != nil {
					continue // the kubelet's error when the node is lost
				}
				p.mu.Lock()
				p.reports[driver] = r
				p.mu.Unlock()
			}
		}()
	}
	a.pods = append(a.pods, p)
	return p
}

// awaitWrites waits until each volume has acknowledged n more writes. Any I/O error fails the test.
func (a *application) awaitWrites(t *testing.T, p *applicationPod, n int) {
	t.Helper()
	want := map[string]int{}
	for driver := range a.volumes {
		want[driver] = p.report(driver).Writes + n
	}
	testlab.Until(t, stepTimeout, "the pod writes on "+p.node, func(context.Context) error {
		for driver, writes := range want {
			r := p.report(driver)
			if r.Errors > 0 {
				t.Fatalf("%s on %s had %d I/O errors, the first: %s", driver, p.node, r.Errors, r.FirstError)
			}
			if r.Writes < writes {
				return fmt.Errorf("%s has %d of %d writes", driver, r.Writes, writes)
			}
		}
		return nil
	})
}

// stop deletes the pod and waits until the volumes are detached from its node.
func (a *application) stop(t *testing.T, p *applicationPod) {
	t.Helper()
	a.lab.MustKubectl(t, "-n", a.namespace, "scale", "statefulset/writer", "--replicas=0")
	testlab.Until(t, stepTimeout, "the volumes are detached from "+p.node, func(ctx context.Context) error {
		all, err := a.lab.Kube().StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, attachment := range all.Items {
			if attachment.Spec.NodeName == p.node {
				return fmt.Errorf("%s is left: %+v", attachment.Name, attachment.Status.DetachError)
			}
		}
		return nil
	})
}

func (a *application) image() string {
	return "replicapool/" + a.volumes[rbdDriver].VolumeAttributes["imageName"]
}

func (a *application) tool(t *testing.T, args ...string) []byte {
	t.Helper()
	out, err := a.ceph.Tool(stepContext(t), nil, args...)
	noError(t, err)
	return out
}

// expectOwnAddress checks that Ceph sees the kernel clients of a pod under its node's address.
func (a *application) expectOwnAddress(t *testing.T, p *applicationPod) {
	t.Helper()
	commands := map[string][]string{rbdDriver: {"rbd", "status", a.image()}, cephfsDriver: {"ceph", "tell", "mds.myfs:0", "session", "ls"}}
	for driver := range a.volumes {
		if out := string(a.tool(t, commands[driver]...)); !strings.Contains(out, a.addresses[p.node]+":0/") {
			t.Fatalf("%v shows no client at %s:\n%s", commands[driver], a.addresses[p.node], out)
		}
	}
}

// readFromCephFS returns a pod's file as the toolbox reads it.
func (a *application) readFromCephFS(t *testing.T, p *applicationPod) []byte {
	t.Helper()
	const script = `import cephfs, sys
fs = cephfs.LibCephFS(conffile='', conf={'client_permissions': 'false'})
fs.mount(filesystem_name='myfs')
sys.stdout.buffer.write(fs.read(fs.open(sys.argv[1], 'r'), 0, 64 << 20))
fs.shutdown()`
	return a.tool(t, "python3", "-c", script, path.Join(a.volumes[cephfsDriver].VolumeAttributes["subvolumePath"], p.file))
}

// damage returns the errors of e2fsck and the acknowledged writes that are lost. The pod must be stopped.
// It reads a copy of the image, because a mount would repair it.
func (a *application) damage(t *testing.T) (found []string) {
	t.Helper()
	dir := t.TempDir()
	// check runs a program and takes one exit code for damage.
	check := func(what string, damaged int, argv ...string) {
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() == damaged {
			found = append(found, fmt.Sprintf("%s: %.1000s", what, out))
		} else if err != nil {
			t.Fatalf("%v: %v: %s", argv, err, out)
		}
	}
	image := filepath.Join(dir, "image")
	noError(t, os.WriteFile(image, a.tool(t, "rbd", "export", "--no-progress", a.image(), "-"), 0o600))
	const uncorrected = 4 // e2fsck(8)
	check("e2fsck", uncorrected, "e2fsck", "-fn", image)
	for _, p := range a.pods {
		for driver := range a.volumes {
			file := filepath.Join(dir, driver, p.file)
			noError(t, os.MkdirAll(filepath.Dir(file), 0o700))
			if driver == cephfsDriver {
				noError(t, os.WriteFile(file, a.readFromCephFS(t, p), 0o600))
			} else {
				check("debugfs", 1, "debugfs", "-R", "dump "+p.file+" "+file, image)
			}
			writes := p.report(driver).Writes
			check(driver+" on "+p.node, 1, filepath.Join(binDir(), "csi-standin"), "verify", file, strconv.Itoa(writes))
			t.Logf("checked %d writes to %s from %s", writes, driver, p.node)
		}
	}
	return found
}

func (a *application) expectIntact(t *testing.T) {
	t.Helper()
	if found := a.damage(t); len(found) > 0 {
		t.Fatalf("want every acknowledged write and a clean file system, got:\n%s", strings.Join(found, "\n"))
	}
}

// blocklistedRanges returns the ranges in the OSD map, such as "10.244.2.1/32".
func (l *moveLab) blocklistedRanges(ctx context.Context) (ranges []string, err error) {
	var dump struct {
		Ranges map[string]string `json:"range_blocklist"`
	}
	err = l.cephJSON(ctx, &dump, "osd", "dump")
	for key := range dump.Ranges {
		ranges = append(ranges, strings.NewReplacer("cidr:", "", ":0/", "/").Replace(key))
	}
	return ranges, err
}

// tainted reports whether a Node is out of service.
func (l *moveLab) tainted(ctx context.Context, node string) (bool, error) {
	n, err := l.lab.Kube().CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService }), nil
}

// lostNode is an entry of the CephCluster's status.lostNodes.
type lostNode struct {
	Name, State, Message string
	Addresses            []string
}

// lostNodes returns status.lostNodes.
func (l *moveLab) lostNodes(t *testing.T) (nodes []lostNode) {
	t.Helper()
	out := l.kubectl(t, "get", "cephcluster/rook-ceph", "-o", "jsonpath={.status.lostNodes}")
	noError(t, json.Unmarshal([]byte(cmp.Or(out, "[]")), &nodes))
	return nodes
}

//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// realDriver is a cluster from the three charts. It has a mon and an OSD on each of three ordinary nodes, and ceph-csi on the
// two kernel nodes.
type realDriver struct{ *moveLab }

// TestCephCSI uses volumes through the real ceph-csi. In a lab that is kept, each subtest can run alone, and the last one only once.
func TestCephCSI(t *testing.T) {
	requireImages(t, build.EnvCSIImage)
	r := realDriver{&moveLab{cluster: start(t, "e2ecsi", 3), addresses: map[string]string{}}}
	r.create(t)

	if !r.hasKernelNodes() {
		t.Run("a missing kernel module", r.lackKernelModule)
	}
	r.ceph.Out = lineWriter{t}
	r.revive(t)
	r.joinKernelNodes(t, kernelnode.Names()...)
	r.installDrivers(t, "")
	r.awaitDrivers(t, rbdDriver, cephfsDriver)
	r.driverVersion(t)

	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"trim", r.trim},
		{"NFS", r.mountNFS},
		{"verify", r.verifyAllNodes},
		{"copies", r.copyVolumes},
		{"shared raw block", r.shareRawBlock},
		{"encrypted", r.encrypt},
		{"undelete", r.undelete},
		{"disruptions", r.disrupt},
		{"lost node", r.loseNode},
		{"restore", r.restoreOnNewKubernetes},
	} {
		t.Run(part.name, func(t *testing.T) {
			r.ceph.Out = lineWriter{t}
			part.run(t)
		})
	}
}

// requireImages skips a test of third-party programs unless the variables name them. It never falls back to a stand-in.
func requireImages(t *testing.T, variables ...string) {
	t.Helper()
	for _, variable := range variables {
		switch {
		case os.Getenv(variable) != "":
		case os.Getenv(testlab.EnvRequire) != "":
			t.Fatalf("%s is not set: see docs/development/counterparts.md", variable)
		default:
			t.Skipf("%s is not set: see docs/development/counterparts.md", variable)
		}
	}
}

// driverVersion logs the version of ceph-csi for the test's result, and returns it.
func (l *moveLab) driverVersion(t *testing.T) string {
	t.Helper()
	out := l.kubectl(t, "exec", "deploy/rook-ceph.rbd.csi.ceph.com-ctrlplugin", "-c", "csi-rbdplugin", "--", "cephcsi", "--version")
	version := regexp.MustCompile(`Cephcsi Version: (\S+)`).FindStringSubmatch(out)
	if version == nil {
		t.Fatalf("the driver is not ceph-csi: its version is %q", out)
	}
	t.Logf("RAN WITH ceph-csi %s", version[1])
	return version[1]
}

const realDriverOperatorValues = "{enableNodeFencing: true, enableUndelete: true}"

// encryptionSettings keep each volume's key in its image, encrypted with the passphrase in a Secret.
const encryptionSettings = `apiVersion: v1
kind: Secret
metadata: {name: volume-passphrase, namespace: rook-ceph}
stringData: {encryptionPassphrase: only for this test}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: volume-kms, namespace: rook-ceph}
data:
  config.json: '{"passphrase": {"encryptionKMSType": "metadata", "secretName": "volume-passphrase", "secretNamespace": "rook-ceph"}}'
`

const realDriverValues = `drivers:
  rbd: {encryption: {configMapName: {name: volume-kms}}}
  cephfs: {enabled: true}
rbac: {nodeSecrets: [volume-passphrase]}
`

// create installs the operator's and the cluster's chart, and the example pool, filesystem and classes.
func (r realDriver) create(t *testing.T) {
	t.Helper()
	r.ceph.Helm = true
	r.ceph.Patch = `{"spec":{"mgr":{"count":1}}}`
	noError(t, ceph.LoadDriver(t.Context(), binDir())) // the writers run its image
	r.up(t)
	noError(t, r.ceph.InstallChart(stepContext(t), ceph.OperatorChart, realDriverOperatorValues))
	noError(t, r.ceph.InstallSnapshotController(stepContext(t)))

	r.lab.Apply(t, encryptionSettings)
	noError(t, r.ceph.ApplyExamples(t.Context(), "pool.yaml", "filesystem.yaml",
		"storageclass-rbd.yaml", "snapshotclass-rbd.yaml", "storageclass-cephfs.yaml", "snapshotclass-cephfs.yaml"))
	noError(t, r.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))
	noError(t, r.ceph.WaitReady(stepContext(t), "cephfilesystemsubvolumegroups.ceph.rook.io", "myfs-csi"))
}

func (r realDriver) installDrivers(t *testing.T, values string) {
	t.Helper()
	noError(t, r.ceph.InstallChart(stepContext(t), ceph.DriversChart, realDriverValues, values))
}

func (r realDriver) hasKernelNodes() bool {
	_, err := r.lab.Kube().CoreV1().Nodes().Get(context.Background(), kernelnode.Name, metav1.GetOptions{})
	return err == nil
}

// lackKernelModule runs the node plugins on the ordinary nodes, where RBD's cannot start.
func (r realDriver) lackKernelModule(t *testing.T) {
	if _, err := os.Stat("/sys/module/rbd"); err == nil {
		t.Skip("this machine has the kernel module rbd")
	}
	r.installDrivers(t, "operatorConfig: {driverSpecDefaults: {nodePlugin: "+ceph.NodePluginsOn("node1", "node2", "node3")+"}}")
	begun := time.Now()

	const cause = `modprobe.*install the kernel module rbd on node node\d`
	testlab.Until(t, stepTimeout, "the Driver names the module", func(context.Context) error {
		const ready = `{.status.conditions[?(@.type=="Ready")]`
		got := r.kubectl(t, "get", "drivers.csi.ceph.io/rook-ceph.rbd.csi.ceph.com", "-o", "jsonpath="+ready+".reason}: "+ready+".message}")
		return unless(regexp.MustCompile("^PodsFailing: .*"+cause).MatchString(got), "it says %s", got)
	})
	measured(t, "ceph-csi/missing-module/until-named", time.Since(begun))

	d := diagnosis{r.cluster}
	pvc := r.createPVC(t, "pvc-rbd.yaml")
	d.why(t, "-n "+pvc.Namespace+" pvc/"+pvc.Name, `(?s)Cause: .*`+cause)
	t.Log(d.expect(t, "", "verify rook-ceph-block --timeout 30s", 2, `(?s)Cause: .*`+cause))
}

// verifyClasses runs the plugin's verify, which must use each kernel node.
func (r realDriver) verifyClasses(t *testing.T, classes ...string) {
	t.Helper()
	// Otherwise applications could be scheduled to nodes without a node plugin, which verify reports.
	r.lab.MustKubectl(t, "cordon", "node1", "node2", "node3")
	defer r.lab.MustKubectl(t, "uncordon", "node1", "node2", "node3")

	ctx, cancel := context.WithTimeout(t.Context(), 3*stepTimeout)
	defer cancel()
	out, err := r.terminal(t).command(ctx, guide.Verify.Command(t, "--all-nodes")+" --timeout 5m "+strings.Join(classes, " ")).CombinedOutput()
	t.Logf("%s", out)
	noError(t, err)

	for _, class := range classes {
		for _, node := range kernelnode.Names() {
			if !regexp.MustCompile(`(?m)^ *` + class + ` +use on node +` + node + ` +\S+ +passed`).Match(out) {
				t.Errorf("want %s to pass on %s", class, node)
			}
		}
	}
}

func (r realDriver) verifyAllNodes(t *testing.T) {
	r.verifyClasses(t, "rook-ceph-block", "rook-cephfs")
}

// copyVolumes restores and clones volumes under writes, and mounts a ReadOnlyMany copy on both nodes at once.
func (r realDriver) copyVolumes(t *testing.T) {
	for driver, list := range map[string]string{rbdDriver: "rbd ls replicapool", cephfsDriver: "ceph fs subvolume ls myfs csi"} {
		t.Run(driver, func(t *testing.T) {
			pvc := r.createPVC(t, "pvc-"+driver+".yaml")
			w := r.startWriter(t, pvc, kernelnode.Name, "1s")
			beforeSnapshot := w.progress(t)
			r.checkCopies(t, pvc, driver, []*writer{w})
			w.stop(t)

			// ext4 can be mounted read-only only if its journal is empty, so the source must not be in use.
			source := "pvc-rbd-clone.yaml"
			if driver == cephfsDriver {
				source = "pvc-cephfs-restore.yaml"
			}
			r.awaitUnused(t, pvc)
			view := r.createPVCIn(t, pvc.Namespace, source, "pvc-clone", "view", "pvc-restore", "view", "ReadWriteOnce", "ReadOnlyMany", "ReadWriteMany", "ReadOnlyMany")
			check := fmt.Sprintf("csi-standin verify %s %d; if touch new; then exit 1; fi", beforeSnapshot.File, beforeSnapshot.Writes)
			for _, reader := range r.holdOnBothNodes(t, view, nil) {
				r.inPod(t, reader, check)
			}

			r.deleteVolumes(t, pvc.Namespace, strings.Fields(list)...)
		})
	}
}

// awaitUnused waits until a PVC's volume is attached to no node.
func (r realDriver) awaitUnused(t *testing.T, pvc ceph.PVC) {
	t.Helper()
	pv, err := r.ceph.WaitBound(stepContext(t), pvc)
	noError(t, err)
	testlab.Until(t, stepTimeout, pvc.Name+" is detached", func(context.Context) error {
		attached := r.lab.MustKubectl(t, "get", "volumeattachments", "-o", "jsonpath={.items[*].spec.source.persistentVolumeName}")
		return unless(!strings.Contains(attached, pv.Name), "it is not")
	})
}

// idlePod returns a pod that keeps a volume in use.
func idlePod(pvc ceph.PVC, node string) *corev1.Pod {
	pod := pvc.Pod(pvc.Name+"-on-"+node, node, "sleep", "infinity")
	pod.Spec.TerminationGracePeriodSeconds = new(int64(1))
	return pod
}

// asRawBlock gives a pod its volume as the device /dev/data.
func asRawBlock(pod *corev1.Pod) {
	c := &pod.Spec.Containers[0]
	c.WorkingDir = ""
	c.VolumeMounts = nil
	c.VolumeDevices = []corev1.VolumeDevice{{Name: "data", DevicePath: "/dev/data"}}
}

// holdOnBothNodes returns a running idlePod on each kernel node. change may be nil.
func (r realDriver) holdOnBothNodes(t *testing.T, pvc ceph.PVC, change func(*corev1.Pod)) (pods []*corev1.Pod) {
	t.Helper()
	for _, node := range kernelnode.Names() {
		pod := idlePod(pvc, node)
		if change != nil {
			change(pod)
		}
		noError(t, r.ceph.CreatePod(stepContext(t), pod))
		pods = append(pods, pod)
	}

	for _, pod := range pods {
		_, err := r.ceph.WaitPod(stepContext(t), pod, corev1.PodRunning)
		noError(t, err)
	}
	return pods
}

// inPod runs a script in a pod and returns its output.
func (r realDriver) inPod(t *testing.T, pod *corev1.Pod, script string) string {
	t.Helper()
	return r.lab.MustKubectl(t, "-n", pod.Namespace, "exec", pod.Name, "--", "sh", "-ec", script)
}

// shareRawBlock uses a volume as KubeVirt does during a live migration: both nodes have it open, and write in turn.
func (r realDriver) shareRawBlock(t *testing.T) {
	pvc := r.createPVC(t, "pvc-rbd.yaml", "[ReadWriteOnce]", "[ReadWriteMany]\n  volumeMode: Block", "1Gi", "64Mi")
	pods := r.holdOnBothNodes(t, pvc, asRawBlock)

	for i, pod := range pods {
		written := r.inPod(t, pod, "head -c 4M /dev/urandom >/tmp/data; dd if=/tmp/data of=/dev/data bs=1M oflag=direct status=none; sha256sum </tmp/data")
		other := pods[1-i]
		if read := r.inPod(t, other, "dd if=/dev/data bs=1M count=4 iflag=direct status=none | sha256sum"); read != written {
			t.Errorf("%s reads %s, want what %s has written, %s", other.Spec.NodeName, read, pod.Spec.NodeName, written)
		}
	}

	// The image has two watchers. The operator must not take either for a client of an unknown node.
	testlab.Until(t, 2*time.Minute, "the clients of both nodes are recorded", func(context.Context) error {
		records := r.kubectl(t, "get", "configmaps", "-l", "castellan.ceph.io/node-record", "-o", "jsonpath={.items[*].data.record}")
		recorded := !strings.Contains(records, "unassigned")
		for _, address := range r.addresses {
			recorded = recorded && strings.Contains(records, fmt.Sprintf(`"clientIPs":[%q`, address))
		}
		return unless(recorded, "the records are %s", records)
	})
}

// addClass applies a copy of the example RBD class under another name, with old, new string pairs replaced.
func (r realDriver) addClass(t *testing.T, name string, replace ...string) {
	t.Helper()
	r.lab.Apply(t, readExample(t, "storageclass-rbd.yaml", append(replace, "rook-ceph-block", name)...))
}

func (r realDriver) encrypt(t *testing.T) {
	r.addClass(t, "encrypted", "parameters:\n", "parameters:\n  encrypted: \"true\"\n  encryptionKMSID: passphrase\n")
	pvc := r.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "encrypted", "1Gi", "64Mi")

	const secret = "this must not be readable in Ceph"
	r.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", "echo "+secret+" >file; sync file")
	if got := r.runOnVolume(t, pvc, kernelnode.SecondName, "cat", "file"); got != secret {
		t.Errorf("the other node reads %q, want %q", got, secret)
	}

	image, err := r.ceph.Tool(stepContext(t), nil, "rbd", "export", "--no-progress", "replicapool/"+r.volumeOf(t, pvc).VolumeAttributes["imageName"], "-")
	noError(t, err)
	if text := string(image); !strings.HasPrefix(text, "LUKS") || strings.Contains(text, secret) {
		t.Errorf("the image begins with %.8q, and has the plain text: %t; want LUKS without it", text, strings.Contains(text, secret))
	}
}

// trim checks that without the mount option discard, deleted files keep their space in Ceph until fstrim runs.
func (r realDriver) trim(t *testing.T) {
	r.addClass(t, "no-discard", "mountOptions: [discard]", "")
	pvc := r.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "no-discard")
	pod := idlePod(pvc, kernelnode.Name)
	pod.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{Privileged: new(true)}
	noError(t, r.ceph.CreatePod(stepContext(t), pod))
	_, err := r.ceph.WaitPod(stepContext(t), pod, corev1.PodRunning)
	noError(t, err)

	image := "replicapool/" + r.volumeOf(t, pvc).VolumeAttributes["imageName"]
	usedMiB := func() int64 {
		var usage struct {
			Images []struct {
				Used int64 `json:"used_size"`
			}
		}
		// Without --exact, the objects that a trim has emptied count in full.
		out, err := r.ceph.Tool(stepContext(t), nil, "rbd", "du", "--exact", "--format=json", image)
		noError(t, errors.Join(err, json.Unmarshal(out, &usage)))
		return usage.Images[0].Used >> 20
	}
	r.inPod(t, pod, "dd if=/dev/zero of=file bs=1M count=64 conv=fsync status=none; rm file; sync -f .")
	before := usedMiB()
	r.inPod(t, pod, "fstrim .")

	if after := usedMiB(); before < 64 || after > before-48 {
		t.Errorf("the image uses %d MiB after 64 MiB were deleted, and %d MiB after the trim; want at least 48 MiB back", before, after)
	}
}

// undelete follows docs/guides/undelete.md after a namespace was deleted.
func (r realDriver) undelete(t *testing.T) {
	g := volumeGuide{diagnosis{r.cluster}, "undelete.md"}
	g.run(t, "keep-deleted-for=7d", 0, "")
	g.run(t, "keep-deleted-for=7d", 0, "", "rook-ceph-block", "rook-cephfs")
	defer g.run(t, "keep-deleted-for-", 0, "")

	r.lab.MustKubectl(t, "create", "namespace", "shop")
	claims := []ceph.PVC{
		r.createPVCIn(t, "shop", "pvc-rbd.yaml", "rbd-pvc", "data"),
		r.createPVCIn(t, "shop", "pvc-cephfs.yaml", "cephfs-pvc", "files"),
	}
	var volumes []*corev1.PersistentVolume
	for _, pvc := range claims {
		r.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", writeChecksummed("kept"))
		volumes = append(volumes, g.protected(t, pvc, "7d"))
	}
	r.lab.MustKubectl(t, "delete", "namespace", "shop", "--timeout="+stepTimeout.String())

	for i, pvc := range claims {
		g.awaitVolume(t, volumes[i].Name, "has an expiry time", expires)
		g.run(t, "volume undelete data", 0, "PVC shop/"+pvc.Name+" is back", "data", pvc.Name)
		r.runOnVolume(t, pvc, kernelnode.SecondName, "sha256sum", "-c", "kept.sum")
	}

	r.lab.MustKubectl(t, "delete", "namespace", "shop", "--timeout="+stepTimeout.String())
	for _, pv := range volumes {
		g.awaitVolume(t, pv.Name, "has an expiry time", expires)
		g.run(t, purgeExample, 0, pv.Name, storedExample, storedAs(pv))
		g.removed(t, pv)
	}
}

// mountNFS follows "Volumes through NFS" in docs/guides/nfs.md.
func (r realDriver) mountNFS(t *testing.T) {
	noError(t, r.ceph.ApplyExamples(t.Context(), "nfs.yaml"))
	class, err := os.ReadFile(filepath.Join(r.ceph.Deploy, "examples", "storageclass-nfs.yaml"))
	noError(t, err)
	r.lab.Apply(t, strings.Replace(string(class), "192.0.2.0/24", "10.0.0.0/8,172.16.0.0/12", 1)) // the lab's nodes and pods
	r.installDrivers(t, "drivers: {nfs: {enabled: true}}")
	noError(t, r.ceph.WaitReady(stepContext(t), "cephnfses.ceph.rook.io", "my-nfs"))
	r.awaitDrivers(t, "nfs")

	r.verifyClasses(t, "rook-nfs")

	// The chart keeps a Driver that has left its values, and names this command. A volume that is left would block it.
	r.lab.MustKubectl(t, "delete", "storageclass", "rook-nfs")
	r.installDrivers(t, "drivers: {nfs: {enabled: false}}")
	r.kubectl(t, "delete", "drivers.csi.ceph.io", "rook-ceph.nfs.csi.ceph.com", "--timeout="+stepTimeout.String())

	// The server cannot be deleted while the driver has left an export.
	r.kubectl(t, "delete", "cephnfs/my-nfs", "--timeout="+stepTimeout.String())
}

// disrupt keeps one set of writers through all disruptions, so that their mounts are older than each.
func (r realDriver) disrupt(t *testing.T) {
	block := r.createPVC(t, "pvc-rbd.yaml")
	file := r.createPVCIn(t, block.Namespace, "pvc-cephfs.yaml")
	writers := map[ceph.PVC]*writer{
		block: r.startWriter(t, block, kernelnode.Name, "500ms"),
		file:  r.startWriter(t, file, kernelnode.SecondName, "500ms"),
	}

	for _, d := range []disruption{{"driver update", r.updateDrivers}, {"mon failover", r.failOverFrozenMon}, {"key rotation", r.rotateCSIKeys}} {
		if !t.Run(d.name, d.run) {
			return
		}
		for pvc, w := range writers {
			measured(t, "ceph-csi/"+pvc.Name+"/longest-pause-until-after-"+strings.ReplaceAll(d.name, " ", "-"), w.progress(t).LongestPause)
		}
	}

	// Unmounting, mounting and provisioning must work with the new pods, mons and keys.
	for pvc, w := range writers {
		r.verify(t, pvc, nextVolumeNode(w.pod.Spec.NodeName), w.stop(t))
	}
	r.createPVCIn(t, block.Namespace, "pvc-rbd-clone.yaml")
	r.createPVCIn(t, block.Namespace, "pvc-cephfs-clone.yaml")
}

// updateDrivers changes the image of ceph-csi in the operator's chart.
func (r realDriver) updateDrivers(t *testing.T) {
	noError(t, r.ceph.InstallChart(stepContext(t), ceph.OperatorChart, realDriverOperatorValues, ceph.CSIImageValues(build.ImageCSIUpdate)))
	for _, driver := range []string{rbdDriver, cephfsDriver} {
		name := ceph.Namespace + "." + driver + ".csi.ceph.com"
		for _, workload := range []string{"daemonset/" + name + "-nodeplugin", "deployment/" + name + "-ctrlplugin"} {
			r.waitForField(t, ceph.Namespace, workload, ".spec.template.spec.containers[0].image", build.ImageCSIUpdate)
		}
	}
	r.awaitDrivers(t, rbdDriver, cephfsDriver)
}

// loseNode cuts the power of a node that also has two volumes for which Ceph shows no client.
func (r realDriver) loseNode(t *testing.T) {
	r.patch(t, fmt.Sprintf(`{"spec":{"nodeFencing":{"timeout":%q}}}`, fencingTimeout))
	a := r.newApplication(t, rbdDriver, cephfsDriver)

	// A read-only mapping has no watcher.
	const rawBlock = "]\n  volumeMode: Block"
	r.createPVCIn(t, a.namespace, "pvc-rbd.yaml", "rbd-pvc", "template", "Once]", "Once"+rawBlock, "1Gi", "8Mi")
	readOnly := idlePod(r.createPVCIn(t, a.namespace, "pvc-rbd-clone.yaml",
		"rbd-pvc-clone", "read-only", "rbd-pvc", "template", "ReadWriteOnce]", "ReadOnlyMany"+rawBlock, "1Gi", "8Mi"), victim)
	asRawBlock(readOnly)
	noError(t, r.ceph.CreatePod(stepContext(t), readOnly))

	// A volume whose node plugin gets no key is attached, but never mapped.
	r.addClass(t, "unmountable", "rook-csi-rbd-node", "missing")
	defer r.lab.MustKubectl(t, "delete", "storageclass", "unmountable")
	unmountable := r.createPVCIn(t, a.namespace, "pvc-rbd.yaml", "rbd-pvc", "unmountable", "rook-ceph-block", "unmountable", "1Gi", "8Mi")
	noError(t, r.ceph.CreatePod(stepContext(t), idlePod(unmountable, victim)))

	_, err := r.ceph.WaitPod(stepContext(t), readOnly, corev1.PodRunning)
	noError(t, err)
	handle := r.volumeOf(t, unmountable).VolumeHandle
	testlab.Until(t, stepTimeout, victim+" uses the unmountable volume", func(context.Context) error {
		inUse := r.lab.MustKubectl(t, "get", "node", victim, "-o", "jsonpath={.status.volumesInUse}")
		return unless(strings.Contains(inUse, handle), "it uses %s", inUse)
	})

	a.losePower(t)
}

// restoreOnNewKubernetes follows docs/operations/backup.md, and then restores a snapshot that the old Kubernetes has taken.
func (r realDriver) restoreOnNewKubernetes(t *testing.T) {
	installPackages(t, "age")
	sh := r.terminal(t)
	sh.run(t, guide.Backup.Command(t, "age-keygen -o"))

	const namespace = "restored"
	r.lab.MustKubectl(t, "create", "namespace", namespace)
	claims := map[string]ceph.PVC{}
	for _, driver := range []string{rbdDriver, cephfsDriver} {
		pvc := r.createPVCIn(t, namespace, "pvc-"+driver+".yaml")
		r.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", writeChecksummed("before"))
		r.createSnapshot(t, pvc, driver)
		r.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", writeChecksummed("after"))
		claims[driver] = pvc
	}
	t.Log(sh.run(t, guide.Backup.Command(t, "--recipient")))

	for _, node := range kernelnode.Names() {
		noError(t, kernelnode.PowerOff(t.Context(), r.lab.Name, node))
	}
	delete(r.addresses, kernelnode.SecondName) // it stays off
	noError(t, r.lab.Control.Reset(t.Context()))
	noError(t, r.ceph.InstallChart(stepContext(t), ceph.OperatorChart, realDriverOperatorValues))
	noError(t, r.ceph.InstallSnapshotController(stepContext(t)))
	r.installDrivers(t, "")
	r.kubectl(t, "rollout", "status", "deploy/rook-ceph-operator", "--timeout="+stepTimeout.String())

	begun := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
	defer cancel()
	out, err := sh.command(ctx, guide.Backup.Command(t, "restore ceph.age")+" --confirm yes-really-restore").CombinedOutput()
	t.Logf("%s", out)
	noError(t, err)
	_, err = kernelnode.PowerOn(t.Context(), r.lab.Name, kernelnode.Name, kernelnode.Boot{})
	noError(t, err)
	r.awaitDrivers(t, rbdDriver, cephfsDriver)

	for driver, pvc := range claims {
		r.runOnVolume(t, pvc, kernelnode.Name, "sha256sum", "-c", "before.sum", "after.sum")
		measured(t, "ceph-csi/restore/until-"+driver+"-is-read", time.Since(begun))

		fromSnapshot := r.createPVCIn(t, namespace, "pvc-"+driver+"-restore.yaml")
		r.runOnVolume(t, fromSnapshot, kernelnode.Name, "sh", "-ec", "sha256sum -c before.sum; test ! -e after")
	}
}

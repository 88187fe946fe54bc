//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const drPool = "mirrored"

// drNamespace is applied to both clusters, with their namespace and that of the other.
const drNamespace = `apiVersion: ceph.rook.io/v1
kind: CephBlockPoolRadosNamespace
metadata: {name: in-%[1]s, namespace: %[1]s}
spec:
  blockPoolName: ` + drPool + `
  clusterID: tenant-%[1]s
  mirroring: {mode: image, remoteNamespace: in-%[2]s, snapshotSchedules: [{interval: 60m, startTime: "14:00-05:00"}]}
`

// drSecretAccess lets the driver, whose ServiceAccount depends on how it was installed, provision in site-b.
const drSecretAccess = `apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: csi-secrets, namespace: site-b}
rules: [{apiGroups: [""], resources: [secrets], resourceNames: [rook-csi-rbd-provisioner], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: csi-secrets, namespace: site-b}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: csi-secrets}
subjects: [{kind: Group, name: "system:serviceaccounts:rook-ceph"}]
`

// drServer runs the stand-in's destination server, and a client with the keys of both clusters in place of csi-addons.
const drServer = `apiVersion: v1
kind: Pod
metadata: {name: destination, namespace: rook-ceph}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: client
      image: ` + ceph.DriverImage + `
      command: [sleep, infinity]
      volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: primary, mountPath: /keys/` + ceph.SiteNamespace + `}
        - {name: secondary, mountPath: /keys/` + ceph.Namespace + `}
    - name: server
      image: ` + ceph.DriverImage + `
      command: [csi-standin, serve-destination, "--endpoint=unix:///csi/csi-addons.sock"]
      volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: config, mountPath: /etc/ceph-csi-config}
  volumes:
    - {name: socket, emptyDir: {}}
    - {name: config, configMap: {name: ceph-csi-config}}
    - {name: primary, secret: {secretName: destination}}
    - {name: secondary, secret: {secretName: rook-csi-rbd-provisioner}}
---
apiVersion: v1
kind: Secret
metadata: {name: destination, namespace: rook-ceph}
data: `

// drill is the state of TestDisasterRecovery. It follows the guide for sites without csi-addons.
type drill struct {
	*cluster
	// primary is the guide's east, and secondary its west.
	primary, secondary *ceph.Lab
	sites              twoSites
	// pvc, pv and image are the application's volume in the primary cluster.
	pvc   ceph.PVC
	pv    *corev1.PersistentVolume
	image string
	// remoteHandle is the volume's handle in the secondary cluster, which is stored before the disaster.
	remoteHandle string
	// written are the records that must survive.
	written []writerReport
}

// TestDisasterRecovery mirrors a volume from the small cluster to the lab's own, stops the small one,
// fails over and fails back. "make demo-dr" runs its first subtest.
// The others cover the trash, a missing and a stuck schedule, a revoked token, aborted connections, a volume group, a RADOS namespace,
// retiring a site and pairing again.
func TestDisasterRecovery(t *testing.T) {
	c := start(t, "e2edr", 3)
	c.up(t)
	c.blockStorage(t)
	d := &drill{cluster: c, primary: c.addSite(t), secondary: &c.ceph}
	d.pair(t)
	d.lab.Apply(t, drServer+d.lab.MustKubectl(t, "-n", ceph.SiteNamespace, "get", "secret", "rook-csi-rbd-provisioner", "-o", "jsonpath={.data}"))
	_ = t.Run("failover", func(t *testing.T) {
		d.protect(t)
		d.failOver(t)
		d.failBack(t)
	}) && t.Run("aborted connections", d.testAbort) &&
		t.Run("no schedule", d.testNoSchedule) && t.Run("silent stop", d.testSilentStop) && t.Run("revoked token", d.testRevokedToken) &&
		t.Run("group", d.testGroup) && t.Run("namespace", d.testNamespace) && t.Run("interrupted sync", d.testInterruptedSync) &&
		t.Run("disable", d.testDisable) && t.Run("retire", d.testRetire) && t.Run("pair again", d.testPairAgain) && t.Run("delete", d.testDelete)
}

func (d *drill) step(format string, args ...any) {
	fmt.Printf("\n==> %4.0fs  %s\n", time.Since(d.ceph.Begun).Seconds(), fmt.Sprintf(format, args...))
}

// run runs a command line in a cluster's toolbox.
func (*drill) run(t *testing.T, site *ceph.Lab, format string, args ...any) string {
	t.Helper()
	line := fmt.Sprintf(format, args...)
	fmt.Printf("%s$ %s\n", site.ClusterNamespace(), line)
	out, err := site.Tool(stepContext(t), nil, strings.Fields(line)...)
	noError(t, err)
	return string(out)
}

// dr runs a dr command of the plugin and checks its output.
func (d *drill) dr(t *testing.T, site *ceph.Lab, line, want string) {
	t.Helper()
	line = "-n " + site.ClusterNamespace() + " dr " + line
	out, err := exec.CommandContext(stepContext(t), filepath.Join(binDir(), "kubectl-castellan"), append(strings.Fields(line), "--kubeconfig", d.lab.Kubeconfig)...).CombinedOutput()
	fmt.Printf("$ kubectl castellan %s\n%s", line, out)
	if !strings.Contains(string(out), want) {
		t.Fatalf("the output lacks %q: %v", want, err)
	}
}

func (d *drill) poolField(t *testing.T, site *ceph.Lab, path string) string {
	t.Helper()
	return d.lab.MustKubectl(t, "-n", site.ClusterNamespace(), "get", "cephblockpool", drPool, "-o", "jsonpath={"+path+"}")
}

func (d *drill) awaitReason(t *testing.T, site *ceph.Lab, condition, reason string) {
	t.Helper()
	d.waitForField(t, site.ClusterNamespace(), "cephblockpool/"+drPool, `.status.conditions[?(@.type=="`+condition+`")].reason`, reason)
}

// awaitSync waits until a site's status has a recovery point at or after since.
func (d *drill) awaitSync(t *testing.T, site *ceph.Lab, since time.Time) {
	t.Helper()
	testlab.Until(t, stepTimeout, "a snapshot of "+since.Format(time.TimeOnly)+" is copied", func(context.Context) error {
		at, err := time.Parse(time.RFC3339, d.poolField(t, site, ".status.mirroringStatus.lastSyncedSnapshot"))
		if err == nil && at.Before(since) {
			time.Sleep(2 * time.Second)
			return fmt.Errorf("the recovery point is %v", at)
		}
		return err
	})
}

// handle composes the handle of a UUID in a site's pool. prefix selects the profile of the namespace.
func (d *drill) handle(t *testing.T, site *ceph.Lab, prefix, uuid string) string {
	t.Helper()
	id, err := strconv.Atoi(d.poolField(t, site, ".status.poolID"))
	noError(t, err)
	profile := prefix + site.ClusterNamespace()
	return fmt.Sprintf("0001-%04x-%s-%016x-%s", len(profile), profile, id, uuid)
}

func uuidOf(name string) string { return name[len(name)-36:] }

// journal writes the entry by which a driver finds an image that it did not create.
func (d *drill) journal(t *testing.T, site *ceph.Lab, flags, uuid string) {
	t.Helper()
	d.run(t, site, "rados -p %s %s setomapval csi.volume.%[3]s csi.imagename csi-vol-%[3]s", drPool, flags, uuid)
}

type destinationReply struct {
	Code, Message, Volume, Group string
	Members                      map[string]string
}

// destination calls GetReplicationDestinationInfo for a handle of site. verb is "destination" or "group".
func (d *drill) destination(t *testing.T, site *ceph.Lab, verb, source, want string) (r destinationReply) {
	t.Helper()
	out := d.lab.MustKubectl(t, "-n", ceph.Namespace, "exec", "destination", "-c", "client", "--",
		"csi-standin", verb, "/csi/csi-addons.sock", source, "/keys/"+site.ClusterNamespace())
	noError(t, json.Unmarshal([]byte(out), &r))
	if r.Volume+r.Group != want {
		t.Fatalf("the destination of %s is %+v, want %s", source, r, want)
	}
	fmt.Printf("GetReplicationDestinationInfo\n  %s\n  %s\n", source, want)
	return r
}

// createPool applies the example of a pool, with one replica and a status that is checked often.
func (d *drill) createPool(t *testing.T, site *ceph.Lab) {
	t.Helper()
	example := readExample(t, "pool.yaml", "replicapool", drPool, "rook-ceph", site.ClusterNamespace(), "size: 3", "size: 1", "Size: true", "Size: false")
	d.lab.Apply(t, example+"  statusCheck: {mirror: {interval: 5s}}\n")
	noError(t, site.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", drPool))
}

func (d *drill) pair(t *testing.T) {
	d.sites = d.twoSites(t, "west", "east", "replicapool", drPool)
	d.step("Create a pool and an rbd-mirror daemon in %s (east, the primary) and %s (west), and pair them", ceph.SiteNamespace, ceph.Namespace)
	for _, site := range []*ceph.Lab{d.primary, d.secondary} {
		d.createPool(t, site)
		d.sites.save(t, site.ClusterNamespace(), "rbdmirror.yaml", readExample(t, "rbdmirror.yaml"))
	}
	begun := time.Now()
	d.sites.run(t, guide.BlockMirror.Section(t, "Pair the clusters", `"5m"`, `"1m"`)...)

	d.lab.Apply(t, fmt.Sprintf(drNamespace, ceph.SiteNamespace, ceph.Namespace)+"---\n"+fmt.Sprintf(drNamespace, ceph.Namespace, ceph.SiteNamespace))
	for _, site := range []*ceph.Lab{d.primary, d.secondary} {
		noError(t, site.WaitReady(stepContext(t), "cephrbdmirrors.ceph.rook.io", "my-rbd-mirror"))
		d.waitForField(t, site.ClusterNamespace(), "cephblockpoolradosnamespace/in-"+site.ClusterNamespace(), ".status.mirroringInfo.mode", "image")
		d.waitForField(t, ceph.Namespace, "cephconnection/"+site.ClusterNamespace(), ".spec.rbdMirrorDaemonCount", "1")
	}
	if id := d.poolField(t, d.primary, ".status.poolID"); id == d.poolField(t, d.secondary, ".status.poolID") {
		t.Fatalf("both pools have ID %s, which would hide a wrong mapping", id)
	}

	// Each peer names a profile of this Kubernetes cluster, which takes the user's confirmation.
	for site, peer := range map[string]string{ceph.SiteNamespace: ceph.Namespace, ceph.Namespace: ceph.SiteNamespace} {
		for object, profile := range map[string]string{"cephblockpool/" + drPool: peer, "cephblockpoolradosnamespace/in-" + site: "tenant-" + peer} {
			d.waitForField(t, site, object, ".status.mirroringInfo.remote.clusterID", profile)
			d.lab.MustKubectl(t, "-n", site, "patch", object, "--type=merge", "-p", `{"spec":{"peerClientProfile":"`+profile+`"}}`)
		}
	}
	testlab.Until(t, stepTimeout, "the drivers' configuration has four destinations and mappings", func(ctx context.Context) error {
		cm, err := d.lab.Kube().CoreV1().ConfigMaps(ceph.Namespace).Get(ctx, "ceph-csi-config", metav1.GetOptions{})
		if err == nil && (strings.Count(cm.Data["config.json"], "remoteClusterID") != 4 || strings.Count(cm.Data["cluster-mapping.json"], "RBDPoolIDMapping") != 4) {
			err = fmt.Errorf("got %v", cm.Data)
		}
		return err
	})
	measured(t, "dr/pairing-to-mappings-published", time.Since(begun))
}

// testAbort ends the operator's connections to both peers as an assertion in librados does.
func (d *drill) testAbort(t *testing.T) {
	connected := func(but []string) (operator process) {
		testlab.Until(t, stepTimeout, "the operator has a new child for each peer", func(ctx context.Context) (err error) {
			operator, err = d.operatorProcess(ctx)
			children := strings.Fields(operator.children)
			if err == nil && (len(children) != 2 || slices.ContainsFunc(children, func(pid string) bool { return slices.Contains(but, pid) })) {
				err = fmt.Errorf("it has %v", children)
			}
			return err
		})
		return operator
	}
	connected(nil)
	time.Sleep(15 * time.Second) // three polls of each pool
	before := connected(nil)
	time.Sleep(15 * time.Second)
	if now := connected(nil); now.children != before.children || now.childFaults != before.childFaults {
		t.Errorf("the operator has started processes in its steady state: %+v, then %+v", before, now)
	}
	for pid := range strings.FieldsSeq(before.children) {
		child, err := readProcess("/proc/" + pid)
		noError(t, err)
		memory(t, "dr/peer-connection", child)
		noError(t, syscall.Kill(child.pid, syscall.SIGABRT))
	}
	if after := connected(strings.Fields(before.children)); after.pid != before.pid {
		t.Error("the operator has restarted")
	}
}

func (d *drill) protect(t *testing.T) {
	d.step("Create a PVC in the primary cluster and mirror its image")
	d.lab.Apply(t, drSecretAccess)
	d.lab.Apply(t, readExample(t, "storageclass-rbd.yaml", "rook-ceph-block", drPool, "replicapool", drPool, ": rook-ceph\n", ": "+ceph.SiteNamespace+"\n"))
	d.pvc = d.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", drPool, "1Gi", "128Mi")
	var err error
	d.pv, err = d.ceph.WaitBound(stepContext(t), d.pvc)
	noError(t, err)
	d.image = drPool + "/" + d.pv.Spec.CSI.VolumeAttributes["imageName"]
	d.runOnVolume(t, d.pvc, "node1", "sh", "-ec", writeData)
	d.awaitDetached(t)
	copied := d.sameAs(t, d.primary, d.secondary, d.image)
	d.sites.run(t, inImage(guide.BlockMirror.Command(t, "mirror image enable"), d.image))
	d.sites.awaitProtected(t, guide.BlockMirror.Command(t, "dr health"), time.Time{}, copied)

	d.step("Store the volume's handle in the secondary cluster, which a driver can tell only while the primary runs")
	d.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Ready", "--timeout="+stepTimeout.String(), "pod/destination")
	d.remoteHandle = d.destination(t, d.primary, "destination", d.pv.Spec.CSI.VolumeHandle, d.handle(t, d.secondary, "", uuidOf(d.image))).Volume
}

// restore binds a PVC to a copy of the volume's PersistentVolume that uses the secondary cluster.
func (d *drill) restore(t *testing.T, name, handle string) ceph.PVC {
	t.Helper()
	pv := &corev1.PersistentVolume{Name: d.pvc.Namespace + "-" + name, Spec: *d.pv.Spec.DeepCopy()}
	pv.Spec.ClaimRef, pv.Spec.PersistentVolumeReclaimPolicy = nil, corev1.PersistentVolumeReclaimRetain
	csi := pv.Spec.CSI
	csi.VolumeHandle, csi.VolumeAttributes["clusterID"] = handle, ceph.Namespace
	csi.NodeStageSecretRef.Namespace, csi.ControllerPublishSecretRef.Namespace, csi.ControllerExpandSecretRef.Namespace = ceph.Namespace, ceph.Namespace, ceph.Namespace
	volumes := d.lab.Kube().CoreV1().PersistentVolumes()
	_, err := volumes.Create(t.Context(), pv, metav1.CreateOptions{})
	noError(t, err)
	t.Cleanup(func() { noError(t, volumes.Delete(context.Background(), pv.Name, metav1.DeleteOptions{})) })
	return d.createPVCIn(t, d.pvc.Namespace, "pvc-rbd.yaml", "rbd-pvc", name, "rook-ceph-block", drPool+"\n  volumeName: "+pv.Name, "1Gi", "128Mi")
}

// awaitDetached waits until no node uses a copy of the volume. Kubernetes cannot know that two
// PersistentVolumes are one image. As the guide says, a demotion must also wait for the VolumeAttachments.
func (d *drill) awaitDetached(t *testing.T) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the volume is detached", func(ctx context.Context) error {
		attachments, err := d.lab.Kube().StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, a := range attachments.Items {
			pv := *a.Spec.Source.PersistentVolumeName
			restored := strings.HasPrefix(pv, d.pvc.Namespace+"-")
			if pv == d.pv.Name || restored {
				return fmt.Errorf("%s is attached to %s", pv, a.Spec.NodeName)
			}
		}
		nodes, err := d.lab.Kube().CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		for _, n := range nodes.Items {
			if strings.Contains(fmt.Sprint(n.Status.VolumesInUse, n.Status.VolumesAttached), uuidOf(d.image)) {
				return fmt.Errorf("it is in use on %s", n.Name)
			}
		}
		return err
	})
	if listed := d.sites.run(t, guide.BlockMirror.Command(t, "get volumeattachments")); strings.Contains(listed, d.pv.Name) {
		t.Errorf("the guide's command still lists %s", d.pv.Name)
	}
}

// stopPrimary kills the primary's Ceph daemons and keeps the operator from restarting them.
func (d *drill) stopPrimary(t *testing.T) (restart func()) {
	kubectl := func(args string) {
		r, err := d.lab.Kubectl(context.Background(), nil, append(strings.Fields(args), "-n", ceph.SiteNamespace, "-l", "ceph_daemon_type in (mon,mgr,osd,rbd-mirror)")...)
		if err != nil || r.Code != 0 {
			t.Errorf("kubectl %s: %v %s", args, err, r.Stderr)
		}
	}
	restart = func() {
		kubectl("scale deployment --replicas=1")
		kubectl("label deployment ceph.rook.io/do-not-reconcile-")
	}
	t.Cleanup(restart)
	kubectl("label deployment ceph.rook.io/do-not-reconcile=true")
	kubectl("scale deployment --replicas=0")
	kubectl("delete pod --grace-period=1")
	return restart
}

func (d *drill) failOver(t *testing.T) {
	d.step("A pod writes checksummed records; wait until a scheduled snapshot of them is copied")
	w := d.startWriter(t, d.pvc, "node1")
	synced := w.progress(t)
	d.awaitSync(t, d.secondary, time.Now())
	d.sites.await(t, drHealth("west"), "Replicating")
	last, lastWrite := w.stop(t), time.Now()

	d.step("Disaster: stop the primary cluster")
	restart := d.stopPrimary(t)
	begun := time.Now()
	d.step("Promote the copy, and bind a PVC to it by the stored handle")
	d.restartMirrorDaemon(t)
	d.sites.run(t, inImage(guide.BlockMirror.Command(t, "promote --force"), d.image))
	pvc := d.restore(t, "restored", d.remoteHandle)
	size, err := strconv.Atoi(d.runOnVolume(t, pvc, "node2", "stat", "-c", "%s", synced.File))
	noError(t, err)
	measured(t, "dr/failover-until-a-pod-has-read", time.Since(begun))

	d.step("Verify every record up to the last synced snapshot")
	point, err := time.Parse(time.RFC3339, d.poolField(t, d.secondary, ".status.mirroringStatus.lastSyncedSnapshot"))
	noError(t, err)
	// The last record in the snapshot may not have been acknowledged.
	synced.Writes = max(synced.Writes, size/4096-1, d.acknowledgedBefore(t, w, point))
	d.verify(t, pvc, "node2", synced)
	fmt.Printf("%d of %d records survived, including all that were written before %s\n", synced.Writes, last.Writes, point.Format(time.TimeOnly))
	measured(t, "dr/rpo-with-a-1m-schedule", max(0, lastWrite.Sub(point)))
	d.awaitReason(t, d.secondary, "MirroringReady", "PeerUnreachable")
	d.dr(t, d.secondary, "health", "replication/rook-ceph-mirrored-pools")
	if phase := d.poolField(t, d.secondary, ".status.phase"); phase != "Ready" {
		t.Errorf("the pool is %s without its peer", phase)
	}
	d.step("The application continues in the secondary cluster, and the primary returns")
	d.written = []writerReport{synced, d.startWriter(t, pvc, "node2").stop(t)}
	restart()
}

// restartMirrorDaemon is the guide's step before a forced promotion. See testInterruptedSync.
func (d *drill) restartMirrorDaemon(t *testing.T) {
	d.sites.run(t, guide.BlockMirror.Command(t, "app=rook-ceph-rbd-mirror"))
}

// testInterruptedSync loses the primary in the middle of a snapshot's copy. A forced promotion must then roll the image
// back, and waits until rbd-mirror has closed it. rbd-mirror in turn waits for its reads from the primary.
func (d *drill) testInterruptedSync(t *testing.T) {
	const image = drPool + "/interrupted"
	d.run(t, d.primary, "rbd create --size 1G %s", image)
	d.run(t, d.primary, "rbd mirror image enable %s snapshot", image)
	d.eventually(t, d.secondary, "rbd snap ls --all "+image, " copied)")

	d.run(t, d.primary, "rbd bench --io-type write --io-size 4M --io-total 768M %s", image)
	d.run(t, d.primary, "rbd mirror image snapshot %s", image)

	// The copy takes only seconds, so this polls without a pause, and goes on if it has missed the copy.
	incomplete := regexp.MustCompile(`(%|not) copied`)
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); {
		if out, _ := d.secondary.Tool(stepContext(t), nil, "rbd", "snap", "ls", "--all", image); incomplete.Match(out) {
			t.Logf("the copy is under way:\n%s", out)
			break
		}
	}
	d.run(t, d.primary, "ceph osd pause")

	promote := "rbd mirror image promote --force " + image
	if _, err := d.secondary.Tool(stepContext(t), nil, strings.Fields("timeout 45 "+promote)...); err == nil {
		t.Log("the promotion has not hung, because the copy had ended or this Ceph no longer waits")
	} else {
		t.Logf("the promotion hangs: %v", err)
		begun := time.Now()
		d.restartMirrorDaemon(t)
		d.run(t, d.secondary, "%s", promote)
		measured(t, "dr/promotion-after-an-interrupted-sync", time.Since(begun))
	}

	// Both images are primary now, so each site removes its own.
	d.run(t, d.primary, "ceph osd unpause")
	d.run(t, d.primary, "rbd remove --no-progress %s", image)
	d.run(t, d.secondary, "rbd remove --no-progress %s", image)
}

// acknowledgedBefore counts the records that a writer had logged two seconds before a snapshot's time.
// The margin covers the creation of the snapshot.
func (d *drill) acknowledgedBefore(t *testing.T, w *writer, snapshot time.Time) (n int) {
	t.Helper()
	for line := range strings.Lines(d.lab.MustKubectl(t, "-n", w.pod.Namespace, "logs", "--timestamps", w.pod.Name)) {
		at, err := time.Parse(time.RFC3339Nano, strings.Fields(line)[0])
		if noError(t, err); at.Before(snapshot.Add(-2 * time.Second)) {
			n++
		}
	}
	return n
}

func (d *drill) failBack(t *testing.T) {
	d.step("A PersistentVolume with the old handle reaches the new data through the ClientProfileMapping")
	d.awaitReason(t, d.secondary, "MirroringReady", "ReconcileSucceeded")
	d.awaitDetached(t)
	d.dr(t, d.secondary, "stale-handles", "ClientProfileMapping: 0")
	d.verify(t, d.restore(t, "old-handle", d.pv.Spec.CSI.VolumeHandle), "node3", d.written...)
	there := d.handle(t, d.secondary, "", uuidOf(d.image))
	d.dr(t, d.secondary, "stale-handles", there)
	d.awaitDetached(t)
	promised := time.Now().Add(promisedAge)

	d.step("Both copies are primary: the operator reports the split-brain and leaves the decision to you")
	d.awaitReason(t, d.primary, "MirroringHealthy", "SplitBrain")
	d.sites.awaitUnprotected(t, "east", "cephblockpool/"+drPool, "SplitBrain", uuidOf(d.image))
	d.sites.await(t, "kubectl castellan --context east why cephblockpool/"+drPool, "Do: first export the copy .*a resync here erases this site's copy")
	metrics, err := d.metrics(t.Context())
	if noError(t, err); sum(metrics, "castellan_rbd_mirror_split_brain") == 0 {
		t.Error("the metrics do not show the split-brain")
	}
	d.step("Discard the old primary's copy and resync it")
	begun := time.Now()
	copied := d.sameAs(t, d.secondary, d.primary, d.image)
	demoteInEast := inImage(guide.BlockMirror.Command(t, "east rbd mirror image demote"), d.image)
	d.sites.run(t, inImage(guide.BlockMirror.Command(t, "rbd export"), d.image), demoteInEast, inImage(guide.BlockMirror.Command(t, "image resync"), d.image))
	d.sites.awaitProtected(t, drHealth("east"), promised, copied)
	measured(t, "dr/resync-until-reported", time.Since(begun))

	d.step("The discarded copy is still in the trash")
	id := strings.Fields(d.sites.run(t, guide.BlockMirror.Command(t, "trash ls")))[0]
	d.sites.run(t, guide.BlockMirror.Command(t, "trash restore", "ID", id))
	rescued, err := checksumOf(stepContext(t), d.primary, drPool+"/rescued")
	if saved := strings.TrimSpace(d.sites.run(t, "sha256sum <east.img")); err != nil || rescued != saved {
		t.Errorf("the restored image has the checksum %s (%v), want that of the export, %s", rescued, err, saved)
	}

	d.step("Fail back, without losing a write")
	begun = time.Now()
	d.journal(t, d.secondary, "", uuidOf(d.image))
	d.destination(t, d.secondary, "destination", there, d.pv.Spec.CSI.VolumeHandle)
	d.run(t, d.secondary, "rados -p %s rm csi.volume.%s", drPool, uuidOf(d.image))
	d.sites.run(t, strings.Replace(demoteInEast, "east", "west", 1))
	d.sites.await(t, inImage(guide.BlockMirror.Command(t, "west rbd mirror image promote replicapool", "west", "east"), d.image), "promoted")
	d.verify(t, d.pvc, "node1", d.written...)
	measured(t, "dr/failback-until-a-pod-has-read", time.Since(begun))
	d.awaitDetached(t)
	d.sites.awaitProtected(t, drHealth("east"), time.Now().Add(promisedAge), d.sameAs(t, d.primary, d.secondary, d.image))
}

// eventually repeats a command line until it succeeds with want in its output.
func (*drill) eventually(t *testing.T, site *ceph.Lab, line, want string) {
	t.Helper()
	fmt.Printf("%s$ %s\n", site.ClusterNamespace(), line)
	testlab.Until(t, stepTimeout, line, func(ctx context.Context) error {
		out, err := site.Tool(ctx, nil, strings.Fields(line)...)
		if err == nil && !strings.Contains(string(out), want) {
			err = fmt.Errorf("got %s", out)
		}
		if err != nil {
			time.Sleep(2 * time.Second)
		}
		return err
	})
}

func drUUID(n int) string { return fmt.Sprintf("%08d-a0ce-11eb-8c66-0242ac110002", n) }

// addImage creates a mirrored image in the primary cluster, as ceph-csi would. flags may select a namespace.
func (d *drill) addImage(t *testing.T, flags, uuid string) {
	t.Helper()
	d.run(t, d.primary, "rbd create -p %s %s csi-vol-%s --size 4", drPool, flags, uuid)
	d.run(t, d.primary, "rbd mirror image enable -p %s %s csi-vol-%s snapshot", drPool, flags, uuid)
	d.journal(t, d.primary, flags, uuid)
}

func (d *drill) testGroup(t *testing.T) {
	group, want := drUUID(9), map[string]string{}
	d.run(t, d.primary, "rbd group create %s/group", drPool)
	d.run(t, d.primary, "rados -p %s setomapval csi.volume.group.%s csi.groupname group", drPool, group)
	for _, uuid := range []string{drUUID(1), drUUID(2)} {
		d.addImage(t, "", uuid)
		d.run(t, d.primary, "rbd group image add %[1]s/group %[1]s/csi-vol-%s", drPool, uuid)
		d.eventually(t, d.secondary, "rbd ls "+drPool, uuid)
		want[d.handle(t, d.primary, "", uuid)] = d.handle(t, d.secondary, "", uuid)
	}
	if r := d.destination(t, d.primary, "group", d.handle(t, d.primary, "", group), d.handle(t, d.secondary, "", group)); !maps.Equal(r.Members, want) {
		t.Errorf("the members are %v, want %v", r.Members, want)
	}
}

func (d *drill) testNamespace(t *testing.T) {
	d.addImage(t, "--namespace in-"+ceph.SiteNamespace, drUUID(3))
	d.eventually(t, d.secondary, "rbd ls "+drPool+"/in-"+ceph.Namespace, drUUID(3))
	d.destination(t, d.primary, "destination", d.handle(t, d.primary, "tenant-", drUUID(3)), d.handle(t, d.secondary, "tenant-", drUUID(3)))
}

func (d *drill) remove(t *testing.T, namespace string, objects ...string) {
	t.Helper()
	d.lab.MustKubectl(t, append([]string{"-n", namespace, "delete", "--timeout=" + stepTimeout.String()}, objects...)...)
}

// testDisable cannot turn mirroring off while there are images. It then removes all but the plain one.
func (d *drill) testDisable(t *testing.T) {
	setEnabled := func(enabled string) {
		d.lab.MustKubectl(t, "-n", ceph.SiteNamespace, "patch", "cephblockpool", drPool, "--type=merge", "-p", `{"spec": {"mirroring": {"enabled": `+enabled+`}}}`)
	}
	setEnabled("false")
	d.awaitReason(t, d.primary, "MirroringReady", "MirroringInUse")
	setEnabled("true")

	d.run(t, d.primary, "rbd group remove %s/group", drPool)
	for i, location := range []string{drPool, drPool, drPool + "/in-" + ceph.SiteNamespace} {
		d.run(t, d.primary, "rbd remove --no-progress %s/csi-vol-%s", location, drUUID(i+1))
	}

	// The copies are in the trash, which only a forced deletion destroys.
	for _, namespace := range []string{ceph.Namespace, ceph.SiteNamespace} {
		d.lab.MustKubectl(t, "-n", namespace, "annotate", "cephblockpoolradosnamespace/in-"+namespace, "rook.io/force-deletion=true")
		d.remove(t, namespace, "cephblockpoolradosnamespace/in-"+namespace)
	}
}

// testDelete deletes both pools while their mirroring is on.
func (d *drill) testDelete(t *testing.T) {
	d.run(t, d.secondary, "rbd remove --no-progress %s/%s", drPool, plainImage)
	for _, namespace := range []string{ceph.SiteNamespace, ceph.Namespace} {
		d.lab.MustKubectl(t, "-n", namespace, "annotate", "cephblockpool/"+drPool, "rook.io/force-deletion=true")
		d.remove(t, namespace, "cephblockpool/"+drPool)
		d.remove(t, namespace, "cephrbdmirror/my-rbd-mirror")
	}
	d.remove(t, ceph.Namespace, "pod/destination", "secret/destination", "storageclass/"+drPool,
		"clientprofilemapping/rook-ceph-mirrored-pools", "clientprofilemapping/site-b-mirrored-pools")
	if left := d.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "clientprofilereplications", "-o", "name"); left != "" {
		t.Errorf("left behind: %s", left)
	}
}

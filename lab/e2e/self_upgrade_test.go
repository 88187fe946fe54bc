//go:build lab

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	labcluster "github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// firstRelease is the commit that the tests upgrade from, unless envPrevious names another.
	firstRelease = "86fdde05"
	// provisioningBudget is the time from the start of a new operator until claims are bound again.
	provisioningBudget = 10 * time.Second
	// longestWrite is far above the time of a write on a busy machine. The restart of a daemon is noticed by its pod.
	longestWrite = 10 * time.Second

	pluginCommand = "kubectl castellan -n rook-ceph "
)

// selfUpgrade is a cluster that an earlier build has installed. The OSDs to replace and to remove are on node1 and node2.
type selfUpgrade struct {
	*lostKubernetes
	previous, current castellanBuild
	installer         installer
	// disks returns the members of the CephCluster's spec that select the disks, as JSON. It may be nil.
	disks func(t *testing.T) string
	// rotated is true once the spec asks for new keys.
	rotated bool
}

type upgradeStep struct {
	name string
	run  func(*testing.T)
}

// TestSelfUpgrade upgrades Castellan with Helm in the middle of three operations, goes back, and restores the cluster twice. Each
// step needs what the earlier ones have left in the lab, so a run with KEEP=1 can continue at any of them.
func TestSelfUpgrade(t *testing.T) {
	u := newSelfUpgrade(t, "node3")
	u.installer = withHelm{u}
	u.disks = func(t *testing.T) string {
		return slowOSDSpec + fmt.Sprintf(`,"storage":{"useAllNodes":false,"nodes":[{"name":"node1"},{"name":"node2"},
			{"name":"node3","useAllDevices":false,"devices":[{"name":%q}]},{"name":%q,"config":{"encryptedDevice":"true"}}]}`,
			u.lab.Disks(t, "node3")[0].Name(), kernelnode.Name)
	}
	if !u.hasKernelNode {
		u.joinKernelNode(t).plugBlank(t, plainA)
	}

	u.play(t, upgradeStep{"restore the earlier backup", u.restoreEarlierBackup}, upgradeStep{"finish the earlier restore", u.finishEarlierRestore})
}

// TestSelfUpgradeFromTemplates is that upgrade from the output of `helm template`, with the CephCluster of the earlier README.
func TestSelfUpgradeFromTemplates(t *testing.T) {
	u := newSelfUpgrade(t, "node3")
	u.installer = fromTemplates{u}
	u.disks = func(t *testing.T) string {
		var numbers []string
		for n := range 100 {
			if "loop"+strconv.Itoa(n) != u.lab.Disks(t, "node3")[1].Name() {
				numbers = append(numbers, strconv.Itoa(n))
			}
		}
		return `"storage":{"deviceFilter":"^loop(` + strings.Join(numbers, "|") + `)$"}`
	}
	u.play(t)
}

// TestSelfUpgradeWithFlux is that upgrade under Flux's own controllers. The earlier chart's defaults select the disks.
func TestSelfUpgradeWithFlux(t *testing.T) {
	requireImages(t, "FLUX_MANIFEST", "FLUX_SOURCE_IMAGE", "FLUX_KUSTOMIZE_IMAGE", "FLUX_HELM_IMAGE")
	u := newSelfUpgrade(t)
	f := &flux{diagnosis: u.diagnosis, git: u.terminal(t)}
	f.serveRepository(t)
	u.installer = &withFlux{u, f}

	u.play(t, upgradeStep{"the releases are ready", f.awaitReleases})
}

// newSelfUpgrade starts a lab with the images of both builds. Each of the named nodes gets a disk that no spec selects.
func newSelfUpgrade(t *testing.T, withSpareDisk ...string) *selfUpgrade {
	commit := cmp.Or(os.Getenv(envPrevious), firstRelease)
	builder := exec.CommandContext(t.Context(), repository+"/hack/build-commit", commit)
	builder.Stderr = os.Stderr
	dir, err := builder.Output()
	noError(t, err)
	t.Logf("RAN WITH FROM=%s", commit)
	root, err := filepath.Abs(repository)
	noError(t, err)

	u := &selfUpgrade{
		lostKubernetes: &lostKubernetes{diagnosis: diagnosis{start(t, "e2eself", 3, append(withSpareDisk, "node1", "node2")...)}},
		previous:       castellanBuild{dir: strings.TrimSpace(string(dir)), tag: "previous", version: "0.1.0"},
		current:        castellanBuild{dir: root, tag: "dev", version: "0.1.1"},
	}
	for _, b := range []castellanBuild{u.previous, u.current} {
		files, err := ceph.OperatorFiles(filepath.Join(b.dir, "bin"), filepath.Join(b.dir, "deploy"))
		noError(t, err)
		_, _, err = load.Image(t.Context(), "localhost/castellan:"+b.tag, build.BaseCluster, ceph.OperatorConfig(), files, build.Options{NoInstall: true})
		noError(t, err)
	}
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	installPackages(t, "age")
	u.sh = u.terminal(t)

	// A lab that was kept may be at any step.
	nodes := u.lab.MustKubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].metadata.name}")
	u.hasKernelNode = strings.Contains(nodes, kernelnode.Name)
	if strings.Contains(nodes, "node1"+labcluster.RenamedSuffix) {
		u.suffix = labcluster.RenamedSuffix
	}
	u.rotated = u.preexisting && u.clusterField(t, ".spec.security.cephx.daemon.keyGeneration") != ""
	return u
}

// play runs the steps of every variant, and then more. A step that has reached its end lets the next one run, also if it has failed.
func (u *selfUpgrade) play(t *testing.T, more ...upgradeStep) {
	for _, step := range append([]upgradeStep{
		{"install", u.installPrevious},
		{"begin three operations", u.beginOperations},
		{"upgrade", func(t *testing.T) { u.switchTo(t, u.current, "upgrade") }},
		{"the operations finish", u.finishOperations},
		{"go back", u.goBack},
		{"upgrade again", u.upgradeAgain},
	}, more...) {
		ended := false
		passed := t.Run(step.name, func(t *testing.T) {
			u.ceph.Out = lineWriter{t}
			step.run(t)
			ended = true
		})
		if !passed && !ended {
			return
		}
	}
}

// clusterSpec returns the part of the CephCluster's spec that the test chooses, as JSON.
func (u *selfUpgrade) clusterSpec(t *testing.T) string {
	var members []string
	if u.disks != nil {
		members = append(members, u.disks(t))
	}
	if u.rotated {
		members = append(members, `"security":{"cephx":{"daemon":{"keyRotationPolicy":"KeyGeneration","keyGeneration":2}}}`)
	}
	return strings.Join(strings.Fields("{"+strings.Join(members, ",")+"}"), " ")
}

func (u *selfUpgrade) clusterField(t *testing.T, field string) string {
	t.Helper()
	return u.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster/rook-ceph", "-o", "jsonpath={"+field+"}")
}

// shellOf returns the terminal with the plugin of a build.
func (u *selfUpgrade) shellOf(b castellanBuild) terminal {
	sh := u.sh
	sh.prelude = []string{"export PATH=" + filepath.Join(b.dir, "bin") + ":$PATH"}
	return sh
}

// osdCount is the number of OSDs once one has been removed.
func (u *selfUpgrade) osdCount() int {
	if u.hasKernelNode {
		return 5
	}
	return 4
}

// awaitReady waits until every resource is Ready, and the cluster has that many OSDs.
func (u *selfUpgrade) awaitReady(t *testing.T, osds int) {
	t.Helper()
	testlab.Until(t, kernelTimeout, "the cluster is Ready", func(ctx context.Context) error {
		s, err := u.state(ctx)
		counts := s.Status.OSD
		return cmp.Or(err, u.ready(ctx), unless(counts.Up == osds && counts.In == osds && counts.Total == osds, "the OSDs are %+v, want %d", counts, osds))
	})
	u.sh.run(t, "kubectl -n rook-ceph wait cephblockpool,cephfilesystem,cephobjectstore,cephnfs,drivers.csi.ceph.io --all --for=condition=Ready --timeout=290s")
}

func (u *selfUpgrade) nfs() testNFS {
	return testNFS{testFS{u.cluster, ceph.Namespace, "ceph-filesystem"}}
}

func (u *selfUpgrade) onBucket(t *testing.T, script string) string {
	t.Helper()
	return defaults{cluster: u.cluster}.runOnBucket(t, "default", "node1"+u.suffix, script)
}

// keptData prints the data of the bucket and of the NFS export. libnfs 4.0 cannot send more than 4 KiB in an NFSv4 request.
const keptData = "seq 800"

func (u *selfUpgrade) installPrevious(t *testing.T) {
	u.installer.operator(t, u.previous)
	u.installer.storage(t, u.previous)
	u.lab.Apply(t, fmt.Sprintf(nfsManifest, u.nfs().name))
	u.nfs().edit(t, "cephnfs", u.nfs().exports(""))
	u.awaitReady(t, u.osdCount()+1)

	u.createExample(t, restoreBlock.Namespace, "pvc-rbd.yaml", "rook-ceph-block", "ceph-block")
	u.createExample(t, repairFile.Namespace, "pvc-cephfs.yaml", "rook-cephfs", "ceph-filesystem")
	u.lab.Apply(t, fmt.Sprintf(defaultClassClaim, "default"))
	for _, pvc := range []ceph.PVC{restoreBlock, repairFile} {
		u.runOnVolume(t, pvc, "node1", "sh", "-ec", writeChecksummed("data"))
	}
	u.onBucket(t, keptData+" >/tmp/object; s3 -T /tmp/object")
	u.nfs().client(t, u.nfs().address(t, "a"), keptData+` >/var/tmp/kept; nfs-cp /var/tmp/kept "$0/shared/kept?version=4" || { sleep 3; exit 1; }`)

	if u.hasKernelNode {
		if records := u.osdDeployments(t, `{.metadata.annotations.castellan\.ceph\.io/osd-record}`); !strings.Contains(records, `"encrypted":true`) {
			t.Errorf("the OSDs are %s, want an encrypted one", records)
		}
	}
}

// checkData reads what installPrevious has written.
func (u *selfUpgrade) checkData(t *testing.T) {
	t.Helper()
	for _, pvc := range []ceph.PVC{restoreBlock, repairFile} {
		u.runOnVolume(t, pvc, "node2"+u.suffix, "sha256sum", "-c", "data.sum")
	}
	u.onBucket(t, "s3 -o /tmp/object; "+keptData+" | cmp - /tmp/object")
	u.nfs().client(t, u.nfs().address(t, "a"), `nfs-cat "$0/shared/kept?version=4" | cmp - <(`+keptData+`) || { sleep 3; exit 1; }`)
}

// osdDeployments prints a line for each OSD's Deployment.
func (u *selfUpgrade) osdDeployments(t *testing.T, fields string) string {
	t.Helper()
	return u.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "deployments", "-l", "app=rook-ceph-osd", "-o", `jsonpath={range .items[*]}`+fields+`{"\n"}{end}`)
}

// lastOSDDisk returns the last disk of a node, and the id in its label.
func (u *selfUpgrade) lastOSDDisk(t *testing.T, node string) (last control.Disk, id int) {
	t.Helper()
	disks := u.lab.Disks(t, node)
	last = disks[len(disks)-1]
	id, err := strconv.Atoi(last.Content.OSD)
	noError(t, unless(err == nil, "the last disk of %s is %s, want an OSD", node, last.Content))
	return last, id
}

// beginOperations leaves a replacement that waits for its disk, a removal before its purge, and a key rotation that is paused.
func (u *selfUpgrade) beginOperations(t *testing.T) {
	r, sh := &replacements{cluster: u.cluster}, u.shellOf(u.previous)
	_, replaced := u.lastOSDDisk(t, "node1")
	_, removed := u.lastOSDDisk(t, "node2")

	sh.run(t, fmt.Sprintf(pluginCommand+"osd replace %d --confirm yes-really-replace-osd-%[1]d", replaced))
	r.deploymentUntil(t, replaced, "ready for the swap", has(readyAnnotation))

	// A pod with the OSD's id holds the removal.
	u.lab.MustKubectl(t, "-n", ceph.Namespace, "run", "hold-osd", "--image=none", "--labels=ceph-osd-id="+strconv.Itoa(removed),
		`--overrides={"spec":{"schedulerName":"none"}}`)
	sh.run(t, fmt.Sprintf(pluginCommand+"osd remove %d --confirm yes-really-remove-osd-%[1]d", removed))
	r.deploymentUntil(t, removed, "stopped", func(d *appsv1.Deployment) error {
		return unless(*d.Spec.Replicas == 0 && d.Status.Replicas == 0, "it has replicas")
	})

	// No rotation begins during a pause, so the pause follows the rotation's first record.
	pause := sh.command(stepContext(t), "kubectl -n rook-ceph wait --for=create configmap/rook-ceph-cephx-rotation --timeout=4m",
		guide.Upgrade.Command(t, "pause-rollout=true"))
	pause.Stdout, pause.Stderr = os.Stdout, os.Stderr
	noError(t, pause.Start())
	u.rotated = true
	u.installer.storage(t, u.previous)
	noError(t, pause.Wait())

	time.Sleep(5 * time.Second) // a restart may have been planned just before the pause
	sh.run(t, "kubectl -n rook-ceph rollout status deployment -l ceph_daemon_type --timeout=4m")
	u.waitForField(t, ceph.Namespace, "cephcluster/rook-ceph", `.status.conditions[?(@.type=="CephxKeysRotated")].status`, "False")
	t.Log(u.clusterField(t, `.status.conditions[?(@.type=="CephxKeysRotated")].message`))
}

// daemons describes the running pods of Ceph's daemons and of the node plugins, with their restarts.
func (u *selfUpgrade) daemons(t *testing.T) map[string]string {
	t.Helper()
	pods, err := u.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{})
	noError(t, err)
	running := map[string]string{}
	for _, pod := range pods.Items {
		isDaemon := pod.Labels["ceph_daemon_type"] != "" || strings.HasSuffix(pod.Labels["app"], "-nodeplugin")
		if isDaemon && pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil {
			for _, c := range pod.Status.ContainerStatuses {
				running[pod.Name+"/"+c.Name] = fmt.Sprint(c.RestartCount, " restarts")
			}
		}
	}
	noError(t, unless(len(running) > 10, "only %v run", running))
	return running
}

// startWriters writes to both volumes. The returned function reads back each acknowledged write, and returns the longest one.
func (u *selfUpgrade) startWriters(t *testing.T) (verify func() time.Duration) {
	t.Helper()
	writers := map[ceph.PVC]*writer{}
	for _, pvc := range []ceph.PVC{restoreBlock, repairFile} {
		writers[pvc] = u.startWriter(t, pvc, "node1", "500ms")
	}
	return func() (longest time.Duration) {
		for pvc, w := range writers {
			report := w.stop(t)
			u.verify(t, pvc, "node2", report)
			longest = max(longest, report.LongestPause)
		}
		return longest
	}
}

// switchTo installs a build under block, file and S3 writes. No daemon may restart, and no write may fail or wait.
func (u *selfUpgrade) switchTo(t *testing.T, b castellanBuild, figure string) {
	_, bucketPod, _ := strings.Cut(fmt.Sprintf(bucketWriter, "default"), "---\n")
	u.lab.MustKubectl(t, "delete", "pod/bucket", "--ignore-not-found", "--grace-period=1")
	u.lab.Apply(t, bucketPod)
	verify := u.startWriters(t)
	u.waitForField(t, "default", "pod/bucket", ".status.containerStatuses[0].ready", "true")
	before := u.daemons(t)

	u.installer.operator(t, b)
	u.measureProvisioning(t, b, figure)
	u.installer.storage(t, b)

	// A rollout would begin with the first reconcile of a daemon's controller. The operator need not be idle, because it may
	// be polling for an operation.
	time.Sleep(20 * time.Second)
	if changed := changes(before, u.daemons(t)); len(changed) > 0 {
		t.Errorf("these containers have restarted:\n%s", strings.Join(changed, "\n"))
	}

	u.lab.MustKubectl(t, "exec", "bucket", "--", "touch", "/tmp/stop")
	longest := verify()
	measured(t, "self-upgrade/"+figure+"/longest-write", longest)
	if longest > longestWrite {
		t.Errorf("a write took %v, want at most %v", longest, longestWrite)
	}
	u.waitForField(t, "default", "pod/bucket", ".status.phase", "Succeeded")
}

// awaitOperator waits until the operator's container runs a build, and returns when it has started.
func (u *selfUpgrade) awaitOperator(t *testing.T, b castellanBuild) (started time.Time) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the operator has the tag "+b.tag, func(ctx context.Context) error {
		pod, err := u.operatorPod(ctx)
		if err != nil {
			return err
		}
		statuses := pod.Status.ContainerStatuses
		if !strings.HasSuffix(pod.Spec.Containers[0].Image, ":"+b.tag) || len(statuses) == 0 || statuses[0].State.Running == nil {
			return fmt.Errorf("its pod has the image %s, and is %s", pod.Spec.Containers[0].Image, pod.Status.Phase)
		}
		started = statuses[0].State.Running.StartedAt.Time
		return nil
	})
	return started
}

// measureProvisioning measures the time from the start of a build's operator until it has bound a new bucket claim. Volumes need no operator.
func (u *selfUpgrade) measureProvisioning(t *testing.T, b castellanBuild, figure string) {
	t.Helper()
	started := u.awaitOperator(t, b)
	late := max(0, time.Since(started)-time.Second) // the start is known only to the second
	claim := uniqueName("probe")
	u.lab.Apply(t, strings.Replace(fmt.Sprintf(defaultClassClaim, "default"), "name: bucket", "name: "+claim, 1))
	u.waitForField(t, "default", "obc/"+claim, ".status.phase", "Bound")

	took := time.Since(started)
	measured(t, "self-upgrade/"+figure+"/start-to-bound-claim", fmt.Sprintf("%.1fs, of which %.1fs before the claim existed", took.Seconds(), late.Seconds()))
	if took-late > 3*provisioningBudget { // which allows for a busy machine
		t.Errorf("the first claim was bound after %v, want %v", took, provisioningBudget)
	}
	u.lab.MustKubectl(t, "delete", "obc", claim, "--timeout="+stepTimeout.String())
}

func (u *selfUpgrade) finishOperations(t *testing.T) {
	r := &replacements{cluster: u.cluster}
	oldDisk, replaced := u.lastOSDDisk(t, "node1")
	removedDisk, removed := u.lastOSDDisk(t, "node2")

	// The new build has kept each operation where it was.
	r.deploymentUntil(t, replaced, "still ready for the swap", has(readyAnnotation))
	r.deploymentUntil(t, removed, "still being removed", has(stateAnnotation))
	if status := u.clusterField(t, `.status.conditions[?(@.type=="CephxKeysRotated")].status`); status != "False" {
		t.Errorf("CephxKeysRotated is %q, want the rotation to be unfinished", status)
	}

	verify := u.startWriters(t)
	u.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "hold-osd")
	u.lab.SwapDisk(t, "node1", oldDisk.Name(), control.Swap{})
	u.sh.run(t, guide.Upgrade.Command(t, "pause-rollout-"))
	r.untilGone(t, osd{id: removed})
	r.untilIdle(t, replaced)
	testlab.Until(t, kernelTimeout, "the keys are rotated", func(ctx context.Context) error {
		s, err := u.state(ctx)
		status, message := s.condition("CephxKeysRotated")
		return cmp.Or(err, unless(status == "True", "%s", message))
	})
	u.awaitReady(t, u.osdCount())
	measured(t, "self-upgrade/operations/longest-write", verify())

	if generation := u.clusterField(t, ".status.cephx.osd.keyGeneration"); generation != "2" {
		t.Errorf("the OSDs' keys have generation %s, want 2", generation)
	}
	if now, id := u.lastOSDDisk(t, "node1"); id != replaced || now.Content.OSDUUID == oldDisk.Content.OSDUUID {
		t.Errorf("the new disk has %+v, want a new osd.%d", now.Content, replaced)
	}
	if now, _ := u.lastOSDDisk(t, "node2"); now.Content != removedDisk.Content {
		t.Errorf("the disk of the removed OSD has %+v, want %+v", now.Content, removedDisk.Content)
	}
	u.checkSpareDisk(t)
	u.checkData(t)
}

func (u *selfUpgrade) checkSpareDisk(t *testing.T) {
	t.Helper()
	for _, spare := range u.lab.Disks(t, "node3")[1:] {
		if spare.Content.Kind != disk.Blank {
			t.Errorf("the disk that no spec selects has %s, want it blank", spare.Content)
		}
	}
}

// backupFile is outside the test's directory, so that a later run in a kept lab finds it.
func (u *selfUpgrade) backupFile(name string) string { return filepath.Join(u.lab.Dir, name) }

// backUpWith writes a backup with the plugin of a build.
func (u *selfUpgrade) backUpWith(t *testing.T, b castellanBuild) {
	t.Helper()
	file, key := u.backupFile(b.tag+".age"), u.backupFile("backup.key")
	u.shellOf(b).run(t, "rm -f "+file, "test -e "+key+" || age-keygen -o "+key, pluginCommand+"backup "+file+" --recipient $(age-keygen -y "+key+")")
}

func (u *selfUpgrade) restoreCommand(writtenBy castellanBuild) string {
	return pluginCommand + "restore " + u.backupFile(writtenBy.tag+".age") + " --identity " + u.backupFile("backup.key") + " --confirm yes-really-restore"
}

// goBack runs without a pause of rollouts, and with daemons whose pods the new build has made.
func (u *selfUpgrade) goBack(t *testing.T) {
	u.switchTo(t, u.previous, "back")
	u.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "configmap", "castellan-state", "--ignore-not-found")
	u.awaitReady(t, u.osdCount())
	u.backUpWith(t, u.previous)
}

func (u *selfUpgrade) upgradeAgain(t *testing.T) {
	u.switchTo(t, u.current, "again")
	u.awaitReady(t, u.osdCount())
	u.checkSpareDisk(t)
	u.checkData(t)
	u.checkProblems(t)
}

// checkProblems requires that the cluster is healthy, and that the changelog names each warning of a resource.
func (u *selfUpgrade) checkProblems(t *testing.T) {
	t.Helper()
	changelog, err := os.ReadFile(filepath.Join(repository, "CHANGELOG.md"))
	noError(t, err)
	explained := func(name string) bool { return strings.Contains(string(changelog), "`"+name+"`") }
	defer func() { t.Log(u.sh.run(t, pluginCommand+"status || true")) }()

	testlab.Until(t, 2*time.Minute, "the changelog explains every problem", func(ctx context.Context) error {
		var list struct {
			Items []struct {
				Kind   string
				Status struct{ Problems []condition }
			}
		}
		kinds := "cephcluster,cephblockpool,cephfilesystem,cephfilesystemsubvolumegroup,cephobjectstore,cephnfs,drivers.csi.ceph.io,clientprofile,obc"
		noError(t, json.Unmarshal([]byte(u.lab.MustKubectl(t, "get", kinds, "-A", "-o", "json")), &list))
		var unexplained []string
		for _, item := range list.Items {
			for _, p := range item.Status.Problems {
				if !slices.ContainsFunc([]string{p.Type, p.Reason}, explained) {
					unexplained = append(unexplained, fmt.Sprint(item.Kind, " ", p))
				}
			}
		}

		_, err := u.try(ctx, "", "-n rook-ceph health", 0, ".")
		return cmp.Or(unless(len(unexplained) == 0, "%s", strings.Join(unexplained, "\n")), err)
	})
}

// loseKubernetes erases etcd, and installs the operator and the drivers of a build, as the guide to backups asks.
func (u *selfUpgrade) loseKubernetes(t *testing.T, b castellanBuild) {
	t.Helper()
	noError(t, kernelnode.PowerOff(t.Context(), u.lab.Name, kernelnode.Name))
	noError(t, u.lab.Control.Reset(t.Context()))
	u.suffix = map[string]string{"": labcluster.RenamedSuffix}[u.suffix] // every other reset brings back the first names

	withHelm{u}.operator(t, b)
	withHelm{u}.upgradeOrInstall(t, b, ceph.DriversChart)
	u.bootKernelNode(t)
	u.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deploy/rook-ceph-operator", "--timeout=3m")
}

func (u *selfUpgrade) checkRestored(t *testing.T) {
	t.Helper()
	u.awaitReady(t, u.osdCount())
	u.checkData(t)
	u.checkSpareDisk(t)
}

func (u *selfUpgrade) restoreEarlierBackup(t *testing.T) {
	u.loseKubernetes(t, u.current)
	u.runUntil(t, u.restoreCommand(u.previous), "The cluster is restored")
	u.checkRestored(t)
}

// finishEarlierRestore kills the earlier plugin once it has begun to change the mons' stores.
func (u *selfUpgrade) finishEarlierRestore(t *testing.T) {
	u.backUpWith(t, u.current)
	u.loseKubernetes(t, u.previous)
	earlier := lostKubernetes{sh: u.shellOf(u.previous)}
	earlier.runUntil(t, u.restoreCommand(u.current), "[4/") // a step is announced before it is saved

	withHelm{u}.operator(t, u.current)
	withHelm{u}.upgradeOrInstall(t, u.current, ceph.DriversChart)
	u.awaitOperator(t, u.current)
	u.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deploy/rook-ceph-operator", "--timeout=3m")
	u.runUntil(t, u.restoreCommand(u.current), "The cluster is restored")
	u.checkRestored(t)
}

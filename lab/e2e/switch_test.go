//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// The StorageClasses of the cluster. Each has a PVC of the same name for the writers.
const (
	blockClass = "ceph-block"
	fileClass  = "ceph-filesystem"
)

// Selectors of pods that a step must not restart.
const (
	cephDaemons = "app in (rook-ceph-mon,rook-ceph-mgr,rook-ceph-osd,rook-ceph-mds)"
	csiPods     = "app in (rook-ceph.rbd.csi.ceph.com-nodeplugin,rook-ceph.cephfs.csi.ceph.com-nodeplugin," +
		"rook-ceph.rbd.csi.ceph.com-ctrlplugin,rook-ceph.cephfs.csi.ceph.com-ctrlplugin)"
)

// rooksCSIPods selects the CSI pods that Rook runs itself.
const rooksCSIPods = "app in (csi-rbdplugin,csi-cephfsplugin,csi-rbdplugin-provisioner,csi-cephfsplugin-provisioner)"

var switchNodes = []string{"node1", "node2", "node3"}

// rookSwitch is a cluster that a real Rook has created.
type rookSwitch struct {
	*cluster
	// sh works in a directory of the lab, so that a later run finds the guide's files and the steps that have passed.
	sh      terminal
	release rookRelease
}

// switchStep is a subtest of TestSwitchFromRook.
type switchStep struct {
	name string
	run  func(*testing.T)
}

// TestSwitchFromRook follows the migration guide from a real Rook 1.17 or newer, operates the cluster, and goes back, under
// checksummed writes. make test-switch runs it. In a lab that was kept, it resumes at the step that has failed.
func TestSwitchFromRook(t *testing.T) {
	if os.Getenv(envRookImage) == "" {
		t.Skip("it needs Rook's images and charts: run make test-switch")
	}
	s := startSwitch(t)

	steps := []switchStep{
		{"load Rook", s.loadRook},
		{"install Rook", s.installRook},
		{"measure Rook", func(t *testing.T) { s.measureRook(t, "rook") }},
		{"check", s.check},
		{"replace the operator", s.replaceOperator},
		{"finish", s.finish},
		{"drain every node", s.drainEveryNode},
		{"replace a disk", s.replaceDisk},
		{"verify", s.verifyClasses},
		{"replace Rook's pods", s.replaceRooksPods},
		{"measure Castellan", s.measureCastellan},
		{"go back", s.goBack},
		{"Rook takes over", s.untilRookIsBack},
		{"all writes are intact", s.verifyWrites},
		// With this, each operator is measured once before and once after the other.
		{"measure Rook again", func(t *testing.T) { s.measureRook(t, "rook-again") }},
	}
	if os.Getenv(envCompare) == "" {
		steps = slices.DeleteFunc(steps, func(step switchStep) bool { return strings.HasPrefix(step.name, "measure ") })
	}

	for _, step := range steps {
		passed := "passed " + step.name
		ok := t.Run(step.name, func(t *testing.T) {
			if _, err := os.Stat(filepath.Join(s.sh.dir, passed)); err == nil {
				t.Skip("passed in an earlier run")
			}
			s.ceph.Out = lineWriter{t}
			step.run(t)
		})
		if !ok {
			return
		}
		s.write(t, passed, "")
	}
}

func startSwitch(t *testing.T) *rookSwitch {
	t.Helper()
	release, err := strconv.Atoi(os.Getenv(envRookRelease))
	noError(t, err)

	// Unlike start, this also reaches the nodes of a lab that was kept.
	_, _, err = load.Image(t.Context(), ceph.OperatorImage, build.BaseCluster, ceph.OperatorConfig(), binaries(t), build.Options{NoInstall: true})
	noError(t, err)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	c := start(t, "switch", len(switchNodes))

	s := &rookSwitch{cluster: c, sh: c.terminal(t), release: rookRelease(release)}
	s.sh.dir = filepath.Join(c.lab.Dir, "switch")
	s.sh.env = append(s.sh.env, "IMAGE="+ceph.OperatorImage)
	noError(t, os.MkdirAll(s.sh.dir, 0o700))
	s.sh.run(t, "ln -sf "+inRepository(t, "deploy")+" "+inRepository(t, "hack")+" .")

	inputs := fmt.Sprintln(os.Getenv(envRookImage), os.Getenv(envRookCharts), os.Getenv(build.EnvCSIImage))
	if earlier, err := os.ReadFile(filepath.Join(s.sh.dir, "inputs")); err == nil && string(earlier) != inputs {
		t.Fatalf("the lab %s has run with other inputs; take it down, or resume with %s", c.lab.Name, earlier)
	}
	s.write(t, "inputs", inputs)
	return s
}

func (s *rookSwitch) write(t *testing.T, name, text string) {
	t.Helper()
	noError(t, os.WriteFile(filepath.Join(s.sh.dir, name), []byte(text), 0o600))
}

// follow runs commands one by one, and prints what their user would see.
func (s *rookSwitch) follow(t *testing.T, commands ...string) {
	t.Helper()
	for _, command := range commands {
		begun := time.Now()
		out := s.sh.run(t, command)
		t.Logf("$ %s (%.0fs)\n%s", command, time.Since(begun).Seconds(), out)
	}
}

func (s *rookSwitch) check(t *testing.T) {
	s.untilSettled(t)
	s.startWriters(t)
	s.follow(t, guide.Migration.Section(t, "1. Check and back up")...)
	s.sh.run(t, "helm -n rook-ceph get metadata rook-ceph -o json | jq .revision > revision")
}

// replaceOperator expects no pod of Ceph to restart. The pods of the drivers stay too, unless Rook has run them itself.
func (s *rookSwitch) replaceOperator(t *testing.T) {
	s.nameImages(t, inRepository(t, "deploy/charts/"+ceph.OperatorChart))
	s.startWriters(t)
	commands := guide.Migration.Section(t, "With Helm")
	daemons := s.containers(t, cephDaemons)

	if s.release.runsCSIPods() {
		s.runSwitch(t, slices.DeleteFunc(commands, func(c string) bool { return strings.Contains(c, "ceph-csi-controller-manager") }))
		s.expectTakeover(t)
	} else {
		drivers := s.containers(t, csiPods)
		s.runSwitch(t, commands)
		s.expectNoRestart(t, csiPods, drivers)
	}
	s.expectNoRestart(t, cephDaemons, daemons)
}

// runSwitch runs the commands that replace the operator, while old volumes are written and new ones are created.
func (s *rookSwitch) runSwitch(t *testing.T, commands []string) {
	t.Helper()
	s.measurePauses(t, "replace-operator", true, func() {
		begun := time.Now()
		s.follow(t, commands...)
		s.follow(t, guide.Migration.Section(t, "3. Verify")...)
		measured(t, "switch/replace-operator/commands", time.Since(begun))
		s.follow(t, "kubectl -n rook-ceph wait drivers.csi.ceph.io --all --for=condition=Ready --timeout=5m")
		s.untilSettled(t)
	})
	s.checkWriters(t, "replace-operator")
}

// expectTakeover expects Rook's CSI pods to be gone. The new ones must unmount what those have mounted, and serve every class
// with Rook's ServiceAccounts and Secrets.
func (s *rookSwitch) expectTakeover(t *testing.T) {
	t.Helper()
	s.expectNoPods(t, rooksCSIPods)
	s.verifyWrites(t)

	// measurePauses has created block volumes.
	_, err := s.timeVolumeOn(t.Context(), fileClass, "")
	noError(t, err)
}

func (s *rookSwitch) expectNoPods(t *testing.T, selector string) {
	t.Helper()
	if left := s.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "--selector="+selector, "-o", "name"); left != "" {
		t.Errorf("want no pod with %s, got:\n%s", selector, left)
	}
}

// finish makes the installation an ordinary one. That restarts the drivers and the mons, but no other daemon.
func (s *rookSwitch) finish(t *testing.T) {
	const otherDaemons = cephDaemons + ",app!=rook-ceph-mon"
	s.beforePluginsRestart(t)
	daemons := s.containers(t, otherDaemons)

	s.measurePauses(t, "finish", build.OtherCSI(), func() {
		s.follow(t, guide.Migration.Section(t, "Install the drivers chart")...)
		s.follow(t, guide.Migration.Section(t, "Remove the pins")...)
		s.follow(t, guide.Migration.Section(t, "Switch the cluster chart")...)
		s.untilSettled(t)
	})

	s.expectNoRestart(t, otherDaemons, daemons)
	s.sh.expect(t, "kubectl castellan -n rook-ceph migrate check", 0, "The migration is finished")
	s.untilPrints(t, "true true", "get", "csidrivers", "-o", "jsonpath={.items[*].spec.podInfoOnMount}")

	// Rook's ServiceAccounts may read every Secret. The operator's chart keeps them if a pod still has one during the last upgrade.
	if accounts := s.sh.run(t, "kubectl -n rook-ceph get serviceaccounts -o name"); strings.Contains(accounts, "/rook-csi-rbd-") {
		t.Errorf("want the ServiceAccounts of Rook's CSI pods to be gone, got:\n%s", accounts)
	}
}

// drainEveryNode is an unattended upgrade of the nodes: each drain begins as soon as the previous node is uncordoned.
func (s *rookSwitch) drainEveryNode(t *testing.T) {
	s.lab.MustKubectl(t, append([]string{"uncordon"}, switchNodes...)...) // an earlier run may have failed in between
	s.startWriters(t)

	begun := time.Now()
	for _, node := range switchNodes {
		noError(t, s.drain(t, node, stepTimeout))
		t.Logf("%s is drained", node)
		s.lab.MustKubectl(t, "uncordon", node)
	}
	measured(t, "switch/drain/three-nodes", time.Since(begun))

	s.untilSettled(t)
	s.checkWriters(t, "drain")
}

// replaceDisk replaces the disk of an OSD that Rook has created. Its data has nowhere to go.
func (s *rookSwitch) replaceDisk(t *testing.T) {
	s.startWriters(t)
	r := &replacements{cluster: s.cluster}
	old := r.osd(t, 2)

	watch, out := s.sh.start(t, "kubectl castellan osd replace 2 --one-copy-fewer --watch --confirm yes-really-replace-osd-2")
	r.untilOffered(t, []osd{old})
	s.lab.SwapDisk(t, old.node, old.device, control.Swap{})
	out.waitFor(t, "osd.2: replaced")
	noError(t, watch.Wait())
	t.Log(out)

	s.untilSettled(t)
	if now := r.osd(t, 2); now.uuid == old.uuid || now.node != old.node || now.weight != old.weight {
		t.Errorf("osd.2 is %+v, want another UUID, and the node and weight of %+v", now, old)
	}
	s.checkWriters(t, "replace-disk")
}

func (s *rookSwitch) verifyClasses(t *testing.T) {
	t.Log(s.sh.expect(t, guide.Verify.Section(t, "Run it")[0], 0, `\b9 passed, 0 failed`))
}

// goBack runs the guide's commands. A step of its own waits for Rook, because they cannot be repeated once Rook runs.
func (s *rookSwitch) goBack(t *testing.T) {
	s.beforePluginsRestart(t)
	if s.release.runsCSIPods() {
		s.follow(t, guide.Adoption.Command(t, "uninstall ceph-csi-drivers"))
	}
	s.follow(t, guide.Adoption.Section(t, "Back to Rook's chart", "$REVISION", "$(cat revision)")...)
}

// untilRookIsBack expects old and new volumes to work under Rook. Until Rook has finished, the node plugins can restart at any time.
func (s *rookSwitch) untilRookIsBack(t *testing.T) {
	s.untilRookHasFinished(t)
	s.untilNoPodIsCastellans(t)
	if s.release.runsCSIPods() {
		s.expectNoPods(t, csiPods)
	}

	s.startWriters(t)
	s.checkWriters(t, "go-back")

	_, err := s.timeVolume(t.Context(), true)
	noError(t, err)
}

// untilNoPodIsCastellans waits until Rook has given every daemon its own pod again. The toolbox belongs to the cluster's chart.
func (s *rookSwitch) untilNoPodIsCastellans(t *testing.T) {
	t.Helper()
	isCastellans := func(c corev1.Container) bool { return c.Image == ceph.OperatorImage }
	testlab.Until(t, rolloutTimeout, "no pod is Castellan's", func(ctx context.Context) error {
		deployments, err := s.deployments(ctx)
		maps.DeleteFunc(deployments, func(name string, d appsv1.Deployment) bool {
			pod := d.Spec.Template.Spec
			return name == "rook-ceph-tools" || !slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), isCastellans)
		})
		return errors.Join(err, unless(len(deployments) == 0, "these are: %v", slices.Sorted(maps.Keys(deployments))))
	})
	s.untilSettled(t)
}

// containers returns the container IDs of the pods that a selector matches, by the pod's name.
func (s *rookSwitch) containers(t *testing.T, selector string) map[string]string {
	t.Helper()
	pods, err := s.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{LabelSelector: selector})
	noError(t, err)
	if len(pods.Items) == 0 {
		t.Fatalf("no pod has %s", selector)
	}

	ids := map[string]string{}
	for _, pod := range pods.Items {
		for _, c := range pod.Status.ContainerStatuses {
			ids[pod.Name] += c.ContainerID + " "
		}
	}
	return ids
}

func (s *rookSwitch) expectNoRestart(t *testing.T, selector string, before map[string]string) {
	t.Helper()
	if restarted := changes(before, s.containers(t, selector)); len(restarted) > 0 {
		t.Errorf("want no restart, but the containers of these pods have changed:\n%s", strings.Join(restarted, "\n"))
	}
}

// untilSettled waits until the resources are Ready, all pods run, and Ceph has all copies. It holds for either operator.
func (s *rookSwitch) untilSettled(t *testing.T) {
	t.Helper()
	testlab.Until(t, rolloutTimeout, "the cluster has settled", func(ctx context.Context) error {
		time.Sleep(time.Second)
		// Ceph is asked last, because its CLI takes a core.
		for _, check := range []func(context.Context) error{s.resourcesReady, s.workloadsComplete, s.cephClean} {
			if err := check(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *rookSwitch) resourcesReady(ctx context.Context) error {
	for _, resource := range []string{"cephclusters", "cephblockpools", "cephfilesystems", "cephfilesystemsubvolumegroups"} {
		list, err := s.dyn.Resource(clusters.GroupVersion().WithResource(resource)).Namespace(ceph.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, o := range list.Items {
			if phase, _, _ := unstructured.NestedString(o.Object, "status", "phase"); phase != "Ready" {
				return fmt.Errorf("%s %s has the status %v", o.GetKind(), o.GetName(), o.Object["status"])
			}
		}
	}
	return nil
}

func (s *rookSwitch) workloadsComplete(ctx context.Context) error {
	deployments, err := s.deployments(ctx)
	if err != nil {
		return err
	}
	for name, d := range deployments {
		want := *d.Spec.Replicas
		if st := d.Status; st.ObservedGeneration < d.Generation || st.Replicas != want || st.UpdatedReplicas != want || st.AvailableReplicas != want {
			return fmt.Errorf("the Deployment %s has %d updated and %d available pods, want %d", name, st.UpdatedReplicas, st.AvailableReplicas, want)
		}
	}
	return s.nodePluginsComplete(ctx)
}

// nodePluginsComplete holds for Rook's own DaemonSets and for those of Drivers.
func (s *rookSwitch) nodePluginsComplete(ctx context.Context) error {
	list, err := s.lab.Kube().AppsV1().DaemonSets(ceph.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	plugins := slices.DeleteFunc(list.Items, func(d appsv1.DaemonSet) bool { return !strings.HasSuffix(d.Name, "plugin") })
	if len(plugins) != 2 {
		return fmt.Errorf("%d DaemonSets run node plugins, want one for RBD and one for CephFS", len(plugins))
	}

	for _, d := range plugins {
		want := d.Status.DesiredNumberScheduled
		if st := d.Status; st.ObservedGeneration < d.Generation || st.UpdatedNumberScheduled != want || st.NumberAvailable != want {
			return fmt.Errorf("the DaemonSet %s has %d updated and %d available pods, want %d", d.Name, st.UpdatedNumberScheduled, st.NumberAvailable, want)
		}
	}
	return nil
}

// cephClean accepts the warnings about the CSI keys of the type aes, which Rook's charts ask for.
func (s *rookSwitch) cephClean(ctx context.Context) error {
	var status struct {
		Health struct{ Checks map[string]any }
		OSDMap struct {
			Up int `json:"num_up_osds"`
		}
		PGMap struct {
			States []struct {
				Name string `json:"state_name"`
			} `json:"pgs_by_state"`
		}
	}
	if err := s.cephJSON(ctx, &status, "status"); err != nil {
		return err
	}

	maps.DeleteFunc(status.Health.Checks, func(name string, _ any) bool { return strings.HasPrefix(name, "AUTH_INSECURE_") })
	states := status.PGMap.States
	return errors.Join(
		unless(len(status.Health.Checks) == 0, "Ceph reports %v", status.Health.Checks),
		unless(status.OSDMap.Up == len(switchNodes), "%d OSDs are up", status.OSDMap.Up),
		unless(len(states) == 1 && states[0].Name == "active+clean", "the PGs are %v", states))
}

// volumeNode returns the node for a pod with a volume. ceph-csi mounts only on the kernel node.
func volumeNode(ordinary string) string {
	if build.OtherCSI() {
		return kernelnode.Name
	}
	return ordinary
}

// writersOf returns the writers of a class, running or not. Their pods stay, because their logs count the acknowledged writes.
func (s *rookSwitch) writersOf(t *testing.T, class string) (all []*writer) {
	t.Helper()
	pods, err := s.lab.Kube().CoreV1().Pods(metav1.NamespaceDefault).List(t.Context(), metav1.ListOptions{})
	noError(t, err)
	for _, pod := range pods.Items {
		if strings.HasPrefix(pod.Name, "writer-") && pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName == class {
			all = append(all, &writer{s.cluster, &pod})
		}
	}
	return all
}

func (s *rookSwitch) runningWriters(t *testing.T, class string) []*writer {
	t.Helper()
	return slices.DeleteFunc(s.writersOf(t, class), func(w *writer) bool { return w.pod.Status.Phase == corev1.PodSucceeded })
}

// startWriters starts a writer for each class that has none.
func (s *rookSwitch) startWriters(t *testing.T) {
	t.Helper()
	for _, class := range []string{blockClass, fileClass} {
		if len(s.runningWriters(t, class)) > 0 {
			continue
		}
		pvc := ceph.PVC{Namespace: metav1.NamespaceDefault, Name: class}
		_, err := s.lab.Kube().CoreV1().PersistentVolumeClaims(pvc.Namespace).Create(t.Context(), smallPVC(pvc, class), metav1.CreateOptions{})
		if !apierrors.IsAlreadyExists(err) {
			noError(t, err)
		}
		s.volumeOf(t, pvc)
		s.startWriter(t, pvc, volumeNode("node1"), "500ms")
	}
}

// checkWriters fails unless the writers still write and have had no error. A pause counts from when its writer started.
func (s *rookSwitch) checkWriters(t *testing.T, step string) {
	t.Helper()
	for _, class := range []string{blockClass, fileClass} {
		for _, w := range s.runningWriters(t, class) {
			measured(t, "switch/"+step+"/longest-write/"+class, w.progress(t).LongestPause)
		}
	}
}

// stopWriters returns when no volume is attached.
func (s *rookSwitch) stopWriters(t *testing.T) {
	t.Helper()
	for _, w := range slices.Concat(s.runningWriters(t, blockClass), s.runningWriters(t, fileClass)) {
		w.stop(t)
	}
	s.awaitNone(t, "volumeattachments", ".")
}

// beforePluginsRestart stops the writers if their mounts would end with the node plugin, as the stand-in's do.
func (s *rookSwitch) beforePluginsRestart(t *testing.T) {
	t.Helper()
	if build.OtherCSI() {
		s.startWriters(t)
		return
	}
	s.stopWriters(t)
}

// verifyWrites reads the records of all writers through new mounts.
func (s *rookSwitch) verifyWrites(t *testing.T) {
	s.stopWriters(t)
	for _, class := range []string{blockClass, fileClass} {
		var reports []writerReport
		records := 0
		for _, w := range s.writersOf(t, class) {
			r, err := w.report(t.Context(), t)
			noError(t, err)
			reports = append(reports, r)
			records += r.Writes
		}
		s.verify(t, ceph.PVC{Namespace: metav1.NamespaceDefault, Name: class}, volumeNode("node2"), reports...)
		measured(t, "switch/records-verified/"+class, records)
	}
}

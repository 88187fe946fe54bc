package operator_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// The output of status and why must fit a terminal of this size.
const (
	screenLines   = 30
	screenColumns = 100
)

// situation is something that commonly happens to a small cluster. Each of its faults is a cause of its own.
type situation struct {
	name   string
	faults []func(*world)
}

func situations() []situation {
	crashOSD := func(w *world) { w.sim.Break("osd.4", true) }
	powerOff := func(node string) func(*world) { return func(w *world) { w.sim.Kill(node) } }
	of := func(name string, faults ...func(*world)) situation { return situation{name, faults} }

	return []situation{
		of("healthy"),
		of("osd-crashes", crashOSD),
		of("node-down", powerOff("n3")),
		of("node-drained", (*world).drainNode),
		of("disk-failing", (*world).failSMART),
		of("disk-awaits-swap", (*world).requestReplacement),
		of("disk-swapped", (*world).swapDisk),
		of("host-without-osds", (*world).moveOSDsOffAHost),
		of("nearly-full", (*world).fillOSD),
		of("pool-deleted", (*world).deletePoolInUse),
		of("cluster-deleted", func(w *world) { w.must(w.client.Delete(w.Context(), w.cluster())) }),
		of("typo-in-spec", func(w *world) { w.patch(w.cluster(), `{"spec":{"mgr":{"modules":[{"name":"typo","enabled":true}]}}}`) }),
		of("upgrade-fails", (*world).upgradeToBrokenImage),
		of("two-nodes-down", powerOff("n2"), powerOff("n3")),
		of("node-down-and-pool-deleted", (*world).deletePoolInUse, powerOff("n3")),
		of("osd-crashes-and-nearly-full", (*world).fillOSD, crashOSD),
	}
}

// newShop returns a world with the PVCs shop/db and shop/uploads in its pool. The simulated pods report their containers as a
// kubelet does.
func newShop(t *testing.T) *world {
	w := newWorld(t)
	w.sim.Clock = func() time.Time { return w.run.Env.Clock.Now() }
	w.sim.ReportContainers()
	w.plugin.Now = func() time.Time { return w.run.Start }

	w.patch(w.cluster(), `{"spec":{"disruptionManagement":{"managePodBudgets":true}}}`)
	w.addVolume("db", 1)
	w.addVolume("uploads", 2)
	w.settle()
	return w
}

func (w *world) patch(obj client.Object, patch string) {
	w.Helper()
	w.must(w.client.Patch(w.Context(), obj, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (w *world) annotateOSD(id int, key, value string) {
	d := &appsv1.Deployment{}
	d.Namespace = ns
	d.Name = spec.Name(id)
	w.patch(d, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, key, value))
}

// requestReplacement asks for the replacement of osd.5. It first takes out the node's spare disk, which the operator could not tell
// from a new one.
func (w *world) requestReplacement() {
	w.sim.Pull("n3", "sdd")
	w.rescan()
	w.annotateOSD(5, names.ReplaceAnnotation, spec.Replace.Confirmation(5))
}

// swapDisk puts a blank disk into the slot of osd.0, without a request.
func (w *world) swapDisk() {
	w.sim.Pull("n1", "sdb")
	w.sim.AddDisk("n1", "sdb")
	w.rescan()
}

func (w *world) upgradeToBrokenImage() {
	const broken = "example.org/ceph:v20.2.5"
	w.sim.Break(broken, true)
	w.patch(w.cluster(), `{"spec":{"cephVersion":{"image":"`+broken+`"}}}`)
}

func (w *world) drainNode() {
	w.patch(w.parse(`{apiVersion: v1, kind: Node, metadata: {name: n2}}`)[0], `{"spec":{"unschedulable":true}}`)
	w.settle()
	_, err := w.sim.Evict(w.Context(), "n2")
	w.must(err)
}

func (w *world) moveOSDsOffAHost() {
	for id := range 6 {
		if node, _ := w.diskOf(id); node == "n1" {
			w.annotateOSD(id, names.CrushLocationAnnotation, "root=default host=n2")
		}
	}
}

func (w *world) fillOSD() {
	w.ceph.SetHealth("OSD_NEARFULL", "HEALTH_WARN", "1 nearfull osd(s)", "osd.1 is near full")
	w.ceph.SetHealth("POOL_NEARFULL", "HEALTH_WARN", "2 pool(s) nearfull", "pool '.mgr' is nearfull", "pool 'vms' is nearfull")
}

func (w *world) failSMART() {
	w.addSMARTSample(1, cephtest.SMARTFailed)
	w.startSMARTPeriod()
	w.pollDisks(10)
}

const poolVMs = `{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: vms, namespace: rook-ceph}}`

func (w *world) deletePoolInUse() {
	w.must(w.client.Delete(w.Context(), w.parse(poolVMs)[0]))
}

// addVolume creates a bound PVC in the pool vms, with the names that ceph-csi would choose.
func (w *world) addVolume(name string, number int) {
	uuid := fmt.Sprintf("6f1c2b9e-3d4a-4c58-9b7e-%012d", number)
	w.ceph.PutImage(cephtest.Image{Pool: "vms", Name: "csi-vol-" + uuid})
	w.createWithStatus(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: pvc-%s}, spec: {
  claimRef: {namespace: shop, name: %s, uid: %[1]s},
  csi: {driver: rbd.csi.ceph.com, volumeHandle: %[1]s, volumeAttributes: {clusterID: rook-ceph, pool: vms, imageName: csi-vol-%[1]s},
    nodeStageSecretRef: {namespace: rook-ceph, name: rook-csi-rbd-node}}}}`, uuid, name), `{"phase":"Bound"}`)
	w.createWithStatus(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, namespace: shop}, spec: {volumeName: pvc-%s}}`, name, uuid),
		`{"phase":"Bound"}`)
}

// screens returns what "status" and "why cluster" print, and their answer.
func (w *world) screens() (status, whyCluster string, answer why.Answer) {
	var statusText, whyText strings.Builder
	view, err := statuscmd.Read(w.Context(), w.plugin, plugin.Target{Namespace: ns})
	w.must(err)
	w.must(view.Render(&statusText))

	answer, err = why.Ask(w.Context(), w.plugin, plugin.Target{Namespace: ns}, "cluster")
	w.must(err)
	w.must(answer.Render(&whyText))
	return statusText.String(), whyText.String(), answer
}

// internals matches what users do not know: UUIDs, the operator's components, and its reason codes.
var internals = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-|component|condition|in phase|: ([A-Z][a-z]+){2,}: `)

// checkScreen checks that a command's output fits the terminal, and has no internal names.
func (w *world) checkScreen(command, screen string) {
	w.Helper()
	if lines := strings.Count(screen, "\n"); lines > screenLines {
		w.Errorf("%s has %d lines, want at most %d", command, lines, screenLines)
	}
	for line := range strings.SplitSeq(screen, "\n") {
		if utf8.RuneCountInString(line) > screenColumns {
			w.Errorf("%s has a line of over %d columns: %s", command, screenColumns, line)
		}
	}

	if found := internals.FindString(screen); found != "" {
		w.Errorf("%s has %q, want the names that the user knows", command, found)
	}
}

// After a change of the output, run this test with -update, and read testdata/screens as a user in a hurry would.
func TestStatusAndWhyFitAScreen(t *testing.T) {
	for _, s := range situations() {
		t.Run(s.name, func(t *testing.T) {
			w := newShop(t)
			for _, fault := range s.faults {
				fault(w)
			}
			w.settle()
			w.settle()

			status, whyCluster, answer := w.screens()

			w.checkScreen("status", status)
			w.checkScreen("why cluster", whyCluster)
			causes := slices.Concat(answer.RootCauses, answer.OtherWarnings)
			if len(causes) != len(s.faults) {
				t.Errorf("there are %d causes, want one for each of the %d faults", len(causes), len(s.faults))
			}
			for _, cause := range causes {
				if cause.Remedy == "" {
					t.Errorf("the cause %s has no next step", cause.Subject)
				}
			}

			got := "$ kubectl castellan status\n" + status + "\n$ kubectl castellan why cluster\n" + whyCluster
			w.matchesGolden(filepath.Join("testdata", "screens", s.name+".txt"), got)
		})
	}
}

// matchesGolden requires a golden file to hold a text. With -update, it writes the file first.
func (w *world) matchesGolden(file, got string) {
	w.Helper()
	if *update {
		w.must(os.WriteFile(file, []byte(got), 0o644))
	}

	want, err := os.ReadFile(file)
	w.must(err)
	if diff := cmp.Diff(string(want), got); diff != "" {
		w.Errorf("%s differs (-want +got):\n%s", file, diff)
	}
}

// The daemons that are evicted already are down because of the cordon, so the node is both the subject and the cause.
func TestWhyNodeNamesTheBudgetThatBlocksAHalfFinishedDrain(t *testing.T) {
	w := newShop(t)
	w.drainNode()
	w.settle()

	// The operator's budget now lets the node's other OSD go, but a budget of the user's still holds it.
	w.create(`{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: keep, namespace: rook-ceph},
  spec: {maxUnavailable: 0, selector: {matchLabels: {ceph-osd-id: "3"}}}}`)

	w.contains(w.answerAbout("node/n2"), "Cause: Node n2: cordoned", "PodDisruptionBudget keep: blocks the eviction of pod rook-ceph-osd-3")
}

// Renaming a pool in a chart's values deletes the old one. Its conditions then stay as they were.
func TestWarningDoesNotHideThatAPoolIsBeingDeleted(t *testing.T) {
	w := newShop(t)
	w.installRBDDriver()
	w.patch(w.parse(poolVMs)[0], `{"spec":{"deviceClass":"ssd"}}`)
	w.settle()
	w.contains(w.answerAbout("cluster"), names.ConditionPlacementPending)

	w.deletePoolInUse()
	w.settle()

	const deletion = "warning|CephBlockPool rook-ceph/vms: *is being deleted: deletion waits for PVC shop/db, PVC shop/uploads* => " +
		"*restore-deleted; otherwise first copy out their data*"
	for _, subject := range []string{"cluster", "pool/vms", "pvc/db"} {
		w.why(subject, deletion)
	}

	w.statusMatchesButNot("^.*\n\nCause: CephBlockPool rook-ceph/vms: is being deleted.*\nDo: .*restore-deleted", names.ConditionPlacementPending)

	t.Log("it also comes before a warning of Ceph")
	w.fillOSD()
	for _, subject := range []string{"cluster", "pool/vms", "pvc/db"} {
		w.why(subject, deletion+"|OSD_NEARFULL*")
	}
}

// A pool that may write with one copy has the same condition and reason as a pool that lacks hosts.
func TestEachPoolWithOneCopyIsNamed(t *testing.T) {
	w := newShop(t)
	for _, name := range []string{"logs", "scratch"} {
		w.create(fmt.Sprintf(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: %s, namespace: rook-ceph},
  spec: {replicated: {size: 2}}}`, name))
	}

	w.settle()
	w.contains(w.answerAbout("cluster"), "rook-ceph/logs", "rook-ceph/scratch")

	t.Log("an OSD without weight is another fault, and does not explain them")
	_, err := w.ceph.Mon(w.Context(), crush.Reweight("osd.0", 0).Command)
	w.must(err)
	w.contains(w.answerAbout("cluster"), "rook-ceph/logs", "rook-ceph/scratch", "CRUSH weight 0")
}

func (w *world) installRBDDriver() {
	w.create(`{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rbd.csi.ceph.com, namespace: csi}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}`)
	w.createWithStatus(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: rbd.csi.ceph.com-ctrlplugin, namespace: csi}}`,
		`{"observedGeneration":1,"readyReplicas":1}`)
	w.createNodePlugin("rbd", "client", podReady)
}

func TestNewClusterIsNotReadyYet(t *testing.T) {
	w := newWorld(t)
	w.editStatus(func(s *cephv1.ClusterStatus) {
		s.ObservedGeneration = 0
		s.Components[names.ComponentProvisioning] = cephv1.ComponentStatus{State: cephv1.ComponentWaiting, Reason: "Preparing", Message: "preparing n1"}
	})

	w.statusMatchesButNot("^CephCluster rook-ceph/rook-ceph is not ready yet.\n\nNow: +new OSDs: .*preparing n1", "problem")
}

// A cause whose message says how long it has lasted keeps its effects, although time passes during the diagnosis.
func TestEffectsSurviveATickingClock(t *testing.T) {
	w := newShop(t)
	w.sim.Kill("n3")
	w.settle()
	w.settle()

	now := w.run.Start
	lostAt := metav1.NewTime(now.Add(-time.Minute))
	w.editStatus(func(s *cephv1.ClusterStatus) { s.LostNodes[0].Since = lostAt })
	w.plugin.Now = func() time.Time {
		now = now.Add(time.Second)
		return now
	}

	w.contains(w.answerAbout("cluster"), "Cause: Node n3: Lost for", "mon c is not in quorum", "osd.4, osd.5: down")
}

// The output of status in the quickstart must be that of the golden file.
func TestPagesShowTheScreens(t *testing.T) {
	screens := string(must(os.ReadFile("testdata/screens/healthy.txt")))
	status, _, _ := strings.Cut(strings.TrimPrefix(screens, "$ kubectl castellan status\n"), "\n$ ")

	if !strings.Contains(string(must(os.ReadFile("../../docs/getting-started/quickstart.md"))), status) {
		t.Error("the quickstart lacks the status of testdata/screens/healthy.txt")
	}
}

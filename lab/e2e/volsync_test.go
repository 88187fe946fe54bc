//go:build lab

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestVolSync follows the guide to backing up volumes, with VolSync, restic, ceph-csi and Flux, in a class with undelete.
// It also takes snapshots with SnapScheduler.
func TestVolSync(t *testing.T) {
	requireImages(t, build.EnvCSIImage, "VOLSYNC_IMAGE", "VOLSYNC_MANIFEST", "FLUX_MANIFEST", "FLUX_SOURCE_IMAGE", "FLUX_KUSTOMIZE_IMAGE",
		"SNAPSCHEDULER_IMAGE", "SNAPSCHEDULER_MANIFEST")
	l := startWithVolumes(t, "volsync")
	l.smallStore(t)
	l.acceptUnsignedHeaders(t)

	l.lab.Apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: volsync-system}}")
	l.applyOutsideManifest(t, "VOLSYNC_MANIFEST", map[string]string{"volsync": l.loadOutsideImage(t, "VOLSYNC_IMAGE")}, "-n", "volsync-system")
	l.lab.Apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: snapscheduler-system}}")
	l.applyOutsideManifest(t, "SNAPSCHEDULER_MANIFEST", map[string]string{"snapscheduler": l.loadOutsideImage(t, "SNAPSCHEDULER_IMAGE")}, "-n", "snapscheduler-system")
	l.applyOutsideManifest(t, "FLUX_MANIFEST", map[string]string{
		"source-controller": l.loadOutsideImage(t, "FLUX_SOURCE_IMAGE"), "kustomize-controller": l.loadOutsideImage(t, "FLUX_KUSTOMIZE_IMAGE"),
	})
	l.lab.MustKubectl(t, "-n", "flux-system", "delete", "deployment", "helm-controller")
	l.lab.MustKubectl(t, "-n", "flux-system", "wait", "deployments", "--all", "--for=condition=Available", "--timeout=3m")
	l.lab.MustKubectl(t, "-n", "volsync-system", "rollout", "status", "deploy/volsync", "--timeout=3m")
	l.lab.MustKubectl(t, "-n", "snapscheduler-system", "rollout", "status", "deploy/snapscheduler", "--timeout=3m")
	l.sendPodsToVolumeNode(t)

	pvc := l.createPVC(t, "pvc-rbd.yaml", "name: rbd-pvc", "name: data")
	sh := l.terminal(t)
	sh.prelude = []string{l.claimBucket(t), "BUCKET_URL=http://$BUCKET_HOST:$BUCKET_PORT/$BUCKET_NAME RESTIC_PASSWORD=test"}
	names := []string{"shop", pvc.Namespace, "ceph-block # snapshot", "csi-rbdplugin-snapclass #", "ceph-block", "rook-ceph-block", "10Gi", "1Gi"}
	sh.run(t, guide.Volumes.Section(t, "Name the repository", "shop", pvc.Namespace)...)

	var sum string
	for i, run := range []string{"first", "second", "third"} {
		sum = l.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", "head -c 4M /dev/urandom >"+run+"; sync; "+sumFiles)

		manifest := strings.NewReplacer(append(names, `schedule: "0 * * * *"`, "manual: "+run)...)
		sh.run(t, manifest.Replace(strings.Join(guide.Volumes.Section(t, "Back up every hour"), "\n")))
		l.waitForField(t, pvc.Namespace, "replicationsource/data", ".status.lastManualSync", run)
		measured(t, fmt.Sprint("volsync/backup-", i+1), l.lab.MustKubectl(t, "-n", pvc.Namespace, "get", "replicationsource/data", "-o", "jsonpath={.status.lastSyncDuration}"))
	}
	sh.expect(t, guide.Volumes.Command(t, "latestMoverStatus", "shop", pvc.Namespace), 0, "Successful")

	t.Log("the copies are gone, and only the volume and VolSync's cache are protected")
	l.untilPrints(t, "Bound 7d,Bound 7d,", "get", "pv", "-o", fmt.Sprintf(
		`jsonpath={range .items[?(@.spec.claimRef.namespace==%q)]}{.status.phase} {.metadata.labels.castellan\.ceph\.io/retention},{end}`, pvc.Namespace))
	sh.expect(t, "kubectl -n "+pvc.Namespace+" get events --field-selector reason=TemporaryCopy", 0, "volsync-data-src .*cannot be undeleted")

	l.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", "echo mistake >first; sync")
	l.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pods", "-l", "app=volume-test")
	t.Log(sh.run(t, strings.NewReplacer(names...).Replace(strings.Join(guide.Volumes.Section(t, "Restore"), "\n"))))
	l.expectFiles(t, pvc, sum)

	// The schedule runs beside the next subtest.
	schedule := guide.ReadRecipe(t, "guides/block-storage.md#take-snapshots-on-a-schedule").Blocks[0].Text
	l.lab.MustKubectl(t, "-n", pvc.Namespace, "label", "pvc/data", "snapshots=hourly")
	l.lab.Apply(t, strings.NewReplacer("shop", pvc.Namespace, "0 * * * *", "* * * * *", "24", "1", "ceph-block", "csi-rbdplugin-snapclass").Replace(schedule))

	t.Run("a PVC in Git restores itself", func(t *testing.T) { l.restoreFromGit(t, pvc.Namespace, names, sum) })
	t.Run("scheduled snapshots", func(t *testing.T) { l.restoreScheduledSnapshot(t, pvc.Namespace, sum) })

	// The image of ceph-csi lacks logrotate, and the chart turns the rotation on.
	l.untilPrints(t, "true 0", "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph.rbd.csi.ceph.com-nodeplugin",
		"-o", `jsonpath={.items[0].status.containerStatuses[?(@.name=="log-rotator")]['ready','restartCount']}`)
}

const sumFiles = "sha256sum $(ls | grep -v lost)"

// expectFiles checks the output of sumFiles in a volume, and leaves no pod with its PVC.
func (l *moveLab) expectFiles(t *testing.T, pvc ceph.PVC, want string) {
	t.Helper()
	if got := l.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", sumFiles); got != want {
		t.Errorf("PVC %s has\n%s\nwant\n%s", pvc.Name, got, want)
	}
	l.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pods", "-l", "app=volume-test")
}

// restoreScheduledSnapshot waits until the schedule has replaced a snapshot of the PVC data, and checks the files in the next one.
func (l *moveLab) restoreScheduledSnapshot(t *testing.T, namespace, want string) {
	var first, snapshot string
	testlab.Until(t, stepTimeout, "the only snapshot is a later one", func(context.Context) error {
		snapshots := strings.Fields(l.lab.MustKubectl(t, "-n", namespace, "get", "volumesnapshots", "-l", "snapscheduler.backube/schedule=hourly",
			"-o", "jsonpath={.items[*].metadata.name}"))
		if len(snapshots) != 1 {
			return fmt.Errorf("there are %v", snapshots)
		}
		snapshot = snapshots[0]
		first = cmp.Or(first, snapshot)
		return unless(snapshot != first && strings.HasPrefix(snapshot, "data-hourly-"), "it is %s", snapshot)
	})
	l.lab.MustKubectl(t, "-n", namespace, "delete", "snapshotschedule/hourly")

	restored := ceph.PVC{Namespace: namespace, Name: "from-schedule"}
	manifest := guide.ReadRecipe(t, "guides/block-storage.md#take-and-restore-a-snapshot").Blocks[4].Text
	l.lab.Apply(t, strings.NewReplacer("shop", namespace, "data-restored", restored.Name, "monday", snapshot, "ceph-block", "rook-ceph-block").Replace(manifest))
	l.expectFiles(t, restored, want)
}

// appsSync takes the URL of a repository, which Flux then applies every few seconds.
const appsSync = `
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: apps, namespace: flux-system}
spec: {interval: 5s, url: %q, ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec: {interval: 5s, prune: true, path: ./apps, sourceRef: {kind: GitRepository, name: apps}}
`

// restoreFromGit has Flux apply the guide's PVC with a dataSourceRef, under the name photos. backedUp is the output of sumFiles
// in the backup, and names are the replacements for the guide's text.
func (l *moveLab) restoreFromGit(t *testing.T, namespace string, names []string, backedUp string) {
	pvc := ceph.PVC{Namespace: namespace, Name: "photos"}
	manifest := guide.ReadRecipe(t, "guides/volume-backups.md#let-a-pvc-restore-itself").Blocks[0].Text
	manifest = strings.NewReplacer(append(names, "{name: data, ", "{name: photos, labels: {LABEL: x}, ")...).Replace(manifest)

	f := &flux{diagnosis: diagnosis{l.cluster}, git: l.terminal(t)}
	f.serveRepository(t)
	f.git.run(t, "git init -q -b main", "echo /deploy >.gitignore", "git add -A", gitCommit)
	l.lab.Apply(t, fmt.Sprintf(appsSync, f.url))

	// sync replaces the PVC's label in Git, so Flux must add one field and remove another.
	previous := ""
	sync := func(label string) {
		t.Helper()
		f.writeFile(t, "apps/photos.yaml", strings.Replace(manifest, "LABEL", label, 1))
		revision := "main@sha1:" + strings.TrimSpace(f.git.run(t, "git add -A", gitCommit+" >/dev/null", "git rev-parse HEAD"))
		l.untilPrints(t, revision, "-n", "flux-system", "get", "kustomization/apps", "-o", "jsonpath={.status.lastAppliedRevision}")

		labels := l.lab.MustKubectl(t, "-n", namespace, "get", "pvc/photos", "-o", "jsonpath={.metadata.labels}")
		if !strings.Contains(labels, `"`+label+`"`) || strings.Contains(labels, `"`+previous+`"`) {
			t.Errorf("the PVC has the labels %s, want %s in place of %s", labels, label, previous)
		}
		previous = label
	}
	suspend := func(on string) {
		l.lab.MustKubectl(t, "-n", "flux-system", "patch", "kustomization/apps", "--type=merge", "-p", `{"spec":{"suspend":`+on+`}}`)
	}
	g := volumeGuide{diagnosis: f.diagnosis}

	sync("populated")
	first := g.protected(t, pvc, "7d")
	newest := l.runOnVolume(t, pvc, kernelnode.Name, "sh", "-ec", "echo newer >unsaved; sync; "+sumFiles)
	if !strings.HasPrefix(newest, backedUp) {
		t.Errorf("the populated volume has\n%s\nwant the backup's\n%s", newest, backedUp)
	}

	t.Log("the PVC is deleted while Flux is suspended, and undeleted")
	suspend("true")
	g.deletePVC(t, pvc, first.Name)
	f.git.expect(t, "kubectl castellan -n "+namespace+" volume undelete photos", 0, "is back")
	suspend("false")
	sync("undeleted")
	l.expectFiles(t, pvc, newest)

	t.Log("the PVC is deleted while Flux runs, returns with the backup, and gets its volume back")
	g.protected(t, pvc, "7d")
	g.deletePVC(t, pvc, first.Name)
	second := g.protected(t, pvc, "7d")
	swap := func(volume, flags string) {
		t.Helper()
		t.Log(f.git.run(t, guide.Volumes.Command(t, "--with pv/NAME", "shop", namespace, "swap data", "swap photos", "NAME", volume)+flags))
	}
	swap(first.Name, "")
	sync("swapped")
	l.expectFiles(t, pvc, newest)

	t.Log("Flux creates the PVC, and the populator must not replace the reserved volume")
	swap(second.Name, " --owner-creates")
	sync("reserved")
	l.expectFiles(t, pvc, backedUp)
	t.Log(l.lab.MustKubectl(t, "-n", namespace, "get", "pvc"))
}

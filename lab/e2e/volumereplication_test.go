//go:build lab

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	utilversion "k8s.io/apimachinery/pkg/util/version"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// envAddonsManifests names the directory with the manifests of a release of csi-addons.
const envAddonsManifests = "CASTELLAN_LAB_CSI_ADDONS_MANIFESTS"

// replicationSite is one of the guide's two sites. Here they share a Kubernetes cluster, so their PVCs have different names.
type replicationSite struct {
	context string
	ceph    *ceph.Lab
	pvc     ceph.PVC
}

// replicationDrill follows docs/guides/disaster-recovery.md with ceph-csi and csi-addons.
type replicationDrill struct {
	*drill
	east, west *replicationSite
}

// TestVolumeReplication loses a site, fails over by force, fails back, and then fails over as planned. Its steps depend on each other.
func TestVolumeReplication(t *testing.T) {
	requireImages(t, build.EnvCSIImage, build.EnvAddonsImage, build.EnvAddonsControllerImage, envAddonsManifests)
	l := &moveLab{cluster: start(t, "e2evr", 3), addresses: map[string]string{}}
	l.ceph.Patch = `{"spec":{"mon":{"count":1},"mgr":{"count":1}}}`
	noError(t, ceph.LoadDriver(t.Context(), binDir())) // the writers run its image
	l.up(t)
	l.joinKernelNodes(t, kernelnode.Name)

	d := &drill{cluster: l.cluster, primary: l.addSite(t), secondary: &l.ceph}
	r := &replicationDrill{
		drill: d,
		east:  &replicationSite{context: "east", ceph: d.primary}, west: &replicationSite{context: "west", ceph: d.secondary},
	}
	l.installAddons(t)
	driver := l.driverVersion(t)
	d.pair(t)
	r.createVolume(t)

	showWest := r.hideWest(t)
	r.createReplication(t, r.east)
	t.Run("destination from the driver", func(t *testing.T) { r.compareDestination(t, driver) })
	showWest()

	// The PersistentVolume in west outlives the step that creates it.
	r.west.pvc = ceph.PVC{Namespace: r.pvc.Namespace, Name: "west"}
	createInWest := func() { r.restore(t, r.west.pvc.Name, r.remoteHandle) }
	_ = t.Run("forced failover", func(t *testing.T) { r.forceFailover(t, createInWest) }) &&
		t.Run("failback", r.resyncAndFailBack) &&
		t.Run("planned failover", func(t *testing.T) { r.move(t, r.east, r.west) })
}

// installAddons installs the controller of csi-addons, and an RBD driver for both Ceph clusters with the guide's settings.
func (l *moveLab) installAddons(t *testing.T) {
	t.Helper()
	read := func(path ...string) string {
		content, err := os.ReadFile(filepath.Join(path...))
		noError(t, err)
		return string(content)
	}
	for _, name := range []string{"crds.yaml", "setup-controller.yaml", "rbac.yaml"} {
		manifest := read(os.Getenv(envAddonsManifests), name)
		l.lab.Apply(t, regexp.MustCompile(`image: \S+/k8s-controller\S*`).ReplaceAllString(manifest, "image: "+build.ImageAddonsController))
	}

	noError(t, l.ceph.BlockStorage(stepContext(t)))
	l.lab.Apply(t, strings.ReplaceAll(read(l.ceph.Deploy, "csi", "rbac", "secrets-in-namespace.yaml"), "storage-secrets", ceph.SiteNamespace))
	l.terminal(t).run(t, guide.BlockMirror.Command(t, "generateOMapInfo", "--context $site ", ""))
	l.awaitDrivers(t, rbdDriver)
	l.lab.MustKubectl(t, "-n", "csi-addons-system", "rollout", "status", "deploy/csi-addons-controller-manager", "--timeout="+stepTimeout.String())

	sidecar := l.kubectl(t, "exec", "deploy/rook-ceph.rbd.csi.ceph.com-ctrlplugin", "-c", "csi-addons", "--", "csi-addons-sidecar", "--version")
	t.Logf("RAN WITH csi-addons %s", regexp.MustCompile(`v\d+\.\d+\S*`).FindString(sidecar))
}

// follow runs a command of the guide for the VolumeReplication of a site.
func (r *replicationDrill) follow(t *testing.T, site *replicationSite, command string) {
	t.Helper()
	where := "-n " + site.pvc.Namespace
	r.terminal(t).run(t, strings.NewReplacer("--context east", where, "--context west", where, "rbd-pvc", site.pvc.Name).Replace(command))
}

// createReplication applies the examples for a site, and waits until its image is primary.
func (r *replicationDrill) createReplication(t *testing.T, site *replicationSite) {
	t.Helper()
	r.lab.Apply(t, readExample(t, "volumereplicationclass.yaml",
		"rbd-replication", site.context, "5m", "1m", "namespace: rook-ceph", "namespace: "+site.ceph.ClusterNamespace()))
	r.createExample(t, site.pvc.Namespace, "volumereplication.yaml", "rbd-replication", site.context, "rbd-pvc", site.pvc.Name)
	r.follow(t, site, guide.BlockMirror.Command(t, "east wait volumereplication rbd-pvc --for=jsonpath"))
}

// createVolume creates the volume in east, and stores its handle in west.
func (r *replicationDrill) createVolume(t *testing.T) {
	r.lab.Apply(t, readExample(t, "storageclass-rbd.yaml", "rook-ceph-block", drPool, "replicapool", drPool, ": rook-ceph\n", ": "+ceph.SiteNamespace+"\n"))
	r.pvc = r.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", drPool, "1Gi", "128Mi")
	r.east.pvc = r.pvc
	var err error
	r.pv, err = r.ceph.WaitBound(stepContext(t), r.pvc)
	noError(t, err)
	r.image = drPool + "/" + r.pv.Spec.CSI.VolumeAttributes["imageName"]

	r.remoteHandle = r.handle(t, r.secondary, "", uuidOf(r.image))
	destination := guide.BlockMirror.Command(t, "csi destination", "--context east", "-n "+ceph.Namespace, "HANDLE", r.pv.Spec.CSI.VolumeHandle)
	r.terminal(t).expect(t, destination, 0, `(?s)place 1[^\n]*\n(?:[^\n]*\n){0,2}result +`+r.remoteHandle)
}

// hideWest leaves the driver only the profiles that east has in a Kubernetes cluster of its own.
// A ceph-csi v3.18 that knows both profiles of a mapping answers with the destination of the wrong one.
func (r *replicationDrill) hideWest(t *testing.T) (show func()) {
	t.Helper()
	shell := r.terminal(t)
	const (
		kubectl    = "kubectl -n " + ceph.Namespace + " "
		controller = "rook-ceph.rbd.csi.ceph.com-ctrlplugin"
	)
	awaitProfiles := func(west bool) {
		testlab.Until(t, stepTimeout, "the driver has the new profiles", func(context.Context) error {
			config := shell.run(t, kubectl+"exec deploy/"+controller+" -c csi-rbdplugin -- cat /etc/ceph-csi-config/config.json")
			hasWest := strings.Contains(config, `"clusterID":"`+ceph.Namespace+`"`)
			return unless(hasWest == west, "it has %s", config)
		})
	}

	r.stopOperator(t) // it would put the profile back
	shell.run(t, kubectl+`get configmap ceph-csi-config -o json |
		jq '.data["config.json"] |= (fromjson | map(select(.clusterID != "`+ceph.Namespace+`")) | tojson)' | kubectl replace -f -`)
	shell.run(t, kubectl+"annotate pod -l app="+controller+" refresh=now")
	awaitProfiles(false)

	return func() {
		shell.run(t, kubectl+"scale deployment/rook-ceph-operator --replicas=1")
		awaitProfiles(true)
	}
}

// compareDestination requires the driver to give csi-addons the handle that "csi destination" has printed.
func (r *replicationDrill) compareDestination(t *testing.T, driver string) {
	if v, err := utilversion.ParseGeneric(driver); err == nil && v.LessThan(utilversion.MajorMinor(3, 18)) {
		t.Skipf("ceph-csi %s does not read a ClientProfileReplication; v3.18 does", driver)
	}
	testlab.Until(t, stepTimeout, "the VolumeReplication has the destination", func(context.Context) error {
		got := r.lab.MustKubectl(t, "-n", r.pvc.Namespace, "get", "volumereplication/"+r.pvc.Name, "-o", "jsonpath={.status.destinationVolumeID}")
		return unless(got == r.remoteHandle, "it has %q, want %s; csi-addons asks for it from v0.15", got, r.remoteHandle)
	})
}

// forceFailover stops east's Ceph daemons, and continues in west with everything that a mirror snapshot has carried there.
func (r *replicationDrill) forceFailover(t *testing.T, createInWest func()) {
	w := r.startWriter(t, r.east.pvc, kernelnode.Name, "500ms")
	synced := w.progress(t)
	r.awaitSync(t, r.secondary, time.Now())
	w.stop(t) // its last writes exist only in east
	r.awaitDetached(t)

	restart := r.stopPrimary(t)
	begun := time.Now()
	createInWest()
	r.createReplication(t, r.west)
	r.verify(t, r.west.pvc, kernelnode.Name, synced)
	measured(t, "volume-replication/forced-failover-until-a-pod-has-read", time.Since(begun))

	r.written = []writerReport{synced, r.startWriter(t, r.west.pvc, kernelnode.Name).stop(t)}
	restart()
}

// resyncAndFailBack discards the image that east has returned with, and moves the application back.
func (r *replicationDrill) resyncAndFailBack(t *testing.T) {
	r.awaitReason(t, r.primary, "MirroringHealthy", "SplitBrain")
	begun := time.Now()
	r.follow(t, r.east, guide.BlockMirror.Command(t, `"autoResync":true`))
	r.awaitSync(t, r.primary, begun)
	r.sites.await(t, drHealth("east"), "Replicating")
	measured(t, "volume-replication/resync-until-reported", time.Since(begun))
	r.follow(t, r.east, guide.BlockMirror.Command(t, `"autoResync":false`))

	r.move(t, r.west, r.east)
}

// move is a planned failover or failback. It must keep the writes that were made just before it.
func (r *replicationDrill) move(t *testing.T, from, to *replicationSite) {
	r.written = append(r.written, r.startWriter(t, from.pvc, kernelnode.Name).stop(t))
	begun := time.Now()
	r.awaitDetached(t)

	r.follow(t, from, guide.BlockMirror.Command(t, `"secondary"}}`))
	r.follow(t, from, guide.BlockMirror.Command(t, "Degraded=False"))
	r.follow(t, to, guide.BlockMirror.Command(t, "Degraded=False"))
	r.follow(t, to, guide.BlockMirror.Command(t, `"primary"}}`))
	r.follow(t, to, guide.BlockMirror.Command(t, "west wait volumereplication"))

	r.verify(t, to.pvc, kernelnode.Name, r.written...)
	measured(t, "volume-replication/"+from.context+"-to-"+to.context+"-until-a-pod-has-read", time.Since(begun))

	// A promotion that csi-addons had forced would end in a split-brain instead.
	r.awaitSync(t, from.ceph, time.Now())
	r.awaitReason(t, from.ceph, "MirroringHealthy", "Replicating")
}

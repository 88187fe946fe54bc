//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"path"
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
	"github.com/castellan-storage/castellan/lab/guest/guesttest"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// This file installs the Rook that TestSwitchFromRook begins with.

// hack/test-switch sets these variables. The images are in a form that image.Fetch accepts.
const (
	envRookImage        = "CASTELLAN_E2E_ROOK_IMAGE"
	envCSIOperatorImage = "CASTELLAN_E2E_CSI_OPERATOR_IMAGE"
	// envRookCharts is a directory with Rook's packaged charts.
	envRookCharts = "CASTELLAN_E2E_ROOK_CHARTS"
	// envRookRelease is Rook's minor version, such as 17.
	envRookRelease = "CASTELLAN_E2E_ROOK_RELEASE"
	// envCompare, if set, adds the steps that measure both operators.
	envCompare = "CASTELLAN_E2E_COMPARE"
)

// rookRelease is the minor version of a Rook 1.x.
type rookRelease int

// runsCSIPods reports whether Rook runs the CSI pods itself, without ceph-csi-operator.
func (r rookRelease) runsCSIPods() bool { return r < 18 }

// hasDriversChart reports whether the chart ceph-csi-drivers configures the drivers, instead of the operator's chart.
func (r rookRelease) hasDriversChart() bool { return r >= 20 }

// isOfReefEra reports whether the release's users had Ceph 18 and Helm 3, and named Ceph's image in cephClusterSpec.
func (r rookRelease) isOfReefEra() bool { return r < 19 }

// The images that the test adds to the nodes.
const (
	rookImage        = "localhost/rook:other"
	csiOperatorImage = "localhost/ceph-csi-operator:other"
	// These are the lab's own, with a layer from testdata/switch.
	cephImageForRook   = "localhost/ceph:for-rook"
	provisionerForRook = "localhost/csi-provisioner:for-rook"
	resizerForRook     = "localhost/csi-resizer:for-rook"
)

// rookChart returns the package of one of Rook's charts.
func rookChart(t *testing.T, chart string) string {
	t.Helper()
	packages, err := filepath.Glob(filepath.Join(os.Getenv(envRookCharts), chart+"-[v0-9]*.tgz"))
	noError(t, err)
	if len(packages) != 1 {
		t.Fatalf("found the packages %v, want one of the chart %s", packages, chart)
	}
	return packages[0]
}

// loadRook gives the ordinary nodes the images that only Rook needs. The lab's cache stays as it is.
func (s *rookSwitch) loadRook(t *testing.T) {
	paths, err := build.Lookup("images", "containerd")
	noError(t, err)
	layouts := []*image.Layout{s.adaptedImages(t, paths.Images)}

	fetched := map[string]string{rookImage: envRookImage}
	if !s.release.runsCSIPods() {
		fetched[csiOperatorImage] = envCSIOperatorImage
	}
	for name, variable := range fetched {
		dir := t.TempDir()
		noError(t, image.Fetch(t.Context(), os.Getenv(variable), dir, name))
		layout, err := image.OpenLayout(dir)
		noError(t, err)
		digest, err := layout.Digest(name)
		noError(t, err)
		t.Logf("%s is %s (%s)", name, os.Getenv(variable), digest)
		layouts = append(layouts, layout)
	}

	nodes, err := load.RunningNodes(t.Context())
	noError(t, err)
	nodes = slices.DeleteFunc(nodes, func(n load.Node) bool { return n.Lab != s.lab.Name || n.Node == kernelnode.Name })
	for _, layout := range layouts {
		noError(t, load.Into(t.Context(), paths.Containerd, layout, nodes))
	}

	if build.OtherCSI() {
		_, err := kernelnode.Join(t.Context(), s.lab.Name, kernelnode.Name)
		noError(t, err)
	}
}

// adaptedImages returns a layout with cephImageForRook, provisionerForRook and resizerForRook.
func (s *rookSwitch) adaptedImages(t *testing.T, images string) *image.Layout {
	t.Helper()
	own, err := image.OpenLayout(images)
	noError(t, err)
	adapted, err := image.CreateLayout(t.TempDir())
	noError(t, err)

	layer := upstreamUserLayer(t)
	terminal{dir: layer}.run(t, "source "+inRepository(t, "lab/e2e/testdata/switch/ceph-layer.sh"))
	cephLayout, cephImage := own, build.ImageCeph
	if s.release.isOfReefEra() {
		cephLayout, cephImage = loadReef(t), build.ImageReef
		// As in the upstream image. The probe that these releases give an MDS needs it.
		terminal{dir: layer}.run(t, "mkdir -p usr/bin", "ln -s bash usr/bin/sh")
	}
	_, err = adapted.AddOnTop(cephImageForRook, cephLayout, cephImage, image.Config{}, []image.Add{{Source: layer, Destination: "/", Keep: true}})
	noError(t, err)

	wrapper := image.Add{Source: "testdata/switch/sidecar.sh", Destination: "/sidecar.sh"}
	for name, program := range map[string]string{provisionerForRook: "csi-provisioner", resizerForRook: "csi-resizer"} {
		config := image.Config{Entrypoint: []string{wrapper.Destination, "/" + program}}
		_, err = adapted.AddOnTop(name, own, "localhost/"+program+":lab", config, []image.Add{wrapper})
		noError(t, err)
	}
	return adapted
}

// loadReef gives the running nodes the image of Ceph 18, and returns its layout.
func loadReef(t *testing.T) *image.Layout {
	t.Helper()
	noError(t, load.Reef(t.Context()))
	paths, err := build.Lookup(build.PartsReef()...)
	noError(t, err)
	layout, err := image.OpenLayout(paths.ReefImage)
	noError(t, err)
	return layout
}

// nameImages gives the nodes' images the names that a chart uses, because the nodes cannot pull. So no values have to
// name an image, and the drivers follow the charts' defaults as they do for most users.
func (s *rookSwitch) nameImages(t *testing.T, chart string) {
	t.Helper()
	plugin := ceph.DriverImage
	if build.OtherCSI() {
		plugin = build.ImageCSI
	}
	nodePlugin := map[string]string{"cephcsi": plugin, "csi-node-driver-registrar": "localhost/csi-node-driver-registrar:lab"}
	others := map[string]string{
		"ceph": rookImage, "ceph-csi-operator": csiOperatorImage, "csi-provisioner": provisionerForRook, "csi-resizer": resizerForRook,
		"csi-attacher": "localhost/csi-attacher:lab", "csi-snapshotter": "localhost/csi-snapshotter:lab",
	}

	const tag = "/opt/k8s/ctr --namespace " + image.Namespace + " images tag --local --force %s %s\n"
	var forNodePlugin, forOthers string
	images, err := s.ceph.DefaultImages(t.Context(), chart)
	noError(t, err)
	for name, repository := range images {
		if source, ok := nodePlugin[path.Base(repository)]; ok {
			forNodePlugin += fmt.Sprintf(tag, source, name)
		}
		// The descriptions in the CRDs name Ceph's image, which also ends in "ceph".
		if source, ok := others[path.Base(repository)]; ok && repository != "quay.io/ceph/ceph" {
			forOthers += fmt.Sprintf(tag, source, name)
		}
	}

	for _, node := range switchNodes {
		s.lab.MustExec(t, node, "sh", "-ec", forNodePlugin+forOthers)
	}
	if build.OtherCSI() {
		g, err := kernelnode.Open(s.lab.Name, kernelnode.Name)
		noError(t, err)
		guesttest.Must(t, g, "sh", "-ec", forNodePlugin)
	}
}

// installRook installs Rook's charts, and waits until it has created the cluster.
func (s *rookSwitch) installRook(t *testing.T) {
	s.nameImages(t, rookChart(t, ceph.OperatorChart))
	paths, err := build.Lookup(build.PartsCSI()...)
	noError(t, err)
	s.sh.run(t, "for crd in "+paths.SnapshotManifests+"/crds/snapshot.*; do kubectl apply --server-side -f $crd; done")

	// Until Rook 1.19, the operator's chart configures the drivers. ceph-csi's node plugins run only on the kernel node.
	operator := []string{"allowLoopDevices: true"}
	drivers := []string{switchValues(t, ceph.DriversChart)}
	hasDriversChart := s.release.hasDriversChart()
	if !hasDriversChart {
		operator = append(operator, "csi: {provisionerReplicas: 1}")
	}
	if build.OtherCSI() && !hasDriversChart {
		operator = append(operator, "csi: {pluginNodeAffinity: kubernetes.io/hostname="+kernelnode.Name+", pluginTolerations: [{operator: Exists}]}")
	}
	if build.OtherCSI() {
		drivers = append(drivers, fmt.Sprintf("drivers: {rbd: {nodePlugin: %s}, cephfs: {nodePlugin: %[1]s}}", ceph.NodePluginsOn(kernelnode.Name)))
	}

	s.installRookChart(t, ceph.OperatorChart, operator...)
	if hasDriversChart {
		s.installRookChart(t, ceph.DriversChart, drivers...)
	}
	cluster := []string{switchValues(t, ceph.ClusterChart), s.cephValues(t)}
	if os.Getenv(envCompare) == "" { // the comparison measures the default probes
		cluster = append(cluster, switchValues(t, "patient-probes"))
	}
	s.installRookChart(t, ceph.ClusterChart, cluster...)
	s.untilRookHasFinished(t)
}

func switchValues(t *testing.T, name string) string {
	t.Helper()
	values, err := os.ReadFile("testdata/switch/" + name + ".yaml")
	noError(t, err)
	return string(values)
}

// cephValues returns the cluster chart's values for the Ceph image and the lab's ceph.conf.
func (s *rookSwitch) cephValues(t *testing.T) string {
	t.Helper()
	name := cephImageForRook
	if build.OtherCeph() {
		name = build.ImageCeph
	}
	repository, tag, _ := strings.Cut(name, ":")
	values := fmt.Sprintf("cephImage: {repository: %s, tag: %q}\n", repository, tag)
	if s.release.isOfReefEra() {
		values = fmt.Sprintf("cephClusterSpec: {cephVersion: {image: %q}}\n", name)
	}

	conf, err := s.ceph.ConfigOverride()
	noError(t, err)
	// Debian's Ceph 18 cannot load this module, and reports a crash at each start of a mgr.
	conf = strings.Replace(conf, "mgr_disabled_modules = ", "mgr_disabled_modules = restful ", 1)
	override, err := yaml.Marshal(map[string]string{"configOverride": conf})
	noError(t, err)
	return values + string(override)
}

func (s *rookSwitch) installRookChart(t *testing.T, chart string, values ...string) {
	t.Helper()
	command := "helm upgrade --force-conflicts"
	if s.release.isOfReefEra() {
		command = "HELM_VERSION=3.19.0 helm upgrade"
	}
	command += " -n rook-ceph --install --create-namespace --hide-notes " + chart + " " + rookChart(t, chart)

	for i, text := range values {
		file := fmt.Sprintf("values-%d.yaml", i)
		s.write(t, file, text)
		command += " -f " + file
	}
	s.follow(t, command)
}

// untilRookHasFinished waits until Rook has reconciled the CephCluster, and everything has settled. Rook's status
// says Ready while it is still restarting daemons, so only its log tells.
func (s *rookSwitch) untilRookHasFinished(t *testing.T) {
	t.Helper()
	testlab.Until(t, 2*rolloutTimeout, "Rook has reconciled the CephCluster", func(ctx context.Context) error {
		time.Sleep(2 * time.Second) // Rook needs the cores
		if err := s.retryUnschedulableMons(ctx); err != nil {
			return err
		}
		pod, err := s.operatorPod(ctx)
		if err != nil {
			return err
		}
		log, err := s.lab.Kube().CoreV1().Pods(ceph.Namespace).GetLogs(pod.Name, &corev1.PodLogOptions{}).DoRaw(ctx)
		if err != nil {
			return err
		}
		return unless(strings.Contains(string(log), "done reconciling ceph cluster"), "its log ends with:\n%s", log[max(len(log)-2000, 0):])
	})
	s.untilSettled(t)
}

// retryUnschedulableMons deletes the pod of a mon that the scheduler has refused beside Rook's canary pod. The scheduler
// can miss that the canary has gone, and then tries again only after five minutes.
func (s *rookSwitch) retryUnschedulableMons(ctx context.Context) error {
	pods := s.lab.Kube().CoreV1().Pods(ceph.Namespace)
	pending, err := pods.List(ctx, metav1.ListOptions{LabelSelector: "app=rook-ceph-mon,!mon_canary", FieldSelector: "spec.nodeName="})
	if err != nil {
		return err
	}
	for _, pod := range pending.Items {
		if time.Since(pod.CreationTimestamp.Time) < 15*time.Second {
			continue
		}
		if err := pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}); err != nil {
			return err
		}
	}
	return nil
}

package migrate

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/guide"
)

const (
	serviceMonitorCRD = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: servicemonitors.monitoring.coreos.com},
  spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: ServiceMonitor, plural: servicemonitors},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

	// usersRegistrar is the only image that the user has pinned.
	usersRegistrar = "example.com:5000/registrar:v1"
)

// finishWithHelm returns the guide's last steps for the drivers and the operator.
func finishWithHelm(t testing.TB) []string {
	return slices.Concat(guide.Migration.Section(t, "Install the drivers chart"), guide.Migration.Section(t, "Remove the pins"))
}

// TestRebuildAfterSwitch follows the guide to its end, and installs the resulting files on an empty API server.
// The CSI drivers must be the same on both.
func TestRebuildAfterSwitch(t *testing.T) {
	testlevel.Integration(t)
	t.Parallel()
	bin := buildPlugin(t)
	for name, o := range map[string]origin{
		"1.17": {rook: "v1.17.9", ceph: "18.2.7"},
		"1.19": {rook: "v1.19.4", ceph: "20.2.4"},
		"1.20": {rook: "v1.20.6", ceph: "20.2.4"},
		"1.21": {rook: "v1.21.1", ceph: "20.2.4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := installRook(t, bin, o)
			old.switchTwice()
			old.finish()

			rebuilt := newTerminal(t, bin, o.ceph)
			rebuilt.onlyCSI = true
			rebuilt.allCSI = true
			rebuilt.writeCSI = true
			rebuilt.create(serviceMonitorCRD)
			rebuilt.sh(fmt.Sprintf("cp %q/*-values.yaml .", old.dir), awaitCRDs,
				`helm -n rook-ceph install rook-ceph deploy/charts/rook-ceph -f rook-values.yaml -f migration-values.yaml `+
					`--set-string "image.repository=${IMAGE%:*},image.tag=${IMAGE##*:}"`, awaitCRDs,
				"helm -n rook-ceph install ceph-csi-drivers deploy/charts/ceph-csi-drivers -f drivers-values.yaml")
			rebuilt.reconcile()

			// A new driver also gets the safe defaults, which no file sets.
			rebuilt.sh("kubectl -n rook-ceph annotate daemonsets --all castellan.ceph.io/safe-defaults-")
			rebuilt.reconcile()
			old.equal("the rebuilt drivers", old.csiView(), rebuilt.csiView())

			for _, term := range []terminal{old, rebuilt} {
				term.expectOnlyUsersPins()
				term.sh("kubectl -n rook-ceph get servicemonitor -l release=prometheus -o name | grep rook-ceph-operator",
					"kubectl -n rook-ceph get service rook-ceph-operator-metrics")
			}
		})
	}
}

// installRook installs a release of Rook from stand-ins for its charts, with a cluster that Prometheus scrapes.
func installRook(t *testing.T, bin string, o origin) terminal {
	term := newTerminal(t, bin, o.ceph)
	term.Release = o.rook
	term.onlyCSI = true // TestGuide adopts Ceph
	term.allCSI = true
	term.writeCSI = true
	term.Cluster.Spec.Labels = cephv1.LabelsSpec{"monitoring": {"release": "prometheus"}}
	term.Cluster.Spec.Monitoring.Enabled = true
	if term.Before(19) {
		term.Cluster.Spec.Security = cephv1.ClusterSecuritySpec{}
		term.Cluster.Spec.HealthCheck.MuteHealthWarning = nil
	}

	manifest := strings.ReplaceAll(string(must(os.ReadFile(term.dir+"/rook/operator.yaml"))), "v1.20.6", o.rook)
	if !term.Before(21) {
		// Rook 1.21 has the same images as Castellan, so no step of the migration changes one.
		for key, image := range layout.BuiltInImages() {
			if key != layout.ImageRegistrar {
				manifest = regexp.MustCompile(`(?m)^  `+key+`: .*`).ReplaceAllString(manifest, "  "+key+": "+image)
			}
		}
	}

	// Until 1.19.4 the image set is not part of the chart.
	documents := strings.Split(manifest, "\n---\n")
	if term.Before(20) {
		// The second document is the ConfigMap with the image set.
		term.create(documents[1])
		documents = slices.Delete(documents, 1, 2)
	}
	term.write("rook/operator.yaml", strings.Join(documents, "\n---\n"))
	term.write("rook/crds.yaml", string(rookCRDs()))
	term.create(serviceMonitorCRD)
	term.sh(`helm -n rook-ceph install rook-ceph ./chart --set-string operatorMetricsBindAddress=0,csi.kubeletDirPath=/var/lib/kubelet `+
		`--set csi.registrar.repository=example.com:5000/registrar,csi.registrar.tag=v1`, awaitCRDs)

	term.Core("sdb")
	term.CSI()
	term.create(`{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: rook-ceph-mgr, namespace: rook-ceph}, spec: {}}`)
	if !term.Before(21) {
		term.useChartAccounts()
	}
	if !term.Before(20) {
		term.installDriversRelease()
	}
	return term
}

// useChartAccounts gives the RBD driver the ServiceAccounts that the drivers chart names. Other accounts would change the
// pods in the last steps, and so end their adoption.
func (term terminal) useChartAccounts() {
	prefix := strings.ReplaceAll(rbdDriver, ".", "-")
	controller := prefix + "-ctrlplugin-sa"
	node := prefix + "-nodeplugin-sa"
	for _, account := range []string{controller, node} {
		term.create(`{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: rook-ceph, name: ` + account + `}}`)
	}

	term.patch(&csiv1.Driver{ObjectMeta: meta(rbdDriver)},
		fmt.Sprintf(`spec: {controllerPlugin: {serviceAccountName: %s}, nodePlugin: {serviceAccountName: %s}}`, controller, node))
	const podAccount = `spec: {template: {spec: {serviceAccountName: %s}}}`
	term.patch(&appsv1.Deployment{ObjectMeta: meta(rbdDriver + "-ctrlplugin")}, fmt.Sprintf(podAccount, controller))
	term.patch(&appsv1.DaemonSet{ObjectMeta: meta(rbdDriver + "-nodeplugin")}, fmt.Sprintf(podAccount, node))
	term.Settle()
}

// installDriversRelease puts the Driver, the OperatorConfig and a connection to another cluster in a release, as with Rook 1.20.
func (term terminal) installDriversRelease() {
	const format = "---\n{apiVersion: csi.ceph.io/v1, kind: %s, metadata: {name: %s}, spec: %s}\n"
	asJSON := func(spec any) []byte { return must(yaml.YAMLToJSON(must(yaml.Marshal(spec)))) }
	manifest := fmt.Sprintf(format, "Driver", rbdDriver, asJSON(term.fixture.list(&csiv1.Driver{})[0].Spec)) +
		fmt.Sprintf(format, "OperatorConfig", csiv1.OperatorConfigDefaultName, asJSON(term.fixture.list(&csiv1.OperatorConfig{})[0].Spec)) +
		fmt.Sprintf(format, "CephConnection", "east", `{monitors: ["192.0.2.1:3300"]}`)

	term.sh("mkdir -p drivers/templates")
	term.write("drivers/Chart.yaml", "{apiVersion: v2, name: ceph-csi-drivers, version: 1.0.4}")
	term.write("drivers/templates/all.yaml", manifest)
	term.sh("helm -n rook-ceph install ceph-csi-drivers ./drivers --take-ownership --force-conflicts")
}

func (term terminal) write(file, text string) {
	term.T.Helper()
	term.check(os.WriteFile(term.dir+"/"+file, []byte(text), 0o600))
}

// switchTwice repeats the switch, as someone does who is not sure that it has finished. The drivers must keep their images.
func (term terminal) switchTwice() {
	images := term.csiImages()
	commands := term.checkJSON().Next

	notes := string(term.sh(commands...))
	term.expectText("the chart's notes", notes, "To finish the migration", "csi.kubeletDirPath: no longer read")
	term.equal("the notes advise a new installation of the drivers", false, strings.Contains(notes, "Next, install"))
	term.reconcile()

	term.sh(slices.DeleteFunc(commands, func(line string) bool { return strings.Contains(line, "ceph-csi-controller-manager") })...)
	term.reconcile()
	term.equal("the images after the switch", images, term.csiImages())
}

// finish runs the last steps, after trying the drivers chart with its defaults.
func (term terminal) finish() {
	if term.Before(20) {
		out := term.sh("! helm -n rook-ceph install ceph-csi-drivers deploy/charts/ceph-csi-drivers")
		term.expectText("the chart's refusal", string(out), "second rbd driver beside "+rbdDriver)
	}

	steps := finishWithHelm(term.T)
	term.equal("the commands of the check after the switch", steps, term.checkJSON().Finish)
	if term.Before(18) {
		term.expectText("the check", string(term.sh("COLUMNS=1000 kubectl castellan migrate check")), "take each release in turn: v3.15, v3.16, v3.17")
	}
	if !term.Before(21) {
		term.sh(slices.DeleteFunc(slices.Clone(steps), func(line string) bool { return strings.Contains(line, " annotate ") })...)
		term.reconcile()
		term.expectText("the check without one step", string(term.sh("COLUMNS=1000 kubectl castellan migrate check")), "Steps left:", "its pods are still those of the former operator")
	}
	term.sh(steps...)
	term.reconcile()
	term.expectText("the check after the last steps", string(term.sh("kubectl castellan migrate check")), "The migration is finished")
	if !term.Before(20) {
		term.get(&csiv1.CephConnection{ObjectMeta: meta("east")})
	}

	if !term.Before(18) && term.Before(20) {
		before := term.workloads()

		// The deletion waits for the operator, which this test runs only between commands.
		term.sh("kubectl castellan migrate check | grep -o 'kubectl -n rook-ceph delete operatorconfigs[^`]*' | sed 's/$/ --wait=false/' | bash")
		term.reconcile()
		term.equal("the OperatorConfigs that are left", 0, len(term.list(&csiv1.OperatorConfig{})))
		term.equal("restarted without Rook's OperatorConfig", "", term.restarted(before))
	}
}

// csiImages returns the images of the RBD driver's containers by name, whoever runs it.
func (f *fixture) csiImages() map[string]string {
	images := map[string]string{}
	add := func(name string, pod corev1.PodSpec) {
		for _, c := range pod.Containers {
			if strings.Contains(name, "rbd") && !strings.HasPrefix(c.Name, "log-") {
				images[c.Name] = c.Image
			}
		}
	}

	for _, d := range f.list(&appsv1.Deployment{}) {
		add(d.Name, d.Spec.Template.Spec)
	}
	for _, d := range f.list(&appsv1.DaemonSet{}) {
		add(d.Name, d.Spec.Template.Spec)
	}
	return images
}

// csiView returns the specs of the Drivers, of every object that belongs to them, and of the connections that no CephCluster creates.
func (f *fixture) csiView() map[string]any {
	view := map[string]any{}
	for _, d := range f.list(&csiv1.Driver{}) {
		view[kit.Name(d)] = d.Spec
		view[d.Name+" controller"] = f.get(&appsv1.Deployment{ObjectMeta: meta(d.Name + "-ctrlplugin")}).Spec
		view[d.Name+" node plugin"] = f.get(&appsv1.DaemonSet{ObjectMeta: meta(d.Name + "-nodeplugin")}).Spec
		view[d.Name+" CSIDriver"] = f.get(&storagev1.CSIDriver{Name: d.Name}).Spec

		for _, policy := range f.list(&networkingv1.NetworkPolicy{}) {
			if metav1.IsControlledBy(policy, d) {
				view[kit.Name(policy)] = policy.Spec
			}
		}
		for _, service := range f.list(&corev1.Service{}) {
			if metav1.IsControlledBy(service, d) {
				view[kit.Name(service)] = service.Spec.Ports
			}
		}
	}

	east := &csiv1.CephConnection{ObjectMeta: meta("east")}
	if f.has(east) {
		view["connection east"] = east.Spec
	}
	return view
}

// expectOnlyUsersPins checks that every CSI image is Castellan's default, except the registrar, which the user has pinned.
func (term terminal) expectOnlyUsersPins() {
	term.T.Helper()
	want := layout.BuiltInImages()
	want[layout.ImageRegistrar] = usersRegistrar
	for key, image := range term.fixture.get(configMap(former.ChartImageSet)).Data {
		term.equal("the image "+key, want[key], image)
	}

	running := term.csiImages()
	term.equal("the running ceph-csi", want[layout.ImagePlugin], running["csi-rbdplugin"])
	term.equal("the running registrar", usersRegistrar, running["driver-registrar"])
}

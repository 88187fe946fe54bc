package migrate

import (
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

// These tests cover the last steps of the migration. After the switch, the chart's values still pin the CSI images and keep Rook's
// CSI ServiceAccounts.

const (
	helmAnnotations = "meta.helm.sh/release-name: rook-ceph, meta.helm.sh/release-namespace: rook-ceph"
	argoAnnotation  = `argocd.argoproj.io/tracking-id: "storage:apps/Deployment:rook-ceph/rook-ceph-operator"`
)

// replaceOperator makes the operator's Deployment look like Castellan's.
func (f *fixture) replaceOperator() {
	f.patch(daemon("operator"), `spec: {template: {spec: {containers: [{name: o, image: castellan, command: [castellan], args: [operator]}]}}}`)
}

// expectPinsStay checks that the final values are refused, so that the chart keeps the value "migration".
func (f *fixture) expectPinsStay(when string) {
	f.T.Helper()
	values, err := f.installation().FinalValues()
	if !errors.Is(err, migrate.ErrNotFinal) || values["migration"] == nil {
		f.T.Errorf("the final values %s are %v with the error %v, want ErrNotFinal and the value migration", when, values, err)
	}
}

// The objects have the annotations of both Helm and Argo CD. Argo CD manages them now, so the check must print no helm command.
func TestArgoCDThatTookOverFromHelmGetsItsOwnSteps(t *testing.T) {
	f := withEveryKind(t)
	f.patch(daemon("operator"), "metadata: {labels: {helm.sh/chart: rook-ceph}, annotations: {"+helmAnnotations+", "+argoAnnotation+"}}")
	f.patch(cluster(), "metadata: {annotations: {meta.helm.sh/release-name: cluster, argocd.argoproj.io/tracking-id: cluster}}")
	f.expectScreen(f.report().String(), "Set scaleDownOperator: true", "rookDefaults", "!helm -n")
}

func TestLastStepsKeepTheAccountsOfRunningPods(t *testing.T) {
	const account = "ceph-csi-rbd-nodeplugin-sa"
	f := withDriver(t, driverSetup{})
	f.replaceOperator()
	f.patch(daemon("operator"), "metadata: {annotations: {"+helmAnnotations+", "+argoAnnotation+"}}")
	f.patch(&corev1.ServiceAccount{ObjectMeta: meta(account)}, `metadata: {annotations: {argocd.argoproj.io/tracking-id: "storage:/ServiceAccount:rook-ceph/`+account+`"}}`)
	f.create(`{apiVersion: v1, kind: Pod, metadata: {name: plugin, namespace: rook-ceph, labels: {app: ` + rbdDriver + `-nodeplugin}},
  spec: {serviceAccountName: ` + account + `}}`)
	f.equal("ready before the drivers chart", true, f.report().Ready)

	// The Driver gets a new ServiceAccount, but with OnDelete its pod keeps the old one.
	f.patch(adoptedDriver(), "spec: {nodePlugin: {serviceAccountName: new}}")
	f.patch(newNodePlugin(), "spec: {updateStrategy: {type: OnDelete}, template: {spec: {serviceAccountName: new}}}")
	f.expectScreen(f.report().String(), "Blockers:\n  Pod rook-ceph/plugin: it still uses ServiceAccount "+account)
	f.expectPinsStay("while a pod has the old account")
	f.expectText("the values", fmt.Sprint(f.installation().Values()), account)

	f.patch(daemon("operator"), "metadata: {annotations: {argocd.argoproj.io/tracking-id: null}}")
	f.equal("ready with Helm, which sees the pod", true, f.report().Ready)
}

func TestLastStepsNameTheUpgradeAndTheAlerts(t *testing.T) {
	f := withDriver(t, driverSetup{})
	f.replaceOperator()
	f.patch(daemon("operator"), "metadata: {annotations: {"+helmAnnotations+"}}")
	upgrade := fmt.Sprintf("%q becomes %q", "quay.io/cephcsi/cephcsi:v3.16.0", layout.BuiltInImages()[layout.ImagePlugin])
	f.expectScreen(f.report().String(), upgrade, "x86-64-v3", "scrape the operator too")
}

func TestOperatorConfigMayGoOnlyWhenNoDriverNeedsIt(t *testing.T) {
	const advice = "delete operatorconfigs.csi.ceph.io " + csiv1.OperatorConfigDefaultName
	f := withDriver(t, driverSetup{})
	f.reconcile()
	f.replaceOperator()
	config := &csiv1.OperatorConfig{ObjectMeta: meta(csiv1.OperatorConfigDefaultName)}
	f.patch(config, "spec: {driverSpecDefaults: null}")
	f.patch(config, "spec: {driverSpecDefaults: {clusterName: east, imageSet: {name: "+former.ChartImageSet+"}}}")

	// The check advises the deletion only if the Driver sets both fields itself.
	for spec, want := range map[string]string{
		"clusterName: east, imageSet: null":                                 "!" + advice,
		"clusterName: null, imageSet: {name: " + former.ChartImageSet + "}": "!" + advice,
		"clusterName: east, imageSet: {name: " + former.ChartImageSet + "}": advice,
	} {
		f.patch(adoptedDriver(), "spec: {"+spec+"}")
		f.expectScreen(f.report().String(), want)
	}
}

func TestValuesPinADefaultThatTheImageSetLacks(t *testing.T) {
	plugin := layout.BuiltInImages()[layout.ImagePlugin]
	f := withDriver(t, driverSetup{defaults: "imageSet: null", podEdits: []string{"$plugin", plugin}})
	f.expectText("the values", fmt.Sprint(f.installation().Values()), "plugin:"+plugin)
}

// The drivers' RBAC must also cover the Secrets that only a PersistentVolume or a VolumeSnapshotClass names.
func TestDriversValuesCoverVolumesWithoutAClass(t *testing.T) {
	const volume = `{apiVersion: v1, kind: PersistentVolume, metadata: {name: a, annotations: {%s}}, spec: {csi: {driver: ` + rbdDriver + `, volumeHandle: h, %s}}}`
	f := withRooksPlugin(t)
	for manifest, want := range map[string]string{
		fmt.Sprintf(volume, "", "nodeStageSecretRef: {name: static, namespace: east}"):              "nodeSecrets:\n- static\nsecretNamespaces:\n- east\n",
		fmt.Sprintf(volume, "volume.kubernetes.io/provisioner-deletion-secret-namespace: west", ""): "secretNamespaces:\n- west\n",
		fmt.Sprintf(volume, "", `volumeAttributes: {encrypted: "true"}`):                            "kmsTenants:\n  clusterWide: true\nsecretsClusterWide: true\n",
		`{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: a}, driver: ` + rbdDriver + `,
  parameters: {csi.storage.k8s.io/snapshotter-secret-namespace: north}}`: "secretNamespaces:\n- north\n",
	} {
		f.useFreshCopy()
		f.create(manifest)
		f.equal("rbac for "+manifest, want, string(must(yaml.Marshal(must(f.installation().ValuesOf("ceph-csi-drivers"))["rbac"]))))
	}
}

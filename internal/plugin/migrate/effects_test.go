package migrate

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta/testrestmapper"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// valuesFrom reads text as the file of --values.
func valuesFrom(t *testing.T, text string) ValuesFiles {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	values, err := ReadValues([]string{file})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// expectScreen checks that a report shows each text, or does not if it starts with "!".
func expectScreen(t *testing.T, r plugin.Result, texts ...string) {
	t.Helper()
	var screen strings.Builder
	unwrapped := display.Open(&screen)
	unwrapped.Width = math.MaxInt32
	if err := r.Render(unwrapped); err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		if rest, absent := strings.CutPrefix(text, "!"); strings.Contains(screen.String(), rest) == absent {
			t.Errorf("want %q in:\n%s", text, &screen)
		}
	}
}

// Without a cluster, the check judges a file of values, a HelmRelease or an Application. want is as for expectScreen.
func TestCheckOfValuesAlone(t *testing.T) {
	fluxRelease := func(c chart, version, moreSpec string) string {
		return fmt.Sprintf("{kind: HelmRelease, metadata: {name: a}, spec: {chart: {spec: {chart: %s, version: %s}}, %s}}", c, version, moreSpec)
	}

	for name, c := range map[string]struct {
		file string
		want []string
	}{
		"values from elsewhere": {
			file: fluxRelease(operatorChart, "v1.14.0", "valuesFrom: [{name: b}]"),
			want: []string{"Blockers: none", "Could not read:\n  HelmRelease a: valuesFrom;", "!Ready"},
		},
		"a release of Rook that is too old": {
			file: fluxRelease(operatorChart, "v1.13.10", ""),
			want: []string{"Blockers:\n  chart rook-ceph: Rook 1.13 is too old", "Not ready"},
		},
		"a variable that Flux substitutes": {
			file: fluxRelease(operatorChart, "0.1.0", `values: {logLevel: "${LEVEL:=INFO}"}`),
			want: []string{"Blockers: none", "variables such as ${LEVEL"},
		},
		"the version of the drivers chart is not Rook's": {
			file: fluxRelease(driversChart, "1.0.1", ""),
			want: []string{"Blockers: none", "Could not read:\n  the cluster"},
		},
		"an Application": {
			file: "{kind: Application, spec: {source: {chart: rook-ceph, targetRevision: v1.12.x, helm: {valueFiles: [a], parameters: [{}]}}}}",
			want: []string{"Rook 1.12 is too old", "valueFiles, parameters;"},
		},
		"a document whose keys do not tell the chart": {
			file: "logLevel: INFO\n---\nmonitoring: {enabled: true}",
			want: []string{"their chart is not known"},
		},
		"harmless values": {
			file: "toolbox: {enabled: true}",
			want: []string{"warnings: none"},
		},
		"values that Rook ignores": {
			file: `{monitoring: {metricsDisabled: true}, ` +
				`cephECBlockPools: [{name: a, parameters: {imageFormat: "2", mapOptions: b}, storageClass: {allowVolumeExpansion: false}}]}`,
			want: []string{": monitoring.metricsDisabled, cephECBlockPools[0].storageClass.allowVolumeExpansion, cephECBlockPools[0].parameters.mapOptions\n"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := valuesFrom(t, c.file).Check(t.Context(), "rook-ceph")
			if err != nil {
				t.Fatal(err)
			}
			expectScreen(t, r, c.want...)
		})
	}
}

// fromCharts is an installation of Rook's charts. Its Driver is like those of ceph-csi-drivers 1.0.1: it has the fsGroupPolicy
// None, and an empty list of tolerations that masks the default ones.
const fromCharts = `
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: rook-ceph-operator, labels: {helm.sh/chart: rook-ceph}},
   spec: {template: {spec: {containers: [{image: "rook/ceph:v1.20.6", args: [ceph, operator]}]}}}}
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: rook-ceph-mon-a, labels: {app: rook-ceph-mon, rook_cluster: rook-ceph, rook-version: v1.20.6}},
   spec: {selector: {}, template: {spec: {containers: [{name: mon, image: "mirror:5000/ceph:v19.2.3"}]}}}}
- {apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: rook-ceph}, spec: {cephVersion: {image: "mirror:5000/ceph:v19.2.3"}}}
- {apiVersion: csi.ceph.io/v1, kind: OperatorConfig, metadata: {name: ceph-csi-operator-config},
   spec: {driverSpecDefaults: {nodePlugin: {tolerations: [{operator: Exists}]}}}}
- {apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: cephfs.csi.ceph.com},
   spec: {fsGroupPolicy: None, grpcTimeout: 30, controllerPlugin: {replicas: 1}, nodePlugin: {tolerations: []}}}`

// The check says what the values would change in the installation fromCharts. Under Helm a chart sees the live objects and
// keeps their fsGroupPolicy and Ceph version. Under `helm template` it cannot, so the check must ask for those values.
func TestCheckOfChartsAgainstTheCluster(t *testing.T) {
	s := runtime.NewScheme()
	if err := errors.Join(scheme.AddToScheme(s), cephv1.AddToScheme(s), csiv1.AddToScheme(s), bucketv1alpha1.AddToScheme(s)); err != nil {
		t.Fatal(err)
	}
	const tolerant = "operatorConfig: {driverSpecDefaults: {nodePlugin: {tolerations: [{operator: Exists}]}}}"

	for _, c := range []struct {
		// helm means that the objects belong to Helm releases. Otherwise they come from `helm template`.
		helm   bool
		values string
		want   []string
	}{
		{helm: true, values: tolerant, want: []string{
			"!fsGroupPolicy", "!rookDefaults", "grpcTimeout from 30 to 150", "controllerPlugin.replicas from 1 to unset",
			`nodePlugin.tolerations from unset to [{"operator":"Exists"}]`, "the values of rook-ceph, rook-ceph-cluster: pass",
		}},
		{helm: true, values: "drivers: {cephfs: {fsGroupPolicy: File}}", want: []string{`fsGroupPolicy from "None" to "File"`, "!kubelet"}},
		{helm: true, values: "operatorConfig: {driverSpecDefaults: {fsGroupPolicy: File}}", want: []string{`fsGroupPolicy from "None" to "File"`, "!kubelet"}},
		{values: tolerant, want: []string{"Blockers:\n  Driver", "set drivers.cephfs.fsGroupPolicy: None", `{rookDefaults: v1.20, cephImage: {tag: "v19.2.3"}}`}},
		{values: "{rookDefaults: v1.20, cephImage: {tag: v19.2.3}}", want: []string{"!rookDefaults", "set fsGroupPolicy: None for this driver"}},
	} {
		builder := fake.NewClientBuilder().WithScheme(s).WithRESTMapper(testrestmapper.TestOnlyStaticRESTMapper(s))
		builder.WithIndex(&appsv1.Deployment{}, "metadata.name", func(obj client.Object) []string { return []string{obj.GetName()} })
		for _, fields := range decode[[]any](fromCharts) {
			u := &unstructured.Unstructured{Object: valueAt[object](fields)}
			u.SetNamespace("rook-ceph")
			if c.helm {
				u.SetAnnotations(map[string]string{releaseAnnotation: string(chartOfKind[u.GetKind()]), "meta.helm.sh/release-namespace": "rook-ceph"})
			}
			builder.WithObjects(u)
		}
		api := builder.Build()

		const explicitNamespace = true
		in, err := Read(t.Context(), api, "rook-ceph", explicitNamespace)
		if err != nil {
			t.Fatal(err)
		}
		// Unlike an API server, the fake drops empty lists.
		in.objectsOf[*csiv1.Driver]("")[0].Spec.NodePlugin.Tolerations = []corev1.Toleration{}

		r, err := valuesFrom(t, c.values).CheckWith(t.Context(), api, in)
		if err != nil {
			t.Fatal(err)
		}
		expectScreen(t, r, c.want...)
	}
}

// A report with 1,000 restarts and 1,000 changes sums up the restarts, but prints the changes to the last. Findings with
// the same message share a line, advice comes last, and a line break in a finding does not start a new line.
func TestReportCutsOffNoChange(t *testing.T) {
	r := Report{Operators: []string{"Rook"}, Unsupported: findings{{Object: "cluster", Message: "Ceph is old", Unchanged: true}}}
	for i := range 1000 {
		r.Restarts = append(r.Restarts, Finding{Object: fmt.Sprint("osd-", i), Message: "its image differs"})
		r.Unsupported = append(r.Unsupported, Finding{Object: "pool", Message: fmt.Sprint("change ", i)})
	}
	r.Unsupported = append(r.Unsupported, Finding{Object: "store", Message: "change 999"})
	r.Unfinished = findings{{Object: "mon\na", Message: "it is\ndown", Blocking: true}}

	expectScreen(t, r, "Blockers:\n  mon a: it is down\nRestarts:\n  osd-0 and 999 more: its image differs\nChanges and warnings:\n  pool: change 0\n",
		"pool, store: change 999\n  cluster: Ceph is old\nCould not read")
}

package migrate

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

// The operator adds the final newline that rook-config-override lacks. While the file has a syntax error, it restarts no daemon,
// even for an edit.
func TestOverrideThatCephCannotParse(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	f.patch(configMap(podspec.ConfigOverride), `data: {config: "[global]\na = b"}`)
	f.reconcile()
	f.expectReady()
	f.equal("override", "[global]\na = b\n", f.get(configMap(podspec.ConfigOverride)).Data["config"])

	workloads := f.workloads()
	f.patch(configMap(podspec.ConfigOverride), `data: {config: "[global]\na: b\n"}`)
	f.patch(cluster(), `spec: {annotations: {mgr: {a: b}}}`)
	f.reconcile()
	f.equal("restarted", "", f.restarted(workloads))
	f.equal("reason", "InvalidConfigOverride", string(statustest.Find(f.get(cluster()), names.ComponentConfig).Reason))

	f.patch(configMap(podspec.ConfigOverride), `data: {config: ""}`)
	f.reconcile()
	f.equal("restarted after the correction", "mgr-a mgr-b", f.restarted(workloads))
}

func TestClusterSettingsReachTheSameObjectsAsInRook(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	f.File()
	f.adopt()
	workloads := f.workloads()
	f.patch(cluster(), `spec: {annotations: {all: {a: b}, clusterMetadata: {sync: me}}, placement: {all: {tolerations: [{key: a}]}}}`)
	f.reconcile()
	if got := f.restarted(workloads); !strings.Contains(got, "mgr") || strings.Contains(got, "mds") {
		t.Errorf("an edit of placement.all and annotations.all restarted %s, want the mgrs and no MDS", got)
	}
	for _, obj := range []client.Object{
		configMap(endpoints.ConfigMap), &corev1.Secret{ObjectMeta: meta(identity.Secret)}, &corev1.Secret{ObjectMeta: meta(identity.AdminKeyring)},
	} {
		f.equal("the clusterMetadata annotation of "+obj.GetName(), "me", f.get(obj).GetAnnotations()["sync"])
	}
}

func TestCheckNamesCephSettingsThatDiffer(t *testing.T) {
	f := withEveryKind(t)
	f.patch(cluster(), `spec: {storage: {fullRatio: 0.97}, cephConfig: {mds: {mds cache memory limit: 8G}},
  healthCheck: {livenessProbe: {mon: {probe: {exec: {command: [x]}}}}}}`)
	f.patch(&cephv1.CephFilesystem{ObjectMeta: meta("myfs")}, `spec: {metadataServer: {resources: {limits: {memory: 1Gi}}},
  dataPools: [{erasureCoded: {dataChunks: 2, codingChunks: 1}, enableCrushUpdates: true, parameters: {pg_num_min: "64"}}]}`)
	f.patch(configMap(podspec.ConfigOverride), `data: {config: "[osd]\na"}`)
	f.create(`{apiVersion: v1, kind: ConfigMap, metadata: {namespace: rook-ceph, name: rook-config-override-node1, labels: {node.config.rook.io/osd: ""}}}`)
	report := f.report().String()
	for _, want := range []string{
		"spec.storage.fullRatio", "spec.cephConfig[mds]", "livenessProbe[mon].probe", "dataPools[0].enableCrushUpdates", "parameters.pg_num_min", "line 2", "override-node1",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("want %q in:\n%s", want, report)
		}
	}
}

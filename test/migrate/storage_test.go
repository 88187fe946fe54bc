package migrate

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

func nodeNamed(name string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
}

func TestCheckNamesStorageDifferences(t *testing.T) {
	f := installed(t)
	for _, c := range []struct{ id, spec, node, want string }{
		{"N14", "placement: {osd: {tolerations: [{operator: Exists}]}}", "spec: {taints: [{key: t, effect: NoSchedule}]}", "on node1: only placement.osd"},
		{"N17", "placement: {osd: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [node1]}]}]}}}}", "", "only matchFields"},
		{"S12", "storage: {devices: [{name: disk/by-id/x}]}", "", "without /dev/"},
		{"S20", `storage: {devices: [{name: /dev/vg/lv, config: {osdsPerDevice: "2"}}]}`, "", "skips a logical volume"},
		{"C6", `storage: {config: {encryptedDevice: "true"}, devices: [{name: sdb, config: {encryptedDevice: "false"}}]}`, "", "NOT encrypt a new"},
		{"C7", `storage: {devices: [{name: sdb, config: {encryptedDevice: "true"}}]}`, "", "NOT encrypted"},
		{"C9", `storage: {devices: [{name: sdb, config: {initialWeight: "0"}}]}`, "", "initialWeight"},
		{"C17", "storage: {config: {deviceClass: fast}}", "metadata: {labels: {osd.rook.io/device-class: fast}}", "on node1: deviceClass repeats"},
		{"C24", "storage: {config: {metadataDevice: nvme0n1p2}}", "", "is a partition"},
		{"C27", "storage: {allowDeviceClassUpdate: true, devices: [{name: /dev/disk/by-id/x, config: {deviceClass: fast}}]}", "", "moves data"},
		{"C31", "storage: {fullRatio: 0.97}", "", "spec.storage.fullRatio"},
		{"B1", "", "metadata: {labels: {topology.kubernetes.io/zone: node1}}", "topology label"},
	} {
		f.Client = f.store.Fork().Client()
		f.patch(cluster(), "spec: {"+c.spec+"}")
		f.patch(nodeNamed("node1"), c.node)
		if got := f.report().Unsupported; len(got) != 1 || got[0].Blocking || !strings.Contains(got[0].Message, c.want) {
			t.Errorf("%s: findings = %v, want one warning with %q", c.id, got, c.want)
		}
	}
}

func TestCorrectedOSDLabelsRestartNothing(t *testing.T) {
	f := newFixture(t, nil)
	f.check(yaml.Unmarshal([]byte("osd-ssd: {limits: {memory: 8Gi}}"), &f.Cluster.Spec.Resources))
	f.Core("sdb")
	const wrong = `metadata: {labels: {device-class: hdd, encrypted: "true"}}`
	for _, name := range []string{"osd-0", "osd-1", "osd-2"} {
		patch := must(yaml.YAMLToJSON([]byte("{" + wrong + ", spec: {template: {" + wrong + "}}}")))
		f.check(f.Client.Patch(t.Context(), daemon(name), client.RawPatch(types.MergePatchType, patch), client.FieldOwner("rook")))
	}
	f.Settle()
	before := f.workloads()
	f.reconcile()
	f.equal("restarted by adoption", "mgr-a mgr-b", f.restarted(before))
	labels := get(f, daemon("osd-0")).Labels
	f.equal("labels", "ssd false", labels["device-class"]+" "+labels["encrypted"])

	f.patch(cluster(), "spec: {storage: {allowDeviceClassUpdate: true, config: {deviceClass: ssd}}}")
	f.reconcile()
	f.equal("memory of the requested class", "8Gi", get(f, daemon("osd-0")).Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String())
}

func TestTopologyIsRefusedBeforeADiskIsWritten(t *testing.T) {
	f := newFixture(t, nil)
	f.Core("sdb")
	f.reconcile()
	f.Sim.AddNode("node4", corev1.LabelTopologyRegion, "same", corev1.LabelTopologyZone, "same")
	f.patch(cluster(), "spec: {storage: {useAllNodes: true}}")
	f.reconcile()
	f.expectReady() // it has no disk to refuse

	f.Sim.AddDisk("node4", "sdb")
	f.patch(cluster(), "metadata: {annotations: {"+names.RescanAnnotation+": again}}")
	f.reconcile()
	f.equal("OSD on the refused node", "", f.Sim.OSDsByDisk()["node4/sdb"])
	if c := statustest.Find(get(f, cluster()), names.ComponentProvisioning); !strings.Contains(c.Message, corev1.LabelTopologyRegion) {
		t.Errorf("status.components.provisioning says %q, want it to name the label", c.Message)
	}

	f.patch(nodeNamed("node4"), "metadata: {labels: {"+corev1.LabelTopologyZone+": node4}}")
	f.reconcile()
	f.equal("location", "root=default host=node4 region=same", get(f, daemon("osd-3")).Annotations[names.CrushLocationAnnotation])
}

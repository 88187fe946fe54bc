package migrate

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

func nodeNamed(name string) *corev1.Node {
	return &corev1.Node{Name: name}
}

// Each case patches the cluster's spec, node1, or both. The check must have exactly one warning about it.
func TestCheckNamesStorageDifferences(t *testing.T) {
	f := withEveryKind(t)
	for _, c := range []struct{ name, spec, node, want string }{
		{
			name: "only placement.osd tolerates a node's taint",
			spec: "placement: {osd: {tolerations: [{operator: Exists}]}}",
			node: "spec: {taints: [{key: t, effect: NoSchedule}]}",
			want: "on node1: only placement.osd",
		},
		{
			name: "an affinity term has only matchFields",
			spec: "placement: {osd: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [node1]}]}]}}}}",
			want: "only matchFields",
		},
		{
			name: "a udev link is named without the dev directory",
			spec: "storage: {devices: [{name: disk/by-id/x}]}",
			want: "without /dev/",
		},
		{
			name: "a logical volume has its own osdsPerDevice",
			spec: `storage: {devices: [{name: /dev/vg/lv, config: {osdsPerDevice: "2"}}]}`,
			want: "skips a logical volume",
		},
		{
			name: "a device turns off the cluster's encryption",
			spec: `storage: {config: {encryptedDevice: "true"}, devices: [{name: sdb, config: {encryptedDevice: "false"}}]}`,
			want: "NOT encrypt a new",
		},
		{
			name: "only a device asks for encryption",
			spec: `storage: {devices: [{name: sdb, config: {encryptedDevice: "true"}}]}`,
			want: "NOT encrypted",
		},
		{
			name: "a device has an initialWeight",
			spec: `storage: {devices: [{name: sdb, config: {initialWeight: "0"}}]}`,
			want: "initialWeight",
		},
		{
			name: "deviceClass repeats a node's label",
			spec: "storage: {config: {deviceClass: fast}}",
			node: "metadata: {labels: {osd.rook.io/device-class: fast}}",
			want: "on node1: deviceClass repeats",
		},
		{
			name: "the common metadata device is a partition",
			spec: "storage: {config: {metadataDevice: nvme0n1p2}}",
			want: "is a partition",
		},
		{
			name: "the class of a device that a link names may be updated",
			spec: "storage: {allowDeviceClassUpdate: true, devices: [{name: /dev/disk/by-id/x, config: {deviceClass: fast}}]}",
			want: "moves data",
		},
		{
			name: "a full ratio would be reset if it were removed",
			spec: "storage: {fullRatio: 0.97}",
			want: "spec.storage.fullRatio",
		},
		{
			name: "a zone has the name of a host",
			node: "metadata: {labels: {topology.kubernetes.io/zone: node1}}",
			want: "topology label",
		},
	} {
		f.useFreshCopy()
		f.patch(cluster(), "spec: {"+c.spec+"}")
		f.patch(nodeNamed("node1"), c.node)
		if got := f.report().Unsupported; len(got) != 1 || got[0].Blocking || !strings.Contains(got[0].Message, c.want) {
			t.Errorf("%s: findings = %v, want one warning with %q", c.name, got, c.want)
		}
	}
}

// Rook has left wrong labels on the OSDs. Adoption corrects them without a restart. The resources of the real device class apply
// only once the spec asks for that class.
func TestCorrectedOSDLabelsRestartNothing(t *testing.T) {
	f := newFixture(t)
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
	labels := f.get(daemon("osd-0")).Labels
	f.equal("labels", "ssd false", labels["device-class"]+" "+labels["encrypted"])

	f.patch(cluster(), "spec: {storage: {allowDeviceClassUpdate: true, config: {deviceClass: ssd}}}")
	f.reconcile()
	f.equal("memory of the requested class", "8Gi", f.get(daemon("osd-0")).Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String())
}

// node4 has the same name for its region and its zone, which CRUSH cannot hold. It gets no OSD until a label is corrected.
func TestTopologyIsRefusedBeforeADiskIsWritten(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	f.reconcile()
	f.Sim.AddNode("node4", corev1.LabelTopologyRegion, "same", corev1.LabelTopologyZone, "same")
	f.patch(cluster(), "spec: {storage: {useAllNodes: true, nodes: null}}")
	f.reconcile()
	f.expectReady() // it has no disk to refuse

	f.Sim.AddDisk("node4", "sdb")
	f.patch(cluster(), "metadata: {annotations: {"+names.RescanAnnotation+": again}}")
	f.reconcile()
	f.equal("OSD on the refused node", "", f.Sim.OSDsByDisk()["node4/sdb"])
	if c := statustest.Find(f.get(cluster()), names.ComponentProvisioning); !strings.Contains(c.Message, corev1.LabelTopologyRegion) {
		t.Errorf("status.components.provisioning says %q, want it to name the label", c.Message)
	}

	f.patch(nodeNamed("node4"), "metadata: {labels: {"+corev1.LabelTopologyZone+": node4}}")
	f.reconcile()
	f.equal("location", "root=default host=node4 region=same", f.get(daemon("osd-3")).Annotations[names.CrushLocationAnnotation])
}

package chart

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const platformValues = deploy + "/examples/values/"

// TestPlatformValues renders each file of deploy/examples/values, and compares it with its page in docs/platforms.
func TestPlatformValues(t *testing.T) {
	cases := map[string]struct{ page, chart, want string }{
		"talos-cluster.yaml": {"talos.md", cluster, `
			CephCluster/rook-ceph .spec.dataDirHostPath /var/lib/rook
			CephCluster/rook-ceph .spec.storage {"deviceFilter":"^sd[b-d]$","useAllDevices":false,"useAllNodes":true}`},
		"k3s-cluster.yaml": {"k3s-rke2.md", cluster, `
			CephCluster/rook-ceph .spec.storage {"devicePathFilter":"^/dev/disk/by-id/ata-YOUR_MODEL_","useAllDevices":false,"useAllNodes":true}
			StorageClass/ceph-block .metadata.annotations.storageclass\.kubernetes\.io/is-default-class true
			VolumeSnapshotClass/ceph-block absent`},
		"rke2-snapshots.yaml": {"k3s-rke2.md", cluster, `
			VolumeSnapshotClass/ceph-block .driver rook-ceph.rbd.csi.ceph.com
			VolumeSnapshotClass/ceph-filesystem .driver rook-ceph.cephfs.csi.ceph.com`},
		"selinux-operator.yaml": {"openshift.md", operator, `
			ConfigMap/rook-ceph-operator-config .data.ROOK_HOSTPATH_REQUIRES_PRIVILEGED true
			SecurityContextConstraints/rook-ceph absent`},
		"selinux-drivers.yaml": {"openshift.md", drivers, `
			OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults.controllerPlugin.privileged true
			OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults.nodePlugin.enableSeLinuxHostMount true`},
	}
	files, err := filepath.Glob(platformValues + "*")
	must(t, err)
	if len(files) != len(cases) {
		t.Errorf("the files are %v, want one for each of the %d cases", files, len(cases))
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			values := readFile(t, platformValues+name)
			page := readFile(t, "../../docs/platforms/"+c.page)
			if !strings.Contains(page, "```yaml\n"+values+"```\n") || !strings.Contains(page, "deploy/examples/values/"+name) {
				t.Errorf("%s must name the file, and show exactly its content", c.page)
			}
			expect(t, render(t, c.chart, values, snapshots), c.want)
			notes, err := helm(t, values, "install", "test", c.chart, "--namespace=rook-ceph", "--dry-run=client", "--values=-")
			must(t, err)
			if got := warnings(notes); got != "" {
				t.Errorf("Helm warns:\n%s", got)
			}
		})
	}
	t.Run("OpenShift", testOpenShiftAccounts)
}

// testOpenShiftAccounts checks that every ServiceAccount of the three charts may use one of their constraints.
func testOpenShiftAccounts(t *testing.T) {
	all := slices.Concat(
		render(t, operator, "", openShift, noCRDs),
		render(t, drivers, "", openShift, "--values="+drivers+"/values-rook.yaml", "--values="+platformValues+"selinux-drivers.yaml"),
		render(t, cluster, "", openShift))
	expect(t, all, `
		ConfigMap/rook-ceph-operator-config .data.ROOK_HOSTPATH_REQUIRES_PRIVILEGED true
		SecurityContextConstraints/rook-ceph .allowPrivilegedContainer true
		SecurityContextConstraints/rook-ceph-csi .allowHostNetwork true
		SecurityContextConstraints/rook-cluster-rook-ceph .allowHostNetwork false`)
	var users []string
	for _, u := range all {
		if u.GetKind() == "SecurityContextConstraints" {
			users = append(users, strings.Fields(field(t, u, ".users[*]"))...)
		}
	}
	for _, u := range all {
		if u.GetKind() == "ServiceAccount" && !slices.Contains(users, "system:serviceaccount:rook-ceph:"+u.GetName()) {
			t.Errorf("no constraints list %s", id(u))
		}
	}
}

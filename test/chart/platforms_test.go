package chart

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const platformValues = deploy + "/examples/values/"

// TestPlatformValues renders each file of deploy/examples/values, and compares it with its page in docs.
func TestPlatformValues(t *testing.T) {
	// The keys are the names of the files. page is below docs/, and want has the format of expect.
	cases := map[string]struct{ page, chart, want string }{
		"talos-cluster.yaml": {page: "platforms/talos.md", chart: cluster, want: `
			CephCluster/rook-ceph .spec.dataDirHostPath /var/lib/rook
			CephCluster/rook-ceph .spec.storage {"deviceFilter":"^sd[b-d]$","useAllDevices":false,"useAllNodes":true}`},
		"k3s-cluster.yaml": {page: "platforms/k3s-rke2.md", chart: cluster, want: `
			CephCluster/rook-ceph .spec.storage {"devicePathFilter":"^/dev/disk/by-id/ata-YOUR_MODEL_","useAllDevices":false,"useAllNodes":true}
			StorageClass/ceph-block .metadata.annotations.storageclass\.kubernetes\.io/is-default-class true
			VolumeSnapshotClass/ceph-block absent`},
		"rke2-snapshots.yaml": {page: "platforms/k3s-rke2.md", chart: cluster, want: `
			VolumeSnapshotClass/ceph-block .driver rook-ceph.rbd.csi.ceph.com
			VolumeSnapshotClass/ceph-filesystem .driver rook-ceph.cephfs.csi.ceph.com`},
		"selinux-operator.yaml": {page: "platforms/openshift.md", chart: operator, want: `
			ConfigMap/rook-ceph-operator-config .data.ROOK_HOSTPATH_REQUIRES_PRIVILEGED true
			SecurityContextConstraints/rook-ceph absent`},
		"selinux-drivers.yaml": {page: "platforms/openshift.md", chart: drivers, want: `
			OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults.controllerPlugin.privileged true
			OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults.nodePlugin.enableSeLinuxHostMount true`},
		"operator.yaml": {page: "guides/operator.md", chart: operator, want: `
			Deployment/rook-ceph-operator .spec.replicas 2
			Deployment/rook-ceph-operator ..resources.limits.memory 768Mi`},
		"discovery.yaml": {page: "guides/osd-provisioning.md", chart: operator, want: `
			ConfigMap/rook-ceph-operator-config .data.ROOK_ENABLE_DISCOVERY_DAEMON true`},
		"undelete.yaml": {page: "guides/undelete.md", chart: operator, want: `
			ClusterRoleBinding/castellan-undelete .roleRef.name castellan-undelete`},
		"small-nodes.yaml": {page: "concepts/planning.md", chart: cluster, want: `
			CephCluster/rook-ceph .spec.resources.osd.limits.memory 2560Mi
			CephBlockPool/ceph-blockpool .spec.replicated.size 3
			CephFilesystem/ceph-filesystem absent`},
		"zones-pvcs.yaml": {page: "guides/osds-on-pvcs.md", chart: cluster, want: `
			CephCluster/rook-ceph .spec.storage.storageClassDeviceSets[0].count 3
			CephBlockPool/builtin-mgr .spec.failureDomain zone
			StorageClass/ceph-block .mountOptions ["discard"]`},
		"single-node.yaml": {page: "getting-started/single-node.md", chart: cluster, want: `
			CephCluster/rook-ceph .spec.storage.useAllDevices false
			CephBlockPool/ceph-blockpool .spec.replicated.size 1
			StorageClass/ceph-block .parameters.pool ceph-blockpool`},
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
			page := readFile(t, "../../docs/"+c.page)
			path := "deploy/examples/values/" + name
			copied := strings.Contains(page, "```yaml\n"+values+"```\n") && strings.Contains(page, path)
			if !copied {
				t.Errorf("%s must name the file, and show exactly its content: run make generate", c.page)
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

// testOpenShiftAccounts checks that every ServiceAccount of the three charts may use one of their SecurityContextConstraints.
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

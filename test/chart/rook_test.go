package chart

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TestSwitchWithoutLookup renders the operator chart as Argo CD does: Helm cannot look up objects, and knows only the API versions.
func TestSwitchWithoutLookup(t *testing.T) {
	const rookCRDs = "--api-versions=ceph.rook.io/v1/CephCluster"

	// With Rook's CRDs, the chart asks for the values that `migrate values` prints.
	_, err := template(t, operator, "", rookCRDs)
	wantError(t, err, "kubectl castellan migrate values")

	// Older releases of Rook lack this kind, so the chart takes the CRDs for its own and renders.
	render(t, operator, "", rookCRDs+",csi.ceph.io/v1/ClientProfileReplication", "--show-only=templates/csi.yaml")

	// Invalid migration values are refused.
	_, err = template(t, operator, "{migration: {csiServiceAccounts: [default]}, csi: {installCsiOperator: false}}")
	wantError(t, err, "default is not a ServiceAccount of Rook's", "set csi.installCsiOperator")

	// With valid migration values, Rook's CSI ServiceAccounts and settings are kept.
	const values = `{csi: {cephFSKernelMountOptions: ms_mode=crc}, imagePullSecrets: [{name: pull}],
  migration: {checked: true, csiServiceAccounts: [ceph-csi-rbd-ctrlplugin-sa, rook-csi-nfs-plugin-sa]}}`
	expect(t, render(t, operator, values, rookCRDs, noCRDs, openShift), `
		ServiceAccount/rook-csi-nfs-plugin-sa .imagePullSecrets[0].name pull
		ClusterRoleBinding/rook-ceph-kept-csi-node .subjects[*].name rook-csi-nfs-plugin-sa
		ClusterRoleBinding/rook-ceph-kept-csi-keys .subjects[*].name ceph-csi-rbd-ctrlplugin-sa
		RoleBinding/rook-ceph-kept-csi-election .subjects[*].name ceph-csi-rbd-ctrlplugin-sa
		SecurityContextConstraints/rook-ceph-csi .users[0] system:serviceaccount:rook-ceph:ceph-csi-rbd-ctrlplugin-sa
		ConfigMap/rook-ceph-operator-config .data.CSI_CEPHFS_KERNEL_MOUNT_OPTIONS ms_mode=crc`)
}

// imageSetOfRook119 renders the switch for a release named "storage". Rook 1.19.5 annotates the ConfigMap of CSI images for a
// release named "rook-ceph" regardless. The chart must claim the ConfigMap, and keep the images that the values do not pin.
func (a api) imageSetOfRook119(t *testing.T) {
	a.installFormer(t, operator, formerOperator)
	a.create(t, `{apiVersion: v1, kind: ConfigMap, data: {plugin: live, resizer: live},
  metadata: {name: rook-csi-operator-image-set-configmap, namespace: `+a.namespace+`, annotations: {meta.helm.sh/release-name: rook-ceph}}}`)

	out, err := helm(t, "{migration: {checked: true, csiImages: {resizer: pinned}}}", "template", "storage", operator, "--values=-", "--dry-run=server",
		"--take-ownership", "--show-only=templates/csi.yaml", "--kubeconfig", a.kubeconfig, "--namespace", a.namespace)
	must(t, err)
	expect(t, objects(t, out), `
		ConfigMap/rook-csi-operator-image-set-configmap .data.plugin live
		ConfigMap/rook-csi-operator-image-set-configmap .data.resizer pinned`)
	if !strings.Contains(out, `meta.helm.sh/release-name: "storage"`) {
		t.Errorf("want the release storage to claim the image set:\n%s", out)
	}
}

// operatorFromOldRook upgrades an operator release of Rook 1.19 or older to our chart, without values for the migration.
func (a api) operatorFromOldRook(t *testing.T) {
	// The arguments are the kind, the name and the labels. Each workload uses the ServiceAccount of Rook's RBD plugin.
	const workload = `{apiVersion: apps/v1, kind: %s, metadata: {name: %s, namespace: old, labels: {%s}}, spec: {selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {serviceAccountName: rook-csi-rbd-plugin-sa, containers: [{name: c, image: c}]}}}}`
	const values = "{crds: {enabled: false, csi: false}, currentNamespaceOnly: true}"
	former := a.installFormer(t, operator, `apiVersion: v1
kind: ServiceAccount
metadata: {name: rook-csi-rbd-plugin-sa}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: objectstorage-provisioner}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: rook-ceph-operator-config}
data: {CSI_PLUGIN_TOLERATIONS: "- key: a\n  operator: Exists"}
`+formerOperator)
	former = append(former, a.create(t, `{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: old, namespace: old}, spec: {}}
---
{apiVersion: ceph.rook.io/v1, kind: CephCOSIDriver, metadata: {name: ceph-cosi-driver, namespace: old}, spec: {}}`)...)
	a.create(t, `{apiVersion: v1, kind: ConfigMap, metadata: {name: rook-csi-operator-image-set-configmap, namespace: old}, data: {plugin: mine}}`)
	accountUsers := a.create(t, fmt.Sprintf(workload, "Deployment", "mon", "app: rook-ceph-mon, rook-version: v1.18.1, ceph-version: 18.2.7-0"))

	// An OSD of old versions, a holder DaemonSet and a ceph-fuse volume each block the switch until they are gone.
	obstacles := a.create(t, fmt.Sprintf(workload, "Deployment", "osd", "app: rook-ceph-osd, rook-version: v1.13.1, ceph-version: 17.2.7-0")+"\n---\n"+
		fmt.Sprintf(workload, "DaemonSet", "csi-rbdplugin-holder-old", "")+`
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: fuse}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi},
  claimRef: {name: a}, csi: {driver: old.cephfs.csi.ceph.com, volumeHandle: h, volumeAttributes: {mounter: fuse}}}}`)
	a.refuses(t, operator, values, "Rook 1.13 is too old", "Ceph 17.2.7 is too old", "Rook 1.13 and 1.18", "csi-rbdplugin-holder-old", "PersistentVolumes fuse")
	for _, obj := range obstacles {
		must(t, a.Patch(t.Context(), obj, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
		must(t, a.Delete(t.Context(), obj))
	}

	// The first upgrade is the switch, which keeps Rook's CSI tolerations and the user's image. The second upgrade drops the
	// tolerations, which only Rook needs, and sets the chart's image.
	for _, want := range []struct{ tolerations, image string }{
		{tolerations: `- key: a\n  operator: Exists`, image: "mine"},
		{tolerations: "", image: "quay.io/cephcsi/cephcsi:v3.18.1"},
	} {
		a.install(t, operator, values)
		expect(t, a.list(t, "v1", "ConfigMap"), "ConfigMap/rook-csi-operator-image-set-configmap .data.plugin "+want.image)
		expect(t, append(a.survivors(t, former), a.list(t, "rbac.authorization.k8s.io/v1", "ClusterRoleBinding")...), `
			ClusterRoleBinding/old-kept-csi-keys .subjects[*].name rook-csi-rbd-plugin-sa
			ConfigMap/rook-ceph-operator-config .data.ROOK_DELETE_UNUSED_CRUSH_RULES false
			ConfigMap/rook-ceph-operator-config .data.CSI_PLUGIN_TOLERATIONS `+want.tolerations)
	}

	// Rook's ServiceAccount is kept only as long as a workload uses it.
	must(t, a.Delete(t.Context(), accountUsers[0]))
	a.install(t, operator, values)
	expect(t, a.list(t, "v1", "ServiceAccount"), "ServiceAccount/rook-csi-rbd-plugin-sa absent")
}

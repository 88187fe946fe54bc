package rook

import (
	_ "embed"
	"regexp"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

//go:embed testdata/plugin.yaml
var pluginManifest string

//go:embed testdata/driver.yaml
var driverManifest string

// CSI adds the drivers as the release runs them by default. Rook's operator and the mons must exist.
func (b *Builder) CSI() {
	b.object("rbac.authorization.k8s.io/v1 Role csi-leases", `rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [update]}]`)
	for _, account := range []string{"rook-csi-rbd-provisioner-sa", "rook-csi-cephfs-provisioner-sa", "ceph-csi-rbd-ctrlplugin-sa"} {
		b.object("rbac.authorization.k8s.io/v1 RoleBinding "+account,
			`roleRef: {kind: Role, name: csi-leases}, subjects: [{kind: ServiceAccount, namespace: $NS, name: %s}]`, account)
	}
	if b.Before(18) {
		var endpoints corev1.ConfigMap
		b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: "rook-ceph-mon-endpoints"}, &endpoints))
		b.PluginConfig(regexp.MustCompile(`[\d.]+:\d+`).FindAllString(endpoints.Data["data"], -1)...)
		b.Plugin("rbd")
		b.Plugin("cephfs")
		b.Settle()
		return
	}
	b.object("v1 ConfigMap ceph-csi-config", "")
	if !b.Before(20) {
		b.Driver("ceph-csi-")
		return
	}

	// Rook writes the Driver, with empty affinities, and a volume apart from its mount. enableMetadata still has an effect.
	b.Driver("ceph-csi-", "- --controllerserver=true", "- --controllerserver=true\n            - --setmetadata=true",
		"- {name: host-run-mount, hostPath", "- {name: nix, hostPath: {path: /nix}}\n        - {name: host-run-mount, hostPath",
		"- {name: host-run-mount, mountPath", "- {name: nix, mountPath: /nix}\n            - {name: host-run-mount, mountPath")
	driver := &csiv1.Driver{}
	b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: b.ns() + ".rbd.csi.ceph.com"}, driver))
	b.check(yaml.Unmarshal([]byte(`{controllerPlugin: {affinity: {nodeAffinity: {}}}, nodePlugin: {affinity: {nodeAffinity: {}},
  volumes: [{volume: {name: nix, hostPath: {path: /nix}}}, {mount: {name: nix, mountPath: /nix}}]}}`), &driver.Spec))
	b.check(b.Client.Update(b.ctx(), driver, client.FieldOwner(b.Manager)))

	if !b.Before(19) { // ceph-csi-operator ignores this default
		config := &csiv1.OperatorConfig{}
		b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: csiv1.OperatorConfigDefaultName}, config))
		config.Spec.DriverSpecDefaults.ControllerPlugin.HostNetwork = new(true)
		b.check(b.Client.Update(b.ctx(), config, client.FieldOwner(b.Manager)))
	}
}

// byOperator returns the builder of what the operator's Deployment owns.
func (b *Builder) byOperator() *Builder {
	operator := &appsv1.Deployment{}
	b.check(b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: "rook-ceph-operator"}, operator))
	return b.ownedBy(operator)
}

// PluginConfig creates the ConfigMaps of the CSI pods that Rook runs itself, which have no image set. Besides
// the cluster's record, a user has written "by-hand" for the same cluster, and "elsewhere" for another.
func (b *Builder) PluginConfig(mons ...string) {
	b.check(b.Client.Delete(b.ctx(), &corev1.ConfigMap{Namespace: b.ns(), Name: "rook-csi-operator-image-set-configmap"}))
	own := b.byOperator()
	own.object("v1 ConfigMap rook-ceph-csi-config", `data: {csi-cluster-config-json: %q}`, b.json([]map[string]any{
		{"clusterID": b.ns(), "monitors": mons, "namespace": b.ns(), "rbd": map[string]string{"netNamespaceFilePath": "", "radosNamespace": ""}},
		{"clusterID": "by-hand", "monitors": mons, "namespace": b.ns(), "rbd": map[string]string{"radosNamespace": "team"}},
		{"clusterID": "elsewhere", "monitors": []string{"192.0.2.1:6789"}},
	}))
	own.object("v1 ConfigMap rook-ceph-csi-mapping-config", `data: {csi-mapping-config-json: "[]"}`)
}

// Plugin adds a driver whose pods Rook runs itself. edits are pairs of old and new text for its manifest.
func (b *Builder) Plugin(driverType string, edits ...string) {
	if b.Before(15) {
		edits = append(edits, "v3.14.2", "v3.11.0", "v5.2.0", "v4.0.1", "v8.2.1", "v7.0.2",
			"--feature-gates=CSIVolumeGroupSnapshot", "--enable-volume-group-snapshots")
	}
	name := b.ns() + "." + driverType + ".csi.ceph.com"
	flag := map[string]string{"rbd": "--stagingpath=/var/lib/kubelet/plugins/kubernetes.io/csi/", "cephfs": "--forcecephkernelclient=true", "nfs": "--v=0"}[driverType]
	manifest := strings.NewReplacer("$NS", b.ns(), "$TYPE", driverType, "$DRIVER", name, "$FLAG", flag).Replace(pluginManifest)
	for document := range strings.SplitSeq(strings.NewReplacer(edits...).Replace(manifest), "\n---\n") {
		u := &unstructured.Unstructured{}
		b.check(yaml.Unmarshal([]byte(document), u))
		if u.GetKind() == "CSIDriver" {
			b.create(u.GetName(), u)
		} else {
			b.byOperator().create(u.GetName(), u)
		}
	}
	b.object("v1 ServiceAccount rook-csi-"+driverType+"-plugin-sa", "")
	b.object("v1 ServiceAccount rook-csi-"+driverType+"-provisioner-sa", "")
	for _, prefix := range []string{"", "external-attacher-leader-", "external-resizer-", "external-snapshotter-leader-"} {
		b.object("coordination.k8s.io/v1 Lease "+prefix+strings.ReplaceAll(name, ".", "-"), `spec: {holderIdentity: old, leaseDurationSeconds: 137}`)
	}
}

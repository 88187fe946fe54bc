package testlab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/network"
)

// DefineKind installs a namespaced CRD that accepts any content.
func (l *Lab) DefineKind(t testing.TB, apiVersion, kind, plural string) {
	t.Helper()
	group, version, _ := strings.Cut(apiVersion, "/")
	l.Apply(t, fmt.Sprintf(`apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[1]s.%[2]s}
spec:
  group: %[2]s
  scope: Namespaced
  names: {plural: %[1]s, kind: %[3]s}
  versions:
    - {name: %[4]s, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
`, plural, group, kind, version))
	l.MustKubectl(t, "wait", "--for=condition=Established", "crd/"+plural+"."+group)
}

// InstallMultus puts Multus in front of every node's network plugin, until the node restarts. It
// builds Multus and the macvlan plugin on first use.
func (l *Lab) InstallMultus(t testing.TB) {
	t.Helper()
	paths, err := build.Ensure(t.Context(), build.PartsMultus()...)
	if err != nil {
		t.Fatal(err)
	}
	l.DefineKind(t, "k8s.cni.cncf.io/v1", "NetworkAttachmentDefinition", "network-attachment-definitions")
	const dir = "/var/lib/kubelet/multus" // visible both here and on the node
	for _, n := range l.Status(t).Nodes {
		if !l.copyToNode(t, n.Name, paths.Multus, dir) {
			continue // a reused lab
		}
		l.MustExec(t, n.Name, "sh", "-ec", `cp /opt/cni/bin/* $0; mount --bind $0 /opt/cni/bin; mkdir -p /etc/cni/multus/net.d
printf '{"cniVersion": "1.0.0", "name": "multus", "type": "multus", "kubeconfig": "%s", "delegates": [%s]}' $0.kubeconfig "$(cat /etc/cni/net.d/10-lab.conflist)" >/etc/cni/net.d/00-multus.conf`, dir)
	}
}

// AddMacvlan defines a macvlan network with the subnet <prefix>.0.0/16. Pods of node i get addresses
// in <prefix>.i.0/24, from a configuration file on the node, because the lab has no cluster-wide IPAM.
func (l *Lab) AddMacvlan(t testing.TB, namespace, name, parent, prefix string) {
	t.Helper()
	for i, n := range l.Status(t).Nodes {
		config := fmt.Sprintf(`{"cniVersion": "1.0.0", "name": %q, "type": "macvlan", "master": %q, "mode": "bridge",
"ipam": {"type": "host-local", "subnet": "%[3]s.0.0/16", "rangeStart": "%[3]s.%[4]d.1", "rangeEnd": "%[3]s.%[4]d.254"}}`, name, parent, prefix, i+1)
		l.MustExec(t, n.Name, "sh", "-c", `echo "$1" >/etc/cni/multus/net.d/$0.conf`, name, config)
	}
	l.Apply(t, fmt.Sprintf("apiVersion: k8s.cni.cncf.io/v1\nkind: NetworkAttachmentDefinition\nmetadata: {namespace: %s, name: %s}", namespace, name))
}

// copyToNode copies the directory from to dir on a node, and writes an admin kubeconfig to dir.kubeconfig. It
// returns false if the node has the files already.
func (l *Lab) copyToNode(t testing.TB, node, from, dir string) bool {
	t.Helper()
	admin, err := os.ReadFile(l.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	outside := filepath.Join(l.Dir, "nodes", node, dir)
	if err = os.CopyFS(outside, os.DirFS(from)); os.IsExist(err) {
		return false
	}
	if err == nil {
		err = os.WriteFile(outside+".kubeconfig", []byte(strings.ReplaceAll(string(admin), "127.0.0.1", network.ControlIP)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return true
}

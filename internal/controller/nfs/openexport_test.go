package nfs

import (
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// spec.exports is our own field, so no manifest of Rook depends on its defaults. Refusing either spec passes too.
func TestExportIsNotOpenToEveryPodByDefault(t *testing.T) {
	const export = "exports: [{pseudoPath: /files, filesystemName: myfs, path: /volumes/csi}]"
	for name, spec := range map[string]string{
		"without clients": export,
		"with Kerberos":   export + ", security: {kerberos: {domainName: example.com}}",
	} {
		var server cephv1.CephNFS
		if err := yaml.UnmarshalStrict([]byte("{metadata: {name: shop}, spec: {"+spec+"}}"), &server); err != nil {
			t.Fatal(err)
		}
		exports, _ := Exports(&server, nil)
		for _, e := range exports {
			if e.Access != "none" && slices.Contains(e.SecType, "sys") {
				t.Errorf("%s: every address gets access %s, with squash %s and sectype %v", name, e.Access, e.Squash, e.SecType)
			}
		}
	}
}

func setClients(n *nfs, i int, clients ...cephv1.NFSExportClients) kittest.Act {
	return childtest.Edit(n, func(n *nfs) { n.Spec.Exports[i].Clients = clients })
}

func TestExportWithoutClientsIsRefusedAlone(t *testing.T) {
	n := myNFS(exporting("/a", "/b"), func(n *nfs) { n.Spec.Exports[0].Clients = nil })
	refused := childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "spec.exports[0].clients", everyone)
	office := cephv1.NFSExportClients{Addresses: []string{"192.0.2.0/24"}}
	play(t,
		childtest.Create(n),
		refused,
		cephHas("members=[my.a]", "exports=[/b:50001:RW[]]"),

		setClients(n, 0, office),
		ready(n),

		// Removing the field does not open the export.
		setClients(n, 0),
		refused,
		cephHas("/a:50000:none[{[192.0.2.0/24] RW none}]"),

		setClients(n, 0, office, cephv1.NFSExportClients{Addresses: []string{everyone, "::/0"}, Access: "RO"}),
		ready(n),
		cephHas("/a:50000:RO[{[192.0.2.0/24] RW none}]"),
	)
}

// An export for everyone is stored like one that an earlier release has created without clients.
func TestOpenExportKeepsServing(t *testing.T) {
	n := myNFS(exporting("/a"))
	play(t,
		childtest.Create(n),
		setClients(n, 0),
		childtest.Edit(n, kerberos(cephv1.KerberosSpec{DomainName: "example.com"})),
		ready(n),
		childtest.Sent("nfs export apply", 1),

		childtest.Edit(n, func(n *nfs) { n.Spec.Exports[0].Access = "RO" }),
		ready(n),
		cephHas("/a:50000:RO[]"),
	)
}

func TestRemovingClientsDoesNotWidenAnExportForEveryone(t *testing.T) {
	for _, limited := range []cephv1.NFSExportClients{{Access: "RO"}, {Squash: "all"}} {
		limited.Addresses = []string{everyone}
		n := myNFS(exporting("/a"), func(n *nfs) { n.Spec.Exports[0].Clients = []cephv1.NFSExportClients{limited} })
		play(t,
			childtest.Create(n),
			ready(n),
			setClients(n, 0),
			childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "spec.exports[0].clients"),
			childtest.Sent("nfs export apply", 1),
		)
	}
}

func TestKerberosExportIsNotOpenedWithoutClients(t *testing.T) {
	n := myNFS(exporting("/a"), kerberos(cephv1.KerberosSpec{DomainName: "example.com"}), func(n *nfs) { n.Spec.Exports[0].Clients = nil })
	play(t,
		childtest.Create(n),
		ready(n),

		childtest.Edit(n, func(n *nfs) { n.Spec.Security = nil }),
		childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "spec.exports[0].clients"),
		childtest.Sent("nfs export apply", 1),
	)
}

package commands

import (
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// Text that a node reports may contain escape sequences and line breaks. The plugin's output must replace the former, and must not
// let the latter forge a line.
func TestNodesCannotControlTheTerminal(t *testing.T) {
	var out strings.Builder
	cmd := Root(testVersion, Connect)
	c := &connection{connect: Connect, rules: &clientcmd.ClientConfigLoadingRules{}}
	cmd.SetOut(&out)
	c.overrides.ClusterInfo.Server = "http://127.0.0.1:1" // never contacted
	p, _, err := c.open(cmd)
	if err != nil {
		t.Fatal(err)
	}

	// hostile has a harmless letter, a sequence that sets the clipboard, two control sequence introducers and a right-to-left override.
	const hostile = "é\x1b]52;c;aWQ=\a\u009b\x9b\u202e"
	view := status.View{Cluster: &cephv1.CephCluster{}, Problems: []string{hostile}, AllDevices: true,
		Nodes: []status.NodeDevices{{Node: hostile + "\r\nforged", Devices: make([]wire.Device, 1)}}}
	view.Diagnosis.Chain = &why.Finding{Subject: "CephCluster"}
	if err := view.Render(p.Out); err != nil {
		t.Fatal(err)
	}

	const replaced = "é\ufffd]52;c;aWQ=\ufffd\ufffd\ufffd\ufffd"
	if got := out.String(); strings.Count(got, replaced) != 2 || strings.Contains(got, "\nforged") {
		t.Errorf("the output is %q, want %q twice and no line that begins with forged", got, replaced)
	}
}

package main

import (
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

func TestNodesCannotControlTheTerminal(t *testing.T) {
	var out strings.Builder
	cmd, c := root(), &connection{rules: &clientcmd.ClientConfigLoadingRules{}}
	cmd.SetOut(&out)
	c.overrides.ClusterInfo.Server = "http://127.0.0.1:1" // never contacted
	p, _, err := c.open(cmd)
	if err != nil {
		t.Fatal(err)
	}
	const hostile = "é\x1b]52;c;aWQ=\a\u009b\x9b\u202e"
	view := status.View{Cluster: &cephv1.CephCluster{}, Problems: []string{hostile}, AllDevices: true,
		Nodes: []status.NodeDevices{{Node: hostile + "\r\nforged", Devices: make([]wire.Device, 1)}}}
	view.Diagnosis.Chain = &why.Finding{Subject: "CephCluster"}
	if err := view.Render(p.Out); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); strings.Count(got, "é\ufffd]52;c;aWQ=\ufffd\ufffd\ufffd\ufffd") != 2 || strings.Contains(got, "\nforged") {
		t.Errorf("output: %q", got)
	}
}

package commands

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
)

func TestCommandLinesOfRooksPlugin(t *testing.T) {
	table, err := os.ReadFile("testdata/rook-ceph.txt")
	if err != nil {
		t.Fatal(err)
	}

	for row := range strings.Lines(string(table)) {
		line, want, isCase := strings.Cut(strings.TrimSpace(row), " => ")
		if !isCase {
			continue
		}

		got := runAsRookCeph(t, line)
		kind, text, isPart := strings.Cut(want, ": ")
		hasPart := isPart && strings.HasPrefix(got, kind+": ") && strings.Contains(got, text)
		if got != want && !hasPart {
			t.Errorf("kubectl rook-ceph %s\n got: %s\nwant: %s", line, got, want)
		}
	}
}

// runAsRookCeph runs a command line until it needs the cluster, and describes it as testdata/rook-ceph.txt does.
func runAsRookCeph(t *testing.T, line string) string {
	needsCluster := errors.New("the command needs the cluster")
	root := RookRoot(testVersion, func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) { return nil, "", needsCluster })
	var out strings.Builder
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(line))

	cmd, err := root.ExecuteContextC(t.Context())
	if err == nil {
		return "prints: " + out.String()
	}
	if !errors.Is(err, needsCluster) {
		return "refused: " + err.Error()
	}

	path := strings.TrimPrefix(cmd.CommandPath(), "kubectl castellan ")
	args := cmd.Flags().Args()
	if cmd.DisableFlagParsing {
		args = strings.Fields(line)[1:]
	}
	var flags []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Value.String() != flag.DefValue && flag.Name != "json" { // --json shares its value with -o
			flags = append(flags, flag.Name+"="+flag.Value.String())
		}
	})
	slices.Sort(flags)
	return strings.TrimSpace(fmt.Sprintf("%s %v %s", path, args, strings.Join(flags, " ")))
}

// The kubeconfig selects another cluster's namespace. A script for Rook's plugin must not act on that cluster.
func TestRookCephDefaultsToItsOwnNamespace(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(cephv1.AddToScheme(scheme), clientgoscheme.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	connect := func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) {
		other := &cephv1.CephCluster{Namespace: "other", Name: "c"}
		return &plugin.Plugin{Client: fake.NewClientBuilder().WithScheme(scheme).WithObjects(other).Build()}, other.Namespace, nil
	}

	// The kinds are spelled as in the documentation of Rook's plugin.
	for line, want := range map[string]string{
		"rook purge-osd 0 --force":          "there is no CephCluster in namespace rook-ceph",
		"rook status CephClusters":          "nothing found in namespace rook-ceph",
		"-n other rook status CephClusters": "<nil>",
	} {
		root := RookRoot(testVersion, connect)
		root.SetOut(&strings.Builder{})
		root.SetArgs(strings.Fields(line))
		if got := fmt.Sprint(root.ExecuteContext(t.Context())); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

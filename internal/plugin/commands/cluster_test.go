package commands

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// runIn runs a command line in a world, and returns its output and its error as text.
func runIn(w *plugintest.World, line string) string {
	var out strings.Builder
	cmd := Root(testVersion, func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) {
		return new(*w.Plugin), w.Namespace, nil
	})
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(strings.Fields(line))
	err := cmd.ExecuteContext(w.UntilWaiting())
	return fmt.Sprintln(out.String(), err)
}

func TestCommandsForDaemonsNeedAManagedCluster(t *testing.T) {
	w := plugintest.NewWorld(t)
	w.Cluster.Spec.External.Enable = true
	if err := w.Update(t.Context(), w.Cluster); err != nil {
		t.Fatal(err)
	}

	for _, line := range []string{
		"osd replace 5", "osd replace cancel 5", "osd replace abandon 5", "osd remove 5", "osd remove cancel 5", "rook purge-osd 5",
		"node remove n", "node remove cancel n", "node fence n", "node unfence n", "node maintenance start n", "node maintenance stop n",
		"mons move a", "mons move cancel a", "mons restore-quorum a", "mons rebuild", "mons cancel", "mons recover-keys",
		"maintenance start osd.5", "maintenance stop osd.5", "cluster stop --timeout=1s", "cluster start", "destroy-cluster", "restore",
	} {
		t.Run(line, func(t *testing.T) {
			plugintest.Contains(t, runIn(w, line), "is external")
			plugintest.Contains(t, runIn(w, line+" -n default"), "no CephCluster in namespace default")
		})
	}
}

func TestRemoveCancelWithdrawsTheRequest(t *testing.T) {
	w := plugintest.NewWorld(t)
	w.Annotate(names.RemoveAnnotation, "yes-really-remove-osd-5")

	plugintest.Contains(t, runIn(w, "osd remove cancel 5"), "cancellation requested")
	if request, found := w.Annotations()[names.RemoveAnnotation]; found {
		t.Errorf("osd.5 has the request %q, want none", request)
	}
}

func TestConsumerContextsReachTheCommand(t *testing.T) {
	w := plugintest.NewWorld(t)
	var opened []*plugin.Plugin
	cmd := Root(testVersion, func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) {
		opened = append(opened, new(*w.Plugin))
		return opened[len(opened)-1], w.Namespace, nil
	})
	cmd.SetOut(&w.Out)
	cmd.SetArgs(strings.Fields("volume purge --all --consumer-context east,west"))

	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(opened) != 3 || !slices.Equal(opened[0].OtherClusters, opened[1:]) {
		t.Errorf("the command has opened %v and searches %v, want it to search both other clusters", opened, opened[0].OtherClusters)
	}
}

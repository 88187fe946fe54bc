//go:build lab

package e2e

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// recipe is a task of docs/how-do-i.md. See docs/development/e2e.md.
type recipe struct {
	// link is the task's link on that page. It must be the first field of a row, where TestTasksLeadToRecipes finds it.
	link string
	run  func(*reader)
	// alone is set if the recipe changes what others use. Such recipes run last, one at a time.
	alone bool
}

const (
	// recipesAtOnce is about as many as two cores serve without timeouts.
	recipesAtOnce = 6
	recipesLimit  = 45 * time.Minute
)

// TestRecipes follows the recipes of the page "How do I ...?" on one cluster from the three charts, with the real ceph-csi.
// A subtest has the name of its recipe's anchor.
func TestRecipes(t *testing.T) {
	requireImages(t, build.EnvCSIImage)
	begun := time.Now()
	c := startWith(t, "recipes", testlab.Options{Nodes: 3, Disks: 1, MutatingPolicies: true})
	if os.Getenv(envAttach) == "" {
		c.installForRecipes(t)
		measured(t, "recipes/install", time.Since(begun))
	}

	all := slices.Concat(blockRecipes(), clusterRecipes(), fileRecipes(), objectRecipes())
	follow := func(r recipe) {
		_, anchor, _ := strings.Cut(r.link, "#")
		t.Run(anchor, func(t *testing.T) { c.followRecipe(t, r) })
	}

	var running sync.WaitGroup
	turns := make(chan struct{}, recipesAtOnce)
	for _, r := range all {
		if r.alone {
			continue
		}
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			follow(r)
		})
	}
	running.Wait()

	for _, r := range all {
		if r.alone {
			follow(r)
		}
	}

	if took := time.Since(begun); took > recipesLimit {
		t.Errorf("the recipes took %s, want at most %s", took, recipesLimit)
	}
}

// installForRecipes installs the charts. In a lab that is kept, it upgrades them and restarts the operator with the new image.
func (c *cluster) installForRecipes(t *testing.T) {
	noError(t, c.ceph.InstallChart(stepContext(t), ceph.OperatorChart))
	if c.preexisting {
		_, _, err := load.Image(t.Context(), ceph.OperatorImage, build.BaseCluster, ceph.OperatorConfig(), binaries(t), build.Options{NoInstall: true})
		noError(t, err)
		c.restartOperator(t, true)
	}
	noError(t, c.ceph.InstallSnapshotController(stepContext(t)))
	c.installWithValues(t)

	// Ceph starts meanwhile.
	nodes := &moveLab{cluster: c, addresses: map[string]string{}}
	nodes.joinKernelNodes(t, kernelnode.Names()...)
	c.lab.MustKubectl(t, slices.Concat([]string{"label", "nodes"}, kernelnode.Names(), []string{kernelnode.Taint + "=true"})...)
	c.lab.MustKubectl(t, "apply", "-f", "testdata/recipes/kernel-nodes.yaml")

	nodes.kubectl(t, "wait", "--for=condition=Ready", "--timeout=10m", "cephblockpool/ceph-blockpool", "cephfilesystem/ceph-filesystem",
		"cephfilesystemsubvolumegroup/ceph-filesystem-csi", "cephobjectstore/ceph-objectstore")
	nodes.awaitDrivers(t, rbdDriver, cephfsDriver)
	nodes.driverVersion(t)
}

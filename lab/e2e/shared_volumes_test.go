//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestSharedVolumes writes to one CephFS volume from three nodes at once.
// The volume has the lifecycle of TestBlockVolumes. Writes go on during an operator restart, an MDS kill, a node drain and an update to a
// retagged image.
func TestSharedVolumes(t *testing.T) {
	c := start(t, "e2eshared", 3)
	c.up(t)
	c.fileStorage(t)
	nodes := []string{"node1", "node2", "node3"}
	t.Run("lifecycle", func(t *testing.T) {
		pvc := c.createPVC(t, "pvc-cephfs.yaml")
		var writers []*writer
		for _, node := range nodes {
			writers = append(writers, c.startWriter(t, pvc, node))
		}
		c.checkCopies(t, pvc, "cephfs", writers)
		c.expandPVC(t, pvc)
		c.checkExpanded(t, pvc, "cephfs")
		var reports []writerReport
		for _, w := range writers {
			reports = append(reports, w.stop(t))
		}
		for _, node := range nodes {
			c.verify(t, pvc, node, reports...)
		}
		c.deleteVolumes(t, pvc.Namespace, "ceph", "fs", "subvolume", "ls", "myfs", "csi")
	})
	t.Run("disruptions", func(t *testing.T) {
		c.survive(t, c.createPVC(t, "pvc-cephfs.yaml"), nodes,
			disruption{"operator restart", c.restartAndReconcile},
			disruption{"MDS kill", c.replacingMDS(func(t *testing.T, selector string) { c.signal(t, selector, "ceph-mds", syscall.SIGKILL) })},
			disruption{"node drain", c.replacingMDS(func(t *testing.T, selector string) { c.drainAroundWriters(t, c.nodeOf(t, selector)) })},
			disruption{"image update", c.replacingMDS(func(t *testing.T, _ string) { c.retagCephImage(t) })})
	})
}

func (c *cluster) replacingMDS(disrupt func(t *testing.T, selector string)) func(*testing.T) {
	return func(t *testing.T) { c.replaceMDS(t, func(selector string) { disrupt(t, selector) }) }
}

// replaceMDS calls disrupt with the label selector of the active MDS and waits until another process has taken over.
func (c *cluster) replaceMDS(t testing.TB, disrupt func(selector string)) {
	type daemon struct {
		Name, State string
		GID         int64
	}
	waitForActive := func(not daemon) (active daemon) {
		testlab.Until(t, stepTimeout, "myfs has an active and a standby-replay MDS", func(ctx context.Context) error {
			var fs struct {
				MDSMap struct{ Info map[string]daemon }
			}
			if err := c.cephJSON(ctx, &fs, "fs", "get", "myfs"); err != nil {
				return err
			}
			byState := map[string]daemon{}
			for _, d := range fs.MDSMap.Info {
				byState[d.State] = d
			}
			if active = byState["up:active"]; active.GID == 0 || active == not || byState["up:standby-replay"].GID == 0 {
				return fmt.Errorf("it has %v", fs.MDSMap.Info)
			}
			return nil
		})
		return active
	}
	old := waitForActive(daemon{})
	disrupt("app=rook-ceph-mds,mds=" + old.Name)
	waitForActive(old)
}

// drainAroundWriters evicts all pods of a node except the writers and the toolbox, honoring
// disruption budgets, and then uncordons it.
func (c *cluster) drainAroundWriters(t testing.TB, node string) {
	func() {
		defer c.lab.MustKubectl(t, "uncordon", node)
		c.lab.MustKubectl(t, "drain", node, "--pod-selector=app notin (volume-test,rook-ceph-tools)",
			"--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+stepTimeout.String())
	}()
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
}

// retagCephImage updates the cluster to the same Ceph build under a new tag.
func (c *cluster) retagCephImage(t *testing.T) {
	name := "localhost/ceph:retagged"
	if c.lab.MustKubectl(t, "get", "cephclusters", "-A", "-o", "jsonpath={.items[0].spec.cephVersion.image}") == name {
		name = build.ImageCeph // a reused lab
	} else {
		_, _, err := load.Image(t.Context(), name, build.BaseCluster, image.Config{}, nil, build.Options{NoInstall: true})
		noError(t, err)
	}
	c.patch(t, `{"spec":{"cephVersion":{"image":"`+name+`"}}}`)
	testlab.Until(t, 3*stepTimeout, "every MDS runs "+name, func(ctx context.Context) error {
		deployments, err := c.deployments(ctx)
		for _, d := range deployments {
			updated := d.Spec.Template.Spec.Containers[0].Image == name && d.Status.ObservedGeneration == d.Generation &&
				d.Status.UpdatedReplicas == 1 && d.Status.ReadyReplicas == 1
			if strings.HasPrefix(d.Name, "rook-ceph-mds-myfs-") && !updated {
				return fmt.Errorf("%s is not updated", d.Name)
			}
		}
		return errors.Join(err, c.ready(ctx))
	})
}

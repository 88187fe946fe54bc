//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guest/guesttest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// takeover is a cluster whose RBD driver runs as under Rook 1.17.
type takeover struct{ *cluster }

const takenDriver = ceph.Namespace + ".rbd.csi.ceph.com"

// TestCSITakeover starts the operator beside Rook's CSI workloads, while a pod writes to a volume that they have
// mounted with krbd. It then goes back to those workloads.
// The workloads are those of Rook 1.17, with the stand-in. It measures the pause of provisioning and attaching. It needs an empty lab.
func TestCSITakeover(t *testing.T) {
	c := takeover{start(t, "takeover", 3)}
	c.up(t)
	noError(t, c.ceph.ApplyExamples(stepContext(t), "pool.yaml", "storageclass-rbd.yaml"))
	g, err := kernelnode.Join(t.Context(), c.lab.Name, kernelnode.Name)
	noError(t, err)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))
	c.stopOperator(t)
	c.prepareRooksPlugin(t)
	c.runRooksPlugin(t)
	pvc := c.createPVC(t, "pvc-rbd.yaml")
	w := c.startWriter(t, pvc, kernelnode.Name)
	guesttest.Must(t, g, "grep", "^/dev/rbd0 ", "/proc/mounts")
	daemons := c.daemonContainers(t)
	t.Logf("before the switch: %+v", w.progress(t))

	c.kubectl(t, "scale", "deployment/rook-ceph-operator", "--replicas=1")
	c.measurePause(t)
	noError(t, c.ceph.WaitReady(stepContext(t), "drivers.csi.ceph.io", takenDriver))
	report := w.stop(t)
	measured(t, "csi-takeover/longest-write", report.LongestPause)
	if report.LongestPause > 10*time.Second {
		t.Errorf("a write took %v, want the mounted volume not to pause", report.LongestPause)
	}
	c.verify(t, pvc, "node2", report) // the new plugin has to unmount what the old one mounted
	if now := c.daemonContainers(t); now != daemons {
		t.Errorf("the mons and OSDs run in the containers %s, want the same as before: %s", now, daemons)
	}

	t.Run("rollback", func(t *testing.T) {
		c.awaitNone(t, "volumeattachments", ".") // the other nodes' mounts would end with their plugin
		c.stopOperator(t)
		c.toolboxScript(t, "ceph osd pool get replicapool nodelete", "nodelete: true")
		c.terminal(t).run(t, "prepare-rollback "+ceph.Namespace)
		c.toolboxScript(t, "ceph osd pool get replicapool nodelete; ceph config-key dump castellan/protected-pools/", "nodelete: false", "{}")
		if left := c.kubectl(t, "get", "pods,daemonsets,networkpolicies", "-o", "name"); strings.Contains(left, takenDriver) {
			t.Fatalf("want nothing left of the Driver:\n%s", left)
		}
		c.runRooksPlugin(t)
		c.verify(t, pvc, "node3", report)
		c.awaitNone(t, "volumeattachments", ".")
	})
}

func (c takeover) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return c.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
}

func (c takeover) daemonContainers(t *testing.T) string {
	return c.kubectl(t, "get", "pods", "-l", "app in (rook-ceph-mon,rook-ceph-osd)", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
}

// prepareRooksPlugin creates Rook's ConfigMaps in place of the Drivers', and its accounts as the operator's chart keeps them.
func (c takeover) prepareRooksPlugin(t *testing.T) {
	mons := c.kubectl(t, "get", "cephconnection", ceph.Namespace, "-o", "jsonpath={.spec.monitors}")
	records := fmt.Sprintf(`[{"clusterID":%q,"monitors":%s,"namespace":%[1]q}]`, ceph.Namespace, mons)
	c.kubectl(t, "create", "configmap", "rook-ceph-csi-config", "--from-literal=csi-cluster-config-json="+records)
	c.kubectl(t, "create", "configmap", "rook-ceph-csi-mapping-config", "--from-literal=csi-mapping-config-json=[]")
	c.kubectl(t, "delete", "configmap", "ceph-csi-config")
	chart, err := c.ceph.RenderChart(t.Context(), ceph.OperatorChart, "migration: {csiServiceAccounts: [rook-csi-rbd-plugin-sa, rook-csi-rbd-provisioner-sa]}")
	noError(t, err)
	accounts := slices.DeleteFunc(strings.Split(string(chart), "\n---\n"), func(document string) bool {
		return !strings.Contains(document, "templates/rook-csi.yaml")
	})
	c.lab.Apply(t, strings.Join(accounts, "\n---\n"))
}

func (c takeover) runRooksPlugin(t *testing.T) {
	fixture, err := os.ReadFile(filepath.Join(repository, "test", "lib", "rook", "testdata", "plugin.yaml"))
	noError(t, err)
	manifest := strings.NewReplacer("$NS", ceph.Namespace, "$TYPE", "rbd", "$DRIVER", takenDriver,
		"$FLAG", "--stagingpath=/var/lib/kubelet/plugins/kubernetes.io/csi/",
		"quay.io/cephcsi/cephcsi:v3.14.2", ceph.DriverImage, "key: dedicated", "key: "+kernelnode.Taint).Replace(string(fixture))
	manifest = regexp.MustCompile(`registry\.k8s\.io/sig-storage/(.*):.*`).ReplaceAllString(manifest, "localhost/${1}:lab")
	manifest = regexp.MustCompile(`.*--feature-gates.*\n`).ReplaceAllString(manifest, "") // the lab's sidecars are newer

	// After a rollback, the CSIDriver has Castellan's podInfoOnMount. A controller overwrites the fields of its objects,
	// whoever has set them last.
	applied, err := c.lab.Kubectl(t.Context(), strings.NewReader(manifest), "apply", "--server-side", "--force-conflicts", "-f", "-")
	noError(t, err)
	noError(t, unless(applied.Code == 0, "applying Rook's plugin: %s", applied.Stderr))

	c.kubectl(t, "rollout", "status", "deployment/csi-rbdplugin-provisioner", "--timeout=90s")
	c.kubectl(t, "rollout", "status", "daemonset/csi-rbdplugin", "--timeout=90s")
}

// measurePause measures from when Rook's provisioner was last seen until a new volume is provisioned, attached and mounted.
func (c takeover) measurePause(t *testing.T) {
	begun := time.Now()
	testlab.Until(t, 90*time.Second, "Rook's provisioner is deleted", func(ctx context.Context) error {
		all, err := c.deployments(ctx)
		if _, exists := all["csi-rbdplugin-provisioner"]; exists {
			begun = time.Now()
			return errors.New("it exists")
		}
		return err
	})
	c.awaitNoPods(t, "app=csi-rbdplugin-provisioner")
	stopping := time.Since(begun)
	measured(t, "csi-takeover/until-old-pod-gone", stopping)
	if stopping >= 30*time.Second {
		t.Errorf("the old pod stayed for %v, want it gone before its own grace period ends, although the log collectors ignore SIGTERM", stopping)
	}

	pvc := c.createPVC(t, "pvc-rbd.yaml")
	measured(t, "csi-takeover/until-provisioned", time.Since(begun))
	pod := pvc.Pod("first", "node1", "touch", "first")
	noError(t, c.ceph.CreatePod(stepContext(t), pod))
	testlab.Until(t, time.Minute, "the new volume is attached", func(ctx context.Context) error {
		all, err := c.lab.Kube().StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		attached := func(a storagev1.VolumeAttachment) bool { return a.Spec.NodeName == "node1" && a.Status.Attached }
		return unless(slices.ContainsFunc(all.Items, attached), "it is not")
	})
	measured(t, "csi-takeover/until-attached", time.Since(begun))
	_, err := c.ceph.WaitPod(stepContext(t), pod, corev1.PodSucceeded)
	noError(t, err)
	measured(t, "csi-takeover/until-mounted", time.Since(begun))
}

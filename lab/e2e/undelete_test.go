//go:build lab

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// volumeGuide follows a page of docs/guides.
type volumeGuide struct {
	diagnosis
	page string
}

// try runs the page's first command that ends with a text, with old, new string pairs replaced. It fails unless the command
// exits with code and its output matches the pattern. Only the plugin's commands may fail.
func (g volumeGuide) try(ctx context.Context, t *testing.T, text string, code int, pattern string, replace ...string) (string, error) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(repository, "docs", "guides", g.page))
	noError(t, err)

	// A command may continue on the next line.
	joined := strings.ReplaceAll(string(page), "\\\n", "")
	for line := range strings.Lines(joined) {
		command, ok := strings.CutPrefix(strings.TrimSpace(line), "kubectl ")
		if ok && strings.HasSuffix(strings.TrimSuffix(command, " --field-manager=castellan-plugin"), text) {
			command = strings.NewReplacer(append(replace, "'", "", "deploy/", repository+"/deploy/")...).Replace(command)
			if args, ok := strings.CutPrefix(command, "castellan "); ok {
				return g.diagnosis.try(ctx, "", args, code, pattern)
			}
			return g.lab.MustKubectl(t, strings.Fields(command)...), nil
		}
	}
	t.Fatalf("%s has no command that ends with %q", g.page, text)
	return "", nil
}

func (g volumeGuide) run(t *testing.T, text string, code int, pattern string, replace ...string) {
	t.Helper()
	out, err := g.try(stepContext(t), t, text, code, pattern, replace...)
	if t.Logf("%s\n%s", text, out); err != nil {
		t.Error(err)
	}
}

const (
	retentionLabel = "castellan.ceph.io/retention"
	// volumeTimeout covers the half minute in which the operator notices a permission.
	volumeTimeout = 90 * time.Second
)

func (g volumeGuide) awaitVolume(t *testing.T, name, what string, ok func(*corev1.PersistentVolume) bool) (pv *corev1.PersistentVolume) {
	t.Helper()
	testlab.Until(t, volumeTimeout, name+" "+what, func(ctx context.Context) (err error) {
		pv, err = g.lab.Kube().CoreV1().PersistentVolumes().Get(ctx, name, metav1.GetOptions{})
		return cmp.Or(err, unless(ok(pv), "it is %s with %s, %v and %v", pv.Status.Phase, pv.Spec.PersistentVolumeReclaimPolicy, pv.Labels, pv.Annotations))
	})
	return pv
}

// protected waits until a PVC's volume has a retention time, and its own reclaim policy.
func (g volumeGuide) protected(t *testing.T, pvc ceph.PVC, retention string) *corev1.PersistentVolume {
	t.Helper()
	pv, err := g.ceph.WaitBound(stepContext(t), pvc)
	noError(t, err)
	return g.awaitVolume(t, pv.Name, "is protected", func(pv *corev1.PersistentVolume) bool {
		return pv.Labels[retentionLabel] == retention && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
	})
}

// deletePVC returns once the volume has an expiry time.
func (g volumeGuide) deletePVC(t *testing.T, pvc ceph.PVC, volume string) {
	t.Helper()
	g.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pods", "--all")
	g.lab.MustKubectl(t, "-n", pvc.Namespace, "delete", "pvc", pvc.Name, "--timeout=1m")
	g.awaitVolume(t, volume, "has an expiry time", expires)
}

// purgeExample is the guide's command that purges a volume, and storedExample the volume's name in it.
const (
	storedExample = "replicapool/csi-vol-5f0c6a1e-7d0b-4c55-9a53-0b6f1f1d2c3e"
	purgeExample  = "volume purge " + storedExample + " --confirm yes-really-delete"
)

// storedAs returns the name that a purge takes, for a volume in the default RADOS namespace or subvolume group.
func storedAs(pv *corev1.PersistentVolume) string {
	attributes := pv.Spec.CSI.VolumeAttributes
	if image := attributes["imageName"]; image != "" {
		return attributes["pool"] + "/" + image
	}
	return attributes["fsName"] + ":csi/" + attributes["subvolumeName"]
}

func expires(pv *corev1.PersistentVolume) bool {
	return pv.Annotations["castellan.ceph.io/expires-at"] != ""
}

// removed waits until a volume is gone from Kubernetes and Ceph.
func (g volumeGuide) removed(t *testing.T, pv *corev1.PersistentVolume) {
	t.Helper()
	list, name := "rbd ls replicapool", pv.Spec.CSI.VolumeAttributes["imageName"]
	if name == "" {
		list, name = "ceph fs subvolume ls myfs csi", pv.Spec.CSI.VolumeAttributes["subvolumeName"]
	}
	testlab.Until(t, volumeTimeout, pv.Name+" is removed", func(ctx context.Context) error {
		if _, err := g.lab.Kube().CoreV1().PersistentVolumes().Get(ctx, pv.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return fmt.Errorf("it is still in Kubernetes: %w", err)
		}
		out, err := g.ceph.Tool(ctx, nil, strings.Fields(list)...)
		return cmp.Or(err, unless(!strings.Contains(string(out), name), "it is still in Ceph"))
	})
}

func (g volumeGuide) awaitRetentionProblem(t *testing.T, text string) {
	t.Helper()
	testlab.Until(t, volumeTimeout, "VolumeRetentionFailing says "+text, func(ctx context.Context) error {
		s, err := g.state(ctx)
		_, message := s.condition("VolumeRetentionFailing")
		return cmp.Or(err, unless(strings.Contains(message, text) && (text != "" || message == ""), "it says %q", message))
	})
}

// TestUndelete follows docs/guides/undelete.md with a block and a file volume.
func TestUndelete(t *testing.T) {
	g := volumeGuide{diagnosis{start(t, "e2eundelete", 3)}, "undelete.md"}
	g.up(t)
	g.blockStorage(t)
	g.fileStorage(t)
	g.run(t, "keep-deleted-for=7d", 0, "")
	g.run(t, "keep-deleted-for=7d", 0, "", "rook-ceph-block", "rook-cephfs")
	g.awaitRetentionProblem(t, "may not change PersistentVolumes")
	g.run(t, "deploy/undelete.yaml", 0, "")
	g.lab.MustKubectl(t, "create", "namespace", "shop")
	create := func(t *testing.T, name string) ceph.PVC {
		return g.createPVCIn(t, "shop", "pvc-rbd.yaml", "rbd-pvc", name)
	}
	data, files := create(t, "data"), g.createPVCIn(t, "shop", "pvc-cephfs.yaml", "cephfs-pvc", "files")
	blockWriter, fileWriter := g.startWriter(t, data, "node1"), g.startWriter(t, files, "node1")
	block, file := g.protected(t, data, "7d"), g.protected(t, files, "7d")
	g.awaitRetentionProblem(t, "")
	g.run(t, "-L "+retentionLabel, 0, "")
	blockWrites, fileWrites := blockWriter.stop(t), fileWriter.stop(t)

	t.Run("the namespace is deleted", func(t *testing.T) {
		g.lab.MustKubectl(t, "delete", "namespace", "shop", "--timeout=2m")
		g.awaitVolume(t, block.Name, "has an expiry time", expires)
		g.awaitVolume(t, file.Name, "has an expiry time", expires)
		g.run(t, "volume ls --deleted", 0, `shop +data +deleted, expires in [67]d +1 GiB +\d.*\n +stored as replicapool/csi-vol(?s:.*)\nshop +files +deleted.*\n +stored as myfs:csi/csi-vol`)
		begun := time.Now()
		g.run(t, "volume undelete data", 0, "PVC shop/data is back, with PersistentVolume "+block.Name)
		measured(t, "undelete/until-bound", time.Since(begun))
		g.run(t, "volume undelete data", 0, "PVC shop/data is back")
		g.run(t, "volume undelete data", 0, "PVC shop/files is back", "data", "files")
		g.verify(t, data, "node2", blockWrites)
		g.verify(t, files, "node2", fileWrites)
		g.awaitVolume(t, block.Name, "has no expiry time", func(pv *corev1.PersistentVolume) bool { return !expires(pv) })
	})
	old := ceph.PVC{Namespace: "shop", Name: "old-data"}
	t.Run("the name is taken again, and the limit reached", func(t *testing.T) {
		g.deletePVC(t, data, block.Name)
		second := g.protected(t, create(t, "data"), "7d")
		before := g.awaitVolume(t, block.Name, "is kept", expires)
		g.run(t, "volume undelete data", 1, `^error: there is a PVC shop/data again: choose another name with --to.*\n$`)
		g.awaitVolume(t, block.Name, "is unchanged", func(pv *corev1.PersistentVolume) bool { return pv.ResourceVersion == before.ResourceVersion })
		g.run(t, "--to old-data", 0, "PVC shop/old-data is back")
		g.verify(t, old, "node2", blockWrites)
		g.deletePVC(t, data, second.Name)

		g.run(t, "keep-deleted-limit=2Ti", 0, "", "2Ti", "1Gi")
		third := create(t, "third")
		testlab.Until(t, volumeTimeout, "the limit is reported", func(ctx context.Context) error {
			s, err := g.state(ctx)
			_, message := s.condition("VolumeRetentionLimited")
			events := g.lab.MustKubectl(t, "-n", "shop", "get", "events", "--field-selector=reason=RetentionLimitReached")
			return cmp.Or(err, unless(strings.Contains(message, "namespace shop") && strings.Contains(events, "third"), "%q and %q", message, events))
		})
		g.protected(t, third, "")
		g.run(t, "keep-deleted-limit=2Ti", 0, "")
		g.protected(t, third, "7d")

		g.run(t, purgeExample, 1, "may mean: `?kubectl castellan volume purge "+storedAs(second), storedExample, "data -n shop")
		g.run(t, purgeExample, 0, second.Name, storedExample, storedAs(second))
		g.removed(t, second)
	})
	t.Run("an invalid time", func(t *testing.T) {
		g.run(t, "keep-deleted-for=7d", 0, "", "7d", "soon")
		g.awaitRetentionProblem(t, `"soon" is not a number`)
	})
	t.Run("expiry", func(t *testing.T) {
		g.run(t, "keep-deleted-for=7d", 0, "", "7d", "10s")
		volumes := map[string]*corev1.PersistentVolume{}
		for _, name := range []string{"patched", "applied", "expiring"} {
			volumes[name] = g.protected(t, create(t, name), "10s")
		}
		g.run(t, `"Retain"}}'`, 0, "", "NAME", volumes["patched"].Name)
		r, err := g.lab.Kubectl(t.Context(), strings.NewReader(
			"{apiVersion: v1, kind: PersistentVolume, metadata: {name: "+volumes["applied"].Name+"}, spec: {persistentVolumeReclaimPolicy: Retain}}"),
			"apply", "--server-side", "--force-conflicts", "-f", "-")
		noError(t, cmp.Or(err, unless(r.Code == 0, "%s", r.Stderr)))
		g.lab.MustKubectl(t, "-n", "shop", "delete", "pvc", "patched", "applied", "--timeout=1m")
		begun := time.Now()
		g.deletePVC(t, ceph.PVC{Namespace: "shop", Name: "expiring"}, volumes["expiring"].Name)
		if g.removed(t, volumes["expiring"]); time.Since(begun) < 10*time.Second {
			t.Errorf("the volume was removed after %v", time.Since(begun))
		}
		g.run(t, "volume undelete data", 1, `^error: no volume is kept for a deleted PVC shop/expiring.*\n$`, "data", "expiring")
		for _, name := range []string{"patched", "applied"} {
			g.awaitVolume(t, volumes[name].Name, "is retained for good", func(pv *corev1.PersistentVolume) bool {
				return pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain && pv.Labels[retentionLabel] == ""
			})
			g.lab.MustKubectl(t, "patch", "pv", volumes[name].Name, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`)
		}
	})
	t.Run("turning it off leaks nothing", func(t *testing.T) {
		g.deletePVC(t, files, file.Name)
		late := g.protected(t, g.createPVCIn(t, "shop", "pvc-cephfs.yaml", "cephfs-pvc", "late"), "7d")
		g.run(t, "keep-deleted-for-", 0, "", "--all", "rook-ceph-block")
		g.protected(t, old, "")
		g.lab.MustKubectl(t, "-n", "shop", "delete", "pvc", old.Name, "third", "--timeout=1m")
		g.removed(t, block)

		// The permission goes too early for the other class.
		g.lab.MustKubectl(t, "delete", "-f", repository+"/deploy/undelete.yaml")
		g.run(t, "volume purge --all --confirm yes-really-delete", 1, "rook-cephfs still protects")
		g.run(t, "keep-deleted-for-", 0, "")
		g.lab.MustKubectl(t, "-n", "shop", "delete", "pvc", "late", "--wait=false")
		g.awaitRetentionProblem(t, "the 2 PersistentVolume(s)")
		g.run(t, "volume purge --all --confirm yes-really-delete", 0, "removes 2 deleted")
		g.removed(t, late)
		g.lab.MustKubectl(t, "delete", "namespace", "shop", "--timeout=2m")
		g.removed(t, file)
		g.awaitRetentionProblem(t, "")
	})
}

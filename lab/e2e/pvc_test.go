//go:build lab

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// onPVCs is a cluster whose OSDs are those of device sets.
type onPVCs struct{ *replacements }

// startOnPVCs starts a lab without disks, for the device set of cluster-pvc.yaml. The lab's kernel may
// have no dm-crypt, so the set is not encrypted.
func startOnPVCs(t testing.TB, name string, count int, portable bool) onPVCs {
	t.Helper()
	r := onPVCs{&replacements{cluster: startWith(t, name, testlab.Options{Nodes: 3})}}
	text, err := os.ReadFile(filepath.Join(repository, "deploy/examples/cluster-pvc.yaml"))
	noError(t, err)
	var example struct {
		Spec struct {
			Storage struct{ StorageClassDeviceSets []map[string]any }
		}
	}
	noError(t, yaml.Unmarshal(bytes.ReplaceAll(text, []byte("500Gi"), []byte("10Gi")), &example))
	set := example.Spec.Storage.StorageClassDeviceSets[0]
	set["count"], set["portable"], set["encrypted"] = count, portable, false
	delete(set, "resources")
	text, err = json.Marshal(set)
	noError(t, err)
	r.ceph.OSDs = count
	r.ceph.Patch = fmt.Sprintf(`{"spec":{"storage":{"useAllNodes":false,"allowOsdCrushWeightUpdate":true,"storageClassDeviceSets":[%s]}}}`, text)
	return r
}

// editSets sets a field below storageClassDeviceSets to a JSON value.
func (r onPVCs) editSets(t *testing.T, path, value string) {
	t.Helper()
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "patch", "cephcluster", "rook-ceph", "--type=json", "-p",
		fmt.Sprintf(`[{"op":"add","path":"/spec/storage/storageClassDeviceSets/%s","value":%s}]`, path, value))
}

// untilPVCs waits until a set has n PVCs that request the size.
func (r onPVCs) untilPVCs(t *testing.T, set, size string, n int) (pvcs []corev1.PersistentVolumeClaim) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprintf("%s has %d PVCs of %s", set, n, size), func(ctx context.Context) error {
		list, err := r.lab.Kube().CoreV1().PersistentVolumeClaims(ceph.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "ceph.rook.io/DeviceSet=" + set})
		if err != nil {
			return err
		}
		pvcs = slices.DeleteFunc(list.Items, func(p corev1.PersistentVolumeClaim) bool { return p.Spec.Resources.Requests.Storage().String() != size })
		return unless(len(pvcs) == n, "it has %d", len(pvcs))
	})
	return pvcs
}

func (r onPVCs) untilProvisioning(t *testing.T, text string) {
	t.Helper()
	testlab.Until(t, stepTimeout, "status.components.provisioning has "+text, func(ctx context.Context) error {
		s, err := r.state(ctx)
		_, message := s.condition("provisioning")
		return errors.Join(err, unless(strings.Contains(message, text), "%s", message))
	})
}

func (r onPVCs) expectSpread(t *testing.T, perNode int) {
	t.Helper()
	nodes := r.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l", "app=rook-ceph-osd", "-o", "jsonpath={..spec.nodeName}")
	if strings.Count(nodes, "node1") != perNode || strings.Count(nodes, "node2") != perNode {
		t.Errorf("the OSDs are on %s", nodes)
	}
}

// destroyVolumes deletes the cluster with its data, and checks that the PVCs are wiped and gone.
func (r onPVCs) destroyVolumes(t testing.TB) {
	t.Helper()
	volumes := func() []string {
		return strings.Fields(r.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pvc", "-o", "jsonpath={..spec.volumeName}"))
	}
	used := volumes()
	r.patch(t, `{"spec":{"cleanupPolicy":{"confirmation":"yes-really-destroy-data"}}}`)
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", "rook-ceph", "--wait=false")
	r.gone(t)
	r.nothingLeft(t)
	testlab.Until(t, stepTimeout, "the PVCs are gone", func(context.Context) error { return unless(len(volumes()) == 0, "some are left") })
	for _, name := range used {
		if at, err := notZero(name, 0, 1<<20); err != nil || at >= 0 {
			t.Errorf("%s has data at byte %d: %v", name, at, err)
		}
	}
}

const podWithBlockVolume = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: app, namespace: default}
spec: {storageClassName: app, volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 6Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: app, namespace: default}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: app, image: %q, command: [sleep, infinity], volumeDevices: [{name: data, devicePath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: app}}]
`

// TestOSDsOnPVCs takes device sets through their lifecycle, with checksummed data and operator kills.
// It covers growing, a pending and a used volume, expansion, moving, replacing, shrinking and cleanup. It needs a lab of its own.
func TestOSDsOnPVCs(t *testing.T) {
	r := startOnPVCs(t, "e2epvc", 3, true)
	networkVolume := func(t *testing.T) { r.lab.AddBlockVolume(t, "fast", "10Gi", "node1", "node2", "node3") }
	if !r.preexisting {
		for range 3 {
			networkVolume(t)
		}
	}
	r.up(t)
	r.fill(t)
	step := func(name string, run func(t *testing.T)) {
		if !t.Run(name, func(t *testing.T) { run(t); r.readAll(t) }) {
			t.FailNow()
		}
	}
	step("grow", func(t *testing.T) {
		r.expectSpread(t, 1)
		template := func(name, size string) string {
			return fmt.Sprintf(`{"metadata":{"name":%q},"spec":{"storageClassName":%[1]q,"volumeMode":"Block","accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":%q}}}}`, name, size)
		}
		r.editSets(t, "-", `{"name":"local","count":1,"volumeClaimTemplates":[`+template("data", "8Gi")+","+template("metadata", "2Gi")+","+template("wal", "1Gi")+"]}")
		networkVolume(t)
		r.editSets(t, "0/count", "4")
		r.restartOperator(t, true)
		r.untilUsed(t, 3)
		r.untilProvisioning(t, "PVC local-data-0")
	})
	step("foreign data, metadata and WAL", func(t *testing.T) {
		used := "/dev/" + r.lab.AddBlockVolume(t, "data", "8Gi", "node2").Name()
		r.lab.MustExec(t, "node2", "mkswap", used)
		r.lab.AddBlockVolume(t, "metadata", "2Gi", "node2")
		r.lab.AddBlockVolume(t, "wal", "1Gi", "node2")
		r.untilProvisioning(t, "is not used: Has a FileSystem")
		if out := r.lab.MustExec(t, "node2", "wipefs", "--all", used); !strings.Contains(out, "swap") {
			t.Fatalf("the volume was overwritten: %s", out)
		}
		r.untilUsed(t, 4)
		if out := r.mustCeph(t, "osd", "metadata", "4"); !strings.Contains(out, `"bluefs_dedicated_db": "1"`) || !strings.Contains(out, `"bluefs_dedicated_wal": "1"`) {
			t.Error(out)
		}
	})
	step("expand", func(t *testing.T) {
		r.editSets(t, "1/volumeClaimTemplates/0/spec/resources/requests/storage", `"12Gi"`)
		r.editSets(t, "1/volumeClaimTemplates/1/spec/resources/requests/storage", `"3Gi"`)
		for _, size := range []string{"12Gi", "3Gi"} {
			r.lab.ExpandBlockVolume(t, &r.untilPVCs(t, "local", size, 1)[0])
		}
		r.restartOperator(t, true)
		testlab.Until(t, stepTimeout, "osd.4 has the weight of 15 GiB", func(context.Context) error {
			time.Sleep(2 * time.Second)
			w := r.weight(t, 4)
			return unless(w*1024 > 14.8, "it has %v", w)
		})
		r.untilUsed(t, 4)
	})
	step("move", func(t *testing.T) {
		o := r.osd(t, 0)
		r.lab.MustKubectl(t, "drain", o.node, "--pod-selector=ceph-osd-id=0", "--delete-emptydir-data")
		r.untilIdle(t, 0)
		r.lab.MustKubectl(t, "uncordon", o.node)
		r.untilHealthy(t, stepTimeout, 5)
		if now := r.osd(t, 0); now.node == o.node || now.uuid != o.uuid || now.device != o.device {
			t.Fatalf("%+v became %+v", o, now)
		}
	})
	step("replace", func(t *testing.T) {
		o := r.osd(t, 1)
		r.annotate(t, o.id, "osd.rook.io/replace", "yes-really-replace-osd-1")
		r.untilEvent(t, o.id, "OSDReplacePVCDeleted")
		networkVolume(t)
		r.restartOperator(t, true)
		r.untilIdle(t, o.id)
		r.untilUsed(t, o.id)
		r.untilPVCs(t, "set1", "10Gi", 4)
		if now := r.osd(t, o.id); now.uuid == o.uuid || now.device == o.device || now.weight != o.weight {
			t.Fatalf("%+v became %+v", o, now)
		}
	})
	step("shrink", func(t *testing.T) {
		o := r.osd(t, 3)
		r.editSets(t, "0/count", "3")
		r.untilEvent(t, o.id, "OSDRemoveDraining")
		r.restartOperator(t, true)
		r.expectPurged(t, o, "set1-data-3")
		r.untilPVCs(t, "set1", "10Gi", 3)
		if left := r.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "all,secrets,configmaps", "--show-labels"); strings.Contains(left, "set1-data-3") {
			t.Error(left)
		}
		r.untilHealthy(t, stepTimeout, 4)
	})
	step("a scan skips the volume of an application", func(t *testing.T) {
		name := r.lab.AddBlockVolume(t, "app", "6Gi", "node1").Name()
		image := r.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster", "rook-ceph", "-o", "jsonpath={.spec.cephVersion.image}")
		r.lab.Apply(t, fmt.Sprintf(podWithBlockVolume, strings.TrimSpace(image)))
		r.lab.MustKubectl(t, "-n", "default", "wait", "pod/app", "--for=condition=Ready", "--timeout=60s")
		r.patch(t, fmt.Sprintf(`{"spec":{"storage":{"nodes":[{"name":"node1","devices":[{"name":%q}]}]}}}`, name))
		testlab.Until(t, stepTimeout, "the device report has the reason", func(context.Context) error {
			report := r.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "configmap", "rook-ceph-osd-node1-status", "--ignore-not-found", "-o", "jsonpath={.data.devices}")
			return unless(strings.Contains(report, "block volume of a PVC"), "it has %s", report)
		})
		if at, err := notZero(name, 0, 1<<20); err != nil || at >= 0 {
			t.Errorf("%s has data at byte %d: %v", name, at, err)
		}
	})
	t.Run("destroy", func(t *testing.T) { r.destroyVolumes(t) })
}

// BenchmarkPVCBringUp compares six OSDs on PVCs with six on the same disks as host devices. The PVCs
// come first, so any warm-up counts against them.
func BenchmarkPVCBringUp(b *testing.B) {
	r := startOnPVCs(b, "e2epvctime", 6, false)
	for i := range 6 {
		r.lab.AddBlockVolume(b, "fast", "10Gi", fmt.Sprint("node", i%3+1))
	}
	healthyAfter := func(name string) (took time.Duration) {
		ctx, cancel := context.WithTimeout(b.Context(), 2*stepTimeout)
		defer cancel()
		stages, err := r.ceph.Up(ctx)
		noError(b, err)
		for _, s := range stages {
			if s.Name == "HEALTH_OK" || s.Name == "6 OSDs up" {
				took = max(took, s.At)
			}
		}
		measured(b, "six-osds/"+name, took)
		return took
	}
	pvcs := healthyAfter("on-pvcs")
	r.destroyVolumes(b)
	r.lab.MustKubectl(b, "-n", ceph.Namespace, "delete", "deployment", "rook-ceph-tools") // it has the old cluster's key
	r.ceph.Patch = ""
	measured(b, "six-osds/ratio", fmt.Sprintf("%.2f", pvcs.Seconds()/healthyAfter("on-hosts").Seconds()))
}

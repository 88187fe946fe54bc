package operator_test

import (
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// hostileTexts try to end up in a remedy: as a value, as a remedy of their own, and before or after one of ours.
var hostileTexts = []string{
	"x; " + tenantsCommand,
	"x (remedy: " + tenantsCommand + ")",
	"x (remedy: " + tenantsCommand + "); also: (",
}

// checkRemedies fails the test if the remedy for a subject has a part of the hostile texts.
func (w *world) checkRemedies(subjects ...string) {
	w.Helper()
	for _, subject := range subjects {
		if remedies := w.remediesFor(subject); strings.Contains(remedies, "tenant.example") {
			w.Errorf("why %s: want a remedy of our own words and valid names, got: %s", subject, remedies)
		}
	}
}

// A tenant puts each hostile text into each field of its resources that why might quote. TEXT marks the place.
func TestTenantObjectsWriteNoRemedy(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, gateway: {port: 80}, allowUsersInNamespaces: [shop]}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: buckets}, provisioner: rook-ceph.ceph.rook.io/bucket,
  parameters: {objectStoreName: s3, objectStoreNamespace: rook-ceph}}`)

	specs := map[string][]string{
		"ObjectBucketClaim":      {"storageClassName: TEXT, bucketName: b", "storageClassName: buckets, generateBucketName: TEXT"},
		"CephObjectStoreUser":    {"store: TEXT, clusterNamespace: rook-ceph", "store: s3, clusterNamespace: TEXT"},
		"CephBucketTopic":        {"objectStoreName: TEXT, objectStoreNamespace: TEXT, endpoint: {http: {uri: 'http://a'}}"},
		"CephBucketNotification": {"topic: TEXT"},
	}

	var subjects []string
	for kind, all := range specs {
		apiVersion := "ceph.rook.io/v1"
		if kind == "ObjectBucketClaim" {
			apiVersion = "objectbucket.io/v1alpha1"
		}
		for i, spec := range all {
			for j, text := range hostileTexts {
				name := string([]rune{'a' + rune(i), 'a' + rune(j)}) // aa, ab and so on
				w.create("{apiVersion: " + apiVersion + ", kind: " + kind + ", metadata: {namespace: shop, name: " + name + "}, " +
					"spec: {" + strings.ReplaceAll(spec, "TEXT", `"`+text+`"`) + "}}")
				subjects = append(subjects, kind+"/"+name)
			}
		}
	}

	w.settle()
	w.checkRemedies(subjects...)
}

// A node writes the status of its pods, and the operator quotes that in the cluster's conditions.
func TestPodStatusWritesNoRemedy(t *testing.T) {
	w := newWorld(t)
	w.run.Step = nil // the simulated kubelet would repair the pod

	for _, text := range hostileTexts {
		var pods corev1.PodList
		w.must(w.client.List(t.Context(), &pods, client.MatchingLabels{"app": "rook-ceph-mgr"}))
		pod := &pods.Items[0]
		pod.Status.Conditions = nil
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: "mgr", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: text, Message: text}},
		}}
		w.must(w.client.Status().Update(t.Context(), pod))
		w.settle()

		w.checkRemedies("cluster")
		for _, problem := range kube.Problems(w.cluster()) {
			if strings.Contains(problem.Hint(), "kubectl apply") {
				t.Errorf("%s has the node's remedy: %s", problem.Type, problem.Hint())
			}
		}
	}
}

// Whichever text of its report a node forges, the remedies stay ours.
func TestNodeReportWritesNoRemedy(t *testing.T) {
	w := newWorld(t)
	uuid := w.sim.Pull("n1", "sdb").OSD.UUID
	w.settle()
	w.ceph.SetHealth("TOO_FEW_OSDS", "HEALTH_WARN", "OSD count 6 < osd_pool_default_size 7")
	w.run.Step = nil // no scan repairs the report

	for _, text := range hostileTexts {
		link := "/dev/disk/by-id/" + text
		var devices []wire.Device
		for _, reason := range []wire.DeviceReason{wire.HasData, wire.ForeignOSD, wire.NoSuchDevice, wire.InUse, wire.NotSelected} {
			devices = append(devices, wire.Device{
				Path: text, Type: device.Disk, Size: 1 << 40, Serial: text, ByID: link, Reason: reason, Message: text, Foreign: text,
			})
		}
		devices[0].Wipe = &wire.Wipe{ByID: link}
		swaps := wire.Outcome{Swapped: map[int]wire.Swapped{}, Wipes: map[int]*wire.Wipe{}}
		for id := range 6 {
			swaps.Swapped[id] = wire.Swapped{UUID: uuid, Device: link, NeedsName: true, Doubt: text}
			swaps.Wipes[id] = devices[0].Wipe
		}

		var report corev1.ConfigMap
		w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: spec.StatusMap("n1")}, &report))
		for key, value := range map[string]any{"devices": devices, "swaps": swaps, "problems": []string{text}} {
			encoded, err := json.Marshal(value)
			w.must(err)
			report.Data[key] = string(encoded)
		}
		w.must(w.client.Update(t.Context(), &report))
		w.settle()

		w.checkRemedies("cluster", "node/n1")
		for _, r := range kube.Problems(w.cluster()) {
			if strings.Contains(r.Hint(), "tenant.example") {
				t.Errorf("%s has the node's text in its remedy: %s", r.Type, r.Hint())
			}
		}
		if len(kube.ProblemsOf(w.cluster(), names.ConditionDiskSwapped)) == 0 {
			t.Error("want the operator to have read the forged report")
		}
	}
}

package operator_test

import (
	"context"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// patchStatus merges JSON into the status of an object in the cluster's namespace.
func (w *world) patchStatus(apiVersion, kind, name, status string) {
	w.Helper()
	obj := w.parse(`{apiVersion: ` + apiVersion + `, kind: ` + kind + `, metadata: {name: ` + name + `, namespace: rook-ceph}}`)[0]
	w.must(w.client.Status().Patch(w.Context(), obj, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))))
}

// TestWhyNamesTheCauseOfCommonMistakes covers mistakes from public bug reports. The messages are those of a lab.
func TestWhyNamesTheCauseOfCommonMistakes(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, gateway: {port: 80}}}`)
	w.settle()

	// The operator does not run from here on. In a real cluster, it would ignore the next objects: a claim whose class has the wrong
	// provisioner, and two resources in the application's namespace.
	w.create(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: buckets}, provisioner: rook-ceph-system.ceph.rook.io/bucket,
  parameters: {objectStoreName: s3, objectStoreNamespace: rook-ceph}}
---
{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: b, namespace: shop}, spec: {storageClassName: buckets}}
---
{apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser, metadata: {name: app, namespace: shop}, spec: {store: s3}}
---
{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: app, namespace: shop}, spec: {replicated: {size: 3}}}`)
	w.why("obc/b", "problem|provisioner of StorageClass buckets: * => *set it to rook-ceph.ceph.rook.io/bucket*")
	for subject, remedy := range map[string]string{
		"cephobjectstoreuser/app": "set spec.clusterNamespace to rook-ceph",
		"cephblockpool/app":       "create it in namespace rook-ceph",
	} {
		a, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: "shop", Explicit: true}, subject)
		w.must(err)
		if len(a.RootCauses) != 1 || !strings.Contains(a.RootCauses[0].Remedy, remedy) {
			t.Errorf("why %s has the causes %+v, want one with the remedy %q", subject, a.RootCauses, remedy)
		}
	}

	// If a component such as nodeDaemons degrades the cluster, why gives that component's remedy.
	const ready = `{"type":"Ready","status":"True","reason":"Degraded","observedGeneration":1}`
	const noCRD = "spec.monitoring.enabled is set, but the ServiceMonitor CRD is not installed"
	w.patchStatus("ceph.rook.io/v1", "CephCluster", "rook-ceph", `{"components":{"nodeDaemons":{"state":"Blocked","reason":"NoServiceMonitors",`+
		`"message":"`+noCRD+`"}},"problems":[{"type":"nodeDaemons","severity":"Blocked","reason":"NoServiceMonitors","message":"`+noCRD+`",`+
		`"remedy":[{"text":"install the Prometheus operator"}]}],"conditions":[`+ready+`,`+
		`{"type":"Degraded","status":"True","reason":"NoServiceMonitors","message":"`+noCRD+` (see status.components.nodeDaemons)"}]}`)
	w.why("cluster", "warning|monitoring: NoServiceMonitors* => install the Prometheus operator")

	// A gateway that cannot bind its port keeps running, and the old pod keeps serving.
	w.plugin.Logs = func(context.Context, *corev1.Pod, *corev1.PodLogOptions) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader("debug 2027-01-02T06:23:11.292+0000 7ff19299d180 -1 failed to bind address 0.0.0.0:80: Address already in use\n" +
			"debug 2027-01-02T06:23:11.376+0000 7ff19299d180  1 dedup background: shutdowndedup_bg shutdown waiting...\n")), nil
	}
	var gateways corev1.PodList
	w.must(w.client.List(t.Context(), &gateways, client.MatchingLabels{"app": "rook-ceph-rgw"}))
	pod := &corev1.Pod{Spec: gateways.Items[0].Spec}
	pod.Namespace = ns
	pod.Name = "new-gateway"
	pod.Labels = gateways.Items[0].Labels
	pod.Spec.HostNetwork = true
	w.must(w.client.Create(t.Context(), pod))
	w.patchStatus("v1", "Pod", pod.Name, `{"phase":"Running","containerStatuses":[{"name":"rgw","state":{"running":{}}}]}`)
	w.patchStatus("apps/v1", "Deployment", "rook-ceph-rgw-s3-a", `{"replicas":2,"updatedReplicas":1,"readyReplicas":1}`)
	w.patchStatus("ceph.rook.io/v1", "CephObjectStore", "s3",
		`{"conditions":[{"type":"Ready","status":"False","reason":"RollingOut","message":"0 of 1 rgw daemons updated","observedGeneration":1}]}`)
	const portInUse = "|*: cannot start: port 80 is in use on node * => *spec.gateway.port*"
	w.why("cephobjectstore/s3", "problem"+portInUse)

	// mon b has no pod, because the pod was denied. why must name that as well as the gateway's failing pod.
	const denied = `violates PodSecurity \"baseline:latest\": hostPath volumes (volumes \"rook-ceph-log\")`
	w.patchStatus("apps/v1", "Deployment", "rook-ceph-mon-b", `{"replicas":0,"updatedReplicas":0,"readyReplicas":0,`+
		`"conditions":[{"type":"ReplicaFailure","status":"True","message":"pods \"rook-ceph-mon-b-1\" is forbidden: `+denied+`"}]}`)
	w.patchStatus("ceph.rook.io/v1", "CephCluster", "rook-ceph", `{"components":{"nodeDaemons":{"state":"Ready"}},"problems":null,"conditions":[`+ready+`,`+
		`{"type":"Degraded","status":"True","reason":"PodNotRunning","message":"the pod of Deployment rook-ceph-mon-b was denied"}]}`)
	w.why("cluster", "problem|Deployment rook-ceph/rook-ceph-mon-b: *PodSecurity* => *enforce=privileged"+portInUse)
}

// A problem of the cluster that has nothing to do with its OSDs must not hide that a pool asks for too much.
func TestWhyNamesWhatAPoolLacks(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: wide, namespace: rook-ceph}, spec: {replicated: {size: 7}}}
---
{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: fast, namespace: rook-ceph}, spec: {deviceClass: tape, replicated: {size: 3}}}`)
	w.settle()
	w.patchStatus("ceph.rook.io/v1", "CephCluster", "rook-ceph",
		`{"components":{"mon":{"state":"Blocked","reason":"MonUnschedulable","message":"cannot schedule mon d"}}}`)

	w.why("cephblockpool/wide", "problem|CephBlockPool rook-ceph/wide: *can place only 3* => set spec.replicated.size to 3*")
	w.why("cephblockpool/fast", "problem|CephBlockPool rook-ceph/fast: *class tape does not exist* => add OSDs of that class*that exists: ssd")
}

package operator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// createWithStatus creates one object and sets its status, which is JSON.
func (w *world) createWithStatus(manifest, status string) {
	w.Helper()
	obj := w.parse(manifest)[0]
	w.must(client.IgnoreAlreadyExists(w.client.Create(w.Context(), obj)))
	w.must(w.client.Status().Patch(w.Context(), obj, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))))
}

// The pod "new" on n1 cannot start, because its volume is still attached to the node "worker", where the pod "old" ran. The test
// takes that node through each state, and checks the advice.
func TestWhyNamesTheLostNode(t *testing.T) {
	const (
		ready         = `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`
		worker        = `{apiVersion: v1, kind: Node, metadata: {name: worker}}`
		command       = "kubectl castellan -n rook-ceph node fence worker"
		stillAttached = "problem|attachment to node worker: "
	)
	w := newWorld(t)
	w.settle()
	w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}`)
	for _, driver := range []string{"rbd", "nvmeof"} {
		w.create(fmt.Sprintf(`{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: %s.csi.ceph.com, namespace: csi}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s},
  spec: {csi: {driver: %[1]s.csi.ceph.com, volumeHandle: h, volumeAttributes: {clusterID: rook-ceph, pool: vms},
    nodeStageSecretRef: {namespace: rook-ceph, name: rook-csi-rbd-node}}}}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: %[1]s},
  spec: {attacher: %[1]s.csi.ceph.com, nodeName: worker, source: {persistentVolumeName: %[1]s}}}`, driver))
		w.createWithStatus(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: `+driver+`.csi.ceph.com-ctrlplugin, namespace: csi}}`,
			`{"observedGeneration":1,"readyReplicas":1}`)
		w.createNodePlugin(driver, "n1", ready)
	}

	w.createWithStatus(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop}, spec: {volumeName: rbd}}`, `{"phase":"Bound"}`)
	w.createWithStatus(`{apiVersion: v1, kind: Pod, metadata: {name: old, namespace: shop}, spec: {nodeName: worker}}`, ready)
	w.createWithStatus(`{apiVersion: v1, kind: Pod, metadata: {name: new, namespace: shop},
  spec: {nodeName: n1, volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}`, `{"phase":"Pending"}`)

	// report writes the status that the operator gives a node that it lost five hours ago.
	report := func(state cephv1.LostNodeState, remedy advice.Remedy) {
		cl := w.cluster()
		since := metav1.NewTime(w.plugin.Now().Add(-5 * time.Hour))
		cl.Status.LostNodes = []cephv1.LostNode{{Name: "worker", State: state, Since: since, Message: "message", Remedy: remedy}}
		if cephv1.FindCondition(cl.Status.Conditions, "NodeLost") == nil {
			cl.Status.Conditions = append(cl.Status.Conditions, cephv1.Condition{Type: "NodeLost", Status: "True", Message: "summary"})
		}
		w.must(w.client.Status().Update(t.Context(), cl))
	}

	// The Node does not exist.
	w.why("pvc/data", stillAttached+"the node is deleted* => *"+command)

	// The Node exists, and is not ready.
	w.createWithStatus(worker, `{"conditions":[{"type":"Ready","status":"Unknown"}]}`)
	w.why("pvc/data", stillAttached+"the node is not ready => *"+command)
	w.why("pod/new", stillAttached+"the node is not ready => *"+command)
	w.why("pv/nvmeof", stillAttached+"the node is not ready => *Ceph cannot fence this volume*")

	// The volume of an external cluster cannot be fenced either.
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: external, namespace: external}, spec: {external: {enable: true}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: external},
  spec: {csi: {driver: rbd.csi.ceph.com, volumeHandle: h, volumeAttributes: {clusterID: external}}}}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: external},
  spec: {attacher: rbd.csi.ceph.com, nodeName: worker, source: {persistentVolumeName: external}}}`)
	a, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: "shop"}, "pv/external")
	w.must(err)
	if len(a.RootCauses) == 0 || !strings.Contains(a.RootCauses[0].Remedy, "cannot fence for an external cluster") {
		t.Errorf("causes = %+v, want the first to say that an external cluster is not fenced", a.RootCauses)
	}
	w.must(w.client.Delete(t.Context(), &cephv1.CephCluster{Namespace: "external", Name: "external"}))

	// The Node is ready again.
	w.createWithStatus(worker, `{"conditions":[{"type":"Ready","status":"True"}]}`)
	w.why("pv/rbd", "ok")
	w.why("pod/old", "ok")

	report(cephv1.NodeBlocklisted, advice.Do("hint"))
	w.why("pvc/data", stillAttached+"the node is Blocklisted for 5h: message => hint")
	for _, subject := range []string{"pod/old", "node/worker", "cluster"} {
		w.why(subject, "problem|Node worker: Blocklisted for 5h: message => hint")
	}

	w.health(why.Problem)

	w.must(w.client.Delete(t.Context(), w.parse(worker)[0]))
	report(cephv1.NodeLost, nil)
	w.why("pod/new", stillAttached+"the node is Lost for 5h: message => *"+command)
	w.health(why.Problem)

	report(cephv1.NodeFenced, nil)
	w.why("node/worker", "problem|Node worker: Fenced for 5h: message => ")
	w.health(why.Problem)

	// The fenced node does not hide the loss of two nodes of the cluster.
	w.sim.Kill("n2")
	w.sim.Kill("n3")
	w.react()
	w.why("cluster", "problem|Node n*: not ready*|Node n*: not ready*|Node worker: Fenced*")
}

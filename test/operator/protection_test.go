package operator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	clustercmd "github.com/castellan-storage/castellan/internal/plugin/cluster"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// These tests break what the encryption of OSDs depends on while the cluster runs. Each asks whether the status says so, and
// whether any step or advice would stop the OSDs, whose data is readable only while they run.

func (w *world) patchCluster(patch string) {
	w.Helper()
	w.must(w.client.Patch(w.Context(), w.cluster(), client.RawPatch(types.MergePatchType, []byte(patch))))
	w.settle()
}

func (w *world) clusterCondition(condition string) cephv1.Condition {
	if c := cephv1.FindCondition(w.cluster().Status.Conditions, cephv1.ConditionType(condition)); c != nil {
		return *c
	}
	return cephv1.Condition{}
}

func (w *world) osdDeployments() []appsv1.Deployment {
	var list appsv1.DeploymentList
	w.must(w.client.List(w.Context(), &list, client.MatchingLabels{"app": spec.App}))
	return list.Items
}

func (w *world) runningOSDs() (running int32) {
	for _, d := range w.osdDeployments() {
		running += d.Status.ReadyReplicas
	}
	return running
}

// withEncryptedHostOSD adds osd.3 on a host to onEncryptedPVCs, and returns its UUID. Its key is in the mons.
func withEncryptedHostOSD(t *testing.T) (*world, string) {
	w := onEncryptedPVCs(t)
	w.sim.AddDisk("n1", "sdb")
	w.patchCluster(`{"spec": {"storage": {"useAllNodes": true, "deviceFilter": "^sdb", "config": {"encryptedDevice": "true"}}}}`)

	osd, found := must(cephosd.New(w.ceph).Dump(t.Context())).Find(3)
	if !found {
		t.Fatal("there is no osd.3 on the host")
	}
	return w, osd.UUID
}

// loseKeyOfPVC removes the key of osd.0 from its Secret.
func (w *world) loseKeyOfPVC() {
	var secret corev1.Secret
	name := osdkey.SecretName(w.osdDeployments()[0].Labels[names.PVCLabel])
	w.must(w.client.Get(w.Context(), client.ObjectKey{Namespace: ns, Name: name}, &secret))
	delete(secret.Data, osdkey.KeyField)
	w.must(w.client.Update(w.Context(), &secret))
}

func TestLostKeysAreReportedAndStopNoOSD(t *testing.T) {
	for name, c := range map[string]struct {
		lose func(w *world, uuid string)
		// osd is the OSD whose key is lost.
		osd string
	}{
		"a key in a Secret": {osd: "osd.0", lose: func(w *world, _ string) { w.loseKeyOfPVC() }},
		"a key in the mons": {osd: "osd.3", lose: func(w *world, uuid string) {
			w.must(config.RemoveKey("dm-crypt/osd/"+uuid+"/luks").Do(w.Context(), w.ceph))
		}},
		"the user that fetches a key from the mons": {osd: "osd.3", lose: func(w *world, uuid string) {
			w.must(auth.Remove("client.osd-lockbox."+uuid).Do(w.Context(), w.ceph))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w, uuid := withEncryptedHostOSD(t)
			if got := w.cluster().Status.Components[names.ComponentEncryption]; got.Unfinished() {
				t.Fatalf("before the loss, the operator reports %+v, want no problem", got)
			}
			c.lose(w, uuid)
			w.settle()

			w.statusMatchesButNot("^.* problems?.\n\nCause: encryption: .*\nDo: +do not restart these OSDs or their nodes", "Cause: drains")
			w.contains(w.reasonsOfCauses("cluster"), "KeyNotFound")

			// No drain may evict an OSD.
			var pdb policyv1.PodDisruptionBudget
			w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: budget.OSDPDB}, &pdb))
			if pdb.Spec.MaxUnavailable.IntValue() != 0 {
				t.Errorf("maxUnavailable = %v, want no eviction to be allowed", pdb.Spec.MaxUnavailable)
			}

			// A requested stop of the cluster waits.
			w.patchCluster(fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}}`, names.StopAnnotation, downtime.Stop))
			stopped := w.clusterCondition(names.ConditionStopped)
			if stopped.Reason != budget.ReasonKey || !strings.Contains(stopped.Message, c.osd) || strings.Contains(stopped.Message, "force") {
				t.Errorf("Stopped = %+v, want it to wait for the key of %s, without advice to force the stop", stopped, c.osd)
			}

			// The command takes the request back, so that the cluster does not stop days later, when the key is restored.
			var printed strings.Builder
			w.plugin.Out = &printed
			w.plugin.Err = &printed
			w.plugin.Timeout = time.Minute
			const force = false
			_, err := clustercmd.Stop(t.Context(), w.plugin, plugintest.ClusterIn(t, w.plugin, ns), force)
			if err == nil || !strings.Contains(err.Error(), c.osd) || downtime.Requested(w.cluster()) {
				t.Errorf("StopCluster = %v, want an error that names %s, and no request left", err, c.osd)
			}
			w.contains(printed.String(), "Warning: an encrypted OSD cannot start again")

			// A deletion without cleanup promises to keep the data, so it must not stop the OSDs either.
			w.must(w.client.Delete(t.Context(), w.cluster()))
			w.settle()
			if running := w.runningOSDs(); running != 4 {
				t.Fatalf("%d OSDs run, want all 4", running)
			}
			w.contains(w.answerAbout("cluster"), "restore-deleted")
			w.contains(w.reasonsOfCauses("cluster"), budget.ReasonKey)
		})
	}
}

func TestRestoredHostKeyLetsTheStopBegin(t *testing.T) {
	w, uuid := withEncryptedHostOSD(t)
	key := "dm-crypt/osd/" + uuid + "/luks"
	saved := must(config.RecentKeys(t.Context(), ceph.Recently(w.ceph), key))[key]
	w.must(config.RemoveKey(key).Do(t.Context(), w.ceph))
	w.patchCluster(fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}}`, names.StopAnnotation, downtime.Stop))

	// The key is restored, but the stop must wait for as long as Ceph cannot be asked about the keys.
	w.must(config.SetKey(key, []byte(saved)).Do(t.Context(), w.ceph))
	repair := w.ceph.Inject(cephtest.Fault{Prefix: "auth ls", Errno: 5})
	if refusal := (budget.Budget{Cluster: w.cluster(), Cache: w.client, Live: w.client, Ceph: w.ceph}).KeyRefusal(t.Context()); refusal == nil {
		t.Error("KeyRefusal = nil, want a refusal while Ceph fails")
	}

	repair()
	w.settle()
	if running := w.runningOSDs(); running != 0 {
		t.Errorf("%d OSDs run, want none; Stopped = %+v", running, w.clusterCondition(names.ConditionStopped))
	}
}

func TestForcedStopIgnoresLostKeys(t *testing.T) {
	w := onEncryptedPVCs(t)
	w.loseKeyOfPVC()
	w.settle()

	w.patchCluster(fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}}`, names.StopAnnotation, downtime.Force))

	if running := w.runningOSDs(); running != 0 {
		t.Errorf("%d OSDs run, want none after a forced stop", running)
	}
}

// An OSD without its key is replaced while it runs. That waits until a fourth OSD can take its data.
func TestRescueOfAnOSDWithALostKey(t *testing.T) {
	w := onEncryptedPVCs(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: vms, namespace: rook-ceph}, spec: {failureDomain: osd, replicated: {size: 3}}}`)
	w.settle()
	w.loseKeyOfPVC()
	w.settle()
	lostPVC := w.osdDeployments()[0].Labels[names.PVCLabel]

	// The consent to one copy fewer cannot help, so it is neither offered nor accepted.
	for _, request := range []string{spec.OneCopyFewer.Added(spec.Confirmation(0)), spec.Confirmation(0)} {
		osd := &w.osdDeployments()[0]
		metav1.SetMetaDataAnnotation(&osd.ObjectMeta, spec.Replace.Annotation(), request)
		w.must(w.client.Update(t.Context(), osd))
		w.settle()

		message := w.clusterCondition(names.ConditionOSDReplacement).Message
		if !strings.Contains(message, "it must run until another OSD has its data") || strings.Contains(message, "--one-copy-fewer") {
			t.Errorf("after %s, the condition says %q, want the advice to add an OSD and none to stop this one", request, message)
		}
	}

	// The user follows the advice, and adds an OSD.
	w.must(w.client.Patch(t.Context(), w.cluster(),
		client.RawPatch(types.JSONPatchType, []byte(`[{"op": "replace", "path": "/spec/storage/storageClassDeviceSets/0/count", "value": 4}]`))))
	w.settle()
	w.run.Start = w.run.Start.Add(10 * time.Minute)
	w.settle()

	if pvc := w.osdDeployments()[0].Labels[names.PVCLabel]; pvc == lostPVC || w.runningOSDs() != 4 || len(w.ceph.DataLost()) > 0 {
		t.Errorf("osd.0 is on PVC %s and %d OSDs run, want a new PVC and 4 OSDs: %+v", pvc, w.runningOSDs(), w.clusterCondition(names.ConditionOSDReplacement))
	}
}

// config.encryptedDevice does not encrypt the OSDs of a device set, and a confirmed migration encrypts nothing by itself. The status
// must say so in both cases.
func TestEncryptionThatMissesADeviceSetIsNotComplete(t *testing.T) {
	w := newWorld(t)
	w.patchCluster(`{"spec": {"storage": {"storageClassDeviceSets": [{"name": "set1", "count": 1, "volumeClaimTemplates": [{"metadata": {"name": "data"},
		"spec": {"storageClassName": "fast", "volumeMode": "Block", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "500Gi"}}}}]}]}}}`)

	w.patchCluster(`{"spec": {"storage": {"config": {"encryptedDevice": "true"}}}}`)
	w.contains(w.answerAbout("cluster"), "spec.storage.storageClassDeviceSets[0] are not encrypted")

	w.patchCluster(`{"spec": {"storage": {"config": null, "migration": {"confirmation": "yes-really-migrate-osds"}}}}`)
	if c := w.clusterCondition(names.ConditionOSDMigration); c.Status != corev1.ConditionFalse || !strings.Contains(c.Message, "only 0 of 7 OSDs") {
		t.Errorf("OSDMigration = %+v, want it to be false while nothing is encrypted", c)
	}
}

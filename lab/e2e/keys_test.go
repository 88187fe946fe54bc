//go:build lab

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/util/retry"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestRestoreAfterKeyRotation rotates all keys twice. It then follows "After restoring an etcd snapshot" in
// docs/operations/key-rotation.md, with snapshots from before the second rotation and before the first.
func TestRestoreAfterKeyRotation(t *testing.T) {
	s := &soak{cluster: start(t, "e2ekeys", 3)}
	s.ceph.Patch = `{"spec":{"mgr":{"count":1},"crashCollector":{"disable":false}}}`
	snapshots := s.rotateTwiceUnderLoad(t)
	// The mons keep the aes ticket keys for hours.
	s.toolboxScript(t, "ceph health mute AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE --sticky")
	s.toolboxScript(t, muteMDSReports)
	for i, old := range slices.Backward(snapshots) {
		if !t.Run(fmt.Sprint("generation ", i+1), func(t *testing.T) { s.restore(t, old); s.recoverKeys(t) }) {
			return
		}
	}
	s.searchSecrets(t)
}

// rotateTwiceUnderLoad creates the cluster, rotates every key under I/O and kills the operator in each stage. The
// daemons go to aes, and then to aes256k as they do after a Ceph upgrade. It returns a snapshot from before each rotation.
func (s *soak) rotateTwiceUnderLoad(t *testing.T) []snapshot {
	s.startWriters(t)
	defer s.verifyWriters(t)
	// An OSD of Ceph 20.2.4 may abort once at its first login with a pending key. The rollout then waits five minutes.
	s.toolboxScript(t, "ceph health mute RECENT_CRASH --sticky")
	keys := func() map[string]string {
		var list []struct{ Entity, Key string }
		testlab.Until(t, stepTimeout, "the toolbox has the admin key", func(ctx context.Context) error { return s.cephJSON(ctx, &list, "auth", "export") })
		all := map[string]string{}
		for _, e := range list {
			all[e.Entity] = e.Key
		}
		return all
	}
	var snapshots []snapshot
	for i, keyType := range []string{"aes", "aes256k"} {
		snapshots = append(snapshots, s.snapshot(t))
		before, generation, begun := keys(), strconv.Itoa(i+2), time.Now()
		policy := `"keyRotationPolicy":"KeyGeneration","keyGeneration":` + generation
		s.patch(t, fmt.Sprintf(`{"spec":{"security":{"cephx":{"daemon":{%s,"keyType":%q},"csi":{%[1]s}}}}}`, policy, keyType))
		for _, group := range []string{"admin", "mon", "mgr", "osd"} {
			s.restartOperator(t, true)
			s.kubectl(t, "wait", "cephcluster/rook-ceph", "--for=jsonpath={.status.cephx."+group+".keyGeneration}="+generation, "--timeout=15m")
		}
		for _, object := range []string{"cephfilesystem/myfs", "cephobjectstore/my-store"} {
			s.waitForField(t, ceph.Namespace, object, ".status.cephx.daemon.keyGeneration", generation)
		}
		s.kubectl(t, "wait", "cephcluster/rook-ceph", "--for=condition=CephxKeysRotated", "--timeout=3m")
		measured(t, "rotation/"+keyType, time.Since(begun))
		after := keys()
		for name, key := range after {
			if !strings.HasPrefix(name, "client.csi-") && (key == before[name] || len(key) != 40+20*i) {
				t.Errorf("%s has no new %s key", name, keyType)
			}
		}
		if after["client.csi-rbd-node.1"] == "" || after["client.csi-cephfs-node.1"] == "" {
			t.Error("the key of a mounted volume was deleted")
		}
		progressOf(t, s.writers)
		if keyType == "aes" {
			s.toolboxScript(t, "ceph mon set auth_service_cipher aes")
		}
	}
	testlab.Until(t, stepTimeout, "tickets use aes256k and unused CSI keys are deleted", func(context.Context) error {
		monmap := s.toolboxScript(t, "ceph mon dump -f json")
		return unless(strings.Contains(monmap, `"auth_service_cipher":{"name":"aes256k"`) && keys()["client.csi-rbd-provisioner.2"] == "", "%s", monmap)
	})
	s.searchSecrets(t)
	return snapshots
}

func (s *soak) recoverKeys(t *testing.T) {
	plugin := diagnosis{s.cluster}
	s.waitForField(t, ceph.Namespace, "cephcluster/rook-ceph", `.status.conditions[?(@.type=="Ready")].reason`, "AdminKeyRejected")
	plugin.why(t, "cluster", "Do: .*recover the keys: kubectl castellan -n rook-ceph mons recover-keys")
	begun := time.Now()
	fmt.Print(plugin.expect(t, "", "mons recover-keys", 0, "has Ceph's keys again"))
	measured(t, "recover-keys/command", time.Since(begun))
	if t.Failed() {
		return
	}
	s.kubectl(t, "delete", "pod", "--grace-period=1", "-l", "app=rook-ceph-tools")
	s.converge(t)
	measured(t, "recover-keys/healthy", time.Since(begun))
	testlab.Until(t, stepTimeout, "every Secret has Ceph's keys", s.secretsMatchCeph)
	s.readBack(t)
	plugin.expect(t, "", "mons recover-keys", 0, "already")
}

func (s *soak) secretsMatchCeph(ctx context.Context) error {
	export, exportErr := s.ceph.Tool(ctx, nil, "sh", "-ec", "ceph auth export; ceph auth get mon.")
	secrets, err := s.lab.Kube().CoreV1().Secrets(ceph.Namespace).List(ctx, metav1.ListOptions{})
	if err := errors.Join(exportErr, err); err != nil {
		return err
	}
	found, cephxKey := 0, regexp.MustCompile(`\bA[Qg][A-Za-z0-9+/]{36,57}=+`)
	for _, secret := range secrets.Items {
		for _, field := range []string{"keyring", "userKey", "ceph-secret", "mon-secret"} {
			for _, key := range cephxKey.FindAll(secret.Data[field], -1) {
				if found++; !bytes.Contains(export, key) {
					return fmt.Errorf("%s of Secret %s is stale", field, secret.Name)
				}
			}
		}
	}
	return unless(found >= 10, "found only %d keys", found)
}

// snapshot holds the objects that a key rotation changes.
type snapshot map[schema.GroupVersionResource][]unstructured.Unstructured

func (s *soak) snapshot(t *testing.T) snapshot {
	all := snapshot{}
	for resource, selector := range map[schema.GroupVersionResource]string{
		clusters: "", {Version: "v1", Resource: "secrets"}: "", {Version: "v1", Resource: "configmaps"}: "",
		{Group: "apps", Version: "v1", Resource: "deployments"}: "ceph_daemon_id",
	} {
		list, err := s.dyn.Resource(resource).Namespace(ceph.Namespace).List(t.Context(), metav1.ListOptions{LabelSelector: selector})
		noError(t, err)
		all[resource] = list.Items
	}
	return all
}

// restore puts the objects back, and restarts all daemons as kubelets do when their pods are not in etcd.
func (s *soak) restore(t *testing.T, old snapshot) {
	s.stopOperator(t)
	s.patch(t, `{"spec":{"security":null}}`) // the API server does not let a keyGeneration decrease
	for resource, objects := range s.snapshot(t) {
		api := s.dyn.Resource(resource).Namespace(ceph.Namespace)
		for _, object := range objects {
			i := slices.IndexFunc(old[resource], func(o unstructured.Unstructured) bool { return o.GetUID() == object.GetUID() })
			if i < 0 {
				noError(t, api.Delete(t.Context(), object.GetName(), metav1.DeleteOptions{}))
				continue
			}
			noError(t, retry.RetryOnConflict(retry.DefaultBackoff, func() error {
				want := old[resource][i].DeepCopy()
				live, err := api.Get(t.Context(), want.GetName(), metav1.GetOptions{})
				if err == nil {
					want.SetResourceVersion(live.GetResourceVersion())
					live, err = api.Update(t.Context(), want, metav1.UpdateOptions{})
				}
				if err == nil && resource == clusters {
					live.Object["status"] = want.Object["status"]
					_, err = api.UpdateStatus(t.Context(), live, metav1.UpdateOptions{})
				}
				return err
			}))
		}
	}
	s.kubectl(t, "delete", "pod", "--grace-period=1", "-l", "ceph_daemon_id")
	s.kubectl(t, "scale", "deployment", "rook-ceph-operator", "--replicas=1")
	s.kubectl(t, "wait", "deployment", "-l", "app in (rook-ceph-mon,rook-ceph-operator)", "--for=condition=Available", "--timeout=3m")
}

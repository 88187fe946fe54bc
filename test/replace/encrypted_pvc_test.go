package replace

import (
	"context"
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

func onEncryptedPVCs() clusterOptions {
	return clusterOptions{nodes: 4, ownedOnly: true, name: "encrypted PVCs", change: func(cl *cephv1.CephCluster) {
		onPinnedPVCs().change(cl)
		cl.Spec.Storage.StorageClassDeviceSets[0].Encrypted = true
	}}
}

// luksState is the number of Secrets with a LUKS key, of CephClusters, and of the finalizers on each such Secret.
type luksState struct{ keys, clusters, finalizers int }

// wantLUKSKeys asserts those numbers, and that each key is in place and has its PVC.
func (stepBuilder) wantLUKSKeys(want luksState) kittest.Act {
	return step.expect(fmt.Sprint(want.keys, " keys"), func(ctx context.Context, env *testEnv) error {
		keys := corev1.SecretList{}
		all := cephv1.CephClusterList{}
		err := errors.Join(env.client.List(ctx, &keys, client.HasLabels{osdkey.PVCLabel}), env.client.List(ctx, &all))
		if len(keys.Items) != want.keys || len(all.Items) != want.clusters {
			return fmt.Errorf("there are %d keys and the CephClusters %+v, want %d keys and %d CephClusters", len(keys.Items), all.Items, want.keys, want.clusters)
		}

		for _, key := range keys.Items {
			if len(key.Data[osdkey.KeyField]) == 0 || len(key.Finalizers) != want.finalizers || osdkey.Discarded(&key) {
				return fmt.Errorf("the Secret is %+v, want it to hold a key, to have %d finalizers and not to be discarded", key.ObjectMeta, want.finalizers)
			}
			err = errors.Join(err, env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: key.Labels[osdkey.PVCLabel]}, &corev1.PersistentVolumeClaim{}))
		}
		return err
	})
}

func TestEncryptedPVCLifecycle(t *testing.T) {
	testlevel.Slow(t)
	playAllWithFaults(t, "replace", map[string]story{
		"shrink": {
			cluster: onEncryptedPVCs(),
			acts: []kittest.Act{
				step.setDeviceSetCount(3, leavingOSD(3)),
				step.wantRemoved(3),
				step.wantLUKSKeys(luksState{keys: 3, clusters: 1, finalizers: 1}),
			},
		},
		"replace": {
			cluster: onEncryptedPVCs(),
			acts: []kittest.Act{
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantReadyPodWith(1, "-db-dmcrypt"),
				step.wantLUKSKeys(luksState{keys: 4, clusters: 1, finalizers: 1}),
			},
		},
	})
}

func TestEncryptedPVCCases(t *testing.T) {
	testlevel.Slow(t)
	encryptedPVCs := onEncryptedPVCs()
	useStorageClass := func(name string) kittest.Act {
		return step.editDeviceSet(func(s *deviceSet) {
			s.VolumeClaimTemplates[0] = claimTemplate("data", name, "10Gi")
			s.VolumeClaimTemplates[1] = claimTemplate("metadata", name, "1Gi")
		})
	}
	confirmDataDeletion := step.editCluster(func(cl *cephv1.CephCluster) {
		cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	})
	deleteCluster := step.act("delete the CephCluster", func(ctx context.Context, env *testEnv) error { return env.client.Delete(ctx, env.cluster(ctx)) })
	configureVaultWithoutAddress := step.editCluster(func(cl *cephv1.CephCluster) {
		cl.Spec.Security.KeyManagementService.ConnectionDetails = map[string]string{"KMS_PROVIDER": "vault"}
	})
	loseKey := step.withPVCsOf(1, "lose its key", func(ctx context.Context, env *testEnv, m deviceset.Member) error {
		var key corev1.Secret
		err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: osdkey.SecretName(m.PVC.Name)}, &key)
		delete(key.Data, osdkey.KeyField)
		return errors.Join(err, env.client.Update(ctx, &key))
	})
	tuneForSlowDevices := step.editDeviceSet(func(s *deviceSet) { s.TuneSlowDeviceClass = true })
	encryptDeviceSet := step.act("encrypt the set", func(ctx context.Context, env *testEnv) error {
		for id := range 4 {
			env.requested[id] = true
			env.track(ctx, id)
		}
		return step.editCluster(func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.StorageClassDeviceSets[0].Encrypted = true
			cl.Spec.Storage.Migration.Confirmation = cephv1.MigrationConfirmation
		}).Do(ctx, &kittest.World{Data: env})
	})

	for name, s := range map[string]story{
		"a deleted cluster leaves its keys": {
			cluster: encryptedPVCs,
			acts: []kittest.Act{
				deleteCluster,
				step.wantLUKSKeys(luksState{keys: 4, clusters: 0, finalizers: 1}),
			},
		},
		"a cluster that is deleted with its data leaves no keys": {
			cluster: encryptedPVCs,
			acts: []kittest.Act{
				confirmDataDeletion,
				deleteCluster,
				step.wantLUKSKeys(luksState{keys: 0, clusters: 0, finalizers: 0}),
			},
		},
		"a preserved PVC keeps its key": {
			cluster: encryptedPVCs,
			acts: []kittest.Act{
				step.annotate(names.PreservePVCAnnotation, "true", 3),
				step.setDeviceSetCount(3, leavingOSD(3)),
				step.wantRemoved(3),
				confirmDataDeletion,
				deleteCluster,
				step.wantLUKSKeys(luksState{keys: 1, clusters: 0, finalizers: 0}),
			},
		},
		"the key of a PVC that was never bound is deleted with it": {
			cluster: encryptedPVCs,
			acts: []kittest.Act{
				useStorageClass(sim.ExhaustedClass),
				step.setDeviceSetCount(5),
				step.wantLUKSKeys(luksState{keys: 5, clusters: 1, finalizers: 1}),
				step.setDeviceSetCount(4),
				step.wantLUKSKeys(luksState{keys: 4, clusters: 1, finalizers: 1}),
			},
		},
		"no OSD is added while the KMS settings are invalid": {
			cluster: encryptedPVCs,
			acts: []kittest.Act{
				configureVaultWithoutAddress,
				step.setDeviceSetCount(5),
				step.wantInStatus("VAULT_ADDR: is required"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantLUKSKeys(luksState{keys: 4, clusters: 1, finalizers: 1}),
			},
		},
		"no OSD is migrated while the KMS settings are invalid": {
			cluster: onPinnedPVCs(),
			acts: []kittest.Act{
				configureVaultWithoutAddress,
				encryptDeviceSet,
				step.wantInStatus("VAULT_ADDR: is required"),
				step.wantOSDs(osdCount{total: 4, in: 4}),
				step.wantPVCs(8),
			},
		},
		"an OSD whose key is lost is not restarted, and can be replaced": {
			cluster: encryptedPVCs,
			acts: []kittest.Act{
				loseKey,
				tuneForSlowDevices,
				step.wantReadyPodWith(2, "--osd-delete-sleep=2"),
				step.wantReadyPodWith(1, "--osd-delete-sleep=0"),
				step.requestReplacement(1),
				step.wantReplaced(1),
				step.wantLUKSKeys(luksState{keys: 4, clusters: 1, finalizers: 1}),
			},
		},
		"a migration encrypts all OSDs": {
			cluster: onPinnedPVCs(),
			acts: []kittest.Act{
				encryptDeviceSet,
				step.wantInStatus("OSDMigration=True Complete: all 4 OSDs are encrypted"),
				step.wantReadyPodWith(3, "fetch-key"),
				step.wantLUKSKeys(luksState{keys: 4, clusters: 1, finalizers: 1}),
				step.wantPVCs(8),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, s.cluster, s.acts...) })
	}
}

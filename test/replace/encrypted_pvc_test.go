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

func onEncryptedPVCs() options {
	return options{nodes: 4, ownedOnly: true, name: "encrypted PVCs", change: func(cl *cephv1.CephCluster) {
		onPVCs(false).change(cl)
		cl.Spec.Storage.StorageClassDeviceSets[0].Encrypted = true
	}}
}

// luksKeys asserts the number of keys, that each has its PVC, and that it has a finalizer exactly if
// the CephCluster exists.
func (bs fixtures) luksKeys(n, clusters int) kittest.Act {
	return bs.luksKeysWith(n, clusters, clusters)
}

func (bs fixtures) luksKeysWith(n, clusters, finalizers int) kittest.Act {
	return bs.expect(fmt.Sprint(n, " keys"), func(ctx context.Context, b *fixture) error {
		keys := corev1.SecretList{}
		all := cephv1.CephClusterList{}
		err := errors.Join(b.c.List(ctx, &keys, client.HasLabels{osdkey.PVCLabel}), b.c.List(ctx, &all))
		if len(keys.Items) != n || len(all.Items) != clusters {
			return fmt.Errorf("there are %d keys and the CephClusters %+v, want %d keys and %d CephClusters", len(keys.Items), all.Items, n, clusters)
		}

		for _, key := range keys.Items {
			if len(key.Data[osdkey.KeyField]) == 0 || len(key.Finalizers) != finalizers || osdkey.Discarded(&key) {
				return fmt.Errorf("the Secret is %+v, want it to hold a key, to have %d finalizers and not to be discarded", key.ObjectMeta, finalizers)
			}
			err = errors.Join(err, b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: key.Labels[osdkey.PVCLabel]}, &corev1.PersistentVolumeClaim{}))
		}
		return err
	})
}

func TestEncryptedPVCLifecycle(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	bs.stories(t, "replace", map[string]story{
		"shrink": {
			cluster: onEncryptedPVCs(),
			acts: []kittest.Act{
				bs.setCount(3, 3),
				bs.removed(3),
				bs.luksKeys(3, 1),
			},
		},
		"replace": {
			cluster: onEncryptedPVCs(),
			acts: []kittest.Act{
				bs.replace(1),
				bs.done(1),
				bs.podHas(1, "-db-dmcrypt"),
				bs.luksKeys(4, 1),
			},
		},
	})
}

func TestEncryptedPVCCases(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	encrypted := onEncryptedPVCs()
	class := func(name string) kittest.Act {
		return bs.editSet(func(s *deviceSet) {
			s.VolumeClaimTemplates[0] = template("data", name, "10Gi")
			s.VolumeClaimTemplates[1] = template("metadata", name, "1Gi")
		})
	}
	confirm := bs.edit(func(cl *cephv1.CephCluster) {
		cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	})
	deleteCluster := bs.act("delete the CephCluster", func(ctx context.Context, b *fixture) error { return b.c.Delete(ctx, b.cluster(ctx)) })
	badKMS := bs.edit(func(cl *cephv1.CephCluster) {
		cl.Spec.Security.KeyManagementService.ConnectionDetails = map[string]string{"KMS_PROVIDER": "vault"}
	})
	loseKey := bs.member(1, "lose its key", func(ctx context.Context, b *fixture, m deviceset.Member) error {
		var key corev1.Secret
		err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: osdkey.SecretName(m.PVC.Name)}, &key)
		delete(key.Data, osdkey.KeyField)
		return errors.Join(err, b.c.Update(ctx, &key))
	})
	retune := bs.editSet(func(s *deviceSet) { s.TuneSlowDeviceClass = true })
	migrate := bs.act("encrypt the set", func(ctx context.Context, b *fixture) error {
		for id := range 4 {
			b.asked[id] = true
			b.track(ctx, id)
		}
		return bs.edit(func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.StorageClassDeviceSets[0].Encrypted = true
			cl.Spec.Storage.Migration.Confirmation = cephv1.MigrationConfirmation
		}).Do(ctx, &kittest.World{Data: b})
	})

	for name, s := range map[string]story{
		"retained": {
			cluster: encrypted,
			acts: []kittest.Act{
				deleteCluster,
				bs.luksKeysWith(4, 0, 1),
			},
		},
		"destroyed": {
			cluster: encrypted,
			acts: []kittest.Act{
				confirm,
				deleteCluster,
				bs.luksKeys(0, 0),
			},
		},
		"preserved": {
			cluster: encrypted,
			acts: []kittest.Act{
				bs.annotate(names.PreservePVCAnnotation, "true", 3),
				bs.setCount(3, 3),
				bs.removed(3),
				confirm,
				deleteCluster,
				bs.luksKeys(1, 0),
			},
		},
		"never bound": {
			cluster: encrypted,
			acts: []kittest.Act{
				class(sim.ExhaustedClass),
				bs.setCount(5),
				bs.luksKeys(5, 1),
				bs.setCount(4),
				bs.luksKeys(4, 1),
			},
		},
		"bad KMS": {
			cluster: encrypted,
			acts: []kittest.Act{
				badKMS,
				bs.setCount(5),
				bs.reports("VAULT_ADDR: is required"),
				bs.osds(4, 4),
				bs.luksKeys(4, 1),
			},
		},
		"no KMS yet": {
			cluster: onPVCs(false),
			acts: []kittest.Act{
				badKMS,
				migrate,
				bs.reports("VAULT_ADDR: is required"),
				bs.osds(4, 4),
				bs.pvcs(8, 0),
			},
		},
		"key lost": {
			cluster: encrypted,
			acts: []kittest.Act{
				loseKey,
				retune,
				bs.podHas(2, "--osd-delete-sleep=2"),
				bs.podHas(1, "--osd-delete-sleep=0"),
				bs.replace(1),
				bs.done(1),
				bs.luksKeys(4, 1),
			},
		},
		"migration": {
			cluster: onPVCs(false),
			acts: []kittest.Act{
				migrate,
				bs.reports("4 of 4 OSDs are known to be encrypted"),
				bs.podHas(3, "fetch-key"),
				bs.luksKeys(4, 1),
				bs.pvcs(8, 0),
			},
		},
	} {
		t.Run(name, func(t *testing.T) { bs.play(t, s.cluster, s.acts...) })
	}
}

package csi

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestEditWaitsForTheVolumesThatItWouldBreak(t *testing.T) {
	driver := &csiv1.Driver{ObjectMeta: named("rbd.csi.ceph.com")}
	driver.Spec.Encryption = &csiv1.EncryptionSpec{ConfigMapName: corev1.LocalObjectReference{Name: "kms"}}
	connection := &csiv1.CephConnection{ObjectMeta: named("conn"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"127.0.0.1:1"}}}
	profile := profileOf("west", "conn")
	profile.Spec.Rbd = &csiv1.RbdConfigSpec{RadosNamespace: new("tenant")}

	pv := &corev1.PersistentVolume{}
	pv.Name = "database"
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: "u"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: driver.Name, VolumeAttributes: map[string]string{"clusterID": "west", "encryptionKMSID": "vault"}}

	for name, c := range map[string]struct {
		edited client.Object
		edit   string
		// served has the text needed for as long as the volume can be mounted.
		served client.Object
		needed string
	}{
		"a Driver drops its KMS": {
			edited: driver,
			edit:   "spec: {encryption: null}",
			served: &appsv1.DaemonSet{ObjectMeta: named(driver.Name + "-nodeplugin")},
			needed: "name: kms",
		},
		"a profile changes its RADOS namespace": {
			edited: profile,
			edit:   "spec: {rbd: {radosNamespace: other}}",
			served: &corev1.ConfigMap{ObjectMeta: named(filesKey(testNS).Name)},
			needed: "tenant",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := kittest.Play(t, kittest.Scenario{
				World:  func(t testing.TB) *kittest.World { return newFixture(t).world() },
				Settle: 11 * time.Minute,
				Acts: []kittest.Act{
					{
						Name: "install",
						Do: create(
							driver,
							connection,
							profile,
							&corev1.ConfigMap{ObjectMeta: named("kms"), Data: map[string]string{"config.json": "{}"}},
							&corev1.ServiceAccount{ObjectMeta: named("csi-rbd-ctrlplugin-sa")},
							&corev1.ServiceAccount{ObjectMeta: named("csi-rbd-nodeplugin-sa")},
						),
					},
					{Name: "add a volume", Do: func(ctx context.Context, w *kittest.World) error { return w.Env.Client.Create(ctx, pv.DeepCopy()) }},
					mergePatch(c.edited, c.edit),
					mentions(c.edited, "PVC shop/data", true),
					mentions(c.served, c.needed, true),
					mergePatch(c.edited, `metadata: {annotations: {`+names.ForceDeletionAnnotation+`: "true"}}`),
					mentions(c.served, c.needed, false),
				},
			}, 0, kittest.Before)
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

func inTestNamespace(obj client.Object) client.Object {
	copied := obj.DeepCopyObject().(client.Object)
	copied.SetNamespace(testNS)
	return copied
}

func mergePatch(obj client.Object, patch string) kittest.Act {
	return kittest.Act{Name: patch, Do: func(ctx context.Context, w *kittest.World) error {
		data, err := yaml.YAMLToJSON([]byte(patch))
		if err != nil {
			return err
		}
		return w.Env.Client.Patch(ctx, inTestNamespace(obj), client.RawPatch(types.MergePatchType, data))
	}}
}

// mentions checks whether the live object, as YAML on one line, contains a text.
func mentions(obj client.Object, text string, want bool) kittest.Act {
	return kittest.Act{Name: "look for " + text, ReadOnly: true, Do: func(ctx context.Context, w *kittest.World) error {
		live := inTestNamespace(obj)
		if err := w.Env.Live.Get(ctx, client.ObjectKeyFromObject(live), live); err != nil {
			return err
		}

		manifest, err := yaml.Marshal(live)
		if got := strings.Contains(strings.Join(strings.Fields(string(manifest)), " "), text); got != want {
			return fmt.Errorf("the text was found: %t, want %t, in:\n%s", got, want, manifest)
		}
		return err
	}}
}

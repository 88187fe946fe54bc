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

// An edit that would make a volume unmountable is not applied, and the status names the volume's PVC. The force
// annotation then applies the edit.
func TestEditWaitsForTheVolumesThatItWouldBreak(t *testing.T) {
	driver := &csiv1.Driver{ObjectMeta: named("rbd.csi.ceph.com")}
	driver.Spec.Encryption = &csiv1.EncryptionSpec{ConfigMapName: corev1.LocalObjectReference{Name: "kms"}}
	connection := &csiv1.CephConnection{ObjectMeta: named("conn"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"127.0.0.1:1"}}}
	profile := newProfile("west", "conn")
	profile.Spec.Rbd = &csiv1.RbdConfigSpec{RadosNamespace: new("tenant")}

	pv := &corev1.PersistentVolume{}
	pv.Name = "database"
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: "u"}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: driver.Name, VolumeAttributes: map[string]string{"clusterID": "west", "encryptionKMSID": "vault"}}

	for name, tc := range map[string]struct {
		edited client.Object
		edit   string
		// dependent is the object that the operator derives from edited. The volume can be mounted as long as it contains
		// neededText.
		dependent  client.Object
		neededText string
	}{
		"a Driver drops its KMS": {
			edited:     driver,
			edit:       "spec: {encryption: null}",
			dependent:  &appsv1.DaemonSet{ObjectMeta: named(driver.Name + "-nodeplugin")},
			neededText: "name: kms",
		},
		"a profile changes its RADOS namespace": {
			edited:     profile,
			edit:       "spec: {rbd: {radosNamespace: other}}",
			dependent:  &corev1.ConfigMap{ObjectMeta: named(filesKey(testNS).Name)},
			neededText: "tenant",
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
					mergePatch(tc.edited, tc.edit),
					wantText(tc.edited, "PVC shop/data"),
					wantText(tc.dependent, tc.neededText),
					mergePatch(tc.edited, `metadata: {annotations: {`+names.ForceDeletionAnnotation+`: "true"}}`),
					wantNoText(tc.dependent, tc.neededText),
				},
			}, 0, kittest.Before)
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

func copyInTestNamespace(obj client.Object) client.Object {
	copied := obj.DeepCopyObject().(client.Object)
	copied.SetNamespace(testNS)
	return copied
}

// mergePatch applies a merge patch, given as YAML, to the object in testNS.
func mergePatch(obj client.Object, patch string) kittest.Act {
	return kittest.Act{Name: patch, Do: func(ctx context.Context, w *kittest.World) error {
		data, err := yaml.YAMLToJSON([]byte(patch))
		if err != nil {
			return err
		}
		return w.Env.Client.Patch(ctx, copyInTestNamespace(obj), client.RawPatch(types.MergePatchType, data))
	}}
}

func wantText(obj client.Object, text string) kittest.Act   { return mentions(obj, text, true) }
func wantNoText(obj client.Object, text string) kittest.Act { return mentions(obj, text, false) }

// mentions checks whether the live object, as YAML on one line, contains a text.
func mentions(obj client.Object, text string, want bool) kittest.Act {
	return kittest.Act{Name: "look for " + text, ReadOnly: true, Do: func(ctx context.Context, w *kittest.World) error {
		live := copyInTestNamespace(obj)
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

package volumes

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The class "own" stores its volumes in the cluster, and is a default class. A PVC is refused if it would get that class.
func TestOnlyClassesOfTheOwnClusterAreRefused(t *testing.T) {
	const clusterID, cephDriver, otherDriver = "ns", "ns." + RBD, "ebs.csi.aws.com"
	class := func(name, provisioner, id string) storagev1.StorageClass {
		return storagev1.StorageClass{Name: name, Provisioner: provisioner, Parameters: map[string]string{"clusterID": id}}
	}
	asDefault := func(c storagev1.StorageClass, created time.Time) storagev1.StorageClass {
		c.Annotations = map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}
		c.CreationTimestamp = metav1.NewTime(created)
		return c
	}
	ownCreated := time.Unix(2, 0)
	own := asDefault(class("own", cephDriver, clusterID), ownCreated)
	legacy := map[string]string{corev1.BetaStorageClassAnnotation: "own"}

	for name, c := range map[string]struct {
		// other is a second StorageClass.
		other storagev1.StorageClass
		// className and annotations are those of the PVC.
		className   *string
		annotations map[string]string
		wantRefused bool
	}{
		"by name":                  {className: new("own"), wantRefused: true},
		"by the old annotation":    {className: new("other"), annotations: legacy, wantRefused: true},
		"no class at all":          {className: new("")},
		"another Ceph cluster":     {other: class("other", cephDriver, "elsewhere"), className: new("other")},
		"another driver":           {other: class("other", otherDriver, clusterID), className: new("other")},
		"own is the newer default": {other: asDefault(class("other", otherDriver, ""), ownCreated.Add(-time.Second)), wantRefused: true},
		"own is the older default": {other: asDefault(class("other", otherDriver, ""), ownCreated.Add(time.Second))},
	} {
		pvc := &corev1.PersistentVolumeClaim{Annotations: c.annotations}
		pvc.Spec.StorageClassName = c.className

		why := FindOwnClasses([]storagev1.StorageClass{own, c.other}, clusterID).Refusal(pvc)
		if refused := why != ""; refused != c.wantRefused {
			t.Errorf("%s: the refusal is %q, want one: %t", name, why, c.wantRefused)
		}
	}
}

// Each entry says whether a class parameter names the Secret for the step node-stage. SecretFor and NamesSecret must agree.
func TestEverySpellingOfASecret(t *testing.T) {
	for key, want := range map[string]bool{
		"csi.storage.k8s.io/node-stage-secret-name":      true,
		"csi.storage.k8s.io/secret-name":                 true,
		"csiNodeStageSecretName":                         true,
		"csi.storage.k8s.io/node-stage-secret-namespace": false,
		"fsName": false,
	} {
		parameters := map[string]string{key: "key", key + "space": "ceph"}
		found := SecretFor(parameters, "node-stage") == corev1.SecretReference{Namespace: "ceph", Name: "key"}
		if found != want || NamesSecret(key) != want {
			t.Errorf("%s: SecretFor finds it: %t, NamesSecret = %t, want %t", key, found, NamesSecret(key), want)
		}
	}
}

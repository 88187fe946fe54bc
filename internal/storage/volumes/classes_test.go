package volumes

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyClassesOfTheOwnClusterAreRefused(t *testing.T) {
	class := func(name, provisioner, cluster string, defaultSince int64) storagev1.StorageClass {
		c := storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: name}, Provisioner: provisioner, Parameters: map[string]string{"clusterID": cluster}}
		if defaultSince > 0 {
			c.Annotations = map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}
			c.CreationTimestamp = metav1.NewTime(time.Unix(defaultSince, 0))
		}
		return c
	}
	own := class("own", "ns."+RBD, "ns", 2)
	legacy := map[string]string{corev1.BetaStorageClassAnnotation: "own"}

	for name, c := range map[string]struct {
		other       storagev1.StorageClass
		class       *string
		annotations map[string]string
		refused     bool
	}{
		"by name":               {class: new("own"), refused: true},
		"by the old annotation": {class: new("other"), annotations: legacy, refused: true},
		"no class at all":       {class: new("")},
		"another Ceph cluster":  {other: class("other", "ns."+RBD, "elsewhere", 0), class: new("other")},
		"another driver":        {other: class("other", "ebs.csi.aws.com", "ns", 0), class: new("other")},
		"the newer default":     {other: class("other", "ebs.csi.aws.com", "", 1), refused: true},
		"the older default":     {other: class("other", "ebs.csi.aws.com", "", 3)},
	} {
		pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Annotations: c.annotations}}
		pvc.Spec.StorageClassName = c.class
		if why := FindOwnClasses([]storagev1.StorageClass{own, c.other}, "ns").Refusal(pvc); (why != "") != c.refused {
			t.Errorf("%s: the refusal is %q, want one: %t", name, why, c.refused)
		}
	}
}

func TestEverySpellingOfASecret(t *testing.T) {
	for key, want := range map[string]bool{
		"csi.storage.k8s.io/node-stage-secret-name":      true,
		"csi.storage.k8s.io/secret-name":                 true,
		"csiNodeStageSecretName":                         true,
		"csi.storage.k8s.io/node-stage-secret-namespace": false,
		"fsName": false,
	} {
		found := SecretFor(map[string]string{key: "key", key + "space": "ceph"}, "node-stage") == corev1.SecretReference{Namespace: "ceph", Name: "key"}
		if found != want || NamesSecret(key) != want {
			t.Errorf("%s: SecretFor finds it: %t, NamesSecret = %t, want %t", key, found, NamesSecret(key), want)
		}
	}
}

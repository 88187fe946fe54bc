package migrate

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// consumer is a StorageClass, VolumeSnapshotClass or PersistentVolume, which tells a driver what Secrets and KMS to use.
type consumer struct {
	driver string
	// parameters have the keys of a StorageClass.
	parameters map[string]string
}

func (c consumer) usesKMS() bool {
	return c.parameters["encryptionKMSID"] != "" || c.parameters["encrypted"] == "true"
}

// readConsumers returns the consumers of all drivers. The classes alone would not do, because a static volume has no class,
// and the class of a volume can be deleted or replaced.
func readConsumers(ctx context.Context, c client.Reader) (all []consumer, err error) {
	err = kube.Each(ctx, c, &storagev1.StorageClassList{}, func(class *storagev1.StorageClass) {
		all = append(all, consumer{class.Provisioner, maps.Clone(class.Parameters)})
	})
	if err != nil {
		return nil, fmt.Errorf("listing StorageClasses: %w", err)
	}

	err = kube.Each(ctx, c, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if pv.Spec.CSI != nil {
			all = append(all, volumeConsumer(pv))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing PersistentVolumes: %w", err)
	}

	classes, err := listKind(ctx, c, schema.FromAPIVersionAndKind("snapshot.storage.k8s.io/v1", "VolumeSnapshotClass"))
	if err != nil {
		return nil, err
	}
	for _, class := range classes {
		parameters, _, _ := unstructured.NestedStringMap(class.Object, "parameters") // the CRD allows only strings
		all = append(all, consumer{valueAt[string](class.Object, "driver"), parameters})
	}
	return all, nil
}

// volumeConsumer returns the parameters of a class that would give a CSI volume its Secrets and its encryption.
func volumeConsumer(pv *corev1.PersistentVolume) consumer {
	const prefix = "csi.storage.k8s.io/"
	source := pv.Spec.CSI
	parameters := map[string]string{"encrypted": source.VolumeAttributes["encrypted"], "encryptionKMSID": source.VolumeAttributes["encryptionKMSID"]}
	if namespace := pv.Annotations["volume.kubernetes.io/provisioner-deletion-secret-namespace"]; namespace != "" {
		parameters[prefix+"provisioner-secret-namespace"] = namespace
	}

	for call, secret := range map[string]*corev1.SecretReference{
		"controller-publish": source.ControllerPublishSecretRef, "controller-expand": source.ControllerExpandSecretRef,
		"node-stage": source.NodeStageSecretRef, "node-publish": source.NodePublishSecretRef, "node-expand": source.NodeExpandSecretRef,
	} {
		if secret != nil {
			parameters[prefix+call+"-secret-name"] = secret.Name
			parameters[prefix+call+"-secret-namespace"] = secret.Namespace
		}
	}
	return consumer{source.Driver, parameters}
}

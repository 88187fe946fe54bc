package spec

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file is about the cephx keys of an OSD. A new OSD reads them from its disk. From its first key rotation on, it gets
// them from a Secret instead, so that its start does not depend on whether the disk has the new keys yet.

// KeyringApp labels those Secrets.
const KeyringApp = App + "-keyring"

// KeyringName returns the name of an OSD's Secret. Unlike the ID, the uuid is never reused.
func KeyringName(uuid string) string { return App + "-" + uuid + "-keyring" }

// Keyring builds an OSD's Secret. lockbox is the key of the Ceph user that fetches the OSD's dm-crypt key, and may be empty.
func Keyring(cluster podspec.Cluster, id int, uuid string, key, lockbox ceph.Secret) *corev1.Secret {
	file := cephconf.Keyring(ceph.OSDName(id), key.Reveal())
	if !lockbox.IsZero() {
		file += cephconf.Keyring(cephconf.Lockbox(uuid), lockbox.Reveal())
	}

	secret := cephx.Opaque(cluster, KeyringName(uuid), map[string][]byte{"keyring": []byte(file)})
	secret.Labels = map[string]string{"app": KeyringApp, "osd": strconv.Itoa(id)}
	return secret
}

// Keys describes the rotated keys of an OSD. The zero value means that it has none.
type Keys struct {
	// Secret is the name of the OSD's keyring Secret, and Version is the cephx.Version of that Secret.
	Secret, Version string
	// Status, if set, replaces CephxAnnotation.
	Status cephv1.CephxStatus
}

// AddKeyring makes an OSD start with the keys in its Secret.
func AddKeyring(deployment *appsv1.Deployment, keys Keys) {
	if keys.Secret == "" {
		return
	}

	pod := &deployment.Spec.Template
	deployment.Annotations[names.KeyringAnnotation] = keys.Secret
	pod.Annotations[podspec.KeyAnnotation] = keys.Version
	if keys.Status.KeyGeneration > 0 {
		pod.Annotations[CephxAnnotation] = fmt.Sprintf(`{"keyGeneration":%d,"keyCephVersion":%q}`, keys.Status.KeyGeneration, keys.Status.KeyCephVersion)
	}

	pod.Spec.Volumes = append(pod.Spec.Volumes, podspec.KeyringVolume(keys.Secret))
	for _, container := range containersNamed(&pod.Spec, "activate") {
		mount := corev1.VolumeMount{Name: podspec.VolumeKeyring, MountPath: cephconf.OSDKeyDir, ReadOnly: true}
		container.VolumeMounts = append(slices.Clip(container.VolumeMounts), mount)
	}
}

// KeyGeneration returns the generation in CephxAnnotation, or 0.
func KeyGeneration(d *appsv1.Deployment) uint32 {
	var status cephv1.CephxStatus
	_ = json.Unmarshal([]byte(d.Spec.Template.Annotations[CephxAnnotation]), &status)
	return status.KeyGeneration
}

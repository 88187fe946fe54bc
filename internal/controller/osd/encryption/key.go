package encryption

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// since returns when the key's record was created or its latest rotation began. It is zero without a record.
func (k *key) since() time.Time { return cmp.Or(k.Record, &osdkey.Record{}).Since }

// inUse reports whether the key's PVC or its OSD's Deployment exists.
func (k *key) inUse() bool { return k.Claim != nil || k.OSD != nil }

// unverified reports whether the Secret has no fingerprint to compare the stored key with.
func (k *key) unverified() bool { return k.Secret.Annotations[names.KeyFingerprintAnnotation] == "" }

// mayBeShared reports whether another cluster may use the same key in the KMS. That is so if the Secret is a copy, such as one
// restored from a backup: its owner annotation then differs from its UID, and the original cluster may still run.
func (k *key) mayBeShared() bool {
	owner := k.Secret.Annotations[names.KeyOwnerAnnotation]
	return k.Record.KMS.Provider() != kms.Secrets && owner != "" && owner != string(k.Secret.UID)
}

// inherited reports whether Rook ran the key's OSD for this very CephCluster, and not for one that this is a restored copy of,
// which would have another UID. Rook's Deployment is still there to tell, because it is adopted only after its key has a record.
func (k *key) inherited(cl *cephv1.CephCluster) bool {
	return k.hasRookPod() && slices.ContainsFunc(k.OSD.OwnerReferences, func(r metav1.OwnerReference) bool { return r.UID == cl.UID })
}

// rotationJobName returns the name of the Job that the key's rotation needs now, or "".
func (k *key) rotationJobName() string {
	if k.Record == nil || k.OSD == nil || k.Record.NextFingerprint == "" || k.Record.NextInstalled {
		return ""
	}
	return spec.RotationJobName(k.OSD, k.Record.NextFingerprint)
}

// testJobName returns the name of the Job that tests Proposed, or "".
func (k *key) testJobName() string {
	if k.Proposed == nil {
		return ""
	}
	return spec.RotationJobName(k.OSD, "test-"+wire.Fingerprint(string(k.Proposed)))
}

// hasRookPod reports whether the OSD has Rook's pod template, which knows only the current key and its
// original place.
func (k *key) hasRookPod() bool { return k.OSD != nil && len(spec.Mappings(k.OSD)) == 0 }

// podTriesBothKeys reports whether the OSD has a pod that tries both the current and the next key.
func (k *key) podTriesBothKeys() bool {
	deployment := k.OSD
	if deployment == nil || k.hasRookPod() || kube.Skipped(deployment) {
		return false
	}
	return deployment.Status.ObservedGeneration >= deployment.Generation && deployment.Status.UpdatedReplicas > 0
}

// running reports whether the OSD is ready in a pod that tries both keys.
func (k *key) running() bool { return k.podTriesBothKeys() && k.OSD.Status.ReadyReplicas > 0 }

// readable reports whether the key could be read from its recorded place.
func (k *key) readable() bool { return k.Stored.Reason == "" }

// state returns the value of the Secret's label names.KeyStateLabel.
func (k *key) state() string {
	// The order matters. Ready and Rotating allow a volume to be formatted and an OSD to be restarted, so every other state
	// comes before them.
	switch {
	case k.Record == nil:
		return osdkey.Pending
	case k.Record.New && k.inUse():
		return osdkey.Pending
	case !k.inUse():
		return osdkey.Orphaned
	case k.rejected():
		return reasonRejected
	case !k.readable():
		return k.Stored.Reason
	case k.Record.Next != nil:
		return osdkey.Rotating
	}
	return osdkey.Ready
}

// needsKey reports whether a new key is to be generated. That is safe only if no volume can depend on an earlier key.
func (k *key) needsKey() bool {
	osd, ok := deviceset.RecordOf(k.Claim)
	if !ok || k.Secret != nil || k.OSD != nil || osd.UUID != "" {
		return false
	}

	// The operator formats no volume before its key is available, and an unbound PVC has no volume. Any other PVC, such as
	// an adopted or restored one, may hold data that a new key would not open, even if no OSD is recorded on it.
	createdByOperator := osd.Template != ""
	unbound := k.Claim.Spec.VolumeName == ""
	return createdByOperator || unbound
}

package volumes

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
)

// This file reads and edits the state of volumes that are kept for undelete. When the PVC of such a volume is deleted, the
// operator changes the volume's reclaim policy to Retain, which makes it Temporary. At its Expiry, EndRetention sets the
// policy back to Delete.

// RootPath is the attribute with the directory that a static CephFS volume mounts.
const RootPath = "rootPath"

// retentionPattern accepts only valid label values that fit a time.Duration.
var retentionPattern = regexp.MustCompile(`^([1-9][0-9]{0,4})([smhd])$`)

// MaxOverdue is how long after its expiry time a kept volume or bucket may still expire. A longer delay means that it was in
// use, that the operator was down, or that etcd was restored and has lost an undelete. The retention then starts again.
const MaxOverdue = time.Hour

// ParseRetention parses the value of names.KeepDeletedAnnotation or names.RetentionLabel.
func ParseRetention(text string) (time.Duration, error) {
	match := retentionPattern.FindStringSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("%.20q is not a number from 1 to 99999 with one of the units s, m, h and d", text)
	}

	count, err := strconv.Atoi(match[1])
	units := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}
	return time.Duration(count) * units[match[2]], err
}

// Temporary reports whether a volume has the policy Retain only because the operator set it when the PVC in its claimRef
// was deleted. Any other Retain is the owner's choice.
func Temporary(pv *corev1.PersistentVolume) bool {
	_, isCeph := Of(pv)
	uid := pv.Labels[names.DeletedPVCLabel]
	samePVC := uid != "" && pv.Spec.ClaimRef != nil && uid == string(pv.Spec.ClaimRef.UID)
	retained := pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
	return isCeph && samePVC && retained && metav1.HasLabel(pv.ObjectMeta, names.RetentionLabel)
}

// Deleted reports whether the volume's PVC is gone. A volume whose claimRef has no UID is not Deleted, but Reserved.
func Deleted(pv *corev1.PersistentVolume) bool {
	return pv.Status.Phase == corev1.VolumeReleased && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID != ""
}

// Claim returns the volume's present or last PVC as namespace/name, or "".
func Claim(pv *corev1.PersistentVolume) string {
	if ref := pv.Spec.ClaimRef; ref != nil {
		return ref.Namespace + "/" + ref.Name
	}
	return ""
}

// Expiry returns when a volume that is kept for undelete is to be removed. It returns false if no removal is due: the
// annotation is missing or invalid, it was set for an earlier PVC, or the volume is being undeleted.
func Expiry(pv *corev1.PersistentVolume) (time.Time, bool) {
	at, err := time.Parse(time.RFC3339, pv.Annotations[names.ExpiresAtAnnotation])
	if err != nil {
		return time.Time{}, false
	}

	undeleting := pv.Annotations[names.UndeletingAnnotation] != ""
	return at, Temporary(pv) && Deleted(pv) && !undeleting
}

// ClearDeletion removes the label and annotations that describe the deletion of the volume's PVC.
func ClearDeletion(pv *corev1.PersistentVolume) {
	delete(pv.Labels, names.DeletedPVCLabel)
	delete(pv.Annotations, names.ExpiresAtAnnotation)
	delete(pv.Annotations, names.UndeletingAnnotation)
}

// Disown removes the operator's labels and annotations from a Temporary volume. The volume keeps the policy Retain for good.
func Disown(pv *corev1.PersistentVolume) {
	ClearDeletion(pv)
	delete(pv.Labels, names.RetentionLabel)
}

// BeginRetention retains the volume of a PVC that is being deleted. With a retention time, that makes the volume Temporary.
func BeginRetention(pv *corev1.PersistentVolume) {
	metav1.SetMetaDataLabel(&pv.ObjectMeta, names.DeletedPVCLabel, string(pv.Spec.ClaimRef.UID))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
}

// EndRetention gives a Temporary volume the policy Delete back. If its PVC is gone, the CSI driver then
// removes the data and the PersistentVolume. Deleting the PersistentVolume instead would leave the data in Ceph.
func EndRetention(pv *corev1.PersistentVolume) {
	Disown(pv)
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
}

// KeepsDeleted reports whether a class has undelete turned on. On a class of buckets, the annotation sets only how long they are kept.
func KeepsDeleted(class *storagev1.StorageClass) bool {
	return metav1.HasAnnotation(class.ObjectMeta, names.KeepDeletedAnnotation) && !strings.HasSuffix(class.Provisioner, names.BucketProvisioner)
}

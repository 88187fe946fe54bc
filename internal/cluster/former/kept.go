package former

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file recognizes peculiarities of the objects that Rook has left, which an adoption must either keep or replace.

// MustReplace returns why a daemon's pod template, as Rook wrote it, cannot stay in use after the adoption, or "".
func MustReplace(deployment *appsv1.Deployment) string {
	pod := &deployment.Spec.Template.Spec
	if HasMgrSidecar(deployment) {
		return "its sidecar needs Rook's RBAC; standbys restart first"
	}
	if hasContainer(pod.InitContainers, "encryption-kms-get-kek") {
		return "it needs Rook's RBAC to fetch its key from the KMS, and could not start again"
	}

	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		seen := sets.New[string]()
		for _, env := range container.Env {
			if seen.Has(env.Name) {
				return "it defines the variable " + env.Name + " twice, which server-side apply refuses"
			}
			seen.Insert(env.Name)
		}
	}
	return ""
}

// HasMgrSidecar reports whether d has the container with which Rook labels the active mgr. Without Rook's RBAC,
// that container exits at its next start, so the pod's readiness says nothing about the mgr.
func HasMgrSidecar(d *appsv1.Deployment) bool {
	return d != nil && hasContainer(d.Spec.Template.Spec.Containers, "watch-active")
}

func hasContainer(list []corev1.Container, name string) bool {
	return slices.ContainsFunc(list, func(c corev1.Container) bool { return c.Name == name })
}

// HasImpliedStandbys reports whether Rook runs standby MDS daemons that the spec does not ask for. Until 1.18 it ran one
// for each rank, even without activeStandby. daemons are the Deployments of the filesystem.
func HasImpliedStandbys(spec *cephv1.MetadataServerSpec, daemons map[string]*appsv1.Deployment) bool {
	if spec.ActiveStandby || spec.StandbyCount != nil {
		return false
	}
	for _, d := range daemons {
		if ReleaseOf(d).Before(19) {
			return true
		}
	}
	return false
}

// UserID returns the user in a Secret for ceph-csi. Until Rook 1.17, the Secrets for CephFS have only adminID and adminKey.
func UserID(s *corev1.Secret) string {
	return cmp.Or(string(s.Data["userID"]), string(s.Data["adminID"]))
}

// KeepAdminKeys copies userID and userKey of the desired Secret to its adminID and adminKey, if the live Secret has those
// keys. ceph-csi 3.13 and older mount no CephFS volume without them. live may be nil.
func KeepAdminKeys(want, live *corev1.Secret) {
	if live == nil || len(live.Data["adminID"]) == 0 {
		return
	}
	want.Data["adminID"] = want.Data["userID"]
	want.Data["adminKey"] = want.Data["userKey"]
}

// IsEarlyBucketClass reports whether a StorageClass for buckets has the provisioner name without a prefix, as in an
// installation from before Rook 1.3. No operator setting reveals such an installation. The parameter objectStoreNamespace
// tells which operator the class is for.
func IsEarlyBucketClass(class *storagev1.StorageClass) bool {
	return class.Provisioner == names.BucketProvisioner && class.Parameters["objectStoreNamespace"] != ""
}

// RestrictedClaimKeys returns the keys of a bucket claim's additionalConfig that the operator settings must now allow.
// Until Rook 1.16, every claim could use them.
func RestrictedClaimKeys() []string {
	return []string{"bucketMaxObjects", "bucketMaxSize", "bucketPolicy", "bucketLifecycle"}
}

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

// MustReplace returns why a pod template of Rook cannot be kept, or "".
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

// HasImpliedStandbys reports whether Rook runs standbys that the spec does not ask for. Until 1.18 it ran one for
// each rank, also without activeStandby. daemons are the Deployments of the filesystem.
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

// UserID returns the user in a Secret for ceph-csi. Until Rook 1.17, those of CephFS have only adminID and adminKey.
func UserID(s *corev1.Secret) string {
	return cmp.Or(string(s.Data["userID"]), string(s.Data["adminID"]))
}

// KeepAdminKeys repeats userID and userKey of want as adminID and adminKey, if live has those. ceph-csi 3.13 and
// older mount no CephFS volume without them. live may be nil.
func KeepAdminKeys(want, live *corev1.Secret) {
	if live == nil || len(live.Data["adminID"]) == 0 {
		return
	}
	want.Data["adminID"] = want.Data["userID"]
	want.Data["adminKey"] = want.Data["userKey"]
}

// IsEarlyBucketClass reports whether a class has the provisioner name of an installation from before Rook 1.3,
// which no setting reveals. The namespace of its store tells which operator it is for.
func IsEarlyBucketClass(class *storagev1.StorageClass) bool {
	return class.Provisioner == names.BucketProvisioner && class.Parameters["objectStoreNamespace"] != ""
}

// RestrictedClaimKeys returns the keys of a claim's additionalConfig that needed no permission until Rook 1.16.
func RestrictedClaimKeys() []string {
	return []string{"bucketMaxObjects", "bucketMaxSize", "bucketPolicy", "bucketLifecycle"}
}

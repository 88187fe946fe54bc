package retention

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Reasons of names.ConditionVolumeRetentionFailing.
const (
	reasonPermission = "PermissionMissing"
	reasonInvalid    = "InvalidRetention"
)

// reasonLimit is the reason of names.ConditionVolumeRetentionLimited, and of the event on a PVC.
const reasonLimit = "RetentionLimitReached"

// grant is the remedy for missing permissions.
var grant = advice.Do("set enableUndelete in the chart rook-ceph or apply undelete.yaml from the release's manifests")

// Report finds what keeps the other controllers from retaining volumes, for the status of every CephCluster.
type Report struct {
	access.Reader
	// Permitted says whether the operator may change PersistentVolumes and PVCs. Those controllers run only then.
	Permitted bool
}

// Conditions returns names.ConditionVolumeRetentionFailing and names.ConditionVolumeRetentionLimited. Those that
// do not apply have no status.
func (r Report) Conditions(ctx context.Context) ([]kit.Condition, error) {
	found, err := r.findProblems(ctx)
	if err != nil {
		return nil, err
	}
	return r.describe(found), nil
}

// problems is what a Report has found.
type problems struct {
	// retaining names the StorageClasses that have names.KeepDeletedAnnotation.
	retaining []string
	// invalid describes the errors in the annotations of those classes.
	invalid []string
	// limited describes the namespaces that have reached the limit of a class.
	limited []string
	// stranded counts the protected volumes that the operator may no longer change.
	stranded int
}

func (r Report) findProblems(ctx context.Context) (found problems, err error) {
	var classes storagev1.StorageClassList
	if err := r.Cache.List(ctx, &classes); err != nil {
		return found, fmt.Errorf("listing StorageClasses: %w", err)
	}

	for _, class := range classes.Items {
		if !volumes.KeepsDeleted(&class) {
			continue
		}

		found.retaining = append(found.retaining, class.Name)
		found.invalid = append(found.invalid, checkClass(&class)...)
		if !r.Permitted {
			continue
		}

		full, err := namespacesAtLimit(ctx, r.Cache, &class)
		if err != nil {
			return found, err
		}
		for namespace := range full {
			found.limited = append(found.limited, namespace+" for StorageClass "+class.Name)
		}
	}

	slices.Sort(found.limited)
	slices.Sort(found.retaining)
	slices.Sort(found.invalid)

	// Without the permissions, volumes that were protected earlier are stranded. They are counted only if no class has the
	// annotation, because the missing permissions are reported anyway then.
	if r.Permitted || len(found.retaining) > 0 {
		return found, nil
	}
	found.stranded, err = kit.Unwatched(ctx, "protected volumes", func() (count int, err error) {
		err = kube.Each(ctx, r.Live, &corev1.PersistentVolumeList{}, func(*volume) { count++ }, client.HasLabels{names.RetentionLabel})
		return count, err
	})
	return found, err
}

// checkClass describes what is wrong with the annotations of a class.
func checkClass(class *storagev1.StorageClass) (problems []string) {
	if volumes.DriverOf(class.Provisioner) == "" {
		return []string{fmt.Sprintf("StorageClass %s has %s, but its provisioner is not a Ceph CSI driver", class.Name, names.KeepDeletedAnnotation)}
	}

	if _, err := volumes.ParseRetention(class.Annotations[names.KeepDeletedAnnotation]); err != nil {
		problems = append(problems, fmt.Sprintf("%s of StorageClass %s: %v, so new volumes are not protected", names.KeepDeletedAnnotation, class.Name, err))
	}
	if _, err := volumes.KeptLimit(class); err != nil {
		problems = append(problems, fmt.Sprintf("%s of StorageClass %s: %v, so the default applies", names.KeepDeletedLimitAnnotation, class.Name, err))
	}
	return problems
}

// describe turns the problems into the two conditions. Of several failures, a missing permission is reported first.
func (r Report) describe(found problems) []kit.Condition {
	var failing, limited []cephv1.Problem
	if !r.Permitted && len(found.retaining) > 0 {
		message := fmt.Sprintf("StorageClass %s has %s, but the operator may not change PersistentVolumes and PVCs, so new volumes are not protected, "+
			"protected PVCs cannot be deleted and deleted ones do not expire", kit.Few(found.retaining), names.KeepDeletedAnnotation)
		failing = append(failing, cephv1.Problem{Reason: reasonPermission, Message: message, Remedy: grant})
	}
	if found.stranded > 0 {
		message := fmt.Sprintf("the operator may no longer change the %d PersistentVolume(s) with the label %s, so their PVCs cannot be deleted "+
			"and their data is never removed", found.stranded, names.RetentionLabel)
		// The command covers all clusters, and refuses a namespace.
		purge := advice.Do("end the protection, which destroys the data of all deleted PVCs").Command("kubectl castellan volume purge --all")
		failing = append(failing, cephv1.Problem{Reason: reasonPermission, Message: message, Remedy: grant.Otherwise(purge)})
	}
	for _, message := range found.invalid {
		failing = append(failing, cephv1.Problem{Reason: reasonInvalid, Message: message, Remedy: advice.Do("correct or remove the annotation")})
	}

	if len(found.limited) > 0 {
		message := "deleted volumes have reached their limit, so new ones are not protected, in namespace " + kit.Few(found.limited)
		limited = append(limited, cephv1.Problem{Reason: reasonLimit, Severity: cephv1.Warning, Message: message, Remedy: limitRemedy})
	}
	return []kit.Condition{kit.Reporting(names.ConditionVolumeRetentionFailing, failing...), kit.Reporting(names.ConditionVolumeRetentionLimited, limited...)}
}

package retention

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/volumes"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Reasons of names.ConditionVolumeRetentionFailing.
const (
	reasonPermission = "PermissionMissing"
	reasonInvalid    = "InvalidRetention"
)

const grant = "set enableUndelete in the chart rook-ceph or apply deploy/undelete.yaml"

// DefineReport returns the controller that sets names.ConditionVolumeRetentionFailing. permitted says whether that
// of Define runs.
func DefineReport(r access.Reader, permitted bool) kit.Definition {
	toClusters := func(ctx context.Context, cache client.Reader, _ kit.Object) []kit.Key {
		return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, "")
	}
	return kit.Define(reporter{r, permitted}, kit.Options{
		Name: "retention-report", Report: kit.Report{None: true},
		Watches: []kit.Watch{{Object: &storagev1.StorageClass{}, Map: toClusters, When: predicate.AnnotationChangedPredicate{}}},
	})
}

type reporter struct {
	access.Reader
	permitted bool
}

type problems struct {
	// asking names the classes with the annotation, and invalid describes their errors.
	asking, invalid []string
	// stranded counts the protected volumes that the operator may no longer change.
	stranded int
}

// New implements kit.Controller.
func (reporter) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (r reporter) Observe(ctx context.Context, _ *cephv1.CephCluster) (p problems, err error) {
	var classes storagev1.StorageClassList
	if err := r.Cache.List(ctx, &classes); err != nil {
		return p, fmt.Errorf("listing StorageClasses: %w", err)
	}
	for _, class := range classes.Items {
		if text, ok := class.Annotations[names.KeepDeletedAnnotation]; ok {
			p.asking = append(p.asking, class.Name)
			if _, err := volumes.ParseRetention(text); err != nil {
				p.invalid = append(p.invalid, fmt.Sprintf("StorageClass %s: %v", class.Name, err))
			} else if volumes.DriverOf(class.Provisioner) == "" {
				p.invalid = append(p.invalid, fmt.Sprintf("StorageClass %s: its provisioner is not a Ceph CSI driver", class.Name))
			}
		}
	}
	slices.Sort(p.asking)
	slices.Sort(p.invalid)
	if r.permitted || len(p.asking) > 0 {
		return p, nil
	}
	p.stranded, err = kit.Unwatched(ctx, "protected volumes", func() (count int, err error) {
		err = kube.Each(ctx, r.Live, &corev1.PersistentVolumeList{}, func(pv *volume) {
			if volumes.Protected(pv) {
				count++
			}
		}, client.HasLabels{names.RetentionLabel})
		return count, err
	})
	return p, err
}

// Plan implements kit.Controller.
func (r reporter) Plan(_ *cephv1.CephCluster, p problems) (plan kit.Plan) {
	c := kit.Condition{Type: names.ConditionVolumeRetentionFailing, Status: metav1.ConditionTrue, Reason: reasonPermission}
	switch {
	case !r.permitted && len(p.asking) > 0:
		c.Message = fmt.Sprintf("StorageClass %s has %s, but the operator may not change PersistentVolumes, so new volumes are not protected "+
			"and deleted ones do not expire (%s)", kit.Few(p.asking), names.KeepDeletedAnnotation, grant)
	case p.stranded > 0:
		c.Message = fmt.Sprintf("the operator may no longer change the %d PersistentVolume(s) with the label %s, so their data is never removed "+
			"(%s, or run kubectl castellan volume purge --all)", p.stranded, names.RetentionLabel, grant)
		plan.Next = time.Minute // there is no watch
	case len(p.invalid) > 0:
		c.Reason = reasonInvalid
		c.Message = fmt.Sprintf("%s; new volumes are not protected (correct or remove the annotation %s)", kit.FewOf(p.invalid, "; "), names.KeepDeletedAnnotation)
	default:
		c = kit.Condition{Type: c.Type}
	}
	plan.Conditions = []kit.Condition{c}
	return plan
}

// Teardown implements kit.Controller.
func (reporter) Teardown(*cephv1.CephCluster, problems) kit.Plan { return kit.Plan{} }

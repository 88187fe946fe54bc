package csi

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// operatorConfigController reports in an OperatorConfig's status whether it is in use.
type operatorConfigController struct {
	client client.Reader
	live   client.Reader
	files  *store.Store
	opt    Options
}

// operatorConfigState is the observed state for an OperatorConfig.
type operatorConfigState struct {
	// inUse names the one OperatorConfig that the operator reads. Any other is ignored.
	inUse          types.NamespacedName
	imageSetExists bool // also true if the OperatorConfig names no image set
	drivers        int  // the number of Drivers in all namespaces
	// blockingVolumes belong to the Drivers that depend on the defaults. They are read only while the OperatorConfig is
	// being deleted.
	blockingVolumes consumers.List
}

func operatorConfigParts(env kit.Env, files *store.Store, opt Options) (kit.Controller[*csiv1.OperatorConfig, operatorConfigState], kit.Options) {
	c := &operatorConfigController{client: env.Client, live: env.Live, files: files, opt: opt}
	toInUse := func(context.Context, client.Reader, client.Object) []kit.Key { return []kit.Key{opt.operatorConfig()} }
	return c, kit.Options{
		Name:      "csi-operator-config",
		Finalizer: names.CSIOperatorConfigFinalizer,
		Report:    reportWithDeletion(),
		Phases:    &kit.Phases{Failed: "Failed"},
		Watches:   []kit.Watch{{Object: &csiv1.Driver{}, Map: toInUse, When: kube.SpecChanged()}},
		Sources: []source.Source{files.Source(func(_ context.Context, cm *corev1.ConfigMap) []types.NamespacedName {
			if cm.Namespace != opt.OperatorNamespace {
				return nil
			}
			return []types.NamespacedName{opt.operatorConfig()}
		})},
	}
}

// New implements kit.Controller.
func (*operatorConfigController) New() *csiv1.OperatorConfig { return &csiv1.OperatorConfig{} }

// Observe implements kit.Controller.
func (c *operatorConfigController) Observe(ctx context.Context, obj *csiv1.OperatorConfig) (operatorConfigState, error) {
	state := operatorConfigState{inUse: c.opt.operatorConfig(), imageSetExists: true}
	list, err := kube.List(ctx, c.client, &csiv1.DriverList{})
	if err != nil {
		return state, err
	}
	state.drivers = len(list.Items)

	var images map[string]string
	if defaults := obj.Spec.DriverSpecDefaults; defaults != nil && defaults.ImageSet != nil {
		images, state.imageSetExists, err = c.files.Live(ctx, types.NamespacedName{Namespace: obj.Namespace, Name: defaults.ImageSet.Name})
		if err != nil {
			return state, err
		}
	}

	deletesDefaults := obj.DeletionTimestamp != nil && client.ObjectKeyFromObject(obj) == state.inUse
	if deletesDefaults && !child.Forced(obj) {
		state.blockingVolumes, err = c.findVolumes(ctx, obj.Spec.DriverSpecDefaults, images, list.Items)
	}
	return state, err
}

// findVolumes returns the volumes of those drivers whose pods would change without the defaults. They could lose their
// images, the kubelet's directory or their tolerations.
func (c *operatorConfigController) findVolumes(
	ctx context.Context, defaults *csiv1.DriverSpec, images map[string]string, drivers []csiv1.Driver,
) (consumers.List, error) {
	dependent := sets.New[string]()
	for _, driver := range drivers {
		var ownImages map[string]string
		if driver.Spec.ImageSet != nil {
			var err error
			ownImages, _, err = c.files.Live(ctx, types.NamespacedName{Namespace: driver.Namespace, Name: driver.Spec.ImageSet.Name})
			if err != nil {
				return nil, err
			}
		}

		in := driverState{opt: c.opt, defaults: defaults, imageSets: []map[string]string{images, ownImages}}.layoutInput(&driver)
		if layout.NeedsDefaults(in, driver.Spec, ownImages) {
			dependent.Insert(driver.Name)
		}
	}

	return consumers.Volumes(ctx, c.live, func(pv *corev1.PersistentVolume) bool { return pv.Spec.CSI != nil && dependent.Has(pv.Spec.CSI.Driver) })
}

// Plan implements kit.Controller.
func (*operatorConfigController) Plan(obj *csiv1.OperatorConfig, state operatorConfigState) kit.Plan {
	status := obj.DeepCopy()
	plan := kit.Plan{Status: status, Phase: "Ready"}
	status.Status.Drivers = 0
	var ready kit.Condition

	switch {
	case client.ObjectKeyFromObject(obj) != state.inUse:
		plan.Phase = "Ignored"
		status.Status.Message = fmt.Sprintf("not in use: the operator reads %s", state.inUse)
		ready = kit.Reporting(names.ConditionReady, cephv1.Problem{Reason: "NotInUse", Severity: cephv1.Warning, Message: status.Status.Message})
	case !state.imageSetExists:
		name := obj.Spec.DriverSpecDefaults.ImageSet.Name
		plan.Phase = "Failed"
		status.Status.Message = fmt.Sprintf("image set ConfigMap %s/%s not found", obj.Namespace, name)
		plan.Await(&kit.Wait{
			Reason:   ReasonImageSetNotFound,
			Message:  status.Status.Message,
			Remedy:   advice.Do("create it, or change spec.driverSpecDefaults.imageSet"),
			Severity: cephv1.Blocked,
			For:      10 * time.Minute,
		})
		ready = notReady(plan.Wait)
	default:
		status.Status.Drivers = int32(state.drivers)
		status.Status.Message = fmt.Sprintf("provides defaults for %d drivers", state.drivers)
		ready = kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: "InUse", Message: status.Status.Message}
	}

	ignored := kit.Condition{Type: names.ConditionSettingsIgnored}
	if log := obj.Spec.Log; log != nil && log.Verbosity > 0 {
		ignored = kit.Reporting(names.ConditionSettingsIgnored, cephv1.Problem{
			Reason: "Unsupported", Severity: cephv1.Warning, Message: "spec.log.verbosity has no effect",
			Remedy: advice.Do("set ROOK_LOG_LEVEL for the operator, or spec.driverSpecDefaults.log for drivers"),
		})
	}

	plan.Conditions = []kit.Condition{ready, ignored}
	return plan
}

// Teardown implements kit.Controller. The defaults stay in effect while it waits.
func (*operatorConfigController) Teardown(_ *csiv1.OperatorConfig, s operatorConfigState) kit.Plan {
	if len(s.blockingVolumes) == 0 {
		return kit.Plan{}
	}

	// The remedy deletes nothing, and is the same for every kind of volume.
	volumes := kit.Blockers{{Kind: s.blockingVolumes.Blockers().String(), Empty: true}}
	remedy := advice.Do("put its settings into the Drivers, or set the annotation " + names.ForceDeletionAnnotation + "=true to do without them")
	return kit.Plan{Wait: volumes.Wait(remedy)}
}

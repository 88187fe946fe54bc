package csi

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// operatorConfigController reports in an OperatorConfig's status whether it is in use.
type operatorConfigController struct {
	client client.Reader
	files  *store.Store
	opt    Options
}

// operatorConfigState is the observed state for an OperatorConfig.
type operatorConfigState struct {
	inUse    types.NamespacedName
	imageSet bool // the image set that it names exists, or it names none
	drivers  int
}

func operatorConfigParts(env kit.Env, files *store.Store, opt Options) (kit.Controller[*csiv1.OperatorConfig, operatorConfigState], kit.Options) {
	c := &operatorConfigController{client: env.Client, files: files, opt: opt}
	toInUse := func(context.Context, client.Reader, client.Object) []kit.Key { return []kit.Key{opt.operatorConfig()} }
	return c, kit.Options{
		Name:    "csi-operator-config",
		Phases:  &kit.Phases{Failed: "Failed"},
		Watches: []kit.Watch{{Object: &csiv1.Driver{}, Map: toInUse, When: kube.SpecChanged()}},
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
	s := operatorConfigState{inUse: c.opt.operatorConfig(), imageSet: true}
	list, err := kube.List(ctx, c.client, &csiv1.DriverList{})
	if err != nil {
		return s, err
	}
	s.drivers = len(list.Items)
	if d := obj.Spec.DriverSpecDefaults; d != nil && d.ImageSet != nil {
		if _, s.imageSet, err = c.files.Live(ctx, types.NamespacedName{Namespace: obj.Namespace, Name: d.ImageSet.Name}); err != nil {
			return s, err
		}
	}
	return s, nil
}

// Plan implements kit.Controller.
func (*operatorConfigController) Plan(obj *csiv1.OperatorConfig, s operatorConfigState) kit.Plan {
	status := obj.DeepCopy()
	p := kit.Plan{Status: status, Phase: "Ready"}
	ready := kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: "InUse"}
	status.Status.Drivers = 0
	switch {
	case client.ObjectKeyFromObject(obj) != s.inUse:
		p.Phase = "Ignored"
		ready.Status = metav1.ConditionFalse
		ready.Reason = "NotInUse"
		status.Status.Message = fmt.Sprintf("not in use: the operator reads %s", s.inUse)
	case !s.imageSet:
		name := obj.Spec.DriverSpecDefaults.ImageSet.Name
		p.Phase = "Failed"
		ready.Status = metav1.ConditionFalse
		ready.Reason = ReasonImageSetNotFound
		status.Status.Message = fmt.Sprintf("image set ConfigMap %s/%s not found", obj.Namespace, name)
		p.Await(&kit.Wait{
			Reason:  ReasonImageSetNotFound,
			Message: status.Status.Message,
			Hint:    "create it, or change spec.driverSpecDefaults.imageSet",
			Blocked: true,
			For:     10 * time.Minute,
		})
	default:
		status.Status.Drivers = int32(s.drivers)
		status.Status.Message = fmt.Sprintf("provides defaults for %d drivers", s.drivers)
	}
	ready.Message = status.Status.Message
	ignored := kit.Condition{Type: names.ConditionSettingsIgnored}
	if log := obj.Spec.Log; log != nil && log.Verbosity > 0 {
		ignored.Status = metav1.ConditionTrue
		ignored.Reason = "Unsupported"
		ignored.Message = "spec.log.verbosity has no effect: set ROOK_LOG_LEVEL for the operator, or spec.driverSpecDefaults.log for drivers"
	}
	p.Conditions = []kit.Condition{ready, ignored}
	return p
}

// Teardown implements kit.Controller. It runs only if a foreign finalizer holds the object.
func (c *operatorConfigController) Teardown(obj *csiv1.OperatorConfig, s operatorConfigState) kit.Plan {
	return c.Plan(obj, s)
}

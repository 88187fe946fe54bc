package csi

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// layoutInput returns the input of layout.Build.
func (s driverState) layoutInput(d *csiv1.Driver) layout.Input {
	in := layout.Input{
		Name:                 d.Name,
		Namespace:            d.Namespace,
		Owner:                layout.OwnerReference(d),
		Spec:                 layout.Merge(d.Spec, s.defaults),
		Images:               layout.Overlay(s.imageSets...),
		Nodes:                s.nodeCount,
		ServiceAccountPrefix: s.opt.ServiceAccountPrefix,
		OperatorImage:        s.opt.OperatorImage,
		OperatorPullPolicy:   s.opt.OperatorPullPolicy,
	}
	// The accounts are known only after observePrerequisites.
	if s.controllerAccount != "" {
		in.Spec.ControllerPlugin.ServiceAccountName = &s.controllerAccount
		in.Spec.NodePlugin.ServiceAccountName = &s.nodeAccount
	}
	return in
}

// hasSafeDefaults reports whether the driver is new, or was given names.SafeDefaultsAnnotation when it was.
// Two objects have the annotation, because either may be deleted and created again.
func (s driverState) hasSafeDefaults() bool {
	if s.daemonSet != nil {
		return metav1.HasAnnotation(s.daemonSet.ObjectMeta, names.SafeDefaultsAnnotation)
	}
	return s.csiDriver == nil || metav1.HasAnnotation(s.csiDriver.ObjectMeta, names.SafeDefaultsAnnotation)
}

// Plan implements kit.Controller.
func (*driverController) Plan(driver *csiv1.Driver, state driverState) kit.Plan {
	status := driver.DeepCopy()
	plan := kit.Plan{Status: status}

	switch {
	case len(state.missingImageSets) > 0:
		message := "image set ConfigMap " + strings.Join(state.missingImageSets, " and ") + " not found"
		return blockDriver(plan, status, ReasonImageSetNotFound, message, advice.Do("create it, or change spec.imageSet"))
	case state.otherOwner != "":
		return blockDriver(plan, status, ReasonNameTaken, "invalid driver name: CSIDriver "+driver.Name+" belongs to Driver "+state.otherOwner,
			advice.Do("use another name").Then("to move the driver here, delete that Driver with the annotation "+names.ForceDeletionAnnotation+
				"=true, after which its volumes cannot be mounted until this one runs"))
	// The CSIDriver of Rook's own plugin has no owner either, but the takeover claims it.
	case state.csiDriver != nil && !state.csiDriverHasOwner() && state.takeover == nil:
		return blockDriver(plan, status, ReasonNameTaken, "invalid driver name: CSIDriver "+driver.Name+" exists but is not owned by a Driver",
			advice.Do("use another name").
				Then("to take over its volumes instead, delete the workloads that serve it, which breaks FUSE and nbd mounts").
				Then("then give it to this Driver").Command(`kubectl annotate csidriver %s %s='{"Namespace":"%s","Name":"%s"}'`,
				driver.Name, layout.OwnerRefAnnotation, driver.Namespace, driver.Name))
	}

	// The spec must describe the pods of ceph-csi-operator before any workload is built from it.
	if adoption := state.planAdoption(driver); len(adoption.Do) > 0 {
		return adoption
	}

	input := state.layoutInput(driver)
	if state.hasSafeDefaults() {
		input.Spec = layout.WithSafeDefaults(input.Spec)
	}
	objects, err := state.build(driver, &input)
	if err != nil {
		status.Status.Message = err.Error()
		plan.Err = err
		return plan
	}

	// The workloads stay as they are while the new pods could not start, or could not open the encrypted volumes.
	plan.Wait = state.missingPrerequisite(driver.Namespace)
	if plan.Wait == nil && driver.DeletionTimestamp == nil {
		plan.Wait = awaitEdit(state.blockingVolumes, "spec.encryption", "remove the KMS configuration")
	}
	if plan.Wait != nil {
		state.setPodCounts(&status.Status)
		plan.Phase = "Failed"
		status.Status.Message = plan.Wait.Message
		return plan
	}

	// Rook's pods must be gone before ours start, because both use the same sockets on each node.
	plan.Do, plan.Wait = state.planTakeover()
	if plan.Wait != nil {
		status.Status.Message = plan.Wait.Message
		return plan
	}

	// These calls edit the desired objects, so that they keep parts of the existing ones.
	state.keepPods(objects)
	state.keepEgress(objects.ControllerPolicy)
	state.keepEgress(objects.AddonsPolicy)
	state.keepMountSettings(objects)

	if state.hasSafeDefaults() {
		metav1.SetMetaDataAnnotation(&objects.DaemonSet.ObjectMeta, names.SafeDefaultsAnnotation, "true")
		metav1.SetMetaDataAnnotation(&objects.CSIDriver.ObjectMeta, names.SafeDefaultsAnnotation, "true")
	}

	plan.Apply = objectsToApply(objects)
	if state.oldPod != "" {
		plan.Apply = slices.DeleteFunc(plan.Apply, func(o kit.Object) bool { return o == objects.DaemonSet })
		plan.Await(&kit.Wait{Reason: kit.ReasonTerminating, Message: "pod " + state.oldPod + " of the deleted node plugin is still stopping", For: time.Second})
	}

	for _, unwanted := range objects.Absent(input) {
		plan.Delete = append(plan.Delete, unwanted.(kit.Object))
	}

	if state.needsRecreatePatch(objects) {
		plan.Apply = plan.Apply[1:] // drops the Deployment, which the next reconcile applies
		plan.Do = append(plan.Do, recreateStrategy(state.deployment))
	}

	if state.attachRequiredChanges(objects) {
		old := &storagev1.CSIDriver{Name: driver.Name}
		plan.Do = append(plan.Do, kit.Delete{Object: old}, kit.Apply{Object: objects.CSIDriver})
	} else {
		plan.Apply = append(plan.Apply, objects.CSIDriver)
	}

	plan.Do = append(plan.Do, state.releaseLeases()...)
	plan.Conditions = []kit.Condition{warningsCondition(append(imageSetWarnings(driver), objects.Warnings...))}
	state.report(&plan, status, objects)
	return kit.Join(plan, state.lostPods.Plan())
}

// build returns the Driver's objects, after it has set in.VolumeCondition. An error names the invalid field.
func (s driverState) build(d *csiv1.Driver, in *layout.Input) (*layout.Objects, error) {
	var err error
	in.VolumeCondition, err = layout.VolumeCondition(d.Annotations)
	if err != nil {
		return nil, terminalIfFieldError(err)
	}

	objects, err := layout.Build(*in)
	return objects, terminalIfFieldError(err)
}

func terminalIfFieldError(err error) error {
	if f, ok := errors.AsType[*layout.FieldError](err); ok {
		return kit.Terminal(f.Field, "%s", f.Message)
	}
	return err
}

// keepMountSettings keeps the fields of an existing CSIDriver that change how volumes are mounted, and
// that no Driver field sets. Call it after keepPods.
func (s driverState) keepMountSettings(objects *layout.Objects) {
	if s.csiDriver == nil {
		return
	}
	have := s.csiDriver.Spec.DeepCopy()
	want := &objects.CSIDriver.Spec
	want.SELinuxMount = cmp.Or(have.SELinuxMount, want.SELinuxMount)

	// Rook leaves podInfoOnMount off. It keeps its value while the node pods are the adopted ones, so that the migration
	// itself changes nothing. It cannot stay off for good, because ceph-csi then lets any ServiceAccount mount a volume that
	// is restricted to certain accounts.
	if objects.DaemonSet.Annotations[names.AdoptedAnnotation] != "" {
		want.PodInfoOnMount = cmp.Or(have.PodInfoOnMount, want.PodInfoOnMount)
	}
}

// attachRequiredChanges reports whether the immutable attachRequired field changes, in which case the
// CSIDriver is recreated. Mounted volumes are not affected.
func (s driverState) attachRequiredChanges(o *layout.Objects) bool {
	return s.csiDriver != nil && s.csiDriver.Spec.AttachRequired != nil && *s.csiDriver.Spec.AttachRequired != *o.CSIDriver.Spec.AttachRequired
}

// needsRecreatePatch reports whether the Deployment needs a patch to switch to Recreate. The API
// server rejects Recreate while the defaulted rollingUpdate field is set, and an apply cannot
// remove a field it does not own.
func (s driverState) needsRecreatePatch(o *layout.Objects) bool {
	return s.deployment != nil && s.deployment.Spec.Strategy.RollingUpdate != nil && o.Deployment.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType
}

// recreateStrategy sets a Deployment's strategy to Recreate.
func recreateStrategy(d *appsv1.Deployment) kit.Patch {
	p := kit.Edit("setting strategy Recreate on "+kit.Name(d), d, func(d *appsv1.Deployment) {
		d.Spec.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
	})
	p.Unconditional = true
	return p
}

// objectsToApply returns the objects to apply, Deployment first, excluding the CSIDriver.
func objectsToApply(objects *layout.Objects) []kit.Object {
	list := []kit.Object{objects.Deployment, objects.DaemonSet}
	if objects.ControllerPolicy != nil {
		list = append(list, objects.ControllerPolicy)
	}
	if objects.Liveness != nil {
		list = append(list, objects.Liveness)
	}
	if objects.AddonsDaemonSet != nil {
		list = append(list, objects.AddonsDaemonSet, objects.AddonsPolicy)
	}
	return list
}

func warningsCondition(texts []string) kit.Condition {
	if len(texts) == 0 {
		return kit.Condition{Type: names.ConditionSpecHasWarnings, Status: metav1.ConditionFalse, Reason: "NoWarnings", Message: "no warnings"}
	}
	var problems []cephv1.Problem
	for _, text := range texts {
		problems = append(problems, cephv1.Problem{Reason: "SpecHasWarnings", Severity: cephv1.Warning, Message: text})
	}
	return kit.Reporting(names.ConditionSpecHasWarnings, problems...)
}

// blockDriver completes the plan of a Driver that needs user action.
func blockDriver(p kit.Plan, status *csiv1.Driver, reason, message string, remedy advice.Remedy) kit.Plan {
	p.Phase = "Failed"
	status.Status.Message = message
	p.Await(&kit.Wait{Reason: reason, Message: message, Remedy: remedy, Severity: cephv1.Blocked, For: time.Minute})
	return p
}

// ownsCSIDriver reports whether the CSIDriver of the Driver's name exists and belongs to it.
func (s driverState) ownsCSIDriver(d *csiv1.Driver) bool {
	if s.csiDriver == nil {
		return false
	}
	namespace, name, hasOwner := layout.OwnerOf(s.csiDriver.Annotations)
	return hasOwner && namespace == d.Namespace && name == d.Name
}

// Teardown implements kit.Controller. It waits for the driver's volumes. All objects except the CSIDriver are then
// garbage-collected.
func (*driverController) Teardown(driver *csiv1.Driver, state driverState) kit.Plan {
	if wait := awaitDeletion(state.blockingVolumes); wait != nil {
		return kit.Plan{Wait: wait}
	}

	// The CSIDriver is deleted last, and only if it belongs to this Driver.
	if len(state.disownActions) > 0 || !state.ownsCSIDriver(driver) {
		return kit.Plan{Do: state.disownActions}
	}
	return kit.Plan{Delete: []kit.Object{&storagev1.CSIDriver{Name: driver.Name, UID: state.csiDriver.UID}}}
}

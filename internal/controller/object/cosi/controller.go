// Package cosi runs Ceph's driver for the Container Object Storage Interface, as a CephCOSIDriver
// specifies. The driver serves the object stores of all clusters, so it belongs to none.
package cosi

import (
	"context"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
)

// Reasons of the conditions.
const (
	ReasonRunning                = "Running"
	ReasonDisabled               = "Disabled"
	ReasonNoObjectStore          = "NoObjectStore"
	ReasonCRDsMissing            = "COSICRDsMissing"
	ReasonServiceAccountNotFound = "ServiceAccountNotFound"
	ReasonNotReady               = "DriverNotReady"
)

// CRDs, ServiceAccounts and the pod are not watched, so the controller polls them.
const (
	// poll is the interval while the driver is not ready.
	poll = 5 * time.Second
	// resync is the interval otherwise.
	resync = time.Minute
)

// Define returns the CephCOSIDriver controller. served reports whether the API server has a kind. If it is nil, the COSI CRDs
// are taken to exist.
func Define(reader access.Reader, served func(schema.GroupVersionKind) (bool, error)) kit.Definition {
	drivers := func(ctx context.Context, cache client.Reader, _ kit.Object) []kit.Key {
		return kube.KeysIn(ctx, cache, &cephv1.CephCOSIDriverList{}, reader.Operator.Namespace)
	}

	return kit.Define(controller{reader, served}, kit.Options{
		Name:        "cephcosidriver",
		Concurrency: 1,
		Phases:      kit.RookPhases(&cephv1.CephCOSIDriver{}),
		AdoptFrom:   pods.FormerOperators(),
		Owns:        []kit.Object{&appsv1.Deployment{}},
		Watches:     []kit.Watch{{Object: &cephv1.CephObjectStore{}, Map: drivers, When: kube.SpecChanged()}},
	})
}

type controller struct {
	reader access.Reader
	served func(schema.GroupVersionKind) (bool, error)
}

// state is the observed state of a CephCOSIDriver.
type state struct {
	// rival is the name of an older CephCOSIDriver in the namespace, or "".
	rival      string
	deployment *appsv1.Deployment
	// run means that spec.deploymentStrategy calls for a driver now. The fields below are observed only if it is true.
	run bool
	// unmet is the wait for a missing CRD or ServiceAccount, or nil.
	unmet *kit.Wait
	// diagnosis says why the Deployment has not rolled out, or is nil.
	diagnosis *cephv1.Problem
	settings  settings.Settings
}

func (controller) New() *cephv1.CephCOSIDriver { return &cephv1.CephCOSIDriver{} }

func (c controller) Observe(ctx context.Context, driver *cephv1.CephCOSIDriver) (observed state, err error) {
	reader := c.reader
	if observed.rival, err = child.Rival(ctx, reader.Cache, driver); err != nil {
		return observed, err
	}
	if observed.deployment, err = kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(reader.Cache, reader.Live), client.ObjectKeyFromObject(driver)); err != nil {
		return observed, err
	}

	// A store that is being deleted counts, since the driver has to delete its buckets first.
	stores, err := kube.List(ctx, reader.Cache, &cephv1.CephObjectStoreList{}, client.UnsafeDisableDeepCopy)
	strategy := driver.Spec.EffectiveDeploymentStrategy()
	neededByStore := strategy == cephv1.COSIDeploymentStrategyAuto && len(stores.Items) > 0
	observed.run = strategy == cephv1.COSIDeploymentStrategyAlways || neededByStore
	if err != nil || !observed.run {
		return observed, err
	}

	if observed.unmet, err = c.prerequisites(ctx, driver.Namespace); err != nil {
		return observed, err
	}
	observed.settings, err = reader.Settings(ctx)
	if err != nil {
		return observed, err
	}
	if observed.deployment == nil || kube.RolledOut(observed.deployment) {
		return observed, nil
	}

	selector := client.MatchingLabels(observed.deployment.Spec.Selector.MatchLabels)
	list, err := kube.List(ctx, reader.Live, &corev1.PodList{}, client.InNamespace(driver.Namespace), selector)
	observed.diagnosis = diagnose.Deployment(observed.deployment, list.Items)
	return observed, err
}

// prerequisites returns a wait for the first thing that the pod needs and lacks, or nil.
func (c controller) prerequisites(ctx context.Context, namespace string) (*kit.Wait, error) {
	api := schema.GroupVersion{Group: "objectstorage.k8s.io", Version: "v1alpha1"}
	for _, kind := range []string{"Bucket", "BucketAccess", "BucketAccessClass", "BucketClaim", "BucketClass"} {
		if c.served == nil {
			break
		}
		served, err := c.served(api.WithKind(kind))
		if err != nil || !served {
			return &kit.Wait{Reason: ReasonCRDsMissing, Message: "kind " + kind + " of " + api.String() + " is not installed",
				Remedy: advice.Do("install the COSI CRDs and controller, version v0.2"), Severity: cephv1.Blocked, For: poll}, err
		}
	}

	found, err := kube.Get(ctx, c.reader.Live, kit.Key{Namespace: namespace, Name: account}, &corev1.ServiceAccount{})
	if err != nil || !found {
		return &kit.Wait{Reason: ReasonServiceAccountNotFound, Message: "ServiceAccount " + account + " does not exist",
			Remedy: advice.Do("set enableCOSI in the chart rook-ceph or apply cosi.yaml from the release's manifests"), Severity: cephv1.Blocked, For: poll}, err
	}
	return nil, nil
}

func (c controller) Plan(driver *cephv1.CephCOSIDriver, observed state) kit.Plan {
	operator := c.reader.Operator
	isDriver := func(container corev1.Container) bool { return container.Name == app }
	switch {
	case driver.Namespace != operator.Namespace:
		return kit.Plan{Err: kit.Terminal("metadata.namespace", "the driver runs in the operator's namespace, %s", operator.Namespace)}
	case observed.rival != "":
		return child.Conflict("metadata.name", "there can be only one CephCOSIDriver, and %s is older", observed.rival)
	case observed.deployment != nil && !slices.ContainsFunc(observed.deployment.Spec.Template.Spec.Containers, isDriver):
		return child.Conflict("metadata.name", "Deployment %s is not a COSI driver: use the name %s", driver.Name, app)
	case !observed.run:
		return stop(driver, observed)
	}
	if err := child.CheckPods(observed.settings.Children, &driver.Spec); err != nil {
		return kit.Plan{Err: err}
	}

	plan := kit.Plan{Wait: observed.unmet, Next: resync}
	if observed.unmet == nil {
		want := deployment(driver, c.reader.Operator, observed)
		plan.Apply = []kit.Object{want}
		if observed.deployment == nil || !pods.UpToDate(observed.deployment, want) || !kube.RolledOut(observed.deployment) {
			plan.Wait = &kit.Wait{Reason: ReasonNotReady, Message: "Deployment " + driver.Name + " is not ready", For: poll}
			if observed.diagnosis != nil {
				plan.Wait.Severity = cephv1.Blocked
				plan.Wait.Problem = plan.Wait.Because(observed.diagnosis)
			}
		}
	}

	plan.Conditions = available(metav1.ConditionTrue, ReasonRunning, "driver "+driverPrefix+".ceph.objectstorage.k8s.io is running")
	if plan.Wait != nil {
		plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionAvailable, plan.Wait.Problems()...)}
	}
	return plan
}

// stop plans a driver that is not to run: it reports why, and deletes the Deployment.
func stop(driver *cephv1.CephCOSIDriver, observed state) kit.Plan {
	plan := kit.Plan{Conditions: available(metav1.ConditionFalse, ReasonNoObjectStore, "the driver starts when there is a CephObjectStore")}
	if driver.Spec.DeploymentStrategy == cephv1.COSIDeploymentStrategyNever {
		plan.Conditions = available(metav1.ConditionFalse, ReasonDisabled, "spec.deploymentStrategy is Never")
	}

	if observed.deployment != nil {
		plan.Delete = []kit.Object{observed.deployment}
		plan.IfUnchanged = []kit.Object{driver}
	}
	return plan
}

func available(status metav1.ConditionStatus, reason, message string) []kit.Condition {
	return []kit.Condition{{Type: names.ConditionAvailable, Status: status, Reason: reason, Message: message}}
}

// Teardown leaves the Deployment to garbage collection. Buckets and their credentials stay.
func (controller) Teardown(*cephv1.CephCOSIDriver, state) kit.Plan { return kit.Plan{} }

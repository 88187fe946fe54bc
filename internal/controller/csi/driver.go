package csi

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// Reasons of a Driver's conditions.
const (
	ReasonImageSetNotFound       = "ImageSetNotFound"
	ReasonServiceAccountNotFound = "ServiceAccountNotFound"
	ReasonKMSConfigNotFound      = "KMSConfigNotFound"
	ReasonNameTaken              = "DriverNameTaken"
	ReasonRollingOut             = "RollingOut"
	ReasonPodsFailing            = "PodsFailing"
)

// prerequisitePoll is how often a missing ServiceAccount or KMS ConfigMap is read again. They are not watched.
const prerequisitePoll = 5 * time.Second

// driverController reconciles Drivers.
type driverController struct {
	client client.Reader
	live   client.Reader
	files  *store.Store
	opt    Options
}

// driverState is the observed state for the objects of a Driver.
type driverState struct {
	opt Options

	// defaults come from the OperatorConfig, and may be nil.
	defaults *csiv1.DriverSpec
	// imageSets are ordered by precedence, lowest first. missingImageSets names those that do not exist.
	imageSets        []map[string]string
	missingImageSets []string
	nodeCount        int

	// missingServiceAccounts are needed by the pods, but do not exist.
	missingServiceAccounts []string
	// controllerAccount and nodeAccount are the ServiceAccounts to use.
	controllerAccount, nodeAccount string
	// missingKMS names the KMS ConfigMap if it does not exist or lacks the key that the pods mount.
	missingKMS string

	// csiDriver is the CSIDriver object with the Driver's name, or nil.
	csiDriver *storagev1.CSIDriver
	// otherOwner is "namespace/name" of another existing Driver that owns csiDriver, or "".
	otherOwner string

	// deployment runs the controller plugin, daemonSet the node plugin, and addons the nodes' csi-addons sidecar. Each is
	// nil if it does not exist.
	deployment *appsv1.Deployment
	daemonSet  *appsv1.DaemonSet
	addons     *appsv1.DaemonSet

	// diagnoses explain, for a stuck workload, why its first failing pod does not run.
	diagnoses []cephv1.Problem
	// podsFailing is true if one of those pods needs the user's help, so that waiting for the rollout is not enough.
	podsFailing bool
	// lostPods are the controller plugin's pods on lost nodes. They are looked for only while its Deployment is stuck.
	lostPods daemons.LostPods
	// oldPod names a pod of a deleted node plugin DaemonSet that may still run.
	oldPod string
	// abandonedLeases are leader election Leases whose holder is none of the controller plugin's present pods.
	abandonedLeases []*coordinationv1.Lease
	// policies are the NetworkPolicies of the workloads.
	policies []*networkingv1.NetworkPolicy
	// takeover is nil unless the Driver is replacing pods that Rook runs itself.
	takeover *former.Takeover

	// blockingVolumes block the Driver's deletion, or the removal of its KMS configuration.
	blockingVolumes consumers.List
	// disownActions are set only while the Driver is being deleted: see disown.
	disownActions []kit.Action
}

func driverParts(env kit.Env, files *store.Store, opt Options) (kit.Controller[*csiv1.Driver, driverState], kit.Options) {
	c := &driverController{client: env.Client, live: env.Live, files: files, opt: opt}
	node := &metav1.PartialObjectMetadata{}
	node.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Node"))

	return c, kit.Options{
		Name:             "csi-driver",
		Finalizer:        names.CSIDriverFinalizer,
		PlanWhileBlocked: true,
		Report:           reportWithDeletion(),
		Phases:           &kit.Phases{Ready: "Ready", Waiting: "Progressing", Failed: "Failed", Deleting: "Deleting"},
		AdoptFrom:        sets.New("manager", "ceph-csi-operator"),
		Owns:             []kit.Object{&appsv1.Deployment{}, &appsv1.DaemonSet{}, &corev1.Service{}, &networkingv1.NetworkPolicy{}},
		Watches: []kit.Watch{
			{Object: &csiv1.OperatorConfig{}, Map: allDrivers, When: kube.SpecChanged()},
			{Object: &storagev1.CSIDriver{}, Map: driverOfCSIDriver},
			{Object: node, Map: allDrivers, When: nodeAddedOrRemoved(), MetadataOnly: true},
		},
		Sources: []source.Source{files.Source(func(ctx context.Context, cm *corev1.ConfigMap) []types.NamespacedName {
			return driversOfConfigMap(ctx, env.Client, cm, opt)
		})},
	}
}

// allDrivers maps anything to every Driver: the OperatorConfig, and the number of
// nodes, concern them all.
func allDrivers(ctx context.Context, cache client.Reader, _ client.Object) []kit.Key {
	return kube.KeysIn(ctx, cache, &csiv1.DriverList{}, "")
}

// driverOfCSIDriver maps a CSIDriver to the Drivers of its name: its owner, and any that wait for the name to be free.
func driverOfCSIDriver(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	return kube.KeysWhere(ctx, cache, &csiv1.DriverList{}, "", func(driver *csiv1.Driver) bool { return driver.Name == obj.GetName() })
}

// driversOfConfigMap finds the Drivers whose images a ConfigMap holds.
func driversOfConfigMap(ctx context.Context, cache client.Reader, cm *corev1.ConfigMap, opt Options) []kit.Key {
	return kube.KeysWhere(ctx, cache, &csiv1.DriverList{}, "", func(driver *csiv1.Driver) bool {
		isOwnImageSet := driver.Namespace == cm.Namespace && imageSetName(&driver.Spec) == cm.Name
		// The OperatorConfig's image set applies to every Driver.
		return isOwnImageSet || (cm.Namespace == opt.OperatorNamespace && defaultImageSetName(ctx, cache, opt) == cm.Name)
	})
}

// defaultImageSetName returns the name of the OperatorConfig's default image set, or "" if that is unset or cannot be read.
func defaultImageSetName(ctx context.Context, cache client.Reader, opt Options) string {
	var config csiv1.OperatorConfig
	_, _ = kube.Get(ctx, cache, opt.operatorConfig(), &config)
	return imageSetName(config.Spec.DriverSpecDefaults)
}

// imageSetName returns the name of the ConfigMap in spec.imageSet, or "". spec may be nil.
func imageSetName(spec *csiv1.DriverSpec) string {
	if spec == nil || spec.ImageSet == nil {
		return ""
	}
	return spec.ImageSet.Name
}

// nodeAddedOrRemoved matches node creation and deletion, but not heartbeats.
func nodeAddedOrRemoved() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }}
}

// New implements kit.Controller.
func (*driverController) New() *csiv1.Driver { return &csiv1.Driver{} }

package csi

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Observe implements kit.Controller.
func (c *driverController) Observe(ctx context.Context, driver *csiv1.Driver) (driverState, error) {
	state := driverState{opt: c.opt}
	if !driver.DeletionTimestamp.IsZero() {
		var err error
		state.disownActions, err = findDisownActions(ctx, c.client, c.files, driver.Namespace)
		if err != nil {
			return state, err
		}
	}

	// Each step may use what the earlier ones have set.
	steps := []func(context.Context, *csiv1.Driver, *driverState) error{
		c.observeDefaults,
		c.observeImages, // needs the defaults
		c.observeNodes,
		c.observeObjects, // needs the defaults; all later steps need its workloads
		c.observePrerequisites,
		c.observeVolumes,
		c.observePods,
		c.observeOldPods,
		c.observePolicies,
		c.observeLeases,
		c.observeTakeover, // last, because Rook's pods are deleted on the basis of what it reads
	}
	for _, read := range steps {
		if err := read(ctx, driver, &state); err != nil {
			return state, err
		}
	}
	return state, nil
}

// observeVolumes finds the volumes that a deletion or an edit of the Driver would make unusable.
func (c *driverController) observeVolumes(ctx context.Context, driver *csiv1.Driver, state *driverState) (err error) {
	finder := volumeFinder{c.client, c.live}

	// If the CSIDriver belongs to someone else, so do the volumes with this driver name.
	servesVolumes := state.csiDriver == nil || state.ownsCSIDriver(driver)
	dropsKMS := state.daemonSet != nil && layout.MountsKMS(state.daemonSet.Spec.Template.Spec) && state.layoutInput(driver).Spec.Encryption == nil

	switch {
	case driver.DeletionTimestamp != nil && servesVolumes:
		state.blockingVolumes, err = finder.ofDriver(ctx, driver, func(volumes.Volume) bool { return true })
	case driver.DeletionTimestamp == nil && dropsKMS:
		state.blockingVolumes, err = finder.ofDriver(ctx, driver, func(v volumes.Volume) bool { return v.Attributes["encryptionKMSID"] != "" })
	}
	return err
}

// observePods diagnoses the stuck workloads, which are incomplete and whose pod counts have not changed since the last
// reconcile. Driver pods are not cached, so they are not listed while a rollout advances.
func (c *driverController) observePods(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	// A crashing pod counts as available for a moment after each start. So once pods are failing, changed counts do not mean
	// progress.
	ready := meta.FindStatusCondition(driver.Status.Conditions, names.ConditionReady)
	wasFailing := ready != nil && ready.Reason == ReasonPodsFailing
	stuck := func(current, reported *csiv1.PodCount) bool {
		return current != nil && !current.Complete() && (ptr.Equal(current, reported) || wasFailing)
	}

	if stuck(countDeployment(state.deployment), driver.Status.ControllerPlugin) {
		if err := c.observeControllerPods(ctx, driver, state); err != nil {
			return err
		}
	}

	// Only one DaemonSet is diagnosed, and the node plugin comes first.
	var selector *metav1.LabelSelector
	switch {
	case stuck(countDaemonSet(state.daemonSet), driver.Status.NodePlugin):
		selector = state.daemonSet.Spec.Selector
	case stuck(countDaemonSet(state.addons), driver.Status.NodePluginAddons):
		selector = state.addons.Spec.Selector
	default:
		return nil
	}

	pods, err := c.listPods(ctx, driver.Namespace, selector.MatchLabels)
	if err != nil {
		return err
	}
	if diagnosis, _ := firstDiagnosis(pods); diagnosis != nil {
		state.diagnoses = append(state.diagnoses, *diagnosis)
		state.podsFailing = true
	}
	return nil
}

// observeControllerPods diagnoses the stuck controller plugin, and finds its pods on lost nodes.
func (c *driverController) observeControllerPods(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	pods, err := c.listPods(ctx, driver.Namespace, state.deployment.Spec.Selector.MatchLabels)
	if err != nil {
		return err
	}

	if problem := diagnose.Deployment(state.deployment, nil); problem != nil {
		state.diagnoses = append(state.diagnoses, *problem)
		state.podsFailing = true
	} else if diagnosis, pod := firstDiagnosis(pods); diagnosis != nil {
		// A standby finds no node while one of two nodes is drained. Volumes work without it.
		standbyWithoutNode := pod.Spec.NodeName == "" && state.deployment.Status.AvailableReplicas > 0
		state.diagnoses = append(state.diagnoses, *diagnosis)
		state.podsFailing = !standbyWithoutNode
	}

	// A pod on a lost node may be deleted without delay even if it still runs, because its sidecars act only while they hold
	// their Leases. Nodes are read live, because the cache has only their metadata.
	state.lostPods, err = daemons.ObserveLostPods(ctx, access.Reader{Cache: c.live, Live: c.live}, pods, 0)
	return err
}

func (c *driverController) listPods(ctx context.Context, namespace string, labels client.MatchingLabels) ([]corev1.Pod, error) {
	list, err := kube.List(ctx, c.live, &corev1.PodList{}, client.InNamespace(namespace), labels)
	if err != nil {
		return nil, fmt.Errorf("listing the driver's pods: %w", err)
	}
	return list.Items, nil
}

// firstDiagnosis explains the first pod that does not run, or returns nil.
func firstDiagnosis(pods []corev1.Pod) (*cephv1.Problem, *corev1.Pod) {
	for i := range pods {
		pod := &pods[i]
		if diagnosis := diagnose.Pod(pod); diagnosis != nil {
			return diagnosis, pod
		}
	}
	return nil, nil
}

// observeOldPods looks for the pods of a deleted DaemonSet, which must end before new ones start. A stopping
// registrar removes the socket even if a new pod has recreated it, which would leave the node without the driver.
func (c *driverController) observeOldPods(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	app := driver.Name + "-nodeplugin"
	if state.daemonSet != nil || len(validation.IsValidLabelValue(app)) > 0 { // Plan refuses such a name
		return nil
	}

	pods, err := c.listPods(ctx, driver.Namespace, client.MatchingLabels{"app": app})
	if err != nil {
		return err
	}
	for _, pod := range pods {
		if endsSoon(&pod, kit.Now(ctx)) {
			state.oldPod = pod.Name
		}
	}
	return nil
}

// endsSoon reports whether a pod of a deleted workload is worth waiting for.
func endsSoon(pod *corev1.Pod, now time.Time) bool {
	if pod.DeletionTimestamp == nil {
		// The garbage collector is about to delete a pod that has an owner. An orphan stays, and a new DaemonSet adopts it.
		return len(pod.OwnerReferences) > 0
	}

	// DeletionTimestamp is the end of the grace period. A pod that outlasts it is on a lost node, and may never end.
	return now.Before(pod.DeletionTimestamp.Add(10 * time.Second))
}

func (c *driverController) observeDefaults(ctx context.Context, _ *csiv1.Driver, state *driverState) error {
	var config csiv1.OperatorConfig
	_, err := kube.Get(ctx, c.client, c.opt.operatorConfig(), &config)
	state.defaults = config.Spec.DriverSpecDefaults
	return err
}

// observeImages reads the OperatorConfig's image set and then the Driver's, which takes precedence.
func (c *driverController) observeImages(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	var keys []types.NamespacedName
	if state.defaults != nil && state.defaults.ImageSet != nil {
		keys = append(keys, types.NamespacedName{Namespace: c.opt.OperatorNamespace, Name: state.defaults.ImageSet.Name})
	}
	if driver.Spec.ImageSet != nil {
		keys = append(keys, types.NamespacedName{Namespace: driver.Namespace, Name: driver.Spec.ImageSet.Name})
	}

	for _, key := range keys {
		set, found, err := c.files.Live(ctx, key)
		if err != nil {
			return fmt.Errorf("reading image set %s: %w", key, err)
		}
		if !found {
			state.missingImageSets = append(state.missingImageSets, key.String())
		}
		state.imageSets = append(state.imageSets, set)
	}
	return nil
}

func (c *driverController) observeNodes(ctx context.Context, _ *csiv1.Driver, state *driverState) error {
	nodes := &metav1.PartialObjectMetadataList{}
	nodes.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NodeList"))
	if err := c.client.List(ctx, nodes); err != nil {
		return fmt.Errorf("counting nodes: %w", err)
	}
	state.nodeCount = len(nodes.Items)
	return nil
}

// observeObjects reads the Driver's workloads and its CSIDriver, and finds out whether another Driver owns that
// CSIDriver.
func (c *driverController) observeObjects(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	key := func(suffix string) types.NamespacedName {
		return types.NamespacedName{Namespace: driver.Namespace, Name: driver.Name + suffix}
	}

	reader := kube.CacheFirst(c.client, c.live) // the cache lacks a former operator's workloads
	var err error
	state.deployment, err = kube.Lookup[appsv1.Deployment](ctx, reader, key("-ctrlplugin"))
	if err != nil {
		return err
	}
	state.daemonSet, err = kube.Lookup[appsv1.DaemonSet](ctx, reader, key("-nodeplugin"))
	if err != nil {
		return err
	}

	// Without csi-addons the DaemonSet is normally absent, so only the cache is asked. Each miss would otherwise be a request.
	if !*state.layoutInput(driver).Spec.DeployCsiAddons {
		reader = c.client
	}
	state.addons, err = kube.Lookup[appsv1.DaemonSet](ctx, reader, key("-nodeplugin-csi-addons"))
	if err != nil {
		return err
	}

	state.csiDriver, err = kube.Lookup[storagev1.CSIDriver](ctx, c.client, types.NamespacedName{Name: driver.Name})
	if err != nil {
		return err
	}
	if state.csiDriver == nil {
		return nil
	}

	namespace, name, hasOwner := layout.OwnerOf(state.csiDriver.Annotations)
	if !hasOwner || state.ownsCSIDriver(driver) {
		return nil
	}

	// The other Driver may be gone, and its CSIDriver left behind.
	found, err := kube.Get(ctx, c.live, types.NamespacedName{Namespace: namespace, Name: name}, &csiv1.Driver{})
	if found {
		state.otherOwner = namespace + "/" + name
	}
	return err
}

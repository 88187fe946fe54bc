package csi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
)

// Reasons of a Driver's conditions.
const (
	ReasonImageSetNotFound       = "ImageSetNotFound"
	ReasonServiceAccountNotFound = "ServiceAccountNotFound"
	ReasonKMSConfigNotFound      = "KMSConfigNotFound"
	ReasonNameTaken              = "DriverNameTaken"
	ReasonRollingOut             = "RollingOut"
)

// prerequisitePoll is how often a missing prerequisite of the pods is looked for. It is not watched.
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
	opt      Options
	defaults *csiv1.DriverSpec
	// images are the image sets, lowest precedence first; missing lists those not found.
	images  []map[string]string
	missing []string
	nodes   int
	// accounts are the names of service accounts that do not exist.
	accounts []string
	// controllerAccount and nodeAccount are the ServiceAccounts to use.
	controllerAccount, nodeAccount string
	// missingKMS is the KMS ConfigMap if it cannot be mounted.
	missingKMS string
	disown     []kit.Action
	csiDriver  *storagev1.CSIDriver // nil: there is none
	// otherOwner is the other Driver that owns the CSIDriver, if it exists.
	otherOwner string
	deployment *appsv1.Deployment
	daemonSet  *appsv1.DaemonSet
	addons     *appsv1.DaemonSet
	// diagnosis explains the first pod that does not run.
	diagnosis string
	// lost are the controller's pods on lost nodes. They are looked for only while it is stuck.
	lost daemons.LostPods
	// oldPod names a pod of a deleted node plugin DaemonSet that may still run.
	oldPod string
	// policies are the NetworkPolicies of the workloads.
	policies []*networkingv1.NetworkPolicy
	// takeover is nil unless the Driver is replacing pods that Rook runs itself.
	takeover *former.Takeover
}

func driverParts(env kit.Env, files *store.Store, opt Options) (kit.Controller[*csiv1.Driver, driverState], kit.Options) {
	c := &driverController{client: env.Client, live: env.Live, files: files, opt: opt}
	all := allDrivers
	node := &metav1.PartialObjectMetadata{}
	node.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Node"))
	return c, kit.Options{
		Name:      "csi-driver",
		Finalizer: names.CSIDriverFinalizer,
		Phases:    &kit.Phases{Ready: "Ready", Waiting: "Progressing", Failed: "Failed", Deleting: "Deleting"},
		AdoptFrom: sets.New("manager", "ceph-csi-operator"),
		Owns:      []kit.Object{&appsv1.Deployment{}, &appsv1.DaemonSet{}, &corev1.Service{}, &networkingv1.NetworkPolicy{}},
		Watches: []kit.Watch{
			{Object: &csiv1.OperatorConfig{}, Map: all, When: kube.SpecChanged()},
			{Object: &storagev1.CSIDriver{}, Map: driverOfCSIDriver},
			{Object: node, Map: all, When: nodesChanged(), MetadataOnly: true},
		},
		Sources: []source.Source{files.Source(func(ctx context.Context, cm *corev1.ConfigMap) []types.NamespacedName {
			return driversOfConfigMap(ctx, env.Client, cm, opt)
		})},
	}
}

// allDrivers maps anything to every Driver: the OperatorConfig, and the number of
// nodes, concern them all.
func allDrivers(ctx context.Context, cache client.Reader, _ client.Object) []kit.Key {
	list, err := kube.List(ctx, cache, &csiv1.DriverList{})
	if err != nil {
		return nil // the cache has not synced yet; every Driver is reconciled once it has
	}
	var keys []kit.Key
	for i := range list.Items {
		keys = append(keys, client.ObjectKeyFromObject(&list.Items[i]))
	}
	return keys
}

// driverOfCSIDriver finds the Driver by the annotation, and Drivers of the name that
// wait for it to be free.
func driverOfCSIDriver(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	var keys []kit.Key
	for _, key := range allDrivers(ctx, cache, obj) {
		if key.Name == obj.GetName() {
			keys = append(keys, key)
		}
	}
	return keys
}

// driversOfConfigMap finds the Drivers whose images a ConfigMap holds.
func driversOfConfigMap(ctx context.Context, cache client.Reader, cm *corev1.ConfigMap, opt Options) []kit.Key {
	list, err := kube.List(ctx, cache, &csiv1.DriverList{})
	if err != nil {
		return nil
	}
	var keys []kit.Key
	for i := range list.Items {
		d := &list.Items[i]
		own := d.Namespace == cm.Namespace && d.Spec.ImageSet != nil && d.Spec.ImageSet.Name == cm.Name
		// Which ConfigMap the OperatorConfig names is looked up by the reconcile.
		if own || (cm.Namespace == opt.OperatorNamespace && imageSetOf(ctx, cache, opt) == cm.Name) {
			keys = append(keys, client.ObjectKeyFromObject(d))
		}
	}
	return keys
}

func imageSetOf(ctx context.Context, cache client.Reader, opt Options) string {
	oc := &csiv1.OperatorConfig{}
	found, err := kube.Get(ctx, cache, opt.operatorConfig(), oc)
	if err != nil || !found || oc.Spec.DriverSpecDefaults == nil || oc.Spec.DriverSpecDefaults.ImageSet == nil {
		return ""
	}
	return oc.Spec.DriverSpecDefaults.ImageSet.Name
}

// nodesChanged matches node creation and deletion, but not heartbeats.
func nodesChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }}
}

// New implements kit.Controller.
func (*driverController) New() *csiv1.Driver { return &csiv1.Driver{} }

// Observe implements kit.Controller.
func (c *driverController) Observe(ctx context.Context, d *csiv1.Driver) (driverState, error) {
	s := driverState{opt: c.opt}
	if !d.DeletionTimestamp.IsZero() {
		var err error
		if s.disown, err = observeOwners(ctx, c.client, c.files, d.Namespace); err != nil {
			return s, err
		}
	}
	for _, read := range []func(context.Context, *csiv1.Driver, *driverState) error{
		c.observeDefaults, c.observeImages, c.observeNodes, c.observeObjects, c.observePrerequisites, c.observePods, c.observeOldPods,
		c.observePolicies, c.observeTakeover,
	} {
		if err := read(ctx, d, &s); err != nil {
			return s, err
		}
	}
	return s, nil
}

// observePods diagnoses a workload that has not advanced since the last reconcile. Driver pods are
// not cached, so they are not listed at every step of a rollout.
func (c *driverController) observePods(ctx context.Context, d *csiv1.Driver, s *driverState) error {
	stuck := func(now, was *csiv1.PodCount) bool {
		return now != nil && was != nil && *now == *was && !now.Complete()
	}
	var selector *metav1.LabelSelector
	controllerStuck := stuck(countDeployment(s.deployment), d.Status.ControllerPlugin)
	switch {
	case controllerStuck:
		selector = s.deployment.Spec.Selector
		s.diagnosis = diagnose.Deployment(s.deployment, nil)
	case stuck(countDaemonSet(s.daemonSet), d.Status.NodePlugin):
		selector = s.daemonSet.Spec.Selector
	case stuck(countDaemonSet(s.addons), d.Status.NodePluginAddons):
		selector = s.addons.Spec.Selector
	default:
		return nil
	}
	list, err := kube.List(ctx, c.live, &corev1.PodList{}, client.InNamespace(d.Namespace), client.MatchingLabels(selector.MatchLabels))
	if err != nil {
		return fmt.Errorf("listing the driver's pods: %w", err)
	}
	for i := 0; i < len(list.Items) && s.diagnosis == ""; i++ {
		s.diagnosis = diagnose.Pod(&list.Items[i])
	}
	if controllerStuck {
		// Its sidecars act only while they hold their leases. The cache has only the metadata of nodes.
		s.lost, err = daemons.ObserveLostPods(ctx, access.Reader{Cache: c.live, Live: c.live}, list.Items, 0)
	}
	return err
}

// observeOldPods looks for the pods of a deleted DaemonSet. A registrar that stops removes its socket, even if
// that is its successor's by then, and the node would be left without the driver.
func (c *driverController) observeOldPods(ctx context.Context, d *csiv1.Driver, s *driverState) error {
	app := d.Name + "-nodeplugin"
	if s.daemonSet != nil || len(validation.IsValidLabelValue(app)) > 0 { // Plan refuses such a name
		return nil
	}
	list, err := kube.List(ctx, c.live, &corev1.PodList{}, client.InNamespace(d.Namespace), client.MatchingLabels{"app": app})
	if err != nil {
		return fmt.Errorf("listing the driver's pods: %w", err)
	}
	for _, pod := range list.Items {
		if stopping(&pod, kit.Now(ctx)) { // the new DaemonSet adopts an orphan
			s.oldPod = pod.Name
		}
	}
	return nil
}

// stopping reports whether a pod of a deleted workload is about to end. One that outlasts its grace period is on a lost node.
func stopping(pod *corev1.Pod, now time.Time) bool {
	if pod.DeletionTimestamp == nil {
		return len(pod.OwnerReferences) > 0
	}
	return now.Before(pod.DeletionTimestamp.Add(10 * time.Second))
}

func (c *driverController) observeDefaults(ctx context.Context, _ *csiv1.Driver, s *driverState) error {
	oc := &csiv1.OperatorConfig{}
	found, err := kube.Get(ctx, c.client, c.opt.operatorConfig(), oc)
	if err != nil {
		return err
	}
	if found {
		s.defaults = oc.Spec.DriverSpecDefaults
	}
	return nil
}

func (c *driverController) observeImages(ctx context.Context, d *csiv1.Driver, s *driverState) error {
	var keys []types.NamespacedName
	if s.defaults != nil && s.defaults.ImageSet != nil {
		keys = append(keys, types.NamespacedName{Namespace: c.opt.OperatorNamespace, Name: s.defaults.ImageSet.Name})
	}
	if d.Spec.ImageSet != nil {
		keys = append(keys, types.NamespacedName{Namespace: d.Namespace, Name: d.Spec.ImageSet.Name})
	}
	for _, key := range keys {
		set, found, err := c.files.Live(ctx, key)
		if err != nil {
			return fmt.Errorf("reading image set %s: %w", key, err)
		}
		if !found {
			s.missing = append(s.missing, key.String())
		}
		s.images = append(s.images, set)
	}
	return nil
}

func (c *driverController) observeNodes(ctx context.Context, _ *csiv1.Driver, s *driverState) error {
	nodes := &metav1.PartialObjectMetadataList{}
	nodes.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NodeList"))
	if err := c.client.List(ctx, nodes); err != nil {
		return fmt.Errorf("counting nodes: %w", err)
	}
	s.nodes = len(nodes.Items)
	return nil
}

func (c *driverController) observeObjects(ctx context.Context, d *csiv1.Driver, s *driverState) error {
	key := func(suffix string) types.NamespacedName {
		return types.NamespacedName{Namespace: d.Namespace, Name: d.Name + suffix}
	}
	from := kube.CacheFirst(c.client, c.live) // the cache lacks a former operator's workloads
	var err error
	if s.deployment, err = kube.Lookup[appsv1.Deployment](ctx, from, key("-ctrlplugin")); err != nil {
		return err
	}
	if s.daemonSet, err = kube.Lookup[appsv1.DaemonSet](ctx, from, key("-nodeplugin")); err != nil {
		return err
	}
	if !*s.input(d).Spec.DeployCsiAddons {
		from = c.client
	}
	if s.addons, err = kube.Lookup[appsv1.DaemonSet](ctx, from, key("-nodeplugin-csi-addons")); err != nil {
		return err
	}
	s.csiDriver, err = kube.Lookup[storagev1.CSIDriver](ctx, c.client, types.NamespacedName{Name: d.Name})
	if err != nil || s.csiDriver == nil {
		return err
	}
	ns, name, ok := layout.OwnerOf(s.csiDriver.Annotations)
	if !ok || (ns == d.Namespace && name == d.Name) {
		return nil
	}
	// The other Driver may be gone, and its CSIDriver left behind.
	found, err := kube.Get(ctx, c.live, types.NamespacedName{Namespace: ns, Name: name}, &csiv1.Driver{})
	if err != nil {
		return err
	}
	if found {
		s.otherOwner = ns + "/" + name
	}
	return nil
}

// input puts together what layout needs.
func (s driverState) input(d *csiv1.Driver) layout.Input {
	in := layout.Input{
		Name: d.Name, Namespace: d.Namespace, Owner: layout.OwnerReference(d),
		Spec: layout.Merge(d.Spec, s.defaults), Images: layout.Overlay(s.images...), Nodes: s.nodes,
		ServiceAccountPrefix: s.opt.ServiceAccountPrefix, OperatorImage: s.opt.OperatorImage, OperatorPullPolicy: s.opt.OperatorPullPolicy,
	}
	if s.controllerAccount != "" {
		in.Spec.ControllerPlugin.ServiceAccountName = &s.controllerAccount
		in.Spec.NodePlugin.ServiceAccountName = &s.nodeAccount
	}
	return in
}

// Plan implements kit.Controller.
func (*driverController) Plan(d *csiv1.Driver, s driverState) kit.Plan {
	status := d.DeepCopy()
	p := kit.Plan{Status: status}
	switch {
	case len(s.missing) > 0:
		return blocked(p, status, ReasonImageSetNotFound, "image set ConfigMap "+strings.Join(s.missing, " and ")+" not found", "create it, or change spec.imageSet")
	case s.otherOwner != "":
		return blocked(p, status, ReasonNameTaken, "invalid driver name: CSIDriver "+d.Name+" belongs to Driver "+s.otherOwner,
			"delete that Driver, or use another name")
	case s.csiDriver != nil && !s.registered() && s.takeover == nil:
		return blocked(p, status, ReasonNameTaken, "invalid driver name: CSIDriver "+d.Name+" exists but is not owned by a Driver",
			fmt.Sprintf(`delete the workloads that serve it, then annotate it with %s={"Namespace":%q,"Name":%q}`, layout.OwnerRefAnnotation, d.Namespace, d.Name))
	}
	in := s.input(d)
	objects, err := s.build(d, &in)
	if err != nil {
		status.Status.Message = err.Error()
		p.Err = err
		return p
	}
	p.Wait = s.unmet(d.Namespace)
	if p.Wait != nil {
		s.count(&status.Status)
		p.Phase = "Failed"
		status.Status.Message = p.Wait.Message
		return p
	}
	p.Do, p.Wait = s.planTakeover()
	if p.Wait != nil {
		status.Status.Message = p.Wait.Message
		return p
	}
	s.keepPods(objects)
	s.keepEgress(objects.ControllerPolicy)
	s.keepEgress(objects.AddonsPolicy)
	s.keepMountSettings(objects)
	p.Apply = applied(objects)
	if s.oldPod != "" {
		p.Apply = slices.DeleteFunc(p.Apply, func(o kit.Object) bool { return o == objects.DaemonSet })
		p.Await(&kit.Wait{Reason: kit.ReasonTerminating, Message: "pod " + s.oldPod + " of the deleted node plugin is still stopping", For: time.Second})
	}
	for _, gone := range objects.Absent(in) {
		if obj, ok := gone.(kit.Object); ok {
			p.Delete = append(p.Delete, obj)
		}
	}
	if s.strategyChanges(objects) {
		p.Apply = p.Apply[1:] // the Deployment is applied by the next reconcile
		p.Do = append(p.Do, recreateStrategy(s.deployment))
	}
	if s.attachChanges(objects) {
		p.Do = append(p.Do, kit.Delete{Object: &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: d.Name}}}, kit.Apply{Object: objects.CSIDriver})
	} else {
		p.Apply = append(p.Apply, objects.CSIDriver)
	}
	p.Conditions = []kit.Condition{warning(objects.Warnings)}
	s.report(&p, status)
	return kit.Join(p, s.lost.Plan())
}

// build returns the objects; errors name the invalid field.
func (s driverState) build(d *csiv1.Driver, in *layout.Input) (*layout.Objects, error) {
	var err error
	var objects *layout.Objects
	in.VolumeCondition, err = layout.VolumeCondition(d.Annotations)
	if err == nil {
		objects, err = layout.Build(*in)
	}
	if f, ok := errors.AsType[*layout.FieldError](err); ok {
		return nil, kit.Terminal(f.Field, "%s", f.Message)
	}
	return objects, err
}

// keepMountSettings keeps the fields of an existing CSIDriver that change how volumes are mounted, and
// that no Driver field sets. ceph-csi-operator 1.0.4 leaves podInfoOnMount off.
func (s driverState) keepMountSettings(o *layout.Objects) {
	if s.csiDriver != nil {
		have := s.csiDriver.Spec.DeepCopy()
		want := &o.CSIDriver.Spec
		want.PodInfoOnMount = cmp.Or(have.PodInfoOnMount, want.PodInfoOnMount)
		want.SELinuxMount = cmp.Or(have.SELinuxMount, want.SELinuxMount)
	}
}

// attachChanges reports whether the immutable attachRequired field changes, in which case the
// CSIDriver is recreated. Mounted volumes are not affected.
func (s driverState) attachChanges(o *layout.Objects) bool {
	return s.csiDriver != nil && s.csiDriver.Spec.AttachRequired != nil && *s.csiDriver.Spec.AttachRequired != *o.CSIDriver.Spec.AttachRequired
}

// strategyChanges reports whether the Deployment needs a patch to switch to Recreate. The API
// server rejects Recreate while the defaulted rollingUpdate field is set, and an apply cannot
// remove a field it does not own.
func (s driverState) strategyChanges(o *layout.Objects) bool {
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

// applied returns the objects to apply, Deployment first, excluding the CSIDriver.
func applied(o *layout.Objects) []kit.Object {
	list := []kit.Object{o.Deployment, o.DaemonSet}
	if o.ControllerPolicy != nil {
		list = append(list, o.ControllerPolicy)
	}
	if o.Liveness != nil {
		list = append(list, o.Liveness)
	}
	if o.AddonsDaemonSet != nil {
		list = append(list, o.AddonsDaemonSet, o.AddonsPolicy)
	}
	return list
}

func warning(texts []string) kit.Condition {
	if len(texts) == 0 {
		return kit.Condition{Type: names.ConditionWarning, Status: metav1.ConditionFalse, Reason: "NoWarnings", Message: "no warnings"}
	}
	return kit.Condition{Type: names.ConditionWarning, Status: metav1.ConditionTrue, Reason: "SpecHasWarnings", Message: strings.Join(texts, "; ")}
}

// blocked completes the plan of a Driver that needs user action.
func blocked(p kit.Plan, status *csiv1.Driver, reason, message, hint string) kit.Plan {
	p.Phase = "Failed"
	status.Status.Message = message
	p.Await(&kit.Wait{Reason: reason, Message: message, Hint: hint, Blocked: true, For: time.Minute})
	return p
}

func (s driverState) count(st *csiv1.DriverStatus) {
	st.ControllerPlugin = countDeployment(s.deployment)
	st.NodePlugin = countDaemonSet(s.daemonSet)
	st.NodePluginAddons = countDaemonSet(s.addons)
}

// report sets the pod counts and describes what is not ready.
func (s driverState) report(p *kit.Plan, status *csiv1.Driver) {
	st := &status.Status
	s.count(st)
	var open []string
	for _, part := range []struct {
		name  string
		count *csiv1.PodCount
		there bool
	}{{"controller", st.ControllerPlugin, true}, {"node plugin", st.NodePlugin, true}, {"node plugin csi-addons", st.NodePluginAddons, s.addons != nil}} {
		switch {
		case !part.there:
		case part.count == nil:
			open = append(open, part.name+" is being created")
		case !part.count.Complete():
			open = append(open, fmt.Sprintf("%s: %d of %d pods available, %d up to date", part.name, part.count.Available, part.count.Desired, part.count.Updated))
		}
	}
	if len(open) > 0 {
		st.Message = strings.TrimSuffix(strings.Join(append(open, s.diagnosis), "; "), "; ")
		p.Await(&kit.Wait{Reason: ReasonRollingOut, Message: st.Message, For: 30 * time.Second})
		return
	}
	st.Message = "all pods are running"
}

// countDeployment returns nil while the Deployment's controller has not seen its current spec.
func countDeployment(d *appsv1.Deployment) *csiv1.PodCount {
	if d == nil || d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	c := &csiv1.PodCount{Desired: 1, Updated: d.Status.UpdatedReplicas, Available: d.Status.AvailableReplicas}
	if d.Spec.Replicas != nil {
		c.Desired = *d.Spec.Replicas
	}
	return c
}

// countDaemonSet is countDeployment for a DaemonSet. Outdated pods are expected with the OnDelete
// strategy.
func countDaemonSet(d *appsv1.DaemonSet) *csiv1.PodCount {
	if d == nil || d.Status.ObservedGeneration < d.Generation {
		return nil
	}
	c := &csiv1.PodCount{Desired: d.Status.DesiredNumberScheduled, Updated: d.Status.UpdatedNumberScheduled, Available: d.Status.NumberAvailable}
	if d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		c.Updated = c.Desired
	}
	return c
}

// Teardown implements kit.Controller. All objects except the CSIDriver are garbage-collected.
func (*driverController) Teardown(d *csiv1.Driver, s driverState) kit.Plan {
	if s.csiDriver == nil || len(s.disown) > 0 {
		return kit.Plan{Do: s.disown}
	}
	ns, name, ok := layout.OwnerOf(s.csiDriver.Annotations)
	if !ok || ns != d.Namespace || name != d.Name {
		return kit.Plan{}
	}
	return kit.Plan{Delete: []kit.Object{&storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: d.Name, UID: s.csiDriver.UID}}}}
}

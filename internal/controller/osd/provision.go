// Package osd runs a cluster's OSDs. The provisioning controller starts prepare Jobs that scan
// each node's devices and create OSDs; the daemon controller runs the OSDs they report.
//
// Device selection happens on the node (internal/node/osd/choice), and internal/controller/osd/plan
// decides which OSDs run. A reconcile never blocks, so a hung node does not delay other nodes.
//
// A node is scanned when its request changes and once for each new operator pod. An OSD gets no new
// Deployment while an old pod exists, because that pod may still run on an unreachable node.
package osd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/reserved"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Provisioner runs the prepare Jobs that create OSDs on nodes and PVCs.
type Provisioner struct {
	access.Reader
	// Random generates PVC names and keys. Nil means crypto/rand.
	Random io.Reader
}

// ProvisionOptions returns the provisioning controller's options for kit.Register.
func ProvisionOptions() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "osd-provision", Gate: access.AwaitBootstrap,
		Report: kit.ComponentReport(names.ComponentProvisioning), When: access.When(), AdoptFrom: pods.FormerOperators(),
		Owns: []kit.Object{&batchv1.Job{}, &corev1.Secret{}}, OwnsNamed: access.Named(spec.App+"-", spec.BootstrapSecret),
		Watches: []kit.Watch{
			{Object: &corev1.Node{}, Map: toAll, When: NodeChanged()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyApp("rook-ceph-osd", toAll), When: kube.Changed()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyApp("rook-discover", allClusters), When: kube.Changed()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyNamed(scan.AdoptionRecord.Name(), toAll), When: kube.Changed()},
			{Object: &corev1.Pod{}, Map: kube.OnlyApp(spec.PrepareApp, toAll), When: kube.Changed()},
			{Object: &appsv1.Deployment{}, Map: onlyReplacing(toAll), When: kube.Changed()},
			{Object: &appsv1.Deployment{}, Map: kube.OnlyApp(spec.App, toAll), When: kube.Gone()},
			deviceset.Watch(toAll),
		},
	}
}

// allClusters returns the CephClusters in all namespaces. The discovery daemon's ConfigMaps are in
// the operator namespace, and a node may have disks for any cluster.
func allClusters(ctx context.Context, cache client.Reader, _ client.Object) []kit.Key {
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, "")
}

// onlyReplacing filters for Deployments whose disk is being or has been replaced.
func onlyReplacing(next kube.MapFunc) kube.MapFunc {
	return func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
		_, replaced := obj.GetAnnotations()[names.ReplacedAnnotation]
		if !replaced && !spec.Replacing(obj.GetAnnotations()) {
			return nil
		}
		return next(ctx, cache, obj)
	}
}

// NodeChanged filters for Node updates that affect OSD placement, ignoring the kubelet's frequent
// status writes.
func NodeChanged() predicate.Predicate {
	return kube.Updated(func(before, after *corev1.Node) bool {
		availabilityChanged := kube.NodeReady(before) != kube.NodeReady(after) || before.Spec.Unschedulable != after.Spec.Unschedulable
		reinstalled := before.Status.NodeInfo.MachineID != after.Status.NodeInfo.MachineID
		if availabilityChanged || reinstalled {
			return true
		}
		return fmt.Sprint(before.Labels, before.Spec.Taints) != fmt.Sprint(after.Labels, after.Spec.Taints)
	})
}

// New implements kit.Controller.
func (*Provisioner) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. Each step adds to observed, and uses what the earlier ones have set.
func (c *Provisioner) Observe(ctx context.Context, cl *cephv1.CephCluster) (scan.Observed, error) {
	observed := scan.Observed{
		Now:          kit.Now(ctx),
		Jobs:         map[string]*batchv1.Job{},
		Pods:         map[string][]corev1.Pod{},
		Reports:      map[string]scan.Report{},
		DeviceHashes: map[string]string{},
	}

	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return scan.Observed{}, err
	}
	if wait := cluster.Blocked(); wait != nil {
		return scan.Observed{}, kit.Waiting(*wait)
	}

	cluster.Pods, err = rollout.ForNewOSDs(ctx, c.Cache, cluster.Pods)
	if err != nil {
		return scan.Observed{}, err
	}
	observed.Cluster = cluster.Pods
	observed.AllowLoop = cluster.Settings.AllowLoopDevices
	observed.MonHost = cluster.List.MonHost()

	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return scan.Observed{}, fmt.Errorf("listing nodes: %w", err)
	}
	resolver := selection.NewResolver(&cl.Spec, nodes.Items, cluster.Settings.HostnameLabel)
	observed.Resolved = resolver.Nodes()

	if err := c.readOSDObjects(ctx, cl, cluster, &observed); err != nil {
		return scan.Observed{}, err
	}
	observed.Unscanned = scan.Unscanned(resolver, nodes.Items, observed.Slots)

	// A cluster whose identity does not say for which CephCluster it was created counts as adopted.
	if cluster.BootstrappedFor == "" {
		observed.Adoption, err = c.readAdoption(ctx, cl, nodes.Items, cluster.Settings.HostnameLabel, observed.Resolved.Nodes)
		if err != nil {
			return scan.Observed{}, err
		}
	}

	if !cluster.Settings.SkipTopologyCheck {
		checked, err := refuseMisplaced(ctx, cluster.Ceph, resolver, observed)
		if err != nil {
			observed.Unreachable = err.Error()
			return observed, nil
		}
		observed.Resolved.Nodes = checked
	}

	c.findWipeableClusters(ctx, cl, &observed)
	observed.Restarts = scan.Restarts(cl, observed, c.Operator.Created)
	observed.Volumes, err = reserved.ReadVolumes(ctx, c.Live, scan.Due(cl, observed), nodes.Items)
	if err != nil {
		return scan.Observed{}, err
	}
	observed.Occupants, observed.Unreachable, err = c.readOccupants(ctx, cl, cluster, observed)
	if err != nil {
		return scan.Observed{}, err
	}

	// Prepare Jobs register OSDs with the bootstrap key. If its Secret is missing, the plan needs to know whether Ceph has the user.
	if observed.HasBootstrapKey {
		return observed, nil // no need to query Ceph
	}
	bootstrapUser, err := auth.New(cluster.Ceph).Get(ctx, spec.Bootstrap().Entity)
	if err == nil {
		observed.Users = []auth.Entity{bootstrapUser}
	} else if !ceph.NotFound(err) {
		observed.Unreachable = err.Error()
	}
	return observed, nil
}

// readOSDObjects adds the prepare Jobs, status ConfigMaps, replacement slots, device sets and discovered devices to observed.
// observed.Resolved must be set. The order of the steps matters: readSlots uses the reports, and findLeftovers uses the slots.
func (c *Provisioner) readOSDObjects(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *scan.Observed) error {
	jobs, err := kube.List(ctx, c.Cache, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.PrepareApp})
	if err != nil {
		return fmt.Errorf("listing prepare Jobs: %w", err)
	}

	jobsByName := kube.ByName(jobs.Items)

	statusMaps, err := reports.StatusMaps(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}

	// Read live before a node's first scan: the cache does not include a Job of the same name
	// created by another operator.
	neverScanned := func(node selection.Node) bool {
		return jobsByName[spec.JobName(node.Name)] == nil && statusMaps[spec.StatusMap(node.Name)] == nil
	}
	if slices.ContainsFunc(observed.Resolved.Nodes, neverScanned) {
		jobs, err = kube.List(ctx, c.Live, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.PrepareApp})
		if err != nil {
			return fmt.Errorf("listing prepare Jobs: %w", err)
		}
		maps.Copy(jobsByName, kube.ByName(jobs.Items))
	}

	podsOf, err := c.preparePods(ctx, cl.Namespace)
	if err != nil {
		return err
	}

	for _, node := range observed.Resolved.Nodes {
		if job := jobsByName[spec.JobName(node.Name)]; job != nil && job.DeletionTimestamp == nil {
			observed.Jobs[node.Name] = job
			observed.Pods[node.Name] = podsOf[job.UID]
		}
		if cm, ok := statusMaps[spec.StatusMap(node.Name)]; ok {
			observed.Reports[node.Name], _ = kit.Memo(ctx, cm.Name, cm.ResourceVersion, func() (scan.Report, error) { return scan.ReadReport(cm), nil })
		}
	}

	if err := c.readSlots(ctx, cl, cluster, observed); err != nil {
		return err
	}
	if err := c.findLeftovers(ctx, cl, cluster, jobs.Items, statusMaps, observed); err != nil {
		return err
	}

	var bootstrapKey corev1.Secret
	observed.HasBootstrapKey, err = kube.Get(ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: spec.BootstrapSecret}, &bootstrapKey)
	if err != nil {
		return fmt.Errorf("reading the bootstrap key: %w", err)
	}
	observed.Sets, err = c.readDeviceSets(ctx, cl, cluster, &bootstrapKey)
	if err != nil {
		return err
	}

	// With hotplug, a change in the discovery daemon's device list causes a new scan of the node.
	if !cluster.Settings.EnableDiscovery || cluster.Settings.DisableHotplug {
		return nil
	}
	discovered, err := kube.List(ctx, c.Cache, &corev1.ConfigMapList{}, client.InNamespace(c.Operator.Namespace), client.MatchingLabels{"app": "rook-discover"})
	if err != nil {
		return fmt.Errorf("listing discovered devices: %w", err)
	}
	for _, cm := range discovered.Items {
		observed.DeviceHashes[strings.TrimPrefix(cm.Name, "local-device-")] = names.Hash(cm.Data["devices"])
	}
	return nil
}

// preparePods returns the pods of prepare Jobs, by Job UID.
func (c *Provisioner) preparePods(ctx context.Context, namespace string) (map[types.UID][]corev1.Pod, error) {
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(namespace), client.MatchingLabels{"app": spec.PrepareApp}, kube.WithEndedPods{})
	byJob := map[types.UID][]corev1.Pod{}
	for i := range list.Items {
		for _, owner := range list.Items[i].OwnerReferences {
			byJob[owner.UID] = append(byJob[owner.UID], list.Items[i])
		}
	}
	return byJob, err
}

// Plan implements kit.Controller.
func (*Provisioner) Plan(cl *cephv1.CephCluster, observed scan.Observed) kit.Plan {
	return kit.Join(scan.Plan(cl, observed), scan.PlanConsent(cl, observed))
}

// Teardown implements kit.Controller. Jobs and reports are deleted with the CephCluster.
func (*Provisioner) Teardown(*cephv1.CephCluster, scan.Observed) kit.Plan { return kit.Plan{} }

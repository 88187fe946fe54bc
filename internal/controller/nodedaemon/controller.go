// Package nodedaemon runs a crash collector and an exporter on each node with Ceph daemons, and
// manages the ServiceMonitors.
//
// A cluster works without them, so failures get their own condition and never keep the cluster
// from being Ready.
//
// The node daemons run as the image's ceph user, and not every image has ceph-exporter. A Job therefore inspects each new
// image first. Its result is called the image's facts.
package nodedaemon

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Controller runs the node daemons of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name:      "nodedaemon",
		Gate:      access.AwaitBootstrap,
		AdoptFrom: pods.FormerOperators(),
		Report:    kit.ComponentReport(names.ComponentNodeDaemons),
		Owns:      []kit.Object{&appsv1.Deployment{}, &corev1.Secret{}, &corev1.ConfigMap{}, &batchv1.Job{}, &batchv1.CronJob{}, &corev1.Service{}},
		OwnsNamed: access.Named(spec.CrashApp+"-", spec.ExporterApp, spec.ExporterApp+"-", spec.CrashSecret, spec.FactsApp),
		Watches: []kit.Watch{
			{Object: &corev1.Pod{}, When: podMoved(), Map: func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
				app := obj.GetLabels()["app"]
				if !isDaemon(app) && app != spec.FactsApp {
					return nil
				}
				return toAll(ctx, cache, obj)
			}},
			{Object: &corev1.Node{}, When: kube.Gone(), Map: toAll},
		},
		// The first start waits for the cluster's own daemons.
		When: predicate.Or(access.When(), firstReady()),
	}
}

// podMoved matches a pod that has just been scheduled or has ended, and any change to a pod of the facts Job.
func podMoved() predicate.Predicate {
	return kube.Updated(func(before, after *corev1.Pod) bool {
		moved := before.Spec.NodeName != after.Spec.NodeName || kube.PodEnded(before) != kube.PodEnded(after)
		return moved || before.Labels["app"] == spec.FactsApp
	})
}

// firstReady matches a cluster first becoming ready and changes to the accepted image.
func firstReady() predicate.Predicate {
	return kube.Updated(func(before, after *cephv1.CephCluster) bool {
		readinessChanged := (before.Status.ObservedGeneration == 0) != (after.Status.ObservedGeneration == 0)
		return readinessChanged || acceptedImage(before) != acceptedImage(after)
	})
}

// acceptedImage returns the Ceph image in the cluster's status, which is the one that the daemons are to run, or "".
func acceptedImage(cl *cephv1.CephCluster) string {
	return ptr.Deref(cl.Status.CephVersion, cephv1.ClusterVersion{}).Image
}

// isDaemon reports whether app is a Ceph daemon, which produces crash dumps and perf counters.
func isDaemon(app string) bool { return names.DaemonOfApp(app).Monitored }

// Observed is the input to Plan.
type Observed struct {
	Now time.Time
	// Cluster holds the pod settings, with the accepted image. The method inspected adjusts them to the facts.
	Cluster podspec.Cluster
	// Facts describes FactsImage, the image that was inspected last. It is nil until an image has been inspected.
	Facts      *wire.ImageFacts
	FactsImage string
	// Job is the Job that inspects an image, or nil, and JobPods are its pods.
	Job     *batchv1.Job
	JobPods []corev1.Pod
	// Daemons are the pods of the cluster's Ceph daemons, by node name. Nodes are all nodes, by name.
	Daemons map[string][]*corev1.Pod
	Nodes   map[string]*corev1.Node
	// Crash and Exporters are the existing Deployments of crash collectors and exporters, by name.
	Crash, Exporters map[string]*appsv1.Deployment
	// KeyVersions maps keyring Secret names to versions. Users holds the existing Ceph users that have no
	// Secret.
	KeyVersions map[string]string
	Users       []auth.Entity
	// Unreachable is the error if Users could not be read from Ceph, or "".
	Unreachable string
	// HasMonitorCRD reports whether the ServiceMonitor CRD is installed.
	HasMonitorCRD bool
	// OurMonitors says, by name, which ServiceMonitors the operator created.
	OurMonitors map[string]bool
	// Sets are the desired crash collectors and exporters, in that order, with the state of their rollouts.
	Sets []Set
}

// hostLabel returns the label to which a node daemon is pinned, or "" if the node is gone or lacks it.
func (s *Observed) hostLabel(node string) string {
	if object := s.Nodes[node]; object != nil {
		return object.Labels[corev1.LabelHostname]
	}
	return ""
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{
		Now:         kit.Now(ctx),
		Daemons:     map[string][]*corev1.Pod{},
		Nodes:       map[string]*corev1.Node{},
		Crash:       map[string]*appsv1.Deployment{},
		Exporters:   map[string]*appsv1.Deployment{},
		KeyVersions: map[string]string{},
		OurMonitors: map[string]bool{},
	}
	if acceptedImage(cl) == "" || !shouldRun(cl, observed.Now) {
		return observed, nil
	}

	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	observed.Cluster = cluster.Pods

	// readDeployments needs the image facts and the nodes, and observeRollouts needs all that precedes it.
	readers := []func(context.Context, *cephv1.CephCluster, *Observed) error{
		c.readImageFacts, c.readPodsAndNodes, c.readDeployments, c.readKeySecrets, c.readServiceMonitors, c.observeRollouts,
	}
	for _, read := range readers {
		if err := read(ctx, cl, &observed); err != nil {
			return Observed{}, err
		}
	}
	readCephUsers(ctx, cl, cluster.Ceph, &observed)
	return observed, nil
}

// rolloutBatch is how many node daemons restart together, once the first one has shown that the update works.
// They serve no data, so all count as one failure domain.
const rolloutBatch = 20

// observeRollouts computes the desired Deployments, and reads how far each type's rollout has come. It sets observed.Sets.
func (c *Controller) observeRollouts(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) (err error) {
	observed.Sets = desiredSets(cl, *observed)
	for i, set := range observed.Sets {
		observed.Sets[i].Rollout, err = rollout.Observe(ctx, rollout.Group{
			Type:      set.Type,
			Cluster:   cl,
			NodeImage: observed.Cluster.NodeImage,
			Daemons:   set.Daemons,
			Cache:     c.Cache,
			Live:      c.Live,
			Limit:     rolloutBatch,
			Domains: func(context.Context) (map[string]string, error) {
				domains := map[string]string{}
				for _, d := range set.Daemons {
					domains[d.Name] = "all"
				}
				return domains, nil
			},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// startupGrace is the longest that node daemons wait for a new cluster to become ready, since crashing
// daemons may be the reason it does not.
const startupGrace = 3 * time.Minute

// shouldRun reports whether node daemons should run yet: the cluster has been ready, which is when status.observedGeneration
// is first set, or startupGrace has passed.
func shouldRun(cl *cephv1.CephCluster, now time.Time) bool {
	return cl.Status.ObservedGeneration > 0 || now.Sub(cl.CreationTimestamp.Time) >= startupGrace
}

// readPodsAndNodes finds the nodes with daemons of this cluster.
func (c *Controller) readPodsAndNodes(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{names.ClusterLabel: cl.Namespace})
	if err != nil {
		return fmt.Errorf("listing the cluster's pods: %w", err)
	}
	for i := range list.Items {
		pod := &list.Items[i]
		if isDaemon(pod.Labels["app"]) && pod.Labels[names.MonCanaryLabel] != "true" && pod.Spec.NodeName != "" {
			observed.Daemons[pod.Spec.NodeName] = append(observed.Daemons[pod.Spec.NodeName], pod)
		}
	}

	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	observed.Nodes = kube.ByName(nodes.Items)
	return nil
}

// readDeployments reads the node daemon Deployments.
func (c *Controller) readDeployments(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	crash, _, exporters := enabledDaemons(cl, *observed)
	for _, kind := range []struct {
		app     string
		enabled bool
		name    func(string) string
		// deployments is the map of observed to fill.
		deployments map[string]*appsv1.Deployment
	}{
		{app: spec.CrashApp, enabled: crash, name: spec.CrashName, deployments: observed.Crash},
		{app: spec.ExporterApp, enabled: exporters, name: spec.ExporterName, deployments: observed.Exporters},
	} {
		if err := c.listDeployments(ctx, cl.Namespace, kind.app, kind.deployments); err != nil {
			return fmt.Errorf("listing the Deployments of %s: %w", kind.app, err)
		}

		lacksDeployment := func(node string) bool {
			return observed.hostLabel(node) != "" && kind.deployments[deploymentName(node, kind.name(node), kind.deployments)] == nil
		}
		if !kind.enabled || observed.Facts == nil || !slices.ContainsFunc(slices.Collect(maps.Keys(observed.Daemons)), lacksDeployment) {
			continue
		}

		// A Deployment is about to be created. Read live first, because the cache may not have seen an earlier creation yet.
		live, err := kube.List(ctx, c.Live, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": kind.app})
		if err != nil {
			return err
		}
		maps.Copy(kind.deployments, kube.ByName(live.Items))
	}
	return nil
}

// listDeployments adds the cached Deployments of app, and a previous operator's, which are not cached.
func (c *Controller) listDeployments(ctx context.Context, namespace, app string, to map[string]*appsv1.Deployment) error {
	foreign, err := kit.Unwatched(ctx, app, func() (*appsv1.DeploymentList, error) {
		selector, err := labels.Parse("app=" + app + ",!" + names.OwnedLabel)
		if err != nil {
			return nil, err
		}
		return kube.List(ctx, c.Live, &appsv1.DeploymentList{}, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector})
	})
	if err != nil {
		return err
	}

	own, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(namespace), client.MatchingLabels{"app": app})
	maps.Copy(to, kube.ByName(foreign.Items))
	maps.Copy(to, kube.ByName(own.Items))
	return err
}

// readKeySecrets reads the users' Secrets.
func (c *Controller) readKeySecrets(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	for _, name := range []string{spec.CrashSecret, spec.ExporterSecret} {
		secret, err := kube.Lookup[corev1.Secret](ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: name})
		if err != nil {
			return fmt.Errorf("reading the key of a node daemon: %w", err)
		}
		if secret != nil {
			observed.KeyVersions[name] = cephx.Version(secret)
		}
	}
	return nil
}

// readServiceMonitors checks whether the ServiceMonitor CRD is installed and which ServiceMonitors the
// operator owns.
func (c *Controller) readServiceMonitors(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	for _, name := range []string{spec.MgrMonitor, spec.ExporterMonitor} {
		monitor, err := c.LookupOptional(ctx, spec.MonitorRef(cl.Namespace, name), cl.Spec.Monitoring.Enabled)
		if err != nil {
			return fmt.Errorf("looking for ServiceMonitors: %w", err)
		}
		observed.HasMonitorCRD = monitor.Installed
		observed.OurMonitors[name] = monitor.Ours
	}
	return nil
}

// readCephUsers asks Ceph for the users that are needed and have no Secret yet.
func readCephUsers(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander, observed *Observed) {
	for _, user := range usersWithoutSecret(cl, *observed) {
		entity, err := auth.New(commander).Get(ctx, user.Entity)
		switch {
		case err == nil:
			observed.Users = append(observed.Users, entity)
		case !ceph.NotFound(err):
			observed.Unreachable = err.Error()
			return
		}
	}
}

// Teardown implements kit.Controller. All objects are garbage-collected with the CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

// tolerations returns the union of the pods' tolerations, in a stable order, except built-in and time-limited ones.
// A node daemon gets them, so that it can run wherever these pods do.
func tolerations(list []*corev1.Pod) []corev1.Toleration {
	byText := map[string]corev1.Toleration{}
	for _, pod := range list {
		for _, toleration := range pod.Spec.Tolerations {
			if toleration.TolerationSeconds == nil && !strings.HasPrefix(toleration.Key, "node.kubernetes.io/") {
				byText[toleration.String()] = toleration
			}
		}
	}

	union := make([]corev1.Toleration, 0, len(byText))
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		union = append(union, byText[text])
	}
	return union
}

// readImageFacts reads the stored image facts and the result of the facts Job.
func (c *Controller) readImageFacts(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	key := types.NamespacedName{Namespace: cl.Namespace, Name: spec.FactsApp}
	stored, err := kube.Lookup[corev1.ConfigMap](ctx, c.Cache, key)
	if err != nil {
		return fmt.Errorf("reading the image facts: %w", err)
	}
	if stored != nil {
		// Invalid facts cause the image to be inspected again.
		if facts, err := wire.ParseImageFacts(stored.Data["facts"]); err == nil {
			observed.Facts = &facts
			observed.FactsImage = stored.Data["image"]
		}
		if rollout.Forecasting(ctx) { // a dry run cannot inspect a new image, and assumes the same facts
			observed.FactsImage = acceptedImage(cl)
		}
	}

	job, err := kube.Lookup[batchv1.Job](ctx, c.Cache, key)
	if err != nil {
		return fmt.Errorf("reading the image facts Job: %w", err)
	}
	if job == nil {
		return nil
	}
	observed.Job = job

	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.FactsApp}, kube.WithEndedPods{})
	if err != nil {
		return fmt.Errorf("listing the image facts pods: %w", err)
	}
	observed.JobPods = list.Items
	return nil
}

package nodedaemon

import (
	"cmp"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// idleGrace is how long node daemons remain after a node's last Ceph daemon is gone, so that its
// crash dumps are still posted and a restart does not remove them.
const idleGrace = 5 * time.Minute

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	switch {
	case acceptedImage(cl) == "":
		return kit.Plan{Wait: pods.NotBootstrapped()}
	case !shouldRun(cl, observed.Now):
		return kit.Plan{
			Wait: &kit.Wait{
				Reason:  "ClusterStarting",
				Message: "node daemons start when the cluster is ready",
				For:     startupGrace - observed.Now.Sub(cl.CreationTimestamp.Time),
			},
		}
	}

	plan := kit.Plan{}
	crash, metrics, exporters := enabledDaemons(cl, observed)
	if crash || metrics {
		plan = inspectImage(cl, observed)
	}

	observed.Cluster = observed.inspected()
	plan = kit.Join(plan, planUsers(cl, observed), planPruner(cl, observed, crash), planServiceMonitors(cl, observed, metrics, exporters))
	for _, set := range observed.Sets {
		step := set.Rollout.Plan()
		plan = kit.Join(plan, set.Plan, kit.Plan{Apply: step.Apply, Wait: step.Wait})
	}
	return plan
}

// inspected returns the pod settings with the image that was inspected last, and its ceph user. During an upgrade, the node
// daemons thus keep the old image until the facts of the new one are known.
func (s *Observed) inspected() podspec.Cluster {
	cluster := s.Cluster
	if s.Facts != nil {
		cluster.CephImage = s.FactsImage
		cluster.CephUID = s.Facts.UID
	}
	return cluster
}

// Set is the desired state of one type of node daemon. Plan holds everything but the writes to
// its Deployments, which come from Rollout.
type Set struct {
	kit.Plan
	Type    names.DaemonType
	Daemons []rollout.Daemon
	Rollout rollout.State
}

// desiredSets returns the desired crash collectors and exporters, in that order.
func desiredSets(cl *cephv1.CephCluster, observed Observed) []Set {
	observed.Cluster = observed.inspected()
	crash, metrics, exporters := enabledDaemons(cl, observed)
	return []Set{crashCollectors(cl, observed, crash), exporterPods(cl, observed, metrics, exporters)}
}

// inspectImage collects and stores the facts of the accepted image.
func inspectImage(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	var plan kit.Plan
	want := acceptedImage(cl)

	// Once the facts are stored, the Job is no longer needed.
	if observed.Facts != nil && observed.FactsImage == want {
		if observed.Job != nil {
			plan.Delete = append(plan.Delete, jobs.Ref(observed.Job))
		}
		return plan
	}

	job := spec.FactsJob(observed.Cluster, want, podspec.UserOf(&cl.Spec, cephv1.KeyCmdReporter, cephv1.ResourcesKeyCmdReporter))
	live := observed.Job

	// A usable result is stored below. With NoResult, a Job that ends without one counts as failed, and is retried.
	policy := jobs.Policy{Access: jobs.ReadOnly, Retry: retryAfter, NoResult: true}
	if live != nil {
		policy.OtherRequest = live.Annotations[names.ImageAnnotation] != want
		policy.OtherSettings = podspec.SettingsChanged(live, job)
	}
	run := jobs.Evaluate(job.Name, live, observed.JobPods, observed.Now, policy)

	if run.Output != "" && !policy.OtherRequest {
		facts, err := wire.ParseImageFacts(run.Output)
		if err == nil {
			return kit.Plan{Apply: []kit.Object{spec.FactsMap(observed.Cluster, want, facts)}}
		}
		run.Problem = &cephv1.Problem{Message: err.Error()}
	}

	plan = run.Plan(job, observed.Now)
	plan.Await(&kit.Wait{
		Reason:  "InspectingImage",
		Message: "inspecting " + want + " for the ceph UID and binaries",
		Subject: "Job " + spec.FactsApp,
		For:     time.Minute,
	})
	if run.Problem != nil {
		plan.Wait.Message = want + " could not be inspected for the ceph UID and binaries"
		plan.Wait.Severity = cephv1.Blocked
		plan.Wait.Problem = plan.Wait.Because(run.Problem)
	}
	return plan
}

// retryAfter is how long a Job that ended without a result is kept.
const retryAfter = 10 * time.Minute

// enabledDaemons reports whether the spec enables crash collectors and metrics. exporters is true if it enables metrics and
// the inspected image has ceph-exporter.
func enabledDaemons(cl *cephv1.CephCluster, observed Observed) (crash, metrics, exporters bool) {
	crash = !cl.Spec.CrashCollector.Disable
	metrics = !cl.Spec.Monitoring.MetricsDisabled
	return crash, metrics, metrics && observed.Facts != nil && observed.Facts.Exporter
}

// usersWithoutSecret returns the Ceph users of enabled daemons that have no Secret yet.
func usersWithoutSecret(cl *cephv1.CephCluster, observed Observed) []cephx.User {
	crash, _, exporters := enabledDaemons(cl, observed)
	var need []cephx.User
	if crash {
		need = append(need, spec.CrashUser())
	}
	if exporters {
		need = append(need, spec.ExporterUser())
	}
	return slices.DeleteFunc(need, func(user cephx.User) bool { return observed.KeyVersions[user.Secret] != "" })
}

// planUsers creates the missing Ceph users and their Secrets.
func planUsers(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	var plan kit.Plan
	need := usersWithoutSecret(cl, observed)
	if len(need) == 0 {
		return plan
	}
	if observed.Unreachable != "" {
		plan.Await(&kit.Wait{Reason: "MonsNotReady", Message: "node daemons wait for the mons: " + observed.Unreachable, For: 5 * time.Second})
		return plan
	}

	apply, do := cephx.Plan(observed.Cluster, observed.Users, need)
	plan.Apply = append(plan.Apply, apply...)
	plan.Do = append(plan.Do, do...)
	return plan
}

// crashCollectors plans a crash collector for each node with Ceph daemons.
func crashCollectors(cl *cephv1.CephCluster, observed Observed, enabled bool) Set {
	set := Set{Type: names.CrashCollector}
	user := podspec.UserOf(&cl.Spec, cephv1.KeyCrashCollector, cephv1.ResourcesKeyCrashCollector)
	ready := enabled && observed.Facts != nil && observed.KeyVersions[spec.CrashSecret] != ""
	syncDeployments(observed, enabled, ready, observed.Crash, &set, builder{
		name:   spec.CrashName,
		inputs: []any{observed.Cluster, observed.KeyVersions[spec.CrashSecret], user},
		build: func(place spec.Place) *appsv1.Deployment {
			return spec.CrashCollector(observed.Cluster, place, observed.KeyVersions[spec.CrashSecret], user)
		},
	})
	return set
}

// exporterPods plans an exporter for each node with Ceph daemons, and their Service.
func exporterPods(cl *cephv1.CephCluster, observed Observed, metrics, exportersEnabled bool) Set {
	set := Set{Type: names.Exporter}
	exporter := spec.ExporterOf(&cl.Spec.Monitoring, observed.Cluster.HostNetwork)
	user := podspec.UserOf(&cl.Spec, cephv1.KeyCephExporter, cephv1.ResourcesKeyCephExporter)

	// Keep existing exporters until the image has been inspected.
	keepExisting := exportersEnabled || (metrics && observed.Facts == nil)
	ready := exportersEnabled && observed.KeyVersions[spec.ExporterSecret] != ""
	syncDeployments(observed, keepExisting, ready, observed.Exporters, &set, builder{
		name:   spec.ExporterName,
		inputs: []any{observed.Cluster, exporter, observed.KeyVersions[spec.ExporterSecret], user},
		build: func(place spec.Place) *appsv1.Deployment {
			return spec.CephExporter(observed.Cluster, exporter, place, observed.KeyVersions[spec.ExporterSecret], user)
		},
	})

	switch {
	case exportersEnabled:
		set.Apply = append(set.Apply, spec.ExporterService(observed.Cluster, exporter))
	case !keepExisting:
		set.Delete = append(set.Delete, &corev1.Service{Name: spec.ExporterApp, Namespace: observed.Cluster.Namespace})
	}
	return set
}

// syncDeployments adds to set one Deployment for each node with Ceph daemons, and decides about the other Deployments in live.
// Without enabled, those are deleted. ready means that the image facts and the key exist, which building a Deployment needs.
// While the node daemon is enabled but not ready, nothing changes.
func syncDeployments(observed Observed, enabled, ready bool, live map[string]*appsv1.Deployment, set *Set, kind builder) {
	wanted := map[string]bool{}
	if ready {
		for _, node := range slices.Sorted(maps.Keys(observed.Daemons)) {
			host := observed.hostLabel(node)
			if host == "" {
				continue
			}
			name := deploymentName(node, kind.name(node), live)
			wanted[name] = true
			place := spec.Place{Node: node, Host: host, Tolerations: tolerations(observed.Daemons[node])}
			kind.addDesired(place, live[name], set)
		}
	}

	// A Deployment that no node needs is deleted at once if its type is disabled or its node is gone. If the node has only
	// lost its Ceph daemons, the Deployment stays for idleGrace.
	for _, name := range slices.Sorted(maps.Keys(live)) {
		deployment := live[name]
		node := deployment.Annotations[names.NodeAnnotation]
		waitsForInputs := enabled && !ready
		if wanted[name] || kube.Skipped(deployment) || waitsForInputs {
			continue
		}

		nodeDeleted := node != "" && observed.Nodes[node] == nil
		switch {
		case !enabled || nodeDeleted:
			set.Delete = append(set.Delete, deploymentRef(deployment))
		case len(observed.Daemons[node]) == 0:
			planIdle(observed, deployment, node, set, kind)
		}
	}
}

// builder builds the Deployments of one type of node daemon from inputs.
type builder struct {
	name func(node string) string
	// inputs holds everything but the place that build depends on. It becomes part of the rollout.Recipe.
	inputs any
	build  func(spec.Place) *appsv1.Deployment
}

// addDesired adds the Deployment for place to set. If it exists, as live, it keeps its name.
func (b builder) addDesired(place spec.Place, live *appsv1.Deployment, set *Set) {
	name := b.name(place.Node)
	if live != nil {
		name = live.Name
	}

	build := func() *appsv1.Deployment {
		deployment := b.build(place)
		deployment.Name = name
		return deployment
	}
	recipe := &rollout.Recipe{Inputs: []any{b.inputs, place}, Build: build}
	set.Daemons = append(set.Daemons, rollout.Daemon{Name: name, Live: live, Recipe: recipe})
}

// deploymentName returns the name of a node's Deployment. That is usual, unless the node only has a Deployment from Rook
// with another name: Rook may name it after the hostname label, or shorten the name.
func deploymentName(node, usual string, live map[string]*appsv1.Deployment) string {
	if live[usual] != nil {
		return usual
	}
	found := ""
	for name, d := range live {
		if d.Labels[spec.NodeLabel] == node {
			found = max(found, name) // any rule will do that does not depend on the map's order
		}
	}
	return cmp.Or(found, usual)
}

// planIdle records when a node lost its last daemon and deletes the Deployment after idleGrace, or at once if the node is unreachable.
func planIdle(observed Observed, deployment *appsv1.Deployment, node string, set *Set, kind builder) {
	if node == "" {
		set.Delete = append(set.Delete, deploymentRef(deployment)) // only a former operator's Deployment lacks the node annotation
		return
	}

	since, err := time.Parse(time.RFC3339, deployment.Annotations[names.IdleSinceAnnotation])
	if err != nil {
		since = observed.Now
	}
	left := idleGrace - observed.Now.Sub(since)

	// On an unreachable node, such as one that was removed, the pod could only be reported as failing.
	if left <= 0 || kube.NodeUnreachable(observed.Nodes[node]) {
		set.Delete = append(set.Delete, deploymentRef(deployment))
		return
	}

	if set.Next == 0 || left < set.Next {
		set.Next = left
	}
	pod := deployment.Spec.Template.Spec
	kind.addDesired(spec.Place{
		Node:        node,
		Host:        pod.NodeSelector[corev1.LabelHostname],
		Tolerations: pod.Tolerations,
		IdleSince:   since.UTC().Format(time.RFC3339),
	}, deployment, set)
}

func deploymentRef(d *appsv1.Deployment) *appsv1.Deployment {
	return &appsv1.Deployment{Name: d.Name, Namespace: d.Namespace, UID: d.UID}
}

// planPruner plans the CronJob that deletes old crash reports.
func planPruner(cl *cephv1.CephCluster, observed Observed, enabled bool) kit.Plan {
	var plan kit.Plan
	days := cl.Spec.CrashCollector.DaysToRetain
	switch {
	case !enabled || days == 0 || days > unhandled.MaxCrashDays:
		plan.Delete = append(plan.Delete, &batchv1.CronJob{Name: spec.Pruner, Namespace: observed.Cluster.Namespace})
	case observed.Facts != nil && observed.KeyVersions[spec.CrashSecret] != "":
		user := podspec.UserOf(&cl.Spec, cephv1.KeyCrashCollector, cephv1.ResourcesKeyCrashCollector)
		plan.Apply = append(plan.Apply, spec.CrashPruner(observed.Cluster, days, user))
	}
	return plan
}

// planServiceMonitors plans the ServiceMonitors if their CRD is installed.
func planServiceMonitors(cl *cephv1.CephCluster, observed Observed, metrics, exporters bool) kit.Plan {
	var plan kit.Plan
	monitoring := &cl.Spec.Monitoring
	if monitoring.Enabled && metrics && !observed.HasMonitorCRD {
		plan.Await(&kit.Wait{
			Reason:   "NoServiceMonitors",
			Message:  "spec.monitoring.enabled is set, but the ServiceMonitor CRD is not installed",
			Severity: cephv1.Blocked,
			For:      5 * time.Minute,
			Remedy:   advice.Do("install the Prometheus operator, or set spec.monitoring.enabled to false; metrics are served without it"),
		})
	}
	if !observed.HasMonitorCRD {
		return plan
	}

	labels := cl.Spec.Labels.ForDaemon(cephv1.KeyMonitoring)
	for _, monitor := range []struct {
		on         bool
		name, port string
	}{{metrics, spec.MgrMonitor, "http-metrics"}, {exporters, spec.ExporterMonitor, spec.ExporterPort}} {
		switch {
		case monitoring.Enabled && monitor.on:
			plan.Apply = append(plan.Apply, spec.ServiceMonitor(observed.Cluster, monitor.name, monitor.port, monitoring.Interval, labels))
		case observed.OurMonitors[monitor.name]:
			plan.Delete = append(plan.Delete, spec.MonitorRef(observed.Cluster.Namespace, monitor.name))
		}
	}
	return plan
}

package nodedaemon

import (
	"maps"
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/keyring"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/facts"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// idleGrace is how long node daemons remain after a node's last Ceph daemon is gone, so that its
// crash dumps are still posted and a restart does not remove them.
const idleGrace = 5 * time.Minute

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, seen Seen) kit.Plan {
	if cl.Spec.External.Enable || cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return kit.Plan{}
	}
	switch {
	case !pods.Founded(cl) || image(cl) == "":
		return kit.Plan{Wait: pods.NotFounded()}
	case !due(cl, seen.Now):
		return kit.Plan{Wait: &kit.Wait{Reason: "ClusterStarting", Message: "node daemons start when the cluster is ready", For: grace - seen.Now.Sub(cl.CreationTimestamp.Time)}}
	}
	p := kit.Plan{}
	crash, metrics, exporters := wanted(cl, seen)
	if crash || metrics {
		learn(cl, seen, &p)
	}
	if seen.Facts != nil {
		seen.Cluster.CephImage, seen.Cluster.CephUID = seen.FactsImage, seen.Facts.UID
	}
	users(cl, seen, &p)
	crashCollectors(cl, seen, crash, &p)
	pruner(cl, seen, crash, &p)
	exporterPods(cl, seen, metrics, exporters, &p)
	monitors(cl, seen, metrics, exporters, &p)
	return p
}

// inspectImage collects and stores the facts of the accepted image.
func learn(cl *cephv1.CephCluster, seen Seen, p *kit.Plan) {
	want := image(cl)
	if seen.Facts != nil && seen.FactsImage == want {
		if seen.Job != nil {
			p.Delete = append(p.Delete, jobRef(cl))
		}
		return
	}
	about := seen.Job != nil && seen.Job.Annotations[spec.ImageAnnotation] == want
	if f, err := facts.Parse(seen.Said); about && seen.Said != "" {
		if err == nil {
			p.Apply = append(p.Apply, spec.FactsMap(seen.Cluster, want, f))
			return
		}
		seen.JobError = err.Error()
	}
	switch {
	case seen.Job == nil:
		p.Create = append(p.Create, spec.FactsJob(seen.Cluster, want, podspec.UserOf(&cl.Spec, cephv1.KeyCmdReporter, cephv1.ResourcesKeyCmdReporter)))
	case !about, over(seen.Job) && seen.Now.Sub(seen.Job.CreationTimestamp.Time) > retryAfter:
		p.Delete = append(p.Delete, jobRef(cl))
	}
	p.Wait = &kit.Wait{Reason: "InspectingImage", Message: "inspecting " + want + " for the ceph UID and binaries", Object: "Job " + spec.FactsApp, For: time.Minute}
	if seen.JobError != "" {
		p.Wait.Message, p.Wait.Blocked = want+" could not be inspected for the ceph UID and binaries: "+seen.JobError, true
	}
}

// retryAfter is the age at which a Job that ended without a result is recreated.
const retryAfter = 10 * time.Minute

// jobFinished reports whether a Job has ended.
func over(j *batchv1.Job) bool {
	_, _, ended := kube.JobEnd(j)
	return ended
}

// enabledDaemons returns which daemons the spec enables; exporters also requires ceph-exporter in
// the image.
func wanted(cl *cephv1.CephCluster, seen Seen) (crash, metrics, exporters bool) {
	crash, metrics = !cl.Spec.CrashCollector.Disable, !cl.Spec.Monitoring.MetricsDisabled
	return crash, metrics, metrics && seen.Facts != nil && seen.Facts.Exporter
}

// needed returns the Ceph users of enabled daemons that have no Secret yet.
func needed(cl *cephv1.CephCluster, seen Seen) []keyring.User {
	crash, _, exporters := wanted(cl, seen)
	var need []keyring.User
	for _, u := range []struct {
		on   bool
		user keyring.User
	}{{crash, spec.CrashUser()}, {exporters, spec.ExporterUser()}} {
		if u.on && seen.Keys[u.user.Secret] == "" {
			need = append(need, u.user)
		}
	}
	return need
}

// users creates the missing Ceph users and their Secrets.
func users(cl *cephv1.CephCluster, seen Seen, p *kit.Plan) {
	need := needed(cl, seen)
	if len(need) == 0 {
		return
	}
	if seen.Silence != "" {
		p.Wait = &kit.Wait{Reason: "MonsNotReady", Message: "node daemons wait for the mons: " + seen.Silence, For: 5 * time.Second}
		return
	}
	apply, do := keyring.Plan(seen.Cluster, seen.Users, need)
	p.Apply, p.Do = append(p.Apply, apply...), append(p.Do, do...)
}

// crashCollectors plans a crash collector for each node with Ceph daemons.
func crashCollectors(cl *cephv1.CephCluster, seen Seen, on bool, p *kit.Plan) {
	user := podspec.UserOf(&cl.Spec, cephv1.KeyCrashCollector, cephv1.ResourcesKeyCrashCollector)
	ready := on && seen.Facts != nil && seen.Keys[spec.CrashSecret] != ""
	keep(seen, on, ready, seen.Crash, p, func(at spec.Place) *appsv1.Deployment {
		return spec.CrashCollector(seen.Cluster, at, seen.Keys[spec.CrashSecret], user)
	})
}

// exporterPods plans an exporter for each node with Ceph daemons, and their Service.
func exporterPods(cl *cephv1.CephCluster, seen Seen, metrics, on bool, p *kit.Plan) {
	e := spec.ExporterOf(&cl.Spec.Monitoring, seen.Cluster.HostNetwork)
	user := podspec.UserOf(&cl.Spec, cephv1.KeyCephExporter, cephv1.ResourcesKeyCephExporter)
	// Keep existing exporters until the image has been inspected.
	wanted := on || metrics && seen.Facts == nil
	keep(seen, wanted, on && seen.Keys[spec.ExporterSecret] != "", seen.Exporters, p, func(at spec.Place) *appsv1.Deployment {
		return spec.CephExporter(seen.Cluster, e, at, seen.Keys[spec.ExporterSecret], user)
	})
	switch {
	case on:
		p.Apply = append(p.Apply, spec.ExporterService(seen.Cluster, e))
	case !wanted:
		p.Delete = append(p.Delete, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: spec.ExporterApp, Namespace: seen.Cluster.Namespace}})
	}
}

// syncDeployments plans one Deployment per node with Ceph daemons. on means that this node daemon
// is enabled; ready, that its inputs are available.
func keep(seen Seen, on, ready bool, live map[string]*appsv1.Deployment, p *kit.Plan, build func(spec.Place) *appsv1.Deployment) {
	wanted := map[string]bool{}
	if ready {
		for _, node := range slices.Sorted(maps.Keys(seen.Daemons)) {
			n := seen.Nodes[node]
			if n == nil || n.Labels[corev1.LabelHostname] == "" {
				continue
			}
			want := build(spec.Place{Node: node, Host: n.Labels[corev1.LabelHostname], Tolerations: tolerations(seen.Daemons[node])})
			wanted[want.Name] = true
			put(seen, want, live[want.Name], p)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(live)) {
		d := live[name]
		node := d.Annotations[spec.NodeAnnotation]
		switch {
		case wanted[name] || kube.Skipped(d) || on && !ready:
		case !on || seen.Nodes[node] == nil && node != "":
			p.Delete = append(p.Delete, ref(d))
		case len(seen.Daemons[node]) == 0:
			idle(seen, d, node, p, build)
		}
	}
}

// put applies the desired Deployment.
func put(seen Seen, want, live *appsv1.Deployment, p *kit.Plan) {
	pods.Stamp(want, seen.Cluster.NodeImage)
	switch {
	case live == nil:
	case kube.Skipped(live):
		return
	case !reflect.DeepEqual(live.Spec.Selector, want.Spec.Selector):
		// Created by a previous operator. Selectors are immutable and the pod is stateless, so
		// recreate it.
		p.Delete = append(p.Delete, ref(live))
		return
	case pods.UpToDate(live, want):
		pods.KeepNodeImage(want, live, seen.Cluster.NodeImage)
	}
	p.Apply = append(p.Apply, want)
}

// idle records when a node lost its last daemon and deletes the Deployment after idleGrace.
func idle(seen Seen, d *appsv1.Deployment, node string, p *kit.Plan, build func(spec.Place) *appsv1.Deployment) {
	if node == "" {
		p.Delete = append(p.Delete, ref(d)) // of a former operator
		return
	}
	since, err := time.Parse(time.RFC3339, d.Annotations[spec.IdleAnnotation])
	if err != nil {
		since = seen.Now
	}
	left := idleGrace - seen.Now.Sub(since)
	if left <= 0 {
		p.Delete = append(p.Delete, ref(d))
		return
	}
	if p.Next == 0 || left < p.Next {
		p.Next = left
	}
	pod := d.Spec.Template.Spec
	put(seen, build(spec.Place{
		Node: node, Host: pod.NodeSelector[corev1.LabelHostname], Tolerations: pod.Tolerations, IdleSince: since.UTC().Format(time.RFC3339),
	}), d, p)
}

func ref(d *appsv1.Deployment) *appsv1.Deployment {
	return &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: d.Name, Namespace: d.Namespace, UID: d.UID}}
}

// pruner plans the CronJob that deletes old crash reports.
func pruner(cl *cephv1.CephCluster, seen Seen, on bool, p *kit.Plan) {
	days := cl.Spec.CrashCollector.DaysToRetain
	switch {
	case !on || days == 0:
		p.Delete = append(p.Delete, &batchv1.CronJob{ObjectMeta: metav1.ObjectMeta{Name: spec.Pruner, Namespace: seen.Cluster.Namespace}})
	case seen.Facts != nil && seen.Keys[spec.CrashSecret] != "":
		p.Apply = append(p.Apply, spec.CrashPruner(seen.Cluster, days, podspec.UserOf(&cl.Spec, cephv1.KeyCrashCollector, cephv1.ResourcesKeyCrashCollector)))
	}
}

// monitors plans the ServiceMonitors if their CRD is installed.
func monitors(cl *cephv1.CephCluster, seen Seen, metrics, exporters bool, p *kit.Plan) {
	m := &cl.Spec.Monitoring
	if m.Enabled && metrics && !seen.Monitors && p.Wait == nil {
		p.Wait = &kit.Wait{
			Reason: "NoServiceMonitors", Message: "spec.monitoring.enabled is set, but the ServiceMonitor CRD is not installed", Blocked: true, For: 5 * time.Minute,
			Hint: "install the Prometheus operator, or set spec.monitoring.enabled to false; metrics are served without it",
		}
	}
	if !seen.Monitors {
		return
	}
	labels := cl.Spec.Labels.ForDaemon(cephv1.KeyMonitoring)
	for _, s := range []struct {
		on         bool
		name, port string
	}{{metrics, spec.MgrMonitor, "http-metrics"}, {exporters, spec.ExporterMonitor, spec.ExporterPort}} {
		switch {
		case m.Enabled && s.on:
			p.Apply = append(p.Apply, spec.ServiceMonitor(seen.Cluster, s.name, s.port, m.Interval, labels))
		case seen.OurMonitors[s.name]:
			p.Delete = append(p.Delete, spec.MonitorRef(seen.Cluster.Namespace, s.name))
		}
	}
}

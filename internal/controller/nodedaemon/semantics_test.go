package nodedaemon

import (
	"fmt"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// Each row gives a rule, a CephCluster's spec, one of the functions below that extracts an effect of the spec, and the expected effect.
func TestRookSemantics(t *testing.T) {
	node := func(name string) *corev1.Node {
		return &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}
	}
	observed := Observed{
		Facts:         &wire.ImageFacts{},
		KeyVersions:   map[string]string{spec.CrashSecret: "1"},
		HasMonitorCRD: true,
		Nodes:         map[string]*corev1.Node{"busy": node("busy"), "idle": node("idle")},
		Daemons:       map[string][]*corev1.Pod{"busy": {{Spec: corev1.PodSpec{Tolerations: []corev1.Toleration{{Key: "storage"}}}}}},
	}

	// monitor returns the ServiceMonitor's label a, and whether it gives the metrics the label managedBy=east.
	monitor := func(o *cephv1.CephCluster) any {
		m := planServiceMonitors(o, observed, true, false).Apply[0]
		return fmt.Sprint(m.GetLabels()["a"], " ", strings.Contains(fmt.Sprint(m), "replacement:east targetLabel:managedBy"))
	}
	// collectors maps the node of each crash collector to its first toleration.
	collectors := func(o *cephv1.CephCluster) any {
		tolerated := map[string]string{}
		for _, d := range desiredSets(o, observed)[0].Daemons {
			pod := d.Recipe.Build().Spec.Template.Spec
			tolerated[pod.NodeSelector[corev1.LabelHostname]] = pod.Tolerations[0].Key
		}
		return tolerated
	}
	schedules := func(o *cephv1.CephCluster) any {
		var all []string
		for _, job := range planPruner(o, observed, true).Apply {
			all = append(all, job.(*batchv1.CronJob).Spec.Schedule)
		}
		return all
	}

	spectest.Row(t, "labels.monitoring labels the ServiceMonitor, and its managedBy label also the metrics",
		`monitoring: {enabled: true}, labels: {monitoring: {a: b, rook.io/managedBy: east}}`, monitor, "b true")
	spectest.Row(t, "crash collectors run only beside Ceph pods, and copy their tolerations",
		``, collectors, "map[busy:storage]")
	spectest.Row(t, "crashCollector.disable leaves no crash collector",
		`crashCollector: {disable: true}`, collectors, "map[]")
	spectest.Row(t, "daysToRetain prunes crash reports every midnight",
		`crashCollector: {daysToRetain: 7}`, schedules, "[0 0 * * *]")
	spectest.Row(t, "crash reports are not pruned without daysToRetain",
		``, schedules, "[]")
}

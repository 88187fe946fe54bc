package operator_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/lifecycle"
	"github.com/castellan-storage/castellan/internal/controller/filesystem"
	mgrspec "github.com/castellan-storage/castellan/internal/controller/mgr/spec"
	nodespec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Every type of pod of a CephCluster gets the user's settings.
func TestEveryPodGetsUserSettings(t *testing.T) {
	requests := corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("7m")}}
	cl := &cephv1.CephCluster{Spec: cephv1.ClusterSpec{
		Labels: cephv1.LabelsSpec{"all": {"team": "storage", "app": "mine"}}, Annotations: cephv1.AnnotationsSpec{"all": {"owner": "me"}},
		PriorityClassNames: cephv1.PriorityClassNamesSpec{"all": "high"},
		Resources:          cephv1.ResourceSpec{"mon": requests, "cmd-reporter": requests, "cleanup": requests},
		Placement:          cephv1.PlacementSpec{},
	}}

	// Helper pods must inherit these.
	for _, key := range []cephv1.KeyType{"mon", "mgr", "osd", "exporter"} {
		cl.Spec.Placement[key] = cephv1.Placement{Tolerations: []corev1.Toleration{{Key: "storage"}}}
	}

	c := podspec.Cluster{Namespace: "ns", LogCollector: &podspec.LogCollector{Resources: requests}}
	user := func(key cephv1.KeyType) podspec.User { return podspec.UserOf(&cl.Spec, key, "mon") }
	fileSystem := &cephv1.CephFilesystem{}
	fileSystem.Spec.MetadataServer = cephv1.MetadataServerSpec{
		Resources: requests, Placement: cl.Spec.Placement["mon"],
		Labels: cl.Spec.Labels["all"], Annotations: cl.Spec.Annotations["all"], PriorityClassName: "high",
	}
	canary := monspec.Canary(c, monspec.Mon{ID: "a"}, user("mon"))

	for name, pod := range map[string]corev1.PodTemplateSpec{
		"version":         lifecycle.NewVersionJob(cl, c).Spec.Template,
		"image facts":     nodespec.FactsJob(c, "image", user("cmdreporter")).Spec.Template,
		"canary":          {ObjectMeta: canary.ObjectMeta, Spec: canary.Spec},
		"mon":             monspec.Deployment(c, monspec.Mon{ID: "a"}, user("mon")).Spec.Template,
		"mgr":             mgrspec.Deployment(c, mgrspec.Mgr{ID: "a"}, user("mgr")).Spec.Template,
		"mds":             filesystem.MDSDeployment(c, fileSystem, "myfs-a", "").Spec.Template,
		"prepare":         osdspec.Job(c, osdspec.Prepare{User: user("prepareosd")}).Spec.Template,
		"replacement":     osdspec.NodeJobOf(c, osdspec.NodeJob{User: user("prepareosd")}).Spec.Template,
		"osd":             osdspec.Deployment(c, osdspec.OSD{}, user("osd")).Spec.Template,
		"crash collector": nodespec.CrashCollector(c, nodespec.Place{}, "", user("crashcollector")).Spec.Template,
		"crash pruner":    nodespec.CrashPruner(c, 1, user("crashcollector")).Spec.JobTemplate.Spec.Template,
		"exporter":        nodespec.CephExporter(c, nodespec.Exporter{}, nodespec.Place{}, "", user("exporter")).Spec.Template,
		"cleanup":         cleanup.Job(c, cleanup.Host{}, task.Request{}, &cl.Spec).Spec.Template,
	} {
		if pod.Labels["team"] != "storage" || pod.Labels["app"] == "mine" || pod.Annotations["owner"] != "me" {
			t.Errorf("%s: labels %v, annotations %v; want the user's, except the label app", name, pod.Labels, pod.Annotations)
		}
		if pod.Spec.PriorityClassName != "high" || !slices.Contains(pod.Spec.Tolerations, corev1.Toleration{Key: "storage"}) {
			t.Errorf("%s: priority %q, tolerations %v; want the user's", name, pod.Spec.PriorityClassName, pod.Spec.Tolerations)
		}
		for _, k := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if k.Resources.Requests.Cpu().MilliValue() != 7 || k.TerminationMessagePolicy != corev1.TerminationMessageFallbackToLogsOnError {
				t.Errorf("%s/%s: resources %v, policy %q; want 7m of CPU, and FallbackToLogsOnError", name, k.Name, k.Resources, k.TerminationMessagePolicy)
			}
		}
	}
}

// Every daemon must be started by castellan-node, which raises the limit of open files.
func TestDaemonsStartThroughCastellanNode(t *testing.T) {
	c := podspec.Cluster{}
	u := podspec.User{}
	for _, d := range []*appsv1.Deployment{
		monspec.Deployment(c, monspec.Mon{ID: "a"}, u),
		mgrspec.Deployment(c, mgrspec.Mgr{ID: "a"}, u),
		osdspec.Deployment(c, osdspec.OSD{}, u),
		filesystem.MDSDeployment(c, &cephv1.CephFilesystem{}, "myfs-a", ""),
	} {
		if got := d.Spec.Template.Spec.Containers[0].Command; got[0] != podspec.Bin {
			t.Errorf("%s runs %q, want %s", d.Name, got, podspec.Bin)
		}
	}
}

// The grace periods hold with the default liveness probe, and with one of the user's.
func TestOSDHasTimeToStopUnlessItHangs(t *testing.T) {
	for _, own := range []*cephv1.ProbeSpec{nil, {Probe: &corev1.Probe{FailureThreshold: 9}}} {
		pod := osdspec.Deployment(podspec.Cluster{}, osdspec.OSD{Liveness: own}, podspec.User{}).Spec.Template.Spec
		stop := ptr.Deref(pod.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
		hung := ptr.Deref(pod.Containers[0].LivenessProbe.TerminationGracePeriodSeconds, stop)
		if stop != 300 || hung != 30 {
			t.Errorf("an OSD has %d s to stop, and %d s if it hangs; want 300 and 30", stop, hung)
		}
	}
}

func TestMemoryTargetNeedsALimit(t *testing.T) {
	for _, limits := range []corev1.ResourceList{nil, {corev1.ResourceMemory: resource.MustParse("4Gi")}} {
		d := osdspec.Deployment(podspec.Cluster{}, osdspec.OSD{}, podspec.User{Resources: corev1.ResourceRequirements{Limits: limits}})
		if got := slices.ContainsFunc(d.Spec.Template.Spec.Containers[0].Env, func(e corev1.EnvVar) bool { return e.Name == "POD_MEMORY_LIMIT" }); got != (limits != nil) {
			t.Errorf("limits %v: POD_MEMORY_LIMIT is set: %t, want %t", limits, got, limits != nil)
		}
	}
}

// A new type of pod cannot bypass the builder. CSI pods are exempt: a Driver configures them.
func TestOnlyPodspecBuildsPodTemplates(t *testing.T) {
	literal := regexp.MustCompile(`Template:\s+corev1.PodTemplateSpec\{`)
	root := os.DirFS("../../internal")
	err := fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "csi/layout/") && literal.Match(must(fs.ReadFile(root, path))) {
			t.Errorf("%s builds a pod without podspec.Template", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

package diagnose

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kube/cached"
)

// ended returns the status of a pod whose container "c" has exited like this, and waits for its restart.
func ended(code int32, reason, log string) corev1.PodStatus {
	s := waiting("CrashLoopBackOff", "back-off 40s")
	s.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason, Message: log}
	return s
}

// waiting returns the status of a pod whose container "c" has not started.
func waiting(reason, message string) corev1.PodStatus {
	state := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
	return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "c", State: state}}}
}

// text returns a problem with its remedy, or "" for nil.
func text(problem *cephv1.Problem) string {
	if problem == nil {
		return ""
	}
	return problem.String()
}

func TestPod(t *testing.T) {
	unschedulable := func(message string) corev1.PodStatus {
		return corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: "False", Reason: "Unschedulable", Message: message}}}
	}
	recovered := ended(exitSIGKILL, "OOMKilled", "")
	recovered.ContainerStatuses[0].Ready = true
	segfault := ended(exitSIGSEGV, "Error", "  max_new 1000\n--- end dump of recent events ---")
	segfault.ContainerStatuses[0].Name = "osd"
	inDaemon := func(container, log string) corev1.PodStatus {
		status := ended(1, "Error", log)
		status.ContainerStatuses[0].Name = container
		return status
	}
	noDisk := ended(1, "Error", "no disk")
	noDisk.ContainerStatuses[0].Name = "activate"

	for _, c := range []struct {
		app    string
		status corev1.PodStatus
		// want is a regular expression for the diagnosis.
		want string
	}{
		{app: "mon", status: waiting("ContainerCreating", ""), want: `^$`},
		{app: "mon", status: waiting("CreateContainerConfigError", "no secret\nmore"), want: `CreateContainerConfigError: no secret$`},
		{app: "mon", status: recovered, want: `^$`},
		{app: "mon", status: unschedulable("untolerated taint. preemption: no"), want: `taint\. \(.*spec.placement.mon`},
		{app: "detect-version", status: unschedulable("3 Insufficient cpu"), want: `Insufficient cpu.*spec.resources.cmd-reporter`},
		{
			app:    "mon",
			status: unschedulable("1 node(s) were unschedulable, 2 anti-affinity rules. no new claims to deallocate, preemption: no"),
			want:   `rules\. \(remedy: uncordon`,
		},
		{app: "mgr", status: waiting("ErrImagePull", "not found"), want: `not found.*spec.cephVersion.image`},
		{
			app:    "detect-version",
			status: waiting("ErrImagePull", "no match for platform in manifest: not found"),
			want:   `spec.cephVersion.image .*CPU architecture`,
		},
		{
			app:    "detect-version",
			status: ended(1, "Error", "fork/exec /usr/bin/ceph-mon: exec format error"),
			want:   `spec.cephVersion.image .*CPU architecture`,
		},
		{app: "osd-prepare", status: ended(exitSIGKILL, "OOMKilled", ""), want: `out of memory.*spec.resources.prepareosd`},
		{app: "mds", status: ended(exitSIGKILL, "OOMKilled", ""), want: `spec.metadataServer.resources`},
		{app: "osd", status: ended(0, "Completed", ""), want: `livenessProbe`},
		{app: "osd", status: segfault, want: `139, a segmentation fault \(remedy: undo .* crash ls-new`},
		{app: "mon", status: ended(1, "Error", "error opening mon data directory: (5) Input/output error"), want: `check the daemon's disk`},
		{app: "osd", status: noDisk, want: `no disk \(remedy: reattach .*osd replace`},
		{
			app:    "mon",
			status: inDaemon("mon", "error: monitor data filesystem reached concerning levels of available storage space"),
			want:   `free space .*dataDirHostPath`,
		},
		{
			app:    "mon",
			status: inDaemon("mon", "global_init: error reading config file. parse error: expected '<empty_line>' in line 2"),
			want:   `rook-config-override`,
		},
		{app: "osd", status: inDaemon("osd", "failed to fetch mon config (--no-mon-config to skip)"), want: `reaches them on TCP ports 3300`},
		{
			app:    "osd",
			status: inDaemon("osd", "config.cc: 275: FAILED ceph_assert(r >= 0)\n 1: (ceph::__ceph_assert_fail(char const*)+0x12e)"),
			want:   `FAILED ceph_assert`,
		},
		{app: "osd", status: inDaemon("osd", "an unknown error"), want: `an unknown error$`},
		{
			app:    "osd",
			status: ended(1, "Error", "start\ndebug 2026-01-02T03:04:05.678+0000 7f76 -1 no superblock\nbye\n"),
			want:   `exit code 1: no superblock$`,
		},
		{app: "osd", status: ended(1, "Error", "bad key AQ"+strings.Repeat("x", 36)+"=="), want: `bad key REDACTED$`},
		{
			app:    "osd",
			status: corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted", Message: "low on memory"},
			want:   `low on memory.*spec.resources.osd`,
		},
	} {
		labels := map[string]string{"app": "rook-ceph-" + c.app, "ceph_daemon_type": c.app}
		got := text(Pod(&corev1.Pod{Name: "p", Labels: labels, Status: c.status}))
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: the diagnosis is %q, want it to match %s", c.app, got, c.want)
		}
	}
}

func TestDriverThatCannotStart(t *testing.T) {
	// The first log is that of ceph-csi v3.17.0, and the second has the words of glibc.
	const (
		noModule = `E0101 11:17:02.118245    4711 rbd_util.go:330] modprobe failed
F0101 11:17:02.118301    4711 driver.go:171] modprobe of kernel module "rbd" failed (an error (exit status 1) occurred while running modprobe args: [rbd]): ` +
			"modprobe: FATAL: Module rbd not found in directory /lib/modules/6.8.0\n"
		oldCPU = "Fatal glibc error: CPU does not support x86-64-v3\n"
	)
	for _, c := range []struct{ name, app, log, want string }{
		{name: "a missing kernel module is named without the log's time", app: "nodeplugin", log: noModule,
			want: `csi-rbdplugin with exit code 255, because .*: modprobe of .*Module rbd not found.*\(remedy: install the kernel module rbd on node n1.*spec.nodePlugin.affinity`},
		{name: "an old CPU is named, and not the sidecar that waits for the driver", app: "ctrlplugin", log: oldCPU,
			want: `csi-rbdplugin with exit code 255, because .*x86-64-v3 \(remedy: change spec.imageSet .* for older CPUs; if node n1 is a virtual machine`},
	} {
		t.Run(c.name, func(t *testing.T) {
			sidecar := ended(1, "Error", "Failed to connect to the CSI driver").ContainerStatuses[0]
			sidecar.Name = "csi-attacher"
			driver := ended(255, "Error", c.log).ContainerStatuses[0]
			driver.Name = "csi-rbdplugin"
			pod := &corev1.Pod{
				Name: "p", Labels: map[string]string{"app": "rbd.csi.ceph.com-" + c.app},
				Spec:   corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: driver.Name}, {Name: sidecar.Name}}},
				Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{sidecar, driver}},
			}

			if got := text(Pod(pod)); !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("the diagnosis is %q, want it to match %s", got, c.want)
			}
		})
	}
}

func TestDeployment(t *testing.T) {
	meta := metav1.ObjectMeta{Labels: map[string]string{"app": "rook-ceph-mgr"}}
	d := &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: meta.Labels}, Template: corev1.PodTemplateSpec{ObjectMeta: meta}}}

	// Only the newest pod counts.
	crashed := corev1.Pod{ObjectMeta: meta, Status: ended(1, "Error", "")}
	successor := corev1.Pod{ObjectMeta: meta}
	successor.CreationTimestamp = metav1.Unix(1, 0)
	if Deployment(d, []corev1.Pod{crashed}) == nil {
		t.Error("a crashed pod gives no diagnosis, want one")
	}
	if got := Deployment(d, []corev1.Pod{crashed, successor}); got != nil {
		t.Errorf("the diagnosis is %q, want none once the crashed pod has a successor", got)
	}

	// A pod that the API server denies shows only in the Deployment's condition.
	d.Status.Conditions = []appsv1.DeploymentCondition{{Type: appsv1.DeploymentReplicaFailure, Status: "True", Message: `pods "x-1" is forbidden: exceeded quota`}}
	if got := text(Deployment(d, nil)); !strings.Contains(got, "denied: exceeded quota (remedy: check spec.resources.mgr") {
		t.Errorf("the diagnosis is %q, want it to name the quota and spec.resources.mgr", got)
	}
}

func TestHostPort(t *testing.T) {
	const ganesha = "nfs-ganesha-1[main] Bind_sockets :DISP :FATAL :Error binding to V6 interface. Cannot continue.\n"
	const mon = "debug 2026-01-02T03:04:05.678+0000 7f76 -1  Processor -- bind unable to bind to v2:10.0.0.7:3300/0: %s\nunable to bind monitor\n"
	portsTaken := corev1.PodStatus{Conditions: []corev1.PodCondition{{
		Type: corev1.PodScheduled, Status: "False", Reason: "Unschedulable", Message: "3 node(s) didn't have free ports for the requested pod ports",
	}}}
	cordoned := *portsTaken.DeepCopy()
	cordoned.Conditions[0].Message += ", 2 node(s) were unschedulable"
	crashed := func(log string) corev1.PodStatus { return ended(1, "Error", log) }

	for _, c := range []struct {
		app    string
		status corev1.PodStatus
		want   string
	}{
		{app: "nfs", status: crashed(ganesha), want: `^pod p cannot start: port 2049 is in use on node n1 at 10.0.0.1 \(.*spec.server.port`},
		{
			app:    "nfs",
			status: crashed("Cannot bind NFS tcp6 socket, error 98 (Address already in use)\n" + ganesha),
			want:   `port 2049 is in use on node n1`,
		},
		{app: "nfs", status: crashed("Cannot bind NFS tcp6 socket, error 13 (Permission denied)\n" + ganesha), want: `failed in container`},
		{app: "nfs", status: portsTaken, want: `port 2049.*spec.server.port`},
		{
			app:    "rgw",
			status: crashed("failed to bind address [::]:443: Address already in use\nERROR: failed initializing frontend"),
			want:   `port 443 is in use.*spec.gateway.port`,
		},
		{app: "mon", status: crashed(fmt.Sprintf(mon, "(98) Address already in use")), want: `port 3300 is in use on node n1.*spec.placement.mon`},
		{
			app:    "mon",
			status: crashed(fmt.Sprintf(mon, "(99) Cannot assign requested address")),
			want:   `10.0.0.7:3300, which is not an address of node n1 at 10.0.0.1`,
		},
		{app: "mgr", status: portsTaken, want: `spec.dashboard.port`},
		{app: "mgr", status: cordoned, want: `remedy: uncordon the cordoned nodes.*, or stop the pod`},
	} {
		p := &corev1.Pod{Name: "p", Labels: map[string]string{"app": "rook-ceph-" + c.app}, Status: c.status}
		p.Spec = corev1.PodSpec{NodeName: "n1", HostNetwork: true, Containers: []corev1.Container{{Name: "c", Ports: []corev1.ContainerPort{{ContainerPort: 2049}}}}}
		p.Status.HostIP = "10.0.0.1"
		cached.Strip(p) // the diagnosis must work with what the cache keeps of a pod

		if got := text(Pod(p)); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: the diagnosis is %q, want it to match %s", c.app, got, c.want)
		}
	}
}

func TestRebootIsNoCrash(t *testing.T) {
	stopped := metav1.Unix(1790000000, 0)
	for name, c := range map[string]struct {
		// initStarted is when the init container started, relative to the end of the main container.
		initStarted time.Duration
		reported    bool
	}{
		"only the container was restarted": {initStarted: -time.Hour, reported: true},
		"the whole pod started over":       {initStarted: time.Minute, reported: false},
	} {
		terminated := func(end corev1.ContainerStateTerminated) corev1.ContainerState {
			return corev1.ContainerState{Terminated: &end}
		}
		p := &corev1.Pod{}
		p.Status.InitContainerStatuses = []corev1.ContainerStatus{{
			State: terminated(corev1.ContainerStateTerminated{StartedAt: metav1.NewTime(stopped.Add(c.initStarted))}),
		}}
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Ready: true, LastTerminationState: terminated(corev1.ContainerStateTerminated{ExitCode: exitSIGTERM, FinishedAt: stopped}),
		}}

		if got, _ := LastRestart(p); (got.Problem != "") != c.reported {
			t.Errorf("%s: the diagnosis is %q, want one: %t", name, got.Problem, c.reported)
		}
	}
}

func TestOSDThatAbortsWithTooLittleMemoryNamesItsLimit(t *testing.T) {
	for limit, want := range map[string]string{"1Gi": "raise the memory limit in spec.resources.osd", "4Gi": "crash ls-new"} {
		p := &corev1.Pod{Status: ended(exitSIGABRT, "Error", "FAILED ceph_assert(r >= 0)")}
		p.Labels = map[string]string{"app": "rook-ceph-osd", "ceph_daemon_type": "osd"}
		p.Status.ContainerStatuses[0].Name = "osd"
		p.Spec.Containers = []corev1.Container{{Name: "osd"}}
		p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(limit)}

		if got := Inspect(p).Remedy.String(); !strings.Contains(got, want) {
			t.Errorf("with a limit of %s, the remedy is %q, want it to contain %q", limit, got, want)
		}
	}
}

// Ceph logs that it cannot open the superblock after every failure to open the disk, and EPERM after several. Neither line
// establishes a cause, so neither may lead to a remedy.
func TestAmbiguousLinesGetNoRemedy(t *testing.T) {
	const superblock = "\n -1  ** ERROR: unable to open OSD superblock on /var/lib/ceph/osd/ceph-0: (2) No such file or directory"

	for log, want := range map[string]string{
		"-1 bdev(/var/lib/ceph/osd/ceph-0/block) open open got: (16) Device or resource busy" + superblock: "its disk is still in use",
		"-1 bdev(/var/lib/ceph/osd/ceph-0/block) open stat got: (1) Operation not permitted" + superblock:  "No such file or directory",
	} {
		pod := &corev1.Pod{Labels: map[string]string{"app": "rook-ceph-osd", "ceph_daemon_type": "osd"}, Status: ended(1, "Error", log)}
		if got := Inspect(pod); len(got.Remedy) > 0 || !strings.Contains(got.Problem, want) {
			t.Errorf("the diagnosis is %q, want %q and no remedy", got.AsProblem(), want)
		}
	}
}

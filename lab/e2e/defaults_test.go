//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestDefaults follows the Talos page on nodes that resemble Talos. Of the charts' defaults it removes
// only the CPU and memory requests, and of the lab's settings it keeps only the one that repairs Debian's Ceph.
// Ceph runs as user 167, without Python's bytecode. Four more pools must fit without TOO_MANY_PGS, and block, file and S3 data must survive
// a drain. Any OOM kill on the machine fails the test. It needs a lab of its own.
func TestDefaults(t *testing.T) {
	c := startWith(t, "defaults", testlab.Options{Nodes: 3, Disks: 1, Hardened: true})
	c.ceph.OSDs = 3
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	loadUpstreamLikeImage(t)
	d := defaults{c, c.terminal(t)}
	d.writeValues(t)
	kills := oomKills(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"the nodes are like Talos", d.checkNodes},
		{"without the label", d.installWithoutLabel},
		{"with the label", d.addLabel},
		{"nothing is removed", d.checkNothingRemoved},
		{"there is room for more pools", d.addPools},
		{"a crash is reported", d.reportCrash},
		{"data survives a drain", d.drainWithData},
		{"privileged for SELinux", d.becomePrivileged},
	} {
		ok := t.Run(step.name, func(t *testing.T) {
			c.ceph.Out = lineWriter{t}
			step.run(t)
		})
		if !ok {
			break
		}
	}
	if now := oomKills(t); now != kills {
		t.Errorf("the kernel's count of OOM kills went from %s to %s; see dmesg", kills, now)
	}
}

type defaults struct {
	*cluster
	shell terminal
}

// oomKills returns the machine's count. Unlike the status of pods, it covers child processes and deleted pods.
func oomKills(t *testing.T) string {
	t.Helper()
	stat, err := os.ReadFile("/proc/vmstat")
	noError(t, err)
	count := regexp.MustCompile(`(?m)^oom_kill (\d+)$`).FindSubmatch(stat)
	if count == nil {
		t.Fatal("/proc/vmstat has no oom_kill")
	}
	return string(count[1])
}

const (
	upstreamLikeImage = "localhost/ceph:upstream-like"
	upstreamUID       = 167
	// envCephFiles names a directory whose files replace those of that image, such as a newer mgr module.
	envCephFiles = "CASTELLAN_E2E_CEPH_FILES"
)

// loadUpstreamLikeImage gives the lab's Ceph image two traits of quay.io/ceph/ceph: the user ceph is 167,
// and Python has no bytecode, so that every start compiles its modules.
func loadUpstreamLikeImage(t *testing.T) {
	t.Helper()
	config := image.Config{Env: []string{"PYTHONPYCACHEPREFIX=/nonexistent", "PYTHONDONTWRITEBYTECODE=1"}}
	adds := []image.Add{{Source: upstreamUserLayer(t), Destination: "/", Keep: true}}
	if dir := os.Getenv(envCephFiles); dir != "" {
		adds = append(adds, image.Add{Source: dir, Destination: "/"})
	}
	_, _, err := load.Image(t.Context(), upstreamLikeImage, "ceph", config, adds, build.Options{NoInstall: true})
	noError(t, err)
	t.Cleanup(func() { noError(t, build.Unload(context.WithoutCancel(t.Context()), upstreamLikeImage)) })
}

// upstreamUserLayer returns a directory with the files that make the user ceph of the lab's Ceph image upstreamUID.
func upstreamUserLayer(t *testing.T) string {
	t.Helper()
	paths, err := build.Lookup("ceph")
	noError(t, err)
	home, err := os.Stat(filepath.Join(paths.CephRoot, "var/lib/ceph"))
	noError(t, err)
	debianUID := home.Sys().(*syscall.Stat_t).Uid

	layer := t.TempDir()
	terminal{dir: paths.CephRoot}.run(t,
		"cp -a --parents etc/passwd etc/group var/lib/ceph var/log/ceph "+layer,
		"cd "+layer,
		fmt.Sprintf("sed -i /^ceph:/s/%d/%d/g etc/passwd etc/group", debianUID, upstreamUID),
		fmt.Sprintf("chown -R %[1]d:%[1]d var/lib/ceph var/log/ceph", upstreamUID))
	return layer
}

// labClusterValues name the lab's images and disks. The toolbox is for the test's own commands.
const labClusterValues = `cephImage: {repository: localhost/ceph, tag: upstream-like}
cephClusterSpec: {storage: {deviceFilter: ^loop}}
toolbox: {enabled: true, image: ` + ceph.OperatorImage + `}
configOverride: |
  [global]
  osd_class_dir = /usr/lib/x86_64-linux-gnu/rados-classes
`

func (d defaults) writeValues(t *testing.T) {
	t.Helper()
	write := func(name string, text []byte) {
		noError(t, os.WriteFile(filepath.Join(d.shell.dir, name), text, 0o644))
	}
	d.shell.run(t, "cp "+inRepository(t, "lab/ceph/files/values-rook-ceph.yaml")+" operator-values.yaml")
	write("lab-cluster.yaml", []byte(labClusterValues))
	for _, chart := range []string{ceph.OperatorChart, ceph.ClusterChart} {
		text, err := os.ReadFile(inRepository(t, "deploy/charts/"+chart+"/values.yaml"))
		noError(t, err)
		var values map[string]any
		noError(t, yaml.Unmarshal(text, &values))
		maps.DeleteFunc(values, func(_ string, v any) bool { return !zeroRequests(v) })
		text, err = yaml.Marshal(values)
		noError(t, err)
		write("requests-"+chart+".yaml", text)
	}
}

// zeroRequests sets all requests within a value to zero, and reports whether it had any.
// A request that is left out would default to the limit.
func zeroRequests(value any) (found bool) {
	var children []any
	switch v := value.(type) {
	case []any:
		children = v
	case map[string]any:
		if v["requests"] != nil {
			v["requests"] = map[string]any{"cpu": "0", "memory": "0"}
			return true
		}
		children = slices.Collect(maps.Values(v))
	}
	for _, child := range children {
		found = zeroRequests(child) || found
	}
	return found
}

func (d defaults) checkNodes(t *testing.T) {
	for _, n := range d.lab.Status(t).Nodes {
		root := fmt.Sprintf("/proc/%d/root", n.Pid)
		for _, dir := range []string{"/", "/etc", "/usr/bin", "/usr/lib", "/mnt"} {
			if err := os.Mkdir(filepath.Join(root, dir, "probe"), 0o755); !errors.Is(err, syscall.EROFS) {
				t.Errorf("%s: creating a directory in %s: %v, want a read-only file system", n.Name, dir, err)
			}
		}
		for _, program := range []string{"/bin/sh", "/bin/bash", "/sbin/lvm", "/sbin/modprobe", "/bin/udevadm", "/bin/nsenter"} {
			if _, err := os.Lstat(root + program); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: %s: %v, want it to be absent", n.Name, program, err)
			}
		}
	}
	const pod = "kubectl run probe --dry-run=server --image=" + build.ImageTest
	d.shell.expect(t, pod+" --privileged", 1, `violates PodSecurity "baseline:latest"`)
	d.shell.expect(t, pod, 0, `would violate PodSecurity "restricted:latest"`)
}

// installWithoutLabel leaves out the page's label. The status must name it.
func (d defaults) installWithoutLabel(t *testing.T) {
	d.shell.run(t, guide.Talos.Command(t, "kubectl create namespace"))
	d.shell.run(t, guide.Talos.Command(t, "operator-values.yaml")+" -f requests-rook-ceph.yaml")
	d.shell.run(t, guide.Talos.Command(t, "values-rook.yaml"))
	// The requests come first, because their file repeats defaults that the page's file changes.
	d.shell.run(t, guide.Talos.Command(t, "talos-cluster.yaml", " -f ", " -f requests-rook-ceph-cluster.yaml -f ")+" -f lab-cluster.yaml")

	const remedy = "label the namespace pod-security.kubernetes.io/enforce=privileged"
	for _, object := range []string{"cephcluster/rook-ceph", "driver/rook-ceph.rbd.csi.ceph.com", "driver/rook-ceph.cephfs.csi.ceph.com"} {
		var message string
		testlab.Until(t, stepTimeout, object+" names the label", func(context.Context) error {
			message = d.lab.MustKubectl(t, "-n", ceph.Namespace, "get", object, `-o=jsonpath={.status.conditions[?(@.type=="Ready")].message}`)
			if !strings.Contains(message, remedy) {
				return fmt.Errorf("the condition Ready says %q", message)
			}
			return nil
		})
		t.Log(message)
	}
	t.Log(d.shell.expect(t, "kubectl castellan -n rook-ceph why cluster", 0, "pod-security.kubernetes.io/enforce=privileged"))
}

// addLabel expects the installation to complete without anything else.
func (d defaults) addLabel(t *testing.T) {
	d.shell.run(t, guide.Talos.Command(t, "kubectl label"))
	testlab.Until(t, 2*stepTimeout, "the cluster is Ready", d.ready)
	d.shell.run(t, guide.Talos.Command(t, "status --watch"))
	d.awaitStorage(t)
	d.untilLogin(t, "defaults", "https://"+dashboardService+":8443")
}

// awaitStorage waits for the pool, the filesystem and the object store of the chart.
func (d defaults) awaitStorage(t *testing.T) {
	t.Helper()
	noError(t, d.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "ceph-blockpool"))
	noError(t, d.ceph.WaitReady(stepContext(t), "cephfilesystems.ceph.rook.io", "ceph-filesystem"))
	noError(t, d.ceph.WaitReady(stepContext(t), "cephobjectstores.ceph.rook.io", "ceph-objectstore"))
}

func (d defaults) checkNothingRemoved(t *testing.T) {
	d.checkPods(t)
	d.shell.expect(t, "kubectl -n rook-ceph exec deploy/rook-ceph-mgr-a -c mgr -- "+
		"sh -c 'cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null; true'", 0, "^1073741824\n$")

	var mgr struct {
		Enabled   []string                `json:"modules"`
		Available []struct{ Name string } `json:"available_modules"`
	}
	noError(t, d.cephJSON(t.Context(), &mgr, "mgr", "dump"))
	paths, err := build.Lookup("ceph")
	noError(t, err)
	installed, err := filepath.Glob(filepath.Join(paths.CephRoot, "usr/share/ceph/mgr/*/module.py"))
	noError(t, err)
	if len(installed) == 0 || len(mgr.Available) != len(installed) {
		t.Errorf("the mgr has loaded %v, want all %d modules of the image", mgr.Available, len(installed))
	}
	for _, module := range []string{"dashboard", "prometheus", "iostat"} {
		if !slices.Contains(mgr.Enabled, module) {
			t.Errorf("the enabled modules are %v, want %s among them", mgr.Enabled, module)
		}
	}
}

// checkPods checks the limits, and that the pods could also run under the kubelet of Talos. That one
// runs in a container: it can neither check the type of a host path outside its own directory, nor mount a part of it.
func (d defaults) checkPods(t *testing.T) {
	t.Helper()
	limits := map[string]string{
		"rook-ceph-operator": "512Mi", "mon": "2Gi", "mgr": "1Gi", "osd": "4Gi", "mds": "4Gi", "rgw": "2Gi", "ceph-crash": "60Mi", "log-collector": "1Gi",
	}
	unseen := maps.Clone(limits)
	pods, err := d.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{})
	noError(t, err)
	for _, pod := range pods.Items {
		checkDaemonUser(t, &pod)
		hidden := map[string]bool{}
		for _, v := range pod.Spec.Volumes {
			if v.HostPath == nil || strings.HasPrefix(v.HostPath.Path, "/var/lib/kubelet/") {
				continue
			}
			hidden[v.Name] = true
			if kind := *v.HostPath.Type; kind != corev1.HostPathUnset && kind != corev1.HostPathDirectoryOrCreate {
				t.Errorf("pod %s requires the type %s of %s", pod.Name, kind, v.HostPath.Path)
			}
		}
		for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			delete(unseen, container.Name)
			if want, got := limits[container.Name], container.Resources.Limits.Memory().String(); want != "" && got != want {
				t.Errorf("container %s of pod %s has the limit %s, want %s", container.Name, pod.Name, got, want)
			}
			for _, m := range container.VolumeMounts {
				if hidden[m.Name] && m.SubPath+m.SubPathExpr != "" {
					t.Errorf("pod %s mounts a part of the host path %s", pod.Name, m.Name)
				}
			}
		}
		for _, s := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			if testlab.HasRestarted(s) {
				t.Errorf("container %s of pod %s has restarted after %v", s.Name, pod.Name, s.LastTerminationState.Terminated)
			}
		}
	}
	if len(unseen) > 0 {
		t.Errorf("no pod has the containers %v", unseen)
	}
}

// checkDaemonUser looks at the process, because daemons start as root and then change their user.
func checkDaemonUser(t *testing.T, pod *corev1.Pod) {
	t.Helper()
	program := map[string]string{
		"rook-ceph-mon": "ceph-mon", "rook-ceph-mgr": "ceph-mgr", "rook-ceph-osd": "ceph-osd", "rook-ceph-mds": "ceph-mds", "rook-ceph-rgw": "radosgw",
	}[pod.Labels["app"]]
	if program == "" {
		return
	}
	pid, err := pidIn(pod, program)
	noError(t, err)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	noError(t, err)
	if got, want := regexp.MustCompile(`Uid:\t\d+`).Find(status), fmt.Sprint("Uid:\t", upstreamUID); string(got) != want {
		t.Errorf("%s in pod %s has %q, want %q", program, pod.Name, got, want)
	}
}

// addPools expects three OSDs to take four more block pools, within Ceph's default limit of PGs.
func (d defaults) addPools(t *testing.T) {
	more := []string{"more-1", "more-2", "more-3", "more-4"}
	for _, name := range more {
		d.lab.Apply(t, fmt.Sprintf(ordinaryPool, name, ceph.Namespace))
	}
	for _, name := range more {
		noError(t, d.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", name))
	}

	d.untilPGsPerOSD(t, defaultPGsPerOSD+4*16)
}

// defaultPGsPerOSD is what docs/reference/pools.md states for the chart's pools on three OSDs.
const defaultPGsPerOSD = 121

func (d defaults) untilPGsPerOSD(t *testing.T, want int) {
	testlab.Until(t, stepTimeout, "the autoscaler has settled", func(ctx context.Context) error {
		var pools []struct {
			Name    string `json:"pool_name"`
			Mode    string `json:"pg_autoscale_mode"`
			Current int    `json:"pg_num_target"`
			Final   int    `json:"pg_num_final"`
		}
		if err := d.cephJSON(ctx, &pools, "osd", "pool", "autoscale-status"); err != nil {
			return err
		}

		// Every pool has size 3, so each OSD holds all PGs.
		perOSD := 0
		for _, p := range pools {
			if p.Mode != "on" || p.Current != p.Final {
				return fmt.Errorf("pool %+v, want the autoscaler to be on and to have reached its final count", p)
			}
			perOSD += p.Final
		}
		if perOSD != want {
			return fmt.Errorf("each OSD has %d PGs, want %d: %+v", perOSD, want, pools)
		}
		return nil
	})
	testlab.Until(t, stepTimeout, "Ceph is healthy", d.healthyEnough)
}

const ordinaryPool = `apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: %s, namespace: %s}
spec: {replicated: {size: 3}}
`

// reportCrash makes the crash collector run Ceph's CLI, within the smallest limit of the chart.
func (d defaults) reportCrash(t *testing.T) {
	d.signal(t, "app=rook-ceph-osd,ceph-osd-id=0", "ceph-osd", syscall.SIGSEGV)
	testlab.Until(t, stepTimeout, "Ceph has the report", func(ctx context.Context) error {
		var crashes []struct {
			Entity string `json:"entity_name"`
		}
		if err := d.cephJSON(ctx, &crashes, "crash", "ls-new"); err != nil {
			return err
		}
		if len(crashes) != 1 || crashes[0].Entity != "osd.0" {
			return fmt.Errorf("the new crashes are %v, want one of osd.0", crashes)
		}
		return nil
	})
	_, err := d.ceph.Tool(stepContext(t), nil, "ceph", "crash", "archive-all")
	noError(t, err)
}

// drainWithData drains a gateway's node under writes, and reads all data back.
func (d defaults) drainWithData(t *testing.T) {
	drained := d.nodeOf(t, "app=rook-ceph-rgw")
	others := slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(n string) bool { return n == drained })
	data := d.startWriting(t, others[0])

	noError(t, d.drain(t, drained, stepTimeout))
	d.shell.expect(t, "kubectl -n rook-ceph get pods -l 'app in (rook-ceph-osd,rook-ceph-mon)' --field-selector spec.nodeName="+drained, 0, "No resources")
	data.expectService(t, others[1])

	d.lab.MustKubectl(t, "uncordon", drained)
	data.verify(t, "defaults/drain", others[1])
	d.untilSettled(t)
}

// becomePrivileged switches to the only mode that OpenShift has. The lab has no SELinux.
func (d defaults) becomePrivileged(t *testing.T) {
	d.shell.run(t, "helm upgrade -n rook-ceph rook-ceph deploy/charts/rook-ceph --reuse-values -f deploy/examples/values/selinux-operator.yaml")
	daemons := metav1.ListOptions{LabelSelector: "app in (rook-ceph-mon,rook-ceph-mgr,rook-ceph-osd,rook-ceph-mds,rook-ceph-rgw,rook-ceph-crashcollector)"}
	testlab.Until(t, 2*stepTimeout, "all daemons are privileged", func(ctx context.Context) error {
		pods, err := d.lab.Kube().CoreV1().Pods(ceph.Namespace).List(ctx, daemons)
		if err != nil {
			return err
		}
		for _, pod := range pods.Items {
			for _, container := range pod.Spec.Containers {
				if privileged := container.SecurityContext.Privileged; privileged == nil || !*privileged {
					return fmt.Errorf("container %s of pod %s is not", container.Name, pod.Name)
				}
			}
		}
		return d.ready(ctx)
	})
	testlab.Until(t, stepTimeout, "Ceph is healthy", d.healthyEnough)
}

// warnings returns Ceph's health checks, without those about key types, which the install guide
// announces, and the one about this machine's free space.
func (d defaults) warnings(ctx context.Context) ([]string, error) {
	var health struct{ Checks map[string]any }
	if err := d.cephJSON(ctx, &health, "health"); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(health.Checks)), func(code string) bool {
		return strings.HasPrefix(code, "AUTH_INSECURE_") || code == "MON_DISK_LOW"
	}), nil
}

func (d defaults) healthyEnough(ctx context.Context) error {
	warnings, err := d.warnings(ctx)
	if err == nil && len(warnings) > 0 {
		err = fmt.Errorf("the health checks %v are raised", warnings)
	}
	return err
}

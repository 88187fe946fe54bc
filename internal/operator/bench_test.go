package operator

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/operator/memory"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var (
	benchOSDs     = flag.Int("osds", 300, "number of OSDs in BenchmarkScale")
	benchSteps    = flag.String("steps", "noop,idle,restart,down,plugin,roll,replace", "steps of BenchmarkScale after the creation")
	benchProfiles = flag.String("profiles", "", "directory for the operator's log and its profiles of each step")
)

const (
	benchNamespace = "rook-ceph"
	// quietPeriod without a write ends a step. It exceeds kit's longest pause between reconciles.
	quietPeriod = 8 * time.Second
)

// benchRig is what all benchmarks share. It runs the operator as a child process and measures it. The child is this test
// binary, which TestMain sends to runBenchOperator.
type benchRig struct {
	*testing.B
	c client.Client
	// dir holds the kubeconfig and the sockets between the two processes.
	dir      string
	operator *exec.Cmd
	// probe calls the Probe in the operator's process.
	probe *rpc.Client
	// allNamespaces makes the operator watch more than its own.
	allNamespaces bool
	// watched, if set, limits allNamespaces to these. The operator watches each separately, as it does with its default RBAC.
	watched []string
	// whileDown, if set, runs in the step restart before the operator starts again.
	whileDown func()
	// mon, if set, adds up the time that a mon spends on the operator's commands.
	mon *cephtest.MonQueue
}

// BenchmarkScale measures the operator, in a process of its own, against a real API server, simulated
// nodes and the fake Ceph. Run it with make bench.
func BenchmarkScale(b *testing.B) {
	ctrl.SetLogger(logr.Discard())
	r := &benchRig{B: b, c: server.Client(b, scheme()), dir: b.TempDir()}
	osdsPerNode := *benchPerNode
	nodes := *benchOSDs / osdsPerNode
	fake := cephtest.New(b, cephtest.PGsPerOSD(*benchPGs))
	r.must(os.Rename(envtestx.Kubeconfig(b, server.Config(b)), filepath.Join(r.dir, "kubeconfig")))
	r.mon = cephtest.NewMonQueue(fake, *benchPGs)
	r.must(serveRPC(filepath.Join(r.dir, "ceph"), FakeCeph{cluster: fake, mon: r.mon}))
	r.must(r.c.Create(b.Context(), &corev1.Namespace{Name: benchNamespace}))
	world := sim.Large(b, server.Config(b), r.c, benchNamespace, fake, nodes, osdsPerNode, *benchRacks)
	if *benchForeign > 0 {
		r.addForeign(*benchForeign, *benchForeign)
	}

	r.start()
	b.Cleanup(r.stop)
	r.awaitQuiet()

	steps := map[string]func(){
		"create": func() { r.create(nodes * osdsPerNode) },
		"noop": func() {
			r.patch(`{"metadata":{"labels":{"bench":"%d"}}}`, time.Now().Unix()) // every controller reconciles
		},
		"idle":    func() { time.Sleep(time.Minute - quietPeriod) },
		"restart": func() {}, // measure itself restarts the operator in the step of this name
		"plugin":  func() { r.plugin(world, nodes*osdsPerNode) },
		"down":    func() { r.down(world) },
		"batch":   func() { r.batch(world, nodes*osdsPerNode) },
		"replace": func() { r.replace(world, nodes*osdsPerNode) },
		"roll":    func() { r.roll(world, nodes*osdsPerNode) },
	}

	fmt.Printf("%d OSDs on %d nodes\n", nodes*osdsPerNode, nodes)
	for name := range strings.FieldsFuncSeq("create,"+*benchSteps, func(c rune) bool { return c == ',' }) {
		if steps[name] == nil {
			b.Fatalf("unknown step %q", name)
		}
		r.measure(name, steps[name])
	}
}

func (r *benchRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// start starts the operator's process, and waits until its Probe answers.
func (r *benchRig) start() {
	socket := filepath.Join(r.dir, "probe")
	r.must(os.RemoveAll(socket))
	output, err := os.OpenFile(filepath.Join(cmp.Or(*benchProfiles, r.dir), "operator.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	r.must(err)
	r.operator = exec.Command(os.Args[0])
	// The memory limit is that of deploy/operator.yaml.
	r.operator.Env = []string{
		benchDirEnv + "=" + r.dir, fmt.Sprint(memory.LimitEnv, "=", 512<<20), "GOGC=" + os.Getenv("GOGC"),
		"CASTELLAN_IMAGE=castellan:test", fmt.Sprint(envCurrentOnly, "=", !r.allNamespaces), envWatch + "=" + strings.Join(r.watched, ","),
	}
	r.operator.Stderr = output
	r.operator.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	r.must(errors.Join(r.operator.Start(), output.Close()))
	sim.Eventually(r, time.Minute, "starting the operator", func() (err error) {
		r.probe, err = rpc.Dial("unix", socket)
		return err
	})
}

func (r *benchRig) stop() {
	_ = r.operator.Process.Kill()
	_ = r.operator.Wait()
}

func benchCluster() *cephv1.CephCluster {
	return &cephv1.CephCluster{Name: "rook-ceph", Namespace: benchNamespace}
}

// create creates the CephCluster, and waits until it is Ready with this many OSDs.
func (r *benchRig) create(osds int) {
	cl := benchCluster()
	cl.Spec = cephv1.ClusterSpec{
		CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/rook",
		Mon: cephv1.MonSpec{Count: 3}, Mgr: cephv1.MgrSpec{Count: 2}, Dashboard: cephv1.DashboardSpec{Enabled: true, SSL: new(true)},
		Storage:              cephv1.StorageScopeSpec{UseAllNodes: true, Selection: cephv1.Selection{UseAllDevices: new(true)}},
		DisruptionManagement: cephv1.DisruptionManagementSpec{ManagePodBudgets: new(true)},
	}
	r.must(r.c.Create(r.Context(), cl))
	r.awaitReady(osds)
}

// patch sends a merge patch for the CephCluster.
func (r *benchRig) patch(format string, args ...any) {
	r.must(r.c.Patch(r.Context(), benchCluster(), client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))))
}

// awaitReady waits until the CephCluster is Ready with this many OSDs up. It fails after ten minutes without progress.
func (r *benchRig) awaitReady(osds int) {
	message, changed := "", time.Now()
	for i := 1; ; i++ {
		time.Sleep(time.Second)
		cl := benchCluster()
		r.must(r.c.Get(r.Context(), client.ObjectKeyFromObject(cl), cl))
		switch st := cl.Status; {
		case st.Phase == cephv1.ConditionReady && st.ObservedGeneration == cl.Generation && st.OSD != nil && st.OSD.Up == osds:
			return
		case progressOf(st) != message:
			message, changed = progressOf(st), time.Now()
		case time.Since(changed) > 10*time.Minute:
			r.Fatalf("no progress: %s", message)
		}
		if i%60 == 0 {
			fmt.Printf("  waiting: %.160s\n", message)
		}
	}
}

func progressOf(st cephv1.ClusterStatus) string {
	return fmt.Sprintf("%d OSDs up; %s", ptr.Deref(st.OSD, cephv1.OSDSummary{}).Up, st.Message)
}

// Arguments of requests.
const resetCounts, keepCounts = true, false

// requests returns the operator's request counts, as Probe.Requests names them, and their totals by first word:
// "read", "write", "ceph" or "plugin".
func (r *benchRig) requests(reset bool) (each, total map[string]int) {
	r.must(r.probe.Call("Probe.Requests", reset, &each))
	total = map[string]int{}
	for request, n := range each {
		total[strings.Fields(request)[0]] += n
	}
	return each, total
}

// awaitQuiet waits for a period without writes in which the operator is mostly idle.
func (r *benchRig) awaitQuiet() {
	for {
		_, before := r.requests(keepCounts)
		used, _ := r.cpu()
		time.Sleep(quietPeriod)
		_, after := r.requests(keepCounts)
		if now, _ := r.cpu(); after["write"] == before["write"] && now-used < quietPeriod.Seconds()/8 {
			return
		}
	}
}

// cpu returns the CPU seconds of the operator, and of the other child processes: etcd and the API server.
func (r *benchRig) cpu() (operator, servers float64) {
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	r.must(err)
	for _, file := range files {
		stat, _ := os.ReadFile(file) // the process may have exited
		// After the name come state and ppid, and at 11 and 12 utime and stime in 1/100 s; see proc_pid_stat(5).
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if len(fields) < 13 || fields[1] != strconv.Itoa(os.Getpid()) {
			continue
		}
		var user, system float64
		_, err := fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
		r.must(err)
		if file == fmt.Sprintf("/proc/%d/stat", r.operator.Process.Pid) {
			operator = (user + system) / 100
		} else {
			servers += (user + system) / 100
		}
	}
	return operator, servers
}

// measure prints the cost of a step and of everything that follows from it.
func (r *benchRig) measure(name string, step func()) {
	r.requests(resetCounts)
	r.resetPeak()
	began := time.Now()
	monBefore := r.monUsage()
	operatorBefore, serversBefore := r.cpu()
	if name == "restart" {
		r.stop()
		if r.whileDown != nil {
			r.whileDown()
		}
		r.start()
		operatorBefore = 0
	}
	if *benchProfiles != "" {
		r.must(r.probe.Call("Probe.StartProfile", true, nil))
	}
	step()
	r.awaitQuiet()
	operator, servers := r.cpu()
	each, total := r.requests(keepCounts)
	fmt.Printf("%s: %.0f s, operator %.2f CPU s, API server and etcd %.1f CPU s, peak RSS %d MB, %d live reads, %d writes, %d Ceph commands\n  %v\n",
		name, time.Since(began).Seconds(), operator-operatorBefore, servers-serversBefore, r.peakMB(), total["read"], total["write"], total["ceph"], each)
	r.ReportMetric(operator-operatorBefore, name+"-cpu-s")
	r.reportMon(name, monBefore)
	r.reportMemory(name, operator-operatorBefore)
	if *benchProfiles != "" {
		r.must(r.probe.Call("Probe.WriteProfiles", filepath.Join(*benchProfiles, name), nil))
	}
}

// Package testlab lets end-to-end tests start or reuse a lab, run commands on nodes, manage disks,
// and collect logs and events on failure.
//
// The test binary also serves as the lab's supervisor and each node's init, so test packages must
// declare:
//
//	func TestMain(m *testing.M) { testlab.Main(m) }
//
// Tests need root and a prior castellan-lab build. Otherwise they are skipped, or fail if
// CASTELLAN_LAB_REQUIRE is set.
package testlab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/node"
)

// EnvRequire names the environment variable that makes tests fail instead of skip when no lab is
// available.
const EnvRequire = "CASTELLAN_LAB_REQUIRE"

// EnvArtifacts names the environment variable that sets the directory for failure diagnostics. The
// default is under os.TempDir.
const EnvArtifacts = "CASTELLAN_LAB_ARTIFACTS"

// execCommand is the argument with which the test program runs a command on a
// node.
const execCommand = "testlab-exec"

// Main runs the tests, or the lab subcommand that the binary was re-executed for. It does not
// return.
func Main(m *testing.M) {
	if filepath.Base(os.Args[0]) == node.LosetupName {
		if err := node.Losetup(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if len(os.Args) < 2 {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	code := 0
	switch os.Args[1] {
	case cluster.SuperviseCommand:
		err = cluster.Supervise(ctx)
	case node.InitCommand:
		err = node.Init(ctx, len(os.Args) > 2)
	case execCommand:
		code, err = runExec(os.Args[2:])
	default:
		stop()
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// Options configures a test lab.
type Options struct {
	Nodes     int    // 0 means 3
	Disks     int    // per node
	DiskSize  string // "" means 10Gi
	DualStack bool   // IPv6 beside IPv4
	Hardened  bool   // like Talos Linux; see cluster.Options

	MutatingPolicies bool // see cluster.Options
}

// Lab is a running lab.
type Lab struct {
	Name       string
	Dir        string // its files on this machine
	Kubeconfig string
	Control    *control.Client
	config     *rest.Config
	kube       *kubernetes.Clientset
	// collected has the tests whose diagnostics have been written.
	collected sync.Map
}

// Start starts a lab that is removed when the test ends. If CASTELLAN_LAB_NAME is set, it reuses
// or starts that lab and leaves it running; its nodes and disks may differ from the options.
// Diagnostics are collected if the test fails.
func Start(t testing.TB, o Options) *Lab {
	t.Helper()
	name, keep := os.Getenv(state.EnvName), true
	if name == "" {
		name, keep = fmt.Sprintf("test-%d", os.Getpid()), false
	}
	if l, err := state.Running(name); err == nil && keep {
		lab := open(t, l)
		lab.collectOnFailure(t)
		return lab
	}
	l := start(t, name, o)
	if !keep {
		t.Cleanup(func() {
			if err := cluster.Down(context.Background(), name); err != nil {
				t.Errorf("taking the lab down: %v", err)
			}
		})
	}
	lab := open(t, l)
	lab.collectOnFailure(t)
	return lab
}

// StartNamed starts a named lab that is removed when the test ends.
func StartNamed(t testing.TB, name string, o Options) *Lab {
	t.Helper()
	l := start(t, name, o)
	t.Cleanup(func() {
		if err := cluster.Down(context.Background(), name); err != nil && !errors.Is(err, state.ErrNotUp) {
			t.Errorf("taking the lab down: %v", err)
		}
	})
	lab := open(t, l)
	lab.collectOnFailure(t)
	return lab
}

func start(t testing.TB, name string, o Options) state.Lab {
	t.Helper()
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.DiskSize == "" {
		o.DiskSize = "10Gi"
	}
	size, err := disk.ParseSize(o.DiskSize)
	if err != nil {
		t.Fatal(err)
	}
	if os.Geteuid() != 0 {
		unavailable(t, errors.New("a lab needs root"))
	}
	p, err := build.Lookup("bin", "golden")
	if err != nil {
		unavailable(t, err)
	}
	l, err := cluster.Up(t.Context(), cluster.Options{
		Name: name, Nodes: o.Nodes, Disks: o.Disks, DiskSize: size, DualStack: o.DualStack, Hardened: o.Hardened, MutatingPolicies: o.MutatingPolicies,
		Paths: cluster.Paths{Bin: p.Bin, CNI: p.CNI, Golden: p.Golden, Pause: build.ImagePause},
	}, func(step string) { t.Logf("lab %s: %s", name, step) })
	if errors.Is(err, disk.ErrNoLoop) {
		unavailable(t, err)
	}
	if err != nil {
		t.Fatalf("starting the lab %s: %v", name, err)
	}
	return l
}

func unavailable(t testing.TB, why error) {
	t.Helper()
	if os.Getenv(EnvRequire) != "" {
		t.Fatalf("no lab, and %s is set: %v", EnvRequire, why)
	}
	t.Skipf("no lab: %v", why)
}

func open(t testing.TB, l state.Lab) *Lab {
	t.Helper()
	dir, err := l.Dir()
	if err != nil {
		t.Fatal(err)
	}
	lab := &Lab{Name: l.Name, Dir: dir, Kubeconfig: cluster.Kubeconfig(dir), Control: control.NewClient(dir)}
	if lab.config, err = clientcmd.BuildConfigFromFlags("", lab.Kubeconfig); err != nil {
		t.Fatalf("reading the lab's kubeconfig: %v", err)
	}
	lab.config.QPS, lab.config.Burst = 200, 400
	if lab.kube, err = kubernetes.NewForConfig(lab.config); err != nil {
		t.Fatalf("connecting to the lab: %v", err)
	}
	recordMessages(t, lab.config)
	return lab
}

// Config returns a copy of the admin REST config for use on the host.
func (l *Lab) Config() *rest.Config { return rest.CopyConfig(l.config) }

// Kube returns an admin client.
func (l *Lab) Kube() kubernetes.Interface { return l.kube }

// Until repeats try until it returns nil, and fails the test with its last error when that takes
// longer than limit. It pauses for as long as the last try took, between 200 ms and 2 s, because
// polling with Ceph's tools would otherwise take a core from the cluster.
func Until(t testing.TB, limit time.Duration, what string, try func(ctx context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	begun := time.Now()
	var last error
	for {
		tried := time.Now()
		err := try(ctx)
		if err == nil {
			t.Logf("%s after %.1fs", what, time.Since(begun).Seconds())
			return
		}
		last = mostInformative(ctx, last, err)
		select {
		case <-ctx.Done():
			t.Fatalf("waiting %s for %s: %v", limit, what, last)
		case <-time.After(min(max(time.Since(tried), 200*time.Millisecond), 2*time.Second)):
		}
	}
}

// mostInformative picks one of the last two errors, avoiding one that only reports the deadline.
func mostInformative(ctx context.Context, last, err error) error {
	late := ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "would exceed context deadline")
	if last != nil && late {
		return last
	}
	return err
}

// Status returns the state of the lab's components and nodes.
func (l *Lab) Status(t testing.TB) control.Status {
	t.Helper()
	s, err := l.Control.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Disks returns a node's disks and their detected content.
func (l *Lab) Disks(t testing.TB, nodeName string) []control.Disk {
	t.Helper()
	for _, n := range l.Status(t).Nodes {
		if n.Name == nodeName {
			return n.Disks
		}
	}
	t.Fatalf("the lab %s has no node %s", l.Name, nodeName)
	return nil
}

// AddDisk plugs a blank disk into a node.
func (l *Lab) AddDisk(t testing.TB, nodeName, size string) disk.Disk {
	t.Helper()
	n, err := disk.ParseSize(size)
	if err != nil {
		t.Fatal(err)
	}
	return must(t)(l.Control.AddDisk(t.Context(), nodeName, control.NewDisk{Size: n}))
}

// PullDisk pulls a disk (slot, serial or device name) out of a node.
func (l *Lab) PullDisk(t testing.TB, nodeName, what string) disk.Disk {
	t.Helper()
	return must(t)(l.Control.PullDisk(t.Context(), nodeName, what))
}

// SwapDisk replaces a disk with a blank one.
func (l *Lab) SwapDisk(t testing.TB, nodeName, what string, s control.Swap) disk.Disk {
	t.Helper()
	return must(t)(l.Control.SwapDisk(t.Context(), nodeName, what, s))
}

// Node applies an action such as control.Stop to a node.
func (l *Lab) Node(t testing.TB, nodeName, verb string) {
	t.Helper()
	if err := l.Control.Node(t.Context(), nodeName, verb); err != nil {
		t.Fatal(err)
	}
}

// Split drops all IPv4 traffic between two groups of running nodes until heal is called. Both still
// reach the control plane and the remaining nodes.
func (l *Lab) Split(t testing.TB, a, b []string) (heal func()) {
	t.Helper()
	nodes := l.Status(t).Nodes
	set := func(reachable bool) {
		for _, x := range nodes {
			for _, y := range nodes {
				if !slices.Contains(a, x.Name) || !slices.Contains(b, y.Name) {
					continue
				}
				if err := errors.Join(network.SetReachable(x.Pid, y.Addr, reachable), network.SetReachable(y.Pid, x.Addr, reachable)); err != nil {
					t.Fatalf("changing the link between %s and %s: %v", x.Name, y.Name, err)
				}
			}
		}
	}
	set(false)
	return func() { set(true) }
}

// Delay puts a round trip between the running node far and each other node, until the test ends.
// The control plane stays close to all.
func (l *Lab) Delay(t testing.TB, far string, roundTrip time.Duration) {
	t.Helper()
	status := l.Status(t).Nodes
	plan, err := network.Plan(len(status))
	if err != nil {
		t.Fatal(err)
	}
	nodes := map[string]network.Running{}
	for i, n := range status {
		nodes[n.Name] = network.Running{Node: plan[i], Pid: n.Pid}
	}
	for name, near := range nodes {
		if name == far {
			continue
		}
		stop, err := network.Delay(near, nodes[far], roundTrip)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stop)
	}
}

func must(t testing.TB) func(disk.Disk, error) disk.Disk {
	return func(d disk.Disk, err error) disk.Disk {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
}

// dirName converts a test name to a single path element.
func dirName(test string) string {
	return strings.NewReplacer("/", "_", " ", "_").Replace(test)
}

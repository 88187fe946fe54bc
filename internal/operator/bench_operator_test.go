package operator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/rpc"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/metrics"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file is the link between a benchmark and the operator that it runs as a child process. Over one socket, the operator
// sends its Ceph commands to the benchmark's FakeCeph. Over another, the benchmark reads counters and profiles from the
// operator's Probe. Both use net/rpc, which requires exported types and methods with an argument and a reply, even if unused.

// benchDirEnv makes the test binary run as the operator of BenchmarkScale. The directory holds the
// kubeconfig and the sockets between the two processes.
const benchDirEnv = "CASTELLAN_BENCH_DIR"

// forPlugin is a context key that marks the commands which the plugin has caused.
type forPlugin struct{}

// runBenchOperator runs the operator with the benchmark's fake Ceph in place of librados.
func runBenchOperator(dir string) error {
	ctx := context.Background()
	p, err := newProcess(ctx, flags{
		version:    "test",
		kubeconfig: filepath.Join(dir, "kubeconfig"), namespace: benchNamespace, controllers: "all", health: "0",
		metrics: metricsOptions{address: "0"}, log: os.Stderr, pluginSocket: filepath.Join(dir, "plugin"),
	}, &probes{})
	if err != nil {
		return err
	}

	remote, err := rpc.Dial("unix", filepath.Join(dir, "ceph"))
	if err != nil {
		return err
	}

	probe := &Probe{requests: map[string]int{}}
	p.cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return countingTransport{next, probe} })

	// As in the real connection pool, all controllers share one connection per cluster.
	var clusters sync.Map
	p.dial = func(namespace string, cfg conn.Config) ceph.Commander {
		c, _ := clusters.LoadOrStore(cfg.FSID, ceph.NewSharing(ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
			probe.count("ceph " + cmd.Prefix)
			if ctx.Value(forPlugin{}) != nil {
				probe.count("plugin " + cmd.Prefix)
			}
			return callCeph(ctx, remote, namespace, cfg.FSID, to, cmd)
		})))
		return c.(ceph.Commander)
	}

	if err := serveRPC(filepath.Join(dir, "probe"), probe); err != nil {
		return err
	}
	p.servePlugin(context.WithValue(ctx, forPlugin{}, true))

	// The first manager only migrates the stored state.
	if err := p.manage(ctx); !errors.Is(err, errMigrated) {
		return err
	}
	return p.manage(ctx)
}

func serveRPC(socket string, service any) error {
	s := rpc.NewServer()
	l, err := net.Listen("unix", socket)
	if err = errors.Join(err, s.Register(service)); err == nil {
		go s.Accept(l)
	}
	return err
}

// CephCall is a command on its way to the fake Ceph.
type CephCall struct {
	Namespace, FSID, Prefix string
	To                      ceph.Target
	Wire, In                []byte
	Timeout                 time.Duration
}

// CephResult is the reply to a CephCall.
type CephResult struct {
	ceph.Reply
	Errno syscall.Errno
}

func callCeph(ctx context.Context, remote *rpc.Client, namespace, fsid string, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	wire, err := cmd.Wire()
	if err != nil {
		return ceph.Reply{}, err
	}
	ctx, cancel := cmd.Bound(ctx)
	defer cancel()
	deadline, _ := ctx.Deadline()

	call := CephCall{Namespace: namespace, FSID: fsid, Prefix: cmd.Prefix, To: to, Wire: wire, In: cmd.In, Timeout: max(time.Until(deadline), 1)}
	var result CephResult
	if err := remote.Call("FakeCeph.Do", call, &result); err != nil {
		return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: err}
	}
	if result.Errno != 0 {
		return result.Reply, &ceph.Error{Prefix: cmd.Prefix, Errno: result.Errno, Status: result.Status}
	}
	return result.Reply, nil
}

// FakeCeph serves the fake from the benchmark's process, so that its cost is not the operator's.
type FakeCeph struct {
	cluster *cephtest.Cluster
	// byNamespace holds the clusters if there are several.
	byNamespace map[string]*cephtest.Cluster
	// before, if set, may delay or fail a call.
	before func(CephCall) error
	// mon, if set, makes commands take their time.
	mon *cephtest.MonQueue
}

// Do runs a command. An error of Ceph goes into the result as its errno, because net/rpc would keep only its text.
func (f FakeCeph) Do(call CephCall, result *CephResult) (err error) {
	if f.before != nil {
		if err := f.before(call); err != nil {
			return err
		}
	}

	cmd := ceph.Command{Prefix: call.Prefix, In: call.In}
	decoder := json.NewDecoder(bytes.NewReader(call.Wire))
	decoder.UseNumber()
	if err := decoder.Decode(&cmd.Args); err != nil {
		return err
	}
	cmd.Plain = cmd.Args["format"] == nil
	cmd.Timeout = call.Timeout

	var fake ceph.Commander = sim.Bootstrapped{Cluster: cmp.Or(f.cluster, f.byNamespace[call.Namespace]), As: call.FSID}
	if f.mon != nil {
		fake = f.mon.Before(fake)
	}
	result.Reply, err = ceph.Do(context.Background(), fake, call.To, cmd)
	result.Errno = ceph.Errno(err)
	if result.Errno != 0 {
		return nil
	}
	return err
}

// Probe reports on the operator's process.
type Probe struct {
	mu       sync.Mutex
	requests map[string]int
	profile  bytes.Buffer
	// latency is the time.Duration by which countingTransport delays each request.
	latency atomic.Int64
	// endPeak ends watchPeak, and peak then receives its result.
	endPeak chan struct{}
	peak    chan []byte
}

// SetLatency delays the API requests that are counted.
func (p *Probe) SetLatency(d time.Duration, _ *bool) error {
	p.latency.Store(int64(d))
	return nil
}

func (p *Probe) count(request string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests[request]++
}

// Requests returns the counts by "read secrets", "write deployments" or "ceph osd dump". "plugin osd dump" counts
// those of the dumps that the plugin has caused.
func (p *Probe) Requests(reset bool, counts *map[string]int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	*counts = maps.Clone(p.requests)
	if reset {
		clear(p.requests)
	}
	return nil
}

// LiveHeap returns the bytes that the last garbage collection found in use.
func (p *Probe) LiveHeap(_ bool, bytes *uint64) error {
	*bytes = liveHeap()
	return nil
}

func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// watchPeak returns the profile of the largest live heap before end is closed.
func watchPeak(end <-chan struct{}) []byte {
	var profile bytes.Buffer
	for peak := uint64(0); ; {
		if live := liveHeap(); live > peak+peak/20 {
			peak = live
			profile.Reset()
			_ = pprof.WriteHeapProfile(&profile) // a buffer accepts every write
		}
		select {
		case <-end:
			return profile.Bytes()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// StartProfile starts the CPU profile, and the search for the heap's peak.
func (p *Probe) StartProfile(bool, *bool) error {
	p.endPeak, p.peak = make(chan struct{}), make(chan []byte)
	go func() { p.peak <- watchPeak(p.endPeak) }()
	p.profile.Reset()
	return pprof.StartCPUProfile(&p.profile)
}

// WriteProfiles ends what StartProfile began, and writes the files prefix.peak, prefix.heap and prefix.cpu.
func (p *Probe) WriteProfiles(prefix string, _ *bool) error {
	pprof.StopCPUProfile()
	close(p.endPeak)
	if err := os.WriteFile(prefix+".peak", <-p.peak, 0o600); err != nil {
		return err
	}
	runtime.GC()
	var heap bytes.Buffer
	return errors.Join(pprof.WriteHeapProfile(&heap), os.WriteFile(prefix+".heap", heap.Bytes(), 0o600), os.WriteFile(prefix+".cpu", p.profile.Bytes(), 0o600))
}

// countingTransport counts API requests other than watches.
type countingTransport struct {
	next  http.RoundTripper
	probe *Probe
}

var resourceInPath = regexp.MustCompile(`/v1[a-z0-9]*/(?:namespaces/[^/]+/)?([^/]+)`)

func (c countingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if m := resourceInPath.FindStringSubmatch(req.URL.Path); m != nil && !req.URL.Query().Has("watch") {
		verb := "write "
		if req.Method == http.MethodGet {
			verb = "read "
		}
		c.probe.count(verb + m[1])
		time.Sleep(time.Duration(c.probe.latency.Load()))
	}
	return c.next.RoundTrip(req)
}

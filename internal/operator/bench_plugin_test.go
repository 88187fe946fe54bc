package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// plugin times the plugin's commands, in a healthy cluster and with the OSDs of one node down.
func (r *benchRig) plugin(world *sim.LargeWorld, osds int) {
	p := r.connectPlugin()
	r.diagnose(p, "healthy")
	r.plan(p)

	tree, err := osd.New(world.Ceph).Tree(r.Context())
	r.must(err)
	host := tree.Location(r.osdWithData(world))["host"]
	hostIndex := slices.IndexFunc(tree.Nodes, func(n osd.Node) bool { return n.Name == host })
	failing := tree.Nodes[hostIndex].Children
	for _, id := range failing {
		world.BreakOSD(id, true)
	}
	sim.Eventually(r, time.Minute, "stopping the OSDs", func() error {
		if running := len(world.Ceph.RunningOSDs()); running != osds-len(failing) {
			return fmt.Errorf("%d OSDs run, want %d", running, osds-len(failing))
		}
		return nil
	})

	// The operator notices within five seconds and may then dump the map, during which a mon answers nobody.
	time.Sleep(quietPeriod)
	c, err := p.Connect(r.Context(), benchNamespace)
	r.must(err)
	defer c.Close()
	c.AwaitOSDMap(r.Context(), benchNamespace)
	r.diagnose(p, fmt.Sprintf("%d OSDs down", len(failing)))

	for _, id := range failing {
		world.BreakOSD(id, false)
	}
	r.awaitReady(osds)
}

// connectPlugin returns a plugin that connects to the operator's socket directly, because there is no kubelet.
func (r *benchRig) connectPlugin() *plugin.Plugin {
	pod := &corev1.Pod{
		GenerateName: "operator-", Namespace: benchNamespace, Labels: map[string]string{"app": plugin.OperatorName},
		Spec: corev1.PodSpec{NodeName: "node-0001", Containers: []corev1.Container{{Name: plugin.OperatorName, Image: "castellan:test"}}},
	}
	r.must(r.c.Create(r.Context(), pod))
	pod.Status.Phase = corev1.PodRunning
	r.must(r.c.Status().Update(r.Context(), pod))

	return &plugin.Plugin{Client: r.c, Out: io.Discard, Now: time.Now, Exec: func(_ context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
		return remote.Relay(filepath.Join(r.dir, "plugin"), s.In, s.Out)
	}}
}

// timePlugin prints how long a command takes, and returns how many dumps of the OSD map it has caused.
func (r *benchRig) timePlugin(name string, command func() any) (dumps int) {
	before, _ := r.requests(keepCounts)
	cpuBefore := r.allCPU()
	var took []time.Duration
	var result any
	for range 3 {
		began := time.Now()
		result = command()
		took = append(took, time.Since(began))
	}
	cpu := (r.allCPU() - cpuBefore) / float64(len(took))
	after, _ := r.requests(keepCounts)

	slices.Sort(took)
	median, slowest := took[1], took[2]
	dumps = after["plugin osd dump"] - before["plugin osd dump"]
	fmt.Printf("  %s: %.2f s, median of 3, at most %.2f s, %.2f CPU s in all processes, %d dumps (%v)\n",
		name, median.Seconds(), slowest.Seconds(), cpu, dumps, result)
	return dumps
}

// allCPU returns the CPU seconds of the operator, the API server, etcd and this process, which has the plugin and the fakes.
func (r *benchRig) allCPU() float64 {
	var own syscall.Rusage
	r.must(syscall.Getrusage(syscall.RUSAGE_SELF, &own))
	operator, servers := r.cpu()
	return operator + servers + time.Duration(own.Utime.Nano()+own.Stime.Nano()).Seconds()
}

// diagnose times status and why, which must not dump the OSD map.
func (r *benchRig) diagnose(p *plugin.Plugin, situation string) {
	target := plugin.Target{Namespace: benchNamespace}
	dumps := r.timePlugin("status, "+situation, func() any {
		view, err := statuscmd.Read(r.Context(), p, target)
		r.must(err)
		r.must(view.Render(p.Out))
		return view.Problems
	})
	for _, subject := range []string{"cluster", "osd.1", "pool/.mgr"} {
		dumps += r.timePlugin("why "+subject+", "+situation, func() any {
			answer, err := why.Ask(r.Context(), p, target, subject)
			r.must(err)
			return answer.State
		})
	}

	cluster := benchCluster()
	r.must(r.c.Get(r.Context(), client.ObjectKeyFromObject(cluster), cluster))
	status, err := json.Marshal(cluster.Status)
	r.must(err)
	fmt.Printf("  the CephCluster's status, %s: %d KiB\n", situation, len(status)>>10)

	if dumps > 0 {
		r.Errorf("%s: status and why caused %d dumps of the OSD map, want 0", situation, dumps)
	}
}

// plan times the preview of a small edit, and of one that restarts all OSDs.
func (r *benchRig) plan(p *plugin.Plugin) {
	ctx, target := r.Context(), plugin.Target{Namespace: benchNamespace}
	for _, spec := range []string{`{cephConfig: {global: {osd_max_scrubs: "2"}}}`, `{resources: {osd: {requests: {cpu: 321m}}}}`} {
		r.timePlugin("plan "+spec, func() any {
			objects, err := plan.Read(strings.NewReader("apiVersion: ceph.rook.io/v1\nkind: CephCluster\nmetadata: {name: rook-ceph}\nspec: " + spec))
			r.must(err)
			result, err := plan.Run(ctx, p, target, objects, plan.Options{})
			r.must(err)
			if len(result.Failed) > 0 {
				r.Fatal(result.Failed)
			}
			batches := 0
			for _, restart := range result.Restarts {
				batches += len(restart.Batches)
			}
			return fmt.Sprintf("%d actions, %d batches", len(result.Actions), batches)
		})
	}
}

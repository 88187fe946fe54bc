package operator

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/commands"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file runs the plugin's commands for BenchmarkVolumes. The operator's end of their connection runs in the benchmark's own
// process, where it can read the objects of the fake Ceph.

// costs counts what one command causes.
type costs struct {
	apiRequests, apiBytes atomic.Int64
	// cephCommands go to the mons and the mgr, and objectReads to the OSDs. cephBytes are those of both kinds of replies.
	cephCommands, objectReads, cephBytes atomic.Int64
	// processes are the execs into the operator's pod, and the tools and mounts that the operator starts.
	processes atomic.Int64
}

// timeCommands prints the costs of each command among a number of volumes. The commands that change something come last.
func (r *volumeRig) timeCommands(config *rest.Config, count int) {
	// Only the commands see this resource. The operator cannot manage a pool without the rbd tool.
	pool := &cephv1.CephBlockPool{Namespace: benchNamespace, Name: "block"}
	pool.Spec.Replicated.Size = 3
	r.must(r.c.Create(r.Context(), pool))
	defer func() { r.must(r.c.Delete(r.Context(), pool)) }()

	volume := benchVolume{claimedVolume, count - 1}
	orphan := func(fromEnd int) benchVolume { return benchVolume{orphanVolume, count - fromEnd} }
	r.ceph.SetImageLoads("block", map[string][6]float64{volume.name(): {1}})
	key, err := age.GenerateHybridIdentity()
	r.must(err)
	fill := strings.NewReplacer(
		"NAMESPACE", volume.claim().Namespace, "BOUND_PVC", volume.claim().Name, "SUBVOLUME", orphan(10).name(),
		"STORED_AS", "block/"+orphan(1).name(), "ORPHAN_PVC", orphan(2).claim().Name, "OTHER_ORPHAN", "block/"+orphan(3).name(),
		"FILE", filepath.Join(r.TempDir(), "file"), "KEY", key.Recipient().String(), "CONFIRM", "--confirm "+plugin.ConfirmDelete,
	)

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer func() { r.must(table.Flush()) }()
	_, _ = fmt.Fprintln(table, "COMMAND\tSECONDS\tCPU S\tAPI REQUESTS\tAPI KiB\tCEPH COMMANDS\tOBJECT READS\tCEPH KiB\tPROCESSES")
	measure := func(name string, run func(*plugin.Plugin) error) {
		var c costs
		p := r.countingPlugin(config, &c)
		began, cpuBefore := time.Now(), r.allCPU()
		if err := run(p); err != nil && err != error(plugin.CheckFailed) { //nolint:errorlint // a wrapped exit code is a failure
			r.Errorf("%s: %v", name, err)
		}
		_, _ = fmt.Fprintf(table, "%s\t%.2f\t%.2f\t%d\t%d\t%d\t%d\t%d\t%d\n", name, time.Since(began).Seconds(), r.allCPU()-cpuBefore,
			c.apiRequests.Load(), c.apiBytes.Load()>>10, c.cephCommands.Load(), c.objectReads.Load(), c.cephBytes.Load()>>10, c.processes.Load())
	}
	command := func(line string, betweenPolls func()) {
		measure(line, func(p *plugin.Plugin) error {
			p.BetweenPolls = betweenPolls
			root := commands.Root("test", func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) { return p, benchNamespace, nil })
			root.SetArgs(strings.Fields(fill.Replace(line)))
			root.SetOut(io.Discard)
			root.SetErr(io.Discard)
			return root.ExecuteContext(r.Context())
		})
	}

	for _, line := range []string{
		"status", "status --pools", "health", "why cluster", "why -n NAMESPACE pvc/BOUND_PVC", "why node/node-0001", "osd ls", "dr stale-handles",
		"volume ls", "volume ls -n NAMESPACE", "volume ls --deleted", "volume ls --by-namespace", "volume top",
		"rbd ls", "subvolume ls", "cephfs-snap ls", "bucket ls", "backup FILE.age -r KEY", "support-bundle FILE.tgz",
	} {
		command(line, nil)
	}
	measure("the listing of restore", r.listAsRestore)

	command("volume undelete -n NAMESPACE STORED_AS", func() { r.bindPVC(orphan(1).claim()) })
	command("volume undelete -n NAMESPACE ORPHAN_PVC", func() { r.bindPVC(orphan(2).claim()) })
	for _, line := range []string{
		"volume purge OTHER_ORPHAN CONFIRM", "subvolume delete files SUBVOLUME CONFIRM", "volume purge --all CONFIRM",
		"bucket purge kept-0 CONFIRM", "bucket purge --all CONFIRM",
	} {
		command(line, nil)
	}
}

// listAsRestore lists and plans the orphans, as the last step of a restore does.
func (r *volumeRig) listAsRestore(p *plugin.Plugin) error {
	inputs, err := attach.Read(r.Context(), p.Client, benchNamespace, benchNamespace)
	if err != nil {
		return err
	}
	inputs.Volumes.Found, err = p.RecoveryEnv(plugin.Target{}).Volumes(r.Context(), benchNamespace, provisioned.Query{Except: inputs.Volumes.Settled()})
	if err != nil {
		return err
	}
	_, err = inputs.Plan()
	return err
}

// countingPlugin returns a plugin that adds its costs to c. Its tools succeed without doing anything, and its pods have no logs.
func (r *volumeRig) countingPlugin(config *rest.Config, c *costs) *plugin.Plugin {
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return costTransport{next, c} })

	var secret corev1.Secret
	r.must(r.c.Get(r.Context(), types.NamespacedName{Namespace: benchNamespace, Name: identity.Secret}, &secret))
	commander := ceph.NewSharing(costCeph{sim.Bootstrapped{Cluster: r.ceph, As: string(secret.Data["fsid"])}, c})
	server := remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return commander, nil }}

	return &plugin.Plugin{
		Client: envtestx.NewClient(r, config, scheme()), Now: time.Now, PollInterval: time.Millisecond,
		Exec: func(ctx context.Context, _ *corev1.Pod, _ string, command []string, s plugin.Streams) error {
			c.processes.Add(1)
			if command[2] == "connect" {
				server.Serve(ctx, s.In, s.Out)
			}
			return nil
		},
		Logs: func(context.Context, *corev1.Pod, *corev1.PodLogOptions) (io.ReadCloser, error) {
			return http.NoBody, nil
		},
	}
}

// costTransport counts API requests, and the uncompressed bytes of their responses.
type costTransport struct {
	next  http.RoundTripper
	costs *costs
}

func (t costTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	t.costs.apiRequests.Add(1)
	response, err := t.next.RoundTrip(request)
	if err == nil {
		response.Body = costBody{response.Body, t.costs}
	}
	return response, err
}

type costBody struct {
	io.ReadCloser
	costs *costs
}

func (b costBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.costs.apiBytes.Add(int64(n))
	return n, err
}

// costCeph counts the requests to the fake Ceph.
type costCeph struct {
	sim.Bootstrapped
	costs *costs
}

func (c costCeph) countCommand(reply ceph.Reply, err error) (ceph.Reply, error) {
	c.costs.cephCommands.Add(1)
	c.costs.cephBytes.Add(int64(len(reply.Out)))
	return reply, err
}

func (c costCeph) countRead(bytes int) {
	c.costs.objectReads.Add(1)
	c.costs.cephBytes.Add(int64(bytes))
}

func (c costCeph) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.countCommand(c.Bootstrapped.Mon(ctx, cmd))
}

func (c costCeph) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return c.countCommand(c.Cluster.Mgr(ctx, cmd))
}

func (c costCeph) ReadObject(ctx context.Context, at ceph.Object, limit int) ([]byte, error) {
	data, err := c.Cluster.ReadObject(ctx, at, limit)
	c.countRead(len(data))
	return data, err
}

// ReadStart counts the whole length, because the objects of a real image are longer than those of the benchmark.
func (c costCeph) ReadStart(ctx context.Context, at ceph.Object, length int) ([]byte, error) {
	c.countRead(length)
	return c.Cluster.ReadStart(ctx, at, length)
}

func (c costCeph) Modified(ctx context.Context, at ceph.Object) (time.Time, error) {
	c.countRead(0)
	return c.Cluster.Modified(ctx, at)
}

func (c costCeph) Omap(ctx context.Context, at ceph.Object) (map[string][]byte, error) {
	omap, err := c.Cluster.Omap(ctx, at)
	bytes := 0
	for key, value := range omap {
		bytes += len(key) + len(value)
	}
	c.countRead(bytes)
	return omap, err
}

func (c costCeph) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	c.costs.processes.Add(1)
	return c.Cluster.Run(ctx, call)
}

func (c costCeph) Mount(ctx context.Context, name string, read func(ceph.Tree) error) error {
	c.costs.processes.Add(1)
	return c.Cluster.Mount(ctx, name, read)
}

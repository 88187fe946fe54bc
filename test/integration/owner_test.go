package integration

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/restoredeleted"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/ownertest"
)

// This file and swap_test.go test the commands that create a user's object again. Their API server is not the shared one,
// because it has the controllers of Kubernetes that bind volumes, count quotas and collect garbage.

var (
	controlledServer envtestx.Server
	controllers      *exec.Cmd
	startControllers sync.Once
)

// controlledClient returns a client of controlledServer that writes as the plugin does.
func controlledClient(t *testing.T) client.WithWatch {
	t.Helper()
	config := controlledServer.Config(t)

	startControllers.Do(func() {
		program := filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kube-controller-manager")
		controllers = exec.CommandContext(context.Background(), program, "--kubeconfig", envtestx.Kubeconfig(t, config),
			"--leader-elect=false", "--secure-port=0", "--kube-api-qps=1000", "--kube-api-burst=1000", "--pvclaimbinder-sync-period=1s",
			"--controllers=persistentvolume-binder,pvc-protection,pv-protection,resourcequota,garbagecollector")
		must(t, controllers.Start())
	})

	c, err := client.NewWithWatch(config, client.Options{Scheme: scheme(t), FieldOwner: names.PluginFieldManager})
	must(t, err)
	return c
}

func stopControlledServer() {
	if controllers != nil && controllers.Process != nil {
		_ = controllers.Process.Kill()
		_ = controllers.Wait() // it reports the kill
	}
	controlledServer.Stop()
}

func newPlugin(c client.Client) *plugin.Plugin {
	return &plugin.Plugin{Client: c, Now: time.Now, OperatorNamespace: rookNamespace, Timeout: time.Minute, PollInterval: 10 * time.Millisecond}
}

// until waits until check returns nil.
func until(t *testing.T, check func() error) {
	t.Helper()
	var last error
	if wait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		last = check()
		return last == nil, nil
	}) != nil {
		t.Fatal(last)
	}
}

var errKilled = errors.New("killed")

// beforeEachWrite returns a client that calls before ahead of each write, and fails the write with its error. Dry runs and
// access reviews are no writes.
func beforeEachWrite(c client.WithWatch, before func() error) client.Client {
	guard := func(write func() error) error {
		if err := before(); err != nil {
			return err
		}
		return write()
	}
	return interceptor.NewClient(c, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, obj client.Object, opts ...client.CreateOption) error {
			if obj.GetName() == "" || len(new(client.CreateOptions).ApplyOptions(opts).DryRun) > 0 {
				return c.Create(ctx, obj, opts...)
			}
			return guard(func() error { return c.Create(ctx, obj, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, obj client.Object, patch client.Patch, opts ...client.PatchOption) error {
			return guard(func() error { return c.Patch(ctx, obj, patch, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, obj client.Object, opts ...client.DeleteOption) error {
			return guard(func() error { return c.Delete(ctx, obj, opts...) })
		},
	})
}

func TestOwnerControlsAnUndeletedResource(t *testing.T) {
	c := controlledClient(t)
	namespace := controlledServer.Namespace(t)
	cluster := &cephv1.CephCluster{Namespace: namespace, Name: "c", Spec: cephv1.ClusterSpec{DataDirHostPath: "/var/lib/rook"}}
	must(t, c.Create(t.Context(), cluster))

	helm := ownertest.New(t, c, "helm", `{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {namespace: `+namespace+`, name: p},
		spec: {replicated: {size: 3}}}`)
	must(t, helm.Apply())
	pool := helm.Live()
	must(t, c.Patch(t.Context(), pool, mergePatch(`{"metadata":{"finalizers":["cephblockpool.ceph.rook.io"]}}`)))
	must(t, c.Delete(t.Context(), pool))

	_, err := restoredeleted.Run(t.Context(), newPlugin(c), plugin.Target{Namespace: namespace, Explicit: true}, "CephBlockPool", "p", "yes")
	must(t, err)
	if now := helm.Live(); now.GetUID() == pool.GetUID() {
		t.Fatal("the pool is still the deleted one")
	}
	helm.CheckInControl()
}

package multus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func TestCheckNetwork(t *testing.T) {
	const request = "1970-01-01T00:00:00Z"
	for want, results := range map[string]network.Results{
		"ok node a <nil>": {Completed: request, Checks: map[string]network.Result{"node a": {}}},
		"FAILED node a has no route The network check failed": {Completed: request, Checks: map[string]network.Result{"node a": {Problem: "has no route"}}},
		"nothing to check":        {Completed: request},
		"waiting for the results": {Completed: "earlier", Checks: map[string]network.Result{"node a": {}}},
	} {
		f, out, timeout := childtest.New(t), &strings.Builder{}, time.Minute
		if results.Completed != request {
			timeout = 50 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		t.Cleanup(cancel)
		if err := f.Client.Create(t.Context(),
			&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: childtest.Namespace, Name: network.CheckApp}, Data: results.Data()}); err != nil {
			t.Fatal(err)
		}
		p := &plugin.Plugin{Client: f.Client, Out: out, PollInterval: time.Millisecond, Now: func() time.Time { return time.Unix(0, 0) }}
		err := plugintest.Show(p, "")(Run(ctx, p, plugin.Target{Namespace: childtest.Namespace}))
		plugintest.Contains(t, fmt.Sprint(out, err), want)
		if strings.HasPrefix(want, "FAILED") {
			out.Reset()
			plugintest.Contains(t, plugintest.Show(p, "json")(Run(ctx, p, plugin.Target{Namespace: childtest.Namespace})), "exit code 2")
			plugintest.Contains(t, out, `[ { "name": "node a", "ok": false, "problem": "has no route" } ]`)
		}
	}
}

func TestNetworkConfigAndCleanup(t *testing.T) {
	f, ctx, out := childtest.New(t), t.Context(), &strings.Builder{}
	p, where := &plugin.Plugin{Client: f.Client}, plugin.Target{Namespace: childtest.Namespace}
	err := childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = "host" }).Do(ctx, f.World)
	for _, app := range []string{network.CheckApp, "rook-ceph-osd"} {
		err = errors.Join(err, f.Client.Create(ctx,
			&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: where.Namespace, Name: app, Labels: map[string]string{"app": app}}}))
	}
	config, readErr := Config(ctx, p, where)
	if err := errors.Join(err, readErr, config.Render(out)); err != nil {
		t.Fatal(err)
	}
	plugintest.Contains(t, out, "provider: host")
	plugintest.Contains(t, fmt.Sprint(Cleanup(ctx, p, where)), "deleted: 1")
	plugintest.Contains(t, fmt.Sprint(Cleanup(ctx, p, where)), "deleted: 0")
}

package multus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// The operator's results are already in their ConfigMap. The command must accept them only if they answer its own request.
func TestCheckNetwork(t *testing.T) {
	const request = "1970-01-01T00:00:00Z" // the time of the plugin's clock
	passed := map[string]network.Result{"node a": {}}
	failed := map[string]network.Result{"node a": {Problem: "has no route"}}

	for _, c := range []struct {
		results network.Results
		// want is a part of the output followed by the error. wantJSON, if set, is the output of a failure with -o json.
		want, wantJSON string
	}{
		{results: network.Results{Completed: request, Checks: passed}, want: "ok node a <nil>"},
		{
			results:  network.Results{Completed: request, Checks: failed},
			want:     "FAILED node a has no route The network check failed",
			wantJSON: `[ { "name": "node a", "ok": false, "problem": "has no route" } ]`,
		},
		{results: network.Results{Completed: request}, want: "nothing to check"},
		{results: network.Results{Completed: "earlier", Checks: passed}, want: "waiting for the results"},
	} {
		api := childtest.New(t).Client
		results := &corev1.ConfigMap{Namespace: childtest.Namespace, Name: network.CheckApp, Data: c.results.Data()}
		if err := api.Create(t.Context(), results); err != nil {
			t.Fatal(err)
		}

		timeout := time.Minute
		if c.results.Completed != request {
			timeout = 50 * time.Millisecond // the answer never comes
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		t.Cleanup(cancel)

		out := &strings.Builder{}
		p := &plugin.Plugin{Client: api, Out: out, PollInterval: time.Millisecond, Now: func() time.Time { return time.Unix(0, 0) }}
		err := plugintest.Show(p, "")(Run(ctx, p, plugintest.ClusterIn(t, p, childtest.Namespace)))
		plugintest.Contains(t, fmt.Sprint(out, err), c.want)

		if c.wantJSON != "" {
			out.Reset()
			plugintest.Contains(t, plugintest.Show(p, "json")(Run(ctx, p, plugintest.ClusterIn(t, p, childtest.Namespace))), "exit code 2")
			plugintest.Contains(t, out, c.wantJSON)
		}
	}
}

// Config prints the cluster's spec.network. Cleanup deletes the check pod, and not the OSD pod beside it.
func TestNetworkConfigAndCleanup(t *testing.T) {
	fixture := childtest.New(t)
	ctx := t.Context()
	p := &plugin.Plugin{Client: fixture.Client}

	useHostNetwork := childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = "host" })
	err := useHostNetwork.Do(ctx, fixture.World)
	for _, app := range []string{network.CheckApp, "rook-ceph-osd"} {
		pod := &corev1.Pod{Namespace: childtest.Namespace, Name: app, Labels: map[string]string{"app": app}}
		err = errors.Join(err, fixture.Client.Create(ctx, pod))
	}
	if err != nil {
		t.Fatal(err)
	}

	out := &strings.Builder{}
	config, err := Config(ctx, p, plugintest.ClusterIn(t, p, childtest.Namespace))
	if err := errors.Join(err, config.Render(out)); err != nil {
		t.Fatal(err)
	}
	plugintest.Contains(t, out, "provider: host")

	plugintest.Contains(t, fmt.Sprint(Cleanup(ctx, p, plugintest.ClusterIn(t, p, childtest.Namespace))), "deleted: 1")
	plugintest.Contains(t, fmt.Sprint(Cleanup(ctx, p, plugintest.ClusterIn(t, p, childtest.Namespace))), "deleted: 0")
}

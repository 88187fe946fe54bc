package discover

import (
	"context"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/pod/discover"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "rook-ceph"

// world has the nodes n1 and n2, device ConfigMaps for n1 and for a deleted node, and an unrelated ConfigMap, users-own.
// The controller reads the operator settings from data in each reconcile.
func world(t testing.TB, data map[string]string) *kittest.World {
	t.Helper()
	store, err := kittest.NewStore(clientgoscheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	labels := map[string]string{"app": App, "castellan.ceph.io/owned": "true"}
	for _, o := range []client.Object{
		&corev1.Node{Name: "n1"}, &corev1.Node{Name: "n2"},
		&corev1.ConfigMap{Name: discover.MapName("n1"), Namespace: ns, Labels: labels},
		&corev1.ConfigMap{Name: discover.MapName("gone"), Namespace: ns, Labels: labels},
		&corev1.ConfigMap{Name: "users-own", Namespace: ns},
		&appsv1.Deployment{Name: operatorDeployment, Namespace: ns},
	} {
		if err := c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	return &kittest.World{
		Env: kit.Env{Client: c},
		Drivers: []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*corev1.ConfigMap, Observed] {
			return &Controller{
				Cache:    env.Client,
				Live:     env.Client,
				Operator: pods.Operator{Image: "castellan:1", Namespace: ns, Version: "1"},
				Settings: func(context.Context) (settings.Settings, error) { s, _ := settings.Parse(data); return s, nil }}
		}, Options(ns), func(context.Context, client.Reader) ([]kit.Key, error) { return []kit.Key{Key(ns)}, nil })},
		Digest: func(ctx context.Context) (string, error) {
			return kittest.Digest(ctx, c, ns, &appsv1.DaemonSetList{}, &corev1.ConfigMapList{})
		},
	}
}

// names lists the DaemonSets and ConfigMaps that exist.
func names(t *testing.T, w *kittest.World) []string {
	t.Helper()
	var daemonSets appsv1.DaemonSetList
	var configMaps corev1.ConfigMapList
	for _, l := range []client.ObjectList{&daemonSets, &configMaps} {
		if err := w.Env.Client.List(t.Context(), l, client.InNamespace(ns)); err != nil {
			t.Fatal(err)
		}
	}
	var out []string
	for _, d := range daemonSets.Items {
		out = append(out, "DaemonSet "+d.Name)
	}
	for _, m := range configMaps.Items {
		out = append(out, m.Name)
	}
	return out
}

// Enable, change and disable discovery, with a crash at every effect.
func TestLifecycle(t *testing.T) {
	on, off := map[string]string{"ROOK_ENABLE_DISCOVERY_DAEMON": "true"}, map[string]string{}

	// data holds the operator settings, and each act replaces its content.
	data := map[string]string{}
	set := func(to map[string]string) func(context.Context, *kittest.World) error {
		return func(context.Context, *kittest.World) error {
			clear(data)
			maps.Copy(data, to)
			return nil
		}
	}

	scenario := kittest.Scenario{
		World: func(t testing.TB) *kittest.World { clear(data); return world(t, data) },
		Acts: []kittest.Act{
			{Name: "on", Do: set(on)},
			{Name: "another interval", Do: set(map[string]string{"ROOK_ENABLE_DISCOVERY_DAEMON": "true", "ROOK_DISCOVER_DEVICES_INTERVAL": "1m"})},
			{Name: "off", Do: set(off)},
		},
	}
	if res := kittest.Run(t, scenario); len(res.Effects) < 4 {
		t.Errorf("effects = %v, want at least 4", res.Effects)
	}
}

// With discovery on, only the deleted node's ConfigMap is removed. With it off, all device ConfigMaps are.
func TestOnAndOff(t *testing.T) {
	for _, c := range []struct {
		data map[string]string
		want []string
	}{
		{data: map[string]string{"ROOK_ENABLE_DISCOVERY_DAEMON": "true"}, want: []string{"DaemonSet rook-discover", "local-device-n1", "users-own"}},
		{data: map[string]string{}, want: []string{"users-own"}},
	} {
		var w *kittest.World
		scenario := kittest.Scenario{
			World: func(t testing.TB) *kittest.World { w = world(t, c.data); return w },
			Acts:  []kittest.Act{{Name: "start", Do: func(context.Context, *kittest.World) error { return nil }}},
		}
		if _, err := kittest.Play(t, scenario, 0, kittest.Before); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.want, names(t, w)); diff != "" {
			t.Errorf("%v (-want +got):\n%s", c.data, diff)
		}
	}
}

// An invalid setting leaves the DaemonSet unchanged, and the error names the key.
func TestBadSetting(t *testing.T) {
	s, _ := settings.Parse(map[string]string{"ROOK_ENABLE_DISCOVERY_DAEMON": "true", "DISCOVER_TOLERATION": "Sometimes"})
	plan := (&Controller{}).Plan(nil, Observed{Settings: s, Maps: []string{"local-device-gone"}})
	bad, ok := kit.AsTerminal(plan.Err)
	if !ok || bad.Field != "data.DISCOVER_TOLERATION" || !strings.Contains(bad.Message, "Sometimes") || len(plan.Apply)+len(plan.Delete) > 0 {
		t.Errorf("plan = %s, want only a terminal error that names data.DISCOVER_TOLERATION and its value", plan)
	}
}

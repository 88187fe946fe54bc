package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func parseObjects(t *testing.T, text string) []*unstructured.Unstructured {
	t.Helper()
	objects, err := plan.Read(strings.NewReader("---\n" + text))
	must(t, err)
	return objects
}

func TestPlanAppliesAsTheCaller(t *testing.T) {
	admin := server.Client(t, operator.Scheme(t))
	namespace := server.Namespace(t)
	sent := ""
	p := plugintest.Connect(t, admin, namespace, remote.Server{Preview: func(_ context.Context, objects []json.RawMessage) (remote.Preview, error) {
		sent = fmt.Sprintf("%s", objects)
		return remote.Preview{}, nil
	}})
	existing := parseObjects(t, strings.ReplaceAll(`
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: p, namespace: NS, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"metadata":{"annotations":{}},"spec":{"deviceClass":"ssd"}}'}}
spec: {replicated: {size: 3}, deviceClass: ssd, crushRoot: patched}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: r, namespace: NS}, rules: [{apiGroups: ["*"], resources: ["*"], verbs: [get, list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: r, namespace: NS}, roleRef: {kind: Role, name: r}, subjects: [{kind: User, name: viewer}]}`, "NS", namespace))
	for _, obj := range existing {
		must(t, admin.Create(t.Context(), obj))
	}
	var before, after cephv1.CephBlockPoolList
	must(t, admin.List(t.Context(), &before))
	for _, c := range []struct{ user, name, spec, want, sent string }{
		{"", "p", `{deviceClass: ssd}`, "unchanged", ""},
		{"", "p", `{replicated: {size: 2}}`, "configured", `"spec":{"crushRoot":"patched","replicated":{"size":2}}`},
		{"", "q", `{replicated: {size: 2}}`, "created", `"generation":1`},
		{"", "p", `{replicas: 2}`, `unknown field "spec.replicas"`, ""},
		{"", "p, namespace: other", `{}`, "does not match -n", ""},
		{"viewer", "p", `{replicated: {size: 2}}`, "cannot patch", ""},
	} {
		cfg := rest.CopyConfig(server.Config(t))
		cfg.Impersonate.UserName, sent = c.user, ""
		p.Client = envtestx.NewClient(t, cfg, admin.Scheme())
		objects := parseObjects(t, fmt.Sprintf("{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: %s}, spec: %s}", c.name, c.spec))
		r, err := plan.Run(t.Context(), p, plugin.Target{Namespace: namespace, Explicit: true}, objects, plan.Options{})
		if got := fmt.Sprint(r.Objects, err); !strings.Contains(got, c.want) || len(got) > 400 || !strings.Contains(sent, c.sent) || c.sent == "" && sent != "" {
			t.Errorf("%+v: got %s and sent %s", c, got, sent)
		}
	}
	must(t, admin.List(t.Context(), &after))
	if diff := cmp.Diff(before.Items, after.Items); diff != "" {
		t.Error(diff)
	}
}

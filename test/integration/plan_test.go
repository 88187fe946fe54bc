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

// The plan command tries each manifest as a dry run with the caller's permissions, and sends the operator only the
// objects that would change. It stores nothing.
func TestPlanAppliesAsTheCaller(t *testing.T) {
	admin := server.Client(t, operator.Scheme(t))
	namespace := server.Namespace(t)
	sent := ""
	cli := plugintest.Connect(t, admin, namespace, remote.Server{Preview: func(_ context.Context, objects []json.RawMessage) (remote.Preview, error) {
		sent = fmt.Sprintf("%s", objects)
		return remote.Preview{}, nil
	}})

	// The pool p has deviceClass from kubectl apply, and its other fields from elsewhere. The user viewer may only
	// read.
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
	for _, c := range []struct {
		// user is empty for the administrator.
		user string
		// name and spec are inserted into the manifest of a CephBlockPool.
		name, spec string
		// want is part of the result or of the error.
		want string
		// wantSent is part of what the operator receives. If it is empty, nothing may be sent.
		wantSent string
	}{
		{name: "p", spec: `{deviceClass: ssd}`, want: "unchanged"},
		{name: "p", spec: `{replicated: {size: 2}}`, want: "configured", wantSent: `"spec":{"crushRoot":"patched","replicated":{"size":2}}`},
		{name: "q", spec: `{replicated: {size: 2}}`, want: "created", wantSent: `"generation":1`},
		{name: "p", spec: `{replicas: 2}`, want: `unknown field "spec.replicas"`},
		{name: "p, namespace: other", spec: `{}`, want: "does not match -n"},
		{user: "viewer", name: "p", spec: `{replicated: {size: 2}}`, want: "cannot patch"},
	} {
		cfg := rest.CopyConfig(server.Config(t))
		cfg.Impersonate.UserName = c.user
		sent = ""
		cli.Client = envtestx.NewClient(t, cfg, admin.Scheme())
		objects := parseObjects(t, fmt.Sprintf("{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: %s}, spec: %s}", c.name, c.spec))
		result, err := plan.Run(t.Context(), cli, plugin.Target{Namespace: namespace, Explicit: true}, objects, plan.Options{})

		got := fmt.Sprint(result.Objects, err)
		resultOK := strings.Contains(got, c.want) && len(got) <= 400
		sentOK := strings.Contains(sent, c.wantSent) && (c.wantSent != "" || sent == "")
		if !resultOK || !sentOK {
			t.Errorf("got %s and sent %s, want at most 400 bytes for the case %+v", got, sent, c)
		}
	}

	must(t, admin.List(t.Context(), &after))
	if diff := cmp.Diff(before.Items, after.Items); diff != "" {
		t.Errorf("the stored pools have changed (-before +after):\n%s", diff)
	}
}

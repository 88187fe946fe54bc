package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"

	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// TestOnServer groups the tests that need a real API server, so that they share its startup cost.
func TestOnServer(t *testing.T) {
	testlevel.Integration(t)
	s := startServer(t)
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	defer cancel()
	crds := loadCRDs(t)
	strict := metav1.FieldValidationStrict

	// OldObjectsLive needs objects that predate the validation rules. They can be created only while the CRDs lack those rules.
	withoutRules := map[string]*apiextensionsv1.CustomResourceDefinition{}
	for plural, crd := range crds {
		withoutRules[plural] = loosen(crd)
	}
	s.installCRDs(ctx, t, withoutRules)
	for i, u := range updates() {
		obj := object(t, crds[u.plural], fmt.Sprintf("old-%d", i), u.old)
		if _, err := s.Resource(gvr(crds[u.plural])).Namespace("default").Create(ctx, obj, metav1.CreateOptions{FieldValidation: strict}); err != nil {
			t.Fatalf("%s: storing an object from before the rule: %v", u.title, err)
		}
	}
	s.installCRDs(ctx, t, crds)

	// The server gives the same answers as the in-process checker of TestManifests.
	t.Run("Manifests", func(t *testing.T) {
		for _, m := range manifests() {
			crd := crds[m.plural]
			create := func(ctx context.Context) error {
				_, err := s.Resource(gvr(crd)).Namespace("default").Create(ctx, object(t, crd, "a", m.spec),
					metav1.CreateOptions{FieldValidation: strict, DryRun: []string{metav1.DryRunAll}})
				return err
			}

			// The server takes a moment to put the new rules into effect, so a manifest that should be refused is sent again
			// until it is. Any other manifest is sent once.
			var mismatch string
			_ = wait.PollUntilContextTimeout(ctx, 200*time.Millisecond, crdTimeout, true, func(ctx context.Context) (bool, error) {
				errs, err := fieldErrors(create(ctx))
				if err != nil {
					mismatch = err.Error()
					return false, err
				}
				mismatch = m.verdict(errs)
				return mismatch == "" || m.wantError == "", nil
			})
			if mismatch != "" {
				t.Errorf("%s: %s: %s", m.plural, m.title, mismatch)
			}
		}
	})

	// The server ratchets as TestValidationRatcheting assumes.
	t.Run("OldObjectsLive", func(t *testing.T) {
		for i, u := range updates() {
			client := s.Resource(gvr(crds[u.plural])).Namespace("default")
			change := func(spec string) error {
				obj, err := client.Get(ctx, fmt.Sprintf("old-%d", i), metav1.GetOptions{})
				if err != nil {
					return err
				}
				obj.Object["spec"] = objectWithSpec(t, spec)["spec"]
				_, err = client.Update(ctx, obj, metav1.UpdateOptions{FieldValidation: strict})
				return err
			}

			if err := change(u.worse); !apierrors.IsInvalid(err) {
				t.Errorf("%s: another breach of the rule: want a refusal, got %v", u.title, err)
			}
			if err := change(u.elsewhere); err != nil {
				t.Errorf("%s: a change elsewhere was refused: %v", u.title, err)
			}
		}
	})

	t.Run("Examples", func(t *testing.T) {
		for _, ex := range examples(t) {
			if ns := ex.obj.GetNamespace(); ns != "" {
				s.ensureNamespace(ctx, t, ns)
			}

			gvk := ex.obj.GroupVersionKind()
			mapping, err := s.mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
			if err != nil {
				// Kinds of other projects (snapshots) are not installed here.
				t.Logf("%s: %s is not served here", ex.file, gvk)
				continue
			}

			var client dynamic.ResourceInterface = s.Resource(mapping.Resource)
			if ns := ex.obj.GetNamespace(); ns != "" {
				client = s.Resource(mapping.Resource).Namespace(ns)
			} else if gvk.Kind == "Pod" || gvk.Kind == "PersistentVolumeClaim" {
				client = s.Resource(mapping.Resource).Namespace(metav1.NamespaceDefault)
			}

			// Send the raw file, so that the server sees duplicate fields.
			if _, err := client.Patch(ctx, ex.obj.GetName(), types.ApplyPatchType, ex.raw,
				metav1.PatchOptions{FieldManager: "test", FieldValidation: strict}); err != nil {
				t.Errorf("%s: %s %s: %v", ex.file, gvk.Kind, ex.obj.GetName(), err)
			}
		}
	})

	// Examples would prove little if strict validation let these mistakes through.
	t.Run("StrictMeansStrict", func(t *testing.T) {
		client := s.Resource(gvr(crds["cephobjectrealms"])).Namespace("default")
		for title, doc := range map[string]string{
			"unknown field":   "apiVersion: ceph.rook.io/v1\nkind: CephObjectRealm\nmetadata: {name: x}\nspec: {defaultRelam: true}\n",
			"duplicate field": "apiVersion: ceph.rook.io/v1\nkind: CephObjectRealm\nmetadata: {name: x}\nspec:\n  defaultRealm: true\n  defaultRealm: false\n",
		} {
			_, err := client.Patch(ctx, "x", types.ApplyPatchType, []byte(doc),
				metav1.PatchOptions{FieldManager: "test", FieldValidation: strict})
			if err == nil || !strings.Contains(err.Error(), "defaultRe") {
				t.Errorf("%s: want a refusal that names the field, got %v", title, err)
			}
		}
	})

	// The scale subresource of a CephObjectStore sets the number of gateways.
	t.Run("Scale", func(t *testing.T) {
		client := s.Resource(gvr(crds["cephobjectstores"])).Namespace("default")
		if _, err := client.Create(ctx, object(t, crds["cephobjectstores"], "scaled", `{gateway: {instances: 2}}`), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}

		if _, err := client.Patch(ctx, "scaled", types.MergePatchType, []byte(`{"spec":{"replicas":5}}`), metav1.PatchOptions{}, "scale"); err != nil {
			t.Fatalf("scaling: %v", err)
		}

		got, err := client.Get(ctx, "scaled", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if n, _, _ := unstructured.NestedInt64(got.Object, "spec", "gateway", "instances"); n != 5 {
			t.Errorf("after scaling to 5, spec.gateway.instances is %d", n)
		}
	})

	// `kubectl get cephcluster` shows the right field in each column.
	t.Run("Columns", func(t *testing.T) {
		crd := crds["cephclusters"]
		client := s.Resource(gvr(crd)).Namespace("default")
		obj, err := client.Create(ctx, object(t, crd, "shown", `{dataDirHostPath: /var/lib/rook, mon: {count: 3}}`), metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		obj.Object["status"] = decode(t, []byte(`
phase: Progressing
message: waiting
ceph: {health: HEALTH_WARN, fsid: f1}
mon: {inQuorum: 2, desired: 3, summary: 2/3}
osd: {up: 11, in: 12, total: 12, summary: 11/12/12}
version: {version: 20.2.4-0}
blockedBy: [{subject: mon-c, reason: OutOfQuorum}, {subject: osd.5, reason: NotSafeToStop}]
`))
		if _, err := client.UpdateStatus(ctx, obj, metav1.UpdateOptions{FieldValidation: strict}); err != nil {
			t.Fatal(err)
		}

		// Ask for a Table, as kubectl does.
		raw, err := s.disco.RESTClient().Get().AbsPath("/apis/ceph.rook.io/v1/namespaces/default/cephclusters/shown").
			SetHeader("Accept", "application/json;as=Table;v=v1;g=meta.k8s.io").Do(ctx).Raw()
		if err != nil {
			t.Fatal(err)
		}
		var table metav1.Table
		if err := json.Unmarshal(raw, &table); err != nil {
			t.Fatal(err)
		}

		got := map[string]any{}
		for i, c := range table.ColumnDefinitions {
			got[c.Name] = table.Rows[0].Cells[i]
		}
		for name, want := range map[string]any{
			"Phase": "Progressing", "Health": "HEALTH_WARN", "Mons": "2/3", "OSDs": "11/12/12", "Version": "20.2.4-0",
			"Blocked-By": "mon-c", "DataDirHostPath": "/var/lib/rook", "MonCount": "3", "Message": "waiting", "FSID": "f1",
		} {
			if fmt.Sprint(got[name]) != fmt.Sprint(want) {
				t.Errorf("column %s shows %v, want %v", name, got[name], want)
			}
		}
	})
}

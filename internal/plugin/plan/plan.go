// Package plan implements "kubectl castellan plan". It applies manifests as a server-side dry run with
// the caller's credentials, so authorization, validation, defaults and admission are the real ones, and
// asks the operator what it would do with the results. See package dryrun.
package plan

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/manifest"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// Result is the output of the command.
type Result struct {
	Objects []Object `json:"objects"`
	remote.Preview
}

// Err returns an error if the plan is incomplete, and the exit code 2 if the operator would refuse it.
func (r Result) Err() error {
	switch {
	case len(r.Failed) > 0:
		return errors.New("the plan is incomplete")
	case len(r.Refused) > 0:
		return plugin.CheckFailed
	}
	return nil
}

// Object is one object of the manifests.
type Object struct {
	Name string `json:"name"`
	// Change is "created", "configured", "unchanged" or, for other kinds than the operator's inputs,
	// "not planned".
	Change string `json:"change"`
}

// Options says how the manifests would be applied.
type Options struct {
	// ServerSide selects kubectl's server-side apply instead of its three-way merge.
	ServerSide bool
}

// Read decodes the objects in a user's YAML or JSON.
func Read(r io.Reader) (objects []*unstructured.Unstructured, _ error) {
	text, err := usertext.Read(r)
	if err != nil {
		return nil, err
	}
	documents, err := manifest.Split(text)
	if err != nil {
		return nil, err
	}

	for i, document := range documents {
		obj := &unstructured.Unstructured{}
		if obj.UnmarshalJSON(document) != nil || obj.GetAPIVersion() == "" || obj.GetName() == "" {
			return nil, fmt.Errorf("document %d needs an apiVersion, a kind and a metadata.name", i+1)
		}
		objects = append(objects, obj)
	}
	return objects, nil
}

// Run previews the objects. It fails before asking the operator if the caller may not apply one.
func Run(ctx context.Context, p *plugin.Plugin, target plugin.Target, objects []*unstructured.Unstructured, opt Options) (result Result, _ error) {
	if len(objects) == 0 {
		return result, errors.New("the manifests hold no object")
	}

	// edited collects the objects that would change, as the API server would store them. namespace is where to look for
	// their cluster: that of an edited CephCluster, or else of the first edited object.
	var edited []json.RawMessage
	namespace := ""
	for _, obj := range objects {
		kind := obj.GroupVersionKind().GroupKind()
		isInput := plugin.IsOwnGroup(kind.Group) || slices.Contains([]string{"ConfigMap", "Secret", "StorageClass.storage.k8s.io"}, kind.String())
		if !isInput {
			result.Objects = append(result.Objects, Object{kit.Name(obj), "not planned"})
			continue
		}

		change, err := apply(ctx, p.Client, target, obj, opt)
		if err != nil {
			if _, fields, ok := strings.Cut(err.Error(), "strict decoding error: "); ok {
				err = errors.New(fields) // the rest repeats the whole object
			}
			return result, plugin.Explain(err, "applying "+kit.Name(obj)+" as a dry run")
		}

		result.Objects = append(result.Objects, Object{kit.Name(obj), change})
		if change == "unchanged" {
			continue
		}

		raw, err := obj.MarshalJSON()
		if err != nil {
			return result, err
		}
		edited = append(edited, raw)
		if namespace == "" || kind.Kind == "CephCluster" {
			namespace = obj.GetNamespace()
		}
	}

	if len(edited) == 0 {
		return result, nil
	}

	// The operator is found through the cluster. The namespace may have none: a bucket claim is in its tenant's namespace,
	// so Cluster searches the others, and a new cluster does not exist yet, so its error is ignored.
	namespace = cmp.Or(namespace, target.Namespace)
	if cluster, err := p.Cluster(ctx, plugin.Target{Namespace: namespace, Name: target.Name}); err == nil {
		namespace = cluster.Namespace
	}

	operator, err := p.Connect(ctx, namespace)
	if err != nil {
		return result, err
	}
	defer operator.Close()
	result.Preview, err = operator.Preview(ctx, edited)
	return result, err
}

// apply applies obj as a dry run, and replaces it with what the API server would store. change is a value of Object.Change.
func apply(ctx context.Context, c client.Client, target plugin.Target, obj *unstructured.Unstructured, opt Options) (change string, _ error) {
	c = client.WithFieldValidation(client.NewDryRunClient(c), "Strict")

	namespaced, err := c.IsObjectNamespaced(obj)
	switch {
	case err != nil:
		return "", err
	case namespaced && obj.GetNamespace() == "":
		obj.SetNamespace(target.Namespace)
	case namespaced && target.Explicit && obj.GetNamespace() != target.Namespace:
		return "", fmt.Errorf("its namespace does not match -n %s", target.Namespace)
	}

	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(obj.GroupVersionKind())
	err = c.Get(ctx, client.ObjectKeyFromObject(obj), live)
	switch {
	case client.IgnoreNotFound(err) != nil:
		return "", err
	case err != nil: // it does not exist yet
		return "created", c.Create(ctx, obj)
	case opt.ServerSide:
		err = c.Apply(ctx, client.ApplyConfigurationFromUnstructured(obj), client.FieldOwner("kubectl"), client.ForceOwnership)
	default:
		err = merge(ctx, c, obj, live)
	}

	// The bookkeeping of apply is no change of the object.
	for _, o := range []*unstructured.Unstructured{obj, live} {
		o.SetManagedFields(nil)
		unstructured.RemoveNestedField(o.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	if equality.Semantic.DeepEqual(obj, live) {
		return "unchanged", err
	}
	return "configured", err
}

// merge patches as "kubectl apply" does: it removes the fields that were applied last time and are now absent.
func merge(ctx context.Context, c client.Client, obj, live *unstructured.Unstructured) error {
	last := live.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	if last != "" {
		// kubectl always sends this annotation, so the patch must not remove all annotations.
		if err := unstructured.SetNestedField(obj.Object, last, "metadata", "annotations", corev1.LastAppliedConfigAnnotation); err != nil {
			return err
		}
	}

	modified, err := obj.MarshalJSON()
	if err != nil {
		return err
	}
	current, err := live.MarshalJSON()
	if err != nil {
		return err
	}

	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch([]byte(last), modified, current)
	if err != nil {
		return err
	}
	return c.Patch(ctx, obj, client.RawPatch(types.MergePatchType, patch))
}

package kube

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/castellan-storage/castellan/internal/names"
)

// ToApply returns the apply configuration of obj. It removes server-populated fields, status and
// the zero values of typed objects, and adds names.OwnedLabel and names.AppliedHashAnnotation. obj may be typed
// or unstructured, and is not modified.
func ToApply(scheme *runtime.Scheme, obj client.Object) (*unstructured.Unstructured, error) {
	applied, err := ToCreate(scheme, obj)
	if err != nil {
		return nil, err
	}

	hash, err := hashOf(applied.Object)
	if err != nil {
		return nil, fmt.Errorf("hashing %s %s: %w", applied.GetKind(), applied.GetName(), err)
	}

	applied.SetAnnotations(labels.Merge(applied.GetAnnotations(), labels.Set{names.AppliedHashAnnotation: hash}))
	return applied, nil
}

// ToCreate returns obj as it is to be created once: like ToApply, but without the
// hash, since a created object is not applied again.
func ToCreate(scheme *runtime.Scheme, obj client.Object) (*unstructured.Unstructured, error) {
	gvk, err := apiutil.GVKForObject(obj, scheme)
	if err != nil {
		return nil, fmt.Errorf("finding the kind of %T %s: %w", obj, obj.GetName(), err)
	}
	fields, err := toMap(obj)
	if err != nil {
		return nil, fmt.Errorf("converting %s %s: %w", gvk.Kind, obj.GetName(), err)
	}

	desired := &unstructured.Unstructured{Object: fields}
	desired.SetGroupVersionKind(gvk)
	clean(desired.Object)
	if gvk.Group == "" && gvk.Kind == "Secret" {
		encodeStringData(desired.Object)
	}

	desired.SetLabels(labels.Merge(desired.GetLabels(), labels.Set{names.OwnedLabel: "true"}))
	return desired, nil
}

// toMap returns a copy of an object as it is in JSON: quantities, durations and times in their
// canonical form, integers as int64.
func toMap(obj runtime.Object) (map[string]any, error) {
	if _, isUnstructured := obj.(runtime.Unstructured); isUnstructured {
		return throughJSON(obj)
	}
	// Skip JSON encoding, which would dominate the cost of a comparison.
	return runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
}

func throughJSON(obj runtime.Object) (fields map[string]any, _ error) {
	data, err := json.Marshal(obj)
	if err != nil {
		return nil, err
	}
	err = utiljson.Unmarshal(data, &fields)
	return fields, err
}

// clean removes what must not be part of an apply configuration.
func clean(obj map[string]any) {
	delete(obj, "status")
	if meta, ok := obj["metadata"].(map[string]any); ok {
		for _, key := range []string{"resourceVersion", "uid", "generation", "creationTimestamp",
			"deletionTimestamp", "deletionGracePeriodSeconds", "managedFields", "selfLink"} {
			delete(meta, key)
		}
		if annotations, ok := meta["annotations"].(map[string]any); ok {
			delete(annotations, names.AppliedHashAnnotation)
		}
	}
	dropUnsetFields(obj)
}

// dropUnsetFields removes, at any depth, what a Go type emits for a field that nobody has set: nulls, a targetPort of 0,
// and a few empty structs. Other empty structs stay, because they can mean something (emptyDir: {}, podSelector: {}).
func dropUnsetFields(v any) {
	switch v := v.(type) {
	case map[string]any:
		for key, val := range v {
			dropUnsetFields(val)
			if val == nil {
				delete(v, key)
				continue
			}

			n, isNumber := number(val)
			if isNumber && n == 0 && key == "targetPort" {
				delete(v, key) // a Service's targetPort defaults to its port
				continue
			}

			if sub, ok := val.(map[string]any); ok && len(sub) == 0 {
				switch key {
				case "metadata", "resources", "strategy", "updateStrategy", "labels", "annotations":
					delete(v, key)
				}
			}
		}
	case []any:
		for _, e := range v {
			dropUnsetFields(e)
		}
	}
}

// encodeStringData moves a Secret's stringData into data. The API server would do
// the same, but fields applied as stringData are owned as such, and a key removed
// later would stay in data.
func encodeStringData(secret map[string]any) {
	plain, ok := secret["stringData"].(map[string]any)
	if !ok {
		return
	}
	delete(secret, "stringData")

	data, ok := secret["data"].(map[string]any)
	if !ok {
		data = map[string]any{}
		secret["data"] = data
	}
	for key, val := range plain {
		if s, ok := val.(string); ok {
			data[key] = base64.StdEncoding.EncodeToString([]byte(s))
		}
	}
}

// hashOf hashes JSON values; encoding/json orders the keys of maps.
func hashOf(m map[string]any) (string, error) {
	data, err := json.Marshal(m)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16]), nil
}

// Changes returns a field of live that applying want (from ToApply) would change, or "" if
// none. Extra fields in live are ignored unless the operator applied them earlier.
func Changes(scheme *runtime.Scheme, live client.Object, want *unstructured.Unstructured) (string, error) {
	hash := want.GetAnnotations()[names.AppliedHashAnnotation]
	if hash != "" && hash != live.GetAnnotations()[names.AppliedHashAnnotation] {
		return "metadata.annotations." + names.AppliedHashAnnotation, nil // this shortcut saves converting live
	}

	fields, err := toMap(live)
	if err != nil {
		return "", fmt.Errorf("converting %T %s: %w", live, live.GetName(), err)
	}

	// A typed object read from the API server carries no kind.
	fields["kind"] = want.GetKind()
	fields["apiVersion"] = want.GetAPIVersion()

	// Secret data etc. are base64 strings on both sides here.
	return difference("", fields, want.Object), nil
}

package kube

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// difference compares two JSON values. It returns the path of the first field, in alphabetical order, that want sets and
// that live lacks or has another value for. It returns "" if there is none. path is where the two values are in the object,
// or "" if they are two whole objects.
func difference(path string, live, want any) string {
	// The API server omits what is empty.
	if live == nil && isEmpty(want) {
		return ""
	}

	switch want := want.(type) {
	case map[string]any:
		have, ok := live.(map[string]any)
		if !ok {
			return path
		}

		for _, key := range slices.Sorted(maps.Keys(want)) {
			if found := difference(join(path, key), have[key], want[key]); found != "" {
				return found
			}
		}
		return ""
	case []any:
		have, ok := live.([]any)
		if !ok {
			return path
		}
		return listDifference(path, have, want)
	default:
		if equalScalar(path, live, want) {
			return ""
		}
		return path
	}
}

// listDifference compares lists the way server-side apply merges them: by key where the schema says so, and otherwise
// element by element.
//
// It ignores the order of keyed lists, because others may have added elements. A new desired order is still applied,
// because it changes names.AppliedHashAnnotation.
func listDifference(path string, live, want []any) string {
	keys := MergeKeys(path)
	if keys == nil || !canMergeByKey(want, keys) {
		if len(live) != len(want) {
			return path
		}
		for i := range want {
			if found := difference(path+"["+strconv.Itoa(i)+"]", live[i], want[i]); found != "" {
				return found
			}
		}
		return ""
	}

	have := map[string]any{}
	for _, element := range live {
		have[ElementKey(element, keys)] = element
	}
	for _, element := range want {
		key := ElementKey(element, keys)
		val, ok := have[key]
		at := path + "[" + strings.TrimSuffix(key, "/") + "]"
		if !ok {
			return at
		}
		if found := difference(at, val, element); found != "" {
			return found
		}
	}
	return ""
}

// MergeKeys returns the fields that identify an element when server-side apply merges the list at a path, such as
// "spec.template.spec.containers". They are x-kubernetes-list-map-keys in the OpenAPI schema of Kubernetes.
//
// The single key "" means that each element is its own key. nil means an atomic list, which is replaced as a whole.
func MergeKeys(path string) []string {
	field := path[strings.LastIndexByte(path, '.')+1:]
	switch field {
	case "containers", "initContainers", "ephemeralContainers", "volumes", "env", "imagePullSecrets":
		return []string{"name"}
	case "ports":
		if strings.Contains(path, "ontainers[") { // containers, initContainers or ephemeralContainers
			return []string{"containerPort", "protocol"}
		}
		if path == "spec.ports" {
			return []string{"port", "protocol"}
		}
		return nil // EndpointSlice, NetworkPolicy: atomic
	case "volumeMounts":
		return []string{"mountPath"}
	case "volumeDevices":
		return []string{"devicePath"}
	case "topologySpreadConstraints":
		return []string{"topologyKey", "whenUnsatisfiable"}
	case "hostAliases":
		return []string{"ip"}
	case "ownerReferences":
		return []string{"uid"}
	case "finalizers":
		return []string{""}
	}
	return nil
}

// canMergeByKey reports whether every element is an object, or else is its own key.
func canMergeByKey(list []any, keys []string) bool {
	for _, e := range list {
		if _, ok := e.(map[string]any); !ok && keys[0] != "" {
			return false
		}
	}
	return true
}

// ElementKey returns the identity of a list's element under keys of MergeKeys.
func ElementKey(element any, keys []string) string {
	fields, ok := element.(map[string]any)
	if !ok {
		return fmt.Sprint(element)
	}

	var b strings.Builder
	for _, key := range keys {
		val, ok := fields[key]
		if !ok && key == "protocol" {
			val = "TCP" // the default of the schema, which is part of the key
		}
		fmt.Fprint(&b, val, "/")
	}
	return b.String()
}

// equalScalar compares numbers as numbers, and quantities as quantities where a
// field holds them.
func equalScalar(path string, live, want any) bool {
	if live == want {
		return true
	}

	if a, ok := number(live); ok {
		b, ok := number(want)
		return ok && a == b
	}
	liveText, liveIsText := live.(string)
	wantText, wantIsText := want.(string)
	if !liveIsText || !wantIsText || !isQuantity(path) {
		return false
	}
	liveQuantity, err := resource.ParseQuantity(liveText)
	if err != nil {
		return false
	}
	wantQuantity, err := resource.ParseQuantity(wantText)
	return err == nil && liveQuantity.Cmp(wantQuantity) == 0
}

func number(v any) (float64, bool) {
	switch v := v.(type) {
	case int64:
		return float64(v), true
	case float64:
		return v, true
	case int:
		return float64(v), true
	}
	return 0, false
}

// isQuantity reports whether a field holds a quantity, by the names that Kubernetes
// gives such fields.
func isQuantity(path string) bool {
	for part := range strings.SplitSeq(path, ".") {
		switch part {
		case "limits", "requests", "capacity", "sizeLimit", "hard", "overhead":
			return true
		}
	}
	return false
}

// isEmpty reports whether a desired value is what the server leaves out: an empty
// struct, list or string, false or 0.
func isEmpty(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case map[string]any:
		return len(v) == 0
	case []any:
		return len(v) == 0
	case string:
		return v == ""
	case bool:
		return !v
	}
	n, ok := number(v)
	return ok && n == 0
}

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

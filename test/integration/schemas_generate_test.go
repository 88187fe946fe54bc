package integration

import (
	"encoding/json"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// generator makes values that have the shape of a schema. They may break its patterns and rules.
type generator struct{ *rand.Rand }

func (g generator) pick[T any](values ...T) T { return values[g.IntN(len(values))] }

// value returns a value for s. It resembles example, unless that is nil. A condition g.IntN(8) > 0 picks the ordinary
// case seven times in eight, and leaves the rest to an extreme one.
func (g generator) value(s apiextensionsv1.JSONSchemaProps, example any) any {
	switch {
	case s.Type == "object":
		members, _ := example.(map[string]any)
		return g.object(s, members)
	case s.Type == "array":
		examples, _ := example.([]any)
		items := []any{}
		for _, item := range slices.Concat(examples, make([]any, g.IntN(3))) {
			if g.IntN(8) > 0 {
				items = append(items, g.value(*s.Items.Schema, item))
			}
		}
		return items
	case example != nil && g.IntN(8) > 0:
		return example
	case len(s.Enum) > 0:
		var value any
		_ = json.Unmarshal(g.pick(s.Enum...).Raw, &value) // it is from a CRD
		return value
	case s.XIntOrString && g.IntN(8) > 0:
		return g.pick[any](int64(0), int64(1), "1Gi", "100m")
	case s.XIntOrString:
		return g.pick[any](int64(-1), int64(1<<40), "50%", "1e1.5", "9e99", "1e-999999999", "8Ei")
	case s.Type == "boolean":
		return g.IntN(2) == 0
	case s.Type == "integer" && g.IntN(8) > 0:
		return g.pick[int64](0, 1, 2, 3, 5, 80, -1, 1000)
	case s.Type == "integer":
		return g.pick[int64](math.MaxInt32, math.MinInt64, math.MaxInt64)
	case s.Type == "number":
		return g.pick(0, 0.5, 1, -1, 1e300)
	}
	return g.text()
}

// text returns a string that some field gives a meaning to, or that is likely to upset a parser.
func (g generator) text() string {
	return g.pick("", "a", "a", "0", "1", "-1", "true", "all", "osd", "mon", "host", "1h", "0s", "/", "/a/../b", "a,b", "a:b", "a=b", "a.b", "(", "%s", " ",
		"\n", "é", "{}", "1e-999999999", "10.0.0.1", "10.0.0.0/8", "[::1]:1",
		"http://127.0.0.1:1", "my-store", "replicapool", "myfs", rookNamespace, strings.Repeat("a", 300))
}

// object returns the required properties, most of those in example, and a few others.
func (g generator) object(s apiextensionsv1.JSONSchemaProps, example map[string]any) map[string]any {
	obj := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		inExample := example[name] != nil && g.IntN(12) > 0
		if inExample || slices.Contains(s.Required, name) || g.IntN(len(s.Properties)+2) < 2 {
			obj[name] = g.value(s.Properties[name], example[name])
		}
	}

	if len(s.Properties) > 0 {
		return obj
	}

	// A schema without properties is a map. It gets the keys of the example, and one more.
	for _, key := range append(slices.Sorted(maps.Keys(example)), g.pick(g.text(), "maxObjects", "maxSize", "bucketPolicy", "memory", "size")) {
		switch {
		case s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil:
			obj[key] = g.value(*s.AdditionalProperties.Schema, example[key])
		case example[key] != nil:
			obj[key] = example[key]
		case g.IntN(2) == 0:
			obj[key] = g.pick[any](g.text(), g.text(), int64(1000), true, nil, []any{"a"}, map[string]any{"a": "b"})
		}
	}
	return obj
}

// revert resets the field at a path such as "a.b[1].c" to its value in example, or deletes it if example has none. If
// the path leads through a list or a missing field, the whole field above that is reset.
func revert(generated, example map[string]any, path string) {
	name, rest, _ := strings.Cut(path, ".")
	name, _, _ = strings.Cut(name, "[")
	inner, isObject := generated[name].(map[string]any)
	next, _, _ := strings.Cut(strings.ReplaceAll(rest, "[", "."), ".")
	innerExample, _ := example[name].(map[string]any)

	switch {
	case isObject && inner[next] != nil:
		revert(inner, innerExample, rest)
	case example[name] != nil:
		generated[name] = example[name]
	default:
		delete(generated, name)
	}
}

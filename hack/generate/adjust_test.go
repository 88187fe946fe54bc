package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

func parse(t *testing.T, text string) node {
	t.Helper()
	var n node
	if err := yaml.Unmarshal([]byte(text), &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// The descriptions inside embedded Kubernetes types are dropped. Our own stay, also that of a field named "description".
func TestDropKubernetesDescriptions(t *testing.T) {
	got := parse(t, `
properties:
  ours: {description: keep, properties: {inner: {description: keep}}}
  nodeAffinity: {description: keep, properties: {x: {description: drop, items: {properties: {y: {description: drop}}}}}}
  tolerations: {description: keep, items: {description: keep, properties: {key: {description: drop}}}}
  limits: {additionalProperties: {properties: {claims: {description: drop}, limits: {}, requests: {}}}}
  words: {properties: {description: {type: string, description: keep}}}
`)

	dropKubernetesDescriptions(got)

	want := parse(t, `
properties:
  ours: {description: keep, properties: {inner: {description: keep}}}
  nodeAffinity: {description: keep, properties: {x: {items: {properties: {y: {}}}}}}
  tolerations: {description: keep, items: {description: keep, properties: {key: {}}}}
  limits: {additionalProperties: {properties: {claims: {}, limits: {}, requests: {}}}}
  words: {properties: {description: {type: string, description: keep}}}
`)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("schema (-want +got):\n%s", diff)
	}
}

func TestImmutableFields(t *testing.T) {
	got := immutableFields("", parse(t, `
x-kubernetes-validations: [{rule: a}]
properties:
  b: {items: {x-kubernetes-validations: [{rule: self == oldSelf}]}}
  a: {additionalProperties: {properties: {c: {x-kubernetes-validations: [{rule: self == oldSelf}]}}}}
  grows: {x-kubernetes-validations: [{rule: self >= oldSelf}]}
`))
	if diff := cmp.Diff([]string{"a{}.c", "b[]"}, got); diff != "" {
		t.Errorf("fields (-want +got):\n%s", diff)
	}
}

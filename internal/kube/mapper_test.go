package kube_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/castellan-storage/castellan/internal/kube"
)

// countingMapper counts the calls of RESTMapping.
type countingMapper struct {
	meta.RESTMapper
	calls int
}

func (m *countingMapper) RESTMapping(gk schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	m.calls++
	return m.RESTMapper.RESTMapping(gk, versions...)
}

func TestCachingMapper(t *testing.T) {
	known := meta.NewDefaultRESTMapper(nil)
	known.Add(schema.GroupVersionKind{Group: "g", Version: "v1", Kind: "A"}, meta.RESTScopeNamespace)
	inner := &countingMapper{RESTMapper: known}
	mapper := kube.NewCachingMapper(inner)

	// A kind that is found is looked up once.
	for range 3 {
		got, err := mapper.RESTMapping(schema.GroupKind{Group: "g", Kind: "A"}, "v1")
		if err != nil || got.Resource.Resource != "as" {
			t.Fatalf("RESTMapping = %+v, %v, want the resource of kind A", got, err)
		}
	}
	if inner.calls != 1 {
		t.Errorf("asked %d times for one kind, want once", inner.calls)
	}

	// A miss is not cached.
	lateKind := schema.GroupKind{Group: "g", Kind: "B"}
	if _, err := mapper.RESTMapping(lateKind, "v1"); !meta.IsNoMatchError(err) {
		t.Errorf("a kind that is not installed gives %v, want a NoMatch error", err)
	}
	known.Add(lateKind.WithVersion("v1"), meta.RESTScopeRoot)
	if got, err := mapper.RESTMapping(lateKind, "v1"); err != nil || got.Scope.Name() != meta.RESTScopeNameRoot {
		t.Errorf("a kind that has been installed since gives %+v, %v, want its mapping", got, err)
	}
	if _, err := mapper.RESTMapping(lateKind, "v2"); err == nil {
		t.Error("version v2 has a mapping, want an error because only v1 is installed")
	}
}

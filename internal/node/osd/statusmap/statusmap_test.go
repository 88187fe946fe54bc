package statusmap

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/node/osd/provision"
)

func TestMapIsAnUnstructuredObject(t *testing.T) {
	target := Target{Node: "n1", Labels: map[string]string{"request": "abc"}}
	object := &unstructured.Unstructured{Object: Map(target, provision.Report{})}

	if labels := object.DeepCopy().GetLabels(); labels["node"] != "n1" || labels["request"] != "abc" {
		t.Errorf("the labels are %v, want those of the node and the request", labels)
	}
}

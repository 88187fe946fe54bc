package restore

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// readOnly is a client that panics on a write.
type readOnly struct {
	client.Reader
	unimplemented
}

// unimplemented embeds a nil client one level deeper than readOnly's Reader, so that the Reader's Get and List take precedence.
type unimplemented struct{ client.Client }

func (readOnly) GroupVersionKindFor(runtime.Object) (schema.GroupVersionKind, error) {
	return schema.GroupVersionKind{}, nil
}

// The rows of testdata/replace.txt set the facts. By default, a row expects the result of checkUnchanged.
func TestReplacingACluster(t *testing.T) {
	type facts struct {
		decisiontest.Fault
		// Ask selects another question: "InUse" for clustersInUse, and "Deleted" for the number of derivedObjects.
		Ask string
		Run run
		// These are the objects in the API server. One that is nil does not exist.
		Secret    *corev1.Secret
		Cluster   *cephv1.CephCluster
		ConfigMap *corev1.ConfigMap
		PV        *corev1.PersistentVolume
		Bucket    *bucketv1alpha1.ObjectBucket
	}
	decisiontest.Run(t, "testdata/replace.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{} },
		Decide: func(f *facts) string {
			f.Run.Namespace = "ns"
			f.Run.Client = readOnly{Reader: f.Reader(f.Secret, f.Cluster, f.ConfigMap, f.PV, f.Bucket)}
			f.Run.ClusterIDs = func(context.Context, string) (sets.Set[string], error) { return sets.New("ns"), f.Check("ClusterIDs") }

			switch f.Ask {
			case "InUse":
				return fmt.Sprint(f.Run.clustersInUse(t.Context()))
			case "Deleted":
				derived, err := f.Run.derivedObjects(t.Context())
				return fmt.Sprint(len(derived), err)
			}
			return decisiontest.Wait(nil, f.Run.checkUnchanged(t.Context()))
		},
	})
}

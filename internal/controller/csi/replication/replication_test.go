package replication

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

func TestWarning(t *testing.T) {
	// mapping returns a replication from pool names and their remote IDs, given in turn.
	mapping := func(pairs ...string) *csiv1.ClientProfileReplication {
		r := &csiv1.ClientProfileReplication{
			Generation: 2,
			Spec:       csiv1.ClientProfileReplicationSpec{RBD: &csiv1.RBDReplicationSpec{}},
		}
		for i := 0; i < len(pairs); i += 2 {
			r.Spec.RBD.PoolMapping = append(r.Spec.RBD.PoolMapping, csiv1.PoolMappingSpec{Name: pairs[i], RemoteID: pairs[i+1]})
		}
		return r
	}

	// warned already has a warning about a missing pool. A state with access but without Pools is an unreachable cluster.
	warned := mapping("gone", "7")
	warned.Status.Conditions = []metav1.Condition{
		{Type: names.ConditionSpecHasWarnings, Status: "True", Reason: ReasonPoolNotFound, Message: "as it was", ObservedGeneration: 2},
	}
	warned.Status.Problems = []cephv1.Problem{{Type: names.ConditionSpecHasWarnings, Reason: ReasonPoolNotFound, Severity: cephv1.Warning, Message: "as it was"}}
	editedSinceWarning := warned.DeepCopy()
	editedSinceWarning.Generation = 3
	const gone = "pool 'gone' does not exist in the local cluster; if it was renamed, its volumes are looked up under their local pool id in the destination"

	for name, tt := range map[string]struct {
		replication *csiv1.ClientProfileReplication
		state       State
		want        kit.Condition
	}{
		"all is well": {
			replication: mapping("a", "1", "b", "2"),
			state:       State{HasClusterAccess: true, Pools: sets.New("a", "b", "c")},
			want:        kit.Condition{Status: "False", Reason: "NoWarnings", Message: "every pool maps to a distinct remote pool"},
		},
		"no access": {
			replication: mapping("gone", "1"),
			want:        kit.Condition{Status: "False", Reason: "NoWarnings", Message: "every pool maps to a distinct remote pool"},
		},
		"two pools share a remote ID": {
			replication: mapping("a", "1", "b", "1"),
			want:        kit.Condition{Status: "True", Reason: ReasonSharedPool, Message: "pools 'a' and 'b' both map to remote pool 1"},
		},
		"a pool does not exist": {
			replication: mapping("a", "1", "gone", "2"),
			state:       State{HasClusterAccess: true, Pools: sets.New("a")},
			want:        kit.Condition{Status: "True", Reason: ReasonPoolNotFound, Message: gone},
		},
		"a shared ID and a missing pool": {
			replication: mapping("a", "1", "gone", "1"),
			state:       State{HasClusterAccess: true, Pools: sets.New("a")},
			want:        kit.Condition{Status: "True", Reason: ReasonPoolNotFound, Message: gone + "; also: pools 'a' and 'gone' both map to remote pool 1"},
		},
		"no pools at all": {
			replication: mapping("gone", "1"),
			state:       State{HasClusterAccess: true, Pools: sets.New[string]()},
			want:        kit.Condition{Status: "True", Reason: ReasonPoolNotFound, Message: gone},
		},
		"the warning stays while the cluster is unreachable": {
			replication: warned,
			state:       State{HasClusterAccess: true},
			want:        kit.Condition{Status: "True", Reason: ReasonPoolNotFound, Message: "as it was"},
		},
		"a warning about an older spec does not stay": {
			replication: editedSinceWarning,
			state:       State{HasClusterAccess: true},
			want:        kit.Condition{Status: "False", Reason: "NoWarnings", Message: "every pool maps to a distinct remote pool"},
		},
		"the warning does not stay without access to the cluster": {
			replication: warned,
			want:        kit.Condition{Status: "False", Reason: "NoWarnings", Message: "every pool maps to a distinct remote pool"},
		},
		"nothing mapped": {
			replication: &csiv1.ClientProfileReplication{},
			state:       State{HasClusterAccess: true, Pools: sets.New("a")},
			want:        kit.Condition{Status: "False", Reason: "NoWarnings", Message: "every pool maps to a distinct remote pool"},
		},
	} {
		tt.want.Type = names.ConditionSpecHasWarnings
		got := warning(tt.replication, tt.state)
		if slices.ContainsFunc(got.Problems, func(p cephv1.Problem) bool { return p.Severity != cephv1.Warning }) {
			t.Errorf("%s: the problems are %#v, want only warnings", name, got.Problems)
		}

		got.Problems = nil // the message is derived from them
		if d := cmp.Diff(tt.want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

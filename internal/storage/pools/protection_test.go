package pools

import (
	"fmt"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
)

// stateWith returns a cluster with pools of the given IDs. The pool vms is recorded with recordedID and the operator's own
// flag, unless that ID is 0.
func stateWith(ids map[string]int, recordedID int) State {
	state := State{Namespace: "ns", Pools: map[string]pool.Detail{}, Records: map[string]string{}}
	for name, id := range ids {
		state.Pools[name] = pool.Detail{Name: name, ID: id, FlagsNames: flagNoDelete}
	}
	if recordedID != 0 {
		state.Records[string(protectionRecord.Of("vms"))] = fmt.Sprintf(`{"poolID":%d,"nodelete":true}`, recordedID)
	}
	return state
}

func TestLost(t *testing.T) {
	for name, c := range map[string]struct {
		pools    map[string]int
		recorded int
		known    Evidence
		// want is a part of the report, or "" if nothing is lost.
		want string
	}{
		"a new pool":                        {},
		"an adopted pool":                   {pools: map[string]int{"vms": 2}, known: Evidence{Existed: true}},
		"a restored status is outdated":     {pools: map[string]int{"vms": 3}, recorded: 3, known: Evidence{ID: 2}},
		"a restored record is outdated":     {pools: map[string]int{"vms": 3}, recorded: 2, known: Evidence{ID: 3}},
		"deleted before it was adopted":     {known: Evidence{ID: 2}, want: "accept-loss=pool-2"},
		"deleted, and its ID is unknown":    {known: Evidence{Existed: true}, want: "pool vms was deleted or renamed"},
		"renamed":                           {pools: map[string]int{"old": 2}, recorded: 2, want: "remedy: give the pool its name back: kubectl castellan -n ns ceph osd pool rename old vms"},
		"renamed, and its name is taken":    {pools: map[string]int{"old": 2, "vms": 3}, recorded: 2, want: "give the other pool a new name; give the pool its name back"},
		"renamed to what a shell would run": {pools: map[string]int{"$(id)": 2}, recorded: 2, want: "pool rename NAME vms"},
	} {
		got := ""
		if wait := stateWith(c.pools, c.recorded).Lost("vms", c.known).Wait(&cephv1.CephBlockPool{}, nil); wait != nil {
			got = wait.String()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: the report is %q, want %q", name, got, c.want)
		}
	}
}

func TestReleaseFindsThePoolByItsID(t *testing.T) {
	release := stateWith(map[string]int{"old": 2, "vms": 3}, 2).ReleasePool("vms")
	got := kit.Each(release[0].(kit.Sequence).Steps).String()
	if !strings.Contains(got, "nodelete of pool old") || strings.Contains(got, "nodelete of pool vms") {
		t.Errorf("the release is %q, want it to lift the flag of the renamed pool only", got)
	}
}

// The provider may run an operator of its own, whose records and flags these are.
func TestPoolsOfAnExternalClusterAreLeftAlone(t *testing.T) {
	state := stateWith(map[string]int{"vms": 2, "other": 3}, 2)
	state.External = true
	if do := append(state.ReleasePool("vms"), state.ProtectShared("other")...); len(do) > 0 {
		t.Errorf("actions = %v, want none", do)
	}
}

// A store whose deletion is blocked would otherwise protect the root pool again each time that another deleted store releases it.
func TestDeletedResourceProtectsNothing(t *testing.T) {
	state := stateWith(map[string]int{"vms": 2}, 0)
	state.Releasing = true
	if do := state.ProtectShared("vms"); len(do) > 0 {
		t.Errorf("actions = %v, want none", do)
	}
}

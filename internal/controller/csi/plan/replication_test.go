package plan_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
)

func at(second int) metav1.Time { return metav1.Unix(1_700_000_000+int64(second), 0) }

type option func(*csiv1.ClientProfileReplication)

// newReplication returns a replication of the profile "p" that was created at the given second.
func newReplication(name string, second int, options ...option) csiv1.ClientProfileReplication {
	r := csiv1.ClientProfileReplication{
		Name: name, CreationTimestamp: at(second),
		Spec: csiv1.ClientProfileReplicationSpec{LocalClientProfile: "p", RemoteClientProfile: "remote-of-" + name},
	}
	for _, o := range options {
		o(&r)
	}
	return r
}

func deletedReplication(r *csiv1.ClientProfileReplication) {
	t := at(100)
	r.DeletionTimestamp = &t
}

func withPhase(phase string) option {
	return func(r *csiv1.ClientProfileReplication) { r.Status.Phase = phase }
}

func withLocal(name string) option {
	return func(r *csiv1.ClientProfileReplication) { r.Spec.LocalClientProfile = name }
}

func withRemote(name string) option {
	return func(r *csiv1.ClientProfileReplication) { r.Spec.RemoteClientProfile = name }
}

// withPools takes pool names and their remote IDs in turn.
func withPools(pairs ...string) option {
	return func(r *csiv1.ClientProfileReplication) {
		r.Spec.RBD = &csiv1.RBDReplicationSpec{}
		for i := 0; i < len(pairs); i += 2 {
			r.Spec.RBD.PoolMapping = append(r.Spec.RBD.PoolMapping, csiv1.PoolMappingSpec{Name: pairs[i], RemoteID: pairs[i+1]})
		}
	}
}

func liveProfile() *csiv1.ClientProfile {
	return &csiv1.ClientProfile{Name: "p"}
}

func profileDeletedAt(second int) *csiv1.ClientProfile {
	p := liveProfile()
	p.DeletionTimestamp = new(at(second))
	return p
}

// Expected verdicts, as "Phase/Reason/Message".
const (
	accepted     = "Ready/Accepted/accepted"
	notFound     = "Rejected/ClientProfileNotFound/rejected: ClientProfile 'p' not found"
	beingDeleted = "Rejected/Deleting/rejected: this ClientProfileReplication is being deleted"
)

func lostTo(winner string) string {
	return "Rejected/Conflict/rejected: another ClientProfileReplication '" + winner + "' is already active for localClientProfile 'p'"
}

func invalid(text string) string { return "Rejected/InvalidSpec/rejected: " + text }

func TestDecideReplication(t *testing.T) {
	type list []csiv1.ClientProfileReplication
	const poolIDHint = "write a decimal number from 1 to 9223372036854775807, as `ceph osd pool ls detail` prints it"

	for _, tt := range []struct {
		name       string
		profile    *csiv1.ClientProfile
		all        list
		wantWinner string
		want       map[string]string
	}{
		{name: "none", profile: liveProfile(), want: map[string]string{}},
		{name: "one", profile: liveProfile(), all: list{newReplication("a", 1)}, wantWinner: "a", want: map[string]string{"a": accepted}},
		{name: "no profile", all: list{newReplication("a", 1), newReplication("b", 2)}, want: map[string]string{"a": notFound, "b": notFound}},
		{
			name:       "oldest wins",
			profile:    liveProfile(),
			all:        list{newReplication("a", 3), newReplication("b", 1), newReplication("c", 2)},
			wantWinner: "b",
			want:       map[string]string{"a": lostTo("b"), "b": accepted, "c": lostTo("b")},
		},
		{
			name:       "same second: by name",
			profile:    liveProfile(),
			all:        list{newReplication("b", 1), newReplication("a", 1)},
			wantWinner: "a",
			want:       map[string]string{"a": accepted, "b": lostTo("a")},
		},
		{
			name:       "a stored phase is not trusted",
			profile:    liveProfile(),
			all:        list{newReplication("a", 1, withPhase("Rejected")), newReplication("b", 2, withPhase("Ready"))},
			wantWinner: "a",
			want:       map[string]string{"a": accepted, "b": lostTo("a")},
		},
		{
			name:       "a terminating one does not win",
			profile:    liveProfile(),
			all:        list{newReplication("a", 1, deletedReplication), newReplication("b", 2)},
			wantWinner: "b",
			want:       map[string]string{"a": beingDeleted, "b": accepted},
		},
		{
			name:       "other profiles are not looked at",
			profile:    liveProfile(),
			all:        list{newReplication("a", 1, withLocal("q")), newReplication("b", 2)},
			wantWinner: "b",
			want:       map[string]string{"b": accepted},
		},
		{
			name:       "a profile may be its own destination",
			profile:    liveProfile(),
			all:        list{newReplication("a", 1, withRemote("p"), withPools("rbd", "2"))},
			wantWinner: "a",
			want:       map[string]string{"a": accepted},
		},
		{
			name:       "one created after the profile's deletion began is rejected",
			profile:    profileDeletedAt(10),
			all:        list{newReplication("a", 11), newReplication("b", 9)},
			wantWinner: "b",
			want:       map[string]string{"a": "Rejected/ClientProfileDeleting/rejected: ClientProfile 'p' is being deleted", "b": accepted},
		},
		{
			name:       "an invalid one makes way",
			profile:    liveProfile(),
			all:        list{newReplication("a", 1, withRemote("")), newReplication("b", 2)},
			wantWinner: "b",
			want: map[string]string{
				"a": invalid("spec.remoteClientProfile: must not be empty; write the name of the client profile in the destination cluster"),
				"b": accepted,
			},
		},
		{
			name:       "remote too long",
			profile:    liveProfile(),
			all:        list{newReplication("a", 1, withRemote(strings.Repeat("x", 65))), newReplication("b", 2, withRemote(strings.Repeat("x", 64)))},
			wantWinner: "b",
			want: map[string]string{
				"a": invalid("spec.remoteClientProfile: has 65 bytes, a volume handle can hold 64; use a shorter profile name in the destination cluster"),
				"b": accepted,
			},
		},
		{
			name:    "remote too long in bytes",
			profile: liveProfile(),
			all:     list{newReplication("a", 1, withRemote(strings.Repeat("é", 33)))},
			want: map[string]string{
				"a": invalid("spec.remoteClientProfile: has 66 bytes, a volume handle can hold 64; use a shorter profile name in the destination cluster"),
			},
		},
		{
			name:    "pool twice",
			profile: liveProfile(),
			all:     list{newReplication("a", 1, withPools("x", "1", "y", "2", "x", "3"))},
			want:    map[string]string{"a": invalid("spec.rbd.poolMapping[2].name: pool 'x' is listed twice, first as poolMapping[0]; list it once")},
		},
		{
			name:    "pool without a name",
			profile: liveProfile(),
			all:     list{newReplication("a", 1, withPools("", "1"))},
			want:    map[string]string{"a": invalid("spec.rbd.poolMapping[0].name: must not be empty; write the name of the mirrored pool")},
		},
		{
			name:    "remote id no number",
			profile: liveProfile(),
			all:     list{newReplication("a", 1, withPools("x", "five"))},
			want:    map[string]string{"a": invalid("spec.rbd.poolMapping[0].remoteID: 'five' is not a valid pool ID; " + poolIDHint)},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := plan.DecideReplication("p", tt.profile, tt.all)

			winner := ""
			if d.Winner != nil {
				winner = d.Winner.Name
			}
			if winner != tt.wantWinner {
				t.Errorf("winner %q, want %q", winner, tt.wantWinner)
			}

			got := map[string]string{}
			for name, v := range d.Verdicts {
				got[name] = v.Phase + "/" + v.Reason + "/" + v.Message
			}
			if d := cmp.Diff(tt.want, got); d != "" {
				t.Errorf("verdicts (-want +got):\n%s", d)
			}
		})
	}
}

func TestIsPoolID(t *testing.T) {
	for s, want := range map[string]bool{
		"1": true, "5": true, "4096": true, "9223372036854775807": true,
		"": false, "0": false, "0005": false, "+5": false, "-1": false, " 5": false, "5 ": false, "five": false, "0x10": false,
		"9223372036854775808": false, "99999999999999999999": false, "5\n": false, "٥": false,
	} {
		if got := plan.IsPoolID(s); got != want {
			t.Errorf("IsPoolID(%q) = %t, want %t", s, got, want)
		}
	}
}

func TestWarnings(t *testing.T) {
	r := newReplication("a", 1, withPools("x", "1", "y", "2", "z", "1"))
	if d := cmp.Diff([]string{"pools 'x' and 'z' both map to remote pool 1"}, plan.Warnings(&r.Spec)); d != "" {
		t.Errorf("warnings (-want +got):\n%s", d)
	}

	r = newReplication("a", 1)
	if w := plan.Warnings(&r.Spec); w != nil {
		t.Errorf("without pools, Warnings = %v, want none", w)
	}
}

// TestReferrers: every replication protects its profile, in any state.
func TestReferrers(t *testing.T) {
	got := plan.Referrers("p", []csiv1.ClientProfileReplication{newReplication("c", 1, deletedReplication), newReplication("a", 2, withPhase("Rejected")), newReplication("b", 3, withLocal("q"))})
	if d := cmp.Diff([]string{"a", "c"}, got); d != "" {
		t.Errorf("referrers (-want +got):\n%s", d)
	}

	want := "cannot delete: ClientProfileReplication CRs still reference this profile: [a, c]"
	if m := plan.BlockedMessage(got); m != want {
		t.Errorf("got %q, want %q", m, want)
	}
}

// TestDecideAlways checks the invariants of any set of replications: at most one is accepted, it
// is the winner, the order of the list does not matter, and removing a loser changes nothing for
// the others.
func TestDecideAlways(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	options := []option{deletedReplication, withPhase("Ready"), withLocal("q"), withRemote(""), withPools("x", "0"), withPools("x", "7")}
	for range 3000 {
		var all []csiv1.ClientProfileReplication
		for i := range random.IntN(6) {
			var chosen []option
			for _, o := range options {
				if random.IntN(5) == 0 {
					chosen = append(chosen, o)
				}
			}
			all = append(all, newReplication(fmt.Sprintf("r%d", i), random.IntN(3), chosen...))
		}

		profile := []*csiv1.ClientProfile{nil, liveProfile(), profileDeletedAt(1)}[random.IntN(3)]
		decision := plan.DecideReplication("p", profile, all)
		checkInvariants(t, decision, profile, all)
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		if diff := cmp.Diff(decision, plan.DecideReplication("p", profile, all)); diff != "" {
			t.Fatalf("the order of the list matters:\n%s", diff)
		}
	}
}

func checkInvariants(t *testing.T, decision plan.Decision, profile *csiv1.ClientProfile, all []csiv1.ClientProfileReplication) {
	t.Helper()
	ready := 0
	for name, v := range decision.Verdicts {
		if v.Accepted() != (v.Phase == csiv1.ClientProfileReplicationPhaseReady) {
			t.Fatalf("%s has the verdict %+v, want it accepted exactly if its phase is Ready", name, v)
		}
		if v.Accepted() {
			ready++
			if decision.Winner == nil || decision.Winner.Name != name {
				t.Fatalf("%s is accepted, the winner is %v; want them to be the same", name, decision.Winner)
			}
		}
	}
	if ready > 1 || (ready == 1) != (decision.Winner != nil) {
		t.Fatalf("%d accepted, winner %v; want at most one accepted, and a winner exactly then", ready, decision.Winner)
	}

	for i := range all {
		r := &all[i]
		if _, judged := decision.Verdicts[r.Name]; judged != (r.Spec.LocalClientProfile == "p") {
			t.Fatalf("%s has a verdict: %t, want one exactly if its local profile is p", r.Name, judged)
		}
		if decision.Winner == nil || r.Name == decision.Winner.Name {
			continue
		}

		// Removing a replication that has not won must not change the winner.
		fewer := append(append([]csiv1.ClientProfileReplication{}, all[:i]...), all[i+1:]...)
		if again := plan.DecideReplication("p", profile, fewer); again.Winner == nil || again.Winner.Name != decision.Winner.Name {
			t.Fatalf("without the loser %s the winner changes from %s to %v", r.Name, decision.Winner.Name, again.Winner)
		}
	}
}

package remedies

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// hands has the user's actions in the simulated world, by reason.
type hands = map[string]follow.Hand

// situation is a fault in a healthy cluster.
type situation struct {
	// reasons are those whose advice the user must have followed by the end.
	reasons []string
	// nodes is 4 by default, so that the data of one OSD has somewhere to go.
	nodes int
	// prepare runs before the cluster is created.
	prepare func(w *world)
	spec    func(*cephv1.CephCluster)
	// operator changes what the operator is built from.
	operator func(*world, *operator.Parts)
	// cause causes the fault, and returns what the user can do besides running commands.
	cause func(w *world) hands
}

// situations returns those of all subjects, each of which has its own file.
func situations(yield func(string, situation) bool) {
	for _, subject := range []map[string]situation{
		osdSituations, replacementSituations, refusalSituations, nodeSituations, fencingSituations, monSituations, recoverySituations,
		rolloutSituations, settingSituations, stopSituations, stretchSituations, poolSituations, mirroringSituations, unknownKeySituations,
	} {
		for name, s := range subject {
			if !yield(name, s) {
				return
			}
		}
	}
}

func TestEveryRemedyWorks(t *testing.T) {
	for name, s := range situations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := worldWith(t, cmp.Or(s.nodes, 4), s.operator)
			if s.prepare != nil {
				s.prepare(w)
			}
			if s.spec == nil {
				w.install()
			} else {
				w.install(s.spec)
			}
			w.user.Hands = s.cause(w)

			followed, err := w.user.Follow(t.Context())
			w.must(err)

			if len(followed) == 0 {
				t.Error("status has given no advice")
			}
			for _, reason := range s.reasons {
				if !slices.ContainsFunc(followed, func(a follow.Advice) bool { return a.Reason == reason || slices.Contains(a.Covers, reason) }) {
					t.Errorf("followed %v, want the advice for %s among that", followed, reason)
				}
			}
		})
	}
}

// The user's own rules: each of these must fail, or a remedy that leads nowhere could pass.
func TestUserNoticesUselessAdvice(t *testing.T) {
	running := func(command string) follow.Hand { return func(a follow.Advice) error { return a.Run(command) } }
	for name, c := range map[string]struct {
		hand follow.Hand
		want string
	}{
		"a step that changes nothing":     {running("kubectl castellan -n rook-ceph osd ls"), "the same advice has returned"},
		"a step that is refused":          {running("kubectl castellan -n rook-ceph osd replace 99"), "there is no osd.99"},
		"a command that is not known":     {running("kubectl -n rook-ceph edit deployment rook-ceph-osd-1"), "is not simulated"},
		"a command without -n":            {running("kubectl scale deployment rook-ceph-osd-1 --replicas=1"), "has only 0 such objects"},
		"a step that causes the next one": {nil, "not healthy after 3 steps"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := emptyWorld(t, 4)
			w.install()

			stopped := 0
			stopNext := func() {
				w.kubectl("scale deployment rook-ceph-osd-%d --replicas=0", stopped)
				stopped++
			}
			stopNext()
			if c.hand == nil {
				c.hand = byAnd(stopNext, follow.FirstCommand)
			}
			w.user.Hands = hands{"OSDStopped": c.hand, follow.Diagnosed: c.hand}

			if _, err := w.user.Follow(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
		})
	}
}

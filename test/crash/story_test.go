package crash

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

// A story is a simulation that a test drives by hand. Its methods fail the test instead of returning an error.
// The rules of the simulation are still checked in every round.
type story struct {
	*simulation
	t *testing.T
}

// storyOf begins a story with a healthy cluster that has data. cluster gives its nodes, OSDs and pool.
func storyOf(t *testing.T, cluster shape) story {
	// A history without events supplies only the cluster. The test causes the events itself.
	s, err := history{shape: cluster}.begin(t)
	if err != nil {
		t.Fatal(err)
	}
	return story{simulation: s, t: t}
}

// must ends the test, with the log and the bad conditions, if any of the steps has failed. All of them have run by then.
func (s story) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatalf("%v\n%s%s", err, &s.log, s.conditions())
	}
}

// expect compares two values by their printed form, so want may be a string such as "[1 2]".
func (s story) expect(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.must(fmt.Errorf("%s: got %v, want %v", what, got, want))
	}
}

// expectMessage expects the message of a condition or a component to contain text.
func (s story) expectMessage(condition string, text string) {
	s.t.Helper()
	cl, err := s.getCluster(s.ctx)
	if c := statustest.Find(cl, condition); c == nil || !strings.Contains(c.Message, text) {
		s.must(err, fmt.Errorf("condition %s is %+v, want %q", condition, c, text))
	}
}

// message describes a condition or a component of the CephCluster, or returns "" if it is absent.
func (s story) message(condition string) string {
	cl, err := s.getCluster(s.ctx)
	s.must(err)
	if c := statustest.Find(cl, condition); c != nil {
		return fmt.Sprintf("%s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message)
	}
	return ""
}

// passMinutes lets n minutes pass, and runs one round of the simulation in each. A minute is shorter than any timeout, so
// no timeout starts and ends between two rounds.
func (s story) passMinutes(n int) {
	for range n {
		// The operator and Ceph have separate clocks. Both stop one tick short of the minute, because the round adds that tick.
		s.operator.Advance(time.Minute - cephtest.TickLength)
		s.ceph.Tick(int(time.Minute/cephtest.TickLength) - 1)
		_, err := s.step()
		s.must(err)
	}
}

// runMinutes lets n minutes pass, and lets the operator finish its work after each.
func (s story) runMinutes(n int) {
	s.t.Helper()
	for range n {
		s.passMinutes(1)
		s.must(s.idle())
	}
}

// stepUntil runs single rounds until done is true.
func (s story) stepUntil(what string, done func() bool) {
	s.t.Helper()
	const maxRounds = 100
	for rounds := 0; !done(); rounds++ {
		_, err := s.step()
		s.must(err)
		if rounds > maxRounds {
			s.must(fmt.Errorf("gave up after %d rounds of waiting until %s", rounds, what))
		}
	}
}

// deployment reads a daemon's Deployment by a name such as "mon-a".
func (s story) deployment(name string) *appsv1.Deployment {
	s.t.Helper()
	d := &appsv1.Deployment{}
	s.must(s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: "rook-ceph-" + name}, d))
	return d
}

func (s story) editDeployment(name string, change func(*appsv1.Deployment)) {
	s.t.Helper()
	d := s.deployment(name)
	change(d)
	s.must(s.client.Update(s.ctx, d))
}

// daemonsOn returns the mons and OSDs that have a pod on a node.
func (s story) daemonsOn(node string) (daemons []string) {
	var pods corev1.PodList
	s.must(s.client.List(s.ctx, &pods))
	for _, p := range pods.Items {
		if kind := p.Labels["ceph_daemon_type"]; p.Spec.NodeName == node && p.Labels["mon_canary"] == "" && (kind == "mon" || kind == "osd") {
			daemons = append(daemons, kind+"."+p.Labels["ceph_daemon_id"])
		}
	}
	return daemons
}

func (s story) osdsOn(node string) []osd {
	daemons := s.daemonsOn(node)
	return slices.DeleteFunc(s.osds(), func(o osd) bool { return !slices.Contains(daemons, ceph.OSDName(o.id)) })
}

func (s story) osdsIn() (n int) {
	m, err := cephosd.New(s.ceph).Dump(s.ctx)
	s.must(err)
	return len(slices.DeleteFunc(m.OSDs, func(o cephosd.OSD) bool { return !bool(o.In) }))
}

package plan

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/endpoints"
)

// stretchState builds a stretch cluster from a text such as "W E- A*", which has one word for each of the mons a, b, c and so on.
// A word begins with the mon's zone: W or E for the data zones, or A for the arbiter. These flags may follow:
//
//	'*'  the mon is the tiebreaker
//	'-'  it has been out of quorum for an hour
//	'r'  its pod is ready nonetheless
//	'x'  its Node was deleted
//	'n'  it has never joined
//	'l'  it is leaving
func stretchState(count int, mons string) State {
	s := State{
		Now:         time.Unix(1790000000, 0),
		Quorum:      true,
		List:        endpoints.Empty(),
		Mons:        map[string]Mon{},
		UsableNodes: map[string]int{"W": 2, "E": 2, "A": 2},
		Spec:        Spec{Count: count, OutTimeout: time.Minute, Stretch: &zones.Layout{Arbiter: "A", Data: []string{"W", "E"}}},
	}

	for i, text := range strings.Fields(mons) {
		id := endpoints.ID(i)
		is := func(flag string) bool { return strings.Contains(text, flag) }
		m := Mon{
			Zone:      text[:1],
			Listed:    true,
			Deployed:  true,
			Scheduled: true,
			InMap:     true,
			InQuorum:  !is("-"),
			Ready:     is("r"),
			NodeGone:  is("x"),
			Leaving:   is("l"),
		}
		if is("-") {
			m.OutSince = s.Now.Add(-time.Hour)
		}
		if is("*") {
			s.Tiebreaker = id
		}
		if !is("n") {
			s.List.Joined = append(s.List.Joined, id)
		}

		s.Mons[id] = m
		s.List.Mons[id] = endpoints.Mon{ID: id}
		s.List.MaxID = i
	}
	return s
}

func TestStretchSteps(t *testing.T) {
	for _, c := range []struct {
		name string
		// mons is the text for stretchState. count is spec.mon.count, and defaults to 5.
		mons  string
		count int
		// unusable names a zone without a usable node, and oneNode a zone with only one. The other zones have two.
		unusable, oneNode string
		// want is the beginning of the next step, followed by the zone that a new mon would get.
		want string
	}{
		{name: "steady", mons: "W E A* W E", want: "Nothing"},
		{name: "failover stays in the zone", mons: "W E- A* W E", want: "Reserve f in E"},
		{name: "a zone is lost", mons: "W E- A* W E-", want: "Await (mon b in zone E is out of quorum and is not replaced"},
		{name: "a zone is given up", mons: "W E-x A* W E-x", want: "Reserve f in E"},
		{name: "one Node is deleted during a split", mons: "W E-x A* W E-r", want: "Await (mon b in zone E"},
		{name: "a full zone delays no other", mons: "W- E A*- W E", oneNode: "W", want: "Reserve f in A"},
		{name: "a full zone still asks for a node", mons: "W- E A* W E", oneNode: "W", want: "Reserve f in W"},
		{name: "a zone's only mon is cut off", count: 3, mons: "W E-r A*", want: "Await (mon b in zone E"},
		{name: "a zone's only mon has failed", count: 3, mons: "W E- A*", want: "Reserve d in E"},
		{name: "a lost arbiter zone delays no other", mons: "W E A*- W- E", unusable: "A", want: "Reserve f in W"},
		{name: "another zone's surplus is no replacement", mons: "W E- A* W E W", want: "Reserve g in E"},
		{name: "a begun replacement ends first", mons: "W- E- A* W E E", want: "MarkRemoving b"},
		{name: "the tiebreaker changes first", mons: "W E A*-l W E A", want: "SetTiebreaker f"},
		{name: "then the old one goes", mons: "W E A-l W E A*", want: "RemoveFromMonmap c"},
		{name: "its replacement has just failed", mons: "W E A*-l W E A-", want: "CancelRemoval c"},
		{name: "its replacement stays down", mons: "W E A*- W E A-", want: "MarkRemoving f"},
		{name: "a replacement never joins", mons: "W E- A* W E E-n", want: "MarkRemoving f"},
		{name: "the last running mon of a zone stays", count: 3, mons: "W E- A* W El", want: "CancelRemoval e"},
		{name: "scaling down spares the arbiter", count: 3, mons: "W W E E A*", want: "MarkRemoving d"},
		{name: "after a repair the arbiter is first", mons: "W*", want: "Reserve b in A"},
		{name: "then the other data zone", mons: "W A*", want: "Reserve c in E"},
		{name: "unless it is lost", mons: "W A*", unusable: "E", want: "Reserve c in W"},
		{name: "uneven zones", mons: "W W W E A*", want: "Reserve f in E"},
	} {
		s := stretchState(cmp.Or(c.count, 5), c.mons)
		delete(s.UsableNodes, c.unusable)
		s.UsableNodes[c.oneNode] = 1
		if got := Next(s).String() + " in " + s.ZoneFor("z"); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: the next step is %s, want %s", c.name, got, c.want)
		}

		s.Frozen = true
		if Next(s).Kind != Nothing {
			t.Errorf("%s: with an invalid spec, the next step is %s, want Nothing", c.name, Next(s))
		}
	}
}

// A repair has removed the tiebreaker from the monmap. The role goes to a mon of the arbiter zone as soon as one is in quorum.
func TestTiebreakerAfterARepair(t *testing.T) {
	for mons, want := range map[string]string{"W": "Reserve", "W A": "SetTiebreaker b", "W E A-": "Reserve"} {
		s := stretchState(5, mons)
		s.Tiebreaker = "removed"
		if got := Next(s).String(); !strings.HasPrefix(got, want) {
			t.Errorf("with the mons %s, the next step is %s, want %s", mons, got, want)
		}
	}
}

// Zone E returns after an hour. Its first mon, b, has just started, so its second mon, e, is not replaced yet.
func TestReturningZoneGetsAFullTimeout(t *testing.T) {
	s := stretchState(5, "W E A* W E-")
	changeMon(&s, "b", func(m *Mon) { m.Started = s.Now.Add(-time.Second) })

	if next := Next(s); next.Kind != Await {
		t.Errorf("the next step is %s, want Await", next)
	}
}

// An unscheduled mon gets twice the timeout of one minute, and the message must say so.
func TestTimeoutOfUnscheduledMonIsReported(t *testing.T) {
	s := stretchState(5, "W E- A* W E")
	changeMon(&s, "b", func(m *Mon) {
		m.Scheduled = false
		m.OutSince = s.Now.Add(-90 * time.Second)
	})

	if got := Next(s).Message; !strings.HasSuffix(got, "the operator tries to replace it after 2m0s out of quorum") {
		t.Errorf("the message is %q, want it to announce a replacement after 2m0s", got)
	}
}

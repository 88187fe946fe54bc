package budget

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
)

func TestOnlyPoolsWithoutASpareCopyPause(t *testing.T) {
	safe := cephosd.Pool{Name: "safe", Size: 3, MinSize: 2}
	scratch := cephosd.Pool{Name: "scratch", Size: 1, MinSize: 1}

	if got := DescribePauses([]cephosd.Pool{safe}); got != "" {
		t.Errorf("DescribePauses = %q, want nothing for a pool with a spare copy", got)
	}
	if got, want := DescribePauses([]cephosd.Pool{safe, scratch}), `I/O of pool "scratch" pauses`; !strings.HasPrefix(got, want) {
		t.Errorf("DescribePauses = %q, want it to begin with %q", got, want)
	}
}

func TestRemedyForPoolsThatNeverGetClean(t *testing.T) {
	short := func(name string, size, domains int, domainType string) shortage {
		return shortage{pool: cephosd.Pool{Name: name, Size: size}, domains: domains, domainType: domainType}
	}
	first := short("a", 4, 3, "host")
	erasure := short("b", 4, 3, "host")
	erasure.pool.Type = erasureCoded

	const onlyFirst = `add OSDs in another host, or set replicated.size of pool "a" to 3`
	for name, c := range map[string]struct {
		list []shortage
		want string
	}{
		"two alike":           {[]shortage{first, short("b", 4, 3, "host")}, `add OSDs in another host, or set replicated.size of pool "a", "b" to 3`},
		"another size":        {[]shortage{first, short("b", 5, 3, "host")}, onlyFirst},
		"fewer domains":       {[]shortage{first, short("b", 4, 2, "host")}, onlyFirst},
		"another domain type": {[]shortage{first, short("b", 4, 3, "rack")}, onlyFirst},
		"erasure coded":       {[]shortage{first, erasure}, "add OSDs in another host"},
		"two OSDs":            {[]shortage{short("a", 3, 2, "osd")}, "add OSDs"},
	} {
		if got := (question{}).neverClean(ReasonOSD, c.list).Hint; got != c.want {
			t.Errorf("%s: the remedy is %q, want %q", name, got, c.want)
		}
	}
}

func TestRemedyForAnOSDThatIsDown(t *testing.T) {
	const why = "if osd.0 does not start, run kubectl castellan -n ns why osd.0"
	for name, c := range map[string]struct {
		osd  daemon
		want string
	}{
		"cordoned":       {daemon{cordonedNode: "n0", maintainedNode: "n0"}, "uncordon n0 when its maintenance is over"},
		"in maintenance": {daemon{maintainedNode: "n0"}, "when the maintenance is over, run kubectl castellan -n ns node maintenance stop n0; " + why},
		"out already":    {daemon{maintainedNode: "n0", out: true}, why},
	} {
		cluster := &cephv1.CephCluster{}
		cluster.Namespace = "ns"
		c.osd.name = "osd.0"

		q := question{State: &State{budget: Budget{Cluster: cluster}}}
		if got := q.awaitOSDs(&kit.Wait{}, []daemon{c.osd}).Hint; got != c.want {
			t.Errorf("%s: the remedy is %q, want %q", name, got, c.want)
		}
	}
}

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

// The remedy names the pools that are short in the same way as the first. It advises a smaller size only for replicated pools
// that would keep three copies.
func TestRemedyForPoolsThatNeverGetClean(t *testing.T) {
	first := shortage{pool: cephosd.Pool{Name: "a", Size: 4}, domains: 3, domainType: "host"}
	erasure := shortage{pool: cephosd.Pool{Name: "b", Size: 4}, domains: 3, domainType: "host"}
	erasure.pool.Type = erasureCoded

	const onlyFirst = `add OSDs in another host; or set replicated.size of pool a to 3`
	for name, c := range map[string]struct {
		list []shortage
		want string
	}{
		"two alike": {
			list: []shortage{first, {pool: cephosd.Pool{Name: "b", Size: 4}, domains: 3, domainType: "host"}},
			want: `add OSDs in another host; or set replicated.size of pool a, b to 3`,
		},
		"another size": {
			list: []shortage{first, {pool: cephosd.Pool{Name: "b", Size: 5}, domains: 3, domainType: "host"}},
			want: onlyFirst,
		},
		"fewer domains": {
			list: []shortage{first, {pool: cephosd.Pool{Name: "b", Size: 4}, domains: 2, domainType: "host"}},
			want: onlyFirst,
		},
		"another domain type": {
			list: []shortage{first, {pool: cephosd.Pool{Name: "b", Size: 4}, domains: 3, domainType: "rack"}},
			want: onlyFirst,
		},
		"erasure coded": {
			list: []shortage{first, erasure},
			want: "add OSDs in another host",
		},
		"two OSDs": {
			list: []shortage{{pool: cephosd.Pool{Name: "a", Size: 3}, domains: 2, domainType: "osd"}},
			want: "add OSDs",
		},
	} {
		if got := (question{}).neverClean(ReasonOSD, c.list).Hint(); got != c.want {
			t.Errorf("%s: the remedy is %q, want %q", name, got, c.want)
		}
	}
}

func TestRemedyForAnOSDThatIsDown(t *testing.T) {
	for name, c := range map[string]struct {
		osd  daemon
		want string
	}{
		"cordoned": {
			osd:  daemon{cordonedNode: "n0", maintainedNode: "n0"},
			want: "uncordon n0 when its maintenance is over: kubectl uncordon n0",
		},
		"in maintenance": {
			osd:  daemon{maintainedNode: "n0"},
			want: "when the maintenance is over, end it: kubectl castellan -n ns node maintenance stop n0",
		},
		"out already": {
			osd:  daemon{maintainedNode: "n0", out: true},
			want: "", // Ceph restores its copies by itself
		},
	} {
		cluster := &cephv1.CephCluster{}
		cluster.Namespace = "ns"
		c.osd.name = "osd.0"

		q := question{State: &State{budget: Budget{Cluster: cluster}}}
		if got := q.awaitOSDs(&kit.Wait{}, []daemon{c.osd}).Hint(); got != c.want {
			t.Errorf("%s: the remedy is %q, want %q", name, got, c.want)
		}
	}
}

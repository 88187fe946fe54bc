package budget

import (
	"regexp"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// State is everything that a decision about the daemons of one type depends on. It is valid for one
// reconcile.
type State struct {
	budget  Budget
	kind    names.DaemonType
	daemons []daemon
	ledger  Grants
	// deployments is keyed by name and shared with the cache.
	deployments map[string]*appsv1.Deployment
	// locked names those of OSDs that could not open their volumes again, untested those that might not.
	locked, untested sets.Set[string]
	// pdb is nil if the type has none, and covers is its selector. evicting means that it counts an
	// eviction which daemons may not show yet.
	pdb      *policyv1.PodDisruptionBudget
	covers   labels.Selector
	evicting bool

	// OSDs only.
	osdMap cephosd.Map
	tree   cephosd.Tree
	rules  []crush.Rule
	// protected holds the IDs of the OSDs that ProtectedPDB covers instead of pdb.
	protected sets.Set[string]
	// pgs is valid once readPGs has run. located means that it has set daemon.needed.
	pgs     *pg.Stat
	located bool
	// healthy is spec.disruptionManagement.pgHealthyRegex, or nil.
	healthy *regexp.Regexp

	// switching names an NVMe-oF gateway in a failover or failback, or is "".
	switching string
}

// daemon is one daemon as Ceph and Kubernetes see it.
type daemon struct {
	// domain is an OSD's failure domain. Other daemons are their own.
	name, domain string
	// up is Ceph's view: up, in quorum or AVAILABLE. recovered means that an OSD is down, and that Ceph
	// has made up for it since. out means that it is marked out.
	up, recovered, out bool
	// unready means that its Deployment lacks a ready pod with the current template. skipped means
	// that it has no Deployment, or one that the operator leaves alone.
	unready, skipped bool
	// longGone means that a mon has no ready pod, and has been out of quorum for monReturnLimit.
	longGone bool
	// leaving means that its Deployment is about to be scaled down, or has been and still has a ready pod.
	leaving bool
	// holder is who stops or has stopped it, or "". granted means that the stop is yet to happen.
	holder  string
	granted bool
	// exempt means that no PDB covers its pod.
	exempt bool

	// cordoned names its node if that is being drained. locked means that Ceph needs it, and that it
	// could not open its volumes again. unreported means that the PG statistics are older than its last
	// start or stop.
	cordoned           string
	locked, unreported bool
	// node identifies an OSD's node, or is "". needed means that PGs which lack copies depend on the OSD.
	node   string
	needed bool
}

// doubtful reports whether an OSD must not stop, for a reason that need not concern the others.
func (d daemon) doubtful() bool { return d.locked || d.needed }

// awaited reports whether Ceph waits for a missing OSD to return, instead of recovering its data.
func (d daemon) awaited() bool { return d.missing() && !d.out }

// stopping reports whether Ceph still counts on a daemon that is about to stop, or has stopped.
func (d daemon) stopping() bool {
	if !d.up {
		return false
	}
	return d.granted || d.unready
}

// missing reports whether a daemon is down and Ceph has not made up for it. Marking an OSD out does not.
func (d daemon) missing() bool { return !d.up && !d.recovered }

// idle reports whether both Ceph and Kubernetes have the daemon down, so that its eviction is harmless.
// The pod of a locked OSD may still hold its volumes open.
func (d daemon) idle() bool { return !d.up && d.unready && !d.locked }

// released reports whether the PDB leaves a daemon out. Kubernetes counts the pod of a Deployment that has
// just been scaled down as a spare one, and would allow another eviction for it.
func (d daemon) released() bool { return d.idle() || d.leaving }

func (d daemon) String() string {
	switch {
	case d.holder != "":
		return d.name + " (stopped by " + d.holder + ")"
	case d.cordoned != "":
		return d.name + " (on cordoned node " + d.cordoned + ")"
	}
	return d.name
}

func isUp(d daemon) bool         { return d.up }
func isUnreported(d daemon) bool { return d.unreported }

func where(list []daemon, keep func(daemon) bool) []daemon {
	var kept []daemon
	for _, d := range list {
		if keep(d) {
			kept = append(kept, d)
		}
	}
	return kept
}

func domainsOf(list []daemon) sets.Set[string] {
	domains := sets.New[string]()
	for _, d := range list {
		domains.Insert(d.domain)
	}
	return domains
}

func namesOf(list []daemon) []string {
	var out []string
	for _, d := range list {
		out = append(out, d.name)
	}
	return out
}

// describe names daemons, with the cause of the first one's stop.
func describe(list []daemon) string {
	out := namesOf(list)
	out[0] = list[0].String()
	return kit.Few(out)
}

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
	// grants is the content of the Ledger ConfigMap.
	grants Grants
	// deployments is keyed by name and shared with the cache.
	deployments map[string]*appsv1.Deployment
	// keyMissing names the Deployments of the encrypted OSDs that could not open their volumes after a restart.
	keyMissing sets.Set[string]
	// keyUntested names the Deployments of the encrypted OSDs whose key is available, but might not open their volumes.
	keyUntested sets.Set[string]

	// pdb is nil if the daemon type has no PDB. pdbSelector then matches no pod.
	pdb         *policyv1.PodDisruptionBudget
	pdbSelector labels.Selector
	// evictionInFlight means that the PDB may have allowed an eviction that the Deployments do not show yet.
	evictionInFlight bool

	// OSDs only.
	osdMap cephosd.Map
	tree   cephosd.Tree
	rules  []crush.Rule
	// turn records when cordoned nodes last had their chance to be drained (turns.go). It is read from pdb and written to the
	// desired PDB. Planning the evictions updates it.
	turn turn
	// pgs is nil until readPGs has run.
	pgs *pg.Stat
	// degradedLocated means that locateDegraded has set daemon.neededByDegraded for every OSD that is up.
	degradedLocated bool
	// healthyRegex is spec.disruptionManagement.pgHealthyRegex, or nil.
	healthyRegex *regexp.Regexp

	// switchingGateway names an NVMe-oF gateway in a failover or failback, or is "".
	switchingGateway string
}

// daemon is one daemon as Ceph and Kubernetes see it.
type daemon struct {
	// name is the daemon's name in a Request: "osd.3".
	name string
	// domain is an OSD's failure domain. Any other daemon is a domain of its own.
	domain string

	// Every type of daemon.

	// up is Ceph's view: the OSD is up, the mon in quorum, the mgr running or the gateway AVAILABLE.
	up bool
	// unready means that the daemon's Deployment lacks a ready pod with the current template.
	unready bool
	// unmanaged means that the daemon has no Deployment, or one that the operator is told not to reconcile.
	unmanaged bool
	// scalingDown means that the Deployment is about to be scaled to zero, or has been and still has a ready pod.
	scalingDown bool
	// outsidePDB means that the live PDB does not cover the daemon's pod.
	outsidePDB bool
	// holder names the caller that is stopping the daemon or has stopped it, or is "".
	holder string
	// stopPending means that the holder has a grant, and that the Deployment does not show the stop yet.
	stopPending bool

	// Mons only.

	// longGone means that the mon has no ready pod, and has been out of quorum for monReturnLimit.
	longGone bool

	// OSDs only.

	// out means that the OSD is marked out.
	out bool
	// recovered means that the OSD is down, and that Ceph has since restored its copies on other OSDs.
	recovered bool
	// cordonedNode names the cordoned node that the OSD is on or may have been evicted from, or is "".
	cordonedNode string
	// maintainedNode names the node in maintenance that the OSD is pinned to, or is "".
	maintainedNode string
	// keyInDoubt means that Ceph needs the OSD, and that its encryption key might not open its volumes after a restart.
	keyInDoubt bool
	// statsOutdated means that the PG statistics are older than the OSD's last start or stop.
	statsOutdated bool
	// neededByDegraded means that PGs which lack copies depend on the OSD.
	neededByDegraded bool
}

// awaited reports whether Ceph waits for a missing OSD to return, instead of recovering its data.
func (d daemon) awaited() bool { return d.missing() && !d.out }

// stopping reports whether Ceph still counts on a daemon that is about to stop, or has stopped.
func (d daemon) stopping() bool {
	if !d.up {
		return false
	}
	return d.stopPending || d.unready
}

// missing reports whether a daemon is down and Ceph has not restored its copies. Marking an OSD out restores nothing by itself.
func (d daemon) missing() bool { return !d.up && !d.recovered }

// fullyStopped reports whether both Ceph and Kubernetes have the daemon down, so that its eviction is harmless.
// An OSD whose key is in doubt never qualifies, because its pod may still hold its volumes open.
func (d daemon) fullyStopped() bool { return !d.up && d.unready && !d.keyInDoubt }

// needsNoPDB reports whether the desired PDB exempts a daemon, which it does if the daemon is fully stopped or is
// being scaled down. If the PDB covered the pod of a Deployment that has just been scaled down, Kubernetes would
// count that pod as a spare one, and allow another eviction for it.
func (d daemon) needsNoPDB() bool { return d.fullyStopped() || d.scalingDown }

// String returns the name of the daemon, with the cause of its stop if that is known.
func (d daemon) String() string {
	switch {
	case d.holder != "":
		return d.name + " (stopped by " + d.holder + ")"
	case d.cordonedNode != "":
		return d.name + " (on cordoned node " + d.cordonedNode + ")"
	}
	return d.name
}

func isUp(d daemon) bool             { return d.up }
func hasOutdatedStats(d daemon) bool { return d.statsOutdated }

func where(list []daemon, keep func(daemon) bool) []daemon {
	var kept []daemon
	for _, d := range list {
		if keep(d) {
			kept = append(kept, d)
		}
	}
	return kept
}

// allOf reports whether the list has daemons, and all of them match.
func allOf(list []daemon, matches func(daemon) bool) bool {
	return len(list) > 0 && len(where(list, matches)) == len(list)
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

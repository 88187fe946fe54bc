// Package plan decides which OSD pods may be evicted: any single OSD normally, and during a drain
// all OSDs in the draining failure domain but no others.
//
// It is pure. Missing information from Ceph never allows more evictions.
package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/kit"
)

// OSD is one OSD that has a Deployment.
type OSD struct {
	ID int
	// Domain is the CRUSH bucket that is the OSD's failure domain, or "" if Ceph does not know the
	// OSD yet or is unreachable.
	Domain string
	// Down means that the OSD has no ready pod; Cordoned, that its node is unschedulable.
	Down, Cordoned bool
	// Out means that Ceph has marked the OSD down and out, or has removed it.
	Out bool
	// NoPod means that no pod is being created, so that the PDB does not count the OSD as missing.
	NoPod bool
}

// Drain is the persisted state of an ongoing drain.
type Drain struct {
	// Domain is "" if no drain is in progress.
	Domain string
	Since  time.Time
	// NoOut reports whether the operator owns the domain's noout flag.
	NoOut bool
}

// State is the input to Decide.
type State struct {
	Now  time.Time
	OSDs []OSD
	// Drain is the persisted drain state.
	Drain Drain
	// Recovered is the persisted Decision.Recovered.
	Recovered []int
	// Reachable reports whether Ceph responded. If so, Clean reports whether all PGs are healthy,
	// Unclean describes those that are not, and NoOut holds the flagged buckets.
	Reachable bool
	Clean     bool
	Unclean   string
	NoOut     map[string]bool
	// Timeout is how long the OSDs of a drained domain are kept from being marked out.
	Timeout time.Duration
}

// Decision is the desired state of the PDBs and the noout flag.
type Decision struct {
	// Drain is the state to persist.
	Drain Drain
	// MaxUnavailable is the limit of the PDB, 0 during a drain.
	MaxUnavailable int
	// Evictable lists the OSDs of the draining domain, which the PDB does not cover.
	Evictable []int
	// Recovered lists the OSDs that are down and whose data was found complete without them. They
	// neither start nor block a drain until they have been up again.
	Recovered []int
	// Set and Clear name the bucket on which to set or clear noout.
	Set, Clear string
	// Began and Ended are set when a drain begins or ends now.
	Began, Ended string
	// Why describes what the drain is waiting for, or is "".
	Why string
}

// Grace is how long clean PGs are ignored after a drain starts, because Ceph takes time to detect
// a down OSD.
const Grace = time.Minute

// Decide returns the PDBs, noout change and drain state that s requires.
func Decide(s State) Decision {
	if s.Drain.Since.After(s.Now) {
		s.Drain.Since = s.Now // recorded by a clock that was ahead
	}
	d := Decision{Drain: s.Drain}
	for _, o := range s.OSDs {
		// Clean alone proves nothing: PG states lag behind an OSD that has just stopped.
		if o.Down && (o.Out && s.Clean || slices.Contains(s.Recovered, o.ID)) {
			d.Recovered = append(d.Recovered, o.ID)
		}
	}
	s.Recovered = d.Recovered
	if s.Drain.Domain != "" && !known(s) {
		// The pools' failure domain or the CRUSH tree has changed.
		return endDrain(s, d)
	}
	if s.Drain.Domain == "" {
		return begin(s, d)
	}
	down := downIn(s, s.Drain.Domain)
	age := s.Now.Sub(s.Drain.Since)
	switch {
	case !s.Reachable:
		d.Why = "Ceph is unreachable"
	case len(down) > 0 && (!s.Clean || age < Grace):
		d.Why = fmt.Sprintf("%s of %s are down", names(down), s.Drain.Domain)
		if s.Clean {
			d.Why += ", and Ceph may not have noticed yet"
		}
	case !s.Clean:
		d.Why = "not all placement groups are healthy: " + s.Unclean
	default:
		return endDrain(s, d)
	}
	protect(s, &d)
	return d
}

// begin starts tracking a drain if there is one, and otherwise allows one eviction.
func begin(s State, d Decision) Decision {
	domain := drained(s)
	if domain == "" || !s.Reachable {
		normal(s, &d)
		return d
	}
	d.Began = domain
	// An existing flag was set by someone else; leave it alone.
	d.Drain = Drain{Domain: domain, Since: s.Now, NoOut: !s.NoOut[domain]}
	d.Why = fmt.Sprintf("%s of %s are down", names(downIn(s, domain)), domain)
	protect(s, &d)
	return d
}

// drained returns the first domain with a down OSD on a cordoned node, or "".
func drained(s State) string {
	var found []string
	for _, o := range s.OSDs {
		if o.Down && o.Cordoned && o.Domain != "" && !slices.Contains(s.Recovered, o.ID) {
			found = append(found, o.Domain)
		}
	}
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// protect blocks evictions outside the draining domain and keeps its OSDs from being marked out.
// While another domain is down too, it blocks all evictions.
func protect(s State, d *Decision) {
	domain := d.Drain.Domain
	var elsewhere []int
	for _, o := range s.OSDs {
		if o.Domain == domain {
			d.Evictable = append(d.Evictable, o.ID)
		} else if o.Down && o.Domain != "" && !slices.Contains(d.Recovered, o.ID) {
			elsewhere = append(elsewhere, o.ID)
		}
	}
	if len(elsewhere) > 0 {
		d.Evictable = nil
		d.Why += "; the drain waits for " + names(elsewhere) + ", down in another failure domain"
	}
	if !s.Reachable || !d.Drain.NoOut {
		return
	}
	late := s.Now.Sub(d.Drain.Since) >= s.Timeout
	switch {
	case !late && !s.NoOut[domain]:
		d.Set = domain
	case late && s.NoOut[domain]:
		d.Clear = domain
	case late:
		d.Drain.NoOut = false // it is cleared; one that comes later is not ours
	}
}

// endDrain ends a drain. The state is kept until noout is cleared.
func endDrain(s State, d Decision) Decision {
	if s.Drain.NoOut && !s.Reachable {
		d.Why = "Ceph is unreachable, and the noout flag on " + s.Drain.Domain + " must be cleared"
		protect(s, &d)
		return d
	}
	if s.Drain.NoOut && s.NoOut[s.Drain.Domain] {
		d.Clear = s.Drain.Domain
		d.Why = "the noout flag on " + s.Drain.Domain + " is being cleared"
		keep := d.Clear
		protect(s, &d)
		d.Set, d.Clear, d.Drain = "", keep, s.Drain
		return d
	}
	d.Recovered = append(d.Recovered, downIn(s, s.Drain.Domain)...)
	slices.Sort(d.Recovered)
	d.Recovered = slices.Compact(d.Recovered)
	d.Ended, d.Drain = s.Drain.Domain, Drain{}
	normal(s, &d)
	return d
}

// normal allows one eviction. Kubernetes subtracts unready pods, so the limit is raised for those of
// recovered OSDs, or a dead disk would block every drain. It cannot see an OSD without a pod.
func normal(s State, d *Decision) {
	d.MaxUnavailable = 1
	for _, o := range s.OSDs {
		switch spare := s.Reachable && s.Clean && slices.Contains(d.Recovered, o.ID); {
		case o.NoPod && !spare:
			d.MaxUnavailable = 0
			return
		case !o.NoPod && spare:
			d.MaxUnavailable++
		}
	}
}

// known reports whether the draining domain still has OSDs.
func known(s State) bool {
	return slices.ContainsFunc(s.OSDs, func(o OSD) bool { return o.Domain == s.Drain.Domain }) || !s.Reachable
}

func downIn(s State, domain string) []int {
	var ids []int
	for _, o := range s.OSDs {
		if o.Domain == domain && o.Down {
			ids = append(ids, o.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func names(ids []int) string {
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = fmt.Sprintf("osd.%d", id)
	}
	return kit.Few(parts)
}

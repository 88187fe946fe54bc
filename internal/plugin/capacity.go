package plugin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// PoolCapacity says what a pool can hold, in bytes as clients see them. Pools on the same OSDs share Free.
type PoolCapacity struct {
	Name     string   `json:"name"`
	Stored   int64    `json:"stored"`
	Free     int64    `json:"free"`
	Recovery Recovery `json:"recovery"`
}

// Recovery says whether Ceph could restore a pool's redundancy without its largest failure domain.
type Recovery struct {
	Possible bool `json:"possible"`
	// Single is true for a pool with one replica.
	Single bool `json:"single,omitempty"`
	// Domain is the largest, such as "host node1". Of the Domains that have a running OSD, the pool needs Needed.
	Domain  string `json:"domain"`
	Domains int    `json:"domains"`
	Needed  int    `json:"needed"`
	// Fill is how full the fullest remaining domain would be, if there are enough. Backfill stops at Limit.
	Fill  float64 `json:"fill,omitempty"`
	Limit float64 `json:"limit"`
}

// String describes the state after the loss.
func (r Recovery) String() string {
	kind, _, _ := strings.Cut(r.Domain, " ")
	switch {
	case r.Single:
		return fmt.Sprintf("loses data if one %s is lost: it has no redundancy", cmp.Or(kind, "OSD"))
	case r.Domains <= r.Needed:
		return fmt.Sprintf("stays degraded if one %s is lost: it needs %d and has %d", cmp.Or(kind, "OSD"), r.Needed, r.Domains)
	case !r.Possible:
		return fmt.Sprintf("stays degraded if %s is lost: it would be %.0f%% full, and recovery stops at %.0f%%", r.Domain, 100*r.Fill, 100*r.Limit)
	}
	return fmt.Sprintf("recovers if %s is lost, and is then %.0f%% full", r.Domain, 100*r.Fill)
}

// worse orders recoveries, the worst first.
func worse(a, b Recovery) int {
	rank := func(r Recovery) int { return slices.Index([]bool{r.Single, !r.Possible, true}, true) }
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Fill, a.Fill))
}

// space is what capacities is computed from.
type space struct {
	osds  osd.Map
	tree  osd.Tree
	usage osd.Usage
	rules []crush.Rule
	df    status.DF
}

// AddCapacity adds the capacity of the pools to a status, or says why it cannot. It is left out if the status has no Ceph
// to ask, or that is external.
func (p *Plugin) AddCapacity(ctx context.Context, v *View) {
	if h := v.Cluster.Status.CephStatus; v.OperatorDown || h == nil || h.Health == status.HealthUnknown || v.Cluster.Spec.IsExternal() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*remote.QuorumTimeout)
	defer cancel()
	var s space
	operator, err := p.Connect(ctx, v.Cluster.Namespace)
	if err == nil {
		defer operator.Close()
		c := operator.Ceph(v.Cluster.Namespace)
		var g errgroup.Group
		g.Go(func() (err error) { s.osds, err = osd.New(c).Dump(ctx); return err })
		g.Go(func() (err error) { s.tree, err = osd.New(c).Tree(ctx); return err })
		g.Go(func() (err error) { s.usage, err = osd.New(c).DF(ctx); return err })
		g.Go(func() (err error) { s.rules, err = crush.New(c).Rules(ctx); return err })
		g.Go(func() (err error) { s.df, err = status.New(c).DF(ctx); return err })
		err = g.Wait()
	}
	if err != nil {
		v.Problems = append(v.Problems, "the capacity of the pools: "+err.Error())
		return
	}
	v.Pools = s.capacities()
}

// capacities returns the pools, the largest first. Ceph's max_avail already allows for replicas, erasure coding, device
// classes, the full ratio and the fullest OSD.
func (s space) capacities() (pools []PoolCapacity) {
	recoveries := map[[2]int]Recovery{}
	for _, d := range s.df.Pools {
		i := slices.IndexFunc(s.osds.Pools, func(p osd.Pool) bool { return p.ID == d.ID })
		if i < 0 {
			continue // just deleted
		}
		pool := s.osds.Pools[i]
		key := [2]int{pool.CrushRule, pool.Size}
		if _, ok := recoveries[key]; !ok {
			recoveries[key] = s.recovery(pool)
		}
		c := PoolCapacity{Name: d.Name, Stored: d.Stats.Stored, Free: d.Stats.MaxAvail, Recovery: recoveries[key]}
		if pool.QuotaBytes > 0 {
			c.Free = min(c.Free, max(pool.QuotaBytes-c.Stored, 0))
		}
		pools = append(pools, c)
	}
	slices.SortFunc(pools, func(a, b PoolCapacity) int {
		return cmp.Or(cmp.Compare(b.Stored, a.Stored), cmp.Compare(a.Name, b.Name))
	})
	return pools
}

// spread is one part of a CRUSH rule: it needs count buckets of a type below root, which is "name" or "name~class".
type spread struct {
	root, bucketType string
	count            int
}

func spreadsOf(rule crush.Rule, size int) (all []spread) {
	root, outer := "", true
	for _, step := range rule.Steps {
		switch {
		case step.Op == "take":
			root, outer = step.ItemName, true
		case !strings.HasPrefix(step.Op, "choose"):
		case outer && step.Num > 0:
			all, outer = append(all, spread{root, step.Type, min(step.Num, size)}), false
		case outer:
			all, outer = append(all, spread{root, step.Type, size + step.Num}), false
		case step.Num > 0: // this many replicas in each
			last := &all[len(all)-1]
			last.count = min(last.count, (size+step.Num-1)/step.Num)
		}
	}
	return all
}

// recovery returns the worst of the parts of a pool's rule.
func (s space) recovery(pool osd.Pool) Recovery {
	var parts []Recovery
	for _, rule := range s.rules {
		if rule.ID == pool.CrushRule {
			for _, part := range spreadsOf(rule, pool.Size) {
				parts = append(parts, s.recoveryOf(part))
			}
		}
	}
	if len(parts) == 0 {
		return Recovery{Needed: pool.Size}
	}
	r := slices.MinFunc(parts, worse)
	if pool.Size == 1 {
		r.Single, r.Possible = true, false
	}
	return r
}

// domains returns the size of the running OSDs in each failure domain, and what all pools have stored on these OSDs.
func (s space) domains(part spread) (sizes map[string]float64, used float64) {
	rootName, class, _ := strings.Cut(part.root, "~")
	var roots map[string]string
	if i := slices.IndexFunc(s.tree.Nodes, func(n osd.Node) bool { return n.Name == rootName }); i >= 0 {
		roots = s.tree.Buckets(s.tree.Nodes[i].Type)
	}
	buckets := s.tree.Buckets(part.bucketType)
	sizes = map[string]float64{}
	for _, o := range s.usage.Nodes {
		if roots[o.Name] != rootName || buckets[o.Name] == "" || cmp.Or(class, o.DeviceClass) != o.DeviceClass {
			continue
		}
		if used += float64(o.KBUsed); o.Status == "up" && o.Reweight > 0 && o.CrushWeight > 0 && o.KB > 0 {
			sizes[buckets[o.Name]] += float64(o.KB)
		}
	}
	return sizes, used
}

// recoveryOf assumes that data is spread by size, except that no domain gets more than one of the count shares.
func (s space) recoveryOf(part spread) Recovery {
	sizes, used := s.domains(part)
	r := Recovery{Domain: part.bucketType, Domains: len(sizes), Needed: part.count, Limit: min(s.osds.BackfillfullRatio, s.osds.FullRatio)}
	if r.Domains <= max(r.Needed, 1) {
		return r
	}
	order := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
	r.Domain += " " + order[0]
	share, room := used/float64(max(part.count, 1)), 0.0
	for _, name := range order[1:] {
		room += sizes[name]
	}
	for _, name := range order[1 : len(order)-1] {
		if used*sizes[name]/room > share {
			used, room = used-share, room-sizes[name]
		}
	}
	r.Fill = used / room
	r.Possible = r.Fill < r.Limit
	return r
}

// capacityRows sums up any number of pools in two lines.
func capacityRows(pools []PoolCapacity) [][]string {
	if len(pools) == 0 {
		return nil
	}
	var free []string
	for _, p := range pools[:min(len(pools), 2)] {
		free = append(free, kit.Bytes(float64(p.Free))+" in "+p.Name)
	}
	usable := strings.Join(free, ", ")
	if len(pools) > len(free) {
		usable += fmt.Sprintf(" (--pools lists all %d)", len(pools))
	}
	worst := slices.MinFunc(pools, func(a, b PoolCapacity) int { return worse(a.Recovery, b.Recovery) })
	verdict := "yes; the fullest pool "
	if !worst.Recovery.Possible {
		failing := slices.DeleteFunc(slices.Clone(pools), func(p PoolCapacity) bool { return p.Recovery.Possible })
		verdict = fmt.Sprintf("not for %d of %d pools; %s ", len(failing), len(pools), worst.Name)
	}
	return [][]string{{"Usable", usable}, {"Can recover", verdict + worst.Recovery.String()}}
}

func poolRows(pools []PoolCapacity) (rows [][]string) {
	for _, p := range pools {
		rows = append(rows, []string{p.Name, kit.Bytes(float64(p.Stored)), kit.Bytes(float64(p.Free)), p.Recovery.String()})
	}
	return rows
}

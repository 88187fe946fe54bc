package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Capacity holds the OSDs, pools and rules needed to decide whether OSDs can be drained.
type Capacity struct {
	Map   cephosd.Map
	Tree  cephosd.Tree
	Usage cephosd.Usage
	Rules []crush.Rule
	// Held is the saved usage of draining OSDs in KiB, by id. `osd df` reports 0 once an OSD is
	// out.
	Held map[int]int64
	// Returning are OSDs that are out for replacement and will take data again.
	Returning map[int]bool
	// eventual counts Returning OSDs as in.
	eventual bool
	// osds indexes Map, Tree and Usage by ID. The exported methods set it.
	osds map[int]indexedOSD
}

type indexedOSD struct {
	// node and usage are zero if Ceph does not list the OSD there.
	node     cephosd.Node
	usage    cephosd.NodeUsage
	location map[string]string
	out      bool
}

func (c Capacity) indexed() Capacity {
	if c.osds != nil {
		return c
	}
	c.osds = map[int]indexedOSD{}
	locations := c.Tree.Locations()
	for _, n := range slices.Concat(c.Tree.Stray, c.Tree.Nodes) {
		if n.Type == "osd" {
			c.osds[n.ID] = indexedOSD{node: n, location: locations[n.ID]}
		}
	}
	for _, n := range c.Usage.Nodes {
		o := c.osds[n.ID]
		o.usage = n
		c.osds[n.ID] = o
	}
	for _, n := range c.Map.OSDs {
		o := c.osds[n.ID]
		o.out = !bool(n.In)
		c.osds[n.ID] = o
	}
	return c
}

// Eventual returns the capacity after all current replacements finish. An OSD whose data does not
// fit then can never be drained; any other only has to wait.
func (c Capacity) Eventual() Capacity {
	c.eventual = true
	return c
}

// takes reports whether an OSD takes data.
func (c Capacity) takes(o cephosd.OSD) bool { return bool(o.In) || c.eventual && c.Returning[o.ID] }

// Fits returns why the OSDs in set cannot be drained, and a remedy; both are "" if no obstacle is
// found. OSDs that are out offer no capacity. With a rule that spreads does not understand, an
// impossible drain stalls and the OSD keeps its data.
func (c Capacity) Fits(set []int) (why, hint string) {
	c = c.indexed()
	for _, p := range c.Map.Pools {
		for _, s := range c.spreads(p) {
			if why, hint := c.pool(s, set); why != "" {
				return why, hint
			}
		}
	}
	return c.space(set)
}

// pool checks that a pool has as many failure domains as copies without the set.
func (c Capacity) pool(s spread, set []int) (why, hint string) {
	root, class, domain := s.root, s.class, s.domain
	left, touched := map[string]int64{}, false
	need := map[string]int64{}
	for _, o := range c.Map.OSDs {
		where := c.domainOf(o.ID, root, class, domain)
		if where == "" {
			continue
		}
		if slices.Contains(set, o.ID) {
			touched = true
			need[where] += c.used(o.ID)
			continue
		}
		if c.takes(o) {
			left[where] += c.free(o.ID)
		}
	}
	if !touched {
		return "", ""
	}
	if len(left) < s.copies {
		return fmt.Sprintf("pool %s keeps %d copies in different failure domains of type %s, and without it only %d are left", s.name, s.copies, domain, len(left)),
			fmt.Sprintf("add a %s with OSDs, or another OSD to the same %s", domain, domain)
	}
	if len(left) > s.copies || domain == "osd" {
		return "", ""
	}
	// With exactly as many failure domains as copies, data must stay within its domain.
	for where, kb := range need {
		if free, ok := left[where]; ok && free < kb {
			return fmt.Sprintf("the %d GiB on it must stay in %s %s, where %d GiB are free below the backfillfull ratio", gib(kb), domain, where, gib(free)),
				fmt.Sprintf("add an OSD to that %s, or another %s", domain, domain)
		}
	}
	return "", ""
}

// domainOf returns an OSD's failure domain under a rule, or "" if the rule puts no data on it. An
// OSD that is drained for removal has weight 0, but its data still needs room.
func (c Capacity) domainOf(id int, root, class, domain string) string {
	o := c.osds[id]
	otherClass := class != "" && o.node.DeviceClass != class
	holdsNothing := o.node.CrushWeight == 0 && (c.Held[id] == 0 || c.Returning[id])
	switch {
	case !o.isUnder(root) || otherClass || holdsNothing:
		return ""
	case domain == "osd":
		return o.node.Name
	}
	return o.location[domain]
}

// Shrink is Fits for OSDs that will not return, with a forecast for one of them. The rest must stay
// below the nearfull ratio, because the estimate is an average and single OSDs exceed it.
func (c Capacity) Shrink(id int, leaving []int) (forecast cephv1.OSDRemovalForecast, why, hint string) {
	c = c.indexed()
	usage := c.usageWithout(leaving, 0, func(int) string { return "cluster" })
	for _, p := range c.Map.Pools {
		for _, s := range c.spreads(p) {
			usage = max(usage, c.usageWithout(leaving, s.copies, func(id int) string { return c.domainOf(id, s.root, s.class, s.domain) }))
		}
	}
	forecast = cephv1.OSDRemovalForecast{BytesToMove: c.used(id) * 1024, UsedPercentAfter: int(math.Round(100 * usage))}
	limit := cmp.Or(c.Map.NearfullRatio, 0.85) // Ceph's default of mon_osd_nearfull_ratio
	moves := slices.ContainsFunc(leaving, func(id int) bool { return !c.out(id) })
	if why, hint = c.Fits(leaving); why == "" && moves && usage > limit {
		why, hint = fmt.Sprintf("the OSDs that take the data would be %d%% full, above the nearfull ratio of %.0f%%",
			forecast.UsedPercentAfter, 100*limit), "add OSDs, or delete data"
	}
	return forecast, why, hint
}

// usageWithout estimates the usage, 0 to 1 or more, of the OSDs that have a failure domain once
// those in leaving are gone. It is 0 if none of them leaves.
func (c Capacity) usageWithout(leaving []int, copies int, domainOf func(id int) string) float64 {
	used, size := map[string]float64{}, map[string]float64{}
	var allUsed, allSize float64
	for _, n := range c.Usage.Nodes {
		switch where := domainOf(n.ID); {
		case where == "":
		case slices.Contains(leaving, n.ID):
			used[where] += float64(c.used(n.ID))
			allUsed += float64(c.used(n.ID))
		case !c.out(n.ID) && n.KB > 0:
			used[where], size[where] = used[where]+float64(n.KBUsed), size[where]+float64(n.KB)
			allUsed, allSize = allUsed+float64(n.KBUsed), allSize+float64(n.KB)
		}
	}
	if allSize == 0 || !slices.ContainsFunc(leaving, func(id int) bool { return domainOf(id) != "" }) {
		return 0
	}
	usage := allUsed / allSize
	if len(size) != copies {
		return usage
	}
	// Every domain holds a full copy, however small it is.
	for where := range size {
		if len(used) > copies {
			used[where] = allUsed / float64(copies)
		}
		usage = max(usage, used[where]/size[where])
	}
	return usage
}

// isUnder reports whether an OSD is below a bucket of any type.
func (o indexedOSD) isUnder(bucket string) bool {
	for _, name := range o.location {
		if name == bucket {
			return true
		}
	}
	return false
}

// space checks that the set's data fits into the total free space of the other OSDs.
func (c Capacity) space(set []int) (why, hint string) {
	var need, free int64
	for _, o := range c.Map.OSDs {
		if slices.Contains(set, o.ID) {
			need += c.used(o.ID)
		} else if c.takes(o) {
			free += c.free(o.ID)
		}
	}
	if need <= free {
		return "", ""
	}
	return fmt.Sprintf("%d GiB must go elsewhere, and the other OSDs have %d GiB below the backfillfull ratio", gib(need), gib(free)), "add OSDs, or delete data"
}

func gib(kb int64) int64 { return (kb + 1<<20 - 1) >> 20 }

// used returns the amount of data on an OSD, in KiB.
func (c Capacity) used(id int) int64 {
	if n := c.osds[id].usage; n.KB > 0 {
		return n.KBUsedData
	}
	return c.Held[id]
}

// free returns an OSD's free space below the backfillfull ratio, in KiB.
func (c Capacity) free(id int) int64 {
	ratio := c.Map.BackfillfullRatio
	if ratio <= 0 {
		ratio = 0.9 // Ceph's default of mon_osd_backfillfull_ratio
	}
	if n := c.osds[id].usage; n.KB > 0 {
		return max(int64(float64(n.KB)*ratio)-n.KBUsed, 0)
	}
	// Ceph reports no size for a missing disk. Use the weight, which is the size in TiB.
	if c.eventual && c.Returning[id] {
		return int64(c.osds[id].node.CrushWeight * (1 << 30) * ratio)
	}
	return 0
}

// spread is a number of copies that a pool keeps in different failure domains under one bucket.
type spread struct {
	name, root, class, domain string
	copies                    int
}

// spreads reads a rule with one take and one choose step. In stretch mode it also reads one that
// chooses the zones first, and returns a spread for each zone.
func (c Capacity) spreads(p cephosd.Pool) (all []spread) {
	var takes, chooses []crush.Step
	for _, r := range c.Rules {
		for _, s := range r.Steps {
			switch {
			case r.ID != p.CrushRule:
			case s.Op == "take":
				takes = append(takes, s)
			case strings.HasPrefix(s.Op, "choose"):
				chooses = append(chooses, s)
			}
		}
	}
	if len(takes) != 1 {
		return nil
	}
	root, class, _ := strings.Cut(takes[0].ItemName, "~")
	switch {
	case len(chooses) == 1:
		return []spread{{p.Name, root, class, chooses[0].Type, p.Size}}
	case len(chooses) == 2 && c.Map.StretchMode.Enabled:
		// An OSD outside the data zones, which are the two largest, must remain removable.
		osds := map[string]int{}
		for _, zone := range c.Tree.Buckets(chooses[0].Type) {
			osds[zone]++
		}
		zones := slices.SortedFunc(maps.Keys(osds), func(a, b string) int { return cmp.Or(osds[b]-osds[a], cmp.Compare(a, b)) })
		for _, zone := range zones[:min(len(zones), 2)] {
			all = append(all, spread{p.Name + " in " + zone, zone, class, chooses[1].Type, chooses[1].Num})
		}
	}
	return all
}

// Turn returns why the OSDs in mine must wait for capacity before they are marked out, or "".
// ahead lists the unfinished replacements that precede them, in request order.
func (c Capacity) Turn(mine, ahead []int) string {
	c = c.indexed()
	set := []int{}
	for _, a := range ahead {
		if why, _ := c.Fits(append(slices.Clone(set), a)); why == "" || c.out(a) {
			set = append(set, a)
		}
	}
	why, _ := c.Fits(append(slices.Clone(set), mine...))
	if why == "" {
		return ""
	}
	if len(set) == 0 {
		return "it has to wait: " + why
	}
	return fmt.Sprintf("it waits for %s: together, %s", osdNames(set), why)
}

func (c Capacity) out(id int) bool {
	return c.osds[id].out
}

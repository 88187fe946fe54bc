// Package capacity estimates where data goes when OSDs leave, and whether it fits. OSD replacement asks it whether
// a drain can finish, the osd controller whether a moved disk may join its new host, and the plugin whether pools could
// recover from losing a failure domain. It does no I/O.
package capacity

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Model holds the OSDs, pools and CRUSH rules of a cluster.
type Model struct {
	Map   cephosd.Map
	Tree  cephosd.Tree
	Usage cephosd.Usage
	Rules []crush.Rule
	// Held is the saved usage of draining OSDs in KiB, by id. `osd df` reports 0 once an OSD is
	// out.
	Held map[int]int64
	// Returning are OSDs that are out for replacement and will take data again.
	Returning map[int]bool
	// MissingKiB is the size of one copy of all PGs that lack a copy, or nil if it is not known. See CopyKiB.
	MissingKiB *int64
	// eventual counts Returning OSDs as in.
	eventual bool
	// osds indexes Map, Tree and Usage by ID. The exported methods set it.
	osds map[int]indexedOSD
}

type indexedOSD struct {
	// node and usage are zero if Ceph does not list the OSD there.
	node      cephosd.Node
	usage     cephosd.NodeUsage
	location  map[string]string
	out, down bool
}

// indexed returns the model with osds set.
func (c Model) indexed() Model {
	if c.osds != nil {
		return c
	}

	c.osds = map[int]indexedOSD{}
	locations := c.Tree.Locations()
	for _, node := range slices.Concat(c.Tree.Stray, c.Tree.Nodes) {
		if node.Type == "osd" {
			c.osds[node.ID] = indexedOSD{node: node, location: locations[node.ID]}
		}
	}

	for _, usage := range c.Usage.Nodes {
		osd := c.osds[usage.ID]
		osd.usage = usage
		c.osds[usage.ID] = osd
	}

	for _, entry := range c.Map.OSDs {
		osd := c.osds[entry.ID]
		osd.out = !bool(entry.In)
		osd.down = !bool(entry.Up)
		c.osds[entry.ID] = osd
	}
	return c
}

// domainOf returns an OSD's failure domain under a rule, or "" if the rule puts no data on it. An
// OSD that is drained for removal has weight 0, but its data still needs room.
func (c Model) domainOf(id int, root, class, domain string) string {
	osd := c.osds[id]
	otherClass := class != "" && osd.node.DeviceClass != class
	drainsForRemoval := c.Held[id] != 0 && !c.Returning[id]
	holdsNothing := osd.node.CrushWeight == 0 && !drainsForRemoval

	switch {
	case !osd.isUnder(root) || otherClass || holdsNothing:
		return ""
	case domain == "osd":
		return osd.node.Name
	}
	return osd.location[domain]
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

// toMoveKiB returns how much data the other OSDs must take if an OSD leaves, in KiB.
func (c Model) toMoveKiB(id int) int64 {
	// Ceph copies data of an OSD that is down even while the OSD is in, such as to a new host. The OSD's last report still
	// includes that data, which would count twice.
	if c.osds[id].down && !c.isOut(id) && c.MissingKiB != nil {
		return min(c.usedKiB(id), *c.MissingKiB)
	}
	return c.usedKiB(id)
}

// usedKiB returns the amount of data on an OSD, in KiB.
func (c Model) usedKiB(id int) int64 {
	if usage := c.osds[id].usage; usage.KB > 0 {
		return usage.KBUsedData
	}
	if c.isOut(id) {
		return c.Held[id]
	}

	// The mgr has no statistics of an OSD that is destroyed, or has been down since the mgr started. Its share of the data
	// is like that of the other OSDs of its class.
	var used, weight float64
	for _, usage := range c.Usage.Nodes {
		if other := c.osds[usage.ID].node; usage.KB > 0 && other.DeviceClass == c.osds[id].node.DeviceClass {
			used += float64(usage.KBUsedData)
			weight += other.CrushWeight
		}
	}
	if weight == 0 {
		return 0
	}
	return int64(used / weight * c.osds[id].node.CrushWeight)
}

// sizeKiB returns the size of an OSD that takes data, in KiB, and 0 for any other.
func (c Model) sizeKiB(id int) int64 {
	osd := c.osds[id]
	switch {
	case osd.usage.KB > 0 && !osd.out:
		return osd.usage.KB
	case c.countsAsReturned(id):
		return int64(osd.node.CrushWeight * (1 << 30)) // Ceph reports no size for a missing disk. The weight is the size in TiB.
	}
	return 0
}

// drainLimit returns the usage, 0 to 1, past which the operator fills no OSD: the nearfull ratio, or else its default. Ceph
// itself goes on to the backfillfull ratio, which leaves clients little room before all their writes stop.
func (c Model) drainLimit() float64 { return min(cmp.Or(c.Map.NearfullRatio, 0.85), c.backfillLimit()) }

// backfillLimit returns the usage, 0 to 1, at which an OSD takes no more data from others. The numbers are Ceph's defaults.
func (c Model) backfillLimit() float64 {
	return min(cmp.Or(c.Map.BackfillfullRatio, 0.9), cmp.Or(c.Map.FullRatio, 0.95))
}

// spread is a number of copies that a pool keeps in different failure domains under one bucket.
type spread struct {
	name, root, class, domain string
	copies                    int
	// movable means that a later step of the rule places the copies that this one cannot, as in a hybrid pool.
	movable bool
}

// spreads returns a spread for each take step of a pool's rule. In stretch mode, it adds one within each zone.
func (c Model) spreads(pool cephosd.Pool) []spread {
	i := slices.IndexFunc(c.Rules, func(r crush.Rule) bool { return r.ID == pool.CrushRule })
	if i < 0 {
		return nil
	}

	var all []spread
	unplaced := pool.Size
	for _, step := range takesOf(c.Rules[i]) {
		if len(step.chooses) == 0 || unplaced <= 0 {
			continue
		}

		perDomain := 1
		for _, inner := range step.chooses[1:] {
			perDomain *= max(inner.Num, 1)
		}
		outer := step.chooses[0]
		domains := outer.Num
		if domains <= 0 {
			domains += pool.Size // CRUSH counts back from the pool's size
		}
		domainsNeeded := (unplaced + perDomain - 1) / perDomain // rounded up
		domains = min(domains, domainsNeeded)
		unplaced -= domains * perDomain

		if outer.Num == 0 { // this step places all the copies that the earlier ones could not
			for i := range all {
				all[i].movable = true
			}
		}

		all = append(all, spread{name: pool.Name, root: step.root, class: step.class, domain: outer.Type, copies: domains})
		if c.Map.StretchMode.Enabled && len(step.chooses) == 2 {
			for _, zone := range c.dataZones(outer.Type) {
				all = append(all, spread{name: pool.Name + " in " + zone, root: zone, class: step.class, domain: step.chooses[1].Type, copies: step.chooses[1].Num})
			}
		}
	}
	return all
}

// take is a take step of a CRUSH rule with the choose steps that follow it.
type take struct {
	root, class string
	chooses     []crush.Step
}

func takesOf(rule crush.Rule) []take {
	var takes []take
	for _, step := range rule.Steps {
		if step.Op == "take" {
			root, class, _ := strings.Cut(step.ItemName, "~")
			takes = append(takes, take{root: root, class: class})
		} else if strings.HasPrefix(step.Op, "choose") && len(takes) > 0 {
			last := &takes[len(takes)-1]
			last.chooses = append(last.chooses, step)
		}
	}
	return takes
}

// dataZones returns the two zones with the most OSDs. Any other zone is left out, so that its OSDs can be removed.
func (c Model) dataZones(bucketType string) []string {
	osds := map[string]float64{}
	for _, zone := range c.Tree.Buckets(bucketType) {
		osds[zone]++
	}
	zones := largestFirst(osds)
	return zones[:min(len(zones), 2)]
}

func largestFirst(sizes map[string]float64) []string {
	return slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
}

// usageWithout estimates the usage, 0 to 1 or more, of the fullest failure domain that takes data from the OSDs that leave.
// It is 0 if no leaving OSD has a failure domain. With 0 copies, it returns the average usage of all domains.
func (c Model) usageWithout(leaves func(id int) bool, copies int, domainOf func(id int) string) float64 {
	used := map[string]float64{}
	size := map[string]float64{}
	var allUsed, allSize float64
	losing := map[string]bool{}
	for _, osd := range c.Usage.Nodes {
		domain := domainOf(osd.ID)
		switch {
		case domain == "":
			continue
		case leaves(osd.ID):
			losing[domain] = true
			used[domain] += float64(c.toMoveKiB(osd.ID))
			allUsed += float64(c.toMoveKiB(osd.ID))
		case c.sizeKiB(osd.ID) > 0:
			used[domain] += float64(osd.KBUsed)
			size[domain] += float64(c.sizeKiB(osd.ID))
			allUsed += float64(osd.KBUsed)
			allSize += float64(c.sizeKiB(osd.ID))
		}
	}

	switch {
	case allSize == 0 || len(losing) == 0:
		return 0
	case copies == 0 || len(size) < copies:
		return allUsed / allSize
	case len(used) == copies: // each domain has a full copy, so no data moves between them
		fullest := 0.0
		for domain := range losing {
			fullest = max(fullest, used[domain]/size[domain])
		}
		return fullest
	}

	// The data is divided by size, although CRUSH divides it by weight. An OSD that is drained for removal has weight 0, but
	// counts here until it is among those that leave. During a drain, Overfilled checks where CRUSH really puts the data.
	shares := sharesOfData(size, copies)

	// The smallest domain is among the fullest, because a domain that is limited to one copy is less full than the others.
	domains := largestFirst(size)
	smallest := domains[len(domains)-1]
	return allUsed * shares[smallest] / size[smallest]
}

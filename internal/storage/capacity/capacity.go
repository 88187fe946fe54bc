// Package capacity estimates where data goes when OSDs leave, and whether it fits. OSD replacement asks it whether
// a drain can finish, the osd controller whether a moved disk may join its new host, and the plugin whether pools could
// recover from losing a failure domain. It does no I/O.
//
// A "copy" is a replica or an erasure-coded chunk, and a "domain" is a CRUSH failure domain. The estimates do not run
// CRUSH. They reduce each pool's rule to spreads (see that type), and divide the data among the domains by weight or size.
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
	// Held is the data that each draining OSD held before it was marked out, in KiB, by ID. It has to be saved, because
	// `osd df` reports 0 once an OSD is out.
	Held map[int]int64
	// Returning are OSDs that are out for replacement and will take data again.
	Returning map[int]bool
	// MissingKiB is the size of one copy of all PGs that lack a copy, or nil if it is not known. See CopyKiB.
	MissingKiB *int64
	// eventual is set by Eventual. It makes the Returning OSDs count as in.
	eventual bool
	// osds indexes Map, Tree and Usage by ID. The exported methods set it.
	osds map[int]indexedOSD
}

// indexedOSD joins what Map, Tree and Usage say about one OSD.
type indexedOSD struct {
	// node and usage are zero if Ceph does not list the OSD there.
	node  cephosd.Node
	usage cephosd.NodeUsage
	// location holds the names of the OSD's CRUSH buckets, by type.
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

// domainOf returns the name of an OSD's bucket of type domainType, or "" if a rule with this root and device class puts no
// data on the OSD.
func (c Model) domainOf(id int, root, class, domainType string) string {
	osd := c.osds[id]
	otherClass := class != "" && osd.node.DeviceClass != class

	// An OSD with weight 0 holds no data, unless it is being drained for removal: its data then still needs room elsewhere.
	drainsForRemoval := c.Held[id] != 0 && !c.Returning[id]
	holdsNothing := osd.node.CrushWeight == 0 && !drainsForRemoval

	switch {
	case !osd.isUnder(root) || otherClass || holdsNothing:
		return ""
	case domainType == "osd":
		return osd.node.Name
	}
	return osd.location[domainType]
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
	// Ceph may restore the copies of an OSD that is down even while the OSD is in, for example on a new host. The OSD's last
	// report still includes that data, which would count twice. So only as much has to move as the PGs still lack.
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

	// The mgr has no statistics of an OSD that is destroyed, or has been down since the mgr started. The estimate assumes
	// that it holds as much data per CRUSH weight as the other OSDs of its device class.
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

// drainLimit returns the usage, 0 to 1, beyond which the operator lets no drain fill an OSD. That is the nearfull ratio,
// which defaults to 0.85. Ceph itself would go on to the backfillfull ratio, which leaves clients little room before all
// their writes stop.
func (c Model) drainLimit() float64 { return min(cmp.Or(c.Map.NearfullRatio, 0.85), c.backfillLimit()) }

// backfillLimit returns the usage, 0 to 1, at which an OSD takes no more data from others. The numbers are Ceph's defaults.
func (c Model) backfillLimit() float64 {
	return min(cmp.Or(c.Map.BackfillfullRatio, 0.9), cmp.Or(c.Map.FullRatio, 0.95))
}

// spread is one requirement of a pool's CRUSH rule, such as "3 copies on different hosts, on the SSDs under the root default".
type spread struct {
	// name is the pool's name for messages. In stretch mode it may include a zone.
	name string
	// root is a CRUSH bucket, and class a device class or "" for all. Together they select the OSDs.
	root, class string
	// domain is the CRUSH type of the failure domains, such as "host".
	domain string
	// copies is the number of different domains that the spread needs.
	copies int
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

		// The first choose step selects the failure domains. Any further steps select several OSDs within each domain.
		perDomain := 1
		for _, inner := range step.chooses[1:] {
			perDomain *= max(inner.Num, 1)
		}
		outer := step.chooses[0]
		domainsNeeded := (unplaced + perDomain - 1) / perDomain // rounded up
		domains := min(countOf(outer, pool.Size), domainsNeeded)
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

// countOf returns how many buckets a choose step selects for a pool of the given size.
func countOf(step crush.Step, size int) int {
	if step.Num <= 0 {
		return size + step.Num // to CRUSH, 0 means the pool's size, and -n means n fewer
	}
	return step.Num
}

// take is a take step of a CRUSH rule with the choose steps that follow it.
type take struct {
	root, class string
	chooses     []crush.Step
}

// takesOf splits a rule at its take steps. A take step names its OSDs as "root" or "root~class".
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

// largestFirst returns the keys of sizes by descending size, and then by name.
func largestFirst(sizes map[string]float64) []string {
	return slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) })
}

// usageWithout estimates the usage, 0 to 1 or more, of the fullest failure domain that takes data from the leaving OSDs.
// domainOf returns "" for an OSD that does not count. The result is 0 if no leaving OSD counts. If copies is 0, the result
// is the average usage of all domains.
func (c Model) usageWithout(leaves func(id int) bool, copies int, domainOf func(id int) string) float64 {
	// By domain, used is the data including that of the leaving OSDs, and size is the capacity without them.
	used := map[string]float64{}
	size := map[string]float64{}
	var allUsed, allSize float64
	losesOSD := map[string]bool{}
	for _, osd := range c.Usage.Nodes {
		domain := domainOf(osd.ID)
		switch {
		case domain == "":
			continue
		case leaves(osd.ID):
			losesOSD[domain] = true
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
	case allSize == 0 || len(losesOSD) == 0: // no OSD is left to take data, or none leaves
		return 0
	case copies == 0 || len(size) < copies: // with too few domains left, there is no placement to estimate
		return allUsed / allSize
	case len(used) == copies: // each domain has a full copy, so no data moves between them
		fullest := 0.0
		for domain := range losesOSD {
			fullest = max(fullest, used[domain]/size[domain])
		}
		return fullest
	}

	// There are more domains than copies, so the data spreads over all that remain.
	//
	// The data is divided by size, although CRUSH divides it by weight. An OSD that is drained for removal has weight 0, but
	// counts here until it is among those that leave. During a drain, Overfilled checks where CRUSH really puts the data.
	shares := sharesOfData(size, copies)

	// The smallest domain is among the fullest, because a domain that is limited to one copy is less full than the others.
	domains := largestFirst(size)
	smallest := domains[len(domains)-1]
	return allUsed * shares[smallest] / size[smallest]
}

package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Layout says where CRUSH may put the copies of some pools, and how many of them the pools need.
type Layout struct {
	// Pools names the pools that have this layout, in the order of the OSD map.
	Pools []string
	// Size is the number of copies, and MinSize the number that I/O needs.
	Size, MinSize int
	// Readable is the number of copies from which the data can be read, or 0 if the erasure code profile does not say.
	Readable int
	// Choices has an entry for each take step of the rule. It is empty if the rule is not known.
	Choices []Choice
}

// Choice is the part of a CRUSH rule that places copies below one root.
type Choice struct {
	// Domain is the CRUSH type of the failure domains. The rule chooses up to Domains of them, and puts up to PerDomain copies in each.
	Domain             string
	Domains, PerDomain int
	// Slots has the OSDs that the rule can choose, by ID, including those that are down or out.
	Slots map[int]Slot
}

// Slot is the position of an OSD in a Choice. The OSDs with the same Slot hold at most one copy of a PG between them.
type Slot struct {
	// Domain is the failure domain, and Leaf the bucket or OSD of the rule's last step. With one step, they are the same.
	Domain, Leaf string
}

// Layouts returns the distinct layouts of the pools. It needs only the model's Map, Tree and Rules.
func (c Model) Layouts() (layouts []Layout) {
	c = c.indexed()
	takesByRule := map[int][]take{}
	for _, rule := range c.Rules {
		takesByRule[rule.ID] = takesOf(rule)
	}

	// Each pool usually has a rule of its own, so the rules are compared by their steps.
	indexByKey := map[string]int{}
	for _, pool := range c.Map.Pools {
		takes := takesByRule[pool.CrushRule]
		readable := c.readableCopies(pool)
		key := fmt.Sprint(takes, pool.Size, pool.MinSize, readable)
		if _, exists := indexByKey[key]; !exists {
			indexByKey[key] = len(layouts)
			layouts = append(layouts, Layout{Size: pool.Size, MinSize: pool.MinSize, Readable: readable, Choices: c.choices(takes, pool.Size)})
		}

		layout := &layouts[indexByKey[key]]
		layout.Pools = append(layout.Pools, pool.Name)
	}
	return layouts
}

// readableCopies returns 1 for a replicated pool, and the number of data chunks for an erasure-coded pool, or 0 if that is not known.
func (c Model) readableCopies(pool cephosd.Pool) int {
	if pool.Type != crush.TypeErasure {
		return 1
	}
	chunks, _ := strconv.Atoi(c.Map.ErasureCodeProfiles[pool.ErasureCodeProfile]["k"])
	return chunks
}

func (c Model) choices(takes []take, size int) (choices []Choice) {
	for _, step := range slices.DeleteFunc(slices.Clone(takes), func(t take) bool { return len(t.chooses) == 0 }) {
		first := step.chooses[0]
		last := step.chooses[len(step.chooses)-1]
		choice := Choice{Domain: first.Type, Domains: countOf(first, size), PerDomain: 1, Slots: map[int]Slot{}}
		for _, inner := range step.chooses[1:] {
			choice.PerDomain *= countOf(inner, size)
		}

		for _, osd := range c.Map.OSDs {
			if domain := c.domainOf(osd.ID, step.root, step.class, first.Type); domain != "" {
				choice.Slots[osd.ID] = Slot{Domain: domain, Leaf: cmp.Or(c.osds[osd.ID].location[last.Type], c.osds[osd.ID].node.Name)}
			}
		}
		choices = append(choices, choice)
	}
	return choices
}

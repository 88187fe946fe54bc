package check

import (
	"fmt"
	"slices"
	"strings"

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
// found. OSDs that are out offer no capacity. Only rules of the form "take, choose or chooseleaf
// one type, emit" are evaluated; with other rules an impossible drain stalls and the OSD keeps its
// data.
func (c Capacity) Fits(set []int) (why, hint string) {
	for _, p := range c.Map.Pools {
		root, class, domain, ok := c.rule(p.CrushRule)
		if !ok {
			continue
		}
		if why, hint := c.pool(p, root, class, domain, set); why != "" {
			return why, hint
		}
	}
	return c.space(set)
}

// pool checks that a pool has as many failure domains as copies without the set.
func (c Capacity) pool(p cephosd.Pool, root, class, domain string, set []int) (why, hint string) {
	left, touched := map[string]int64{}, false
	need := map[string]int64{}
	for _, o := range c.Map.OSDs {
		node, ok := c.Tree.OSD(o.ID)
		loc := c.Tree.Location(o.ID)
		if !ok || loc["root"] != root && !under(c.Tree, o.ID, root) || class != "" && node.DeviceClass != class || node.CrushWeight == 0 {
			continue
		}
		where := loc[domain]
		if domain == "osd" {
			where = node.Name
		}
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
	if len(left) < p.Size {
		return fmt.Sprintf("pool %s keeps %d copies in different failure domains of type %s, and without it only %d are left", p.Name, p.Size, domain, len(left)),
			fmt.Sprintf("add a %s with OSDs, or another OSD to the same %s", domain, domain)
	}
	if len(left) > p.Size || domain == "osd" {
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

// under reports whether an OSD is below a bucket of any type.
func under(t cephosd.Tree, id int, bucket string) bool {
	for _, name := range t.Location(id) {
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
	for _, n := range c.Usage.Nodes {
		if n.ID == id && n.KB > 0 {
			return n.KBUsedData
		}
	}
	return c.Held[id]
}

// free returns an OSD's free space below the backfillfull ratio, in KiB.
func (c Capacity) free(id int) int64 {
	ratio := c.Map.BackfillfullRatio
	if ratio <= 0 {
		ratio = 0.9 // Ceph's default of mon_osd_backfillfull_ratio
	}
	for _, n := range c.Usage.Nodes {
		if n.ID == id && n.KB > 0 {
			return max(int64(float64(n.KB)*ratio)-n.KBUsed, 0)
		}
	}
	// Ceph reports no size for a missing disk. Use the weight, which is the size in TiB.
	if node, ok := c.Tree.OSD(id); ok && c.eventual && c.Returning[id] {
		return int64(node.CrushWeight * (1 << 30) * ratio)
	}
	return 0
}

// rule reads a simple rule.
func (c Capacity) rule(id int) (root, class, domain string, ok bool) {
	for _, r := range c.Rules {
		if r.ID != id {
			continue
		}
		takes := 0
		for _, s := range r.Steps {
			switch {
			case s.Op == "take":
				takes++
				root, class, _ = strings.Cut(s.ItemName, "~")
			case strings.HasPrefix(s.Op, "choose"):
				if domain != "" {
					return "", "", "", false
				}
				domain = s.Type
			}
		}
		return root, class, domain, takes == 1 && domain != ""
	}
	return "", "", "", false
}

// Turn returns why the OSDs in mine must wait for capacity before they are marked out, or "".
// ahead lists the unfinished replacements that precede them, in request order.
func (c Capacity) Turn(mine, ahead []int) string {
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
	return fmt.Sprintf("it waits for %s: together, %s", names(set), why)
}

func (c Capacity) out(id int) bool {
	o, ok := c.Map.Find(id)
	return ok && !bool(o.In)
}

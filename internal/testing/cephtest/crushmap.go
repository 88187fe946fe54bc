package cephtest

import (
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// takeable lists the buckets and their shadow buckets. Their IDs in the binary map are -1, -2, ...
func (c *Cluster) takeable() []string {
	names := map[string]bool{}
	for name := range c.crush.buckets {
		names[name] = true
		for _, it := range c.crush.items {
			names[name+"~"+it.class] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// getCrushMap encodes the names of the map in Ceph's format. Buckets and steps are left out.
func (c *Cluster) getCrushMap(args) reply {
	var out []byte
	put := func(values ...int) {
		for _, v := range values {
			out = binary.LittleEndian.AppendUint32(out, uint32(v))
		}
	}
	put(0x10000, 0, len(c.crush.rules), 0)
	for range c.crush.rules {
		put(1, 0, 0)
	}
	for table, names := range [][]string{crushTypes, c.takeable(), c.ruleNames()} {
		put(len(names))
		for id, name := range names {
			if table == 1 {
				id = -1 - id
			}
			put(id)
			out = append(out, rbdString(name)...)
		}
	}
	return reply{out: out, status: strconv.Itoa(c.crush.version)}
}

// setCrushMap accepts the output of getCrushMap with one rule appended.
func (c *Cluster) setCrushMap(a args) reply {
	if a.num("prior_version") != c.crush.version {
		return fail(syscall.EPERM, "prior_version %d != crush version %d", a.num("prior_version"), c.crush.version)
	}
	in := a.in[16+12*len(c.crush.rules)+4:]
	word := func() int {
		v := int32(binary.LittleEndian.Uint32(in))
		in = in[4:]
		return int(v)
	}
	steps := word()
	r := &rule{kind: word() >> 8 & 0xff}
	for range steps {
		op := map[int]string{1: "take", 2: "choose_firstn", 3: "choose_indep", 4: "emit", 6: "chooseleaf_firstn",
			7: "chooseleaf_indep", 8: "set_choose_tries", 9: "set_chooseleaf_tries", 16: "choosemsr"}[word()]
		first, second := word(), word()
		step := obj{"op": op, "num": first}
		if op == "take" {
			name := c.takeable()[-1-first]
			step = obj{"op": op, "item": first, "item_name": name}
			r.root, r.class, _ = strings.Cut(name, "~")
		} else if strings.HasPrefix(op, "choose") {
			step["type"], r.domain = crushTypes[second], crushTypes[second]
		}
		r.steps = append(r.steps, step)
	}
	for range 3 {
		for range word() {
			word()
			n := word()
			r.name, in = string(in[:n]), in[n:]
		}
	}
	c.addRule(r)
	c.bumpOSD()
	return done("%d", c.crush.version)
}

func (c *Cluster) ruleRename(a args) reply {
	from, to := c.findRule(a.str("srcname")), c.findRule(a.str("dstname"))
	switch {
	case from == nil && to != nil:
		return done("already renamed to '%s'", to.name)
	case from == nil:
		return fail(syscall.ENOENT, "source rule name '%s' does not exist", a.str("srcname"))
	case to != nil:
		return fail(syscall.EEXIST, "destination rule name '%s' already exists", to.name)
	}
	for _, p := range c.pools {
		if p.rule == from.name {
			p.rule = a.str("dstname")
		}
	}
	from.name = a.str("dstname")
	c.crush.version++
	return reply{}
}

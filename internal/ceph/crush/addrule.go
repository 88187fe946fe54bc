package crush

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Rule types, from Ceph's src/crush/crush.h.
const (
	TypeReplicated = 1
	TypeErasure    = 3
	TypeErasureMSR = 5
)

// MaxRules is the number of rules that a map can hold (CRUSH_MAX_RULES).
const MaxRules = 256

// AddRule adds a rule for which Ceph has no command. The rule's ID and the Item of its steps are
// ignored. It succeeds if the name exists. EPERM: the map changed meanwhile; EINVAL: the mons
// reject the rule.
//
// The rule is inserted into the binary map and all other bytes are kept. A round trip through
// crushtool's text format would round the weights, which can move data in every pool.
func (c Client) AddRule(ctx context.Context, rule Rule) error {
	reply, err := c.c.Mon(ctx, ceph.Query("osd getcrushmap"))
	if err != nil {
		return err
	}
	version, err := strconv.Atoi(strings.TrimSpace(reply.Status))
	if err != nil {
		return fmt.Errorf("reading the version of the CRUSH map: %w", err)
	}
	edited, err := insertRule(reply.Out, rule)
	if err != nil || edited == nil {
		return err
	}
	return ceph.Discard(c.c.Mon(ctx, ceph.Cmd("osd setcrushmap", "prior_version", version).WithIn(edited)))
}

// insertRule returns the map with the rule added, or nil if it has a rule of that name. The format
// is that of CrushWrapper::encode, which kernel clients also decode: a header, buckets, rules, and
// the names of types, items and rules, followed by sections that do not refer to rules.
func insertRule(raw []byte, rule Rule) ([]byte, error) {
	const magic, maxRulesOffset = 0x10000, 8
	d := &decoder{raw: raw}
	if d.word() != magic {
		d.invalid = true
	}
	buckets := d.word()
	rules := d.word()
	d.word() // max_devices
	for i := 0; i < buckets && !d.invalid; i++ {
		d.skipBucket()
	}
	id := rules
	start := 0
	end := 0 // the first free slot
	for i := 0; i < rules && !d.invalid; i++ {
		if d.word() != 0 {
			d.bytes(4 + 12*d.word())
		} else if id == rules {
			id = i
			start = d.at - 4
			end = d.at
		}
	}
	if id == rules {
		start = d.at
		end = d.at
	}
	types := d.names()
	items := d.names()
	namesAt := d.at
	names := d.names()
	switch _, exists := names[rule.Name]; {
	case d.invalid:
		return nil, errors.New("the CRUSH map has an unknown format")
	case exists:
		return nil, nil
	case id >= MaxRules:
		return nil, fmt.Errorf("the CRUSH map already has %d rules", MaxRules)
	}
	// The last two bytes are the obsolete min_size and max_size.
	encoded := append(words(1, len(rule.Steps)), byte(id), byte(rule.Type), 1, 100)
	for _, s := range rule.Steps {
		op := map[string]int{"take": 1, "choose_firstn": 2, "choose_indep": 3, "emit": 4, "chooseleaf_firstn": 6,
			"chooseleaf_indep": 7, "set_choose_tries": 8, "set_chooseleaf_tries": 9, "choosemsr": 16}[s.Op]
		first := s.Num
		second := 0
		known := true
		if s.Op == "take" {
			first, known = items[s.ItemName]
		} else if s.Type != "" {
			second, known = types[s.Type]
		}
		if op == 0 || !known {
			return nil, fmt.Errorf("step %s %s%s does not fit the CRUSH map", s.Op, s.ItemName, s.Type)
		}
		encoded = append(encoded, words(op, first, second)...)
	}
	out := slices.Concat(raw[:start], encoded, raw[end:namesAt], words(len(names)+1), raw[namesAt+4:d.at],
		words(id, len(rule.Name)), []byte(rule.Name), raw[d.at:])
	copy(out[maxRulesOffset:], words(max(rules, id+1)))
	return out, nil
}

func words(values ...int) (out []byte) {
	for _, v := range values {
		out = binary.LittleEndian.AppendUint32(out, uint32(v))
	}
	return out
}

// decoder reads a binary CRUSH map. Once invalid is set, reads return zeros.
type decoder struct {
	raw     []byte
	at      int
	invalid bool
}

func (d *decoder) bytes(n int) []byte {
	if d.invalid || n < 0 || n > len(d.raw)-d.at {
		d.invalid = true
		return make([]byte, 4)
	}
	d.at += n
	return d.raw[d.at-n : d.at]
}

func (d *decoder) word() int { return int(int32(binary.LittleEndian.Uint32(d.bytes(4)))) }

func (d *decoder) skipBucket() {
	const none, uniform, list, tree, straw, straw2 = 0, 1, 2, 3, 4, 5
	algorithm := d.word()
	if algorithm == none {
		return
	}
	d.bytes(12) // id, type, algorithm, hash, weight
	size := d.word()
	d.bytes(4 * size)
	switch algorithm {
	case uniform:
		d.bytes(4)
	case list, straw:
		d.bytes(8 * size)
	case tree:
		d.bytes(4 * int(d.bytes(1)[0]))
	case straw2:
		d.bytes(4 * size)
	default:
		d.invalid = true
	}
}

// names reads a table of names and returns the IDs by name.
func (d *decoder) names() map[string]int {
	ids := map[string]int{}
	n := d.word()
	for i := 0; i < n && !d.invalid; i++ {
		id := d.word()
		ids[string(d.bytes(d.word()))] = id
	}
	d.invalid = d.invalid || len(ids) != n
	return ids
}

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

	current, err := parseBinaryMap(reply.Out)
	if err != nil {
		return err
	}
	if _, exists := current.ruleIDs[rule.Name]; exists {
		return nil
	}

	edited, err := current.withRule(rule)
	if err != nil {
		return err
	}
	return ceph.Discard(c.c.Mon(ctx, ceph.Cmd("osd setcrushmap", "prior_version", version).WithIn(edited)))
}

// The layout of a binary map, from CrushWrapper::encode. Offsets and sizes are in bytes.
const (
	mapMagic       = 0x10000
	wordSize       = 4
	maxRulesOffset = 2 * wordSize // after the magic and max_buckets
	ruleMaskSize   = 4            // ID, type, min_size and max_size
	stepSize       = 3 * wordSize // the opcode and two arguments

	// The first word of a rule's slot. A free slot has no other.
	slotFree = 0
	slotUsed = 1
)

// opcodes maps the names of steps to enum crush_opcodes of Ceph's src/crush/crush.h.
var opcodes = map[string]int{
	"take":                 1,
	"choose_firstn":        2,
	"choose_indep":         3,
	"emit":                 4,
	"chooseleaf_firstn":    6,
	"chooseleaf_indep":     7,
	"set_choose_tries":     8,
	"set_chooseleaf_tries": 9,
	"choosemsr":            16,
}

// span is the range [start, end) of a map's bytes.
type span struct{ start, end int }

// binaryMap is an encoded CRUSH map, with the places that a new rule changes.
type binaryMap struct {
	raw []byte
	// maxRules is the number of rule slots, used or free. A rule's ID is the index of its slot.
	maxRules int
	// freeID and freeSlot are the first free slot. If all are used, they are an empty span after the last one.
	freeID   int
	freeSlot span
	// ruleNames is the table of rule names, which begins with its number of entries.
	ruleNames span
	// The IDs of bucket types, of buckets and devices, and of rules, by name.
	typeIDs, itemIDs, ruleIDs map[string]int
}

// parseBinaryMap reads the format of CrushWrapper::encode, which kernel clients also decode: a header, buckets,
// rules, and the names of types, items and rules, followed by sections that do not refer to rules.
func parseBinaryMap(raw []byte) (binaryMap, error) {
	parsed := binaryMap{raw: raw}
	dec := &decoder{raw: raw}

	if dec.word() != mapMagic {
		dec.invalid = true
	}
	maxBuckets := dec.word()
	parsed.maxRules = dec.word()
	dec.word() // max_devices

	for i := 0; i < maxBuckets && !dec.invalid; i++ {
		dec.skipBucket()
	}

	parsed.freeID, parsed.freeSlot = dec.findFreeSlot(parsed.maxRules)

	parsed.typeIDs = dec.names()
	parsed.itemIDs = dec.names()
	parsed.ruleNames.start = dec.at
	parsed.ruleIDs = dec.names()
	parsed.ruleNames.end = dec.at

	if dec.invalid {
		return binaryMap{}, errors.New("the CRUSH map has an unknown format")
	}
	return parsed, nil
}

// withRule returns a copy of the encoded map with the rule in the free slot.
func (m binaryMap) withRule(rule Rule) ([]byte, error) {
	if m.freeID >= MaxRules {
		return nil, fmt.Errorf("the CRUSH map already has %d rules", MaxRules)
	}
	newSlot, err := m.encodeRule(rule, m.freeID)
	if err != nil {
		return nil, err
	}

	beforeSlot := m.raw[:m.freeSlot.start]
	betweenSlotAndNames := m.raw[m.freeSlot.end:m.ruleNames.start]
	nameCount := words(len(m.ruleIDs) + 1)
	oldNames := m.raw[m.ruleNames.start+wordSize : m.ruleNames.end]
	newName := append(words(m.freeID, len(rule.Name)), rule.Name...)
	afterNames := m.raw[m.ruleNames.end:]

	out := slices.Concat(beforeSlot, newSlot, betweenSlotAndNames, nameCount, oldNames, newName, afterNames)
	copy(out[maxRulesOffset:], words(max(m.maxRules, m.freeID+1)))
	return out, nil
}

// encodeRule returns the contents of the rule's slot.
func (m binaryMap) encodeRule(rule Rule, id int) ([]byte, error) {
	const minSize, maxSize = 1, 100 // obsolete, but still encoded
	encoded := append(words(slotUsed, len(rule.Steps)), byte(id), byte(rule.Type), minSize, maxSize)

	for _, step := range rule.Steps {
		opcode, knownOp := opcodes[step.Op]
		arg1 := step.Num
		arg2 := 0
		knownName := true
		if step.Op == "take" {
			arg1, knownName = m.itemIDs[step.ItemName]
		} else if step.Type != "" {
			arg2, knownName = m.typeIDs[step.Type]
		}
		if !knownOp || !knownName {
			return nil, fmt.Errorf("step %s %s%s does not fit the CRUSH map", step.Op, step.ItemName, step.Type)
		}
		encoded = append(encoded, words(opcode, arg1, arg2)...)
	}
	return encoded, nil
}

// words encodes each value in 32 bits, little endian.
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

// skipBucket reads past one bucket: a common part, and then weights whose size depends on the bucket's algorithm.
func (d *decoder) skipBucket() {
	const none, uniform, list, tree, straw, straw2 = 0, 1, 2, 3, 4, 5
	algorithm := d.word()
	if algorithm == none {
		return
	}

	d.bytes(12) // id, type, algorithm, hash, weight
	size := d.word()
	d.bytes(4 * size) // the IDs of its items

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

// findFreeSlot reads all rule slots and returns the first free one, or else the place for one more.
func (d *decoder) findFreeSlot(maxRules int) (id int, slot span) {
	found := false
	for i := 0; i < maxRules && !d.invalid; i++ {
		if d.word() != slotFree {
			steps := d.word()
			d.bytes(ruleMaskSize + steps*stepSize)
		} else if !found {
			found = true
			id = i
			slot = span{d.at - wordSize, d.at}
		}
	}
	if !found {
		return maxRules, span{d.at, d.at}
	}
	return id, slot
}

// names reads a table of names and returns the IDs by name.
func (d *decoder) names() map[string]int {
	ids := map[string]int{}
	n := d.word()
	for i := 0; i < n && !d.invalid; i++ {
		id := d.word()
		name := d.bytes(d.word())
		ids[string(name)] = id
	}
	d.invalid = d.invalid || len(ids) != n
	return ids
}

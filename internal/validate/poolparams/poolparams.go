// Package poolparams validates PoolSpec.Parameters, which are applied with `osd pool set <pool>
// <key> <value>`. It reports a readable error up front where Ceph would return an errno.
//
// The package is pure. Unrecognized keys are flagged as Unknown rather than rejected, because a
// newer Ceph may support them.
package poolparams

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/castellan-storage/castellan/internal/validate"
)

// kind is the type of a parameter value.
type kind int

const (
	integer  kind = iota // whole number between lo and hi
	float                // number between lo and hi
	flag                 // true, false, 1, 0, yes, no, on, off
	word                 // one of words
	name                 // name of a CRUSH rule or another pool
	bytes                // bytes, with or without a unit
	interval             // seconds
	pgBound              // 0, or a power of two up to maxPGs
)

// parameter describes the values that Ceph accepts for a key.
type parameter struct {
	kind   kind
	lo, hi float64
	words  []string
}

// maxPGs is the maximum number of placement groups that mons accept for a pool by default
// (mon_max_pool_pg_num).
const maxPGs = 65536

// common and rare hold what Ceph 19 and 20 accept for each key of `osd pool set` (Ceph's documentation, "Pools", "Setting
// Pool Values"). Hints suggest only the common keys.
var (
	common = map[string]parameter{
		"allow_ec_optimizations":     {kind: flag},
		"allow_ec_overwrites":        {kind: flag},
		"bulk":                       {kind: flag},
		"compression_algorithm":      {kind: word, words: []string{"none", "snappy", "zlib", "zstd", "lz4"}},
		"compression_max_blob_size":  {kind: bytes},
		"compression_min_blob_size":  {kind: bytes},
		"compression_mode":           {kind: word, words: []string{"none", "passive", "aggressive", "force"}},
		"compression_required_ratio": {kind: float, lo: 0, hi: 1},
		"crush_rule":                 {kind: name},
		"csum_max_block":             {kind: bytes},
		"csum_min_block":             {kind: bytes},
		"csum_type":                  {kind: word, words: []string{"none", "crc32c", "crc32c_16", "crc32c_8", "xxhash32", "xxhash64"}},
		"deep_scrub_interval":        {kind: interval},
		"eio":                        {kind: flag},
		"fast_read":                  {kind: flag},
		"hashpspool":                 {kind: flag},
		"min_size":                   {kind: integer, lo: 1, hi: 255},
		"nodeep-scrub":               {kind: flag},
		"nodelete":                   {kind: flag},
		"nopgchange":                 {kind: flag},
		"noscrub":                    {kind: flag},
		"nosizechange":               {kind: flag},
		"pg_autoscale_bias":          {kind: float, lo: 0, hi: 1000},
		"pg_autoscale_mode":          {kind: word, words: []string{"on", "off", "warn"}},
		"pg_num":                     {kind: integer, lo: 1, hi: maxPGs},
		"pg_num_max":                 {kind: pgBound},
		"pg_num_min":                 {kind: pgBound},
		"pgp_num":                    {kind: integer, lo: 1, hi: maxPGs},
		"read_ratio":                 {kind: integer, lo: 0, hi: 100},
		"recovery_op_priority":       {kind: integer, lo: 0, hi: 63},
		"recovery_priority":          {kind: integer, lo: -10, hi: 10},
		"scrub_max_interval":         {kind: interval},
		"scrub_min_interval":         {kind: interval},
		"scrub_priority":             {kind: integer, lo: 0, hi: 100},
		"size":                       {kind: integer, lo: 1, hi: 10},
		"target_size_bytes":          {kind: bytes},
		"target_size_ratio":          {kind: float, lo: 0, hi: math.MaxFloat32},
		"write_fadvise_dontneed":     {kind: flag},
	}
	rare = map[string]parameter{
		"cache_min_evict_age":           {kind: integer, lo: 0, hi: math.MaxInt32},
		"cache_min_flush_age":           {kind: integer, lo: 0, hi: math.MaxInt32},
		"cache_target_dirty_high_ratio": {kind: float, lo: 0, hi: 1},
		"cache_target_dirty_ratio":      {kind: float, lo: 0, hi: 1},
		"cache_target_full_ratio":       {kind: float, lo: 0, hi: 1},
		"dedup_cdc_chunk_size":          {kind: bytes},
		"dedup_chunk_algorithm":         {kind: word, words: []string{"none", "fastcdc", "fixed"}},
		"dedup_tier":                    {kind: name},
		"fingerprint_algorithm":         {kind: word, words: []string{"none", "sha1", "sha256", "sha512"}},
		"hit_set_count":                 {kind: integer, lo: 0, hi: math.MaxInt32},
		"hit_set_fpp":                   {kind: float, lo: 0, hi: 1},
		"hit_set_grade_decay_rate":      {kind: integer, lo: 0, hi: 100},
		"hit_set_period":                {kind: integer, lo: 0, hi: math.MaxInt32},
		"hit_set_search_last_n":         {kind: integer, lo: 0, hi: math.MaxInt32},
		"hit_set_type":                  {kind: word, words: []string{"bloom", "explicit_hash", "explicit_object", "none"}},
		"min_read_recency_for_promote":  {kind: integer, lo: 0, hi: math.MaxInt32},
		"min_write_recency_for_promote": {kind: integer, lo: 0, hi: math.MaxInt32},
		"target_max_bytes":              {kind: bytes},
		"target_max_objects":            {kind: integer, lo: 0, hi: math.MaxInt32},
		"use_gmt_hitset":                {kind: flag},
	}
)

func parameterFor(key string) (parameter, bool) {
	if param, isCommon := common[key]; isCommon {
		return param, true
	}
	param, isRare := rare[key]
	return param, isRare
}

// Known returns the commonly used parameter names, which hints suggest. Check accepts some more.
func Known() []string { return validate.Keys(common) }

// Check returns the problems of the parameters of a pool, sorted by key.
func Check(parameters map[string]string) []validate.Problem {
	var problems []validate.Problem
	for _, key := range validate.Keys(parameters) {
		param, known := parameterFor(key)
		if !known {
			// An unknown key may still be passed to Ceph, unless it is malformed or looks like an option.
			if !validKey.MatchString(key) {
				problems = append(problems, validate.Problem{Key: key, Problem: "is not a valid parameter name",
					Hint: "use a name that `ceph osd pool set` accepts, for example compression_mode"})
				continue
			}

			problems = append(problems, validate.UnknownKey(key, Known()))
			// Values of unknown keys must still be safe to use in a command.
			if validate.HasControl(parameters[key]) {
				problems = append(problems, validate.Problem{Key: key, Problem: "its value contains a control character or a line break",
					Hint: "put the value on one line"})
			}
			continue
		}

		if problem, hint := param.check(parameters[key]); problem != "" {
			problems = append(problems, validate.Problem{Key: key, Problem: problem, Hint: hint})
		}
	}

	return append(problems, checkCombinations(parameters)...)
}

// ConflictsWith returns a problem if the size parameter contradicts replicated.size, which takes
// precedence.
func ConflictsWith(parameters map[string]string, size uint) []validate.Problem {
	value, ok := parameters["size"]
	if !ok || size == 0 || value == fmt.Sprint(size) {
		return nil
	}
	return []validate.Problem{{
		Key:     "size",
		Problem: fmt.Sprintf("is %s, and replicated.size is %d", value, size),
		Hint:    "remove it: replicated.size is the number of copies",
	}}
}

// checkCombinations returns problems for values that are valid individually but conflict with each
// other.
func checkCombinations(parameters map[string]string) []validate.Problem {
	lo, loProblem := validate.Int(parameters["pg_num_min"], 0, maxPGs)
	hi, hiProblem := validate.Int(parameters["pg_num_max"], 0, maxPGs)
	// Check reports a bound that is invalid by itself. A pg_num_max of 0 means that there is no maximum.
	if loProblem != "" || hiProblem != "" || hi == 0 || lo <= hi {
		return nil
	}
	return []validate.Problem{{
		Key:     "pg_num_min",
		Problem: fmt.Sprintf("%d is above pg_num_max, %d", lo, hi),
		Hint:    "use a smaller pg_num_min or a larger pg_num_max",
	}}
}

// check returns what is wrong with a value, or "" if it is valid. hint describes a valid value, and has no meaning
// without a problem.
func (p parameter) check(value string) (problem, hint string) {
	switch p.kind {
	case integer:
		_, problem = validate.Int(value, int64(p.lo), int64(p.hi))
		return problem, fmt.Sprintf("use a whole number from %d to %d", int64(p.lo), int64(p.hi))
	case pgBound:
		// 0 resets a bound. The mons accept any number, but the autoscaler of Ceph 20.2.5 crashes unless it is a power of two.
		n, problem := validate.Int(value, 0, maxPGs)
		if bits.OnesCount64(uint64(n)) > 1 {
			problem = cmp.Or(problem, value+" is not a power of two")
		}
		return problem, "use a power of two such as 32, or 0 for no bound"
	case float:
		_, problem = validate.Float(value, p.lo, p.hi)
		return problem, "use a number, for example 0.5"
	case flag:
		switch value {
		case "true", "false", "1", "0", "yes", "no", "on", "off":
			return "", ""
		}
		return fmt.Sprintf("%q is neither true nor false", value), "use true or false"
	case word:
		if slices.Contains(p.words, value) {
			return "", ""
		}
		return fmt.Sprintf("%q is not an allowed value", value), "use one of " + strings.Join(p.words, ", ")
	case name:
		if !validate.IsCrushName(value) {
			return fmt.Sprintf("%q is not a valid name", value), "use letters, digits, '_', '.' and '-'"
		}
	case bytes:
		if q, err := parseBytes(value); err != nil || q.Sign() < 0 {
			return fmt.Sprintf("%q is not a number of bytes", value), "use a number of bytes, or a quantity such as 64Ki"
		}
	case interval:
		_, problem = validate.Float(value, 0, math.MaxInt32)
		return problem, "use a number of seconds, for example 604800"
	}
	return "", ""
}

var validKey = regexp.MustCompile(`^[\w.][\w.-]*$`)

// parseBytes reads a size as Ceph does: K, Ki, KB and KiB all mean 1024.
func parseBytes(value string) (resource.Quantity, error) {
	if validate.ExtremeQuantity(value) {
		return resource.Quantity{}, resource.ErrNumeric
	}

	value = strings.TrimSuffix(value, "B")
	if strings.TrimRight(value, "kKMGTPE") != value {
		value = strings.ToUpper(value) + "i"
	}
	return resource.ParseQuantity(value)
}

// Canonical returns a value in the form that Ceph accepts and reports: flags as true or false,
// sizes in bytes, numbers without exponent or trailing zeros. Other values are unchanged.
func Canonical(key, value string) string {
	param, known := parameterFor(key)
	if problem, _ := param.check(value); !known || problem != "" {
		return value
	}

	switch param.kind {
	case flag:
		return strconv.FormatBool(value == "true" || value == "1" || value == "yes" || value == "on")
	case bytes:
		q, _ := parseBytes(value)
		return strconv.FormatInt(q.Value(), 10)
	case integer, float, interval:
		f, _ := strconv.ParseFloat(value, 64)
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return value
}

// Package validate provides helpers for its subpackages, which validate string maps that a CRD
// schema cannot describe. They return a list of problems, each with a key and a suggested fix, for
// use in a condition.
//
// The package is pure and does not depend on any kind, cluster or clock.
package validate

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/names"

	"k8s.io/apimachinery/pkg/api/resource"
)

// Problem is a validation error for one entry of a string map.
type Problem struct {
	// Key of the entry.
	Key string
	// Problem describes the error.
	Problem string
	// Hint suggests a fix.
	Hint string
	// Unknown marks an unrecognized key. Callers may still pass such an entry through; all other
	// problems are fatal.
	Unknown bool
}

// String returns the problem as one sentence.
func (p Problem) String() string {
	return fmt.Sprintf("%s: %s; %s", p.Key, p.Problem, p.Hint)
}

// Keys returns the sorted keys of m, so that problems are reported deterministically.
func Keys[V any](m map[string]V) []string {
	return slices.Sorted(maps.Keys(m))
}

// UnknownKey returns a Problem for an unrecognized key. The hint names the closest known key, or
// lists all of them.
func UnknownKey(key string, known []string) Problem {
	p := Problem{Key: key, Problem: "is not known", Unknown: true}
	if near := names.Nearest(key, known); near != "" {
		p.Hint = fmt.Sprintf("did you mean %s?", near)
		return p
	}

	sorted := slices.Clone(known)
	slices.Sort(sorted)
	p.Hint = "known keys are " + strings.Join(sorted, ", ")
	return p
}

// Int parses an integer in [lo, hi]. problem is non-empty if value is invalid.
func Int(value string, lo, hi int64) (n int64, problem string) {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil:
		return 0, fmt.Sprintf("%q is not a whole number", value)
	case n < lo || n > hi:
		return 0, fmt.Sprintf("%d is not between %d and %d", n, lo, hi)
	}
	return n, ""
}

// maxQuantity is a generous limit for the length of a quantity.
const maxQuantity = 40

var hugeExponent = regexp.MustCompile(`[eE][+-]?\d{3}`)

// ExtremeQuantity reports whether text is too long, or has too large an exponent, to be parsed as a quantity.
// Parsing 1e-999999999 would take hours.
func ExtremeQuantity(text string) bool {
	return len(text) > maxQuantity || hugeExponent.MatchString(text)
}

// Whole returns a quantity's value if it is a whole number that fits an int64. For example, 1.5Gi is whole and 100m
// is not.
func Whole(q resource.Quantity) (n int64, ok bool) {
	if math.Abs(q.AsApproximateFloat64()) >= math.MaxInt64 { // exact arithmetic on 1e999999999 would not end
		return 0, false
	}
	n = q.Value()
	return n, q.IsZero() || q.CmpInt64(n) == 0
}

// Float parses a number in [lo, hi]. problem is non-empty if value is invalid.
func Float(value string, lo, hi float64) (f float64, problem string) {
	f, err := strconv.ParseFloat(value, 64)
	switch {
	case err != nil || math.IsNaN(f) || math.IsInf(f, 0):
		return 0, fmt.Sprintf("%q is not a number", value)
	case f < lo || f > hi:
		return 0, fmt.Sprintf("%s is not between %v and %v", value, lo, hi)
	}
	return f, ""
}

// IsCrushName reports whether Ceph accepts s as the name of a CRUSH bucket, type or device class. Such a name
// consists of letters, digits, '_', '.' and '-', and does not start with '-'. '~' is allowed too, for a shadow root
// such as default~ssd.
func IsCrushName(s string) bool { return crushName.MatchString(s) }

var crushName = regexp.MustCompile(`^[\w.~][\w.~-]*$`)

// HasControl reports whether a text has an ASCII control character, such as a line break.
func HasControl(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// Field is a key in a map of settings, together with the variable that takes its value.
type Field struct {
	key, hint string
	set       func(value string) (problem string)
}

// FieldOf returns the Field that stores the result of parse in target. hint describes a valid value.
func FieldOf[T any](key string, target *T, parse func(value string) (_ T, problem string), hint string) Field {
	return Field{key: key, hint: hint, set: func(value string) (problem string) {
		*target, problem = parse(value)
		return problem
	}}
}

// Fields are all keys of one map of settings.
type Fields []Field

// Keys returns the keys in their order.
func (all Fields) Keys() (keys []string) {
	for _, field := range all {
		keys = append(keys, field.key)
	}
	return keys
}

// Set parses a value into the variable for key. It returns one problem if the key is unknown or the value is invalid.
func (all Fields) Set(key, value string) []Problem {
	i := slices.IndexFunc(all, func(field Field) bool { return field.key == key })
	if i < 0 {
		return []Problem{UnknownKey(key, all.Keys())}
	}
	if problem := all[i].set(value); problem != "" {
		return []Problem{{Key: key, Problem: problem, Hint: all[i].hint}}
	}
	return nil
}

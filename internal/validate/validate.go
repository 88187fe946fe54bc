// Package validate provides helpers for its subpackages, which validate string maps that a CRD
// schema cannot describe. They return a list of problems, each with a key and a suggested fix, for
// use in a condition.
//
// The package is pure and does not depend on any kind, cluster or clock.
package validate

import (
	"fmt"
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
	out := make([]string, 0, len(m))
	for k := range m {
		out = append(out, k)
	}
	slices.Sort(out)
	return out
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
func IsCrushName(s string) bool {
	if s == "" || s[0] == '-' {
		return false
	}
	for _, r := range s {
		isLetter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		isDigit := r >= '0' && r <= '9'
		if !isLetter && !isDigit && !strings.ContainsRune("_.-~", r) {
			return false
		}
	}
	return true
}

package refusal

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Notification checks the filters of a CephBucketNotification.
func Notification(n *cephv1.CephBucketNotification) error {
	if n.Spec.Filter == nil {
		return nil
	}
	for i, r := range n.Spec.Filter.KeyFilters {
		if r.Name == "regex" && !safeRegex(r.Value) {
			return New("NotificationRegex", fmt.Sprintf("spec.filter.keyFilters[%d].value", i),
				"must be a regular expression without flags, lookaround, backreferences or named classes; an invalid one would crash the gateways")
		}
	}
	return nil
}

// These expressions match the regex tokens that mean the same to Go and to RGW's C++ library.
const (
	escape     = `\\[dDsSwW[:punct:]]`
	class      = `\[\^?-?(\w-\w|[^\\\[\]^-]|` + escape + `)+-?\]`
	count      = `(0|[1-9]\d{0,2})`
	quantifier = `([*+?]|\{` + count + `(,` + count + `?)?\})\??`
)

const (
	// maxProgram limits the instructions of a compiled pattern, far below the C++ library's limit of 100,000 states.
	maxProgram = 2000
	// maxPattern limits the length of a pattern, in bytes.
	maxPattern = 256
)

// portable matches the patterns that consist only of the tokens above, groups, alternatives and anchors.
var portable = regexp.MustCompile(`^(([^\\\[\]{}(*+?|^$]|` + escape + `|` + class + `)(` + quantifier + `)?|[(|^$]|\(\?:|\\[bB])*$`)

// safeRegex reports whether RGW is sure to compile a pattern. Ceph 20.2.4 stores any pattern without checking it,
// and with an invalid one the gateway aborts at each upload to the bucket.
func safeRegex(pattern string) bool {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || len(pattern) > maxPattern || !portable.MatchString(pattern) || strings.ContainsRune(pattern, 0) {
		return false
	}

	program, err := syntax.Compile(parsed.Simplify())
	return err == nil && len(program.Inst) <= maxProgram
}

package refusal

import "testing"

func TestSafeRegex(t *testing.T) {
	for _, pattern := range []string{`[a-z]*\.*`, `^(?:in|out)/[\w-]{1,20}?\.(jpe?g|png)$`, `[^/]+/\d{4}-.*`, `([0-9a-zA-Z\._-]+)`} {
		if !safeRegex(pattern) {
			t.Errorf("safeRegex(%q) = false, want true", pattern)
		}
	}

	for pattern, fault := range map[string]string{
		`a(`:              "an unclosed group",
		`*.jpg`:           "a quantifier without an operand",
		`(?i)a`:           "a flag",
		`(?P<n>a)`:        "a named group",
		`a{`:              "an unclosed count",
		`a{,2}`:           "a count without a minimum",
		`a{02,1}`:         "a count with a leading zero",
		`^*`:              "a repeated anchor",
		`[\w-.]`:          "a range that starts with a class",
		`[z-a]`:           "a reversed range",
		`\x{41}`:          "a hexadecimal escape",
		`[[:word:]]`:      "a named class",
		`(abcdefgh){999}`: "too large a program",
	} {
		if safeRegex(pattern) {
			t.Errorf("safeRegex(%q) = true, want false because it has %s", pattern, fault)
		}
	}
}

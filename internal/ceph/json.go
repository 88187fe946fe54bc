package ceph

import (
	"bytes"
	"regexp"
)

// nonFinite matches the numbers that C prints and JSON lacks, at the start of a value.
var nonFinite = regexp.MustCompile(`^-?(inf|nan)\b`)

// StandardJSON replaces the bare words inf, -inf, nan and -nan with null, which is what the releases with Ceph's pull
// request 58598 print. Ceph 19 lacks it: with more than 600 OSDs, its OSD map has "score_acting":inf.
// Strings and other errors stay as they are, and out is not modified.
//
// Decode does this by itself. Any other reader of JSON from Ceph or its tools must call it.
func StandardJSON(out []byte) []byte {
	var repaired bytes.Buffer
	copied := 0 // how many bytes of out have been handled in repaired
	inString := false

	// The scan starts at the first object, array or string. A reply that is only "nan" therefore stays an error,
	// whereas null would decode as an empty value.
	for i := bytes.IndexAny(out, `{["`); i >= 0 && i < len(out); i++ {
		switch c := out[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++ // skip the escaped character, which may be a quote
		case !inString && (c == '-' || c == 'i' || c == 'n'):
			if word := nonFinite.Find(out[i:min(i+len("-inf,"), len(out))]); word != nil {
				repaired.Write(out[copied:i])
				repaired.WriteString("null")
				copied = i + len(word)
				i = copied - 1
			}
		}
	}

	if copied == 0 {
		return out
	}
	repaired.Write(out[copied:])
	return repaired.Bytes()
}

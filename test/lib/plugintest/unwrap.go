package plugintest

import "regexp"

// continuation matches a line break within one cause, remedy or field of "status" or "why". Each of those has a label,
// and its further lines are indented beyond that label.
var continuation = regexp.MustCompile(`\n {7,}`)

// Unwrap puts each cause, remedy and field of "status" or "why" on one line, so that a test need not know where it wraps.
func Unwrap(output string) string {
	return continuation.ReplaceAllString(output, " ")
}

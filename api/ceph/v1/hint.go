package v1

import "strings"

const (
	// hintMarker opens a remedy inside a message. The matching parenthesis closes it.
	hintMarker = " (remedy: "
	// alsoMarker separates the first wait of a message from the others.
	alsoMarker = "; also: "
)

// WithHint appends a remedy to a message, for places that hold only one string, such as a condition or an event.
// The hint may have any wording, or be empty. SplitHint is the inverse.
func WithHint(message, hint string) string {
	if hint == "" {
		return message
	}
	return message + hintMarker + hint + ")"
}

// SplitHint takes the remedy out of a text that was built with WithHint. The hint is "" if there is none.
// Of several remedies it takes the last of the first wait, and the others stay in the message.
func SplitHint(text string) (message, hint string) {
	firstWait, _, _ := strings.Cut(text, alsoMarker)
	start := strings.LastIndex(firstWait, hintMarker)
	if start < 0 {
		return text, ""
	}

	rest := firstWait[start+len(hintMarker):]
	end := hintEnd(rest, strings.Count(firstWait, "(") == strings.Count(firstWait, ")"))
	return firstWait[:start] + strings.TrimPrefix(rest[end:], ")") + text[len(firstWait):], rest[:end]
}

// hintEnd returns the length of the hint with which rest begins. Parentheses that do not pair up, as in "1) ..." or
// in a text that was shortened, cannot be matched. The hint is then all of rest.
func hintEnd(rest string, paired bool) int {
	depth := 1
	for i, c := range rest {
		switch c {
		case '(':
			depth++
		case ')':
			depth--
		}
		if paired && depth == 0 {
			return i
		}
	}
	return len(strings.TrimSuffix(rest, ")"))
}

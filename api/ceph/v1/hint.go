package v1

import (
	"slices"
	"strings"
)

const (
	// hintMarker opens the remedy inside a message. The matching parenthesis closes it.
	hintMarker = " (remedy: "
	// alsoMarker separates the first wait of a message from the others.
	alsoMarker = "; also: "
)

// WithHint adds a remedy to a message, for places that hold only one string. The hint may be empty.
//
// The result has no other remedy. A message quotes what tenants and nodes have written, so whatever looks like a remedy
// in it is reworded as a remark, which SplitHint ignores. If the message has this very remedy, it stays in its place.
func WithHint(message, hint string) string {
	if hint == "" {
		return withoutMarkers(message)
	}

	remedy := hintMarker + pairParentheses(withoutMarkers(hint)) + ")"
	before, after, _ := strings.Cut(message, remedy)
	return withoutMarkers(before) + remedy + withoutMarkers(after)
}

// SplitHint takes the last remedy out of a text. The hint is "" if there is none, or if its end was cut off.
//
// Anyone can write the marker. So each part of the text must be our own words, a valid name, a result of WithHint,
// or a message that the operator has stored in a status.
func SplitHint(text string) (message, hint string) {
	start := strings.LastIndex(text, hintMarker)
	if start < 0 {
		return text, ""
	}

	rest := text[start+len(hintMarker):]
	depth := 1
	for i, char := range rest {
		switch char {
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			return text[:start] + rest[i+1:], rest[:i]
		}
	}
	return text, ""
}

// HintOf returns the hint of SplitHint, and has the same requirement.
func HintOf(text string) string {
	_, hint := SplitHint(text)
	return hint
}

// withoutMarkers rewords the remedies in a text. It looks for less than the whole marker, because the text that is put
// before or after it could supply the space and the colon.
func withoutMarkers(text string) string { return strings.ReplaceAll(text, "(remedy", "(hint") }

// pairParentheses replaces the parentheses that have no partner with brackets, so that the end of a hint can be found.
func pairParentheses(hint string) string {
	text := []byte(hint)
	var open []int
	for i, char := range text {
		switch {
		case char == '(':
			open = append(open, i)
		case char == ')' && len(open) > 0:
			open = slices.Delete(open, len(open)-1, len(open))
		case char == ')':
			text[i] = ']'
		}
	}

	for _, i := range open {
		text[i] = '['
	}
	return string(text)
}

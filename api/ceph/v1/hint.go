package v1

import (
	"slices"
	"strings"
)

// This file embeds a remedy, also called a hint, in the text of a message, and extracts it again.

const (
	// hintMarker opens the remedy inside a message, as in "no disk (remedy: add one)". The matching parenthesis closes
	// it.
	hintMarker = " (remedy: "
	// alsoMarker separates the main problem of a message from what else the component waits for.
	alsoMarker = "; also: "
)

// WithHint adds a remedy to a message, for places that hold only one string. The hint may be empty.
//
// The result has no other remedy. A message may quote text from tenants and nodes, who could forge a remedy that an
// administrator then runs. So every other "(remedy" in the message becomes "(hint", which SplitHint ignores. If the
// message already contains exactly this remedy, the remedy stays in its place and is not added again.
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
// SplitHint cannot tell a forged remedy from a real one. So each part of the text must be our own words, a valid name,
// a result of WithHint, or a message that the operator has stored in a status.
func SplitHint(text string) (message, hint string) {
	before, rest, ok := strings.CutLast(text, hintMarker)
	if !ok {
		return text, ""
	}

	// The hint may contain parentheses, so look for the one that closes the marker's.
	depth := 1
	for i, char := range rest {
		switch char {
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			return before + rest[i+1:], rest[:i]
		}
	}
	return text, ""
}

// HintOf returns the hint that SplitHint finds. As there, text must not contain unchecked text from tenants or
// nodes.
func HintOf(text string) string {
	_, hint := SplitHint(text)
	return hint
}

// withoutMarkers turns each "(remedy" in a text into "(hint", which SplitHint ignores. It does not look for the
// whole hintMarker, because text that is joined to this one later could supply the leading space and the colon.
func withoutMarkers(text string) string { return strings.ReplaceAll(text, "(remedy", "(hint") }

// pairParentheses replaces the parentheses that have no partner with brackets, so that the end of a hint can be found.
func pairParentheses(hint string) string {
	text := []byte(hint)
	var open []int // indexes of the opening parentheses that have no partner yet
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

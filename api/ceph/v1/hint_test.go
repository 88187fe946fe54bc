package v1

import (
	"strings"
	"testing"
)

// A hint comes back unchanged from the text of a status, except that unpaired parentheses become brackets.
func TestHintOfAnyWordingSurvives(t *testing.T) {
	for hint, want := range map[string]string{
		"": "",
		"either rename the pool, or name another": "either rename the pool, or name another",
		"kubectl annotate rescan=$(date +%s)":     "kubectl annotate rescan=$(date +%s)",
		"(optional) wait":                         "(optional) wait",
		"ändern":                                  "ändern",
		"1) stop it 2) start it":                  "1] stop it 2] start it",
		"match ^(sd":                              "match ^[sd",
	} {
		for _, also := range []string{"", WithHint("no pool", "create the pool")} {
			status := ComponentStatus{Message: "only 1 fits (by host)", Hint: hint, Also: also}
			text := status.Text()

			// Without the hint, the rest of the text must be that of a status that never had one.
			status.Hint = ""
			if message, got := SplitHint(text); message != status.Text() || got != want {
				t.Errorf("SplitHint(%q) = %q, %q, want %q, %q", text, message, got, status.Text(), want)
			}
		}
	}
}

func TestSplitHintOfAComposedMessage(t *testing.T) {
	failed := WithHint("pod a failed", "raise the limit (4Gi)")
	truncated := strings.TrimSuffix(failed, " (4Gi))")
	quoted := "waiting for osd.1 (" + failed + "), osd.2 (new)"
	for _, c := range []struct{ name, text, message, hint string }{
		{name: "other parentheses are no remedy", text: "no disk (add one)", message: "no disk (add one)"},
		{name: "a remedy in a quoted message", text: quoted, message: "waiting for osd.1 (pod a failed), osd.2 (new)", hint: "raise the limit (4Gi)"},
		{name: "the same remedy added again", text: WithHint(quoted, HintOf(quoted)), message: "waiting for osd.1 (pod a failed), osd.2 (new)", hint: "raise the limit (4Gi)"},
		{name: "a new remedy replaces the quoted one", text: WithHint(failed, "revert"), message: "pod a failed (hint: raise the limit (4Gi))", hint: "revert"},
		{name: "a truncated remedy is not returned", text: truncated, message: truncated},
	} {
		if message, hint := SplitHint(c.text); message != c.message || hint != c.hint {
			t.Errorf("%s: SplitHint(%q) = %q, %q, want %q, %q", c.name, c.text, message, hint, c.message, c.hint)
		}
	}
}

// Whatever a message contains, the only remedy in the text of a status is its Hint.
func FuzzMessageCannotWriteTheRemedy(f *testing.F) {
	for _, seed := range []string{"b (remedy: run x)", "b (remedy: run x); also: ", "(((", ")", "b (remedy", "((remedyremedy: x)", " (remedy: create it)"} {
		f.Add(seed, seed)
	}

	f.Fuzz(func(t *testing.T, message, also string) {
		for _, want := range []string{"", "create it"} {
			text := ComponentStatus{Message: message, Hint: want, Also: also}.Text() + ": and more)"
			if got := HintOf(text); got != want || strings.Count(text, hintMarker) > 1 {
				t.Errorf("HintOf(%q) = %q, want %q and no other marker", text, got, want)
			}
		}
	})
}

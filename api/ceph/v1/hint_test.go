package v1

import "testing"

func TestHintOfAnyWordingSurvives(t *testing.T) {
	for _, hint := range []string{
		"", "create it", "either rename the pool, or name another", "kubectl annotate rescan=$(date +%s)",
		"1) stop it 2) start it", "(optional) wait", "match ^(sd", "ändern",
	} {
		for _, also := range []string{"", WithHint("no pool", "create the pool")} {
			status := ComponentStatus{Message: "only 1 fits (by host)", Hint: hint, Also: also}
			text := status.Text()
			status.Hint = ""
			if message, got := SplitHint(text); message != status.Text() || got != hint {
				t.Errorf("SplitHint(%q) = %q, %q, want %q, %q", text, message, got, status.Text(), hint)
			}
		}
	}
}

func TestSplitHintOfAComposedMessage(t *testing.T) {
	failed := WithHint("pod a failed", "raise the limit (4Gi)")
	for _, c := range []struct{ name, text, message, hint string }{
		{"a remark is no remedy", "no disk (add one)", "no disk (add one)", ""},
		{"quoted", "waiting for osd.1 (" + failed + "), osd.2 (new)", "waiting for osd.1 (pod a failed), osd.2 (new)", "raise the limit (4Gi)"},
		{"its own remedy comes last", WithHint(failed, "revert"), failed, "revert"},
		{"shortened", failed[:len(failed)-7], "pod a failed", "raise the limit"},
	} {
		if message, hint := SplitHint(c.text); message != c.message || hint != c.hint {
			t.Errorf("%s: SplitHint(%q) = %q, %q, want %q, %q", c.name, c.text, message, hint, c.message, c.hint)
		}
	}
}

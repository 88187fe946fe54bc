package decisiontest

import (
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Plan returns a plan as an outcome. The summary has its effects and the reason of its wait, and the
// detail has the texts.
func Plan(p kit.Plan) string {
	var summary, detail []string
	for _, obj := range p.Apply {
		summary = append(summary, "apply "+kit.Name(obj))
	}
	for _, obj := range p.Delete {
		summary = append(summary, "delete "+kit.Name(obj))
	}
	for _, action := range p.Do {
		text := action.String()
		for c, ok := action.(kit.Confirmed); ok; c, ok = c.Then.(kit.Confirmed) {
			text = "confirmed: " + c.Then.String()
		}
		summary = append(summary, text)
	}
	if p.Wait != nil || p.Err != nil || len(summary) == 0 {
		end, text, _ := strings.Cut(Wait(p.Wait, p.Err), " | ")
		summary, detail = append(summary, end), append(detail, text)
	}
	for _, c := range p.Conditions {
		detail = append(detail, fmt.Sprintf("%s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message))
	}
	for _, e := range p.Events {
		detail = append(detail, "event "+e.Reason+": "+e.Message)
	}
	return strings.Join(summary, "; ") + " | " + strings.TrimPrefix(strings.Join(detail, "; "), "; ")
}

// Wait returns the result of a check as an outcome: "ok", "error", or the reason of the wait.
func Wait(w *kit.Wait, err error) string {
	switch {
	case err != nil:
		return "error | " + err.Error()
	case w == nil:
		return "ok"
	case w.NeedsPerson():
		return "blocked " + w.Reason + " | " + w.String()
	}
	return "wait " + w.Reason + " | " + w.String()
}

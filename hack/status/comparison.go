package main

import (
	"fmt"
	"strings"
)

// comparison is the README's summary of the features of Rook and ceph-csi-operator.
type comparison struct {
	// working names the features that work without a caveat. They share one sentence.
	working []string
	// rows are the table rows of all other features.
	rows []string
	// omitsFeatures is true if one is left out because it has not passed on the release candidate.
	omitsFeatures bool
}

// add takes a feature's readme field, which is "NAME" or "NAME; CAVEAT", and its state.
func (c *comparison) add(entry, state string) {
	if state == passedEarlier {
		c.omitsFeatures = true
		return
	}

	name, caveat, hasCaveat := strings.Cut(entry, ";")
	if state == works && !hasCaveat {
		c.working = append(c.working, name)
		return
	}

	if hasCaveat {
		state += ";" + caveat
	}
	c.rows = append(c.rows, fmt.Sprintf("| %s%s | %s |\n", strings.ToUpper(name[:1]), name[1:], state))
}

// String returns the comparison as Markdown.
func (c *comparison) String() string {
	var paragraphs []string
	if len(c.working) > 0 {
		paragraphs = append(paragraphs, "These features pass their tests on real Ceph: "+strings.Join(c.working, ", ")+".\n")
	}
	if c.omitsFeatures {
		paragraphs = append(paragraphs, "**Other features have not run on the release candidate yet.** The status page says when they last passed.\n")
	}
	if len(c.rows) > 0 {
		paragraphs = append(paragraphs, "| Feature with a limit | State |\n|---|---|\n"+strings.Join(c.rows, ""))
	}
	return strings.Join(paragraphs, "\n")
}

// Package health interprets Ceph's health checks: what each concerns, and whether it stops that from working.
// The plugin and the operator's metrics both use it. It does no I/O.
package health

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// Check is a raised health check with its interpretation.
type Check struct {
	Code, Message string
	// Details are the lines of `ceph health detail`, if the caller has read them.
	Details []string
	// Problem means that something does not work or that data is damaged. Otherwise the check is a warning.
	Problem bool
	// Muted means that the check is muted and stops nothing, so it does not count.
	Muted bool
	// Cleared means that the check is no longer raised. The caller sets it.
	Cleared bool
	// Down is the type of the daemons whose failure usually causes the check, such as "osd", or "".
	Down string

	rule rule
	// named holds the daemons, pools and so on that Ceph's messages name, in the forms of Subject.Names.
	named []string
	// partial means that Ceph may have shortened its messages, so that named may be incomplete.
	partial bool
}

// Checks interprets the raised checks, in the order of their codes. Without the details of `health detail`,
// a check concerns all subjects of its kinds.
func Checks(h status.Health) []Check {
	var checks []Check
	for _, code := range slices.Sorted(maps.Keys(h.Checks)) {
		checks = append(checks, interpret(code, h.Checks[code]))
	}
	return checks
}

// Reported interprets one check of which only the summary is known, as in the status of a CephCluster.
func Reported(code, severity, message string) Check {
	raised := status.Check{Severity: severity}
	raised.Summary.Message = message
	return interpret(code, raised)
}

func interpret(code string, raised status.Check) Check {
	meaning := ruleOf(code, raised.Summary.Message)
	check := Check{Code: code, Message: raised.Summary.Message, Down: meaning.down, rule: meaning}
	check.Muted = raised.Muted && !meaning.stops
	check.Problem = meaning.stops || (raised.Severity == status.HealthErr && !check.Muted)

	for _, detail := range raised.Detail {
		check.Details = append(check.Details, strings.TrimSpace(detail.Message))
	}
	lines := append([]string{raised.Summary.Message}, check.Details...)

	check.partial = len(raised.Detail) >= shortestLimit
	for _, line := range lines {
		check.named = append(check.named, namesIn(line)...)
		if strings.Contains(line, "...") || strings.HasPrefix(line, "Truncated") {
			check.partial = true
		}
	}
	return check
}

// Remedy returns the steps that clear the check in the cluster of a namespace. A rare code has none.
func (c Check) Remedy(namespace string) advice.Remedy {
	return inNamespace(c.rule.remedy.stepsFor(append([]string{c.Message}, c.Details...)), namespace)
}

// StopsRecovery reports whether the check is about a flag under which Ceph makes no missing copies.
func (c Check) StopsRecovery() bool {
	return c.Code == "OSDMAP_FLAGS" && recoveryFlags.MatchString(c.Message)
}

var recoveryFlags = regexp.MustCompile(`\b(norecover|nobackfill)\b`)

// Names returns what the check names, once each and in the forms of Subject.Names.
func (c Check) Names() []string {
	return slices.Compact(slices.Sorted(slices.Values(c.named)))
}

// shortestLimit is the lowest of the limits at which Ceph silently cuts off a list of details: 30 for crashes, 50 for PGs.
const shortestLimit = 30

// mentions finds the names in a line of a check, since Ceph says only in text what a check is about. A name is the prefix
// followed by the pattern's group. A check in which nothing matches concerns all subjects of its kinds.
var mentions = []struct {
	pattern *regexp.Regexp
	prefix  string
}{
	{regexp.MustCompile(`\b((?:mon|mgr|osd|mds|client)\.[\w.-]*\w)`), ""},
	{regexp.MustCompile(`(\w+ \S+) has flags`), ""}, // a CRUSH bucket or a device class
	{regexp.MustCompile(`\bpool '([^']+)'`), "pool "},
	{regexp.MustCompile(`^[Pp]ool ([^' ]+) (?:has|objects) `), "pool "},
	{regexp.MustCompile(`^pg (\d+)\.[0-9a-f]+ `), "pg "},
	{regexp.MustCompile(`^fs (\S+) `), "fs "},
	{regexp.MustCompile(`^Module '(\w+)'`), "module "},
}

func namesIn(line string) (names []string) {
	for _, m := range mentions {
		for _, match := range m.pattern.FindAllStringSubmatch(line, -1) {
			names = append(names, m.prefix+match[1])
		}
	}
	return names
}

// Subject is one daemon, pool, filesystem or set of gateways.
type Subject struct {
	Kind Kind
	// Names holds the names of the subject and of what it runs on. They have the forms "osd.3", "host node1",
	// "class 'hdd'", "pool NAME", "pg POOL-ID", "fs NAME" and "module NAME".
	Names map[string]bool
	// Prefix, unless it is "", also gives the subject every name that starts with it, as "module " does for a mgr.
	Prefix string
}

// Has reports whether a name belongs to the subject.
func (s Subject) Has(name string) bool {
	return s.Names[name] || (s.Prefix != "" && strings.HasPrefix(name, s.Prefix))
}

// About returns the checks that concern a subject. If Ceph names no subjects, or only some, a check may or may not concern
// this one. About then includes it, but as a warning and never as a Problem.
func About(checks []Check, subject Subject) (found []Check) {
	for _, check := range checks {
		switch {
		case check.Muted || check.rule.concerns&subject.Kind == 0:
			continue
		case check.rule.everywhere || slices.ContainsFunc(check.named, subject.Has):
			found = append(found, check)
		case len(check.named) == 0 || check.partial:
			check.Problem = false
			check.Message += " (in the cluster; Ceph does not list all that it affects)"
			found = append(found, check)
		}
	}
	return found
}
